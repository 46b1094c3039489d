// test: runs one `operator-` seed: a cluster of one or three nodes, stopped, edited and started several times
// under load. After each edit the operator does only what `cluster status` advises: restarts a node whose
// directory has failed, and elects a leader for a partition that has lost records.
//
// These runs lose records on purpose, so they have their own checks instead of those of the other runs.
import { DiskError } from "../../../base/disk-error.ts";
import type { ClientEnv } from "../../../base/ports/env.ts";
import type { SeededRandom } from "../../../base/virtual/seeded-random.ts";
import type { TraceLine } from "../../../base/virtual/trace.ts";
import { AdminClient } from "../../../client/admin/admin.ts";
import { ForeignDirectoryError } from "../../../cluster/log/directories/directory-identity.ts";
import { isDirectoryLost, type MetadataImage, type PartitionImage } from "../../../cluster/metadata/image.ts";
import { CheckCounts, Violation } from "../invariants.ts";
import { failureOf, type Outcome } from "../outcome.ts";
import type { Plan } from "../plan.ts";
import { SimCluster } from "../sim-cluster.ts";
import type { SimNode } from "../sim-node.ts";
import { type OperatorKind, operatorKinds } from "../subjects.ts";
import { intactRecords } from "./disks.ts";
import {
  backUp,
  directoryPaths,
  flipBit,
  harmlessEdits,
  hasHiddenFiles,
  holdsMetadata,
  loseNewestFiles,
  restore,
} from "./edits.ts";
import { partitions, Records } from "./records.ts";

const editsPerRun = 5;
const settledWithinMs = 20_000;
/** Longer than the checkpoints of high watermarks and recovery points lag. */
const checkpointedMs = 7_000;

export class OperatorRun {
  readonly cluster: SimCluster;
  readonly #plan: Plan;
  readonly #checks = new CheckCounts();
  readonly #counts: Record<string, number> = {};
  readonly #random: SeededRandom;
  readonly #env: ClientEnv;
  readonly #records: Records;
  /** The nodes that the operator has stopped, and no supervisor restarts. */
  readonly #stopped = new Set<SimNode>();
  readonly #history: string[] = [];
  /** Bytes or files were destroyed. The damage may be found much later. */
  #hasDamage = false;
  /** A leader may have been elected although another replica had more. */
  #mayLack = false;
  #isMisconfigured = false;
  #violation: unknown = null;

