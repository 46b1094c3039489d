// shell: decides requests without blocking a node's main thread long enough to delay its heartbeats. The
// steps of all requests run one at a time, and yield to the event loop once they have used up a time slice.
// Between two steps, a request waits for the parser.
import type { Clock } from "../../base/ports/clock.ts";
import type { Env } from "../../base/ports/env.ts";
import { BrokerError } from "../../proto/errors.ts";
import type { RegistryDecision, RegistryDeps, RegistryRequest } from "../core/exchange.ts";
import { RegistryCore } from "../core/registry-core.ts";
import type { JobKind, JobOutcome, SchemaJob, Steps } from "../core/schema-jobs.ts";
import { SchemaParser } from "../core/schema-parser.ts";
import type { RegistryState } from "../core/state.ts";
import { ParserThread } from "./parser-thread.ts";

/** A slice also finishes the step that it is working on. */
const sliceMs = 50;

export class SlicedDecisions {
  readonly #core: RegistryCore;
  readonly #clock: Clock;
  /** Without threads, as in a test cluster, its jobs are steps like any other. */
  readonly #parser: ParserThread | SchemaParser;
  #lastStep: Promise<unknown> = Promise.resolve();
  /**
   * The requests that wait for the parser, oldest first. Otherwise, under overload, all of them would be half
   * done at their deadlines.
   */
  readonly #waiting: { readonly deadlineMs: number; start(): void }[] = [];
  #isParsing = false;
  /** The time spent in steps since the last yield to the event loop. */
  #spentMs = 0;

  constructor(env: Pick<Env, "clock" | "log" | "threads">, deps: RegistryDeps) {
    this.#core = new RegistryCore(deps);
    this.#clock = env.clock;
    this.#parser =
      env.threads === undefined ? new SchemaParser(deps.md5) : new ParserThread(env, env.threads);
  }

  /** `stateOf` is called in the first step. See `run` for the deadline. */
  decide(
    stateOf: () => RegistryState,
    request: RegistryRequest,
    deadlineMs: number,
  ): Promise<RegistryDecision> {
    return this.run(() => this.#core.begin(stateOf(), request), deadlineMs);
  }

  /**
   * Rejects with BrokerError at the deadline, a monotonic time. A schema whose parsing has begun still gets
   * one job of each later kind, or a large one could never be registered on a slow machine.
   */
  async run<Result>(begin: () => Steps<Result>, deadlineMs: number): Promise<Result> {
    const owed = new Set<JobKind>(["hash", "search", "compare"]);
    const { steps, first } = await this.enqueue(() => {
      this.#check(deadlineMs);
      const all = begin();
      return { steps: all, first: all.next() };
    });
    let step = first;
    while (!step.done) {
      const job = step.value;
      const outcome = await this.#runJob(job, deadlineMs, owed.delete(job.kind));
      step = await this.enqueue(() => steps.next(outcome));
    }
    return step.value;
  }

  /**
   * Runs other work of the registry as a step. Work that can be split should return once `isTimeUp` is true.
   */
  enqueue<Result>(work: (isTimeUp: () => boolean) => Result): Promise<Result> {
    const clock = this.#clock;
    let startMs = 0;
    const step = this.#lastStep.then(() => {
      startMs = clock.monotonicMs();
      return work(() => clock.monotonicMs() > startMs + sliceMs);
    });
    const rest = async (): Promise<void> => {
      this.#spentMs += clock.monotonicMs() - startMs;
      if (this.#spentMs < sliceMs) return;
      this.#spentMs = 0;
      await new Promise<void>((resolve) => clock.endOfTurn(resolve));
    };
    this.#lastStep = step.then(rest, rest);
    return step;
  }

  stop(): void {
    if (this.#parser instanceof ParserThread) this.#parser.stop();
  }

  async #runJob(job: SchemaJob, deadlineMs: number, isOwed: boolean): Promise<JobOutcome> {
    const parser = this.#parser;
    if (this.#isParsing) {
      const at = this.#waiting.findLastIndex((other) => other.deadlineMs <= deadlineMs) + 1;
      await new Promise<void>((start) => this.#waiting.splice(at, 0, { deadlineMs, start }));
    }
    this.#isParsing = true;
    try {
      if (!isOwed) this.#check(deadlineMs);
      if (parser instanceof ParserThread) return await parser.run(job);
      return await this.enqueue((isTimeUp) => parser.run(job, isTimeUp));
    } finally {
      const next = this.#waiting.shift();
      this.#isParsing = next !== undefined;
      next?.start();
    }
  }

  #check(deadlineMs: number): void {
    if (this.#clock.monotonicMs() < deadlineMs) return;
    throw new BrokerError(
      "BROKER_NOT_AVAILABLE",
      "the request was not decided in time (if its subject has many large versions, delete old ones or " +
        "choose a level that is not transitive)",
    );
  }
}
