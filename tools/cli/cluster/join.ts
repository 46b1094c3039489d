// `ottla broker join`: runs a node that takes its cluster id and voters from a running cluster.
import { existsSync } from "node:fs";
import { setTimeout } from "node:timers/promises";
import type { Command } from "commander";
import { isRetriable } from "../../../client/errors.ts";
import { Admin } from "../../../client/index.ts";
import type { Survivor } from "../../../services/recovery/recovery-plan.ts";
import { portsOf } from "../launch/ports.ts";
import { connectionOf } from "../options/connection.ts";
import { configSetting, wholeNumber, withAdmin, withCluster } from "../options/options.ts";
import { progress } from "../output/print.ts";
import { ClusterFailure } from "../usage-error.ts";
import { type GuardOptions, JoinGuard, retryMs } from "./join-guard.ts";

const answerTimeoutMs = 3_000;

interface JoinOptions extends GuardOptions {
  host: string;
  port: number;
  rack?: string;
  controller?: boolean;
}

interface Admission {
  readonly settings: Record<string, string>;
  /** For a node that starts before the cluster has answered. Resolves if it must stop. */
  readonly refused?: Promise<Error>;
}

export function addJoinCommand(broker: Command): void {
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
  const { joinedClusterId } = await import("../../../services/format.ts");
  const folders = [set["metadata.log.dir"] ?? [], (set["log.dirs"] ?? data).split(",")]
    .flat()
    .map((path) => path.trim());
  const clusterId = joinedClusterId(folders);
  const guard = new JoinGuard(options);
  const { settings, refused } = await (clusterId === null
    ? admitNewcomer(id, options, guard)
    : admitMember(clusterId, folders, options, guard));
  const ports = portsOf(options.port, 1);
  const { collectForBuffers } = await import("../../../base/real/garbage-collection.ts");
  const { runNode } = await import("../../../services/start.ts");
  collectForBuffers();
  await runNode({
    configFile: null,
    isMember: clusterId !== null,
    ...(refused && { refused }),
    settings: {
      ...settings,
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
function admitNewcomer(id: number, options: JoinOptions, guard: JoinGuard): Promise<Admission> {
  return withAdmin(options, async (admin) => {
    const { clusterId, brokers } = await admin.describeCluster();
    if (brokers.some((one) => one.id === id)) {
      const ids = brokers.map((one) => one.id).join(", ");
      throw new ClusterFailure(
        `broker ${id} is already running in the cluster; choose an id other than ${ids}`,
      );
    }
    const settings = await settingsFrom(admin, clusterId);
    await guard.refuseOpenBroker(() => admin.describeAcls({ resourceType: "CLUSTER" }));
    return { settings };
  });
}

/** Without an answer, a controller starts, because the majority may need it. Other nodes wait. */
async function admitMember(
  clusterId: string,
  folders: readonly string[],
  options: JoinOptions,
  guard: JoinGuard,
): Promise<Admission> {
  const isController = options.set?.["process.roles"]?.includes("controller") ?? options.controller;
  const silence = `cluster ${clusterId} does not answer at ${options.bootstrap}`;
  const deadlineMs = performance.now() + (options.wait ?? Number.POSITIVE_INFINITY) * 1_000;
  let stored: Survivor | null = null;
  for (let attempt = 0; ; attempt++) {
    const isChecked = await guard.check(clusterId);
    const settings = isChecked ? await askForSettings(clusterId, options) : null;
    if (settings !== null) return { settings };
    if (isController) stored ??= await storedMetadata(folders);
    const objection = isChecked || stored === null ? null : guard.objection(stored);
    if (stored !== null && objection === null) break;
    const remedy = objection ?? "If other brokers run, add them to --bootstrap";
    if (performance.now() > deadlineMs) throw new ClusterFailure(`${silence}. ${remedy}`);
    if (attempt === 0) progress(`${silence}; waiting for it. ${remedy}`);
    await setTimeout(retryMs);
  }
  progress(`${silence}; starting from ${options.data}`);
  return { settings: storedSettings(stored), refused: guard.watch(clusterId, stored) };
}

/** Null if no controller answers. */
async function askForSettings(
  clusterId: string,
  options: JoinOptions,
): Promise<Record<string, string> | null> {
  const admin = new Admin({ ...connectionOf(options), logger: null });
  try {
    return await Promise.race([
      settingsFrom(admin, clusterId),
      setTimeout(answerTimeoutMs, null, { ref: false }),
    ]);
  } catch (error) {
    if (isRetriable(error)) return null;
    throw error;
  } finally {
    await admin.close();
  }
}

async function storedMetadata(folders: readonly string[]): Promise<Survivor> {
  const { openStoppedMetadata } = await import("../../../services/log-tools/stopped-node.ts");
  // The node formats a folder that was added since its last start.
  const stored = await openStoppedMetadata(folders.filter((path) => existsSync(`${path}/meta.properties`)));
  await stored.close();
  return stored.survivor;
}

/**
 * A node that began alone on all interfaces is recorded as a voter at 127.0.0.1. Its registration has its
 * real address, but a node applies that record only after it has found a leader.
 */
function storedSettings({ voters, image }: Survivor): Record<string, string> {
  const hosts = voters.map(({ id, host }) =>
    host === "127.0.0.1" ? (image.brokers.get(id)?.peerHost ?? host) : host,
  );
  if (voters.every(({ host }, at) => host === hosts[at])) return {};
  const named = voters.map(({ id, port, directoryId }, at) => `${id}@${hosts[at]}:${port}:${directoryId}`);
  return { "controller.quorum.voters": named.join(",") };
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