  constructor(plan: Plan, onTrace: TraceLine | undefined) {
    this.#plan = plan;
    const onNodeFailure = ({ node, error }: { node: SimNode; error: unknown }): void =>
      this.#failed(node, error);
    this.cluster = new SimCluster({ plan, onTrace, tap: () => {}, onNodeFailure });
    const { world, nodes, bootstrap } = this.cluster;
    this.#random = world.random.fork("operator");
    this.#env = world.addNode("client").start();
    this.#records = new Records({
      env: this.#env,
      bootstrap,
      checks: this.#checks,
      random: world.random.fork("load"),
    });
    for (const node of nodes) this.#supervise(node);
  }

  async execute(): Promise<void> {
    const { nodes } = this.cluster;
    this.#start(nodes);
    await this.#until("the cluster is ready", () => this.#isReady());
    const configs = { "segment.bytes": "2000", "min.insync.replicas": this.#random.pick(["1", "2"]) };
    await this.#admin((admin) =>
      admin.createTopics([
        { name: "single", partitions, replicationFactor: 1, configs },
        { name: "shared", partitions, replicationFactor: nodes.length, configs },
      ]),
    );
    await this.#underLoad(() => this.#runFor(3_000));
    for (let count = 0; count < editsPerRun; count++) {
      const kind = this.#random.pick(operatorKinds);
      this.#count(`fault ${kind}`);
      this.#history.push(kind);
      await this.#edit(kind);
      await this.#recover();
    }
  }

  // ---- Edits ----

  async #edit(kind: OperatorKind): Promise<void> {
    const { nodes } = this.cluster;
    const random = this.#random;
    const victim = random.pick(nodes);
    // With all nodes down, the victim may be the only one that can lead.
    const down = random.chance(0.6) ? random.shuffled(nodes) : [victim];
    this.#history.push(`on ${victim.name}, with ${down.map(({ name }) => name)} down`);
    if (kind === "restoredCluster") return this.#restoreCluster();
    if (kind === "restoredDirectory") return this.#restoreDirectory(victim, down);
    if (kind === "flippedBit" || kind === "vanishedFiles") {
      // Within the last second before a crash, damage cannot be told from a torn write.
      await this.#runFor(checkpointedMs);
      await this.#stop(down, kind === "vanishedFiles" ? "crash" : "any");
      this.#destroy(() =>
        kind === "flippedBit" ? flipBit(victim, random) : loseNewestFiles(victim, random),
      );
      return this.#start(down);
    }
    await this.#underLoad(async () => {
      await this.#runFor(random.between(0, 500));
      await this.#stop(down, "any");
      const edited = random.chance(0.5) ? down : [victim];
      const undos = edited.flatMap((node) => harmlessEdits[kind](node, random) ?? []);
      this.#history.push(`for ${edited.map(({ name, config }) => `${name} (${config.logDirs})`)}`);
      this.#isMisconfigured = undos.length > 0;
      this.#start(down);
      await this.#runFor(random.between(50, 4_000));
      if (undos.length === 0) return;
      await this.#stop(edited, "any");
      for (const undo of undos) undo();
      this.#isMisconfigured = false;
      this.#start(edited);
    });
  }

  /** The manual's backup: all nodes, stopped together. */
  async #restoreCluster(): Promise<void> {
    const { nodes } = this.cluster;
    const records = this.#records;
    await this.#underLoad(() => this.#stop(nodes, "any"));
    const backups = nodes.map((node) => backUp(node, directoryPaths));
    const before = { kept: new Set(records.kept), givenUp: new Set(records.givenUp) };
    this.#start(nodes);
    await this.#underLoad(() => this.#runFor(3_000));
    await this.#stop(nodes, "any");
    for (const [index, node] of nodes.entries()) restore(node, backups[index]!);
    Object.assign(records, before);
    this.#start(nodes);
  }

  /** A copy from a running node cannot be told from a crash of the same process. */
  async #restoreDirectory(victim: SimNode, down: readonly SimNode[]): Promise<void> {
    const isHot = this.#random.chance(0.3);
    const isWhole = !isHot && this.cluster.nodes.length > 1 && this.#random.chance(0.5);
    this.#history.push(`${isHot ? "hot" : "cold"} backup of ${isWhole ? "the node" : "its data"}`);
    if (!isHot) await this.#stop([victim], "any");
    const backup = backUp(
      victim,
      directoryPaths.filter((path) => isWhole || !holdsMetadata(victim, path)),
    );
    this.#start([victim]);
    await this.#recover();
    await this.#underLoad(() => this.#runFor(2_000));
    await this.#runFor(checkpointedMs);
    await this.#stop(down, "any");
    this.#destroy(() => restore(victim, backup));
    this.#mayLack ||= isHot;
    // Restored metadata and one other voter are a majority, which must not lack what the third committed.
    const first = isWhole ? down.filter((node) => node !== victim) : down;
    this.#start(first);
    if (isWhole) await this.#runFor(3_000);
    this.#start(down);
  }

  #destroy(act: () => void): void {
    act();
    this.#hasDamage = true;
    this.#records.keepOnly(this.#intact());
  }

  // ---- Recovery ----

  async #recover(): Promise<void> {
    const { nodes } = this.cluster;
    const records = this.#records;
    const after = this.#history.join("; ");
    for (let round = 0; round < 8; round++) {
      await this.#until("all nodes are ready", () => this.#isReady() || this.#failedNodes().length > 0);
      await this.cluster.world.runUntil(() => this.#isInSync() || this.#failedNodes().length > 0, {
        withinMs: 6_000,
      });
      const failed = this.#failedNodes();
      if (failed.length > 0) {
        this.#checks.hold(
          "operator: intact logs come back by themselves",
          this.#hasDamage,
          () => `after ${after}`,
        );
        await this.#stop(failed, "any");
        this.#start(failed);
      } else if (this.#isReady() && this.#offline().length > 0) await this.#elect(after);
      else if (this.#isInSync()) {
        const found = await this.#settles("the topics are read", records.read());
        if (found === null || !this.#isInSync()) continue;
        records.checkDisks(this.#intact(), after);
        records.checkRead(
          found,
          (log) => this.#mayLack && nodes.length > 1 && log.startsWith("shared"),
          after,
        );
        this.#mayLack = false;
        if ((await this.#underLoad(() => this.#runFor(300))) === 0) return;
      }
    }
    this.#stuck("the cluster serves again");
  }

  async #elect(after: string): Promise<void> {
    const text = (): string => `after ${after}, these have no leader: ${this.#offline()}`;
    const isExpected = this.#hasDamage || this.#awaitsHiddenLogs();
    this.#checks.hold("operator: intact logs come back by themselves", isExpected, text);
    this.#count("unclean elections");
    // A salvaged log may be the longest, although another replica has what its hole lacks.
    const isSalvaged = (node: SimNode): boolean =>
      node.machine.disk.names.files().some(({ path }) => /shared-\d\/damaged$/.test(path));
    this.#mayLack ||= this.cluster.nodes.some(isSalvaged);
    await this.#admin((admin) => admin.electLeaders({ election: "unclean" }).catch(() => {}));
  }

  /**
   * A replica that was copied into an empty mount point may have become the only eligible one. The mount then
   * hides it, and only the operator can say that it will not return.
   */
  #awaitsHiddenLogs(): boolean {
    const image = this.#latestImage()!;
    const isHidden = (partition: PartitionImage, id: number): boolean =>
      isDirectoryLost(image, partition, id) &&
      hasHiddenFiles(this.cluster.nodes.find((one) => one.id === id)!);
    return this.#partitions()
      .filter(({ leader }) => leader < 0)
      .every((one) => one.elr.length > 0 && one.elr.every((id) => isHidden(one, id)));
  }

  #latestImage(): MetadataImage | undefined {
    const images = this.cluster.nodes.flatMap(({ running }) => running?.image ?? []);
    return images.toSorted((one, other) => other.end - one.end)[0];
  }

  #partitions() {
    return [...(this.#latestImage()?.topics.values() ?? [])].flatMap(({ name, partitions: all }) =>
      all.map((one) => ({ ...one, name: `${name}-${one.partition}` })),
    );
  }

  #offline(): string[] {
    return this.#partitions().flatMap(({ name, leader }) => (leader < 0 ? [name] : []));
  }

  #isReady(): boolean {
    return this.cluster.nodes.every(({ running }) => running?.notReady().length === 0);
  }

  #isInSync(): boolean {
    return this.#isReady() && this.#partitions().every(({ isr, replicas }) => isr.length === replicas.length);
  }

  #failedNodes(): SimNode[] {
    return this.cluster.nodes.filter(({ running, config }) =>
      config.logDirs.some((path) => running !== null && running.workingDirectory(path) === undefined),
    );
  }

  #intact(): Set<string> {
    return intactRecords(this.cluster.nodes, this.#env.codecs);
  }

  // ---- Processes ----

  #supervise(node: SimNode): void {
    const { machine } = node;
    const before = machine.onCrash;
    let halts = 0;
    machine.onCrash = (kind) => {
      before(kind);
      for (const { reason } of machine.halts.slice(halts))
        if (!(this.#hasDamage && reason.includes("ottla log check"))) this.#failed(node, reason);
      halts = machine.halts.length;
      const run = (): void => void (node.isUp || this.#stopped.has(node) || node.start());
      this.cluster.world.scheduler.after(500, { label: "restart", life: null, run });
    };
  }

  #failed(node: SimNode, error: unknown): void {
    const isRefusal = error instanceof ForeignDirectoryError || error instanceof DiskError;
    if (isRefusal && this.#isMisconfigured) return void this.#count("starts refused");
    const text =
      `${node.name}, after ${this.#history.join("; ")}: ` + `${error instanceof Error ? error.stack : error}`;
    this.#violation ??= new Violation("crash", "node: no process ends by itself", text);
  }

  async #stop(nodes: readonly SimNode[], how: "any" | "crash"): Promise<void> {
    const kind = this.#random.pick(["process", "power", ...(how === "any" ? ["stop", "stop"] : [])]);
    for (const node of nodes) {
      this.#stopped.add(node);
      if (kind === "stop" && node.running !== null) {
        node.stop();
        await this.#until(`${node.name} has stopped`, () => !node.isUp);
      } else node.crash({ kind: kind === "power" ? "power" : "process" });
    }
  }

  #start(nodes: readonly SimNode[]): void {
    for (const node of nodes) {
      this.#stopped.delete(node);
      if (!node.isUp) node.start();
    }
  }

  // ---- Time and outcome ----

  /** Resolves with the number of writes that failed. */
  async #underLoad(run: () => Promise<void>): Promise<number> {
    const end = this.#records.write();
    await run();
    return this.#settles("the load has ended", end());
  }

  async #admin(call: (admin: AdminClient) => Promise<unknown>): Promise<void> {
    const admin = new AdminClient(this.#env, { bootstrap: this.cluster.bootstrap, apiTimeoutMs: 5_000 });
    await this.#settles(
      "an admin's call has ended",
      call(admin).finally(() => admin.close()),
    );
  }

  async #runFor(ms: number): Promise<void> {
    await this.cluster.world.runFor(ms);
    if (this.#violation !== null) throw this.#violation;
  }

  async #until(what: string, condition: () => boolean): Promise<void> {
    const isOver = (): boolean => this.#violation !== null || condition();
    const result = await this.cluster.world.runUntil(isOver, { withinMs: settledWithinMs });
    if (this.#violation !== null) throw this.#violation;
    this.#checks.add("progress: the cluster recovers after the faults");
    if (result !== "done") this.#stuck(what);
  }

  async #settles<T>(what: string, promise: Promise<T>): Promise<T> {
    let isSettled = false;
    const settle = (): void => {
      isSettled = true;
    };
    promise.then(settle, settle);
    await this.#until(what, () => isSettled);
    return promise;
  }

  #stuck(what: string): never {
    const lines = [
      `${what}: not in time, after ${this.#history.join("; ")}`,
      ...this.cluster.nodes.map(
        ({ name, running }) => `${name}: ${running?.notReady().join("; ") ?? "down"}`,
      ),
      ...this.#partitions().map(
        ({ name, leader, isr, elr }) => `${name}: ${JSON.stringify({ leader, isr, elr })}`,
      ),
    ];
    throw new Violation("stuck", "progress: the cluster recovers after the faults", lines.join("\n"));
  }

  #count(name: string): void {
    this.#counts[name] = (this.#counts[name] ?? 0) + 1;
  }

  rejected(reason: unknown): void {
    const text = reason instanceof Error ? (reason.stack ?? reason.message) : String(reason);
    this.#violation ??= new Violation("crash", "node: no promise rejection is unhandled", text);
  }

  outcome(error: unknown): Outcome {
    const { cluster } = this;
    const { world, nodes } = cluster;
    const reasons = nodes
      .flatMap(({ machine }) => machine.disk.files())
      .filter(({ path }) => path.endsWith("/set-aside.txt"));
    const keptBecause = (text: string): number =>
      reasons.filter(({ bytes }) => Buffer.from(bytes).includes(text)).length;
    return {
      seed: this.#plan.seed,
      failure: error === null ? null : failureOf(error, { phase: "operator", cluster }),
      trace: world.traceHash(),
      virtualMs: world.scheduler.nowMs,
      counts: {
        ...this.#counts,
        "records acknowledged": this.#records.acknowledged,
        "folders set aside": reasons.length,
        "logs salvaged": keptBecause("was salvaged"),
        "committed tails kept": keptBecause("were truncated"),
      },
      checks: Object.fromEntries(this.#checks.counts),
    };
  }
}
