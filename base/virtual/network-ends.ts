// adapter: the types that the files of the simulated network share: its settings, its hosts, and the two ends
// of a connection. connection.ts and direction.ts hold the rules.
import type { ClientTls, ServerTls } from "../ports/tls.ts";
import type { Life } from "./life.ts";
import type { VirtualScheduler } from "./scheduler.ts";
import type { SeededRandom } from "./seeded-random.ts";
import type { WorldStats } from "./stats.ts";

interface EndEvents {
  /** Bytes, which are valid during the call only, or one message, which belongs to the receiver. */
  onItem(bytes: Uint8Array): void;
  onDrain(): void;
  onClose(error: Error | null): void;
}

export class End {
  readonly host: string;
  readonly port: number;
  /** Null for the server's end until the connection was accepted. */
  life: Life | null;
  events: EndEvents | null = null;
  isClosed = false;
  isPaused = false;
  needsDrain = false;
  /** It has sent the end of its stream (a FIN). */
  hasFinished = false;
  /** The end of the other stream has arrived. */
  hasReceivedFinish = false;
  /** The client's end: the TLS that it offers. */
  tls: ClientTls | undefined;
  /** The client's end: the TLS of the listener that accepted it. */
  serverTls: ServerTls | undefined;

  constructor(host: string, port: number, life: Life | null) {
    this.host = host;
    this.port = port;
    this.life = life;
  }

  get isDead(): boolean {
    return this.life?.revoked ?? false;
  }
}

export function networkError(code: string, text: string): Error {
  return Object.assign(new Error(`${text}: ${code}`), { code });
}

export type Range = readonly [from: number, to: number];

export interface NetworkSettings {
  /** One way, in milliseconds. */
  delayMs: Range;
  /** The maximum number of bytes in flight in one direction. */
  windowBytes: number;
  /** `write` returns false when more than this many bytes are queued. */
  highWaterBytes: number;
  /** How long bytes may stay undelivered before their sender gives up the connection. */
  stallTimeoutMs: Range;
  /** How long a connection to a machine without power appears to stay open. */
  silenceTimeoutMs: Range;
}

/** What the owner of an end can do with the connection. */
export interface ConnectionHandle {
  started(end: End): void;
  /** False: the sender should wait for `onDrain`. */
  send(end: End, chunks: readonly Uint8Array[]): boolean;
  pendingBytes(end: End): number;
  setPaused(end: End, isPaused: boolean): void;
  finish(end: End): void;
  destroy(end: End): void;
}

export interface ListenerEntry {
  life: Life;
  tls?: ServerTls | undefined;
  onEnd: (connection: ConnectionHandle, end: End, from: End) => void;
}

/** One machine in the network. Keys of listeners: "tcp:9092", "link:raft". */
export interface NetworkHost {
  readonly name: string;
  hasPower: boolean;
  refuses: boolean;
  nextPort: number;
  readonly listeners: Map<string, ListenerEntry>;
}

export type FirewallRule = "refuse" | "drop";

/** The network as a connection sees it. */
export interface NetworkView {
  readonly settings: NetworkSettings;
  readonly hosts: ReadonlyMap<string, NetworkHost>;
  readonly scheduler: VirtualScheduler;
  readonly random: SeededRandom;
  readonly stats: WorldStats;
  isBlocked(from: string, to: string): boolean;
  /** What a firewall does to links that `from` opens to `to`; null if it lets them through. */
  firewallRule(from: string, to: string): FirewallRule | null;
  drawDelayMs(from: string, to: string): number;
  hasPower(name: string): boolean;
  host(name: string): NetworkHost;
  forget(connection: ConnectionHandle): void;
}
