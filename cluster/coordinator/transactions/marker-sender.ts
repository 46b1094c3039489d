// shell: writes the markers that end transactions, through the leaders of their partitions, and tries again
// until each is written. Markers for one broker go in few requests.
//
// Invariants: `onWritten` is called once each partition of a transaction has its marker or is deleted. A
// partition that has no leader, or commits slowly, delays only the transactions that have written to it.
import type { Clock } from "../../../base/ports/clock.ts";
import type { Log } from "../../../base/ports/log.ts";
import { ErrorCode, errorName } from "../../../proto/errors.ts";
import type {
  TransactionEnd,
  TxnMarkersRequest,
  TxnMarkersResponse,
  TxnPartitionResult,
} from "../../../proto/peer/peer-api.ts";
import { findTopic, type MetadataImage } from "../../metadata/image.ts";
import type { TxnPartitions } from "./transaction.ts";

const requestTimeoutMs = 5_000;
/** The delay before the first retry. It doubles with each further attempt, up to the maximum. */
const retryMinMs = 50;
const retryMaxMs = 1_000;
/**
 * A request is answered once all its markers are committed, so one slow partition delays the others. If a
 * request takes this long, its missing markers are resent in separate requests.
 */
const slowMs = 1_000;
/** The maximum number of concurrent requests per broker. Its slow partitions get the same number again. */
const requestsPerQueueMax = 8;
const partitionsPerRequestMax = 1_000;

/** One transaction whose markers are being written. */
export interface EndingTransaction {
  readonly transactionalId: string;
  readonly marker: TransactionEnd;
  readonly onWritten: () => void;
  /** How many partitions have no marker yet. */
  left: number;
  /** True once its coordinator has stopped. */
  isDropped: boolean;
}

/** The marker of one transaction in one partition. */
interface PendingMarker {
  readonly transaction: EndingTransaction;
  readonly topic: string;
  readonly partition: number;
  failures: number;
  /** The request that carries it, if any. */
  request: RunningRequest | null;
}

/**
 * Markers are removed from a request when their partition gets a new leader, because the old one may never
 * respond.
 */
interface RunningRequest {
  readonly nodeId: number;
}

/** Markers for partitions that one broker leads. */
interface MarkerQueue {
  readonly nodeId: number;
  readonly waiting: Set<PendingMarker>;
  running: number;
}

interface MarkerSenderOptions {
  readonly clock: Clock;
  readonly log: Log;
  image(): MetadataImage;
  /** Sends the request to a broker, which may be this one. */
  writeMarkers(
    nodeId: number,
    request: TxnMarkersRequest,
    options: { timeoutMs: number },
  ): Promise<TxnMarkersResponse>;
}

export class MarkerSender {
  readonly #options: MarkerSenderOptions;
  /** Markers that will be queued at the end of the turn. */
  readonly #unsorted = new Set<PendingMarker>();
  /** Markers that are waiting for their next attempt, or for their partition to get a leader. */
  readonly #delayed = new Set<PendingMarker>();
  readonly #sent = new Set<PendingMarker>();
  /** By broker. */
  readonly #queues = new Map<number, MarkerQueue>();
  /** By broker, for its slow partitions. */
  readonly #slowQueues = new Map<number, MarkerQueue>();
  readonly #slowPartitions = new Set<string>();
  #isScheduled = false;
  #isStopped = false;
  #count = 0;
  #lastEndNumber = 0;

  constructor(options: MarkerSenderOptions) {
    this.#options = options;
  }

  /** Markers that are not written yet. */
  get count(): number {
    return this.#count;
  }

  stop(): void {
    this.#isStopped = true;
    this.#unsorted.clear();
    this.#delayed.clear();
    this.#sent.clear();
    this.#queues.clear();
    this.#slowQueues.clear();
  }

