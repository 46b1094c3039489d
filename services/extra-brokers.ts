// adapter: runs the extra brokers of a node as child processes of its first broker. The node starts and stops
// as a whole: if an extra broker ends, the node stops and fails, so that its supervisor restarts all of it.
import { type ChildProcess, fork } from "node:child_process";
import { readdirSync } from "node:fs";
import { availableParallelism } from "node:os";
import type { Log } from "../base/ports/log.ts";
import { type ExtraBroker, extraBrokersOf } from "./config/extra-brokers.ts";
import { extraBrokersFolder, type NodeConfig } from "./config/node-config.ts";
import { ConfigError } from "./config/setting-types.ts";
import type { ConfigSources } from "./config/values.ts";
import { metadataTopic } from "./storage/replica-logs.ts";

/** Longer than a controlled shutdown, and shorter than the 30 s after which many supervisors kill. */
const stopTimeoutMs = 20_000;
const reportEveryMs = 100;
/** An extra broker repeats an unchanged report this often, as a sign of life. */
const repeatEveryMs = 2_000;
const silentMs = 10_000;

/** The only message to an extra broker. It may hold passwords, so it does not go on the command line. */
export interface ExtraBrokerOrder {
  readonly parentId: number;
  /** How many brokers share the memory of the node. */
  readonly brokers: number;
  readonly sources: Omit<ConfigSources, "readFile">;
}

/** What an extra broker reports about itself. */
interface BrokerHealth {
  readonly notReady: readonly string[];
  readonly warnings: readonly string[];
}

interface Child {
  readonly id: number;
  readonly process: ChildProcess;
  readonly ended: Promise<void>;
  health: BrokerHealth;
  reportedMs: number;
}

export class ExtraBrokers {
  readonly #planned: readonly ExtraBroker[];
  readonly #parentId: number;
  readonly #log: Log;
  readonly #children: Child[] = [];
  readonly #failed = Promise.withResolvers<string>();
  #failure: Error | null = null;
  #stopping: Promise<void> | null = null;

  /** Throws ConfigError. */
  constructor(config: NodeConfig, log: Log, memoryBytes: number) {
    this.#parentId = config.nodeId;
    this.#log = log;
    this.#planned = extraBrokersOf(config, {
      // Both respect the limits of a container or a systemd unit.
      cores: availableParallelism(),
      memoryBytes,
      idsWithReplicas: config.logDirs.flatMap(idsWithReplicas),
    });
  }

  get ids(): number[] {
    return this.#planned.map(({ id }) => id);
  }

  /** Resolves with the reason when an extra broker ends although the node is not stopping. */
  get failed(): Promise<string> {
    return this.#failed.promise;
  }

  /** The error with which the node must exit; null if there is none. */
  get failure(): Error | null {
    return this.#failure;
  }

  start(sources: ConfigSources, clusterId: string, onReadinessChange: () => void): void {
    if (this.#stopping !== null) return;
    const { file, environment, variables, overrides = [] } = sources;
    for (const { id, settings, isSurplus } of this.#planned) {
      if (isSurplus) {
        const text =
          `broker ${id} is started although ottla.brokers.per.node is lower, because it holds replicas; ` +
          `to retire it, run \`ottla broker drain ${id}\` and restart this node`;
        this.#log.warn({}, text);
      }
      const own = Object.entries({ ...settings, "cluster.id": clusterId }).map((pair) => pair.join("="));
      const order = {
        parentId: this.#parentId,
        brokers: 1 + this.#planned.length,
        sources: { file, environment, variables, overrides: [...overrides, ...own] },
      };
      this.#children.push(this.#fork(id, order, onReadinessChange));
    }
  }

  notReady(): string[] {
    if (this.#children.length < this.#planned.length) return ["the extra brokers are not started"];
    return this.#children.flatMap(({ id, health, reportedMs }) => {
      const reasons = performance.now() - reportedMs > silentMs ? ["it does not respond"] : health.notReady;
      return reasons.map((reason) => `broker ${id}: ${reason}`);
    });
  }

  warnings(): string[] {
    return this.#children.flatMap(({ id, health }) => health.warnings.map((text) => `broker ${id}: ${text}`));
  }

  /** Resolves when all have handed over their leaderships and ended. */
  stop(): Promise<void> {
    this.#stopping ??= Promise.all(this.#children.map((child) => this.#stopChild(child))).then(() => {});
    return this.#stopping;
  }

  async #stopChild({ id, process: child, ended }: Child): Promise<void> {
    child.kill("SIGTERM");
    const timer = setTimeout(() => {
      this.#log.error({ broker: id }, "an extra broker did not stop in time, and is killed");
      child.kill("SIGKILL");
    }, stopTimeoutMs);
    await ended;
    clearTimeout(timer);
  }

  #fork(id: number, order: ExtraBrokerOrder, onReadinessChange: () => void): Child {
    const env = { ...process.env, OTTLA_CHILD: "1", OTTLA_EXTRA_BROKER: "1" };
    const forked = fork(process.argv[1]!, ["start"], { env, stdio: ["ignore", "inherit", "inherit", "ipc"] });
    const { promise: ended, resolve } = Promise.withResolvers<void>();
    const child: Child = {
      id,
      process: forked,
      ended,
      health: { notReady: ["it is starting"], warnings: [] },
      reportedMs: performance.now(),
    };
    const report = (health: BrokerHealth): void => {
      child.health = health;
      child.reportedMs = performance.now();
      onReadinessChange();
    };
    const end = (how: string, code: number | null): void => {
      report({ notReady: ["it has ended"], warnings: [] });
      resolve();
      if (this.#stopping === null) this.#fail(`broker ${id} of this node ${how}`, code);
    };
    forked.on("message", (message: "started" | BrokerHealth) => {
      // A failed send means that the process has ended, which "exit" reports.
      if (message === "started") forked.send(order, () => {});
      else report(message);
    });
    forked.once("exit", (code, signal) => end(`ended with ${signal ?? `exit code ${code}`}`, code));
    forked.on("error", (error) => {
      if (forked.pid === undefined) end(`could not be started: ${error.message}`, null);
    });
    return child;
  }

  #fail(reason: string, code: number | null): void {
    this.#log.error({}, `${reason}; the whole node stops`);
    // Exit code 2 tells a supervisor that a restart will not help.
    this.#failure ??= code === 2 ? new ConfigError(`${reason}; see its error above`) : new Error(reason);
    this.#failed.resolve(reason);
  }
}

