// shell: a partition as the journal of a state machine, during one leadership. The journal first reads the
// log, up to the log end offset at the start of the leadership. Then the machine leads, and each record that
// it appends comes back to it once the high watermark has passed the record.
//
// Invariants: the machine gets entries in the order of their offsets, each once, none above the high
// watermark. When the log cannot be read or another broker leads, the journal ends permanently. The next
// leadership reads the log again. Loading skips records that later ones replace (loaded-entries.ts).
import type { Clock } from "../../../base/ports/clock.ts";
import type { Codecs } from "../../../base/ports/codecs.ts";
import { buildBatch } from "../../../proto/batch/build.ts";
import { buildEndTransactionMarker } from "../../../proto/batch/control.ts";
import { BrokerError, ProtocolError } from "../../../proto/errors.ts";
import type { TransactionEnd } from "../../../proto/peer/peer-api.ts";
import type { AppendResult, Journal, JournalEntry, JournalEvents } from "../../machine/state-machine.ts";
import { type ProducerIdentity, unpackRecord, unpackTransaction } from "./coordinator-topic.ts";
import { type LoadTurns, loadBytesPerTurn } from "./load-turns.ts";
import { LoadedEntries } from "./loaded-entries.ts";

/** A partition that this broker leads, during one leadership. */
export interface LedLog {
  /** Topic and partition, for logs and errors. */
  readonly name: string;
  readonly leaderEpoch: number;
  readonly logStartOffset: number;
  readonly logEndOffset: number;
  readonly highWatermark: number;
  /** False once this leadership is over. */
  readonly isLeader: boolean;
  /**
   * Appends one batch and requests its flush. Throws BrokerError NOT_ENOUGH_REPLICAS, NOT_LEADER_OR_FOLLOWER,
   * KAFKA_STORAGE_ERROR, MESSAGE_TOO_LARGE; the log is then unchanged.
   */
  append(batch: Uint8Array): { readonly baseOffset: number; readonly end: number };
  /**
   * Batches below the high watermark; the first may begin before `offset`. Empty at the high watermark.
   * Throws BrokerError.
   */
  read(offset: number, maxBytes: number): Uint8Array;
  /**
   * Must be called before the transaction coordinator is asked whether the transaction includes this
   * partition. Returns null if the producer already has a transaction open here in the same epoch.
   */
  guardTransaction(producer: ProducerIdentity): ProducerIdentity | null;
  /**
   * Must be called with the guard before a transactional record is appended. Throws TRANSACTION_ABORTABLE if
   * the transaction ended while its coordinator was being asked.
   */
  useGuard(producer: ProducerIdentity, guard: ProducerIdentity | null): void;
  /**
   * Must be called before a marker is appended. False if it was written before. Throws
   * TRANSACTION_COORDINATOR_FENCED, INVALID_PRODUCER_EPOCH.
   */
  needsMarker(end: TransactionEnd): boolean;
  /** Calls `listener` after turns in which the high watermark or the leader changed, until stopped. */
  watch(listener: () => void): () => void;
}

/** Statistics about loading a partition. */
export interface LoadStats {
  readonly records: number;
  readonly bytes: number;
  readonly tookMs: number;
}

interface PartitionJournalOptions {
  readonly log: LedLog;
  readonly clock: Clock;
  readonly codecs: Codecs;
  readonly loadTurns: LoadTurns;
  /** Called once the machine has all records of the log and leads. */
  onLoaded(stats: LoadStats): void;
  /** Called if the journal stops on its own. */
  onEnded(reason: string): void;
}

interface PendingAppend {
  readonly entries: readonly JournalEntry[];
  readonly end: number;
  readonly committed: PromiseWithResolvers<void>;
}

export class PartitionJournal implements Journal {
  readonly #options: PartitionJournalOptions;
  readonly #log: LedLog;
  readonly #startedMs: number;
  /** The log end offset at the start of the leadership. The machine leads once it has all records below. */
  readonly #loadEnd: number;
  #machine: JournalEvents | null = null;
  #state: "loading" | "leading" | "ended" = "loading";
  /** The next offset to read while loading. */
  #position: number;
  #records = 0;
  #bytes = 0;
  #pending: PendingAppend[] = [];
  #stopWatching: () => void = () => {};
  #isAdvanceScheduled = false;

  constructor(options: PartitionJournalOptions) {
    this.#options = options;
    this.#log = options.log;
    this.#startedMs = options.clock.monotonicMs();
    this.#loadEnd = options.log.logEndOffset;
    this.#position = options.log.logStartOffset;
  }

  /** Starts to load. `machine` gets its first event after this call. */
  start(machine: JournalEvents): void {
    const { loadTurns } = this.#options;
    this.#machine = machine;
    this.#stopWatching = this.#log.watch(() => {
      if (this.#state === "loading") loadTurns.add(this.#loadStep);
      else this.#advance();
    });
    loadTurns.add(this.#loadStep);
  }

