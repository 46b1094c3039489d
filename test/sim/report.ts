// test: adds up the outcomes of many runs, checks that they covered every fault and invariant, and formats
// them for people.
import { invariants } from "./invariants.ts";
import type { Outcome } from "./outcome.ts";
import { allFaultKinds } from "./subjects.ts";

/** Fewer seeds need not cover everything. */
const seedsForFullCoverage = 100;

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
  "in-sync sets shrunk",
  "in-sync sets grown",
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
];

interface Totals {
  seeds: number;
  virtualMs: number;
  counts: Map<string, number>;
  checks: Map<string, number>;
}

function totalsOf(outcomes: readonly Outcome[]): Totals {
  const totals: Totals = { seeds: 0, virtualMs: 0, counts: new Map(), checks: new Map() };
  for (const outcome of outcomes) {
    totals.seeds++;
    totals.virtualMs += outcome.virtualMs;
    addUp(totals.counts, outcome.counts);
    addUp(totals.checks, outcome.checks);
  }
  return totals;
}

function addUp(sums: Map<string, number>, more: Readonly<Record<string, number>>): void {
  for (const [name, count] of Object.entries(more)) sums.set(name, (sums.get(name) ?? 0) + count);
}

/** What these runs should have covered and did not; empty for a few seeds. */
function notCovered({ seeds, counts, checks }: Totals): string[] {
  if (seeds < seedsForFullCoverage) return [];
  const missing: string[] = [];
  for (const kind of allFaultKinds) {
    if (!counts.has(`fault ${kind}`)) missing.push(`the fault ${kind} never happened`);
  }
  for (const name of neverZero) if (!counts.get(name)) missing.push(`${name}: none`);
  for (const [name, floor] of Object.entries(floorsPer200)) {
    const share = (floor * seeds) / 200;
    const least = Math.floor(seeds >= 200 ? share : share / 2);
    const count = counts.get(name) ?? 0;
    if (count < least) missing.push(`${name}: ${count}, expected at least ${least}`);
  }
  for (const name of invariants) if (!checks.get(name)) missing.push(`never checked: ${name}`);
  return missing;
}

export interface Report {
  text: string;
  totals: Totals;
  failures: Outcome[];
  missing: string[];
}

export function reportOf(outcomes: readonly Outcome[]): Report {
  const totals = totalsOf(outcomes);
  const failures = outcomes.filter(({ failure }) => failure !== null);
  const missing = notCovered(totals);
  const seconds = Math.round(totals.virtualMs / 1_000).toLocaleString("en");
  const lines = [
    `${totals.seeds} seeds, ${seconds} s of virtual time: ${failures.length} failed`,
    "",
    ...columns("what happened", totals.counts),
    "",
    ...columns("what was checked, and how often", totals.checks),
  ];
  for (const line of missing) lines.push("", `NOT COVERED: ${line}`);
  for (const outcome of failures.slice(0, 5)) lines.push("", failureText(outcome));
  if (failures.length > 5) lines.push("", `and ${failures.length - 5} more: ${seedsOf(failures.slice(5))}`);
  return { text: lines.join("\n"), totals, failures, missing };
}

export function failureText({ seed, failure }: Outcome): string {
  if (failure === null) return `seed ${seed} passed`;
  const { kind, invariant, message, phase, timeMs, log } = failure;
  return [
    `FAILED seed ${seed} (${kind}), phase ${phase}, virtual time ${timeMs.toFixed(3)} ms`,
    `  ${invariant}`,
    indent(message),
    "  last log lines of the nodes:",
    indent(
      log
        .split("\n")
        .slice(-25)
        .map((line) => line.slice(0, 220))
        .join("\n"),
    ),
    `  repeat: npm run sim -- --seed ${seed}    with all events: npm run sim -- --seed ${seed} --trace`,
  ].join("\n");
}

function columns(title: string, counts: ReadonlyMap<string, number>): string[] {
  const rows = [...counts].sort(([a], [b]) => (a < b ? -1 : 1));
  const width = Math.max(...rows.map(([name]) => name.length), title.length);
  return [
    title,
    ...rows.map(([name, count]) => `  ${name.padEnd(width)} ${count.toLocaleString("en").padStart(12)}`),
  ];
}

function indent(text: string): string {
  return text.replace(/^/gm, "    ");
}

function seedsOf(outcomes: readonly Outcome[]): string {
  return outcomes.map(({ seed }) => seed).join(" ");
}
