// test: delays or fails system calls of a running process with strace, in all its threads, on all files or
// on one.
import { type ChildProcess, spawn, spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { temporaryFolder } from "./running-cluster.ts";

const tried = spawnSync("strace", ["-qq", "-o", "/dev/null", "-e", "inject=fsync:delay_enter=1", "true"]);

export const missingStrace: string | null =
  process.platform === "linux" && tried.status === 0
    ? null
    : "strace is not installed (apt-get install strace), or may not attach to processes";

export class InjectedCalls {
  readonly #scratch = temporaryFolder("ottla-strace-");
  readonly #trace = join(this.#scratch.path, "trace");
  readonly #strace: ChildProcess;
  readonly #exited: Promise<void>;
  #output = "";

  private constructor(pid: number, calls: string, what: string, path: string | null) {
    const where = path === null ? [] : ["-P", path];
    const inject = ["-e", `trace=${calls}`, "-e", `inject=${calls}:${what}`];
    this.#strace = spawn("strace", ["-f", "-p", String(pid), "-o", this.#trace, ...where, ...inject], {
      stdio: ["ignore", "ignore", "pipe"],
    });
    this.#strace.stderr!.on("data", (text) => (this.#output += text));
    this.#exited = new Promise((resolve) => this.#strace.once("close", () => resolve()));
  }

  /**
   * `calls`: names, separated by commas. `what`: an injection of strace, like "delay_enter=1000" (us) or
   * "error=EIO".
   */
  static async begin(options: {
    pid: number;
    calls: string;
    what: string;
    path?: string;
  }): Promise<InjectedCalls> {
    const injected = new InjectedCalls(options.pid, options.calls, options.what, options.path ?? null);
    const deadline = performance.now() + 20_000;
    while (!injected.#output.includes("attached")) {
      if (performance.now() > deadline || injected.#strace.exitCode !== null) {
        await injected.release();
        throw new Error(`strace could not attach to ${options.pid}: ${injected.#output}`);
      }
      await new Promise((resolve) => setTimeout(resolve, 10));
    }
    return injected;
  }

  /** The number of calls that were delayed or failed so far. */
  get count(): number {
    return readFileSync(this.#trace, "utf8").split(/\((?:DELAYED|INJECTED)\)/).length - 1;
  }

  /** Detaches from the process. Returns the final count. */
  async release(): Promise<number> {
    this.#strace.kill("SIGTERM");
    await this.#exited;
    const { count } = this;
    this.#scratch[Symbol.dispose]();
    return count;
  }
}
