// adapter: `ottla broker join | drain | remove`: adds a broker to a cluster, moves its replicas away, and
// unregisters it.
import { setTimeout } from "node:timers/promises";
import type { Command } from "commander";
import type { Admin } from "../../client/index.ts";
import { type BalancePlan, planBalance } from "../../client/operations/balance/plan.ts";
import { type ClusterPicture, pictureOf } from "../../client/operations/balance/reassignment.ts";
import { portsOf } from "../launch/ports.ts";
import { ottlaCommand } from "../output/ottla-command.ts";
import { print, printJson } from "../output/print.ts";
import { ClusterFailure } from "../usage-error.ts";
import { type ConnectionFlags, configSetting, wholeNumber, withAdmin, withCluster } from "./options.ts";
import { type MoveOptions, runPlan, showPlan, withMoves } from "./rebalance.ts";

/**
 * A broker can answer from old metadata: a drained broker may seem to hold replicas for 25 checks of 200 ms.
 */
const checksMax = 25;
const checkIntervalMs = 200;

interface DrainOptions extends MoveOptions {
  dryRun?: boolean;
}

export function addBrokerCommands(program: Command): void {
  const broker = program.command("broker").description("brokers that come to a cluster, and that leave it");
  addJoinCommand(broker);
  withMoves(withCluster(broker.command("drain")))
    .description("move everything that a broker holds to others; a dead one too")
    .argument("<id>", "its node id", wholeNumber(0))
    .option("--dry-run", "only show what would be moved")
    .action(drain);
  withCluster(broker.command("remove"))
    .description("take a stopped broker that holds nothing off the cluster, and out of the voters")
    .argument("<id>", "its node id", wholeNumber(0))
    .action(remove);
}

async function drain(id: number, options: DrainOptions): Promise<void> {
  await withAdmin(options, async (admin) => {
    const picture = await pictureOf(admin);
    const plan = emptied(picture, id);
    if (options.dryRun && options.json) return printJson(plan);
    if (!options.json) showPlan(plan);
    if (options.dryRun) return;
    const { atOnce, json = false } = options;
    await runPlan(admin, plan, picture, { atOnce, throttle: options.throttle ?? null, json });
    await drained(admin, id, plan);
    if (!json) print(`broker ${id} holds nothing; stop it, then: ${ottlaCommand(`broker remove ${id}`)}`);
  });
}

function emptied({ brokers, partitions, away }: ClusterPicture, id: number): BalancePlan {
  if (!brokers.some((one) => one.id === id) && !away.includes(id)) {
    const known = brokers.map((one) => one.id).join(", ");
    throw new ClusterFailure(`there is no broker ${id}, and nothing is on it; brokers are ${known}`);
  }
  const standing = (one: number): "takes" | "gives" => (one === id ? "gives" : "takes");
  return planBalance({
    brokers: [
      ...brokers.map((one) => ({ ...one, standing: standing(one.id) })),
      // Other brokers that are down keep their replicas and get none.
      ...away.filter((one) => one !== id).map((one) => ({ id: one, rack: null, standing: "keeps" as const })),
    ],
    partitions,
    onlyEmpty: true,
  });
}

/** Fails if the broker still holds replicas: stuck ones, or those of topics that were created meanwhile. */
async function drained(admin: Admin, id: number, { stuck }: BalancePlan): Promise<void> {
  const [first] = stuck;
  if (first !== undefined) {
    const command = ottlaCommand(`topic describe ${first.topic}`);
    const remedy = first.why.startsWith("nobody")
      ? `bring back a broker that has it (\`${command}\`), or delete the topic`
      : "add a broker, or make the replication factor smaller";
    throw new ClusterFailure(
      `broker ${id} still holds ${first.topic}-${first.partition}: ${first.why}; ${remedy}`,
    );
  }
  const held = async (): Promise<ClusterPicture["partitions"][number] | undefined> =>
    (await pictureOf(admin)).partitions.find(({ replicas }) => replicas.includes(id));
  let left = await held();
  // The answer can come from metadata that is slightly old.
  for (let checks = 0; left !== undefined && checks < checksMax; checks++) {
    await setTimeout(checkIntervalMs);
    left = await held();
  }
  if (left === undefined) return;
  throw new ClusterFailure(
    `broker ${id} holds ${left.topic}-${left.partition}, which came to it meanwhile; drain it once more`,
  );
}

async function remove(id: number, options: ConnectionFlags): Promise<void> {
  await withAdmin(options, async (admin) => {
    const voters = await admin.describeQuorum().then(({ voters }) => voters.filter((one) => one.id === id));
    await admin.unregisterBroker(id);
    for (const voter of voters) await admin.removeVoter(voter);
    if (options.json) return printJson({ removed: id, wasVoter: voters.length > 0 });
    print(`broker ${id} is off the cluster${voters.length > 0 ? ", and votes no more" : ""}`);
  });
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
    .argument("<id>", "its node id, that no other node has", wholeNumber(0))
    .requiredOption("--data <dir>", "folder for its data; the same folder carries on")
    .option("--host <host>", "where it listens, and what others are told", "127.0.0.1")
    .option("--port <port>", "for clients; peers and HTTP take the next two", wholeNumber(1, 65_533), 9092)
    .option("--rack <name>", "where it stands")
    .option("--controller", "follows the metadata quorum as one that may be made a voter of it")
    .option("--set <name=value>", "a broker setting; may be repeated", configSetting)
    .action(join);
}

async function join(id: number, options: JoinOptions): Promise<void> {
  const known = await withAdmin(options, (admin) => settingsFrom(admin, id));
  const { host, data, rack } = options;
  const ports = portsOf(options.port, 1);
  const { collectForBuffers } = await import("../../base/real/garbage-collection.ts");
  const { runNode } = await import("../../services/start.ts");
  collectForBuffers();
  await runNode({
    configFile: null,
    settings: {
      ...known,
      "process.roles": options.controller ? "broker,controller" : "broker",
      "node.id": String(id),
      listeners: `PLAINTEXT://${host}:${ports.kafka}`,
      "ottla.peer.listener": `${host}:${ports.peer}`,
      "ottla.http.listener": `${host}:${ports.http}`,
      "log.dirs": data,
      ...(rack === undefined ? {} : { "broker.rack": rack }),
      ...options.set,
    },
    environment: process.env,
  });
}

/** Cluster id and voters for the new broker's settings. Throws ClusterFailure if the id is taken. */
async function settingsFrom(admin: Admin, id: number): Promise<Record<string, string>> {
  const { clusterId, brokers } = await admin.describeCluster();
  if (brokers.some((one) => one.id === id)) {
    const ids = brokers.map((one) => one.id).join(", ");
    throw new ClusterFailure(`broker ${id} is in the cluster and runs; take another id than ${ids}`);
  }
  const { voters, nodes } = await admin.describeQuorum();
  const named = voters.map(({ id: voter, directoryId }) => {
    const node = nodes.find((one) => one.id === voter);
    if (node === undefined)
      throw new ClusterFailure(`the cluster does not say where controller ${voter} listens; is it Ottla?`);
    return `${voter}@${node.host}:${node.port}:${directoryId}`;
  });
  return { "cluster.id": clusterId, "controller.quorum.voters": named.join(",") };
}
