// shell: the machine that one embedded broker runs on. Its storage, port and network name stay the same when
// the broker restarts; each life of the broker gets an env of its own. It knows no other broker, and does not
// check whether the broker may be started or ended.

import { MemoryMetrics } from "../../base/memory/metrics.ts";
import type { Clock } from "../../base/ports/clock.ts";
import type { Codecs } from "../../base/ports/codecs.ts";
import type { Disk } from "../../base/ports/disk.ts";
import type { Env } from "../../base/ports/env.ts";
import type { Hashes } from "../../base/ports/hashes.ts";
import type { KeyValueStores } from "../../base/ports/kv.ts";
import type { Log, LogFields, LogLevel } from "../../base/ports/log.ts";
import type { Network } from "../../base/ports/network.ts";
import type { Random } from "../../base/ports/random.ts";
import type { Uuid } from "../../base/uuid.ts";
import { sleep } from "../../base/with-timeout.ts";
import { readIdentity, writeIdentity } from "../../cluster/log/directories/directory-identity.ts";
import type { NodeConfig } from "../config/node-config.ts";
import { slowDisk } from "../faults/slow-disk.ts";
import { fullSpeed, type Slowness } from "../faults/slowness.ts";
import { KafkaListeners } from "../kafka/listeners.ts";
import { type RunningNode, startNode } from "../node.ts";
import { peersOver, servePeers } from "../peer/link-peers.ts";
import { type OpenRegistry, openRegistry } from "../schemas/registry-listener.ts";
import { BrokerLife, GatedClock, type LifeEnd, settled } from "./broker-life.ts";
import { ClusterError, type LogLine, machineName } from "./cluster-options.ts";
import { gatedDisk, gatedStores } from "./gated-disk.ts";
import { ClientCut, gatedNetwork, whenReachable } from "./gated-network.ts";
import { gatedOpenStore } from "./gated-store.ts";
import type { LocalNetwork } from "./local-links.ts";

const drainMs = 500;
/** How long a restarted broker waits for its old port. */
const portWaitMs = 2_000;
const portRetryMs = 20;
/** Shorter than the cycle of a process, in proportion to the session timeout. */
const slowCycle = { stalledMs: 380, runningMs: 20 };

export interface MachineOptions {
  readonly id: number;
  /** Returns the configuration with this port for clients; 0 is any free port. */
  readonly config: (port: number) => NodeConfig;
  readonly clusterId: Uuid;
  /** One for each log directory. */
  readonly directoryIds: readonly Uuid[];
  readonly storage: Storage;
  readonly environment: ClusterEnvironment;
  readonly log: ClusterLog;
}

interface Current {
  readonly life: BrokerLife;
  readonly metrics: MemoryMetrics;
  node: RunningNode | null;
  listeners: KafkaListeners | null;
  slowness: Slowness;
}

export class BrokerMachine {
  readonly id: number;
  readonly name: string;
  readonly clientCut = new ClientCut();
  /** 0 until the broker has listened for the first time. */
  port = 0;
  /** Null without a schema registry. Its port stays the same too. */
  registry: Pick<OpenRegistry, "url" | "port"> | null = null;
  readonly #options: MachineOptions;
  #current: Current | null = null;

  constructor(options: MachineOptions) {
    this.#options = options;
    this.id = options.id;
    this.name = machineName(options.id);
  }

  /** The current life, or the last one. */
  get life(): BrokerLife | null {
    return this.#current?.life ?? null;
  }

  /** Null while the broker is down, and until its log directories are open. */
  get node(): RunningNode | null {
    return this.#current === null || this.#current.life.isOver ? null : this.#current.node;
  }

  /** As this broker has last heard from the controller. */
  get isSetAside(): boolean {
    return this.node?.brokerServer?.verdict.slowBroker?.nodeId === this.id;
  }

  get metrics(): MemoryMetrics | null {
    return this.#current?.metrics ?? null;
  }

  /**
   * Starts a life, and resolves when clients can connect. Throws ClusterError when the life ends before that.
   */
  start(): Promise<void> {
    const { environment, log } = this.#options;
    const life = new BrokerLife({
      name: this.name,
      clock: environment.newClock(),
      onHalt: (reason) => log.add(this.id, "error", "the broker stopped itself", { reason }),
    });
    const current: Current = {
      life,
      metrics: new MemoryMetrics(),
      node: null,
      listeners: null,
      slowness: fullSpeed,
    };
    this.#current = current;
    return this.#orEndOfLife(life, this.#begin(current), "while it started");
  }

