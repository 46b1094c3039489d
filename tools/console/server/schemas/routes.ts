// The API of the Schemas pages.
import { Hono } from "hono";
import { hasClientCode, RegistryError } from "../../../../client/core.ts";
import type { RegistryClient } from "../../../../client/shells.ts";
import type { SchemaType } from "../../../../proto/schemas/types.ts";
import { ClusterState } from "../cluster/cluster-state.ts";
import type { ConsoleContext } from "../context.ts";
import { body, digits, list, nullable, object, oneOf, optional, query, text, whole } from "../input.ts";
import { ProblemError, type ProblemKind, problemOf } from "../problem.ts";
import { type Reading, Source, Sources } from "../source.ts";
import { checkDraft, compatibilityOf, registerDraft, type SchemaContent, versionOf } from "./registering.ts";
import { topicOf } from "./subject-topic.ts";

export interface Place {
  readonly subject: string;
  readonly version: number;
}

export interface SubjectRow extends Place {
  readonly id: number;
  readonly type: SchemaType;
  /** The topic that it is named after, if that exists. */
  readonly topic: string | null;
}

export interface Subject {
  readonly versions: readonly number[];
  readonly compatibility: string;
  readonly topic: string | null;
  /** The `ottla` flags that reach this registry, besides the cluster's. */
  readonly flags: readonly string[];
}

export interface SchemaById extends SchemaContent {
  readonly uses: readonly Place[];
  readonly flags: readonly string[];
}

/** The list carries every subject's latest schema, so it is loaded less often than others. */
const listFreshMs = 4_000;
/** Each costs a request. */
const referrersMax = 20;
const numberMax = 2 ** 31 - 1;

const draft = {
  subject: text(),
  type: oneOf(["AVRO", "JSON", "PROTOBUF"]),
  text: text(8 * 1024 * 1024),
  references: list(object({ name: text(), subject: text(), version: whole(-1, numberMax) }), 1_000),
};
const after = nullable(object({ version: whole(1), id: whole() }));

const current = <T>(data: T): Reading<T> => ({ data, ageMs: 0, problem: null });

export function schemasRoutes(context: ConsoleContext) {
  const { connection } = context.options;
  const registry = context.newRegistryClient();
  const flagsOf = async (): Promise<string[]> =>
    connection.schemaRegistry ? ["--schema-registry", (await registry.urls()).join()] : [];
  const all = new Source(async (): Promise<SubjectRow[]> => {
    const latest = await registry.schemas({ latestOnly: true }).catch(explain);
    const linked = await topicFinder(context);
    return latest.map((one) => {
      const { subject, version, id, type } = one;
      return { subject, version, id, type, topic: linked(one) };
    });
  }, listFreshMs);
  const subjects = new Sources(async (name): Promise<Subject> => {
    const [versions, compatibility, latest, linked] = await Promise.all([
      registry.versions(name),
      compatibilityOf(registry, name),
      registry.version(name),
      topicFinder(context),
    ]).catch(explain);
    return { versions, compatibility, topic: linked(latest), flags: await flagsOf() };
  });
  const ofTopics = new Sources((name) => subjectsOf(registry, name), listFreshMs);
  return new Hono()
    .get("/schemas/list", async (c) => c.json(await all.read()))
    .get("/schemas/subject", query({ name: text() }), async (c) =>
      c.json(await subjects.read(c.req.valid("query").name)),
    )
    .get("/schemas/of-topic", query({ name: text() }), async (c) =>
      c.json(await ofTopics.read(c.req.valid("query").name)),
    )
    .get("/schemas/version", query({ name: text(), version: optional(digits(1)) }), async (c) => {
      const given = c.req.valid("query");
      return c.json(current(versionOf(await registry.version(given.name, given.version).catch(explain))));
    })
    .get("/schemas/referrers", query({ name: text(), version: digits(1) }), async (c) => {
      const given = c.req.valid("query");
      const ids = await registry.referencedBy(given.name, given.version).catch(explain);
      const uses = await Promise.all(ids.slice(0, referrersMax).map((id) => registry.usesOf(id))).catch(
        explain,
      );
      return c.json({ places: uses.flat(), more: ids.length - uses.length });
    })
    .get("/schemas/by-id", query({ id: text(100) }), async (c) => {
      const found = await schemaById(registry, c.req.valid("query").id).catch(explain);
      return c.json(current<SchemaById>({ ...found, flags: await flagsOf() }));
    })
    .post("/read/schemas/check", body(draft), async (c) => {
      const verdict = await checkDraft(registry, c.req.valid("json")).catch(explain);
      return c.json({ ...verdict, flags: await flagsOf() });
    })
    .post("/schemas/register", body({ ...draft, after }), async (c) => {
      const { after, ...given } = c.req.valid("json");
      const options = { after, checksVersion: !connection.schemaRegistry };
      try {
        return c.json(await registerDraft(registry, given, options).catch(explain));
      } finally {
        for (const source of [all, subjects, ofTopics]) source.outdate();
      }
    });
}

/** A registry can be up while the brokers are down. Subjects then have no links. */
async function topicFinder(context: ConsoleContext): Promise<typeof topicOf> {
  const topics = await context
    .shared(ClusterState)
    .topics.read()
    .catch(() => null);
  const names = new Set<string | null>(topics?.data.map(({ name }) => name));
  return (schema) => {
    const topic = topicOf(schema);
    return names.has(topic) ? topic : null;
  };
}

/** None if there is no registry, or if the login may not list subjects. */
async function subjectsOf(registry: RegistryClient, topic: string): Promise<string[]> {
  try {
    const found = await registry.schemas({ subjectPrefix: `${topic}-`, latestOnly: true }).catch(explain);
    return found.filter((one) => topicOf(one) === topic).map(({ subject }) => subject);
  } catch (error) {
    if (["unsupported", "denied"].includes(problemOf(error).kind)) return [];
    throw error;
  }
}

/** `given` is an id or a guid, as records carry them. */
async function schemaById(registry: RegistryClient, given: string): Promise<Omit<SchemaById, "flags">> {
  const key = /^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/i.test(given)
    ? given
    : digits(0, numberMax)(given, "id");
  const found = await registry.schema(key);
  if (found === null) throw new ProblemError("missing", `The registry has no schema with the id ${key}.`);
  const uses = typeof key === "number" ? await registry.usesOf(key) : [];
  return { type: found.type, text: found.text, references: found.references, uses };
}

const kindsByStatus: Readonly<Record<string, ProblemKind>> = { 404: "missing", 409: "conflict" };

function explain(error: unknown): never {
  if (error instanceof RegistryError)
    throw new ProblemError(kindsByStatus[String(error.errorCode).slice(0, 3)] ?? "invalid", error.reason);
  if (!hasClientCode(error, "REGISTRY_UNAVAILABLE")) throw error;
  if ([401, 403].includes(Object(error.cause).status))
    throw new ProblemError("denied", error.message.replace("the schema registry is unavailable: ", ""));
  if (error.retriable) throw error;
  const remedy = "Set ottla.schemas.listener on the brokers, or start the console with --schema-registry.";
  throw new ProblemError("unsupported", `The brokers have no schema registry. ${remedy}`);
}
