// core: decides when a Raft leader that still has its quorum should transfer its leadership anyway. Raft
// works as long as messages flow in either direction, but brokers have to open connections to the active
// controller. And while the leader's disk hangs, one more failure would stop the metadata log.
import { limits } from "../../../base/limits.ts";
import type { RaftTicks } from "../core/events.ts";

/** In election timeouts: how long the leader's disk may lack committed entries without making progress. */
const hungTimeouts = 5;
/** The grace period doubles with each handover, in case no voter is better off. */
const doublingsMax = 6;
/** After this many election timeouts without a reason to hand over, the grace period is back to normal. */
const forgetTimeouts = 30;
/** The leader stops waiting for a handover this many election timeouts after it was due. */
const handoverTimeouts = 2;

type Unfitness = "unreachable" | "hungDisk";

export interface LeaderView {
  /** A majority of the voters can connect to this node, and at least half of the observers. */
  readonly isReachable: boolean;
  readonly durableEnd: number;
  readonly commitEnd: number;
}

/** What a leader logs when it hands over. If the fault lasts, the nodes that cannot connect warn of it. */
export function handoverNote(reason: Unfitness, uptimeMs: number): { level: "info" | "warn"; text: string } {
  if (reason === "hungDisk") {
    const text = "fsync of the metadata log does not return, so this node tries to hand that log over";
    return { level: "warn", text };
  }
  const text =
    "most voters or brokers cannot connect to this node, so it tries to hand over the metadata log";
  if (uptimeMs < limits.staleAddressMsMax)
    return { level: "info", text: `${text}. After a start, DNS can take a minute to return its address` };
  return {
    level: "warn",
    text: `${text}. Check the network, and its address in their controller.quorum.voters`,
  };
}

export class LeaderFitness {
  private readonly ticks: RaftTicks;
  private unreachableTicks = 0;
  private hungTicks = 0;
  private durableEnd = 0;
  private waitedTicks = 0;
  private fitTicks = 0;
  private handovers = 0;

  constructor(ticks: RaftTicks) {
    this.ticks = ticks;
  }

  /** True once the node has been unreachable for so long that no successor can be expected. */
  get hasNoSuccessor(): boolean {
    return this.unreachableTicks > (1 + handoverTimeouts) * this.ticks.election;
  }

  /** Returns the reason if the leader should hand over now. `leader` is null if this node does not lead. */
  tick(leader: LeaderView | null): Unfitness | null {
    const { election } = this.ticks;
    const reason = this.observe(leader);
    if (reason === null) {
      this.waitedTicks = 0;
      if (++this.fitTicks >= forgetTimeouts * election) this.handovers = 0;
      return null;
    }
    this.fitTicks = 0;
    if (++this.waitedTicks < election * 2 ** Math.min(this.handovers, doublingsMax)) return null;
    this.waitedTicks = 0;
    this.handovers += 1;
    return reason;
  }

  private observe(leader: LeaderView | null): Unfitness | null {
    // The others have committed without this disk, so they can do without it.
    const isStuck = leader?.durableEnd === this.durableEnd && leader.durableEnd < leader.commitEnd;
    this.durableEnd = leader?.durableEnd ?? 0;
    this.hungTicks = isStuck ? this.hungTicks + 1 : 0;
    this.unreachableTicks = leader?.isReachable === false ? this.unreachableTicks + 1 : 0;
    if (this.unreachableTicks > 0) return "unreachable";
    // One more election timeout passes before the handover.
    return this.hungTicks > (hungTimeouts - 1) * this.ticks.election ? "hungDisk" : null;
  }
}
