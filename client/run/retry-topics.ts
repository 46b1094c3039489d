// core: the retry and dead-letter topics of a run: their names, and the headers of their records, which say
// where a record is from and what failed. Header values are text. They replace earlier headers of these
// names; key, value and all other headers stay.
//
//     retry topic: ottla-retry-          dead letter: ottla-error-
//       topic, partition, offset           topic, partition, offset     where the record was first read
//       timestamp                          timestamp                    of the record, there (Unix ms)
//       attempt                            attempts                     how often handlers were called for it
//       due                                                             when it may be tried again (Unix ms)
//       error                              class                        name of the error
//       message                            message                      its text, up to 1 KiB
//                                          stack                        its stack, up to 8 KiB
import { limits } from "../../base/limits.ts";
import { ClientError } from "../errors.ts";
import { quote } from "../options/read-options.ts";
import type { FailureChain } from "./failure-policy.ts";

/** A topic that a run reads. */
export interface RunTopic {
  readonly name: string;
  /** The topic whose records it has: itself, unless it is a retry topic. */
  readonly original: string;
  /** 0: an original topic; n: the n-th retry topic. */
  readonly level: number;
  /** The longest that a record waits in it. */
  readonly delayMs: number;
}

const nameLengthMax = 249;
const validName = /^[a-zA-Z0-9._-]+$/;

/** Which topics a run reads, and where it writes records that fail. No two topics have the same name. */
export class FailureTopics {
  readonly #policy: FailureChain;
  readonly #topics = new Map<string, RunTopic>();
  /** Keyed by original topic; null if the policy has none. */
  readonly #deadLetterTopics = new Map<string, string | null>();

  constructor(policy: FailureChain) {
    this.#policy = policy;
  }

