// The logger of a `Kafka` object: levels, namespaces, and the function from `logCreator` that writes entries.
import type { LogEntry, Logger, logCreator } from "kafkajs";
import { logLevel } from "./constants.ts";

type Label = Exclude<keyof typeof logLevel, "NOTHING">;

const consoleMethods = { ERROR: "error", WARN: "warn", INFO: "info", DEBUG: "log" } as const;

function writeToConsole({ namespace, label, log }: LogEntry): void {
  const message = namespace ? `[${namespace}] ${log.message}` : log.message;
  console[consoleMethods[label as Label]](JSON.stringify({ level: label, ...log, message }));
}

/** KAFKAJS_LOG_LEVEL overrides every level that the program sets when it creates a logger. */
function levelOr<T>(given: T): number | T {
  const name = process.env.KAFKAJS_LOG_LEVEL?.toUpperCase() ?? "";
  return Object.hasOwn(logLevel, name) ? logLevel[name as keyof typeof logLevel] : given;
}

export function createLogger(
  level: number = logLevel.INFO,
  creator: logCreator = () => writeToConsole,
): Logger {
  let rootLevel = levelOr(level);
  const write = creator(rootLevel);
  const loggerOf = (namespace: string | undefined, ownLevel: number | undefined): Logger => {
    const method =
      (label: Label) =>
      (message: string, extra?: object): void => {
        if (logLevel[label] > (ownLevel ?? rootLevel)) return;
        const log = { timestamp: new Date().toISOString(), logger: "kafkajs", message, ...extra };
        write({ namespace, level: logLevel[label], label, log } as LogEntry);
      };
    return {
      info: method("INFO"),
      error: method("ERROR"),
      warn: method("WARN"),
      debug: method("DEBUG"),
      namespace: (name, namespaceLevel) => loggerOf(name, levelOr(namespaceLevel)),
      setLogLevel: (newLevel) => {
        rootLevel = newLevel;
      },
    };
  };
  return loggerOf(undefined, undefined);
}
