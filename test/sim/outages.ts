// test: faults that leave a node running, and that last until somebody ends them: a firewall in front of its
// peer port, a disk that hangs or is full, and new addresses.
import type { SeededRandom } from "../../base/virtual/seeded-random.ts";
import type { Plan } from "./plan.ts";
import type { SimCluster } from "./sim-cluster.ts";
import { dataPath, type SimNode, secondPath } from "./sim-node.ts";
import type { outageKinds } from "./subjects.ts";

export type OutageKind = (typeof outageKinds)[number] | "fullDisk";

export interface Outage {
  readonly text: string;
  /** The nodes that may be fenced because of it. */
  readonly affected: readonly SimNode[];
  readonly end: () => void;
}

export class Outages {
  readonly #plan: Plan;
  readonly #cluster: SimCluster;
  readonly #random: SeededRandom;
  /** Restarts that the operator still has to make after a move. */
  readonly #restarts = new Set<() => void>();
  #lastPort = 1;

  constructor(plan: Plan, cluster: SimCluster, random: SeededRandom) {
    this.#plan = plan;
    this.#cluster = cluster;
    this.#random = random;
  }

  begin(kind: OutageKind, node: SimNode): Outage {
    if (kind === "closedPort") return this.#closePort(node);
    if (kind === "hungDisk") return this.#hangDisk(node);
    return kind === "fullDisk" ? this.#fillDisk(node) : this.#move(node);
  }

  /** Makes the remaining restarts now. */
  finishMoves(): void {
    for (const restart of [...this.#restarts]) restart();
  }

  /** Nobody can connect to the node, or no broker can, or it cannot connect to one other node, or to any. */
  #closePort(node: SimNode): Outage {
    const { world, nodes, brokers } = this.#cluster;
    const others = nodes.filter((other) => other !== node).map(({ name }) => name);
    const inward = others.map((other) => [other, node.name] as const);
    const outward = others.map((other) => [node.name, other] as const);
    const ofBrokers = inward.filter(([from]) => brokers.some(({ name }) => name === from));
    const ways = this.#random.pick([inward, inward, ofBrokers, outward, [this.#random.pick(outward)]]);
    const rule = this.#random.pick(["refuse", "drop"] as const);
    for (const [from, to] of ways) world.fabric.setFirewall(from, to, rule);
    const end = (): void => {
      for (const [from, to] of ways) world.fabric.setFirewall(from, to, null);
    };
    // Unless the rule concerns all other nodes, it is a fault of both ends.
    const ends: readonly string[] = ways.length < others.length ? ways.flat() : [node.name];
    const affected = nodes.filter(({ name }) => ends.includes(name));
    return { text: `a firewall ${rule}s ${ways.map((way) => way.join(">"))}`, affected, end };
  }

  #hangDisk(node: SimNode): Outage {
    const path = this.#plan.directories === 2 ? this.#random.pick(["/", dataPath, secondPath]) : "/";
    const { hungPaths } = node.machine.disk.faults;
    hungPaths.add(path);
    return {
      text: `syncs below ${path} hang on ${node.name}`,
      affected: [node],
      end: () => hungPaths.delete(path),
    };
  }

  #fillDisk(node: SimNode): Outage {
    const { disk } = node.machine;
    const { capacityBytes } = disk.faults;
    const freeBytes = this.#random.pick([0, 500, 20_000]);
    disk.faults.capacityBytes = disk.usedBytes + freeBytes;
    const end = (): void => {
      disk.faults.capacityBytes = capacityBytes;
    };
    return { text: `${node.name} has ${freeBytes} bytes free`, affected: [node], end };
  }

  /**
   * The node, and perhaps others or all, get new peer ports. The operator corrects the settings of every node
   * and restarts it: all together, or one after the other.
   */
  #move(node: SimNode): Outage {
    const { world, nodes, addresses } = this.#cluster;
    const share = this.#random.pick([0, 0.5, 1]);
    const moved = nodes.filter((one) => one === node || this.#random.chance(share));
    for (const { id } of moved) addresses.peerPorts.set(id, ++this.#lastPort);
    const voters = nodes.find(({ running }) => running?.raft.isLeader())?.running?.raft.status()?.voters;
    if (voters !== undefined) addresses.voterIds = voters.map(({ id }) => id);
    this.#cluster.applyAddresses();
    const apartMs = this.#random.pick([0, 500]);
    for (const [index, one] of nodes.entries()) {
      const isGraceful = this.#random.chance(0.5);
      const run = (): void => {
        if (!this.#restarts.delete(run)) return;
        if (isGraceful && one.running !== null) one.stop();
        else if (one.isUp) one.crash({ kind: "process" });
      };
      this.#restarts.add(run);
      world.scheduler.after(index * apartMs, { label: "fault.move", life: null, run });
    }
    return { text: `${moved.map(({ name }) => name)} moved`, affected: nodes, end: () => {} };
  }
}
