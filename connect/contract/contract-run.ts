// One run of the contract suite. It feeds generated changes to a connector while it stops the
// connector, makes the external system reject it, cuts it off, kills it and resets it, in that order. The
// phases that must not repeat anything come first, so that any repetition in them is the connector's fault.

import { setTimeout as sleep } from "node:timers/promises";
import { SeededRandom } from "../../base/virtual/seeded-random.ts";
import type { ConnectionOptions } from "../../client/core.ts";
import { ChangeModel, type ContractChange, type ContractChanges, type Expectation } from "./change-model.ts";
import type { WorkerProcess } from "./worker-process.ts";

/** A period during which the external system fails. The suite awaits both functions. */
export interface ContractFault {
  begin(): unknown;
  end(): unknown;
}

/** `ssl` and `sasl` are for the suite's own clients. The worker takes its login from `worker`. */
export interface ContractOptions extends Partial<Pick<ConnectionOptions, "ssl" | "sasl">> {
  /** Brokers, for example `cluster.bootstrap` of `ottla/testing`. */
  readonly bootstrap: string;
  /** The suite creates this topic, and gives the connector the same name. */
  readonly topic: string;
  /**
   * The connector's configuration, with `connector.class`. A path there is relative to the current folder.
   * `topic` or `topics` is filled in, and `errors.tolerance` is `all` unless you set it.
   */
  readonly config: Readonly<Record<string, string | number | boolean>>;
  /** Settings of the worker. */
  readonly worker?: Readonly<Record<string, string | number | boolean>>;
  /** @default "inserts" */
  readonly changes?: ContractChanges;
  /** Makes the external system unreachable. A `Relay` does this for any TCP server. */
  readonly outage?: ContractFault;
  /** Makes the external system reject requests, as with a revoked privilege or a read-only database. */
  readonly refusal?: ContractFault;
  /**
   * What else the connector must survive, by name, such as `ALTER TABLE`. Each function is called twice:
   * while the connector runs, and while it is stopped.
   */
  readonly disturbances?: Readonly<Record<string, (isStopped: boolean) => unknown>>;
  /** Ends with a reset of the offsets, which may repeat changes, but must not lose or undo any. */
  readonly reset?: boolean;
  /** Forbids duplicates even after the worker is killed. */
  readonly exactlyOnce?: boolean;
  /**
   * Determines the changes and the pauses between them.
   * @default a random one, which a failure reports
   */
  readonly seed?: number;
  /**
   * How many rounds to run. Each has four graceful stops (stop, pause, restart, SIGTERM) and two kills.
   * @default 1
   */
  readonly rounds?: number;
  /**
   * How long changes may take to arrive after a fault.
   * @default 90000
   */
  readonly timeoutMs?: number;
}

export interface ContractReport {
  readonly seed: number;
  readonly changes: number;
  /** Changes that arrived more than once where the contract allows it, not counting the reset. */
  readonly repeated: number;
}

/** The connector has broken the contract. The message says how, with the seed and the worker's log. */
export class ContractError extends Error {
  override readonly name = "ContractError";
}

/** The two ends of the connector. */
export interface Ends {
  readonly expectation: Expectation;
  /** True for sinks, which cannot know whether a write without a response was applied. */
  readonly outageMayRepeat: boolean;
  write(changes: readonly ContractChange[]): unknown;
  arrived(): Promise<readonly ContractChange[]>;
}

const gracefulStops = ["stop", "pause", "restart", "SIGTERM"] as const;
/** A fault ends after this time even if the connector shows no sign of it. */
const faultMaxMs = 3_000;
const defaultTimeoutMs = 90_000;
const examplesMax = 5;

export class ContractRun {
  readonly #options: ContractOptions;
  readonly #ends: Ends;
  readonly #worker: WorkerProcess;
  readonly #seed: number;
  readonly #random: SeededRandom;
  readonly #model: ChangeModel;
  #phase = "the first start";
  #mayRepeat = false;
  #repeated = 0;

  constructor(options: ContractOptions, ends: Ends, worker: WorkerProcess) {
    this.#options = options;
    this.#ends = ends;
    this.#worker = worker;
    this.#seed = options.seed ?? Math.floor(Math.random() * 2 ** 31);
    this.#random = new SeededRandom(this.#seed);
    this.#model = new ChangeModel(new SeededRandom(`${this.#seed} changes`), options.changes ?? "inserts");
  }

