// Turns a file of a folder into records, with the parsers of `ottla produce`.
import { basename, dirname, extname, resolve } from "node:path";
import { crc32 } from "node:zlib";
import type { TableLayout } from "../../../base/formats/csv.ts";
import { utf8Text } from "../../../base/formats/encoding.ts";
import type { Format } from "../../../base/formats/format.ts";
import { InputError } from "../../../base/formats/format-error.ts";
import type { InputRecord } from "../../../base/formats/lines.ts";
import { defaultInput, type InputOptions, openInput } from "../../../base/formats/read-input.ts";
import { quoted } from "../../../base/quoted.ts";
import type { ConnectorContext, Problems, SourceRecord } from "../../connector.ts";
import { type DateChoices, fullYear, JavaDateFormat } from "../../data/java-date-format.ts";
import { parseJson } from "../../data/json-text.ts";
import { type Raise, stop } from "../../data/raise.ts";
import { Decimal, getField, isObject, type Schema, timestampName } from "../../data/schema.ts";
import { unitNanos } from "../../data/unix-unit.ts";
import { ConfigError, DataError } from "../../errors.ts";
import type { FoundFile } from "./folder-files.ts";
import type { FolderOptions } from "./folder-options.ts";
import { formatProblem } from "./format-options.ts";
import { type DateParser, structOf } from "./spooldir-schema.ts";

export interface Row {
  readonly input: InputRecord;
  readonly format: Format["kind"];
  /** How many rows the file has up to and including this one, and their CRC-32. */
  readonly records: number;
  readonly checksum: number;
  /** The CRC-32 of the rows before it. */
  readonly before: number;
}

function layoutOf(options: FolderOptions): TableLayout {
  const schema = options["value.schema"];
  const header = options["csv.first.row.as.header"];
  const hasHeader =
    header === "auto" ? schema === null && !options["schema.generation.enabled"] : header === "true";
  const namesOf = (cells: number): readonly string[] =>
    schema?.fields?.map(({ field }) => field) ??
    Array.from({ length: cells }, (_, at) => `column${String(at + 1).padStart(2, "0")}`);
  const nulls = options["csv.null.field.indicator"];
  const isNull = (isQuoted: boolean): boolean => nulls === "BOTH" || isQuoted === (nulls === "EMPTY_QUOTES");
  return {
    keepsRaggedRows: true,
    quote: options["csv.ignore.quotations"] ? null : String.fromCharCode(options["csv.quote.char"]),
    ...(hasHeader ? {} : { namesOf }),
    ...(nulls === "NEITHER" ? {} : { isNull }),
  };
}

function inputFor(path: string, options: FolderOptions): InputOptions {
  const { format } = options;
  const separator = format === "auto" || format === "csv" ? options["csv.separator.char"] : null;
  const isLines = format === "json" && /(?:l|\.jsonl\.gz)$/.test(path);
  return {
    ...defaultInput,
    path,
    format: format === "auto" ? null : isLines ? "jsonl" : format,
    encoding: options["file.charset"] ?? options["csv.file.charset"],
    // In spooldir, 0 selects a parser that separates with commas.
    delimiter: separator === null ? null : separator === 0 ? "," : String.fromCharCode(separator),
    skippedLines: options["csv.skip.lines"],
    layout: layoutOf(options),
  };
}

/** The rows of a file, a few at a time. Throws after the rows before an invalid one. */
export async function* readRows(path: string, options: FolderOptions): AsyncGenerator<readonly Row[]> {
  const given = inputFor(path, options);
  const file = await openInput(given);
  let records = 0;
  let ragged = 0;
  let checksum = 0;
  try {
    for await (const inputs of file.records) {
      yield inputs.map((input) => {
        const before = checksum;
        checksum = crc32("\n", crc32(input.value, checksum));
        if (input.problem !== undefined) ragged++;
        return { input, format: file.format.kind, records: ++records, checksum, before };
      });
    }
    // Without a header or a schema, the first row always fits.
    const free = Number(given.layout?.namesOf !== undefined && options["value.schema"] === null);
    if (ragged > 1 && records - ragged <= free)
      throw new Error("no row fits its first line; check csv.skip.lines and csv.separator.char");
  } finally {
    file.close();
  }
}

/** The cells of the row that is taken as the CSV header, and none for text. Null if there is no such row. */
export async function headerOf(path: string, options: FolderOptions): Promise<string[] | null> {
  if (layoutOf(options).namesOf !== undefined || options.format === "text") return null;
  const plain = { ...options, "csv.first.row.as.header": "false", "value.schema": null } as const;
  try {
    for await (const [row] of readRows(path, plain)) {
      const { input, format } = row!;
      if (format !== "csv") return format === "text" ? [] : null;
      return input.names().map((name) => input.field(name) ?? "");
    }
  } catch {
    // The error is reported when the file is read.
    return null;
  }
  // The rest of an upload can be shorter than the lines to skip.
  return options["csv.skip.lines"] > 0 ? await headerOf(path, { ...options, "csv.skip.lines": 0 }) : null;
}

