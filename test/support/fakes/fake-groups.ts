// test: the groups of the fake cluster, with the product's own coordinator and request handlers. One
// coordinator with a log in memory holds all groups; a test decides which broker coordinates which of them.
import type { Env } from "../../../base/ports/env.ts";
import type { VirtualWorld } from "../../../base/virtual/world.ts";
import { GroupCoordinator } from "../../../cluster/coordinator/group-coordinator.ts";
import type { GroupShard } from "../../../cluster/coordinator/group-shard.ts";
import type { WrittenRecord } from "../../../cluster/coordinator/state/group-image.ts";
import { emptyImage, type MetadataImage, type TopicImage } from "../../../cluster/metadata/image.ts";
import { offsetsTopic } from "../../../cluster/metadata/internal-topics.ts";
import type { RequestContext } from "../../../proto/broker-api.ts";
import { BrokerError, ErrorCode, errorName } from "../../../proto/errors.ts";
import { buildErrorResponse } from "../../../proto/kafka/api.ts";
import { type ApiDefinition, type ApiName, apis, type RequestOf } from "../../../proto/kafka/apis.ts";
import type { BrokerDeps } from "../../../services/broker/deps.ts";
import * as admin from "../../../services/broker/groups/group-admin.ts";
import * as members from "../../../services/broker/groups/members.ts";
import * as offsets from "../../../services/broker/groups/offsets.ts";
import { heartbeatOf } from "../coordinator/consumer-group.ts";
import { fixtureSettings } from "../coordinator/group-fixture.ts";
import { MemoryPartition } from "../coordinator/memory-partition.ts";
import { recordsOfGroup, type StandingGroup } from "./standing-groups.ts";

interface Cluster {
  readonly world: VirtualWorld;
  readonly topics: ReadonlyMap<string, { name: string; topicId: string; logs: readonly unknown[] }>;
}

interface GroupRequest {
  readonly broker: number;
  readonly api: ApiName;
  readonly version: number;
  readonly clientId: string;
  readonly body: unknown;
}

type Handler = (deps: BrokerDeps, request: never, context: RequestContext) => Promise<object>;
type PartitionsOfTransaction = Parameters<BrokerDeps["transactionPartitions"]["confirm"]>[0];

const handlers: Partial<Record<ApiName, Handler>> = {
  JoinGroup: members.handleJoinGroup,
  SyncGroup: members.handleSyncGroup,
  Heartbeat: members.handleHeartbeat,
  LeaveGroup: members.handleLeaveGroup,
  ConsumerGroupHeartbeat: members.handleConsumerGroupHeartbeat,
  OffsetCommit: offsets.handleOffsetCommit,
  TxnOffsetCommit: offsets.handleTxnOffsetCommit,
  OffsetFetch: offsets.handleOffsetFetch,
  OffsetDelete: offsets.handleOffsetDelete,
  ListGroups: admin.handleListGroups,
  DescribeGroups: admin.handleDescribeGroups,
  ConsumerGroupDescribe: admin.handleConsumerGroupDescribe,
  DeleteGroups: admin.handleDeleteGroups,
};

export const groupApis = ["FindCoordinator", ...Object.keys(handlers)] as readonly ApiName[];

const settings = {
  ...fixtureSettings,
  initialRebalanceDelayMs: 50,
  sessionTimeoutMinMs: 1,
  consumerSessionTimeoutMs: 5_000,
  consumerHeartbeatIntervalMs: 500,
};

