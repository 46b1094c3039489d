// core: the options of connectors and transforms. One table gives the types for the code, the reading of
// Kafka's textual configurations, the answers of the REST API, and the documentation.
import { ConfigError } from "./errors.ts";

/** As Kafka Connect's REST API names them. */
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
  /** As a text; null: none. */
  readonly defaultText: string | null;
  readonly defaultValue: T | null;
  /** All that it can be; empty: anything. */
  readonly choices: readonly string[];
  /** Throws an error that says what it should be. */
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

/** The values that a connector gets. */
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
  readonly write?: (value: T) => string;
  readonly choices?: readonly string[];
}

/** `fallback` undefined: the option is required; null: it may be missing. */
function option<T>(
  { type, parse, write = String, choices = [] }: Kind<T>,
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
    defaultText: fallback === undefined || fallback === null ? null : write(fallback),
    defaultValue: fallback ?? null,
    choices,
    parse,
  };
}

const asIs = (given: string): string => given;

function filled(given: string): string {
  if (given.trim() === "") throw new Error("a text that is not empty");
  return given;
}

/**
 * A text. Without `fallback` it must be given and not be empty; with null it may be missing.
 *
 * @example
 * options: { url: text("Where the events are"), path: text("A part of it", "/") }
 */
export function text(help: string): Option<string>;
export function text<D extends string | null>(
  help: string,
  fallback: D,
  details?: OptionDetails,
): Option<string | (D & null)>;
export function text(help: string, fallback?: string | null, details?: OptionDetails): Option<string> {
  return option({ type: "STRING", parse: fallback === undefined ? filled : asIs }, help, fallback, details);
}

/** A text that no message and no page shows. */
export function secret(help: string): Option<string>;
export function secret<D extends string | null>(
  help: string,
  fallback: D,
  details?: OptionDetails,
): Option<string | (D & null)>;
export function secret(help: string, fallback?: string | null, details?: OptionDetails): Option<string> {
  return option({ type: "PASSWORD", parse: fallback === undefined ? filled : asIs }, help, fallback, details);
}

interface Bounds extends OptionDetails {
  readonly min?: number;
  readonly max?: number;
}

function wholeNumber(min: number, max: number): (given: string) => number {
  return (given) => {
    const value = /^[+-]?\d+$/.test(given.trim()) ? Number(given) : Number.NaN;
    if (value >= min && value <= max) return value;
    const bounds = max === Number.MAX_SAFE_INTEGER ? `of ${min} or more` : `from ${min} to ${max}`;
    throw new Error(min === -Number.MAX_SAFE_INTEGER ? "a whole number" : `a whole number ${bounds}`);
  };
}

/** A whole number. */
export function integer(help: string): Option<number>;
export function integer<D extends number | null>(
  help: string,
  fallback: D,
  bounds?: Bounds,
): Option<number | (D & null)>;
export function integer(help: string, fallback?: number | null, bounds: Bounds = {}): Option<number> {
  const { min = 0, max = Number.MAX_SAFE_INTEGER } = bounds;
  const type = max > 2_147_483_647 ? "LONG" : "INT";
  return option({ type, parse: wholeNumber(min, max) }, help, fallback, bounds);
}

/** A duration in milliseconds. */
export function duration(help: string, fallback?: number, bounds: Bounds = {}): Option<number> {
  const { min = 0, max = Number.MAX_SAFE_INTEGER } = bounds;
  return option({ type: "LONG", parse: wholeNumber(min, max) }, help, fallback, bounds);
}

/** True or false. */
export function flag(help: string, fallback?: boolean, details?: OptionDetails): Option<boolean> {
  const parse = (given: string): boolean => {
    const lower = given.trim().toLowerCase();
    if (lower === "true" || lower === "false") return lower === "true";
    throw new Error("true or false");
  };
  return option({ type: "BOOLEAN", parse }, help, fallback, details);
}

/** Texts with commas between them. */
export function list(
  help: string,
  fallback?: readonly string[],
  details?: OptionDetails,
): Option<readonly string[]> {
  const parse = (given: string): readonly string[] =>
    given
      .split(",")
      .map((item) => item.trim())
      .filter((item) => item !== "");
  return option({ type: "LIST", parse, write: (items) => items.join(",") }, help, fallback, details);
}

/** One of several texts. Upper and lower case do not matter. */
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

/** The path of a file or folder on the worker. It must be inside `files.allowed`, if the worker sets that. */
export function filePath(help: string): Option<string>;
export function filePath<D extends string | null>(
  help: string,
  fallback: D,
  details?: OptionDetails,
): Option<string | (D & null)>;
export function filePath(help: string, fallback?: string | null, details?: OptionDetails): Option<string> {
  const kind = { type: "STRING", parse: fallback === undefined ? filled : asIs } as const;
  const pathsOf = (value: string): string[] => (value === "" ? [] : [value]);
  return { ...option(kind, help, fallback, details), pathsOf };
}

function unimplemented(reason: string, isRefused: boolean, harmless: readonly string[]): Option<unknown> {
  const plain = option({ type: "STRING", parse: asIs }, reason, null, { importance: "LOW" });
  return { ...plain, unimplemented: { reason, isRefused, harmless } };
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

/** Settings as the user wrote them. */
export type Config = Readonly<Record<string, string>>;

export interface ReadOptions<T extends OptionTable> {
  readonly values: OptionsOf<T>;
  /** By the name of the option. */
  readonly problems: ReadonlyMap<string, string>;
}

/** Reads the options of a table; others are left alone. */
export function readOptions<T extends OptionTable>(table: T, config: Config): ReadOptions<T> {
  const problems = new Map<string, string>();
  const values = Object.entries(table).map(([name, item]): [string, unknown] => {
    const given = config[name];
    if (given === undefined || given === null) {
      if (item.isRequired) {
        problems.set(name, `Missing required configuration "${name}" which has no default value.`);
      }
      return [name, item.defaultValue];
    }
    try {
      return [name, item.parse(given)];
    } catch (error) {
      const shown = item.type === "PASSWORD" ? "[hidden]" : given;
      problems.set(
        name,
        `Invalid value ${shown} for configuration ${name}: it should be ${(error as Error).message}`,
      );
      return [name, item.defaultValue];
    }
  });
  return { values: Object.fromEntries(values) as OptionsOf<T>, problems };
}

/** The same, but throws the first problem as a ConfigError. */
export function needOptions<T extends OptionTable>(table: T, config: Config): OptionsOf<T> {
  const { values, problems } = readOptions(table, config);
  const [first] = problems;
  if (first !== undefined) throw new ConfigError(first[1], first[0]);
  return values;
}

/** Options of a program, as a user would write them in a file. */
export function configTexts(options: Readonly<Record<string, unknown>>): Config {
  const pairs = Object.entries(options).flatMap(([name, value]) => {
    if (value === undefined || value === null) return [];
    return [[name, Array.isArray(value) ? value.join(",") : String(value)]];
  });
  return Object.fromEntries(pairs);
}
