// `ottla cluster quorum | elect-leaders | add-voter | remove-voter | features | upgrade |
// downgrade | log-dirs`.
import { setTimeout as sleep } from "node:timers/promises";
import type { Command } from "commander";
import type { Admin, FeatureDescription, LogDirDescription } from "../../../client/index.ts";
import { parseBootstrap } from "../../../client/options/connection-options.ts";
import type { QuickLook } from "../incident/quick-look.ts";
import {
  adminAction,
  type ConnectionFlags,
  wholeNumber,
  withAdmin,
  withCluster,
} from "../options/options.ts";
import { warnOfAbsentBrokers } from "../output/gaps.ts";
import { print, printJson, table } from "../output/print.ts";
import { ClusterFailure, UsageError } from "../usage-error.ts";
import { addRebalanceCommand } from "./rebalance.ts";
import { addRecoverCommand } from "./recover.ts";
import { addStatusCommand } from "./status.ts";

export function addClusterCommands(program: Command): void {
  const cluster = program
    .command("cluster")
    .description("inspect and manage the brokers and the controller quorum");
  addStatusCommand(cluster);
  withCluster(cluster.command("quorum"))
    .description("show the metadata quorum's leader and term, and each member's lag")
    .action(adminAction(quorum));
  withCluster(cluster.command("elect-leaders"))
    .description("move leadership back to the preferred replicas")
    .option("--topic <name>", "only partitions of this topic")
    .option(
      "--unclean",
      "let out-of-sync replicas lead offline partitions; may lose records (requires --topic)",
    )
    .action(electLeaders);
  withCluster(cluster.command("add-voter"))
    .description("promote an observing controller to a voter")
    .argument("<id>", "node id of the controller", wholeNumber(0))
    .option("--address <host:port>", "its controller listener; needed if it is not also a broker")
    .action(addVoter);
  withCluster(cluster.command("remove-voter"))
    .description("remove a controller from the voters, even if it is the leader")
    .argument("<id>", "node id of the controller", wholeNumber(0))
    .action(adminAction(removeVoter));
  addRecoverCommand(cluster);
  addRebalanceCommand(cluster);
  addFeatureCommands(cluster);
  withCluster(cluster.command("log-dirs"))
    .description("show the brokers' log directories")
    .action(adminAction(logDirs, partialLogDirs));
}

interface ElectOptions extends ConnectionFlags {
  topic?: string;
  unclean?: boolean;
}

async function electLeaders(options: ElectOptions): Promise<void> {
  const { topic, unclean = false } = options;
  if (unclean && topic === undefined)
    throw new UsageError("--unclean may lose records: specify the topic with --topic NAME");
  await withAdmin(options, async (admin) => {
    const election = unclean ? "unclean" : "preferred";
    const partitions = topic === undefined ? undefined : (await admin.describeTopics([topic]))[0]!.partitions;
    const selected = partitions?.map(({ partition }) => ({ topic: topic!, partition }));
    const all = await admin.electLeaders(
      selected === undefined ? { election } : { election, partitions: selected },
    );
    const done = all.filter(({ error }) => error?.errorName !== "ELECTION_NOT_NEEDED");
    const rows = done.map((one) => ({ ...one, error: one.error?.errorName ?? null }));
    if (options.json) return printJson(rows);
    if (rows.length === 0) return print("no partition needs an election");
    print(
      table(
        ["topic", "partition", "outcome"],
        rows.map((one) => [one.topic, one.partition, one.error ?? "elected"]),
      ),
    );
  });
}

interface AddVoterOptions extends ConnectionFlags {
  address?: string;
}

/**
 * A node that has just started, or was just removed as a voter, is listed once the leader has heard from it.
 */
const observerWaitMs = 3_000;

function controllerEndpoints(address: string | undefined): { name: string; host: string; port: number }[] {
  if (address === undefined) return [];
  const refusal = new UsageError(`--address is ${JSON.stringify(address)}; it should be one host:port`);
  if (!/^[^,]+:\d+$/.test(address)) throw refusal;
  try {
    return parseBootstrap(address).map((one) => ({ name: "CONTROLLER", ...one }));
  } catch {
    throw refusal;
  }
}

async function addVoter(id: number, options: AddVoterOptions): Promise<void> {
  const endpoints = controllerEndpoints(options.address);
  await withAdmin(options, async (admin) => {
    const deadlineMs = performance.now() + observerWaitMs;
    let { voters, observers } = await admin.describeQuorum();
    while (![...voters, ...observers].some((one) => one.id === id) && performance.now() < deadlineMs) {
      await sleep(100);
      ({ voters, observers } = await admin.describeQuorum());
    }
    const found = observers.find((one) => one.id === id);
    if (found === undefined) {
      const isVoter = voters.some((one) => one.id === id);
      const so = isVoter
        ? "it is already a voter"
        : "start it, with controller in its process.roles, and wait";
      throw new Error(`node ${id} is not an observer of the quorum: ${so}`);
    }
    await admin.addVoter({ ...found, endpoints });
    if (options.json) return printJson({ added: id, directoryId: found.directoryId });
    print(`node ${id} is now a voter, with directory ${found.directoryId}`);
  });
}

async function removeVoter(admin: Admin, id: number, options: ConnectionFlags): Promise<void> {
  const { voters } = await admin.describeQuorum();
  const found = voters.find((one) => one.id === id);
  if (found === undefined) {
    const ids = voters.map((one) => one.id).join(", ");
    throw new Error(`node ${id} is not a voter; the voters are ${ids}`);
  }
  await admin.removeVoter(found);
  if (options.json) return printJson({ removed: id, directoryId: found.directoryId });
  print(`node ${id} is no longer a voter`);
}

