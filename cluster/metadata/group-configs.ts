// core: the settings of groups. The metadata holds the values that were set for a group, which need not
// exist. Each broker adds its own defaults and bounds. Bounds can change after a value was stored, so they
// are applied again whenever it is read.
//
// Sources: KIP-932, KIP-1191 (dead letters)
import { BrokerError } from "../../proto/errors.ts";
import type { MetadataImage } from "./image.ts";
import { levelTooLow, metadataVersionOf, requiredVersion } from "./metadata-version.ts";

export interface ShareGroupSettings {
  readonly lockDurationMs: number;
  readonly deliveryCountLimit: number;
  /** The span of offsets that a partition can have in flight. */
  readonly recordLocksMax: number;
  readonly sessionTimeoutMs: number;
  /** Always less than the session timeout. */
  readonly heartbeatIntervalMs: number;
  readonly assignmentIntervalMs: number;
  readonly offsetReset: "earliest" | "latest" | { readonly durationMs: number };
  readonly readCommitted: boolean;
  readonly renewEnabled: boolean;
  readonly deadLetterTopic: string | null;
  readonly deadLetterCopiesRecord: boolean;
}

export const groupConfigNames = {
  lockDurationMs: "share.record.lock.duration.ms",
  deliveryCountLimit: "share.delivery.count.limit",
  recordLocksMax: "share.partition.max.record.locks",
  sessionTimeoutMs: "share.session.timeout.ms",
  heartbeatIntervalMs: "share.heartbeat.interval.ms",
  assignmentIntervalMs: "share.assignment.interval.ms",
  offsetReset: "share.auto.offset.reset",
  readCommitted: "share.isolation.level",
  renewEnabled: "share.renew.acknowledge.enable",
  deadLetterTopic: "errors.deadletterqueue.topic.name",
  deadLetterCopiesRecord: "errors.deadletterqueue.copy.record.enable",
} as const satisfies Record<keyof ShareGroupSettings, string>;

/** The only setting of classic and consumer groups. The brokers' default has the same name. */
export const disconnectGraceConfig = "ottla.group.disconnect.grace.ms";

/** Null if the group has no value of its own. */
export function groupDisconnectGraceMs(image: MetadataImage, groupId: string): number | null {
  const graceMs = Number(image.configs.get(`group:${groupId}`)?.get(disconnectGraceConfig) ?? -1);
  return graceMs >= 0 ? graceMs : null;
}

/** The topic setting that lets brokers write dead letters to a topic. */
export const deadLetterTopicConfig = "errors.deadletterqueue.group.enable";

export interface Bounds {
  readonly min: number;
  readonly max: number;
}

const defaultNumbers = {
  lockDurationMs: { default: 30_000, min: 1_000, max: 3_600_000 },
  deliveryCountLimit: { default: 5, min: 2, max: 25 },
  recordLocksMax: { default: 2 ** 31 - 1, min: 100, max: 2 ** 31 - 1 },
  sessionTimeoutMs: { default: 45_000, min: 1_000, max: 60_000 },
  heartbeatIntervalMs: { default: 250, min: 50, max: 15_000 },
  assignmentIntervalMs: { default: 1_000, min: 0, max: 15_000 },
};

export type ShareNumber = keyof typeof defaultNumbers;

export interface ShareBrokerSettings {
  readonly groupSizeMax: number;
  readonly sessionsMax: number;
  readonly deadLetterTopicPrefix: string;
  readonly numbers: Readonly<Record<ShareNumber, Bounds & { readonly default: number }>>;
}

export const defaultShareBrokerSettings: ShareBrokerSettings = {
  groupSizeMax: 200,
  sessionsMax: 2_000,
  deadLetterTopicPrefix: "dlq.",
  numbers: defaultNumbers,
};

type Values = ReadonlyMap<string, string>;

const noValues: Values = new Map();
const parsed = new WeakMap<ShareBrokerSettings, WeakMap<Values, ShareGroupSettings>>();

/** Cheap enough for every request: a group's values are parsed once after each change. */
export function shareGroupSettings(
  image: MetadataImage,
  groupId: string,
  broker: ShareBrokerSettings,
): ShareGroupSettings {
  const values = image.configs.get(`group:${groupId}`) ?? noValues;
  if (!parsed.has(broker)) parsed.set(broker, new WeakMap());
  const cache = parsed.get(broker)!;
  if (!cache.has(values)) cache.set(values, parse(values, broker));
  return cache.get(values)!;
}

