// shell: reads the settings of many topics, and decides which of them a copy gets.
import { splitList } from "../../../base/text.ts";
import type { AdminCalls } from "../../../client/admin/admin-calls.ts";
import { brokerError } from "../../../client/errors.ts";
import { configResourceTypes } from "../../../proto/config-resources.ts";
import { ErrorCode } from "../../../proto/errors.ts";
import { apis } from "../../../proto/kafka/apis.ts";
import { mirrorSettings } from "../../../proto/mirror.ts";
import type { MirrorEnds } from "./ends.ts";
import { matcher, type Selection } from "./selection.ts";

export interface TopicSettings {
  /** The effective values, including the brokers' defaults. */
  readonly values: ReadonlyMap<string, string>;
  /** The names of those that are set on the topic itself. */
  readonly own: ReadonlySet<string>;
}

const topicSource = 1;
const topicsPerRequest = 200;

export async function readSettings(
  calls: AdminCalls,
  names: readonly string[],
): Promise<Map<string, TopicSettings | Error>> {
  const found = new Map<string, TopicSettings | Error>();
  for (let at = 0; at < names.length; at += topicsPerRequest) {
    const resources = names.slice(at, at + topicsPerRequest).map((resourceName) => ({
      resourceType: configResourceTypes.topic,
      resourceName,
      configurationKeys: null,
    }));
    const { results } = await calls.retry("describe the settings of topics", () =>
      calls.toController(apis.DescribeConfigs, { resources }),
    );
    for (const result of results) {
      const { resourceName, errorCode, configs } = result;
      const values = new Map(configs.flatMap(({ name, value }) => (value === null ? [] : [[name, value]])));
      const own = new Set(configs.filter((one) => one.configSource === topicSource).map(({ name }) => name));
      const isRead = errorCode === ErrorCode.NONE;
      found.set(resourceName, isRead ? { values, own } : brokerError("read its settings", errorCode, result));
    }
  }
  return found;
}

export function originsIn({ values }: TopicSettings): string[] {
  return splitList(values.get(mirrorSettings.origins) ?? "");
}

/** By partition: where a topic that has failed over ended at that time. Empty for others, or if unknown. */
export function failoverEndsIn(settings: TopicSettings | undefined): number[] {
  if (settings?.values.get(mirrorSettings.state) !== "FAILED_OVER") return [];
  return splitList(settings.values.get(mirrorSettings.ends) ?? "").map(Number);
}

export function isCompacted(settings: TopicSettings | undefined): boolean {
  return settings?.values.get("cleanup.policy")?.includes("compact") === true;
}

export function isTiered(settings: TopicSettings | undefined): boolean {
  return settings?.values.get("remote.storage.enable")?.trim().toLowerCase() === "true";
}

export const ofTiering =
  /^(remote\.storage\.enable|remote\.log\.(copy|delete\.on)\.disable|local\.retention\..*)$/;

/** How long tombstones are sure to be kept; Infinity if the topic is not compacted. */
export function tombstoneMsOf(settings: TopicSettings | undefined): number {
  if (!isCompacted(settings)) return Number.POSITIVE_INFINITY;
  return Number(settings!.values.get("delete.retention.ms") ?? 0);
}

const ofReplication = /^(min\.insync\.replicas|unclean\.leader\.election\.enable|.*\.throttled\.replicas)$/;
/** These decide what is deleted, so a copy must never take them from the target's defaults. */
const pinned = ["cleanup.policy", "retention.ms", "retention.bytes"];

export interface CopiedSettings extends TopicSettings {
  /** "name: reason" for each of the topic's own settings that stays behind. */
  readonly left: readonly string[];
}

/** Without those of tiered storage, which `CopyTiering` decides. */
export function copiedSettings(
  source: TopicSettings,
  { excludeSettings }: Selection,
  whyNotSetting: MirrorEnds["whyNotSetting"],
): CopiedSettings {
  const isExcluded = matcher(excludeSettings);
  const all = new Map(source.values);
  // Kafka 3.6 split this limit in two, which override it unless they have their default.
  const difference = all.get("message.timestamp.difference.max.ms");
  all.delete("message.timestamp.difference.max.ms");
  for (const name of ["message.timestamp.before.max.ms", "message.timestamp.after.max.ms"])
    if (difference !== undefined && !Number.isSafeInteger(Number(all.get(name)))) all.set(name, difference);
  const values = new Map<string, string>();
  const left: string[] = [];
  for (const [name, value] of all) {
    if (isExcluded(name) || ofTiering.test(name)) continue;
    const reason = ofReplication.test(name)
      ? "replication follows this cluster's defaults"
      : whyNotSetting(name, value);
    if (reason === null) values.set(name, value);
    else if (source.own.has(name) || pinned.includes(name)) left.push(`${name}: ${reason}`);
  }
  const own = new Set([...values.keys()].filter((name) => source.own.has(name) || pinned.includes(name)));
  return { values, own, left };
}

/** A default of the source is set only where the target's differs. Without `present`, for a new topic. */
export function settingChanges(wanted: TopicSettings, present?: TopicSettings): [string, string][] {
  return [...wanted.values].filter(([name, value]) => {
    if (wanted.own.has(name)) return !present?.own.has(name) || present.values.get(name) !== value;
    // A tiered topic has smaller segments by default, so that it fits on small disks.
    if (name === "segment.bytes" && isTiered(present)) return false;
    return present !== undefined && present.values.get(name) !== value;
  });
}
