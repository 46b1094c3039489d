// shell: makes a topic a mirror again after it has failed, or when its cluster is back after a failover.
// If the source has all its records, it continues in place. Otherwise the records from the first difference
// on are saved, and the topic is copied from scratch: a leader never truncates its log.
import { deleteTopicById } from "../../../client/admin/topic-calls.ts";
import { hasBrokerCode } from "../../../client/errors.ts";
import type { TopicPartition } from "../../../client/topic-partition.ts";
import { batch } from "../../../proto/batch/header.ts";
import { type ReadRecord, readRecords } from "../../../proto/batch/read.ts";
import { deletedNoteKey, isCopy, isReadOnly, type TopicMirror } from "../../../proto/mirror.ts";
import { claimAcls } from "./acl-sync.ts";
import { compareTopic } from "./compare.ts";
import { type MirrorEnds, offsetsOf, partitionsOf } from "./ends.ts";
import { LogCursor } from "./log-cursor.ts";
import { alterMirrors, changeOf, describeMirrors, logsInState } from "./mirror-calls.ts";
import { bySelection } from "./process-notes.ts";
import { named } from "./selection.ts";
import { areRelated, hasTakenOver, newMirror, type Survey, type SurveyedTopic } from "./survey.ts";
import { createCopies, keepLayout } from "./topic-creation.ts";
import { isFollowed } from "./topic-sync.ts";

export interface DivergedRange extends TopicPartition {
  readonly from: number;
  readonly end: number;
}

export interface SavedRecord extends ReadRecord, TopicPartition {
  /** True if its transaction may not have committed. */
  readonly isUndecided: boolean;
}

/** Must have the records on stable storage when it resolves. */
export type SaveRecords = (batches: AsyncIterable<SavedRecord[]>) => Promise<void>;

interface RecoveryHooks {
  readonly save: SaveRecords;
  readonly onProgress?: (share: number) => void;
  /** Runs before the topic changes. Gets, by partition, the offset up to which both ends agree. */
  readonly onCompared?: (sameEnds: readonly number[]) => Promise<void>;
}

/** Without patterns, the topics that a mirror cannot copy, and those that have failed over to the target. */
export function recoverable(survey: Survey, patterns: readonly string[]): SurveyedTopic[] {
  const possible = survey.topics.filter((one) => {
    const { action, settings, target } = one;
    if (settings === undefined || action === "reverse" || action === "return") return false;
    if (action === "failed" || (action === "deleted" && (target === undefined || patterns.length > 0)))
      return true;
    if (action === "copy" && !isFollowed(one)) return true;
    const isIdle = action === "conflict" && (isReadOnly(target?.mirror) || hasTakenOver(one, survey));
    const hasFailedOver = action === "moved" && target!.mirror!.state === "FAILED_OVER";
    return areRelated(one, survey) && (isIdle || hasFailedOver || patterns.length > 0);
  });
  return named(possible, patterns, "a failed or diverged copy of a topic that the source has");
}

/** Makes the topics read-only, and keeps a running mirror away from them. */
export async function holdTopics(
  { target }: MirrorEnds,
  topics: readonly SurveyedTopic[],
  survey: Survey,
): Promise<void> {
  const present = topics.filter(({ action }) => action !== "deleted");
  await alterMirrors(
    target,
    present.map((one) => changeOf(one.target!, heldMirror(one, survey))),
  );
}

function heldMirror(topic: SurveyedTopic, survey: Survey): TopicMirror {
  const { mirror } = topic.target!;
  const problem = `its recovery has not finished. Run \`ottla mirror recover ${topic.name}\` again`;
  const entry = isCopy(mirror) ? mirror! : newMirror(topic, survey);
  return { ...entry, origins: mirror?.origins ?? [], state: "FAILED", problem };
}

