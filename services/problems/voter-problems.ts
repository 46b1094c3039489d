// shell: reports what weakens a quorum that still works: a voter with an older cluster's data, a controller
// that should vote and does not, and a first node whose settings do not show that its cluster has grown.
import { hostText } from "../../base/text.ts";
import { type MetadataImage, machineCount } from "../../cluster/metadata/image.ts";
import type { RaftNode } from "../../cluster/raft/driver/raft-node.ts";
import type { NodeConfig } from "../config/node-config.ts";
import type { ProblemSource } from "./node-problem.ts";

export function voterProblems(
  config: NodeConfig,
  clusterId: string,
  raft: RaftNode,
  image: () => MetadataImage,
): ProblemSource {
  const { nodeId } = config;
  const wouldFoundCluster = config.voters.every((one) => one.id === nodeId && one.directoryId === null);
  return () => {
    const status = config.isController && raft.leaderId() >= 0 ? raft.status() : null;
    if (status === null) return [];
    const older = raft.contact()?.voters.find(({ state }) => state === "olderCluster");
    if (older !== undefined) {
      const text =
        `it belongs to a new cluster, but voter ${older.id} has the data of an older one with the same id. ` +
        "Keep that node's disk. If the other voters have lost theirs, stop all nodes and run " +
        `\`ottla cluster recover DIRECTORY\` on node ${older.id}`;
      return [{ kind: "second-cluster", text }];
    }
    const { voters, isVoter } = status;
    // Two voters tolerate no more failures than one.
    const isWanted = voters.length === 2 || (voters.length === 1 && machineCount(image()) >= 3);
    if (!isVoter && (isWanted || voters.some(({ id }) => id === nodeId))) {
      const text = "it is a controller, but does not vote. `ottla cluster status` shows how to add it";
      return [{ kind: "not-voting", text, isNote: true }];
    }
    if (!wouldFoundCluster || voters.length === 1) return [];
    const text =
      "its settings name no other voter, so it could start a second cluster after losing its disk. Before " +
      `its next start, set cluster.id=${clusterId} and list all voters in controller.quorum.voters`;
    const others = voters.filter(({ id }) => id !== nodeId);
    const addresses = others.map(({ id, host, port }) => `${id}@${hostText(host!)}:${port}`);
    return [{ kind: "voters-unlisted", text, detail: `the others are ${addresses}`, isNote: true }];
  };
}
