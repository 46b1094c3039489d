// core: reads the part of a connector's configuration that the framework acts on: tasks, error handling,
// topics, exactly-once and clients.

import { isTopicName } from "../../proto/topic-name.ts";
import { ConfigError } from "../errors.ts";
import { type Config, type Findings, integer, list, Report, readOptions } from "../options.ts";
import { javaPattern } from "../transforms/java-pattern.ts";
import { type ClientSettings, clientKinds, readClientSettings, sinkGroupOf } from "./client-settings.ts";
import { commonOptions, sinkOptions, sourceOptions } from "./framework-options.ts";
import { subConfig } from "./record-steps.ts";
import { readTaskPolicy, type TaskPolicy } from "./task-policy.ts";

/** Each task is a thread, and a record in the config topic. */
const tasksLimit = 1_000;
/** With transaction.boundary=poll, single records that follow each other closely share a transaction. */
const pollTransactionMs = 20;

export type TopicPattern = ReturnType<typeof javaPattern>;

export interface DeadLetterSettings {
  readonly topic: string;
  /** Null means one per broker, up to 3. */
  readonly replicas: number | null;
  readonly hasHeaders: boolean;
}

/** How to create a missing topic. -1 stands for the broker's default. */
export interface TopicCreation {
  readonly partitions: number;
  readonly replicas: number;
  readonly configs: Config;
}

interface SinkSettings {
  readonly topics: readonly string[] | TopicPattern;
  readonly deadLetters: DeadLetterSettings | null;
  readonly repeatedRows: "keep" | "skip" | null;
}

interface SourceSettings {
  readonly pollIntervalMs: number;
  readonly isExactlyOnce: boolean;
  readonly transactionIntervalMs: number;
  /** The value of `offsets.storage.topic`. */
  readonly ownOffsetsTopic: string | null;
  readonly creationOf: (topic: string) => TopicCreation;
  readonly keyChangeTopics: readonly string[];
}

export interface FrameworkSettings extends SinkSettings, SourceSettings {
  readonly tasksMax: number | "auto";
  readonly toleratesErrors: boolean;
  /** True if `errors.tolerance=none` is set, rather than the default. */
  readonly failsOnBadRecords: boolean;
  /** -1 is unlimited. */
  readonly retryTimeoutMs: number;
  readonly retryDelayMaxMs: number;
  readonly logsErrors: boolean;
  readonly logsRecords: boolean;
  readonly restartsFailed: boolean;
  readonly stopsOnFlag: boolean;
  readonly reloadsVariables: boolean;
  /** The topic of source records that name none. */
  readonly topic: string | null;
  readonly clients: ClientSettings;
  readonly policy: TaskPolicy;
}

export const topicNameRule = "a topic name has up to 249 letters, digits, dots, underscores and hyphens";

function readPattern(text: string, key: string, report: Report): TopicPattern | null {
  try {
    return javaPattern(text, key);
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    report.problems.set(key, error.message);
    return null;
  }
}

function checkTopic(key: string, topic: string, report: Report): void {
  if (!isTopicName(topic)) report.invalid(key, topic, topicNameRule);
}

const defaultCreation: TopicCreation = { partitions: -1, replicas: -1, configs: {} };

const creationOptions = {
  partitions: integer("Number of partitions.", null, { min: -1, max: 2_147_483_647 }),
  "replication.factor": integer("Replication factor.", null, { min: -1, max: 32_767 }),
  include: list("Patterns of the group's topics.", []),
  exclude: list("Patterns of topics that do not belong to the group.", []),
};

function readCreationGroup(config: Config, name: string, inherited: TopicCreation, report: Report) {
  const prefix = `topic.creation.${name}.`;
  const { values } = report.add(readOptions(creationOptions, config, prefix));
  for (const option of ["partitions", "replication.factor"] as const) {
    if (values[option] === 0) report.invalid(prefix + option, 0, "it should be positive, or -1");
  }
  const patterns = (option: "include" | "exclude"): TopicPattern[] =>
    values[option].flatMap((text) => readPattern(text, prefix + option, report) ?? []);
  const included = patterns("include");
  const excluded = patterns("exclude");
  const configs = Object.entries(subConfig(config, prefix)).filter(([key]) => !(key in creationOptions));
  return {
    matches: (topic: string): boolean =>
      included.some((pattern) => pattern.test(topic)) && !excluded.some((pattern) => pattern.test(topic)),
    creation: {
      partitions: values.partitions ?? inherited.partitions,
      replicas: values["replication.factor"] ?? inherited.replicas,
      configs: { ...inherited.configs, ...Object.fromEntries(configs) },
    },
  };
}

