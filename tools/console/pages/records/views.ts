// The one place where the bytes of a key, value or header become something to read. No view
// alters them silently: a byte order mark stays, and JSON stays the text that it is.
import { isJson } from "../../../../base/json-text.ts";
import type { Part } from "../../server/records/rows.ts";

/** "decoded" is a number or UUID that a chosen decoder has read. */
export type ViewName = "json" | "decoded" | "text" | "hex";

export interface Views {
  /** Those that apply, the best first. */
  readonly names: readonly ViewName[];
  readonly isUtf8: boolean;
  readonly texts: Readonly<Record<Exclude<ViewName, "hex">, string>>;
}

export function bytesOf(base64: string): Uint8Array<ArrayBuffer> {
  const binary = atob(base64);
  const bytes = new Uint8Array(binary.length);
  for (let at = 0; at < bytes.length; at++) bytes[at] = binary.charCodeAt(at);
  return bytes;
}

/** Null unless the bytes are UTF-8. If they are only a start, the last character may be incomplete. */
function utf8Of(bytes: Uint8Array, isStart: boolean): string | null {
  try {
    return new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(bytes, { stream: isStart });
  } catch {
    return null;
  }
}

/** Small numbers in binary are valid UTF-8 too, but unreadable as text. */
const looksBinary = (text: string): boolean => text.includes("\0");

export const hexOf = (bytes: Uint8Array): string =>
  Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join(" ");

const previewBytes = 2_048;

export interface PartStart {
  readonly text: string;
  readonly isCut: boolean;
  readonly form: "json" | "text" | "hex";
}

/** For a cell of a table. */
export function lineOf({ base64, size, decoded }: Part): PartStart {
  if (decoded && "json" in decoded) return { text: decoded.json, isCut: !isJson(decoded.json), form: "json" };
  if (decoded && "text" in decoded)
    return { text: decoded.text, isCut: decoded.text.length >= previewBytes, form: "text" };
  const bytes = bytesOf(base64.slice(0, Math.ceil(previewBytes / 3) * 4));
  const isCut = bytes.length < size;
  const text = utf8Of(bytes, isCut);
  if (text === null || looksBinary(text))
    return { text: hexOf(bytes.subarray(0, 100)), isCut: size > 100, form: "hex" };
  const looksLikeJson =
    /^\uFEFF?\s*[[{]/.test(text) && (isCut ? /^.?\s*[[{]\s*[-\d"[{]/.test(text) : isJson(text));
  return { text, isCut, form: looksLikeJson ? "json" : "text" };
}

export function viewsOf(bytes: Uint8Array, decoded?: Part["decoded"]): Views {
  const exact = utf8Of(bytes, false);
  const text = exact ?? new TextDecoder("utf-8", { ignoreBOM: true }).decode(bytes);
  const json =
    decoded && "json" in decoded
      ? decoded.json
      : /^\uFEFF?\s*[[{]/.test(text) && exact !== null && isJson(text)
        ? text
        : "";
  const plain = decoded && "text" in decoded ? decoded : undefined;
  const names = new Set<ViewName>();
  if (plain) names.add(plain.decoder === "text" || plain.decoder === "hex" ? plain.decoder : "decoded");
  if (json !== "") names.add("json");
  if (exact === null || looksBinary(text)) names.add("hex");
  return {
    names: [...names.add("text").add("hex")],
    isUtf8: exact !== null,
    texts: { json, text, decoded: plain?.text ?? "" },
  };
}

export function hexDump(bytes: Uint8Array): string {
  const lines: string[] = [];
  for (let at = 0; at < bytes.length; at += 16) {
    const row = bytes.subarray(at, at + 16);
    const letters = String.fromCharCode(...row.map((byte) => (byte < 32 || byte > 126 ? 46 : byte)));
    lines.push(`${at.toString(16).padStart(8, "0")}  ${hexOf(row).padEnd(47)}  ${letters}`);
  }
  return lines.join("\n");
}
