// test: runs one `operator-` seed: a cluster of one or three nodes, stopped, edited and started several times
// under load. After each edit the operator does only what `cluster status` advises: restarts a node whose
// directory has failed, and elects a leader for a partition that has lost records.
//
// These runs lose records on purpose, so they have their own checks instead of those of the other runs.
import { DiskError } from "../../../base/disk-error.ts";
import { ForeignDirectoryError } from "../../../cluster/log/directories/directory-identity.ts";
import { isDirectoryLost, type PartitionImage } from "../../../cluster/metadata/image.ts";
import type { SimNode } from "../sim-node.ts";
import { type OperatorKind, operatorKinds } from "../subjects.ts";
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
import { partitions } from "./records.ts";
import { ScriptedRun } from "./scripted-run.ts";

const editsPerRun = 5;
/** Longer than the checkpoints of high watermarks and recovery points lag. */
const checkpointedMs = 7_000;

export class OperatorRun extends ScriptedRun {
  /** Bytes or files were destroyed. The damage may be found much later. */
  #hasDamage = false;
  /** A leader may have been elected although another replica had more. */
  #mayLack = false;
  #isMisconfigured = false;

  async execute(): Promise<void> {
    const { nodes } = this.cluster;
    this.start(nodes);
    await this.until("the cluster is ready", () => this.isReady());
    const configs = { "segment.bytes": "2000", "min.insync.replicas": this.random.pick(["1", "2"]) };
    await this.admin((admin) =>
      admin.createTopics([
        { name: "single", partitions, replicationFactor: 1, configs },
        { name: "shared", partitions, replicationFactor: nodes.length, configs },
      ]),
    );
    await this.underLoad(() => this.runFor(3_000));
    for (let count = 0; count < editsPerRun; count++) {
      const kind = this.random.pick(operatorKinds);
      this.count(`fault ${kind}`);
      this.history.push(kind);
      await this.#edit(kind);
      await this.#recover();
    }
  }

  // ---- Edits ----

