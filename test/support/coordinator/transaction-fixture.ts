// test: a transaction coordinator over one partition in memory, with a clock that the test advances, and a
// broker that writes the markers.
import type { Log } from "../../../base/ports/log.ts";
import { realCodecs } from "../../../base/real/codecs.ts";
import type { ProducerIdentity } from "../../../cluster/coordinator/shard/coordinator-topic.ts";
import { tickMs } from "../../../cluster/coordinator/shard/paced-clock.ts";
import type { LedLog } from "../../../cluster/coordinator/shard/partition-journal.ts";
import {
  TransactionCoordinator,
  type TransactionSettings,
} from "../../../cluster/coordinator/transactions/coordinator.ts";
import type { Transaction } from "../../../cluster/coordinator/transactions/transaction.ts";
import { emptyImage, type MetadataImage, type PartitionImage } from "../../../cluster/metadata/image.ts";
import { transactionsTopic } from "../../../cluster/metadata/internal-topics.ts";
import { metadataVersionFeature, requiredVersion } from "../../../cluster/metadata/metadata-version.ts";
import { ErrorCode } from "../../../proto/errors.ts";
import type { TxnMarker, TxnMarkersRequest, TxnMarkersResponse } from "../../../proto/peer/peer-api.ts";
import { noMetrics } from "../replication/named-batch.ts";
import { settle, TurnClock } from "./group-fixture.ts";
import { MemoryPartition } from "./memory-partition.ts";

const nodeId = 1;
export const transactionalId = "orders";

export class TransactionFixture {
  readonly clock = new TurnClock();
  readonly partition = new MemoryPartition();
  readonly coordinator: TransactionCoordinator;
  readonly logged: { text: string; fields: object }[] = [];
  /** All markers that were requested. */
  readonly markers: TxnMarker[] = [];
  /** The partitions of each topic that exist, by the broker that leads them. -1: none does. */
  readonly topics: Record<string, number[]> = { a: [1, 2], b: [2] };
  /** False: markers wait until it is true again, and `release` is called. */
  writesMarkers = true;
  metadataVersion: number = requiredVersion.transactions;
  #held: (() => void)[] = [];
  #ledLog: LedLog | null = null;
  #leader = -1;
  #lastProducerId = 100;

  constructor(settings: Partial<TransactionSettings> = {}) {
    const write = (fields: object, text: string): void => void this.logged.push({ text, fields });
    const log: Log = { debug: write, info: write, warn: write, error: write, child: () => log };
    this.coordinator = new TransactionCoordinator({
      nodeId,
      clock: this.clock,
      codecs: realCodecs,
      log,
      metrics: noMetrics,
      settings: {
        timeoutMaxMs: 900_000,
        expirationMs: 604_800_000,
        expirationCheckIntervalMs: 3_600_000,
        ...settings,
      },
      halt: (reason) => {
        throw new Error(`halted: ${reason}`);
      },
      image: () => this.#image(),
      ledLog: () => this.#ledLog,
      newProducerId: async () => ++this.#lastProducerId,
      isRecentId: () => true,
      writeMarkers: (_, request) => this.#write(request),
    });
  }

  /** With a coordinator that leads the partition and has loaded it. */
  static async start(settings: Partial<TransactionSettings> = {}): Promise<TransactionFixture> {
    const fixture = new TransactionFixture(settings);
    fixture.lead();
    await settle();
    return fixture;
  }

  stop(): void {
    this.coordinator.stop();
  }

  #image(): MetadataImage {
    const { leaderEpoch } = this.partition;
    const led = { [transactionsTopic]: this.#leader === -1 ? [] : [this.#leader], ...this.topics };
    const topics = Object.entries(led)
      .filter(([, leaders]) => leaders.length > 0)
      .map(([name, leaders]) => {
        const partitions = leaders.map((leader, partition) => ({ partition, leader, leaderEpoch }));
        return { name, topicId: `id-${name}`, partitions: partitions as unknown as PartitionImage[] };
      });
    return {
      ...emptyImage,
      features: new Map([[metadataVersionFeature, this.metadataVersion]]),
      topics: new Map(topics.map((topic) => [topic.topicId, topic])),
      topicIdsByName: new Map(topics.map(({ name, topicId }) => [name, topicId])),
    };
  }

  // ---- The brokers ----

  lead(): void {
    this.#ledLog = this.partition.lead();
    this.#leader = nodeId;
    this.coordinator.imageChanged();
  }

  resign(): void {
    this.partition.resign();
    this.#ledLog = null;
    this.#leader = 2;
    this.coordinator.imageChanged();
  }

  /** Another broker leads, and then this one again, with the committed records. */
  async failOver(): Promise<void> {
    this.resign();
    await settle();
    this.partition.loseUncommitted();
    this.lead();
    await settle();
  }

  async #write({ markers }: TxnMarkersRequest): Promise<TxnMarkersResponse> {
    this.markers.push(...markers);
    if (!this.writesMarkers) await new Promise<void>((resolve) => this.#held.push(resolve));
    return {
      results: markers.flatMap(({ partitions }) =>
        partitions.map((at) => ({ ...at, errorCode: ErrorCode.NONE, errorMessage: "" })),
      ),
    };
  }

  /** The markers that were held back are written. */
  async release(): Promise<void> {
    this.writesMarkers = true;
    for (const resolve of this.#held.splice(0)) resolve();
    await this.pass(tickMs);
  }

  /** Advances the clock tick by tick. */
  async pass(ms: number): Promise<void> {
    await settle();
    for (let passed = 0; passed < ms; passed += tickMs) {
      this.clock.advance(tickMs);
      await settle();
    }
  }

  // ---- Requests ----

  init(present: ProducerIdentity | null = null, { id = transactionalId, timeoutMs = 60_000 } = {}) {
    return this.coordinator.init({ transactionalId: id, timeoutMs, present });
  }

  /** `at`: like "a-0". */
  add(producer: ProducerIdentity, at = "a-0", version = 2, id = transactionalId): Promise<void> {
    const [topic = "", partition] = at.split("-");
    const partitions = [{ topic, partition: Number(partition) }];
    return this.coordinator.addPartitions({ transactionalId: id, ...producer, partitions }, version);
  }

  end(producer: ProducerIdentity, isCommit: boolean, version = 2, id = transactionalId) {
    return this.coordinator.end({ transactionalId: id, ...producer, isCommit, version });
  }

  get transaction(): Transaction | null {
    return this.coordinator.find(transactionalId);
  }

  get state(): string {
    return this.transaction?.state ?? "none";
  }
}
