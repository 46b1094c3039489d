// kafkajs' default assigner, and the adapter through which the native consumer runs any of its assigners.
import type { Assigner, PartitionAssigner } from "kafkajs";
import { asBuffer } from "../../../base/as-buffer.ts";
import { ClientError } from "../../errors.ts";
import type { RawAssignor } from "../../group/assignors/assignor.ts";
import type { TopicPartition } from "../../topic-partition.ts";
import type { ClusterLink } from "../link/cluster-link.ts";
import { partitionsOf } from "./assigner-cluster.ts";
import { AssignerProtocol } from "./assigner-protocol.ts";
import type { ConsumerParts } from "./consumer-parts.ts";

/** How often the link's metadata is refreshed before a join is given up and repeated. */
const refreshesMax = 10;

/** Deals out the partitions of the leader's topics. In a group with kafkajs, either may be the leader. */
const roundRobin: PartitionAssigner = ({ cluster }) => ({
  name: "RoundRobinAssigner",
  version: 0,
  protocol({ topics }) {
    return {
      name: this.name,
      metadata: AssignerProtocol.MemberMetadata.encode({ version: this.version, topics }),
    };
  },
  async assign({ members, topics }) {
    const memberIds = members.map(({ memberId }) => memberId).sort();
    const hands = new Map<string, Record<string, number[]>>();
    let dealt = 0;
    for (const topic of topics) {
      for (const { partitionId } of cluster.findTopicPartitionMetadata(topic)) {
        const memberId = memberIds[dealt++ % memberIds.length]!;
        if (!hands.has(memberId)) hands.set(memberId, Object.create(null));
        (hands.get(memberId)![topic] ??= []).push(partitionId);
      }
    }
    return [...hands].map(([memberId, assignment]) => ({
      memberId,
      memberAssignment: AssignerProtocol.MemberAssignment.encode({ version: this.version, assignment }),
    }));
  },
});

export const PartitionAssigners = { roundRobin };

export function rawAssignors(
  { assigners, link }: ConsumerParts,
  topics: readonly string[],
  onAssignment: (partitions: readonly TopicPartition[]) => void,
): RawAssignor[] {
  return assigners.map((assigner: Assigner) => ({
    name: assigner.name,
    subscription: () => assigner.protocol({ topics: [...topics] }).metadata,
    assign: async ({ members, partitionCounts }) => {
      await loadPartitions(link, topics, partitionCounts);
      const assignments = await assigner.assign({
        members: members.map(({ memberId, subscription }) => ({
          memberId,
          memberMetadata: asBuffer(subscription),
        })),
        topics: [...topics],
      });
      return new Map(assignments.map(({ memberId, memberAssignment }) => [memberId, memberAssignment]));
    },
    onAssignment,
  }));
}

/**
 * The native consumer joins again when the counts change. Partitions that it has counted and the assigner has
 * not seen would therefore stay unassigned.
 */
async function loadPartitions(
  link: ClusterLink,
  topics: readonly string[],
  counts: ReadonlyMap<string, number>,
): Promise<void> {
  const { cluster } = link;
  for (const topic of topics) cluster.track(topic);
  for (let refreshes = 0; refreshes < refreshesMax; refreshes++) {
    await (refreshes === 0 ? cluster.refreshedAtOnce() : cluster.refreshed());
    if (topics.every((topic) => partitionsOf(link, topic).length >= (counts.get(topic) ?? 0))) return;
    cluster.requestRefresh();
  }
  throw new ClientError("TIMED_OUT", "assign partitions: the brokers disagree about the topics");
}
