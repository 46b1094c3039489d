// test: measures how long the main thread of a process works without returning to its event loop. The measure
// is the thread's CPU time, so other programs on a busy machine do not add to it.
//
//   using holds = new ThreadHolds();
//   await using running = await runCluster({ brokers: 1, environment: holds.environment });
//   const { heldMs } = await holds.during([pid], () => sendRequest());
import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { until } from "../support/until.ts";

/** Two thirds of the default `broker.session.timeout.ms`, after which a silent broker is fenced. */
export const holdMaxMs = 1_000;

const heapMegabytes = 256;
const probe = new URL("./thread-hold-probe.ts", import.meta.url).href;

export class ThreadHolds implements Disposable {
  readonly #folder = mkdtempSync(join(tmpdir(), "ottla-holds-"));

  /** For the processes to measure. It also limits their heap. */
  readonly environment: Readonly<Record<string, string>> = {
    NODE_OPTIONS: `--max-old-space-size=${heapMegabytes} --import=${probe}`,
    OTTLA_TEST_HOLD_FOLDER: this.#folder,
  };

  /** Runs `work`, and returns the longest hold in any of the processes. Rejects if one has ended. */
  async during<Result>(
    pids: readonly number[],
    work: () => Promise<Result>,
  ): Promise<{ result: Result; heldMs: number }> {
    await this.take(pids);
    const result = await work();
    return { result, heldMs: await this.take(pids) };
  }

  /** The longest hold in any of the processes since the last call. They must have finished starting. */
  async take(pids: readonly number[]): Promise<number> {
    return Math.round(Math.max(...(await Promise.all(pids.map((pid) => this.#takeOne(pid))))));
  }

  async #takeOne(pid: number): Promise<number> {
    const file = join(this.#folder, `hold-${pid}`);
    signal(pid, "SIGUSR2");
    const hasAnswered = (): boolean => {
      signal(pid, 0);
      return existsSync(file);
    };
    await until(`process ${pid} reports its longest hold`, hasAnswered, {
      timeoutMs: 120_000,
      intervalMs: 2,
    });
    const heldMs = Number(readFileSync(file, "utf8"));
    rmSync(file);
    return heldMs;
  }

  [Symbol.dispose](): void {
    rmSync(this.#folder, { recursive: true, force: true });
  }
}

function signal(pid: number, name: "SIGUSR2" | 0): void {
  try {
    process.kill(pid, name);
  } catch (cause) {
    throw new Error(`process ${pid} has ended, perhaps because its heap was full`, { cause });
  }
}
