// test: what the runs that follow an operator's script share: the cluster and its load, a supervisor that
// restarts nodes, bounded waits, and the outcome.
import type { ClientEnv } from "../../../base/ports/env.ts";
import type { SeededRandom } from "../../../base/virtual/seeded-random.ts";
import type { TraceLine } from "../../../base/virtual/trace.ts";
import { AdminClient } from "../../../client/admin/admin.ts";
import type { MetadataImage } from "../../../cluster/metadata/image.ts";
import { CheckCounts, Violation } from "../invariants.ts";
import { failureOf, type Outcome } from "../outcome.ts";
import type { Plan } from "../plan.ts";
import { SimCluster } from "../sim-cluster.ts";
import type { SimNode } from "../sim-node.ts";
import { intactRecords } from "./disks.ts";
import { Records } from "./records.ts";

const settledWithinMs = 20_000;

export abstract class ScriptedRun {
  readonly cluster: SimCluster;
  protected readonly plan: Plan;
  protected readonly checks = new CheckCounts();
  protected readonly counts: Record<string, number> = {};
  protected readonly random: SeededRandom;
  protected readonly env: ClientEnv;
  protected readonly records: Records;
  /** The nodes that the operator has stopped, and no supervisor restarts. */
  protected readonly stopped = new Set<SimNode>();
  protected readonly history: string[] = [];
  protected violation: unknown = null;

  constructor(plan: Plan, onTrace: TraceLine | undefined) {
    this.plan = plan;
    const onNodeFailure = ({ node, error }: { node: SimNode; error: unknown }): void =>
      this.#failed(node, error);
    this.cluster = new SimCluster({ plan, onTrace, tap: () => {}, onNodeFailure });
    const { world, nodes, bootstrap } = this.cluster;
    this.random = world.random.fork("operator");
    this.env = world.addNode("client").start();
    this.records = new Records({
      env: this.env,
      bootstrap,
      checks: this.checks,
      random: world.random.fork("load"),
    });
    for (const node of nodes) this.#supervise(node);
  }

  abstract execute(): Promise<void>;

  /** Whether the script has provoked this failure: the reason for a halt, or the error of a start or stop. */
  protected abstract expects(node: SimNode, failure: unknown): boolean;

  protected latestImage(): MetadataImage | undefined {
    const images = this.cluster.nodes.flatMap(({ running }) => running?.image ?? []);
    return images.toSorted((one, other) => other.end - one.end)[0];
  }

  protected partitions() {
    return [...(this.latestImage()?.topics.values() ?? [])].flatMap(({ name, partitions: all }) =>
      all.map((one) => ({ ...one, name: `${name}-${one.partition}` })),
    );
  }

  protected offline(): string[] {
    return this.partitions().flatMap(({ name, leader }) => (leader < 0 ? [name] : []));
  }

  protected isReady(): boolean {
    return this.cluster.nodes.every(({ running }) => running?.notReady().length === 0);
  }

  protected isInSync(): boolean {
    return this.isReady() && this.partitions().every(({ isr, replicas }) => isr.length === replicas.length);
  }

  protected intact(): Set<string> {
    return intactRecords(this.cluster.nodes, this.env.codecs);
  }

  // ---- Processes ----

  #supervise(node: SimNode): void {
    const { machine } = node;
    const before = machine.onCrash;
    let halts = 0;
    machine.onCrash = (kind) => {
      before(kind);
      for (const { reason } of machine.halts.slice(halts)) this.#failed(node, reason);
      halts = machine.halts.length;
      const run = (): void => void (node.isUp || this.stopped.has(node) || node.start());
      this.cluster.world.scheduler.after(500, { label: "restart", life: null, run });
    };
  }

  #failed(node: SimNode, error: unknown): void {
    if (this.expects(node, error)) return;
    const text =
      `${node.name}, after ${this.history.join("; ")}: ` + `${error instanceof Error ? error.stack : error}`;
    this.violation ??= new Violation("crash", "node: no process ends by itself", text);
  }

  protected async stop(nodes: readonly SimNode[], how: "any" | "crash"): Promise<void> {
    const kind = this.random.pick(["process", "power", ...(how === "any" ? ["stop", "stop"] : [])]);
    for (const node of nodes) {
      this.stopped.add(node);
      if (kind === "stop" && node.running !== null) {
        node.stop();
        await this.until(`${node.name} has stopped`, () => !node.isUp);
      } else node.crash({ kind: kind === "power" ? "power" : "process" });
    }
  }

  protected start(nodes: readonly SimNode[]): void {
    for (const node of nodes) {
      this.stopped.delete(node);
      if (!node.isUp) node.start();
    }
  }

  // ---- Time and outcome ----

  /** Resolves with the number of writes that failed. */
  protected async underLoad(run: () => Promise<void>): Promise<number> {
    const end = this.records.write();
    await run();
    return this.settles("the load has ended", end());
  }

  protected async admin(call: (admin: AdminClient) => Promise<unknown>): Promise<void> {
    const admin = new AdminClient(this.env, { bootstrap: this.cluster.bootstrap, apiTimeoutMs: 5_000 });
    await this.settles(
      "an admin's call has ended",
      call(admin).finally(() => admin.close()),
    );
  }

  protected async runFor(ms: number): Promise<void> {
    await this.cluster.world.runFor(ms);
    if (this.violation !== null) throw this.violation;
  }

  protected async until(what: string, condition: () => boolean): Promise<void> {
    const isOver = (): boolean => this.violation !== null || condition();
    const result = await this.cluster.world.runUntil(isOver, { withinMs: settledWithinMs });
    if (this.violation !== null) throw this.violation;
    this.checks.add("progress: the cluster recovers after the faults");
    if (result !== "done") this.stuck(what);
  }

  protected async settles<T>(what: string, promise: Promise<T>): Promise<T> {
    let isSettled = false;
    const settle = (): void => {
      isSettled = true;
    };
    promise.then(settle, settle);
    await this.until(what, () => isSettled);
    return promise;
  }

  protected stuck(what: string): never {
    const lines = [
      `${what}: not in time, after ${this.history.join("; ")}`,
      ...this.cluster.nodes.map(
        ({ name, running }) => `${name}: ${running?.notReady().join("; ") ?? "down"}`,
      ),
      ...this.partitions().map(
        ({ name, leader, isr, elr }) => `${name}: ${JSON.stringify({ leader, isr, elr })}`,
      ),
    ];
    throw new Violation("stuck", "progress: the cluster recovers after the faults", lines.join("\n"));
  }

  protected count(name: string): void {
    this.counts[name] = (this.counts[name] ?? 0) + 1;
  }

  rejected(reason: unknown): void {
    const text = reason instanceof Error ? (reason.stack ?? reason.message) : String(reason);
    this.violation ??= new Violation("crash", "node: no promise rejection is unhandled", text);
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
      seed: this.plan.seed,
      failure: error === null ? null : failureOf(error, { phase: "operator", cluster }),
      trace: world.traceHash(),
      virtualMs: world.scheduler.nowMs,
      counts: {
        ...this.counts,
        "records acknowledged": this.records.acknowledged,
        "folders set aside": reasons.length,
        "logs salvaged": keptBecause("was salvaged"),
        "committed tails kept": keptBecause("were truncated"),
      },
      checks: Object.fromEntries(this.checks.counts),
    };
  }
}
