// core: reads offsets from lines of `topic,partition,offset`, as kafka-consumer-groups.sh and
// `ottla group reset --export` write them. A file with several groups has the group first, and can have a
// header, comments after # and the delimiters of spreadsheets.
import { csvRowsOf, delimiterOf, separatorLine } from "../../../base/formats/csv.ts";
import { InputError } from "../../../base/formats/format-error.ts";
import { excerpt } from "../../../base/formats/lines.ts";

export interface FileOffset {
  readonly topic: string;
  readonly partition: number;
  readonly offset: number;
}

const lineForm = "topic,partition,offset or group,topic,partition,offset";
const columns = ["group", "topic", "partition", "offset"] as const;

/** Ignores lines of other groups. Throws InputError. */
export function offsetsIn(text: string, group: string): FileOffset[] {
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
