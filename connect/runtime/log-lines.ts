// core: the worker's log. It applies the levels of /admin/loggers, and keeps the latest lines for
// `ottla connect logs`.
import type { Clock } from "../../base/ports/clock.ts";
import type { Log, LogFields } from "../../base/ports/log.ts";

const linesMax = 2_000;
const messageLengthMax = 10_000;

export const logLevels = ["TRACE", "DEBUG", "INFO", "WARN", "ERROR", "FATAL", "OFF"];

/** Every line belongs to these loggers. */
const workerLoggers = ["org.apache.kafka.connect", "ottla.connect"];

type Level = "debug" | "info" | "warn" | "error";

/** A log that passes each line to `write`, with the fields of its ancestors. */
export function logThrough(
  write: (level: Level, fields: LogFields, message: string) => void,
  inherited: LogFields = {},
): Log {
  const at = (level: Level) => (fields: LogFields, message: string) =>
    write(level, { ...inherited, ...fields }, message);
  return {
    debug: at("debug"),
    info: at("info"),
    warn: at("warn"),
    error: at("error"),
    child: (fields) => logThrough(write, { ...inherited, ...fields }),
  };
}

export interface WorkerLogLine {
  /** Increases with each line. */
  readonly id: number;
  readonly time: string;
  readonly level: string;
  readonly connector: string | null;
  readonly task: number | null;
  readonly message: string;
}

export interface LoggerLevel {
  readonly level: string;
  readonly lastModified: number | null;
}

const contains = (namespace: string, logger: string): boolean =>
  namespace === "root" || logger === namespace || logger.startsWith(`${namespace}.`);

export class LogLines {
  readonly log: Log;
  readonly #clock: Clock;
  readonly #classesOf: (connector: string) => readonly string[];
  readonly #lines: WorkerLogLine[] = [];
  /** In the order in which they were set. The last one that covers a line decides. */
  readonly #loggers = new Map<string, LoggerLevel>(
    ["root", ...workerLoggers].map((name) => [name, { level: "INFO", lastModified: null }]),
  );
  #id = 0;

  /** A connector's lines also belong to `ottla.connect.<name>` and to the loggers of `classesOf(name)`. */
  constructor(output: Log, clock: Clock, classesOf: (connector: string) => readonly string[]) {
    this.#clock = clock;
    this.#classesOf = classesOf;
    this.log = logThrough((level, fields, message) => {
      if (!this.#isEnabled(level, fields)) return;
      output[level](fields, message);
      this.#keep(level, fields, message);
    });
  }

  get loggers(): ReadonlyMap<string, LoggerLevel> {
    return this.#loggers;
  }

  #loggersOf(connector: unknown): readonly string[] {
    if (typeof connector !== "string") return workerLoggers;
    return [...workerLoggers, `ottla.connect.${connector}`, ...this.#classesOf(connector)];
  }

  #isEnabled(level: Level, { connector }: LogFields): boolean {
    const own = this.#loggersOf(connector);
    const [, threshold] = [...this.#loggers].findLast(([namespace]) =>
      own.some((logger) => contains(namespace, logger)),
    )!;
    return logLevels.indexOf(level.toUpperCase()) >= logLevels.indexOf(threshold.level);
  }

  /**
   * Sets the level of a logger and its descendants, and returns their names. Logs a warning if that affects
   * neither the worker nor one of `connectors`.
   */
  setLevel(namespace: string, level: string, connectors: readonly string[]): string[] {
    const existing = [null, ...connectors].flatMap((connector) => this.#loggersOf(connector));
    if (!existing.some((logger) => contains(namespace, logger))) {
      const known = "Use root, ottla.connect.<connector name> or a connector's class.";
      this.log.warn({}, `Nothing writes to the logger ${namespace} at the moment. ${known}`);
    }
    const changed = [...new Set([namespace, ...this.#loggers.keys()])].filter((name) =>
      contains(namespace, name),
    );
    const lastModified = this.#clock.wallMs();
    for (const name of changed) {
      this.#loggers.delete(name);
      this.#loggers.set(name, { level, lastModified });
    }
    return changed.sort();
  }

  #keep(level: Level, { connector, task, reason }: LogFields, message: string): void {
    this.#id++;
    this.#lines.push({
      id: this.#id,
      time: new Date(this.#clock.wallMs()).toISOString(),
      level,
      connector: typeof connector === "string" ? connector : null,
      task: typeof task === "number" ? task : null,
      message: (typeof reason === "string" ? `${message}: ${reason}` : message).slice(0, messageLengthMax),
    });
    if (this.#lines.length > linesMax) this.#lines.shift();
  }

  /** The lines after `id`, of one connector or, with null, of the whole worker. */
  since(id: number, connector: string | null): WorkerLogLine[] {
    return this.#lines.filter((line) => line.id > id && (connector === null || line.connector === connector));
  }
}
