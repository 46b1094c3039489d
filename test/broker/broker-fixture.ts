// test: the request handlers of three brokers with real replicas, in virtual time. The test acts as the
// controller.
import { MemoryBudget } from "../../base/memory-budget.ts";
import { realCodecs } from "../../base/real/codecs.ts";
import type { BrokerImage, MetadataImage } from "../../cluster/metadata/image.ts";
import { buildBatch } from "../../proto/batch/build.ts";
import { readBatches } from "../../proto/batch/read.ts";
import type { BrokerApi, RequestContext } from "../../proto/broker-api.ts";
import { BrokerError, ErrorCode, type ErrorName, errorName } from "../../proto/errors.ts";
import { type ApiName, apis, type RequestOf, type ResponseOf } from "../../proto/kafka/apis.ts";
import { defaultMessage } from "../../proto/kafka/codec.ts";
import { createBroker } from "../../services/broker/broker.ts";
import type { BrokerDeps, ControllerPort } from "../../services/broker/deps.ts";
import { ProducerIds } from "../../services/broker/producer-ids.ts";
import { TopicConfigs } from "../../services/config/dynamic-settings.ts";
import { resolveConfig } from "../../services/config/node-config.ts";
import { coordinatorSettingsOf } from "../../services/coordination/coordinators.ts";
import { hasOwnRegistration } from "../../services/membership/cluster-metadata.ts";
import { topicId, VirtualCluster } from "../support/replication/virtual-cluster.ts";

export const zero = "AAAAAAAAAAAAAAAAAAAAAA";

export class Fixture {
  readonly cluster: VirtualCluster;
  readonly brokers = new Map<number, BrokerApi>();
  readonly forwarded: Parameters<ControllerPort["forward"]>[0][] = [];
  answer: (request: Parameters<ControllerPort["forward"]>[0]) => Promise<Uint8Array> = () =>
    Promise.reject(new Error("no controller in this test"));
  allocations = 0;
  /** Whether the brokers can confirm that they lead. */
  confirmsLeaders = true;
  /** Answers as the coordinator of transactions. */
  confirm: BrokerDeps["transactionPartitions"]["confirm"] = async ({ partitions }) =>
    partitions.map((at) => ({ ...at, errorCode: ErrorCode.NONE, errorMessage: "" }));
  /** Replaces fields of the cluster's image. */
  changes: Partial<MetadataImage> = {};
  readonly watchers = new Set<() => void>();
  #cancel = new Set<() => void>();

  constructor(options: { minInsyncReplicas?: number; overrides?: string[]; partitions?: number } = {}) {
    this.cluster = new VirtualCluster({
      seed: 3,
      partitions: options.partitions ?? 1,
      flushPolicy: "durable",
      minInsyncReplicas: options.minInsyncReplicas ?? 2,
    });
    for (const node of this.cluster.nodes) this.brokers.set(node.nodeId, this.#broker(node.nodeId, options));
  }

  get image(): MetadataImage {
    const { image } = this.cluster.controller;
    const listener = (id: number, name: string, port: number) => ({ name, host: `broker-${id}`, port });
    const brokers = new Map(
      [...image.brokers].map(([id, broker]): [number, BrokerImage] => [
        id,
        { ...broker, rack: "r", listeners: [listener(id, "PLAINTEXT", 9092), listener(id, "INSIDE", 9093)] },
      ]),
    );
    return { ...image, brokers, ...this.changes };
  }

  get leader(): BrokerApi {
    return this.brokers.get(this.leaderId)!;
  }

  get leaderId(): number {
    return this.image.topics.get(topicId)!.partitions[0]!.leader;
  }

  get other(): BrokerApi {
    return this.brokers.get(this.leaderId === 1 ? 2 : 1)!;
  }

  #broker(nodeId: number, options: { overrides?: string[] }): BrokerApi {
    const overrides = [`node.id=${nodeId}`, ...(options.overrides ?? [])];
    const config = resolveConfig({ overrides });
    const image = (): MetadataImage => this.image;
    const node = this.cluster.nodes[nodeId - 1]!;
    const noCoordinator = (): never => {
      throw new BrokerError("NOT_COORDINATOR");
    };
    const refuse = async (): Promise<never> => noCoordinator();
    const controller: ControllerPort = {
      forward: (request) => {
        this.forwarded.push(request);
        return this.answer(request);
      },
      forwardChange: async (request) => ({
        body: await controller.forward(request),
        metadataEnd: 0,
        wasResent: false,
      }),
      allocateProducerIds: async () => ({
        errorCode: 0,
        firstProducerId: 1000 * ++this.allocations,
        count: 3,
      }),
    };
    const deps: BrokerDeps = {
      nodeId,
      clusterId: "cluster",
      clock: this.cluster.env.clock,
      random: this.cluster.random,
      metadata: {
        get image() {
          return image();
        },
        get isComplete() {
          return hasOwnRegistration({ nodeId, incarnationId: node.incarnationId }, image());
        },
        get isCurrent() {
          return this.isComplete;
        },
        watch: (listener) => {
          this.watchers.add(listener);
          return () => void this.watchers.delete(listener);
        },
      },
      replicas: {
        partition: (id, index) => this.cluster.nodes[nodeId - 1]!.replicas?.partition(id, index),
      },
      controller,
      hasLostController: () => false,
      leadership: { confirm: async (partitions) => new Set(this.confirmsLeaders ? partitions : []) },
      config,
      topicConfigs: new TopicConfigs(config, image),
      intake: { isClosed: false, onOpen: () => {} },
      memory: new MemoryBudget(config.memoryBudgetBytes ?? undefined),
      logDirs: () => [],
      // The handlers for topics only; there are no groups here.
      groups: {
        isLoading: false,
        heartbeatIntervalMs: () => 0,
        loadedShards: function* () {},
        shardFor: noCoordinator,
      },
      get shares() {
        return noCoordinator();
      },
      groupSettings: () => coordinatorSettingsOf(config),
      producerIds: new ProducerIds(controller, "cluster"),
      transactions: {
        isLoading: false,
        init: refuse,
        addPartitions: refuse,
        end: refuse,
        find: noCoordinator,
        all: function* () {},
      },
      transactionPartitions: { confirm: (request) => this.confirm(request) },
      markerWriter: { write: refuse },
    };
    return createBroker(deps);
  }

