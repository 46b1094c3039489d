// `ottla connect plan` compares files with the running connectors, and `apply` makes them match.
// Both work with Kafka Connect too.

import type { NewConnector } from "../../../connect/config/properties.ts";
import { hidden, type Redact, redactorFor, shownValue } from "../../../connect/config/secrets.ts";
import type { ConfigValue, ValidationResponse } from "../../../connect/config/validation.ts";
import { type Config, type OptionTable, secret } from "../../../connect/options.ts";
import type { WorkerTarget } from "../../../connect/rest/worker-client.ts";
import { print, printJson, progress } from "../output/print.ts";
import { visible } from "../output/visible.ts";
import { ClusterFailure } from "../usage-error.ts";
import { readConnectorFiles } from "./connector-files.ts";
import { AccessFailure, connectorPath, requestWorker, type UrlOptions, workerOf } from "./worker-client.ts";

/** Secrets are redacted in all text. */
interface Change {
  readonly name: string;
  readonly kind: "create" | "change" | "delete" | "same";
  readonly differences: readonly string[];
  readonly errors: readonly string[];
  readonly warnings: readonly string[];
}

interface PlannedChange extends Change {
  /** Null for a connector that none of the files define. */
  readonly connector: NewConnector | null;
  readonly redact: Redact;
}

interface Validation {
  readonly errors: readonly string[];
  readonly warnings: readonly string[];
  /** The secret options. Null if the worker could not validate the configuration. */
  readonly secrets: OptionTable | null;
}

/** With `isOffline`, an Ottla worker does not contact the connector's external system. */
async function validate(worker: WorkerTarget, config: Config, isOffline: boolean): Promise<Validation> {
  const type = encodeURIComponent(config["connector.class"]?.trim() ?? "");
  if (type === "") return { errors: ["connector.class is missing"], warnings: [], secrets: null };
  const path = `/connector-plugins/${type}/config/validate${isOffline ? "?check=false" : ""}`;
  let configs: readonly ConfigValue[];
  try {
    ({ configs } = await requestWorker<ValidationResponse>(worker, "PUT", path, config));
  } catch (error) {
    if (error instanceof AccessFailure) throw error;
    return { errors: [(error as Error).message], warnings: [], secrets: null };
  }
  const secrets = configs.flatMap(({ definition }) =>
    definition?.type === "PASSWORD" ? [[definition.name, secret("")]] : [],
  );
  return {
    // Kafka Connect reports a null value for some options.
    errors: [...new Set(configs.flatMap(({ value }) => value?.errors ?? []))],
    warnings: configs.flatMap(({ value }) => value?.warnings ?? []),
    secrets: Object.fromEntries(secrets),
  };
}

/** Shows the settings of one configuration. Without definitions, any of them may be a secret. */
function showing(config: Config, secrets: OptionTable | null): (key: string) => string {
  const table = secrets ?? { "*": secret(""), "connector.class": { ...secret(""), type: "CLASS" } };
  const redact = redactorFor(config, secrets ?? {});
  return (key) => (Object.hasOwn(config, key) ? shownValue(table, key, config[key]!, redact) : "(none)");
}

/** Only the worker can compare the secrets that it masks. */
async function changedKeys(
  worker: WorkerTarget,
  { name, config }: NewConnector,
  before: Config,
): Promise<string[]> {
  const changed = Object.keys({ ...before, ...config }).filter((key) => before[key] !== config[key]);
  if (!changed.some((key) => before[key]?.includes(hidden))) return changed;
  const path = `/ottla${connectorPath(name)}/differences`;
  // If the worker cannot compare them, they count as changed.
  return await requestWorker<string[]>(worker, "POST", path, config).catch(() => changed);
}

