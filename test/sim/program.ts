// test: a program that uses a client on its own machine. It crashes, stalls, shuts down and restarts until
// the test stops it.
import type { Clock } from "../../base/ports/clock.ts";
import type { ClientEnv } from "../../base/ports/env.ts";
import { RevokedError } from "../../base/virtual/life.ts";
import type { VirtualNode } from "../../base/virtual/node.ts";
import type { SeededRandom } from "../../base/virtual/seeded-random.ts";
import { sleep } from "../../base/with-timeout.ts";

/** A program that takes longer than this to shut down counts as hanging. */
const endWithinMs = 60_000;
const pollMs = 50;

export interface ProgramOptions {
  readonly machine: VirtualNode;
  /** The clock of a machine that never crashes. */
  readonly clock: Clock;
  readonly random: SeededRandom;
  /** Runs one incarnation of the program, which must end soon after `stop` is aborted. */
  readonly run: (env: ClientEnv, stop: AbortSignal) => Promise<void>;
  /** The program ended with an error. */
  readonly onError: (error: unknown) => void;
  /** It did not end in time. */
  readonly onHang: () => void;
}

export class Program {
  readonly #options: ProgramOptions;
  #life: Life | null = null;
  crashes = 0;

  constructor(options: ProgramOptions) {
    this.#options = options;
  }

  /** Runs one incarnation after another until `isOver`, without disturbing them while `isCalm`. */
  async keepRunning(until: {
    readonly isCalm: () => boolean;
    readonly isOver: () => boolean;
  }): Promise<void> {
    const { machine, clock, random } = this.#options;
    await sleep(clock, random.between(0, 500));
    while (!until.isOver()) {
      if (!machine.isUp) machine.start();
      const life = this.#begin();
      await this.#live(life, until);
      if (!life.hasEnded && !until.isOver() && (life.mustCrash || random.chance(0.6))) {
        this.crashes++;
        machine.crash({ kind: "process" });
      } else await this.#end(life);
      await sleep(clock, random.between(10, random.pick([200, 2_000])));
    }
  }

  /** Crashes the current incarnation after this time, and leaves it alone until then. */
  crashAfter(delayMs: number): void {
    const life = this.#life;
    if (life === null) return;
    life.isDoomed = true;
    this.#options.clock.after(delayMs, () => void (life.mustCrash = true));
  }

  /** Resolves when it is time to end this incarnation, or when it has ended on its own. */
  async #live(life: Life, { isCalm, isOver }: Parameters<Program["keepRunning"]>[0]): Promise<void> {
    const { machine, random } = this.#options;
    const isDue = (): boolean => life.hasEnded || life.mustCrash || isOver();
    for (;;) {
      await this.#until(isDue, random.between(200, random.pick([1_000, 5_000])));
      if (isDue()) return;
      if (life.isDoomed || isCalm()) continue;
      if (random.chance(0.6)) return;
      machine.pause(random.between(50, random.pick([500, 3_000, 6_000])));
    }
  }

  #begin(): Life {
    const { machine, run, onError } = this.#options;
    const life: Life = { hasEnded: false, isDoomed: false, mustCrash: false, stop: new AbortController() };
    this.#life = life;
    run(machine.env, life.stop.signal).then(
      () => void (life.hasEnded = true),
      (error: unknown) => {
        life.hasEnded = true;
        if (!(error instanceof RevokedError)) onError(error);
      },
    );
    return life;
  }

  async #end(life: Life): Promise<void> {
    life.stop.abort();
    await this.#until(() => life.hasEnded, endWithinMs);
    if (!life.hasEnded) this.#options.onHang();
  }

  async #until(isSo: () => boolean, forMs: number): Promise<void> {
    const { clock } = this.#options;
    const untilMs = clock.monotonicMs() + forMs;
    while (!isSo() && clock.monotonicMs() < untilMs) await sleep(clock, pollMs);
  }
}

interface Life {
  hasEnded: boolean;
  /** `crashAfter` was called, and `mustCrash` will follow. */
  isDoomed: boolean;
  mustCrash: boolean;
  readonly stop: AbortController;
}
