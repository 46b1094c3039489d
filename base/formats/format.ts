// core: detects the format of an input from its file name and first bytes, unless the user chose one.
// Ambiguous text stays text. The result does not depend on how the input is split into chunks.

import { csvRowsOf, delimiterOf, delimiters, separatorLine } from "./csv.ts";
import { FormatError } from "./format-error.ts";

export const formatNames = ["csv", "tsv", "jsonl", "json", "text"] as const;
export type FormatName = (typeof formatNames)[number];

export type Format =
  | { readonly kind: "text" }
  /** With `isChecked` a line that is not JSON is refused. */
  | { readonly kind: "jsonl"; readonly isChecked: boolean }
  /** An array, or objects that span several lines. */
  | { readonly kind: "json" }
  /** `isFound` is true if only the content shows that it is a table. */
  | { readonly kind: "csv"; readonly delimiter: string; readonly isFound: boolean };

export interface FormatOptions {
  readonly format: FormatName | null;
  /** Delimiter of a CSV; null to find it in the content. */
  readonly delimiter: string | null;
  /**
   * Extension of the file in lower case, without the dot and ignoring `.gz`; empty if there
   * is none.
   */
  readonly extension: string;
  /** A column or field that must exist, or null. */
  readonly key: string | null;
  /** Without a requested format the input is lines of text. */
  readonly isText: boolean;
  /**
   * The input comes from a program, so each line is a record even if all lines together look like a table or
   * array.
   */
  readonly isPiped: boolean;
}

export interface InputHead {
  readonly text: string;
  /** The input ends here. */
  readonly isWhole: boolean;
  /** No more text will be read for detection, so the format must be decided now. */
  readonly isLast: boolean;
}

const tableExtensions = ["csv", "tsv", "tab"];
const linesExtensions = ["jsonl", "ndjson"];

