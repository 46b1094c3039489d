// core: reads configuration files: Java's .properties format, and the files that describe a connector.
import { textOf } from "../../base/formats/encoding.ts";
import { parseJson } from "../data/json-text.ts";
import { Decimal, isObject } from "../data/schema.ts";
import { ConfigError } from "../errors.ts";
import type { Config } from "../options.ts";

/**
 * Decodes a configuration file. A byte order mark selects UTF-8 or UTF-16. Properties that are not valid
 * UTF-8 are ISO 8859-1, which is what Java assumes. Throws ConfigError.
 */
export function configFileText(bytes: Uint8Array): string {
  try {
    return textOf(bytes);
  } catch (error) {
    const text = Buffer.from(bytes).toString("latin1");
    const isUnicode = /^(?:\xef\xbb\xbf|\xff\xfe|\xfe\xff|\s*\{)/.test(text) || text.includes("\0");
    if (!isUnicode) return text;
    const message = (error as Error).message.replace(/if it is: --encoding \S+/, "save it as UTF-8");
    throw new ConfigError(message, null, error);
  }
}

interface LogicalLine {
  readonly text: string;
  /** The line where it starts, from 1. */
  readonly number: number;
}

/** Java's white space, which leaves out the no-break space, for example. */
const isSpace = (character: string | undefined): boolean =>
  character === " " || character === "\t" || character === "\f";

function afterSpaces(text: string, from: number): number {
  let at = from;
  while (isSpace(text[at])) at++;
  return at;
}

function isEscaped(text: string, index: number): boolean {
  let at = index;
  while (text[at - 1] === "\\") at--;
  return (index - at) % 2 === 1;
}

/** Skips comments, and joins a line that ends with a backslash to the next one. */
function logicalLines(content: string): LogicalLine[] {
  const lines: LogicalLine[] = [];
  let text = "";
  let number = 0;
  for (const [index, line] of content.split(/\r\n|\r|\n/).entries()) {
    const part = line.slice(afterSpaces(line, 0));
    if (text === "" && /^[#!]/.test(part)) continue;
    if (text === "") number = index + 1;
    const isContinued = isEscaped(part, part.length);
    text += isContinued ? part.slice(0, -1) : part;
    if (isContinued || text === "") continue;
    lines.push({ text, number });
    text = "";
  }
  return text === "" ? lines : [...lines, { text, number }];
}

const escapes: Readonly<Record<string, string>> = { t: "\t", n: "\n", r: "\r", f: "\f" };

function unescaped(text: string, line: number): string {
  return text.replace(/\\(u[0-9a-fA-F]{4}|.)/gs, (_all, code: string) => {
    if (code.length === 5) return String.fromCharCode(Number.parseInt(code.slice(1), 16));
    if (code !== "u") return escapes[code] ?? code;
    throw new ConfigError(
      `line ${line}: \\u must be followed by four hexadecimal digits. Write a backslash in a path as \\\\.`,
    );
  });
}

function property({ text, number }: LogicalLine): [string, string] {
  let keyEnd = 0;
  while (keyEnd < text.length && !/[=: \t\f]/.test(text[keyEnd]!)) keyEnd += text[keyEnd] === "\\" ? 2 : 1;
  let start = afterSpaces(text, keyEnd);
  if (text[start] === "=" || text[start] === ":") start = afterSpaces(text, start + 1);
  let end = text.length;
  while (end > start && isSpace(text[end - 1]) && !isEscaped(text, end - 1)) end--;
  return [unescaped(text.slice(0, keyEnd), number), unescaped(text.slice(start, end), number)];
}

const withoutMark = (text: string): string => text.replace(/^\uFEFF/, "");

/**
 * Parses as `java.util.Properties` does, and drops the spaces after a value as Kafka does. An escaped space
 * stays. Throws ConfigError.
 */
export function parseProperties(text: string): Config {
  return Object.fromEntries(logicalLines(withoutMark(text)).map(property));
}

export const initialStates = ["RUNNING", "PAUSED", "STOPPED"] as const;
export type InitialState = (typeof initialStates)[number];

/** A connector to create. */
export interface NewConnector {
  readonly name: string;
  readonly config: Config;
  readonly initialState: InitialState;
}

/** Reads `initial_state`, in upper or lower case. Throws ConfigError. */
export function readInitialState(given: unknown): InitialState {
  const wanted = typeof given === "string" ? given.toUpperCase() : (given ?? "RUNNING");
  const state = initialStates.find((item) => item === wanted);
  if (state !== undefined) return state;
  throw new ConfigError(`initial_state should be one of ${initialStates.join(", ")}`, "initial_state");
}

/** Reads settings from JSON. Numbers and booleans become strings, as in Kafka. Throws ConfigError. */
export function readConfigObject(given: unknown): Config {
  if (!isObject(given)) throw new ConfigError("a configuration should be an object of names and values");
  return Object.fromEntries(
    Object.entries(given).map(([name, value]) => {
      const isScalar = ["string", "number", "bigint", "boolean"].includes(typeof value);
      if (isScalar || value instanceof Decimal) return [name, String(value)];
      throw new ConfigError(`${name} should be a string, a number, true or false`, name);
    }),
  );
}

function settingsIn(text: string, file: string): Readonly<Record<string, unknown>> {
  if (!text.trimStart().startsWith("{")) return parseProperties(text);
  let json: Readonly<Record<string, unknown>>;
  try {
    json = parseJson(text) as Readonly<Record<string, unknown>>;
  } catch (error) {
    throw new ConfigError(`${file} is not valid JSON: ${(error as Error).message}`);
  }
  const { name, config, initial_state: state } = json;
  if (!isObject(config)) return json;
  // Fields that are not settings may stay, such as `tasks` in a response of the REST API, or a comment.
  const misplaced = Object.keys(json).find((key) => /^(topics?$|transforms$|predicates$|\w+\.\w)/.test(key));
  if (misplaced !== undefined) {
    throw new ConfigError(`${file}: ${misplaced} would have no effect; move it into "config"`, misplaced);
  }
  return {
    ...config,
    ...(typeof name === "string" ? { name } : {}),
    initial_state: state ?? config.initial_state,
  };
}

/**
 * Reads a connector file: `{ name, config }` as for the REST API, a flat JSON object with a name, or
 * properties. Each may set `initial_state`. `file` appears in messages. Throws ConfigError.
 */
export function readConnectorFile(text: string, file: string): NewConnector {
  const { initial_state: state, ...settings } = settingsIn(withoutMark(text), file);
  const config = readConfigObject(settings);
  const name = config.name?.trim() ?? "";
  if (name === "") throw new ConfigError(`${file} has no name; add a "name" for the connector`, "name");
  return { name, config: { ...config, name }, initialState: readInitialState(state) };
}
