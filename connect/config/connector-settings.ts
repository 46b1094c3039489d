// core: reads a connector's configuration: the settings of the framework, typed, and the options of the
// connector itself. Finds all problems that need no look at the outside.
import { ConfigError, DataError } from "../errors.ts";
import { type Config, readOptions } from "../options.ts";
import { javaPattern } from "../transforms/java-pattern.ts";
import type { ConnectorType } from "./connector-types.ts";
import { frameworkTable } from "./framework-options.ts";
import { readRecordSteps, subConfig, type WorkerContext } from "./record-steps.ts";
import { undeclaredOptions } from "./undeclared-options.ts";

export interface DeadLetterSettings {
  readonly topic: string;
  /** Null: as many as there are brokers, up to 3. */
  readonly replicas: number | null;
  readonly hasHeaders: boolean;
}

/** How a topic is created that a source writes to. */
export interface TopicCreation {
  /** -1: the broker's default. */
  readonly partitions: number;
  readonly replicas: number;
  readonly configs: Config;
}

export interface ConnectorSettings {
  readonly name: string;
  readonly type: ConnectorType;
  /** Of the connector itself. */
  // biome-ignore lint/suspicious/noExplicitAny: each connector has its own options.
  readonly options: any;
  readonly tasksMax: number | "auto";
  readonly toleratesErrors: boolean;
  /** -1: for ever. */
  readonly retryTimeoutMs: number;
  readonly retryDelayMaxMs: number;
  readonly logsErrors: boolean;
  readonly restartsFailed: boolean;
  /** Null: none. */
  readonly deadLetters: DeadLetterSettings | null;
  /** Of a sink. */
  readonly topics: readonly string[] | RegExp;
  readonly pollIntervalMs: number;
  readonly isExactlyOnce: boolean;
  readonly transactionIntervalMs: number;
  /** For sources: where records go that name no topic. */
  readonly topic: string | null;
  readonly creationOf: (topic: string) => TopicCreation;
}

/** Settings that begin like this belong to the framework, or to clients. */
const openPrefixes =
  /^(transforms|predicates|(key|value|header)\.converter|\w+\.override|topic\.creation|ottla)\./;

const isReadElsewhere = (key: string): boolean =>
  openPrefixes.test(key) || key === "topic" || key === "task.class";

function readCreation(config: Config): (topic: string) => TopicCreation {
  const groups = (config["topic.creation.groups"] ?? "").split(",").flatMap((part) => {
    const name = part.trim();
    if (name === "" || name === "default") return [];
    const prefix = `topic.creation.${name}.`;
    const own = subConfig(config, prefix);
    const patterns = (option: string): RegExp[] =>
      (own[option] ?? "")
        .split(",")
        .filter((item) => item.trim() !== "")
        .map((item) => javaPattern(item.trim(), prefix + option));
    return [{ own, included: patterns("include"), excluded: patterns("exclude") }];
  });
  const fallback = subConfig(config, "topic.creation.default.");
  return (topic) => {
    const group = groups.find(
      ({ included, excluded }) =>
        included.some((pattern) => pattern.test(topic)) && !excluded.some((pattern) => pattern.test(topic)),
    );
    const { partitions, "replication.factor": replicas, include, exclude, ...own } = group?.own ?? {};
    const { partitions: allPartitions, "replication.factor": allReplicas, ...all } = fallback;
    return {
      partitions: Number(partitions ?? allPartitions ?? -1),
      replicas: Number(replicas ?? allReplicas ?? -1),
      configs: { ...all, ...own },
    };
  };
}

function sinkProblems(config: Config, deadLetters: string): [string, string][] {
  const topics = (config.topics ?? "").trim();
  const pattern = (config["topics.regex"] ?? "").trim();
  const both = (text: string): [string, string][] => [
    ["topics", text],
    ["topics.regex", text],
  ];
  if (topics !== "" && pattern !== "")
    return both("topics and topics.regex are mutually exclusive options, but both are set.");
  if (topics === "" && pattern === "") return both("Must configure one of topics or topics.regex");
  const isRead =
    topics === ""
      ? javaPattern(pattern, "topics.regex").test(deadLetters)
      : topics.split(",").some((name) => name.trim() === deadLetters);
  if (deadLetters === "" || !isRead) return [];
  const text = `The DLQ topic '${deadLetters}' may not be included in the list of topics of the connector`;
  return [["errors.deadletterqueue.topic.name", text]];
}