/** Misses replicas without a folder. StrandedReplicas reports those once the node has the metadata. */
function idsWithReplicas(logDir: string): number[] {
  const folder = extraBrokersFolder(logDir);
  const isReplica = (name: string): boolean => /-\d+$/.test(name) && name !== `${metadataTopic}-0`;
  return foldersIn(folder)
    .filter((name) => /^\d+$/.test(name) && foldersIn(`${folder}/${name}`).some(isReplica))
    .map(Number);
}

/** Empty for a log directory that has failed, which the first broker reports when it opens it. */
function foldersIn(path: string): string[] {
  try {
    return readdirSync(path, { withFileTypes: true }).flatMap((one) => (one.isFile() ? [] : [one.name]));
  } catch {
    return [];
  }
}

// ---- In the process of an extra broker ----

export interface ParentLink extends ExtraBrokerOrder {
  readonly stopRequested: Promise<string>;
  /** Keeps the first broker informed about this one. */
  report(health: () => BrokerHealth): void;
}

export async function linkToParent(): Promise<ParentLink> {
  // The first broker has crashed. A graceful stop would hold the ports and folders that its restart needs.
  const die = (): void => void process.kill(process.pid, "SIGKILL");
  process.once("disconnect", die);
  if (!process.connected) die();
  const send = (message: "started" | BrokerHealth): void => void process.send!(message, () => {});
  const stopRequested = new Promise<string>((resolve) => {
    // A signal to the process group arrives twice, because the first broker passes it on.
    for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) process.on(signal, () => resolve(signal));
  });
  const order = await new Promise<ExtraBrokerOrder>((resolve) => {
    process.once("message", resolve);
    send("started");
  });
  const report = (health: () => BrokerHealth): void => {
    let last = { text: "", ms: Number.NEGATIVE_INFINITY };
    const check = (): void => {
      const message = health();
      const now = { text: JSON.stringify(message), ms: performance.now() };
      if (now.text === last.text && now.ms - last.ms < repeatEveryMs) return;
      last = now;
      send(message);
    };
    setInterval(check, reportEveryMs).unref();
  };
  return { ...order, stopRequested, report };
}
