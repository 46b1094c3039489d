// core: declares the options of connectors, transforms and the worker. One table provides the TypeScript
// types, the parsing of Kafka's string configurations, the REST API's definitions and the documentation.
import { splitList } from "../base/text.ts";
import { ConfigError } from "./errors.ts";

/** The type names of Kafka Connect's REST API. */
export type ConfigType =
  | "BOOLEAN"
  | "CLASS"
  | "DOUBLE"
  | "INT"
  | "LIST"
  | "LONG"
  | "PASSWORD"
  | "SHORT"
  | "STRING";

export type Importance = "HIGH" | "MEDIUM" | "LOW";

export interface Option<T = unknown> {
  readonly type: ConfigType;
  readonly help: string;
  readonly isRequired: boolean;
  readonly importance: Importance;
  /** The default as a user would write it, or null if there is none. */
  readonly defaultText: string | null;
  readonly defaultValue: T | null;
  /** The allowed values. Empty if the option is not an enumeration. */
  readonly choices: readonly string[];
  /** Throws an error whose message completes "it should be ...". */
  readonly parse: (text: string) => T;
  /** Set for an option of Kafka's connector that is recognised but not implemented. */
  readonly unimplemented?: Unimplemented;
  /** The files or folders on the worker that a value names. `files.allowed` applies to them. */
  // biome-ignore lint/suspicious/noExplicitAny: keeps Option<T> assignable to Option<unknown>.
  readonly pathsOf?: (value: any) => readonly string[];
}

export interface Unimplemented {
  /** What the connector does instead. */
  readonly reason: string;
  /** Whether setting it prevents the start. Otherwise it causes a warning. */
  readonly isRefused: boolean;
  /** Values that describe what the connector does anyway, in any case. They cause neither. */
  readonly harmless: readonly string[];
}

// biome-ignore lint/suspicious/noExplicitAny: each option has its own type.
export type OptionTable = Readonly<Record<string, Option<any>>>;

/** The parsed values of a table. */
export type OptionsOf<T extends OptionTable> = {
  readonly [Name in keyof T]: T[Name] extends Option<infer Value> ? Value : never;
};

export interface OptionDetails {
  /** @default "HIGH" for required options, otherwise "MEDIUM" */
  readonly importance?: Importance;
}

interface Kind<T> {
  readonly type: ConfigType;
  readonly parse: (text: string) => T;
  readonly choices?: readonly string[];
}

/** Without `fallback` the option is required. With null it is optional and has no default. */
function option<T>(
  { type, parse, choices = [] }: Kind<T>,
  help: string,
  fallback: T | null | undefined,
  { importance }: OptionDetails = {},
): Option<T> {
  const isRequired = fallback === undefined;
  return {
    type,
    help,
    isRequired,
    importance: importance ?? (isRequired ? "HIGH" : "MEDIUM"),
    defaultText: fallback === undefined || fallback === null ? null : String(fallback),
    defaultValue: fallback ?? null,
    choices,
    parse,
  };
}

function stringOption(
  type: ConfigType,
  help: string,
  fallback?: string | null,
  details?: OptionDetails,
): Option<string> {
  const parse = (given: string): string => {
    if (fallback === undefined && given.trim() === "") throw new Error("a non-empty string");
    return given;
  };
  return option({ type, parse }, help, fallback, details);
}

/**
 * Declares a string option. Without `fallback` it is required and may not be empty. With null it is optional.
 *
 * @example
 * options: { url: text("URL of the server."), path: text("Path of the events.", "/") }
 */
export function text(help: string): Option<string>;
export function text<D extends string | null>(
  help: string,
  fallback: D,
  details?: OptionDetails,
): Option<string | (D & null)>;
export function text(help: string, fallback?: string | null, details?: OptionDetails): Option<string> {
  return stringOption("STRING", help, fallback, details);
}

/**
 * Declares a password or key option. Its value is hidden in logs, error messages and validation responses.
 */
export function secret(help: string): Option<string>;
export function secret<D extends string | null>(
  help: string,
  fallback: D,
  details?: OptionDetails,
): Option<string | (D & null)>;
export function secret(help: string, fallback?: string | null, details?: OptionDetails): Option<string> {
  return stringOption("PASSWORD", help, fallback, details);
}

interface Bounds extends OptionDetails {
  readonly min?: number;
  readonly max?: number;
}

function wholeNumber({ min = 0, max = Number.MAX_SAFE_INTEGER }: Bounds): (given: string) => number {
  return (given) => {
    const value = /^[+-]?\d+$/.test(given.trim()) ? Number(given) : Number.NaN;
    if (value >= min && value <= max) return value;
    const bounds = max === Number.MAX_SAFE_INTEGER ? `of ${min} or more` : `from ${min} to ${max}`;
    throw new Error(min === -Number.MAX_SAFE_INTEGER ? "a whole number" : `a whole number ${bounds}`);
  };
}

