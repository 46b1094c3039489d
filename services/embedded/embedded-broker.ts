// shell: the handle of one broker in a test. It checks in which state each operation is allowed.
//
//     running --kill, stop, or it stops itself--> down --start, restart--> starting --> running
//     running <--pause, resume--> paused --kill--> down
//
// Isolation is independent of these states: it belongs to the network, and persists across a kill and a
// restart.
import type { Labels } from "../../base/ports/metrics.ts";
import { fullSpeed, syncDelay } from "../faults/slowness.ts";
import type { BrokerMachine } from "./broker-machine.ts";
import { ClusterError } from "./cluster-options.ts";
import type { LocalNetwork } from "./local-links.ts";

/** "halted": the broker stopped itself; `EmbeddedCluster.failures` has the reason. */
export type BrokerState = "starting" | "running" | "paused" | "stopping" | "killed" | "stopped" | "halted";

/** Whom an isolated broker is cut off from. */
export type IsolatedFrom = "brokers" | "clients" | "everyone";

interface EmbeddedBrokerDeps {
  readonly machine: BrokerMachine;
  readonly host: string;
  readonly links: LocalNetwork;
  /** Rejects with the reasons when the broker does not become ready in time. */
  readonly waitUntilReady: (broker: EmbeddedBroker) => Promise<void>;
}

export class EmbeddedBroker {
  readonly id: number;
  readonly #deps: EmbeddedBrokerDeps;
  #busy: "starting" | "stopping" | null = null;
  #isPaused = false;

  constructor(deps: EmbeddedBrokerDeps) {
    this.id = deps.machine.id;
    this.#deps = deps;
  }

  get state(): BrokerState {
    const { life } = this.#deps.machine;
    if (life === null) return "starting";
    if (life.ended !== null) return life.ended.kind;
    return this.#busy ?? (this.#isPaused ? "paused" : "running");
  }

  /** The host:port for clients. It stays the same across restarts. */
  get address(): string {
    return `${this.#deps.host}:${this.#deps.machine.port}`;
  }

  /**
   * The URL of the schema registry on this broker. It stays the same across restarts. Throws `ClusterError`
   * WRONG_STATE if the broker's `ottla.schemas.listener` was set to "".
   */
  get schemaRegistry(): string {
    const { registry } = this.#deps.machine;
    if (registry !== null) return registry.url;
    throw new ClusterError("WRONG_STATE", `schemaRegistry: broker ${this.id} has no ottla.schemas.listener`);
  }

  get isIsolated(): boolean {
    return this.#isCutFromBrokers || this.#deps.machine.clientCut.isCut;
  }

  /**
   * Whether the cluster has set the broker aside for being slow. That takes about 10 s, and ends about 30 s
   * after `restoreSpeed`, or with a restart.
   */
  get isSetAside(): boolean {
    return this.#deps.machine.isSetAside;
  }

  /** Whether the broker runs and can communicate with the other brokers. */
  get takesPart(): boolean {
    return this.state === "running" && !this.#isCutFromBrokers;
  }

  /**
   * Stops the broker immediately, like `kill -9`: its connections are reset and its port is closed.
   * Everything it wrote is kept, synced or not, because the machine did not lose power.
   */
  async kill(): Promise<void> {
    this.#need("kill", ["running", "paused", "starting", "stopping"]);
    await this.#deps.machine.end({ kind: "killed", reason: "it was killed" });
  }

  /**
   * Shuts the broker down gracefully, like SIGTERM. Other brokers first take over its partitions where they
   * can.
   */
  async stop(): Promise<void> {
    this.#need("stop", ["running"]);
    await this.#while("stopping", () => this.#deps.machine.stop());
  }

