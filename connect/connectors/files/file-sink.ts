// Kafka's FileStreamSink: appends each record to a file as a line of text, JSON or CSV.
import { stat } from "node:fs/promises";
import { quoted } from "../../../base/quoted.ts";
import { type Sink, type SinkContext, type SinkWriter, sink } from "../../connector.ts";
import { jsonFormText } from "../../data/json-form.ts";
import { temporalText } from "../../data/logical-types.ts";
import { base64 } from "../../data/schema.ts";
import { DataError } from "../../errors.ts";
import { filePath, type OptionsOf, oneOf, unset } from "../../options.ts";
import type { SinkRecord } from "../../record.ts";
import { type CsvRow, CsvWriter, csvColumns, csvOptions, csvRow } from "../csv-writer.ts";
import { lostDelete, Tombstones } from "../tombstones.ts";
import { AppendedFile, type LineFormat } from "./appended-file.ts";

const table = {
  file: filePath("The file to append to. By default, standard output.", null, {
    importance: "HIGH",
  }),
  format: oneOf(
    "text writes strings as they are, json quotes them, and csv writes a row per record.",
    ["text", "json", "csv"],
    "text",
  ),
  "behavior.on.null.values": unset(
    oneOf(
      "For a tombstone: write null, or ignore it. By default write, and flag a delete that loses its key.",
      ["write", "ignore"],
      "write",
    ),
  ),
  ...csvOptions,
};

type Options = OptionsOf<typeof table>;

const keptBytesMax = 8 * 1024 * 1024;

const isIgnored = ({ value }: SinkRecord, options: Options): boolean =>
  value === null && options["behavior.on.null.values"] === "ignore";

function lineOf({ value, valueSchema }: SinkRecord, { format }: Options): string {
  if (format === "text") {
    if (typeof value === "string") return value;
    if (value instanceof Uint8Array) return base64(value);
    if (value instanceof Date) return temporalText(value, valueSchema) ?? value.toISOString();
  }
  return jsonFormText(value, valueSchema);
}

/** Throws DataError if `csv.columns` lacks one of the record's fields. */
function rowOf({ value, valueSchema }: SinkRecord, options: Options): CsvRow {
  const row = csvRow({ schema: valueSchema, value });
  if (options["csv.columns"].length > 0) new CsvWriter(options["csv.columns"], options).line(row);
  return row;
}

function csvFormat(rows: readonly CsvRow[], name: string, options: Options): LineFormat {
  const header = new CsvWriter(csvColumns(rows, options), options).header();
  return {
    hasQuotes: true,
    header,
    // The header is read for each batch, because the file may be another task's, or be truncated at any time.
    async lines(head) {
      const writer = CsvWriter.continuing(await head(), options);
      const remedy = "Move the file away to start a new one";
      if (writer === null) throw new Error(`${name} does not start with a CSV header. ${remedy}.`);
      if (options["csv.columns"].length > 0 && writer.header() !== header)
        throw new Error(`The header of ${name} differs from csv.columns. ${remedy}.`);
      // Not treated as a bad record: after a schema change, errors.tolerance would drop every record.
      const extra = [...new Set(rows.flatMap((row) => writer.extraFields(row)))];
      if (extra.length > 0) {
        throw new Error(
          `The header of ${name} has no column for ${extra.map(quoted).join(", ")}. ${remedy}, and list ` +
            "all fields in csv.columns.",
        );
      }
      return Buffer.from(rows.map((row) => writer.line(row)).join(""));
    },
  };
}

function writeToStandardOutput(text: string): Promise<void> {
  return new Promise((resolve, reject) => {
    process.stdout.write(text, (error) => (error ? reject(error) : resolve()));
  });
}

/** The lines of one batch. Allocating megabytes for each batch would cost more than encoding them. */
class LineBuffer {
  #buffer: Buffer = Buffer.alloc(0);
  #length = 0;

  /** Valid until `clear`. */
  get bytes(): Buffer {
    return this.#buffer.subarray(0, this.#length);
  }