/** Declares an integer option. The minimum is 0 by default. */
export function integer(help: string): Option<number>;
export function integer<D extends number | null>(
  help: string,
  fallback: D,
  bounds?: Bounds,
): Option<number | (D & null)>;
export function integer(help: string, fallback?: number | null, bounds: Bounds = {}): Option<number> {
  const type = (bounds.max ?? Number.MAX_SAFE_INTEGER) > 2_147_483_647 ? "LONG" : "INT";
  return option({ type, parse: wholeNumber(bounds) }, help, fallback, bounds);
}

/** Declares a duration option, in milliseconds. */
export function duration(help: string, fallback?: number, bounds: Bounds = {}): Option<number> {
  return option({ type: "LONG", parse: wholeNumber(bounds) }, help, fallback, bounds);
}

/** Declares a boolean option. */
export function flag(help: string, fallback?: boolean, details?: OptionDetails): Option<boolean>;
export function flag(help: string, fallback: null, details?: OptionDetails): Option<boolean | null>;
export function flag(
  help: string,
  fallback?: boolean | null,
  details?: OptionDetails,
): Option<boolean | null> {
  const parse = (given: string): boolean => {
    const lower = given.trim().toLowerCase();
    if (lower === "true" || lower === "false") return lower === "true";
    throw new Error("true or false");
  };
  return option({ type: "BOOLEAN", parse }, help, fallback, details);
}

/** Declares an option that takes a comma-separated list of strings. */
export function list(
  help: string,
  fallback?: readonly string[],
  details?: OptionDetails,
): Option<readonly string[]> {
  const kind: Kind<readonly string[]> = { type: "LIST", parse: splitList };
  return option(kind, help, fallback, details);
}

/** Declares an option that takes one of several strings, ignoring case. */
export function oneOf<const T extends string>(
  help: string,
  choices: readonly T[],
  fallback?: NoInfer<T>,
  details?: OptionDetails,
): Option<T> {
  const parse = (given: string): T => {
    const found = choices.find((choice) => choice.toLowerCase() === given.trim().toLowerCase());
    if (found !== undefined) return found;
    throw new Error(`one of ${choices.join(", ")}`);
  };
  return option({ type: "STRING", parse, choices }, help, fallback, details);
}

/** An option whose absence differs in meaning from all of its values. */
export const unset = <T>(option: Option<T>): Option<T | null> => ({
  ...option,
  defaultText: null,
  defaultValue: null,
});

/** The path of a file or folder on the worker. It must be inside `files.allowed`, if the worker sets that. */
export function filePath(help: string): Option<string>;
export function filePath<D extends string | null>(
  help: string,
  fallback: D,
  details?: OptionDetails,
): Option<string | (D & null)>;
export function filePath(help: string, fallback?: string | null, details?: OptionDetails): Option<string> {
  const pathsOf = (value: string): string[] => (value === "" ? [] : [value]);
  return { ...stringOption("STRING", help, fallback, details), pathsOf };
}

function unimplemented(reason: string, isRefused: boolean, harmless: readonly string[]): Option<unknown> {
  return { ...text(reason, null, { importance: "LOW" }), unimplemented: { reason, isRefused, harmless } };
}

/**
 * An option that has no effect. Setting it to anything but one of the `harmless` values causes a warning.
 *
 * @example "max.retries": ignored("Failed requests are retried until they succeed.")
 */
export function ignored(reason: string, ...harmless: readonly string[]): Option<unknown> {
  return unimplemented(reason, false, harmless);
}

/**
 * An option that cannot be honoured, and that concerns security, masking, delivery guarantees or where data
 * goes. Setting it to anything but one of the `harmless` values prevents the start.
 *
 * @example "s3.sse.customer.key": unsupported("Customer-provided encryption keys are not supported.", "")
 */
export function unsupported(reason: string, ...harmless: readonly string[]): Option<unknown> {
  return unimplemented(reason, true, harmless);
}

/**
 * A set of options whose name contains `*`, which matches any text. Its value maps each matching key of the
 * configuration to its parsed value. A key belongs to the most specific name that matches it.
 *
 * @example "column.mask.with.*.chars": family(list("Columns to replace with this many asterisks."))
 */
export function family<T>(member: Option<T>): Option<Readonly<Record<string, NonNullable<T>>>> {
  return { ...member, isRequired: false, defaultText: null, defaultValue: {} } as unknown as Option<never>;
}

/** Settings as the user wrote them. */
export type Config = Readonly<Record<string, string>>;

