// Starts and cancels reassignments. It hands the cluster the whole plan at once, so the moves finish
// even if the console stops. Only electing the preferred leaders and removing the throttle need the console.
import { pause } from "../../../../base/real/pause.ts";
import type { Admin } from "../../../../client/index.ts";
import type { PlannedMove } from "../../../operations/balance/plan.ts";
import { layoutChange } from "../../../operations/balance/planning.ts";
import {
  cancelMoves,
  carryOut,
  clusterSnapshot,
  type Refusal,
  startMoves,
  type Throttled,
  throttle,
  unthrottle,
  unthrottleAll,
} from "../../../operations/balance/reassignment.ts";
import type { ConsoleContext } from "../context.ts";
import { ProblemError, problemOf } from "../problem.ts";
import { type KeptPlan, refuseWhileMoving } from "./plans.ts";
import { MovesWatch } from "./progress.ts";

/** The latest plan that this console started. */
export interface Run {
  readonly drain: readonly number[];
  readonly moves: number;
  readonly bytes: number;
  /** Null until it has ended. */
  readonly outcome: Outcome | null;
}

export interface Outcome {
  readonly atMs: number;
  readonly failed: number;
  /** Why the first of those failed. */
  readonly reason: string | null;
  /** Replicas that are still on the drained brokers. */
  readonly left: number;
}

const pollIntervalMs = 400;
const retryMs = 2_000;

export class Mover {
  run: Run | null = null;
  readonly #context: ConsoleContext;
  readonly #admin: Admin;
  #isBusy = false;
  /** What this console has throttled, and has yet to release. */
  #held: Throttled = { brokers: [], topics: [] };
  #following = { stop: new AbortController(), done: Promise.resolve() };

  constructor(context: ConsoleContext) {
    this.#context = context;
    this.#admin = context.newAdmin();
  }

  start({ plan, snapshot }: KeptPlan, rate: number | null): Promise<{ started: number; refused: number }> {
    return this.#alone(async () => {
      const admin = this.#admin;
      const now = await clusterSnapshot(admin);
      refuseWhileMoving(now.moving);
      const change = layoutChange(snapshot, now);
      if (change !== null) {
        const problem = `The cluster has changed since this plan was made: ${change}.`;
        throw new ProblemError("conflict", `${problem} Nothing was moved. Plan again.`);
      }
      const { moves, drain } = plan;
      if (moves.length === 0) throw new ProblemError("invalid", "This plan moves nothing.");
      // The previous run may not have noticed yet that it has ended.
      if (this.run?.outcome === null) await Promise.race([this.#following.done, pause(retryMs)]);
      await this.#stopFollowing();
      // After a failure, it is unknown what has started.
      let begun: { started: readonly PlannedMove[]; refused: readonly Refusal[] } | null = null;
      try {
        await this.#release();
        if (rate !== null) {
          const brokers = now.brokers.map(({ id }) => id);
          const topics = [...new Set(moves.map(({ topic }) => topic))];
          this.#held = { brokers: [...new Set([...this.#held.brokers, ...brokers])], topics };
          await throttle(admin, { brokers, topics }, rate);
        }
        refuseWhileMoving(await admin.listPartitionReassignments());
        begun = await startMoves(admin, moves);
        const { started, refused } = begun;
        if (started.length === 0 && refused.length > 0)
          throw new ProblemError("conflict", refused[0]!.reason);
        const bytes = started.reduce((sum, move) => sum + move.bytes, 0);
        this.run = { drain, moves: started.length + refused.length, bytes, outcome: null };
        return { started: started.length, refused: refused.length };
      } finally {
        this.#follow(begun?.started ?? [], begun?.refused ?? []);
      }
    });
  }

  cancel(): Promise<{ cancelled: number; refused: number }> {
    return this.#alone(async () => {
      const { cancelled, refused } = await cancelMoves(this.#admin);
      if (cancelled.length > 0) {
        await this.#stopFollowing();
        this.#follow([], []);
      }
      return { cancelled: cancelled.length, refused: refused.length };
    });
  }

  removeThrottle(): Promise<void> {
    return this.#alone(async () => {
      refuseWhileMoving(await this.#admin.listPartitionReassignments());
      await unthrottleAll(this.#admin);
    });
  }

  async #alone<T>(work: () => Promise<T>): Promise<T> {
    if (this.#isBusy) throw new ProblemError("conflict", "Somebody else is starting or cancelling moves.");
    this.#isBusy = true;
    try {
      return await work();
    } finally {
      this.#isBusy = false;
    }
  }

  async #stopFollowing(): Promise<void> {
    this.#following.stop.abort();
    await this.#following.done;
    this.run = null;
  }

  #follow(moves: readonly PlannedMove[], refused: readonly Refusal[]): void {
    const stop = new AbortController();
    const signal = AbortSignal.any([stop.signal, this.#context.closing]);
    const admin = this.#admin;
    const { run } = this;
    let failures = refused;
    let left = 0;
    const arrive = async (): Promise<boolean> => {
      const options = { admin, moves, atOnce: moves.length, areStarted: true, pollIntervalMs, signal };
      failures = [...refused, ...(await carryOut({ ...options, onProgress() {} }))];
      const isDrained = (id: number): boolean => run!.drain.includes(id);
      if (run?.drain.length)
        left = (await clusterSnapshot(admin)).partitions.flatMap(({ replicas }) =>
          replicas.filter(isDrained),
        ).length;
      return true;
    };
    const follow = async (): Promise<void> => {
      const hasArrived = await this.#persist(arrive, signal);
      await this.#persist(() => this.#release().then(() => true), signal);
      this.#context.shared(MovesWatch).outdate();
      const outcome = {
        atMs: Date.now(),
        failed: failures.length,
        reason: failures[0]?.reason ?? null,
        left,
      };
      this.run = run !== null && hasArrived ? { ...run, outcome } : null;
      await this.#persist(() => this.#release(), signal);
    };
    this.#following = { stop, done: follow() };
  }

  /** Removes this console's throttle. False while partitions move, or a throttled broker is down. */
  async #release(): Promise<boolean> {
    if (this.#held.brokers.length === 0) return true;
    if ((await this.#admin.listPartitionReassignments()).length > 0) return false;
    const down = await unthrottle(this.#admin, this.#held).catch((error: unknown) => {
      // The login could not set the throttle either.
      if (problemOf(error).kind === "denied") return [];
      throw error;
    });
    this.#held = { brokers: down, topics: [] };
    return down.length === 0;
  }

  /** Repeats `step` until it returns true, also while the cluster fails. False if it gave up. */
  async #persist(step: () => Promise<boolean>, signal: AbortSignal): Promise<boolean> {
    while (!signal.aborted) {
      try {
        if (await step()) return true;
      } catch (error) {
        const { kind } = problemOf(error);
        if (kind === "bug" && !signal.aborted) this.#context.options.onBug(error);
        if (kind === "bug" || kind === "denied") return false;
      }
      await pause(retryMs, signal);
    }
    return false;
  }
}
