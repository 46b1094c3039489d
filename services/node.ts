// shell: one node: log directories, Raft, the cluster's metadata, and a broker where the roles say so. Each
// part is created from those before it:
//
//   log directories -> Raft -> metadata (with the controller) -> connections -> controller channel -> broker
//
// The caller then opens the listeners for `peer` and `broker`, and calls `begin` with their addresses.

import type { MemoryBudget } from "../base/memory-budget.ts";
import type { Env } from "../base/ports/env.ts";
import type { ObjectStore } from "../base/ports/object-store.ts";
import { randomUuid, type Uuid, zeroUuid } from "../base/uuid.ts";
import { sleep } from "../base/with-timeout.ts";
import type { BootstrapUser } from "../cluster/controller/users.ts";
import type { CleaningExecutor } from "../cluster/log/cleaning/cleaning-executor.ts";
import { StepwiseExecutor } from "../cluster/log/cleaning/cleaning-pass.ts";
import type { LogDirectory } from "../cluster/log/directories/log-directory.ts";
import { retryWhileDiskFull } from "../cluster/log/durability/atomic-file.ts";
import { LogDamagedError } from "../cluster/log/recovery.ts";
import type { ReplicaLog } from "../cluster/log/replica-log.ts";
import type { MetadataImage } from "../cluster/metadata/image.ts";
import { knownVersions } from "../cluster/metadata/metadata-version.ts";
import { RaftNode } from "../cluster/raft/driver/raft-node.ts";
import { raftTiming } from "../cluster/raft/driver/raft-settings.ts";
import type { GatedBroker } from "../proto/broker-api.ts";
import type { PeerApi, Peers } from "../proto/peer/peer-api.ts";
import { type AdvertisedAddresses, BrokerServer } from "./broker-server.ts";
import { dormantCompressionNotes } from "./compression/dormant-topics.ts";
import type { NodeConfig } from "./config/node-config.ts";
import { ConfigError } from "./config/setting-types.ts";
import { type AutoJoin, startAutoJoin } from "./membership/auto-join.ts";
import type { BrokerIdentity } from "./membership/broker-lifecycle.ts";
import { ClusterMetadata, MetadataLogEvents } from "./membership/cluster-metadata.ts";
import { ControllerChannel } from "./membership/controller-channel.ts";
import { controllerApi, peerApi } from "./membership/controller-requests.ts";
import { PeerConnections, registeredAddress } from "./membership/peer-connections.ts";
import { openMemoryBudget } from "./memory.ts";
import { withCallStreams } from "./peer/call-stream.ts";
import { awaitedDirectories } from "./problems/awaited-directories.ts";
import { missingQuorum } from "./problems/missing-quorum.ts";
import { NodeProblems } from "./problems/node-problems.ts";
import { voterProblems } from "./problems/voter-problems.ts";
import type { Audit } from "./security/audit-event.ts";
import { openAudit } from "./security/audit-log.ts";
import { loadBootstrapUser } from "./security/bootstrap-user.ts";
import { BrokerSecurity } from "./security/login/listener-security.ts";
import { NodeTls } from "./security/node-tls.ts";
import { openRemoteStore, remoteUrlOf, tieringProblems } from "./storage/broker-tiering.ts";
import { restrictMetadataFolder } from "./storage/directory-layout.ts";
import { LogDirectories } from "./storage/log-directories.ts";
import { metadataLogConfig, metadataTopic } from "./storage/replica-logs.ts";
import { NodeTimeline } from "./timeline/timeline.ts";

const shutdownTimeoutMs = 8_000;
const transferTimeoutMs = 2_000;
/** A broker stops without its controlled shutdown when no controller is known for this long. */
const noControllerMs = 1_000;
const controllerCheckMs = 50;

interface NodeDeps {
  readonly config: NodeConfig;
  readonly env: Env;
  readonly peers: Peers;
  readonly incarnationId: Uuid;
  readonly directories: LogDirectories;
  readonly memory: MemoryBudget;
  readonly store: ObjectStore | null;
  readonly executor: CleaningExecutor;
  readonly tls: NodeTls;
  readonly bootstrapUser: BootstrapUser | null;
  readonly audit: Audit & { close(): void };
}

