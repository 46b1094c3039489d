// core: the routes of the REST API: what each needs from the node that serves it, and its handler.
import { schemaFormats } from "../formats/formats.ts";
import { checkCompatibility } from "./compatibility.ts";
import { deleteSubject, deleteVersion } from "./deletes.ts";
import type { RegistryRequest, RequestClass } from "./exchange.ts";
import * as reads from "./reads.ts";
import { lookUp, register } from "./register.ts";
import { quoted, Refusal } from "./responses.ts";
import type { Call, Outcome, RouteContext } from "./route-context.ts";
import type { Steps } from "./schema-jobs.ts";
import { deleteConfig, deleteMode, getConfig, getMode, putConfig, putMode } from "./settings.ts";
import { isIdOrVersion, numberMax } from "./state.ts";
import { qualified } from "./subject-names.ts";

type Handler = (context: RouteContext) => Outcome | Steps<Outcome>;

function describeCluster({ deps }: RouteContext): Outcome {
  const clusters = { "kafka-cluster": deps.clusterId(), "schema-registry-cluster": "schema-registry" };
  return { json: { scope: { path: [], clusters }, id: deps.clusterId() } };
}

/** S is a subject, V a version, and K an id, a guid or another key. */
const routes = {
  "GET /": ["fixed", () => ({ json: {} })],
  "POST /": ["fixed", () => ({ json: {} })],
  "GET /schemas/types": ["fixed", () => ({ json: Object.keys(schemaFormats) })],
  "GET /v1/metadata/id": ["fixed", describeCluster],
  "GET /associations/resources/K/K": ["fixed", () => ({ json: [] })],
  "GET /contexts": ["fresh", reads.listContexts],
  "GET /schemas": ["fresh", reads.listSchemas],
  "GET /schemas/ids/K": ["memory", reads.schemaById],
  "GET /schemas/ids/K/schema": ["memory", reads.textById],
  "GET /schemas/ids/K/versions": ["fresh", reads.versionsOfId],
  "GET /schemas/ids/K/subjects": ["fresh", reads.subjectsOfId],
  "GET /schemas/guids/K": ["memory", reads.schemaByGuid],
  "GET /schemas/guids/K/ids": ["fresh", reads.idsOfGuid],
  "GET /subjects": ["fresh", reads.listSubjects],
  "POST /subjects/S": ["fresh", lookUp],
  "DELETE /subjects/S": ["write", deleteSubject],
  "GET /subjects/S/versions": ["fresh", reads.listVersions],
  "POST /subjects/S/versions": ["write", register],
  "GET /subjects/S/versions/V": ["memory", reads.showVersion],
  "DELETE /subjects/S/versions/V": ["write", deleteVersion],
  "GET /subjects/S/versions/V/schema": ["memory", reads.textOfVersion],
  "GET /subjects/S/versions/V/referencedby": ["fresh", reads.referencedBy],
  "POST /compatibility/subjects/S/versions": ["fresh", checkCompatibility],
  "POST /compatibility/subjects/S/versions/V": ["fresh", checkCompatibility],
  "GET /config": ["fresh", getConfig],
  "PUT /config": ["write", putConfig],
  "DELETE /config": ["write", deleteConfig],
  "GET /config/S": ["fresh", getConfig],
  "PUT /config/S": ["write", putConfig],
  "DELETE /config/S": ["write", deleteConfig],
  "GET /mode": ["fresh", getMode],
  "PUT /mode": ["write", putMode],
  "DELETE /mode": ["write", deleteMode],
  "GET /mode/S": ["fresh", getMode],
  "PUT /mode/S": ["write", putMode],
  "DELETE /mode/S": ["write", deleteMode],
} as const satisfies Record<string, readonly [RequestClass["kind"], Handler]>;

export type Route = keyof typeof routes;
export const allRoutes: readonly Route[] = Object.keys(routes) as Route[];

export const handlerOf = (route: Route): Handler => routes[route][1];

function segmentsOf(path: string): string[] {
  const segments = path.split("/");
  const first = segments.findIndex((each) => each !== "");
  return first === -1 ? [] : segments.slice(first, segments.findLastIndex((each) => each !== "") + 1);
}

const patterns = allRoutes.map((route) => {
  const [method, path] = route.split(" ") as [string, string];
  return { route, method, parts: segmentsOf(path) };
});

export interface RoutedCall extends Call {
  readonly route: Route;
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
export function readCall(request: RegistryRequest): RoutedCall {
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
    const [usual] = routes[route];
    const kind = usual === "memory" && version === "latest" ? "fresh" : usual;
    return { kind, subject: subject === "" ? null : subject };
  } catch (error) {
    if (error instanceof Refusal) return { kind: "fixed", subject: null };
    throw error;
  }
}