/** Null if the topic can continue in place. */
export async function findDivergence(
  ends: MirrorEnds,
  topic: SurveyedTopic,
  survey: Survey,
  { onProgress, onCompared }: Omit<RecoveryHooks, "save"> = {},
): Promise<DivergedRange[] | null> {
  if (topic.action === "deleted") return null;
  const isRelated = areRelated(topic, survey);
  const compared = isRelated ? await compareTopic(ends, { ...topic, action: "failed" }, onProgress) : [];
  const partitions = partitionsOf([topic.target!]);
  const starts = await offsetsOf(ends.target, partitions, "start");
  const stable = await offsetsOf(ends.target, partitions, "stable");
  const logEnds = await offsetsOf(ends.target, partitions, "end");
  const sameEnds = partitions.map((_, at) => {
    const { sameEnd = 0, difference = null } = compared[at] ?? {};
    return Math.min(sameEnd, difference?.offset ?? sameEnd);
  });
  // Without a common batch, the two may have parted anywhere before the copy's start.
  await onCompared?.(sameEnds.map((end, at) => (end > (compared[at]?.start ?? 0) ? end : 0)));
  const ranges = partitions.map(
    (one, at): DivergedRange => ({ ...one, from: Math.max(starts[at]!, sameEnds[at]!), end: logEnds[at]! }),
  );
  // The marker of an open transaction would come back with another producer id.
  const canContinue = ranges.every(
    ({ from, end }, at) => from >= end && stable[at] === end && !compared[at]?.difference,
  );
  return isRelated && canContinue ? null : ranges.filter(({ from, end }) => from < end);
}

/** The topic must be held. Returns what `findDivergence` has found. */
export async function recoverTopic(
  ends: MirrorEnds,
  topic: SurveyedTopic,
  survey: Survey,
  hooks: RecoveryHooks,
): Promise<DivergedRange[] | null> {
  const { target } = ends;
  const present = topic.target!;
  if (topic.action === "deleted") {
    const key = deletedNoteKey(topic.name, survey.source.clusterId, topic.source!.topicId);
    await alterMirrors(target, [], [{ key, value: null }]);
    return null;
  }
  // ACLs belong to the whole cluster, so this is needed only once.
  if (topic === survey.topics.find((one) => hasTakenOver(one, survey))) await claimAcls(ends, survey);
  const now = async (): Promise<Survey> => ({ ...survey, mirrors: await describeMirrors(target) });
  const held = { ...present, mirror: heldMirror(topic, survey) };
  await logsInState(target, [held], "FAILED");
  const ranges = await findDivergence(ends, topic, survey, hooks);
  if (ranges === null) {
    await alterMirrors(target, [changeOf(held, newMirror(topic, await now()))]);
    return null;
  }
  await hooks.save(recordsIn(ends, ranges));
  const [selection] = bySelection(survey, [topic]).keys();
  if (areRelated(topic, survey)) await keepLayout(ends, topic, selection!);
  // This fails if someone has made the topic writable meanwhile.
  await alterMirrors(target, [changeOf(held, {})]);
  await deleteTopicById(target, present.topicId);
  const [error] = (await createCopies(ends, [topic], survey, selection!)).values();
  // A running mirror may have been faster.
  if (error !== undefined && !hasBrokerCode(error, "TOPIC_ALREADY_EXISTS")) throw error;
  return ranges;
}

async function* recordsIn(
  { env, target }: MirrorEnds,
  ranges: readonly DivergedRange[],
): AsyncGenerator<SavedRecord[]> {
  for (const { from, end, ...at } of ranges) {
    const cursor = new LogCursor(target, at, from, end);
    for (let one = await cursor.next(); one !== null; one = await cursor.next()) {
      const { bytes, outcome } = one;
      if (outcome === "aborted" || batch.isControl(bytes, 0) || batch.recordCount(bytes, 0) === 0) continue;
      const records = readRecords(bytes, 0, env.codecs).filter(({ offset }) => offset >= from);
      yield records.map((record) => ({ ...at, ...record, isUndecided: outcome === "unknown" }));
    }
  }
}
