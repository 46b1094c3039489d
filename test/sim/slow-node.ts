// test: the first phase of `slow-` runs. One node gets a slow disk, CPU or network, and must be set aside.
// Then another node fails, and the slow one must come back. It stays slow during the run's random faults.
//
// In some runs all nodes are slow, or the delay is small, and nothing may happen.
import type { SeededRandom } from "../../base/virtual/seeded-random.ts";
import { allPartitions, type PartitionImage } from "../../cluster/metadata/image.ts";
import { Violation } from "./invariants.ts";
import type { RunDeps } from "./lasting-fault.ts";
import { machineIn } from "./plan.ts";
import type { SimNode } from "./sim-node.ts";
import { slowDown } from "./slowdowns.ts";
import { WriteProbes } from "./write-probes.ts";

const setAside = "slow: a slow node is set aside within 15 s, and writes are fast again";
const comesBack = "slow: a node that is set aside comes back when another one fails";
const asideWithinMs = 15_000;
/** Below every slowdown that counts. */
const fastMs = 120;
/** A silent controller and its session expire, and then each step waits for the slow node. */
const backWithinMs = 20_000;

export class SlowNode {
  readonly probes: WriteProbes;
  readonly #run: RunDeps;
  readonly #describe: () => string;
  readonly #random: SeededRandom;
  /** The brokers that may be set aside. */
  #victims: readonly SimNode[] = [];
  #ends: (() => void)[] = [];
  #story = "";

  constructor(run: RunDeps, describe: () => string) {
    const { plan, cluster, ledger, checkers } = run;
    this.#run = run;
    this.#describe = describe;
    this.#random = cluster.world.random.fork("slow node");
    this.probes = new WriteProbes({
      plan,
      ledger,
      env: cluster.world.addNode("probes writes").start(),
      bootstrap: cluster.bootstrap,
      onAcknowledged: (topic, partition, offset) => checkers.acknowledged(topic, partition, offset),
    });
  }

  async begin(): Promise<void> {
    const { cluster, faults } = this.#run;
    faults.beginLastingTrouble();
    await cluster.world.runFor(this.#random.between(1_000, 3_000));
    const part = this.#random.pick(["disk", "cpu", "network"] as const);
    const kind = this.#random.pick(["one", "one", "one", "one", "all", "slightly"] as const);
    const slow = kind === "all" ? cluster.nodes : this.#pickMachine(cluster.nodes);
    const delayMs = kind === "slightly" ? 30 : this.#random.between(220, part === "network" ? 500 : 950);
    this.#story = `the ${part} of ${slow.map(({ name }) => name)} is ${Math.round(delayMs)} ms slow`;
    this.#ends = slow.map((node) => slowDown(cluster, node, part, delayMs));
    if (kind !== "one") {
      await this.#watch(asideWithinMs);
      this.end();
      await this.#watch(6_000);
      return;
    }
    this.#victims = slow;
    await this.#expectSetAside();
    if (this.#random.chance(0.7)) await this.#failAnother();
  }

  end(): void {
    for (const end of this.#ends.splice(0)) end();
  }

  /** The brokers of one machine, half of the time the active controller's. */
  #pickMachine(nodes: readonly SimNode[]): SimNode[] {
    const { plan } = this.#run;
    const controller = nodes.find(({ running }) => running!.raft.isLeader());
    const { id } = controller && this.#random.chance(0.5) ? controller : this.#random.pick(nodes);
    return nodes.filter((node) => machineIn(plan, node.id) === machineIn(plan, id));
  }

  #partitions(): PartitionImage[] {
    return [...allPartitions(this.#run.checkers.view.latest)];
  }

  async #expectSetAside(): Promise<void> {
    const { checks } = this.#run;
    await this.#watch(asideWithinMs, () => {
      checks.hold(
        "slow: no ISR falls below two replicas",
        this.#partitions().every(({ isr, replicas }) => isr.length >= Math.min(2, replicas.length)),
        () => `${this.#story}\n${this.#describe()}`,
      );
      return false;
    });
    const isBusy = ({ id, running }: SimNode): boolean =>
      running!.raft.isLeader() ||
      this.#partitions().some(
        ({ isr, leader }) => (isr.length > 2 && isr.includes(id)) || (isr.length > 1 && leader === id),
      );
    checks.hold(setAside, !this.#victims.some(isBusy), () => `${this.#story}\n${this.#describe()}`);
    this.probes.takeLongestProduceMs();
    await this.#watch(2_000);
    const longestMs = this.probes.takeLongestProduceMs();
    const isFast = longestMs > 0 && longestMs < fastMs;
    checks.hold(setAside, isFast, () => `${this.#story}, and a write took ${longestMs} ms`);
  }

  async #failAnother(): Promise<void> {
    const { cluster, faults, checks } = this.#run;
    const { fabric } = cluster.world;
    const others = cluster.nodes.filter((node) => !this.#victims.includes(node));
    const other = this.#random.pick(this.#pickMachine(others));
    const isIsolated = this.#random.chance(0.3);
    if (isIsolated) fabric.partition(other.name, "*");
    const repair = isIsolated ? () => fabric.heal(other.name, "*") : faults.takeAway(other);
    this.#story += `, and ${other.name} is ${isIsolated ? "isolated" : "down"}`;
    const isBack = ({ replicas, isr }: PartitionImage): boolean =>
      replicas.length < 3 || (isr.length >= 2 && !isr.includes(other.id));
    checks.add(comesBack);
    if (!(await this.#watch(backWithinMs, () => this.#partitions().every(isBack))))
      throw new Violation("stuck", comesBack, `${this.#story}\n${this.#describe()}`);
    await this.#watch(this.#random.between(0, 3_000));
    repair();
  }

  /** Runs for this long, or resolves with true as soon as `isDone`. */
  async #watch(forMs: number, isDone: () => boolean = () => false): Promise<boolean> {
    const { cluster, checks } = this.#run;
    for (let ms = 0; ms < forMs; ms += 100) {
      await cluster.world.runFor(100);
      for (const { running } of cluster.nodes) {
        const slow = running?.brokerServer?.verdict.slowBroker ?? null;
        checks.hold(
          "slow: only a node that is much slower than the others is set aside",
          slow === null || this.#victims.some(({ id }) => id === slow.nodeId),
          () => `${this.#story}, and the verdict is ${JSON.stringify(slow)}`,
        );
      }
      if (isDone()) return true;
    }
    return false;
  }
}
