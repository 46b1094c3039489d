// adapter: the ports Network and Links over the simulated network, for one process on one machine. Hosts are
// the names of the machines; "localhost" and loopback addresses are the machine itself. A link carries whole
// messages in order; the simulated gRPC between brokers is built on it.
import { assert } from "../assert.ts";
import type { Link, LinkEvents, Links } from "../ports/links.ts";
import type {
  Address,
  ConnectOptions,
  Listener,
  ListenOptions,
  Network,
  Socket,
  SocketEvents,
} from "../ports/network.ts";
import type { TlsSource, TlsSpec } from "../ports/tls.ts";
import type { Fabric } from "./fabric.ts";
import { type Life, never } from "./life.ts";
import { type ConnectionHandle, type End, networkError } from "./network-ends.ts";
import { loadVirtualTls, shakeHands, type VirtualHandshake } from "./tls.ts";

const selfNames = new Set(["localhost", "127.0.0.1", "::1", "0.0.0.0", "::"]);

export class VirtualNetwork implements Network {
  private readonly fabric: Fabric;
  private readonly life: Life;

  constructor(fabric: Fabric, life: Life) {
    this.fabric = fabric;
    this.life = life;
  }

  loadTls(spec: TlsSpec): TlsSource {
    return loadVirtualTls(spec);
  }

  listen(options: ListenOptions): Promise<Listener> {
    if (this.life.revoked) return never();
    const { fabric, life } = this;
    const host = fabric.host(life.name);
    const port = options.port === 0 ? host.nextPort++ : options.port;
    const key = `tcp:${port}`;
    const taken = host.listeners.get(key);
    if (taken !== undefined && !taken.life.revoked) {
      return Promise.reject(networkError("EADDRINUSE", `listen on ${life.name}:${port}`));
    }
    const entry = {
      life,
      tls: options.tls,
      onEnd: (connection: ConnectionHandle, end: End, from: End): void => {
        const remote = { host: from.host, port: from.port };
        const proceed = (isAdmitted: boolean): void => {
          if (life.revoked) return;
          if (!isAdmitted) {
            connection.destroy(end);
            return;
          }
          const handshake = handshakeOf(from, life.name);
          if (handshake?.error || end.isClosed) {
            connection.destroy(end);
            const reason = handshake?.error?.message ?? "the connection was closed before it was served";
            options.onHandshakeFailure?.(remote, reason, !handshake?.error);
            return;
          }
          const socket = new VirtualSocket(connection, end, remote, handshake?.clientSubject);
          options.onConnection(socket);
          socket.checkStarted();
        };
        const admission = options.admit?.(remote) ?? true;
        if (typeof admission === "boolean") proceed(admission);
        else admission.then(proceed, () => proceed(false));
      },
    };
    host.listeners.set(key, entry);
    const close = async (): Promise<void> => {
      if (host.listeners.get(key) === entry) host.listeners.delete(key);
    };
    return Promise.resolve({ address: { host: life.name, port }, close });
  }

  connect(options: ConnectOptions): Promise<Socket> {
    if (this.life.revoked) return never();
    const { fabric, life } = this;
    const to = selfNames.has(options.host) ? life.name : options.host;
    return new Promise((resolve, reject) => {
      const connection = fabric.connect({
        life,
        from: life.name,
        to,
        key: `tcp:${options.port}`,
        timeoutMs: options.timeoutMs,
        framing: "bytes",
      });
      connection.client.tls = options.tls;
      connection.onOpen = (error) => {
        if (error !== null) {
          reject(error);
          return;
        }
        const handshake = handshakeOf(connection.client, to);
        if (handshake?.error) {
          connection.destroy(connection.client);
          reject(handshake.error);
          return;
        }
        const remote = { host: to, port: options.port };
        const socket = new VirtualSocket(connection, connection.client, remote, handshake?.serverSubject);
        resolve(socket);
        const run = (): void => socket.checkStarted();
        fabric.scheduler.after(0, { label: "net.started", life, run });
      };
    });
  }
}

const handshakes = new WeakMap<End, VirtualHandshake>();

/** Decided once, so that both ends agree even if a certificate is replaced meanwhile. Null: no TLS. */
function handshakeOf(client: End, host: string): VirtualHandshake | null {
  if (client.tls === undefined && client.serverTls === undefined) return null;
  const handshake = handshakes.get(client) ?? shakeHands(client.tls, client.serverTls, host);
  handshakes.set(client, handshake);
  return handshake;
}

