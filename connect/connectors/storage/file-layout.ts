// The options that the S3 and HDFS sinks share, and how they map a record to its folder, and its
// row in the file of values, keys or headers.
import type { Problems } from "../../connector.ts";
import { jsonForm } from "../../data/json-form.ts";
import type { Raise } from "../../data/raise.ts";
import type { Data, Schema } from "../../data/schema.ts";
import { ConfigError, DataError, orElse } from "../../errors.ts";
import { flag, ignored, integer, type OptionsOf, oneOf, text, unset } from "../../options.ts";
import type { SinkRecord } from "../../record.ts";
import { Tombstones } from "../tombstones.ts";
import type { FileFormat } from "./file-format.ts";
import { findFormat, formatOptions } from "./file-formats.ts";
import { FilePaths, type NamingRules, pathOptions } from "./file-paths.ts";
import type { BufferedFile, Entry, RoundRules } from "./file-rounds.ts";
import { projected } from "./projection.ts";

const ownCache = ignored("Schemas are cached for as long as they are used.");

export const storageOptions = {
  "flush.size": integer("Write a partition's files after this many records."),
  "rotate.interval.ms": integer(
    "Rotate a partition's files when their records span this many milliseconds. -1 disables it.",
    -1,
    { min: -1 },
  ),
  "rotate.schedule.interval.ms": integer(
    "Rotate all files at this wall-clock interval. -1 disables it.",
    -1,
    { min: -1 },
  ),
  "max.buffered.bytes": integer(
    "Memory limit for a task's open files. The largest are written early.",
    134_217_728,
    { min: 1, max: 1_073_741_824 },
  ),
  ...formatOptions,
  ...pathOptions,
  "store.kafka.keys": flag("Write keys to separate files.", false),
  "keys.format.class": text("The format of key files.", "JsonFormat"),
  "store.kafka.headers": flag("Write headers to separate files.", false),
  "headers.format.class": text("The format of header files.", "JsonFormat"),
  "behavior.on.null.values": unset(
    oneOf(
      "For a tombstone: fail, ignore it, or write its key (needs store.kafka.keys). By default, its key " +
        "is written unless it follows a delete event; with errors.tolerance=all, it is a bad record.",
      ["fail", "ignore", "write"],
      "fail",
    ),
  ),
  "tombstone.encoded.partition": text(
    "The folder for the keys of tombstones. By default _deletes, or tombstone if you set write.",
    null,
  ),
  "behavior.on.existing.files": unset(
    oneOf("For a conflicting file, instead of holding its partition back.", ["fail", "overwrite"], "fail"),
  ),
  "schema.compatibility": unset(
    oneOf(
      "How Parquet and Avro files handle schema changes.",
      ["NONE", "BACKWARD", "FORWARD", "FULL"],
      "NONE",
    ),
  ),
  "retry.backoff.ms": ignored("The pause between retries grows up to 30 seconds."),
  "shutdown.timeout.ms": ignored("A task that stops cancels its uploads, and its successor repeats them."),
  "allow.optional.map.keys": ignored("A null key in a map is a bad record in Parquet.", "false"),
  "schemas.cache.config": ownCache,
  "schema.cache.size": ownCache,
};

export type StorageOptions = OptionsOf<typeof storageOptions>;
export type OnTombstone = StorageOptions["behavior.on.null.values"];

/** A record's row in each of its files. A tombstone has none in the file of values. */
export type Rows = readonly unknown[];

/** A file that is ready to be written. */
export interface OutputFile {
  readonly topic: string;
  readonly name: string;
  /** The parts of the name before and after its offsets. */
  readonly prefix: string;
  readonly extension: string;
  readonly contentType: string;
  readonly firstOffset: number;
  readonly lastOffset: number;
  readonly recordCount: number;
  readonly content: () => Promise<Uint8Array>;
}

interface RecordPart {
  /** Goes before the format's extension. */
  readonly infix: "" | ".keys" | ".headers";
  readonly format: FileFormat;
  readonly dataOf: (record: SinkRecord) => Data | null;
}

