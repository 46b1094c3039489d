// shell: all replicas of one broker (Kafka's replica manager). It follows the committed metadata: it opens
// and deletes logs, starts and stops leader and follower roles, and owns the pull streams and the checkpoint
// of high watermarks.
//
// No replica takes a role until the image has the registration of this process: an older image may name this
// broker as leader of an epoch in which an earlier process wrote. Idle partitions cost nothing: there is one
// timer, and sets of the partitions that need it.

import { limits } from "../../base/limits.ts";
import type { Timer } from "../../base/ports/clock.ts";
import type { Env } from "../../base/ports/env.ts";
import type { Uuid } from "../../base/uuid.ts";
import { BrokerError } from "../../proto/errors.ts";
import type { LogEnd, PeerStream, PullData, PullPositions } from "../../proto/peer/peer-api.ts";
import { DiskFullError, LogNotReadyError } from "../log/directories/directory-health.ts";
import {
  areEqual,
  canRecreateReplica,
  directoryOf,
  emptyImage,
  findPartition,
  isDirectoryLost,
  type MetadataDelta,
  type MetadataImage,
  type PartitionImage,
  type TopicImage,
} from "../metadata/image.ts";
import { schemasTopic } from "../metadata/schema-registry.ts";
import { ProducePurgatory } from "./delayed-produces.ts";
import { epochOfLastRecord } from "./epoch-divergence.ts";
import type { FollowerRole } from "./follower-role.ts";
import { HighWatermarkWriter } from "./high-watermark-writer.ts";
import { IsrProposals } from "./isr-proposals.ts";
import { Partition, type PartitionOwner } from "./partition.ts";
import { PartitionMap } from "./partition-map.ts";
import { CatchUpThrottle } from "./pull-pacing.ts";
import { PullStreams } from "./pull-streams.ts";
import type { BrokerStatus } from "./remote-replica.ts";
import { type ReplicaContext, replicationMetrics, TurnNotifications } from "./replica-context.ts";
import type { OpenedLog, ReplicaPlace, ReplicaSetOptions, TopicIdPartition } from "./replication-deps.ts";
import { strayFate } from "./stray-logs.ts";

type ReplicationEnv = Pick<Env, "clock" | "random" | "codecs" | "log" | "metrics">;

/** The gauges visit every replica, so a broker with more than this updates them less often than each tick. */
const gaugedPerTick = 1_000;

export class ReplicaSet implements PartitionOwner {
  readonly context: ReplicaContext;
  readonly #env: ReplicationEnv;
  readonly #options: ReplicaSetOptions;
  readonly #partitions = new PartitionMap<Partition>();
  readonly #streams: PullStreams;
  readonly #highWatermarks: HighWatermarkWriter;
  /** Partitions led here whose state may change just because time passes. */
  readonly #lagChecks = new Set<Partition>();
  /** Replicas whose logs could not be created yet. Each tick tries again. */
  readonly #uncreated = new PartitionMap<{ readonly id: TopicIdPartition }>();
  readonly #leaderless = new Set<Partition>();
  readonly #failedDirectories = new Set<Uuid>();
  /** Replicas in failed directories that have not started again in another one. */
  readonly #offline = new Set<Partition>();
  #image: MetadataImage = emptyImage;
  /** -1 until the image has the registration of this process. */
  #brokerEpoch = -1;
  #asideIds: readonly number[] = [];
  #timer: Timer | null = null;
  #hasCheckedLogs = false;
  /** If true, the gauges of the roles are out of date. */
  #haveRolesChanged = true;
  #ticksSinceGauges = 0;
  #isStopped = false;

