// Groups, partitions and offsets as users name them: `orders` or `orders:0,2` on a command line, and
// `topic,partition,offset` in the lines of a file.
import { InputError } from "../../../base/formats/format-error.ts";
import { topicNamePattern } from "../../../proto/topic-name.ts";
import { type FileOffset, offsetsIn } from "../../operations/reset/offsets-file.ts";
import type { TopicPartitions } from "../../operations/reset/plan.ts";
import { UsageError } from "../usage-error.ts";

const groupIdBytesMax = 32_767;
const partitionMax = 2 ** 31 - 1;

/** Throws UsageError if the text cannot be a group id. */
export function groupName(text: string): string {
  if (text === "") throw new UsageError("the group id is empty; name a group");
  const bytes = new TextEncoder().encode(text).length;
  if (bytes <= groupIdBytesMax) return text;
  const shown = JSON.stringify(`${text.slice(0, 40)}...`);
  throw new UsageError(`the group id ${shown} has ${bytes} bytes; the limit is ${groupIdBytesMax}`);
}

export function groupNames(text: string, before: readonly string[] | undefined): readonly string[] {
  return [...(before ?? []), groupName(text)];
}

/** Parses `topic` or `topic:0,2`. Throws UsageError. */
export function parseTopicPartitions(
  text: string,
  before: readonly TopicPartitions[] | undefined,
): readonly TopicPartitions[] {
  const [topic, list, ...rest] = text.split(":");
  if (!topicNamePattern.test(topic!) || rest.length > 0)
    throw new UsageError(`${JSON.stringify(text)} is not a topic; use a form like orders or orders:0,2`);
  if (list === undefined) return [...(before ?? []), { topic: topic!, partitions: null }];
  return [
    ...(before ?? []),
    { topic: topic!, partitions: [...new Set(list.split(",").map((one) => number(one, text)))] },
  ];
}

/** Parses `topic:partition`. Throws UsageError. */
export function parsePartition(text: string): { readonly topic: string; readonly partition: number } {
  const [{ topic, partitions }] = parseTopicPartitions(text, undefined) as [TopicPartitions];
  const partition = partitions?.[0];
  if (partition !== undefined && partitions!.length === 1) return { topic, partition };
  throw new UsageError(`${JSON.stringify(text)} should be a topic and one partition, like orders:0`);
}

/** Formats partitions in the syntax of `parseTopicPartitions`, such as `orders:0,1 payments:3`. */
export function partitionNames(partitions: readonly { topic: string; partition: number }[]): string {
  const byTopic = Map.groupBy(partitions, ({ topic }) => topic);
  return [...byTopic]
    .map(([topic, rows]) => `${topic}:${rows.map(({ partition }) => partition).join(",")}`)
    .join(" ");
}

function number(text: string, whole: string): number {
  const value = Number(text);
  if (/^\d{1,10}$/.test(text) && value <= partitionMax) return value;
  throw new UsageError(
    `${JSON.stringify(whole)}: ${JSON.stringify(text)} is not a partition; use a form like orders:0,2`,
  );
}

/** Ignores lines of other groups. Throws UsageError with the line. */
export function parseOffsetsFile(text: string, name: string, group: string): FileOffset[] {
  try {
    const rows = offsetsIn(text, group);
    if (rows.length > 0) return rows;
  } catch (error) {
    throw error instanceof InputError ? new UsageError(`${name}, ${error.message}`) : error;
  }
  throw new UsageError(`${name}: it has no offsets for group ${group}`);
}

export function toOffsetsFile(rows: readonly FileOffset[]): string {
  return rows.map(({ topic, partition, offset }) => `${topic},${partition},${offset}`).join("\n");
}
