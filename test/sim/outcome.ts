// test: the outcome of one run as plain data that crosses processes: the failure, a hash of the trace, and
// counts of what happened and of what was checked.
import type { Checkers } from "./checkers.ts";
import type { ConnectLoad } from "./connect-load.ts";
import type { Faults } from "./faults.ts";
import type { GroupLoad } from "./group-load.ts";
import { type CheckCounts, type FailureKind, type Invariant, Violation } from "./invariants.ts";
import type { Ledger } from "./ledger.ts";
import type { Plan } from "./plan.ts";
import type { Reassignments } from "./reassignments.ts";
import type { SimCluster } from "./sim-cluster.ts";
import type { TieredLoad } from "./tiered/load.ts";
import type { TransactionLoad } from "./transaction-load.ts";
import type { VoterChanges } from "./voter-changes.ts";
import type { Workload } from "./workload.ts";

export interface Failure {
  kind: FailureKind;
  invariant: Invariant;
  message: string;
  phase: string;
  /** Virtual time, ms. */
  timeMs: number;
  /** The last log lines of the nodes. */
  log: string;
}

export interface Outcome {
  seed: string;
  failure: Failure | null;
  trace: string;
  virtualMs: number;
  /** Events, faults and their effects. */
  counts: Record<string, number>;
  /** How often each invariant was checked. */
  checks: Partial<Record<Invariant, number>>;
}

/** Exit codes of the command; a run with several failures ends with the worst. */
export const exitCodes: Readonly<Record<FailureKind, number>> = { crash: 3, stuck: 4, wrong: 5 };

export function outcomeOf(run: {
  plan: Plan;
  cluster: SimCluster;
  checkers: Checkers;
  faults: Faults;
  ledger: Ledger;
  workload: Workload;
  voterChanges: VoterChanges | null;
  reassignments: Reassignments | null;
  groupLoad: GroupLoad | null;
  transactions: TransactionLoad | null;
  connect: ConnectLoad | null;
  tiered: TieredLoad | null;
  movesInAbsence: number;
  checks: CheckCounts;
  phase: string;
  error: unknown;
}): Outcome {
  const { plan, cluster, checks } = run;
  const { world } = cluster;
  return {
    seed: plan.seed,
    failure: run.error === null ? null : failureOf(run.error, run),
    trace: world.traceHash(),
    virtualMs: world.scheduler.nowMs,
    counts: countsOf(run),
    checks: Object.fromEntries(checks.counts),
  };
}

export function failureOf(
  error: unknown,
  { phase, cluster }: { phase: string; cluster: Pick<SimCluster, "world"> },
): Failure {
  const { world } = cluster;
  const at = { phase, timeMs: world.scheduler.nowMs, log: world.logs.tail(60) };
  if (error instanceof Violation) {
    return { kind: error.kind, invariant: error.invariant, message: error.message, ...at };
  }
  const text = error instanceof Error ? (error.stack ?? error.message) : String(error);
  return { kind: "crash", invariant: "node: no process ends by itself", message: text, ...at };
}

function countsOf(run: Parameters<typeof outcomeOf>[0]): Record<string, number> {
  const { world } = run.cluster;
  const { stats } = world;
  const { raft, metadata, partitions, retention, compaction } = run.checkers;
  const faults = Object.fromEntries([...run.faults.counts].map(([kind, count]) => [`fault ${kind}`, count]));
  return {
    events: world.scheduler.eventsRun,
    "records acknowledged": run.ledger.acknowledged,
    "records failed": run.ledger.failed,
    "records read": run.ledger.read,
    "admin calls": run.workload.adminCalls,
    ...faults,
    ...run.tiered?.counts,
    "process crashes": stats.processCrashes,
    "power cuts": stats.powerCuts,
    "power cuts that dropped bytes": stats.powerCutsThatDropped,
    "torn writes": stats.tornWrites,
    "failed syncs": stats.failedSyncs,
    "full disk refusals": stats.fullDiskRefusals,
    "lost disks": stats.lostDisks,
    "connections reset": stats.resets,
    "deliveries stalled": stats.stalledDeliveries,
    pauses: stats.pauses,
    "disk calls that blocked a process": stats.holdUps,
    "clock jumps": stats.clockJumps,
    halts: stats.halts,
    elections: raft.elections,
    "voters added": run.voterChanges?.added ?? 0,
    "voters removed": run.voterChanges?.removed ?? 0,
    "reassignments started": run.reassignments?.started ?? 0,
    "reassignments cancelled": run.reassignments?.cancelled ?? 0,
    "reassignments completed": metadata.reassignmentsCompleted,
    "group members crashed": run.groupLoad?.crashes ?? 0,
    "group assignments": run.groupLoad?.rebalances ?? 0,
    "commits acknowledged": run.groupLoad?.model.acknowledgedCommits ?? 0,
    "commits fetched": run.groupLoad?.model.fetchedCommits ?? 0,
    "group shards loaded": run.checkers.groups.loaded,
    "transactions committed": run.transactions?.model.committed ?? 0,
    "transactions aborted": run.transactions?.model.aborted ?? 0,
    "transaction programs crashed": run.transactions?.crashes ?? 0,
    "transaction markers": run.checkers.transactions.markers,
    "transaction shards loaded": run.checkers.transactions.loaded,
    "workers crashed with unwritten records": run.connect?.strandings ?? 0,
    "leaders moved during an absence": run.movesInAbsence,
    "snapshots installed": raft.snapshotsInstalled,
    "leaders moved": metadata.leaderMoves,
    "brokers fenced": metadata.fences,
    "ISRs shrunk": metadata.isrShrinks,
    "ISRs grown": metadata.isrGrows,
    "retention removals": retention.removals,
    "records removed by compaction": compaction.removedMax,
    "tombstones removed by compaction": compaction.tombstonesRemovedMax,
    "compacted logs copied again": partitions.copiedAgain,
    "tombstones in the topics of coordinators": run.checkers.compactedStates.coordinatorTombstones,
    "logs truncated": raft.truncations + partitions.truncations,
    "replicas recreated in another directory": partitions.recreated,
  };
}
