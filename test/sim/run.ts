// test: runs one seed. First there are load and faults, and the invariants are checked after every event.
// Then the faults end, and within a bounded virtual time the cluster must recover and have every
// acknowledged record.
import { DiskError } from "../../base/disk-error.ts";
import type { ClientEnv } from "../../base/ports/env.ts";
import { watchRejections } from "../../base/virtual/ambient.ts";
import type { VirtualScheduler } from "../../base/virtual/scheduler.ts";
import type { TraceLine } from "../../base/virtual/trace.ts";
import { ForeignDirectoryError } from "../../cluster/log/directories/directory-identity.ts";
import { isReassigning, type MetadataImage, type PartitionImage } from "../../cluster/metadata/image.ts";
import { ChangelogLoad } from "./changelog-load.ts";
import { Checkers } from "./checkers.ts";
import { CompactionLoad, compactedTopic } from "./compaction-load.ts";
import { ConnectLoad } from "./connect-load.ts";
import { EndProbes } from "./end-probes.ts";
import { Faults } from "./faults.ts";
import { GroupLoad, groupTopic } from "./group-load.ts";
import { guardedTopic } from "./guests.ts";
import { CheckCounts, Violation } from "./invariants.ts";
import { LastingFault } from "./lasting-fault.ts";
import { leaderMoves, startMoves } from "./leader-moves.ts";
import { Ledger, type ReadRecord } from "./ledger.ts";
import { LifetimeRun } from "./lifetime/run.ts";
import { MirrorRun } from "./mirror/run.ts";
import { RecoveryRun } from "./operator/recovery-run.ts";
import { OperatorRun } from "./operator/run.ts";
import { type Outcome, outcomeOf } from "./outcome.ts";
import { expiryMs, type Plan, planOf } from "./plan.ts";
import { QueueLoad } from "./queues/load.ts";
import { jobsTopic, queuePlanOf } from "./queues/plan.ts";
import { hasReassignments, Reassignments } from "./reassignments.ts";
import { RetentionLoad, retentionTopic } from "./retention-load.ts";
import { SecurityLoad, securityMachines } from "./security-load.ts";
import { SimCluster } from "./sim-cluster.ts";
import type { SimNode } from "./sim-node.ts";
import { SlowNode } from "./slow-node.ts";
import { StreamsLoad } from "./streams-load.ts";
import { aimOf } from "./subjects.ts";
import type { TieredDeps } from "./tiered/deps.ts";
import { catchUp, emptyBucket, outlastOutage } from "./tiered/endings.ts";
import { TieredLoad } from "./tiered/load.ts";
import { riskyTopic, type TieredPlan } from "./tiered/plan.ts";
import { changingTopic, hasTopicChanges, TopicChanges } from "./topic-changes.ts";
import { TransactionLoad } from "./transaction-load.ts";
import { VoterChanges } from "./voter-changes.ts";
import { looseTopic, safeTopic, Workload } from "./workload.ts";
import { probedTopic } from "./write-probes.ts";

const readyWithinMs = 30_000;
const recoveredWithinMs = 90_000;
const verifiedWithinMs = 60_000;
const movedWithinMs = 5_000;

export interface RunOptions {
  seed: string;
  onTrace?: TraceLine;
  /** Called for each second of virtual time, as a sign of life. */
  onSecond?: () => void;
}

export async function runSeed({ seed, onTrace, onSecond }: RunOptions): Promise<Outcome> {
  const scripted = { operator: OperatorRun, recovery: RecoveryRun, mirror: MirrorRun, lifetime: LifetimeRun };
  const Kind = Object.entries(scripted).find(([aim]) => aim === aimOf(seed))?.[1] ?? Run;
  const run = new Kind(planOf(seed), onTrace);
  if (onSecond !== undefined) everySecond(run.cluster.world.scheduler, onSecond);
  const stopWatching = watchRejections((reason) => run.rejected(reason));
  try {
    await run.execute();
    return run.outcome(null);
  } catch (error) {
    return run.outcome(error);
  } finally {
    stopWatching();
  }
}