function readCreation(
  config: Config,
  listed: readonly string[],
  policy: TaskPolicy,
  report: Report,
): SourceSettings["creationOf"] {
  const fallback = readCreationGroup(config, "default", defaultCreation, report).creation;
  const names = listed.filter((name) => name !== "default");
  const groups = names.map((name) => readCreationGroup(config, name, fallback, report));
  for (const key of Object.keys(subConfig(config, "topic.creation."))) {
    const ignore = (reason: string): void => report.ignore(`topic.creation.${key}`, reason);
    if (!policy.createsTopics) ignore("The worker has topic.creation.enable=false.");
    else if (key === "enable") ignore("It is a setting of the worker.");
    else if (/^default\.(in|ex)clude$/.test(key)) ignore("The default group has all remaining topics.");
    else if (key !== "groups" && !["default", ...names].some((name) => key.startsWith(`${name}.`))) {
      ignore("Its group is not listed in topic.creation.groups.");
    }
  }
  for (const name of names) {
    const key = `topic.creation.${name}.include`;
    if (!config[key]?.trim()) report.warnings.set(key, `${key} is not set, so the group has no topics.`);
  }
  return (topic) => groups.find(({ matches }) => matches(topic))?.creation ?? fallback;
}

function readSource(
  config: Config,
  policy: TaskPolicy,
  { producer }: ClientSettings,
  report: Report,
): SourceSettings {
  const { values } = report.add(readOptions(sourceOptions, config));
  const isRequired = values["exactly.once.support"] === "required";
  const isExactlyOnce = policy.exactlyOnce === "enabled" || (isRequired && policy.exactlyOnce === null);
  if (isRequired && !isExactlyOnce) {
    const reason = `The worker has exactly.once.source.support=${policy.exactlyOnce}; set it to enabled.`;
    report.refuse("exactly.once.support", reason);
  }
  const boundary = values["transaction.boundary"];
  const intervalMs = values["transaction.boundary.interval.ms"];
  if (isExactlyOnce) {
    if (boundary === "connector") {
      report.refuse("transaction.boundary", "Connectors cannot end transactions; use poll or interval.");
    }
    if (producer.idempotent === false || (producer.acks ?? "all") !== "all") {
      report.refuse("exactly.once.support", "The producer needs acks=all and enable.idempotence=true.");
    }
  } else {
    const reason = "The connector writes without transactions; set exactly.once.support=required.";
    if (boundary !== "poll") report.ignore("transaction.boundary", reason);
    if (intervalMs !== null) report.ignore("transaction.boundary.interval.ms", reason);
  }
  const ownOffsetsTopic = values["offsets.storage.topic"]?.trim() || null;
  if (ownOffsetsTopic !== null) checkTopic("offsets.storage.topic", ownOffsetsTopic, report);
  if (ownOffsetsTopic !== null && ownOffsetsTopic === config.topic) {
    report.refuse("offsets.storage.topic", "The connector's records go to the same topic.");
  }
  const defaultIntervalMs = boundary === "interval" ? policy.flushIntervalMs : pollTransactionMs;
  return {
    pollIntervalMs: values["poll.interval.ms"],
    isExactlyOnce,
    transactionIntervalMs: Math.min(intervalMs ?? defaultIntervalMs, 2_147_483_647),
    ownOffsetsTopic,
    creationOf: readCreation(config, values["topic.creation.groups"], policy, report),
    keyChangeTopics: values["key.format.change.topics"],
  };
}

function readSink(config: Config, toleratesErrors: boolean, report: Report): SinkSettings {
  const { values } = report.add(readOptions(sinkOptions, config));
  const regex = values["topics.regex"].trim();
  if (values.topics.length > 0 === (regex !== "")) {
    const message =
      regex === ""
        ? "Must configure one of topics or topics.regex"
        : "topics and topics.regex are mutually exclusive options, but both are set.";
    report.problems.set("topics", message).set("topics.regex", message);
  }
  for (const topic of values.topics) checkTopic("topics", topic, report);
  const pattern = regex === "" ? null : readPattern(regex, "topics.regex", report);
  const input = { topics: pattern ?? values.topics, repeatedRows: values["repeated.rows"] };
  const key = "errors.deadletterqueue.topic.name";
  const topic = values["errors.deadletterqueue.topic.name"].trim();
  if (topic === "") return { ...input, deadLetters: null };
  checkTopic(key, topic, report);
  if (pattern?.test(topic) ?? values.topics.includes(topic)) {
    const message = `The DLQ topic '${topic}' may not be included in the list of topics of the connector`;
    report.problems.set(key, message);
  }
  if (!toleratesErrors) report.ignore(key, "A bad record fails the task unless errors.tolerance is all.");
  const replicas = values["errors.deadletterqueue.topic.replication.factor"];
  if (replicas === 0) {
    report.invalid("errors.deadletterqueue.topic.replication.factor", 0, "it should be positive, or -1");
  }
  const hasHeaders = values["errors.deadletterqueue.context.headers.enable"];
  return { ...input, deadLetters: { topic, replicas, hasHeaders } };
}