  context(change: Partial<RequestContext> = {}): RequestContext {
    const signal = {
      cancelled: false,
      onCancel: (run: () => void) => {
        this.#cancel.add(run);
        return () => void this.#cancel.delete(run);
      },
    };
    const clientHost = "/127.0.0.1";
    return {
      clientId: "c",
      clientHost,
      listenerName: "PLAINTEXT",
      principal: "User:ANONYMOUS",
      apiVersion: 11,
      signal,
      ...change,
    };
  }

  /** Runs the virtual time until the promise settles. */
  run<T>(promise: T | Promise<T>, withinMs = 20_000): Promise<T> {
    return this.cluster.world.run(Promise.resolve(promise), { withinMs });
  }
}

export async function fixture(options: ConstructorParameters<typeof Fixture>[0] = {}): Promise<Fixture> {
  const made = new Fixture(options);
  await made.cluster.world.runFor(2000);
  return made;
}

export function requestOf<Name extends ApiName>(
  name: Name,
  fields: Partial<RequestOf<Name>>,
): RequestOf<Name> {
  return { ...(defaultMessage(apis[name].request as never) as object), ...fields } as RequestOf<Name>;
}

export interface BatchOptions {
  producerId?: number;
  producerEpoch?: number;
  baseSequence?: number;
  isTransactional?: boolean;
}

export function clientBatch(value: string, options: BatchOptions = {}): Uint8Array {
  const { producerId = -1, baseSequence = -1, isTransactional = false } = options;
  const producerEpoch = options.producerEpoch ?? (producerId < 0 ? -1 : 0);
  const records = [{ key: null, value: Buffer.from(value), timestamp: 1_700_000_000_000, headers: [] }];
  return buildBatch({
    records,
    codecs: realCodecs,
    producerId,
    producerEpoch,
    baseSequence,
    isTransactional,
  });
}

export function produceRequest(
  acks: number,
  value = "v",
  topic = "flights",
  index = 0,
): RequestOf<"Produce"> {
  const partitionData = [{ index, records: clientBatch(value) }];
  return requestOf("Produce", { acks, timeoutMs: 1500, topicData: [{ name: topic, partitionData }] });
}

export function produced(response: ResponseOf<"Produce">): { error: ErrorName; baseOffset: number } {
  const [one] = response.responses[0]!.partitionResponses;
  return { error: errorName(one!.errorCode), baseOffset: one!.baseOffset };
}

export interface FetchOptions {
  offset?: number;
  maxWaitMs?: number;
  minBytes?: number;
  maxBytes?: number;
  partitions?: number[];
  currentLeaderEpoch?: number;
  lastFetchedEpoch?: number;
}

export function fetchRequest(options: FetchOptions = {}): RequestOf<"Fetch"> {
  const { offset = 0, maxWaitMs = 0, minBytes = 1, maxBytes = 1 << 20 } = options;
  const partitions = (options.partitions ?? [0]).map((partition) => ({
    partition,
    currentLeaderEpoch: options.currentLeaderEpoch ?? -1,
    fetchOffset: offset,
    lastFetchedEpoch: options.lastFetchedEpoch ?? -1,
    logStartOffset: -1,
    partitionMaxBytes: maxBytes,
    replicaDirectoryId: zero,
  }));
  return requestOf("Fetch", {
    maxWaitMs,
    minBytes,
    maxBytes,
    topics: [{ topic: "flights", topicId: zero, partitions }],
  });
}

export function values(response: ResponseOf<"Fetch">, at = 0): string[] {
  const { records } = response.responses[0]!.partitions[at]!;
  return [...readBatches(records!, realCodecs)].flatMap((one) =>
    one.records.map(({ value }) => Buffer.from(value!).toString()),
  );
}
