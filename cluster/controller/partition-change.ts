// core: builds the record that changes a partition: its replicas, its ISR, its leader and its ELR.
// All elections and changes of ISRs go through here.
//
//   wanted ISR
//     | The reassignment completes if all added replicas are in sync; the removed ones then leave.
//     v
//     | Members that leave below min.insync.replicas stay in the ELR: the high watermark has not moved
//     | since, so they have every committed record.
//     v
//   leader: the current one if it can continue; else the first replica in assignment order that is online and
//   in sync; else the first online one in the ELR; else, if the topic allows unclean elections, the first
//   online one, which may lack committed records; else none (-1). The ISR is then empty.
//
// A reassignment from [1 2 3] to [4 2 3]:
//
//   [1 2 3] -----> replicas [4 2 3 1], adding [4], removing [1] --4 is in sync--> [4 2 3]
//       ^                          |
//       +-------- cancelled -------+
//
// Until it completes, all original replicas stay, and the effective min.insync.replicas is at most their
// number, so writes do not wait for replicas that are still copying.
//
// The exception is a replica that moves between two brokers of one machine. The old one leaves as soon as the
// new one is in sync, so that one machine never counts twice towards min.insync.replicas.
//
// Sources: KIP-455, KIP-966; Kafka, PartitionChangeBuilder and PartitionReassignmentReplicas
import { assert } from "../../base/assert.ts";
import type { Uuid } from "../../base/uuid.ts";
import { isReassigning, type PartitionImage } from "../metadata/image.ts";
import type { NewRecord } from "../metadata/records.ts";

export interface PartitionTarget {
  readonly isr: readonly number[];
  /** min.insync.replicas of the topic, as configured. */
  readonly minInsyncReplicas: number;
  /** unclean.leader.election.enable of the topic. */
  readonly allowsUnclean: boolean;
  /** An unclean election may choose a replica that is still being added. */
  readonly allowsAdding?: boolean;
  /** The replica's broker is active and its log directory works. */
  isOnline(id: number): boolean;
  /** The order in which an unclean election tries the replicas; by default that of the assignment. */
  readonly uncleanOrder?: readonly number[];
  /**
   * The replica could start again in another directory. Once there is a leader, it leaves the ELR to do so.
   */
  readonly hasLostLog?: (id: number) => boolean;
  /** By default each broker has its own machine. */
  readonly machineOf?: (id: number) => number;
  /** Replicas whose logs may have lost records. They leave the ELR too. */
  readonly uncleanReplicas?: ReadonlySet<number>;
  /** New log directories of the current replicas, in their order. */
  readonly directories?: readonly Uuid[];
  /** Starts, changes or cancels a reassignment. */
  readonly reassignment?: Reassignment;
}

interface Reassignment {
  /** The target replicas, then those being removed. */
  readonly replicas: readonly number[];
  readonly adding: readonly number[];
  readonly removing: readonly number[];
  /** Log directory of an added replica; the zero uuid while it is unknown. */
  directoryOf(id: number): Uuid;
}

/** Null if nothing changes. A different order of the ISR is a change. */
export function changePartition(partition: PartitionImage, target: PartitionTarget): NewRecord | null {
  const reassigned = withoutReplacedSiblings(withReassignment(partition, target), target);
  const isr = target.isr.filter((id) => reassigned.replicas.includes(id));
  const next = completedReassignment(reassigned, isr, target.minInsyncReplicas) ?? reassigned;
  const remaining = isr.filter((id) => next.replicas.includes(id));
  const after = electLeader(next, { ...target, isr: remaining });
  assert(
    after.leader < 0 || after.isr.includes(after.leader),
    `${partition.topicId}-${partition.partition}: leader ${after.leader} is not in sync: ${after.isr}`,
  );
  // A removed replica can be added again with an empty log. In a new leader epoch the leader ignores the
  // positions that it reported before.
  const hasRemoved = partition.replicas.some((id) => !next.replicas.includes(id));
  const changes = {
    replicas: ifChanged(next.replicas, partition.replicas),
    addingReplicas: ifChanged(next.adding, partition.adding),
    removingReplicas: ifChanged(next.removing, partition.removing),
    isr: ifChanged(after.isr, partition.isr),
    leader: after.leader === partition.leader && !hasRemoved ? undefined : after.leader,
    eligibleLeaderReplicas: ifChanged(after.elr, partition.elr),
    lastKnownElr: ifChanged(after.lastKnownElr, partition.lastKnownElr),
    directories: ifChanged(next.directories, partition.directories),
  };
  if (Object.values(changes).every((value) => value === undefined)) return null;
  const { topicId, partition: partitionId } = partition;
  return { type: "PartitionChange", topicId, partitionId, ...changes };
}

function ifChanged<T>(now: readonly T[], before: readonly T[]): readonly T[] | undefined {
  const isSame = now.length === before.length && now.every((item, index) => item === before[index]);
  return isSame ? undefined : now;
}

// ---- Leader and ELR ----

type Election = Pick<PartitionImage, "isr" | "elr" | "lastKnownElr" | "leader">;