const headersSchema: Schema = {
  type: "array",
  items: {
    type: "struct",
    fields: [
      { field: "key", schema: { type: "string" } },
      { field: "value", schema: { type: "string", optional: true } },
    ],
  },
};

const keyData = ({ key, keySchema }: SinkRecord): Data => ({ schema: keySchema, value: key });
const valueData = ({ value, valueSchema }: SinkRecord): Data | null =>
  value === null ? null : { schema: valueSchema, value };

function headersOf({ headers }: SinkRecord): Data {
  const value = headers.map((header) => {
    const form = jsonForm(header.value, header.schema);
    return {
      key: header.key,
      value: form === null || typeof form === "string" ? form : JSON.stringify(form),
    };
  });
  return { schema: headersSchema, value };
}

function partsOf(options: StorageOptions, gzipLevel: number | null): RecordPart[] {
  const formatOf = (option: `${"" | "keys." | "headers."}format.class`): FileFormat => {
    // csv.columns describes the values.
    const own = option === "format.class" ? options : { ...options, "csv.columns": [] };
    return findFormat(options[option], option, own, gzipLevel);
  };
  const parts: RecordPart[] = [{ infix: "", format: formatOf("format.class"), dataOf: valueData }];
  if (options["store.kafka.keys"]) {
    parts.push({ infix: ".keys", format: formatOf("keys.format.class"), dataOf: keyData });
  } else if (options["behavior.on.null.values"] === "write") {
    const message = "behavior.on.null.values=write stores the keys of tombstones. Set store.kafka.keys=true.";
    throw new ConfigError(message, "behavior.on.null.values");
  } else {
    const format = findFormat("JsonFormat", "keys.format.class", options, gzipLevel);
    parts.push({
      infix: ".keys",
      format,
      dataOf: (record) => (record.value === null ? keyData(record) : null),
    });
  }
  if (options["store.kafka.headers"]) {
    parts.push({ infix: ".headers", format: formatOf("headers.format.class"), dataOf: headersOf });
  }
  return parts;
}

export class FileLayout {
  readonly rules: RoundRules;
  readonly warnings: string[] = [];
  readonly tombstoneFolder: string;
  readonly #options: StorageOptions;
  readonly #paths: FilePaths;
  readonly #parts: readonly RecordPart[];

  /** `gzipLevel` is null for no compression. Throws ConfigError. */
  constructor(options: StorageOptions, naming: NamingRules, gzipLevel: number | null) {
    this.#options = options;
    this.#paths = new FilePaths(options, naming);
    this.#parts = partsOf(options, gzipLevel);
    // Hive, Spark and Trino skip a folder with a leading underscore, and so do not take its files for rows.
    this.tombstoneFolder =
      options["tombstone.encoded.partition"] ??
      (options["behavior.on.null.values"] === null ? "_deletes" : "tombstone");
    const extensions = this.#parts.map(({ format }) => format.extension);
    if (extensions.includes(".parquet.gz")) {
      this.warnings.push(
        "Query engines cannot read .parquet.gz files. Use parquet.codec to compress Parquet.",
      );
    }
    if (gzipLevel !== null && extensions.includes(".avro")) {
      this.warnings.push("Avro files are not gzipped. Use avro.codec to compress them.");
    }
    const { zone, clockFolder } = this.#paths;
    const scheduleMs = options["rotate.schedule.interval.ms"];
    this.rules = {
      flushSize: options["flush.size"],
      rotateMs: options["rotate.interval.ms"],
      clockFolder,
      mergesSchemas: options["schema.compatibility"] !== "NONE",
      isDue: (startedMs, nowMs) =>
        scheduleMs >= 0 &&
        (nowMs - startedMs >= scheduleMs ||
          zone.periodStart(startedMs, scheduleMs) !== zone.periodStart(nowMs, scheduleMs)),
    };
  }

