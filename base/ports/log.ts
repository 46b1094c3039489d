// port: the log of the process. One call logs one event, with a message and fields. Records never go there.

export type LogLevel = "trace" | "debug" | "info" | "warn" | "error";

export type LogFields = Readonly<Record<string, unknown>>;

export interface Log {
  debug(fields: LogFields, message: string): void;
  info(fields: LogFields, message: string): void;
  warn(fields: LogFields, message: string): void;
  error(fields: LogFields, message: string): void;
  /** Like `info`, but at any log level. It is for audit events. Absent: they go to `info`. */
  always?(fields: LogFields, message: string): void;
  /** A logger that adds these fields to each event. */
  child(fields: LogFields): Log;
}
