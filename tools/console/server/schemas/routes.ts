// The API of the Schemas pages.
import { Hono } from "hono";
import { hasClientCode, RegistryError } from "../../../../client/core.ts";
import type { RegistryClient } from "../../../../client/shells.ts";
import type { SchemaType } from "../../../../proto/schemas/types.ts";
import { compatibilityLevels } from "../../../../registry/core/compatibility.ts";
import { ClusterState } from "../cluster/cluster-state.ts";
import type { ConsoleContext } from "../context.ts";
import { body, digits, flag, list, nullable, object, oneOf, optional, query, text, whole } from "../input.ts";
import { ProblemError, type ProblemKind, problemOf } from "../problem.ts";
import { type Reading, Source, Sources } from "../source.ts";
import { configOf, deleteAsShown, setCompatibility, type VersionId } from "./changing.ts";
import {
  checkDraft,
  compatibilityOf,
  ifMissing,
  registerDraft,
  type SchemaContent,
  versionOf,
} from "./registering.ts";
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
  /** All its versions are soft-deleted. */
  readonly isDeleted: boolean;
}

export interface Subject {
  readonly versions: readonly number[];
  /** The soft-deleted versions, if they were asked for. */
  readonly deleted: readonly number[];
  /** A deleted one only if there is no other. */
  readonly latest: VersionId;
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
const versionId = object({ version: whole(1), id: whole() });
const after = nullable(versionId);
const deletion = {
  subject: text(),
  version: optional(whole(1, numberMax)),
  permanent: flag,
  newest: versionId,
};
const levelChange = { subject: text(), level: nullable(oneOf(compatibilityLevels)) };
/** Includes what is soft-deleted. */
const deleted = optional(oneOf(["true"]));

const current = <T>(data: T): Reading<T> => ({ data, ageMs: 0, problem: null });

export function schemasRoutes(context: ConsoleContext) {
  const { connection } = context.options;
  const registry = context.newRegistryClient();
  const flagsOf = async (): Promise<string[]> =>
    connection.schemaRegistry ? ["--schema-registry", (await registry.urls()).join()] : [];
  const listOf = (withDeleted: boolean) =>
    new Source(() => subjectRows(context, registry, withDeleted).catch(explain), listFreshMs);
  const subjectsBy = (withDeleted: boolean) =>
    new Sources(async (name): Promise<Subject> => {
      const subject = await subjectOf(context, registry, name, withDeleted).catch(explain);
      return { ...subject, flags: await flagsOf() };
    });
  const live = { list: listOf(false), subjects: subjectsBy(false) };
  const all = { list: listOf(true), subjects: subjectsBy(true) };
  const ofTopics = new Sources((name) => subjectsOf(registry, name), listFreshMs);
  /** A change that failed may still have been made. */
  const change = <T>(made: Promise<T>): Promise<T> =>
    made.catch(explain).finally(() => {
      for (const source of [live.list, live.subjects, all.list, all.subjects, ofTopics]) source.outdate();
    });
  return new Hono()
    .get("/schemas/list", query({ deleted }), async (c) =>
      c.json(await (c.req.valid("query").deleted ? all : live).list.read()),
    )
    .get("/schemas/subject", query({ name: text(), deleted }), async (c) => {
      const given = c.req.valid("query");
      return c.json(await (given.deleted ? all : live).subjects.read(given.name));
    })
    .get("/schemas/config", query({ name: text() }), async (c) =>
      c.json(await configOf(registry, c.req.valid("query").name).catch(explain)),
    )
    .get("/schemas/of-topic", query({ name: text() }), async (c) =>
      c.json(await ofTopics.read(c.req.valid("query").name)),
    )
    .get("/schemas/version", query({ name: text(), version: optional(digits(1)), deleted }), async (c) => {
      const given = c.req.valid("query");
      const found = registry.version(given.name, given.version, { deleted: given.deleted !== undefined });
      return c.json(current(versionOf(await found.catch(explain))));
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
      return c.json(await change(registerDraft(registry, given, options)));
    })
    .post("/schemas/delete", body(deletion), async (c) => {
      const { newest, ...given } = c.req.valid("json");
      return c.json({ versions: await change(deleteAsShown(registry, given, newest)) });
    })
    .post("/schemas/compatibility", body(levelChange), async (c) => {
      const { subject, level } = c.req.valid("json");
      return c.json({ compatibility: await change(setCompatibility(registry, subject, level)) });
    });
}

async function subjectRows(
  context: ConsoleContext,
  registry: RegistryClient,
  withDeleted: boolean,
): Promise<SubjectRow[]> {
  const live = await registry.schemas({ latestOnly: true });
  const names = new Set(live.map(({ subject }) => subject));
  const all = withDeleted ? await registry.schemas({ latestOnly: true, deleted: true }) : [];
  const linked = await topicFinder(context);
  return [...live, ...all.filter(({ subject }) => !names.has(subject))].map((one) => {
    const { subject, version, id, type } = one;
    return { subject, version, id, type, topic: linked(one), isDeleted: !names.has(subject) };
  });
}

async function subjectOf(
  context: ConsoleContext,
  registry: RegistryClient,
  name: string,
  withDeleted: boolean,
): Promise<Omit<Subject, "flags">> {
  const [all, compatibility, linked] = await Promise.all([
    registry.versions(name, { deleted: withDeleted }),
    compatibilityOf(registry, name),
    topicFinder(context),
  ]);
  const versions = withDeleted ? await registry.versions(name).catch(ifMissing<number[]>([])) : all;
  const deleted = [...new Set(all).difference(new Set(versions))];
  const latest = await registry.version(name, versions.at(-1) ?? all.at(-1), { deleted: true });
  const { version, id } = latest;
  return { versions, deleted, latest: { version, id }, compatibility, topic: linked(latest) };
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
