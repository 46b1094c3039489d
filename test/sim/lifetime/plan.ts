// test: which procedures a `lifetime-` seed goes through. The number at the end of the seed picks one ordered
// pair that must occur, so that 64 consecutive seeds have all pairs. The rest is random.
//
// A `lifetime-backup-` seed also has a backup and two more procedures, which make 36 more pairs. These seeds
// have a name of their own, so that the others keep their plans.
//
// A `lifetime-tiered-` seed has tiered topics. Its number picks one procedure that must occur, and it has a
// backup only if it restores from one.
import { SeededRandom } from "../../../base/virtual/seeded-random.ts";

const plainNames = [
  "grow",
  "drain",
  "upgrade",
  "move in",
  "fail over",
  "go back",
  "recover the quorum",
  "restore a topic",
] as const;
export const procedureNames = [
  ...plainNames,
  "restore the cluster",
  "restore a topic from the bucket",
] as const;
export type ProcedureName = (typeof procedureNames)[number];

export function pairName(first: ProcedureName, second: ProcedureName): string {
  return `lifetime: ${first}, then ${second}`;
}

function pairsAmong(names: readonly ProcedureName[]): string[] {
  return names.flatMap((first) => names.map((second) => pairName(first, second)));
}

export const plainPairs: readonly string[] = pairsAmong(plainNames);
export const backupPairs: readonly string[] = pairsAmong(procedureNames).filter(
  (pair) => !plainPairs.includes(pair),
);

export function hasBackup(seed: string): boolean {
  return seed.startsWith("lifetime-backup-");
}

export function hasTiers(seed: string): boolean {
  return seed.startsWith("lifetime-tiered-");
}

export interface Step {
  readonly name: ProcedureName;
  /** The size of the cluster that this step sets up, if it needs one. */
  readonly nodes: number;
}

export interface LifePlan {
  readonly nodes: number;
  readonly steps: readonly Step[];
  readonly hasBackup: boolean;
}

const stepCount = 4;
/** Three nodes take five times as long to simulate as one. */
const sizes = [1, 1, 1, 1, 1, 1, 3, 3, 3, 4];

export function lifePlanOf(seed: string): LifePlan {
  const random = new SeededRandom(seed).fork("life");
  const names: readonly ProcedureName[] = hasBackup(seed) || hasTiers(seed) ? procedureNames : plainNames;
  const pairs = hasBackup(seed) ? backupPairs : plainPairs;
  const number = Number(/\d{1,9}$/.exec(seed) ?? 0);
  const isWanted = (plan: LifePlan): boolean =>
    hasTiers(seed)
      ? plan.steps.some(({ name }) => name === names[number % names.length])
      : pairsOf(plan).includes(pairs[number % pairs.length]!);
  for (;;) {
    const steps = Array.from({ length: stepCount }, () => ({
      name: random.pick(names),
      nodes: random.pick(sizes),
    }));
    const restores = steps.some(({ name }) => !(plainNames as readonly string[]).includes(name));
    const plan = { nodes: random.pick(sizes), steps, hasBackup: hasBackup(seed) || restores };
    if (isPossible(plan) && isWanted(plan)) return plan;
  }
}

export function pairsOf({ steps }: LifePlan): string[] {
  return steps.slice(1).map(({ name }, at) => pairName(steps[at]!.name, name));
}

function isPossible({ nodes: first, steps }: LifePlan): boolean {
  let live = first;
  let other = 0;
  let hasMoved = false;
  for (const { name, nodes } of steps) {
    if (name === "recover the quorum" && live < 3) return false;
    if (name === "go back" && !hasMoved) return false;
    if (name === "drain" && live-- < 4) return false;
    if (name === "grow") live = Math.max(3, live + 1);
    if (name === "restore a topic") other ||= nodes;
    if (name === "restore the cluster") [live, hasMoved] = [nodes, true];
    if (name === "move in") [live, other, hasMoved] = [nodes, live, true];
    if (name === "fail over" || name === "go back") [live, other, hasMoved] = [other || nodes, live, true];
  }
  return true;
}
