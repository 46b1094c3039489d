// test: the most expensive requests for each HTTP route, given the registry of expensive-schemas.ts.
// Routes run in the order of this file, so those that delete come last.
import { limits } from "../../base/limits.ts";
import type { Route } from "../../registry/core/routes.ts";
import { guidOf, readContent } from "../../registry/core/schema-content.ts";
import { md5 } from "../schemas/memory-source.ts";
import {
  large,
  manyCount,
  manyValues,
  referring,
  type SchemaBody,
  shapes,
  sharedIds,
  small,
  times,
  types,
  wide,
} from "./expensive-schemas.ts";
import type { HttpFixture, HttpResult, Listener } from "./http-fixture.ts";

export interface HttpCase {
  readonly name: string;
  readonly path: string;
  readonly body?: () => unknown;
  /** With several, the outcome depends on the machine's speed or memory. */
  readonly status: number | readonly number[];
  /** How many copies are sent at once, each on a connection of its own. Some may be refused with 503. */
  readonly copies?: number;
  /** How many copies follow on one connection, whose responses are not read. */
  readonly pipelined?: number;
}

/** Below the number of connections that a listener accepts under a common limit of open files. */
const burst = 32;
const longName = "n".repeat(30_000);
const guid = (body: SchemaBody): string => guidOf(readContent({ ...body }), md5);
const get = (name: string, path: string, status: HttpCase["status"] = 200): HttpCase => ({
  name,
  path,
  status,
});
const repeated = (path: string, copies = burst): HttpCase => {
  return { name: "repeated", path, status: 200, copies, pipelined: 1_000 };
};
/** The largest body that is read, with the most values. */
const mostValues = (): object => ({ ...small(""), metadata: manyValues(2) });

/** For a path with a subject. */
function strangers(path: string, unknown: HttpCase["status"], body?: () => unknown): HttpCase[] {
  const cases = [
    get("denied", path.replace("S", "denied-0"), 403),
    get("unknown", path.replace("S", longName), unknown),
  ];
  return cases.map((one) => ({ ...one, copies: 8, ...(body && { body }) }));
}

function byId(suffix: string, shared: number): HttpCase[] {
  return [
    repeated(`/schemas/ids/${shared}${suffix}`, 16),
    { ...get("denied", `/schemas/ids/${sharedIds.denied}${suffix}`, 403), copies: burst },
    { ...get("unknown", `/schemas/ids/${"9".repeat(30_000)}${suffix}`, 404), copies: burst },
  ];
}

/** What every route that takes a schema gets. `subject` makes its path. */
function withSchemas(pathOf: (subject: string) => string, status: number): HttpCase[] {
  const references = (subjectOf: (at: number) => string, count: number) => (): object => ({
    ...small(""),
    references: times(count, (at) => ({ name: `r${at}`, subject: subjectOf(at), version: 1 })),
  });
  const path = pathOf("many");
  const longReferences = (): object => ({
    ...small(""),
    references: [{ name: "n".repeat(2_000_000), subject: "base", version: 1 }],
  });
  return [
    { name: "many versions", path, body: () => small(pathOf("new")), status: [status, 503] },
    { name: "repeated references", path, body: references(() => "base", 40_000), status: 422, copies: 8 },
    {
      name: "unknown references",
      path,
      body: references((at) => `none-${at}`, limits.schemaReferencesMax),
      status: 422,
    },
    {
      name: "denied references",
      path,
      body: references((at) => `denied-${at}`, 35_000),
      status: 403,
      copies: 8,
    },
    { name: "a long reference", path, body: longReferences, status: [status, 422, 503] },
    {
      name: "the most values",
      path: pathOf("base"),
      body: mostValues,
      status: [status, 409, 422],
      copies: 3,
    },
    {
      name: "a deep body",
      path,
      body: () => Buffer.from(`{"schema":"","metadata":{"a":${"[".repeat(1e6)}${"]".repeat(1e6)}}}`),
      status: 400,
    },
    ...strangers(pathOf("S"), [200, 404, 422], () => large("stranger")),
  ];
}

const scopeBody = (): object => ({
  compatibility: "FULL_TRANSITIVE",
  mode: "READWRITE",
  defaultMetadata: manyValues(),
});
const change = (path: string): HttpCase => ({
  name: "the most values",
  path,
  body: scopeBody,
  status: 200,
  copies: 3,
});

