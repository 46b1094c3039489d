// core: JSON.rawJSON and JSON.isRawJSON, which TypeScript's library does not declare.

interface RawJson {
  /** Returns a value that JSON.stringify writes as exactly this text. */
  rawJSON(text: string): unknown;
  isRawJSON(value: unknown): boolean;
}

export const { rawJSON, isRawJSON } = JSON as unknown as RawJson;
