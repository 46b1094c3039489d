// test: copies one topic to another exactly once with the client's `pipeline`, using a group of programs that
// crash, stall, throw errors and restart.
import type { ClientEnv } from "../../base/ports/env.ts";
import type { VirtualNode } from "../../base/virtual/node.ts";
import { SeededRandom } from "../../base/virtual/seeded-random.ts";
import { sleep } from "../../base/with-timeout.ts";
import { HandlerError } from "../../client/errors.ts";
import { runPipeline } from "../../client/run/pipeline.ts";
import type { TransactionPlan } from "./plan.ts";
import { Program, type ProgramOptions } from "./program.ts";
import { outcomeOfError } from "./transaction-writer.ts";

export interface CopyFixtureOptions extends Pick<ProgramOptions, "clock" | "onError" | "onHang"> {
  readonly seed: string;
  readonly plan: TransactionPlan;
  readonly bootstrap: string;
  readonly from: string;
  readonly to: string;
  readonly addMachine: (name: string) => VirtualNode;
}

/** A deliberate failure of the program, which aborts its transaction. */
class ProgramError extends Error {}

export class CopyFixture {
  readonly groupId: string;
  readonly from: string;
  readonly to: string;
  readonly programs: readonly Program[];
  readonly #options: CopyFixtureOptions;
  /** Everything is copied. */
  isDone = false;

  constructor(options: CopyFixtureOptions) {
    const { seed, plan, from, to, clock, addMachine, onHang, onError } = options;
    this.#options = options;
    this.from = from;
    this.to = to;
    this.groupId = `copies ${from}`;
    const random = new SeededRandom(seed).fork(this.groupId);
    this.programs = Array.from({ length: plan.copiers }, (_, index) => {
      const name = `${to}-copier-${index}`;
      const own = random.fork(name);
      return new Program({
        machine: addMachine(name),
        clock,
        random: own,
        run: (env, stop) => this.#copy(env, stop, { name, random: own }),
        onHang,
        onError,
      });
    });
  }

  async #copy(
    env: ClientEnv,
    stop: AbortSignal,
    { name, random }: { readonly name: string; readonly random: SeededRandom },
  ): Promise<void> {
    const { bootstrap, from, to, plan } = this.#options;
    const { commitIntervalMs, groupProtocol } = plan;
    // With the longer timeout, a stalled program finds that the group has removed it before its transaction
    // times out.
    const transactionTimeoutMs = random.pick([plan.timeoutMs, 8_000]);
    try {
      await runPipeline(env, {
        bootstrap,
        groupId: this.groupId,
        from: [from],
        each: async ({ key, value }, output) => {
          if (random.chance(0.05)) await sleep(env.clock, random.between(0, 100));
          output.send({ topic: to, key, value });
          if (!this.isDone && random.chance(0.003)) throw new ProgramError("it fails now and then");
        },
        // The others get a new id for each incarnation, so that no successor ends what a crash has left open.
        ...(random.chance(0.5) ? { transactionalId: name } : {}),
        transactionTimeoutMs,
        commitIntervalMs,
        signal: stop,
        consumer: {
          groupProtocol,
          sessionTimeoutMs: 2_000,
          heartbeatIntervalMs: 300,
          rebalanceTimeoutMs: 3_000,
          requestTimeoutMs: 2_000,
          apiTimeoutMs: 5_000,
          maxWaitMs: 200,
        },
        producer: { requestTimeoutMs: 2_000, deliveryTimeoutMs: 5_000, maxBlockMs: 5_000 },
      });
    } catch (error) {
      if (!(error instanceof HandlerError && error.cause instanceof ProgramError)) outcomeOfError(error);
    }
  }
}