/**
 * Opens the log directories and creates the node. `executor` compacts logs; by default in small steps on this
 * thread. Throws ForeignDirectoryError when a directory belongs to another cluster or node.
 */
export async function startNode(
  config: NodeConfig,
  env: Env,
  peers: Peers,
  executor: CleaningExecutor = new StepwiseExecutor(env),
  tls: NodeTls = new NodeTls(config.values, env),
  onLocked?: () => void,
): Promise<RunningNode> {
  const bootstrapUser = await loadBootstrapUser(config, env);
  const remoteUrl = remoteUrlOf(config);
  const store = remoteUrl === null ? null : await openRemoteStore(remoteUrl, env);
  const incarnationId = randomUuid(env.random);
  const memory = openMemoryBudget(config, env.metrics);
  const directories = await LogDirectories.open(config, env, { incarnationId, onLocked, memory });
  try {
    return new RunningNode({
      config,
      env,
      peers,
      incarnationId,
      directories,
      memory,
      store,
      executor,
      tls,
      bootstrapUser,
      audit: openAudit(config, env),
    });
  } catch (error) {
    if (error instanceof ConfigError) await directories.close();
    throw error;
  }
}

export class RunningNode {
  readonly clusterId: Uuid;
  /** Differs for each process. */
  readonly incarnationId: Uuid;
  readonly timeline: NodeTimeline;
  readonly audit: Audit;
  readonly tls: NodeTls;
  readonly raft: RaftNode;
  /** Null on a node that is not a broker. */
  readonly brokerServer: BrokerServer | null;
  /** The handlers for clients; null on a node that is not a broker. */
  readonly broker: GatedBroker | null;
  readonly peer: PeerApi;
  readonly problems: NodeProblems;
  readonly #deps: NodeDeps;
  readonly #metadata: ClusterMetadata;
  readonly #connections: readonly PeerConnections[];
  readonly #controller: ControllerChannel;
  #recovery: Promise<Uuid[]> | null = null;
  #security: Promise<BrokerSecurity> | null = null;
  #autoJoin: AutoJoin | null = null;
  #isStopped = false;
  #onReadinessChange: () => void = () => {};

