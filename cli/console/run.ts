// adapter: turns the flags of `ottla console` into the server's options, starts it and prints its link.
import { randomBytes } from "node:crypto";
import { resolve } from "node:path";
import { builtPages } from "../../console/built-pages.ts";
import type { ConsoleOptions } from "../../console/server/options.ts";
import { type RunningConsole, startConsole } from "../../console/server/start.ts";
import { type ConnectionFlags, connectionArguments, connectionOf } from "../commands/connection.ts";
import { type HttpFlags, httpAccessOf, readSecret } from "../commands/http-access.ts";
import { defaultBootstrap } from "../commands/options.ts";
import { workerOf } from "../connect/worker-client.ts";
import { flagsForCluster, readCluster } from "../launch/cluster-folder.ts";
import { EndSignals } from "../launch/end-signals.ts";
import { ottlaCommand } from "../output/ottla-command.ts";
import { print, progress } from "../output/print.ts";
import { visibleText } from "../output/visible.ts";
import { UsageError } from "../usage-error.ts";
import { devControls } from "./dev-controls.ts";

export interface ConsoleFlags extends Partial<ConnectionFlags>, HttpFlags {
  listen: { host: string; port: number };
  data?: string;
  http?: readonly string[];
  connect?: string;
  editConnectors?: boolean;
  readOnly?: boolean;
  allowHost?: readonly string[];
  consoleTokenFile?: string;
}

export async function runConsole(flags: ConsoleFlags): Promise<void> {
  using signals = new EndSignals();
  const configured = configuredToken(flags);
  const token = configured ?? randomBytes(24).toString("base64url");
  const running = await listen(await optionsOf(flags, token));
  const host = ["0.0.0.0", "[::]"].includes(flags.listen.host) ? "localhost" : flags.listen.host;
  // A configured token outlives this process, so it is kept out of logs.
  print(`console http://${host}:${running.port}/${configured === null ? `#token=${token}` : ""}`);
  await signals.asked;
  await running.close();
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
  const { data } = flags;
  const cluster =
    data === undefined
      ? { ...flags, bootstrap: flags.bootstrap ?? (await defaultBootstrap(flags)) }
      : flagsForCluster(data, flags);
  const worker = flags.connect === undefined ? null : await workerOf({ ...flags, url: flags.connect });
  return {
    ...flags.listen,
    tls: null,
    allowedHosts: flags.allowHost ?? [],
    token,
    isReadOnly: flags.readOnly ?? false,
    connection: connectionOf(cluster),
    http: flags.http ?? (data === undefined ? null : readCluster(data).brokers.map(({ http }) => http)),
    httpAccess: await httpAccessOf(flags),
    connect: worker && { ...worker, mayEdit: flags.editConnectors ?? data !== undefined },
    dev: data === undefined ? null : devControls(data),
    commandLine: {
      program: ottlaCommand("").trim().split(" "),
      cluster: connectionArguments(cluster),
      data: data === undefined ? [] : ["--data", resolve(data)],
      connect: worker === null ? [] : ["--url", worker.url],
    },
    pages: await builtPages(() => progress("building the console's pages")),
    onBug: (error) => progress(visibleText(`console: ${error instanceof Error ? error.stack : error}`)),
  };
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
