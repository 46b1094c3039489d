// test: injects the plan's faults in sequence. It stays within what the design promises to survive: it never
// destroys all copies of a record, whether on disks or, under flush policy `os`, in page caches.
import type { Timer } from "../../base/ports/clock.ts";
import type { SeededRandom } from "../../base/virtual/seeded-random.ts";
import type { MetadataImage } from "../../cluster/metadata/image.ts";
import { offsetsTopic, transactionsTopic } from "../../cluster/metadata/internal-topics.ts";
import type { PeerTap } from "../../services/peer/link-peers.ts";
import { compactedTopic } from "./compaction-load.ts";
import type { DiskLog } from "./disk-log.ts";
import { EndingFailover } from "./ending-failover.ts";
import { JoinerRestart } from "./joiner-restart.ts";
import { type OutageKind, Outages } from "./outages.ts";
import { machineIn, type Plan } from "./plan.ts";
import { jobsTopic } from "./queues/plan.ts";
import type { SimCluster } from "./sim-cluster.ts";
import { type SimNode, secondPath } from "./sim-node.ts";
import { type Aim, aimOf, type FaultKind, holdUpKinds } from "./subjects.ts";
import { safeTopic } from "./workload.ts";

/** The leaders of this topic get faults more often than other nodes; null if the Raft leader. */
const aimedTopics: Readonly<Record<Aim, string | null>> = {
  groups: offsetsTopic,
  compaction: compactedTopic,
  disks: null,
  elections: null,
  voters: null,
  moves: null,
  liveness: null,
  transactions: transactionsTopic,
  absences: compactedTopic,
  streams: transactionsTopic,
  connect: transactionsTopic,
  security: null,
  machines: null,
  operator: null,
  recovery: null,
  mirror: null,
  lifetime: null,
  queues: jobsTopic,
  outages: null,
  slow: null,
  tiered: safeTopic,
};

function isHoldUp(kind: FaultKind): kind is (typeof holdUpKinds)[number] {
  return (holdUpKinds as readonly FaultKind[]).includes(kind);
}

export interface FaultsOptions {
  plan: Plan;
  cluster: SimCluster;
  random: SeededRandom;
  /** Names of the clients' machines, which cuts and resets affect too. */
  clients: readonly string[];
  latest: () => MetadataImage;
  /** A replica's log as it is on the disk. */
  logOf: (node: SimNode, folder: string) => DiskLog;
  /**
   * A broker lost its disk or unsynced records: until it registers again, ISRs may be wrong about
   * it.
   */
  onLostRecords: (node: SimNode) => void;
}

export class Faults {
  readonly counts = new Map<FaultKind, number>();
  readonly #options: FaultsOptions;
  readonly #random: SeededRandom;
  /** Timers that end faults or restart nodes. */
  readonly #timers = new Set<Timer>();
  /** Nodes with a disk fault, whose process is allowed to exit. */
  readonly faultyDisks = new Set<number>();
  /** Nodes whose second log directory failed: they run without it until the next start. */
  readonly brokenDirectories = new Set<number>();
  readonly joiners: JoinerRestart;
  readonly endings: EndingFailover;
  readonly outages: Outages;
  #next: Timer | null = null;
  #votersLost = 0;
  /** The node that is in a long absence. Nothing restarts it meanwhile. */
  #absent: SimNode | null = null;
  readonly #held = new Set<SimNode>();
  /** Until this time, faults may silence a node for a long while. */
  #troubledUntilMs = Number.NEGATIVE_INFINITY;
  #isOver = false;

  constructor(options: FaultsOptions) {
    this.#options = options;
    this.#random = options.random;
    this.joiners = new JoinerRestart({
      cluster: options.cluster,
      random: options.random.fork("joiners"),
      sessionMs: Number(options.plan.settings["broker.session.timeout.ms"]),
      after: (delayMs, run) => this.#after(delayMs, run),
    });
    this.endings = new EndingFailover({
      cluster: options.cluster,
      random: options.random.fork("endings"),
      latest: options.latest,
      logOf: options.logOf,
      after: (delayMs, run) => this.#after(delayMs, run),
      fail: (node) => this.#failOver(node),
    });
    this.outages = new Outages(options.plan, options.cluster, options.random.fork("outages"));
    for (const node of options.cluster.nodes) this.#restartWhenDown(node);
  }

