// Turns the flags of `ottla console` into the server's options, starts it and prints its link.
import { randomBytes } from "node:crypto";
import { resolve } from "node:path";
import { setTimeout } from "node:timers/promises";
import type { ExpiryWatch } from "../../../base/expiry-watch.ts";
import type { ClientTls, ServerTls } from "../../../base/ports/tls.ts";
import { realClientEnv } from "../../../base/real/client-env.ts";
import { serverTlsOf } from "../../../base/real/http-server.ts";
import { watchCertificates } from "../../../base/real/tls/watch.ts";
import { clientTlsOf } from "../../../client/shells.ts";
import { builtPages } from "../../console/built-pages.ts";
import type { ConsoleOptions } from "../../console/server/options.ts";
import { type RunningConsole, startConsole } from "../../console/server/start.ts";
import { readCluster, resumeOrphans } from "../launch/cluster-folder.ts";
import { EndSignals } from "../launch/end-signals.ts";
import { type ConnectionFlags, connectionArguments, connectionOf } from "../options/connection.ts";
import { type HttpFlags, readSecret } from "../options/http-access.ts";
import { checkLogin, defaultBootstrap } from "../options/options.ts";
import { registryFlagsOf } from "../options/registry-flags.ts";
import { ottlaCommand } from "../output/ottla-command.ts";
import { print, progress } from "../output/print.ts";
import { visibleText } from "../output/visible.ts";
import { UsageError } from "../usage-error.ts";
import { startCanary } from "../watch/canary.ts";
import { commandRunner, devControls, reportingKills } from "./dev-controls.ts";
import { devLogin, listenerAccess, type WorkerFlags, withAbsolutePaths, workerLogin } from "./login-flags.ts";

export interface ConsoleFlags extends Partial<ConnectionFlags>, HttpFlags, WorkerFlags {
  listen: { host: string; port: number };
  data?: string;
  http?: readonly string[];
  listenCert?: string;
  listenKey?: string;
  editConnectors?: boolean;
  readOnly?: boolean;
  allowHost?: readonly string[];
  consoleTokenFile?: string;
}

