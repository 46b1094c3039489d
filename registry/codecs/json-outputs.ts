// core: compares the outputs of a Standard Schema, and reports a problem at a place in a value.
import { FormatProblem } from "../../client/core.ts";
import type { ValuePath } from "../formats/json/closed-objects.ts";

export function problemAt(path: ValuePath, message: string): FormatProblem {
  const parts = path.map((key, at) => (typeof key === "number" ? `[${key}]` : at === 0 ? key : `.${key}`));
  return new FormatProblem([{ path: parts.join(""), message }]);
}

/** Compares two outputs of a schema, which transforms may have turned into more than JSON. */
export function isSame(
  a: unknown,
  b: unknown,
  isAlike = (_a: unknown, _b: unknown): boolean => false,
  seen = new Set<unknown>(),
): boolean {
  if (Object.is(a, b) || isAlike(a, b) || seen.has(a)) return true;
  if (typeof a !== "object" || typeof b !== "object" || a === null || b === null) return false;
  seen.add(a);
  const partsOf = (value: object): unknown[] => {
    if (value instanceof Date) return [value.getTime()];
    return value instanceof Map || value instanceof Set ? [...value] : Object.entries(value).flat();
  };
  const own = partsOf(a);
  const other = partsOf(b);
  return own.length === other.length && own.every((part, at) => isSame(part, other[at], isAlike, seen));
}