export class FakeGroups {
  /** The broker of the groups that are not in `placed`. */
  coordinator = 1;
  /** Broker ids by group id. */
  readonly placed = new Map<string, number>();
  /** Called before the first offsets of a transaction are stored. Returns an error code. */
  checkTransaction: (request: PartitionsOfTransaction) => number = () => ErrorCode.NONE;
  readonly #cluster: Cluster;
  readonly #turn: (() => void)[] = [];
  #started: { env: Env; coordinator: GroupCoordinator } | null = null;
  #metadata = { shape: "", image: emptyImage };

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  /** With `code`, all groups in the request fail with that error. */
  async handle(request: GroupRequest, code: number | null = null): Promise<object | null> {
    const { api, body, version: apiVersion, clientId } = request;
    if (api === "FindCoordinator") return this.#find(request, code);
    const context = { apiVersion, clientId, clientHost: "/10.0.0.1" } as RequestContext;
    try {
      return await handlers[api]!(this.#depsOf(request.broker, code), body as never, context);
    } catch (error) {
      if (!(error instanceof BrokerError)) throw error;
      return buildErrorResponse(apis[api] as ApiDefinition, body, error) as object | null;
    }
  }

  // ---- What a test can read and change ----

  get shard(): GroupShard {
    return this.#running.coordinator.shardFor("");
  }

  /** The member ids, in either protocol. */
  members(groupId: string): string[] {
    const group = this.shard.store.group(groupId)?.consumer ?? this.shard.classic.find(groupId);
    return [...(group?.members.keys() ?? [])];
  }

  /** -1: the group has no offset for the partition. */
  committed(groupId: string, name: string, partition: number): number {
    const [topic] = this.shard.offsets.fetch(groupId, [{ name, partitionIndexes: [partition] }]);
    return topic!.partitions[0]!.committedOffset;
  }

  /** Adds a group with fixed members, or replaces those of a classic group. */
  add(groupId: string, group: StandingGroup & { coordinator?: number } = {}): void {
    if (group.coordinator !== undefined) this.placed.set(groupId, group.coordinator);
    this.shard.classic.forget(groupId);
    this.write(recordsOfGroup(groupId, group, this.#image));
    // Loads the members; until then the group would be listed as empty.
    this.shard.classic.find(groupId);
  }

  /** Stores an offset without a topic id, as Apache Kafka does, so the topic need not exist. */
  commit(groupId: string, topic: string, partition: number, offset: number, metadata = ""): void {
    const committedAtMs = this.#running.env.clock.wallMs();
    const value = { offset, leaderEpoch: 0, metadata, committedAtMs, expiresAtMs: -1, topicId: null };
    this.write([{ kind: "offset", groupId, topic, partition, value }]);
  }

  write(records: readonly WrittenRecord[]): void {
    void this.shard.store.propose(() => ({ records, reply: undefined }));
    this.#endTurn();
  }

  /** Removes a member without telling it, as if its session had timed out. */
  expire(groupId: string, memberId: string): void {
    const { classic, consumer } = this.shard;
    if (consumer.hasGroup(groupId)) {
      const sender = { clientId: "", clientHost: "", apiVersion: 1, newMemberId: "" };
      void consumer.heartbeat(heartbeatOf({ groupId, memberId, memberEpoch: -1 }), sender);
    } else classic.leave(groupId, [{ memberId, groupInstanceId: null }]);
  }

  endTransaction(end: { producerId: number; producerEpoch: number; isCommit: boolean }): void {
    void this.shard.offsets.endTransaction({ ...end, coordinatorEpoch: 0, raisesEpoch: false, endNumber: 0 });
    this.#endTurn();
  }

  // ---- The coordinator and its dependencies ----

  /** Started on first use, because its timers keep a world from going idle. */
  get #running(): { env: Env; coordinator: GroupCoordinator } {
    if (this.#started !== null) return this.#started;
    const env = this.#cluster.world.addNode("groups").start();
    const partition = new MemoryPartition();
    const coordinator = new GroupCoordinator({
      ...env,
      nodeId: 0,
      clock: {
        wallMs: () => env.clock.wallMs(),
        monotonicMs: () => env.clock.monotonicMs(),
        after: (delayMs, run) => env.clock.after(delayMs, run),
        endOfTurn: (run) => {
          if (this.#turn.push(run) === 1) env.clock.endOfTurn(() => this.#endTurn());
        },
      },
      settings,
      halt: (reason) => {
        throw new Error(`the group coordinator halted: ${reason}`);
      },
      image: () => this.#image,
      ledLog: () => partition.lead(),
    });
    this.#started = { env, coordinator };
    coordinator.imageChanged();
    this.#endTurn();
    return this.#started;
  }

  /** Also called early, so that a test's own changes take effect without running the world. */
  #endTurn(): void {
    while (this.#turn.length > 0) this.#turn.shift()!();
  }

  /** The same object until the topics change, since the coordinator caches by identity. */
  get #image(): MetadataImage {
    const own = { name: offsetsTopic, topicId: offsetsTopic, logs: [null] };
    const all = [own, ...this.#cluster.topics.values()];
    const shape = all.map(({ topicId, logs }) => `${topicId} ${logs.length}`).join();
    if (shape === this.#metadata.shape) return this.#metadata.image;
    const topics = all.map(({ name, topicId, logs }) => {
      const partitions = logs.map((_, partition) => ({ partition, leader: 0 }));
      return [topicId, { name, topicId, partitions } as unknown as TopicImage] as const;
    });
    const topicIdsByName = new Map(all.map(({ name, topicId }) => [name, topicId]));
    const end = this.#metadata.image.end + 1;
    this.#metadata = { shape, image: { ...emptyImage, end, topics: new Map(topics), topicIdsByName } };
    return this.#metadata.image;
  }

  #brokerOf(groupId: string): number {
    return this.placed.get(groupId) ?? this.coordinator;
  }

  #depsOf(broker: number, code: number | null): BrokerDeps {
    const { env, coordinator } = this.#running;
    const shard = (): GroupShard => {
      if (code !== null) throw new BrokerError(errorName(code));
      return this.shard;
    };
    const isHere = ({ groupId }: { groupId: string }): boolean => this.#brokerOf(groupId) === broker;
    const replica = {};
    return {
      random: env.random,
      metadata: { image: this.#image },
      groupSettings: () => settings,
      groups: {
        shardFor: (groupId: string) => {
          if (code === null && !isHere({ groupId })) throw new BrokerError("NOT_COORDINATOR");
          return shard();
        },
        loadedShards: () => [{ listGroups: () => shard().listGroups().filter(isHere) }],
        heartbeatIntervalMs: () => coordinator.heartbeatIntervalMs(),
      },
      replicas: { partition: () => replica },
      leadership: { confirm: async () => new Set([replica]) },
      transactionPartitions: {
        confirm: async (request: PartitionsOfTransaction) => [{ errorCode: this.checkTransaction(request) }],
      },
    } as unknown as BrokerDeps;
  }

  #find({ version, body }: GroupRequest, code: number | null): object {
    const find = (key: string) => {
      if (code !== null) return { key, nodeId: -1, host: "", port: -1, errorCode: code, errorMessage: null };
      const nodeId = this.#brokerOf(key);
      return { key, nodeId, host: `b${nodeId}`, port: 9092, errorCode: 0, errorMessage: null };
    };
    const { key, coordinatorKeys } = body as RequestOf<"FindCoordinator">;
    return version >= 4 ? { coordinators: coordinatorKeys.map(find) } : find(key);
  }
}
