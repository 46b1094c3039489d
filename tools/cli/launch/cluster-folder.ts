// The folder of a development cluster: cluster.json, and for each broker a folder with its
// properties, data and log. Through it other processes find, signal and start the brokers of an `ottla dev`.

import { chmodSync, existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { pause } from "../../../base/real/pause.ts";
import type { Slowness } from "../../../services/faults/slowness.ts";
import { ottlaCommand } from "../output/ottla-command.ts";
import { ClusterFailure, UsageError } from "../usage-error.ts";
import { describeProcess, isProcessAlive, notReady } from "./broker-process.ts";

export interface BrokerEntry {
  id: number;
  /** Directory id with which the broker's folder was formatted. */
  directoryId: string;
  /** 0 while the broker is not running. */
  pid: number;
  /** HOST:PORT for Kafka clients, for other brokers (gRPC) and for HTTP. */
  kafka: string;
  peer: string;
  http: string;
  /** Only while the broker is slowed down on purpose. */
  slowness?: Slowness | undefined;
}

/** The content of cluster.json. Scripts rely on it. */
export interface ClusterFile {
  clusterId: string;
  bootstrap: string;
  /** Process id of the `ottla dev` that runs the brokers; 0 if there is none. */
  launcherPid: number;
  /** False until every broker's folder is formatted, so that an interrupted first start can continue. */
  formatted: boolean;
  brokers: BrokerEntry[];
  /** Only in a cluster of `ottla dev --secure`: the admin's client.properties. */
  commandConfig?: string;
}

export class ClusterFolder {
  readonly path: string;

  constructor(path: string) {
    this.path = resolve(path);
  }

  /** The store for tiered storage, which all brokers share. */
  get remotePath(): string {
    return join(this.path, "remote");
  }

  brokerPath(id: number): string {
    return join(this.path, `broker-${id}`);
  }

  dataPath(id: number): string {
    return join(this.brokerPath(id), "data");
  }

  propertiesPath(id: number): string {
    return join(this.brokerPath(id), "server.properties");
  }

  logPath(id: number): string {
    return join(this.brokerPath(id), "broker.log");
  }

  read(): ClusterFile | null {
    const file = join(this.path, "cluster.json");
    if (!existsSync(file)) return null;
    let content: Partial<ClusterFile> | null;
    try {
      content = JSON.parse(readFileSync(file, "utf8"));
    } catch (error) {
      throw new Error(`${file} is not valid JSON: ${String(error)}; restore it or name another folder`);
    }
    if (!Array.isArray(content?.brokers))
      throw new Error(
        `${file} was not written by \`ottla dev\`: it has no list of brokers; name another folder`,
      );
    return content as ClusterFile;
  }

  write(content: ClusterFile): void {
    mkdirSync(this.path, { recursive: true });
    const temporary = join(this.path, "cluster.json.new");
    writeFileSync(temporary, `${JSON.stringify(content, null, 2)}\n`);
    renameSync(temporary, join(this.path, "cluster.json"));
  }

  writeProperties(id: number, properties: Readonly<Record<string, string>>): void {
    mkdirSync(this.brokerPath(id), { recursive: true });
    const lines = Object.entries(properties).map(([name, value]) => `${name}=${value}`);
    // Settings may hold passwords.
    writeFileSync(this.propertiesPath(id), `${lines.join("\n")}\n`, { mode: 0o660 });
  }

  /** Keeps other users of this machine from the broker's records, credentials and log. */
  makePrivate(id: number): void {
    chmodSync(this.brokerPath(id), 0o700);
  }

  /** Asks the running `ottla dev` to start a broker that is down. */
  requestStart(id: number): void {
    writeFileSync(join(this.path, `start-${id}.request`), "");
  }

  /** Removes the request made by `requestStart`. Returns whether there was one. */
  takeStartRequest(id: number): boolean {
    const file = join(this.path, `start-${id}.request`);
    if (!existsSync(file)) return false;
    rmSync(file, { force: true });
    return true;
  }
}

const startMs = 60_000;

export function readCluster(path: string): ClusterFile {
  const folder = new ClusterFolder(path);
  const file = folder.read();
  if (file !== null) return file;
  throw new UsageError(`${folder.path} has no cluster.json; name the folder given to ottla dev with --data`);
}

/** A command's flags for the cluster in this folder: its addresses and, unless one is given, its login. */
export function flagsForCluster<Flags extends { commandConfig?: string | undefined }>(
  path: string,
  flags: Flags,
): Flags & { bootstrap: string } {
  const { bootstrap, commandConfig } = readCluster(path);
  return { ...(commandConfig === undefined ? {} : { commandConfig }), ...flags, bootstrap };
}

export function findBroker(path: string, id: number): BrokerEntry {
  const { brokers } = readCluster(path);
  const broker = brokers.find((entry) => entry.id === id);
  if (broker) return broker;
  throw new UsageError(`no broker ${id} in ${path}; it has ${brokers.map((one) => one.id).join(", ")}`);
}

/**
 * An `ottla dev` that was killed leaves its process ids in cluster.json, and the system reuses them. So an id
 * counts only while its process is a child of the launcher and was started with this broker's properties.
 */
export function brokerState(
  { launcherPid }: ClusterFile,
  { id, pid }: BrokerEntry,
): "running" | "paused" | "stopped" {
  if (!(pid > 0 && launcherPid > 0)) return "stopped";
  // Windows has neither /proc nor ps, and cannot pause a process.
  if (process.platform === "win32")
    return isProcessAlive(launcherPid) && isProcessAlive(pid) ? "running" : "stopped";
  const found = describeProcess(pid);
  const properties = join(`broker-${id}`, "server.properties");
  if (found?.parentPid !== launcherPid || !found.command.includes(properties)) return "stopped";
  return found.isPaused ? "paused" : "running";
}

/** Throws ClusterFailure unless the broker is running or paused. */
export function runningBroker(path: string, id: number): BrokerEntry {
  const broker = findBroker(path, id);
  if (brokerState(readCluster(path), broker) === "stopped") {
    if (broker.pid !== 0) checkLauncher(path);
    throw new ClusterFailure(`broker ${id} is not running`);
  }
  return broker;
}

/** Returns the broker that got the signal. */
export function signalBroker(path: string, id: number, name: NodeJS.Signals): BrokerEntry {
  const broker = runningBroker(path, id);
  try {
    process.kill(broker.pid, name);
  } catch (error) {
    throw new ClusterFailure(`${name} to broker ${broker.id} (pid ${broker.pid}) failed: ${String(error)}`);
  }
  return broker;
}

/** A broker stops when its `ottla dev` is killed, but a paused one would keep its ports for ever. */
export function resumeOrphans(path: string): void {
  const folder = new ClusterFolder(path);
  try {
    for (const { id, pid } of readCluster(path).brokers) {
      const found = pid > 0 ? describeProcess(pid) : null;
      if (found?.command.includes(folder.propertiesPath(id))) process.kill(pid, "SIGCONT");
    }
  } catch {
    // The folder or the process is gone.
  }
}

/** Resolves when the broker is ready. */
export async function startBroker(path: string, id: number, onSlow?: OnSlow): Promise<BrokerEntry> {
  await launchBroker(path, id);
  return await readyBroker(path, id, onSlow);
}

/** Resolves when the broker's process exists. */
export async function launchBroker(path: string, id: number): Promise<void> {
  const before = findBroker(path, id);
  checkLauncher(path);
  if (brokerState(readCluster(path), before) !== "stopped")
    throw new ClusterFailure(`broker ${id} is already running`);
  const deadline = performance.now() + startMs;
  let isRequested = false;
  for (;;) {
    const { pid } = findBroker(path, id);
    if (pid !== 0 && pid !== before.pid) return;
    // The launcher ignores a request until it has noticed that the previous process ended.
    if (pid === 0 && !isRequested) {
      new ClusterFolder(path).requestStart(id);
      isRequested = true;
    }
    if (performance.now() > deadline)
      throw new ClusterFailure(`ottla dev has not started broker ${id} after ${startMs / 1_000} s`);
    await pause(20);
    checkLauncher(path);
  }
}

/** Throws ClusterFailure if no `ottla dev` is running to start the broker. */
function checkLauncher(path: string): void {
  const folder = new ClusterFolder(path);
  const { launcherPid } = readCluster(path);
  if (launcherPid > 0 && isProcessAlive(launcherPid)) return;
  const command = ottlaCommand(`dev --data ${folder.path}`);
  throw new ClusterFailure(`ottla dev is not running in ${folder.path}; start the cluster with: ${command}`);
}

/** Called once, with the reason, if a broker is still not ready after `slowMs`. */
type OnSlow = (reason: string) => void;
const slowMs = 3_000;

/** Resolves when the broker runs and is ready. */
export async function readyBroker(path: string, id: number, onSlow?: OnSlow): Promise<BrokerEntry> {
  let slowAt = performance.now() + slowMs;
  const deadline = performance.now() + startMs;
  for (;;) {
    const broker = findBroker(path, id);
    const reason = broker.pid === 0 ? "it has not been started" : await notReady(broker.http);
    if (reason === null) return broker;
    if (performance.now() > slowAt) {
      slowAt = Number.POSITIVE_INFINITY;
      onSlow?.(reason);
    }
    if (performance.now() > deadline)
      throw new ClusterFailure(`broker ${id} is not ready after ${startMs / 1_000} s: ${reason}`);
    await pause(50);
  }
}