async function logDirs(admin: Admin, options: ConnectionFlags): Promise<void> {
  const found = await admin.describeLogDirs();
  await warnOfAbsentBrokers(
    admin,
    found.map(({ brokerId }) => brokerId),
  );
  if (options.json) return printJson(found.map((one) => ({ ...one, error: one.error?.errorName ?? null })));
  print(logDirTable(found));
}

async function partialLogDirs(look: QuickLook): Promise<string> {
  return logDirTable(await look.byBroker("log directories", (id) => look.admin.describeLogDirs([id])));
}

function logDirTable(found: readonly LogDirDescription[]): string {
  const rows = found.map((one) => [
    one.brokerId,
    one.path,
    one.error?.errorName ?? "works",
    one.replicas.length,
    one.replicas.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0),
    one.usableBytes,
  ]);
  return table(["broker", "directory", "state", "replicas", "bytes", "free"], rows);
}

async function quorum(admin: Admin, options: ConnectionFlags): Promise<void> {
  const state = await admin.describeQuorum();
  if (options.json) return printJson(state);
  print(`leader ${state.leaderId}, term ${state.leaderEpoch}, committed up to ${state.highWatermark}`);
  const members = [
    ...state.voters.map((member) => ({
      ...member,
      role: member.id === state.leaderId ? "leader" : "voter",
    })),
    ...state.observers.map((member) => ({ ...member, role: "observer" })),
  ];
  const rows = members.map((m) => [
    m.id,
    m.role,
    m.logEndOffset,
    Math.max(0, state.highWatermark - m.logEndOffset),
  ]);
  print(table(["node", "role", "log end", "behind"], rows));
}

interface LevelOptions extends ConnectionFlags {
  to?: number;
  dryRun?: boolean;
}

const feature = "metadata.version";
/** The version of the transaction protocol. In Ottla it follows from metadata.version. */
const transactionFeature = "transaction.version";

function addFeatureCommands(cluster: Command): void {
  withCluster(cluster.command("features"))
    .description("show the cluster's metadata.version and the levels that each broker supports")
    .action(adminAction(features, partialFeatures));
  withLevel(cluster.command("upgrade"), "the highest that every broker supports")
    .description("raise metadata.version once every node is upgraded; older releases can then no longer join")
    .action((options: LevelOptions) => change("upgrade", options));
  withLevel(cluster.command("downgrade"), "one below the current level")
    .description("lower metadata.version, so that nodes can be rolled back to an earlier release")
    .action((options: LevelOptions) => change("downgrade", options));
}

function withLevel(command: Command, byDefault: string): Command {
  return withCluster(command)
    .option("--to <level>", `target level (default: ${byDefault})`, wholeNumber(1, 32_767))
    .option("--dry-run", "validate the change without applying it");
}

interface BrokerLevels extends FeatureDescription {
  broker: number;
  /** Every feature that the broker reports, including `metadata.version`. */
  features: readonly FeatureDescription[];
}

async function levelsOf(admin: Admin): Promise<BrokerLevels[]> {
  const { brokers } = await admin.describeCluster();
  return await Promise.all(brokers.map(({ id }) => levelsAt(admin, id)));
}

async function levelsAt(admin: Admin, broker: number): Promise<BrokerLevels> {
  const all = await admin.describeFeatures(broker);
  const found = all.find(({ name }) => name === feature);
  // Builds before 0.1 do not report the feature.
  const unsaid = { name: feature, supportedMin: 1, supportedMax: 1, finalized: null };
  return { broker, ...(found ?? unsaid), features: all };
}

async function features(admin: Admin, options: ConnectionFlags): Promise<void> {
  const levels = await levelsOf(admin);
  await warnOfAbsentBrokers(
    admin,
    levels.map(({ broker }) => broker),
  );
  if (options.json) return printJson(levels);
  print(levelTable(levels));
}

async function partialFeatures(look: QuickLook): Promise<string> {
  return levelTable(await look.byBroker("features", async (id) => [await levelsAt(look.admin, id)]));
}

function levelTable(levels: readonly BrokerLevels[]): string {
  const rows = levels.map((one) => {
    const protocol = one.features.find(({ name }) => name === transactionFeature)?.finalized ?? null;
    return [one.broker, one.finalized, one.supportedMin, one.supportedMax, protocol];
  });
  return table(["broker", feature, "knows from", "to", transactionFeature], rows);
}

async function change(kind: "upgrade" | "downgrade", options: LevelOptions): Promise<void> {
  await withAdmin(options, async (admin) => {
    const levels = await levelsOf(admin);
    const present = Math.max(...levels.map(({ finalized }) => finalized ?? 0));
    const newest = Math.min(...levels.map(({ supportedMax }) => supportedMax));
    const level = options.to ?? (kind === "upgrade" ? Math.max(present, newest) : present - 1);
    if (level < 1) throw new ClusterFailure(`${feature} is already at its lowest level, ${present}`);
    const { dryRun: validateOnly = false } = options;
    await admin.updateFeatures([{ feature, level, kind }], { validateOnly });
    if (options.json) return printJson({ feature, from: present, to: level, done: !validateOnly });
    if (level === present) print(`${feature} is already ${level}`);
    else print(`${feature} ${validateOnly ? "could be" : "is now"} ${level}; it was ${present}`);
  });
}
