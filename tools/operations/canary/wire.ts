// adapter: a plain connection to one broker, for measurements. It bypasses the client and never retries, so
// that no back-off distorts a figure. It supports TLS and logins, but does not renew a login: the broker
// closes the socket when the session expires.
import { connect, isIP, type OnReadOpts, type Socket } from "node:net";
import type { TLSSocket } from "node:tls";
import { limits } from "../../../base/limits.ts";
import type { ClientTls } from "../../../base/ports/tls.ts";
import { realClientEnv } from "../../../base/real/client-env.ts";
import { judgeServer } from "../../../base/real/tls/connect.ts";
import { nodeTls, secureContextOf } from "../../../base/real/tls/context.ts";
import { type LoginChannel, logIn } from "../../../client/connection/login.ts";
import { clientTlsOf } from "../../../client/connection/open-socket.ts";
import { type ConnectionConfig, readConnection } from "../../../client/core.ts";
import { sslOf, withoutScheme } from "../../../client/options/address-scheme.ts";
import type { ApiDefinition } from "../../../proto/kafka/apis.ts";
import { FrameSplitter } from "../../../proto/kafka/frame-splitter.ts";
import { decodeResponse, encodeRequest } from "../../../proto/kafka/frames.ts";
import type { Input } from "../../../proto/kafka/schema.ts";

/** Passed whole to every client and socket. It must survive JSON, to reach child processes. */
export type WireConfig = ConnectionConfig & { readonly bootstrap: string };

/** Certificates and salted passwords are cached for each environment. */
const env = realClientEnv();

/** Rejects if the connection or the login is refused, or takes longer than `connectTimeoutMs`. */
export async function openSocket(
  connection: WireConfig,
  address: string,
  onread?: OnReadOpts,
): Promise<Socket> {
  const { connectTimeoutMs: timeoutMs, sasl } = readConnection("ottla bench", connection);
  const colon = address.lastIndexOf(":");
  const host = withoutScheme(address.slice(0, colon));
  const login = sasl === null ? null : new RawLogin();
  let isLoggingIn = login !== null;
  const callback: OnReadOpts["callback"] = (bytes, chunk) => {
    if (!isLoggingIn) return onread!.callback(bytes, chunk);
    login!.receive(Buffer.from(chunk.subarray(0, bytes)));
    return true;
  };
  const tls = clientTlsOf(env, sslOf(connection));
  const target = { host, port: Number(address.slice(colon + 1)), onread: onread && { ...onread, callback } };
  const socket = (tls === null ? connect(target) : connectTls(target, tls)).setNoDelay(true);
  const failure = Promise.withResolvers<never>();
  const onClose = (): void => failure.reject(new Error("the broker closed the connection"));
  socket.once("error", failure.reject).once("close", onClose);
  const timer = setTimeout(() => failure.reject(new Error(`not connected after ${timeoutMs} ms`)), timeoutMs);
  const prepare = async (): Promise<void> => {
    await new Promise((resolve) => socket.once(tls === null ? "connect" : "secureConnect", resolve));
    const problem = tls && judgeServer(socket as TLSSocket, tls.verify, tls.serverName ?? host).problem;
    if (problem !== null) throw new Error(problem);
    if (sasl === null || login === null) return;
    if (onread === undefined) socket.on("data", login.receive);
    await logIn(env, sasl, {
      address: target,
      timeoutMs,
      ended: failure.promise,
      send: login.sender(socket),
    });
    socket.off("data", login.receive);
    isLoggingIn = false;
  };
  try {
    await Promise.race([prepare(), failure.promise]);
    return socket.off("close", onClose);
  } catch (error) {
    socket.destroy();
    throw new Error(`${address}: ${(error as Error).message}`);
  } finally {
    clearTimeout(timer);
  }
}

