// test: runs one `lifetime-` seed. A secured shop uses transactions, groups, a queue, schemas and Streams,
// while an operator goes through the manual's procedures in a random order and follows all advice. After each
// procedure, an audit compares the cluster with a ledger, which allows only the losses that were announced.
//
// To cover another feature, give it an application (applications.ts), a procedure (plan.ts and
// procedures.ts), or both, and add the commands that its messages name to remedies.ts.
import type { TraceLine } from "../../../base/virtual/trace.ts";
import { failureOf, type Outcome } from "../outcome.ts";
import { audit } from "./audit.ts";
import { Operator } from "./operator.ts";
import { type LifePlan, lifePlanOf, pairsOf } from "./plan.ts";
import { procedures } from "./procedures.ts";
import { Stage, stuck } from "./stage.ts";

const withinMs = 900_000;

export class LifetimeRun {
  readonly cluster: Stage;
  readonly #plan: LifePlan;

  constructor({ seed }: { readonly seed: string }, onTrace: TraceLine | undefined) {
    this.cluster = new Stage(seed, onTrace);
    this.#plan = lifePlanOf(seed);
  }

  async execute(): Promise<void> {
    const stage = this.cluster;
    let isDone = false;
    this.#live().then(
      () => void (isDone = true),
      (error) => stage.fail(error),
    );
    await stage.world.runUntil(() => isDone || stage.failure !== null, { withinMs });
    if (stage.failure !== null) throw stage.failure;
    if (!isDone) throw stuck("the operator is still waiting");
  }

  async #live(): Promise<void> {
    const stage = this.cluster;
    const operator = new Operator(stage, this.#plan.nodes, this.#plan.hasBackup);
    await operator.openShop();
    await audit(operator);
    for (const { name, nodes } of this.#plan.steps) {
      await operator.changeRight();
      await operator.changeSetting();
      await stage.sleep(stage.random.between(0, 1_000));
      stage.note(`==== ${name}`);
      await procedures[name](operator, nodes);
      await audit(operator);
      await operator.registerSchema();
    }
    operator.backups?.audit.checkShareOfProblems();
    for (const pair of pairsOf(this.#plan)) stage.count(pair);
  }

  rejected(reason: unknown): void {
    this.cluster.fail(reason);
  }

  outcome(error: unknown): Outcome {
    const { cluster } = this;
    const { world, story, counts, checks } = cluster;
    const phase = this.#plan.steps.map(({ name }) => name).join(", ");
    const failure = error === null ? null : failureOf(error, { phase, cluster });
    if (failure !== null) failure.message = [failure.message, ...story.slice(-120)].join("\n");
    return {
      seed: String(world.seed),
      failure,
      trace: world.traceHash(),
      virtualMs: world.scheduler.nowMs,
      counts: { ...counts, events: world.scheduler.eventsRun },
      checks: Object.fromEntries(checks.counts),
    };
  }
}
