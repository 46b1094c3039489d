// core: how far the links in front of a table have got, for the stream records that wait for it. See
// watermarks.ts.
import type { Plan } from "../plan/plan.ts";
import type { LinkProgress } from "../task/input-choice.ts";
import type { InputQueue } from "../task/input-queue.ts";
import type { Task } from "../task/task.ts";
import type { Flow } from "../topology/flow.ts";
import { Watermarks } from "./watermarks.ts";

/**
 * A queue's waits begin at least this share of its oldest one's age apart. So a record loses little time
 * before its own begins, and a stall of an hour adds fewer than 100.
 */
const spacing = 1 / 8;

/**
 * Idle sources of a table count as finished, but only for the records that had arrived before they were found
 * idle. So later records get watermarks of their own.
 */
export interface TableWait {
  readonly queue: InputQueue;
  readonly watermarks: Watermarks;
  readonly sinceMs: number;
  /** It applies to this many of the queue's records. */
  readonly addedCount: number;
  /** By link: the task has received all its older records. */
  readonly received: Map<InputQueue, number>;
}

export class TableWaits {
  readonly #plan: Plan;
  readonly #flow: Flow;
  readonly #positionOf: (queue: InputQueue) => number;
  /** Oldest first. They overlap, so that a record's wait begins before it is first in its queue. */
  readonly #waits = new WeakMap<InputQueue, TableWait[]>();

  /** `positionOf` returns the offset after the records that a queue has received. */
  constructor(plan: Plan, flow: Flow, positionOf: (queue: InputQueue) => number) {
    this.#plan = plan;
    this.#flow = flow;
    this.#positionOf = positionOf;
  }

  /** See `InputDeps.progressOfLink`. Null if the wait of the stream's first record has not begun. */
  progressOfLink(stream: InputQueue, link: InputQueue): LinkProgress | null {
    const [wait] = this.#waitsOf(stream);
    if (wait === undefined) return null;
    const { watermarks, received } = wait;
    const { timestamp } = stream.head!;
    if (timestamp >= (received.get(link) ?? -1)) {
      const isUnprocessed = link.size > 0 && this.#flow.collapsing.has(link.source);
      received.set(link, watermarks.at(link, isUnprocessed ? link.position : this.#positionOf(link)));
    }
    if (timestamp < received.get(link)!) return "received";
    return timestamp < watermarks.at(link, Number.POSITIVE_INFINITY) ? "written" : "pending";
  }

  #waitsOf(queue: InputQueue): TableWait[] {
    const waits = this.#waits.get(queue) ?? [];
    while (waits.length > 0 && waits[0]!.addedCount <= queue.takenCount) waits.shift();
    return waits;
  }

  /**
   * The queues whose first record waits for a link. It may only have to be read, but the records behind it
   * still depend on upstream tasks.
   */
  waitingIn(tasks: readonly Task[]): InputQueue[] {
    const flow = this.#flow;
    return tasks.flatMap(({ queues }) =>
      queues.filter((queue) => {
        const sources = flow.awaited.get(queue.source);
        if (sources === undefined || queue.head === null) return false;
        const isAwaited = (link: InputQueue): boolean =>
          sources.includes(link.source) &&
          flow.sinksOf(link.source).length > 0 &&
          this.progressOfLink(queue, link) !== "received";
        return queues.some(isAwaited);
      }),
    );
  }

  /** Returns the waits of the queues, after beginning one for new records. Read the topics' ends next. */
  begin(queues: readonly InputQueue[], nowMs: number): TableWait[] {
    const fresh = new Map<unknown, Watermarks>();
    return queues.flatMap((queue) => {
      const waits = this.#waitsOf(queue);
      const last = waits.at(-1);
      const { addedCount } = queue;
      const isEarly = last !== undefined && nowMs - last.sinceMs < (nowMs - waits[0]!.sinceMs) * spacing;
      if (isEarly || last?.addedCount === addedCount) return waits;
      const sources = this.#flow.awaited.get(queue.source)!;
      const watermarks = fresh.get(sources) ?? new Watermarks(this.#plan, this.#flow, sources, "lookup");
      fresh.set(sources, watermarks);
      waits.push({ queue, watermarks, sinceMs: nowMs, addedCount, received: new Map() });
      this.#waits.set(queue, waits);
      return waits;
    });
  }
}