function everySecond(scheduler: VirtualScheduler, call: () => void): void {
  let nextMs = 1_000;
  scheduler.afterEvent.push(() => {
    if (scheduler.nowMs < nextMs) return;
    nextMs = scheduler.nowMs + 1_000;
    call();
  });
}

function partitionText({ replicas, isr, elr, leader, leaderEpoch, partitionEpoch }: PartitionImage): string {
  return JSON.stringify({ replicas, isr, elr, leader, leaderEpoch, partitionEpoch });
}

class Run {
  readonly plan: Plan;
  readonly checks = new CheckCounts();
  readonly cluster: SimCluster;
  readonly checkers: Checkers;
  readonly faults: Faults;
  readonly ledger: Ledger;
  readonly workload: Workload;
  readonly endProbes: EndProbes;
  readonly retention: RetentionLoad | null;
  readonly topicChanges: TopicChanges | null;
  readonly compaction: CompactionLoad | null;
  readonly changelog: ChangelogLoad | null;
  readonly voterChanges: VoterChanges | null;
  readonly reassignments: Reassignments | null;
  readonly groupLoad: GroupLoad | null;
  readonly transactions: TransactionLoad | null;
  readonly streams: StreamsLoad | null;
  readonly connect: ConnectLoad | null;
  readonly queues: QueueLoad | null;
  readonly tiered: TieredLoad | null;
  movesInAbsence = 0;
  readonly security: SecurityLoad | null;
  phase = "start";
  #violation: unknown = null;

