// Checks the query and the body of a request, and gives their types to the routes and the pages.
// Unknown fields are refused, so that a misspelled one is never silently ignored.
import type { MiddlewareHandler } from "hono";
import { countOutsideStrings } from "../../../base/json-text.ts";
import { isObject } from "../../../base/objects.ts";
import { ProblemError } from "./problem.ts";

/** Returns the checked value, or throws a ProblemError that names `place`. */
export type Shape<T> = (value: unknown, place: string) => T;
export type ValueOf<S> = S extends Shape<infer T> ? T : never;

export function refuse(place: string, expected: string): never {
  throw new ProblemError("invalid", `${place} should be ${expected}.`);
}

export function text(lengthMax = 32_767): Shape<string> {
  return (value, place) => {
    if (typeof value !== "string" || value.length > lengthMax)
      refuse(place, `text of at most ${lengthMax} characters`);
    // UTF-8 would silently replace half of a surrogate pair.
    return value.isWellFormed() ? value : refuse(place, "valid Unicode");
  };
}

export function whole(least = 0, most = Number.MAX_SAFE_INTEGER): Shape<number> {
  return (value, place) =>
    Number.isSafeInteger(value) && (value as number) >= least && (value as number) <= most
      ? (value as number)
      : refuse(place, `a whole number from ${least} to ${most}`);
}

/** A whole number in a query, where everything is text. */
export function digits(least = 0, most = Number.MAX_SAFE_INTEGER): Shape<number> {
  const check = whole(least, most);
  return (value, place) => check(typeof value === "string" && /^-?\d+$/.test(value) ? +value : null, place);
}

export const flag: Shape<boolean> = (value, place) =>
  typeof value === "boolean" ? value : refuse(place, "true or false");

export function oneOf<const T extends string>(names: readonly T[]): Shape<T> {
  return (value, place) =>
    names.includes(value as T) ? (value as T) : refuse(place, `one of ${names.join(", ")}`);
}

export function list<T>(item: Shape<T>, lengthMax = 10_000): Shape<T[]> {
  return (value, place) =>
    Array.isArray(value) && value.length <= lengthMax
      ? value.map((one, at) => item(one, `${place}[${at}]`))
      : refuse(place, `a list of at most ${lengthMax} items`);
}

export function nullable<T>(shape: Shape<T>): Shape<T | null> {
  return (value, place) => (value === null ? null : shape(value, place));
}

export function optional<T>(shape: Shape<T>): Shape<T | undefined> {
  return (value, place) => (value === undefined ? undefined : shape(value, place));
}

type Fields = Readonly<Record<string, Shape<unknown>>>;
type OptionalKeys<F> = { [K in keyof F]: undefined extends ValueOf<F[K]> ? K : never }[keyof F];
type ObjectOf<F> = { [K in Exclude<keyof F, OptionalKeys<F>>]: ValueOf<F[K]> } & {
  [K in OptionalKeys<F>]?: ValueOf<F[K]>;
};

export function object<F extends Fields>(fields: F): Shape<ObjectOf<F>> {
  return (value, place) => {
    if (!isObject(value)) refuse(place || "The body", "a JSON object");
    const inside = (name: string): string => (place === "" ? name : `${place}.${name}`);
    const unknown = Object.keys(value).find((name) => !Object.hasOwn(fields, name));
    if (unknown !== undefined)
      throw new ProblemError("invalid", `${inside(unknown.slice(0, 100))} is not a known field.`);
    const given = value as Record<string, unknown>;
    const entries = Object.entries(fields).map(([name, shape]) => [name, shape(given[name], inside(name))]);
    return Object.fromEntries(entries.filter(([, checked]) => checked !== undefined));
  };
}

const jsonValuesMax = 500_000;

/** Refuses text of very many small values unparsed: that would block the process and take gigabytes. */
export function checkJsonSize(json: string, place: string): void {
  const precedesValue = (char: string): boolean => char === "," || char === "[" || char === "{";
  if (countOutsideStrings(json, precedesValue, jsonValuesMax + 1) > jsonValuesMax)
    refuse(place, `JSON with at most ${jsonValuesMax} values`);
}

function jsonOf(json: string, place: string): unknown {
  checkJsonSize(json, place);
  try {
    return JSON.parse(json);
  } catch {
    return refuse(place, "JSON");
  }
}

type Checked<Target extends string, In, Out> = MiddlewareHandler<
  object,
  string,
  { in: Record<Target, In>; out: Record<Target, Out> }
>;

/** The route reads the result with `c.req.valid("json")`. */
export function body<F extends Fields>(fields: F): Checked<"json", ObjectOf<F>, ObjectOf<F>> {
  const shape = object(fields);
  return async (c, next) => {
    const given = await c.req.text().catch(() => refuse("The body", "JSON"));
    c.req.addValidatedData("json", shape(jsonOf(given, "The body"), ""));
    await next();
  };
}

/** Names of topics, groups and the like go here and not into the path, where `..` and `/` mean something. */
export function query<F extends Fields>(
  fields: F,
): Checked<"query", { [K in keyof ObjectOf<F>]: string }, ObjectOf<F>> {
  const shape = object(fields);
  return async (c, next) => {
    c.req.addValidatedData("query", shape(Object.fromEntries(new URL(c.req.url).searchParams), ""));
    await next();
  };
}
