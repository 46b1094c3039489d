// A broker as a child process: start, signals, stop, and checks whether it runs and is ready. The
// child has an IPC channel to its parent and stops when the parent ends, so that no broker outlives a test.
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { closeSync, openSync, readFileSync } from "node:fs";
import { get } from "node:http";
import { fileURLToPath } from "node:url";
import { fullSpeed, isSlowed, type Slowness } from "../../../services/faults/slowness.ts";

/** The built package is one folder deeper than the sources. */
const root = import.meta.url.endsWith(".ts") ? "../../.." : "../../../..";
export const launcher: string = fileURLToPath(new URL(`${root}/bin/ottla.mjs`, import.meta.url));

export interface BrokerExit {
  code: number | null;
  signal: NodeJS.Signals | null;
}

export class BrokerProcess {
  readonly id: number;
  readonly pid: number;
  /** Resolves when the process has ended. */
  readonly exited: Promise<BrokerExit>;
  #child: ChildProcess;
  #exit: BrokerExit | null = null;
  #slowness = fullSpeed;

  private constructor(id: number, child: ChildProcess) {
    this.id = id;
    this.pid = child.pid ?? 0;
    this.#child = child;
    this.exited = new Promise((resolve) => {
      child.once("exit", (code, signal) => resolve((this.#exit = { code, signal })));
      child.once("error", () => resolve((this.#exit = { code: 1, signal: null })));
    });
  }

  static start(options: {
    id: number;
    properties: string;
    log: string;
    environment?: Readonly<Record<string, string>>;
    /** bin/ottla.mjs of another release; by default that of this one. */
    launcher?: string | undefined;
    /** If true, Ctrl-C at the terminal does not reach the broker. */
    isApart?: boolean | undefined;
  }): BrokerProcess {
    // It may get audit events.
    const log = openSync(options.log, "a", 0o660);
    const child = spawn(
      process.execPath,
      [options.launcher ?? launcher, "start", "--config", options.properties],
      {
        stdio: ["ignore", log, log, "ipc"],
        detached: options.isApart ?? false,
        env: {
          ...process.env,
          UV_THREADPOOL_SIZE: process.env.UV_THREADPOOL_SIZE ?? "64",
          ...options.environment,
          OTTLA_CHILD: "1",
          OTTLA_DEV_BROKER: "1",
        },
      },
    );
    closeSync(log);
    return new BrokerProcess(options.id, child);
  }

  get exit(): BrokerExit | null {
    return this.#exit;
  }

  signal(name: NodeJS.Signals): void {
    if (this.#exit === null) this.#child.kill(name);
  }

  /** Returns the whole new state. */
  slow(change: Partial<Slowness>): Slowness {
    this.#slowness = { ...this.#slowness, ...change };
    // The callback takes the error if the process has just ended.
    this.#child.send(this.#slowness, () => {});
    return this.#slowness;
  }

  /** Undoes a pause and any slowness. */
  release(): void {
    this.signal("SIGCONT");
    if (isSlowed(this.#slowness)) this.slow(fullSpeed);
  }

  /** Sends SIGTERM, and SIGKILL if the process still runs after `graceMs`. */
  async stop(graceMs: number): Promise<BrokerExit> {
    // A paused process handles SIGTERM only after it continues.
    this.release();
    this.signal("SIGTERM");
    const timer = setTimeout(() => this.signal("SIGKILL"), graceMs);
    try {
      return await this.exited;
    } finally {
      clearTimeout(timer);
    }
  }
}

/**
 * The local address of the check. A connection from 127.0.0.1 could take the port on which the broker is
 * about to listen. Linux has other loopback addresses. Undefined leaves the choice to the system.
 */
let from = process.platform === "linux" ? "127.0.0.2" : undefined;
const requestTimeoutMs = 1_000;
const responseBytesMax = 64 * 1024;

/** Returns null if the broker is ready, else the reason. */
export function notReady(http: string): Promise<string | null> {
  const url = new URL(`http://${http}/readyz`);
  const localAddress = url.hostname === "127.0.0.1" ? from : undefined;
  const signal = AbortSignal.timeout(requestTimeoutMs);
  return new Promise((resolve) => {
    const fail = (error: Error): void => resolve(error.message);
    const request = get(url, { localAddress, agent: false, signal }, (response) => {
      let text = "";
      response.setEncoding("utf8").on("data", (part: string) => {
        text += part;
        if (text.length > responseBytesMax) request.destroy(new Error("the response is too large"));
      });
      response.on("end", () => resolve(response.statusCode === 200 ? null : text)).on("error", fail);
    });
    request.on("error", (error: NodeJS.ErrnoException) => {
      // Some systems have only one loopback address.
      if (error.code === "EADDRNOTAVAIL") from = undefined;
      fail(error);
    });
  });
}

export function isProcessAlive(pid: number): boolean {
  try {
    process.kill(pid, 0);
  } catch (error) {
    // A process of another user exists too.
    if ((error as NodeJS.ErrnoException).code !== "EPERM") return false;
  }
  return !isZombie(pid);
}

/** A zombie: the process has ended, but its parent has not read the exit code yet. */
function isZombie(pid: number): boolean {
  try {
    return readFileSync(`/proc/${pid}/stat`, "utf8").split(") ").at(-1)!.startsWith("Z");
  } catch {
    return false;
  }
}

export interface ProcessInfo {
  readonly parentPid: number;
  /** Stopped by a signal such as SIGSTOP. */
  readonly isPaused: boolean;
  /** Its arguments, as one text. */
  readonly command: string;
}

/** Reads /proc on Linux, and runs `ps` elsewhere. Null if the process has ended. */
export function describeProcess(pid: number): ProcessInfo | null {
  try {
    const [state = "", parent, ...command] = process.platform === "linux" ? fromProc(pid) : fromPs(pid);
    if (state.startsWith("Z")) return null;
    return { parentPid: Number(parent), isPaused: state.startsWith("T"), command: command.join(" ") };
  } catch {
    return null;
  }
}

function fromProc(pid: number): string[] {
  const stateAndParent = readFileSync(`/proc/${pid}/stat`, "utf8").split(") ").at(-1)!.split(" ", 2);
  return [...stateAndParent, ...readFileSync(`/proc/${pid}/cmdline`, "utf8").split("\0")];
}

function fromPs(pid: number): string[] {
  const columns = ["-o", "stat=", "-o", "ppid=", "-o", "args="];
  return execFileSync("ps", ["-ww", ...columns, "-p", String(pid)], { encoding: "utf8", stdio: "pipe" })
    .trim()
    .split(/\s+/);
}
