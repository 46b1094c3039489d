// test: transactional producers and their readers as encoded requests to an embedded cluster, in any version.
import { realClientEnv } from "../../base/real/client-env.ts";
import { realCodecs } from "../../base/real/codecs.ts";
import { Connection } from "../../client/connection/connection.ts";
import { readBatches } from "../../proto/batch/read.ts";
import { ErrorCode, type ErrorName, errorName } from "../../proto/errors.ts";
import { type ApiName, apis, type RequestOf, type ResponseOf } from "../../proto/kafka/apis.ts";
import type { Input } from "../../proto/kafka/schema.ts";
import type { Cluster } from "../../testing/index.ts";
import { type BatchOptions, clientBatch } from "./broker-fixture.ts";

const transactionKey = 1;

/** A connection to each broker. */
export class Wire implements Disposable {
  readonly cluster: Cluster;
  readonly #connections: readonly Connection[];

  private constructor(cluster: Cluster, connections: readonly Connection[]) {
    this.cluster = cluster;
    this.#connections = connections;
  }

  static async open(cluster: Cluster): Promise<Wire> {
    const settings = { clientId: "test", connectTimeoutMs: 5_000, requestTimeoutMs: 20_000 };
    const addresses = cluster.brokers.map(({ address }) => address.split(":"));
    const connections = addresses.map(([host, port]) =>
      Connection.open(realClientEnv(), { host: host!, port: Number(port) }, settings),
    );
    return new Wire(cluster, await Promise.all(connections));
  }

  [Symbol.dispose](): void {
    for (const connection of this.#connections) connection.close();
  }

  request<Name extends ApiName>(
    broker: number,
    name: Name,
    request: Input<RequestOf<Name>>,
    version?: number,
  ): Promise<ResponseOf<Name>> {
    const versions = version === undefined ? {} : { versions: { min: version, max: version } };
    const api = apis[name] as (typeof apis)[Name];
    const connection = this.#connections[broker - 1]!;
    return connection.request(api as never, request as never, versions) as Promise<ResponseOf<Name>>;
  }

  /** The id of the broker that coordinates the transactional id. */
  async coordinatorOf(transactionalId: string): Promise<number> {
    for (;;) {
      const fields = { coordinatorKeys: [transactionalId], keyType: transactionKey };
      const [found] = (await this.request(1, "FindCoordinator", fields, 6)).coordinators;
      if (found!.errorCode === ErrorCode.NONE) return found!.nodeId;
      if (found!.errorCode !== ErrorCode.COORDINATOR_NOT_AVAILABLE) throw new Error(found!.errorMessage!);
    }
  }

  leaderOf(topic: string, partition = 0): number {
    return this.cluster.leaderOf(topic, partition).id;
  }
}

interface WriteOptions extends BatchOptions {
  readonly partition?: number;
  readonly version?: number;
}

/** A transactional producer that does nothing by itself. */
export class RawProducer {
  readonly transactionalId: string;
  readonly coordinator: number;
  producerId = -1;
  producerEpoch = -1;
  readonly #wire: Wire;
  readonly #topic: string;
  readonly #sequences = new Map<number, number>();

  private constructor(wire: Wire, topic: string, transactionalId: string, coordinator: number) {
    this.#wire = wire;
    this.#topic = topic;
    this.transactionalId = transactionalId;
    this.coordinator = coordinator;
  }

  static async init(wire: Wire, topic: string, transactionalId: string): Promise<RawProducer> {
    const producer = new RawProducer(wire, topic, transactionalId, await wire.coordinatorOf(transactionalId));
    await producer.init();
    return producer;
  }

  /** As a new instance of the same producer does. */
  async init(): Promise<void> {
    for (;;) {
      const { transactionalId } = this;
      const request = { transactionalId, transactionTimeoutMs: 60_000 };
      const response = await this.#wire.request(this.coordinator, "InitProducerId", request);
      if (response.errorCode === ErrorCode.NONE) return this.#become(response);
      const { COORDINATOR_LOAD_IN_PROGRESS, NOT_COORDINATOR } = ErrorCode;
      // The broker learns that it is the leader shortly after the others.
      if (![COORDINATOR_LOAD_IN_PROGRESS, NOT_COORDINATOR].some((code) => code === response.errorCode))
        throw new Error(errorName(response.errorCode));
    }
  }