  constructor(plan: Plan, onTrace: TraceLine | undefined) {
    this.plan = plan;
    this.cluster = new SimCluster({
      plan,
      onTrace,
      tap: (message) => {
        this.checkers.tap(message);
        this.faults.tap(message);
      },
      onNodeFailure: ({ node, kind, error }) => this.#nodeFailed(node, kind, error),
    });
    const { world, nodes } = this.cluster;
    const producers = plan.load.producers + plan.load.acksOneProducers;
    const producerNames = Array.from({ length: producers }, (_, index) => `p${index}`);
    const clients = [...producerNames, "reader", "admin"];
    const onUnexpectedError = (what: string, error: unknown): void =>
      this.#fail(new Violation("wrong", "client: calls fail only because of faults", `${what}: ${error}`));
    const envs = new Map(clients.map((name) => [name, world.addNode(name).start()]));
    const calmForMs = (): number => this.faults.calmForMs;
    const latest = (): MetadataImage => this.checkers.view.latest;
    this.checkers = new Checkers({ plan, cluster: this.cluster, checks: this.checks, calmForMs });
    this.faults = new Faults({
      plan,
      cluster: this.cluster,
      clients,
      random: world.random.fork("faults"),
      latest,
      logOf: (node, folder) => this.checkers.view.logOf(node, folder),
      onLostRecords: (node) => this.checkers.view.noteLostRecords(node),
    });
    this.ledger = new Ledger(this.checks);
    const { seed, retention, compaction, groupLoad, transactions } = plan;
    const { ledger, checks } = this;
    const { bootstrap, olderBootstrap } = this.cluster;
    const { groups, transactions: logs } = this.checkers;
    const onViolation = (violation: unknown): void => this.#fail(violation);
    const shared = { seed, world, ledger, checks, bootstrap, groups, logs, onUnexpectedError, onViolation };
    const envOf = (name: string): ClientEnv => world.addNode(name).start();
    this.workload = new Workload({
      ...shared,
      plan,
      producerEnvs: producerNames.map((name) => envs.get(name)!),
      consumerEnv: envs.get("reader")!,
      adminEnv: envs.get("admin")!,
      onAcknowledged: (topic, partition, offset) => this.checkers.acknowledged(topic, partition, offset),
    });
    const hosts = this.cluster.brokers.map(({ name }) => name);
    const committedEnds = (): number[] => this.#committedEnds(safeTopic);
    this.endProbes = new EndProbes({ ...shared, hosts, committedEnds, env: envOf("probes ends") });
    this.retention = retention && new RetentionLoad({ ...shared, plan, retention, env: envOf("ager") });
    this.compaction = compaction && new CompactionLoad({ ...shared, compaction, env: envOf("compacter") });
    this.changelog =
      compaction &&
      transactions &&
      new ChangelogLoad({ ...shared, compaction, env: envOf("writes changelog") });
    this.topicChanges = hasTopicChanges(seed) ? new TopicChanges({ ...shared, env: envOf("shifter") }) : null;
    this.voterChanges = plan.changesVoters
      ? new VoterChanges({ ...shared, env: envOf("shifts voters") })
      : null;
    this.reassignments = hasReassignments(seed)
      ? new Reassignments({ ...shared, brokers: plan.brokers, env: envOf("mover") })
      : null;
    this.groupLoad = groupLoad && new GroupLoad({ ...shared, groupLoad, env: envOf("grouper") });
    this.transactions =
      transactions &&
      new TransactionLoad({
        ...shared,
        plan: transactions,
        env: envOf("transacter"),
        bootstrap: transactions.isOlderProtocol ? olderBootstrap : bootstrap,
      });
    this.streams =
      plan.streams && new StreamsLoad({ ...shared, plan: plan.streams, env: envOf("starts streams") });
    this.connect =
      plan.connect &&
      new ConnectLoad({ ...shared, plan: plan.connect, latest, env: envOf("starts workers") });
    const queues = queuePlanOf(seed);
    const jobEnds = { committedEnds: () => this.#committedEnds(jobsTopic) };
    this.queues = queues && new QueueLoad({ ...shared, ...jobEnds, plan: queues, env: envOf("sends jobs") });
    for (const load of [this.transactions, this.streams, this.connect, this.queues])
      clients.push(...(load?.machines ?? []));
    this.tiered = plan.tiered && this.#tieredLoad(plan.tiered, shared);
    this.security = plan.hasLogins ? this.#securityLoad(clients) : null;
    world.scheduler.afterEvent.push((who) => {
      if (this.#violation !== null) throw this.#violation;
      this.checkers.afterEvent(who);
      if (who !== null) this.#afterEventOf(who);
    });
    for (const node of nodes) node.start();
  }

  #tieredLoad(plan: TieredPlan, hooks: Pick<TieredDeps, "onViolation" | "onUnexpectedError">): TieredLoad {
    const { cluster, faults, ledger } = this;
    const { view, tiers } = this.checkers;
    const env = cluster.world.addNode("replays").start();
    return new TieredLoad({
      ...hooks,
      plan,
      env,
      bootstrap: cluster.bootstrap,
      view,
      tiers: tiers!,
      faults,
      ledger,
    });
  }

  #securityLoad(clients: string[]): SecurityLoad {
    const { plan, cluster, checks, ledger } = this;
    clients.push(...Object.values(securityMachines));
    return new SecurityLoad({
      seed: plan.seed,
      adminEnv: cluster.world.addNode(securityMachines.admin).start(),
      guestEnv: cluster.world.addNode(securityMachines.guests).start(),
      nodes: cluster.nodes,
      checks,
      ledger,
      latest: () => this.checkers.view.latest,
      onViolation: (violation) => this.#fail(violation),
    });
  }

