// test: makes disk calls of one broker process fail, with Debian's fiu-utils: a library that is loaded
// before libc, and gets commands through named pipes. Node, libuv and the disk are the real ones.
//
// It can fail open, pread, pwrite, fsync, ftruncate, rename and unlink, and make pread and pwrite do only
// part of their work. It cannot fail mkdir, stat, statfs and scandir, cannot select paths (calls of LevelDB
// fail too), and cannot delay calls. write(2) without a position must not fail: Node uses it internally,
// and aborts.
import { execFile, spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";

const libraries = ["/usr/lib/fiu/fiu_run_preload.so", "/usr/lib/fiu/fiu_posix_preload.so"];

const hasFiu =
  spawnSync("fiu-ls", [], { stdio: "ignore" }).error === undefined &&
  libraries.every((path) => existsSync(path));
export const missingFiu: string | null = hasFiu
  ? null
  : "fiu-utils is not installed (apt-get install fiu-utils)";

/** The error numbers of Linux. */
export const errno = { EIO: 5, ENOSPC: 28 };

/** A kind of call that fails with this probability. */
export interface DiskFault {
  readonly point: string;
  readonly error?: keyof typeof errno;
  readonly probability: number;
}

function command({ point, error, probability }: DiskFault): string {
  const info = error === undefined ? "" : `,failinfo=${errno[error]}`;
  return `enable_random name=${point},probability=${probability}${info}`;
}

export class Fiu {
  /** The environment of processes whose calls can fail, as `fiu-run -x` sets it. */
  readonly environment: Readonly<Record<string, string>>;
  readonly #pipes: string;

  constructor(folder: string) {
    this.#pipes = join(folder, "fiu");
    this.environment = { LD_PRELOAD: libraries.join(" "), FIU_CTRL_FIFO: this.#pipes, FIU_ENABLE: "" };
  }

  async enable(pid: number, fault: DiskFault): Promise<void> {
    await this.#send(pid, command(fault));
  }

  async disable(pid: number, fault: DiskFault): Promise<void> {
    await this.#send(pid, `disable name=${fault.point}`);
  }

  async #send(pid: number, text: string): Promise<void> {
    const { stdout } = await promisify(execFile)("fiu-ctrl", ["-f", this.#pipes, "-c", text, String(pid)], {
      timeout: 10_000,
    });
    // The exit code is 0 even after an error.
    if (stdout !== "") throw new Error(`fiu-ctrl: ${text}: ${stdout.trim()}`);
  }
}
