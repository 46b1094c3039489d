// core: a deep copy of a value that has to wait for its schema, because the caller may change the original.
import { limits } from "../../base/limits.ts";
import { withMarksOf } from "../../base/union-marks.ts";

/** Instances of classes other than Date, Map and Uint8Array are shared: copying them is not safe. */
export function snapshotOf<T>(root: T): T {
  const copies = new Map<object, unknown>();
  const copy = (value: unknown, depth: number): unknown => {
    // Nothing that deep is ever written.
    if (typeof value !== "object" || value === null || depth > 2 * limits.schemaDepthMax) return value;
    if (!copies.has(value)) {
      copies.set(value, value);
      const made = copyObject(value, depth + 1);
      if (made !== value) copies.set(value, withMarksOf(value, made));
    }
    return copies.get(value);
  };
  const copyObject = (value: object, depth: number): object => {
    if (value instanceof Uint8Array) return Buffer.from(value);
    if (value instanceof Date) return new Date(value.getTime());
    if (value instanceof Map) return new Map([...value].map(([key, item]) => [key, copy(item, depth)]));
    if (Array.isArray(value)) return value.map((item) => copy(item, depth));
    if (![Object.prototype, null].includes(Object.getPrototypeOf(value))) return value;
    return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, copy(item, depth)]));
  };
  return copy(root, 0) as T;
}