/** Returns null if more text is needed. Throws FormatError. */
export function formatOf(head: InputHead, options: FormatOptions): Format | null {
  const { format, delimiter, extension, isText } = options;
  if (format === "jsonl") return { kind: "jsonl", isChecked: true };
  if (format === "json") return { kind: "json" };
  if (format === "tsv") return { kind: "csv", delimiter: delimiter ?? "\t", isFound: false };
  if (format === "csv" || delimiter !== null) return tableOf(head, delimiter);
  if (format === "text" || isText) return { kind: "text" };
  const content = contentOf(head);
  if (content.first === "") return head.isLast ? { kind: "text" } : null;
  if (/^[[{]/.test(content.first)) {
    const json = jsonOf(content, options);
    if (json === "open") return null;
    if (json !== "other") return json;
  }
  if (extension === "json" || linesExtensions.includes(extension)) return { kind: "jsonl", isChecked: true };
  return tableExtensions.includes(extension) ? tableOf(head, null) : foundTable(content, options);
}

interface Content {
  /** The first line that is not empty, as far as it was read. */
  readonly first: string;
  readonly isFirstWhole: boolean;
  /** The text after it, without leading white space. */
  readonly rest: string;
  readonly isWhole: boolean;
  readonly isLast: boolean;
}

function contentOf({ text, isWhole, isLast }: InputHead): Content {
  const content = text.trimStart();
  const end = content.search(/[\r\n]/);
  const first = end < 0 ? content : content.slice(0, end);
  const rest = end < 0 ? "" : content.slice(end).trimStart();
  return { first, isFirstWhole: end >= 0 || isWhole, rest, isWhole, isLast };
}

/** "open" means that more text is needed, "other" that it is not JSON. */
function jsonOf(content: Content, { extension, isPiped }: FormatOptions): Format | "open" | "other" {
  const { first, isFirstWhole, rest, isWhole, isLast } = content;
  const isForLines = linesExtensions.includes(extension);
  const isNamed = isForLines || extension === "json";
  const asLines: Format = { kind: "jsonl", isChecked: isNamed };
  if (!isFirstWhole && !isLast) return "open";
  const isValue = isFirstWhole && isJson(first);
  if (first.startsWith("{")) {
    if (isValue || isForLines || !isFirstWhole) return asLines;
    if (extension === "json") return { kind: "json" };
    // Plain text can also start with a brace; in an object, a quoted name follows it.
    if (first.trimEnd() !== "{") return "other";
    if (rest === "") return isLast ? "other" : "open";
    return rest.startsWith('"') ? { kind: "json" } : "other";
  }
  if (isValue) {
    // An array on a single line holds the records. If other lines follow, each line is a record.
    if (isForLines || isPiped || rest !== "") return asLines;
    if (!isNamed && !/^\[\s*\{/.test(first)) return asLines;
    return isWhole ? { kind: "json" } : isLast ? asLines : "open";
  }
  if (isNamed) return { kind: "json" };
  // Lines of a log can also start with a bracket.
  if (first.trimEnd() === "[" && rest === "" && !isLast) return "open";
  return /^\[\s*\{/.test(`${first}\n${rest.slice(0, 1)}`) ? { kind: "json" } : "other";
}

function isJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

function tableOf(head: InputHead, given: string | null): Format | null {
  const table = (delimiter: string): Format => ({ kind: "csv", delimiter, isFound: false });
  if (given !== null) return table(given);
  const { first, isFirstWhole } = contentOf(head);
  if (!isFirstWhole && !head.isLast) return null;
  const named = separatorLine.exec(first)?.[1];
  if (named !== undefined) return table(named);
  const possible = delimiters.filter((one) => first.includes(one));
  if (possible.length < 2 && !first.includes('"')) return table(possible[0] ?? ",");
  if (!head.isLast) return null;
  const end = head.isWhole
    ? head.text.length
    : Math.max(head.text.lastIndexOf("\n"), head.text.lastIndexOf("\r"));
  const found = delimiterOf(end < 0 ? head.text : head.text.slice(0, end + 1));
  if (found !== null) return table(found);
  throw new FormatError("its delimiter is ambiguous", {
    purpose: "to choose one, such as the semicolon",
    option: "delimiter",
    value: ";",
  });
}

const columnName = /^[\p{L}_][\p{L}\p{N}_ ./()%#-]{0,63}$/u;
const amount = /^[-+]?\d[\d.,:/TZ -]*$/;

/**
 * Text counts as a table if its first line has the requested key column. Without a key, the first line must
 * have only names, and the second line the same number of cells, at least one of them a number.
 */
function foundTable(
  { first, isFirstWhole, rest, isWhole, isLast }: Content,
  { key, isPiped }: FormatOptions,
): Format | null {
  const text: Format = { kind: "text" };
  if (!isFirstWhole) return isLast ? text : null;
  const headers = delimiters
    .map((delimiter) => ({ delimiter, names: cellsOf(first, delimiter) }))
    .filter(({ names }) => names.length > 1 || key !== null);
  if (key !== null) {
    const fits = headers.find(({ names }) => names.some((name) => name.trim() === key));
    return fits === undefined ? text : { kind: "csv", delimiter: fits.delimiter, isFound: true };
  }
  if (isPiped) return text;
  const [header, other] = headers.filter(
    ({ names }) => names.every((name) => columnName.test(name)) && new Set(names).size === names.length,
  );
  if (header === undefined || other !== undefined) return text;
  const end = rest.search(/[\r\n]/);
  if (end < 0 && !isWhole) return isLast ? text : null;
  const cells = cellsOf(end < 0 ? rest : rest.slice(0, end), header.delimiter);
  const isTable = cells.length === header.names.length && cells.some((cell) => amount.test(cell));
  return isTable ? { kind: "csv", delimiter: header.delimiter, isFound: true } : text;
}

/** Empty if the line is not a complete row. */
function cellsOf(line: string, delimiter: string): readonly string[] {
  try {
    return csvRowsOf(line, { delimiter, skipsSpace: false })[0]?.cells ?? [];
  } catch {
    return [];
  }
}
