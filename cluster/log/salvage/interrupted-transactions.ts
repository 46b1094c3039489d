// core: replaces the transaction markers that a damaged segment may have lost. Without its marker, a
// transaction would share the outcome of its producer's next one, or never end.
//
// The segment's transaction index knows the outcomes. Without it, such a transaction is aborted and reported:
// readers of committed records must never get aborted ones.
import { batch } from "../../../proto/batch/header.ts";
import { markerOf } from "../open-transactions.ts";
import type { AbortedRange, TransactionIndex } from "../segments/transaction-index.ts";
import type { Hole, UnknownOutcome } from "./repair-plan.ts";

const markerBytes = 78;

export interface ReplacedMarker {
  readonly producerId: number;
  readonly producerEpoch: number;
  readonly isCommit: boolean;
}

interface OpenTransaction {
  readonly producerId: number;
  readonly firstOffset: number;
  readonly producerEpoch: number;
  /** The last offset of its last intact batch so far. */
  readonly lastOffset: number;
}

interface Interruption {
  readonly hole: Hole;
  readonly transaction: OpenTransaction;
  /** Whether the producer's next intact marker in the segment commits; null if there is none. */
  nextCommits: boolean | null;
}

export class InterruptedTransactions {
  lastTimestamp = 0;
  readonly #open = new Map<number, OpenTransaction>();
  /** The transactions of the current segment, by producer id. */
  #interruptions = new Map<number, Interruption[]>();

  note(bytes: Uint8Array, baseOffset: number): void {
    this.lastTimestamp = Math.max(this.lastTimestamp, batch.maxTimestamp(bytes, 0));
    if (!batch.isTransactional(bytes, 0)) return;
    const producerId = batch.producerId(bytes, 0);
    const marker = markerOf(bytes, 0);
    if (marker !== null) {
      this.#open.delete(producerId);
      for (const one of this.#interruptions.get(producerId) ?? []) one.nextCommits ??= marker.isCommit;
    } else if (!batch.isControl(bytes, 0)) {
      const firstOffset = this.#open.get(producerId)?.firstOffset ?? baseOffset;
      const producerEpoch = batch.producerEpoch(bytes, 0);
      this.#open.set(producerId, { producerId, firstOffset, producerEpoch, lastOffset: baseOffset });
    }
  }

  interrupt(hole: Hole): void {
    const { header } = hole;
    if (header !== null && hole.damaged.length !== markerBytes) return;
    const named = header === null ? undefined : this.#open.get(batch.producerId(header, 0));
    for (const transaction of named === undefined ? this.#open.values() : [named]) {
      const known = this.#interruptions.get(transaction.producerId) ?? [];
      this.#interruptions.set(transaction.producerId, [...known, { hole, transaction, nextCommits: null }]);
    }
  }

  /** Returns the markers to put into each hole of the segment. */
  endSegment(index: TransactionIndex | null): {
    markers: Map<Hole, ReplacedMarker[]>;
    unknownOutcomes: UnknownOutcome[];
  } {
    const markers = new Map<Hole, ReplacedMarker[]>();
    const unknownOutcomes: UnknownOutcome[] = [];
    const ended = new Set<OpenTransaction>();
    for (const interruption of [...this.#interruptions.values()].flat()) {
      const { hole, transaction } = interruption;
      const { producerId, producerEpoch, firstOffset } = transaction;
      const outcome = index === null ? "unknown" : outcomeIn(index, interruption);
      if (outcome === "later" || ended.has(transaction)) continue;
      const inHole = markers.get(hole) ?? [];
      const hasRoom = hole.from + inHole.length < hole.to;
      if (outcome === "unknown" || !hasRoom)
        unknownOutcomes.push({ producerId, firstOffset, isAborted: hasRoom });
      if (!hasRoom) continue;
      markers.set(hole, [...inHole, { producerId, producerEpoch, isCommit: outcome === "commit" }]);
      ended.add(transaction);
      if (this.#open.get(producerId) === transaction) this.#open.delete(producerId);
    }
    this.#interruptions = new Map();
    return { markers, unknownOutcomes };
  }
}

/** "later": the hole needs no marker, because a later one has the same outcome. */
function outcomeIn(
  index: TransactionIndex,
  { hole, transaction, nextCommits }: Interruption,
): "commit" | "abort" | "later" {
  const { producerId, lastOffset } = transaction;
  const aborted: AbortedRange[] = [];
  index.find({ from: lastOffset, upTo: lastOffset + 1 }, aborted);
  const abort = aborted.find((one) => one.producerId === producerId);
  if (abort !== undefined) return abort.lastOffset < hole.to ? "abort" : "later";
  const isOpenAtEnd = [...index.open()].some(([id, first]) => id === producerId && first <= lastOffset);
  return isOpenAtEnd || nextCommits === true ? "later" : "commit";
}
