// shell: the settings in which the target's brokers would delete or refuse other things than the source's. A
// mirror copies the settings of existing topics, but these apply to new topics, groups and transactions.
import { messageOf } from "../../../base/message-of.ts";
import type { AdminCalls } from "../../../client/admin/admin-calls.ts";
import { describeConfigs } from "../../../client/admin/config-calls.ts";
import type { MirrorEnds } from "./ends.ts";

type Settings = ReadonlyMap<string, string | null>;

/** With what each one decides. */
const compared: Readonly<Record<string, string>> = {
  "log.retention.ms": "how long new topics keep records",
  "log.retention.bytes": "how much new topics keep",
  "log.cleanup.policy": "whether new topics are compacted",
  "log.cleaner.delete.retention.ms": "how long new topics keep tombstones",
  "log.cleaner.min.compaction.lag.ms": "how long new topics keep replaced values",
  "log.message.timestamp.type": "which timestamps new topics store",
  "log.message.timestamp.before.max.ms": "how old a record in a new topic may be",
  "log.message.timestamp.after.max.ms": "how far ahead a record in a new topic may be",
  "message.max.bytes": "the largest batch in new topics",
  "socket.request.max.bytes": "the largest request",
  "num.partitions": "the partitions of new topics",
  "auto.create.topics.enable": "whether clients create topics by using them",
  "delete.topic.enable": "whether topics can be deleted",
  "offsets.retention.minutes": "how long idle groups keep their offsets",
  "offset.metadata.max.bytes": "the largest metadata of an offset",
  "group.min.session.timeout.ms": "the shortest session of a consumer",
  "group.max.session.timeout.ms": "the longest session of a consumer",
  "group.share.delivery.count.limit": "how often share groups deliver a record",
  "group.share.record.lock.duration.ms": "how long share groups lock a record",
  "transaction.max.timeout.ms": "the longest transaction",
  "transactional.id.expiration.ms": "how long transactional producers may be idle",
};

/** The first one that is set applies. */
const retentionUnits = {
  "log.retention.ms": 1,
  "log.retention.minutes": 60_000,
  "log.retention.hours": 3_600_000,
};

export async function brokerDifferences({ source, target }: MirrorEnds): Promise<string[]> {
  try {
    const [there, here] = await Promise.all([settingsOf(source), settingsOf(target)]);
    return Object.entries(compared).flatMap(([name, meaning]) => {
      const [from, to] = [there, here].map((settings) => settingIn(settings, name));
      if (!from || !to || from.value === to.value) return [];
      return [`${meaning}: ${to.text} here, but ${from.text} at the source`];
    });
  } catch (error) {
    return [
      "the brokers' settings were not compared, which needs DESCRIBE_CONFIGS on both clusters. Check " +
        `log.retention.*, offsets.retention.minutes and message.max.bytes yourself (${messageOf(error)})`,
    ];
  }
}

/** One broker stands for all. */
async function settingsOf(calls: AdminCalls): Promise<Settings> {
  await calls.cluster.refreshedAtOnce();
  const id = Math.min(...calls.cluster.cache.brokers.map((one) => one.id));
  const [found] = await describeConfigs(calls, [{ type: "broker", id }], {});
  return new Map(found!.configs.map(({ name, value }) => [name, value]));
}

function settingIn(settings: Settings, name: string): { text: string; value: string | number } | null {
  const units = name in retentionUnits ? retentionUnits : { [name]: 1 };
  for (const [key, unit] of Object.entries(units)) {
    const text = settings.get(key);
    if (text == null) continue;
    // All negative numbers mean "no limit".
    return { text: `${key}=${text}`, value: /^-?\d+$/.test(text) ? Math.max(-1, Number(text) * unit) : text };
  }
  return null;
}