  async run(): Promise<ContractReport> {
    const { rounds = 1, refusal, outage, disturbances = {}, exactlyOnce = false } = this.#options;
    this.#worker.start();
    await this.#untilRunning();
    await this.#write();
    await this.#verify();
    for (let round = 0; round < rounds; round++) {
      for (const how of this.#random.shuffled(gracefulStops)) await this.#during(how, () => this.#stop(how));
    }
    if (refusal !== undefined) await this.#during("a refusal", () => this.#suffer(refusal));
    if (this.#ends.outageMayRepeat && !exactlyOnce) await this.#allowRepetition();
    if (outage !== undefined) await this.#during("an outage", () => this.#suffer(outage));
    for (const [name, disturb] of Object.entries(disturbances)) {
      await this.#during(name, async () => void (await disturb(false)));
      await this.#during(`${name} while stopped`, () => this.#stop("stop", () => disturb(true)));
    }
    if (!exactlyOnce) await this.#allowRepetition();
    for (let kill = 0; kill < 2 * rounds; kill++) await this.#during("SIGKILL", () => this.#stop("SIGKILL"));
    await this.#during("the last stop", () => this.#stop("stop"));
    const repeated = this.#repeated;
    if (this.#options.reset === true) {
      this.#mayRepeat = true;
      await this.#during("a reset", () => this.#stop("stop", () => this.#worker.command("reset")));
      // The destination looks right before the replay too, so every partition gets a change that follows it.
      await this.#ends.write(Array.from({ length: 60 }, () => this.#model.next()));
      await this.#verify();
    }
    return { seed: this.#seed, changes: this.#model.count, repeated };
  }

  /** Restart once more, to expose any duplicates that the connector has yet to deliver. */
  async #allowRepetition(): Promise<void> {
    if (this.#mayRepeat) return;
    await this.#during(`${this.#phase} and a restart`, () => this.#stop("restart"));
    this.#mayRepeat = true;
  }

  /** Changes are written before, during and after the fault. */
  async #during(phase: string, fault: () => Promise<void>): Promise<void> {
    this.#phase = phase;
    let isOver = false;
    const delayMs = this.#random.between(0, 600);
    const disturb = sleep(delayMs)
      .then(fault)
      .finally(() => {
        isOver = true;
      });
    const write = async (): Promise<void> => {
      for (let burst = 0; burst < 40 && !isOver; burst++) {
        await this.#write();
        await sleep(this.#random.between(0, 10 * burst + 20));
      }
    };
    for (const result of await Promise.allSettled([disturb, write()])) {
      if (result.status === "rejected") throw result.reason;
    }
    await this.#write();
    await this.#verify();
  }

  async #write(): Promise<void> {
    await this.#ends.write(Array.from({ length: 1 + this.#random.below(12) }, () => this.#model.next()));
  }

  async #stop(how: (typeof gracefulStops)[number] | "SIGKILL", meanwhile?: () => unknown): Promise<void> {
    const worker = this.#worker;
    if (how === "SIGTERM" || how === "SIGKILL") {
      await worker.end(how);
      worker.start();
    } else {
      await worker.command(how);
    }
    if (how === "stop" || how === "pause") {
      const state = how === "stop" ? "STOPPED" : "PAUSED";
      await this.#until(async () => {
        const { connector, tasks = [] } = await worker.status();
        const isDone = connector?.state === state && tasks.every((task) => task.state === "PAUSED");
        return isDone ? null : `the connector is not ${state}`;
      });
      await meanwhile?.();
      await worker.command("resume");
    }
    await this.#untilRunning();
  }

  async #suffer(fault: ContractFault): Promise<void> {
    await fault.begin();
    try {
      const deadline = performance.now() + faultMaxMs;
      while (performance.now() < deadline) {
        const { tasks = [] } = await this.#worker.status();
        if (tasks.some(({ state, trace }) => state !== "RUNNING" || trace !== undefined)) break;
        await sleep(50);
      }
      // Long enough for a retry to fail too.
      await sleep(this.#random.between(0, 600));
    } finally {
      await fault.end();
    }
  }

  async #untilRunning(): Promise<void> {
    await this.#until(
      async () => {
        const { tasks = [] } = await this.#worker.status();
        const isRunning = tasks.length > 0 && tasks.every(({ state }) => state === "RUNNING");
        return isRunning ? null : "the connector's tasks are not running";
      },
      Math.max(defaultTimeoutMs, this.#options.timeoutMs ?? 0),
    );
  }

  async #verify(): Promise<void> {
    const list = (what: string, all: readonly string[]): string =>
      `${all.length} ${what}:\n  ${all.slice(0, examplesMax).join("\n  ")}`;
    await this.#until(async () => {
      const verdict = this.#model.compare(await this.#ends.arrived(), this.#ends.expectation);
      const { missing, changed, repeated } = verdict;
      if (changed.length > 0) await this.#fail(list("changed", changed));
      if (repeated.length > 0 && !this.#mayRepeat) await this.#fail(list("repeated", repeated));
      this.#repeated = repeated.length;
      return missing.length === 0 ? null : list("missing", missing);
    });
  }

  /** `problem` returns null when the wait is over. */
  async #until(
    problem: () => Promise<string | null>,
    timeoutMs = this.#options.timeoutMs ?? defaultTimeoutMs,
  ): Promise<void> {
    const deadline = performance.now() + timeoutMs;
    for (let found = await problem(); found !== null; found = await problem()) {
      if (this.#worker.hasExited) await this.#fail("the worker exited");
      if (performance.now() > deadline) await this.#fail(found);
      await sleep(100);
    }
  }

  async #fail(problem: string): Promise<never> {
    const status = JSON.stringify(await this.#worker.status());
    const summary = `After ${this.#phase} (seed ${this.#seed}): ${problem}`;
    throw new ContractError(`${summary}\nStatus: ${status}\nLog:\n${this.#worker.output}`);
  }
}
