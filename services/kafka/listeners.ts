// shell: the Kafka listeners of a broker: accepts client connections, limits their number, and closes idle
// and stalled ones.
import { assert } from "../../base/assert.ts";
import { limits } from "../../base/limits.ts";
import { MemoryBudget } from "../../base/memory-budget.ts";
import type { Clock, Timer } from "../../base/ports/clock.ts";
import type { Env } from "../../base/ports/env.ts";
import type { Log } from "../../base/ports/log.ts";
import type { Address, Listener, Socket } from "../../base/ports/network.ts";
import { RefusalLog } from "../../base/refusal-log.ts";
import { Sweeper } from "../../base/sweeper.ts";
import type { GatedBroker } from "../../proto/broker-api.ts";
import { FrameBuffers } from "../../proto/kafka/frame-splitter.ts";
import { anonymousPrincipal } from "../../proto/security/acl.ts";
import { type ConnectionContext, KafkaConnection } from "./connection.ts";
import { sweepEveryMs } from "./connection-memory.ts";
import { ResponseBufferPool } from "./lent-buffers.ts";
import { type ListenerMetrics, listenerMetrics } from "./listener-metrics.ts";
import type { ListenerSecurity, Session } from "./session.ts";
import { Turns } from "./turns.ts";

export interface KafkaListenerOptions {
  readonly env: Pick<Env, "clock" | "network" | "log" | "metrics" | "host">;
  readonly broker: GatedBroker;
  readonly listeners: readonly {
    readonly name: string;
    readonly host: string;
    /** 0: any free port. */
    readonly port: number;
    /** Default: PLAINTEXT. */
    readonly protocol?: string;
  }[];
  /** Required unless all listeners are PLAINTEXT. */
  readonly security?: { of(listenerName: string): ListenerSecurity };
  /** socket.request.max.bytes */
  readonly requestBytesMax: number;
  /** max.connections */
  readonly connectionsMax: number;
  /** max.connections.per.ip */
  readonly connectionsPerAddressMax: number;
  /** connections.max.idle.ms; negative: never. */
  readonly connectionIdleMs: number;
  /** Called when the number of open connections has changed. */
  readonly onConnectionCount?: (count: number) => void;
}

const idleCheckMsMax = 10_000;

const anonymous: Session = {
  principal: anonymousPrincipal,
  loginFrameBytesMax: null,
  mayReceive: () => true,
  intercept: () => null,
  close: () => {},
};
const unsecured: ListenerSecurity = {
  tls: undefined,
  admit: () => true,
  abandon: () => {},
  open: () => anonymous,
};

export class KafkaListeners {
  readonly #options: KafkaListenerOptions;
  readonly #clock: Clock;
  readonly #log: Log;
  readonly #refusals: RefusalLog;
  readonly #metrics: ListenerMetrics;
  readonly #context: ConnectionContext;
  readonly #listeners: { name: string; listener: Listener }[] = [];
  readonly #connections = new Set<KafkaConnection>();
  /** In the order in which they resume. */
  readonly #waitingForIntake = new Set<KafkaConnection>();
  readonly #countByAddress = new Map<string, number>();
  readonly #emptyWaiters: (() => void)[] = [];
  /** Admitted connections that are still in their TLS handshake. They hold descriptors too. */
  #handshakes = 0;
  #nextId = 1;
  #idleTimer: Timer | null = null;
  readonly #sweeper: Sweeper;
  #isClosing = false;