function electLeader(partition: PartitionImage, target: PartitionTarget): Election {
  const { isr, isOnline } = target;
  const eligible = eligibleLeaders(partition, isr, target);
  if (isr.includes(partition.leader) && isOnline(partition.leader))
    return { isr, ...eligible, leader: partition.leader };
  const online = partition.replicas.filter((id) => isOnline(id));
  const inSync = online.find((id) => isr.includes(id));
  if (inSync !== undefined) return { isr, ...eligible, leader: inSync };
  const clean = online.find((id) => eligible.elr.includes(id));
  if (clean !== undefined)
    return { isr: [clean], ...eligibleLeaders(partition, [clean], target), leader: clean };
  // A replica that is being added may have copied almost nothing, so it leads only on request.
  const candidates = target.uncleanOrder?.filter((id) => online.includes(id)) ?? online;
  const established = candidates.find((id) => !partition.adding.includes(id));
  const unclean = established ?? (target.allowsAdding ? candidates[0] : undefined);
  if (unclean === undefined || !target.allowsUnclean) return { isr, ...eligible, leader: -1 };
  return { isr: [unclean], elr: [], lastKnownElr: [], leader: unclean };
}

function eligibleLeaders(
  partition: PartitionImage,
  isr: readonly number[],
  { minInsyncReplicas, uncleanReplicas, hasLostLog }: PartitionTarget,
): Pick<PartitionImage, "elr" | "lastKnownElr"> {
  if (isr.length >= effectiveMinIsr(partition, minInsyncReplicas)) return { elr: [], lastKnownElr: [] };
  const outside = partition.replicas.filter((id) => !isr.includes(id));
  const wereEligible = outside.filter((id) => partition.isr.includes(id) || partition.elr.includes(id));
  const isGone = (id: number): boolean => isr.length > 0 && hasLostLog?.(id) === true;
  const elr = wereEligible.filter((id) => uncleanReplicas?.has(id) !== true && !isGone(id));
  const lastKnownElr = outside.filter(
    (id) => !elr.includes(id) && (wereEligible.includes(id) || partition.lastKnownElr.includes(id)),
  );
  return { elr, lastKnownElr };
}

/** min.insync.replicas, capped at the number of replicas that are not being added. */
export function effectiveMinIsr(
  { replicas, adding }: Pick<PartitionImage, "replicas" | "adding">,
  minInsyncReplicas: number,
): number {
  return Math.min(minInsyncReplicas, replicas.length - adding.length);
}

// ---- Reassignment ----

/** The replicas before the reassignment, or the current replicas if none is in progress. */
export function originalReplicas({ replicas, adding }: PartitionImage): number[] {
  return replicas.filter((id) => !adding.includes(id));
}

/** A reassignment to the replicas `wanted`, from the original replicas. */
export function reassignmentTo(
  partition: PartitionImage,
  wanted: readonly number[],
  directoryOf: (id: number) => Uuid,
): Reassignment {
  const original = originalReplicas(partition);
  const removing = original.filter((id) => !wanted.includes(id));
  const adding = wanted.filter((id) => !original.includes(id));
  return { replicas: [...wanted, ...removing], adding, removing, directoryOf };
}

function withReassignment(partition: PartitionImage, target: PartitionTarget): PartitionImage {
  const { directories, reassignment } = target;
  const located = directories === undefined ? partition : { ...partition, directories };
  if (reassignment === undefined) return located;
  const known = new Map(located.replicas.map((id, index) => [id, located.directories[index]!]));
  const { replicas, adding, removing, directoryOf } = reassignment;
  return {
    ...located,
    replicas,
    adding,
    removing,
    directories: replicas.map((id) => known.get(id) ?? directoryOf(id)),
  };
}

/** Completes the moves within a machine whose new replica is in sync. A cancellation does not undo them. */
function withoutReplacedSiblings(partition: PartitionImage, target: PartitionTarget): PartitionImage {
  const { replicas, adding, removing, directories } = partition;
  if (adding.length === 0 || removing.length === 0) return partition;
  const { isr, machineOf = (id: number): number => id } = target;
  const hasSiblingIn = (others: readonly number[], id: number): boolean =>
    others.some((other) => machineOf(other) === machineOf(id));
  const arrived = adding.filter((id) => isr.includes(id) && hasSiblingIn(removing, id));
  if (arrived.length === 0) return partition;
  const stays = (id: number): boolean => !removing.includes(id) || !hasSiblingIn(arrived, id);
  return {
    ...partition,
    replicas: replicas.filter(stays),
    directories: directories.filter((_, index) => stays(replicas[index]!)),
    adding: adding.filter((id) => !arrived.includes(id)),
    removing: removing.filter(stays),
  };
}

/**
 * The partition after its reassignment; null if that cannot complete. All added replicas must be in sync, and
 * enough of the ISR must remain without the removed ones.
 */
function completedReassignment(
  partition: PartitionImage,
  isr: readonly number[],
  minInsyncReplicas: number,
): PartitionImage | null {
  if (!isReassigning(partition)) return null;
  const { replicas, adding, removing, directories } = partition;
  if (!adding.every((id) => isr.includes(id))) return null;
  const stays = (id: number): boolean => !removing.includes(id);
  const completed: PartitionImage = {
    ...partition,
    replicas: replicas.filter(stays),
    directories: directories.filter((_, index) => stays(replicas[index]!)),
    adding: [],
    removing: [],
  };
  const remaining = isr.filter(stays).length;
  return remaining >= Math.max(1, effectiveMinIsr(completed, minInsyncReplicas)) ? completed : null;
}
