// test: what the real servers of connector tests share. Each listens on loopback, keeps its data in a
// temporary folder, runs in a time zone other than UTC, and has accounts with few privileges.

import { type ChildProcess, type SpawnOptions, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { chownSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { until } from "../../support/until.ts";

/** Three and a half hours behind UTC, with daylight saving time. */
export const serverTimeZone = "America/St_Johns";

const startTimeoutMs = 180_000;
const nobody = 65_534;

/** For `spawn`. Several servers refuse to run as root. */
export const unprivileged: { uid?: number; gid?: number } =
  process.getuid?.() === 0 ? { uid: nobody, gid: nobody } : {};

export function serverFolder(): string {
  return mkdtempSync(join(tmpdir(), "ottla-server-"));
}

/** Hands a folder and its contents over to the `unprivileged` user. */
export function giveAway(folder: string): void {
  if (unprivileged.uid === undefined) return;
  chownSync(folder, nobody, nobody);
  for (const name of readdirSync(folder, { recursive: true })) {
    chownSync(join(folder, String(name)), nobody, nobody);
  }
}

/** Runs a command to its end, and throws its output if it fails. */
export async function run(command: string, args: readonly string[], options: SpawnOptions): Promise<void> {
  const child = new ServerProcess(command, args, options);
  if ((await child.exited) !== 0) throw new Error(`${command} failed: ${child.output}`);
}

export interface Installation {
  readonly folder: string;
  /** Why it could not be installed, for `skipWhen`; null if it is installed. */
  readonly missing: string | null;
}

/** Returns quickly if the server is already installed. */
export function install(name: "mysql" | "postgres-18" | "seaweedfs" | "opensearch" | "hdfs"): Installation {
  const script = fileURLToPath(new URL("install.sh", import.meta.url));
  const { status, stdout, stderr } = spawnSync("bash", [script, name], { encoding: "utf8" });
  if (status === 0) return { folder: stdout.trim(), missing: null };
  return {
    folder: "",
    missing: `test/connect/servers/install.sh ${name}: ${stderr.trim().split("\n").at(-1)}`,
  };
}

export class ServerProcess {
  readonly child: ChildProcess;
  /** The exit code; null after a signal. */
  readonly exited: Promise<number | null>;
  /** The end of what it has printed. */
  output = "";
  readonly #command: string;

  constructor(command: string, args: readonly string[], options: SpawnOptions) {
    this.#command = command;
    this.child = spawn(command, args, {
      ...options,
      env: { ...process.env, TZ: serverTimeZone, ...options.env },
    });
    const keep = (chunk: Buffer): void => {
      this.output = (this.output + String(chunk)).slice(-8_000);
    };
    this.child.stdout?.on("data", keep);
    this.child.stderr?.on("data", keep);
    const kill = (): void => void this.child.kill("SIGKILL");
    process.once("exit", kill);
    this.exited = once(this.child, "exit").then(([code]) => {
      process.off("exit", kill);
      return code as number | null;
    });
  }

  /** Calls `probe` until it no longer throws or returns false. */
  async until(probe: () => unknown): Promise<void> {
    const hasEnded = () => this.child.exitCode !== null || this.child.signalCode !== null;
    try {
      await until("it is ready", async () => hasEnded() || (await probe()) !== false, {
        timeoutMs: startTimeoutMs,
        intervalMs: 100,
        retriesErrors: true,
      });
      if (hasEnded()) throw new Error("it has ended");
    } catch (error) {
      this.child.kill("SIGKILL");
      throw new Error(`${this.#command} did not start: ${error}\n${this.output}`);
    }
  }

  async stop(signal: NodeJS.Signals): Promise<void> {
    this.child.kill(signal);
    await this.exited;
  }

  async remove(folder: string, signal: NodeJS.Signals = "SIGKILL"): Promise<void> {
    await this.stop(signal);
    rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
  }
}
