// core: moves leaderships away from brokers that are alive but cannot commit writes, or only slowly.
// Heartbeats say which log directories hang or are full, which brokers the sender cannot connect to, and how
// fast it is (slow-brokers.ts). None of this is stored in the metadata: a new active controller learns it
// with the next heartbeats.
//
// A leadership moves only to a replica that has all committed records and is strictly better off. So it never
// goes back and forth while the reports stay the same, and the only complete copy keeps its leadership.
import { limits } from "../../base/limits.ts";
import { zeroUuid } from "../../base/uuid.ts";
import type { SessionBeat } from "../../proto/peer/peer-api.ts";
import {
  allPartitions,
  areEqual,
  type BrokerImage,
  directoryOf,
  isActive,
  isReplicaOnline,
  type MetadataImage,
  type PartitionImage,
} from "../metadata/image.ts";
import type { NewRecord } from "../metadata/records.ts";
import { ElectionSettings } from "./elections.ts";
import { changePartition } from "./partition-change.ts";
import type { TopicSettings } from "./settings.ts";

export type Trouble = Pick<
  SessionBeat,
  "stalledDirectoryIds" | "strainedDirectoryIds" | "unreachableBrokerIds"
>;

/** By broker id; only brokers that report something. */
export type Troubles = ReadonlyMap<number, Trouble>;

interface Report {
  readonly brokerEpoch: number;
  readonly trouble: Trouble;
  metadataEnd: number;
  /** For how long the broker has been behind without applying any metadata. */
  stuckTicks: number;
}

interface TroubleTicks {
  /** How long a broker may apply no metadata before it counts as stuck. */
  readonly stuck: number;
  /** How long a broker stays on probation after its trouble has ended. */
  readonly probation: number;
  /** How long a broker stays on probation after it was unfenced. */
  readonly probing: number;
}

/** What brokers have reported to the active controller. Time is measured in its ticks. */
export class BrokerTroubles {
  readonly #ticks: TroubleTicks;
  readonly #reports = new Map<number, Report>();
  /** By broker id: ticks until it is trusted again. */
  readonly #probation = new Map<number, number>();
  /** By broker id: the epoch in which its session expired, until its next heartbeat. */
  readonly #expiredEpochs = new Map<number, number>();
  #slowIds: readonly number[] = [];
  #checked: MetadataImage | null = null;

  constructor(ticks: TroubleTicks) {
    this.#ticks = ticks;
  }

  reset(): void {
    this.#reports.clear();
    this.#probation.clear();
    this.#expiredEpochs.clear();
    this.#slowIds = [];
  }

  /** The brokers that are set aside. */
  get slowIds(): readonly number[] {
    return this.#slowIds;
  }

