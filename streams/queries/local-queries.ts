// shell: queries over the tasks of this instance. A result says which tasks it covers, or it fails: a task
// that is restoring, closed or not assigned yet never counts as one without the key.
import type { Clock } from "../../base/ports/clock.ts";
import { waitForChange } from "../../base/with-timeout.ts";
import { StreamsError } from "../errors.ts";
import type { PlannedSubTopology } from "../plan/plan.ts";
import type { TaskSlot } from "../runtime/group/task-slot.ts";
import type { StreamsInstance } from "../runtime/instance.ts";
import type { Position } from "./key-order.ts";
import type { QueryTarget } from "./query-target.ts";
import type { RangeQuery } from "./range-query.ts";
import { globalStores, TaskReader } from "./task-reader.ts";
import { mergeScans, type ScannedEntry, scanTask } from "./task-scan.ts";

export type QueriedInstance = Pick<
  StreamsInstance,
  "tasks" | "plan" | "assignmentInfo" | "globals" | "disk" | "isAssigned"
>;

export interface Lookup {
  readonly value: unknown;
  /** If `value` is null: the partitions whose tasks do not have the key. */
  readonly covered: readonly number[];
}

export function unavailable(message: string): StreamsError {
  return new StreamsError("STORE_UNAVAILABLE", message);
}

const pollIntervalMs = 50;

export class LocalQueries {
  readonly #clock: Clock;
  readonly #instance: QueriedInstance;
  readonly #onEnd = new Set<() => void>();
  #state: "starting" | "started" | "ended" = "starting";

  constructor(clock: Clock, instance: QueriedInstance) {
    this.#clock = clock;
    this.#instance = instance;
  }

  /** Called once the instance has its plan, its state folder and its global tables. */
  start(): void {
    if (this.#state === "starting") this.#state = "started";
  }

  end(): void {
    this.#state = "ended";
    for (const listener of this.#onEnd) listener();
  }

  get isStarting(): boolean {
    return this.#state === "starting";
  }

  get hasEnded(): boolean {
    return this.#state === "ended";
  }

  /** Waits before another attempt. Returns early if the instance stops. */
  async pause(delayMs: number = pollIntervalMs): Promise<void> {
    const watch = (listener: () => void): (() => void) => {
      this.#onEnd.add(listener);
      return () => void this.#onEnd.delete(listener);
    };
    if (!this.hasEnded) await waitForChange(this.#clock, delayMs, [{ watch }]);
  }

  #running(): QueriedInstance {
    if (this.hasEnded) throw new StreamsError("CLOSED", "the application has ended and cannot be queried");
    if (this.isStarting) throw unavailable("the instance is still starting; wait for ready()");
    return this.#instance;
  }

  /** Why the instance cannot read all its tasks, or those of a target. Null if it can. */
  whyNotReady(target?: QueryTarget): string | null {
    if (this.isStarting) return "the instance is still starting";
    if (!this.#instance.isAssigned) return "the instance is waiting for its task assignment";
    const slots = target === undefined ? this.#instance.tasks : this.#slotsOf(target);
    const restoring = slots.flatMap(({ task, name }) => (task === null ? [name] : []));
    return restoring.length === 0 ? null : `tasks are still restoring their state: ${restoring.join(", ")}`;
  }

  #checkReady(target: QueryTarget): void {
    this.#running();
    const reason = target.operator === null ? null : this.whyNotReady(target);
    if (reason === null) return;
    const remedy = "wait for ready(), or use find(), findRange() or findWindows(), which wait automatically";
    throw unavailable(`"${target.label}" cannot be queried yet: ${reason}; ${remedy}`);
  }

  /** Must not be called for a global table. */
  subTopologyOf({ operator }: QueryTarget): PlannedSubTopology {
    return this.#running().plan.subTopologies.find(({ operators }) => operators.includes(operator!))!;
  }

  /** Ordered by partition. */
  #slotsOf(target: QueryTarget): TaskSlot[] {
    const { number } = this.subTopologyOf(target);
    return this.#instance.tasks
      .filter(({ subTopology, isClosed }) => subTopology.number === number && !isClosed)
      .sort((one, other) => one.partition - other.partition);
  }

  /** Whether the task is assigned to this instance. It may still be restoring. */
  owns(target: QueryTarget, partition: number): boolean {
    return this.#slotsOf(target).some((slot) => slot.partition === partition);
  }

  #globalReader(target: QueryTarget): TaskReader {
    return new TaskReader(globalStores(this.#running().globals.storeOf(target.stores[0]!.spec)), target);
  }

  /** Reads the tasks that are running now. A custom partitioner can put a key into any of them. */
  lookUp(target: QueryTarget, key: unknown): Lookup {
    if (target.operator === null) return { value: this.#globalReader(target).get(key), covered: [] };
    const covered: number[] = [];
    for (const { task, partition } of this.#slotsOf(target)) {
      if (task === null) continue;
      const value = new TaskReader(task, target).get(key);
      if (value !== null) return { value, covered: [] };
      covered.push(partition);
    }
    return { value: null, covered };
  }

  /** Returns null only if every task of this instance was read. */
  get(target: QueryTarget, key: unknown): unknown {
    const { value } = this.lookUp(target, key);
    if (value === null) this.#checkReady(target);
    return value;
  }

  /** Reads one task after the other, so that only one page is in memory. */
  async *entries(query: RangeQuery): AsyncGenerator<[unknown, unknown]> {
    for (const scan of this.#scans(query)) yield* mergeScans(query, [scan]);
  }

  async *range(query: RangeQuery): AsyncGenerator<[unknown, unknown]> {
    yield* mergeScans(query, this.#scans(query));
  }

  #scans(query: RangeQuery): AsyncGenerator<ScannedEntry>[] {
    const { target } = query;
    this.#checkReady(target);
    if (target.operator !== null)
      return this.#slotsOf(target).map(({ partition }) => this.scan(query, partition, null));
    const reader = this.#globalReader(target);
    const check = (): void => void this.#running();
    const endOfTurn = (): Promise<void> => this.#endOfTurn();
    return [scanTask({ reader, partition: -1, disk: null, check, endOfTurn }, query, null)];
  }

  /** Throws STORE_UNAVAILABLE unless the task runs here, and so does the scan once the task is closed. */
  scan(
    query: RangeQuery,
    partition: number,
    after: Position | null,
    signal?: AbortSignal,
  ): AsyncGenerator<ScannedEntry> {
    const { target } = query;
    const slot = this.#slotsOf(target).find((each) => each.partition === partition);
    const subject = `task ${this.subTopologyOf(target).number}_${partition} of "${target.label}"`;
    if (slot === undefined) throw unavailable(`${subject} is not assigned to this instance`);
    if (slot.task === null) throw unavailable(`${subject} is still restoring its state`);
    const check = (): void => {
      this.#running();
      if (signal?.aborted) throw unavailable(`the query of ${subject} was cancelled`);
      if (slot.isClosed) throw unavailable(`${subject} was closed during the query; run the query again`);
    };
    const reader = new TaskReader(slot.task, target);
    const endOfTurn = (): Promise<void> => this.#endOfTurn();
    return scanTask({ reader, partition, disk: this.#instance.disk, check, endOfTurn }, query, after);
  }

  #endOfTurn(): Promise<void> {
    return new Promise((resolve) => this.#clock.endOfTurn(resolve));
  }
}