  /** Await it before the first `entryOf`. */
  async load(): Promise<void> {
    for (const { format } of this.#parts) await format.load?.();
  }

  /** Null for a record that is skipped. Throws DataError for a bad one. */
  entryOf(record: SinkRecord, clockMs: number, raise: Raise, byDefault?: OnTombstone): Entry<Rows> | null {
    const isTombstone = record.value === null;
    const onTombstone = this.#options["behavior.on.null.values"] ?? byDefault;
    if (isTombstone && onTombstone === "ignore") return null;
    if (isTombstone && onTombstone === "fail") {
      throw new DataError(
        "The record is a tombstone. Set behavior.on.null.values=ignore to skip tombstones.",
      );
    }
    const rows = this.#parts.map(({ format, dataOf }) => {
      const data = dataOf(record);
      return data === null ? null : format.row(data);
    });
    return {
      offset: record.origin.offset,
      timeMs: isTombstone ? null : this.#paths.timeOf(record, raise),
      folder: isTombstone ? this.tombstoneFolder : this.#paths.folderOf(record, clockMs, raise),
      layout: rows.map((row) => row?.layout ?? "none").join(),
      bytes: rows.reduce((sum, row) => sum + (row?.bytes ?? 0), 0),
      row: rows.map((row) => row?.content),
      schema: isTombstone ? null : record.valueSchema,
      projectedTo: (target) => {
        const ahead = rows[0]?.layout ? this.#versionsAhead(record.valueSchema, target) : 0;
        if (!(ahead < 0)) return ahead > 0 ? "supersedes" : null;
        const value = (): unknown => projected(record.value, record.valueSchema!, target);
        // A record that does not fit the other schema is not bad, because it can have a file of its own.
        return orElse(
          () => this.entryOf({ ...record, value: value(), valueSchema: target }, clockMs, raise),
          null,
        );
      },
    };
  }

  /** Positive if `schema` is the preferred one of the two, negative if `other` is, and else 0 or NaN. */
  #versionsAhead(schema: Schema | null, other: Schema): number {
    const mode = this.#options["schema.compatibility"];
    if ((mode ?? "NONE") === "NONE" || schema?.name !== other.name) return 0;
    return (Number(schema?.version) - Number(other.version)) * (mode === "FORWARD" ? -1 : 1);
  }

  /** The files of values, keys and headers for these records. */
  outputsOf(topic: string, partition: number, file: BufferedFile<Rows>): OutputFile[] {
    return this.#parts.flatMap(({ infix, format }, index) => {
      if (file.rows[0]![index] === undefined) return [];
      return {
        topic,
        name: this.#paths.nameOf({ ...file, topic, partition }, infix + format.extension),
        prefix: this.#paths.prefixOf({ ...file, topic, partition }),
        extension: infix + format.extension,
        contentType: format.contentType,
        firstOffset: file.firstOffset,
        lastOffset: file.lastOffset,
        recordCount: file.rows.length,
        content: () => format.encode(file.rows.map((rows) => rows[index])),
      };
    });
  }

  /** For each record, the file that it would start. */
  async explain(records: readonly SinkRecord[], root: string): Promise<string[]> {
    await this.load();
    const deletes = new Tombstones().deletesIn(records);
    return records.map((record) => {
      try {
        const byDefault = deletes.has(record) && record.key !== null ? "write" : "ignore";
        const entry = this.entryOf(record, Date.now(), () => {}, byDefault);
        if (entry === null) return "skipped: the record is a tombstone";
        const { topic, partition, offset } = record.origin;
        const file = { ...entry, firstOffset: offset, lastOffset: offset, rows: [entry.row] };
        return root + this.outputsOf(topic, partition, file)[0]!.name;
      } catch (error) {
        if (!(error instanceof DataError)) throw error;
        return `bad record: ${error.message}`;
      }
    });
  }
}

/** Turns the ConfigError of `build` into the result of a connector's `check`. */
export function problemsOf(build: () => unknown): Problems {
  try {
    build();
    return {};
  } catch (error) {
    if (!(error instanceof ConfigError) || error.option === null) throw error;
    return { [error.option]: error.message };
  }
}