export async function runConsole(flags: ConsoleFlags): Promise<void> {
  using signals = new EndSignals();
  const configured = configuredToken(flags);
  const token = configured ?? randomBytes(24).toString("base64url");
  const options = await optionsOf(flags, token);
  const running = await listen(options);
  using _ = watchCertificatesOf(options);
  // Only the console of an `ottla dev` has a channel, and it closes when that process is gone.
  if (options.dev !== null && process.send !== undefined)
    process.once("exit", () => process.connected || resumeOrphans(flags.data!));
  if (!running.isLocal && options.tls === null)
    progress(
      "warning: other machines can reach the console without TLS, so its token, records and passwords " +
        "travel unencrypted; use --listen-cert and --listen-key, or a proxy that adds TLS",
    );
  const scheme = options.tls === null ? "http" : "https";
  const host = ["0.0.0.0", "[::]"].includes(flags.listen.host) ? "localhost" : flags.listen.host;
  // A configured token outlives this process, so it is kept out of logs.
  print(`console ${scheme}://${host}:${running.port}/${configured === null ? `#token=${token}` : ""}`);
  await signals.received;
  await running.close();
}

function watchCertificatesOf({ tls, connection, httpAccess, connect }: ConsoleOptions): ExpiryWatch {
  const env = realClientEnv();
  let brokers: ClientTls | null = null;
  try {
    brokers = clientTlsOf(env, connection.ssl ?? false);
  } catch {
    // Each connection reports an unusable store, and the console keeps running.
  }
  return watchCertificates(env, {
    console: tls,
    brokers,
    HTTP: httpAccess.tls,
    REST: connect?.access.tls ?? null,
  });
}

function configuredToken({ consoleTokenFile: file }: ConsoleFlags): string | null {
  const text =
    file === undefined ? process.env.OTTLA_CONSOLE_TOKEN : readSecret("--console-token-file", file);
  if (file === undefined && !text) return null;
  const token = text!.trim();
  if (/^[!-~]{16,512}$/.test(token)) return token;
  throw new UsageError(
    `${file ?? "OTTLA_CONSOLE_TOKEN"} should hold one token of 16 to 512 ASCII characters, without spaces`,
  );
}

async function optionsOf(flags: ConsoleFlags, token: string): Promise<ConsoleOptions> {
  const tls = await tlsOf(flags);
  const worker = await workerLogin(flags);
  const httpAccess = await listenerAccess(flags);
  const dev = flags.data === undefined ? null : devLogin(flags.data, flags);
  const cluster = dev?.flags ?? { ...flags, bootstrap: flags.bootstrap ?? (await defaultBootstrap(flags)) };
  const connection = connectionOf({ ...registryFlagsOf(flags), ...cluster });
  await checkLoginBriefly(cluster);
  // Access to the folder means control of the whole cluster, so everything must reach it through `data`.
  const data = dev?.isAdmin ? flags.data : undefined;
  if (dev?.isAdmin === false)
    progress("note: with a login of its own, the console does not control the brokers of --data");
  return {
    ...flags.listen,
    tls,
    allowedHosts: flags.allowHost ?? [],
    token,
    isReadOnly: flags.readOnly ?? false,
    connection,
    http:
      flags.http ??
      (flags.data === undefined ? null : readCluster(flags.data).brokers.map(({ http }) => http)),
    httpAccess,
    connect: worker && {
      url: worker.url,
      access: worker.access,
      mayEdit: flags.editConnectors ?? data !== undefined,
    },
    standaloneUrl: data === undefined ? null : "http://127.0.0.1:8083",
    dev: data === undefined ? null : reportingKills(devControls(data), data),
    runCommand: data === undefined ? null : commandRunner(connectionArguments(cluster)),
    commandLine: {
      program: ottlaCommand("").trim().split(" "),
      cluster: connectionArguments(withAbsolutePaths(cluster)),
      data: data === undefined ? [] : ["--data", resolve(data)],
      connect: worker?.words ?? [],
    },
    startCanary,
    builtIns: async () => (await import("../../../connect/connectors/known-connectors.ts")).knownConnectors,
    pages: await builtPages(() => progress("building the console's pages")),
    onBug: (error) => progress(visibleText(`console: ${error instanceof Error ? error.stack : error}`)),
  };
}

async function tlsOf({ listenCert, listenKey }: ConsoleFlags): Promise<ServerTls | null> {
  if (listenCert === undefined || listenKey === undefined) return null;
  const { loadTlsSource } = await import("../../../base/real/tls/source.ts");
  try {
    const source = loadTlsSource({
      certificate: { name: "--listen-cert", path: listenCert },
      key: { name: "--listen-key", path: listenKey },
      onReload: (error) => error && progress(`warning: the old certificate stays in use: ${error.message}`),
    });
    return serverTlsOf({ source, verify: "full" }, "none");
  } catch (error) {
    throw new UsageError((error as Error).message);
  }
}

/** A healthy broker refuses a login within this time. One that hangs must not delay the start. */
const loginCheckMs = 2_000;

async function checkLoginBriefly(cluster: ConnectionFlags): Promise<void> {
  const checked = checkLogin(cluster);
  const late = setTimeout(loginCheckMs, "late", { ref: false });
  if ((await Promise.race([checked, late])) === "late")
    checked.catch((error: Error) => progress(visibleText(`warning: ${error.message}`)));
}

async function listen(options: ConsoleOptions): Promise<RunningConsole> {
  try {
    return await startConsole(options);
  } catch (error) {
    const { syscall, code } = error as NodeJS.ErrnoException;
    if (syscall !== "listen" && syscall !== "getaddrinfo") throw error;
    const reason = code === "EADDRINUSE" ? "the port is in use" : code;
    throw new UsageError(
      `the console cannot listen on ${options.host}:${options.port}: ${reason}; choose another with --listen`,
    );
  }
}
