// shell: the Kafka listeners of a broker: accepts client connections, limits their number, and closes idle
// ones.
import { limits } from "../../base/limits.ts";
import type { Clock, Timer } from "../../base/ports/clock.ts";
import type { Env } from "../../base/ports/env.ts";
import type { Log } from "../../base/ports/log.ts";
import type { Listener, Socket } from "../../base/ports/network.ts";
import { RefusalLog } from "../../base/refusal-log.ts";
import type { BrokerApi } from "../../proto/broker-api.ts";
import { FrameBuffers } from "../../proto/kafka/frame-splitter.ts";
import { type ConnectionContext, KafkaConnection } from "./connection.ts";
import { responseBufferPool } from "./lent-buffers.ts";
import { type ListenerMetrics, listenerMetrics } from "./listener-metrics.ts";

export interface KafkaListenerOptions {
  readonly env: Pick<Env, "clock" | "network" | "log" | "metrics" | "host">;
  readonly broker: BrokerApi;
  readonly listeners: readonly {
    readonly name: string;
    readonly host: string;
    /** 0: any free port. */
    readonly port: number;
  }[];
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
  #nextId = 1;
  #idleTimer: Timer | null = null;
  #isClosing = false;

  private constructor(options: KafkaListenerOptions) {
    const { env, broker } = options;
    this.#options = options;
    this.#clock = env.clock;
    this.#log = env.log.child({ component: "kafka-listener" });
    this.#refusals = new RefusalLog(this.#clock, this.#log, "refused client connections: too many are open");
    this.#metrics = listenerMetrics(env.metrics);
    this.#context = {
      clock: this.#clock,
      host: env.host,
      log: this.#log,
      metrics: this.#metrics,
      broker,
      requestBytesMax: options.requestBytesMax,
      frameBuffers: new FrameBuffers({ bytes: limits.pooledFrameBytes, keptMax: limits.pooledFramesMax }),
      responseBuffers: responseBufferPool(),
      waitForIntake: (connection) => void this.#waitingForIntake.add(connection),
      onClose: (connection) => this.#closed(connection),
    };
    broker.intake?.onOpen(() => this.#resumeWaiting());
  }

  /** Opens all listeners. When one cannot listen (EADDRINUSE, ...), closes the others and rejects. */
  static async open(options: KafkaListenerOptions): Promise<KafkaListeners> {
    const opened = new KafkaListeners(options);
    try {
      for (const { name, host, port } of options.listeners) {
        const onConnection = (socket: Socket): void => opened.#accept(socket, name);
        const listener = await options.env.network.listen({ host, port, onConnection });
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

  /** Accepts no more connections, answers started requests for at most `drainMs`, and closes the rest. */
  async close(options: { drainMs: number }): Promise<void> {
    this.#isClosing = true;
    this.#idleTimer?.cancel();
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

  #accept(socket: Socket, listenerName: string): void {
    const { host } = socket.remote;
    const count = this.#countByAddress.get(host) ?? 0;
    const { connectionsMax, connectionsPerAddressMax } = this.#options;
    if (this.#isClosing || this.#connections.size >= connectionsMax || count >= connectionsPerAddressMax) {
      this.#refuse(socket, count);
      return;
    }
    this.#countByAddress.set(host, count + 1);
    const id = this.#nextId++;
    this.#connections.add(new KafkaConnection({ id, socket, listenerName, context: this.#context }));
    this.#countChanged();
    this.#watchIdle();
  }

  #countChanged(): void {
    this.#metrics.connections.set(this.#connections.size);
    this.#options.onConnectionCount?.(this.#connections.size);
  }

  #refuse(socket: Socket, openFromPeer: number): void {
    const { connectionsMax, connectionsPerAddressMax } = this.#options;
    this.#metrics.connectionsRefused.add(1);
    this.#refusals.add({
      peer: socket.remote.host,
      openFromPeer,
      open: this.#connections.size,
      "max.connections": connectionsMax,
      "max.connections.per.ip": connectionsPerAddressMax,
    });
    socket.start({ onData: () => {}, onDrain: () => {}, onClose: () => {} });
    socket.destroy();
  }

  /**
   * The intake may close again meanwhile. A connection that then has to wait once more comes after those that
   * had no turn.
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