  setSlow(ids: readonly number[]): void {
    if (!areEqual(ids, this.#slowIds)) this.#checked = null;
    this.#slowIds = ids;
  }

  sessionExpired({ id, epoch }: BrokerImage): void {
    this.#expiredEpochs.set(id, epoch);
  }

  heartbeat(beat: SessionBeat): void {
    const { nodeId, brokerEpoch, metadataEnd } = beat;
    // A broker that returns without a restart was frozen or cut off, which tends to happen again.
    if (this.#expiredEpochs.get(nodeId) === brokerEpoch) this.#probation.set(nodeId, this.#ticks.probation);
    this.#expiredEpochs.delete(nodeId);
    const { stalledDirectoryIds, strainedDirectoryIds, unreachableBrokerIds } = beat;
    const trouble = { stalledDirectoryIds, strainedDirectoryIds, unreachableBrokerIds };
    const known = this.#reports.get(nodeId);
    if (Object.values(trouble).every(({ length }) => length === 0)) {
      if (this.#reports.delete(nodeId)) this.#checked = null;
    } else if (known?.brokerEpoch !== brokerEpoch || !areEqual(known.trouble, trouble)) {
      this.#reports.set(nodeId, { brokerEpoch, trouble, metadataEnd, stuckTicks: 0 });
      this.#checked = null;
    } else if (known.metadataEnd !== metadataEnd) {
      known.metadataEnd = metadataEnd;
      known.stuckTicks = 0;
    }
  }

  /** `committed` is the committed image. */
  tick(committed: MetadataImage): void {
    for (const [id, ticks] of this.#probation) {
      if (ticks > 1) this.#probation.set(id, ticks - 1);
      else this.#probation.delete(id);
    }
    for (const { id, fenced } of committed.brokers.values()) {
      if (!fenced) continue;
      this.#reports.delete(id);
      this.#probation.set(id, Math.max(this.#ticks.probing, this.#probation.get(id) ?? 0));
    }
    for (const [id, report] of this.#current(committed)) {
      report.stuckTicks = report.metadataEnd < committed.end ? report.stuckTicks + 1 : 0;
      if (report.trouble.stalledDirectoryIds.length > 0) this.#probation.set(id, this.#ticks.probation);
    }
    const links = brokenLinks(committed, this.#troubles(committed));
    for (const id of [...links.map(([, to]) => to), ...blamedFor(links)])
      this.#probation.set(id, this.#ticks.probation);
  }

  /** True if the broker is in trouble, or was a short while ago. It gets no preferred leaderships back. */
  isOnProbation(id: number): boolean {
    if (this.#slowIds.includes(id)) return true;
    return this.#probation.has(id) || (this.#reports.get(id)?.trouble.strainedDirectoryIds.length ?? 0) > 0;
  }

  /** The troubles, unless there are none, or neither they nor the image have changed since the last call. */
  takeUnchecked(image: MetadataImage): Troubles | null {
    if (this.#reports.size + this.#slowIds.length === 0 || this.#checked === image) return null;
    this.#checked = image;
    return this.#troubles(image);
  }

  checkAgain(): void {
    this.#checked = null;
  }

  /**
   * Brokers whose disks keep them from following the metadata. They cannot learn that they have lost their
   * leaderships, so they must be fenced, unless clients have no better broker to go to.
   */
  stuck(image: MetadataImage): BrokerImage[] {
    if (this.#reports.size === 0) return [];
    const stalled = new Map(
      this.#current(image).filter(([, one]) => one.trouble.stalledDirectoryIds.length > 0),
    );
    const active = [...image.brokers.values()].filter(isActive);
    if (active.every(({ id }) => stalled.has(id))) return [];
    return active.filter(({ id }) => (stalled.get(id)?.stuckTicks ?? 0) >= this.#ticks.stuck);
  }

  #troubles(image: MetadataImage): Troubles {
    return new Map(this.#current(image).map(([id, { trouble }]) => [id, trouble]));
  }

  /** The reports of fenced brokers and of earlier processes do not count. */
  #current(image: MetadataImage): [number, Report][] {
    return [...this.#reports].filter(([id, { brokerEpoch }]) => {
      const broker = image.brokers.get(id);
      return isActive(broker) && broker.epoch === brokerEpoch;
    });
  }
}

export interface Handovers {
  readonly records: NewRecord[];
  /** The number of leaderships that each broker loses. */
  readonly counts: ReadonlyMap<number, number>;
}

export function decideHandovers(
  image: MetadataImage,
  troubles: Troubles,
  topics: TopicSettings,
  slowIds: readonly number[] = [],
): Handovers {
  const ranking = new Ranking(image, troubles, slowIds);
  const settings = new ElectionSettings(image, topics);
  const records: NewRecord[] = [];
  const counts = new Map<number, number>();
  for (const partition of allPartitions(image)) {
    const leader = ranking.successorIn(partition, settings);
    if (leader === null) continue;
    const { topicId, isr } = partition;
    const isOnline = (id: number): boolean => id === leader;
    // A member of the ELR takes over as if the in-sync replicas had failed.
    const target = { isr: isr.includes(leader) ? isr : [], isOnline, ...settings.of(topicId) };
    records.push(changePartition(partition, target)!);
    counts.set(partition.leader, (counts.get(partition.leader) ?? 0) + 1);
    if (records.length >= limits.leadersMovedPerRoundMax) break;
  }
  return { records, counts };
}

type BrokenLink = readonly [from: number, to: number];

function brokenLinks(image: MetadataImage, troubles: Troubles): BrokenLink[] {
  return [...troubles].flatMap(([from, { unreachableBrokerIds }]) =>
    [...new Set(unreachableBrokerIds)]
      .filter((to) => isActive(image.brokers.get(to)))
      .map((to): BrokenLink => [from, to]),
  );
}

/**
 * Picks a few brokers so that every broken link has one of them at an end. Leaders and transaction
 * coordinators call each other, so all links that matter work once these brokers lead nothing. If both ends
 * have equally many broken links, the unreachable one is picked, which also lets the other one replicate
 * again.
 */
function blamedFor(broken: readonly BrokenLink[]): Set<number> {
  const blamed = new Set<number>();
  for (let links = broken; links.length > 0; ) {
    const scores = new Map<number, number>();
    for (const [from, to] of links) {
      scores.set(from, (scores.get(from) ?? 0) + links.length);
      scores.set(to, (scores.get(to) ?? 0) + links.length + 1);
    }
    const [worst] = [...scores].sort((one, other) => other[1] - one[1] || one[0] - other[0])[0]!;
    blamed.add(worst);
    links = links.filter((link) => !link.includes(worst));
  }
  return blamed;
}

/** The cost of each kind of trouble when leaders are compared. The costs add up. */
const costs = { slow: 1, blamed: 2, tooFewFollowers: 4, stalled: Number.POSITIVE_INFINITY } as const;

class Ranking {
  readonly #image: MetadataImage;
  readonly #troubles: Troubles;
  /** By broker id: the brokers that cannot connect to it. */
  readonly #cutOff = new Map<number, Set<number>>();
  readonly #blamed: ReadonlySet<number>;
  readonly #slowIds: readonly number[];
  readonly #activeCount: number;

  constructor(image: MetadataImage, troubles: Troubles, slowIds: readonly number[]) {
    this.#slowIds = slowIds;
    this.#image = image;
    this.#troubles = troubles;
    const links = brokenLinks(image, troubles);
    for (const [from, to] of links)
      this.#cutOff.set(to, (this.#cutOff.get(to) ?? new Set<number>()).add(from));
    this.#blamed = blamedFor(links);
    this.#activeCount = [...image.brokers.values()].filter(isActive).length;
  }

  /** The replica that should lead instead of the current leader; null if none is better off. */
  successorIn(partition: PartitionImage, settings: ElectionSettings): number | null {
    const { leader, replicas, isr, elr } = partition;
    const costOf = (id: number): number => this.#costOf(partition, id, settings);
    const current = leader < 0 ? 0 : costOf(leader);
    if (current === 0) return null;
    const isCutOff = (id: number): boolean => this.#cutOff.get(leader)?.has(id) === true;
    // A replica that is cut off lacks the latest records, which were acknowledged with acks=1.
    const acceptsCutOff = current >= costs.tooFewFollowers || this.#isIsolated(partition);
    // The leader may have shrunk the ISR to itself already. Those who can reach it will rejoin.
    const better = [...replicas.filter((id) => isr.includes(id)), ...elr.filter(isCutOff)].filter(
      (id) =>
        costOf(id) < current &&
        (acceptsCutOff || !isCutOff(id)) &&
        isReplicaOnline(this.#image, partition, id) &&
        !this.#isIn(partition, id, "strainedDirectoryIds"),
    );
    better.sort((one, other) => +isCutOff(one) - +isCutOff(other) || costOf(one) - costOf(other));
    return better[0] ?? null;
  }

  /** No follower can reach the leader, and that does not rest on the report of one broker out of several. */
  #isIsolated(partition: PartitionImage): boolean {
    const { leader, replicas } = partition;
    const cutOff = this.#cutOff.get(leader);
    if (cutOff === undefined || cutOff.size < Math.min(2, this.#activeCount - 1)) return false;
    return replicas.every(
      (id) => id === leader || cutOff.has(id) || !isReplicaOnline(this.#image, partition, id),
    );
  }

  /** 0 for a replica with no trouble. */
  #costOf(partition: PartitionImage, id: number, settings: ElectionSettings): number {
    if (this.#isIn(partition, id, "stalledDirectoryIds")) return costs.stalled;
    const blame = (this.#blamed.has(id) ? costs.blamed : 0) + (this.#slowIds.includes(id) ? costs.slow : 0);
    const cutOff = this.#cutOff.get(id);
    if (cutOff === undefined) return blame;
    const { replicas, topicId } = partition;
    const online = replicas.filter((one) => isReplicaOnline(this.#image, partition, one));
    const needed = Math.min(online.length, settings.of(topicId).minInsyncReplicas);
    return online.filter((one) => !cutOff.has(one)).length < needed ? blame + costs.tooFewFollowers : blame;
  }

  #isIn(
    partition: PartitionImage,
    id: number,
    list: "stalledDirectoryIds" | "strainedDirectoryIds",
  ): boolean {
    const ids = this.#troubles.get(id)?.[list];
    if (ids === undefined) return false;
    const directory = directoryOf(partition, id);
    const possible = directory === zeroUuid ? (this.#image.brokers.get(id)?.directoryIds ?? []) : [directory];
    return possible.some((one) => ids.includes(one));
  }
}
