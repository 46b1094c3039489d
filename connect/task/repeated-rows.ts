// shell: keeps the rows that a source emits again from counting twice. A sink that cannot absorb them passes
// over them, and a source can find the consumer groups that might not.
import { forEachAtOnce } from "../../base/for-each-at-once.ts";
import { isRepeatedRow, repeatedHeader, saysItKnowsRepeats } from "../../base/repeated-rows.ts";
import { withTimeout } from "../../base/with-timeout.ts";
import { hasBrokerCode } from "../../client/core.ts";
import type { AdminClient } from "../../client/shells.ts";
import type { Sink, WrittenTopics } from "../connector.ts";
import { orElse } from "../errors.ts";
import type { SinkRecord } from "../record.ts";
import { envelopeOf } from "../transforms/debezium.ts";
import type { ReadBytes, RecordPath } from "./record-path.ts";
import type { TaskDeps } from "./task.ts";
import type { TopicDeps } from "./topic-keys.ts";

/** The source's other tables wait for a survey, and a migration of many tables should need only a few. */
const surveyLimits = { timeoutMs: 10_000, reuseMs: 10_000, groupsAtOnce: 16 };

/** `read` has the mark, whatever the sink's transforms have done to the headers of `record`. */
export function skipsRepeat({ settings, flags }: TaskDeps, record: SinkRecord, read: ReadBytes): boolean {
  if (!isRepeatedRow(read)) return false;
  if (settings.repeatedRows !== null) return settings.repeatedRows === "skip";
  const { absorbsRepeat } = (settings.type.connector as Sink).definition;
  const mark = read.headers.find(({ key }) => key === repeatedHeader)!.value;
  if (Buffer.from(mark ?? []).includes("request")) return false;
  if (absorbsRepeat?.(record, settings.options) ?? envelopeOf(record) !== null) return false;
  flags.raise({
    id: `repeated-rows:${read.topic}`,
    problem:
      `The source of ${read.topic} has emitted rows again to correct its copies. This sink skips them, ` +
      "because its destination might count them twice. If the destination keeps the latest row of each " +
      "key, set repeated.rows=keep, and then backfill the table with ottla connect snapshot.",
    set: ["repeated.rows", "skip"],
    accepts: true,
  });
  return true;
}

/** By topic and group: whether the group has said that it understands the mark. */
type Readers = ReadonlyMap<string, ReadonlyMap<string, boolean>>;

async function surveyReaders(admin: AdminClient): Promise<Readers> {
  // Both calls need DESCRIBE on the cluster, but without it, the second silently leaves groups out.
  await admin.listPartitionReassignments();
  const groups = await admin.listGroups();
  const readers = new Map<string, Map<string, boolean>>();
  await forEachAtOnce(groups, surveyLimits.groupsAtOnce, async ({ groupId, type, protocolType }) => {
    if (protocolType === "connect") return;
    const note = (topic: string, isAware: boolean): void => {
      const found = readers.get(topic) ?? new Map<string, boolean>();
      readers.set(topic, found.set(groupId, isAware || found.get(groupId) === true));
    };
    const described = await admin.describeGroups([groupId]).catch((error: unknown) => {
      if (!hasBrokerCode(error, "GROUP_ID_NOT_FOUND")) throw error;
      return [];
    });
    for (const { assignment, subscribedTopics } of described[0]?.members ?? []) {
      for (const topic of [...subscribedTopics, ...(assignment ?? []).map((each) => each.topic)])
        note(topic, false);
    }
    if (type === "share")
      for (const { topic } of await admin.listShareGroupOffsets(groupId)) note(topic, false);
    else
      for (const { topic, metadata } of await admin.listGroupOffsets(groupId))
        note(topic, saysItKnowsRepeats(metadata));
  });
  return readers;
}

export function unawareGroups({ task, admin }: TopicDeps, path: RecordPath): WrittenTopics["unawareGroups"] {
  const { clock } = task.env;
  let last: { readonly atMs: number; readonly readers: Promise<Readers> } | null = null;
  const giveUp = (): never => {
    throw new Error("the brokers did not describe the groups in time");
  };
  return async (rows) => {
    const found = new Set<string>();
    for (const row of rows) {
      const record = orElse(() => path.fromSource(row), null);
      // A whole change event has Debezium's own mark, which is op=r with source.snapshot=incremental.
      if (record === null || envelopeOf(record) !== null) continue;
      if (last === null || clock.monotonicMs() - last.atMs > surveyLimits.reuseMs) {
        const readers = withTimeout(clock, surveyLimits.timeoutMs, surveyReaders(admin), giveUp);
        await readers.catch(() => {});
        last = { atMs: clock.monotonicMs(), readers };
      }
      for (const [group, isAware] of (await last.readers).get(record.topic) ?? [])
        if (!isAware || !isRepeatedRow(record)) found.add(group);
    }
    return [...found];
  };
}
