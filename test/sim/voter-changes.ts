// test: changes the voters of the metadata quorum during faults: adds an observer that can vote, removes
// one of four or more voters, and replaces a voter that came back with an empty disk. At least three voters
// stay.
import type { ClientEnv } from "../../base/ports/env.ts";
import { SeededRandom } from "../../base/virtual/seeded-random.ts";
import { sleep } from "../../base/with-timeout.ts";
import { AdminClient } from "../../client/admin/admin.ts";
import { ClientError } from "../../client/errors.ts";
import { BrokerError } from "../../proto/errors.ts";
import { isCausedByFaults } from "./workload.ts";

const votersMin = 3;
/** A removal without a response may still be carried out during this time, ms. */
const unresolvedMs = 20_000;

export interface VoterChangesOptions {
  readonly seed: string;
  readonly env: ClientEnv;
  readonly bootstrap: string;
  readonly onUnexpectedError: (what: string, error: unknown) => void;
}

export class VoterChanges {
  readonly #options: VoterChangesOptions;
  readonly #random: SeededRandom;
  #running: Promise<unknown> | null = null;
  #isOver = false;
  added = 0;
  removed = 0;
  /** Removals that are in progress or unresolved, with the time at which they end. Both loops count them. */
  readonly #removals = new Set<{ untilMs: number }>();

  constructor(options: VoterChangesOptions) {
    this.#options = options;
    this.#random = new SeededRandom(options.seed).fork("voter shifts at work");
  }

  begin(): void {
    // Two independent loops, to check that the cluster makes only one change at a time.
    this.#running = Promise.all([this.#work("changes voters"), this.#work("changes voters too")]);
  }

  async end(): Promise<void> {
    this.#isOver = true;
    await this.#running;
  }

  async #work(clientId: string): Promise<void> {
    const { env, bootstrap, onUnexpectedError } = this.#options;
    const timeouts = { requestTimeoutMs: 3_000, apiTimeoutMs: 5_000 };
    const admin = new AdminClient(env, { bootstrap, clientId, ...timeouts });
    while (!this.#isOver) {
      await sleep(env.clock, this.#random.between(50, 1_500));
      if (this.#isOver) break;
      try {
        await this.#change(admin);
      } catch (error) {
        if (!isCausedByFaults(error) && !isExpected(error)) onUnexpectedError("a change of voters", error);
      }
    }
    await admin.close();
  }

  async #change(admin: AdminClient): Promise<void> {
    const { voters, observers } = await admin.describeQuorum();
    // Voters whose node has an empty disk: it is an observer under the same id.
    const [replaced] = voters.filter(({ id }) => observers.some((one) => one.id === id));
    const newcomers = observers.filter(({ id }) => !voters.some((one) => one.id === id));
    const removable = voters.length - this.#removalsUnderWay() > votersMin ? voters : [];
    const mayReplace = voters.length - this.#removalsUnderWay() > votersMin - 1;
    if (replaced !== undefined && mayReplace && this.#random.chance(0.7)) {
      await this.#remove(admin, replaced);
    } else if (newcomers.length > 0 && (removable.length === 0 || this.#random.chance(0.5))) {
      await admin.addVoter({ ...this.#random.pick(newcomers), timeoutMs: 2_000 });
      this.added++;
    } else if (removable.length > 0) {
      await this.#remove(admin, this.#random.pick(removable));
    }
  }

  async #remove(admin: AdminClient, voter: Parameters<AdminClient["removeVoter"]>[0]): Promise<void> {
    const { clock } = this.#options.env;
    const removal = { untilMs: Number.POSITIVE_INFINITY };
    this.#removals.add(removal);
    try {
      await admin.removeVoter(voter);
      this.removed++;
      this.#removals.delete(removal);
    } catch (error) {
      removal.untilMs = clock.monotonicMs() + unresolvedMs;
      throw error;
    }
  }

  #removalsUnderWay(): number {
    const nowMs = this.#options.env.clock.monotonicMs();
    for (const removal of this.#removals) if (removal.untilMs <= nowMs) this.#removals.delete(removal);
    return this.#removals.size;
  }
}

/** The other loop was faster, the cluster refuses the change for now, or a fault lost the response. */
function isExpected(error: unknown): boolean {
  // The client does not retry a change whose response was lost: it may have been made.
  if (error instanceof ClientError && error.mayHaveBeenWritten) return true;
  const names = ["DUPLICATE_VOTER", "VOTER_NOT_FOUND", "INVALID_VOTER_KEY", "INVALID_REQUEST"];
  return error instanceof BrokerError && names.includes(error.errorName);
}
