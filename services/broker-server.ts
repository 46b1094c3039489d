// shell: the parts of a node that only a broker has, created in the order in which they need each other:
//
//   settings -> logs -> replicas -> coordinators -> directory reports -> registration -> handlers -> gate
//
// It follows the metadata: each image changes the replicas first, then the other parts.

import type { MemoryBudget } from "../base/memory-budget.ts";
import type { Env } from "../base/ports/env.ts";
import type { ObjectStore } from "../base/ports/object-store.ts";
import type { Uuid } from "../base/uuid.ts";
import type { GroupCoordinator } from "../cluster/coordinator/group-coordinator.ts";
import type { TransactionCoordinator } from "../cluster/coordinator/transactions/coordinator.ts";
import type { CleaningExecutor } from "../cluster/log/cleaning/cleaning-executor.ts";
import type { MetadataDelta, MetadataImage } from "../cluster/metadata/image.ts";
import { knownVersions, requiredVersion } from "../cluster/metadata/metadata-version.ts";
import type { RaftNode } from "../cluster/raft/driver/raft-node.ts";
import type { Partition } from "../cluster/replication/partition.ts";
import { ReplicaSet } from "../cluster/replication/replica-set.ts";
import type { Tiering } from "../cluster/tiering/tiering.ts";
import type { GatedBroker } from "../proto/broker-api.ts";
import { isCopy } from "../proto/mirror.ts";
import type { Peers, RegisteredListener } from "../proto/peer/peer-api.ts";
import { createBroker } from "./broker/broker.ts";
import { ProducerIds } from "./broker/producer-ids.ts";
import { type Cleaner, nodeCleaners } from "./cleaning/cleaner.ts";
import { ProduceCompression } from "./compression/produce-compression.ts";
import { slowThresholdMs, TopicConfigs } from "./config/dynamic-settings.ts";
import { newlyIgnoredSettings } from "./config/ignored-settings.ts";
import type { NodeConfig } from "./config/node-config.ts";
import { BrokerShares } from "./coordination/broker-shares.ts";
import {
  coordinatorSettingsOf,
  createGroupCoordinator,
  createTransactionCoordinator,
} from "./coordination/coordinators.ts";
import { MarkerWriter } from "./coordination/marker-writer.ts";
import { TransactionPartitions } from "./coordination/transaction-partitions.ts";
import { type BrokerIdentity, BrokerLifecycle } from "./membership/broker-lifecycle.ts";
import type { MetadataFollower, MetadataHolder } from "./membership/cluster-metadata.ts";
import type { ControllerChannel } from "./membership/controller-channel.ts";
import type { ControllerApi } from "./membership/controller-requests.ts";
import { LeadershipCheck } from "./membership/leadership-check.ts";
import type { PeerConnections } from "./membership/peer-connections.ts";
import { PeerReachability } from "./membership/peer-reachability.ts";
import { BrokerMonitoring } from "./monitoring/broker-monitoring.ts";
import { connectionError } from "./peer/probe.ts";
import type { NodeProblem, ProblemSource } from "./problems/node-problem.ts";
import { BrokerSchemas } from "./schemas/broker-schemas.ts";
import { ProduceValidation } from "./schemas/produce-validation.ts";
import type { Audit } from "./security/audit-event.ts";
import { createGate } from "./security/gate/gate.ts";
import type { NodeTls } from "./security/node-tls.ts";
import { brokerQuotas } from "./security/quotas/broker-quotas.ts";
import { SlowVerdict } from "./speed/slow-verdict.ts";
import { SpeedMeter } from "./speed/speed-meter.ts";
import { createTiering } from "./storage/broker-tiering.ts";
import { DirectoryAssignments } from "./storage/directory-assignments.ts";
import { directoryUses, noteApplied, noteRegistration } from "./storage/directory-uses.ts";
import { DiskTrouble } from "./storage/disk-trouble.ts";
import { LeaderRounds } from "./storage/leader-rounds.ts";
import { type LogDirectories, logDirStates } from "./storage/log-directories.ts";
import { BrokerLogs, metadataTopic } from "./storage/replica-logs.ts";
import type { NodeTimeline } from "./timeline/timeline.ts";

/** Where clients and other nodes connect. Known once the node listens. */
export interface AdvertisedAddresses {
  readonly listeners: readonly RegisteredListener[];
  /** Only if this broker serves the schema registry. */
  readonly schemas?: readonly RegisteredListener[] | undefined;
  readonly peer: { readonly host: string; readonly port: number };
}

