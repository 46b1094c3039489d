// The formats of files: JSON lines, text, bytes, CSV, Parquet and Avro. A record is converted when
// it arrives, so one that does not fit is a single bad record and never corrupts a file.
import { promisify } from "node:util";
import { brotliCompressSync, constants, gzip, gzipSync, zstdCompressSync } from "node:zlib";
import { quoted } from "../../../base/quoted.ts";
import { jsonFormText } from "../../data/json-form.ts";
import { type Data, isObject, type Schema } from "../../data/schema.ts";
import { ConfigError } from "../../errors.ts";
import { type OptionsOf, oneOf, text } from "../../options.ts";
import { type CsvRow, CsvWriter, csvFile, csvOptions, csvRow } from "../csv-writer.ts";
import { optionalPackage } from "../optional-package.ts";
import { avroFileFormat, avroFileOptions } from "./avro-files.ts";
import type { FileFormat } from "./file-format.ts";
import { simpleName } from "./file-paths.ts";
import { inferredTable, type Table, tableOf } from "./parquet-columns.ts";

export const formatOptions = {
  "format.class": text(
    "The file format: JsonFormat, CsvFormat, ParquetFormat, AvroFormat, StringFormat or ByteArrayFormat.",
    "JsonFormat",
  ),
  "parquet.codec": oneOf(
    "The compression inside Parquet files.",
    ["snappy", "gzip", "zstd", "brotli", "none", "uncompressed"],
    "snappy",
  ),
  "format.bytearray.extension": text("The file extension of ByteArrayFormat.", ".bin"),
  "format.bytearray.separator": text(
    "The record separator for ByteArrayFormat. Java escapes are allowed.",
    "\\n",
  ),
  ...csvOptions,
  ...avroFileOptions,
};

export type FormatOptions = OptionsOf<typeof formatOptions>;

/** Approximate object overhead of a buffered value. */
const overheadBytes = 100;
/** Parsed values take several times the memory of their JSON. */
const treeBytes = (json: string): number => overheadBytes + 3 * json.length;

const jsonOf = ({ schema, value }: Data): string => jsonFormText(value, schema, "numbers");

function lineFormat(
  extension: string,
  contentType: string,
  separator: string,
  lineOf: (data: Data) => Uint8Array | string,
): FileFormat<Uint8Array> {
  const end = Buffer.from(separator);
  return {
    extension,
    contentType,
    row(data) {
      // A copy, because bytes may be a view that would keep a whole fetch response alive.
      const content = Buffer.from(lineOf(data));
      return { content, bytes: content.length + overheadBytes, layout: "" };
    },
    encode: async (rows) => Buffer.concat(rows.flatMap((row) => [row, end])),
  };
}

function rawOf(data: Data): Uint8Array | string {
  return data.value instanceof Uint8Array || typeof data.value === "string" ? data.value : jsonOf(data);
}

const escapes: Readonly<Record<string, string>> = { n: "\n", r: "\r", t: "\t", b: "\b", f: "\f", 0: "\0" };

function unescaped(given: string): string {
  return given.replace(/\\(?:u([\da-fA-F]{4})|(.))/g, (_all, hex: string | undefined, letter: string) =>
    hex === undefined ? (escapes[letter] ?? letter) : String.fromCharCode(Number.parseInt(hex, 16)),
  );
}

function csvFormat(options: FormatOptions): FileFormat<CsvRow> {
  const columns = options["csv.columns"];
  const fixed = columns.length === 0 ? null : new CsvWriter(columns, options);
  return {
    extension: ".csv",
    contentType: "text/csv; charset=utf-8",
    row(data) {
      const content = csvRow(data);
      // Throws for a field that has no column.
      fixed?.line(content);
      return { content, bytes: treeBytes(jsonOf(data)), layout: "" };
    },
    encode: async (rows) => Buffer.from(csvFile(rows, options)),
  };
}

interface ParquetRow {
  /** Null without a schema. The fields are then converted once all rows of the file are known. */
  readonly table: Table | null;
  readonly fields: Readonly<Record<string, unknown>>;
}

