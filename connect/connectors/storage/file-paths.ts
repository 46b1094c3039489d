// The folders and names of files, which are those of Confluent's S3 and HDFS sinks.
import { quoted } from "../../../base/quoted.ts";
import { dayMs, floorDivide, tryParseTimestamp } from "../../data/calendar.ts";
import { decimalOf, temporalNanos, temporalText, temporalType } from "../../data/logical-types.ts";
import type { Raise } from "../../data/raise.ts";
import { type Data, getField, isObject, kindOf } from "../../data/schema.ts";
import { type UnixUnit, unitNanos, unixUnit } from "../../data/unix-unit.ts";
import { ConfigError, DataError } from "../../errors.ts";
import { integer, list, type OptionsOf, oneOf, text } from "../../options.ts";
import type { SinkRecord } from "../../record.ts";
import { timeFolders, ZoneOffsets } from "./time-folders.ts";

export const pathOptions = {
  "topics.dir": text("The top-level folder.", "topics"),
  "partitioner.class": text(
    "How folders are named: DefaultPartitioner, FieldPartitioner, TimeBasedPartitioner, DailyPartitioner " +
      "or HourlyPartitioner.",
    "DefaultPartitioner",
  ),
  "partition.field.name": list("The fields that FieldPartitioner uses for folder names.", []),
  "path.format": text("The folder pattern for TimeBasedPartitioner, such as 'year'=YYYY/'month'=MM.", ""),
  "partition.duration.ms": integer(
    "The period that each TimeBasedPartitioner folder covers. With -1, only path.format applies.",
    -1,
    { min: -1 },
  ),
  "timestamp.extractor": oneOf(
    "The time that selects a folder.",
    ["Wallclock", "Record", "RecordField"],
    "Wallclock",
  ),
  "timestamp.field": text("The field that holds the time, for the RecordField extractor.", "timestamp"),
  "timestamp.unit": unixUnit("The unit of a plain number in timestamp.field."),
  timezone: text("The time zone of folder names and scheduled rotation, such as Europe/Berlin.", "UTC"),
  locale: text("The language of month and weekday names in path.format. English by default.", ""),
  "directory.delim": text("The separator between the parts of a path.", "/"),
  "file.delim": text("The separator between topic, partition and offset in a file name.", "+"),
  "filename.offset.zero.pad.width": integer("The minimum number of digits of an offset in a name.", 10, {
    max: 64,
  }),
};

export type PathOptions = OptionsOf<typeof pathOptions>;

/** A store's rules for file names. */
export interface NamingRules {
  /** Whether a name also has the last offset of its file. */
  readonly hasLastOffset: boolean;
  /** Turns a field's value into a part of one folder name. */
  readonly escape: (value: string) => string;
  /** Why the store cannot hold this path, or null if it can. */
  readonly problemOf: (path: string) => string | null;
}

/** The records of one partition that share a file. */
export interface FileRange {
  readonly topic: string;
  readonly partition: number;
  readonly folder: string;
  readonly firstOffset: number;
  readonly lastOffset: number;
}

const dayParts = ["'year'=YYYY", "'month'=MM", "'day'=dd"];
const presets = new Map([
  ["DailyPartitioner", { parts: dayParts, durationMs: dayMs }],
  ["HourlyPartitioner", { parts: [...dayParts, "'hour'=HH"], durationMs: 3_600_000 }],
]);

/** The years 1 to 9999. */
const earliestMs = -62_135_596_800_000;
const latestMs = 253_402_300_799_999;

/** The name of a Java class without its package. */
export const simpleName = (name: string): string => name.slice(name.lastIndexOf(".") + 1).trim();

/** Follows a dotted path. A field that is there but null, or whose parent is, gives null. */
function fieldOf(record: SinkRecord, path: string): Data {
  let { value, valueSchema: schema } = record;
  for (const name of path.split(".")) {
    if (value === null) break;
    schema = schema?.fields?.find(({ field }) => field === name)?.schema ?? schema?.values ?? null;
    value = isObject(value) ? getField(value, name) : undefined;
    if (value === undefined) throw new DataError(`The value has no field ${path}, which names its folder.`);
  }
  return { schema, value };
}

function fieldText({ schema, value }: Data, path: string): string {
  if (value === null || typeof value !== "object") return String(value);
  const exact = temporalText(value, schema) ?? decimalOf(value, schema)?.toString();
  if (exact !== undefined) return exact;
  throw new DataError(`The field ${path} is ${kindOf(value)}, which cannot name a folder.`);
}

const nanosToMs = (nanos: bigint): number => Number(floorDivide(nanos, 1_000_000n));

