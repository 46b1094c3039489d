// core: groups, partitions and offsets as users name them: `orders`, `orders:0,2` on a command line, and
// `topic,partition,offset` in the lines of a file. kafka-consumer-groups.sh and `ottla group reset --export`
// write such files. A file with several groups has the group first, and can have a header, comments after #
// and the delimiters of spreadsheets.
import { csvRowsOf, delimiterOf, separatorLine } from "../../base/formats/csv.ts";
import { InputError } from "../../base/formats/format-error.ts";
import { excerpt } from "../../base/formats/lines.ts";
import type { TopicPartitions } from "../../client/operations/reset/plan.ts";
import { UsageError } from "../usage-error.ts";

const groupIdBytesMax = 32_767;
const topicName = /^[a-zA-Z0-9._-]{1,249}$/;
const partitionMax = 2 ** 31 - 1;

/** Throws UsageError if the text cannot be a group id. */
export function groupName(text: string): string {
  if (text === "") throw new UsageError("the group id is empty; name a group");
  const bytes = new TextEncoder().encode(text).length;
  if (bytes <= groupIdBytesMax) return text;
  const shown = JSON.stringify(`${text.slice(0, 40)}...`);
  throw new UsageError(`the group id ${shown} has ${bytes} bytes; the limit is ${groupIdBytesMax}`);
}

/** Parser for a repeatable argument. */
export function groupNames(text: string, before: readonly string[] | undefined): readonly string[] {
  return [...(before ?? []), groupName(text)];
}

/** Parses `topic` or `topic:0,2`. Throws UsageError. */
export function parseTopicPartitions(
  text: string,
  before: readonly TopicPartitions[] | undefined,
): readonly TopicPartitions[] {
  const [topic, list, ...rest] = text.split(":");
  if (!topicName.test(topic!) || rest.length > 0)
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

interface FileOffset {
  readonly topic: string;
  readonly partition: number;
  readonly offset: number;
}

const lineForm = "topic,partition,offset or group,topic,partition,offset";
const columns = ["group", "topic", "partition", "offset"] as const;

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

function offsetsIn(text: string, group: string): FileOffset[] {
  const [first = ""] = text.split(/[\r\n]/, 1);
  const named = separatorLine.exec(first)?.[1];
  const content = (named === undefined ? text : text.slice(first.length)).replace(/^#.*$/gm, "");
  const found: FileOffset[] = [];
  const seen = new Set<string>();
  /** Cells per row: 3, or 4 with the group. */
  let width = 0;
  for (const { line, cells } of csvRowsOf(content, {
    delimiter: named ?? delimiterOf(content) ?? ",",
    skipsSpace: true,
  })) {
    const row = cells.map((cell) => cell.trim());
    while (row.at(-1) === "") row.pop();
    if (row.length === 0) continue;
    if (width === 0 && isHeader(row, line)) {
      width = row.length;
      continue;
    }
    if (width === 0) width = row.length;
    const [of, topic, partition, offset] = row.length === 4 ? row : [group, ...row];
    if (width < 3 || width > 4 || topic === "")
      throw invalidRow(line, row, "it has too few or too many cells");
    if (row.length !== width)
      throw invalidRow(line, row, `it has ${row.length} cells, but the first line has ${width}`);
    const entry = {
      topic: topic!,
      partition: wholeNumber(partition!, line, row),
      offset: wholeNumber(offset!, line, row),
    };
    if (of !== group) continue;
    const key = `${entry.topic}:${entry.partition}`;
    if (seen.has(key)) throw new InputError(line, `${key} appears twice`);
    seen.add(key);
    found.push(entry);
  }
  return found;
}

/** A row without digits must be the header with the names of the columns. */
function isHeader(row: readonly string[], line: number): boolean {
  if (row.some((cell) => /\d/.test(cell)) || row.length < 3) return false;
  const should = columns.slice(-row.length);
  if (row.length <= 4 && row.every((cell, at) => cell.toLowerCase() === should[at])) return true;
  throw new InputError(
    line,
    `the columns are ${row.join(", ")}; they should be ${columns.slice(1).join(", ")}`,
  );
}

function invalidRow(line: number, row: readonly string[], why: string): InputError {
  return new InputError(line, `${excerpt(row.join(","))} should be ${lineForm}; ${why}`);
}

function wholeNumber(cell: string, line: number, row: readonly string[]): number {
  // Some programs write whole numbers as 300.0.
  if (/^\d{1,15}(\.0{1,2})?$/.test(cell)) return Number(cell);
  // A spreadsheet can show thousands separators. 1.187 could also be a fraction, so it is refused.
  const isGrouped = /^\d{1,3}([,.'\s]\d{3})+$/.test(cell);
  const remedy = isGrouped ? `, like ${cell.replace(/\D/g, "")}` : "";
  throw invalidRow(line, row, `${excerpt(cell)} should be a whole number${remedy}`);
}

export function toOffsetsFile(rows: readonly FileOffset[]): string {
  return rows.map(({ topic, partition, offset }) => `${topic},${partition},${offset}`).join("\n");
}