export const registryCases: Readonly<Record<Route, readonly HttpCase[]>> = {
  "GET /": [
    repeated("/"),
    get("a long query", `/?${"a&".repeat(15_000)}`),
    get("unknown", "/a".repeat(15_000), 404),
  ],
  "POST /": [{ name: "the most values", path: "/", body: mostValues, status: 200, copies: 4 }],
  "GET /schemas/types": [repeated("/schemas/types")],
  "GET /v1/metadata/id": [repeated("/v1/metadata/id")],
  "GET /associations/resources/K/K": [
    repeated("/associations/resources/a/b"),
    get("unknown", `/associations/resources/a/${longName}`),
  ],
  "GET /contexts": [repeated("/contexts", 16)],
  "GET /subjects": [
    repeated("/subjects?deleted=true", 16),
    get("unknown", `/subjects?subjectPrefix=${longName}`),
  ],
  "GET /schemas": [get("everything", "/schemas"), repeated("/schemas?subjectPrefix=large", 8)],
  "GET /schemas/ids/K": [
    ...byId("", sharedIds.large),
    get("resolved", `/schemas/ids/${sharedIds.referring}?format=resolved`, [200, 422]),
  ],
  "GET /schemas/ids/K/schema": byId("/schema", sharedIds.large),
  "GET /schemas/ids/K/versions": byId("/versions", sharedIds.small),
  "GET /schemas/ids/K/subjects": byId("/subjects", sharedIds.small),
  "GET /schemas/guids/K": [
    repeated(`/schemas/guids/${guid(large(""))}`),
    get("denied", `/schemas/guids/${guid(small("denied"))}`, 403),
    get("unknown", `/schemas/guids/${longName}`, 404),
  ],
  "GET /schemas/guids/K/ids": [
    repeated(`/schemas/guids/${guid(small("other"))}/ids`, 16),
    get("denied", `/schemas/guids/${guid(small("denied"))}/ids`, 403),
    get("unknown", `/schemas/guids/${longName}/ids`, 404),
  ],
  "GET /subjects/S/versions": [
    repeated("/subjects/many/versions"),
    ...strangers("/subjects/S/versions", 404),
  ],
  "GET /subjects/S/versions/V": [
    repeated("/subjects/large-0/versions/latest"),
    get("serialized", "/subjects/referring-PROTOBUF/versions/1?format=serialized"),
    ...strangers("/subjects/S/versions/1", 404),
  ],
  "GET /subjects/S/versions/V/schema": [
    repeated("/subjects/large-0/versions/1/schema"),
    get("serialized", "/subjects/wide-PROTOBUF/versions/1/schema?format=serialized"),
    ...strangers("/subjects/S/versions/1/schema", 404),
  ],
  "GET /subjects/S/versions/V/referencedby": [
    repeated("/subjects/base/versions/1/referencedby"),
    ...strangers("/subjects/S/versions/1/referencedby", 404),
  ],
  "POST /subjects/S": [
    ...withSchemas((subject) => `/subjects/${subject}`, 404),
    { name: "repeated", path: "/subjects/large-0", body: () => large(""), status: 200, copies: burst },
  ],
  "POST /compatibility/subjects/S/versions": [
    ...withSchemas((subject) => `/compatibility/subjects/${subject}/versions?verbose=true`, 200),
    ...types.map((type) => ({
      name: `large ${type} versions`,
      path: `/compatibility/subjects/wide-${type}/versions`,
      body: () => wide(type, "Wide", 1, "new"),
      status: [200, 503],
    })),
  ],
  "POST /compatibility/subjects/S/versions/V": [
    ...withSchemas((subject) => `/compatibility/subjects/${subject}/versions/latest`, 200),
    ...types.map((type) => ({
      name: `many ${type} references`,
      path: `/compatibility/subjects/referring-${type}/versions/1`,
      body: () => referring(type, "new"),
      status: [200, 422],
    })),
  ],
  "POST /subjects/S/versions": [
    ...withSchemas((subject) => `/subjects/${subject}/versions`, 200),
    ...Object.entries(shapes()).map(([name, body], at) => {
      return { name, path: `/subjects/shape-${at}/versions?normalize=true`, body: () => body, status: 200 };
    }),
  ],
  "PUT /config": [change("/config")],
  "PUT /config/S": [change("/config/many"), ...strangers("/config/S", 422, scopeBody)],
  "GET /config": [repeated("/config")],
  "GET /config/S": [repeated("/config/many?defaultToGlobal=true"), ...strangers("/config/S", 404)],
  "DELETE /config/S": [get("the most values", "/config/many"), ...strangers("/config/S", 404)],
  "DELETE /config": [get("the most values", "/config")],
  "GET /mode": [repeated("/mode")],
  "GET /mode/S": [repeated("/mode/many?defaultToGlobal=true"), ...strangers("/mode/S", 404)],
  "PUT /mode": [
    change("/mode"),
    { name: "import", path: "/mode", body: () => ({ mode: "IMPORT" }), status: 422, copies: burst },
  ],
  "PUT /mode/S": [change("/mode/many"), { ...change(`/mode/${longName}`), name: "unknown", status: 422 }],
  "DELETE /mode/S": [
    get("known", "/mode/many"),
    { ...get("unknown", `/mode/${longName}`, 404), copies: burst },
  ],
  "DELETE /mode": [{ ...get("repeated", "/mode"), copies: burst }],
  "DELETE /subjects/S/versions/V": [
    { ...get("referred to by many", "/subjects/base/versions/1", 422), copies: burst },
    get("one of many", `/subjects/many/versions/${manyCount / 2}`),
    ...strangers("/subjects/S/versions/1", 404),
  ],
  "DELETE /subjects/S": [
    { ...get("referred to by many", "/subjects/base", 422), copies: burst },
    get("many versions", "/subjects/many"),
    get("many versions, permanently", "/subjects/many?permanent=true"),
    ...strangers("/subjects/S", 404),
  ],
};

const monitored = (path: string): HttpCase[] => [
  repeated(path),
  get("a long query", `${path}?${"a&".repeat(3_500)}`),
];

export const monitoringCases: Readonly<Record<string, readonly HttpCase[]>> = {
  "GET /livez": monitored("/livez"),
  "GET /readyz": monitored("/readyz"),
  "GET /healthz": monitored("/healthz"),
  "GET /metrics": monitored("/metrics"),
  "GET /timeline": monitored("/timeline"),
  "GET /timeline/stream": monitored("/timeline/stream"),
};

/** Returns the answers to all copies, but not those to pipelined requests. */
export async function sendCase(
  fixture: HttpFixture,
  listener: Listener,
  route: string,
  one: HttpCase,
): Promise<HttpResult[]> {
  const what = `${route.split(" ")[0]} ${one.path}`;
  const value = one.body?.();
  const body = value === undefined || Buffer.isBuffer(value) ? value : Buffer.from(JSON.stringify(value));
  const responses = await Promise.all(times(one.copies ?? 1, () => fixture.send(listener, what, body)));
  if (one.pipelined !== undefined) await fixture.pipeline(listener, what, one.pipelined);
  return responses;
}
