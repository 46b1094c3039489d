// Stops a command on SIGINT, SIGTERM or SIGHUP, when its parent is killed, or when its output is closed.
import { existsSync, readFileSync } from "node:fs";

export const signals = ["SIGINT", "SIGTERM", "SIGHUP"] as const;
/** One key press can arrive twice: from the terminal, and from a parent process such as npm. */
export const sameKeyMs = 300;
/** The exit code that shells use for Ctrl-C. */
export const interruptedCode = 130;

export class EndSignals implements Disposable {
  /** Resolves with the first signal. */
  readonly received: Promise<NodeJS.Signals>;
  #firstSignalMs = Number.NaN;
  readonly #resolve: (signal: NodeJS.Signals) => void;
  readonly #onSignal = (signal: NodeJS.Signals): void => {
    if (performance.now() - this.#firstSignalMs > sameKeyMs) process.exit(interruptedCode);
    if (Number.isNaN(this.#firstSignalMs)) this.#firstSignalMs = performance.now();
    this.#resolve(signal);
  };

  constructor() {
    const { promise, resolve } = Promise.withResolvers<NodeJS.Signals>();
    this.received = promise;
    this.#resolve = resolve;
    for (const signal of signals) process.on(signal, this.#onSignal);
    // Writing to a closed terminal fails. The brokers must be stopped anyway.
    for (const stream of [process.stdout, process.stderr]) stream.on("error", () => {});
  }

  /** After the command has finished, a late signal does not change the exit code. */
  [Symbol.dispose](): void {
    for (const signal of signals) {
      if (!Number.isNaN(this.#firstSignalMs)) process.on(signal, () => process.exit());
      process.off(signal, this.#onSignal);
    }
  }
}

/** How long a command may take to finish after Ctrl-C. It is ample, unless a broker does not respond. */
const finishMs = 3_000;

/** For a command that runs until it is stopped. The first Ctrl-C ends it, even if it waits for a broker. */
export class StopRequest extends AbortController implements Disposable {
  #isFinished = false;
  readonly #consequence: string;
  readonly #onTerminate = (): void => this.abort();
  readonly #onInterrupt = (): void => {
    this.abort();
    setTimeout(() => this.#giveUp(), finishMs).unref();
  };

  /** `consequence` is printed if the command has not been disposed of in time. */
  constructor(consequence = "") {
    super();
    this.#consequence = consequence;
    process.once("SIGTERM", this.#onTerminate).once("SIGINT", this.#onInterrupt);
  }

  #giveUp(): void {
    if (this.#isFinished) process.exit();
    if (this.#consequence !== "") process.stderr.write(`ottla: ${this.#consequence}\n`);
    process.exit(interruptedCode);
  }

  [Symbol.dispose](): void {
    this.#isFinished = true;
    process.off("SIGTERM", this.#onTerminate).off("SIGINT", this.#onInterrupt);
    this.abort();
  }
}

/** The value of OTTLA_CHILD in a process that `startCommand` has started. */
export const childCommandMark = "command";

/** Sends SIGTERM to this process when its IPC channel closes. The channel does not keep it alive. */
function endWithChannel(): void {
  const end = (): void => void process.kill(process.pid, "SIGTERM");
  // Once the parent is gone, writing to these fails.
  for (const stream of [process.stdout, process.stderr]) stream.on("error", () => {});
  if (!process.connected) end();
  process.once("disconnect", end);
  process.channel?.unref();
}

const pollMs = 250;
/**
 * Between npm and a command there are a shell and often a program that sets variables or runs several
 * scripts.
 */
const depthMax = 6;

/**
 * Sends SIGTERM to this process when a shell, npm or npx that waits for it is gone. npx and `npm run` pass
 * SIGTERM only to the shell between them and the command, and a killed `bash -c` does not pass it on either.
 * Without this the command would continue, and no signal would reach it.
 */
export function endWithParent(): void {
  if (process.env.OTTLA_CHILD === childCommandMark && process.send !== undefined) {
    endWithChannel();
    return;
  }
  const parents = parentsToWatch(process.env);
  if (parents.length === 0) return;
  const poll = (): void => {
    if (parents.every((pid, at) => pid === (at === 0 ? process.ppid : parentOf(parents[at - 1]!)))) return;
    clearInterval(timer);
    process.kill(process.pid, "SIGTERM");
  };
  const timer = setInterval(poll, pollMs).unref();
}

/**
 * The nearest parent first. Empty if a script runs the command in the background: then it can outlive the
 * script.
 */
function parentsToWatch(environment: NodeJS.ProcessEnv): number[] {
  // With an older Node, bin/ottla.mjs starts this process and waits for it.
  const hasLauncher = environment.OTTLA_NODE === process.execPath;
  const isOfNpm = isForeground(environment.npm_lifecycle_script);
  if (!existsSync("/proc/self/stat")) return hasLauncher || isOfNpm ? [process.ppid] : [];
  const all: number[] = [];
  for (let pid = process.ppid; pid > 0 && all.length < depthMax; pid = parentOf(pid)) all.push(pid);
  const npm = isOfNpm ? all.findIndex(isNpm) : -1;
  if (npm >= 0) return all.slice(0, npm + 1);
  const other = all.findIndex((pid, at) => !(at === 0 && hasLauncher) && !isWaitingShell(pid));
  return other < 0 ? all : all.slice(0, other);
}

/** True if the script runs this command and waits for it. */
export function isForeground(script: string | undefined): boolean {
  if (script === undefined || !/(^|[\s'"/;&|(])ottla(\.mjs)?($|[\s'";&|)])/.test(script)) return false;
  return !/(^|[^&>])&($|[^&>\d])/.test(script);
}

/** 0 if there is no parent or the process is gone. */
function parentOf(pid: number): number {
  // The process name before these fields can contain spaces and parentheses.
  const fields = readProcess(pid, "stat").split(") ").at(-1)!.split(" ");
  return Number(fields[1] ?? 0);
}

function isNpm(pid: number): boolean {
  return /(^|[/\0])np[mx]($|[ \0]|-cli\.js)/.test(readProcess(pid, "cmdline"));
}

function isWaitingShell(pid: number): boolean {
  const [program = "", option, script] = readProcess(pid, "cmdline").split("\0");
  return /(^|[/-])(ba|da|z|k)?sh$/.test(program) && option === "-c" && isForeground(script);
}

function readProcess(pid: number, file: string): string {
  try {
    return readFileSync(`/proc/${pid}/${file}`, "utf8");
  } catch {
    return "";
  }
}

/** The exit code that shells use for SIGPIPE. */
const brokenPipeCode = 141;

function onOutputError(this: NodeJS.WriteStream, error: NodeJS.ErrnoException): void {
  // A command that has to clean up first listens for the error itself.
  if (this.listenerCount("error") > 1) return;
  if (error.code !== "EPIPE") throw error;
  // Without an exit code, the command was cut short and must not report success.
  process.exit(process.exitCode ?? brokenPipeCode);
}

/** Ends the command quietly when the reader of its output has gone, as with `| head`. */
export function endWithClosedOutput(): void {
  for (const stream of [process.stdout, process.stderr])
    stream.off("error", onOutputError).on("error", onOutputError);
}