  /** Ends the journal without calling `onEnded`. */
  stop(): void {
    this.#end("this broker has stopped coordinating the partition");
  }

  append(records: readonly Uint8Array[], options: { epoch: number; timestamp: number }): AppendResult {
    const { epoch, timestamp } = options;
    if (this.#state !== "leading" || epoch !== this.#log.leaderEpoch || !this.#log.isLeader)
      throw new BrokerError("NOT_LEADER_OR_FOLLOWER", `${this.#log.name} is led by another broker`);
    const { baseOffset, end } = this.#log.append(buildJournalBatch(records, timestamp, this.#options.codecs));
    const entries = records.map((value, index) => ({
      envelope: { offset: baseOffset + index, epoch, timestamp },
      value,
    }));
    const pending = { entries, end, committed: Promise.withResolvers<void>() };
    this.#pending.push(pending);
    // With a single replica the batch may already be committed, and then no high watermark change will
    // follow.
    if (this.#log.highWatermark >= end) this.#scheduleAdvance();
    return { baseOffset, committed: pending.committed.promise };
  }

  #scheduleAdvance(): void {
    if (this.#isAdvanceScheduled) return;
    this.#isAdvanceScheduled = true;
    this.#options.clock.endOfTurn(() => {
      this.#isAdvanceScheduled = false;
      this.#advance();
    });
  }

  readonly #loadStep = (): number => {
    const before = this.#bytes;
    this.#advance();
    return this.#bytes - before;
  };

  #advance(): void {
    if (this.#state === "ended") return;
    if (!this.#log.isLeader) {
      this.#fail("another broker leads the partition");
      return;
    }
    try {
      if (this.#state === "loading") this.#load();
      else this.#deliverCommitted();
    } catch (error) {
      if (!(error instanceof BrokerError || error instanceof ProtocolError)) throw error;
      this.#fail(`its log cannot be read: ${error.message}`);
    }
  }

  #load(): void {
    const { codecs, loadTurns } = this.#options;
    const bytes = this.#log.read(this.#position, loadBytesPerTurn);
    if (bytes.length > 0) {
      const { entries, nextOffset, recordCount } = new LoadedEntries(bytes, this.#position, codecs);
      this.#machine?.onCommitted(entries);
      this.#position = nextOffset;
      this.#records += recordCount;
      this.#bytes += bytes.length;
    }
    // The machine may have stopped the journal.
    if (this.#state !== "loading") return;
    // A compacted log may end with offsets that have no records.
    const isAtGap = bytes.length === 0 && this.#log.highWatermark >= this.#loadEnd;
    if (this.#position >= this.#loadEnd || isAtGap) this.#lead();
    // At the high watermark, wait for the log to report that it has moved.
    else if (bytes.length > 0) loadTurns.add(this.#loadStep);
  }

  #lead(): void {
    const { clock, onLoaded } = this.#options;
    this.#state = "leading";
    this.#machine?.onLeading(this.#log.leaderEpoch);
    onLoaded({
      records: this.#records,
      bytes: this.#bytes,
      tookMs: clock.monotonicMs() - this.#startedMs,
    });
  }

  #deliverCommitted(): void {
    const { highWatermark } = this.#log;
    let count = 0;
    while (count < this.#pending.length && this.#pending[count]!.end <= highWatermark) count++;
    if (count === 0) return;
    const done = this.#pending.splice(0, count);
    this.#machine?.onCommitted(done.flatMap(({ entries }) => entries));
    for (const { committed } of done) committed.resolve();
  }

  #fail(reason: string): void {
    if (this.#state === "ended") return;
    this.#end(reason);
    this.#options.onEnded(reason);
  }

  #end(reason: string): void {
    if (this.#state === "ended") return;
    const wasLeading = this.#state === "leading";
    this.#state = "ended";
    this.#stopWatching();
    const pending = this.#pending;
    this.#pending = [];
    if (wasLeading) this.#machine?.onNotLeading();
    for (const { committed } of pending) {
      committed.promise.catch(() => {});
      committed.reject(new BrokerError("NOT_LEADER_OR_FOLLOWER", `${this.#log.name}: ${reason}`));
    }
  }
}

/** One batch. Its records belong to the same transaction, or to none; a marker has a batch of its own. */
function buildJournalBatch(records: readonly Uint8Array[], timestamp: number, codecs: Codecs): Uint8Array {
  const [first] = records;
  const part = first === undefined ? undefined : unpackTransaction(first)?.part;
  if (part === undefined)
    return buildBatch({ records: records.map((bytes) => ({ ...unpackRecord(bytes), timestamp })), codecs });
  const { producerId, producerEpoch, marker } = part;
  if (marker !== null)
    return buildEndTransactionMarker({ codecs, timestamp, producerId, producerEpoch, ...marker });
  return buildBatch({
    records: records.map((bytes) => ({ ...unpackRecord(unpackTransaction(bytes)!.record), timestamp })),
    codecs,
    producerId,
    producerEpoch,
    isTransactional: true,
  });
}
