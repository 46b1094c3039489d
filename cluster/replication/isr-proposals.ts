// shell: sends proposed ISRs to the controller (AlterPartition). All proposals that wait go in one
// request, and a broker has one request in flight. While the outcome is unknown, they are sent again with
// backoff. The leader state interprets the outcome.
import { limits } from "../../base/limits.ts";
import type { Clock } from "../../base/ports/clock.ts";
import type { Log } from "../../base/ports/log.ts";
import type { Random } from "../../base/ports/random.ts";
import type { Uuid } from "../../base/uuid.ts";
import { withTimeout } from "../../base/with-timeout.ts";
import { ErrorCode, errorName } from "../../proto/errors.ts";
import type { AlterPartitionRequest, AlterPartitionResponse } from "../../proto/peer/peer-api.ts";
import type { IsrProposal, ProposalOutcome } from "./leader-state.ts";
import { PartitionMap } from "./partition-map.ts";

interface PartitionProposal {
  readonly topicId: Uuid;
  readonly partition: number;
  readonly proposal: IsrProposal;
  /** Returns false if the proposal is obsolete, so that it need not be sent again. */
  onOutcome(outcome: ProposalOutcome): boolean;
}

interface IsrProposalsOptions {
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  readonly identity: () => { nodeId: number; brokerEpoch: number };
  readonly alterPartition: (request: AlterPartitionRequest) => Promise<AlterPartitionResponse>;
}

const pauseMinMs = 20;
const pauseMaxMs = 1000;
const timeoutMs = 5000;

export class IsrProposals {
  readonly #options: IsrProposalsOptions;
  readonly #waiting = new PartitionMap<PartitionProposal>();
  #isBusy = false;
  #isStopped = false;
  #pauseMs = pauseMinMs;

  constructor(options: IsrProposalsOptions) {
    this.#options = options;
  }

  /** Replaces a waiting proposal for the same partition. */
  send(proposal: PartitionProposal): void {
    this.#waiting.set(proposal.topicId, proposal.partition, proposal);
    this.#schedule();
  }

  stop(): void {
    this.#isStopped = true;
    this.#waiting.clear();
  }

  #schedule(): void {
    if (this.#isBusy || this.#isStopped || this.#waiting.size === 0) return;
    this.#isBusy = true;
    this.#options.clock.endOfTurn(() => void this.#sendBatch());
  }

  async #sendBatch(): Promise<void> {
    const batch: PartitionProposal[] = [];
    for (const proposal of this.#waiting.values()) {
      batch.push(proposal);
      if (batch.length === limits.alterPartitionItemsMax) break;
    }
    for (const { topicId, partition } of batch) this.#waiting.delete(topicId, partition);
    const outcomes = await this.#outcomesOf(batch);
    if (this.#isStopped) return;
    let mustRetry = false;
    for (const [index, proposal] of batch.entries()) {
      const outcome = outcomes[index]!;
      const isObsolete = !proposal.onOutcome(outcome);
      if (outcome !== "unknown" || isObsolete) continue;
      mustRetry = true;
      const { topicId, partition } = proposal;
      if (this.#waiting.get(topicId, partition) === undefined)
        this.#waiting.set(topicId, partition, proposal);
    }
    this.#pauseMs = mustRetry ? Math.min(this.#pauseMs * 2, pauseMaxMs) : pauseMinMs;
    const next = (): void => {
      this.#isBusy = false;
      this.#schedule();
    };
    const { clock, random } = this.#options;
    if (mustRetry) clock.after(this.#pauseMs * (0.5 + random.float()), next);
    else next();
  }

  async #outcomesOf(batch: readonly PartitionProposal[]): Promise<ProposalOutcome[]> {
    const { clock, alterPartition, identity, log } = this.#options;
    const items = batch.map(({ topicId, partition, proposal }) => ({
      topicId,
      partition,
      leaderEpoch: proposal.leaderEpoch,
      partitionEpoch: proposal.partitionEpoch,
      isr: [...proposal.isr],
    }));
    try {
      // A call that never settles must not block the ISRs of this broker.
      const call = alterPartition({ ...identity(), items });
      const response = await withTimeout(clock, timeoutMs, call, (): never => {
        throw new Error(`no answer within ${timeoutMs} ms`);
      });
      if (response.errorCode !== ErrorCode.NONE) {
        // After STALE_BROKER_EPOCH this broker registers again, which ends all leader epochs of these
        // proposals.
        log.debug({ error: errorName(response.errorCode) }, "the controller refused to change ISRs");
        return batch.map(() => "unknown");
      }
      const codes = new PartitionMap<number>();
      for (const item of response.items) codes.set(item.topicId, item.partition, item.errorCode);
      return batch.map(({ topicId, partition }) => {
        const code = codes.get(topicId, partition);
        return code === undefined ? "unknown" : outcomeOf(code);
      });
    } catch (error) {
      log.debug({ error: String(error) }, "a request to change ISRs failed");
      return batch.map(() => "unknown");
    }
  }
}

function outcomeOf(errorCode: number): ProposalOutcome {
  switch (errorCode) {
    case ErrorCode.NONE:
      return "accepted";
    case ErrorCode.INVALID_UPDATE_VERSION:
    case ErrorCode.FENCED_LEADER_EPOCH:
      return "stale";
    case ErrorCode.NOT_CONTROLLER:
    case ErrorCode.REQUEST_TIMED_OUT:
    case ErrorCode.NETWORK_EXCEPTION:
    case ErrorCode.UNKNOWN_SERVER_ERROR:
      return "unknown";
    default:
      return "refused";
  }
}
