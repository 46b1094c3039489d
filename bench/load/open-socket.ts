// adapter: opens the sockets of the load generator, which bypasses the client so that retries and back-off do
// not distort a measurement. Anything that a connection option requires of a socket belongs here. A login is
// not renewed, so the broker closes the socket when the session expires.
import { connect, isIP, type OnReadOpts, type Socket } from "node:net";
import type { TLSSocket } from "node:tls";
import { limits } from "../../base/limits.ts";
import type { ClientTls } from "../../base/ports/tls.ts";
import { realClientEnv } from "../../base/real/client-env.ts";
import { judgeServer } from "../../base/real/tls/connect.ts";
import { nodeTls, secureContextOf } from "../../base/real/tls/context.ts";
import { type LoginChannel, logIn } from "../../client/connection/login.ts";
import { clientTlsOf } from "../../client/connection/open-socket.ts";
import { readConnection } from "../../client/core.ts";
import { FrameSplitter } from "../../proto/kafka/frame-splitter.ts";
import { decodeResponse, encodeRequest } from "../../proto/kafka/frames.ts";
import type { BenchConnection } from "../systems/bench-cluster.ts";

/** Certificates and salted passwords are cached for each environment. */
const env = realClientEnv();

/** Rejects if the connection or the login is refused, or takes longer than `connectTimeoutMs`. */
export async function openSocket(
  connection: BenchConnection,
  address: string,
  onread?: OnReadOpts,
): Promise<Socket> {
  const { connectTimeoutMs: timeoutMs, ssl, sasl } = readConnection("ottla bench", connection);
  const colon = address.lastIndexOf(":");
  const host = address.slice(0, colon);
  const login = sasl === null ? null : new RawLogin();
  let isLoggingIn = login !== null;
  const callback: OnReadOpts["callback"] = (bytes, chunk) => {
    if (!isLoggingIn) return onread!.callback(bytes, chunk);
    login!.receive(Buffer.from(chunk.subarray(0, bytes)));
    return true;
  };
  const tls = clientTlsOf(env, ssl);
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
    await logIn(env, sasl, { where: address, timeoutMs, send: login.sender(socket) });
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

export function bootstrapAddresses({ bootstrap }: BenchConnection): string[] {
  return bootstrap.split(",");
}
