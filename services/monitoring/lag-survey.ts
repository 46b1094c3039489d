// core: one measurement of the lag of a coordinator's groups: where they are, which brokers to ask about each
// partition, and the series that follow from the responses.
import { lagOf } from "../../base/lag.ts";
import { limits } from "../../base/limits.ts";
import type { Observation } from "../../base/ports/metrics.ts";
import type { GroupImage } from "../../cluster/coordinator/state/group-image.ts";
import { findPartition, type MetadataImage, type PartitionImage } from "../../cluster/metadata/image.ts";
import { consumerProtocolType, decodeAssignment } from "../../proto/kafka/consumer-protocol.ts";
import type { PartitionLag } from "../../proto/peer/peer-api.ts";

/** Members write their own assignments, so these bound what is read of one group, and kept of all. */
const assignmentItemsMax = 200_000;
const uncommittedMax = 200_000;

/** A partition that at least one group reads. */
export interface SurveyedPartition {
  readonly topic: string;
  readonly topicId: string;
  readonly partition: number;
  /** The brokers that have not been asked yet, the best first. */
  readonly brokers: number[];
  /** The distinct committed offsets, each with its index in the query and in the response. */
  readonly offsets: Map<number, number>;
  response: PartitionLag | null;
}

export interface SurveyedGroup {
  readonly groupId: string;
  readonly members: number;
  /** The committed offset of each partition; -1 if it is assigned, and has none. */
  readonly positions: Map<SurveyedPartition, number>;
  readonly assignedTopics: Set<string>;
  /** Assigned partitions beyond the limits; at least 1 if there are any. */
  skipped: number;
}

export type LagSeries = Record<
  "partitions" | "omitted" | "records" | "seconds" | "unknown" | "members",
  Observation[]
>;

/**
 * By group and `keyOf`: where a partition without a commit ended when a survey first found it assigned. The
 * group may have skipped the earlier records, but the later ones wait for it.
 */
export type FirstEnds = Map<string, Map<string, number>>;

const keyOf = ({ topicId, partition }: SurveyedPartition): string => `${topicId} ${partition}`;

export class LagSurvey {
  readonly series: LagSeries = {
    partitions: [],
    omitted: [],
    records: [],
    seconds: [],
    unknown: [],
    members: [],
  };
  readonly groups: SurveyedGroup[] = [];
  /** For the next survey. */
  readonly firstEnds: FirstEnds = new Map();
  readonly #earlierEnds: FirstEnds;
  readonly #image: MetadataImage;
  readonly #nodeId: number;
  readonly #partitions = new Map<PartitionImage, SurveyedPartition>();
  #uncommitted = 0;

  constructor(image: MetadataImage, nodeId: number, earlierEnds: FirstEnds) {
    this.#earlierEnds = earlierEnds;
    this.#image = image;
    this.#nodeId = nodeId;
  }

  add(image: GroupImage): void {
    const { groupId, classic, consumer, offsets } = image;
    const members = classic?.members.length ?? consumer?.members.size ?? 0;
    const assignedTopics = new Set(members === 0 ? [] : consumer?.topics.keys());
    const group: SurveyedGroup = { groupId, members, positions: new Map(), assignedTopics, skipped: 0 };
    for (const [topic, partitions] of offsets)
      for (const [index, { offset, topicId }] of partitions) {
        const partition = this.#find(topic, index);
        if (partition === null || (topicId !== null && topicId !== partition.topicId)) continue;
        // A client can commit any 64-bit number, but the peer protocol carries safe integers only.
        const position = Math.min(offset, Number.MAX_SAFE_INTEGER);
        group.positions.set(partition, position);
      }
    this.#addAssignments(group, image);
    for (const [at, offset] of group.positions) {
      const from = this.#waitsFrom(groupId, at, offset);
      if (from >= 0 && !at.offsets.has(from)) at.offsets.set(from, at.offsets.size);
    }
    this.groups.push(group);
  }

  /** The first offset that waits for the group; -1 if that is unknown. */
  #waitsFrom(groupId: string, at: SurveyedPartition, committed: number): number {
    return committed >= 0 ? committed : (this.#earlierEnds.get(groupId)?.get(keyOf(at)) ?? -1);
  }

