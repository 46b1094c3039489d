// The options of folder-source, which include all options of the spooldir connectors.

import type { Schema } from "../../data/schema.ts";
import { unixUnit } from "../../data/unix-unit.ts";
import {
  type Config,
  duration,
  filePath,
  flag,
  ignored,
  integer,
  list,
  type Option,
  type OptionsOf,
  oneOf,
  text,
  unset,
  unsupported,
} from "../../options.ts";
import { charset } from "./format-options.ts";
import { readSpooldirSchema } from "./spooldir-schema.ts";

const high = { importance: "HIGH" } as const;
const character = { max: 0xffff } as const;

const sortOrders = [
  "NameAsc",
  "NameDesc",
  "LengthAsc",
  "LengthDesc",
  "LastModifiedAsc",
  "LastModifiedDesc",
] as const;
export type SortOrder = (typeof sortOrders)[number];

function sortOrderList(help: string): Option<readonly SortOrder[]> {
  const names = list(help, ["NameAsc"]);
  const order = oneOf(help, sortOrders);
  return { ...names, defaultValue: ["NameAsc"], parse: (given) => names.parse(given).map(order.parse) };
}

function schema(help: string, parse = readSpooldirSchema): Option<Schema | null> {
  return { ...text(help, null), defaultValue: null, parse };
}

/** Without fields, every row would become an empty record. */
function readValueSchema(given: string): Schema | null {
  const read = readSpooldirSchema(given);
  if (read?.fields?.length === 0) throw new Error("a schema with at least one field in fieldSchemas");
  return read;
}

const oneTask = "One task reads the folder, so that its files stay in order.";

