// test: checks that whatever a node reports to its peers (a vote, a term, its log end) is on its disk when
// the message is sent.

import { readInt32, readInt64 } from "../../../proto/batch/header.ts";
import type { AlterPartitionRequest, PullPositions, RaftMessage } from "../../../proto/peer/peer-api.ts";
import type { PeerTap } from "../../../services/peer/link-peers.ts";
import { isCompacted } from "../compaction-load.ts";
import { dataPath, type SimNode } from "../sim-node.ts";
import { type ClusterView, metadataFolder } from "./cluster-view.ts";

/** Layout: cluster/raft/driver/vote-file.ts. */
const votePath = `${dataPath}/${metadataFolder}/vote`;

export class MessageCheck {
  readonly #view: ClusterView;

  constructor(view: ClusterView) {
    this.#view = view;
  }

  readonly tap: PeerTap = ({ from, service, value }) => {
    const node = this.#view.cluster.nodes.find(({ name }) => name === from);
    if (node === undefined) return;
    if (service === "raft") this.#raft(node, value as RaftMessage);
    if (service === "alterPartition" && "brokerEpoch" in (value as object)) {
      this.#noteRequest(value as AlterPartitionRequest);
    }
    if (service === "pull" && "positions" in (value as object)) this.#pull(node, value as PullPositions);
  };

  #noteRequest({ items }: AlterPartitionRequest): void {
    for (const item of items) {
      const key = `${item.topicId}/${item.partition}`;
      const known = this.#view.isrRequests.get(key);
      if (known === undefined) this.#view.isrRequests.set(key, [item]);
      else known.push(item);
    }
  }

  #raft(node: SimNode, message: RaftMessage): void {
    const { kind, term } = message;
    const isPromise = (kind === "voteReply" && message.granted) || kind === "vote" || kind === "appendReply";
    if (!isPromise || term === 0) return;
    const { checks } = this.#view;
    const bytes = node.machine.disk.lastingBytes(votePath);
    const lastingTerm = bytes === null ? 0 : readInt64(bytes, 10);
    checks.hold(
      "raft: a term is on disk before a message with it is sent",
      lastingTerm >= term,
      () => `${node.name} sent ${kind} of term ${term}, but has term ${lastingTerm} on disk`,
    );
    if (kind === "voteReply" && bytes !== null && lastingTerm === term) {
      const votedId = readInt32(bytes, 18);
      checks.hold(
        "raft: a vote is on disk before the answer is sent",
        votedId === message.toId,
        () => `${node.name} voted for ${message.toId} in term ${term}, but has a vote for ${votedId} on disk`,
      );
    }
    if (kind === "appendReply" && message.granted) this.#raftEnd(node, message.durableEnd);
  }

  #raftEnd(node: SimNode, end: number): void {
    const log = this.#view.logOf(node, metadataFolder);
    if (end === 0 || end <= log.start) return;
    const found = log.find(end - 1);
    this.#view.checks.hold(
      "raft: entries that a follower acknowledges are on its disk",
      found !== null && log.wouldSurvive(found),
      () => `${node.name} acknowledged entries up to ${end}: ${found === null ? "missing" : "not synced"}`,
    );
  }

  #pull(node: SimNode, { positions }: PullPositions): void {
    const { latest, plan, checks } = this.#view;
    if (plan.flushPolicy === "os") return;
    for (const { topicId, partition, durableOffset, stop } of positions) {
      const topic = latest.topics.get(topicId);
      if (topic === undefined || stop || durableOffset <= 0) continue;
      const log = this.#view.logOf(node, `${topic.name}-${partition}`);
      if (durableOffset <= log.start) continue;
      // After a restart it is the recovery point, which can lie in a gap that compaction has left since.
      const last = isCompacted(topic.name) ? log.afterGap(durableOffset - 1) : durableOffset - 1;
      const found = log.find(last);
      const isCompactedAway = isCompacted(topic.name) && log.wouldSurviveCompacted(last);
      checks.hold(
        "partition: records that a follower reports as durable are on its disk",
        found !== null && (isCompactedAway || log.wouldSurvive(found)),
        () =>
          `${node.name} reported ${topic.name}-${partition} as durable up to ${durableOffset}; ` +
          `${found === null ? `its log ends at ${log.end}` : "that is not synced"}`,
      );
    }
  }
}
