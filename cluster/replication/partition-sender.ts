// shell: sends one partition to one follower, starting at the position that opened the round. Sending runs
// ahead of the positions that the follower reports, within the credit of the stream. Only a new round can
// rewind.
import { assert } from "../../base/assert.ts";
import type { Uuid } from "../../base/uuid.ts";
import { BrokerError, ErrorCode } from "../../proto/errors.ts";
import type { PullPart, PullPosition } from "../../proto/peer/peer-api.ts";
import type { LeaderRole, RecordSender } from "./leader-role.ts";
import { endOfBatches } from "./partition-reads.ts";

const noRecords: Uint8Array = new Uint8Array(0);

/** The response to a position, without records: with an error, or with where the logs diverge. */
export function partWithoutRecords(
  { topicId, partition, leaderEpoch, round, readOffset }: PullPosition,
  fields: Pick<PullPart, "errorCode" | "highWatermark" | "logStartOffset"> &
    Partial<Pick<PullPart, "divergingEpoch" | "divergingEnd" | "purgedEnd">>,
): PullPart {
  return {
    topicId,
    partition,
    leaderEpoch,
    round,
    errorCode: fields.errorCode,
    highWatermark: fields.highWatermark,
    logStartOffset: fields.logStartOffset,
    divergingEpoch: fields.divergingEpoch ?? -1,
    divergingEnd: fields.divergingEnd ?? -1,
    readOffset,
    records: noRecords,
    purgedEnd: fields.purgedEnd ?? 0,
    expiredEnd: 0,
  };
}

/**
 * A buffer for the records of one message, shared by the streams of all followers. A new buffer for each read
 * would cost more than the read.
 */
export class MessageBuffer {
  readonly #bytes: Uint8Array;
  #used = 0;

  constructor(bytes: number) {
    this.#bytes = Buffer.allocUnsafeSlow(bytes);
  }

  get free(): Uint8Array {
    return this.#bytes.subarray(this.#used);
  }

  /** Keeps these bytes until `clear`, if they are at the front of `free`. */
  take(bytes: Uint8Array): void {
    const isHere = bytes.buffer === this.#bytes.buffer;
    if (isHere) this.#used = bytes.byteOffset - this.#bytes.byteOffset + bytes.length;
  }

  clear(): void {
    this.#used = 0;
  }
}

export class PartitionSender implements RecordSender {
  readonly topicId: Uuid;
  readonly partition: number;
  readonly round: number;
  /** Log directory of the follower's log in this round. */
  readonly directoryId: string;
  readonly role: LeaderRole;
  readonly wake: (appendedBytes: number) => void;
  readonly #onEnded: () => void;
  #nextOffset: number;
  #sentHighWatermark = -1;
  #sentLogStart = -1;
  #sentExpiredEnd = 0;
  /** The next records are on a slow disk: "loading", then "loaded" until they are read. */
  #coldRead: "loading" | "loaded" | null = null;
  #isDetached = false;
  /** The follower starts empty above records that are only in tiered storage. */
  #lacksProducers: boolean;

  constructor(options: {
    role: LeaderRole;
    position: PullPosition;
    wake: (sender: PartitionSender, appendedBytes: number) => void;
    ended: (sender: PartitionSender) => void;
  }) {
    const { role, position } = options;
    this.topicId = position.topicId;
    this.partition = position.partition;
    this.round = position.round;
    this.directoryId = position.directoryId;
    this.role = role;
    this.#nextOffset = position.readOffset;
    this.#lacksProducers = position.lastEpoch < 0 && role.hasRemoteRecordsBelow(position.readOffset);
    this.wake = (appendedBytes) => options.wake(this, appendedBytes);
    this.#onEnded = () => options.ended(this);
    role.attach(this);
  }

  get nextOffset(): number {
    return this.#nextOffset;
  }

  get hasRecords(): boolean {
    return this.role.isActive && this.#nextOffset < this.role.log.end;
  }

