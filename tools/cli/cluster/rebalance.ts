// `ottla cluster rebalance`: plans how to spread replicas and leaders evenly and carries the plan
// out. `broker drain` and `topic alter` use the same functions to show and run a plan.
import { writeFileSync } from "node:fs";
import type { Command } from "commander";
import { readTextFile } from "../../../base/formats/read-input.ts";
import type { Admin } from "../../../client/index.ts";
import { type BalancePlan, planBalance } from "../../operations/balance/plan.ts";
import { planRebalance } from "../../operations/balance/planning.ts";
import {
  type ClusterSnapshot,
  cancelMoves,
  carryOut,
  clusterSnapshot,
  type Progress,
  type Throttled,
  throttle,
  throttleOf,
  unthrottle,
} from "../../operations/balance/reassignment.ts";
import { byteCount, type ConnectionFlags, wholeNumber, withAdmin, withCluster } from "../options/options.ts";
import { bytesText } from "../output/amounts.ts";
import { ottlaCommand } from "../output/ottla-command.ts";
import { checkFiles, print, printJson, progress, table } from "../output/print.ts";
import { ClusterFailure } from "../usage-error.ts";
import { parsePlanFile, planFileText } from "./plan-file.ts";

export interface MoveOptions extends ConnectionFlags {
  /** Bytes per second from each broker; by default the fastest rate that does not slow down producers. */
  throttle?: number;
  atOnce: number;
}

interface RebalanceOptions extends MoveOptions {
  execute?: boolean;
  cancel?: boolean;
  save?: string;
  plan?: string;
}

export function addRebalanceCommand(cluster: Command): void {
  withMoves(withCluster(cluster.command("rebalance")))
    .description("plan an even distribution of partitions over the brokers; --execute applies it")
    .option("--execute", "apply the plan")
    .option("--save <file>", "write the plan to this file, in the format of kafka-reassign-partitions")
    .option("--plan <file>", "read the plan from this file instead of computing one")
    .option("--cancel", "cancel all reassignments in progress and remove the throttle")
    .action(rebalance);
}

export function withMoves(command: Command): Command {
  return command
    .option(
      "--throttle <bytes>",
      "limit each broker's reassignment traffic, in bytes per second, such as 20M",
      byteCount(),
    )
    .option("--at-once <n>", "number of partitions to move at a time", wholeNumber(1, 10_000), 50);
}

async function rebalance(options: RebalanceOptions): Promise<void> {
  checkFiles({ save: options.save });
  await withAdmin(options, async (admin) => {
    if (options.cancel) return cancel(admin, options);
    const picture = await clusterSnapshot(admin);
    const plan = options.plan === undefined ? evened(picture) : await planFrom(options.plan, picture);
    if (options.save !== undefined) writeFileSync(options.save, planFileText(plan.moves));
    if (!options.json) showPlan(plan);
    if (options.execute) await runPlan(admin, plan, picture, options);
    else if (options.json) printJson(plan);
    else if (plan.moves.length > 0) print("nothing was moved; add --execute to apply the plan");
  });
}

function evened(picture: ClusterSnapshot): BalancePlan {
  const { away } = picture;
  if (away.length > 0) {
    throw new ClusterFailure(
      `broker ${away.join(", ")} is down and holds replicas; restart it first, or move its replicas ` +
        `to other brokers with: ${ottlaCommand(`broker drain ${away[0]}`)}`,
    );
  }
  return planRebalance(picture);
}

async function planFrom(file: string, { brokers, partitions }: ClusterSnapshot): Promise<BalancePlan> {
  const { replicas: wanted, namesFolders } = parsePlanFile(await readTextFile(file, "--plan"), file);
  if (namesFolders) {
    const remedy = "brokers choose the directory of a new replica, and existing replicas stay where they are";
    progress(`${file} sets log_dirs, which is ignored: ${remedy}`);
  }
  const there = new Set(partitions.map(({ topic, partition }) => `${topic}-${partition}`));
  const unknown = [...wanted.keys()].find((name) => !there.has(name));
  if (unknown !== undefined)
    throw new ClusterFailure(
      `${unknown}, which ${file} names, is not in the cluster; remove it from the plan`,
    );
  const moves = partitions.flatMap(({ topic, partition, replicas: from, bytes }) => {
    const to = wanted.get(`${topic}-${partition}`);
    if (to === undefined || to.join() === from.join()) return [];
    return [{ topic, partition, from, to, bytes: bytes * to.filter((id) => !from.includes(id)).length }];
  });
  const keeping = brokers.map((one) => ({ ...one, standing: "keeps" as const }));
  const sharesOf = (all: typeof partitions) => planBalance({ brokers: keeping, partitions: all }).before;
  const moved = partitions.map((one) => ({
    ...one,
    replicas: wanted.get(`${one.topic}-${one.partition}`) ?? one.replicas,
  }));
  return { moves, before: sharesOf(partitions), after: sharesOf(moved), stuck: [] };
}

async function cancel(admin: Admin, { json }: ConnectionFlags): Promise<void> {
  const { cancelled, refused } = await cancelMoves(admin);
  if (json) printJson({ cancelled: cancelled.map(({ topic, partition }) => ({ topic, partition })) });
  else if (cancelled.length + refused.length === 0) print("no reassignment is in progress");
  else print(`${cancelled.length} reassignments were cancelled`);
  if (refused.length > 0)
    throw new ClusterFailure(
      `${refused.length} reassignments could not be cancelled: ${refused[0]!.error!.message}`,
    );
}

/** Number of stuck partitions that are listed by name. */
const shownStuckMax = 3;
/** Without a terminal a progress line is printed this often. */
const lineEveryMs = 5_000;

