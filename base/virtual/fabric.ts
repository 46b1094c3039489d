// adapter: the simulated network between machines: which routes are open, their latency, the listeners and
// the open connections. Its methods inject faults. Nothing is lost, repeated or reordered within a
// connection; a connection ends early, and then a suffix of what was sent is gone.
import { assert } from "../assert.ts";
import { VirtualConnection } from "./connection.ts";
import type { Life } from "./life.ts";
import type { FirewallRule, NetworkHost, NetworkSettings, NetworkView, Range } from "./network-ends.ts";
import type { VirtualScheduler } from "./scheduler.ts";
import type { SeededRandom } from "./seeded-random.ts";
import type { WorldStats } from "./stats.ts";

export class Fabric implements NetworkView {
  readonly settings: NetworkSettings = {
    delayMs: [0.05, 1],
    windowBytes: 256 * 1024,
    highWaterBytes: 64 * 1024,
    stallTimeoutMs: [10_000, 20_000],
    silenceTimeoutMs: [5_000, 15_000],
  };
  readonly hosts = new Map<string, NetworkHost>();
  readonly connections = new Set<VirtualConnection>();
  readonly scheduler: VirtualScheduler;
  readonly random: SeededRandom;
  readonly stats: WorldStats;
  private readonly blackHoles = new Set<string>();
  private readonly firewall = new Map<string, FirewallRule>();
  private readonly slowWays = new Map<string, Range>();

  constructor(deps: { scheduler: VirtualScheduler; random: SeededRandom; stats: WorldStats }) {
    this.scheduler = deps.scheduler;
    this.random = deps.random;
    this.stats = deps.stats;
  }

  addHost(name: string): NetworkHost {
    assert(!this.hosts.has(name), `host ${name} should not be there yet`);
    const host: NetworkHost = {
      name,
      hasPower: true,
      refuses: false,
      nextPort: 40_000,
      listeners: new Map(),
    };
    this.hosts.set(name, host);
    return host;
  }

  /** Begins to open a connection. Its `onOpen` gets the result. */
  connect(options: {
    life: Life;
    from: string;
    to: string;
    key: string;
    timeoutMs: number;
    framing: "bytes" | "messages";
  }): VirtualConnection {
    const connection = new VirtualConnection(this, options);
    this.connections.add(connection);
    connection.open();
    return connection;
  }

  // ---- Faults ----

  /** What `from` sends to `to` is held back until healed; "*" means all other machines. */
  blackHole(from: string, to: string): void {
    this.blackHoles.add(way(from, to));
    this.scheduler.trace.add("net.blackhole", way(from, to), 0, 0);
  }

  /** Both ways. */
  partition(a: string, b: string): void {
    this.blackHole(a, b);
    this.blackHole(b, a);
  }

  /** Cuts a machine off from all others. */
  isolate(name: string): void {
    this.partition(name, "*");
  }

  /** Reopens both directions and delivers the data that was held back. */
  heal(a: string, b: string): void {
    this.blackHoles.delete(way(a, b));
    this.blackHoles.delete(way(b, a));
    this.scheduler.trace.add("net.heal", way(a, b), 0, 0);
    this.release();
  }

  /**
   * A firewall refuses or drops the links that `from` opens to `to`, including those that are open. Links in
   * the other direction and clients' connections still work. Null removes the rule.
   */
  setFirewall(from: string, to: string, rule: FirewallRule | null): void {
    this.scheduler.trace.add(`net.firewall.${rule}`, way(from, to), 0, 0);
    if (rule === null) this.firewall.delete(way(from, to));
    else this.firewall.set(way(from, to), rule);
    for (const connection of [...this.connections]) {
      if (connection.client.host !== from || connection.server.host !== to) continue;
      if (connection.firewallRule === "refuse") connection.reset();
      connection.release();
    }
  }

  /** Clears all black holes, firewall rules, refusals and slow routes. */
  healAll(): void {
    this.firewall.clear();
    this.blackHoles.clear();
    this.slowWays.clear();
    for (const host of this.hosts.values()) host.refuses = false;
    this.scheduler.trace.add("net.heal", "all", 0, 0);
    this.release();
  }

  /**
   * Cuts every connection between two machines ("*": any): a suffix of the data in flight is lost, then both
   * ends receive a reset.
   */
  reset(a: string, b: string): void {
    for (const connection of [...this.connections]) {
      const names = [connection.client.host, connection.server.host];
      const isBetween = (a === "*" || names.includes(a)) && (b === "*" || names.includes(b));
      if (isBetween) connection.reset();
    }
  }

  /** A machine that refuses every new connection. */
  refuse(name: string, refuses: boolean): void {
    this.host(name).refuses = refuses;
  }

  setDelay(from: string, to: string, delayMs: Range): void {
    this.slowWays.set(way(from, to), delayMs);
  }

  // ---- For connections and machines ----

  isBlocked(from: string, to: string): boolean {
    if (from === to || this.blackHoles.size === 0) return false;
    return [way(from, to), way(from, "*"), way("*", to)].some((key) => this.blackHoles.has(key));
  }

  firewallRule(from: string, to: string): FirewallRule | null {
    return this.firewall.size === 0 ? null : (this.firewall.get(way(from, to)) ?? null);
  }

  drawDelayMs(from: string, to: string): number {
    const range = this.slowWays.get(way(from, to)) ?? this.settings.delayMs;
    const delayMs = this.random.between(...range);
    return from === to ? delayMs / 10 : delayMs;
  }

  hasPower(name: string): boolean {
    return this.hosts.get(name)?.hasPower ?? false;
  }

  forget(connection: VirtualConnection): void {
    this.connections.delete(connection);
  }

  host(name: string): NetworkHost {
    const host = this.hosts.get(name);
    assert(host !== undefined, `host ${name} should be in the world`);
    return host;
  }

  setPower(name: string, hasPower: boolean): void {
    const host = this.host(name);
    if (host.hasPower === hasPower) return;
    host.hasPower = hasPower;
    if (hasPower) this.release();
  }

  /** A process died: its listeners are gone, its connections end, or fall silent with the machine. */
  crash(life: Life, isPowerCut: boolean): void {
    const host = this.host(life.name);
    for (const [key, entry] of host.listeners) if (entry.life === life) host.listeners.delete(key);
    for (const connection of [...this.connections]) connection.crash(life, isPowerCut);
  }

  private release(): void {
    for (const connection of [...this.connections]) connection.release();
  }
}

function way(from: string, to: string): string {
  return `${from}>${to}`;
}
