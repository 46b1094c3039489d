// core: reads a connector's configuration: the framework's settings and the connector's own options. It finds
// every problem that can be found without contacting the external system.

import { isTopicName } from "../../proto/topic-name.ts";
import { ConfigError, DataError } from "../errors.ts";
import { type Config, type Findings, Report, readOptions } from "../options.ts";
import type { ConnectorType } from "./connector-types.ts";
import { frameworkTable } from "./framework-options.ts";
import {
  type FrameworkSettings,
  isFrameworkKey,
  readFrameworkSettings,
  topicNameRule,
} from "./framework-settings.ts";
import { readRecordSteps, type StepsContext } from "./record-steps.ts";
import { deliverySettingFor, undeclaredOptions } from "./undeclared-options.ts";

export interface ConnectorSettings extends FrameworkSettings {
  readonly type: ConnectorType;
  /** The connector's own options. */
  // biome-ignore lint/suspicious/noExplicitAny: each connector has its own options.
  readonly options: any;
}

/** `readRecordSteps` checks these keys. */
const openPrefixes = /^(transforms|predicates|(key|value|header)\.converter)\./;

function checkUndeclared(
  { connector: { kind, options } }: ConnectorType,
  config: Config,
  report: Report,
): void {
  const isReadElsewhere = (key: string): boolean => openPrefixes.test(key) || isFrameworkKey(kind, key);
  const table = { ...frameworkTable(kind), ...options };
  const found = report.add(undeclaredOptions(table, config, "", isReadElsewhere));
  const otherKind = frameworkTable(kind === "sink" ? "source" : "sink");
  for (const key of found.warnings.keys()) {
    const meant = deliverySettingFor(key, config[key]!);
    // Kafka Connect ignores a sink's settings on a source, and many configurations have them.
    if (meant === null || Object.hasOwn(otherKind, key)) continue;
    const isForeign = Object.hasOwn(otherKind, meant) && !Object.hasOwn(frameworkTable(kind), meant);
    const advice = isForeign ? `A ${kind} has no setting like ${meant}.` : `Did you mean ${meant}?`;
    const problem = `There is no option ${key}, and ignoring it could lose or duplicate records.`;
    report.problems.set(key, `${problem} ${advice}`);
    report.warnings.delete(key);
  }
}

/** A source's converters only write, and a sink's only read. The worker's options serve both. */
function checkConverters(kind: "source" | "sink", config: Config, worker: Config, report: Report): void {
  const [option, harmless, reason] =
    kind === "source"
      ? ["schema.content", "", "It applies only to the records that a sink reads."]
      : ["decimal.format", "BASE64", "A sink reads both forms of decimals."];
  for (const converter of ["key.converter", "value.converter"]) {
    const key = `${converter}.${option}`;
    const isSet = (config[key]?.trim().toUpperCase() ?? harmless) !== harmless;
    // If no class is named, any option has the effect of selecting JsonConverter.
    if (isSet && (config[converter] || worker[converter])) report.ignore(key, reason);
  }
}

/** In other sources, `topic` may name something in the external system, such as an MQTT topic. */
const writesToTopic = new Set(["file-source", "folder-source", "generator", "http-source", "s3-source"]);

function checkTopic(type: ConnectorType, config: Config, report: Report): void {
  // A transform or a routing rule may replace the name with a valid one.
  if (!writesToTopic.has(type.name) || config.transforms?.trim() || config["topic.regex.list"]) return;
  const key = "kafka.topic" in type.connector.options && config["kafka.topic"] ? "kafka.topic" : "topic";
  const topic = config[key]?.trim();
  if (topic && !isTopicName(topic)) report.invalid(key, config[key], topicNameRule);
}

export function readConnectorSettings(
  type: ConnectorType,
  config: Config,
  worker: StepsContext,
): Findings & { readonly settings: ConnectorSettings } {
  const { kind, options: table } = type.connector;
  const report = new Report();
  const { problems, warnings } = report;
  checkTopic(type, config, report);
  checkUndeclared(type, config, report);
  const framework = report.add(readFrameworkSettings(kind, config, worker.config));
  const own = report.add(readOptions(table, config));
  checkConverters(kind, config, worker.config, report);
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
  const settings = { ...framework.settings, type, options: own.values, pollIntervalMs, topic };
  return { settings, problems, warnings };
}