export function showPlan({ moves, before, after, stuck }: BalancePlan): void {
  const rows = after.map((now) => {
    const was = before.find(({ id }) => id === now.id) ?? { replicas: 0, leads: 0, bytes: 0 };
    const change = (one: number | string, other: number | string): string =>
      one === other ? String(one) : `${one} -> ${other}`;
    return [
      now.id,
      change(was.replicas, now.replicas),
      change(was.leads, now.leads),
      change(bytesText(was.bytes), bytesText(now.bytes)),
    ];
  });
  print(table(["broker", "replicas", "leads", "bytes"], rows));
  const copied = moves.filter(({ bytes, from, to }) => bytes > 0 || to.some((id) => !from.includes(id)));
  const shrunk = moves.filter(
    ({ from, to }) => to.length < from.length && to.every((id) => from.includes(id)),
  );
  const bytes = moves.reduce((sum, move) => sum + move.bytes, 0);
  print(
    moves.length === 0
      ? "nothing needs to move"
      : `${moves.length} partitions change: ${copied.length} are copied (${bytesText(bytes)}), ` +
          (shrunk.length > 0 ? `${shrunk.length} lose replicas, ` : "") +
          `${moves.length - copied.length - shrunk.length} only get another preferred leader`,
  );
  for (const { topic, partition, broker, why } of stuck.slice(0, shownStuckMax))
    print(`${topic}-${partition} must stay on broker ${broker}: ${why}`);
  if (stuck.length > shownStuckMax) print(`and ${stuck.length - shownStuckMax} more cannot move`);
}

/** Carries the plan out and shows progress. Throws ClusterFailure if the cluster refused a move. */
export async function runPlan(
  admin: Admin,
  plan: BalancePlan,
  picture: ClusterSnapshot,
  options: MoveOptions,
): Promise<void> {
  const { moves } = plan;
  const held = {
    brokers: picture.brokers.map(({ id }) => id),
    topics: [...new Set(moves.map(({ topic }) => topic))],
  };
  const report = reporter(options.json ?? false);
  const beganMs = performance.now();
  if (options.throttle !== undefined) await throttle(admin, held, options.throttle);
  else await warnOfThrottle(admin, held);
  // The moves continue without this process, at the same rate.
  const interrupted = (): void => {
    const rate = options.throttle === undefined ? "" : " and removes the throttle, which stays until then";
    progress(`\nreassignments in progress continue; \`ottla cluster rebalance --cancel\` stops them${rate}`);
    process.exit(1);
  };
  process.once("SIGINT", interrupted);
  try {
    const refused = await carryOut({ admin, moves, atOnce: options.atOnce, onProgress: report.show });
    report.end();
    const seconds = (performance.now() - beganMs) / 1_000;
    const done = moves.length - refused.length;
    if (options.json) printJson({ moved: done, seconds, refused, plan });
    else if (moves.length > 0) print(`${done} partitions moved in ${seconds.toFixed(1)} s`);
    if (refused.length === 0) return;
    const [first] = refused;
    throw new ClusterFailure(`${refused.length} moves were refused: ${first!.reason}`);
  } finally {
    process.off("SIGINT", interrupted);
    if (options.throttle !== undefined) await unthrottleOnceThere(admin, held);
  }
}

/** The operator may have set it on purpose, so it is not removed. */
async function warnOfThrottle(admin: Admin, { brokers }: Throttled): Promise<void> {
  // Moving partitions does not require the right to read settings.
  const found = await Promise.all(brokers.map((id) => throttleOf(admin, id).catch(() => null)));
  if (found.every((one) => one === null)) return;
  const remedy = ottlaCommand("cluster rebalance --cancel");
  progress(
    `warning: an earlier throttle still limits replication; after the moves, remove it with: ${remedy}`,
  );
}

/** Keeps the limits while partitions still move after a failure. */
async function unthrottleOnceThere(admin: Admin, held: Throttled): Promise<void> {
  const moving = await admin.listPartitionReassignments();
  if (moving.length === 0) {
    const remedy = ottlaCommand("cluster rebalance --cancel");
    for (const id of await unthrottle(admin, held))
      progress(`broker ${id} is down and keeps its throttle; once it is back, run: ${remedy}`);
    return;
  }
  progress(
    `${moving.length} partitions are still moving, throttled; the throttle is removed when the next ` +
      "`ottla cluster rebalance --execute --throttle BYTES` finishes, or by --cancel",
  );
}

function reporter(isQuiet: boolean): { show: (progress: Progress) => void; end: () => void } {
  const isLive = process.stderr.isTTY === true;
  let shownMs = Number.NEGATIVE_INFINITY;
  return {
    show(now) {
      if (isQuiet) return;
      if (!isLive && performance.now() - shownMs < lineEveryMs) return;
      shownMs = performance.now();
      if (isLive) process.stderr.write(`\r\x1b[2K${moveProgressText(now)}`);
      else progress(moveProgressText(now));
    },
    end() {
      if (isLive && !isQuiet) process.stderr.write("\r\x1b[2K");
    },
  };
}

const barWidth = 24;

export function moveProgressText({ done, of, bytes, ofBytes, inProgress }: Progress): string {
  const filled = Math.round((barWidth * done) / of);
  const bar = `${"#".repeat(filled)}${".".repeat(barWidth - filled)}`;
  const named =
    inProgress.slice(0, 2).join(", ") + (inProgress.length > 2 ? ` and ${inProgress.length - 2} more` : "");
  const rest = inProgress.length === 0 ? "" : `, moving: ${named}`;
  return `${bar} ${done} of ${of} partitions, ${bytesText(bytes)} of ${bytesText(ofBytes)}${rest}`;
}