  #addAssignments(group: SurveyedGroup, image: GroupImage): void {
    let items = 0;
    for (const [topic, indexes] of assignmentsOf(image)) {
      items += 1 + indexes.length;
      if (items > assignmentItemsMax) {
        group.skipped++;
        return;
      }
      for (const index of indexes) {
        const partition = this.#find(topic, index);
        if (partition === null) continue;
        group.assignedTopics.add(topic);
        if (group.positions.has(partition)) continue;
        if (this.#uncommitted++ < uncommittedMax) group.positions.set(partition, -1);
        else group.skipped++;
      }
    }
  }

  #find(topic: string, partition: number): SurveyedPartition | null {
    const topicId = this.#image.topicIdsByName.get(topic);
    if (topicId === undefined) return null;
    const image = findPartition(this.#image, topicId, partition);
    if (image === undefined) return null;
    let found = this.#partitions.get(image);
    if (found === undefined) {
      // Every in-sync replica knows the high watermark, and this broker's own costs no call.
      const { leader, isr } = image;
      const brokers = [...new Set([this.#nodeId, leader, ...isr])].filter((id) => isr.includes(id));
      found = {
        topic,
        topicId,
        partition,
        brokers: leader < 0 ? [] : brokers,
        offsets: new Map(),
        response: null,
      };
      this.#partitions.set(image, found);
    }
    return found;
  }

  /** The partitions without a response, by the next broker to ask. */
  nextQueries(): Map<number, SurveyedPartition[]> {
    const open = this.#partitions.values().filter((one) => one.response === null && one.brokers.length > 0);
    return Map.groupBy(open, ({ brokers }) => brokers.shift()!);
  }

  /** Adds the series of a group. It gets no total rather than one that is too low. */
  report({ groupId: consumergroup, members, positions, assignedTopics, skipped }: SurveyedGroup): void {
    const add = (name: keyof LagSeries, value: number): void =>
      void this.series[name].push({ labels: { consumergroup }, value });
    let lags: { at: SurveyedPartition; lag: number }[] = [];
    let seconds = -1;
    const ends = new Map<string, number>();
    for (const [at, offset] of positions) {
      if (at.response === null) continue;
      const { logStartOffset, highWatermark, waitedSeconds } = at.response;
      lags.push({ at, lag: lagOf({ offset, logStartOffset, highWatermark, isAssigned: true })! });
      const from = this.#waitsFrom(consumergroup, at, offset);
      if (offset < 0) ends.set(keyOf(at), from < 0 ? highWatermark : from);
      // Nobody waits for a topic that the members no longer read.
      if (from >= 0 && (assignedTopics.size === 0 || assignedTopics.has(at.topic)))
        seconds = Math.max(seconds, waitedSeconds[at.offsets.get(from)!] ?? 0);
    }
    // A group without any commit may keep its offsets elsewhere.
    if (ends.size > 0 && ends.size < lags.length) this.firstEnds.set(consumergroup, ends);
    const count = positions.size + skipped;
    add("members", members);
    if (lags.length < count) add("unknown", count - lags.length);
    else {
      const total = lags.reduce((sum, { lag }) => sum + lag, 0);
      add("records", total);
      if (seconds >= 0) add("seconds", seconds);
    }
    // Beyond the limit, a group still shows the partition with its largest lag.
    const room = Math.max(1, limits.groupLagSeriesMax - this.series.partitions.length);
    if (lags.length > room) lags = lags.sort((one, other) => other.lag - one.lag).slice(0, room);
    if (lags.length < count) add("omitted", count - lags.length);
    for (const { at, lag } of lags) {
      const labels = { consumergroup, topic: at.topic, partition: String(at.partition) };
      this.series.partitions.push({ labels, value: lag });
    }
  }
}

function* assignmentsOf({ classic, consumer }: GroupImage): Generator<[string, readonly number[]]> {
  if (classic?.protocolType === consumerProtocolType) {
    for (const { assignment } of classic.members)
      for (const { topic, partitions } of decodeAssignment(assignment)?.assignedPartitions ?? [])
        yield [topic, partitions];
  }
  if (consumer === null) return;
  const names = new Map([...consumer.topics].map(([name, { topicId }]) => [topicId, name]));
  for (const { assigned } of consumer.members.values())
    for (const [topicId, partitions] of assigned)
      if (names.has(topicId)) yield [names.get(topicId)!, partitions];
}
