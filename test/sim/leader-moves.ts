// test: while a broker is away, an operator moves the leaders of its compacted partitions to brokers that had
// no replica of them. The absent broker then returns to a leader that never saw the purged tombstones and
// markers itself.
//
// Faults alone cannot cause this: with three replicas and min.insync.replicas=2, both remaining replicas have
// every record that is committed during the absence, and no disk is lost while a replica is out of sync.
import type { ClientEnv } from "../../base/ports/env.ts";
import type { SeededRandom } from "../../base/virtual/seeded-random.ts";
import { AdminClient } from "../../client/admin/admin.ts";
import type { PartitionMove } from "../../client/admin/replica-calls.ts";
import type { MetadataImage } from "../../cluster/metadata/image.ts";
import { isCompacted } from "./compaction-load.ts";
import { isCausedByFaults } from "./workload.ts";

/** Each move replaces a leader with a new first replica, which leads once it is in sync. */
export function leaderMoves(image: MetadataImage, absentId: number, random: SeededRandom): PartitionMove[] {
  const moves: PartitionMove[] = [];
  for (const { name: topic, partitions } of image.topics.values()) {
    if (!isCompacted(topic)) continue;
    for (const { partition, replicas, leader } of partitions) {
      const spare = [...image.brokers.keys()].filter((id) => !replicas.includes(id));
      if (spare.length === 0 || !replicas.includes(absentId) || leader < 0 || leader === absentId) continue;
      const staying = replicas.filter((id) => id !== leader);
      moves.push({ topic, partition, replicas: [random.pick(spare), ...staying] });
    }
  }
  return moves;
}

export async function startMoves(
  env: ClientEnv,
  bootstrap: string,
  moves: readonly PartitionMove[],
): Promise<void> {
  const timeouts = { requestTimeoutMs: 2_000, apiTimeoutMs: 5_000 };
  const admin = new AdminClient(env, { bootstrap, clientId: "moves leaders", ...timeouts });
  try {
    for (const { error } of await admin.alterPartitionReassignments(moves)) if (error !== null) throw error;
  } catch (error) {
    if (!isCausedByFaults(error)) throw error;
  } finally {
    await admin.close();
  }
}
