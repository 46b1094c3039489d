// shell: what the leader of a mirrored partition writes: the source's batches at their own offsets, empty
// batches that bridge long gaps, and aborts for transactions whose end will never be copied.
import { emptyBatch } from "../../proto/batch/build.ts";
import { buildEndTransactionMarker } from "../../proto/batch/control.ts";
import { fingerprintOf } from "../../proto/batch/fingerprint.ts";
import { batch } from "../../proto/batch/header.ts";
import { BrokerError, ProtocolError } from "../../proto/errors.ts";
import { isCopy } from "../../proto/mirror.ts";
import { isSurelyCopied, looksCopied } from "../../proto/producer-ids.ts";
import { markerOf } from "../log/open-transactions.ts";
import type { ProducerStatus } from "../log/replica-log.ts";
import { offsetsPerSegmentMax } from "../log/retention.ts";
import { findHeaderProblem } from "../log/segments/batch-check.ts";
import type { LeaderRole } from "./leader-role.ts";
import type { RoleHost } from "./replica-context.ts";

export interface MirrorWrite {
  /** Where the sender believes that the log ends. This keeps retries and a second mirror from repeating. */
  readonly expectedEnd: number;
  /** Without records, a start beyond the log end makes the log skip to there. */
  readonly logStartOffset: number;
  /** The ids of producers whose transactions outlast such a skip. */
  readonly continuing: readonly number[];
  /** Changed in place. */
  readonly records: Uint8Array | null;
}

/** Each bridge takes a segment, so a request builds only a few, and the mirror continues from there. */
const bridgesMax = 8;

export class MirrorAppends {
  readonly #leader: LeaderRole;
  readonly #host: RoleHost;

  constructor(leader: LeaderRole, host: RoleHost) {
    this.#leader = leader;
    this.#host = host;
  }

  /** May append only a part: the log end shows how much. Throws BrokerError. */
  append({ expectedEnd, logStartOffset, continuing, records }: MirrorWrite): void {
    const { log } = this.#leader;
    if (this.#host.config.mirror?.state !== "MIRRORING")
      throw new BrokerError("INVALID_UPDATE_VERSION", "the topic is not being mirrored");
    if (expectedEnd !== log.end)
      throw new BrokerError("OFFSET_OUT_OF_RANGE", `the log ends at ${log.end}, not at ${expectedEnd}`);
    // This comes first, because only deleting what the source has deleted makes room on a full disk.
    void this.followStart(logStartOffset);
    this.#leader.requireMinIsr();
    if (records !== null && records.length > 0) this.#appendBatches(records);
    else if (logStartOffset > log.end) this.#skipTo(logStartOffset, new Set(continuing));
  }

  /** For a tiered topic, the result resolves once the start is committed, or is left to the next call. */
  followStart(logStartOffset: number): Promise<unknown> | null {
    const leader = this.#leader;
    if (!isCopy(this.#host.config.mirror) || logStartOffset <= leader.logStartOffset) return null;
    const start = Math.min(logStartOffset, leader.highWatermark);
    const committed = leader.commitStart(start);
    if (committed === null) leader.deleteRecordsBefore(start);
    return committed?.catch(() => {}) ?? null;
  }

  /** The fingerprint of the last batch; null if the log is empty. */
  lastBatch(): Uint8Array | null {
    const { log } = this.#leader;
    if (log.startOffset === log.end) return null;
    const bytes = log.read({ from: log.end - 1, upTo: log.end, maxBytes: 1, minOneBatch: true });
    return bytes.length === 0 ? null : fingerprintOf(bytes, 0, this.#host.context.codecs);
  }

  /**
   * Aborts the open transactions of the source's producers. One that may be local is spared: if it is not,
   * `ottla cluster status` reports it as hanging.
   */
  abortCopied(): void {
    const { generation = 0 } = this.#host.config;
    const isCopied = ({ producerId, transactionStart }: ProducerStatus): boolean =>
      transactionStart < this.#leader.copiedEnd || isSurelyCopied(producerId, generation);
    this.#abort(this.#open().filter(isCopied));
  }

  #abort(open: readonly ProducerStatus[]): void {
    const { log, leaderEpoch } = this.#leader;
    const { codecs, clock } = this.#host.context;
    for (const { producerId, producerEpoch, coordinatorEpoch } of open) {
      const place = { codecs, baseOffset: log.end, leaderEpoch, timestamp: clock.wallMs() };
      const end = { producerId, producerEpoch, coordinatorEpoch, isCommit: false };
      this.#leader.appendAtOffsets(buildEndTransactionMarker({ ...place, ...end }));
    }
  }

  #open(): ProducerStatus[] {
    const { log } = this.#leader;
    if (log.lastStableOffset(log.end) === log.end && log.startOffset < log.end) return [];
    return log.producers().filter((one) => one.transactionStart >= 0 && looksCopied(one.producerId));
  }

  #appendBatches(records: Uint8Array): void {
    const { log, leaderEpoch } = this.#leader;
    checkBatches(records, log.end);
    const reach = (): number => log.end + offsetsPerSegmentMax;
    if (batch.nextOffset(records, 0) > reach() && !this.#bridgeTo(batch.baseOffset(records, 0))) return;
    let at = 0;
    do {
      batch.setLeaderEpoch(records, at, leaderEpoch);
      at += batch.byteLength(records, at);
    } while (at < records.length && batch.nextOffset(records, at) <= reach());
    this.#leader.appendAtOffsets(records.subarray(0, at));
  }

  /** The skipped offsets may have held markers. The records of those transactions are deleted anyway. */
  #skipTo(offset: number, continuing: ReadonlySet<number>): void {
    const ended = this.#open().filter(({ producerId }) => !continuing.has(producerId));
    if (ended.length > offset - this.#leader.log.end)
      throw new BrokerError(
        "INVALID_TXN_STATE",
        "the source has deleted the ends of open transactions; if this lasts, `ottla mirror recover` " +
          "empties the copy and starts again",
      );
    this.#abort(ended);
    this.#bridgeTo(offset);
  }

  /** Returns whether the log now ends at `offset`. */
  #bridgeTo(offset: number): boolean {
    const { log, leaderEpoch } = this.#leader;
    for (let count = 0; count < bridgesMax && log.end < offset; count++) {
      const end = Math.min(offset, log.end + offsetsPerSegmentMax);
      this.#leader.appendAtOffsets(emptyBatch(this.#host.context.codecs, end - 1, leaderEpoch));
    }
    return log.end === offset;
  }
}

/** Refuses what the log could not index or recover. The log itself verifies the checksums. */
function checkBatches(records: Uint8Array, logEnd: number): void {
  let next = logEnd;
  for (let at = 0; at < records.length; at += batch.byteLength(records, at)) {
    const problem =
      findHeaderProblem(records, at, { room: records.length - at, next }) ?? contentProblem(records, at);
    if (problem !== null)
      throw new BrokerError("INVALID_RECORD", `the batch after offset ${next}: ${problem}`);
    next = batch.nextOffset(records, at);
  }
}

function contentProblem(records: Uint8Array, at: number): string | null {
  const producerId = batch.producerId(records, at);
  if (producerId >= 0 && !looksCopied(producerId)) return "its producer id is one of this cluster's";
  if (![producerId, batch.nextOffset(records, at)].every(Number.isSafeInteger))
    return "its producer id or offset is 2^53 or more";
  try {
    markerOf(records, at);
    return null;
  } catch (error) {
    if (error instanceof ProtocolError) return error.message;
    throw error;
  }
}
