// test: a group coordinator over one partition in memory, with a clock that the test advances, and members
// that send requests as clients do.

import type { Log } from "../../../base/ports/log.ts";
import { realCodecs } from "../../../base/real/codecs.ts";
import { type Uuid, uuidFromBytes } from "../../../base/uuid.ts";
import type { JoinReply, SyncReply } from "../../../cluster/coordinator/classic/classic-group.ts";
import type { CoordinatorSettings } from "../../../cluster/coordinator/coordinator-settings.ts";
import { GroupCoordinator } from "../../../cluster/coordinator/group-coordinator.ts";
import type { GroupShard } from "../../../cluster/coordinator/group-shard.ts";
import type { OffsetResults } from "../../../cluster/coordinator/offsets/offsets.ts";
import type { ProducerIdentity } from "../../../cluster/coordinator/shard/coordinator-topic.ts";
import { tickMs } from "../../../cluster/coordinator/shard/paced-clock.ts";
import type { LedLog } from "../../../cluster/coordinator/shard/partition-journal.ts";
import { defaultShareBrokerSettings } from "../../../cluster/metadata/group-configs.ts";
import type { MetadataImage, TopicImage } from "../../../cluster/metadata/image.ts";
import { offsetsTopic } from "../../../cluster/metadata/internal-topics.ts";
import { BrokerError, type ErrorName, errorName } from "../../../proto/errors.ts";
import { encodeSubscription } from "../../../proto/kafka/consumer-protocol.ts";
import { ManualClock } from "../controller/manual-clock.ts";
import { noMetrics } from "../replication/named-batch.ts";
import { MemoryPartition } from "./memory-partition.ts";

export const fixtureSettings: CoordinatorSettings = {
  share: defaultShareBrokerSettings,
  initialRebalanceDelayMs: 500,
  disconnectGraceMs: 0,
  sessionTimeoutMinMs: 6_000,
  sessionTimeoutMaxMs: 1_800_000,
  groupSizeMax: 2_147_483_647,
  consumerSessionTimeoutMs: 45_000,
  consumerHeartbeatIntervalMs: 1_000,
  consumerGroupSizeMax: 2_147_483_647,
  consumerAssignors: ["uniform", "range"],
  consumerMigrationPolicy: "bidirectional",
  consumerProtocolEnabled: true,
  offsetsCommitTimeoutMs: 5_000,
  offsetMetadataBytesMax: 4_096,
  offsetsRetentionMs: 604_800_000,
  offsetsRetentionCheckIntervalMs: 600_000,
};

export class TurnClock extends ManualClock {
  /** A test changes it when the wall clock should jump. */
  wallSkewMs = 0;
  override wallMs = (): number => 1_000_000_000_000 + this.now + this.wallSkewMs;
  override endOfTurn = (run: () => void): void => void setImmediate(run);
}

/** Lets all pending work finish, while the clock stands still. */
export async function settle(): Promise<void> {
  for (let turn = 0; turn < 6; turn++) await new Promise<void>((resolve) => setImmediate(resolve));
}

export interface MemberOptions {
  readonly group?: string;
  readonly memberId?: string;
  readonly instance?: string | null;
  readonly version?: number;
  /** The metadata of each protocol, the preferred one first. */
  readonly protocols?: Readonly<Record<string, string | Uint8Array>>;
  readonly protocolType?: string;
  readonly sessionMs?: number;
  readonly rebalanceMs?: number;
}

export interface FixtureMember {
  readonly memberId: string;
  readonly generation: number;
  readonly joined: JoinReply;
}

export const bytesOf = (text: string): Uint8Array => new Uint8Array(Buffer.from(text));
export const textOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString();
export const subscription = (...topics: string[]): Uint8Array => encodeSubscription({ topics }, 1);

/** The name of the error that a call ended with; "NONE": there was none. */
export async function outcome(call: () => unknown): Promise<ErrorName | "NONE"> {
  try {
    const result = (await call()) as { errorCode?: number } | number | undefined;
    const code = typeof result === "number" ? result : (result?.errorCode ?? 0);
    return errorName(code);
  } catch (error) {
    if (error instanceof BrokerError) return error.errorName;
    throw error;
  }
}

export async function isSettled(promise: Promise<unknown>): Promise<boolean> {
  let isDone = false;
  const done = (): void => {
    isDone = true;
  };
  void promise.then(done, done);
  await settle();
  return isDone;
}

const nodeId = 1;

/** The ids of topics by name. Every topic exists, unless a test has deleted it. */
class TopicIds extends Map<string, Uuid> {
  readonly #deleted = new Set<string>();
  /** How often each topic was created again. */
  readonly #lives = new Map<string, number>();