  constructor(deps: NodeDeps) {
    const { config, env, peers, directories, executor } = deps;
    const { nodeId } = config;
    this.#deps = deps;
    this.tls = deps.tls;
    this.audit = deps.audit;
    this.clusterId = directories.clusterId;
    this.incarnationId = deps.incarnationId;
    this.timeline = new NodeTimeline(env, nodeId);
    const broker: BrokerIdentity = { nodeId, incarnationId: this.incarnationId, epoch: -1 };

    const events = new MetadataLogEvents(env.host);
    const raft = createRaft(deps, { events, timeline: this.timeline, image: () => this.image });
    this.raft = raft;

    const { clusterId, timeline } = this;
    const metadata = new ClusterMetadata({
      config,
      env,
      clusterId,
      process: broker,
      raft,
      peers,
      events,
      timeline,
      bootstrapUser: deps.bootstrapUser,
    });
    this.#metadata = metadata;
    const { tickMs } = raftTiming(config.electionTimeoutMs);
    const localController =
      metadata.controller === null
        ? null
        : controllerApi(metadata.controller, raft, { clusterId, tickMs, clock: env.clock });

    const registered = (id: number) => registeredAddress(metadata.image, id);
    const connections = new PeerConnections(
      withCallStreams(peers, env.clock),
      (id) => registered(id) ?? raft.addressOf(id),
    );
    // Raft finds out where a controller is now. The metadata may only know where it was.
    const controllers = new PeerConnections(peers, (id) => raft.addressOf(id) ?? registered(id));
    this.#connections = [connections, controllers];
    const controller = new ControllerChannel({
      clock: env.clock,
      random: env.random,
      broker,
      leaderId: () => raft.leaderId(),
      connect: (id) => controllers.connect(id),
      local: localController,
    });
    this.#controller = controller;

    this.brokerServer = config.isBroker
      ? new BrokerServer({
          config,
          env,
          broker,
          directories,
          memory: deps.memory,
          store: deps.store,
          tls: this.tls,
          raft,
          metadata: metadata.holder,
          peers,
          connections,
          controllers,
          localController,
          controller,
          executor,
          timeline,
          audit: this.audit,
          problems: () => this.problems.list(),
          onReadinessChange: () => this.#onReadinessChange(),
        })
      : null;
    if (this.brokerServer !== null) metadata.setFollower(this.brokerServer);
    this.broker = this.brokerServer?.handlers ?? null;
    const partitions = () => this.brokerServer?.replicas.partitions() ?? [];
    this.problems = new NodeProblems({
      env,
      paths: config.logDirs,
      directories: directories.all,
      partitions,
    });
    this.problems.add(missingQuorum(env.clock, raft));
    this.problems.add(voterProblems(config, clusterId, raft, () => metadata.image));
    this.problems.add(() => this.brokerServer?.registrationProblems() ?? []);
    this.problems.add(awaitedDirectories(nodeId, () => metadata.image));
    this.problems.add(() => this.brokerServer?.reachability.problems() ?? []);
    this.problems.add(() => this.brokerServer?.verdict.problems() ?? []);
    this.problems.add(() => dormantCompressionNotes(metadata.image));
    const tiering = this.brokerServer?.tiering;
    if (tiering) this.problems.add(() => [...tieringProblems(tiering, metadata.image)]);
    this.problems.add(() => this.tls.problems());
    this.problems.add(() =>
      raft.twinProblem === null ? [] : [{ kind: "duplicate-id", text: raft.twinProblem }],
    );
    this.peer = peerApi({ env, controller: localController, raft, broker: this.brokerServer });
    raft.onLeaderChange((leader, term) => this.#leaderChanged(leader, term));
  }

  get memory(): MemoryBudget {
    return this.#deps.memory;
  }

  get image(): MetadataImage {
    return this.#metadata.image;
  }

  /** TLS and logins, for the Kafka listeners. Rejects with ConfigError. */
  listenerSecurity(): Promise<BrokerSecurity> {
    const { config, env, audit } = this.#deps;
    const metadata = this.#metadata.holder;
    this.#security ??= BrokerSecurity.open({ config, env, metadata, audit, tls: this.tls });
    return this.#security;
  }

  /** Undefined if the log directory has failed, or could not be opened. */
  workingDirectory(path: string): LogDirectory | undefined {
    return this.#deps.directories.all.find((one) => one.path === path && one.failure === null);
  }

  /** Why this node cannot serve yet; empty when it can. */
  notReady(): readonly string[] {
    if (this.brokerServer !== null) return this.brokerServer.notReady();
    return this.raft.leaderId() < 0 ? ["no controller is known"] : [];
  }

  onReadinessChange(listener: () => void): void {
    this.#onReadinessChange = listener;
  }

  /**
   * Takes part in Raft, and recovers the logs meanwhile. Requires the listener for peers. Resolves with the
   * ids of the directories that may have lost records. Clients can connect afterwards.
   */
  recover(): Promise<Uuid[]> {
    this.#recovery ??= this.#recover();
    return this.#recovery;
  }

  async #recover(): Promise<Uuid[]> {
    const { config, env, directories } = this.#deps;
    await this.raft.start();
    const damaged = (await this.brokerServer?.logs.recoverAll(env.clock)) ?? [];
    // The registration clears the mark of an `os` process, so its writes must be on the disk by then.
    for (const { integrity, rounds } of directories.all)
      if (integrity.reliedOnCache && config.flushPolicy === "durable") await rounds.idle();
    return [...new Set([...damaged, ...directories.uncleanIds(config.flushPolicy)])];
  }

