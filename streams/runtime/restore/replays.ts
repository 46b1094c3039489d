// shell: lets a task retract the table entries that were emitted under at least once, but never committed. If
// such an entry is deleted before the next commit, the table's cache would emit neither it nor a tombstone.
//
// So before a task's results are sent, it writes to the topic of positions how far it has read. A task that
// starts before those offsets *replays* until it has reached them: see `TaskContext.isReplaying`.
import type { TopicPartition } from "../../../client/core.ts";
import type { Plan, PlannedSubTopology } from "../../plan/plan.ts";
import type { InputQueue } from "../../task/input-queue.ts";
import type { Task } from "../../task/task.ts";
import { canMissTombstones } from "../../topology/flow.ts";
import type { PositionLog, PositionReads } from "../commit/position-log.ts";
import type { TopicOutput, Writes } from "../commit/writes.ts";

interface RunningSlot {
  readonly subTopology: PlannedSubTopology;
  readonly task: Task;
}

export class Replays {
  readonly #positions: PositionLog;
  readonly #writes: Writes;
  readonly #subTopologies: ReadonlySet<PlannedSubTopology>;
  /** The output topics of the tables in question. Null stands for those that are chosen per record. */
  readonly #topics: ReadonlySet<string | null>;
  /** What the topic of positions says about each partition, once this instance has written it. */
  readonly #announced = new WeakMap<InputQueue, number>();

  constructor({ subTopologies }: Plan, positions: PositionLog, writes: Writes) {
    this.#positions = positions;
    this.#writes = writes;
    const affected = writes.writeAhead === undefined ? [] : subTopologies;
    this.#subTopologies = new Set(affected.filter(({ operators }) => operators.some(canMissTombstones)));
    const sinks = affected.flatMap(({ operators }) => operators.filter(({ kind }) => kind === "to"));
    this.#topics = new Set(sinks.filter(canMissTombstones).map(({ sink }) => sink!.name));
  }

  /** For each partition of the task, the offset up to which results may have been sent, or -1. */
  findEnds(
    subTopology: PlannedSubTopology,
    partitions: readonly TopicPartition[],
    reads: PositionReads,
  ): Promise<number[]> {
    const isAffected = this.#subTopologies.has(subTopology);
    return Promise.all(partitions.map((partition) => (isAffected ? reads.emittedUpTo(partition) : -1)));
  }

  /** Call it while the tasks have no pending work. */
  endFinished(slots: readonly RunningSlot[], isCaughtUp: (queue: InputQueue) => boolean): void {
    // A topic that was recreated may never reach the offset.
    const isBehind = (queue: InputQueue): boolean =>
      queue.position < queue.replayEnd && (queue.size > 0 || !isCaughtUp(queue));
    for (const { task } of slots) task.isReplaying &&= task.queues.some(isBehind);
  }

  /** True if the records must wait for `announce`. */
  concerns(outputs: readonly TopicOutput[]): boolean {
    return this.#topics.has(null) || outputs.some(({ topic }) => this.#topics.has(topic));
  }

  /** Resolves when the brokers know how far the tasks have read. Null if they already do. */
  announce(slots: readonly RunningSlot[]): Promise<void> | null {
    const moved: (TopicPartition & { readonly offset: number })[] = [];
    for (const { subTopology, task } of slots) {
      if (!this.#subTopologies.has(subTopology)) continue;
      for (const queue of task.queues) {
        const offset = Math.max(queue.position, task.isReplaying ? queue.replayEnd : -1);
        if (this.#announced.get(queue) === offset) continue;
        // If the write fails, the task restarts with new queues.
        this.#announced.set(queue, offset);
        moved.push({ topic: queue.topic, partition: queue.partition, offset });
      }
    }
    const output = this.#positions.emittedRecordsOf(moved);
    if (output === null) return null;
    return this.#writes.writeAhead!(output).catch((error: unknown) => {
      throw this.#positions.restartIfRefused(error) ?? error;
    });
  }
}
