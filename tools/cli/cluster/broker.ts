// `ottla broker drain | remove`: moves a broker's replicas away, and unregisters it.
import { setTimeout } from "node:timers/promises";
import type { Command } from "commander";
import type { Admin } from "../../../client/index.ts";
import type { BalancePlan } from "../../operations/balance/plan.ts";
import {
  drainRefusal,
  dropWarning,
  nodeOf,
  planDrain,
  rackWarning,
} from "../../operations/balance/planning.ts";
import {
  type ClusterSnapshot,
  clusterSnapshot,
  registryWarning,
} from "../../operations/balance/reassignment.ts";
import { adminAction, type ConnectionFlags, wholeNumber, withCluster } from "../options/options.ts";
import { ottlaCommand } from "../output/ottla-command.ts";
import { print, printJson } from "../output/print.ts";
import { warn } from "../security/acl-changes.ts";
import { ClusterFailure } from "../usage-error.ts";
import { addJoinCommand } from "./join.ts";
import { type MoveOptions, runPlan, showPlan, withMoves } from "./rebalance.ts";

/** Brokers can respond with stale metadata, so a drain is verified up to this many times. */
const checksMax = 25;
const checkIntervalMs = 200;

interface DrainOptions extends MoveOptions {
  dryRun?: boolean;
}

export function addBrokerCommands(program: Command): void {
  const broker = program.command("broker").description("add brokers to a cluster and remove them");
  addJoinCommand(broker);
  withMoves(withCluster(broker.command("drain")))
    .description("move all replicas off a broker, even if it is down")
    .argument("<id...>", "node id of the broker; several brokers are drained together", moreIds)
    .option("--dry-run", "show the plan without moving anything")
    .action(adminAction(drain));
  withCluster(broker.command("remove"))
    .description("unregister a drained, stopped broker and remove it from the voters")
    .argument("<id>", "node id of the broker", wholeNumber(0))
    .action(adminAction(remove));
}

function moreIds(text: string, before: readonly number[] = []): number[] {
  return [...new Set([...before, wholeNumber(0)(text)])];
}

async function drain(admin: Admin, ids: readonly number[], options: DrainOptions): Promise<void> {
  const picture = await clusterSnapshot(admin);
  const refusal = drainRefusal(picture, ids);
  if (refusal !== null) throw new ClusterFailure(refusal);
  const plan = planDrain(picture, ids);
  for (const warning of [
    await registryWarning(admin, picture, ids),
    rackWarning(picture, plan),
    dropWarning(plan),
  ])
    if (warning !== null) warn(warning);
  if (options.dryRun && options.json) return printJson(plan);
  if (!options.json) showPlan(plan);
  if (options.dryRun) return;
  await runPlan(admin, plan, picture, options);
  await drained(admin, ids, plan);
  if (!options.json)
    for (const id of ids) print(`broker ${id} has no replicas left; ${nextStep(picture, ids, id)}`);
}

/** A node stops as a whole, so it must not be stopped for good while another of its brokers has replicas. */
function nextStep(picture: ClusterSnapshot, ids: readonly number[], id: number): string {
  const { node, brokers: ofNode } = nodeOf(picture, id);
  const remove = `then run: ${ottlaCommand(`broker remove ${id}`)}`;
  if (ofNode.every((one) => ids.includes(one))) return `stop it, ${remove}`;
  if (node !== id) return `lower ottla.brokers.per.node and restart node ${node}, ${remove}`;
  const drainAll = ottlaCommand(`broker drain ${ofNode.join(" ")}`);
  return `its node has more brokers, so before you remove the node, run: ${drainAll}`;
}

/** Fails if a broker still holds replicas: stuck ones, or those of topics that were created meanwhile. */
async function drained(admin: Admin, ids: readonly number[], { stuck }: BalancePlan): Promise<void> {
  const [first] = stuck;
  if (first !== undefined) {
    const command = ottlaCommand(`topic describe ${first.topic}`);
    const lower = ottlaCommand(`topic alter ${first.topic} --replication N`);
    const remedy = first.why.startsWith("nobody")
      ? `restart a broker that has a replica (\`${command}\`), or delete the topic`
      : `add a broker, or reduce the replication factor: ${lower}`;
    throw new ClusterFailure(
      `broker ${first.broker} still holds ${first.topic}-${first.partition}: ${first.why}; ${remedy}`,
    );
  }
  const isDrained = (id: number): boolean => ids.includes(id);
  const held = async (): Promise<ClusterSnapshot["partitions"][number] | undefined> =>
    (await clusterSnapshot(admin)).partitions.find(({ replicas }) => replicas.some(isDrained));
  let left = await held();
  // The response can come from slightly stale metadata.
  for (let checks = 0; left !== undefined && checks < checksMax; checks++) {
    await setTimeout(checkIntervalMs);
    left = await held();
  }
  if (left === undefined) return;
  const id = left.replicas.find(isDrained);
  throw new ClusterFailure(
    `broker ${id} holds ${left.topic}-${left.partition}, assigned to it meanwhile; drain it again`,
  );
}

async function remove(admin: Admin, id: number, options: ConnectionFlags): Promise<void> {
  const voters = await admin.describeQuorum().then(({ voters }) => voters.filter((one) => one.id === id));
  await admin.unregisterBroker(id);
  for (const voter of voters) await admin.removeVoter(voter);
  if (options.json) return printJson({ removed: id, wasVoter: voters.length > 0 });
  print(`broker ${id} was removed from the cluster${voters.length > 0 ? " and from the voters" : ""}`);
}