/** What a socket and a link have in common. */
abstract class VirtualEnd {
  protected readonly connection: ConnectionHandle;
  protected readonly end_: End;

  constructor(connection: ConnectionHandle, end: End) {
    this.connection = connection;
    this.end_ = end;
  }

  pendingBytes(): number {
    return this.connection.pendingBytes(this.end_);
  }

  pause(): void {
    this.connection.setPaused(this.end_, true);
  }

  resume(): void {
    this.connection.setPaused(this.end_, false);
  }

  end(): void {
    this.connection.finish(this.end_);
  }

  destroy(): void {
    this.connection.destroy(this.end_);
  }
}

class VirtualSocket extends VirtualEnd implements Socket {
  readonly remote: Address;
  readonly peerSubject: string | null | undefined;
  private readonly unsent: (() => void)[] = [];

  constructor(connection: ConnectionHandle, end: End, remote: Address, peerSubject?: string | null) {
    super(connection, end);
    this.peerSubject = peerSubject;
    this.remote = remote;
  }

  start(events: SocketEvents): void {
    assert(this.end_.events === null, "a socket should be started once");
    this.end_.events = {
      onItem: (bytes) => events.onData(bytes),
      onDrain: () => {
        for (const sent of this.unsent.splice(0)) sent();
        events.onDrain();
      },
      onClose: (error) => {
        for (const sent of this.unsent.splice(0)) sent();
        events.onClose(error);
      },
    };
    this.connection.started(this.end_);
  }

  /** The real adapter would allow a later start, but the port does not. */
  checkStarted(): void {
    const { events, isClosed, isDead } = this.end_;
    assert(
      events !== null || isClosed || isDead,
      `the socket of ${this.end_.host} to ${this.remote.host}:${this.remote.port} should have been started ` +
        "in the turn in which it was received",
    );
  }

  /**
   * Buffers that the caller wants back are copied at once, as an operating system with free buffer space
   * would. Above the high-water mark, the caller gets them back only with the drain.
   */
  write(chunks: readonly Uint8Array[], sent?: () => void): boolean {
    if (sent === undefined) return this.connection.send(this.end_, chunks);
    const isBelow = this.connection.send(
      this.end_,
      chunks.map((chunk) => new Uint8Array(chunk)),
    );
    if (isBelow) sent();
    else this.unsent.push(sent);
    return isBelow;
  }
}

/** A link with methods that only tests use. */
export interface PausableLink extends Link {
  pendingBytes(): number;
  pause(): void;
  resume(): void;
}

export class VirtualLinks implements Links {
  private readonly fabric: Fabric;
  private readonly life: Life;

  constructor(fabric: Fabric, life: Life) {
    this.fabric = fabric;
    this.life = life;
  }

  /** Accepts links to `service` on this machine. Returns a function that ends this. */
  listen(service: string, onLink: (link: PausableLink) => void): () => void {
    this.life.check();
    const { listeners } = this.fabric.host(this.life.name);
    const key = `link:${service}`;
    const taken = listeners.get(key);
    assert(taken === undefined || taken.life.revoked, `${key} should have one listener`);
    const entry = {
      life: this.life,
      onEnd: (connection: ConnectionHandle, end: End, from: End): void =>
        onLink(new VirtualLink(connection, end, from.host)),
    };
    listeners.set(key, entry);
    return () => {
      if (listeners.get(key) === entry) listeners.delete(key);
    };
  }

  /**
   * Returns the link at once; messages wait until it is open. If it cannot be opened, it closes with an error
   * (refused, or no response within `timeoutMs`).
   */
  open(to: string, service: string, options: { timeoutMs: number }): PausableLink {
    this.life.check();
    const connection = this.fabric.connect({
      life: this.life,
      from: this.life.name,
      to,
      key: `link:${service}`,
      timeoutMs: options.timeoutMs,
      framing: "messages",
    });
    return new VirtualLink(connection, connection.client, to);
  }
}

class VirtualLink extends VirtualEnd implements PausableLink {
  readonly remote: string;

  constructor(connection: ConnectionHandle, end: End, remote: string) {
    super(connection, end);
    this.remote = remote;
  }

  start(events: LinkEvents): void {
    assert(this.end_.events === null, "a link should be started once");
    this.end_.events = {
      onItem: (message) => events.onMessage(message),
      onDrain: () => events.onDrain?.(),
      onClose: (error) => events.onClose(error),
    };
    this.connection.started(this.end_);
  }

  send(message: Uint8Array): boolean {
    return this.connection.send(this.end_, [message]);
  }
}
