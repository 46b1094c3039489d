// adapter: the client's side of TLS handshakes.
import { isIP, type Socket as NodeSocket } from "node:net";
import type { TLSSocket } from "node:tls";
import type { ConnectOptions, Socket } from "../../ports/network.ts";
import type { ClientTls } from "../../ports/tls.ts";
import { clearTimeout, setTimeout } from "../../timers.ts";
import { TlsError } from "../../tls-error.ts";
import { streamedSocket } from "../socket.ts";
import { certificateInfo, parseCertificate } from "./certificates.ts";
import { nodeTls, secureContextOf, unlistedSuiteError } from "./context.ts";
import {
  certificateProblem,
  clientHandshakeError,
  lateHandshakeError,
  wrongHostProblem,
} from "./failures.ts";
import { pendingHandshakes } from "./pending-handshakes.ts";

interface HandshakeOptions extends ConnectOptions {
  /** An open connection to `host` and `port`. Default: a new one. */
  readonly socket?: NodeSocket | undefined;
  readonly alpn?: string | undefined;
}

interface SecureConnection {
  readonly node: TLSSocket;
  /** The subject of the server's certificate, if it was verified. */
  readonly subject: string | null;
  /** Recognizes a later error of `node` as the server's refusal of this end's certificate. */
  refusalIn(error: Error): TlsError | null;
}

export function connectTls(options: ConnectOptions, tls: ClientTls): Promise<Socket> {
  return shakeHands(options, tls, ({ node, subject, refusalIn }) => {
    const socket = streamedSocket(node, { host: options.host, port: options.port }, subject);
    node.on("error", (error) => socket.fail(refusalIn(error) ?? error));
    return socket;
  });
}

/**
 * Resolves with the result of `adopt`. That runs as soon as the handshake is done, because the server's
 * refusal may arrive in the same read.
 */
export function shakeHands<T>(
  options: HandshakeOptions,
  tls: ClientTls,
  adopt: (connection: SecureConnection) => T,
): Promise<T> {
  const { host, port, timeoutMs, socket, alpn } = options;
  const server = `${host}:${port}`;
  const name = tls.serverName ?? host;
  return new Promise((resolve, reject) => {
    const own = tls.source.current();
    const node = nodeTls().connect({
      host,
      port,
      ...(socket && { socket }),
      ...(alpn && { ALPNProtocols: [alpn] }),
      secureContext: secureContextOf(tls, "client"),
      // Node sends no name by itself, and hosted services route by it. An address must not be sent.
      ...(isIP(name) === 0 && { servername: name }),
      // `judgeServer` decides, before anything is sent. Node would discard the certificate that it describes.
      rejectUnauthorized: false,
      checkServerIdentity: () => undefined,
    });
    node.setNoDelay(true);
    let isConnected = socket !== undefined;
    const unref = (): void => {
      node.unref();
      timer.unref();
    };
    pendingHandshakes.add(unref);
    const stopWaiting = (): void => {
      clearTimeout(timer);
      pendingHandshakes.delete(unref);
    };
    const fail = (error: Error): void => {
      stopWaiting();
      node.destroy();
      reject(error);
    };
    const timer = setTimeout(() => {
      const text = `connect to ${server}: no answer ${isConnected ? "to the TLS handshake " : ""}`;
      fail(Object.assign(new Error(`${text}within ${timeoutMs} ms`), { code: "ETIMEDOUT" }));
    }, timeoutMs);
    // This also serves after the handshake: Node leaves a socket open after a TLS error.
    node.on("error", (error) =>
      fail(isConnected ? (clientHandshakeError(error, server, own) ?? closedError(server, error)) : error),
    );
    node.once("connect", () => {
      isConnected = true;
    });
    node.once("secureConnect", () => {
      const { subject, problem } = judgeServer(node, tls.verify, name);
      if (problem !== null) return fail(new TlsError("server-certificate", `${server}: ${problem}`));
      const unlisted = unlistedSuiteError(node, tls, server);
      if (unlisted !== null) return fail(unlisted);
      stopWaiting();
      const refusalIn = (error: Error) =>
        node.bytesRead === 0 ? lateHandshakeError(error, server, own) : null;
      try {
        resolve(adopt({ node, subject, refusalIn }));
      } catch (error) {
        fail(error as Error);
      }
    });
  });
}

/** For a socket that has finished its handshake without `rejectUnauthorized`. */
export function judgeServer(
  node: TLSSocket,
  verify: ClientTls["verify"],
  name: string,
): { subject: string | null; problem: string | null } {
  if (verify === "none") return { subject: null, problem: null };
  const refuse = (problem: string) => ({ subject: null, problem: `the server's certificate ${problem}` });
  try {
    const described = node.getPeerCertificate();
    const info = certificateInfo(parseCertificate(described.raw));
    if (!node.authorized) {
      // Despite its type, it is the error's code.
      const code = String(node.authorizationError);
      return refuse(certificateProblem(Object.assign(new Error(code), { code }), info, "client"));
    }
    if (verify === "full" && nodeTls().checkServerIdentity(name, described) !== undefined)
      return refuse(wrongHostProblem(info, name));
    return { subject: info.subject, problem: null };
  } catch {
    return refuse("is missing or cannot be read");
  }
}

function closedError(server: string, cause: Error): TlsError {
  const hint =
    "it is probably not a TLS port: use a listener with SSL or SASL_SSL, or turn off TLS in the client";
  return new TlsError("closed", `${server} closed the connection during the TLS handshake; ${hint}`, {
    cause,
  });
}
