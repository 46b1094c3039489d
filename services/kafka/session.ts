// port: how a listener learns who its clients are. services/security/login implements it.
import type { Address, Socket } from "../../base/ports/network.ts";
import type { ServerTls } from "../../base/ports/tls.ts";

export interface LoginResponse {
  /** Empty: nothing is sent. */
  readonly response: readonly Uint8Array[];
  /** The connection closes once the response is sent. */
  readonly closes: boolean;
}

/** The identity of one connection, and its login if the listener requires one. */
export interface Session {
  /** The anonymous principal until the login has succeeded. */
  readonly principal: string;
  /** The largest frame that the client may send before its login; null once it has logged in. */
  readonly loginFrameBytesMax: number | null;
  /** Counts bytes that arrive before the login. False: there is no room for them, so close the connection. */
  mayReceive(bytes: number): boolean;
  /**
   * Called for each frame when it is next to be served. Null: serve it as a request of `principal`. Otherwise
   * the frame is not a request to serve, and no later one may start before the response. Never rejects, and
   * does not keep the frame.
   */
  intercept(frame: Uint8Array): Promise<LoginResponse> | null;
  /** The connection has closed. */
  close(): void;
}

export interface SessionOwner {
  /** Completes the requests in progress, then closes. */
  drain(): void;
  destroy(): void;
}

export interface ListenerSecurity {
  readonly tls: ServerTls | undefined;
  /**
   * Called for each new connection, before TLS. False: too many connections are logging in. If true, exactly
   * one of `abandon` and `open` must follow.
   */
  admit(remote: Address): boolean;
  /** The connection has ended before it had a session. `tlsFailure`: why, if its handshake failed. */
  abandon(remote: Address, tlsFailure: string | null): void;
  /** Null: the client's certificate maps to no principal, so close the connection. */
  open(socket: Socket, owner: SessionOwner): Session | null;
}