  /**
   * Consumers of a follower wait for its high watermark, and DeleteRecords for its log start. In a partition
   * at risk, the high watermark also decides what the follower serves or sets aside after an election.
   */
  get areOffsetsAwaited(): boolean {
    const { servesFromFollowers, state, log } = this.role;
    return servesFromFollowers || state.isAtRisk || log.startOffset !== this.#sentLogStart;
  }

  /** True if the follower lacks records that may be sent slowly, since no producer is waiting for them. */
  isCatchingUp(nodeId: number, nowMs: number): boolean {
    return this.hasRecords && this.role.state.mayThrottle(nodeId, nowMs);
  }

  /** True if the next read would block the thread. Calls `wake` once it no longer would. */
  isLoading(maxBytes: number): boolean {
    if (this.#coldRead === "loading") return true;
    if (this.#coldRead === "loaded" || !this.hasRecords) return false;
    let loaded: Promise<void> | null = null;
    try {
      loaded = this.role.log.preload({ from: this.#nextOffset, maxBytes });
    } catch (error) {
      // `next` gets the same error and sends it to the follower.
      if (!(error instanceof BrokerError)) throw error;
    }
    if (loaded === null) return false;
    this.#coldRead = "loading";
    void loaded.then(() => {
      this.#coldRead = "loaded";
      if (!this.#isDetached) this.wake(0);
    });
    return true;
  }

  detach(): void {
    this.#isDetached = true;
    this.role.detach(this);
  }

  leadershipEnded(): void {
    this.#onEnded();
  }

  /**
   * Returns the next part, or null if there is nothing new. If `maxBytes` is 0, the part has only offsets.
   */
  next(maxBytes: number, minOneBatch: boolean, buffer: MessageBuffer): PullPart | null {
    if (!this.role.isActive) return null;
    try {
      return this.#next(maxBytes, minOneBatch, buffer);
    } catch (error) {
      this.role.handleStorageError(error);
      if (!(error instanceof BrokerError)) throw error;
      return this.#part(error.code, noRecords, this.role.log.end);
    }
  }

  #next(maxBytes: number, minOneBatch: boolean, buffer: MessageBuffer): PullPart | null {
    const { log, state } = this.role;
    const from = this.#nextOffset;
    if (this.#lacksProducers && from < log.end) {
      this.#lacksProducers = false;
      return this.#part(ErrorCode.OFFSET_MOVED_TO_TIERED_STORAGE, log.tieredProducers.below(from), -1);
    }
    this.#coldRead = null;
    const canRead = from < log.end && (maxBytes > 0 || minOneBatch);
    const range = { from, upTo: log.end, maxBytes, minOneBatch, into: buffer.free };
    const records = canRead ? log.read(range) : noRecords;
    buffer.take(records);
    const isStuck = canRead && minOneBatch && records.length === 0;
    assert(!isStuck, `no batch was read from ${from}, though the log ends at ${log.end}`);
    const { highWatermark } = state;
    const expiredEnd = log.producerExpiry.end;
    const isChanged =
      expiredEnd !== this.#sentExpiredEnd ||
      highWatermark !== this.#sentHighWatermark ||
      log.startOffset !== this.#sentLogStart;
    if (records.length === 0 && !isChanged) return null;
    this.#sentHighWatermark = highWatermark;
    this.#sentLogStart = log.startOffset;
    this.#sentExpiredEnd = expiredEnd;
    const part = this.#part(ErrorCode.NONE, records, -1);
    this.#nextOffset = endOfBatches(records, from);
    return part;
  }

  #part(errorCode: number, records: Uint8Array, divergingEnd: number): PullPart {
    const purgedEnd = records.length > 0 ? this.role.log.purges.end : 0;
    return {
      topicId: this.topicId,
      partition: this.partition,
      leaderEpoch: this.role.leaderEpoch,
      round: this.round,
      errorCode,
      highWatermark: this.role.state.highWatermark,
      logStartOffset: this.role.log.startOffset,
      divergingEpoch: -1,
      divergingEnd,
      readOffset: this.#nextOffset,
      records,
      purgedEnd: purgedEnd > this.#nextOffset ? purgedEnd : 0,
      expiredEnd: this.#sentExpiredEnd,
    };
  }
}
