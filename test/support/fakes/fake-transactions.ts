// test: a transaction coordinator for the fake cluster, with the decisions of the product's own. Its state is
// in memory and outlives changes of the coordinating broker.
import {
  abortKeepingProducer,
  complete,
  decideAddPartitions,
  decideEnd,
  decideInit,
  findMissingPartitions,
  type Reply,
} from "../../../cluster/coordinator/transactions/decisions.ts";
import { isEnding, type Transaction } from "../../../cluster/coordinator/transactions/transaction.ts";
import { batch } from "../../../proto/batch/header.ts";
import { BrokerError, ErrorCode } from "../../../proto/errors.ts";
import type * as messages from "../../../proto/kafka/generated/messages.ts";
import type { FakeCluster, FakeHandlers, FakeRequest } from "./fake-cluster.ts";

type Decide<Done> = (
  current: Transaction | null,
  options: { nowMs: number; newProducerId: number | null },
) => { next: Transaction | null; reply: Reply<Done> };

const offsetsPartition = { topic: "__consumer_offsets", partition: 0 };

export class FakeTransactions {
  readonly ids = new Map<string, Transaction>();
  /** The broker that coordinates all transactional ids. */
  coordinator = 1;
  /** Time until the markers of a transaction are written. */
  markerDelayMs = 0;
  /** A producer whose transaction takes too long cannot go on, as with Apache Kafka. */
  fencesLate = false;
  /** InitProducerId for an id that has expired returns a new producer id, as with Apache Kafka. */
  revivesExpired = false;
  #cluster: FakeCluster | null = null;

  attach(cluster: FakeCluster): void {
    this.#cluster = cluster;
    cluster.checkProduce = (request, topic, partition, records) =>
      this.#checkProduce(request, { topic, partition }, records);
    cluster.groups.checkTransaction = ({ verifyOnly, ...sender }) =>
      verifyOnly ? this.#verify(sender, offsetsPartition) : this.#add(sender, [offsetsPartition], 2);
  }

  /** The handlers for FakeOptions.more. */
  handlers(): FakeHandlers {
    return {
      FindCoordinator: (request) => this.#find(request),
      InitProducerId: (request) => this.#init(request),
      AddPartitionsToTxn: (request) => this.#addPartitions(request),
      AddOffsetsToTxn: (request) => this.#addOffsets(request),
      EndTxn: (request) => this.#end(request),
    };
  }

  /** Aborts the transaction as after its timeout. */
  expire(transactionalId: string): void {
    const current = this.ids.get(transactionalId);
    if (current?.state !== "Ongoing") return;
    const aborted = abortKeepingProducer(current, this.#nowMs);
    this.#set(this.fencesLate ? { ...aborted, lastProducerEpoch: -1 } : aborted);
  }

  get #nowMs(): number {
    return this.#cluster!.client.clock.wallMs();
  }