  async #edit(kind: OperatorKind): Promise<void> {
    const { nodes } = this.cluster;
    const random = this.random;
    const victim = random.pick(nodes);
    // With all nodes down, the victim may be the only one that can lead.
    const down = random.chance(0.6) ? random.shuffled(nodes) : [victim];
    this.history.push(`on ${victim.name}, with ${down.map(({ name }) => name)} down`);
    if (kind === "restoredCluster") return this.#restoreCluster();
    if (kind === "restoredDirectory") return this.#restoreDirectory(victim, down);
    if (kind === "flippedBit" || kind === "vanishedFiles") {
      // Within the last second before a crash, damage cannot be told from a torn write.
      await this.runFor(checkpointedMs);
      await this.stop(down, kind === "vanishedFiles" ? "crash" : "any");
      this.#destroy(() =>
        kind === "flippedBit" ? flipBit(victim, random) : loseNewestFiles(victim, random),
      );
      return this.start(down);
    }
    await this.underLoad(async () => {
      await this.runFor(random.between(0, 500));
      await this.stop(down, "any");
      const edited = random.chance(0.5) ? down : [victim];
      const undos = edited.flatMap((node) => harmlessEdits[kind](node, random) ?? []);
      this.history.push(`for ${edited.map(({ name, config }) => `${name} (${config.logDirs})`)}`);
      this.#isMisconfigured = undos.length > 0;
      this.start(down);
      await this.runFor(random.between(50, 4_000));
      if (undos.length === 0) return;
      await this.stop(edited, "any");
      for (const undo of undos) undo();
      this.#isMisconfigured = false;
      this.start(edited);
    });
  }

  /** The manual's backup: all nodes, stopped together. */
  async #restoreCluster(): Promise<void> {
    const { nodes } = this.cluster;
    const records = this.records;
    await this.underLoad(() => this.stop(nodes, "any"));
    const backups = nodes.map((node) => backUp(node, directoryPaths));
    const before = { kept: new Set(records.kept), givenUp: new Set(records.givenUp) };
    this.start(nodes);
    await this.underLoad(() => this.runFor(3_000));
    await this.stop(nodes, "any");
    for (const [index, node] of nodes.entries()) restore(node, backups[index]!);
    Object.assign(records, before);
    this.start(nodes);
  }

  /** A copy from a running node cannot be told from a crash of the same process. */
  async #restoreDirectory(victim: SimNode, down: readonly SimNode[]): Promise<void> {
    const isHot = this.random.chance(0.3);
    const isWhole = !isHot && this.cluster.nodes.length > 1 && this.random.chance(0.5);
    this.history.push(`${isHot ? "hot" : "cold"} backup of ${isWhole ? "the node" : "its data"}`);
    if (!isHot) await this.stop([victim], "any");
    const backup = backUp(
      victim,
      directoryPaths.filter((path) => isWhole || !holdsMetadata(victim, path)),
    );
    this.start([victim]);
    await this.#recover();
    await this.underLoad(() => this.runFor(2_000));
    await this.runFor(checkpointedMs);
    await this.stop(down, "any");
    this.#destroy(() => restore(victim, backup));
    this.#mayLack ||= isHot;
    // Restored metadata and one other voter are a majority, which must not lack what the third committed.
    const first = isWhole ? down.filter((node) => node !== victim) : down;
    this.start(first);
    if (isWhole) await this.runFor(3_000);
    this.start(down);
  }

  #destroy(act: () => void): void {
    act();
    this.#hasDamage = true;
    this.records.keepOnly(this.intact());
  }

  // ---- Recovery ----

  async #recover(): Promise<void> {
    const { nodes } = this.cluster;
    const records = this.records;
    const after = this.history.join("; ");
    for (let round = 0; round < 8; round++) {
      await this.until("all nodes are ready", () => this.isReady() || this.#failedNodes().length > 0);
      await this.cluster.world.runUntil(() => this.isInSync() || this.#failedNodes().length > 0, {
        withinMs: 6_000,
      });
      const failed = this.#failedNodes();
      if (failed.length > 0) {
        this.checks.hold(
          "operator: intact logs come back by themselves",
          this.#hasDamage,
          () => `after ${after}`,
        );
        await this.stop(failed, "any");
        this.start(failed);
      } else if (this.isReady() && this.offline().length > 0) await this.#elect(after);
      else if (this.isInSync()) {
        const found = await this.settles("the topics are read", records.read());
        if (found === null || !this.isInSync()) continue;
        records.checkDisks(this.intact(), after);
        records.checkRead(
          found,
          (log) => this.#mayLack && nodes.length > 1 && log.startsWith("shared"),
          after,
        );
        this.#mayLack = false;
        if ((await this.underLoad(() => this.runFor(300))) === 0) return;
      }
    }
    this.stuck("the cluster serves again");
  }

  async #elect(after: string): Promise<void> {
    const text = (): string => `after ${after}, these have no leader: ${this.offline()}`;
    const isExpected = this.#hasDamage || this.#awaitsHiddenLogs();
    this.checks.hold("operator: intact logs come back by themselves", isExpected, text);
    this.count("unclean elections");
    // A salvaged log may be the longest, although another replica has what its hole lacks.
    const isSalvaged = (node: SimNode): boolean =>
      node.machine.disk.names.files().some(({ path }) => /shared-\d\/damaged$/.test(path));
    this.#mayLack ||= this.cluster.nodes.some(isSalvaged);
    await this.admin((admin) => admin.electLeaders({ election: "unclean" }).catch(() => {}));
  }

  /**
   * A replica that was copied into an empty mount point may have become the only eligible one. The mount then
   * hides it, and only the operator can say that it will not return.
   */
  #awaitsHiddenLogs(): boolean {
    const image = this.latestImage()!;
    const isHidden = (partition: PartitionImage, id: number): boolean =>
      isDirectoryLost(image, partition, id) &&
      hasHiddenFiles(this.cluster.nodes.find((one) => one.id === id)!);
    return this.partitions()
      .filter(({ leader }) => leader < 0)
      .every((one) => one.elr.length > 0 && one.elr.every((id) => isHidden(one, id)));
  }

  #failedNodes(): SimNode[] {
    return this.cluster.nodes.filter(({ running, config }) =>
      config.logDirs.some((path) => running !== null && running.workingDirectory(path) === undefined),
    );
  }

  protected expects(_node: SimNode, failure: unknown): boolean {
    if (typeof failure === "string") return this.#hasDamage && failure.includes("ottla log check");
    const isRefusal = failure instanceof ForeignDirectoryError || failure instanceof DiskError;
    if (isRefusal && this.#isMisconfigured) this.count("starts refused");
    return isRefusal && this.#isMisconfigured;
  }
}
