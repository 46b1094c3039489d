// test: the invariants of mirrored logs, checked against the history of both clusters.
import type { MetadataImage } from "../../../cluster/metadata/image.ts";
import { offsetsTopic, transactionsTopic } from "../../../cluster/metadata/internal-topics.ts";
import type { Partition } from "../../../cluster/replication/partition.ts";
import type { SavedRecord } from "../../../tools/operations/mirror/recover.ts";
import type { CheckCounts, Invariant } from "../invariants.ts";
import type { SimNode } from "../sim-node.ts";
import {
  committedView,
  copiedOffsets,
  type Entry,
  entriesOf,
  History,
  isMarker,
  tableOf,
  textOf,
} from "./history.ts";
import { type Acknowledgement, compactedTopic } from "./load.ts";
import type { Direction } from "./site.ts";

const nameOf = ({ id }: Partition): string => `${id.topicName}-${id.partition}`;

function without(entries: readonly Entry[], others: readonly Entry[]): Entry[] {
  const texts = new Set(others.map(({ text }) => text));
  return entries.filter(({ text }) => !texts.has(text));
}

export class LogChecks {
  readonly #checks: CheckCounts;
  readonly #histories = new Map<string, History[]>();

  constructor(checks: CheckCounts) {
    this.#checks = checks;
  }

  /** With `topicId`, the history of the same partition of that topic. */
  history({ id }: Partition, topicId = id.topicId): History {
    if (!this.#histories.has(topicId)) this.#histories.set(topicId, []);
    return (this.#histories.get(topicId)![id.partition] ??= new History());
  }

  #none(invariant: Invariant, replica: Partition, what: string, found: readonly Entry[]): void {
    const some = (): string[] => found.slice(0, 5).map(({ text }) => text);
    this.#checks.hold(
      invariant,
      found.length === 0,
      () => `${nameOf(replica)} ${what}: ${some().join("; ")}`,
    );
  }

  /** Must be called after each event of the node, so that it sees a record before compaction does. */
  observe({ running }: SimNode): void {
    for (const { name, topicId, partitions } of running?.image.topics.values() ?? []) {
      if (name === transactionsTopic) continue;
      for (const { partition } of partitions) {
        const replica = running!.brokerServer?.replicas?.partition(topicId, partition);
        if (!replica?.isLeader) continue;
        if (name === offsetsTopic) this.#observeOffsets(replica, running!.image);
        else this.#observeLeader(replica, running!.image);
      }
    }
  }