/** True if `checksum` covers only a beginning of the row. In a CSV row, that ends in the last cell. */
export function wasCutOff({ input: { value }, format, before }: Row, checksum: number): boolean {
  const end = format === "csv" ? '"}\n' : "\n";
  let sum = before;
  return Buffer.from(value).some((byte) => {
    sum = crc32(Uint8Array.of(byte), sum);
    return crc32(end, sum) === checksum;
  });
}

/** The message of an error, starting with the path of the file. */
export function problemIn(path: string, error: unknown): string {
  const message = formatProblem(error);
  return message.startsWith(path) ? message : `${path}${error instanceof InputError ? "," : ":"} ${message}`;
}

/** Throws ConfigError. The parser calls `raise` if a value can be two different times. */
function dateParser(options: FolderOptions, raise: Raise): DateParser {
  const zone = options["parser.timestamp.timezone"];
  const patterns = "parser.timestamp.date.formats";
  const formats = options[patterns].map((one) => new JavaDateFormat(one, zone));
  const century = "parser.timestamp.two.digit.year.start";
  const hour = "parser.timestamp.repeated.hour";
  const choices: DateChoices = {
    year: (digits) => fullYear(digits, options[century], century, raise),
    repeated(earlier, later) {
      const problem = `A time occurs twice in ${zone}, because the clocks go back, and may be an hour off.`;
      const flag = { id: `repeated-hour:${hour}`, problem, set: [hour, "later"], accepts: true } as const;
      if (options[hour] === "fail") stop(flag);
      if (options[hour] === null) raise(flag);
      return options[hour] === "earlier" ? earlier : later;
    },
  };
  // A record that is dated 1970 expires at once, and DELETE leaves no other copy of it.
  const onUnit =
    options["timestamp.mode"] === "FIELD" && options["cleanup.policy"] === "DELETE" ? stop : raise;
  return (value) => {
    const text = String(value);
    const unit = options["parser.timestamp.unit"];
    const isCount = typeof value !== "string";
    const times = isCount && unit !== null ? [] : formats.map((format) => format.parse(text, choices));
    const [time, other] = new Set(times.filter((one) => one !== null));
    if (other !== undefined) {
      const [first, second] = [time!, other].map((one) => formats[times.indexOf(one)]!.pattern);
      const problem = `${quoted(text)} is read as ${first}, but it also fits ${second}, as another time.`;
      const rest = options[patterns].filter((pattern) => pattern !== second);
      raise({ id: `time-format:${patterns}`, problem, set: [patterns, rest.join()], accepts: true });
    }
    if (time !== undefined) return time;
    if (!isCount) throw new DataError(`${quoted(text)} matches none of parser.timestamp.date.formats`);
    const nanos = unitNanos(Number(value), unit, "parser.timestamp.unit", onUnit);
    return Number((BigInt(value) * nanos) / 1_000_000n);
  };
}

/** Problems of the options that say how rows become records. */
export function recordProblems(options: FolderOptions): Problems {
  try {
    dateParser(options, stop);
  } catch (error) {
    const { message } = error as Error;
    const isZone = message.includes(options["parser.timestamp.timezone"]);
    return { [isZone ? "parser.timestamp.timezone" : "parser.timestamp.date.formats"]: message };
  }
  const field = options["value.schema"]?.fields?.find(({ field }) => field === options["timestamp.field"]);
  if (options["timestamp.mode"] === "FIELD" && field?.schema.name !== timestampName)
    return { "timestamp.field": "timestamp.field should name a Timestamp field of value.schema." };
  if (options["key.fields"].length > 0 && keySchemaOf(options) !== null)
    return { "key.fields": "Set either key.fields or a key schema, not both." };
  return {};
}

function stringStruct(name: string, fields: readonly string[]): Schema {
  const schema: Schema = { type: "string", optional: true };
  return { type: "struct", name, fields: fields.map((field) => ({ field, schema })) };
}

function keySchemaOf(options: FolderOptions): Schema | null {
  const fields = options["schema.generation.enabled"] ? options["schema.generation.key.fields"] : [];
  const schema = options["key.schema"] ?? stringStruct(options["schema.generation.key.name"], fields);
  return schema.fields?.length === 0 ? null : schema;
}

const fieldOf = (row: unknown, name: string): unknown => (isObject(row) ? getField(row, name) : undefined);

const partialKeysMax = 100_000;

export class RecordBuilder {
  readonly #file: FoundFile;
  readonly #context: ConnectorContext<FolderOptions>;
  readonly #parseDate: DateParser;
  readonly #keySchema: Schema | null;
  readonly #spooldirHeaders: Readonly<Record<string, unknown>> | null;
  #valueSchema: Schema | null;
  #hasCheckedColumns = false;
  /** The keys of a CSV file that lacks a key column. */
  readonly #partialKeys = new Set<string>();