/** `judgeServer` must check the certificate before anything is sent. */
function connectTls(target: { host: string; port: number }, tls: ClientTls): TLSSocket {
  const name = tls.serverName ?? target.host;
  return nodeTls().connect({
    ...target,
    ...(isIP(name) === 0 && { servername: name }),
    secureContext: secureContextOf(tls, "client"),
    rejectUnauthorized: false,
    checkServerIdentity: () => undefined,
  });
}

/** Exchanges the requests of a login, one at a time. Both APIs have had version 1 since Kafka 2.2. */
class RawLogin {
  readonly #splitter = new FrameSplitter({ frameBytesMax: limits.frameBytesMax, lend: false });
  #response = Promise.withResolvers<Uint8Array>();

  readonly receive = (chunk: Uint8Array): void => {
    try {
      for (const frame of this.#splitter.push(chunk)) this.#response.resolve(frame);
    } catch {
      this.#response.reject(new Error("the response is not Kafka's protocol; the port may require TLS"));
    }
  };

  sender(socket: Socket): LoginChannel["send"] {
    return async (api, body) => {
      this.#response = Promise.withResolvers();
      socket.write(encodeRequest({ api, version: 1, correlationId: 0, clientId: "ottla-bench", body }));
      return decodeResponse(api, 1, await this.#response.promise).body;
    };
  }
}

export function bootstrapAddresses({ bootstrap }: WireConfig): string[] {
  return bootstrap.split(",");
}

interface PendingRequest {
  resolve: (frame: Uint8Array) => void;
  reject: (error: Error) => void;
}

/** Sends requests and resolves with their responses, in order. */
export class BrokerWire implements Disposable {
  readonly address: string;
  readonly #socket: Socket;
  readonly #splitter = new FrameSplitter({ frameBytesMax: 100 * 2 ** 20, lend: false });
  readonly #waiting: PendingRequest[] = [];
  #over: Error | null = null;

  private constructor(address: string, socket: Socket) {
    this.address = address;
    this.#socket = socket;
    socket.on("data", (chunk) => {
      for (const frame of this.#splitter.push(chunk)) this.#waiting.shift()?.resolve(frame);
    });
    socket.on("error", (error) => this.#end(error.message));
    socket.on("close", () => this.#end("the connection was closed"));
  }

  /** `withinMs` overrides the connection's own connect timeout. */
  static async open(connection: WireConfig, address: string, withinMs?: number): Promise<BrokerWire> {
    const timeout = withinMs === undefined ? {} : { connectTimeoutMs: withinMs };
    return new BrokerWire(address, await openSocket({ ...connection, ...timeout }, address));
  }

  get isOver(): boolean {
    return this.#over !== null;
  }

  async request<Req, Res>(api: ApiDefinition<Req, Res>, version: number, body: Input<Req>): Promise<Res> {
    const frame = encodeRequest({ api, version, correlationId: 1, clientId: "ottla-bench", body });
    return decodeResponse(api, version, await this.exchange(frame)).body;
  }

  /** Sends a prepared request. The response has no length field. Rejects when the connection ends. */
  exchange(frame: Uint8Array): Promise<Uint8Array> {
    if (this.#over !== null) return Promise.reject(this.#over);
    return new Promise((resolve, reject) => {
      this.#waiting.push({ resolve, reject });
      this.#socket.write(frame);
    });
  }

  close(): void {
    this.#socket.destroy();
    this.#end("closed here");
  }

  [Symbol.dispose](): void {
    this.close();
  }

  #end(reason: string): void {
    this.#over ??= new Error(`${this.address}: ${reason}`);
    for (const { reject } of this.#waiting.splice(0)) reject(this.#over);
  }
}

const responseTimeoutMs = 10_000;

/** Sends one request on a connection of its own. */
export async function requestOnce<Req, Res>(
  connection: WireConfig,
  address: string,
  api: ApiDefinition<Req, Res>,
  version: number,
  body: Input<Req>,
): Promise<Res> {
  using wire = await BrokerWire.open(connection, address);
  const timer = setTimeout(() => wire.close(), responseTimeoutMs);
  try {
    return await wire.request(api, version, body);
  } finally {
    clearTimeout(timer);
  }
}
