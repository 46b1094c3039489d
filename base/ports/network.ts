// port: byte streams between processes: TCP in production.
//
// An open connection does not lose, repeat or reorder bytes. It may break at any moment. The peer may then
// have processed some of the last bytes.
//
// Buffers: a chunk passed to `onData` is valid during the call only, since it may be a shared receive buffer.
// A buffer passed to `write` must not change afterwards, or, with `sent`, until that is called.
import type { ClientTls, ServerTls, TlsSource, TlsSpec } from "./tls.ts";

export interface Address {
  host: string;
  port: number;
}

export interface SocketEvents {
  onData(chunk: Uint8Array): void;
  /** Called after `write` returned false, once the queue is empty. */
  onDrain(): void;
  /** Called once when the connection ends for any reason, `destroy` included. No other event follows. */
  onClose(error: Error | null): void;
}

export interface Socket {
  /** The IP address, if the network has one; an outgoing TLS connection has the name that was asked for. */
  readonly remote: Address;
  /** With TLS: the subject of the peer's certificate (RFC 2253), or null unless one was sent and verified. */
  readonly peerSubject?: string | null | undefined;
  /** Must be called once, in the turn in which the socket was received. Data waits for it. */
  start(events: SocketEvents): void;
  /**
   * Queues the chunks in order. False: more than the high-water mark is queued, so wait for `onDrain`. `sent`
   * is called once the chunks are free: the operating system has them, or they were dropped. That may be
   * before `write` returns.
   */
  write(chunks: readonly Uint8Array[], sent?: () => void): boolean;
  /** Bytes that the operating system does not have yet. */
  pendingBytes(): number;
  /** Like `pendingBytes`, but also falls during one large write. Absent: `pendingBytes` does that. */
  unsentBytes?(): number;
  /** Stop and restart the delivery of data. The sender then has to wait. */
  pause(): void;
  resume(): void;
  /** Sends the queued chunks, then closes. */
  end(): void;
  /** Closes at once and drops the queued chunks. */
  destroy(): void;
}

export interface Listener {
  /** With the real port when 0 was requested. */
  readonly address: Address;
  /** Accepts no more connections. Open ones stay open. */
  close(): Promise<void>;
}

export interface ListenOptions extends Address {
  /** With TLS, called after the handshake. */
  onConnection: (socket: Socket) => void;
  tls?: ServerTls | undefined;
  /**
   * Runs before anything is read. False closes the connection. Each admitted connection leads to exactly one
   * call of either `onConnection` or `onHandshakeFailure`.
   */
  admit?: ((remote: Address) => Promise<boolean> | boolean) | undefined;
  /** `isSilent`: the peer sent nothing, like a health check, or the listener was closed. */
  onHandshakeFailure?: ((remote: Address, reason: string, isSilent: boolean) => void) | undefined;
}

export interface ConnectOptions extends Address {
  /** Includes the TLS handshake. */
  timeoutMs: number;
  tls?: ClientTls | undefined;
}

export interface Network {
  /** Rejects with an Error whose `code` is EADDRINUSE (or another) when it cannot listen. */
  listen(options: ListenOptions): Promise<Listener>;
  /**
   * Rejects when the connection is refused or not established within `timeoutMs`, and with a TlsError when
   * the handshake fails. In TLS 1.3 a server judges the client's certificate after the client has finished
   * its handshake, so that TlsError arrives through `onClose`.
   */
  connect(options: ConnectOptions): Promise<Socket>;
  /** Reads keys and certificates for this network. Throws TlsError. Files are read again when they change. */
  loadTls(spec: TlsSpec): TlsSource;
}
