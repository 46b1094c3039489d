// A development cluster on this machine: formats its folder at the first start, runs one process per broker,
// waits until they are ready, and stops them. `ottla dev`, the demo, benchmarks and process tests use it.

import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { portsInUse } from "../../../base/real/free-ports.ts";
import { pause } from "../../../base/real/pause.ts";
import { realRandom } from "../../../base/real/random.ts";
import { randomUuid, type Uuid } from "../../../base/uuid.ts";
import { fullSpeed, isSlowed, type Slowness } from "../../../services/faults/slowness.ts";
import { formatLogDirectory } from "../../../services/format.ts";
import { type CommandConnection, connectionOf } from "../options/connection.ts";
import { ClusterFailure, UsageError } from "../usage-error.ts";
import { BrokerProcess, isProcessAlive, notReady } from "./broker-process.ts";
import { type BrokerEntry, type ClusterFile, ClusterFolder } from "./cluster-folder.ts";
import { portsOf, registryPortOf } from "./ports.ts";
import { serveSlowRequests } from "./slow-requests.ts";

const host = "127.0.0.1";

/** A new folder that is removed when the cluster stops, when its start fails, or when this process exits. */
interface TemporaryPath {
  /** Start of the folder's name. */
  temporary: string;
  /** The parent folder; by default the system's folder for temporary files. */
  within?: string;
}

export interface DevClusterOptions {
  path: string | TemporaryPath;
  brokers: number;
  firstPort: number;
  /** Settings of all brokers, by name. */
  settings: Readonly<Record<string, string>>;
  /** Further settings of one broker. They take precedence over `settings`. */
  settingsOf?: (broker: BrokerEntry, all: readonly BrokerEntry[]) => Readonly<Record<string, string>>;
  /** Further environment variables of the brokers. */
  environment?: Readonly<Record<string, string>>;
  /** The bin/ottla.mjs to use for a broker's next start, to test another release. */
  launcherOf?: (id: number) => string | undefined;
  /** If true, Ctrl-C at the terminal does not reach the brokers. */
  isApart?: boolean;
  /** Start a broker again when it dies. */
  restart?: boolean;
  /** TLS, logins and ACLs. A folder that was once started this way stays secure. */
  secure?: boolean;
  /** Serve the schema registry, unless `settings` has ottla.schemas.listener. */
  schemas?: boolean;
  /** Use a folder beside the data for tiered storage, unless `settings` has ottla.remote.url. */
  tiering?: boolean;
}

export class DevCluster {
  readonly folder: ClusterFolder;
  readonly running = new Map<number, BrokerProcess>();
  /** Called when a broker exits unexpectedly. */
  onBrokerDied: (id: number, text: string) => void = () => {};
  #file: ClusterFile;
  #options: DevClusterOptions;
  #stopped: Promise<void> | null = null;
  #isStopping = false;
  #secureSettings: Readonly<Record<string, string>> = {};
  #watch: NodeJS.Timeout | null = null;
  /** By broker id. */
  readonly #registryPorts = new Map<number, number>();
  /** By broker id: the process whose end restores the broker's speed. */
  readonly #slowOwners = new Map<number, number>();

  private constructor(folder: ClusterFolder, file: ClusterFile, options: DevClusterOptions) {
    this.folder = folder;
    this.#file = file;
    this.#options = options;
  }