const compressors = {
  GZIP: (bytes: Uint8Array) => gzipSync(bytes),
  ZSTD: (bytes: Uint8Array) => zstdCompressSync(bytes),
  // The default quality takes seconds per megabyte.
  BROTLI: (bytes: Uint8Array) =>
    brotliCompressSync(bytes, { params: { [constants.BROTLI_PARAM_QUALITY]: 4 } }),
};

function parquetFormat({ "parquet.codec": codec }: FormatOptions): FileFormat<ParquetRow> {
  const tables = new WeakMap<Schema, { readonly table: Table; readonly layout: string }>();
  return {
    extension: ".parquet",
    contentType: "application/vnd.apache.parquet",
    row(data) {
      const { schema, value } = data;
      const bytes = treeBytes(jsonOf(data));
      if (schema === null || value === null) {
        const content = { table: null, fields: isObject(value) ? value : { value } };
        return { content, bytes, layout: isObject(value) ? "objects" : "values" };
      }
      if (!tables.has(schema)) {
        const table = tableOf(schema);
        tables.set(schema, { table, layout: JSON.stringify(table.elements) });
      }
      const { table, layout } = tables.get(schema)!;
      return { content: { table, fields: table.rowOf(value) }, bytes, layout };
    },
    async encode(rows) {
      const { parquetWriteBuffer } = await optionalPackage(
        "hyparquet-writer",
        () => import("hyparquet-writer"),
      );
      const given = rows.map(({ fields }) => fields);
      const table = rows[0]?.table ?? inferredTable(given);
      const converted = rows[0]?.table ? given : given.map(table.rowOf);
      const file = parquetWriteBuffer({
        schema: table.elements as never,
        columnData: table.names.map((name) => ({ name, data: converted.map((row) => row[name]) })),
        codec: (codec === "none" ? "UNCOMPRESSED" : codec.toUpperCase()) as never,
        compressors,
      });
      return new Uint8Array(file);
    },
  };
}

function plainFormat(name: string, options: FormatOptions): FileFormat | null {
  if (name === "JsonFormat") return lineFormat(".json", "application/json", "\n", jsonOf);
  if (name === "StringFormat") return lineFormat(".txt", "text/plain", "\n", rawOf);
  if (name === "CsvFormat") return csvFormat(options);
  if (name === "ParquetFormat") return parquetFormat(options);
  if (name === "AvroFormat") return avroFileFormat(options);
  if (name !== "ByteArrayFormat") return null;
  const separator = unescaped(options["format.bytearray.separator"]);
  return lineFormat(options["format.bytearray.extension"], "application/octet-stream", separator, rawOf);
}

/** Typed columns, and folders by a field's time, need the schema that the default converter keeps. */
export function restoresTypes(
  options: FormatOptions & { readonly "timestamp.extractor": string; readonly "store.kafka.keys"?: boolean },
): boolean {
  const format = simpleName(options["format.class"]);
  if (format !== "JsonFormat") return ["ParquetFormat", "AvroFormat", "CsvFormat"].includes(format);
  // Values are written the same with their types, but keys are not.
  return options["timestamp.extractor"].includes("RecordField") && options["store.kafka.keys"] !== true;
}

const compress = promisify(gzip);

/** `gzipLevel` is null for no compression. Throws a ConfigError about `option`. */
export function findFormat(
  className: string,
  option: string,
  options: FormatOptions,
  gzipLevel: number | null,
): FileFormat {
  const format = plainFormat(simpleName(className), options);
  if (format === null) {
    throw new ConfigError(
      `${quoted(simpleName(className))} is not a supported format. Set ${option} to JsonFormat, CsvFormat, ` +
        "ParquetFormat, AvroFormat, StringFormat or ByteArrayFormat.",
      option,
    );
  }
  // As in Confluent's connector, Avro is exempt. No Avro reader would open a gzipped file.
  if (gzipLevel === null || simpleName(className) === "AvroFormat") return format;
  return {
    extension: `${format.extension}.gz`,
    contentType: "application/gzip",
    row: format.row,
    encode: async (rows) => await compress(await format.encode(rows), { level: gzipLevel }),
  };
}
