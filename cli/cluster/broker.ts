// `ottla broker join | drain | remove`: adds a broker to a cluster, moves its replicas away, and
// unregisters it.
import { setTimeout } from "node:timers/promises";
import type { Command } from "commander";
import { hasBrokerCode, hasClientCode } from "../../client/core.ts";
import { Admin } from "../../client/index.ts";
import type { BalancePlan } from "../../operations/balance/plan.ts";
import { drainRefusal, nodeOf, planDrain, rackWarning } from "../../operations/balance/planning.ts";
import {
  type ClusterSnapshot,
  clusterSnapshot,
  registryWarning,
} from "../../operations/balance/reassignment.ts";
import { portsOf } from "../launch/ports.ts";
import { connectionOf } from "../options/connection.ts";
import {
  adminAction,
  type ConnectionFlags,
  configSetting,
  wholeNumber,
  withAdmin,
  withCluster,
} from "../options/options.ts";
import { ottlaCommand } from "../output/ottla-command.ts";
import { print, printJson, progress } from "../output/print.ts";
import { warn } from "../security/acl-changes.ts";
import { ClusterFailure, UsageError } from "../usage-error.ts";
import { type MoveOptions, runPlan, showPlan, withMoves } from "./rebalance.ts";

/** Brokers can respond with stale metadata, so a drain is verified up to this many times. */
const checksMax = 25;
const checkIntervalMs = 200;
const memberWaitMs = 3_000;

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
  for (const warning of [await registryWarning(admin, picture, ids), rackWarning(picture, plan)])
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

interface JoinOptions extends ConnectionFlags {
  data: string;
  host: string;
  port: number;
  rack?: string;
  controller?: boolean;
  set?: Record<string, string>;
}

function addJoinCommand(broker: Command): void {
  withCluster(broker.command("join"))
    .description("start a broker that joins a running cluster, in the foreground")
    .argument("<id>", "an unused node id", wholeNumber(0))
    .requiredOption("--data <dir>", "data folder; reuse it to restart the broker")
    .option("--host <host>", "address to listen on and to advertise", "127.0.0.1")
    .option(
      "--port <port>",
      "client port; the peer and HTTP listeners use the next two",
      wholeNumber(1, 65_533),
      9092,
    )
    .option("--rack <name>", "the broker's rack (broker.rack)")
    .option("--controller", "also run a controller, which `cluster add-voter` can promote to a voter")
    .option("--set <name=value>", "a broker setting; may be repeated", configSetting)
    .action(join);
}

async function join(id: number, options: JoinOptions): Promise<void> {
  const { host, data, rack, set = {} } = options;
  const { joinedClusterId } = await import("../../services/format.ts");
  const folders = [set["metadata.log.dir"] ?? [], (set["log.dirs"] ?? data).split(",")].flat();
  const clusterId = joinedClusterId(folders.map((path) => path.trim()));
  const known = await (clusterId === null
    ? newcomerSettings(id, options)
    : memberSettings(clusterId, options));
  const ports = portsOf(options.port, 1);
  const { collectForBuffers } = await import("../../base/real/garbage-collection.ts");
  const { runNode } = await import("../../services/start.ts");
  collectForBuffers();
  await runNode({
    configFile: null,
    isMember: clusterId !== null,
    settings: {
      ...known,
      "process.roles": options.controller ? "broker,controller" : "broker",
      "node.id": String(id),
      listeners: `PLAINTEXT://${host}:${ports.kafka}`,
      "ottla.peer.listener": `${host}:${ports.peer}`,
      "ottla.http.listener": `${host}:${ports.http}`,
      "log.dirs": data,
      ...(rack === undefined ? {} : { "broker.rack": rack }),
      ...set,
    },
    environment: process.env,
  });
}

/** Throws ClusterFailure if the id is taken. */
function newcomerSettings(id: number, options: JoinOptions): Promise<Record<string, string>> {
  return withAdmin(options, async (admin) => {
    const { clusterId, brokers } = await admin.describeCluster();
    if (brokers.some((one) => one.id === id)) {
      const ids = brokers.map((one) => one.id).join(", ");
      throw new ClusterFailure(
        `broker ${id} is already running in the cluster; choose an id other than ${ids}`,
      );
    }
    const settings = await settingsFrom(admin, clusterId);
    refuseOpenBroker(options, await lacksAuthorizer(admin, options));
    return settings;
  });
}

/**
 * The cluster may need this node for its majority, so the node starts from its folder if there is no answer.
 * An answer helps if the voters have moved since the node last ran.
 */
async function memberSettings(clusterId: string, options: JoinOptions): Promise<Record<string, string>> {
  const admin = new Admin({ ...connectionOf(options), logger: null });
  const ask = async (): Promise<[Record<string, string>, boolean] | null> =>
    (await admin.describeCluster()).clusterId === clusterId
      ? Promise.all([settingsFrom(admin, clusterId), lacksAuthorizer(admin, options)])
      : null;
  const answer = await Promise.race([
    ask().catch(() => null),
    setTimeout(memberWaitMs, null, { ref: false }),
  ]);
  await admin.close();
  const [settings, isOpen] = answer ?? [{}, false];
  refuseOpenBroker(options, isOpen);
  if (answer === null)
    progress(
      `${options.data} belongs to cluster ${clusterId}, which does not answer; starting from that folder`,
    );
  return settings;
}

/** Each broker enforces logins and ACLs by its own settings, so one open broker opens the whole cluster. */
function refuseOpenBroker(options: JoinOptions, needsAuthorizer: boolean): void {
  const { ssl, sasl } = connectionOf(options);
  const missing: string[] = [];
  if ((ssl || sasl) && !options.set?.listeners) missing.push("--set listeners=...");
  if (needsAuthorizer) missing.push("--set authorizer.class.name=...");
  if (missing.length === 0) return;
  throw new UsageError(
    "the cluster is secured, but the new broker would let anyone in; give it the security settings of the " +
      `other brokers, including ${missing.join(" and ")}`,
  );
}

async function lacksAuthorizer(admin: Admin, options: JoinOptions): Promise<boolean> {
  const authorizer = options.set?.["authorizer.class.name"] ?? process.env.KAFKA_AUTHORIZER_CLASS_NAME;
  if (authorizer?.trim()) return false;
  try {
    await admin.describeAcls({ resourceType: "CLUSTER" });
    return true;
  } catch (error) {
    if (hasBrokerCode(error, "SECURITY_DISABLED") || hasClientCode(error, "UNSUPPORTED_BY_BROKER"))
      return false;
    throw error;
  }
}

async function settingsFrom(admin: Admin, clusterId: string): Promise<Record<string, string>> {
  const { voters, nodes } = await admin.describeQuorum();
  const named = voters.map(({ id: voter, directoryId }) => {
    const node = nodes.find((one) => one.id === voter);
    if (node === undefined)
      throw new ClusterFailure(
        `the cluster does not report the address of controller ${voter}; is it an Ottla cluster?`,
      );
    return `${voter}@${node.host}:${node.port}:${directoryId}`;
  });
  return { "cluster.id": clusterId, "controller.quorum.voters": named.join(",") };
}