export interface SettingsAndProblems {
  readonly settings: ConnectorSettings;
  /** By the name of the setting. */
  readonly problems: ReadonlyMap<string, string>;
  readonly warnings: ReadonlyMap<string, string>;
}

export function readConnectorSettings(
  type: ConnectorType,
  config: Config,
  worker: WorkerContext,
): SettingsAndProblems {
  const { kind, options: table } = type.connector;
  const framework = frameworkTable(kind);
  const read = readOptions(framework, config);
  const own = readOptions(table, config);
  const undeclared = undeclaredOptions({ ...framework, ...table }, config, "", isReadElsewhere);
  const problems = new Map([...undeclared.problems, ...read.problems, ...own.problems]);
  const warnings = new Map([...undeclared.warnings, ...read.warnings, ...own.warnings]);
  const note = (run: () => void): void => {
    try {
      run();
    } catch (error) {
      if (!(error instanceof ConfigError) && !(error instanceof DataError)) throw error;
      problems.set((error instanceof ConfigError ? error.option : null) ?? "connector.class", error.message);
    }
  };
  // biome-ignore lint/suspicious/noExplicitAny: the table has options of both kinds of connectors.
  const values = read.values as any;
  const tasksMax = values["tasks.max"] === "auto" ? "auto" : Number(values["tasks.max"]);
  if (tasksMax !== "auto" && !(Number.isInteger(tasksMax) && tasksMax >= 1)) {
    problems.set(
      "tasks.max",
      `Invalid value ${values["tasks.max"]} for configuration tasks.max: Value must be at least 1`,
    );
  }
  const deadLetterTopic: string = values["errors.deadletterqueue.topic.name"] ?? "";
  note(() => void readRecordSteps(config, worker));
  if (kind === "sink") {
    note(() => {
      for (const [name, text] of sinkProblems(config, deadLetterTopic)) problems.set(name, text);
    });
  }
  let creationOf: ConnectorSettings["creationOf"] = () => ({ partitions: -1, replicas: -1, configs: {} });
  note(() => {
    creationOf = readCreation(config);
  });
  const settings: ConnectorSettings = {
    name: config.name ?? "",
    type,
    options: own.values,
    tasksMax,
    toleratesErrors: values["errors.tolerance"] === "all",
    retryTimeoutMs: values["errors.retry.timeout"],
    retryDelayMaxMs: values["errors.retry.delay.max.ms"],
    logsErrors: values["errors.log.enable"],
    restartsFailed: values["errors.restart"] === "always",
    deadLetters:
      deadLetterTopic === ""
        ? null
        : {
            topic: deadLetterTopic,
            replicas: values["errors.deadletterqueue.topic.replication.factor"],
            hasHeaders: values["errors.deadletterqueue.context.headers.enable"],
          },
    topics: kind === "sink" ? topicsOf(config) : [],
    pollIntervalMs: own.values["poll.interval.ms"] ?? values["poll.interval.ms"] ?? 5_000,
    isExactlyOnce: values["exactly.once.support"] === "required",
    transactionIntervalMs: values["transaction.boundary.interval.ms"] ?? 20,
    topic: config.topic ?? null,
    creationOf,
  };
  return { settings, problems, warnings };
}

function topicsOf(config: Config): readonly string[] | RegExp {
  const pattern = (config["topics.regex"] ?? "").trim();
  if (pattern === "") return readTopicList(config.topics ?? "");
  try {
    return javaPattern(pattern, "topics.regex");
  } catch {
    return [];
  }
}

function readTopicList(text: string): string[] {
  return text
    .split(",")
    .map((name) => name.trim())
    .filter((name) => name !== "");
}
