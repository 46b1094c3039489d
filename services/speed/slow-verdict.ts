// shell: acts on the controller's verdict that a node is slow. Every broker passes it to its partitions, and
// reports it. A slow controller gives up its role, and is deposed if even that takes it too long.
import type { Timer } from "../../base/ports/clock.ts";
import type { Env } from "../../base/ports/env.ts";
import { evidenceOf, setAsideIds } from "../../cluster/controller/slow-brokers.ts";
import type { MetadataImage } from "../../cluster/metadata/image.ts";
import type { RaftNode } from "../../cluster/raft/driver/raft-node.ts";
import type { ReplicaSet } from "../../cluster/replication/replica-set.ts";
import type { SlowBroker, SlowPart } from "../../proto/peer/peer-api.ts";
import type { NodeProblem } from "../problems/node-problem.ts";

/** The controller decides nothing during a transfer, so attempts that fail must be rare. */
const transferEveryMs = 10_000;
/** How long a voter waits for that transfer. The range keeps two voters from campaigning at once. */
const patienceMs = [1_000, 2_000] as const;

const remedies: Readonly<Record<SlowPart, string>> = {
  disk: "Check the disk, its I/O limits, and what else uses it",
  cpu: "Check the machine's CPU limit, CPU steal and swapping, and the stalls in the broker's log",
  network: "Check the machine's network",
};

interface SlowVerdictOptions {
  readonly env: Pick<Env, "clock" | "metrics" | "random">;
  readonly nodeId: number;
  readonly raft: Pick<RaftNode, "leaderId" | "term" | "transferLeadership" | "depose">;
  readonly replicas: Pick<ReplicaSet, "setAside">;
  image(): MetadataImage;
}

export class SlowVerdict {
  /** As the controller last reported it. It holds while there is no controller. */
  slowBroker: SlowBroker | null = null;
  readonly #options: SlowVerdictOptions;
  #transferredMs = Number.NEGATIVE_INFINITY;
  #deposing: Timer | null = null;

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
    if (!ids.includes(raft.leaderId()) || nowMs - this.#transferredMs < transferEveryMs) return;
    this.#transferredMs = nowMs;
    if (raft.leaderId() === nodeId) void raft.transferLeadership(transferEveryMs);
    if (ids.includes(nodeId)) return;
    const term = raft.term();
    const [minMs, maxMs] = patienceMs;
    this.#deposing = env.clock.after(minMs + env.random.float() * (maxMs - minMs), () => raft.depose(term));
  }

  stop(): void {
    this.#deposing?.cancel();
  }

  /** The other brokers have a note, because the slow one may be too slow to answer. */
  problems(): NodeProblem[] {
    const slow = this.slowBroker;
    if (slow === null) return [];
    const text =
      `set aside for being slow: ${evidenceOf(slow)}. ${remedies[slow.part]}. It keeps copying, and ` +
      "returns by itself once it has been healthy for a while";
    return setAsideIds(this.#options.image(), slow).includes(this.#options.nodeId)
      ? [{ kind: "slow-broker", text: `it is ${text}` }]
      : [{ kind: "slow-peer", text: `broker ${slow.nodeId} is ${text}`, isNote: true }];
  }
}
