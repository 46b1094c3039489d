// `ottla schemas list | show | config | delete`.
import { indentJson } from "../../../base/indent-json.ts";
import type { RegistryConfig, StoredSchema } from "../../../client/schemas/registry-responses.ts";
import { deleteVersions, versionsToDelete } from "../../../registry/tools/subject-changes.ts";
import { type ConnectionFlags, type ExecuteOptions, isExecuted, notExecuted } from "../options/options.ts";
import { print, printJson, progress, table } from "../output/print.ts";
import { visible } from "../output/visible.ts";
import { ClusterFailure, UsageError } from "../usage-error.ts";
import { usingRegistry } from "./registry-access.ts";

interface DeletedOptions extends ConnectionFlags {
  deleted?: boolean;
}

export async function listSubjects(options: DeletedOptions & { prefix?: string }): Promise<void> {
  const { deleted, prefix: subjectPrefix } = options;
  const latest = await usingRegistry(options, ({ client }) =>
    client.schemas({ deleted, subjectPrefix, latestOnly: true }),
  );
  const rows = latest.map(({ subject, version, id, type }) => ({ subject, version, id, type }));
  if (options.json) printJson(rows);
  else if (rows.length === 0) progress("there are no subjects");
  else print(table(["SUBJECT", "LATEST VERSION", "ID", "TYPE"], rows.map(Object.values)));
}

/** The schema goes to standard output alone, so that it can be saved as a file. */
export async function showSchema(
  subject: string | undefined,
  version: number | undefined,
  options: DeletedOptions & { id?: number },
): Promise<void> {
  const { id, deleted } = options;
  if ((subject === undefined) === (id === undefined)) throw new UsageError("name either a subject or --id");
  const { schema, about } = await usingRegistry(options, async ({ client }) => {
    if (id === undefined) {
      const found = await client.version(subject!, version, { deleted });
      const versions = await client.versions(subject!, { deleted });
      const about = `version ${found.version} of ${subject}, which has the versions ${versions.join(", ")}`;
      return { schema: { ...found, versions }, about };
    }
    const found = await client.schema(id);
    if (found === null) throw new ClusterFailure(`the registry has no schema with the id ${id}`);
    const uses = await client.usesOf(id, { deleted });
    const places = uses.map((use) => `version ${use.version} of ${use.subject}`);
    return { schema: { id, ...found, uses }, about: places.join(", ") || "deleted from its subjects" };
  });
  if (options.json) return printJson(schema);
  progress(visible(`${schema.type} schema ${schema.id}: ${about}`));
  for (const { name, subject, version } of schema.references)
    progress(visible(`refers to ${name}: version ${version} of ${subject}`));
  print(readable(schema));
}

function readable({ type, text }: StoredSchema): string {
  return type === "PROTOBUF" ? text.trimEnd() : indentJson(text, Number.POSITIVE_INFINITY).text;
}

interface ConfigOptions extends ConnectionFlags {
  compatibility?: string;
  policy?: string;
  mode?: string;
}

export async function configure(subject: string | undefined, options: ConfigOptions): Promise<void> {
  const { compatibility, policy, mode } = options;
  const changes: RegistryConfig = {
    ...(compatibility && { compatibility }),
    ...(policy && { compatibilityPolicy: policy }),
  };
  const config = await usingRegistry(options, async ({ client }) => {
    const scope = subject ?? null;
    // A config can be changed only while the mode allows it.
    if (mode === "READWRITE") await client.setMode(scope, mode);
    if (compatibility || policy) await client.setConfig(scope, changes);
    if (mode === "READONLY") await client.setMode(scope, mode);
    const rules = {
      ...(await client.config(null)),
      ...(subject !== undefined && (await client.config(subject))),
    };
    return { ...rules, ...(mode && { mode }) };
  });
  if (options.json) return printJson(config);
  const { compatibility: level = "BACKWARD", compatibilityPolicy = "STRICT" } = config;
  print(
    table(["SUBJECT", "COMPATIBILITY", "POLICY"], [[subject ?? "(default)", level, compatibilityPolicy]]),
  );
  if (mode) print(`the mode is ${mode}`);
}

const runningProducers =
  "warning: stop the producers first. A running one may keep writing with a deleted id, and its records " +
  "cannot be read until you import an earlier export of the registry";

export async function deleteSchemas(
  subject: string,
  version: number | undefined,
  options: ExecuteOptions & { permanent?: boolean },
): Promise<void> {
  const { permanent = false } = options;
  const executes = isExecuted(options);
  const versions = await usingRegistry(options, ({ client }) =>
    (executes ? deleteVersions : versionsToDelete)(client, { subject, version, permanent }),
  );
  if (permanent) progress(runningProducers);
  if (options.json) return printJson({ subject, versions, permanent, executed: executes });
  const what = `version${versions.length === 1 ? "" : "s"} ${versions.join(", ")} of ${visible(subject)}`;
  const effect = permanent
    ? "permanently; records written with a schema that no other subject has can no longer be read"
    : "from lists and compatibility checks; records stay readable";
  print(`${executes ? "deleted" : "would delete"} ${what} ${effect}`);
  if (!executes) progress(notExecuted);
}
