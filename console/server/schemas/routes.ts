// adapter: the API of the Schemas pages. It only reads.
import { Hono } from "hono";
import { realClientEnv } from "../../../base/real/client-env.ts";
import { hasClientCode, RegistryError } from "../../../client/core.ts";
import { RegistryClient } from "../../../client/shells.ts";
import type { SchemaReference, SchemaType } from "../../../proto/schemas/types.ts";
import { type ConsoleContext, patience } from "../context.ts";
import { digits, query, text } from "../input.ts";
import { ProblemError } from "../problem.ts";
import { Source, Sources } from "../source.ts";

export interface SubjectRow {
  readonly subject: string;
  readonly version: number;
  readonly id: number;
  readonly type: SchemaType;
}

export interface Subject {
  readonly versions: readonly number[];
  readonly compatibility: string;
  /** The `ottla` flags that reach this registry, besides the cluster's. */
  readonly flags: readonly string[];
}

export interface SchemaVersion extends SubjectRow {
  readonly text: string;
  readonly references: readonly SchemaReference[];
}

/** The list carries every subject's latest schema, so it is loaded less often than others. */
const listFreshMs = 4_000;

export function schemasRoutes(context: ConsoleContext) {
  const { connection } = context.options;
  const { apiTimeoutMs: _, ...timeouts } = patience;
  const registry = new RegistryClient(realClientEnv(), { ...connection, ...timeouts });
  context.onClose(() => registry.close());
  const flagsOf = async (): Promise<string[]> =>
    connection.schemaRegistry ? ["--schema-registry", (await registry.urls()).join()] : [];
  const list = new Source(async (): Promise<SubjectRow[]> => {
    const latest = await registry.schemas({ latestOnly: true }).catch(explain);
    return latest.map(({ subject, version, id, type }) => ({ subject, version, id, type }));
  }, listFreshMs);
  const subjects = new Sources(async (name): Promise<Subject> => {
    const [versions, config] = await Promise.all([
      registry.versions(name),
      registry.config(name, { defaultToGlobal: true }),
    ]).catch(explain);
    return { versions, compatibility: config?.compatibility ?? "BACKWARD", flags: await flagsOf() };
  });
  return new Hono()
    .get("/schemas/list", async (c) => c.json(await list.read()))
    .get("/schemas/subject", query({ name: text() }), async (c) =>
      c.json(await subjects.read(c.req.valid("query").name)),
    )
    .get("/schemas/version", query({ name: text(), version: digits(1) }), async (c) => {
      const given = c.req.valid("query");
      const found = await registry.version(given.name, given.version).catch(explain);
      const { subject, version, id, type, references } = found;
      const data: SchemaVersion = { subject, version, id, type, references, text: found.text };
      return c.json({ data, ageMs: 0, problem: null });
    });
}

function explain(error: unknown): never {
  if (error instanceof RegistryError)
    throw new ProblemError(String(error.errorCode).startsWith("404") ? "missing" : "invalid", error.reason);
  if (!hasClientCode(error, "REGISTRY_UNAVAILABLE") || error.retriable) throw error;
  const remedy = "Set ottla.schemas.listener on the brokers, or start the console with --schema-registry.";
  throw new ProblemError("unsupported", `The brokers have no schema registry. ${remedy}`);
}