  /** `onWritten` is called in a later turn. */
  send(
    transactionalId: string,
    end: Omit<TransactionEnd, "endNumber">,
    partitions: TxnPartitions,
    onWritten: () => void,
  ): EndingTransaction {
    const marker = { ...end, endNumber: ++this.#lastEndNumber };
    const transaction: EndingTransaction = { transactionalId, marker, onWritten, left: 0, isDropped: false };
    for (const [topic, indexes] of partitions) {
      for (const partition of indexes) {
        this.#unsorted.add({ transaction, topic, partition, failures: 0, request: null });
        transaction.left++;
      }
    }
    this.#count += transaction.left;
    if (transaction.left > 0) this.#schedule();
    else
      this.#options.clock.endOfTurn(() => {
        if (!transaction.isDropped) onWritten();
      });
    return transaction;
  }

  /** The leaders of partitions may have changed. */
  imageChanged(): void {
    if (this.#count === 0) return;
    const queues = [...this.#queues.values(), ...this.#slowQueues.values()];
    for (const waiting of [this.#delayed, ...queues.map((queue) => queue.waiting)]) {
      for (const pending of waiting) this.#unsorted.add(pending);
      waiting.clear();
    }
    const image = this.#options.image();
    for (const pending of this.#sent) {
      if (leaderOf(image, pending) === pending.request?.nodeId) continue;
      this.#sent.delete(pending);
      pending.request = null;
      this.#unsorted.add(pending);
    }
    this.#schedule();
  }

  #schedule(): void {
    if (this.#isScheduled || this.#isStopped) return;
    this.#isScheduled = true;
    this.#options.clock.endOfTurn(() => {
      this.#isScheduled = false;
      if (this.#isStopped) return;
      this.#sort();
      for (const queues of [this.#queues, this.#slowQueues])
        for (const queue of queues.values()) this.#sendFrom(queue);
    });
  }

  /** Puts each marker into the queue of its partition's leader. */
  #sort(): void {
    const image = this.#options.image();
    const unsorted = [...this.#unsorted];
    this.#unsorted.clear();
    for (const pending of unsorted) {
      const leader = leaderOf(image, pending);
      if (pending.transaction.isDropped) this.#count--;
      else if (leader === undefined) this.#written(pending);
      else if (leader < 0) this.#delayed.add(pending);
      else this.#queueFor(leader, pending).waiting.add(pending);
    }
  }

  #queueFor(nodeId: number, pending: PendingMarker): MarkerQueue {
    const queues = this.#slowPartitions.has(nameOf(pending)) ? this.#slowQueues : this.#queues;
    const known = queues.get(nodeId);
    if (known !== undefined) return known;
    const queue = { nodeId, waiting: new Set<PendingMarker>(), running: 0 };
    queues.set(nodeId, queue);
    return queue;
  }

  #sendFrom(queue: MarkerQueue): void {
    const { waiting } = queue;
    while (waiting.size > 0 && queue.running < requestsPerQueueMax) {
      const taken = [...waiting.values().take(partitionsPerRequestMax)];
      for (const pending of taken) waiting.delete(pending);
      void this.#request(queue, taken);
    }
  }

  async #request(queue: MarkerQueue, sent: readonly PendingMarker[]): Promise<void> {
    const { clock, log, writeMarkers } = this.#options;
    const { nodeId } = queue;
    const request = { nodeId };
    for (const pending of sent) {
      pending.request = request;
      this.#sent.add(pending);
    }
    const byTransaction = Map.groupBy(sent, ({ transaction }) => transaction);
    const markers = [...byTransaction].map(([{ marker }, ofTransaction]) => ({
      ...marker,
      partitions: ofTransaction.map(({ topic, partition }) => ({ topic, partition })),
    }));
    const inOrder = [...byTransaction.values()].flat();
    const startMs = clock.monotonicMs();
    let results: readonly TxnPartitionResult[] = [];
    queue.running++;
    try {
      ({ results } = await writeMarkers(nodeId, { markers }, { timeoutMs: requestTimeoutMs }));
    } catch (error) {
      log.debug({ broker: nodeId, reason: String(error) }, "markers will be sent again");
    }
    queue.running--;
    if (this.#isStopped) return;
    const isLate = clock.monotonicMs() - startMs >= slowMs;
    const failed = inOrder.filter((pending, index) => {
      if (pending.request !== request) return false;
      pending.request = null;
      this.#sent.delete(pending);
      const result = results[index];
      // If there are no results at all, the whole broker is slow and not just some of its partitions.
      if (result === undefined) return true;
      if (this.#isWritten(pending, result)) return false;
      if (isLate) this.#slowPartitions.add(nameOf(pending));
      return true;
    });
    this.#retry(failed);
    this.#schedule();
  }

  #isWritten(pending: PendingMarker, { topic, partition, errorCode }: TxnPartitionResult): boolean {
    // INVALID_PRODUCER_EPOCH: the producer has written in a later epoch, so the partition has the marker.
    if (errorCode === ErrorCode.NONE || errorCode === ErrorCode.INVALID_PRODUCER_EPOCH) {
      this.#written(pending);
      return true;
    }
    const { transactionalId } = pending.transaction;
    const fields = { transactionalId, topic, partition, error: errorName(errorCode) };
    const text = "a transaction marker was refused and will be retried";
    // If another broker now coordinates the transaction, this one will soon find out and stop.
    const isFenced = errorCode === ErrorCode.TRANSACTION_COORDINATOR_FENCED;
    if (isFenced && pending.failures === 0) this.#options.log.warn(fields, text);
    else this.#options.log.debug(fields, text);
    return false;
  }

  #written(pending: PendingMarker): void {
    const { transaction } = pending;
    this.#slowPartitions.delete(nameOf(pending));
    this.#count--;
    transaction.left--;
    if (transaction.left === 0 && !transaction.isDropped) transaction.onWritten();
  }

  #retry(failed: readonly PendingMarker[]): void {
    for (const [failures, alike] of Map.groupBy(failed, (pending) => pending.failures)) {
      for (const pending of alike) {
        pending.failures++;
        this.#delayed.add(pending);
      }
      this.#options.clock.after(Math.min(retryMaxMs, retryMinMs * 2 ** failures), () => {
        for (const pending of alike) if (this.#delayed.delete(pending)) this.#unsorted.add(pending);
        this.#schedule();
      });
    }
  }
}

/** Returns undefined if the partition does not exist, and -1 if it has no leader. */
function leaderOf(image: MetadataImage, { topic, partition }: PendingMarker): number | undefined {
  return findTopic(image, topic)?.partitions[partition]?.leader;
}

function nameOf({ topic, partition }: PendingMarker): string {
  return `${topic}-${partition}`;
}
