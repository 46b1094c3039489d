// test: runs one `recovery-` seed: a cluster loses most of its voters under load, twice, and the operator
// rebuilds the quorum from a survivor, which may have missed a part of the cluster's history. The power may
// fail during the command, and the lost voters may return with their old disks.
import { allPartitions, type MetadataImage } from "../../../cluster/metadata/image.ts";
import { planRecovery, type RecoveryPlan } from "../../../services/recovery/recovery-plan.ts";
import { StoredMetadata } from "../../../services/recovery/stored-metadata.ts";
import type { SimNode } from "../sim-node.ts";
import { partitions } from "./records.ts";
import { ScriptedRun } from "./scripted-run.ts";

const disasters = 2;

export class RecoveryRun extends ScriptedRun {
  /** The voters whose disks are from before the recovery. */
  readonly #former = new Set<SimNode>();
  readonly #refused = new Set<SimNode>();
  #hasSecondCluster = false;

  async execute(): Promise<void> {
    const { cluster, random } = this;
    // Most clusters list no directory ids in their settings, so a voter with an empty disk counts itself.
    for (const node of random.chance(0.8) ? cluster.nodes : [])
      node.config = {
        ...node.config,
        voters: node.config.voters.map((one) => ({ ...one, directoryId: null })),
      };
    this.start(cluster.nodes);
    await this.until("the cluster is ready", () => this.isReady());
    const configs = { "segment.bytes": "2000", "min.insync.replicas": random.pick(["1", "2"]) };
    await this.admin((admin) =>
      admin.createTopics([
        { name: "single", partitions, replicationFactor: 1, configs },
        { name: "shared", partitions, replicationFactor: 3, configs },
      ]),
    );
    for (let count = 0; count < disasters; count++) await this.#disaster();
  }

  protected expects(node: SimNode, failure: unknown): boolean {
    if (String(failure).includes("rebuilt while this broker was running")) return !node.config.isController;
    if (this.#hasSecondCluster) return String(failure).includes("ottla cluster recover");
    if (!this.#former.has(node) || !String(failure).includes("--rejoin")) return false;
    this.#refused.add(node);
    return true;
  }

  async #disaster(): Promise<void> {
    const { cluster, random, records } = this;
    const voters = random.shuffled(cluster.nodes.filter(({ config }) => config.isController));
    const survivor = voters[0]!;
    const lost = voters.slice(Math.floor(voters.length / 2));
    const isStale = random.chance(0.5);
    this.history.push(`${lost.map(({ name }) => name)} lost, ${survivor.name}${isStale ? " stale" : ""}`);
    let images: MetadataImage[] = [];
    await this.underLoad(async () => {
      await this.runFor(random.between(1_000, 3_000));
      if (isStale) await this.#continueWithout(survivor);
      images = cluster.nodes.flatMap(({ running }) => running?.image ?? []);
      await this.stop(lost, "crash");
    });
    const wiped = lost.filter(() => random.chance(0.5));
    for (const node of wiped) node.loseDisk();
    if (wiped.length === lost.length)
      await (isStale ? this.#foundWithout(survivor, lost) : this.#startEmpty(lost));
    // The operator may overlook a broker.
    await this.stop(
      cluster.nodes.filter((node) => voters.includes(node) || random.chance(0.7)),
      "any",
    );
    records.keepOnly(this.intact());

    const plan = await this.#recover(survivor, lost);
    for (const node of voters.slice(1).filter((one) => !lost.includes(one))) await this.#rejoin(node);
    const survivors = cluster.nodes.filter((node) => !lost.includes(node));
    this.start(survivors);
    await this.#untilReady(survivors);
    this.#checkNumbers(images, survivors);
    if (!isStale) await this.#checkLeaders(plan);
    await this.underLoad(() => this.#bringBack(lost, wiped));
    await this.#settle(voters);

    const after = this.history.join("; ");
    const found = (await this.settles("the topics are read", records.read())) ?? this.stuck("a full read");
    records.checkDisks(this.intact(), after);
    records.checkRead(found, (log) => isStale || !inSyncLogs(plan).includes(log), after);
    this.#checkReplicas();
    if ((await this.underLoad(() => this.runFor(300))) > 0) this.stuck("all writes succeed");
  }

  /** The others give out epochs and ids, and move replicas, while the survivor is down. */
  async #continueWithout(survivor: SimNode): Promise<void> {
    const { cluster, random } = this;
    await this.stop([survivor], "any");
    const others = cluster.brokers.filter((node) => node !== survivor);
    for (let step = random.below(4); step >= 0; step--) {
      const restarted = [random.pick(others)];
      await this.stop(restarted, "any");
      this.start(restarted);
      await this.#untilReady(others);
      const topic = others.length > 3 ? random.pick(["single", "shared"]) : "single";
      const ids = random.shuffled(others).map(({ id }) => id);
      const move = {
        topic,
        partition: random.below(partitions),
        replicas: ids.slice(0, topic === "single" ? 1 : 3),
      };
      await this.admin((admin) => admin.alterPartitionReassignments([move]).catch(() => {}));
      await this.underLoad(() => this.runFor(random.between(200, 2_000)));
    }
  }

  /** As an orchestrator does, before the operator has noticed anything. */
  async #startEmpty(lost: readonly SimNode[]): Promise<void> {
    for (const node of lost) {
      this.start([node]);
      await this.runFor(2_500);
    }
    this.checks.hold(
      "recovery: voters with empty disks found no second cluster beside a survivor",
      this.cluster.nodes.every(({ running }) => running?.raft.leaderId() === -1),
      () => `after ${this.history.join("; ")}`,
    );
  }

  /** The emptied voters found a cluster while no survivor runs. One that starts late must keep its log. */
  async #foundWithout(survivor: SimNode, lost: readonly SimNode[]): Promise<void> {
    const { nodes } = this.cluster;
    await this.stop(nodes, "crash");
    this.start(lost);
    await this.runFor(4_000);
    this.#hasSecondCluster = true;
    this.start([survivor]);
    await this.runFor(3_000);
    await this.stop(nodes, "crash");
    this.#hasSecondCluster = false;
    for (const node of lost) node.loseDisk();
  }

