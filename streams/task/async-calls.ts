// core: work of a task that takes a while, such as a call of a service. Its results come back to the task in
// the order of the records, or of the records with the same key.
import type { AsyncCall, NamedOperator } from "../topology/operator.ts";
import type { RawRecord } from "./input-queue.ts";
import type { RecordHeader } from "./record-view.ts";

/** What is known of the record that has caused the work. */
interface Origin {
  readonly topic: string;
  readonly partition: number;
  readonly offset: number;
  readonly timestamp: number;
  readonly headers: readonly RecordHeader[];
  readonly partitionTime: number;
  /** As it was read; null: the work was not caused by a record. */
  readonly raw: RawRecord | null;
}

export interface Asked {
  readonly operator: NamedOperator;
  readonly work: AsyncCall;
  readonly origin: Origin;
}

export interface PendingWork extends Asked {
  /** How often it was started. */
  attempts: number;
  state: "running" | "done" | "failed" | "waits";
  result: unknown;
  /** When it is started again, or, while it runs, when it has taken too long. */
  dueMs: number;
}

interface AsyncCallsDeps {
  wallMs(): number;
  /** There may be something to take. */
  onSettled(): void;
}

export class AsyncCalls {
  readonly #pending: PendingWork[] = [];
  /** How much each operator has under way, and may have. */
  readonly #operators = new Map<NamedOperator, { count: number; readonly max: number }>();
  readonly #ports: AsyncCallsDeps;

  constructor(ports: AsyncCallsDeps) {
    this.#ports = ports;
  }

  get isEmpty(): boolean {
    return this.#pending.length === 0;
  }

  /** An operator has as much under way as it may. */
  get isFull(): boolean {
    for (const { count, max } of this.#operators.values()) if (count >= max) return true;
    return false;
  }

  add(asked: Asked): void {
    const pending: PendingWork = { ...asked, attempts: 0, state: "waits", result: null, dueMs: 0 };
    this.#pending.push(pending);
    const known = this.#operators.get(asked.operator);
    if (known === undefined) this.#operators.set(asked.operator, { count: 1, max: asked.work.concurrency });
    else known.count++;
    this.#start(pending);
  }

  #start(pending: PendingWork): void {
    pending.attempts++;
    pending.state = "running";
    pending.dueMs = this.#ports.wallMs() + pending.work.timeoutMs;
    const { attempts } = pending;
    const settle = (state: "done" | "failed") => (result: unknown) => {
      // It may have been given up, and started again.
      if (pending.attempts !== attempts || pending.state !== "running") return;
      pending.state = state;
      pending.result = result;
      this.#ports.onSettled();
    };
    let running: Promise<unknown>;
    try {
      running = Promise.resolve(pending.work.start());
    } catch (error) {
      running = Promise.reject(error);
    }
    running.then(settle("done"), settle("failed"));
  }

  /** The next result or failure that may go on. It stays in the queue until `finish` or `retry`. */
  next(): PendingWork | null {
    const nowMs = this.#ports.wallMs();
    const before = new Map<NamedOperator, Set<unknown>>();
    for (const pending of this.#pending) {
      if (nowMs >= pending.dueMs) this.#due(pending);
      const { operator, work, state } = pending;
      const line = work.order === "key" ? idOf(work.key) : null;
      let lines = before.get(operator);
      if (lines === undefined) {
        lines = new Set();
        before.set(operator, lines);
      }
      if ((state === "done" || state === "failed") && !lines.has(line)) return pending;
      lines.add(line);
    }
    return null;
  }

  #due(pending: PendingWork): void {
    if (pending.state === "waits") this.#start(pending);
    else if (pending.state === "running") {
      pending.state = "failed";
      pending.result = new Error(`the function took longer than timeoutMs (${pending.work.timeoutMs})`);
    }
  }

  finish(pending: PendingWork): void {
    this.#pending.splice(this.#pending.indexOf(pending), 1);
    this.#operators.get(pending.operator)!.count--;
  }

  retry(pending: PendingWork, dueMs: number): void {
    pending.state = "waits";
    pending.dueMs = dueMs;
  }

  /** When `next` should look again without a result; infinity: never. */
  get nextDueMs(): number {
    const open = this.#pending.filter(({ state }) => state === "waits" || state === "running");
    return Math.min(...open.map(({ dueMs }) => dueMs));
  }
}

function idOf(key: unknown): unknown {
  return typeof key === "object" && key !== null ? JSON.stringify(key) : key;
}