async function compare(
  worker: WorkerTarget,
  connector: NewConnector,
  before: Config | undefined,
  isOffline: boolean,
): Promise<PlannedChange> {
  const { name, config } = connector;
  const changed = before === undefined ? [] : (await changedKeys(worker, connector, before)).sort();
  const kind = before === undefined ? "create" : changed.length > 0 ? "change" : "same";
  const { errors, warnings, secrets } = await validate(worker, config, isOffline || kind === "same");
  let differences: string[] = [];
  if (before !== undefined && kind === "change") {
    // The old configuration can have other secret options, such as those of a removed transform.
    const oldSecrets = (await validate(worker, before, true)).secrets;
    const both = secrets && oldSecrets && { ...secrets, ...oldSecrets };
    const showOld = showing(before, both ?? oldSecrets);
    const showNew = showing(config, both ?? secrets);
    differences = changed.map((key) => `${key}: ${showOld(key)} → ${showNew(key)}`);
  }
  const redact = redactorFor(config, secrets ?? {});
  return {
    name,
    kind,
    differences,
    errors: errors.map(redact),
    warnings: warnings.map(redact),
    connector,
    redact,
  };
}

async function findChanges(
  worker: WorkerTarget,
  paths: readonly string[],
  isOffline: boolean,
): Promise<PlannedChange[]> {
  const { connectors } = readConnectorFiles(paths);
  type Infos = Record<string, { readonly info: { readonly config: Config } }>;
  const running = new Map(
    Object.entries(await requestWorker<Infos>(worker, "GET", "/connectors?expand=info")),
  );
  const changes: PlannedChange[] = [];
  for (const connector of connectors) {
    changes.push(await compare(worker, connector, running.get(connector.name)?.info.config, isOffline));
    running.delete(connector.name);
  }
  const nothing = { differences: [], errors: [], warnings: [], connector: null, redact: String };
  return [...changes, ...[...running.keys()].map((name) => ({ name, kind: "delete" as const, ...nothing }))];
}

const reported = ({ connector: _connector, redact: _redact, ...change }: PlannedChange): Change => change;

const words = {
  create: { planned: "new", done: "created" },
  change: { planned: "changes", done: "changed" },
  same: { planned: "up to date", done: "unchanged" },
  delete: { planned: "not defined in any file", done: "deleted" },
};

function changeLines({ name, kind, differences, errors, warnings }: Change): string[] {
  return [
    `${name}  ${words[kind].planned}`,
    ...differences.map((text) => `  ${text}`),
    ...errors.map((text) => `  error: ${text}`),
    ...warnings.map((text) => `  warning: ${text}`),
  ];
}

export async function plan(paths: string[], options: UrlOptions & { check?: boolean }): Promise<void> {
  const changes = await findChanges(await workerOf(options), paths, true);
  if (options.json) printJson(changes.map(reported));
  else print(changes.flatMap(changeLines).map(visible).join("\n"));
  if (options.check && changes.some(({ kind }) => kind !== "same")) {
    throw new ClusterFailure("the connectors differ from their files");
  }
}

function send(worker: WorkerTarget, { name, kind, connector }: PlannedChange): Promise<unknown> {
  if (connector === null) return requestWorker(worker, "DELETE", connectorPath(name));
  const { config, initialState } = connector;
  // Only POST takes an initial state, and older versions of Kafka Connect refuse the field.
  return kind === "create" && initialState !== "RUNNING"
    ? requestWorker(worker, "POST", "/connectors", { name, config, initial_state: initialState })
    : requestWorker(worker, "PUT", `${connectorPath(name)}/config`, config);
}

export async function apply(paths: string[], options: UrlOptions & { delete?: boolean }): Promise<void> {
  const worker = await workerOf(options);
  const all = await findChanges(worker, paths, false);
  const changes = all.filter(({ kind }) => kind !== "same" && (kind !== "delete" || options.delete));
  const invalid = changes.filter(({ errors }) => errors.length > 0);
  if (invalid.length > 0) {
    const lines = invalid.map(({ name, errors }) => visible(`${name}: ${errors.join("; ")}`));
    throw new ClusterFailure(`${lines.join("\n")}; nothing was changed`);
  }
  for (const { name, warnings } of all) {
    for (const warning of warnings) progress(visible(`warning: ${name}: ${warning}`));
  }
  for (const change of changes) {
    await send(worker, change).catch((error: Error) => {
      throw new ClusterFailure(`${visible(change.name)}: ${change.redact(error.message)}`);
    });
    if (!options.json) print(`${visible(change.name)}  ${words[change.kind].done}`);
  }
  if (options.json) printJson(changes.map(reported));
}
