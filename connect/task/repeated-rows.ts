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

const denials = ["CLUSTER_AUTHORIZATION_FAILED", "GROUP_AUTHORIZATION_FAILED"] as const;

/** `read` has the mark, whatever the sink's transforms have done to the headers of `record`. */
export function skipsRepeat({ settings, flags }: TaskDeps, record: SinkRecord, read: ReadBytes): boolean {
  if (!isRepeatedRow(read)) return false;
  if (settings.repeatedRows !== null) return settings.repeatedRows === "skip";
  const { absorbsRepeat } = (settings.type.connector as Sink).definition;
  const mark = read.headers.find(({ key }) => key === repeatedHeader)!.value;
  const id = `repeated-rows:${read.topic}`;
  // While it is flagged, a backfill that was requested for another sink must not reach this one.
  if (Buffer.from(mark ?? []).includes("request") && !flags.ids.has(id)) return false;
  if (absorbsRepeat?.(record, settings.options) ?? envelopeOf(record) !== null) return false;
  flags.raise({
    id,
    problem:
      `The source of ${read.topic} has emitted rows again to correct its copies. This sink skips them, ` +
      "because its destination might count them twice. If the destination keeps the latest row of each " +
      "key, set repeated.rows=keep, and then backfill the table with ottla connect snapshot.",
    set: ["repeated.rows", "skip"],
    accepts: true,
  });
  return true;
}

interface Readers {
  /** By topic and group: whether the group has said that it understands the mark. */
  readonly groups: Map<string, Map<string, boolean>>;
  /** Why the login could not see all groups. */
  denial: unknown;
}

async function surveyReaders(admin: AdminClient): Promise<Readers> {
  const readers: Readers = { groups: new Map(), denial: null };
  const tolerate = (error: unknown): [] => {
    if (hasBrokerCode(error, "GROUP_ID_NOT_FOUND")) return [];
    if (!denials.some((name) => hasBrokerCode(error, name))) throw error;
    readers.denial = error;
    return [];
  };
  // Both calls need DESCRIBE on the cluster, but without it, the second silently leaves groups out.
  await admin.listPartitionReassignments().catch(tolerate);
  const groups = (await admin.listGroups()).filter(({ protocolType }) => protocolType !== "connect");
  await forEachAtOnce(groups, surveyLimits.groupsAtOnce, async ({ groupId, type }) => {
    const note = (topic: string, isAware: boolean): void => {
      const found = readers.groups.get(topic) ?? new Map<string, boolean>();
      readers.groups.set(topic, found.set(groupId, isAware || found.get(groupId) === true));
    };
    const [described] = await admin.describeGroups([groupId]).catch(tolerate);
    for (const { assignment, subscribedTopics } of described?.members ?? []) {
      for (const topic of [...subscribedTopics, ...(assignment ?? []).map((each) => each.topic)])
        note(topic, false);
    }
    const listing = type === "share" ? admin.listShareGroupOffsets(groupId) : admin.listGroupOffsets(groupId);
    for (const offset of await listing.catch(tolerate))
      note(offset.topic, "metadata" in offset && saysItKnowsRepeats(offset.metadata));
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
      if (record === null) continue;
      if (last === null || clock.monotonicMs() - last.atMs > surveyLimits.reuseMs) {
        const readers = withTimeout(clock, surveyLimits.timeoutMs, surveyReaders(admin), giveUp);
        await readers.catch(() => {});
        last = { atMs: clock.monotonicMs(), readers };
      }
      const { groups, denial } = await last.readers;
      // A whole change event also has op=r, which must do for sinks, and for groups that cannot be seen.
      const isWhole = envelopeOf(record) !== null;
      if (denial !== null && !isWhole) throw denial;
      for (const [group, isAware] of groups.get(record.topic) ?? []) {
        if (!(isAware && isRepeatedRow(record)) && !(isWhole && group.startsWith("connect-")))
          found.add(group);
      }
    }
    return [...found];
  };
}
