// Checks the arguments of a consumer's methods. The messages are those of kafkajs, since programs match them.
import type {
  ConsumerSubscribeTopic,
  ConsumerSubscribeTopics,
  TopicPartitionOffsetAndMetadata,
} from "kafkajs";
import type { OffsetCommit } from "../../group/offset-commit.ts";
import { KafkaJSNonRetriableError } from "../errors.ts";
import type { PauseTarget } from "./pauses.ts";

export const earliestOffset = -2;

function refuse(message: string): never {
  throw new KafkaJSNonRetriableError(message);
}

/** Takes strings, numbers and BigInts. Throws what `BigInt` throws for anything else. */
export function offsetNumber(offset: unknown): number {
  const number = typeof offset === "string" ? Number(offset) : offset;
  return Number.isSafeInteger(number) ? (number as number) : Number(BigInt(offset as string));
}

export function subscribedTopics(
  given: ConsumerSubscribeTopic | ConsumerSubscribeTopics,
): (string | RegExp)[] {
  const { topic, topics } = given as Partial<ConsumerSubscribeTopic & ConsumerSubscribeTopics>;
  if (!topic && !topics) refuse('Missing required argument "topics"');
  if (topics != null && !Array.isArray(topics)) refuse('Argument "topics" must be an array');
  const list = topics ?? [topic!];
  for (const one of list) {
    // Under Jest, a program's RegExp can come from another realm.
    if (typeof one === "string" || Object.prototype.toString.call(one) === "[object RegExp]") continue;
    refuse(`Invalid topic ${one} (${typeof one}), the topic name has to be a String or a RegExp`);
  }
  return list;
}

function readPosition(given: TopicPartitionOffsetAndMetadata, lowestOffset: number): OffsetCommit {
  const { topic, partition } = given;
  if (!topic) refuse(`Invalid topic ${topic}`);
  if (Number.isNaN(Number(partition))) refuse(`Invalid partition, expected a number received ${partition}`);
  let offset: number;
  try {
    offset = offsetNumber(given.offset);
  } catch {
    refuse(`Invalid offset, expected a long received ${given.offset}`);
  }
  if (offset < lowestOffset) refuse("Offset must not be a negative number");
  return { topic, partition: Number(partition), offset };
}

export function readSeek(given: TopicPartitionOffsetAndMetadata): OffsetCommit {
  return readPosition(given, earliestOffset);
}

export function readCommit(given: TopicPartitionOffsetAndMetadata): OffsetCommit {
  const position = readPosition(given, 0);
  const { metadata = null } = given;
  if (metadata !== null && typeof metadata !== "string")
    refuse(`Invalid offset metadata, expected string or null, received ${metadata}`);
  return { ...position, metadata };
}

export function checkPauseTargets(targets: readonly PauseTarget[], call: "pause" | "resume"): void {
  for (const target of targets) {
    if (!target?.topic) refuse(`Invalid topic ${target}`);
    const { partitions } = target;
    if (partitions === undefined) continue;
    if (Array.isArray(partitions) && partitions.every((one) => !Number.isNaN(Number(one)))) continue;
    refuse(`Array of valid partitions required to ${call} specific partitions instead of ${partitions}`);
  }
}
