// What every request that reads records needs: a place among the few that may run at once,
// connections of its own, and a response that follows the browser's pace and ends when the browser is gone.
import { setImmediate as nextTurn } from "node:timers/promises";
import { realClientEnv } from "../../../../base/real/client-env.ts";
import { readConsumerOptions } from "../../../../client/core.ts";
import { TopicLog } from "../../../operations/records/topic-log.ts";
import { adminTimeouts, type ConsoleContext } from "../context.ts";
import { type Problem, ProblemError, problemOf } from "../problem.ts";
import { Decoding, type TopicDecoders } from "./decoding.ts";

const atOnce = { searches: 4, "live views": 16, "reads and writes of whole records": 8 } as const;
type Kind = keyof typeof atOnce;

/** A browser that takes nothing for this long loses its place. */
const unreadMsMax = 30_000;
const sliceMs = 8;
const untimedBytesMax = 8_192;

/** A string is JSON already. Resolves when the browser has room for more. Rejects when it is gone. */
export type Send<Line> = (line: Line) => Promise<void>;

/** The last line of a response that failed after it had begun. */
export interface ProblemLine {
  readonly problem: Problem;
}

export class Readings {
  readonly #context: ConsoleContext;
  readonly #env = realClientEnv();
  readonly #running = new Set<{ kind: Kind }>();

  constructor(context: ConsoleContext) {
    this.#context = context;
  }

  /**
   * Runs `work` in one of the places for its kind, or throws "busy". Its signal aborts when the browser is
   * gone, the console stops, or the work is over.
   */
  async run<T>(kind: Kind, request: Request, work: (signal: AbortSignal) => Promise<T>): Promise<T> {
    const ending = this.#enter(kind, request);
    try {
      return await work(ending.signal);
    } finally {
      ending.abort(gone());
    }
  }

  /** Like `run`, for JSON lines. A failure before the first line rejects, and so gets its HTTP status. */
  stream<Line>(
    kind: Kind,
    request: Request,
    work: (send: Send<Line>, signal: AbortSignal) => Promise<void>,
  ): Promise<ReadableStream<Uint8Array>> {
    const ending = this.#enter(kind, request);
    const { signal } = ending;
    const { readable, writable } = new TransformStream<Uint8Array, Uint8Array>();
    const writer = writable.getWriter();
    const begun = Promise.withResolvers<ReadableStream<Uint8Array>>();
    const leave = (): void => ending.abort(gone());
    let wake = (): void => {};
    signal.addEventListener("abort", () => wake());
    let hasBegun = false;
    const send: Send<Line | ProblemLine> = async (line) => {
      signal.throwIfAborted();
      hasBegun = true;
      begun.resolve(readable);
      const timer = setTimeout(leave, unreadMsMax);
      await new Promise<void>((resolve) => {
        wake = resolve;
        writer
          .write(Buffer.from(`${typeof line === "string" ? line : JSON.stringify(line)}\n`))
          .then(resolve, leave);
      });
      clearTimeout(timer);
      signal.throwIfAborted();
    };
    writer.closed.catch(leave);
    const failed = async (error: unknown): Promise<void> => {
      if (!hasBegun) return begun.reject(signal.aborted ? signal.reason : error);
      signal.throwIfAborted();
      const problem = problemOf(error);
      if (problem.kind === "bug") this.#context.options.onBug(error);
      await send({ problem });
    };
    void Promise.try(work, send, signal)
      .catch(failed)
      .then(
        () => writer.close(),
        // A response that was cut short must not look complete. At shutdown its socket is already closed.
        () => (this.#context.closing.aborted ? undefined : writer.abort(gone())),
      )
      .catch(() => {})
      .finally(leave);
    return begun.promise;
  }

  /** The connections close when `signal` aborts. */
  async open(
    {
      topic,
      topicId,
      isCommittedOnly,
    }: { topic: string; topicId?: string | undefined; isCommittedOnly?: boolean | undefined },
    signal: AbortSignal,
  ): Promise<TopicLog> {
    signal.throwIfAborted();
    const settings = readConsumerOptions({
      ...this.#context.options.connection,
      ...adminTimeouts,
      unknownTopicMs: 500,
      isolation: isCommittedOnly ? "readCommitted" : "readUncommitted",
    });
    const log = new TopicLog(this.#env, settings, topic);
    signal.addEventListener("abort", () => log.close(), { once: true });
    await log.open(topicId);
    return log;
  }

  decoding(signal: AbortSignal, decoders: TopicDecoders): Decoding {
    return new Decoding(this.#context.options.connection, signal, decoders);
  }

  #enter(kind: Kind, request: Request): AbortController {
    if ([...this.#running].filter((one) => one.kind === kind).length >= atOnce[kind])
      throw new ProblemError("busy", `${atOnce[kind]} ${kind} are already running. Try again in a moment.`);
    const origins = [request.signal, this.#context.closing];
    if (origins.some(({ aborted }) => aborted)) throw gone();
    const place = { kind };
    const ending = new AbortController();
    this.#running.add(place);
    const leave = (): void => ending.abort(gone());
    for (const origin of origins) origin.addEventListener("abort", leave);
    ending.signal.addEventListener("abort", () => {
      this.#running.delete(place);
      for (const origin of origins) origin.removeEventListener("abort", leave);
    });
    return ending;
  }
}

const gone = (): Error => new ProblemError("unavailable", "The request has ended.");

/** Lets the server answer other requests during long work. */
export class TimeSlice {
  readonly #signal: AbortSignal;
  #sinceMs = performance.now();
  #untimedBytes = 0;

  constructor(signal: AbortSignal) {
    this.#signal = signal;
  }

  get isOver(): boolean {
    return performance.now() - this.#sinceMs > sliceMs;
  }

  /** For a loop over records: reading the clock costs as much as examining a small one. */
  isOverAfter(bytes: number): boolean {
    this.#untimedBytes += bytes;
    if (this.#untimedBytes < untimedBytesMax) return false;
    this.#untimedBytes = 0;
    return this.isOver;
  }

  /** Rejects if the request has ended. */
  async yield(): Promise<void> {
    await nextTurn();
    this.#signal.throwIfAborted();
    this.#sinceMs = performance.now();
  }
}

/** All partitions unless some are chosen. */
export function chosenPartitions(log: TopicLog, chosen: readonly number[] | undefined): number[] {
  const count = log.partitionCount;
  const missing = chosen?.find((partition) => partition >= count);
  if (missing !== undefined)
    throw new ProblemError("invalid", `${log.name} has the partitions 0 to ${count - 1}, not ${missing}.`);
  return chosen === undefined ? Array.from({ length: count }, (_, at) => at) : [...new Set(chosen)];
}

/** A partition that cannot be read at present. */
export interface Offline {
  readonly partition: number;
  readonly reason: string;
}
