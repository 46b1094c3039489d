// Checks and conversions that the admin calls share. The messages are those of kafkajs.
import { KafkaJSNonRetriableError } from "../errors.ts";

const int32Max = 2 ** 31 - 1;

export function refuse(message: string): never {
  throw new KafkaJSNonRetriableError(message);
}

export function checkArray(label: string, value: unknown): void {
  if (!Array.isArray(value)) refuse(`Invalid ${label} array ${value}`);
}

export function checkTopicName(topic: unknown): void {
  if (!topic || typeof topic !== "string") refuse(`Invalid topic ${topic}`);
}

/** Each entry must name a different topic. */
export function checkTopicEntries(label: string, entries: readonly { readonly topic: string }[]): void {
  checkArray(label, entries);
  const names = entries.map(({ topic }) => topic);
  if (names.some((name) => typeof name !== "string"))
    refuse(`Invalid ${label} array, the topic names have to be a valid string`);
  if (new Set(names).size < names.length)
    refuse(`Invalid ${label} array, it cannot have multiple entries for the same topic`);
}

/** Programs pass numeric strings and fractions too. What is not a number counts as 0. */
export function toInt32(value: unknown): number {
  return Math.max(-int32Max, Math.min(int32Max, Number(value))) | 0;
}

/** The time that the broker gets for a request. */
export function toTimeoutMs(timeout: unknown = 5_000): number {
  return toInt32(timeout);
}

/** An offset or a timestamp. Values beyond the safe integers are later than any record, and stay so. */
export function toInt64(value: unknown): number {
  if (Number.isNaN(value)) return 0;
  const exact = value === "" ? Number.NaN : value;
  return Math.min(Number(BigInt(exact as string)), Number.MAX_SAFE_INTEGER);
}