  #observeOffsets(replica: Partition, image: MetadataImage): void {
    const history = this.history(replica);
    if (replica.highWatermark <= history.end) return;
    for (const { topic, partition, offset } of copiedOffsets(replica, history.end)) {
      const topicId = image.topicIdsByName.get(topic);
      const end = this.#histories.get(topicId ?? "")?.[partition]?.end ?? 0;
      this.#checks.hold(
        "mirror: a copied group offset skips no unread record",
        topicId === undefined || offset <= end,
        () => `offset ${offset} was copied to ${topic}-${partition}, which ends at ${end}`,
      );
    }
    history.end = replica.highWatermark;
  }

  #observeLeader(replica: Partition, image: MetadataImage): void {
    const history = this.history(replica);
    const { logStartOffset: start, highWatermark: end } = replica;
    if (end <= history.end && start <= history.start) return;
    const added = entriesOf(replica, history.end);
    const mirror = image.mirrors.get(replica.id.topicId);
    if (mirror?.state === "MIRRORING") {
      const source = this.history(replica, mirror.sourceTopicId);
      // A copy that skips ahead aborts its open transactions at offsets that the source has deleted.
      const own = added.filter(
        (one) => !source.has(one) && !(one.kind === "abort" && one.offset < source.start),
      );
      this.#none("mirror: an offset holds the source's record", replica, "has committed", own);
      this.#checks.hold(
        "mirror: only compaction and retention remove records",
        start <= Math.max(history.start, source.start),
        () => `${nameOf(replica)} starts at ${start}, and its source at ${source.start}`,
      );
    }
    for (const entry of added) history.entries.set(entry.offset, entry);
    if (mirror?.state === "MIRRORING" && replica.id.topicName === compactedTopic)
      for (const commit of added.filter(({ kind }) => kind === "commit"))
        this.#observeCommit(replica, commit, this.history(replica, mirror.sourceTopicId));
    history.start = Math.max(history.start, start);
    history.end = Math.max(history.end, end);
  }

  /** Compaction soon removes aborted records that a later marker has committed, so this cannot wait. */
  #observeCommit(replica: Partition, { offset, producerId }: Entry, source: History): void {
    const earlier = (history: History): Entry[] =>
      [...history.entries.values()].filter((one) => one.offset < offset);
    const own = earlier(this.history(replica)).filter((one) => one.producerId === producerId);
    const markers = earlier(source).filter((one) => isMarker(one) && one.producerId === producerId - 2 ** 40);
    const aborted = own
      .slice(own.findLastIndex(isMarker) + 1)
      .filter((one) => markers.find((marker) => marker.offset > one.offset)?.kind === "abort");
    this.#none("mirror: committed views and compacted tables agree", replica, "commits aborted", aborted);
  }

  /** For a topic that has caught up or was promoted. Both clusters must be settled. */
  copy({ source, target }: Direction, topic: string): void {
    for (const [partition, original] of source.logs(topic).entries())
      for (const replica of target.replicas(topic)[partition]!) {
        this.#records(original, replica);
        this.#views(original, replica);
      }
  }

  #records(original: Partition, replica: Partition): void {
    const there = this.history(original);
    const here = this.history(replica);
    const start = Math.max(there.start, here.start);
    const isCompacted = replica.id.topicName === compactedTopic;
    const present = entriesOf(replica, start).filter(({ offset }) => offset < there.end);
    // On the way back, the old topic may still have records that the new source never got.
    const foreign = present.filter(
      (one) => !(isCompacted && !there.entries.has(one.offset) ? here : there).has(one),
    );
    this.#none("mirror: an offset holds the source's record", replica, "has", foreign);
    if (isCompacted) return;
    const wanted = [...there.entries.values()].filter(({ offset }) => offset >= start);
    this.#none(
      "mirror: only compaction and retention remove records",
      replica,
      "lacks",
      without(wanted, present),
    );
  }

  #views(original: Partition, replica: Partition): void {
    const invariant = "mirror: committed views and compacted tables agree";
    const there = this.history(original);
    const here = this.history(replica);
    const isKept = ({ offset }: Entry): boolean => offset >= Math.max(there.start, here.start);
    const later = here.committed().filter(({ offset }) => offset >= there.end);
    let wanted = [...committedView(original), ...later].filter(isKept);
    let found = committedView(replica).filter(isKept);
    const aborted = without(
      found.filter((one) => there.has(one)),
      there.committed(),
    );
    this.#none(invariant, replica, "shows aborted records", aborted);
    if (replica.id.topicName === compactedTopic) [wanted, found] = [tableOf(wanted), tableOf(found)];
    this.#none(invariant, replica, "does not show", without(wanted, found));
    this.#none(invariant, replica, "also shows", without(found, wanted));
  }

  /** After a promotion, for the writes that either cluster has acknowledged. */
  acknowledged({ source, target }: Direction, writes: readonly Acknowledgement[]): void {
    for (const { topic, partition, offset, key, value } of writes) {
      const [there, here] = [source, target].map((site) => this.history(site.logs(topic)[partition]!));
      const mayBeRemoved = offset < here!.start || (topic === compactedTopic && offset < here!.end);
      const found = here!.entries.get(offset);
      const isSkipped =
        mayBeRemoved && offset < there!.end && (found === undefined || found.kind === "abort");
      this.#checks.hold(
        "mirror: a promotion loses no acknowledged write",
        isSkipped || (found?.key === key && found.value === value),
        () => `${topic}-${partition} acknowledged ${key}=${value} at ${offset}, and has ${found?.text}`,
      );
    }
  }

  /**
   * True if the source removed a tombstone or marker of the compacted topic before it was copied. Also if it
   * removed records of a transaction that is open in the copy, which then cannot recognize their marker.
   */
  hasMissedCompaction({ source, target }: Direction, topic: string): boolean {
    const hasMissed = (replica: Partition): boolean => {
      const here = this.history(replica);
      const { entries } = this.history(replica, target.mirror(topic)!.sourceTopicId);
      const lacking = [...entries.values()].filter(
        (one) => (one.value === null || isMarker(one)) && !here.has(one),
      );
      const originals = source.replicas(topic)[replica.id.partition] ?? [];
      const copied = entriesOf(replica, replica.lastStableOffset);
      const open = copied.filter(
        (one, at) =>
          one.kind === "transactional" &&
          !copied.slice(at).some((later) => isMarker(later) && later.producerId === one.producerId),
      );
      return (
        lacking.some(({ offset }) => offset < here.end) ||
        originals.some((one) => without([...lacking, ...open], entriesOf(one)).length > 0)
      );
    };
    return topic === compactedTopic && target.replicas(topic).flat().some(hasMissed);
  }

  /** `before` is what the replica had when its source was lost. */
  kept(replica: Partition, sourceTopicId: string, before: readonly Entry[]): void {
    const wanted = replica.id.topicName === compactedTopic ? tableOf(before) : before;
    // The old source may have deleted more just before it was lost.
    const there = this.history(replica, sourceTopicId);
    const now = committedView(replica);
    // A partition that the source has in full is copied until its topic fails.
    const gained = before.every((one) => there.has(one)) ? [] : without(now, before);
    const changed = [...without(wanted, now).filter(({ offset }) => offset >= there.start), ...gained];
    this.#none("mirror: a lost source changes nothing in the copy", replica, "has lost or gained", changed);
  }

  /** For a replica that `recover` is about to delete. */
  saved(replica: Partition, sourceTopicId: string, saved: readonly SavedRecord[]): void {
    const there = this.history(replica, sourceTopicId);
    const shared =
      [...this.history(replica).entries.values()].findLast((one) => there.has(one))?.offset ?? -1;
    const view = committedView(replica);
    const texts = new Set(saved.map((one) => `${one.partition} ${one.offset} ${textOf(one.value)}`));
    const lost = without(replica.id.topicName === compactedTopic ? tableOf(view) : view, there.committed())
      .filter(
        ({ offset }) => offset >= this.history(replica).start && (offset > shared || offset >= there.start),
      )
      .filter(({ offset, value }) => !texts.has(`${replica.id.partition} ${offset} ${value}`));
    this.#none("mirror: recover saves the records that the source lacks", replica, "loses", lost);
  }
}