  private constructor(options: KafkaListenerOptions) {
    const { env, broker } = options;
    this.#options = options;
    this.#clock = env.clock;
    this.#log = env.log.child({ component: "kafka-listener" });
    this.#refusals = new RefusalLog(this.#clock, this.#log, "refused client connections: too many are open");
    this.#metrics = listenerMetrics(env.metrics);
    const memory = broker.memory ?? new MemoryBudget();
    this.#context = {
      clock: this.#clock,
      host: env.host,
      log: this.#log,
      metrics: this.#metrics,
      broker,
      requestBytesMax: options.requestBytesMax,
      turns: new Turns(this.#clock),
      frameBuffers: new FrameBuffers({ bytes: limits.pooledFrameBytes, keptMax: limits.pooledFramesMax }),
      responseBuffers: new ResponseBufferPool(memory),
      memory,
      waitForIntake: (connection) => void this.#waitingForIntake.add(connection),
      onClose: (connection) => this.#closed(connection),
      isCrowded: (host) =>
        2 * this.#connections.size > options.connectionsMax ||
        2 * (this.#countByAddress.get(host) ?? 0) > options.connectionsPerAddressMax,
    };
    this.#sweeper = new Sweeper(this.#clock, sweepEveryMs, () => {
      for (const connection of this.#connections) connection.sweep();
      return this.#connections.size + this.#context.responseBuffers.sweep();
    });
    broker.intake?.onOpen(() => this.#resumeWaiting());
  }

  /** Opens all listeners. When one cannot listen (EADDRINUSE, ...), closes the others and rejects. */
  static async open(options: KafkaListenerOptions): Promise<KafkaListeners> {
    const opened = new KafkaListeners(options);
    try {
      for (const { name, host, port, protocol = "PLAINTEXT" } of options.listeners) {
        const security = options.security?.of(name) ?? unsecured;
        assert(protocol === "PLAINTEXT" || security !== unsecured, `the listener ${name} has no security`);
        const listener = await options.env.network.listen({
          host,
          port,
          tls: security.tls,
          admit: (remote) => opened.#admit(remote, name, security),
          onConnection: (socket) => opened.#accept(socket, name, security),
          onHandshakeFailure: (remote, reason, isSilent) => {
            if (security.tls !== undefined) opened.#handshakes -= 1;
            security.abandon(remote, isSilent ? null : reason);
          },
        });
        opened.#listeners.push({ name, listener });
      }
    } catch (error) {
      await opened.close({ drainMs: 0 });
      throw error;
    }
    return opened;
  }

  /** Has the real ports where the options had 0. */
  get addresses(): { name: string; host: string; port: number }[] {
    return this.#listeners.map(({ name, listener }) => ({ name, ...listener.address }));
  }

  get connectionCount(): number {
    return this.#connections.size;
  }

  /**
   * Accepts no more connections, completes the requests in progress for at most `drainMs`, and closes the
   * rest.
   */
  async close(options: { drainMs: number }): Promise<void> {
    this.#isClosing = true;
    this.#idleTimer?.cancel();
    this.#sweeper.cancel();
    this.#refusals.close();
    await Promise.all(this.#listeners.map(({ listener }) => listener.close()));
    for (const connection of [...this.#connections]) connection.drain();
    if (this.#connections.size === 0) return;
    const timer = this.#clock.after(options.drainMs, () => {
      for (const connection of [...this.#connections]) connection.destroy();
    });
    await new Promise<void>((resolve) => this.#emptyWaiters.push(resolve));
    timer.cancel();
  }

  #admit(remote: Address, listenerName: string, security: ListenerSecurity): boolean | Promise<boolean> {
    const reserve = (isWithinRate: boolean): boolean => {
      if (!isWithinRate) return false;
      if (security.tls === undefined) return security.admit(remote);
      if (this.#connections.size + this.#handshakes >= this.#options.connectionsMax) {
        this.#noteRefusal(remote.host);
        return false;
      }
      const isAdmitted = security.admit(remote);
      if (isAdmitted) this.#handshakes += 1;
      return isAdmitted;
    };
    const rate = this.#options.broker.quotas?.admit(listenerName, remote.host) ?? true;
    return typeof rate === "boolean" ? reserve(rate) : rate.then(reserve);
  }

  #accept(socket: Socket, listenerName: string, security: ListenerSecurity): void {
    if (security.tls !== undefined) this.#handshakes -= 1;
    const { host } = socket.remote;
    const count = this.#countByAddress.get(host) ?? 0;
    const { connectionsMax, connectionsPerAddressMax } = this.#options;
    if (this.#isClosing || this.#connections.size >= connectionsMax || count >= connectionsPerAddressMax) {
      security.abandon(socket.remote, null);
      this.#noteRefusal(host);
      discard(socket);
      return;
    }
    const owner = { drain: () => connection.drain(), destroy: () => connection.destroy() };
    const session = security.open(socket, owner);
    if (session === null) {
      discard(socket);
      return;
    }
    this.#countByAddress.set(host, count + 1);
    const id = this.#nextId++;
    const connection = new KafkaConnection({ id, socket, listenerName, session, context: this.#context });
    this.#connections.add(connection);
    this.#countChanged();
    this.#watchIdle();
    this.#sweeper.schedule();
  }

  #countChanged(): void {
    this.#metrics.connections.set(this.#connections.size);
    this.#options.onConnectionCount?.(this.#connections.size);
  }

  #noteRefusal(peer: string): void {
    const { connectionsMax, connectionsPerAddressMax } = this.#options;
    this.#metrics.connectionsRefused.add(1);
    this.#refusals.add({
      peer,
      openFromPeer: this.#countByAddress.get(peer) ?? 0,
      open: this.#connections.size,
      "max.connections": connectionsMax,
      "max.connections.per.ip": connectionsPerAddressMax,
    });
  }

  /**
   * The intake may close again meanwhile. A connection that then has to wait once more comes after those that
   * have not resumed yet.
   */
  #resumeWaiting(): void {
    for (const connection of this.#waitingForIntake) {
      if (this.#options.broker.intake?.isClosed === true) return;
      this.#waitingForIntake.delete(connection);
      connection.resume();
    }
  }

  #closed(connection: KafkaConnection): void {
    this.#waitingForIntake.delete(connection);
    if (!this.#connections.delete(connection)) return;
    const { host } = connection.socket.remote;
    const left = (this.#countByAddress.get(host) ?? 1) - 1;
    if (left === 0) this.#countByAddress.delete(host);
    else this.#countByAddress.set(host, left);
    this.#countChanged();
    if (this.#connections.size === 0) for (const resolve of this.#emptyWaiters.splice(0)) resolve();
  }

  /** One timer serves all connections, and runs only while there are any. */
  #watchIdle(): void {
    const idleMs = this.#options.connectionIdleMs;
    if (idleMs < 0 || this.#idleTimer !== null || this.#isClosing) return;
    const everyMs = Math.min(idleCheckMsMax, Math.max(10, idleMs / 4));
    this.#idleTimer = this.#clock.after(everyMs, () => {
      this.#idleTimer = null;
      const now = this.#clock.monotonicMs();
      for (const connection of [...this.#connections]) {
        const since = connection.idleSinceMs;
        if (since !== null && now - since >= idleMs) connection.drain();
      }
      if (this.#connections.size > 0) this.#watchIdle();
    });
  }
}

function discard(socket: Socket): void {
  socket.start({ onData: () => {}, onDrain: () => {}, onClose: () => {} });
  socket.destroy();
}