  #find(request: FakeRequest): object | Promise<object | null> {
    const body = request.body as messages.FindCoordinatorRequest;
    if (body.keyType !== 1) return this.#cluster!.groups.handle(request);
    const found = { nodeId: this.coordinator, host: `b${this.coordinator}`, port: 9092, errorCode: 0 };
    if (request.version < 4) return found;
    return { coordinators: body.coordinatorKeys.map((key) => ({ key, ...found })) };
  }

  #decide<Done extends object>(transactionalId: string, decide: Decide<Done>): Done | number {
    const current = this.ids.get(transactionalId) ?? null;
    try {
      let { next, reply } = decide(current, { nowMs: this.#nowMs, newProducerId: null });
      if (reply.kind === "needsProducerId") {
        const newProducerId = this.#cluster!.nextProducerId++;
        ({ next, reply } = decide(current, { nowMs: this.#nowMs, newProducerId }));
      }
      if (next !== null) this.#set(next);
      return reply.kind === "done" ? reply : ErrorCode.CONCURRENT_TRANSACTIONS;
    } catch (error) {
      if (error instanceof BrokerError) return error.code;
      throw error;
    }
  }

  #decideAt<Done extends object>({ broker }: FakeRequest, id: string, decide: Decide<Done>): Done | number {
    return broker === this.coordinator ? this.#decide(id, decide) : ErrorCode.NOT_COORDINATOR;
  }

  #set(transaction: Transaction): void {
    const { transactionalId, state, startedAtMs, timeoutMs } = transaction;
    const before = this.ids.get(transactionalId);
    this.ids.set(transactionalId, transaction);
    const { clock } = this.#cluster!.client;
    if (isEnding(state)) {
      if (this.markerDelayMs === 0) this.#writeMarkers(transaction);
      else clock.after(this.markerDelayMs, () => this.#writeMarkers(transaction));
    }
    if (state !== "Ongoing" || before?.startedAtMs === startedAtMs) return;
    clock.after(timeoutMs, () => {
      if (this.ids.get(transactionalId)?.startedAtMs === startedAtMs) this.expire(transactionalId);
    });
  }

  #writeMarkers(transaction: Transaction): void {
    const { transactionalId, producerId, producerEpoch, state, partitions } = transaction;
    const isCommit = state === "PrepareCommit";
    for (const [topic, indexes] of partitions) {
      if (topic === offsetsPartition.topic)
        this.#cluster!.groups.endTransaction({ producerId, producerEpoch, isCommit });
      else for (const index of indexes) this.#end1(topic, index, producerId, producerEpoch, isCommit);
    }
    this.ids.set(transactionalId, complete(transaction, this.#nowMs));
  }

  #end1(topic: string, index: number, producerId: number, epoch: number, isCommit: boolean): void {
    this.#cluster!.topics.get(topic)?.logs[index]?.endTransaction(producerId, epoch, isCommit);
  }

  #init(request: FakeRequest): object {
    const body = request.body as messages.InitProducerIdRequest;
    const { transactionalId, transactionTimeoutMs: timeoutMs, producerId, producerEpoch } = body;
    if (transactionalId === null)
      return { errorCode: 0, producerId: this.#cluster!.nextProducerId++, producerEpoch: 0 };
    const isNew = producerId < 0 || (this.revivesExpired && !this.ids.has(transactionalId));
    const present = isNew ? null : { producerId, producerEpoch };
    return identityResponse(
      this.#decideAt(request, transactionalId, (current, options) =>
        decideInit(current, { transactionalId, timeoutMs, present }, options),
      ),
    );
  }

  #end(request: FakeRequest): object {
    const { committed: isCommit, ...body } = request.body as messages.EndTxnRequest;
    const version = request.version >= 5 ? 2 : 0;
    return identityResponse(
      this.#decideAt(request, body.transactionalId, (current, options) =>
        decideEnd(current, { ...body, isCommit, version }, options),
      ),
    );
  }

  #add(
    sender: { readonly transactionalId: string; readonly producerId: number; readonly producerEpoch: number },
    partitions: readonly { readonly topic: string; readonly partition: number }[],
    version: number,
  ): number {
    const added = this.#decide(sender.transactionalId, (current, { nowMs }) =>
      decideAddPartitions(current, { ...sender, partitions }, { nowMs, version }),
    );
    return typeof added === "number" ? added : ErrorCode.NONE;
  }

  #addPartitions(request: FakeRequest): object {
    const body = request.body as messages.AddPartitionsToTxnRequest;
    const topics = body.v3AndBelowTopics;
    const sender = {
      transactionalId: body.v3AndBelowTransactionalId,
      producerId: body.v3AndBelowProducerId,
      producerEpoch: body.v3AndBelowProducerEpoch,
    };
    const added = topics.flatMap(({ name: topic, partitions }) =>
      partitions.map((partition) => ({ topic, partition })),
    );
    const isCoordinator = request.broker === this.coordinator;
    const partitionErrorCode = isCoordinator ? this.#add(sender, added, 0) : ErrorCode.NOT_COORDINATOR;
    const results = topics.map(({ name, partitions }) => ({
      name,
      resultsByPartition: partitions.map((partitionIndex) => ({ partitionIndex, partitionErrorCode })),
    }));
    return { errorCode: 0, resultsByTransaction: [], resultsByTopicV3AndBelow: results };
  }

  #addOffsets({ broker, body }: FakeRequest): object {
    if (broker !== this.coordinator) return { errorCode: ErrorCode.NOT_COORDINATOR };
    return { errorCode: this.#add(body, [offsetsPartition], 0) };
  }

  #verify(
    sender: { readonly transactionalId: string; readonly producerId: number; readonly producerEpoch: number },
    partition: { readonly topic: string; readonly partition: number },
  ): number {
    const found = this.#decide(sender.transactionalId, (current) => ({
      next: null,
      reply: findMissingPartitions(current, { ...sender, partitions: [partition] }),
    }));
    if (typeof found === "number") return found;
    return found.missing.length === 0 ? ErrorCode.NONE : ErrorCode.INVALID_TXN_STATE;
  }

  /** As the leader of a partition does before the first write of a transaction. */
  #checkProduce(
    { version, body }: FakeRequest,
    partition: { readonly topic: string; readonly partition: number },
    records: Uint8Array,
  ): number {
    if (!batch.isTransactional(records, 0)) return ErrorCode.NONE;
    const { transactionalId } = body as messages.ProduceRequest;
    const producerId = batch.producerId(records, 0);
    const producerEpoch = batch.producerEpoch(records, 0);
    const log = this.#cluster!.log(partition.topic, partition.partition);
    if (log.isOpenFor(producerId, producerEpoch)) return ErrorCode.NONE;
    const sender = { transactionalId: transactionalId!, producerId, producerEpoch };
    const code = version >= 12 ? this.#add(sender, [partition], 2) : this.#verify(sender, partition);
    if (code === ErrorCode.PRODUCER_FENCED) return ErrorCode.INVALID_PRODUCER_EPOCH;
    return code === ErrorCode.CONCURRENT_TRANSACTIONS ? ErrorCode.NOT_ENOUGH_REPLICAS : code;
  }
}

function identityResponse(done: { producerId: number; producerEpoch: number } | number): object {
  if (typeof done === "number") return { errorCode: done, producerId: -1, producerEpoch: -1 };
  return { errorCode: 0, producerId: done.producerId, producerEpoch: done.producerEpoch };
}
