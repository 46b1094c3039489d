// core: guards for a transaction's first write to a partition. While the leader asks the coordinator whether
// the transaction includes the partition, the transaction can end. The write must then be refused, or it
// would open a transaction that nobody ends (KIP-890).
import { BrokerError } from "../../proto/errors.ts";
import type { TransactionEnd } from "../../proto/peer/peer-api.ts";

/**
 * Belongs to one producer in one epoch. Taken before the coordinator is asked, and presented with the write.
 */
export interface TransactionGuard {
  readonly producerId: number;
  readonly producerEpoch: number;
}

interface Entry extends TransactionGuard {
  /** True if it has not been used since the last sweep. */
  isIdle: boolean;
}

interface GuardState extends Entry {
  /**
   * The sequence number of the first batch that requested the guard. No later batch may be appended before
   * it, because a partition accepts any sequence number from an unknown producer. -1 if the writes have no
   * sequence numbers.
   */
  firstSequence: number;
}

/** Sequence numbers wrap around after 2^31 - 1. */
const halfOfSequences = 0x4000_0000;

/** The last marker of a producer that keeps its epoch. */
interface LastMarker extends Entry {
  readonly coordinatorEpoch: number;
  readonly endNumber: number;
  /** True if the producer's next transaction has begun, which requires all markers of the previous one. */
  isOver: boolean;
}

export class TransactionGuards {
  readonly #max: number;
  /** By producer id, the oldest first. */
  readonly #guards = new Map<number, GuardState>();
  readonly #ended = new WeakSet<TransactionGuard>();
  /** By producer id, the oldest first. */
  readonly #lastMarkers = new Map<number, LastMarker>();

  constructor(max: number) {
    this.#max = max;
  }

  /** All writes of a producer in one epoch have the same guard, until one is appended. */
  take({ producerId, producerEpoch }: TransactionGuard, sequence: number): TransactionGuard {
    const present = this.#guards.get(producerId);
    if (present?.producerEpoch === producerEpoch) {
      if (isBefore(sequence, present.firstSequence)) present.firstSequence = sequence;
      present.isIdle = false;
      return present;
    }
    const guard = { producerId, producerEpoch, firstSequence: sequence, isIdle: false };
    this.#guards.delete(producerId);
    this.#guards.set(producerId, guard);
    if (this.#guards.size > this.#max) this.#guards.delete(this.#guards.keys().next().value!);
    return guard;
  }

  /**
   * Must be called just before the append. `guard` is null if none was needed because the transaction was
   * open, and `isOpen` says whether it is open now. Throws TRANSACTION_ABORTABLE if the transaction has
   * ended, OUT_OF_ORDER_SEQUENCE_NUMBER if an earlier batch is missing, and NOT_ENOUGH_REPLICAS if the
   * coordinator must be asked again.
   */
  use(
    guard: TransactionGuard | null,
    {
      producerId,
      sequence,
      isOpen,
    }: { readonly producerId: number; readonly sequence: number; readonly isOpen: boolean },
  ): void {
    const hasEnded = guard === null ? !isOpen : this.#ended.has(guard);
    if (hasEnded) {
      const text = `the transaction of producer ${producerId} has ended; this write arrived too late`;
      throw new BrokerError("TRANSACTION_ABORTABLE", text);
    }
    if (isOpen) return;
    const present = this.#guards.get(producerId);
    if (present === undefined || present !== guard) {
      const text = `producer ${producerId}: the transaction must be verified again; retry the write`;
      throw new BrokerError("NOT_ENOUGH_REPLICAS", text);
    }
    if (sequence !== present.firstSequence) {
      const text =
        `producer ${producerId} sent sequence ${sequence}; ${present.firstSequence} was refused before, ` +
        "and has to come first";
      throw new BrokerError("OUT_OF_ORDER_SEQUENCE_NUMBER", text);
    }
    this.#guards.delete(producerId);
    const lastMarker = this.#lastMarkers.get(producerId);
    if (lastMarker !== undefined) lastMarker.isOver = true;
  }

  /** True if the marker is a duplicate that belongs to an earlier transaction. */
  isLate({ producerId, coordinatorEpoch, endNumber }: TransactionEnd): boolean {
    const last = this.#lastMarkers.get(producerId);
    if (last === undefined || !last.isOver || endNumber === 0) return false;
    return coordinatorEpoch === last.coordinatorEpoch && endNumber <= last.endNumber;
  }

  /** Called just before a marker is written. The marker does not affect any later transaction. */
  end(marker: TransactionEnd): void {
    const { producerId, producerEpoch, raisesEpoch, endNumber } = marker;
    if (!raisesEpoch && endNumber > 0) this.#noteMarker(marker);
    const guard = this.#guards.get(producerId);
    if (guard === undefined) return;
    const isLater = raisesEpoch ? guard.producerEpoch >= producerEpoch : guard.producerEpoch > producerEpoch;
    if (isLater) return;
    this.#guards.delete(producerId);
    this.#ended.add(guard);
  }

  /**
   * Forgets producers that have done nothing since the last call, unless a late marker could still end their
   * open transaction. Returns the number of entries that are left.
   */
  sweep(isOpen: (producer: TransactionGuard) => boolean): number {
    for (const entries of [this.#guards, this.#lastMarkers]) {
      for (const entry of entries.values()) {
        if (entry.isIdle && !isOpen(entry)) entries.delete(entry.producerId);
        entry.isIdle = true;
      }
    }
    return this.#guards.size + this.#lastMarkers.size;
  }

  #noteMarker({ producerId, producerEpoch, coordinatorEpoch, endNumber }: TransactionEnd): void {
    this.#lastMarkers.delete(producerId);
    const marker = { producerId, producerEpoch, coordinatorEpoch, endNumber, isOver: false, isIdle: false };
    this.#lastMarkers.set(producerId, marker);
    if (this.#lastMarkers.size > this.#max) this.#lastMarkers.delete(this.#lastMarkers.keys().next().value!);
  }
}

function isBefore(sequence: number, other: number): boolean {
  const distance = (other - sequence + 2 * halfOfSequences) % (2 * halfOfSequences);
  return distance > 0 && distance < halfOfSequences;
}