  /** Gets every message between nodes when it is sent. */
  readonly tap: PeerTap = (message) => {
    if (this.#isOver) return;
    this.joiners.tap(message);
    this.endings.tap(message);
  };

  afterEvent(node: SimNode): void {
    if (!this.#isOver) this.endings.afterEvent(node);
  }

  /** Time since the last fault other than a blocking disk call, ms. */
  get calmForMs(): number {
    return this.#options.cluster.world.scheduler.nowMs - this.#troubledUntilMs;
  }

  #noteTrouble(forMs = 0): void {
    const untilMs = this.#options.cluster.world.scheduler.nowMs + forMs;
    this.#troubledUntilMs = Math.max(this.#troubledUntilMs, untilMs);
  }

  begin(): void {
    this.#planNext();
  }

  /** Ends all faults, and starts all nodes that are down. */
  heal(): void {
    this.#isOver = true;
    this.#next?.cancel();
    for (const timer of this.#timers) timer.cancel();
    this.#timers.clear();
    this.#absent = null;
    const { cluster } = this.#options;
    cluster.world.fabric.healAll();
    this.outages.finishMoves();
    for (const node of cluster.nodes) if (node.foreignDiskOf !== null) node.crash({ kind: "process" });
    for (const node of cluster.nodes) {
      this.#healDisk(node);
      // A process never uses a failed log directory again.
      if (node.isUp && (this.faultyDisks.has(node.id) || this.brokenDirectories.has(node.id))) {
        node.crash({ kind: this.#options.plan.flushPolicy === "durable" ? "power" : "process" });
      }
      if (!node.isUp && !this.#held.has(node)) node.start();
    }
  }

  /** Restarts the node some time after each crash or exit, like a supervisor. */
  #restartWhenDown(node: SimNode): void {
    const { machine } = node;
    const before = machine.onCrash;
    machine.onCrash = (kind) => {
      before(kind);
      this.#noteTrouble();
      const run = (): void => this.#start(node);
      if (this.#isOver) {
        this.#options.cluster.world.scheduler.after(100, { label: "restart", life: null, run });
      } else {
        this.#after(this.#random.between(5, this.#random.pick([20, 300, 2_000, 5_000])), run);
      }
    };
  }

  #start(node: SimNode): void {
    if (node === this.#absent || this.#held.has(node)) return;
    const isDiskAway = this.#options.cluster.nodes.some(({ foreignDiskOf }) => foreignDiskOf === node);
    if (isDiskAway) this.#after(20, () => this.#start(node));
    else if (!node.isUp) node.start();
  }

  #planNext(): void {
    const { faultEveryMs } = this.#options.plan;
    const { scheduler } = this.#options.cluster.world;
    const run = (): void => {
      this.#inject();
      this.#planNext();
    };
    const delayMs = -Math.log(1 - this.#random.float()) * faultEveryMs;
    this.#next = scheduler.after(delayMs, { label: "fault", life: null, run });
  }

  #after(delayMs: number, run: () => void, isTrouble = true): void {
    if (isTrouble) this.#noteTrouble(delayMs);
    const { scheduler } = this.#options.cluster.world;
    const timer = scheduler.after(delayMs, {
      label: "fault.later",
      life: null,
      run: () => {
        this.#timers.delete(timer);
        run();
      },
    });
    this.#timers.add(timer);
  }

  #inject(): void {
    const { faults } = this.#options.plan;
    const total = faults.reduce((sum, { weight }) => sum + weight, 0);
    let at = this.#random.below(total);
    for (const { kind, weight } of faults) {
      at -= weight;
      if (at >= 0) continue;
      if (!isHoldUp(kind)) this.#noteTrouble();
      if (this.#carryOut(kind)) this.counts.set(kind, (this.counts.get(kind) ?? 0) + 1);
      return;
    }
  }

  /**
   * Returns false if no node is suitable, or if the fault would exceed what the design promises to survive.
   */
  #carryOut(kind: FaultKind): boolean {
    const { nodes } = this.#options.cluster;
    const up = nodes.filter((node) => node.isUp);
    const node = this.#choose(up);
    if (node === null) return false;
    if (kind === "processCrash") return this.#crash(node, "process");
    if (kind === "powerCut") return this.#crash(node, "power");
    if (kind === "powerCutOfAll") return this.#powerCutOfAll();
    if (kind === "machineLoss" || kind === "machineStop") return this.#wholeMachine(kind, node);
    if (kind === "joinerRestart") return this.joiners.begin(node);
    if (kind === "endingFailover") return this.endings.begin();
    if (kind === "gracefulStop") return this.#stop(node);
    if (kind === "longAbsence") return this.#stayAway(node);
    if (kind === "lostDisk") return this.#loseDisk(node);
    if (kind === "swappedDisks") return this.#swapDisks(node);
    if (kind === "brokenDirectory" || kind === "lostDirectory") return this.#directory(kind, node);
    if (kind === "closedPort" || kind === "hungDisk" || kind === "movedAddress")
      return this.#outage(kind, node);
    if (isHoldUp(kind)) return this.#holdUp(kind, node);
    if (kind === "pause") {
      const pauseMs = this.#random.between(50, this.#random.pick([500, 2_000, 5_000]));
      node.machine.pause(pauseMs);
      this.#noteTrouble(pauseMs);
      return true;
    }
    if (kind === "clockJump") {
      node.machine.jumpWallClock(this.#random.between(-20_000, 20_000));
      return true;
    }
    if (kind === "slowDisk" || kind === "syncError" || kind === "fullDisk") return this.#disk(kind, node);
    return this.#network(kind, node);
  }

  /** Prefers leaders, because faults affect them more. */
  #choose(up: readonly SimNode[]): SimNode | null {
    if (up.length === 0) return null;
    const aimed = this.#aimedAt(up);
    if (aimed.length > 0 && this.#random.chance(0.5)) return this.#random.pick(aimed);
    if (this.#random.chance(0.4)) {
      const leader = up.find((node) => node.running?.raft.isLeader());
      if (leader !== undefined) return leader;
    }
    return this.#random.pick(up);
  }

  /** The leaders of the topic that the seed is aimed at. */
  #aimedAt(up: readonly SimNode[]): SimNode[] {
    const { plan, latest } = this.#options;
    const aim = aimOf(plan.seed);
    const topic = aim === null ? null : aimedTopics[aim];
    if (topic === null) return [];
    const { topics, topicIdsByName } = latest();
    const partitions = topics.get(topicIdsByName.get(topic) ?? "")?.partitions ?? [];
    return up.filter(({ id }) => partitions.some(({ leader }) => leader === id));
  }

  #outage(kind: OutageKind, node: SimNode): boolean {
    // Nobody knows the voters in the middle of a change, so nobody could correct the settings.
    if (kind === "movedAddress" && this.#options.plan.changesVoters) return false;
    const { end } = this.outages.begin(kind, node);
    this.#after(this.#random.between(100, this.#random.pick([2_000, 8_000, 12_000])), end);
    return true;
  }

  /** Whatever happens from now on is due to a fault. */
  beginLastingTrouble(): void {
    this.#noteTrouble(Number.POSITIVE_INFINITY);
  }

  // ---- Processes and machines ----

  #crash(node: SimNode, kind: "process" | "power"): boolean {
    if (kind === "power" && this.#options.plan.flushPolicy === "os") {
      if (!this.#isWhole()) return false;
      this.#options.onLostRecords(node);
    }
    node.crash({ kind });
    return true;
  }

  /** All brokers on the machine of `node` lose power or are killed together, or stop gracefully. */
  #wholeMachine(kind: "machineLoss" | "machineStop", node: SimNode): boolean {
    const { plan, cluster, onLostRecords } = this.#options;
    const brokers = cluster.nodes.filter(
      (one) => one.isUp && machineIn(plan, one.id) === machineIn(plan, node.id),
    );
    if (kind === "machineStop") return brokers.filter((one) => this.#stop(one)).length > 0;
    const isPowerCut = this.#random.chance(0.7) && (plan.flushPolicy === "durable" || this.#isWhole());
    for (const one of brokers) {
      if (isPowerCut && plan.flushPolicy === "os") onLostRecords(one);
      one.crash({ kind: isPowerCut ? "power" : "process" });
    }
    return true;
  }

  /** Makes another broker take over this one's leaderships. */
  #failOver(node: SimNode): void {
    const kind = this.#random.pick(["process", "process", "power", "isolation", "pause"] as const);
    if (kind === "isolation") this.#network(kind, node);
    else if (kind === "pause") node.machine.pause(this.#random.between(500, 5_000));
    else this.#crash(node, kind);
  }

  /** The node stays down until the returned function is called. */
  takeAway(node: SimNode): () => void {
    this.#absent = node;
    if (this.#random.chance(0.7) || !this.#stop(node)) node.crash({ kind: "process" });
    return () => {
      this.#absent = null;
      this.#noteTrouble();
      this.#start(node);
    };
  }

  /** Kills the node, which stays down until the returned function is called, even after `heal`. */
  holdDown(node: SimNode): () => void {
    this.#held.add(node);
    if (node.isUp) node.crash({ kind: "process" });
    return () => {
      this.#held.delete(node);
      this.#noteTrouble();
      this.#start(node);
    };
  }

  /**
   * Keeps the node down for longer than tombstones and markers are retained. Afterwards, it often has to take
   * over.
   */
  #stayAway(node: SimNode): boolean {
    if (this.#absent !== null) return false;
    const bringBack = this.takeAway(node);
    this.#after(this.#random.between(3_000, 8_000), () => {
      bringBack();
      const other = this.#random.pick(this.#options.cluster.nodes.filter((one) => one !== node));
      // This can happen while the node is still copying, so that it has to continue from another leader.
      if (this.#random.chance(0.7)) this.#after(this.#random.between(100, 2_000), () => this.#stop(other));
    });
    return true;
  }

  #powerCutOfAll(): boolean {
    // Under `os` all copies of a record may be in page caches only.
    if (this.#options.plan.flushPolicy === "os") return false;
    for (const node of this.#options.cluster.nodes) if (node.isUp) node.crash({ kind: "power" });
    return true;
  }

  #stop(node: SimNode): boolean {
    if (node.running === null || node.isLeaving) return false;
    node.stop();
    return true;
  }

  #loseDisk(node: SimNode): boolean {
    const { voters, changesVoters } = this.#options.plan;
    const isVoter = changesVoters || node.id <= voters;
    // A voter with an empty disk stops being a voter: of three, only one may lose its disk.
    if (!this.#isWhole() || (isVoter && this.#votersLost > 0)) return false;
    if (isVoter) this.#votersLost++;
    this.#options.onLostRecords(node);
    node.crash({ kind: "power", cutMode: "lost" });
    node.loseDisk();
    return true;
  }

  /** Two machines start with each other's disk. Both must refuse it; then each gets its own disk back. */
  #swapDisks(node: SimNode): boolean {
    const { nodes } = this.#options.cluster;
    const others = nodes.filter((other) => other !== node && other.running !== null);
    if (node.running === null || others.length === 0) return false;
    const other = this.#random.pick(others);
    node.crash({ kind: "process" });
    other.crash({ kind: "process" });
    node.startWithDiskOf(other);
    other.startWithDiskOf(node);
    return true;
  }

  /** True if all nodes are ready and all replicas are in sync. */
  #isWhole(): boolean {
    const { nodes } = this.#options.cluster;
    if (nodes.some((node) => node.running?.notReady().length !== 0 || node.isLeaving)) return false;
    for (const topic of this.#options.latest().topics.values()) {
      if (topic.partitions.some(({ isr, replicas }) => isr.length < replicas.length)) return false;
    }
    return true;
  }

