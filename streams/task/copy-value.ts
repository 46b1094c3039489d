// core: deep copies of keys and values, so that a function that mutates its argument does not affect other
// consumers of the same record.
import { withMarksOf } from "../../base/union-marks.ts";

/**
 * Copies plain objects, arrays, bytes, dates, maps and sets. Instances of other classes are shared, because a
 * copy would lose their private fields.
 */
export function copyValue<T>(value: T): T {
  return typeof value === "object" && value !== null ? (copy(value, 0, null) as T) : value;
}

/** Values that are nested deeper may be cyclic, so their copies are remembered from there on. */
const plainDepthMax = 8;

function copy(value: unknown, depth: number, seen: Map<object, unknown> | null): unknown {
  if (typeof value !== "object" || value === null) return value;
  if (value instanceof Uint8Array) return withMarksOf(value, copyBytes(value));
  const copies = seen ?? (depth > plainDepthMax ? new Map<object, unknown>() : null);
  const known = copies?.get(value);
  if (known !== undefined) return known;
  const prototype: unknown = Object.getPrototypeOf(value);
  const inner = (item: unknown): unknown => copy(item, depth + 1, copies);
  if (prototype === Array.prototype) {
    const items: unknown[] = [];
    copies?.set(value, items);
    for (const item of value as unknown[]) items.push(inner(item));
    return withMarksOf(value, items);
  }
  if (prototype === Object.prototype || prototype === null) {
    // Spreading keeps a field named `__proto__` an ordinary field.
    const fields: Record<string, unknown> =
      prototype === null ? Object.assign(Object.create(null), value) : { ...value };
    copies?.set(value, fields);
    for (const name of Object.keys(fields))
      if (typeof fields[name] === "object") fields[name] = inner(fields[name]);
    return withMarksOf(value, fields);
  }
  if (prototype === Date.prototype) return withMarksOf(value, new Date((value as Date).getTime()));
  if (prototype === Map.prototype) {
    const map = new Map<unknown, unknown>();
    copies?.set(value, map);
    for (const [key, item] of value as Map<unknown, unknown>) map.set(key, inner(item));
    return map;
  }
  if (prototype !== Set.prototype) return value;
  const set = new Set<unknown>();
  copies?.set(value, set);
  for (const item of value as Set<unknown>) set.add(inner(item));
  return set;
}

/** The `slice` of a Buffer does not copy. */
export function copyBytes(bytes: Uint8Array): Uint8Array {
  return Buffer.isBuffer(bytes) ? Buffer.from(bytes) : bytes.slice();
}
