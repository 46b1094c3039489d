// core: turns a configuration as the user wrote it into one that can run. Validation, preview, the planning
// of tasks and the tasks themselves all start here, so they apply the same checks and hide the same secrets.
import type { SourcePartition } from "../connector.ts";
import { fullMessage, orElse } from "../errors.ts";
import { type Config, type Findings, filePath, type OptionTable, readOptions } from "../options.ts";
import { findType, predicates } from "../transforms/known-transforms.ts";
import { filesOfSetting } from "./client-security.ts";
import { clientKinds } from "./client-settings.ts";
import { type ConnectorSettings, readConnectorSettings } from "./connector-settings.ts";
import { type ConnectorType, type ConnectorTypes, withClassDefaults } from "./connector-types.ts";
import { namesIn, type StepsContext } from "./record-steps.ts";
import { type Redact, redactorFor } from "./secrets.ts";
import { type ConfigProviders, hasVariables, resolveVariables } from "./variables.ts";

export interface ResolveContext extends StepsContext, ConfigProviders {
  readonly types: ConnectorTypes;
  /** Throws ConfigError if the path is outside `files.allowed`. */
  readonly checkPath: (path: string) => void;
  /** Whether connectors may use the worker's /dev/stdin or /dev/stdout. By default they may. */
  readonly allowsStream?: (name: string) => boolean;
}

/** The messages of the findings are redacted. The settings are usable only if there are no problems. */
export interface ResolvedConnector extends Findings {
  /** Variables are resolved. */
  readonly config: Config;
  readonly settings: ConnectorSettings;
  readonly redact: Redact;
}

/** A transform or predicate that a configuration lists. */
export interface ListedStep {
  readonly kind: "transforms" | "predicates";
  readonly name: string;
  /** Empty if its type is unknown. */
  readonly options: OptionTable;
}

/** Mistakes in the lists are skipped here, because `readRecordSteps` reports them. */
export function listedSteps(config: Config, { transforms }: StepsContext): ListedStep[] {
  return (["transforms", "predicates"] as const).flatMap((kind) => {
    const types: ReadonlyMap<string, { readonly options: OptionTable }> =
      kind === "transforms" ? transforms : predicates;
    return orElse(() => namesIn(config, kind), []).map((name) => {
      const className = config[`${kind}.${name}.type`]?.trim() ?? "";
      return { kind, name, options: orElse(() => findType(types, className, "type").options, {}) };
    });
  });
}

/** The options of a connector and of its transforms and predicates, by their full keys. */
export function allOptions(type: ConnectorType | null, config: Config, worker: StepsContext): OptionTable {
  const ofSteps = listedSteps(config, worker).flatMap(({ kind, name, options }) =>
    Object.entries(options).map(([key, option]) => [`${kind}.${name}.${key}`, option]),
  );
  return { ...type?.connector.options, ...Object.fromEntries(ofSteps) };
}

/** Key stores, certificates and token files that a connector names for its Kafka clients. */
const clientFiles: OptionTable = Object.fromEntries(
  clientKinds.flatMap((kind) =>
    ["ssl.*.location", "sasl.oauthbearer.token.endpoint.url"].map((name) => [
      `${kind}.override.${name}`,
      { ...filePath("", null), pathsOf: (value: string) => filesOfSetting(name, value) },
    ]),
  ),
);

/** The same for the schema registry of a converter. */
const registryFiles: OptionTable = { "*.converter.schema.registry.ssl.*.location": filePath("", null) };

function pathProblems(options: OptionTable, config: Config, worker: ResolveContext): Map<string, string> {
  const problems = new Map<string, string>();
  const table = { ...options, ...clientFiles, ...registryFiles };
  const { values } = readOptions(table, config);
  for (const [name, { pathsOf }] of Object.entries(table)) {
    if (pathsOf === undefined || values[name] === null) continue;
    const members: [string, unknown][] = name.includes("*")
      ? Object.entries(values[name])
      : [[name, values[name]]];
    for (const [key, value] of members) {
      try {
        for (const path of pathsOf(value)) worker.checkPath(path);
      } catch (error) {
        problems.set(key, `${key}: ${fullMessage(error)}`);
      }
    }
  }
  return problems;
}

/** What these connectors use if they have no `file`. */
const streams = new Map([
  ["file-source", "/dev/stdin"],
  ["file-sink", "/dev/stdout"],
]);

function streamProblems({ name }: ConnectorType, config: Config, worker: ResolveContext): [string, string][] {
  const stream = streams.get(name);
  if (stream === undefined || config.file || worker.allowsStream?.(stream) !== false) return [];
  return [["file", `file: set it, or add ${stream} to the worker's files.allowed`]];
}

/** Throws ConfigError only if the worker has no such connector. */
export function resolveConnector(worker: ResolveContext, raw: Config): ResolvedConnector {
  const resolved = resolveVariables(raw, worker);
  const type = worker.types.need(raw);
  const config = withClassDefaults(type, resolved.config);
  const table = allOptions(type, config, worker);
  const redact = redactorFor(config, table, resolved.variables);
  const { settings, problems, warnings } = readConnectorSettings(type, config, worker);
  const shown = (messages: Iterable<readonly [string, string]>): Map<string, string> =>
    new Map(
      [...messages].map(([key, message]) => {
        const isResolved = Object.hasOwn(raw, key) && raw[key] !== config[key];
        // This also covers values that are too short for `redact`.
        const quoting = isResolved
          ? message.replace(`value ${config[key]} `, () => `value ${raw[key]} `)
          : message;
        return [key, redact(quoting)];
      }),
    );
  // A missing value would only cause misleading messages about the same option.
  if (resolved.problems.size > 0)
    return { config, settings, redact, problems: resolved.problems, warnings: shown(warnings) };
  const all = [...pathProblems(table, config, worker), ...streamProblems(type, config, worker), ...problems];
  return { config, settings, redact, problems: shown(all), warnings: shown(warnings) };
}

/** The redactor of a configuration, even if it is invalid. */
export function redactorOf(worker: ResolveContext, raw: Config): Redact {
  const { config, variables } = resolveVariables(raw, worker);
  return redactorFor(config, allOptions(worker.types.of(raw), config, worker), variables);
}

/** In a source partition, `{ [optionKey]: "file" }` stands for the resolved value of the option `file`. */
const optionKey = "ottla.option";

/** Keeps the values of variables out of the config topic when a source partition repeats an option. */
export function concealPartition(partition: SourcePartition, raw: Config, config: Config): SourcePartition {
  const literals = Object.values(raw);
  const withVariables = Object.keys(raw).filter((key) => hasVariables(raw[key]!));
  const entries = Object.entries(partition).map(([field, value]) => {
    const key = withVariables.find((name) => config[name] === value && !literals.includes(config[name]!));
    return [field, key === undefined ? value : { [optionKey]: key }];
  });
  return Object.fromEntries(entries);
}

/** Reverses `concealPartition`. */
export function revealPartition(partition: SourcePartition, config: Config): SourcePartition {
  const entries = Object.entries(partition).map(([field, value]) => {
    const key = (value as Readonly<Record<string, unknown>> | null)?.[optionKey];
    return [field, typeof key === "string" ? config[key] : value];
  });
  return Object.fromEntries(entries);
}
