// core: the tables of the settings of share groups: those of one group, and the broker's defaults and bounds.
import {
  defaultShareBrokerSettings as defaults,
  disconnectGraceConfig,
  groupConfigNames as names,
  parseOffsetReset,
  type ShareBrokerSettings,
  type ShareNumber,
  within,
} from "../../cluster/metadata/group-configs.ts";
import { topicNameProblem } from "../../proto/topic-name.ts";
import {
  boolean,
  type ConfigDefinition,
  choice,
  int,
  refuse,
  setting,
  string,
  type ValueType,
  valueProblem,
} from "./setting-types.ts";

interface NumberRow {
  readonly doc: string;
  /** The broker's settings can narrow the built-in bounds, but not widen them. */
  readonly isCapped?: true;
  readonly differs?: { kafka: string; reason: string };
}

const numberRows: Readonly<Record<ShareNumber, NumberRow>> = {
  lockDurationMs: { doc: "How long a member may hold a record without renewing its lock.", isCapped: true },
  deliveryCountLimit: { doc: "The maximum number of deliveries of a record.", isCapped: true },
  recordLocksMax: {
    doc: "How many offsets delivery may run ahead of a partition's oldest unfinished record.",
    isCapped: true,
    differs: { kafka: "2000", reason: "One slow job does not stall its partition." },
  },
  sessionTimeoutMs: { doc: "How long a member may be silent before it is removed." },
  heartbeatIntervalMs: {
    doc: "The minimum interval between a member's heartbeats.",
    differs: { kafka: "5000", reason: "New members start quickly." },
  },
  assignmentIntervalMs: { doc: "The minimum interval between two assignments." },
};

const numberFields = Object.keys(numberRows) as ShareNumber[];

/** Undefined if the group setting is not a number. */
export function shareNumberOf(name: string): ShareNumber | undefined {
  return numberFields.find((field) => names[field] === name);
}

function brokerName(field: ShareNumber, bound?: "min" | "max"): string {
  return `group.share.${bound === undefined ? "" : `${bound}.`}${names[field].slice("share.".length)}`;
}

/** `shareSettingsOf` replaces a wrong value. */
function lenientInt(min: number): ValueType<number> {
  return { ...int(min), parse: (_, text) => Number(text) };
}

export const shareSettings = [
  setting(
    "group.share.max.size",
    lenientInt(1),
    `${defaults.groupSizeMax}`,
    "The maximum number of members in a group.",
  ),
  setting(
    "group.share.max.share.sessions",
    lenientInt(1),
    `${defaults.sessionsMax}`,
    "The maximum number of members that fetch from one broker.",
  ),
  setting(
    "errors.deadletterqueue.topic.name.prefix",
    string,
    defaults.deadLetterTopicPrefix,
    "The prefix that dead-letter topics must have. It may be empty.",
  ),
] as const;

/** The default, minimum and maximum of each number. */
export const shareNumberSettings = numberFields.flatMap((field) => {
  const { default: value, min, max } = defaults.numbers[field];
  const type = lenientInt(Math.min(min, 1));
  return [
    setting(
      brokerName(field),
      type,
      `${value}`,
      `The default of ${names[field]}.`,
      numberRows[field].differs,
    ),
    setting(brokerName(field, "min"), type, `${min}`, `The minimum of ${names[field]}.`),
    setting(brokerName(field, "max"), type, `${max}`, `The maximum of ${names[field]}.`),
  ];
});

/**
 * A value outside its bounds becomes the nearest bound instead of stopping the start: releases up to 0.4
 * ignored these settings, and bounds that were written for Kafka exclude some of our defaults.
 */