  /**
   * Adds topics that are read, and returns their retry topics, which have to be read too. A name that is the
   * retry topic of another topic does not count as an original. Throws ClientError INVALID_OPTION for invalid
   * names, and for names that collide.
   */
  add(names: readonly string[]): RunTopic[] {
    const retryNames = new Set(names.flatMap((name) => this.#retryTopicsOf(name).map((topic) => topic.name)));
    const added: RunTopic[] = [];
    for (const name of names) {
      if (retryNames.has(name) || this.#topics.has(name)) continue;
      const retryTopics = this.#retryTopicsOf(name);
      for (const topic of retryTopics) this.#checkUnique(topic, retryTopics);
      this.#topics.set(name, { name, original: name, level: 0, delayMs: 0 });
      for (const topic of retryTopics) this.#topics.set(topic.name, topic);
      this.#deadLetterTopics.set(name, this.#deadLetterTopicOf(name));
      added.push(...retryTopics);
    }
    return added;
  }

  has(name: string): boolean {
    return this.#topics.has(name);
  }

  find(name: string): RunTopic {
    return this.#topics.get(name) ?? { name, original: name, level: 0, delayMs: 0 };
  }

  retryTopic(original: string, level: number): string {
    return this.#retryTopicsOf(original)[level - 1]!.name;
  }

  /** Null if the policy has no dead-letter topics. */
  deadLetterTopic(original: string): string | null {
    const known = this.#deadLetterTopics.get(original);
    return known === undefined ? this.#deadLetterTopicOf(original) : known;
  }

  #deadLetterTopicOf(original: string): string | null {
    const stage = this.#policy.stages.find((item) => item.kind === "deadLetter");
    return stage === undefined ? null : checkedName("deadLetter: topic", stage.topic(original), original);
  }

  #retryTopicsOf(original: string): RunTopic[] {
    const stage = this.#policy.stages.find((item) => item.kind === "retryTopics");
    if (stage === undefined) return [];
    return stage.delaysMs.map((delayMs, index) => {
      const level = index + 1;
      const name = checkedName("retryTopics: name", stage.name(original, level), original);
      return { name, original, level, delayMs };
    });
  }

  #checkUnique({ name, original }: RunTopic, retryTopics: readonly RunTopic[]): void {
    const isDeadLetterTopic = name === this.#deadLetterTopicOf(original);
    const sameNames = retryTopics.filter((topic) => topic.name === name).length;
    if (!isDeadLetterTopic && sameNames === 1 && !this.#topics.has(name)) return;
    const text = `the retry topic ${quote(name)} of ${quote(original)} has the name of another topic`;
    throw new ClientError("INVALID_OPTION", `retryTopics: ${text} of this run`);
  }
}

function checkedName(option: string, name: unknown, original: string): string {
  const isValid =
    typeof name === "string" &&
    name.length <= nameLengthMax &&
    validName.test(name) &&
    name !== "." &&
    name !== "..";
  if (isValid && name !== original) return name;
  const text = `returns ${quote(name)} for ${quote(original)}; it should be another name, valid for a topic`;
  throw new ClientError("INVALID_OPTION", `${option} ${text}`);
}

export interface RawHeader {
  readonly key: string;
  readonly value: Uint8Array | null;
}

/** The original location of a record. */
export interface RecordOrigin {
  readonly topic: string;
  readonly partition: number;
  readonly offset: number;
  /** Unix time in milliseconds. */
  readonly timestamp: number;
}

/** What the headers of a retry topic say. */
export interface RetryState {
  readonly origin: RecordOrigin;
  /** Attempts before the record was written to this topic. */
  readonly attempts: number;
  /** Unix milliseconds. */
  readonly dueMs: number;
}

const retryPrefix = "ottla-retry-";
const errorPrefix = "ottla-error-";

export function retryHeaders(given: readonly RawHeader[], state: RetryState, error: Error): RawHeader[] {
  const { origin, attempts, dueMs } = state;
  return [
    ...withoutFailureHeaders(given),
    ...originHeaders(retryPrefix, origin),
    textHeader(retryPrefix, "attempt", attempts),
    textHeader(retryPrefix, "due", Math.ceil(dueMs)),
    textHeader(retryPrefix, "error", shorten(nameOf(error), limits.runErrorNameBytesMax)),
    textHeader(retryPrefix, "message", shorten(messageOf(error), limits.runErrorMessageBytesMax)),
  ];
}

/** `isShort` omits the message and stack, for a record that would otherwise be too large. */
export function errorHeaders(
  given: readonly RawHeader[],
  facts: { readonly origin: RecordOrigin; readonly attempts: number },
  error: Error,
  isShort = false,
): RawHeader[] {
  const headers = [
    ...withoutFailureHeaders(given),
    ...originHeaders(errorPrefix, facts.origin),
    textHeader(errorPrefix, "attempts", facts.attempts),
    textHeader(errorPrefix, "class", shorten(nameOf(error), limits.runErrorNameBytesMax)),
  ];
  if (isShort) return headers;
  const message = shorten(messageOf(error), limits.runErrorMessageBytesMax);
  headers.push(textHeader(errorPrefix, "message", message));
  const stack = typeof error.stack === "string" ? shorten(error.stack, limits.runErrorStackBytesMax) : "";
  if (stack !== "") headers.push(textHeader(errorPrefix, "stack", stack));
  return headers;
}

/** Null if a header is missing or invalid, so another program has written the record. */
export function readRetryHeaders(headers: readonly RawHeader[]): RetryState | null {
  const texts = new Map<string, string>();
  for (const { key, value } of headers) {
    if (value === null || !key.startsWith(retryPrefix)) continue;
    texts.set(key.slice(retryPrefix.length), Buffer.from(value).toString("utf8"));
  }
  const numberOf = (name: string): number => {
    const text = texts.get(name) ?? "";
    return /^-?\d{1,16}$/.test(text) ? Number(text) : Number.NaN;
  };
  const topic = texts.get("topic") ?? "";
  const partition = numberOf("partition");
  const offset = numberOf("offset");
  // -1 for records without one.
  const timestamp = numberOf("timestamp");
  const attempts = numberOf("attempt");
  const dueMs = numberOf("due");
  const isValid = topic !== "" && partition >= 0 && offset >= 0 && attempts >= 0 && dueMs >= 0;
  if (!isValid || Number.isNaN(timestamp)) return null;
  return { origin: { topic, partition, offset, timestamp }, attempts, dueMs };
}

/**
 * How long a record of a retry topic still waits. Never longer than the delay of its topic, so that a wrong
 * clock on the machine that wrote it cannot delay it forever.
 */
export function remainingDelayMs(dueMs: number, nowMs: number, delayMs: number): number {
  return Math.min(Math.max(0, dueMs - nowMs), delayMs);
}

function withoutFailureHeaders(headers: readonly RawHeader[]): RawHeader[] {
  return headers.filter(({ key }) => !key.startsWith(retryPrefix) && !key.startsWith(errorPrefix));
}

function originHeaders(prefix: string, origin: RecordOrigin): RawHeader[] {
  return [
    textHeader(prefix, "topic", origin.topic),
    textHeader(prefix, "partition", origin.partition),
    textHeader(prefix, "offset", origin.offset),
    textHeader(prefix, "timestamp", origin.timestamp),
  ];
}

function textHeader(prefix: string, name: string, value: string | number): RawHeader {
  return { key: prefix + name, value: Buffer.from(String(value), "utf8") };
}

/** Uses the class name for custom errors that do not set `name`. */
function nameOf(error: Error): string {
  if (typeof error.name === "string" && error.name !== "" && error.name !== "Error") return error.name;
  return error.constructor?.name || "Error";
}

function messageOf(error: Error): string {
  return typeof error.message === "string" ? error.message : String(error.message);
}

/** Truncates to this many bytes of UTF-8 without splitting a character. */
function shorten(text: string, bytesMax: number): string {
  // Each character takes at least a byte, so the rest need not be encoded.
  const bytes = Buffer.from(text.slice(0, bytesMax), "utf8");
  if (bytes.length <= bytesMax) return bytes.toString("utf8");
  let end = bytesMax;
  while (end > 0 && (bytes[end]! & 0xc0) === 0x80) end--;
  return bytes.subarray(0, end).toString("utf8");
}