  async execute(): Promise<void> {
    const { world } = this.cluster;
    await this.#until("the cluster is ready", () => this.#allReady(), readyWithinMs);
    const { workload, retention, topicChanges, groupLoad, compaction, transactions, streams, connect } = this;
    const loads = [workload, retention, topicChanges, groupLoad, compaction, transactions, streams, connect];
    for (const load of [...loads, this.changelog, this.security, this.queues, this.tiered])
      if (load) await this.#settles("topics are created", load.prepare(), readyWithinMs);
    const slowNode = aimOf(this.plan.seed) === "slow" ? await this.#slowDown() : null;
    this.phase = "faults";
    workload.begin();
    this.endProbes.begin();
    groupLoad?.begin();
    retention?.begin();
    topicChanges?.begin();
    compaction?.begin();
    this.changelog?.begin();
    transactions?.begin();
    streams?.begin();
    connect?.begin();
    this.security?.begin();
    this.queues?.begin();
    this.voterChanges?.begin();
    this.reassignments?.begin();
    this.tiered?.begin();
    this.faults.begin();
    await world.runFor(this.plan.faultsForMs);
    this.phase = "heal";
    slowNode?.end();
    this.tiered?.heal();
    this.faults.heal();
    const isHealthy = (): boolean => this.#isHealthy();
    if (this.plan.tiered?.endsWithOutage) await outlastOutage(this.tiered!, isHealthy);
    await this.#until("all brokers are back and all replicas in sync", isHealthy, recoveredWithinMs);
    await world.runFor(500);
    const ends = Promise.all([
      workload.end(),
      this.endProbes.end(),
      slowNode?.probes.end(),
      retention?.end(),
      topicChanges?.end(),
      compaction?.end(),
      this.changelog?.end(),
      this.voterChanges?.end(),
      this.reassignments?.end(),
      groupLoad?.end(),
      transactions?.end(),
      streams?.end(),
      this.security?.end(),
      this.queues?.end(),
      this.tiered?.end(),
    ]);
    const carried = connect?.end(recoveredWithinMs);
    await this.#settles("all clients have ended", ends, recoveredWithinMs);
    if (carried) await this.#settles("Connect has ended", carried, recoveredWithinMs + verifiedWithinMs);
    this.phase = "verify";
    if (this.tiered) await catchUp(this.tiered);
    await this.#verify();
    if (this.tiered) await emptyBucket(this.tiered);
    if (slowNode) this.ledger.verify(probedTopic, await this.#readAll(probedTopic));
    // A pause that began before the faults ended may have lasted until now.
    await this.#until("all replicas stay in sync", isHealthy, recoveredWithinMs);
    this.checkers.final();
    if (aimOf(this.plan.seed) === "absences") await this.#outlastExpiry(this.changelog!);
    if (this.plan.hasLastingFault) await this.#outlastFault();
    // These are checked continuously, so a violation would already have ended the run.
    this.checks.add("node: no promise rejection is unhandled");
    this.checks.add("client: calls fail only because of faults", workload.adminCalls);
    await this.#checkConnections();
  }

  /**
   * A broker is away while committed offsets, transactional ids and producers expire, and while their
   * tombstones are purged. The wall clocks jump over that time; all other clients have ended by now.
   */
  async #outlastExpiry(load: ChangelogLoad): Promise<void> {
    const { world, nodes } = this.cluster;
    this.phase = "expiry";
    const absent = world.random.fork("last absence").pick(nodes);
    const bringBack = this.faults.takeAway(absent);
    for (const { machine } of nodes) machine.jumpWallClock(2 * expiryMs);
    load.begin();
    await world.runFor(4_000);
    await this.#settles("the last writes have ended", load.end(), recoveredWithinMs);
    await this.#moveLeaders(absent);
    bringBack();
    await this.#until("the absent broker is in sync", () => this.#isHealthy(), recoveredWithinMs);
    await world.runFor(500);
    this.checkers.final();
  }