  constructor(env: ReplicationEnv, options: ReplicaSetOptions) {
    this.#env = env;
    this.#options = options;
    const { clock, random, codecs } = env;
    const { nodeId } = options;
    const log = env.log.child({ component: "replication" });
    const metrics = replicationMetrics(env.metrics);
    const throttle = new CatchUpThrottle(
      () => options.catchUpBytesPerSecondMax?.() ?? Number.POSITIVE_INFINITY,
    );
    const identity = () => ({ nodeId, brokerEpoch: this.#brokerEpoch });
    const brokerStatus = (id: number): BrokerStatus => this.#brokerStatus(id);
    const alterPartition = options.alterPartition.bind(options);
    this.context = {
      nodeId,
      lagTimeMaxMs: options.lagTimeMaxMs,
      clock,
      codecs,
      log,
      metrics,
      proposals: new IsrProposals({ clock, random, log, identity, alterPartition }),
      notifications: new TurnNotifications(clock),
      purgatory: new ProducePurgatory(clock),
      throttle,
      tiers: options.tiers,
      brokerStatus,
      keepTail: (id, tail) => options.logs.keepTail(id, tail),
      hasRestartedMeanwhile: (id) =>
        brokerStatus(id).epoch >= (options.metadataEndAtStart ?? Number.POSITIVE_INFINITY),
      onEvent: options.onEvent.bind(options),
    };
    this.#highWatermarks = new HighWatermarkWriter(clock, log, options.highWatermarks);
    this.#streams = new PullStreams({
      clock,
      random,
      log,
      metrics,
      throttle,
      memory: options.memory,
      intake: options.intake ?? null,
      heldMsMax: options.lagTimeMaxMs / 5,
      connect: options.connect.bind(options),
      identity,
      peerAddressOf: (id) => {
        const broker = this.#image.brokers.get(id);
        return broker === undefined || broker.fenced ? null : `${broker.peerHost}:${broker.peerPort}`;
      },
      brokerStatus,
      partition: (topicId, partition) => this.#partitions.get(topicId, partition),
    });
    this.#timer = clock.after(this.#tickMs, () => this.#tick());
  }

