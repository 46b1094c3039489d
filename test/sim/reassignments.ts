// test: moves partitions between brokers during faults: to other replicas, to more or fewer of them, and
// with moves that are cancelled. Two independent loops do this.
import type { ClientEnv } from "../../base/ports/env.ts";
import { SeededRandom } from "../../base/virtual/seeded-random.ts";
import { sleep } from "../../base/with-timeout.ts";
import { AdminClient } from "../../client/admin/admin.ts";
import type { PartitionMove } from "../../client/admin/replica-calls.ts";
import { BrokerError } from "../../proto/errors.ts";
import { takesPart } from "./subjects.ts";
import { isCausedByFaults } from "./workload.ts";

export function hasReassignments(seed: string): boolean {
  return takesPart(seed, "moves", false);
}

export interface ReassignmentsOptions {
  readonly seed: string;
  readonly brokers: number;
  readonly env: ClientEnv;
  readonly bootstrap: string;
  readonly onUnexpectedError: (what: string, error: unknown) => void;
}

export class Reassignments {
  readonly #options: ReassignmentsOptions;
  readonly #random: SeededRandom;
  #running: Promise<unknown> | null = null;
  #isOver = false;
  /** Reassignments that the cluster accepted. */
  started = 0;
  cancelled = 0;

  constructor(options: ReassignmentsOptions) {
    this.#options = options;
    this.#random = new SeededRandom(options.seed).fork("moving at work");
  }

  begin(): void {
    this.#running = Promise.all([this.#work("moves partitions"), this.#work("moves partitions too")]);
  }

  async end(): Promise<void> {
    this.#isOver = true;
    await this.#running;
  }

  async #work(clientId: string): Promise<void> {
    const { env, bootstrap, onUnexpectedError } = this.#options;
    const timeouts = { requestTimeoutMs: 2_000, apiTimeoutMs: 5_000 };
    const admin = new AdminClient(env, { bootstrap, clientId, ...timeouts });
    while (!this.#isOver) {
      await sleep(env.clock, this.#random.between(50, 1_200));
      if (this.#isOver) break;
      try {
        await this.#move(admin);
      } catch (error) {
        if (!isCausedByFaults(error)) onUnexpectedError("a reassignment", error);
      }
    }
    await admin.close();
  }

  async #move(admin: AdminClient): Promise<void> {
    const random = this.#random;
    const reassignments = random.chance(0.35) ? await admin.listPartitionReassignments() : [];
    const moves = reassignments.length > 0 ? [this.#cancel(reassignments)] : await this.#moveSome(admin);
    for (const { error } of await admin.alterPartitionReassignments(moves)) {
      if (error !== null && !isExpected(error)) throw error;
      if (error === null && reassignments.length > 0) this.cancelled++;
      else if (error === null) this.started++;
    }
  }

  #cancel(reassignments: readonly { topic: string; partition: number }[]): PartitionMove {
    const { topic, partition } = this.#random.pick(reassignments);
    return { topic, partition, replicas: null };
  }

  async #moveSome(admin: AdminClient): Promise<PartitionMove[]> {
    const random = this.#random;
    const topics = await admin.describeTopics((await admin.listTopics()).map(({ name }) => name));
    const all = topics.flatMap(({ name: topic, partitions }) =>
      partitions.map(({ partition }) => ({ topic, partition })),
    );
    const ids = Array.from({ length: this.#options.brokers }, (_, index) => index + 1);
    const chosen = random.shuffled(all).slice(0, 1 + random.below(4));
    return chosen.map((one) => ({
      ...one,
      // At least two, so that acknowledged records survive the loss of any one broker.
      replicas: random.shuffled(ids).slice(0, random.pick([2, 3, 3, 3])),
    }));
  }
}

/**
 * The other loop moved the partition, its topic was deleted, or a cancelled move would remove the only
 * complete replicas.
 */
function isExpected(error: unknown): boolean {
  const names = ["NO_REASSIGNMENT_IN_PROGRESS", "INVALID_REPLICA_ASSIGNMENT", "UNKNOWN_TOPIC_OR_PARTITION"];
  return error instanceof BrokerError && names.includes(error.errorName);
}