/** The date of `Sat, 17 Jan 2026 05:30 GMT` or `Sat Jan 17 2026 05:30 GMT`, whose order is beyond doubt. */
const namedDate = /^(?:[a-z]+,? )?(?:(\d\d?) [a-z]+|[a-z]+ (\d\d?),?) \d{4} /i;

/** 20260117, 202601170830 or 20260117083000. */
const digitDate = /^(19|20)\d\d(0[1-9]|1[0-2])(0[1-9]|[12]\d|3[01])(([01]\d|2[0-3])([0-5]\d){1,2})?$/;

/** NaN if the value is not a time. A date, or a text without an offset, is a local time of `zone`. */
function instantOf({ schema, value }: Data, zone: ZoneOffsets, unit: UnixUnit | null, raise: Raise): number {
  const fromCount = (count: number): number => {
    // A small number may count days.
    if (unit === null && (digitDate.test(String(count)) || (count !== 0 && Math.abs(count) < 1e8))) {
      const problem =
        `${count} in timestamp.field counts as milliseconds, but may be a date. If it is, convert it ` +
        "with TimestampConverter, after a Cast to string for yyyyMMdd. If not, set timestamp.unit.";
      raise({ id: "time-format:timestamp.field", problem });
    }
    const nanos = Number(unitNanos(count, unit, "timestamp.unit", raise));
    return Math.floor(nanos > 1e6 ? count * 1e3 : count / (1e6 / nanos));
  };
  const fromLocal = (ms: number): number => (ms >= earliestMs && ms <= latestMs ? zone.instantOf(ms) : ms);
  if (typeof value === "string") {
    if (/^-?\d+$/.test(value)) return fromCount(Number(value));
    const hasOffset = /:\d\d(?:[.,]\d+)?\s*(?:Z|GMT|UTC|[+-]\d\d)/i.test(value);
    const nanos = tryParseTimestamp(value.replaceAll("/", "-").replace(/ ?(?:GMT|UTC)$/, "Z"));
    if (nanos !== null) return hasOffset ? nanosToMs(nanos) : fromLocal(nanosToMs(nanos));
    // Date would roll 31 February over, and use the worker's time zone if there is no offset.
    const [date, day, laterDay] = namedDate.exec(value) ?? [];
    const isValid = hasOffset && new Date(`${date}00:00 GMT`).getUTCDate() === Number(day ?? laterDay);
    return isValid ? Date.parse(value) : Number.NaN;
  }
  const kind = temporalType(schema)?.kind;
  if (kind === "time" || kind === "duration") return Number.NaN;
  const nanos = temporalNanos(value, schema);
  if (nanos !== null) return kind === "date" ? fromLocal(nanosToMs(nanos)) : nanosToMs(nanos);
  const isNumber = typeof value === "number" || typeof value === "bigint";
  return fromCount(isNumber ? Number(value) : (decimalOf(value, schema)?.toNumber() ?? Number.NaN));
}

function timeFoldersOf(partitioner: string, options: PathOptions): ((timeMs: number) => string) | null {
  const { timezone: timeZone, locale, "directory.delim": delimiter } = options;
  const preset = presets.get(partitioner);
  if (preset !== undefined) {
    const pattern = preset.parts.join(delimiter);
    return timeFolders({ pattern, durationMs: preset.durationMs, timeZone, locale });
  }
  if (partitioner === "TimeBasedPartitioner") {
    const given = options["path.format"];
    const pattern = given.endsWith(delimiter) ? given.slice(0, given.length - delimiter.length) : given;
    if (pattern === "") throw new ConfigError("TimeBasedPartitioner needs a path.format.", "path.format");
    return timeFolders({ pattern, durationMs: options["partition.duration.ms"], timeZone, locale });
  }
  if (partitioner === "FieldPartitioner" && options["partition.field.name"].length === 0) {
    throw new ConfigError("FieldPartitioner needs partition.field.name.", "partition.field.name");
  }
  if (partitioner === "DefaultPartitioner" || partitioner === "FieldPartitioner") return null;
  throw new ConfigError(
    `${quoted(partitioner)} is not a known partitioner. Use DefaultPartitioner, FieldPartitioner, ` +
      "TimeBasedPartitioner, DailyPartitioner or HourlyPartitioner.",
    "partitioner.class",
  );
}

export class FilePaths {
  readonly zone: ZoneOffsets;
  /** The folder of a wall-clock time, or null if folders do not depend on the clock. */
  readonly clockFolder: ((timeMs: number) => string) | null;
  readonly #options: PathOptions;
  readonly #rules: NamingRules;
  readonly #usesFields: boolean;
  readonly #timeFolder: ((timeMs: number) => string) | null;

