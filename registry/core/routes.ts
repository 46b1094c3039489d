// core: the routes of the REST API, and what each needs from the node that serves it.
import type { RegistryRequest, RequestClass } from "./exchange.ts";
import { quoted, Refusal } from "./responses.ts";
import { isIdOrVersion, numberMax } from "./state.ts";
import { qualified } from "./subject-names.ts";

/** S is a subject, V a version, and K an id, a guid or another key. */
const routes = {
  "GET /": "fixed",
  "POST /": "fixed",
  "GET /schemas/types": "fixed",
  "GET /v1/metadata/id": "fixed",
  "GET /associations/resources/K/K": "fixed",
  "GET /contexts": "fresh",
  "GET /schemas": "fresh",
  "GET /schemas/ids/K": "memory",
  "GET /schemas/ids/K/schema": "memory",
  "GET /schemas/ids/K/versions": "fresh",
  "GET /schemas/ids/K/subjects": "fresh",
  "GET /schemas/guids/K": "memory",
  "GET /schemas/guids/K/ids": "fresh",
  "GET /subjects": "fresh",
  "POST /subjects/S": "fresh",
  "DELETE /subjects/S": "write",
  "GET /subjects/S/versions": "fresh",
  "POST /subjects/S/versions": "write",
  "GET /subjects/S/versions/V": "memory",
  "DELETE /subjects/S/versions/V": "write",
  "GET /subjects/S/versions/V/schema": "memory",
  "GET /subjects/S/versions/V/referencedby": "fresh",
  "POST /compatibility/subjects/S/versions": "fresh",
  "POST /compatibility/subjects/S/versions/V": "fresh",
  "GET /config": "fresh",
  "PUT /config": "write",
  "DELETE /config": "write",
  "GET /config/S": "fresh",
  "PUT /config/S": "write",
  "DELETE /config/S": "write",
  "GET /mode": "fresh",
  "PUT /mode": "write",
  "DELETE /mode": "write",
  "GET /mode/S": "fresh",
  "PUT /mode/S": "write",
  "DELETE /mode/S": "write",
} as const satisfies Record<string, RequestClass["kind"]>;

export type Route = keyof typeof routes;
export const allRoutes: readonly Route[] = Object.keys(routes) as Route[];

function segmentsOf(path: string): string[] {
  const segments = path.split("/");
  const first = segments.findIndex((each) => each !== "");
  return first === -1 ? [] : segments.slice(first, segments.findLastIndex((each) => each !== "") + 1);
}

const patterns = allRoutes.map((route) => {
  const [method, path] = route.split(" ") as [string, string];
  return { route, method, parts: segmentsOf(path) };
});

export interface Call {
  readonly route: Route;
  /** In its stored spelling. Empty if the path has none. */
  readonly subject: string;
  readonly version: number | "latest" | null;
  readonly key: string;
  readonly query: URLSearchParams;
  readonly request: RegistryRequest;
}

function decoded(segment: string): string {
  try {
    return decodeURIComponent(segment);
  } catch {
    throw new Refusal("badRequest", `${quoted(segment)} in the path is not valid. Write a "%" as "%25".`);
  }
}

function readVersion(text: string): number | "latest" {
  if (text === "-1" || text.toLowerCase() === "latest") return "latest";
  if (/^\d+$/.test(text) && isIdOrVersion(Number(text))) return Number(text);
  throw new Refusal(
    "invalidVersion",
    `${quoted(text)} is not a version. Use a number from 1 to ${numberMax}, or "latest".`,
  );
}

/** Throws Refusal. */
export function readCall(request: RegistryRequest): Call {
  const segments = segmentsOf(request.path);
  const matches = patterns.filter(
    ({ parts }) =>
      parts.length === segments.length &&
      parts.every((part, at) => part.length === 1 || part === segments[at]),
  );
  if (matches.length === 0) throw new Refusal("noRoute", `The registry has no path ${quoted(request.path)}.`);
  const match = matches.find(({ method }) => method === request.method);
  if (match === undefined) {
    const methods = matches.map(({ method }) => method).join(", ");
    throw new Refusal(
      "wrongMethod",
      `${quoted(request.path)} takes ${methods}, not ${quoted(request.method)}.`,
    );
  }
  const part = (name: string): string | null =>
    match.parts.includes(name) ? decoded(segments[match.parts.indexOf(name)]!) : null;
  const version = part("V");
  return {
    route: match.route,
    subject: qualified(part("S") ?? ""),
    version: version === null ? null : readVersion(version),
    key: part("K") ?? "",
    query: new URLSearchParams(request.query),
    request,
  };
}

/** Does not read the body. */
export function classify(request: RegistryRequest): RequestClass {
  try {
    const { route, subject, version } = readCall(request);
    const kind = routes[route] === "memory" && version === "latest" ? "fresh" : routes[route];
    return { kind, subject: subject === "" ? null : subject };
  } catch (error) {
    if (error instanceof Refusal) return { kind: "fixed", subject: null };
    throw error;
  }
}

/** Python's client writes `True`. */
export function flag(call: Call, name: string): boolean {
  return call.query.get(name)?.toLowerCase() === "true";
}

/** Applies `offset` and `limit`. A negative limit means all. */
export function page<Item>(call: Call, items: readonly Item[]): Item[] {
  const [offset, limit] = ["offset", "limit"].map((name) => {
    const text = call.query.get(name) || "-1";
    if (/^-?\d+$/.test(text)) return Number(text);
    throw new Refusal("badRequest", `The parameter ${name} is ${quoted(text)}, not a whole number.`);
  }) as [number, number];
  const start = Math.max(offset, 0);
  return items.slice(start, limit < 0 ? undefined : start + limit);
}