  async #slowDown(): Promise<SlowNode> {
    this.phase = "slow node";
    const slowNode = new SlowNode(this, () => this.describe());
    await this.#settles("the probes have written", slowNode.probes.begin(), readyWithinMs);
    await slowNode.begin();
    return slowNode;
  }

  async #outlastFault(): Promise<void> {
    this.phase = "lasting fault";
    const fault = new LastingFault(this, () => this.describe());
    await this.#settles("the probes have written", fault.prepare(), recoveredWithinMs);
    await this.#until("their topics are in sync", () => this.#isHealthy(), recoveredWithinMs);
    await fault.outlast();
    await this.#until("the node has recovered by itself", () => this.#isHealthy(), recoveredWithinMs);
    await this.#settles("the probes have ended", fault.end(), recoveredWithinMs);
    this.ledger.verify(probedTopic, await this.#readAll(probedTopic));
    await this.#until("all replicas stay in sync", () => this.#isHealthy(), recoveredWithinMs);
    this.checkers.final();
  }

  async #moveLeaders(absent: SimNode): Promise<void> {
    const { world, nodes, bootstrap } = this.cluster;
    const { view } = this.checkers;
    const moves = leaderMoves(view.latest, absent.id, world.random.fork("leader moves"));
    // If another voter has lost its disk, there is no controller until the absent broker returns.
    if (moves.length === 0 || !nodes.some(({ running }) => running?.raft.isLeader())) return;
    const started = startMoves(world.addNode("moves leaders").start(), bootstrap, moves);
    await this.#settles("the moves have started", started, recoveredWithinMs);
    this.movesInAbsence += moves.length;
    const isMoved = (): boolean =>
      [...view.latest.topics.values()].every(({ partitions }) => !partitions.some(isReassigning));
    // Moves that take longer must complete after the broker's return.
    await world.runUntil(isMoved, { withinMs: movedWithinMs });
  }

  async #verify(): Promise<void> {
    const { retention, topicChanges, groupLoad, compaction, transactions } = this;
    for (const topic of [safeTopic, looseTopic]) this.ledger.verify(topic, await this.#readAll(topic));
    if (retention) {
      const found = await this.#readAll(retentionTopic);
      this.ledger.verify(retentionTopic, found, (partition) => this.checkers.retainedFrom(partition));
    }
    if (topicChanges) {
      const found = await this.#readAll(changingTopic);
      this.ledger.verify(changingTopic, found, (partition) => topicChanges.startOf(partition));
      this.checks.add("client: calls fail only because of faults", topicChanges.changes);
    }
    if (groupLoad) this.ledger.verify(groupTopic, await this.#readAll(groupTopic));
    if (this.security) this.ledger.verify(guardedTopic, await this.#readAll(guardedTopic));
    if (compaction) {
      const found = await this.#settles(`${compactedTopic} is read`, compaction.read(), verifiedWithinMs);
      compaction.verify(found, (partition) => this.checkers.compaction.startOf(partition));
    }
    if (transactions) await this.#settles("transactions are read", transactions.verify(), verifiedWithinMs);
    if (this.streams) await this.#settles("results are read", this.streams.verify(), verifiedWithinMs);
    if (this.connect)
      await this.#settles("carried records are read", this.connect.verify(), verifiedWithinMs);
    if (this.queues) await this.#settles("jobs are read", this.queues.verify(), verifiedWithinMs);
    if (this.tiered?.unclean) this.tiered.unclean.verify(await this.#readAll(riskyTopic));
    await this.#checkTopics();
  }

  #committedEnds(topic: string): number[] {
    const { view } = this.checkers;
    const topicId = view.latest.topicIdsByName.get(topic)!;
    return view.latest.topics
      .get(topicId)!
      .partitions.map((one) => view.committedOf(topicId, one.partition).end);
  }

  #readAll(topic: string): Promise<ReadRecord[]> {
    return this.#settles(`${topic} is read`, this.workload.readAll(topic), verifiedWithinMs);
  }

  rejected(reason: unknown): void {
    const text = reason instanceof Error ? (reason.stack ?? reason.message) : String(reason);
    this.#fail(new Violation("crash", "node: no promise rejection is unhandled", text));
  }

  outcome(error: unknown): Outcome {
    return outcomeOf({ ...this, error });
  }

  #fail(violation: unknown): void {
    this.#violation ??= violation;
  }

  async #until(what: string, condition: () => boolean, withinMs: number): Promise<void> {
    const result = await this.cluster.world.runUntil(condition, { withinMs });
    if (this.#violation !== null) throw this.#violation;
    this.checks.add("progress: the cluster recovers after the faults");
    if (result === "done") return;
    const text = `${what}: not within ${withinMs} ms (${result})\n${this.describe()}`;
    throw new Violation("stuck", "progress: the cluster recovers after the faults", text);
  }

  async #settles<T>(what: string, promise: Promise<T>, withinMs: number): Promise<T> {
    let settled = false;
    promise.then(
      () => (settled = true),
      () => (settled = true),
    );
    await this.#until(what, () => settled, withinMs);
    return promise;
  }

  #allReady(): boolean {
    return this.cluster.nodes.every((node) => node.running?.notReady().length === 0);
  }

  #isHealthy(): boolean {
    if (!this.#allReady()) return false;
    const { latest } = this.checkers.view;
    // A broker that was down can serve before it has all committed metadata.
    if (this.cluster.nodes.some(({ running }) => running!.image.end < latest.end)) return false;
    for (const { partitions } of latest.topics.values()) {
      if (partitions.some(({ isr, replicas, leader }) => leader < 0 || isr.length < replicas.length))
        return false;
      if (this.phase !== "heal" && partitions.some(isReassigning)) return false;
    }
    return true;
  }

  async #checkTopics(): Promise<void> {
    const listing = this.workload.listTopics();
    const listed = new Set(await this.#settles("topics are listed", listing, verifiedWithinMs));
    for (const [topicId, { name, state }] of this.workload.topics) {
      if (state === "unknown") continue;
      this.checks.hold(
        "client: created topics exist, and deleted ones do not",
        listed.has(topicId) === (state === "exists"),
        () => `${name} (${topicId}): expected state ${state}; the cluster lists ${[...listed]}`,
      );
    }
  }

  /** All clients are closed, so few connections may remain. */
  async #checkConnections(): Promise<void> {
    const { world } = this.cluster;
    await world.runFor(3_000);
    const { size } = world.fabric.connections;
    this.checks.hold(
      "bounds: unused connections are closed",
      size <= 12 * this.cluster.nodes.length ** 2,
      () => `${size} connections after all clients were closed`,
    );
  }

  #afterEventOf(name: string): void {
    const node = this.cluster.nodes.find((one) => one.name === name);
    if (node === undefined) return;
    this.faults.afterEvent(node);
    this.security?.afterEvent(node);
    this.queues?.check.afterEvent(node);
    this.#checkHalts(node);
  }

  /** A process may end by itself only because of a disk fault. */
  #checkHalts(node: SimNode): void {
    const last = node.machine.halts.at(-1);
    this.checks.add("node: no process ends by itself");
    if (last === undefined) return;
    if (this.faults.faultyDisks.has(node.id)) return;
    throw new Violation("crash", "node: no process ends by itself", `${node.name}: ${last.reason}`);
  }

  #nodeFailed(node: SimNode, kind: string, error: unknown): void {
    if (node.foreignDiskOf !== null) {
      this.checks.add("node: the disk of another node is refused");
      const isFaulty = this.faults.faultyDisks.has(node.foreignDiskOf.id);
      if (error instanceof ForeignDirectoryError || (isFaulty && error instanceof DiskError)) return;
    }
    if (this.faults.faultyDisks.has(node.id)) return;
    const text = error instanceof Error ? (error.stack ?? error.message) : String(error);
    this.#fail(new Violation("crash", "node: no process ends by itself", `${node.name}: ${kind}: ${text}`));
  }

  describe(): string {
    const nodes = this.cluster.nodes.map((node) => {
      const { running } = node;
      if (running === null) return `${node.name}: ${node.isUp ? "starting" : "down"}`;
      const { role, term, leaderId, commitEnd, logEnd } = running.raft.status() ?? {};
      const raft = JSON.stringify({ role, term, leaderId, commitEnd, logEnd });
      return `${node.name}: ${running.notReady().join("; ") || "ready"} ${raft} image ${running.image.end}`;
    });
    const partitions = [...this.checkers.view.latest.topics.values()].flatMap((topic) =>
      topic.partitions
        .filter(({ isr, replicas }) => isr.length < replicas.length)
        .map((one) => `${topic.name}-${one.partition}: ${partitionText(one)}`),
    );
    const loads = [this.groupLoad, this.transactions, this.queues].map((load) => load?.describe() ?? "");
    return [...nodes, ...partitions, ...loads].join("\n");
  }
}