  override get(name: string): Uuid | undefined {
    if (name === offsetsTopic) return super.get(name);
    if (this.#deleted.has(name)) return undefined;
    const bytes = new Uint8Array(Buffer.alloc(16, name));
    bytes[15] = this.#lives.get(name) ?? 0;
    return uuidFromBytes(bytes);
  }

  override delete(name: string): boolean {
    this.#deleted.add(name);
    return true;
  }

  createAgain(name: string): void {
    this.#deleted.delete(name);
    this.#lives.set(name, (this.#lives.get(name) ?? 0) + 1);
  }
}

interface CommitSender {
  readonly memberId?: string;
  readonly generation?: number;
  readonly instance?: string | null;
  readonly group?: string;
}

interface CommitOptions {
  readonly topic?: string;
  readonly partition?: number;
  readonly metadata?: string | null;
  readonly version?: number;
  readonly keepMs?: number;
}

export class GroupFixture {
  readonly clock = new TurnClock();
  readonly partition = new MemoryPartition();
  readonly halts: string[] = [];
  readonly logged: { text: string; fields: object }[] = [];
  readonly coordinator: GroupCoordinator;
  readonly settings: CoordinatorSettings;
  readonly #topicIds = new TopicIds();
  #ledLog: LedLog | null = null;
  #topic: TopicImage | null = null;
  #lastId = 0;

  constructor(settings: Partial<CoordinatorSettings> = {}) {
    this.settings = { ...fixtureSettings, ...settings };
    const write = (fields: object, text: string): void => void this.logged.push({ text, fields });
    const log: Log = { debug: write, info: write, warn: write, error: write, child: () => log };
    this.coordinator = new GroupCoordinator({
      nodeId,
      clock: this.clock,
      codecs: realCodecs,
      log,
      metrics: noMetrics,
      settings: this.settings,
      halt: (reason) => {
        this.halts.push(reason);
        throw new Error(`halted: ${reason}`);
      },
      image: () => this.#image(),
      ledLog: () => this.#ledLog,
    });
  }

  /** With a coordinator that leads the partition and has loaded it. */
  static async start(settings: Partial<CoordinatorSettings> = {}): Promise<GroupFixture> {
    const fixture = new GroupFixture(settings);
    fixture.lead();
    await settle();
    return fixture;
  }

  #image(): MetadataImage {
    const topic = this.#topic;
    return {
      topicIdsByName: this.#topicIds,
      topics: new Map(topic === null ? [] : [[topic.topicId, topic]]),
    } as unknown as MetadataImage;
  }

