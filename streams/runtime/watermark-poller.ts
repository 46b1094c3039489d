// shell: while a watermark holds back the stream time of a task, polls the cluster for the progress of the
// upstream tasks. See watermarks.ts.
import type { ClientEnv } from "../../base/ports/env.ts";
import { asError, topicPartitionKey } from "../../client/core.ts";
import { type AdminClient, WakeSignal } from "../../client/shells.ts";
import type { Plan } from "../plan/plan.ts";
import type { Task } from "../task/task.ts";
import { type Watermarks, watermarksFor } from "./watermarks.ts";

const pollIntervalMs = 250;
const warningIntervalMs = 30_000;

interface WatermarkPollerDeps {
  readonly env: ClientEnv;
  readonly admin: AdminClient;
  readonly plan: Plan;
  readonly isolation: "readCommitted" | "readUncommitted";
  /** How long a source partition must be idle before it stops holding back the watermark. */
  readonly idleWaitMs: number;
  /** The running tasks of a sub-topology. */
  tasksOf(subTopology: number): readonly Task[];
  wake(): void;
}

interface Arrival {
  readonly atMs: number;
  readonly highest: number;
}

export class WatermarkPoller {
  readonly #deps: WatermarkPollerDeps;
  readonly #watermarks: ReadonlyMap<number, Watermarks>;
  /** By sub-topology: its highest timestamp at recent polls, oldest first. */
  readonly #arrivals = new Map<number, Arrival[]>();
  readonly #stopped = new WakeSignal();
  #isStopped = false;

  constructor(deps: WatermarkPollerDeps) {
    this.#deps = deps;
    this.#watermarks = watermarksFor(deps.plan);
  }

  covers(subTopology: number): boolean {
    return this.#watermarks.has(subTopology);
  }

  /** Runs until `stop`. A failed poll only delays the watermark, so it never rejects. */
  async run(): Promise<void> {
    const { clock, log } = this.#deps.env;
    let quietUntilMs = clock.monotonicMs() + warningIntervalMs;
    while (this.#watermarks.size > 0 && !this.#isStopped) {
      try {
        await Promise.all(
          [...this.#watermarks].map(([number, watermarks]) => this.#poll(number, watermarks)),
        );
        quietUntilMs = clock.monotonicMs() + warningIntervalMs;
      } catch (error) {
        if (!this.#isStopped && clock.monotonicMs() >= quietUntilMs) {
          quietUntilMs = clock.monotonicMs() + warningIntervalMs;
          const text = "the progress of upstream tasks cannot be read; windows stay open until it can";
          log.warn({ application: this.#deps.plan.applicationId, reason: asError(error).message }, text);
        }
      }
      if (!this.#isStopped) await this.#stopped.waitAtMost(clock, pollIntervalMs);
    }
  }

  stop(): void {
    this.#isStopped = true;
    this.#stopped.wake();
  }

  async #poll(subTopology: number, watermarks: Watermarks): Promise<void> {
    const { admin, plan, isolation, tasksOf, wake } = this.#deps;
    const heldBack = tasksOf(subTopology).flatMap(({ heldBackTime }) => heldBackTime ?? []);
    if (heldBack.length === 0) return;
    const arrived = this.#arrivedEarlier(subTopology, Math.max(...heldBack));
    const offsets = await admin.listGroupOffsets(plan.applicationId);
    if (this.#isStopped) return;
    watermarks.committed(new Map(offsets.map((offset) => [topicPartitionKey(offset), offset])));
    for (const task of tasksOf(subTopology)) task.advanceWatermark(watermarks.of(task.partition));
    wake();
    const ends = await Promise.all(
      // A mark on an internal topic must lie after all committed records, even behind an open transaction.
      watermarks.topics.map(({ name, isInternal }) =>
        admin.listOffsets({
          topic: name,
          at: "latest",
          isolation: isInternal ? "readUncommitted" : isolation,
        }),
      ),
    );
    watermarks.mark(ends.flat(), arrived);
  }

  /**
   * A producer's batches reach its partitions at slightly different moments, so `highest` counts only later.
   */
  #arrivedEarlier(subTopology: number, highest: number): number {
    const nowMs = this.#deps.env.clock.monotonicMs();
    const arrivals = this.#arrivals.get(subTopology) ?? [];
    this.#arrivals.set(subTopology, arrivals);
    const isOldEnough = (arrival?: Arrival): boolean =>
      arrival !== undefined && nowMs - arrival.atMs >= this.#deps.idleWaitMs;
    while (isOldEnough(arrivals[1])) arrivals.shift();
    const earlier = isOldEnough(arrivals[0]) ? arrivals[0]!.highest : -1;
    if (highest > (arrivals.at(-1)?.highest ?? -1)) arrivals.push({ atMs: nowMs, highest });
    return earlier;
  }
}
