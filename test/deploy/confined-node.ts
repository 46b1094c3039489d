// test: runs a node like the systemd units and the chart: as a user without privileges, on a file system
// that is read-only except for its data folder and a temporary one. Needs root on Linux, for the mounts.

import { type ChildProcess, spawn, spawnSync } from "node:child_process";
import { chmodSync, chownSync, mkdirSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { until } from "../support/until.ts";

const launcher = fileURLToPath(new URL("../../bin/ottla.mjs", import.meta.url));
const user = 1000;

/**
 * Makes everything but $1 and $2 read-only, in the shell's own mount namespace, and runs the other
 * arguments.
 */
const readOnlyBut = [
  'mount --bind "$1" "$1" && mount --bind "$2" "$2"',
  "mount -o remount,ro,bind /",
  "shift 2",
  `exec setpriv --reuid ${user} --regid ${user} --clear-groups --no-new-privs --bounding-set -all "$@"`,
].join(" && ");

const within = (...args: string[]): string[] => ["--mount", "sh", "-c", readOnlyBut, "sh", ...args];

/** Why a confined node cannot run here; null if it can. */
export function whyNotConfined(): string | null {
  const folder = tmpdir();
  const readScript = "require('node:fs').readFileSync(process.argv[1])";
  const command = [process.execPath, "-e", readScript, launcher];
  const tried = spawnSync("unshare", within(folder, folder, ...command), { encoding: "utf8" });
  if (tried.status === 0) return null;
  const [reason] = (tried.stderr || "unshare is missing").trim().split("\n");
  return `a node cannot be run by another user on a read-only file system here (${reason})`;
}

export class ConfinedNode {
  readonly data: string;
  output = "";
  readonly #child: ChildProcess;
  readonly #exited: Promise<number | null>;

  /** `through`: a command that starts the node, for example strace. */
  constructor(options: { folder: string; env: Readonly<Record<string, string>>; through?: string[] }) {
    this.data = join(options.folder, "data");
    const temporary = join(options.folder, "tmp");
    // By default only root can enter the folder of the test.
    chmodSync(options.folder, 0o755);
    for (const folder of [this.data, temporary]) {
      mkdirSync(folder);
      chownSync(folder, user, user);
    }
    const command = [...(options.through ?? []), process.execPath, launcher, "start"];
    this.#child = spawn("unshare", within(this.data, temporary, ...command), {
      env: {
        PATH: process.env.PATH,
        TMPDIR: temporary,
        HOME: this.data,
        KAFKA_LOG_DIRS: join(this.data, "logs"),
        ...options.env,
      },
      detached: true,
    });
    for (const stream of [this.#child.stdout!, this.#child.stderr!])
      stream.on("data", (text) => (this.output += text));
    this.#exited = new Promise((resolve) => this.#child.once("exit", (code) => resolve(code)));
  }

  async ready(http: string): Promise<void> {
    const isReady = async () => {
      if (this.#child.exitCode !== null)
        throw new Error(`it ended with ${this.#child.exitCode}: ${this.output}`);
      return (await fetch(`http://${http}/readyz`).catch(() => null))?.ok;
    };
    await until("the node is ready", isReady, { state: () => this.output });
  }

  /** Sends SIGTERM to the process group, and returns the exit code. */
  async stop(): Promise<number | null> {
    if (this.#child.exitCode === null) process.kill(-this.#child.pid!, "SIGTERM");
    const late = setTimeout(() => process.kill(-this.#child.pid!, "SIGKILL"), 30_000);
    const code = await this.#exited;
    clearTimeout(late);
    return code;
  }
}