  #setLeader(leader: number): void {
    const partition = { partition: 0, leader, leaderEpoch: this.partition.leaderEpoch };
    this.#topic = { topicId: "t", name: offsetsTopic, partitions: [partition] } as unknown as TopicImage;
    this.#topicIds.set(offsetsTopic, "t");
    this.coordinator.imageChanged();
  }

  deleteTopics(...names: string[]): void {
    for (const name of names) this.#topicIds.delete(name);
    this.coordinator.imageChanged(names);
  }

  /** Topics with the names of deleted ones. */
  createTopics(...names: string[]): void {
    for (const name of names) this.#topicIds.createAgain(name);
    this.coordinator.imageChanged();
  }

  /** This broker leads, in a new epoch. */
  lead(): void {
    this.#ledLog = this.partition.lead();
    this.#setLeader(nodeId);
  }

  /** Another broker leads. */
  resign(): void {
    this.partition.resign();
    this.#ledLog = null;
    this.#setLeader(2);
  }

  /** Another broker leads, and then this one again. */
  async failOver(): Promise<void> {
    this.resign();
    await settle();
    this.partition.loseUncommitted();
    this.lead();
    await settle();
  }

  shard(group = "g"): GroupShard {
    return this.coordinator.shardFor(group);
  }

  /** Advances the clock tick by tick. */
  async pass(ms: number): Promise<void> {
    await settle();
    for (let passed = 0; passed < ms; passed += tickMs) {
      this.clock.advance(tickMs);
      await settle();
    }
  }

  stop(): void {
    this.coordinator.stop();
  }

  // ---- Requests ----

  join(options: MemberOptions = {}): Promise<JoinReply> {
    const { group = "g", instance = null, protocols = { range: subscription("t") } } = options;
    return this.shard(group).classic.join(group, {
      apiVersion: options.version ?? 9,
      memberId: options.memberId ?? "",
      groupInstanceId: instance,
      protocolType: options.protocolType ?? "consumer",
      clientId: "client",
      clientHost: "/127.0.0.1",
      protocols: Object.entries(protocols).map(([name, metadata]) => ({
        name,
        metadata: typeof metadata === "string" ? bytesOf(metadata) : metadata,
      })),
      sessionTimeoutMs: options.sessionMs ?? 10_000,
      rebalanceTimeoutMs: options.rebalanceMs ?? 30_000,
      newMemberId: `${instance ?? "client"}-${++this.#lastId}`,
    });
  }

  /** Gets a member id first, as clients of version 4 and newer do. */
  async joinTwice(options: MemberOptions = {}): Promise<JoinReply> {
    const { memberId } = await this.join(options);
    return this.join({ ...options, memberId });
  }

  sync(
    { memberId, generation }: { memberId: string; generation: number },
    assignments: Readonly<Record<string, string>> = {},
    names: { group?: string; instance?: string | null; type?: string | null; protocol?: string | null } = {},
  ): Promise<SyncReply> {
    const { group = "g", instance = null, type = null, protocol = null } = names;
    return this.shard(group).classic.sync(group, {
      memberId,
      generation,
      groupInstanceId: instance,
      protocolType: type,
      protocolName: protocol,
      assignments: Object.entries(assignments).map(([id, text]) => ({
        memberId: id,
        assignment: bytesOf(text),
      })),
    });
  }

  heartbeat(
    { memberId, generation }: { memberId: string; generation: number },
    { group = "g", instance = null }: { group?: string; instance?: string | null } = {},
  ): number {
    return this.shard(group).classic.heartbeat(group, { memberId, generation, groupInstanceId: instance });
  }

  leave(
    memberId: string,
    { group = "g", instance = null }: { group?: string; instance?: string | null } = {},
  ): number[] {
    return this.shard(group).classic.leave(group, [{ memberId, groupInstanceId: instance }]);
  }

  commit(sender: CommitSender, offset: number, options: CommitOptions = {}): Promise<OffsetResults[]> {
    const { group = "g" } = sender;
    return this.shard(group).offsets.commit(group, commitRequest(sender, offset, options));
  }

  /** TxnOffsetCommit. The coordinator of the transaction confirms that it has the partition. */
  async commitInTransaction(
    producer: ProducerIdentity,
    sender: CommitSender,
    offset: number,
    options: CommitOptions = {},
  ): Promise<OffsetResults[]> {
    const { group = "g" } = sender;
    const { offsets } = this.shard(group);
    const guard = offsets.guardTransaction(producer);
    const request = commitRequest(sender, offset, { version: 5, ...options });
    return await offsets.commitInTransaction(group, request, { producer, guard });
  }

  /** The marker of a producer with a higher epoch after each transaction, or with the same one. */
  endTransaction(
    { producerId, producerEpoch }: ProducerIdentity,
    isCommit: boolean,
    { raisesEpoch = true, coordinatorEpoch = 1, endNumber = 0 } = {},
  ): Promise<void> {
    const epoch = raisesEpoch ? producerEpoch + 1 : producerEpoch;
    return this.coordinator.endTransaction(0, {
      producerId,
      producerEpoch: epoch,
      coordinatorEpoch,
      isCommit,
      raisesEpoch,
      endNumber,
    });
  }

  /** The committed offset of one partition; -1: there is none. */
  committed(group = "g", topic = "t", partition = 0): number {
    const topics = this.shard(group).offsets.fetch(group, [{ name: topic, partitionIndexes: [partition] }]);
    return topics[0]!.partitions[0]!.committedOffset;
  }

  state(group = "g"): string {
    return this.shard(group).classic.find(group)?.state ?? "none";
  }

  /** A stable group, the leader first. Each member has the assignment "for <member id>". */
  async stable(count = 1, options: MemberOptions = {}): Promise<FixtureMember[]> {
    const { group = "g" } = options;
    const joins = Array.from({ length: count }, () => this.joinTwice(options));
    await this.pass(2 * this.settings.initialRebalanceDelayMs + 2 * tickMs);
    const members = (await Promise.all(joins)).map(toFixtureMember);
    members.sort((one, other) => Number(isLeader(other.joined)) - Number(isLeader(one.joined)));
    const assignments = Object.fromEntries(members.map(({ memberId }) => [memberId, `for ${memberId}`]));
    const syncs = members.map((member, index) =>
      this.sync(member, index === 0 ? assignments : {}, { group }),
    );
    await settle();
    await Promise.all(syncs);
    return members;
  }
}

function commitRequest(sender: CommitSender, offset: number, options: CommitOptions) {
  const { memberId = "", generation = -1, instance = null } = sender;
  const { topic = "t", partition = 0, metadata = null, version = 9, keepMs = -1 } = options;
  const committed = {
    partitionIndex: partition,
    committedOffset: offset,
    committedLeaderEpoch: 3,
    commitTimestamp: -1,
    committedMetadata: metadata,
  };
  return {
    memberId,
    generation,
    groupInstanceId: instance,
    apiVersion: version,
    retentionTimeMs: keepMs,
    topics: [{ name: topic, partitions: [committed] }],
  };
}

export const toFixtureMember = (joined: JoinReply): FixtureMember => ({
  memberId: joined.memberId,
  generation: joined.generationId,
  joined,
});

export const isLeader = ({ leader, memberId }: JoinReply): boolean => leader === memberId;