  /**
   * Starts the broker again with its data and port, and waits until it serves clients. A running broker is
   * stopped first.
   */
  async restart(): Promise<void> {
    this.#need("restart", ["running", "killed", "stopped", "halted"]);
    if (this.state === "running") await this.stop();
    this.#isPaused = false;
    await this.#while("starting", () => this.#deps.machine.start());
    // An isolated broker cannot become ready.
    if (!this.#isCutFromBrokers) await this.#deps.waitUntilReady(this);
  }

  /**
   * Freezes the broker until `resume`, like SIGSTOP or a long garbage collection: connections stay open,
   * data sent to it waits, and its timers fire late.
   */
  async pause(): Promise<void> {
    this.#need("pause", ["running"]);
    this.#isPaused = true;
    await this.#deps.machine.pause();
  }

  async resume(): Promise<void> {
    this.#need("resume", ["paused"]);
    this.#isPaused = false;
    this.#deps.machine.resume();
  }

  /**
   * Lets the broker run only 5% of the time, as under CPU steal, until `restoreSpeed` or a restart.
   * The test and the other brokers keep their speed.
   */
  async slow(): Promise<void> {
    this.#need("slow", ["running", "paused"]);
    await this.#deps.machine.slow({ isSlow: true });
  }

  /**
   * Makes each sync of the broker's disk take `syncDelayMs` longer (200 by default), until `restoreSpeed` or
   * a restart. This also works when the data is in memory.
   */
  async slowDisk(options: { readonly syncDelayMs?: number } = {}): Promise<void> {
    const { syncDelayMs = syncDelay.defaultMs } = options;
    if (!Number.isInteger(syncDelayMs) || syncDelayMs < 1 || syncDelayMs > syncDelay.maxMs) {
      const should = `it should be a whole number from 1 to ${syncDelay.maxMs}`;
      throw new ClusterError("INVALID_OPTION", `slowDisk: syncDelayMs is ${syncDelayMs}; ${should}`);
    }
    this.#need("slowDisk", ["running", "paused"]);
    await this.#deps.machine.slow({ syncDelayMs });
  }

  /** Undoes `slow` and `slowDisk`. */
  async restoreSpeed(): Promise<void> {
    await this.#deps.machine.slow(fullSpeed);
  }

  /**
   * Makes the network drop everything between the broker and others. Connections seem to stay open, sent data
   * waits, and new connections get no response. The broker keeps running. With "brokers" clients still reach
   * it; with "clients" the other brokers do.
   */
  async isolate(options: { readonly from?: IsolatedFrom } = {}): Promise<void> {
    const from = options.from ?? "everyone";
    if (from !== "brokers" && from !== "clients" && from !== "everyone") {
      const should = 'it should be "brokers", "clients" or "everyone"';
      throw new ClusterError("INVALID_OPTION", `isolate: from is ${JSON.stringify(from)}; ${should}`);
    }
    const { links, machine } = this.#deps;
    links.setCutOff(machine.name, from !== "clients");
    machine.clientCut.set(from !== "brokers");
  }

  /**
   * Undoes `isolate`. Data that was held back is delivered, unless its connection has closed in the meantime.
   */
  async heal(): Promise<void> {
    const { links, machine } = this.#deps;
    links.setCutOff(machine.name, false);
    machine.clientCut.set(false);
  }

  /**
   * Returns a metric of the current or last life: a counter, a gauge, or the sum of a histogram. 0 if it was
   * never set.
   */
  metric(name: string, labels: Labels = {}): number {
    return this.#deps.machine.metrics?.value(name, labels) ?? 0;
  }

  get #isCutFromBrokers(): boolean {
    return this.#deps.links.isCutOff(this.#deps.machine.name);
  }

  async #while(busy: "starting" | "stopping", work: () => Promise<void>): Promise<void> {
    this.#busy = busy;
    try {
      await work();
    } finally {
      this.#busy = null;
    }
  }

  #need(doing: string, states: readonly BrokerState[]): void {
    const { state } = this;
    if (states.includes(state)) return;
    const hints: Partial<Record<BrokerState, string>> = {
      paused: "; resume() it first, or kill() it",
      killed: "; restart() starts it",
      stopped: "; restart() starts it",
      halted: "; restart() starts it",
    };
    const text = `${doing}: broker ${this.id} is ${state}; it should be ${states.join(" or ")}`;
    throw new ClusterError("WRONG_STATE", `${text}${hints[state] ?? ""}`);
  }
}