function readTasksMax(given: string, report: Report): number | "auto" {
  if (given.trim() === "auto") return "auto";
  const count = Number(given);
  if (!Number.isInteger(count) || count < 1) report.invalid("tasks.max", given, "Value must be at least 1");
  else if (count <= tasksLimit) return count;
  else report.invalid("tasks.max", given, `Value must be no more than ${tasksLimit}`);
  return 1;
}

/** Reports overrides that the worker forbids, or that concern a client which this connector does not have. */
function checkOverrides(
  kind: "source" | "sink",
  config: Config,
  worker: Config,
  { clients, policy, deadLetters }: FrameworkSettings,
  report: Report,
): void {
  const clusters = [clients.producer, clients.consumer].map(
    ({ bootstrap }) => bootstrap ?? worker["bootstrap.servers"],
  );
  for (const client of clientKinds) {
    for (const [name, value] of Object.entries(subConfig(config, `${client}.override.`))) {
      const key = `${client}.override.${name}`;
      const isCluster = name === "bootstrap.servers";
      if (policy.allowedOverrides?.includes(name) === false) {
        const denial = `The '${policy.overridePolicy}' policy does not allow '${name}' to be overridden`;
        report.problems.set(key, `${key}: ${denial} in the connector configuration.`);
      } else if (client === "producer" && kind === "sink" && deadLetters === null) {
        report.ignore(key, "A sink has a producer only if it has a dead-letter topic.");
      } else if (client === "consumer" && kind === "source") {
        if (!isCluster || value.trim() !== clusters[0]) report.ignore(key, "A source consumes no records.");
      } else if (client === "admin" && isCluster && !clusters.includes(value.trim())) {
        report.ignore(key, "Topics and groups are managed in the cluster of the producer or consumer.");
      }
    }
  }
  const groupId = sinkGroupOf(clients, String(config.name));
  if (kind === "sink" && clients.consumer.bootstrap === undefined && groupId === worker["group.id"]) {
    const key = clients.consumer.groupId === undefined ? "name" : "consumer.override.group.id";
    report.problems.set(key, `The sink's consumer group ${groupId} is also the workers' group.id.`);
  }
}

/** Whether `readFrameworkSettings` reads or reports this key, although no option table declares it. */
export function isFrameworkKey(kind: "source" | "sink", key: string): boolean {
  if (/^(producer|consumer|admin)\.override\./.test(key) || key === "task.class") return true;
  return kind === "source" && (key === "topic" || key.startsWith("topic.creation."));
}

export function readFrameworkSettings(
  kind: "source" | "sink",
  config: Config,
  worker: Config,
): Findings & { readonly settings: FrameworkSettings } {
  const report = new Report();
  const { values } = report.add(readOptions(commonOptions, config));
  const { policy } = readTaskPolicy(worker);
  const { clients } = report.add(readClientSettings(worker, config));
  const toleratesErrors = values["errors.tolerance"] === "all";
  const settings: FrameworkSettings = {
    tasksMax: readTasksMax(values["tasks.max"], report),
    toleratesErrors,
    failsOnBadRecords: !toleratesErrors && config["errors.tolerance"] !== undefined,
    retryTimeoutMs: values["errors.retry.timeout"],
    retryDelayMaxMs: values["errors.retry.delay.max.ms"],
    logsErrors: values["errors.log.enable"],
    logsRecords: values["errors.log.include.messages"],
    stopsOnFlag: values["errors.stop.on.flag"],
    restartsFailed: values["errors.restart"] === "always",
    reloadsVariables: values["config.action.reload"] === "restart",
    topic: config.topic ?? null,
    clients,
    policy,
    topics: [],
    deadLetters: null,
    repeatedRows: null,
    pollIntervalMs: 0,
    isExactlyOnce: false,
    transactionIntervalMs: 0,
    ownOffsetsTopic: null,
    creationOf: () => defaultCreation,
    keyChangeTopics: [],
    ...(kind === "sink"
      ? readSink(config, toleratesErrors, report)
      : readSource(config, policy, clients, report)),
  };
  if (settings.logsRecords && !settings.logsErrors) {
    report.ignore("errors.log.include.messages", "It needs errors.log.enable=true.");
  }
  checkOverrides(kind, config, worker, settings, report);
  return { settings, problems: report.problems, warnings: report.warnings };
}
