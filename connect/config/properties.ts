// core: reads configuration files: Java's .properties format, and the files that describe a connector.
import { textOf } from "../../base/formats/encoding.ts";
import { FormatError } from "../../base/formats/format-error.ts";
import { parseProperties as propertiesIn } from "../../base/formats/properties.ts";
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
    const hasHint = error instanceof FormatError && error.hint !== null;
    const message = hasHint ? `${error.problem}; save it as UTF-8` : (error as Error).message;
    throw new ConfigError(message, null, error);
  }
}

const withoutMark = (text: string): string => text.replace(/^\uFEFF/, "");

/** The settings of a properties file. If a name is repeated, its last value wins. Throws ConfigError. */
export function parseProperties(text: string): Config {
  try {
    return Object.fromEntries(propertiesIn(text).map(({ name, value }) => [name, value]));
  } catch (error) {
    throw error instanceof FormatError ? new ConfigError(error.message) : error;
  }
}

const initialStates = ["RUNNING", "PAUSED", "STOPPED"] as const;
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

/** Replaces the matches outside strings by spaces, so that everything else keeps its line. */
const blank = (text: string, pattern: RegExp): string =>
  text.replace(
    new RegExp(`("(?:[^"\\\\\\n]|\\\\.)*")|${pattern.source}`, "g"),
    (found, string?: string) => string ?? found.replace(/[^\n]/g, " "),
  );

/** The parser's complaint, without the text that it quotes, which can be a password. */
function jsonProblem(text: string): string | undefined {
  try {
    parseJson(text);
  } catch (error) {
    return (error as Error).message.replace(/, (\.\.\.)?".* is not valid JSON$/s, "");
  }
}

/**
 * Reads JSON that may have comments and trailing commas. Returns undefined for properties, which may be
 * in a .json file if they have a name. Throws ConfigError.
 */
export function configJson(given: string, file: string): unknown {
  const bare = blank(withoutMark(given).replace(/\r\n?/g, "\n"), /(?:\/\/|#).*|\/\*[\s\S]*?\*\//);
  const isMeant = file.endsWith(".json") && !/^\s*name\b/m.test(bare);
  if (!isMeant && !/^\s*(\[\s*)?\{/.test(bare)) return undefined;
  const text = blank(bare, /,(?=\s*[}\]])/).trimEnd();
  const problem = jsonProblem(text);
  if (problem === undefined) return parseJson(text);
  // Not every message has a position.
  const lines = text.split("\n");
  const isReached = (_: string, at: number) => jsonProblem(lines.slice(0, at + 1).join("\n")) === problem;
  const isCut = problem.includes("end of JSON");
  const line = /\(line (\d+)/.exec(problem)?.[1] ?? (isCut ? lines.length : lines.findIndex(isReached) + 1);
  throw new ConfigError(
    `${file} is not valid JSON: line ${line}: ${problem.replace(/( in JSON)? at position.*/, "")}`,
  );
}

function settingsIn(text: string, file: string): Readonly<Record<string, unknown>> {
  const json = configJson(text, file);
  if (json === undefined) return parseProperties(text);
  if (!isObject(json))
    throw new ConfigError(`${file} should have one JSON object, which describes one connector`);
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
