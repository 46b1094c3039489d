// adapter: the log of the process, written by pino: JSON lines on stderr, or coloured text on a terminal.
import type { DestinationStream, Logger } from "pino";
import type { Log, LogFields, LogLevel } from "../ports/log.ts";
import { loadLibrary } from "./load-library.ts";

/** "auto": pretty on a terminal, JSON elsewhere. */
export type LogFormat = "json" | "pretty" | "auto";

interface LogOptions {
  level: LogLevel;
  format: LogFormat;
  /** Added to each line. */
  fields: LogFields;
  /** Instead of stderr. */
  destination?: DestinationStream;
}

const order: Readonly<Record<LogLevel, number>> = { trace: 0, debug: 1, info: 2, warn: 3, error: 4 };

export function realLog(options: LogOptions): Log {
  return new PinoLog(options.level, () => openPino(options));
}

class PinoLog implements Log {
  private readonly level: LogLevel;
  private readonly make: () => Logger;
  private made: Logger | null = null;

  constructor(level: LogLevel, make: () => Logger) {
    this.level = level;
    this.make = make;
  }

  debug(fields: LogFields, message: string): void {
    if (order[this.level] <= order.debug) this.logger().debug(fields, message);
  }

  info(fields: LogFields, message: string): void {
    if (order[this.level] <= order.info) this.logger().info(fields, message);
  }

  warn(fields: LogFields, message: string): void {
    if (order[this.level] <= order.warn) this.logger().warn(fields, message);
  }

  error(fields: LogFields, message: string): void {
    this.logger().error(fields, message);
  }

  always(fields: LogFields, message: string): void {
    this.logger().info(fields, message);
  }

  child(fields: LogFields): Log {
    return new PinoLog(this.level, () => this.logger().child(fields));
  }

  private logger(): Logger {
    return (this.made ??= this.make());
  }
}

/** Escapes control characters (C1) that pino-pretty would pass on: a terminal may run them as commands. */
function withoutC1(line: string): string {
  return line.replace(/[\u0080-\u009f]/g, (c) => `\\\\u00${c.charCodeAt(0).toString(16)}`);
}

/** pino logs all levels. PinoLog filters them, so that pino is not loaded until a line is written. */
function openPino(options: LogOptions): Logger {
  const { pino } = loadLibrary("pino") as typeof import("pino");
  const settings = {
    level: "trace",
    base: options.fields,
    timestamp: pino.stdTimeFunctions.isoTime,
    formatters: { level: (label: string) => ({ level: label }) },
    serializers: { err: pino.stdSerializers.err, error: pino.stdSerializers.err },
  };
  const isPretty = options.format === "pretty" || (options.format === "auto" && process.stderr.isTTY);
  if (isPretty) {
    const pretty = loadLibrary("pino-pretty") as typeof import("pino-pretty");
    const destination = options.destination ?? 2;
    const stream = pretty({ destination, sync: true, errorLikeObjectKeys: ["err", "error"] });
    return pino({ ...settings, hooks: { streamWrite: withoutC1 } }, stream);
  }
  // Synchronous, so that the last lines of a process are written before it ends.
  return pino(settings, options.destination ?? pino.destination({ dest: 2, sync: true }));
}
