// core: the last lines of the worker's log, for `ottla connect logs`.
import type { Clock } from "../../base/ports/clock.ts";
import type { Log, LogFields } from "../../base/ports/log.ts";

const linesMax = 2_000;

export interface WorkerLogLine {
  /** Counts up; `since` takes it. */
  readonly id: number;
  readonly time: string;
  readonly level: string;
  readonly connector: string | null;
  readonly task: number | null;
  readonly message: string;
}

export class LogLines {
  readonly #lines: WorkerLogLine[] = [];
  #id = 0;

  /** A log that also keeps its lines here. */
  keep(log: Log, clock: Clock, own: LogFields = {}): Log {
    const write =
      (level: "debug" | "info" | "warn" | "error") =>
      (fields: LogFields, message: string): void => {
        log[level](fields, message);
        if (level !== "debug") this.#add(level, { ...own, ...fields }, message, clock);
      };
    return {
      debug: write("debug"),
      info: write("info"),
      warn: write("warn"),
      error: write("error"),
      child: (fields) => this.keep(log.child(fields), clock, { ...own, ...fields }),
    };
  }

  #add(level: string, { connector, task, reason }: LogFields, message: string, clock: Clock): void {
    this.#id++;
    this.#lines.push({
      id: this.#id,
      time: new Date(clock.wallMs()).toISOString(),
      level,
      connector: typeof connector === "string" ? connector : null,
      task: typeof task === "number" ? task : null,
      message: typeof reason === "string" ? `${message}: ${reason}` : message,
    });
    if (this.#lines.length > linesMax) this.#lines.shift();
  }

  /** `connector` null: of all. */
  since(id: number, connector: string | null): WorkerLogLine[] {
    return this.#lines.filter((line) => line.id > id && (connector === null || line.connector === connector));
  }
}