export const folderOptions = {
  "input.path": filePath("The folder to read."),
  "input.file.pattern": text("A regular expression that the whole file name must match.", ".*"),
  "input.path.walk.recursively": flag("Read subfolders too.", false),
  topic: text("The topic to write to."),
  format: oneOf(
    "csv, json (including JSON Lines) or text. auto decides by name and content.",
    ["auto", "csv", "json", "text"],
    "auto",
  ),
  "cleanup.policy": oneOf(
    "MOVE, DELETE or NONE for finished files. MOVEBYDATE uses a subfolder per modification date.",
    ["MOVE", "MOVEBYDATE", "DELETE", "NONE"],
    "MOVE",
  ),
  "finished.path": filePath("Where finished files go. By default input.path/finished.", null, high),
  "error.path": filePath("Where to move invalid files. By default input.path/failed.", null, high),
  "halt.on.error": unset(
    flag("Fail at an invalid file, or with false move it to error.path. By default it is flagged.", true),
  ),
  "file.minimum.age.ms": integer(
    "How long a file must be unchanged before it is read. By default 1000, or 10000 if its last line has " +
      "no line break.",
    null,
  ),
  "files.sort.attributes": sortOrderList(`The order in which files are read: ${sortOrders.join(", ")}.`),
  "file.charset": charset("The encoding of files without a byte order mark. By default UTF-8."),
  "file.headers": oneOf(
    "basic adds the headers file.name and file.line, and spooldir also Spooldir's.",
    ["basic", "spooldir"],
    "basic",
  ),
  "key.fields": list("The columns or fields that form the key, joined with a hyphen.", []),
  "batch.size": integer("The maximum number of records in a batch.", 1_000),
  "poll.interval.ms": duration("Polling interval in milliseconds.", 500),
  "empty.poll.wait.ms": duration(
    "How long to wait after finding no files, if longer than poll.interval.ms.",
    0,
  ),

  "csv.first.row.as.header": oneOf(
    "If false, column names come from value.schema, or are column01 and so on. auto is false if a " +
      "schema is given or generated.",
    ["true", "false", "auto"],
    "true",
  ),
  "csv.separator.char": integer(
    "The separator's character code, such as 9 for a tab. Detected by default.",
    null,
    character,
  ),
  "csv.quote.char": integer("The character code of the quote.", 34, character),
  "csv.ignore.quotations": flag("Whether quotes are ordinary characters.", false),
  "csv.skip.lines": integer("The number of lines to skip at the start of each file.", 0),
  "csv.null.field.indicator": oneOf(
    "Which empty cells are null.",
    ["NEITHER", "EMPTY_SEPARATORS", "EMPTY_QUOTES", "BOTH"],
    "NEITHER",
  ),
  "csv.file.charset": charset("Same as file.charset."),

  "value.schema": schema(
    "The fields of the value and their types, in spooldir's JSON format.",
    readValueSchema,
  ),
  "key.schema": schema("The fields of the key and their types, in spooldir's JSON format."),
  "schema.generation.enabled": flag("Give CSV rows a schema of string columns.", false),
  "schema.generation.key.fields": list("With schema generation, the fields that form a struct key.", []),
  "schema.generation.key.name": text(
    "The name of the generated key schema.",
    "com.github.jcustenborder.kafka.connect.model.Key",
  ),
  "schema.generation.value.name": text(
    "The name of the generated value schema.",
    "com.github.jcustenborder.kafka.connect.model.Value",
  ),
  "parser.timestamp.date.formats": list("The date patterns to try for the dates and times of a schema.", [
    "yyyy-MM-dd'T'HH:mm:ss",
    "yyyy-MM-dd' 'HH:mm:ss",
  ]),
  "parser.timestamp.timezone": text("The time zone of timestamps that have none.", "UTC"),
  "parser.timestamp.repeated.hour": unset(
    oneOf(
      "For a local time that occurs twice. By default later, with a flag.",
      ["fail", "earlier", "later"],
      "fail",
    ),
  ),
  "parser.timestamp.two.digit.year.start": integer("The earliest year that yy can stand for.", null),
  "parser.timestamp.unit": unixUnit("The unit of JSON numbers."),
  "timestamp.mode": oneOf(
    "Where a record's timestamp comes from.",
    ["PROCESS_TIME", "FILE_TIME", "FIELD"],
    "PROCESS_TIME",
  ),
  "timestamp.field": text("For timestamp.mode=FIELD, a Timestamp field of value.schema.", ""),

  "csv.escape.char": unsupported("A quote is escaped by doubling it; a backslash is text.", "0", "34"),
  "csv.strict.quotes": unsupported("Text outside quotes is never dropped.", "false"),
  "csv.ignore.leading.whitespace": ignored("Spaces before an opening quote are always ignored.", "true"),
  "csv.keep.carriage.return": ignored("A carriage return is kept only inside quotes.", "false"),
  "csv.verify.reader": ignored("Read errors are always reported.", "true"),
  "csv.case.sensitive.field.names": ignored("Column names are always case-sensitive.", "true"),
  "csv.rfc.4180.parser.enabled": ignored("Files are always parsed according to RFC 4180.", "true"),
  "cleanup.policy.maintain.relative.path": ignored("Subfolders of input.path are never removed.", "true"),
  "processing.file.extension": ignored("Progress is kept in offsets, not in marker files.", ".PROCESSING"),
  "file.buffer.size.bytes": ignored("Files are read in blocks of 64 KiB."),
  "task.partitioner": ignored(oneTask, "ByName"),
  "task.count": ignored(oneTask, "1"),
  "task.index": ignored(oneTask, "0"),
};

export type FolderOptions = OptionsOf<typeof folderOptions>;

const spooldir = "com.github.jcustenborder.kafka.connect.spooldir.SpoolDir";
const headers = { "file.headers": "spooldir" };

/** The defaults that each of spooldir's classes implies. */
export const spooldirDefaults: Readonly<Record<string, Config>> = {
  [`${spooldir}CsvSourceConnector`]: { ...headers, format: "csv", "csv.first.row.as.header": "auto" },
  [`${spooldir}JsonSourceConnector`]: { ...headers, format: "json" },
  [`${spooldir}SchemaLessJsonSourceConnector`]: { ...headers, format: "json" },
  [`${spooldir}LineDelimitedSourceConnector`]: { ...headers, format: "text" },
};