  clear(): void {
    if (this.#buffer.length > keptBytesMax) this.#buffer = Buffer.alloc(0);
    this.#length = 0;
  }

  add(line: string): void {
    // A UTF-16 code unit takes at most three bytes.
    const endMax = this.#length + 3 * line.length + 1;
    if (endMax > this.#buffer.length)
      this.#buffer = Buffer.concat([this.bytes], Math.max(endMax, 2 * this.#buffer.length));
    this.#length += this.#buffer.write(line, this.#length);
    this.#buffer[this.#length++] = 0x0a;
  }
}

class FileWriter implements SinkWriter {
  readonly #context: SinkContext<Options>;
  readonly #lines = new LineBuffer();
  readonly #tombstones = new Tombstones();
  /** Null for standard output. */
  #file: AppendedFile | null;
  /** The header that was sent to standard output or a pipe. */
  #sentHeader: string | null = null;

  constructor(context: SinkContext<Options>, file: AppendedFile | null) {
    this.#context = context;
    this.#file = file;
  }

  async write(records: readonly SinkRecord[]): Promise<void> {
    const format = await this.#formatted(records);
    if (format === null) return;
    await this.tick();
    const file = this.#file;
    if (file?.isRegular === true) {
      let last: SinkRecord["origin"] | undefined;
      for (const { origin } of records) {
        if (origin.partition !== last?.partition || origin.topic !== last.topic)
          file.resume(this.#context.noteOf(origin.topic, origin.partition));
        last = origin;
      }
      return await file.append(format);
    }
    const header = this.#sentHeader ?? format.header;
    const lines = await format.lines(async () => header);
    const text = (this.#sentHeader === null ? header : "") + lines.toString();
    await (file === null ? writeToStandardOutput(text) : file.send(text));
    this.#sentHeader = header;
  }

  /** Runs even without records, so that a deleted file releases its disk space. */
  async tick(): Promise<void> {
    const before = this.#file;
    if (before === null || !(await before.isRotated())) return;
    this.#file = await AppendedFile.open(this.#context.options.file!, this.#context);
    await before.close();
  }

  note(): string {
    return this.#file?.note ?? "";
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#file?.close();
  }

  /** Null if no record is left to write. */
  async #formatted(records: readonly SinkRecord[]): Promise<LineFormat | null> {
    const { options, reject, flags } = this.#context;
    if (options["behavior.on.null.values"] === null) {
      for (const record of this.#tombstones.deletesIn(records))
        flags.raise(lostDelete(record, "the file holds only values", "write"));
    }
    const rows: CsvRow[] = [];
    const lines = this.#lines;
    lines.clear();
    for (const record of records) {
      if (isIgnored(record, options)) continue;
      try {
        if (options.format === "csv") rows.push(rowOf(record, options));
        else lines.add(lineOf(record, options));
      } catch (error) {
        if (!(error instanceof DataError)) throw error;
        await reject(record, error.message);
      }
    }
    if (rows.length > 0) return csvFormat(rows, options.file || "standard output", options);
    const { bytes } = lines;
    return bytes.length === 0 ? null : { hasQuotes: false, header: "", lines: async () => bytes };
  }
}

export const fileSink: Sink = sink({
  name: "file-sink",
  help: "Appends each record to a file as a line of text, JSON or CSV.",
  options: table,
  restoresTypes: ({ format }) => format === "csv",
  async check({ options }): Promise<Record<string, string>> {
    if (options.format !== "csv" && options["csv.columns"].length > 0)
      return { "csv.columns": "csv.columns requires format=csv." };
    const found = options.file ? await stat(options.file).catch(() => null) : null;
    return found?.isDirectory() === true ? { file: `${options.file} is a folder. Specify a file.` } : {};
  },
  async open(context) {
    const { file } = context.options;
    return new FileWriter(context, file ? await AppendedFile.open(file, context) : null);
  },
  explain(records, { options }) {
    const name = options.file || "standard output";
    const rows = options.format === "csv" ? records.map((record) => rowOf(record, options)) : [];
    const writer = new CsvWriter(csvColumns(rows, options), options);
    return records.map((record, at) => {
      if (isIgnored(record, options)) return "nothing";
      return `${name}: ${rows[at] === undefined ? lineOf(record, options) : writer.line(rows[at]).trimEnd()}`;
    });
  },
});
