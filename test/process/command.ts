// test: runs `ottla` commands in processes of their own, to their end or until the test stops them.
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { constants } from "node:os";
import { fileURLToPath } from "node:url";

const launcher = fileURLToPath(new URL("../../bin/ottla.mjs", import.meta.url));

export interface CommandEnd {
  /** As in a shell: 128 plus the signal's number if a signal ended it. */
  code: number;
  out: string;
  err: string;
}

function endCode([code, signal]: [number | null, NodeJS.Signals | null]): number {
  return code ?? 128 + constants.signals[signal!];
}

/** What a destructive command writes to standard error if it has nothing to warn of. */
export const onlyClusterName = /^cluster: \S+\n$/;

function start(args: readonly string[]): { child: ChildProcess; texts: { out: string; err: string } } {
  const child = spawn(process.execPath, [launcher, ...args], { stdio: ["ignore", "pipe", "pipe"] });
  const texts = { out: "", err: "" };
  child.stdout?.setEncoding("utf8").on("data", (text: string) => (texts.out += text));
  child.stderr?.setEncoding("utf8").on("data", (text: string) => (texts.err += text));
  return { child, texts };
}

/** Runs a command to its end; kills it after `timeoutMs`. */
export async function ottla(args: readonly string[], timeoutMs = 120_000): Promise<CommandEnd> {
  const { child, texts } = start(args);
  const timer = setTimeout(() => child.kill("SIGKILL"), timeoutMs);
  const code = endCode((await once(child, "close")) as [number | null, NodeJS.Signals | null]);
  clearTimeout(timer);
  return { code, ...texts };
}

/** Runs a command with --json, and returns what it prints. Throws if the exit code is not 0. */
export async function ottlaJson<T>(args: readonly string[]): Promise<T> {
  const { code, out, err } = await ottla([...args, "--json"]);
  if (code !== 0) throw new Error(`ottla ${args.join(" ")} ended with ${code}: ${err || out}`);
  return JSON.parse(out) as T;
}

export interface RunningCommand extends AsyncDisposable {
  readonly pid: number;
  /** Sends SIGTERM, and resolves with the exit code. */
  stop(): Promise<number>;
  /** Standard output and standard error so far. */
  readonly texts: { readonly out: string; readonly err: string };
  /** The end of its output so far, for messages. */
  output(): string;
  /** Resolves at its end. */
  readonly ended: Promise<CommandEnd>;
}

export function runCommand(args: readonly string[]): RunningCommand {
  const { child, texts } = start(args);
  const closed = (once(child, "close") as Promise<[number | null, NodeJS.Signals | null]>).then(endCode);
  const stop = async (): Promise<number> => {
    child.kill("SIGTERM");
    const timer = setTimeout(() => child.kill("SIGKILL"), 20_000);
    const code = await closed;
    clearTimeout(timer);
    return code;
  };
  return {
    pid: child.pid ?? 0,
    stop,
    texts,
    ended: closed.then((code) => ({ code, ...texts })),
    output: () => `${texts.out}${texts.err}`.slice(-2_000),
    [Symbol.asyncDispose]: async () => void (await stop()),
  };
}
