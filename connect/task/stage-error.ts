// core: why a record could not go on: where it was, at which step, what it begins with, and which setting
// helps.
import { jsonClass } from "../data/converters.ts";
import { ConfigError, DataError, fullMessage } from "../errors.ts";

/** Kafka Connect's names. */
export type Stage =
  | "KEY_CONVERTER"
  | "VALUE_CONVERTER"
  | "HEADER_CONVERTER"
  | "TRANSFORMATION"
  | "TASK_POLL"
  | "TASK_PUT"
  | "KAFKA_PRODUCE";

export interface RecordPosition {
  readonly topic: string;
  readonly partition: number;
  readonly offset: number;
}

const shownBytes = 60;

const stageTexts: Readonly<Record<Stage, string>> = {
  KEY_CONVERTER: "its key does not fit the converter",
  VALUE_CONVERTER: "its value does not fit the converter",
  HEADER_CONVERTER: "a header does not fit the converter",
  TRANSFORMATION: "a transform failed",
  TASK_POLL: "the connector could not read a record",
  TASK_PUT: "the connector refused it",
  KAFKA_PRODUCE: "it could not be written",
};

export interface StageDetails {
  readonly stage: Stage;
  /** Of the converter, transform or connector. */
  readonly className: string;
  /** The name that the configuration gives to the transform. */
  readonly alias?: string;
  readonly cause: unknown;
  /** Null: a record of a source. */
  readonly place: RecordPosition | null;
  /** The bytes, or a value, at which it failed. */
  readonly content: unknown;
}

/** The beginning of a value, as text without control characters. */
export function excerptOf(content: unknown): string {
  if (content === null || content === undefined) return "null";
  const text =
    content instanceof Uint8Array
      ? Buffer.from(content.subarray(0, shownBytes * 2)).toString("utf8")
      : typeof content === "string"
        ? content.slice(0, shownBytes * 2)
        : String(
            JSON.stringify(content, (_key, part) => (typeof part === "bigint" ? String(part) : part)),
          ).slice(0, shownBytes * 2);
  const cut = text.length > shownBytes ? `${text.slice(0, shownBytes)}…` : text;
  return JSON.stringify(cut);
}

function adviceFor({ stage, className, cause }: StageDetails): string {
  const part = stage === "KEY_CONVERTER" ? "key" : "value";
  if (className === jsonClass && (stage === "KEY_CONVERTER" || stage === "VALUE_CONVERTER")) {
    const message = fullMessage(cause);
    if (message.includes("schemas.enable")) return `Set ${part}.converter.schemas.enable=false.`;
    if (message.includes("not valid JSON")) {
      return `If it is plain text, set ${part}.converter=org.apache.kafka.connect.storage.StringConverter.`;
    }
  }
  return "errors.tolerance=all skips such records, and errors.deadletterqueue.topic.name keeps them.";
}

export class StageError extends Error {
  override readonly name = "StageError";
  readonly details: StageDetails;

  constructor(details: StageDetails) {
    const { place, stage, className, cause, content } = details;
    const where = place === null ? "" : `${place.topic}-${place.partition} at offset ${place.offset}: `;
    const simple = className.slice(className.lastIndexOf(".") + 1);
    const short = details.alias === undefined ? simple : `${simple} ${details.alias}`;
    const what = `${where}${stageTexts[stage]} (${stage}, ${short}): ${fullMessage(cause)}`;
    super(`${what}. It begins with ${excerptOf(content)}. ${adviceFor(details)}`, { cause });
    this.details = details;
  }
}

const errorsPackage = "org.apache.kafka.connect.errors.";

/** What Kafka Connect calls such an error. */
function exceptionClass(error: unknown): string {
  if (error instanceof DataError) return `${errorsPackage}DataException`;
  if (error instanceof ConfigError) return "org.apache.kafka.common.config.ConfigException";
  return `${errorsPackage}ConnectException`;
}

/** Kafka Connect's headers of a dead letter. */
export function deadLetterHeaders(
  { stage, className, cause, place }: StageDetails,
  connector: string,
  task: number,
): Record<string, string> {
  const prefix = "__connect.errors.";
  const error = cause instanceof Error ? cause : new Error(String(cause));
  return {
    [`${prefix}topic`]: place?.topic ?? "",
    [`${prefix}partition`]: String(place?.partition ?? ""),
    [`${prefix}offset`]: String(place?.offset ?? ""),
    [`${prefix}connector.name`]: connector,
    [`${prefix}task.id`]: String(task),
    [`${prefix}stage`]: stage,
    [`${prefix}class.name`]: className,
    [`${prefix}exception.class.name`]: exceptionClass(cause),
    [`${prefix}exception.message`]: fullMessage(cause),
    [`${prefix}exception.stacktrace`]: error.stack ?? error.message,
  };
}