interface BrokerServerOptions {
  readonly config: NodeConfig;
  readonly env: Env;
  readonly broker: BrokerIdentity;
  readonly directories: LogDirectories;
  readonly memory: MemoryBudget;
  /** For tiered storage; null if ottla.remote.url is not set. */
  readonly store: ObjectStore | null;
  readonly tls: NodeTls;
  readonly raft: RaftNode;
  readonly metadata: MetadataHolder;
  readonly peers: Peers;
  /** To other brokers. */
  readonly connections: PeerConnections;
  readonly controllers: PeerConnections;
  /** The controller of this node; null: it has none. */
  readonly localController: ControllerApi | null;
  readonly controller: ControllerChannel;
  readonly executor: CleaningExecutor;
  readonly timeline: NodeTimeline;
  readonly audit: Audit;
  readonly problems: ProblemSource;
  /** The result of `notReady` may have changed. */
  readonly onReadinessChange: () => void;
}

const probeTimeoutMsMin = 1_000;
const noLimits = { retentionMs: -1, retentionBytes: -1 };

const levelTooLow =
  `ottla.brokers.per.node needs metadata.version ${requiredVersion.extraBrokers}; once every node ` +
  "runs this release, run `ottla cluster upgrade` and restart this node";

const outdatedDirectory =
  "a log directory is a copy from before this broker's last run, or " +
  "has lost files since. Its replicas catch " +
  "up before they lead; a partition without another replica continues from what is here";

export class BrokerServer implements MetadataFollower {
  readonly logs: BrokerLogs;
  readonly tiering: Tiering;
  readonly replicas: ReplicaSet;
  readonly groups: GroupCoordinator;
  readonly shares: BrokerShares;
  readonly transactions: TransactionCoordinator;
  readonly transactionPartitions: TransactionPartitions;
  readonly markerWriter: MarkerWriter;
  readonly leadership: LeadershipCheck;
  readonly schemas: BrokerSchemas;
  readonly monitoring: BrokerMonitoring;
  readonly handlers: GatedBroker;
  readonly reachability: PeerReachability;
  readonly verdict: SlowVerdict;
  readonly #options: BrokerServerOptions;
  readonly #topicConfigs: TopicConfigs;
  readonly #producerIds: ProducerIds;
  readonly #compression: ProduceCompression;
  readonly #diskTrouble: DiskTrouble;
  readonly #meter: SpeedMeter;
  readonly #rounds: readonly LeaderRounds[];
  readonly #cleaners: readonly Cleaner[];
  readonly #assignments: DirectoryAssignments;
  readonly #lifecycle: BrokerLifecycle;
  #features: MetadataImage["features"] | null = null;
  #checkedConfigs: MetadataImage["configs"] | null = null;
  #wasComplete = false;
  #outdatedPaths: string[] = [];
  /** Why the controller permanently refuses this broker. */
  #refusal: string | null = null;