  get #tickMs(): number {
    return Math.min(500, Math.max(20, this.#options.lagTimeMaxMs / 4));
  }

  /** Undefined if the image has no replica of this partition on this broker. */
  partition(topicId: Uuid, partition: number): Partition | undefined {
    return this.#partitions.get(topicId, partition);
  }

  partitions(): IterableIterator<Partition> {
    return this.#partitions.values();
  }

  cannotPullFrom(leaderId: number): boolean {
    return this.#streams.isStalled(leaderId);
  }

  /** These brokers are slow, so they leave the ISRs that can spare them. Replaces the previous list. */
  setAside(ids: readonly number[]): void {
    if (areEqual(ids, this.#asideIds)) return;
    this.#asideIds = ids;
    for (const partition of this.#partitions.values()) partition.clusterChanged();
  }

  /** Where the logs of partitions without a leader end, for an unclean election among several replicas. */
  leaderlessLogs(): LogEnd[] {
    const ends: LogEnd[] = [];
    const add = (
      { topicId, partition }: TopicIdPartition,
      end: Omit<LogEnd, keyof TopicIdPartition | "leaderEpoch">,
    ) => {
      const image = findPartition(this.#image, topicId, partition);
      if (image === undefined || image.leader >= 0 || image.replicas.length === 1) return;
      ends.push({ topicId, partition, leaderEpoch: image.leaderEpoch, ...end });
    };
    for (const partition of this.#leaderless) {
      if (partition.role === "offline") continue;
      const { log } = partition;
      add(partition.id, { lastEpoch: epochOfLastRecord(log), end: log.end, isSalvaged: false });
    }
    for (const { id } of this.#uncreated.values()) {
      const intact = this.#options.logs.salvagedEnd(id);
      if (intact !== null) add(id, { lastEpoch: intact.epoch, end: intact.end, isSalvaged: true });
    }
    return ends;
  }

  /** Accepts the pull stream of a follower. */
  pull(stream: PeerStream<PullData, PullPositions>): void {
    this.#streams.accept(stream);
  }

  /** Ends all roles and streams, and writes the high watermarks. The owner of the logs closes them. */
  async stop(): Promise<void> {
    if (this.#isStopped) return;
    this.#isStopped = true;
    this.#timer?.cancel();
    this.context.proposals.stop();
    for (const partition of this.#partitions.values()) partition.stop();
    this.context.purgatory.stop();
    this.#streams.close();
    await this.#highWatermarks.flush();
  }

  // ---- Committed metadata ----

  /**
   * Returns the delta that `applyImage` needs for the next image. That is `delta`, extended to all partitions
   * if this process's registration has changed, since every role depends on it.
   */
  deltaToApply(image: MetadataImage, delta: MetadataDelta): MetadataDelta {
    if (this.#registeredEpoch(image) === this.#brokerEpoch) return delta;
    const partitions = new Map<Uuid, Set<number>>();
    for (const [topicId, topic] of image.topics) partitions.set(topicId, new Set(topic.partitions.keys()));
    return { ...delta, partitions };
  }

  /**
   * Applies the next committed image. `delta` is the result of `deltaToApply`, or one of several parts of it:
   * with thousands of partitions, the caller lets other work run between them. All logs must be recovered
   * before this process registers.
   */
  applyImage(image: MetadataImage, delta: MetadataDelta): void {
    if (this.#isStopped) return;
    const before = this.#image;
    const epochBefore = this.#brokerEpoch;
    this.#image = image;
    this.#brokerEpoch = this.#registeredEpoch(image);
    if (this.#brokerEpoch >= 0 && !this.#hasCheckedLogs) this.#checkLogs(image);
    this.#applyDelta(image, delta);
    if (this.#brokerEpoch !== epochBefore) this.#streams.reopenAll();
    else this.#reopenStreams(before, image, delta);
    this.#recreateReplicas(image);
    this.#streams.imageChanged();
    this.#haveRolesChanged = true;
  }

  #registeredEpoch(image: MetadataImage): number {
    const registered = image.brokers.get(this.#options.nodeId);
    return registered?.incarnationId === this.#options.incarnationId ? registered.epoch : -1;
  }

  #brokerStatus(nodeId: number): BrokerStatus {
    const broker = this.#image.brokers.get(nodeId);
    if (broker === undefined) return { epoch: -1, eligible: false };
    return {
      epoch: broker.epoch,
      eligible: !broker.fenced && !broker.inControlledShutdown,
      rack: broker.rack,
      isSetAside: this.#asideIds.includes(nodeId),
    };
  }

  /**
   * Deals with what happened to the logs while this broker was down. The image has the registration of this
   * process, so it should be newer than they are. Must run before any log is created, because an empty log
   * would be mistaken for a lost one.
   */
  #checkLogs(image: MetadataImage): void {
    const { logs } = this.#options;
    const placeOf = ({ topicId, partition: index }: TopicIdPartition): ReplicaPlace | null => {
      const partition = findPartition(image, topicId, index);
      return partition !== undefined && this.#isReplica(partition) ? this.#placeOf(partition) : null;
    };
    this.#hasCheckedLogs = true;
    logs.checkAgainstMetadata(placeOf);
    for (const id of logs.list().filter((one) => placeOf(one) === null)) {
      this.#env.log.info({ ...id }, "the metadata does not assign this log to this broker");
      this.#dropLog(id, { wasAssigned: false });
    }
  }

  #placeOf(partition: PartitionImage): ReplicaPlace {
    const { nodeId } = this.#options;
    const { leader: leaderId, leaderEpoch } = partition;
    const leader = leaderId < 0 ? "none" : leaderId === nodeId ? "this" : "other";
    const registeredIds = this.#image.brokers.get(nodeId)?.directoryIds ?? [];
    return { directoryId: directoryOf(partition, nodeId), registeredIds, leaderEpoch, leader };
  }

  /** The metadata does not assign this log to this broker. */
  #dropLog(id: TopicIdPartition, { wasAssigned }: { wasAssigned: boolean }): void {
    const { logs } = this.#options;
    const fate = strayFate(this.#image, id, logs.lastEpochOf(id), wasAssigned);
    if (fate.kind === "delete") logs.delete(id, fate);
    else logs.setAside(id, fate.reason);
  }

  #applyDelta(image: MetadataImage, delta: MetadataDelta): void {
    for (const [topicId, { partitions }] of delta.removedTopics)
      for (const { partition } of partitions) this.#delete(topicId, partition);
    const reconfigured = this.#applyConfigs(image, delta);
    for (const [topicId, partitions] of delta.partitions) {
      const topic = image.topics.get(topicId);
      if (topic === undefined) continue;
      for (const index of partitions) {
        const partition = topic.partitions[index];
        if (partition !== undefined) this.#applyPartition(topic, partition);
      }
    }
    const affected = delta.brokers.size > 0 ? this.#partitions.values() : reconfigured;
    for (const partition of affected) partition.clusterChanged();
  }

  /** Sets the new configs, and returns the partitions that have one. */
  #applyConfigs(image: MetadataImage, delta: MetadataDelta): Partition[] {
    const affected: Partition[] = [];
    if (delta.configs.size === 0 && delta.brokers.size === 0) return affected;
    const prefix = "topic:";
    const keys = [...delta.configs].filter((key) => !key.startsWith("group:"));
    // A registration can turn the schema registry on or off, which decides its topic's flush policy.
    if (delta.brokers.size > 0) keys.push(`${prefix}${schemasTopic}`);
    const isForAll = keys.some((key) => !key.startsWith(prefix));
    const topicIds = isForAll
      ? image.topics.keys()
      : keys.map((key) => image.topicIdsByName.get(key.slice(prefix.length)));
    for (const topicId of topicIds) {
      if (topicId === undefined) continue;
      for (const partition of this.#partitions.topic(topicId).values()) {
        partition.setConfig(this.#options.configOf(partition.id.topicName));
        affected.push(partition);
      }
    }
    return affected;
  }

  /** Reconnects at once to leaders that have registered again, instead of after the reconnect pause. */
  #reopenStreams(before: MetadataImage, image: MetadataImage, delta: MetadataDelta): void {
    for (const id of delta.brokers)
      if (before.brokers.get(id)?.epoch !== image.brokers.get(id)?.epoch) this.#streams.reopen(id);
  }

  // ---- Replicas ----

  #isReplica(image: PartitionImage): boolean {
    return image.replicas.includes(this.#options.nodeId);
  }

  #applyPartition(topic: TopicImage, image: PartitionImage): void {
    const known = this.#partitions.get(topic.topicId, image.partition);
    if (!this.#isReplica(image)) {
      this.#delete(topic.topicId, image.partition);
      return;
    }
    // Before this process is registered, the image may be old and assign replicas that have moved since.
    if (known === undefined && this.#brokerEpoch < 0) return;
    const partition = known ?? this.#create(topic, image);
    partition?.applyImage(image, this.#brokerEpoch >= 0);
    if (partition !== undefined && image.leader < 0) this.#leaderless.add(partition);
    else if (partition !== undefined) this.#leaderless.delete(partition);
  }

  #create(topic: TopicImage, image: PartitionImage): Partition | undefined {
    const { topicId, name: topicName } = topic;
    const { partition: index } = image;
    if (this.#partitions.size >= limits.partitionsPerBrokerMax) {
      const fields = { topic: topicName, partition: index, most: limits.partitionsPerBrokerMax };
      this.#env.log.error(fields, "a replica was not created: this broker has reached its replica limit");
      return undefined;
    }
    const id: TopicIdPartition = { topicId, topicName, partition: index };
    const { nodeId } = this.#options;
    // An empty log must not take the place of one that is still eligible.
    const isAwaited = image.elr.includes(nodeId) && isDirectoryLost(this.#image, image, nodeId);
    const opened = isAwaited ? "later" : this.#openLog(id, this.#placeOf(image));
    if (opened === "later") {
      this.#uncreated.set(topicId, index, { id });
      return undefined;
    }
    this.#uncreated.delete(topicId, index);
    const partition = new Partition({
      id,
      owner: this,
      config: this.#options.configOf(topicName),
      opened,
      highWatermark: this.#options.highWatermarks.load(topicId, index),
    });
    this.#partitions.set(topicId, index, partition);
    const { directoryId } = partition;
    if (directoryId !== null && this.#failedDirectories.has(directoryId))
      partition.goOffline(`log directory ${directoryId} has failed`);
    return partition;
  }

  #openLog(id: TopicIdPartition, place: ReplicaPlace): OpenedLog | { failed: string } | "later" {
    try {
      return this.#options.logs.openOrCreate(id, place);
    } catch (error) {
      if (error instanceof DiskFullError || error instanceof LogNotReadyError) return "later";
      if (!(error instanceof BrokerError)) throw error;
      this.#env.log.error({ ...id, error: error.message }, "could not open the log of a partition");
      return { failed: error.message };
    }
  }

  #createMissing(): void {
    for (const { id } of [...this.#uncreated.values()]) {
      const topic = this.#image.topics.get(id.topicId);
      const image = topic?.partitions[id.partition];
      if (topic !== undefined && image !== undefined) this.#applyPartition(topic, image);
    }
  }

  #delete(topicId: Uuid, index: number): void {
    const partition = this.#partitions.get(topicId, index);
    const id = (partition ?? this.#uncreated.get(topicId, index))?.id;
    if (id === undefined) return;
    if (partition !== undefined) this.#remove(partition);
    this.#uncreated.delete(id.topicId, id.partition);
    if (this.#partitions.topic(id.topicId).size === 0) this.context.metrics.forgetTopic(id.topicName);
    this.#dropLog(id, { wasAssigned: true });
  }

  #remove(partition: Partition): void {
    partition.stop();
    this.#partitions.delete(partition.id.topicId, partition.id.partition);
    this.#lagChecks.delete(partition);
    this.#leaderless.delete(partition);
    this.#offline.delete(partition);
    this.#highWatermarks.remove(partition);
  }

  /**
   * Starts replicas of failed log directories again, empty and in another directory, as soon as that is safe.
   */
  #recreateReplicas(image: MetadataImage): void {
    for (const partition of [...this.#offline]) {
      const { topicId, partition: index } = partition.id;
      const topic = image.topics.get(topicId);
      const partitionImage = topic?.partitions[index];
      if (topic === undefined || partitionImage === undefined || partition.directoryId === null) continue;
      const { nodeId } = this.#options;
      // An unclean election has given up the log in the failed directory.
      const isGivenUp =
        partitionImage.leader >= 0 &&
        !partitionImage.elr.includes(nodeId) &&
        directoryOf(partitionImage, nodeId) !== partition.directoryId &&
        image.brokers.get(nodeId)?.directoryIds.includes(partition.directoryId) === false;
      if (this.#brokerEpoch < 0 || !(isGivenUp || canRecreateReplica(image, partitionImage, nodeId)))
        continue;
      this.#env.log.info(
        { ...partition.id },
        "recreating a replica from a failed log directory in another one",
      );
      this.#remove(partition);
      this.#options.logs.leave(partition.id, partition.directoryId);
      this.#applyPartition(topic, partitionImage);
    }
  }

  /** Takes all partitions in a failed log directory offline. */
  failDirectory(directoryId: Uuid): void {
    if (this.#failedDirectories.has(directoryId)) return;
    this.#failedDirectories.add(directoryId);
    this.#options.onDirectoryFailed(directoryId);
    for (const partition of [...this.#partitions.values()])
      if (partition.directoryId === directoryId)
        partition.goOffline(`log directory ${directoryId} has failed`);
  }

  // ---- For partitions ----

  follow(role: FollowerRole): void {
    this.#streams.follow(role);
  }

  unfollow(role: FollowerRole): void {
    this.#streams.unfollow(role);
  }

  followerDurable(role: FollowerRole): void {
    this.#streams.durableMoved(role);
  }

  scheduleLagCheck(partition: Partition): void {
    this.#lagChecks.add(partition);
  }

  highWatermarkMoved(partition: Partition): void {
    this.#highWatermarks.add(partition);
  }

  wentOffline(partition: Partition): void {
    this.#haveRolesChanged = true;
    this.#lagChecks.delete(partition);
    if (partition.directoryId === null) return;
    this.#offline.add(partition);
    this.failDirectory(partition.directoryId);
  }

  // ---- Time ----

  #tick(): void {
    const nowMs = this.#env.clock.monotonicMs();
    for (const partition of [...this.#lagChecks])
      if (!partition.checkLag()) this.#lagChecks.delete(partition);
    this.#streams.tick(nowMs);
    this.#highWatermarks.tick(nowMs);
    this.#createMissing();
    if (++this.#ticksSinceGauges * gaugedPerTick >= this.#partitions.size) {
      this.#ticksSinceGauges = 0;
      if (this.#haveRolesChanged) this.#updateGauges();
      this.context.metrics.lagMax.set(this.#streams.lagMax());
    }
    this.#timer = this.#env.clock.after(this.#tickMs, () => this.#tick());
  }

  #updateGauges(): void {
    this.#haveRolesChanged = false;
    const { metrics } = this.context;
    let leaders = 0;
    let offline = 0;
    let underReplicated = 0;
    let underMinIsr = 0;
    let reassigning = 0;
    for (const partition of this.#partitions.values()) {
      if (partition.role === "offline") offline++;
      const state = partition.leaderRole?.state;
      if (state === undefined) continue;
      leaders++;
      if (state.isUnderReplicated) underReplicated++;
      if (state.isBelowMinIsr) underMinIsr++;
      if (state.isAddingReplicas) reassigning++;
    }
    metrics.partitions.set(this.#partitions.size);
    metrics.leaders.set(leaders);
    metrics.offline.set(offline);
    metrics.underReplicated.set(underReplicated);
    metrics.underMinIsr.set(underMinIsr);
    metrics.reassigning.set(reassigning);
  }
}