  /** Only while all replicas are in sync: the other brokers have all records of this directory. */
  #directory(kind: "brokenDirectory" | "lostDirectory", node: SimNode): boolean {
    if (!this.#isWhole()) return false;
    if (kind === "lostDirectory") {
      this.#options.onLostRecords(node);
      node.crash({ kind: "power", cutMode: "lost" });
      node.loseSecondDisk();
      return true;
    }
    const { brokenPaths } = node.machine.disk.faults;
    brokenPaths.add(secondPath);
    this.brokenDirectories.add(node.id);
    this.#after(this.#random.between(100, this.#random.pick([500, 3_000, 8_000])), () =>
      brokenPaths.delete(secondPath),
    );
    return true;
  }

  // ---- Disks ----

  #disk(kind: "slowDisk" | "syncError" | "fullDisk", node: SimNode): boolean {
    const { faults } = node.machine.disk;
    // Under `os` a failed sync can destroy records that counted as replicated, on several nodes.
    if (kind === "syncError" && this.#options.plan.flushPolicy === "os") return false;
    if (kind === "slowDisk") {
      faults.slowFactor = this.#random.pick([10, 100, 1_000]);
      // A sync that has begun stays slow after the fault ends.
      this.#noteTrouble(2_000 + faults.slowFactor * faults.syncMs[1]);
    }
    if (kind === "syncError") faults.syncErrorRate = this.#random.pick([0.05, 0.5, 1]);
    if (kind === "fullDisk") {
      const drawn = this.#random.below(20_000);
      // Half of the time there is so little room that small writes fail too.
      faults.capacityBytes = node.machine.disk.usedBytes + (drawn % 2 === 0 ? drawn : drawn % 600);
    }
    if (kind === "syncError") this.faultyDisks.add(node.id);
    this.#after(this.#random.between(100, 2_000), () => this.#healDisk(node));
    return true;
  }

  /**
   * Blocks the process in its next disk call, or in some of its calls for a while, as with a full page
   * cache.
   */
  #holdUp(kind: (typeof holdUpKinds)[number], node: SimNode): boolean {
    const { faults } = node.machine.disk;
    const longestMs = this.#random.between(50, this.#options.plan.holdUpMsMax);
    Object.assign(faults, { holdUpRate: 1, holdUpsLeft: 1, holdUpMs: [Math.min(50, longestMs), longestMs] });
    if (kind === "blockedCall") return true;
    Object.assign(faults, { holdUpRate: this.#random.pick([0.01, 0.05, 0.2]), holdUpsLeft: 1e9 });
    this.#after(this.#random.between(500, 4_000), () => Object.assign(faults, { holdUpRate: 0 }), false);
    return true;
  }

  #healDisk(node: SimNode): void {
    Object.assign(node.machine.disk.faults, { slowFactor: 1, syncErrorRate: 0, capacityBytes: 2 ** 40 });
    if (!this.#isOver) return;
    node.machine.disk.faults.brokenPaths.clear();
    node.machine.disk.faults.hungPaths.clear();
    node.machine.disk.faults.holdUpRate = 0;
  }

  // ---- Network ----

  #network(kind: FaultKind, node: SimNode): boolean {
    const { cluster, clients } = this.#options;
    const { fabric } = cluster.world;
    const others = cluster.nodes.filter((other) => other !== node).map(({ name }) => name);
    const other = this.#random.pick([...others, ...others, ...clients]);
    const durationMs = this.#random.between(100, this.#random.pick([500, 3_000, 6_000]));
    if (kind === "reset") {
      fabric.reset(node.name, this.#random.chance(0.3) ? "*" : other);
    } else if (kind === "isolation") {
      // Clients that still reach the node meet a leader that does not know about its successor.
      for (const peer of this.#random.chance(0.5) ? ["*"] : others) {
        fabric.partition(node.name, peer);
        this.#after(durationMs, () => fabric.heal(node.name, peer));
      }
    } else if (kind === "oneWayCut") {
      const [from, to] = this.#random.chance(0.5) ? [node.name, other] : [other, node.name];
      fabric.blackHole(from, to);
      this.#after(durationMs, () => fabric.heal(from, to));
    } else {
      fabric.setDelay(node.name, other, [20, this.#random.pick([100, 500])]);
      this.#after(durationMs, () => fabric.setDelay(node.name, other, fabric.settings.delayMs));
    }
    return true;
  }
}
