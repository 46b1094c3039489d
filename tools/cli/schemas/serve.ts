// Runs `ottla schemas serve` until SIGINT or SIGTERM.
import { isLoopback } from "../../../base/host-check.ts";
import type { ClientEnv } from "../../../base/ports/env.ts";
import type { ClientTls, ServerTls } from "../../../base/ports/tls.ts";
import { realClientEnv } from "../../../base/real/client-env.ts";
import { FileLogins } from "../../../base/real/http-logins.ts";
import { onStopSignal } from "../../../base/real/stop-signals.ts";
import { realThreads } from "../../../base/real/threads.ts";
import { watchCertificates } from "../../../base/real/tls/watch.ts";
import { asError } from "../../../client/core.ts";
import { clientTlsOf } from "../../../client/shells.ts";
import { serveRegistry } from "../../../registry/standalone/serve.ts";
import { type ConnectionFlags, connectionOf } from "../options/connection.ts";
import { print } from "../output/print.ts";
import { UsageError } from "../usage-error.ts";

export interface ServeFlags extends ConnectionFlags {
  listen: { host: string; port: number };
  advertise?: { host: string; port: number };
  allowHost?: string[];
  topic: string;
  group: string;
  replicationFactor?: number;
  listenCert?: string;
  listenKey?: string;
  listenCa?: string;
  listenClientAuth?: ServerTls["clientAuth"];
  listenPasswordFile?: string;
  listenTokenFile?: string;
  writers?: string[];
  allowAnonymous?: boolean;
}

const loginFlags = "--listen-password-file or --listen-token-file";

function tlsOf(flags: ServeFlags, env: ClientEnv): ClientTls | null {
  const { listenCert: certFile, listenKey: keyFile, listenCa: caFile, listenClientAuth = "none" } = flags;
  if (!certFile !== !keyFile) throw new UsageError("--listen-cert and --listen-key are needed together");
  if (caFile && !certFile) throw new UsageError("--listen-ca requires --listen-cert");
  if (listenClientAuth !== "none" && !caFile)
    throw new UsageError("--listen-client-auth requires --listen-ca");
  if (!certFile || !keyFile) return null;
  try {
    return clientTlsOf(env, { certFile, keyFile, ...(caFile && { caFile }) });
  } catch (error) {
    throw new UsageError(`--listen-cert, --listen-key or --listen-ca: ${asError(error).message}`);
  }
}

function loginsOf(flags: ServeFlags, env: ClientEnv): FileLogins | null {
  const { listenPasswordFile: passwords, listenTokenFile: tokens, writers = null } = flags;
  if (passwords === undefined && tokens === undefined) {
    if (writers !== null) throw new UsageError(`--writers requires ${loginFlags}`);
    return null;
  }
  try {
    return new FileLogins({
      passwords: passwords === undefined ? null : { setting: "--listen-password-file", path: passwords },
      tokens: tokens === undefined ? null : { setting: "--listen-token-file", path: tokens },
      writers,
      onReloadFailure: (message) => env.log.error({}, message),
    });
  } catch (error) {
    throw new UsageError(asError(error).message);
  }
}

/** Returns a warning, or null. Throws if anyone on the network could use a secured node's credentials. */
function checkExposure(flags: ServeFlags): string | null {
  const host = flags.listen.host.replace(/^\[|\]$/g, "");
  if (host === "localhost" || (/^[\d.:]+$/.test(host) && isLoopback(host))) return null;
  if (/^[0.:]+$/.test(host) && flags.advertise === undefined) {
    throw new UsageError(`other nodes cannot connect to ${flags.listen.host}; add --advertise HOST:PORT`);
  }
  if (flags.listenPasswordFile ?? flags.listenTokenFile) {
    return flags.listenCert ? null : "passwords and tokens cross the network unencrypted; add --listen-cert";
  }
  if (flags.listenClientAuth === "required" || flags.allowAnonymous) return null;
  const { ssl, sasl } = connectionOf(flags);
  const problem = "anyone on the network can change and delete schemas";
  if (!ssl && !sasl && !flags.listenCert) return `${problem}; add ${loginFlags}`;
  throw new UsageError(`TLS or SASL is in use, but ${problem}; add ${loginFlags}, or else --allow-anonymous`);
}

export async function serve(flags: ServeFlags): Promise<void> {
  const env = { ...realClientEnv({ logLevel: "info" }), threads: realThreads };
  const { listen, advertise, allowHost, replicationFactor } = flags;
  if (advertise?.port === 0) throw new UsageError("--advertise needs a port other than 0");
  const tls = tlsOf(flags, env);
  const logins = loginsOf(flags, env);
  const warning = checkExposure(flags);
  if (warning !== null) env.log.warn({}, warning);
  const connection = connectionOf(flags);
  await using registry = await serveRegistry({
    env,
    connection,
    topic: flags.topic,
    groupId: flags.group,
    ...listen,
    ...(advertise && { advertised: advertise }),
    ...(allowHost && { allowedHosts: allowHost }),
    ...(replicationFactor && { replicationFactor }),
    tls,
    clientAuth: flags.listenClientAuth ?? "none",
    logins,
  }).catch((error: NodeJS.ErrnoException) => {
    if (error.syscall !== "listen" && error.syscall !== "getaddrinfo") throw error;
    throw new UsageError(`cannot listen on ${listen.host}:${listen.port} (${error.code}); change --listen`);
  });
  using _ = watchCertificates(env, { registry: tls, brokers: clientTlsOf(env, connection.ssl ?? false) });
  const stopped = Promise.withResolvers<null>();
  const ignoreSignals = onStopSignal(() => stopped.resolve(null));
  print(`the schema registry is ready at ${registry.url}`);
  const error = await Promise.race([stopped.promise, registry.failed]);
  ignoreSignals();
  if (error !== null) throw error;
}
