// test: what a large number of seeds must cover: every fault and invariant that they can reach, and enough
// of the events that make runs hard.
import { invariants } from "./invariants.ts";
import { backupPairs, hasBackup, hasTiers, plainPairs } from "./lifetime/plan.ts";
import { type Aim, aimedFaults, aimOf, allFaultKinds, operatorKinds } from "./subjects.ts";

/** With fewer general seeds, or fewer of one subject, nothing is required of them. */
export const leastSeeds = { general: 100, ofSubject: 15 };

/**
 * Minimum counts for 200 seeds. They scale with the number of seeds; below 200 half is enough, since chance
 * counts for more.
 */
const floorsPer200: Readonly<Record<string, number>> = {
  "power cuts that dropped bytes": 100,
  elections: 500,
  "logs truncated": 200,
  "snapshots installed": 50,
  "lost disks": 50,
  "records acknowledged": 100_000,
};

const neverZero = [
  "process crashes",
  "torn writes",
  "failed syncs",
  "connections reset",
  "deliveries stalled",
  "leaders moved",
  "brokers fenced",
  "disk calls that blocked a process",
  "ISRs shrunk",
  "ISRs grown",
  "voters added",
  "voters removed",
  "replicas recreated in another directory",
  "records removed by compaction",
  "tombstones removed by compaction",
  "compacted logs copied again",
  "transactions committed",
  "transactions aborted",
  "transaction programs crashed",
  "workers crashed with unwritten records",
  "leaders moved during an absence",
  "logs salvaged",
  "tiered: objects deleted",
  "tiered: records replayed from the bucket",
  "tiered: times found in the bucket",
  "tiered: local removals",
  "tiered: replicas restarted above the log start",
];

/** The faults, events and invariants that only one subject's seeds reach, by how their names begin. */
const ownedBy: Readonly<Record<string, Aim>> = {
  machineLoss: "machines",
  machineStop: "machines",
  "workers crashed with unwritten records": "connect",
  "leaders moved during an absence": "absences",
  "streams:": "streams",
  "connect:": "connect",
  "security:": "security",
  "operator:": "operator",
  "recovery:": "recovery",
  "slow:": "slow",
  "queues:": "queues",
  "tiered:": "tiered",
  "mirror:": "mirror",
  "lifetime:": "lifetime",
  "logs salvaged": "operator",
  ...Object.fromEntries(operatorKinds.map((kind) => [kind, "operator"])),
};

const ofBackup = "lifetime backup: ";
const ofTiers = "lifetime tiered: ";
const backupCases = [
  ...backupPairs,
  ...["pages", "undone commits", "a new copy"].map((what) => `${ofBackup}checkpoints with ${what}`),
  ...["drafts resumed", "rounds overtaken", "prunings that deleted objects", "restores resumed"].map(
    (what) => ofBackup + what,
  ),
];

/** General seeds reach the invariants of these subjects too. */
const sharedSubjects: readonly Aim[] = ["groups", "compaction", "transactions"];

interface Covered {
  readonly seeds: readonly string[];
  readonly counts: ReadonlyMap<string, number>;
  readonly checks: ReadonlyMap<string, number>;
}

/** What these seeds should have covered and did not. */
export function notCovered({ seeds, counts, checks }: Covered): string[] {
  const aims = seeds.filter((seed) => !hasBackup(seed) && !hasTiers(seed)).map(aimOf);
  const hasEnough = (aim: Aim | null): boolean =>
    aims.filter((one) => one === aim).length >= (aim === null ? leastSeeds.general : leastSeeds.ofSubject);
  const isRequired = (name: string): boolean =>
    hasEnough(Object.entries(ownedBy).find(([start]) => name.startsWith(start))?.[1] ?? null) ||
    sharedSubjects.some((aim) => name.startsWith(`${aim}:`) && hasEnough(aim));
  const missing: string[] = [];
  for (const kind of allFaultKinds.filter(isRequired))
    if (!counts.has(`fault ${kind}`)) missing.push(`the fault ${kind} never happened`);
  for (const name of neverZero.filter(isRequired)) if (!counts.get(name)) missing.push(`${name}: none`);
  for (const [name, floor] of Object.entries(floorsPer200)) {
    const able = name === "lost disks" ? aims.filter(canLoseDisk) : aims;
    const share = (floor * able.length) / 200;
    const least = Math.floor(seeds.length >= 200 ? share : share / 2);
    const count = counts.get(name) ?? 0;
    if (isRequired(name) && count < least) missing.push(`${name}: ${count}, expected at least ${least}`);
  }
  const withBackup = seeds.filter(hasBackup).length;
  const backsUp = withBackup >= leastSeeds.ofSubject;
  const tiers = seeds.filter(hasTiers).length >= leastSeeds.ofSubject;
  const isDue = (name: string): boolean =>
    name.startsWith(ofBackup) ? backsUp : name.startsWith(ofTiers) ? tiers : isRequired(name);
  for (const name of invariants.filter(isDue)) if (!checks.get(name)) missing.push(`never checked: ${name}`);
  const hasPlainPairs = aims.filter((aim) => aim === "lifetime").length >= plainPairs.length;
  const hasBackupPairs = withBackup >= backupPairs.length;
  for (const name of [...(hasPlainPairs ? plainPairs : []), ...(hasBackupPairs ? backupCases : [])])
    if (!counts.has(name)) missing.push(`never happened: ${name}`);
  return missing;
}

function canLoseDisk(aim: Aim | null): boolean {
  return aim === null || "lostDisk" in aimedFaults[aim];
}
