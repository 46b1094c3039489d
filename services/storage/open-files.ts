// shell: keeps a node within its limit of open files: shares the descriptors between log files and client
// connections, and reports when they are scarce.
import { type DescriptorBudget, descriptorBudget } from "../../base/descriptor-budget.ts";
import type { Env } from "../../base/ports/env.ts";

/** What Kafka's documentation recommends. */
const recommendedLimit = 100_000;

/** The open log files of the process. */
interface FilePool {
  readonly size: number;
  readonly evictions: number;
  setMax(max: number): void;
  onShortage: (code: string) => void;
}

interface OpenFilesOptions {
  readonly env: Pick<Env, "log" | "metrics">;
  readonly pool: FilePool;
  /** `ulimit -n` */
  readonly limit: number;
  /** max.connections */
  readonly connectionsMax: number;
}

export class OpenFiles {
  /** max.connections, or what the limit allows of it. */
  readonly clientConnectionsMax: number;
  readonly httpConnectionsMax: number;
  readonly #pool: FilePool;
  readonly #budget: DescriptorBudget;

  constructor({ env: { log, metrics }, pool, limit, connectionsMax }: OpenFilesOptions) {
    this.#pool = pool;
    this.#budget = descriptorBudget(limit);
    this.httpConnectionsMax = this.#budget.httpConnectionsMax;
    this.clientConnectionsMax = Math.min(connectionsMax, this.#budget.clientConnectionsMax);
    const remedy = `Raise it to ${recommendedLimit} or more (ulimit -n, or LimitNOFILE of a systemd unit)`;
    if (this.clientConnectionsMax < connectionsMax) {
      log.warn(
        { limit, "max.connections": connectionsMax },
        `the open file limit is low: this node accepts only ${this.clientConnectionsMax} client ` +
          `connections, and slows down when connections and partitions together exceed about ` +
          `${this.#budget.shared}. ${remedy}`,
      );
    }
    pool.onShortage = (code) => {
      const text =
        code === "ENFILE"
          ? "the machine is out of file descriptors; this node keeps fewer log files open. Raise fs.file-max"
          : `this process has reached its open file limit, and keeps fewer log files open. ${remedy}`;
      log.warn({ code, limit }, text);
    };
    metrics.observed("ottla_log_open_files", "Log files that hold a file descriptor", [], () => [
      { labels: {}, value: pool.size },
    ]);
    const help = "Times a log file was closed to stay within the open file limit";
    metrics.observed("ottla_log_file_evictions", help, [], () => [{ labels: {}, value: pool.evictions }]);
  }

  /** Log files give up descriptors for new client connections, and get those of closed ones. */
  setConnectionCount(count: number): void {
    this.#pool.setMax(this.#budget.shared - count);
  }
}