function parse(values: Values, { numbers }: ShareBrokerSettings): ShareGroupSettings {
  const word = (field: keyof ShareGroupSettings) => values.get(groupConfigNames[field])?.toLowerCase();
  const number = (field: ShareNumber) =>
    within(numbers[field], Number(word(field) ?? numbers[field].default));
  const sessionTimeoutMs = number("sessionTimeoutMs");
  const intervalMs = number("heartbeatIntervalMs");
  return {
    lockDurationMs: number("lockDurationMs"),
    deliveryCountLimit: number("deliveryCountLimit"),
    recordLocksMax: number("recordLocksMax"),
    sessionTimeoutMs,
    // The controller refuses such a pair, but a broker's defaults may differ from those that it checked.
    heartbeatIntervalMs: intervalMs < sessionTimeoutMs ? intervalMs : Math.floor(sessionTimeoutMs / 3),
    assignmentIntervalMs: number("assignmentIntervalMs"),
    offsetReset: parseOffsetReset(word("offsetReset") ?? "") ?? "latest",
    readCommitted: word("readCommitted") === "read_committed",
    renewEnabled: word("renewEnabled") !== "false",
    deadLetterTopic: values.get(groupConfigNames.deadLetterTopic) || null,
    deadLetterCopiesRecord: word("deadLetterCopiesRecord") === "true",
  };
}

export function within({ min, max }: Bounds, value: number): number {
  return Math.min(max, Math.max(min, value));
}

/** An ISO 8601 duration in days, hours, minutes and seconds. Months and years have no fixed length. */
const byDuration = /^by_duration:p(?!$)(?:(\d+)d)?(?:t(?!$)(?:(\d+)h)?(?:(\d+)m)?(?:(\d+(?:\.\d*)?)s)?)?$/;
const unitsMs = [86_400_000, 3_600_000, 60_000, 1_000];

/** Null if the text is not a value of share.auto.offset.reset. */
export function parseOffsetReset(text: string): ShareGroupSettings["offsetReset"] | null {
  const word = text.trim().toLowerCase();
  if (word === "earliest" || word === "latest") return word;
  const counts = byDuration.exec(word)?.slice(1);
  if (counts === undefined) return null;
  const durationMs = Math.round(unitsMs.reduce((sum, ms, at) => sum + ms * Number(counts[at] ?? 0), 0));
  return Number.isSafeInteger(durationMs) ? { durationMs } : null;
}

/** The ids of the groups that have settings of their own. */
export function configuredGroups({ configs }: Pick<MetadataImage, "configs">): string[] {
  return [...configs.keys()]
    .filter((key) => key.startsWith("group:"))
    .map((key) => key.slice("group:".length));
}

/** Why the cluster cannot have share groups yet; null if it can. */
export function shareGroupsProblem(image: MetadataImage): string | null {
  return levelTooLow(image, "share groups", requiredVersion.shareGroups);
}

/** Whether members may delay records and reclaim locks. */
export function hasShareExtensions(image: MetadataImage): boolean {
  return metadataVersionOf(image) >= requiredVersion.delayedRecords;
}

export function requireShareGroups(image: MetadataImage): void {
  const problem = shareGroupsProblem(image);
  if (problem !== null) throw new BrokerError("UNSUPPORTED_VERSION", problem);
}

/** Why brokers may not write dead letters to this topic; null if they may. */
export function deadLetterTopicProblem(image: MetadataImage, topicName: string): string | null {
  const subject = `the dead-letter topic "${topicName}"`;
  const enabled = `${deadLetterTopicConfig}=true`;
  if (!image.topicIdsByName.has(topicName))
    return `${subject} does not exist; run: ottla topic create ${topicName} --config ${enabled}`;
  if (image.configs.get(`topic:${topicName}`)?.get(deadLetterTopicConfig)?.toLowerCase() === "true")
    return null;
  return `${subject} does not accept dead letters; run: ottla config set --topic ${topicName} ${enabled}`;
}

/** Tools send described defaults back. Below the level, this one is left out: older brokers lack it. */
export function isUnstorableDefault(image: MetadataImage, name: string, value?: string | null): boolean {
  return (
    name === deadLetterTopicConfig && value?.toLowerCase() === "false" && shareGroupsProblem(image) !== null
  );
}
