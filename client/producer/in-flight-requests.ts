// shell: a producer's Produce requests that are awaiting a response.
import type { Cluster } from "../cluster/cluster.ts";
import type { BrokerInfo } from "../cluster/metadata-cache.ts";
import type { Connection } from "../connection/connection.ts";
import type { Batch } from "./batch.ts";
import type { PartitionQueue } from "./partition-queue.ts";

export interface QueuedBatch {
  readonly queue: PartitionQueue;
  readonly batch: Batch;
}

export interface InFlightRequest {
  readonly broker: BrokerInfo;
  readonly connection: Connection;
  readonly batches: readonly QueuedBatch[];
}

/** After this wait for a response, the client checks whether the broker still leads the partitions. */
export const slowAfterMs = 1_000;

/** Finds requests to brokers that died or lost their partitions, long before `requestTimeoutMs`. */
export class InFlightRequests {
  readonly #cluster: Cluster;
  readonly #requests = new Set<InFlightRequest>();

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  get isEmpty(): boolean {
    return this.#requests.size === 0;
  }

  add(request: InFlightRequest): void {
    this.#requests.add(request);
  }

  delete(request: InFlightRequest): void {
    this.#requests.delete(request);
  }

  /**
   * Closes connections with slow requests whose broker is gone or has lost a partition. The batches are
   * retried.
   */
  dropFormerLeaders(): void {
    const { cache } = this.#cluster;
    for (const request of [...this.#requests]) {
      if (request.connection.oldestWaitMs() < slowAfterMs) continue;
      const isGone = cache.broker(request.broker.id) === null;
      const hasNewLeader = request.batches.some(({ batch }) => {
        const leader = cache.partition(batch.topic, batch.partition)?.leader ?? -1;
        return leader >= 0 && leader !== request.broker.id;
      });
      if (isGone || hasNewLeader) {
        this.#cluster.connections.drop(
          request.broker,
          "it does not respond, and another broker is the leader",
        );
      }
    }
  }

  /** Requests a metadata refresh if a request is slow. Returns when to call this again. */
  checkWaits(nowMs: number): number {
    let dueMs = Number.POSITIVE_INFINITY;
    for (const request of this.#requests) {
      const waitMs = request.connection.oldestWaitMs();
      if (waitMs >= slowAfterMs) {
        this.#cluster.requestRefresh();
        dueMs = Math.min(dueMs, nowMs + slowAfterMs);
      } else dueMs = Math.min(dueMs, nowMs + slowAfterMs - waitMs);
    }
    return dueMs;
  }
}
