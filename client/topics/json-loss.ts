// core: finds the parts of a value whose content `JSON.stringify` drops without an error.
import type { ValidationIssue } from "../errors.ts";

interface Loss {
  /** Built while the recursion unwinds, so that a value without losses costs no allocations. */
  readonly path: string;
  readonly message: string;
}

/** `text` is the JSON of `value`. A loss leaves `{}` or `null` in it, so most values need no search. */
export function findJsonLoss(value: unknown, text: string): ValidationIssue | null {
  if (!text.includes("null") && !text.includes("{}")) return null;
  const loss = lossIn(value, "");
  return loss === null ? null : { path: loss.path.replace(/^\./, ""), message: loss.message };
}

function lost(what: string, written: string, remedy: string): Loss {
  return { path: "", message: `it is ${what}, which JSON would write as ${written}; ${remedy}` };
}

function lossIn(value: unknown, key: string | number): Loss | null {
  if (typeof value !== "object" || value === null) return lossInPrimitive(value, key);
  const { toJSON } = value as { toJSON?: unknown };
  if (typeof toJSON !== "function") return lossInObject(value);
  if (value instanceof Date)
    return Number.isNaN(value.getTime()) ? lost("an invalid Date", "null", "use a valid Date or null") : null;
  if (value instanceof Uint8Array) return null;
  const form: unknown = toJSON.call(value, String(key));
  return typeof form === "object" && form !== null ? lossInObject(form) : lossInPrimitive(form, key);
}

/** `undefined` is no content, and neither are the methods of an object. */
function lossInPrimitive(value: unknown, key: string | number): Loss | null {
  if (typeof value === "number")
    return Number.isFinite(value)
      ? null
      : lost(String(value), "null", "use a finite number, a string or null");
  if (typeof key === "number" && (typeof value === "function" || typeof value === "symbol"))
    return lost(`a ${typeof value}`, "null", "use a JSON value");
  return null;
}

function lossInObject(value: object): Loss | null {
  if (Array.isArray(value)) {
    for (let index = 0; index < value.length; index++) {
      const loss = lossIn(value[index], index);
      if (loss !== null) return { ...loss, path: `[${index}]${loss.path}` };
    }
    return null;
  }
  let hasFields = false;
  for (const name in value) {
    hasFields = true;
    const loss = lossIn((value as Record<string, unknown>)[name], name);
    if (loss !== null && Object.hasOwn(value, name)) return { ...loss, path: `.${name}${loss.path}` };
  }
  return hasFields && Object.getPrototypeOf(value) === Object.prototype ? null : hiddenContentOf(value);
}

const remedies: Readonly<Record<string, string>> = {
  Map: "convert it with Object.fromEntries(map) or [...map]",
  Set: "convert it with [...set]",
  Promise: "await it",
  Error: "write its message instead",
};

/** Kinds of object that JSON writes faithfully even if they have no fields. */
const plainKinds = new Set(["Object", "Number", "String", "Boolean"]);

/** Built-in objects, such as a Map or a RegExp, do not keep their content in fields. */
function hiddenContentOf(value: object): Loss | null {
  const kind = Object.prototype.toString.call(value).slice("[object ".length, -1);
  if (plainKinds.has(kind) || Object.keys(value).length > 0 || isEmpty(value)) return null;
  const remedy = remedies[kind] ?? "convert it to a string, an array or a plain object";
  return lost(`${/^[AEIO]/.test(kind) ? "an" : "a"} ${kind}`, "{}", remedy);
}

function isEmpty(value: Partial<Iterable<unknown>> & { size?: unknown; byteLength?: unknown }): boolean {
  return (value.size ?? value.byteLength) === 0 || value[Symbol.iterator]?.().next().done === true;
}