  /**
   * Like SIGTERM: the broker moves its leaderships, completes the requests in progress and closes its logs.
   */
  async stop(): Promise<void> {
    const { life, node, listeners } = this.#current!;
    const leave = async (): Promise<void> => {
      await node?.leave();
      await listeners?.close({ drainMs });
      await node?.stop();
    };
    await this.#orEndOfLife(life, leave(), "while it stopped");
    await this.end({ kind: "stopped", reason: "it was stopped" });
  }

  /** Like SIGKILL. Never rejects. */
  async end(end: LifeEnd): Promise<void> {
    const life = this.life;
    if (life !== null) await this.#options.environment.betweenEvents(() => life.end(end));
  }

  async pause(): Promise<void> {
    await this.#options.environment.betweenEvents(() => this.life?.pause());
  }

  resume(): void {
    this.life?.resume();
  }

  /** Lasts until the end of the current life. */
  async slow(change: Partial<Slowness>): Promise<void> {
    const current = this.#current!;
    current.slowness = { ...current.slowness, ...change };
    if (change.isSlow === undefined) return;
    await this.#options.environment.betweenEvents(() => current.life.slow(change.isSlow ? slowCycle : null));
  }

  async #begin(current: Current): Promise<void> {
    const { life } = current;
    const { id, environment, clusterId, directoryIds, storage } = this.#options;
    const config = this.#options.config(this.port);
    const env = this.#envOf(current, config);
    for (const [index, path] of storage.logDirs.entries()) {
      if (readIdentity(env.disk, path) !== null) continue;
      await writeIdentity(env.disk, path, { clusterId, nodeId: id, directoryId: directoryIds[index]! });
    }
    const wiring = { links: environment.links.linksOf(life), env, name: this.name };
    const node = await startNode(config, env, peersOver(wiring));
    current.node = node;
    servePeers(node.peer, wiring);
    current.listeners = await this.#openListeners(config, env, node);
    const { host, port } = current.listeners.addresses[0]!;
    this.port = port;
    const registry = await this.#openRegistry(config, env, { node, life });
    const [listener] = config.listeners;
    await node.begin({
      schemas: registry?.registered,
      listeners: [{ name: listener!.name, host, port }],
      peer: { host: this.name, port: 1 },
    });
  }

  #envOf(current: Current, config: NodeConfig): Env {
    const { life, metrics } = current;
    const { environment, storage, log } = this.#options;
    const clock = new GatedClock(environment.newClock(), life);
    return {
      clock,
      random: environment.random,
      disk: slowDisk(gatedDisk(storage.disk, life), clock, () => current.slowness.syncDelayMs),
      kv: gatedStores(storage.stores, life),
      network: gatedNetwork(environment.network, { life, cut: this.clientCut }),
      codecs: environment.codecs,
      hashes: environment.hashes,
      openStore: gatedOpenStore(environment.openStore, life),
      log: log.logOf(this.id, config.logLevel),
      metrics,
      host: {
        bootId: this.name,
        halt: (reason) => life.halt(reason),
        during: (_work, _about, run) => run(),
      },
    };
  }

  async #openListeners(config: NodeConfig, env: Env, node: RunningNode): Promise<KafkaListeners> {
    const { listeners, requestBytesMax, connectionsMax, connectionsPerAddressMax, connectionIdleMs } = config;
    const bounds = { requestBytesMax, connectionsMax, connectionsPerAddressMax, connectionIdleMs };
    const security = await node.listenerSecurity();
    return await this.#onOldPort(env, this.port, () =>
      KafkaListeners.open({ env, broker: node.broker!, listeners, security, ...bounds }),
    );
  }

  async #openRegistry(
    config: NodeConfig,
    env: Env,
    { node, life }: { node: RunningNode; life: BrokerLife },
  ): Promise<OpenRegistry | null> {
    if (config.schemasListener === null) return null;
    const port = this.registry?.port ?? config.schemasListener.port;
    const onOldPort = { ...config, schemasListener: { ...config.schemasListener, port } };
    const pass = (): Promise<void> => whenReachable({ life, cut: this.clientCut });
    const open = async (): Promise<OpenRegistry> => {
      const opened = await openRegistry(onOldPort, env, node, pass);
      life.onEnd(() => opened.close());
      return opened;
    };
    const registry = await this.#onOldPort(env, port, () => settled(life, open()));
    this.registry = { url: registry.url, port: registry.port };
    return registry;
  }

  async #onOldPort<T>({ clock }: Env, port: number, listen: () => Promise<T>): Promise<T> {
    const deadlineMs = clock.monotonicMs() + portWaitMs;
    for (;;) {
      try {
        return await listen();
      } catch (error) {
        if ((error as { code?: unknown }).code !== "EADDRINUSE") throw error;
        if (clock.monotonicMs() < deadlineMs) {
          await sleep(clock, portRetryMs);
          continue;
        }
        const text = `broker ${this.id} cannot listen on its port ${port} again: another process has it`;
        throw new ClusterError("WRONG_STATE", text, { cause: error });
      }
    }
  }

  /** Rejects when the life ends before `work` does. */
  async #orEndOfLife<T>(life: BrokerLife, work: Promise<T>, when: string): Promise<T> {
    const over = life.over.then(({ kind, reason }): never => {
      const code = kind === "halted" ? "HALTED" : "WRONG_STATE";
      throw new ClusterError(code, `broker ${this.id} ended ${when}: ${reason}`);
    });
    try {
      return await Promise.race([work, over]);
    } catch (error) {
      // After a failed start or stop, nothing may keep running.
      if (!life.isOver) await this.end({ kind: "halted", reason: String(error) });
      throw error;
    } finally {
      over.catch(() => {});
      work.catch(() => {});
    }
  }
}

