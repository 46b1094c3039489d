// `ottla topic alter --replication`: adds or drops replicas until topics have the given replication factor.
import type { Admin } from "../../../client/index.ts";
import type { PlannedMove } from "../../operations/balance/plan.ts";
import { type ClusterSnapshot, clusterSnapshot } from "../../operations/balance/reassignment.ts";
import { planReplication } from "../../operations/balance/replication-plan.ts";
import { someOf } from "../../operations/status/cluster-report.ts";
import { type MoveOptions, runPlan, showPlan } from "../cluster/rebalance.ts";
import { printJson } from "../output/print.ts";
import { warn } from "../security/acl-changes.ts";
import { ClusterFailure } from "../usage-error.ts";

/** Without names, it changes all topics. */
export async function setReplication(
  admin: Admin,
  names: readonly string[],
  factor: number,
  options: MoveOptions & { validateOnly?: boolean },
): Promise<void> {
  // Rejects if a topic is unknown.
  if (names.length > 0) await admin.describeTopics(names);
  const snapshot = await clusterSnapshot(admin);
  const topics = new Set(names.length > 0 ? names : snapshot.partitions.map(({ topic }) => topic));
  if (names.length === 0 && snapshot.unseen > 0)
    warn(
      `${snapshot.unseen} partitions are left out: this login may not describe them, or they were deleted`,
    );
  const planned = planReplication(snapshot, topics, factor);
  const plan = { ...planned, moves: withUnfinished(planned.moves, snapshot, topics) };
  const [skipped, ...others] = plan.skipped;
  if (plan.moves.length > 0 || skipped === undefined) {
    await warnOfMinIsr(admin, plan.moves, factor);
    if (!options.json) showPlan(plan);
    if (!options.validateOnly) await runPlan(admin, plan, snapshot, options);
    else if (options.json) printJson(plan);
  }
  if (skipped === undefined) return;
  const more = others.length === 0 ? "" : ` (and ${others.length} more)`;
  throw new ClusterFailure(`${skipped.name}${more} cannot get replication factor ${factor}: ${skipped.why}`);
}

/** Adds the moves that are in progress, as after an interruption, so that the command waits for them too. */
function withUnfinished(
  moves: readonly PlannedMove[],
  { moving, partitions }: ClusterSnapshot,
  topics: ReadonlySet<string>,
): PlannedMove[] {
  const nameOf = (one: { topic: string; partition: number }): string => `${one.topic}-${one.partition}`;
  const planned = new Set(moves.map(nameOf));
  const inProgress = new Map(moving.map((one) => [nameOf(one), one]));
  const unfinished = partitions.flatMap(({ topic, partition, replicas: to, bytes, isOffline }) => {
    const move = inProgress.get(nameOf({ topic, partition }));
    if (move === undefined || isOffline || !topics.has(topic) || planned.has(nameOf(move))) return [];
    const from = move.replicas.filter((id) => !move.adding.includes(id));
    return [{ topic, partition, from, to, bytes: bytes * move.adding.length }];
  });
  return [...unfinished, ...moves];
}

async function warnOfMinIsr(admin: Admin, moves: readonly PlannedMove[], factor: number): Promise<void> {
  const names = [...new Set(moves.map(({ topic }) => topic))];
  if (names.length === 0) return;
  // Moving partitions does not require the right to read their settings.
  const found = await admin.describeConfigs(names.map((name) => ({ type: "topic", name }))).catch(() => []);
  const tight = names.filter((_, at) =>
    found[at]?.configs.some(({ name, value }) => name === "min.insync.replicas" && Number(value) >= factor),
  );
  if (tight.length === 0) return;
  warn(
    `replication factor ${factor} does not exceed min.insync.replicas of ${someOf(tight)}, so writes with ` +
      "acks=all fail while any replica is down",
  );
}
