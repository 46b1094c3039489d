// shell: the instance as a member of its application's group. The group's changes arrive at any time, and
// wait here until the session's loop applies them. Meanwhile this decides whether the instance may commit.
import type { ClientEnv } from "../../../base/ports/env.ts";
import { ClientError, topicPartitionKey, topicPartitionKeys } from "../../../client/core.ts";
import type { CloseOptions, ConsumerClient } from "../../../client/shells.ts";
import { inputTopicsOf } from "../../plan/plan.ts";
import { createMember, type GroupChange, type MemberDeps } from "./group-member.ts";
import type { AssignmentInfo } from "./member-data.ts";

/** The leader may disagree that a warm-up replica has caught up. Rejoining again at once would loop. */
const rejoinIntervalMs = 10_000;

export class Membership {
  readonly consumer: ConsumerClient;
  /** What the group leader sent with the last assignment. */
  assignmentInfo: AssignmentInfo | null = null;
  /** The keys of the partitions that the instance owns, as of the changes that were applied. */
  partitions: ReadonlySet<string> = new Set();
  readonly #topics: readonly string[];
  readonly #clock: ClientEnv["clock"];
  readonly #wake: () => void;
  /** When a rebalance was last requested for each warm-up replica. */
  readonly #rejoinedMs = new Map<string, number>();
  readonly #changes: { readonly change: GroupChange; readonly generation: number }[] = [];
  /** The keys of the partitions of the last assignment; null during a rebalance. */
  #target: ReadonlySet<string> | null = null;
  #isOtherVersionActive = false;
  #isClosed = false;

  constructor(deps: MemberDeps, wake: () => void) {
    const { env, plan } = deps;
    this.#clock = env.clock;
    this.#topics = [...inputTopicsOf(plan).keys()];
    this.#wake = wake;
    this.consumer = createMember({
      ...deps,

      onJoin: () => {
        this.#target = null;
      },
      onAssignmentInfo: (assignmentInfo, partitions, isOtherVersion) => {
        this.#isOtherVersionActive = isOtherVersion;
        this.assignmentInfo = assignmentInfo;
        this.#target = topicPartitionKeys(partitions);
        wake();
      },
      onChange: (change) => this.#enqueue(change),
    });
  }

  async join(): Promise<void> {
    // A pattern source need not have a match yet. An empty list is refused, so this matches no name.
    await this.consumer.subscribe(this.#topics.length > 0 ? this.#topics : /^$/);
  }

  #enqueue(change: GroupChange): void {
    if (change.kind === "revoked" && this.#isClosed) change.done();
    // A revocation or a loss is always followed by another rebalance.
    if (change.kind !== "assigned") this.#target = null;
    this.#changes.push({ change, generation: this.#generation });
    this.#wake();
  }

  get #generation(): number {
    return this.consumer.groupMetadata().generationOrMemberEpoch;
  }

  /** No rebalance is in progress, and `partitions` is the result of the last one. */
  get isSettled(): boolean {
    if (this.#target === null || this.#changes.length > 0) return false;
    return [...this.#target].every((key) => this.partitions.has(key));
  }

  /** The group's leader runs another topology, so this instance gets no tasks. */
  get isOtherVersionActive(): boolean {
    return this.#isOtherVersionActive;
  }

  get nextChange(): GroupChange | null {
    return this.#changes[0]?.change ?? null;
  }

  /** Applies `nextChange`. The tasks of partitions that it takes away must be closed by now. */
  applyChange(): void {
    const { change } = this.#changes.shift()!;
    const keys = topicPartitionKeys(change.partitions);
    const kept = [...this.partitions].filter((key) => !keys.has(key));
    this.partitions = new Set(change.kind === "assigned" ? [...kept, ...keys] : kept);
    if (change.kind === "revoked") change.done();
  }

  /**
   * Throws ClientError COMMIT_FENCED if another instance may have one of the running tasks. The broker cannot
   * tell: it accepts any offset from a member that has joined the current generation.
   */
  checkOwnership(): void {
    for (const { change, generation } of this.#changes) {
      if (change.kind === "lost")
        throw new ClientError(
          "COMMIT_FENCED",
          "the group has removed this instance and reassigned its tasks",
        );
      if (change.kind !== "revoked") continue;
      // The consumer waits only for the rebalance timeout, and then gives the partitions up by itself.
      const held = topicPartitionKeys(this.consumer.assignment());
      const isHeld = change.partitions.every((partition) => held.has(topicPartitionKey(partition)));
      if (isHeld && generation === this.#generation) continue;
      throw new ClientError("COMMIT_FENCED", "a rebalance reassigned tasks before they could commit");
    }
  }

  /** The tasks whose state this instance replicates: its standby and warm-up replicas. */
  get standbyTasks(): readonly string[] {
    return this.assignmentInfo === null ? [] : [...this.assignmentInfo.copies, ...this.assignmentInfo.moves];
  }

  /** Requests a rebalance once a warm-up replica has caught up, so that its task moves here. */
  takeOverWarmTasks(isWarm: (task: string) => boolean): void {
    if (this.assignmentInfo === null || this.assignmentInfo.moves.length === 0) return;
    const nowMs = this.#clock.monotonicMs();
    const mayRejoin = (task: string): boolean =>
      nowMs - (this.#rejoinedMs.get(task) ?? -rejoinIntervalMs) >= rejoinIntervalMs;
    const warm = this.assignmentInfo.moves.filter((task) => mayRejoin(task) && isWarm(task));
    if (warm.length === 0) return;
    for (const task of warm) this.#rejoinedMs.set(task, nowMs);
    this.assignmentInfo = { ...this.assignmentInfo, copies: this.standbyTasks, moves: [] };
    this.consumer.rejoin("a warm-up replica has caught up");
  }

  /** Never rejects. */
  async close(options: CloseOptions): Promise<void> {
    this.#isClosed = true;
    for (const { change } of this.#changes) if (change.kind === "revoked") change.done();
    await this.consumer.close(options);
  }
}
