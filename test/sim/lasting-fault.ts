// test: the last phase of some runs. One node of a healthy cluster gets a fault that does not end by itself,
// and the cluster must accept every kind of write again while that fault lasts.
import type { SeededRandom } from "../../base/virtual/seeded-random.ts";
import type { Checkers } from "./checkers.ts";
import type { Faults } from "./faults.ts";
import { type CheckCounts, Violation } from "./invariants.ts";
import type { Ledger } from "./ledger.ts";
import type { Outage } from "./outages.ts";
import type { Plan } from "./plan.ts";
import type { SimCluster } from "./sim-cluster.ts";
import type { SimNode } from "./sim-node.ts";
import { WriteProbes } from "./write-probes.ts";

const invariant =
  "progress: writes succeed within a bound while a majority and enough in-sync replicas are healthy";
/** Writes must succeed promptly for this long, so that a leadership that moves back and forth shows. */
const steadyMs = 4_000;
/** For restarts, elections, dead connections and the timeouts of clients. */
const slackMs = 15_000;

export interface RunDeps {
  readonly plan: Plan;
  readonly cluster: SimCluster;
  readonly checks: CheckCounts;
  readonly checkers: Checkers;
  readonly faults: Faults;
  readonly ledger: Ledger;
}

export class LastingFault {
  readonly #run: RunDeps;
  readonly #describe: () => string;
  readonly #random: SeededRandom;
  readonly #probes: WriteProbes;

  constructor(run: RunDeps, describe: () => string) {
    const { plan, cluster, ledger, checkers } = run;
    this.#run = run;
    this.#describe = describe;
    this.#random = cluster.world.random.fork("lasting fault");
    this.#probes = new WriteProbes({
      plan,
      ledger,
      env: cluster.world.addNode("probes writes").start(),
      bootstrap: cluster.bootstrap,
      onAcknowledged: (topic, partition, offset) => checkers.acknowledged(topic, partition, offset),
    });
  }

  prepare(): Promise<void> {
    return this.#probes.begin();
  }

  end(): Promise<void> {
    return this.#probes.end();
  }

  /** Injects the fault, checks the cluster, and ends the fault. */
  async outlast(): Promise<void> {
    const { plan, cluster, checks, faults } = this.#run;
    const { scheduler } = cluster.world;
    // Connections that the earlier faults broke are replaced by then.
    await cluster.world.runFor(3_000);
    const outage = this.#begin();
    // One lag time to notice a hung leader, and one to drop it from the ISRs.
    const noticedMs = 2 * Number(plan.settings["replica.lag.time.max.ms"]);
    const lastsUntilMs = scheduler.nowMs + noticedMs + steadyMs;
    const withinMs = noticedMs + slackMs + steadyMs;
    const isSteady = (): boolean => {
      this.#checkFences(outage);
      return scheduler.nowMs >= lastsUntilMs && this.#probes.steadyForMs >= steadyMs;
    };
    faults.beginLastingTrouble();
    const result = await cluster.world.runUntil(isSteady, { withinMs });
    checks.add(invariant);
    if (result !== "done") {
      const text = `${outage.text}, and after ${withinMs} ms:\n${this.#probes.describe(steadyMs)}`;
      throw new Violation("stuck", invariant, `${text}\n${this.#describe()}`);
    }
    outage.end();
  }

  #begin(): Outage {
    const { cluster, faults } = this.#run;
    const victims = cluster.nodes.filter((node) => this.#hasMajorityWithout(node));
    const kind = this.#random.pick([
      "closedPort",
      "closedPort",
      "hungDisk",
      "fullDisk",
      "movedAddress",
    ] as const);
    if (kind === "movedAddress" || victims.length === 0)
      return faults.outages.begin("movedAddress", this.#random.pick(cluster.nodes));
    const leader = victims.find(({ running }) => running!.raft.isLeader());
    const isLeader = leader !== undefined && this.#random.chance(0.5);
    return faults.outages.begin(kind, isLeader ? leader : this.#random.pick(victims));
  }

  /** A voter that came back with an empty disk does not count. */
  #hasMajorityWithout(victim: SimNode): boolean {
    const { nodes } = this.#run.cluster;
    const votes = nodes.filter((node) => node !== victim && node.running!.raft.status()!.isVoter).length;
    return 2 * votes > victim.running!.raft.status()!.voters.length;
  }

  #checkFences({ text, affected }: Outage): void {
    const { checks, checkers, cluster } = this.#run;
    const { brokers } = checkers.view.latest;
    const fenced = cluster.brokers.find((node) => brokers.get(node.id)!.fenced && !affected.includes(node));
    checks.hold(
      "progress: a fault of one node fences no other broker",
      fenced === undefined,
      () => `${text}, and ${fenced!.name} is fenced`,
    );
  }
}