  #become({ producerId, producerEpoch }: { producerId: number; producerEpoch: number }): void {
    if (producerId !== this.producerId || producerEpoch !== this.producerEpoch) this.#sequences.clear();
    Object.assign(this, { producerId, producerEpoch });
  }

  async add(...partitions: number[]): Promise<ErrorName> {
    const request = {
      v3AndBelowTransactionalId: this.transactionalId,
      v3AndBelowProducerId: this.producerId,
      v3AndBelowProducerEpoch: this.producerEpoch,
      v3AndBelowTopics: [{ name: this.#topic, partitions }],
    };
    const response = await this.#wire.request(this.coordinator, "AddPartitionsToTxn", request, 3);
    return errorName(response.resultsByTopicV3AndBelow[0]!.resultsByPartition[0]!.partitionErrorCode);
  }

  /** Writes one record. The next sequence number is used, and counts once the write has succeeded. */
  async write(value: string, options: WriteOptions = {}): Promise<ErrorName> {
    const { partition = 0, version = 12, ...batch } = options;
    const { transactionalId, producerId, producerEpoch } = this;
    const baseSequence = batch.baseSequence ?? this.#sequences.get(partition) ?? 0;
    const records = clientBatch(value, {
      producerId,
      producerEpoch,
      isTransactional: true,
      ...batch,
      baseSequence,
    });
    const topicData = [{ name: this.#topic, partitionData: [{ index: partition, records }] }];
    const leader = this.#wire.leaderOf(this.#topic, partition);
    const request = { transactionalId, acks: -1, timeoutMs: 5_000, topicData };
    const { responses } = await this.#wire.request(leader, "Produce", request, version);
    const error = errorName(responses[0]!.partitionResponses[0]!.errorCode);
    if (error === "NONE") this.#sequences.set(partition, baseSequence + 1);
    return error;
  }

  /** From version 5 on the producer gets a new epoch. */
  async end(committed: boolean, version = 5): Promise<ErrorName> {
    const { transactionalId, producerId, producerEpoch } = this;
    const request = { transactionalId, producerId, producerEpoch, committed };
    const response = await this.#wire.request(this.coordinator, "EndTxn", request, version);
    if (response.errorCode === ErrorCode.NONE && version >= 5) this.#become(response);
    return errorName(response.errorCode);
  }
}

export interface Read {
  readonly values: string[];
  readonly lastStableOffset: number;
  readonly highWatermark: number;
  readonly aborted: { producerId: number; firstOffset: number }[] | null;
}

/** What one Fetch returns. `values` has the records of aborted transactions too, as clients get them. */
export async function read(
  wire: Wire,
  topic: string,
  options: {
    offset?: number;
    committed?: boolean;
    broker?: number;
    partition?: number;
    maxWaitMs?: number;
  } = {},
): Promise<Read> {
  const { offset = 0, committed = true, partition = 0, maxWaitMs = 0 } = options;
  const partitions = [{ partition, fetchOffset: offset, partitionMaxBytes: 1 << 20 }];
  const request = {
    maxWaitMs,
    minBytes: 1,
    isolationLevel: committed ? 1 : 0,
    topics: [{ topic, partitions }],
  };
  const broker = options.broker ?? wire.leaderOf(topic, partition);
  const { responses } = await wire.request(broker, "Fetch", request, 12);
  const [found] = responses[0]!.partitions;
  if (found!.errorCode !== ErrorCode.NONE) throw new Error(errorName(found!.errorCode));
  const records = [...readBatches(found!.records!, realCodecs)]
    .filter(({ isControl }) => !isControl)
    .flatMap((batch) => batch.records);
  return {
    values: records.map(({ value }) => String(Buffer.from(value!))),
    lastStableOffset: found!.lastStableOffset,
    highWatermark: found!.highWatermark,
    aborted: found!.abortedTransactions,
  };
}
