// test: transactions as the brokers of a fake cluster know them: the coordinators by transactional id, and
// the leaders of partitions by producer. A test can make the two disagree.
import { ErrorCode } from "../../../proto/errors.ts";
import type { FakeHandlers, FakeRequest } from "./fake-cluster.ts";

export interface StandingTransaction {
  coordinator: number;
  state: string;
  producerId: number;
  startedAtMs: number;
  topics: { topic: string; partitions: number[] }[];
}

export interface StandingProducer {
  topic: string;
  partition: number;
  producerId: number;
  lastTimestamp: number;
  coordinatorEpoch: number;
  /** -1: no transaction is open. */
  currentTxnStartOffset: number;
}

const timeoutMs = 30_000;

export class StandingTransactions {
  /** By transactional id. */
  readonly coordinated = new Map<string, StandingTransaction>();
  readonly producers: StandingProducer[] = [];
  /** Ids with a new epoch, in order. */
  readonly fenced: string[] = [];

  add(transactionalId: string, given: Partial<StandingTransaction> = {}): void {
    const usual = { coordinator: 1, state: "Ongoing", producerId: 7, startedAtMs: 1_000, topics: [] };
    this.coordinated.set(transactionalId, { ...usual, ...given });
  }

  write(given: Partial<StandingProducer> = {}): void {
    const usual = {
      topic: "t",
      partition: 0,
      producerId: 7,
      lastTimestamp: 1_000,
      coordinatorEpoch: -1,
      currentTxnStartOffset: 5,
    };
    this.producers.push({ ...usual, ...given });
  }

  /** For the option `more` of a fake cluster. */
  readonly handlers: FakeHandlers = {
    FindCoordinator: ({ body }) => {
      const find = (key: string) => {
        const nodeId = this.coordinated.get(key)?.coordinator ?? 1;
        return { key, nodeId, host: `b${nodeId}`, port: 9092 };
      };
      return { coordinators: body.coordinatorKeys.map(find) };
    },
    ListTransactions: (request) => ({ transactionStates: this.#list(request) }),
    DescribeTransactions: (request) => ({
      transactionStates: request.body.transactionalIds.map((id: string) => this.#describe(request, id)),
    }),
    InitProducerId: ({ body }) => {
      this.fenced.push(body.transactionalId);
      return { producerId: 7, producerEpoch: this.fenced.length };
    },
    DescribeProducers: ({ body }) => ({
      topics: body.topics.map(({ name, partitionIndexes }: { name: string; partitionIndexes: number[] }) => ({
        name,
        partitions: partitionIndexes.map((partitionIndex) => ({
          partitionIndex,
          activeProducers: this.producers
            .filter(({ topic, partition }) => topic === name && partition === partitionIndex)
            .map(({ topic: _, partition: __, ...producer }) => ({ producerEpoch: 3, ...producer })),
        })),
      })),
    }),
    WriteTxnMarkers: (request) => this.#writeMarkers(request),
  };

  #list({ broker, body }: FakeRequest): object[] {
    const { stateFilters, producerIdFilters } = body;
    return [...this.coordinated]
      .filter(([, { coordinator }]) => coordinator === broker)
      .filter(([, { state }]) => stateFilters.length === 0 || stateFilters.includes(state))
      .filter(
        ([, { producerId }]) => producerIdFilters.length === 0 || producerIdFilters.includes(producerId),
      )
      .map(([transactionalId, { producerId, state: transactionState }]) => ({
        transactionalId,
        producerId,
        transactionState,
      }));
  }

  #describe({ broker }: FakeRequest, transactionalId: string): object {
    const found = this.coordinated.get(transactionalId);
    if (found === undefined) return { transactionalId, errorCode: ErrorCode.TRANSACTIONAL_ID_NOT_FOUND };
    if (found.coordinator !== broker) return { transactionalId, errorCode: ErrorCode.NOT_COORDINATOR };
    return {
      transactionalId,
      transactionState: found.state,
      transactionTimeoutMs: timeoutMs,
      transactionStartTimeMs: found.startedAtMs,
      producerId: found.producerId,
      producerEpoch: 3,
      topics: found.topics,
    };
  }

  #writeMarkers({ body }: FakeRequest): object {
    const [{ producerId, topics }] = body.markers;
    const [{ name, partitionIndexes }] = topics;
    for (const producer of this.producers) {
      const isHere = producer.topic === name && producer.partition === partitionIndexes[0];
      if (isHere && producer.producerId === producerId) producer.currentTxnStartOffset = -1;
    }
    const partitions = [{ partitionIndex: partitionIndexes[0], errorCode: ErrorCode.NONE }];
    return { markers: [{ producerId, topics: [{ name, partitions }] }] };
  }
}
