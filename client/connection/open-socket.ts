// shell: opens the socket of a connection, with TLS if the option `ssl` asks for it, and words its failures.
import type { ClientEnv } from "../../base/ports/env.ts";
import type { Address, Socket } from "../../base/ports/network.ts";
import type { ClientTls, TlsInput, TlsSpec } from "../../base/ports/tls.ts";
import { TlsError } from "../../base/tls-error.ts";
import { asError, ClientError, SuspectedRefusal } from "../errors.ts";
import { isLoopback } from "../options/address-scheme.ts";
import { addressText } from "../options/connection-options.ts";
import type { SslOptions } from "../options/security-options.ts";
import { OptionCache } from "./option-cache.ts";

export interface SocketSettings {
  readonly connectTimeoutMs: number;
  readonly ssl?: boolean | SslOptions;
  /** Refuses a connection whose other end is not on loopback, whatever its name suggests. */
  readonly isLoopbackOnly?: boolean;
}

const defaultSsl: SslOptions = {};
const loaded = new OptionCache<ClientTls>();

/** Rejects with ClientError: TLS_FAILED, or CONNECT_FAILED if a retry may help. */
export async function openSocket(
  env: ClientEnv,
  address: Address,
  settings: SocketSettings,
): Promise<Socket> {
  let socket: Socket;
  try {
    const target = { ...address, timeoutMs: settings.connectTimeoutMs };
    const tls = clientTlsOf(env, settings.ssl);
    socket = await env.network.connect(tls === null ? target : { ...target, tls });
  } catch (error) {
    if (error instanceof TlsError && error.kind !== "closed") throw tlsFailure(address, error);
    const text = `connect to ${addressText(address)}: ${asError(error).message}`;
    throw new ClientError("CONNECT_FAILED", text, { cause: error });
  }
  if (!settings.isLoopbackOnly || isLoopback(socket.remote.host)) return socket;
  socket.start({ onData: () => {}, onDrain: () => {}, onClose: () => {} });
  socket.destroy();
  throw tlsFailure(
    address,
    "the scheme in bootstrap asks for TLS; use a port with TLS, or remove the scheme",
  );
}

/** Null without TLS. Reads the keys and certificates on first use. Throws TlsError. */
export function clientTlsOf(env: ClientEnv, option: SocketSettings["ssl"]): ClientTls | null {
  if (!option) return null;
  const ssl = option === true ? defaultSsl : option;
  const known = loaded.get(env, ssl);
  if (known !== undefined) return known;
  const onReload = (error: Error | null): void => {
    if (error !== null) env.log.warn({ reason: error.message }, "keeping the previous TLS certificates");
  };
  const tls: ClientTls = {
    source: env.network.loadTls({ ...specOf(ssl), onReload }),
    verify: ssl.rejectUnauthorized === false ? "none" : ssl.verifyHostname === false ? "chain" : "full",
    serverName: ssl.servername,
    protocols: ssl.protocols,
    cipherSuites: ssl.cipherSuites,
  };
  loaded.set(env, ssl, tls);
  return tls;
}

function specOf(ssl: SslOptions): TlsSpec {
  const inline = (name: string, content: string | Uint8Array | undefined): TlsInput | undefined =>
    content === undefined ? undefined : { name: `ssl.${name}`, content };
  const file = (name: string, path: string | undefined): TlsInput | undefined =>
    path === undefined ? undefined : { name, path };
  const trust = [
    ...[ssl.ca ?? []].flat().map((one) => inline("ca", one)),
    file("the CA file", ssl.caFile),
    file("the trust store", ssl.trustStore?.file),
  ];
  return {
    keyStore: inline("pfx", ssl.pfx) ?? file("the key store", ssl.keyStore?.file),
    keyStorePassword: ssl.keyStore?.password ?? ssl.passphrase,
    key: inline("key", ssl.key) ?? file("the key file", ssl.keyFile),
    certificate: inline("cert", ssl.cert) ?? file("the certificate file", ssl.certFile),
    keyPassword: ssl.passphrase,
    trust: trust.filter((one) => one !== undefined),
    trustStorePassword: ssl.trustStore?.password,
  };
}

/** A client with TLS has reached a broker that answers in plain text. */
export class PlainListenerError extends SuspectedRefusal {
  constructor(address: Address) {
    const problem = "this port does not use TLS; connect without TLS, or use another port";
    super("TLS_FAILED", `connect to ${addressText(address)}: ${problem}`);
  }
}

export function tlsFailure(address: Address, problem: Error | string): ClientError {
  const where = addressText(address);
  const reason = typeof problem === "string" ? problem : problem.message;
  const text = `connect to ${reason.startsWith(`${where}: `) ? "" : `${where}: `}${reason}`;
  return new SuspectedRefusal("TLS_FAILED", text, typeof problem === "string" ? {} : { cause: problem });
}

/** For a connection that ended with `error` before the broker had sent anything. */
export function closedEarlyError(address: Address, settings: SocketSettings, error: Error): ClientError {
  if (error.cause instanceof TlsError) return tlsFailure(address, error.cause);
  const where = addressText(address);
  const text = `connect to ${where}: the connection closed before the broker sent its versions`;
  const hint = settings.ssl
    ? "it may require a client certificate that it trusts"
    : "the port may require TLS";
  return new ClientError("CONNECT_FAILED", `${text}; if the broker is running, ${hint}`, { cause: error });
}
