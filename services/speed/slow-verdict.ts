// shell: acts on the controller's verdict that a node is slow. Every broker passes it to its partitions. The
// slow node also gives up the controller's role, and reports the problem.
import type { Env } from "../../base/ports/env.ts";
import { evidenceOf, setAsideIds } from "../../cluster/controller/slow-brokers.ts";
import type { MetadataImage } from "../../cluster/metadata/image.ts";
import type { RaftNode } from "../../cluster/raft/driver/raft-node.ts";
import type { ReplicaSet } from "../../cluster/replication/replica-set.ts";
import type { SlowBroker, SlowPart } from "../../proto/peer/peer-api.ts";
import type { NodeProblem } from "../problems/node-problem.ts";

/** The controller decides nothing during a transfer, so attempts that fail must be rare. */
const transferEveryMs = 10_000;

const remedies: Readonly<Record<SlowPart, string>> = {
  disk: "Check the disk, its I/O limits, and what else uses it",
  cpu: "Check the machine's CPU limit, CPU steal and swapping, and the stalls in the broker's log",
  network: "Check the machine's network",
};

interface SlowVerdictOptions {
  readonly env: Pick<Env, "clock" | "metrics">;
  readonly nodeId: number;
  readonly raft: Pick<RaftNode, "isLeader" | "transferLeadership">;
  readonly replicas: Pick<ReplicaSet, "setAside">;
  image(): MetadataImage;
}

export class SlowVerdict {
  /** As the controller last reported it. It holds while there is no controller. */
  slowBroker: SlowBroker | null = null;
  readonly #options: SlowVerdictOptions;
  #transferredMs = Number.NEGATIVE_INFINITY;

  constructor(options: SlowVerdictOptions) {
    this.#options = options;
    // Every broker exports it, because the slow one may be too slow to be scraped.
    const help = "The delay for which a broker is set aside, ms; absent if none is";
    options.env.metrics.observed("ottla_slow_broker_delay_ms", help, ["broker", "part"], () => {
      const slow = this.slowBroker;
      return slow ? [{ labels: { broker: String(slow.nodeId), part: slow.part }, value: slow.delayMs }] : [];
    });
  }

  /** Called with every response to a heartbeat. */
  accept(slowBroker: SlowBroker | null): void {
    const { env, nodeId, raft, replicas, image } = this.#options;
    this.slowBroker = slowBroker;
    const ids = setAsideIds(image(), slowBroker);
    replicas.setAside(ids);
    const nowMs = env.clock.monotonicMs();
    if (!ids.includes(nodeId) || !raft.isLeader() || nowMs - this.#transferredMs < transferEveryMs) return;
    this.#transferredMs = nowMs;
    void raft.transferLeadership(transferEveryMs);
  }

  problems(): NodeProblem[] {
    const slow = this.slowBroker;
    if (slow?.nodeId !== this.#options.nodeId) return [];
    const text =
      `it is set aside for being slow: ${evidenceOf(slow)}. ${remedies[slow.part]}. It keeps copying, and ` +
      "returns by itself once it has been healthy for a while";
    return [{ kind: "slow-broker", text }];
  }
}