/** Where a broker keeps its data. */
export interface Storage {
  readonly disk: Disk;
  readonly stores: KeyValueStores;
  readonly logDirs: readonly string[];
}

export interface ClusterEnvironment {
  /** Each start of a broker gets a new clock, so that its `endOfTurn` callbacks run separately. */
  newClock(): Clock;
  /** For the user of the cluster: its timers keep the process alive. */
  readonly clock: Clock;
  readonly random: Random;
  readonly codecs: Codecs;
  readonly hashes: Hashes;
  readonly openStore: NonNullable<Env["openStore"]>;
  readonly network: Network;
  readonly links: LocalNetwork;
  /** The host of the client listeners. */
  readonly host: string;
  /**
   * Runs `change` between two events, when no promise of a broker is about to settle. Otherwise code of a
   * broker could run on after its end.
   */
  betweenEvents<T>(change: () => T): Promise<T>;
}

const linesMax = 1_000;
const levels: readonly LogLevel[] = ["trace", "debug", "info", "warn", "error"];

export class ClusterLog {
  #lines: LogLine[] = [];
  readonly #clock: Clock;
  readonly #onLine: (line: LogLine) => void;

  constructor(clock: Clock, onLine: (line: LogLine) => void) {
    this.#clock = clock;
    this.#onLine = onLine;
  }

  /** Oldest first. */
  get lines(): readonly LogLine[] {
    return this.#lines.slice(-linesMax);
  }

  logOf(broker: number, lowest: LogLevel, fields: LogFields = {}): Log {
    const from = levels.indexOf(lowest);
    const at =
      (level: LogLevel) =>
      (more: LogFields, message: string): void => {
        if (levels.indexOf(level) >= from) this.add(broker, level, message, { ...fields, ...more });
      };
    return {
      debug: at("debug"),
      info: at("info"),
      warn: at("warn"),
      error: at("error"),
      always: (more, message) => this.add(broker, "info", message, { ...fields, ...more }),
      child: (more) => this.logOf(broker, lowest, { ...fields, ...more }),
    };
  }

  add(broker: number, level: LogLevel, message: string, fields: LogFields): void {
    const line = { timeMs: this.#clock.wallMs(), broker, level, message, fields };
    // Removed in blocks: removing one line from a long array each time is slow.
    if (this.#lines.length >= linesMax * 2) this.#lines = this.#lines.slice(-linesMax);
    this.#lines.push(line);
    this.#onLine(line);
  }
}
