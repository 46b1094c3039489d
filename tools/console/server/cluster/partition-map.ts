// The data of the partition map: a cell per partition, or counts per topic if those would be too many.
import { conditionOf } from "../../../operations/status/partition-health.ts";
import type { ProbedTopic } from "../../../operations/status/probed-cluster.ts";

/** Pairs of a broker id and how many partitions it leads, sorted by id. */
export type LeaderCounts = readonly (readonly [id: number, partitions: number])[];

export interface MapCounts {
  readonly partitions: number;
  readonly leaders: LeaderCounts;
  /** Without a leader, or with one that does not answer. */
  readonly offline: number;
  /** Not offline, but with a replica that is out of sync. */
  readonly outOfSync: number;
  readonly moved: number;
}

export interface MapTopic extends MapCounts {
  readonly name: string;
  /** Null if the map has only counts. */
  readonly cells: {
    /** By partition; -1 if it has none. */
    readonly leaders: readonly number[];
    /** A digit per partition: the sum of 1 for out of sync, 2 for offline and 4 for recently moved. */
    readonly marks: string;
  } | null;
}

export interface PartitionMap extends MapCounts {
  /** With cells sorted by name. With counts the troubled and the largest come first. */
  readonly topics: readonly MapTopic[];
  /** Topics that did not fit. The counts of the whole map include them. */
  readonly omitted: number;
}

export const cellsMax = 3_000;
export const topicsMax = 200;
export const highlightMs = 8_000;
const countedTopicsMax = 50;
/** After a longer gap between polls, it is unknown how recent a change of leader is. */
const watchedMs = 5_000;

/** Remembers when the leader of each partition last changed. */
export class LeaderMoves {
  #topics = new Map<string, { readonly leaders: number[]; readonly movedMs: number[] }>();
  #seenMs = Number.NEGATIVE_INFINITY;

  see(topics: readonly ProbedTopic[], nowMs: number): void {
    const known = nowMs - this.#seenMs <= watchedMs ? this.#topics : null;
    this.#seenMs = nowMs;
    this.#topics = new Map(
      topics.map((topic) => {
        const before = known?.get(keyOf(topic));
        const leaders = topic.partitions.map(({ leader }) => leader);
        const movedMs = leaders.map((leader, at) => {
          if (before?.leaders[at] === undefined) return Number.NEGATIVE_INFINITY;
          return before.leaders[at] === leader ? before.movedMs[at]! : nowMs;
        });
        return [keyOf(topic), { leaders, movedMs }];
      }),
    );
  }

  /** By partition, as of the last `see`. */
  recent(topic: ProbedTopic): boolean[] {
    return this.#topics.get(keyOf(topic))?.movedMs.map((ms) => this.#seenMs - ms < highlightMs) ?? [];
  }
}

const keyOf = ({ name, topicId }: ProbedTopic): string => `${topicId} ${name}`;

function countsOf(leaders: readonly number[], marks: readonly number[]): MapCounts {
  const marked = (bit: number): number => marks.filter((mark) => mark & bit).length;
  const led = Map.groupBy(
    leaders.filter((_, at) => !(marks[at]! & 2)),
    (id) => id,
  );
  return {
    partitions: leaders.length,
    leaders: [...led].map(([id, all]) => [id, all.length] as const).sort(([a], [b]) => a - b),
    outOfSync: marked(1),
    offline: marked(2),
    moved: marked(4),
  };
}

/** `lostIds` are the brokers that do not answer. Without a controller, the metadata still names them. */
export function partitionMap(
  topics: readonly ProbedTopic[],
  lostIds: readonly number[],
  moves: LeaderMoves,
): PartitionMap {
  const rows = topics.map((topic) => {
    const moved = moves.recent(topic);
    const marks = topic.partitions.map((partition, at) => {
      const condition = conditionOf(partition, lostIds);
      if (condition === "leaderless" || condition === "leaderSilent") return 2;
      return (condition === "outOfSync" ? 1 : 0) + (moved[at] ? 4 : 0);
    });
    return { name: topic.name, leaders: topic.partitions.map(({ leader }) => leader), marks };
  });
  const all = countsOf(
    rows.flatMap(({ leaders }) => leaders),
    rows.flatMap(({ marks }) => marks),
  );
  const hasCells = all.partitions <= cellsMax && rows.length <= topicsMax;
  const mapped = rows.map(({ name, leaders, marks }) => ({
    name,
    ...countsOf(leaders, marks),
    cells: hasCells ? { leaders, marks: marks.join("") } : null,
  }));
  if (hasCells) return { ...all, topics: mapped, omitted: 0 };
  const shown = mapped
    .sort((a, b) => b.offline - a.offline || b.outOfSync - a.outOfSync || b.partitions - a.partitions)
    .slice(0, countedTopicsMax);
  return { ...all, topics: shown, omitted: mapped.length - shown.length };
}
