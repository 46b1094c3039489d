// Makes plans and keeps the latest few. Planning again can give other moves, because sizes change
// all the time, so a page starts the plan that it shows by its id.
import { randomUUID } from "node:crypto";
import type { Admin } from "../../../../client/index.ts";
import type { BalancePlan } from "../../../operations/balance/plan.ts";
import {
  drainRefusal,
  dropWarning,
  nodeOf,
  planDrain,
  planRebalance,
  rackWarning,
} from "../../../operations/balance/planning.ts";
import {
  type ClusterSnapshot,
  clusterSnapshot,
  registryWarning,
} from "../../../operations/balance/reassignment.ts";
import type { ConsoleContext } from "../context.ts";
import { ProblemError } from "../problem.ts";

export interface ShownPlan extends BalancePlan {
  readonly id: string;
  readonly drain: readonly number[];
  readonly warnings: readonly string[];
}

export interface KeptPlan {
  readonly plan: ShownPlan;
  readonly snapshot: ClusterSnapshot;
}

/** Each holds the layout of the whole cluster. */
const keptMax = 20;

const sentence = (text: string): string => `${text[0]!.toUpperCase()}${text.slice(1)}.`;

export function refuseWhileMoving(moving: readonly unknown[]): void {
  if (moving.length === 0) return;
  throw new ProblemError("conflict", "Partitions are moving already. Wait for them, or cancel the moves.");
}

export class Plans {
  readonly #admin: Admin;
  readonly #kept = new Map<string, KeptPlan>();

  constructor(context: ConsoleContext) {
    this.#admin = context.newAdmin();
  }

  /** Without brokers to drain, it plans a rebalance. */
  async make(drain: readonly number[]): Promise<ShownPlan> {
    const snapshot = await clusterSnapshot(this.#admin);
    refuseWhileMoving(snapshot.moving);
    const refusal = drainRefusal(snapshot, drain);
    if (refusal !== null) throw new ProblemError("invalid", sentence(refusal));
    if (drain.length === 0 && snapshot.away.length > 0) {
      const problem = `Broker ${snapshot.away.join(", ")} is down and holds replicas.`;
      throw new ProblemError("conflict", `${problem} Restart it first, or drain it.`);
    }
    const made = drain.length === 0 ? planRebalance(snapshot) : planDrain(snapshot, drain);
    const registry = await registryWarning(this.#admin, snapshot, drain);
    const racks = rackWarning(snapshot, made);
    const drops = dropWarning(made);
    const warnings = [
      racks && `${racks}.`,
      drops && `${drops}.`,
      registry && sentence(registry),
      ...gapsIn(snapshot, drain),
    ];
    const plan = { ...made, id: randomUUID(), drain, warnings: warnings.filter((one) => one !== null) };
    this.#kept.set(plan.id, { plan, snapshot });
    if (this.#kept.size > keptMax) this.#kept.delete(this.#kept.keys().next().value!);
    return plan;
  }

  get(id: string): KeptPlan {
    const kept = this.#kept.get(id);
    if (kept !== undefined) return kept;
    throw new ProblemError("conflict", "This plan has expired, and nothing was moved. Plan again.");
  }
}

/** What the plan leaves out although one might expect it. */
function gapsIn(snapshot: ClusterSnapshot, drain: readonly number[]): string[] {
  const gaps = new Set<string>();
  for (const { node, brokers } of drain.map((id) => nodeOf(snapshot, id))) {
    const others = brokers.filter((id) => !drain.includes(id)).join(", ");
    if (others !== "")
      gaps.add(`Node ${node} also runs broker ${others}. Drain all before you remove the node.`);
  }
  if (snapshot.unseen > 0) {
    const why = "they were just deleted, or the console's login may not describe their topics";
    gaps.add(`The plan leaves out ${snapshot.unseen} of the partitions on the brokers' disks: ${why}.`);
  }
  return [...gaps];
}