  constructor(file: FoundFile, context: ConnectorContext<FolderOptions>) {
    const { options } = context;
    this.#file = file;
    this.#context = context;
    this.#parseDate = dateParser(options, (flag) => context.flags.raise(flag));
    this.#keySchema = keySchemaOf(options);
    this.#valueSchema = options["value.schema"];
    this.#spooldirHeaders = options["file.headers"] === "spooldir" ? spooldirHeaders(file) : null;
  }

  /** Throws if the row cannot become a record. */
  record({ input, format, records }: Row): Omit<SourceRecord, "offset"> {
    const { options } = this.#context;
    if (input.problem !== undefined) throw input.problem;
    const text = typeof input.value === "string" ? input.value : utf8Text(input.value, input.line);
    try {
      const row = format === "text" ? text : parseJson(text);
      if (format === "csv" && !this.#hasCheckedColumns) this.#checkColumns(input.names());
      const given = options["value.schema"];
      const value = given === null ? row : structOf(row, given, this.#parseDate);
      if (format === "csv" && options["schema.generation.enabled"])
        this.#valueSchema ??= stringStruct(options["schema.generation.value.name"], input.names());
      const more = this.#spooldirHeaders === null ? {} : { ...this.#spooldirHeaders, "file.offset": records };
      return {
        value,
        ...(this.#valueSchema === null ? {} : { valueSchema: this.#valueSchema }),
        ...this.#key(row, format === "csv"),
        ...this.#timestamp(value),
        headers: { "file.name": this.#file.name, "file.line": String(input.line), ...more },
      };
    } catch (error) {
      if (error instanceof ConfigError)
        throw new ConfigError(`${this.#file.path}, line ${input.line}: ${error.message}`, error.option);
      throw new InputError(input.line, (error as Error).message);
    }
  }

  /** An optional field whose name is misspelled would be null in every record. */
  #checkColumns(columns: readonly string[]): void {
    const { options, warn } = this.#context;
    this.#hasCheckedColumns = true;
    for (const { field } of options["value.schema"]?.fields ?? []) {
      if (!columns.includes(field))
        warn(`A file has no column ${quoted(field)}, so that field gets no value.`);
    }
  }

  #key(row: unknown, isCsv: boolean): Pick<SourceRecord, "key" | "keySchema"> {
    const keySchema = this.#keySchema;
    if (keySchema !== null) {
      const key = structOf(row, keySchema, this.#parseDate);
      // In JSON, the schema says which fields may be absent.
      if (isCsv) this.#checkKey(row, Object.keys(key), true);
      return { key, keySchema };
    }
    const names = this.#context.options["key.fields"];
    if (names.length === 0) return {};
    this.#checkKey(row, names, isCsv);
    const parts = names.map((name) => {
      const part = fieldOf(row, name);
      if (part === null || typeof part !== "object" || part instanceof Decimal) return String(part ?? "");
      throw new DataError(`the key field ${quoted(name)} should be a string or a number`);
    });
    return { key: parts.join("-") };
  }

  /** A misspelled key field gives different rows the same key, and compaction keeps only one of them. */
  #checkKey(row: unknown, names: readonly string[], isCsv: boolean): void {
    const missing = names.filter((name) => fieldOf(row, name) === undefined);
    if (missing.length === 0) return;
    const { options, warn, flags } = this.#context;
    const problem = `A record has no field ${quoted(missing[0]!)}`;
    const key = JSON.stringify(isCsv && names.map((name) => fieldOf(row, name)));
    if (missing.length === names.length || this.#partialKeys.has(key)) {
      const schemaOption = options["key.schema"] === null ? "schema.generation.key.fields" : "key.schema";
      const option = this.#keySchema === null ? "key.fields" : schemaOption;
      const shared = `${problem}, so it has no key of its own. Correct ${option} or the file.`;
      // With DELETE, there would be no other copy of the rows that compaction removes.
      if (options["cleanup.policy"] === "DELETE") throw new ConfigError(shared, option);
      flags.raise({ id: "missing-key:records", problem: `${this.#file.path}: ${shared}` });
    }
    if (isCsv && this.#partialKeys.size < partialKeysMax) this.#partialKeys.add(key);
    warn(`${problem}, so that part of its key is empty.`);
  }

  #timestamp(value: unknown): Pick<SourceRecord, "timestamp"> {
    const { options } = this.#context;
    if (options["timestamp.mode"] === "FILE_TIME") return { timestamp: this.#file.modifiedMs };
    if (options["timestamp.mode"] !== "FIELD" || !isObject(value)) return {};
    return { timestamp: getField(value, options["timestamp.field"]) as Date | null };
  }
}

function spooldirHeaders({ path, name, size, modifiedMs }: FoundFile): Readonly<Record<string, unknown>> {
  return {
    "file.name": basename(name),
    "file.name.without.extension": basename(name, extname(name)),
    "file.path": resolve(path),
    "file.parent.dir.name": basename(dirname(resolve(path))),
    "file.length": size,
    "file.last.modified": new Date(modifiedMs),
    ...(dirname(name) === "." ? {} : { "file.relative.path": dirname(name) }),
  };
}
