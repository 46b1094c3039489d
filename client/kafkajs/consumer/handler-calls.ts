// Passes one batch to `eachMessage` or `eachBatch`, and resolves and commits its offsets by kafkajs' rules.
import type { ConsumerRunConfig, EachBatchPayload, Logger } from "kafkajs";
import type { Clock } from "../../../base/ports/clock.ts";
import { sleep } from "../../../base/with-timeout.ts";
import { ErrorCode } from "../../../proto/errors.ts";
import { protocolError } from "../error-translation.ts";
import { KafkaJSError } from "../errors.ts";
import { offsetNumber, readCommit } from "./arguments.ts";
import type { Batch } from "./batch.ts";
import { type Commits, flattenOffsets } from "./commits.ts";
import type { ConsumerInstrumentation } from "./events.ts";
import type { OwnedPartition } from "./owned-partition.ts";
import type { PauseTarget } from "./pauses.ts";

/** Handlers that never wait for I/O let heartbeats and fetches run after this time. */
const turnMs = 20;
/** How often a handler that waits for the coordinator checks again, and after how many checks it warns. */
const recheckMs = 20;
const checksUntilWarning = 100;

interface HandlerCallsDeps {
  readonly config: ConsumerRunConfig;
  readonly commits: Commits;
  readonly events: ConsumerInstrumentation;
  readonly logger: Logger;
  readonly clock: Clock;
  readonly run: {
    readonly isRunning: boolean;
    pause(targets: readonly PauseTarget[]): void;
    resume(targets: readonly PauseTarget[]): void;
  };
  /** The partitions of the current generation, by key. */
  readonly owned: ReadonlyMap<string, OwnedPartition>;
  /** False if the session may have expired, so that another member may have the partitions. */
  readonly isMember: () => boolean;
  /** The last call of a handler for the batch has returned. */
  readonly onReturned: () => void;
}

export class HandlerCalls {
  readonly autoCommit: boolean;
  readonly #deps: HandlerCallsDeps;
  /** The partitions whose handlers have not returned. */
  readonly #running = new Set<OwnedPartition>();
  /** Those that have shown no progress since all last had. */
  readonly #silent = new Set<OwnedPartition>();
  #turnEndsMs = 0;

  constructor(deps: HandlerCallsDeps) {
    const { autoCommit = true } = deps.config;
    this.#deps = deps;
    this.autoCommit = Boolean(autoCommit);
  }

  get isRunning(): boolean {
    return this.#running.size > 0;
  }

