// core: errors of Streams. Each message names the operator, the place and the remedy.

const codes = {
  /** The topology cannot work as it is defined. */
  INVALID_TOPOLOGY: true,
  /** An option of `run` or of an operator is wrong. */
  INVALID_OPTION: true,
  /** A function of the program threw. */
  STEP_FAILED: true,
  /** A topic is missing, or has another number of partitions than it needs. */
  WRONG_TOPIC: true,
  /** The state folder is in use, damaged, or belongs to another application; or a changelog is cut short. */
  STATE_UNUSABLE: true,
  /** The topology does not fit the state or the topics that an earlier version has left. */
  CHANGED_TOPOLOGY: true,
  /** A store is not on this instance, or not ready. */
  STORE_UNAVAILABLE: true,
  CLOSED: true,
} as const;

export type StreamsErrorCode = keyof typeof codes;

export class StreamsError extends Error {
  readonly code: StreamsErrorCode;

  constructor(code: StreamsErrorCode, message: string, cause?: unknown) {
    super(message, cause === undefined ? undefined : { cause });
    this.name = "StreamsError";
    this.code = code;
  }
}

/** Programs also throw plain objects, such as `{ status: 503, message: "unavailable" }`. */
export function messageOf(thrown: unknown): string {
  if (typeof thrown !== "object" || thrown === null) return String(thrown);
  const { message } = thrown as { message?: unknown };
  return typeof message === "string" ? message : "an object without a message was thrown";
}

/** For messages: a string is quoted, so that "1" can be told from 1. */
export function showValue(value: unknown): string {
  if (typeof value === "bigint") return `${value}n`;
  return typeof value === "string" ? JSON.stringify(value) : String(value);
}

export function topologyError(message: string): StreamsError {
  return new StreamsError("INVALID_TOPOLOGY", message);
}

/** A function of the program threw while it worked on a record. */
export class StepError extends StreamsError {
  /** The name of the operator. */
  readonly step: string;

  constructor(step: string, cause: unknown) {
    super("STEP_FAILED", `${step}: ${messageOf(cause)}`, cause);
    this.name = "StepError";
    this.step = step;
  }
}
