// core: removes the values of a record from an error message, so that it reveals nothing that a mask hides.
import { hidden } from "../config/secrets.ts";
import { quoted } from "../data/quoted.ts";
import { depthMax, isObject } from "../data/schema.ts";
import type { ConnectRecord } from "../record.ts";

/** Shorter values are replaced only as whole words, because they also occur inside ordinary ones. */
const wordLengthMax = 20;

function textsIn(root: unknown): Set<string> {
  const texts = new Set<string>();
  const seen = new Set<unknown>();
  const visit = (value: unknown, depth: number): void => {
    if (value === null || value === undefined || value instanceof Uint8Array) return;
    if (depth > depthMax || seen.has(value)) return;
    seen.add(value);
    if (Array.isArray(value) || value instanceof Map || isObject(value)) {
      for (const item of value instanceof Map ? value.values() : Object.values(value)) visit(item, depth + 1);
      return;
    }
    for (const text of [String(value), String(value).trim()]) texts.add(text).add(quoted(text).slice(1, -1));
  };
  visit(root, 0);
  return texts;
}

/** Finds each value as it is, and as `quoted` shortens and escapes it. */
export function withoutValues(message: string, { key, value }: ConnectRecord): string {
  const found = [...textsIn([key, value])].filter((text) => text.trim() !== "" && message.includes(text));
  return found
    .sort((one, other) => other.length - one.length)
    .reduce((rest, text) => {
      if (text.length > wordLengthMax) return rest.replaceAll(text, hidden);
      return rest.replace(new RegExp(`(?<![a-z\\d])${RegExp.escape(text)}(?![a-z\\d])`, "gi"), hidden);
    }, message);
}