/** Messages by the full key of the setting. */
export interface Findings {
  /** Each of these prevents the start. */
  readonly problems: ReadonlyMap<string, string>;
  /** Settings that have no effect. */
  readonly warnings: ReadonlyMap<string, string>;
}

/** Collects the problems and warnings that several readers find in a configuration. */
export class Report implements Findings {
  readonly problems = new Map<string, string>();
  readonly warnings = new Map<string, string>();

  add<T extends Findings>(findings: T): T {
    for (const [key, message] of findings.problems) this.problems.set(key, message);
    for (const [key, message] of findings.warnings) this.warnings.set(key, message);
    return findings;
  }

  invalid(key: string, value: unknown, expected: string): void {
    this.problems.set(key, `Invalid value ${value} for configuration ${key}: ${expected}`);
  }

  refuse(key: string, reason: string): void {
    this.problems.set(key, `${key} cannot be honoured. ${reason}`);
  }

  ignore(key: string, reason: string): void {
    this.warnings.set(key, `${key} has no effect. ${reason}`);
  }
}

export interface ReadOptions<T extends OptionTable> extends Findings {
  readonly values: OptionsOf<T>;
}

function matchesFamily(name: string, key: string): boolean {
  const [head = "", ...middle] = name.split("*");
  const tail = middle.pop();
  if (tail === undefined || !key.startsWith(head)) return false;
  let at = head.length;
  for (const piece of middle) {
    const found = key.indexOf(piece, at);
    if (found < 0) return false;
    at = found + piece.length;
  }
  return key.length - tail.length >= at && key.endsWith(tail);
}

/** The name in the table that declares `key`: the key itself, or the longest family that matches it. */
export function declaredName(table: OptionTable, key: string): string | null {
  if (Object.hasOwn(table, key)) return key;
  const families = Object.keys(table).filter((name) => matchesFamily(name, key));
  return families.sort((one, other) => other.length - one.length)[0] ?? null;
}

/**
 * Reads the options that a table declares, and skips all other keys. With `prefix`, it reads the keys that
 * start with it; findings then name the full key.
 */
export function readOptions<T extends OptionTable>(table: T, config: Config, prefix = ""): ReadOptions<T> {
  const report = new Report();
  const { problems, warnings } = report;
  const parse = (item: Option, key: string): unknown => {
    const given = config[key]!;
    if (item.unimplemented !== undefined) {
      const { reason, isRefused, harmless } = item.unimplemented;
      if (harmless.some((value) => value.toLowerCase() === given.trim().toLowerCase())) return given;
      // The value is left out, because it may be a key or a password.
      if (isRefused) report.refuse(key, reason);
      else report.ignore(key, reason);
      return given;
    }
    try {
      return item.parse(given);
    } catch (error) {
      const shown = item.type === "PASSWORD" ? "[hidden]" : given;
      report.invalid(key, shown, `it should be ${(error as Error).message}`);
      return undefined;
    }
  };
  const keys = Object.keys(config).filter((key) => key.startsWith(prefix) && config[key] != null);
  const values = Object.entries(table).map(([name, item]): [string, unknown] => {
    if (name.includes("*")) {
      const members = keys
        .filter((key) => declaredName(table, key.slice(prefix.length)) === name)
        .map((key) => [key.slice(prefix.length), parse(item, key)]);
      return [name, Object.fromEntries(members.filter(([, value]) => value !== undefined))];
    }
    const key = prefix + name;
    if (keys.includes(key)) return [name, parse(item, key) ?? item.defaultValue];
    if (item.isRequired) {
      problems.set(key, `Missing required configuration "${key}" which has no default value.`);
    }
    return [name, item.defaultValue];
  });
  return { values: Object.fromEntries(values) as OptionsOf<T>, problems, warnings };
}

/** Throws the first of the problems as a ConfigError. */
export function throwFirstProblem(problems: ReadonlyMap<string, string>): void {
  const [first] = problems;
  if (first !== undefined) throw new ConfigError(first[1], first[0]);
}

/** Like `readOptions`, but throws the first problem as a ConfigError. */
export function requireOptions<T extends OptionTable>(table: T, config: Config): OptionsOf<T> {
  const { values, problems } = readOptions(table, config);
  throwFirstProblem(problems);
  return values;
}

/** Converts values from a program to the strings that a configuration file would contain. */
export function configTexts(options: Readonly<Record<string, unknown>>): Config {
  const pairs = Object.entries(options).flatMap(([name, value]) => {
    if (value === undefined || value === null) return [];
    return [[name, Array.isArray(value) ? value.join(",") : String(value)]];
  });
  return Object.fromEntries(pairs);
}