  constructor(options: BrokerServerOptions) {
    const { config, env, broker, directories, metadata, connections, controller } = options;
    this.#options = options;
    // Replicas are created and led with the settings of the image that is being applied.
    const topicConfigs = new TopicConfigs(config, () => metadata.applying);
    this.#topicConfigs = topicConfigs;
    this.logs = new BrokerLogs({
      clock: env.clock,
      host: env.host,
      directories: directories.data,
      configOf: (topic) => topicConfigs.logConfig(topic),
    });
    this.#diskTrouble = new DiskTrouble({ ...env, directories, graceMs: config.replicaLagTimeMaxMs });
    this.reachability = this.#createReachability();
    this.tiering = this.#createTiering();
    this.replicas = this.#createReplicas();
    const { logs, replicas } = this;
    const settings = coordinatorSettingsOf(config, topicConfigs);
    const image = (): MetadataImage => metadata.image;
    const { nodeId } = broker;
    const connect = (id: number) => this.reachability.watch(id, connections.connect(id));
    const isBehind = (): boolean => !metadata.isCurrent;
    this.groups = createGroupCoordinator({ env, nodeId, settings, replicas, image, isBehind });
    const partition: ReplicaSet["partition"] = (topicId, index) => replicas.partition(topicId, index);
    const parts = { ...env, nodeId, groups: this.groups, image, connect };
    this.shares = new BrokerShares({
      ...parts,
      settings: settings.share,
      memory: options.memory,
      replica: partition,
      partitionLags: (request) => this.monitoring.partitionLags(request),
      retention: (topicName) => topicConfigs.retention(topicName),
      segmentsAround: ({ id }, offset) => this.tiering.remoteLogOf(id)?.segmentsAround(offset),
    });
    this.monitoring = new BrokerMonitoring({ ...parts, replicas }, this.shares);
    const producerIds = new ProducerIds(controller, directories.clusterId);
    this.#producerIds = producerIds;
    const markerWriter = new MarkerWriter({ nodeId, groups: this.groups, image, partition, connect });
    this.markerWriter = markerWriter;
    this.transactions = createTransactionCoordinator({
      env,
      nodeId,
      config,
      replicas,
      producerIds,
      markerWriter,
      image,
    });
    const coordinator = this.transactions;
    this.transactionPartitions = new TransactionPartitions({ nodeId, coordinator, image, connect });
    this.#rounds = this.#createRounds();
    this.#cleaners = nodeCleaners({
      ...options,
      logs,
      topicConfigs,
      image: () => metadata.applying,
    });
    this.#assignments = this.#createAssignments();
    this.#meter = this.#createMeter();
    this.verdict = new SlowVerdict({ ...options, nodeId, replicas, image });
    this.#lifecycle = this.#createLifecycle();
    this.leadership = new LeadershipCheck({ clock: env.clock, metadata, controller, connect });
    this.schemas = new BrokerSchemas({ ...options, replicas, leadership: this.leadership, connect });
    // Above what back-pressure admits, so that a busy thread slows producers down.
    const heldBytesMax = 2 * options.memory.of.requests.bytes;
    this.#compression = new ProduceCompression({ env, topicConfigs, heldBytesMax });
    const handlers = createBroker({
      nodeId: broker.nodeId,
      clusterId: directories.clusterId,
      clock: env.clock,
      random: env.random,
      metadata,
      replicas,
      controller,
      leadership: this.leadership,
      hasLostController: () => this.#lifecycle.hasLostController,
      config,
      tls: options.tls,
      topicConfigs,
      intake: directories.intake,
      memory: this.#options.memory,
      quotas: brokerQuotas(config, env, () => metadata.image.quotas),
      compression: this.#compression,
      validation: new ProduceValidation(options, this.schemas),
      groups: this.groups,
      shares: this.shares,
      groupSettings: () => settings,
      producerIds,
      transactions: this.transactions,
      transactionPartitions: this.transactionPartitions,
      markerWriter,
      problems: options.problems,
      logDirs: () => logDirStates(directories.data, env.disk, () => replicas.partitions(), this.tiering),
    });
    this.handlers = createGate(handlers, options);
    this.#connectParts();
  }

  #createAssignments(): DirectoryAssignments {
    const { env, broker, controller, metadata } = this.#options;
    const { logs, replicas } = this;
    return new DirectoryAssignments({
      clock: env.clock,
      random: env.random,
      log: env.log,
      broker,
      controller,
      image: () => metadata.image,
      // A replica that is not set up yet may have two logs.
      directoryOf: (topicId, partition) =>
        replicas.partition(topicId, partition) ? logs.directoryOf(topicId, partition) : null,
    });
  }

  #createRounds(): LeaderRounds[] {
    const { config, env } = this.#options;
    const every = (intervalMs: number, visit: (partition: Partition) => void): LeaderRounds =>
      new LeaderRounds({ clock: env.clock, intervalMs, partitions: () => this.replicas.partitions(), visit });
    return [
      every(config.retentionCheckIntervalMs, (partition) => {
        partition.abortCopiedTransactions();
        const { id, leaderRole } = partition;
        const { deletes, ...limits } = this.#topicConfigs.retention(id.topicName);
        // The log start of a copy follows that of its source.
        const ownLimits = deletes && !isCopy(partition.config.mirror) ? limits : noLimits;
        if (this.tiering.enforceRetention(partition, ownLimits)) return;
        if (deletes && (limits.retentionMs >= 0 || limits.retentionBytes >= 0))
          leaderRole?.enforceRetention(limits);
      }),
      every(config.values.need("producer.id.expiration.check.interval.ms"), ({ leaderRole }) =>
        leaderRole?.expireProducers(env.clock.wallMs() - config.producerExpirationMs),
      ),
    ];
  }

  #createReachability(): PeerReachability {
    const { config, env, broker, peers, metadata, raft } = this.#options;
    // Two probes in a row must fail, which takes longer than a broker may be silent.
    const timeoutMs = Math.max(probeTimeoutMsMin, (2 * config.sessionTimeoutMs) / 3);
    return new PeerReachability({
      clock: env.clock,
      log: env.log,
      nodeId: broker.nodeId,
      image: () => (metadata.isCurrent ? metadata.image : null),
      hasController: () => raft.leaderId() >= 0,
      cannotPullFrom: (id) => this.replicas.cannotPullFrom(id),
      probe: (address) => connectionError(peers, address, timeoutMs),
      onChange: () => this.#lifecycle.sendHeartbeatSoon(),
    });
  }

  #createMeter(): SpeedMeter {
    const { config, env, broker, directories, connections, metadata } = this.#options;
    const { bytesProduced, bytesFetched } = this.replicas.context.metrics;
    return new SpeedMeter({
      env,
      nodeId: broker.nodeId,
      image: () =>
        metadata.isComplete && slowThresholdMs(config, metadata.image) >= 0 ? metadata.image : null,
      directories: () => directories.working.map(({ path }) => path),
      connect: (id) => connections.connect(id),
      clientBytes: () => bytesProduced.total + bytesFetched.total,
    });
  }

  #createTiering(): Tiering {
    return createTiering({
      ...this.#options,
      clusterId: this.#options.directories.clusterId,
      topicConfigs: this.#topicConfigs,
      replica: (topicId, partition) => this.replicas.partition(topicId, partition),
    });
  }

  #createReplicas(): ReplicaSet {
    const { config, env, broker, directories, connections, controller, timeline } = this.#options;
    return new ReplicaSet(env, {
      nodeId: broker.nodeId,
      incarnationId: broker.incarnationId,
      metadataEndAtStart: directories.metadata.opened({ topicName: metadataTopic, partition: 0 })!.end,
      logs: this.logs,
      highWatermarks: this.logs,
      configOf: (topic) => this.#topicConfigs.partitionConfig(topic),
      lagTimeMaxMs: config.replicaLagTimeMaxMs,
      catchUpBytesPerSecondMax: () => this.#topicConfigs.catchUpBytesPerSecondMax(),
      intake: directories.intake,
      memory: this.#options.memory,
      tiers: this.tiering,
      connect: (id) => this.reachability.watch(id, connections.connect(id)),
      alterPartition: (request) => controller.alterPartition(request),
      onDirectoryFailed: (id) => directories.failed.add(id),
      onEvent: (event) => timeline.addReplicaEvent(event),
    });
  }

  #createLifecycle(): BrokerLifecycle {
    const { config, env, broker, directories, raft, metadata, controllers, timeline } = this.#options;
    return new BrokerLifecycle({
      clock: env.clock,
      random: env.random,
      log: env.log.child({ component: "lifecycle" }),
      broker,
      heartbeatIntervalMs: config.heartbeatIntervalMs,
      sessionTimeoutMs: config.sessionTimeoutMs,
      leaderId: () => raft.leaderId(),
      trouble: () => ({
        stalledDirectoryIds: this.#diskTrouble.stalledIds,
        strainedDirectoryIds: this.#diskTrouble.strainedIds,
        unreachableBrokerIds: this.reachability.unreachableIds,
        speed: this.#meter.speed,
        slowBroker: this.verdict.slowBroker,
      }),
      onVerdict: (slowBroker) => this.verdict.accept(slowBroker),
      connect: (id) => controllers.connect(id),
      local: this.#options.localController,
      metadataEnd: () => metadata.image.end,
      offlineDirectoryIds: () => [...directories.failed.ids].filter((id) => this.#assignments.isReported(id)),
      leaderlessLogs: () => this.replicas.leaderlessLogs(),
      onRegistered: (outdatedIds) => {
        this.#assignments.registered();
        noteRegistration(directories, broker);
        const outdated = directories.data.filter(({ identity }) =>
          outdatedIds.includes(identity.directoryId),
        );
        this.#outdatedPaths = outdated.map(({ path }) => path);
        for (const directory of this.#outdatedPaths) env.log.error({ directory }, outdatedDirectory);
      },
      onEvent: ({ kind, ...detail }) => timeline.add(kind, { broker: broker.nodeId, ...detail }),
      onChange: () => {
        metadata.noteFenced(this.#lifecycle.isFenced);
        this.#options.onReadinessChange();
      },
      onRefused: (error, message) => {
        const isLevelTooLow = error === "UNSUPPORTED_VERSION" && this.#options.config.parentId !== null;
        const reason = isLevelTooLow ? levelTooLow : message;
        this.#refusal = `the controller refuses this broker: ${error}: ${reason}`;
        env.log.error({ error }, this.#refusal);
      },
    });
  }

  #connectParts(): void {
    const { directories, onReadinessChange } = this.#options;
    this.logs.onOpened(({ topicId, partition }) => this.#assignments.logOpened(topicId, partition));
    this.#assignments.onReported(() => this.#lifecycle.sendHeartbeatSoon());
    directories.failed.onFailure((id) => {
      this.replicas.failDirectory(id);
      this.#lifecycle.sendHeartbeatSoon();
      onReadinessChange();
    });
  }

  get isRegistered(): boolean {
    return this.#options.broker.epoch >= 0;
  }

  registrationProblems(): NodeProblem[] {
    if (this.#refusal !== null) return [{ kind: "registration-refused", text: this.#refusal }];
    const detail = this.#outdatedPaths.join(", ");
    return detail === ""
      ? []
      : [{ kind: "directory-outdated", text: outdatedDirectory, detail, isNote: true }];
  }

  /** Why this broker cannot serve; empty when it can. */
  notReady(): string[] {
    const { directories, metadata, raft } = this.#options;
    const reasons: string[] = [];
    const { unrecovered } = this.logs;
    if (unrecovered > 0) reasons.push(`logs are being recovered, ${unrecovered} are left`);
    if (this.#refusal !== null) reasons.push(this.#refusal);
    if (raft.leaderId() < 0) reasons.push("no controller is known");
    if (!this.isRegistered) reasons.push("the broker is not registered");
    else if (this.#lifecycle.isFenced || !metadata.isComplete) reasons.push("the broker is fenced");
    if (directories.workingIds.length === 0) reasons.push("no log directory works");
    return reasons;
  }

  /** `uncleanDirectoryIds`: directories whose replicas may have lost records. */
  register({ listeners, schemas, peer }: AdvertisedAddresses, uncleanDirectoryIds: Uuid[]): void {
    const { config, broker, directories } = this.#options;
    this.#lifecycle.start({
      nodeId: broker.nodeId,
      rack: config.rack,
      parentId: config.parentId,
      hasRemoteStore: this.#options.store !== null,
      clusterId: directories.clusterId,
      incarnationId: broker.incarnationId,
      directoryIds: directories.workingIds,
      uncleanDirectoryIds,
      ...directories.damage(config.flushPolicy),
      directoryUses: directoryUses(directories),
      listeners: [...listeners, ...(schemas ?? [])],
      peerHost: peer.host,
      peerPort: peer.port,
      // An older controller would ignore the parent, and put two replicas on one machine.
      versionMin: config.parentId === null ? knownVersions.min : requiredVersion.extraBrokers,
      versionMax: knownVersions.max,
    });
  }

  /** Resolves when the controller has moved the leaderships of this broker, or after `timeoutMs`. */
  async shutDown(options: { timeoutMs: number }): Promise<void> {
    await this.#lifecycle.shutDown(options);
  }

  async stop(): Promise<void> {
    this.#compression.stop();
    this.tiering.stop();
    this.#lifecycle.stop();
    this.#diskTrouble.stop();
    this.#meter.stop();
    this.verdict.stop();
    this.reachability.stop();
    this.schemas.stop();
    this.monitoring.stop();
    for (const rounds of this.#rounds) rounds.stop();
    for (const cleaner of this.#cleaners) cleaner.stop();
    this.#assignments.stop();
    this.transactions.stop();
    this.shares.leader.stop();
    this.groups.stop();
    await this.replicas.stop();
    this.logs.stop();
  }

  controllerChanged(): void {
    this.#lifecycle.controllerChanged();
  }

  deltaToApply(image: MetadataImage, delta: MetadataDelta): MetadataDelta {
    return this.replicas.deltaToApply(image, delta);
  }

  apply(image: MetadataImage, part: MetadataDelta): void {
    this.replicas.applyImage(image, part);
  }

  applied(image: MetadataImage, delta: MetadataDelta): void {
    const { metadata, onReadinessChange } = this.#options;
    if (metadata.isComplete !== this.#wasComplete) {
      this.#wasComplete = metadata.isComplete;
      onReadinessChange();
    }
    this.groups.imageChanged([...delta.removedTopics.values()].map(({ name }) => name));
    if (metadata.isComplete) this.#producerIds.notePosition(image.nextProducerId);
    this.transactions.imageChanged();
    this.tiering.imageChanged();
    if (delta.brokers.size > 0) this.schemas.brokersChanged();
    this.#assignments.metadataApplied(delta);
    if (metadata.isComplete) noteApplied(this.#options.directories, image);
    if (delta.configs.size > 0 || image.features !== this.#features) this.logs.configsChanged();
    this.#features = image.features;
    if (metadata.isComplete) this.#warnOfIgnoredSettings(image);
    this.#lifecycle.metadataApplied();
  }

  #warnOfIgnoredSettings({ configs }: MetadataImage): void {
    if (configs === this.#checkedConfigs) return;
    for (const [warning, owners] of newlyIgnoredSettings(this.#checkedConfigs, configs))
      this.#options.env.log.warn({ setFor: owners.slice(0, 10).join(", "), count: owners.length }, warning);
    this.#checkedConfigs = configs;
  }
}
