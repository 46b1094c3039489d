// core: reads a connector's configuration: the framework's settings and the connector's own options. It finds
// every problem that can be found without contacting the external system.
import { ConfigError, DataError } from "../errors.ts";
import { type Config, type Findings, readOptions } from "../options.ts";
import type { ConnectorType } from "./connector-types.ts";
import { frameworkTable } from "./framework-options.ts";
import {
  type FrameworkSettings,
  isFrameworkKey,
  isTopicName,
  readFrameworkSettings,
  topicNameRule,
} from "./framework-settings.ts";
import { readRecordSteps, type WorkerContext } from "./record-steps.ts";
import { deliverySettingFor, undeclaredOptions } from "./undeclared-options.ts";

export interface ConnectorSettings extends FrameworkSettings {
  readonly type: ConnectorType;
  /** The connector's own options. */
  // biome-ignore lint/suspicious/noExplicitAny: each connector has its own options.
  readonly options: any;
}

/** `readRecordSteps` checks these keys. */
const openPrefixes = /^(transforms|predicates|(key|value|header)\.converter)\./;

function undeclared({ connector: { kind, options } }: ConnectorType, config: Config): Findings {
  const isReadElsewhere = (key: string): boolean => openPrefixes.test(key) || isFrameworkKey(kind, key);
  const found = undeclaredOptions({ ...frameworkTable(kind), ...options }, config, "", isReadElsewhere);
  const problems = new Map(found.problems);
  const warnings = new Map(found.warnings);
  const otherKind = frameworkTable(kind === "sink" ? "source" : "sink");
  for (const key of found.warnings.keys()) {
    const meant = deliverySettingFor(key, config[key]!);
    // Kafka Connect ignores a sink's settings on a source, and many configurations have them.
    if (meant === null || Object.hasOwn(otherKind, key)) continue;
    const isForeign = Object.hasOwn(otherKind, meant) && !Object.hasOwn(frameworkTable(kind), meant);
    const advice = isForeign ? `A ${kind} has no setting like ${meant}.` : `Did you mean ${meant}?`;
    problems.set(
      key,
      `There is no option ${key}, and ignoring it could lose or duplicate records. ${advice}`,
    );
    warnings.delete(key);
  }
  return { problems, warnings };
}

/** A source's converters only write, and a sink's only read. The worker's options serve both. */
function unusedConverterOptions(kind: "source" | "sink", config: Config, worker: Config): [string, string][] {
  const [option, harmless, reason] =
    kind === "source"
      ? ["schema.content", "", "It applies only to the records that a sink reads."]
      : ["decimal.format", "BASE64", "A sink reads both forms of decimals."];
  return ["key.converter", "value.converter"].flatMap((converter): [string, string][] => {
    const key = `${converter}.${option}`;
    const isSet = (config[key]?.trim().toUpperCase() ?? harmless) !== harmless;
    // If no class is named, any option has the effect of selecting JsonConverter.
    return isSet && (config[converter] || worker[converter])
      ? [[key, `${key} has no effect. ${reason}`]]
      : [];
  });
}

/** In other sources, `topic` may name something in the external system, such as an MQTT topic. */
const writesToTopic = new Set(["file-source", "folder-source", "generator", "http-source", "s3-source"]);

function invalidTopic(type: ConnectorType, config: Config): [string, string][] {
  // A transform or a routing rule may replace the name with a valid one.
  if (!writesToTopic.has(type.name) || config.transforms?.trim() || config["topic.regex.list"]) return [];
  const key = "kafka.topic" in type.connector.options && config["kafka.topic"] ? "kafka.topic" : "topic";
  const topic = config[key]?.trim();
  if (!topic || isTopicName(topic)) return [];
  return [[key, `Invalid value ${config[key]} for configuration ${key}: ${topicNameRule}`]];
}

export interface SettingsAndProblems extends Findings {
  readonly settings: ConnectorSettings;
}

export function readConnectorSettings(
  type: ConnectorType,
  config: Config,
  worker: WorkerContext,
): SettingsAndProblems {
  const { kind, options: table } = type.connector;
  const framework = readFrameworkSettings(kind, config, worker.config);
  const own = readOptions(table, config);
  const findings = [undeclared(type, config), framework, own];
  const problems = new Map([
    ...invalidTopic(type, config),
    ...findings.flatMap((found) => [...found.problems]),
  ]);
  const warnings = new Map(findings.flatMap((found) => [...found.warnings]));
  for (const [key, message] of unusedConverterOptions(kind, config, worker.config))
    warnings.set(key, message);
  try {
    for (const [key, message] of readRecordSteps(config, worker).warnings) warnings.set(key, message);
  } catch (error) {
    if (!(error instanceof ConfigError) && !(error instanceof DataError)) throw error;
    problems.set((error instanceof ConfigError ? error.option : null) ?? "connector.class", error.message);
  }
  const ownIntervalMs =
    type.connector.kind === "source" && config["poll.interval.ms"] === undefined
      ? type.connector.definition.pollIntervalMs?.(own.values)
      : undefined;
  const pollIntervalMs = ownIntervalMs ?? own.values["poll.interval.ms"] ?? framework.settings.pollIntervalMs;
  const topic = framework.settings.topic ?? (typeof own.values.topic === "string" ? own.values.topic : null);
  return {
    settings: { ...framework.settings, type, options: own.values, pollIntervalMs, topic },
    problems,
    warnings,
  };
}