export function shareSettingsOf(
  entry: (name: string) => { readonly text: string | null; readonly source: string },
): { settings: ShareBrokerSettings; warnings: string[] } {
  const warnings: string[] = [];
  const read = (name: string, min = 1, max = 2 ** 31 - 1): number => {
    const { text, source } = entry(name);
    const { defaultText } = [...shareSettings, ...shareNumberSettings].find((one) => one.name === name)!;
    const value = within({ min, max }, Number(/^\s*[-+]?\d+\s*$/.test(text ?? "") ? text : defaultText));
    if (source !== "default" && value !== Number(text))
      warnings.push(`${name}=${text} is outside its bounds, so ${value} is used`);
    return value;
  };
  const numbers = { ...defaults.numbers };
  for (const field of numberFields) {
    const cap = numberRows[field].isCapped && defaults.numbers[field];
    const least = cap?.min ?? Math.min(defaults.numbers[field].min, 1);
    const max = read(brokerName(field, "max"), least, cap?.max);
    const min = read(brokerName(field, "min"), least, max);
    numbers[field] = { min, max, default: read(brokerName(field), min, max) };
  }
  const settings = {
    groupSizeMax: read("group.share.max.size"),
    sessionsMax: read("group.share.max.share.sessions"),
    deadLetterTopicPrefix: entry("errors.deadletterqueue.topic.name.prefix").text ?? "",
    numbers,
  };
  return { settings, warnings };
}

function textType(allowed: string, isAllowed: (text: string) => boolean): ValueType<string> {
  const parse = (name: string, text: string) =>
    isAllowed(text.trim()) ? text.trim() : refuse(name, text, allowed);
  return { name: "string", allowed, parse };
}

export type GroupDefinitions = ReadonlyMap<string, ConfigDefinition>;

/** The settings that a group can have, with this broker's defaults and bounds. */
export function groupDefinitions({
  numbers,
  deadLetterTopicPrefix: prefix,
}: ShareBrokerSettings): GroupDefinitions {
  const topic = textType(
    `a topic name that ${prefix === "" ? 'does not start with "__"' : `starts with "${prefix}"`}`,
    (text) =>
      text === "" || (text.startsWith(prefix) && !text.startsWith("__") && topicNameProblem(text) === null),
  );
  const reset = textType(
    "earliest, latest, or like by_duration:PT1H",
    (text) => parseOffsetReset(text) !== null,
  );
  const all: ConfigDefinition[] = [
    ...numberFields.map((field) => {
      const { default: value, min, max } = numbers[field];
      return setting(names[field], int(min, max), `${value}`, numberRows[field].doc);
    }),
    setting(names.offsetReset, reset, "latest", "Where the group starts in a topic that is new to it."),
    setting(
      names.readCommitted,
      choice("read_uncommitted", "read_committed"),
      "read_uncommitted",
      "Whether records of open and aborted transactions are delivered.",
    ),
    setting(names.renewEnabled, boolean, "true", "Whether members may renew their locks."),
    setting(names.deadLetterTopic, topic, "", "Where brokers write rejected and exhausted records."),
    setting(
      names.deadLetterCopiesRecord,
      boolean,
      "false",
      "Whether dead letters include the key and value.",
    ),
    setting(
      disconnectGraceConfig,
      int(-1),
      "-1",
      "For consumer groups: overrides the brokers' value, unless it is -1. It also raises the grace period " +
        "of Ottla's clients, and 0 turns theirs off.",
    ),
  ];
  return new Map(all.map((one) => [one.name, one]));
}

/** Returns why a group cannot have this value, or null. */
export function groupSettingProblem({ name, type }: ConfigDefinition, value: string): string | null {
  const problem = valueProblem(type, name, value);
  const field = shareNumberOf(name);
  if (problem === null || field === undefined) return problem;
  return `${problem} (see ${brokerName(field, "min")} and ${brokerName(field, "max")})`;
}

/** Explains the group settings of Kafka that Ottla lacks; null for other names. */
export function whyNotForGroups(name: string): string | null {
  const refused = `${name.slice(0, 100)} is not supported`;
  if (name.startsWith("streams.")) return `${refused}: Ottla has no streams groups`;
  if (!name.startsWith("consumer.")) return null;
  return `${refused}: use the brokers' group.consumer.* settings`;
}