  /** Whether each handler has finished a message or called `heartbeat` since this last returned true. */
  haveAllProgressed(): boolean {
    if (this.#silent.size > 0) return false;
    for (const owned of this.#running) this.#silent.add(owned);
    return true;
  }

  /** Rejects with the handler's error, or that of a commit. */
  async handle(owned: OwnedPartition, batch: Batch): Promise<void> {
    const { events, commits, run } = this.#deps;
    if (this.#isTurnOver()) await this.#endTurn(owned);
    if (!run.isRunning || owned.state !== "owned" || owned.isPaused || owned.seekTo !== null) return;
    const isWatched = events.hasListener("START_BATCH_PROCESS") || events.hasListener("END_BATCH_PROCESS");
    const facts = isWatched ? factsOf(batch) : undefined;
    const startMs = Date.now();
    const isEmpty = batch.isEmpty();
    events.emit("START_BATCH_PROCESS", facts);
    if (isEmpty) {
      owned.resolved = Number(batch.lastOffset()) + 1;
      if (this.autoCommit && commits.isDue) await commits.commitResolved();
    } else await this.#callHandler(owned, batch);
    if (events.hasListener("END_BATCH_PROCESS"))
      events.emit("END_BATCH_PROCESS", { ...(facts ?? factsOf(batch)), duration: Date.now() - startMs });
    if (this.autoCommit && !isEmpty) await commits.commitResolved();
  }

  async #callHandler(owned: OwnedPartition, batch: Batch): Promise<void> {
    const { config, commits, logger, onReturned } = this.#deps;
    const failure: unknown[] = [];
    this.#running.add(owned);
    try {
      if (config.eachMessage) await this.#eachMessage(owned, batch);
      else if (config.eachBatch) await this.#eachBatch(owned, batch);
    } catch (error) {
      failure.push(error);
    }
    this.#running.delete(owned);
    this.#silent.delete(owned);
    onReturned();
    if (failure.length === 0) return;
    // The handler's error decides what happens next. A commit that fails here is owed.
    if (this.autoCommit)
      await commits.commitResolved().catch(({ message }: Error) => logger.warn(`Commit failed: ${message}`));
    throw failure[0];
  }

  async #eachMessage(owned: OwnedPartition, { topic, partition, messages }: Batch): Promise<void> {
    const { config, commits, run } = this.#deps;
    const eachMessage = config.eachMessage!;
    const { heartbeat, pause } = this.#controls(owned);
    for (const message of messages) {
      if (!run.isRunning || owned.seekTo !== null || owned.state !== "owned" || owned.isPaused) break;
      const { offset } = message;
      try {
        await eachMessage({ topic, partition, message, heartbeat, pause });
      } catch (error) {
        throw this.#logged(error, "eachMessage", owned, offset);
      }
      owned.resolved = Number(offset) + 1;
      this.#silent.delete(owned);
      if (this.autoCommit && commits.isDue) await commits.commitResolved();
      if (this.#isTurnOver()) await this.#endTurn(owned);
    }
  }

  async #eachBatch(owned: OwnedPartition, batch: Batch): Promise<void> {
    const { config, commits, run } = this.#deps;
    const { eachBatchAutoResolve = true } = config;
    const lastMessage = Number(batch.messages.at(-1)!.offset);
    const end = Number(batch.lastOffset()) + 1;
    const payload: EachBatchPayload = {
      batch,
      resolveOffset: (given) => {
        const offset = offsetNumber(given);
        // A handler never sees the transaction markers after its last message.
        owned.resolved = offset === lastMessage ? end : offset + 1;
        if (owned.state === "gone")
          this.#deps.owned.get(owned.key)?.inherit(owned, Number(batch.fetchedOffset));
      },
      ...this.#controls(owned),
      commitOffsetsIfNecessary: async (offsets) => {
        if (owned.state === "gone" && this.#running.has(owned))
          throw protocolError(ErrorCode.ILLEGAL_GENERATION);
        if (offsets?.topics)
          await commits.commitGiven(flattenOffsets(offsets.topics).map(readCommit), offsets.topics);
        else if (offsets || commits.isDue) await commits.commitResolved();
      },
      uncommittedOffsets: () => commits.uncommitted(),
      isRunning: () => run.isRunning,
      isStale: () => owned.seekTo !== null,
    };
    try {
      await config.eachBatch!(payload);
    } catch (error) {
      throw this.#logged(error, "eachBatch", owned, batch.firstOffset());
    }
    if (eachBatchAutoResolve) owned.resolved = end;
  }

  #controls(owned: OwnedPartition): Pick<EachBatchPayload, "heartbeat" | "pause"> {
    const { run, commits } = this.#deps;
    const targets = [{ topic: owned.topic, partitions: [owned.partition] }];
    return {
      // Heartbeats are sent in the background. What remains is to end a batch when the group rebalances.
      heartbeat: async () => {
        this.#silent.delete(owned);
        if (this.#isTurnOver()) await this.#endTurn(owned);
        if (owned.isKept || !this.#running.has(owned)) return;
        if (owned.state === "gone") throw protocolError(ErrorCode.UNKNOWN_MEMBER_ID);
        if (this.autoCommit) await commits.commitResolved();
        throw protocolError(ErrorCode.REBALANCE_IN_PROGRESS);
      },
      pause: () => {
        run.pause(targets);
        return () => run.resume(targets);
      },
    };
  }

  #logged(error: unknown, handler: string, { topic, partition }: OwnedPartition, offset: string): unknown {
    const facts = { topic, partition, offset, stack: (error as Error | undefined)?.stack, error };
    if (!(error instanceof KafkaJSError)) this.#deps.logger.error(`Error when calling ${handler}`, facts);
    return error;
  }

  #isTurnOver(): boolean {
    return this.#deps.clock.monotonicMs() >= this.#turnEndsMs;
  }

  /** Also waits while the member's session is in doubt. */
  async #endTurn(owned: OwnedPartition): Promise<void> {
    const { clock, isMember, run, logger } = this.#deps;
    await new Promise<void>((resolve) => clock.endOfTurn(resolve));
    for (let checks = 1; !isMember(); checks++) {
      if (!run.isRunning || !owned.isKept) return;
      if (checks === checksUntilWarning)
        logger.warn("Waiting for the group's coordinator to confirm a heartbeat");
      await sleep(clock, recheckMs);
    }
    this.#turnEndsMs = clock.monotonicMs() + turnMs;
  }
}

function factsOf(batch: Batch): object {
  const { topic, partition, highWatermark, messages } = batch;
  return {
    topic,
    partition,
    highWatermark,
    offsetLag: batch.offsetLag(),
    offsetLagLow: batch.offsetLagLow(),
    batchSize: messages.length,
    firstOffset: batch.firstOffset(),
    lastOffset: batch.lastOffset(),
  };
}