  // ---- The command ----

  async #recover(survivor: SimNode, lost: readonly SimNode[]): Promise<RecoveryPlan> {
    let plan: RecoveryPlan | undefined;
    await this.#offline(survivor, async (stored) => {
      if (plan !== undefined && stored.survivor.voters.length === 1) return;
      plan = planRecovery(
        stored.survivor,
        lost.map(({ id }) => id),
      );
      await stored.recover(plan);
    });
    this.count("quorums rebuilt");
    return plan!;
  }

  async #rejoin(node: SimNode): Promise<void> {
    await this.#offline(node, (stored) => stored.rejoin());
    this.count("former voters rejoined");
  }

  /** Runs a command on a stopped node, and again if the power fails before it ends. */
  async #offline(node: SimNode, command: (stored: StoredMetadata) => Promise<unknown>): Promise<void> {
    const run = async (): Promise<void> => {
      const stored = await StoredMetadata.open(node.machine.start(), node.config.logDirs);
      await command(stored);
      await stored.close();
    };
    while (this.random.chance(0.5)) {
      run().catch(() => {});
      await this.runFor(this.random.between(0, 150));
      node.crash({ kind: "power" });
    }
    await this.settles("the command has ended", run());
    node.crash({ kind: this.random.pick(["power", "process"] as const) });
  }

  // ---- The lost nodes ----

  async #bringBack(lost: readonly SimNode[], wiped: readonly SimNode[]): Promise<void> {
    const former = lost.filter((node) => !wiped.includes(node));
    for (const node of former) this.#former.add(node);
    this.start(former);
    await this.runFor(3_000);
    for (const node of former) {
      this.checks.hold(
        "recovery: a former voter does not join with its old state",
        this.#refused.has(node) && this.latestImage()!.brokers.get(node.id)?.fenced !== false,
        () => `${node.name}, after ${this.history.join("; ")}`,
      );
    }
    await this.stop(former, "crash");
    this.#former.clear();
    this.#refused.clear();
    for (const node of lost) {
      if (former.includes(node)) await this.#rejoin(node);
      this.start([node]);
      await this.#untilReady([node]);
    }
  }

  #untilReady(nodes: readonly SimNode[]): Promise<void> {
    const isReady = ({ running }: SimNode): boolean =>
      running?.notReady().length === 0 && running.image.end === this.latestImage()!.end;
    return this.until(`${nodes.map(({ name }) => name)} are ready`, () => nodes.every(isReady));
  }

  async #settle(voters: readonly SimNode[]): Promise<void> {
    await this.until("all controllers vote again", () =>
      voters.every(({ running }) => running?.raft.status()?.voters.length === voters.length),
    );
    await this.runFor(1_000);
    if (this.offline().length > 0) await this.admin((admin) => admin.electLeaders({ election: "unclean" }));
    await this.until("all replicas are in sync", () => this.isInSync());
    await this.runFor(1_000);
  }

  // ---- Checks ----

  #checkNumbers(before: readonly MetadataImage[], survivors: readonly SimNode[]): void {
    const now = this.latestImage()!;
    const isAbove = (what: string, used: number, next: number): void =>
      this.checks.hold(
        "recovery: no id or epoch of the lost majority is given out again",
        next > used,
        () => `${what} had reached ${used}, and is now ${next}`,
      );
    for (const old of before) {
      isAbove("the term", old.epoch, now.epoch);
      isAbove("the producer id", old.nextProducerId - 1, now.nextProducerId);
      for (const { id } of survivors.filter(({ config }) => config.isBroker))
        isAbove("the broker epoch", old.end, now.brokers.get(id)!.epoch);
      for (const { topicId, partition, leaderEpoch, partitionEpoch } of allPartitions(old)) {
        const recovered = now.topics.get(topicId)!.partitions[partition]!;
        isAbove("a leader epoch", leaderEpoch, recovered.leaderEpoch);
        isAbove("a partition epoch", partitionEpoch, recovered.partitionEpoch);
      }
    }
  }

  async #checkLeaders(plan: RecoveryPlan): Promise<void> {
    await this.runFor(500);
    const offline = this.offline().filter((log) => inSyncLogs(plan).includes(log));
    this.checks.hold(
      "recovery: only the partitions that the plan names stay offline",
      offline.length === 0,
      () => `${offline} after ${this.history.join("; ")}`,
    );
  }

  #checkReplicas(): void {
    for (const { name, topicId, partition, replicas } of this.partitions()) {
      const contents = replicas.map((id) => {
        const { log } = this.cluster.node(id).running!.brokerServer!.replicas.partition(topicId, partition)!;
        const batchAt = (from: number): string =>
          Buffer.from(log.read({ from, upTo: log.end, maxBytes: 1, minOneBatch: true })).toString("hex");
        return Array.from({ length: log.end }, (_, offset) => batchAt(offset)).join();
      });
      this.checks.hold(
        "recovery: all replicas of a partition end up equal",
        new Set(contents).size === 1,
        () => `${name} after ${this.history.join("; ")}`,
      );
    }
  }
}

function inSyncLogs({ topics }: RecoveryPlan): string[] {
  return topics.flatMap(({ name, inSync = [] }) => inSync.map((partition) => `${name}-${partition}`));
}
