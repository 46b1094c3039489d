// core: parses Java's .properties format, for the broker, Connect workers and connectors.
import { InputError } from "./format-error.ts";

export interface Property {
  readonly name: string;
  readonly value: string;
  /** The line where it starts, counted from 1. */
  readonly line: number;
}

export interface PropertiesOptions {
  /**
   * Departs from Java in three ways that existing broker configurations may rely on: all Unicode white space
   * (such as a pasted no-break space) counts as a space, values are trimmed even of escaped white space, and
   * a backslash at the very end of the file is kept.
   */
  readonly isLenient?: boolean;
}

interface LogicalLine {
  readonly text: string;
  readonly line: number;
}

const javaSpace = /[ \t\f]/;
const escapes: Readonly<Record<string, string>> = { t: "\t", n: "\n", r: "\r", f: "\f" };

/**
 * Parses as `java.util.Properties` does, and drops unescaped spaces after a value as Kafka does. Returns the
 * properties in file order, including repeated names. Throws InputError.
 */
export function parseProperties(text: string, { isLenient = false }: PropertiesOptions = {}): Property[] {
  const space = isLenient ? /\s/ : javaSpace;
  const properties = logicalLines(text.replace(/^\uFEFF/, ""), space, isLenient).map((line) =>
    propertyIn(line, space),
  );
  return isLenient ? properties.map((one) => ({ ...one, value: one.value.trim() })) : properties;
}

/** Skips comments, and joins a line that ends with a backslash to the next one. */
function logicalLines(content: string, space: RegExp, keepsLastBackslash: boolean): LogicalLine[] {
  const physical = content.split(/\r\n|\r|\n/);
  const lines: LogicalLine[] = [];
  let text = "";
  let line = 0;
  for (const [index, whole] of physical.entries()) {
    const part = whole.slice(skip(space, whole, 0));
    if (text === "" && /^[#!]/.test(part)) continue;
    if (text === "") line = index + 1;
    const isContinued =
      isEscaped(part, part.length) && !(keepsLastBackslash && index === physical.length - 1);
    text += isContinued ? part.slice(0, -1) : part;
    if (isContinued || text === "") continue;
    lines.push({ text, line });
    text = "";
  }
  return text === "" ? lines : [...lines, { text, line }];
}

function propertyIn({ text, line }: LogicalLine, space: RegExp): Property {
  const isSeparator = (at: number): boolean => text[at] === "=" || text[at] === ":";
  let nameEnd = 0;
  while (nameEnd < text.length && !isSeparator(nameEnd) && !space.test(text[nameEnd]!))
    nameEnd += text[nameEnd] === "\\" ? 2 : 1;
  let start = skip(space, text, nameEnd);
  if (isSeparator(start)) start = skip(space, text, start + 1);
  let end = text.length;
  while (end > start && space.test(text[end - 1]!) && !isEscaped(text, end - 1)) end--;
  return {
    name: unescaped(text.slice(0, nameEnd), line),
    value: unescaped(text.slice(start, end), line),
    line,
  };
}

function skip(space: RegExp, text: string, from: number): number {
  let at = from;
  while (at < text.length && space.test(text[at]!)) at++;
  return at;
}

/** True if an odd number of backslashes precedes `index`. */
function isEscaped(text: string, index: number): boolean {
  let at = index;
  while (text[at - 1] === "\\") at--;
  return (index - at) % 2 === 1;
}

function unescaped(text: string, line: number): string {
  return text.replace(/\\(u[0-9a-fA-F]{4}|.)/gs, (_all, code: string) => {
    if (code.length === 5) return String.fromCharCode(Number.parseInt(code.slice(1), 16));
    if (code !== "u") return escapes[code] ?? code;
    throw new InputError(
      line,
      "\\u must be followed by four hexadecimal digits. Write a backslash in a path as \\\\.",
    );
  });
}

/** The text of a file that `parseProperties` and Java read back. Names must not need escapes. */
export function formatProperties(properties: Readonly<Record<string, string>>): string {
  // Java reads the file as Latin-1, so everything beyond ASCII is escaped.
  const escaped = (value: string): string =>
    value
      .replaceAll("\\", "\\\\")
      .replaceAll(/[^ -~]|^ | $/g, (one) => `\\u${one.charCodeAt(0).toString(16).padStart(4, "0")}`);
  return Object.entries(properties)
    .map(([name, value]) => `${name}=${escaped(value)}\n`)
    .join("");
}