  /** Throws ConfigError. */
  constructor(options: PathOptions, rules: NamingRules) {
    const partitioner = simpleName(options["partitioner.class"]);
    this.#options = options;
    this.#rules = rules;
    this.#usesFields = partitioner === "FieldPartitioner";
    this.#timeFolder = timeFoldersOf(partitioner, options);
    this.zone = new ZoneOffsets(options.timezone || "UTC");
    this.clockFolder = options["timestamp.extractor"] === "Wallclock" ? this.#timeFolder : null;
    const check = (option: string, folder: string): void => {
      const sample = { topic: "topic", partition: 0, folder, firstOffset: 0, lastOffset: 0 };
      const problem = rules.problemOf(this.nameOf(sample, ""));
      if (problem !== null) throw new ConfigError(`${option} leads to an invalid path: ${problem}.`, option);
    };
    check("topics.dir", "folder");
    if (this.#timeFolder !== null) check("path.format", this.#timeFolder(0));
    if (this.#usesFields)
      for (const field of options["partition.field.name"]) check("partition.field.name", `${field}=`);
  }

  /** The timestamp that `rotate.interval.ms` is measured against. Throws DataError. */
  timeOf(record: SinkRecord, raise: Raise): number | null {
    const { "timestamp.extractor": extractor, "timestamp.field": path } = this.#options;
    if (this.#timeFolder === null || extractor !== "RecordField") return record.timestamp;
    const field = fieldOf(record, path);
    const timeMs = instantOf(field, this.zone, this.#options["timestamp.unit"], raise);
    if (timeMs >= earliestMs && timeMs <= latestMs) return timeMs;
    const shown = typeof field.value === "object" ? kindOf(field.value) : quoted(String(field.value));
    throw new DataError(
      `The field ${path} is ${shown}. It should be an ISO timestamp or a number in timestamp.unit, ` +
        "in the years 1 to 9999.",
    );
  }

  /** The record's folder within that of its topic. Throws DataError. */
  folderOf(record: SinkRecord, clockMs: number, raise: Raise): string {
    if (this.clockFolder !== null) return this.clockFolder(clockMs);
    if (this.#usesFields) return this.#fieldFolder(record);
    if (this.#timeFolder === null) return `partition=${record.origin.partition}`;
    const timeMs = this.timeOf(record, raise);
    const isField = this.#options["timestamp.extractor"] === "RecordField";
    if (timeMs !== null && (isField || (timeMs >= 0 && timeMs <= latestMs))) return this.#timeFolder(timeMs);
    throw new DataError(`The record's timestamp, which names its folder, is ${timeMs ?? "missing"}.`);
  }

  #fieldFolder(record: SinkRecord): string {
    const { "partition.field.name": fields, "directory.delim": delimiter } = this.#options;
    const { escape: escaped, problemOf } = this.#rules;
    const folder = fields
      .map((path) => `${path}=${escaped(fieldText(fieldOf(record, path), path).toWellFormed())}`)
      .join(delimiter);
    // The longest offsets and extension, so that any file of this folder fits.
    const { topic, partition } = record.origin;
    const range = { topic, partition, firstOffset: Number.MAX_SAFE_INTEGER, lastOffset: 0 };
    const problemIn = (name: string): string | null =>
      problemOf(this.nameOf({ ...range, folder: name }, ".headers.parquet.gz"));
    const problem = problemIn(folder);
    // If the name is invalid in every folder, the record is not at fault.
    if (problem === null || problemIn("folder") !== null) return folder;
    throw new DataError(`The value of ${fields.join(", ")} cannot name a folder: ${problem}.`);
  }

  /** The part of a name before its offsets. */
  prefixOf({ topic, partition, folder }: FileRange): string {
    const options = this.#options;
    const root = options["topics.dir"] === "" ? [] : [options["topics.dir"]];
    const start = [topic, partition, ""].join(options["file.delim"]);
    return [...root, topic, folder, start].join(options["directory.delim"]);
  }

  nameOf(range: FileRange, extension: string): string {
    const options = this.#options;
    const { firstOffset, lastOffset } = range;
    const offsets = (this.#rules.hasLastOffset ? [firstOffset, lastOffset] : [firstOffset]).map((offset) =>
      String(offset).padStart(options["filename.offset.zero.pad.width"], "0"),
    );
    return this.prefixOf(range) + offsets.join(options["file.delim"]) + extension;
  }
}