  /** All listeners are open: the broker registers with their addresses. */
  async begin(addresses: AdvertisedAddresses): Promise<void> {
    const { config, env, directories } = this.#deps;
    const brokerServer = this.brokerServer;
    this.timeline.addOwn("started");
    const uncleanDirectoryIds = await this.recover();
    if (this.#isStopped) return;
    this.tls.watch();
    // A node that is not a broker has no replicas, so there is no damage to report.
    if (brokerServer === null) for (const directory of directories.all) directory.noteReported();
    else brokerServer.register(addresses, uncleanDirectoryIds);
    this.#autoJoin = startAutoJoin(config, {
      env,
      raft: this.raft,
      controller: this.#controller,
      address: addresses.peer,
      directoryId: directories.metadata.identity.directoryId,
      isRegistered: () => brokerServer?.isRegistered ?? true,
    });
  }

  /** Hands over the leaderships of partitions and of the metadata log, for a limited time. */
  async leave(): Promise<void> {
    this.timeline.addOwn("stopping");
    if (this.brokerServer !== null && this.#deps.config.controlledShutdown) {
      const shutDown = this.brokerServer.shutDown({ timeoutMs: shutdownTimeoutMs });
      await Promise.race([shutDown, this.#controllerLost()]);
    }
    this.#metadata.controller?.beginHandover();
    await this.raft.transferLeadership(transferTimeoutMs);
  }

  /** Resolves when no controller was known for a while, or after `shutdownTimeoutMs`. */
  async #controllerLost(): Promise<void> {
    const { clock } = this.#deps.env;
    const startedMs = clock.monotonicMs();
    let lastKnownMs = startedMs;
    for (;;) {
      const nowMs = clock.monotonicMs();
      if (this.raft.leaderId() >= 0) lastKnownMs = nowMs;
      if (nowMs - lastKnownMs >= noControllerMs || nowMs - startedMs >= shutdownTimeoutMs) return;
      await sleep(clock, controllerCheckMs);
    }
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    this.problems.stop();
    this.tls.close();
    // A directory cannot be closed cleanly before all its logs are open.
    await this.#recovery?.catch(() => {});
    this.#autoJoin?.stop();
    await this.brokerServer?.stop();
    await this.raft.stop();
    this.#metadata.close();
    for (const connections of this.#connections) connections.close();
    (await this.#security?.catch(() => null))?.close();
    this.#deps.audit.close();
    await this.#deps.directories.close();
  }

  #leaderChanged(leader: number, term: number): void {
    this.timeline.add(leader < 0 ? "controller-lost" : "elected", { node: leader, term });
    this.brokerServer?.controllerChanged();
    this.#controller.controllerChanged();
    this.#onReadinessChange();
  }
}

function createRaft(
  { config, env, peers, directories, incarnationId }: NodeDeps,
  { events, timeline, image }: { events: MetadataLogEvents; timeline: NodeTimeline; image(): MetadataImage },
): RaftNode {
  const { metadata } = directories;
  // The store of snapshots writes when it is opened. On a full disk the node waits for room.
  const kv: Env["kv"] = { open: (path) => retryWhileDiskFull(env.clock, () => env.kv.open(path)) };
  const log = openMetadataLog(metadata);
  const folder = `${metadata.path}/${metadataTopic}-0`;
  restrictMetadataFolder(env, folder);
  return new RaftNode({
    env: { ...env, kv },
    clusterId: directories.clusterId,
    nodeId: config.nodeId,
    directoryId: metadata.identity.directoryId,
    processId: incarnationId,
    voters: config.voters.map(({ directoryId, ...voter }) =>
      directoryId === null ? voter : { ...voter, directoryId },
    ),
    otherAddressOf: (id) => registeredAddress(image(), id),
    log,
    folder,
    peers,
    events,
    timing: raftTiming(config.electionTimeoutMs),
    trailingOffsets: config.metadataTrailingRecords,
    // Otherwise an empty disk means another cluster id, or a directory that does not vote.
    mayHaveLostLog: config.clusterId !== null && config.voters[0]?.directoryId === null,
    lacksClusterId: config.clusterId === null,
    mayVote: config.isController,
    versionMax: knownVersions.max,
    onTimelineEvent: ({ kind, ...detail }) => timeline.addOwn(kind, detail),
  });
}

function openMetadataLog(directory: LogDirectory): ReplicaLog {
  try {
    return directory.openLog({ topicName: metadataTopic, partition: 0 }, zeroUuid, metadataLogConfig);
  } catch (error) {
    // A voter must not forget entries, so this log cannot be set aside and copied like others.
    if (error instanceof LogDamagedError)
      error.message +=
        `. If other voters are healthy, move ${metadataTopic}-0 out of ${directory.path}, set ` +
        "metadata.log.dir to a new directory, start this node, and " +
        "follow the advice of: ottla cluster status";
    throw error;
  }
}
