// shell: finds the partitions that this broker leads but cannot commit to. It watches the high watermarks
// themselves, so it needs no list of causes: a follower with a full or hung disk can stay in the ISR,
// or rejoin it at once, while every write times out.
import type { Clock, Timer } from "../../base/ports/clock.ts";
import type { LeaderRole } from "../../cluster/replication/leader-role.ts";
import type { Partition } from "../../cluster/replication/partition.ts";
import type { NodeProblem } from "./node-problem.ts";

const checkEveryMs = 1_000;
/** Longer than it takes to fence a follower that has died. */
const stalledMs = 5_000;
const namesMax = 3;

interface Waiting {
  readonly partition: Partition;
  readonly highWatermark: number;
  readonly sinceMs: number;
}

export class StalledCommits {
  readonly #clock: Clock;
  readonly #partitions: () => Iterable<Partition>;
  /** Leaders that had uncommitted records at the last check. */
  #waiting = new Map<LeaderRole, Waiting>();
  #belowMinIsr: Partition[] = [];
  #timer: Timer;

  constructor(clock: Clock, partitions: () => Iterable<Partition>) {
    this.#clock = clock;
    this.#partitions = partitions;
    this.#timer = clock.after(checkEveryMs, () => this.#check());
  }

  stop(): void {
    this.#timer.cancel();
  }

  problems(): NodeProblem[] {
    const nowMs = this.#clock.monotonicMs();
    const stalled = [...this.#waiting].filter(
      ([role, { highWatermark, sinceMs }]) =>
        role.isActive &&
        !role.state.isBelowMinIsr &&
        role.highWatermark === highWatermark &&
        nowMs - sinceMs >= stalledMs,
    );
    const refusing = this.#belowMinIsr.filter(({ leaderRole }) => leaderRole?.state.isBelowMinIsr === true);
    return [...(stalled.length > 0 ? [stallProblem(stalled, nowMs)] : []), ...minIsrProblems(refusing)];
  }

  #check(): void {
    const nowMs = this.#clock.monotonicMs();
    const before = this.#waiting;
    this.#waiting = new Map();
    this.#belowMinIsr = [];
    for (const partition of this.#partitions()) {
      const role = partition.leaderRole;
      if (role === null) continue;
      if (role.state.isBelowMinIsr) this.#belowMinIsr.push(partition);
      const { highWatermark } = role;
      if (highWatermark === role.log.end) continue;
      const known = before.get(role);
      const isSame = known?.highWatermark === highWatermark;
      this.#waiting.set(role, isSame ? known : { partition, highWatermark, sinceMs: nowMs });
    }
    this.#timer = this.#clock.after(checkEveryMs, () => this.#check());
  }
}

function stallProblem(stalled: readonly [LeaderRole, Waiting][], nowMs: number): NodeProblem {
  const sinceMs = stalled.reduce((least, [, one]) => Math.min(least, one.sinceMs), nowMs);
  const awaited = new Set(stalled.flatMap(([role, { partition }]) => awaitedBy(role, partition)));
  const ids = [...awaited].sort((one, other) => one - other).join(", ");
  const partitions = stalled.map(([, { partition }]) => partition);
  const seconds = Math.floor((nowMs - sinceMs) / 1_000);
  const text =
    `writes to ${countText(partitions)} have not been committed for ${seconds} s. ` +
    `They are waiting for broker ${ids}: check the disk and the network there`;
  return { kind: "commits-stalled", text, detail: namesOf(partitions) };
}

/** The replicas that lack the next record. If all have received it, some follower has not stored it. */
function awaitedBy({ log, state, highWatermark }: LeaderRole, { config }: Partition): readonly number[] {
  const storedEnd = config.flushPolicy === "os" ? log.writtenEnd : log.durableEnd;
  if (storedEnd <= highWatermark) return [state.nodeId];
  const followers = state.isr.filter((id) => id !== state.nodeId);
  const ahead = state.inSyncFollowers().filter(({ logEndOffset }) => logEndOffset > highWatermark);
  const lacking = followers.filter((id) => !ahead.some(({ nodeId }) => nodeId === id));
  return lacking.length > 0 ? lacking : followers;
}

function minIsrProblems(partitions: readonly Partition[]): NodeProblem[] {
  if (partitions.length === 0) return [];
  const text =
    `writes with acks=all to ${countText(partitions)} are refused, because fewer than min.insync.replicas ` +
    "are in sync. To see which brokers are missing, run: ottla cluster status";
  return [{ kind: "below-min-isr", text, detail: namesOf(partitions) }];
}

function countText({ length }: readonly Partition[]): string {
  return length === 1 ? "1 partition" : `${length} partitions`;
}

function namesOf(partitions: readonly Partition[]): string {
  const names = partitions.slice(0, namesMax).map(({ id }) => `${id.topicName}-${id.partition}`);
  return names.join(", ") + (partitions.length > namesMax ? ` and ${partitions.length - namesMax} more` : "");
}