  /** Formats the folder if it is new and starts every broker. Does not wait until they are ready. */
  static async start(options: DevClusterOptions): Promise<DevCluster> {
    const { path } = options;
    const known = typeof path === "string" ? new ClusterFolder(path) : null;
    const existing = known?.read() ?? null;
    if (known !== null) checkExisting(known, existing, options);
    const ids = Array.from({ length: options.brokers }, (_, index) => index + 1);
    const wanted = ids.flatMap((id) => Object.values(portsOf(options.firstPort, id)));
    const used = await portsInUse(host, wanted);
    if (used.length > 0) {
      throw new UsageError(
        `port ${used.join(", ")} is in use on ${host}; stop what listens there or choose another --port ` +
          `(${options.brokers} brokers take three ports each, from --port in steps of 10)`,
      );
    }
    const folder = known ?? new ClusterFolder(makeTemporary(path as TemporaryPath));
    const file = describe(existing ?? newCluster(ids), options);
    const cluster = new DevCluster(folder, file, options);
    if (known === null) process.once("exit", cluster.#remove);
    try {
      if (options.secure || file.commandConfig !== undefined) await cluster.#secure();
      if (!file.formatted) await format(folder, file);
      if (options.schemas && options.settings["ottla.schemas.listener"] === undefined)
        for (const id of ids)
          cluster.#registryPorts.set(id, await registryPortOf(host, options.firstPort, id));
      cluster.#writeProperties();
      if (file.commandConfig !== undefined) for (const id of ids) folder.makePrivate(id);
      for (const id of ids) cluster.startBroker(id);
    } catch (error) {
      await cluster.stop().catch(() => undefined);
      throw error;
    }
    cluster.#watch = setInterval(() => cluster.#serveRequests(), 150);
    return cluster;
  }

  get bootstrap(): string {
    return this.#file.bootstrap;
  }

  /** The URL of the first schema registry whose port this launcher has chosen; null if there is none. */
  get schemaRegistry(): string | null {
    const port = this.#registryPorts.values().find((one) => one !== 0);
    if (port === undefined) return null;
    return `${this.commandConfig === null ? "http" : "https"}://${host}:${port}`;
  }

  /** The admin's client.properties; null unless the cluster is secure. */
  get commandConfig(): string | null {
    return this.#file.commandConfig ?? null;
  }

  /** For the clients of a command that has started this cluster itself, and so has no connection flags. */
  get connection(): CommandConnection {
    return connectionOf({ bootstrap: this.bootstrap, commandConfig: this.#file.commandConfig });
  }

  get brokers(): readonly BrokerEntry[] {
    return this.#file.brokers;
  }

  broker(id: number): BrokerEntry {
    const found = this.#file.brokers.find((broker) => broker.id === id);
    if (!found)
      throw new UsageError(`broker ${id} is not one of ${this.#file.brokers.map((b) => b.id).join(", ")}`);
    return found;
  }

  startBroker(id: number): BrokerProcess {
    if (this.running.has(id)) throw new UsageError(`broker ${id} is already running`);
    const child = BrokerProcess.start({
      id,
      properties: this.folder.propertiesPath(id),
      log: this.folder.logPath(id),
      environment: this.#options.environment ?? {},
      launcher: this.#options.launcherOf?.(id),
      isApart: this.#options.isApart,
    });
    this.running.set(id, child);
    this.#note(id, child.pid);
    void child.exited.then((exit) => {
      if (this.running.get(id) !== child) return;
      this.running.delete(id);
      this.#note(id, 0);
      if (this.#isStopping) return;
      this.onBrokerDied(id, exit.signal ? `signal ${exit.signal}` : `exit code ${exit.code}`);
      // With exit codes 1 and 2 the next start would fail too.
      if (this.#options.restart && exit.code !== 1 && exit.code !== 2) this.startBroker(id);
    });
    return child;
  }

  /**
   * Resolves when all brokers, or the one in `only`, are registered and unfenced. Rejects if one ended or
   * after the timeout.
   */
  async ready(options: { timeoutMs: number; only?: number }): Promise<void> {
    const deadline = performance.now() + options.timeoutMs;
    for (const broker of this.#file.brokers) {
      if (options.only !== undefined && broker.id !== options.only) continue;
      for (;;) {
        const reason = await notReady(broker.http);
        if (reason === null) break;
        if (!this.running.has(broker.id)) {
          throw new ClusterFailure(
            `broker ${broker.id} exited before it was ready: ${this.lastOutput(broker.id)}`,
          );
        }
        if (performance.now() > deadline) {
          throw new ClusterFailure(
            `broker ${broker.id} is not ready after ${options.timeoutMs} ms: ${reason}`,
          );
        }
        await pause(15);
      }
    }
  }

  /** `kill -9`. Resolves when the process has ended. */
  async kill(id: number): Promise<void> {
    const child = this.#child(id);
    child.signal("SIGKILL");
    await child.exited;
  }

  pause(id: number): void {
    this.#child(id).signal("SIGSTOP");
  }

  resume(id: number): void {
    this.#child(id).signal("SIGCONT");
  }

  /** Lasts until the next change, or until the broker's process ends. */
  slow(id: number, change: Partial<Slowness>): void {
    const child = this.#child(id);
    this.#note(id, child.pid, child.slow(change));
  }

  async stopBroker(id: number): Promise<void> {
    await this.#child(id).stop(20_000);
  }

  /** From now on no broker is reported or restarted. All run at full speed, so that clients can finish. */
  prepareToStop(): void {
    this.#isStopping = true;
    if (this.#watch) clearInterval(this.#watch);
    for (const child of this.running.values()) child.release();
  }

  /** Stops the brokers in reverse order, which moves the controller as rarely as possible. */
  stop(): Promise<void> {
    this.#stopped ??= this.#stop();
    return this.#stopped;
  }

  async #stop(): Promise<void> {
    this.prepareToStop();
    for (const child of [...this.running.values()].reverse()) await child.stop(20_000);
    if (typeof this.#options.path !== "string") {
      process.off("exit", this.#remove);
      return this.#remove();
    }
    this.#file.launcherPid = 0;
    this.folder.write(this.#file);
  }

  /** A temporary cluster is killed: its data is not needed. */
  readonly #remove = (): void => {
    for (const child of this.running.values()) child.signal("SIGKILL");
    // A broker that was just killed can still be writing.
    rmSync(this.folder.path, { recursive: true, force: true, maxRetries: 10, retryDelay: 20 });
  };

  /** The last lines of a broker's log, for error messages. */
  lastOutput(id: number): string {
    try {
      return readFileSync(this.folder.logPath(id), "utf8").trimEnd().split("\n").slice(-6).join("\n");
    } catch {
      return "(no log)";
    }
  }

  #child(id: number): BrokerProcess {
    const child = this.running.get(id);
    if (!child) throw new UsageError(`broker ${id} is not running`);
    return child;
  }

  #note(id: number, pid: number, slowness: Slowness = fullSpeed): void {
    this.broker(id).pid = pid;
    this.broker(id).slowness = isSlowed(slowness) ? slowness : undefined;
    this.#slowOwners.delete(id);
    this.folder.write(this.#file);
  }

  #serveRequests(): void {
    serveSlowRequests(this.folder.path, ({ id, pid, change, ownerPid }) => {
      if (!this.running.has(id) || this.#child(id).pid !== pid) return;
      this.slow(id, change);
      if (ownerPid !== undefined) this.#slowOwners.set(id, ownerPid);
    });
    for (const [id, ownerPid] of this.#slowOwners) if (!isProcessAlive(ownerPid)) this.slow(id, fullSpeed);
    for (const broker of this.#file.brokers) {
      if (this.folder.takeStartRequest(broker.id) && !this.running.has(broker.id))
        this.startBroker(broker.id);
    }
  }

  async #secure(): Promise<void> {
    const { secureDevCluster } = await import("../security/init/secrets-folder.ts");
    const { settings, commandConfig } = await secureDevCluster(this.folder.path, this.bootstrap);
    this.#secureSettings = settings;
    this.#file.commandConfig = commandConfig;
  }

  #writeProperties(): void {
    const voters = this.#file.brokers.map((broker) => `${broker.id}@${broker.peer}:${broker.directoryId}`);
    for (const broker of this.#file.brokers) {
      const registryPort = this.#registryPorts.get(broker.id);
      this.folder.writeProperties(broker.id, {
        "process.roles": "broker,controller",
        "node.id": String(broker.id),
        "cluster.id": this.#file.clusterId,
        "controller.quorum.voters": voters.join(","),
        listeners: `${this.commandConfig === null ? "PLAINTEXT" : "SASL_SSL"}://${broker.kafka}`,
        "ottla.peer.listener": broker.peer,
        "ottla.http.listener": broker.http,
        "log.dirs": this.folder.dataPath(broker.id),
        ...(registryPort !== undefined && { "ottla.schemas.listener": `${host}:${registryPort}` }),
        ...(this.#options.tiering && { "ottla.remote.url": this.folder.remotePath }),
        ...this.#secureSettings,
        ...this.#options.settings,
        ...this.#options.settingsOf?.(broker, this.#file.brokers),
      });
    }
  }
}

function makeTemporary({ temporary, within = tmpdir() }: TemporaryPath): string {
  return mkdtempSync(join(within, temporary));
}

function checkExisting(
  folder: ClusterFolder,
  existing: ClusterFile | null,
  { brokers, secure }: DevClusterOptions,
): void {
  if (existing === null) return;
  // The folder's metadata version may be too low for SCRAM users, and without a user nobody could raise it.
  if (secure && existing.formatted && existing.commandConfig === undefined) {
    throw new UsageError(
      `${folder.path} holds a cluster that was created without --secure; use another --data folder`,
    );
  }
  if (existing.brokers.length !== brokers) {
    throw new UsageError(
      `${folder.path} holds a cluster of ${existing.brokers.length} brokers, but ${brokers} were ` +
        `requested; use --brokers ${existing.brokers.length} or another --data folder`,
    );
  }
  if (
    existing.launcherPid > 0 &&
    existing.launcherPid !== process.pid &&
    isProcessAlive(existing.launcherPid)
  ) {
    throw new UsageError(`${folder.path} is in use by the cluster that process ${existing.launcherPid} runs`);
  }
}

function newCluster(ids: readonly number[]): ClusterFile {
  const fresh = newClusterIds(ids);
  const brokers = ids.map((id) => ({
    id,
    directoryId: fresh.directories.get(id)!,
    pid: 0,
    kafka: "",
    peer: "",
    http: "",
  }));
  return { clusterId: fresh.clusterId, bootstrap: "", launcherPid: 0, formatted: false, brokers };
}

/**
 * Gives every broker's folder its identity before the first start, and never again. So a disk that comes
 * back empty gets a new directory id, and the cluster recognizes it as empty.
 */
async function format(folder: ClusterFolder, file: ClusterFile): Promise<void> {
  folder.write(file);
  for (const broker of file.brokers) {
    await formatLogDirectory({
      path: folder.dataPath(broker.id),
      clusterId: file.clusterId,
      nodeId: broker.id,
      directoryId: broker.directoryId,
    });
  }
  file.formatted = true;
  folder.write(file);
}

/** The cluster with the ports of this start. */
function describe(file: ClusterFile, options: DevClusterOptions): ClusterFile {
  const brokers = file.brokers.map((broker) => {
    const ports = portsOf(options.firstPort, broker.id);
    const at = (port: number): string => `${host}:${port}`;
    return { ...broker, pid: 0, kafka: at(ports.kafka), peer: at(ports.peer), http: at(ports.http) };
  });
  const bootstrap = brokers.map((broker) => broker.kafka).join(",");
  return { ...file, launcherPid: process.pid, bootstrap, brokers };
}

export function newClusterIds(nodeIds: readonly number[]): {
  clusterId: Uuid;
  directories: Map<number, Uuid>;
} {
  const random = realRandom();
  return {
    clusterId: randomUuid(random),
    directories: new Map(nodeIds.map((id) => [id, randomUuid(random)])),
  };
}
