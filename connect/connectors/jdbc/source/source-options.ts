// The options of jdbc-source.
import {
  duration,
  flag,
  ignored,
  integer,
  list,
  type Option,
  type OptionsOf,
  oneOf,
  secret,
  text,
} from "../../../options.ts";
import { connectionOptions } from "../connection-options.ts";
import { timeZone } from "../time-zone.ts";
import { granularities, numericMappings } from "./column-readers.ts";

const high = { importance: "HIGH" } as const;

const int64 = (help: string): Option<bigint | null> => ({
  ...integer(help, null),
  defaultValue: null,
  parse(given) {
    if (/^\s*-?\d{1,19}\s*$/.test(given)) return BigInt(given);
    throw new Error("a whole number");
  },
});

export const sourceOptions = {
  ...connectionOptions,
  mode: oneOf("How to find new rows.", ["bulk", "incrementing", "timestamp", "timestamp+incrementing"]),
  "topic.prefix": text(
    "Prepended to a table's name to form the topic. With query, the full topic name.",
    "",
    high,
  ),
  "incrementing.column.name": text(
    "A strictly increasing integer column. Defaults to the primary key.",
    "",
    high,
  ),
  "timestamp.column.name": list(
    "Columns with the time of the last change. The first non-null value is used.",
    [],
    high,
  ),
  "incrementing.column.mapping": list("The incrementing column by table, as REGEX:COLUMN.", []),
  "timestamp.columns.mapping": list("The timestamp columns by table, as REGEX:[COLUMN|COLUMN].", []),
  "table.whitelist": list("Names of the tables to read. By default, all are read.", []),
  "table.blacklist": list("Names of tables to skip.", []),
  "table.include.list": list("Regular expressions for the qualified names of the tables to read.", []),
  "table.exclude.list": list("Regular expressions for the qualified names of tables to skip.", []),
  "table.types": list(
    "Which of TABLE, PARTITIONED TABLE, VIEW, MATERIALIZED VIEW and FOREIGN TABLE to read. By default, " +
      "tables, views and whatever table.whitelist names.",
    [],
  ),
  "schema.pattern": text("Reads only the schemas that match this LIKE pattern.", null),
  "catalog.pattern": text("Reads only if the database in the URL matches this LIKE pattern.", null),
  query: text("A SELECT statement to read instead of tables.", ""),
  "query.masked": secret("Like query, but hidden like a password.", ""),
  "query.suffix": text("Appended to the generated query. A LIMIT in it replaces batch.max.rows.", ""),
  "poll.interval.ms": duration("Polling interval in milliseconds.", 5_000),
  "batch.max.rows": integer("How many new rows to fetch per query.", 1_000, { min: 1 }),
  "timestamp.initial": integer(
    "Start time of a new connector, in milliseconds since 1970. -1 is now. By default, all rows are read.",
    null,
    { min: -1 },
  ),
  "timestamp.initial.ms": integer("Aiven's name for timestamp.initial.", null, { min: -1 }),
  "incrementing.initial": int64("In incrementing mode, a new connector starts after this id."),
  "timestamp.delay.interval.ms": duration("How old a row's timestamp must be before the row is read.", 0),
  "late.commit.timeout.ms": integer(
    "How long a poll waits for open transactions. Rows that commit later are lost. By default, no limit.",
    null,
  ),
  "validate.non.null": flag(
    "For a nullable incrementing or timestamp column: stop (true), or leave out rows with a null (false). " +
      "If unset, the table is flagged.",
    null,
  ),
  "key.columns": list("The columns that form the record's key. By default, records have no key.", []),
  "numeric.mapping": oneOf("Whether to map decimals to integers and floats.", numericMappings, "none"),
  "numeric.precision.mapping": flag("Deprecated form of numeric.mapping=precision_only.", false),
  "timestamp.granularity": oneOf(
    "The type of timestamps. adaptive keeps microseconds; connect_logical truncates to milliseconds.",
    granularities,
    "adaptive",
  ),
  "db.timezone": timeZone("The time zone of timestamp columns that have none. By default, UTC."),
  topic: ignored("Topics are named after topic.prefix. Rename them with the RegexRouter transform."),
  "table.poll.interval.ms": ignored("New tables are discovered every minute.", "60000"),
  "table.monitoring.startup.polling.limit.ms": ignored("Tables are listed before the tasks start."),
  "quote.sql.identifiers": ignored("Identifiers are always quoted.", "always"),
  "sql.quote.identifiers": ignored("Identifiers are always quoted.", "true"),
  "query.retry.attempts": ignored("Failed queries are retried until they succeed.", "-1"),
  "transaction.isolation.mode": ignored("Each query reads committed rows.", "DEFAULT", "READ_COMMITTED"),
  "date.calendar.system": ignored("Dates are proleptic Gregorian, as in SQL.", "PROLEPTIC_GREGORIAN"),
  "max.buffer.size": ignored("Rows are fetched as fast as they can be written.", "0"),
  "poll.linger.ms": ignored("Rows are written as soon as they are read.", "0"),
};

export type SourceOptions = OptionsOf<typeof sourceOptions>;

/** A warning for each option that is set, but does not apply to the mode or to a query. */
export function inapplicableOptions(options: SourceOptions): string[] {
  const { mode } = options;
  const hasNoId = !mode.includes("incrementing");
  const hasNoTime = !mode.includes("timestamp");
  const isQuery = options.query !== "" || options["query.masked"] !== "";
  const inMode = {
    "incrementing.column.name": hasNoId && options["incrementing.column.name"] !== "",
    "incrementing.column.mapping": hasNoId && options["incrementing.column.mapping"].length > 0,
    "incrementing.initial": mode !== "incrementing" && options["incrementing.initial"] !== null,
    "timestamp.column.name": hasNoTime && options["timestamp.column.name"].length > 0,
    "timestamp.columns.mapping": hasNoTime && options["timestamp.columns.mapping"].length > 0,
    "timestamp.initial": hasNoTime && options["timestamp.initial"] !== null,
    "timestamp.initial.ms": hasNoTime && options["timestamp.initial.ms"] !== null,
    "timestamp.delay.interval.ms": hasNoTime && options["timestamp.delay.interval.ms"] > 0,
  };
  const withQuery = {
    "table.blacklist": isQuery && options["table.blacklist"].length > 0,
    "table.exclude.list": isQuery && options["table.exclude.list"].length > 0,
    "table.types": isQuery && options["table.types"].length > 0,
    "schema.pattern": isQuery && options["schema.pattern"] !== null,
    "catalog.pattern": isQuery && options["catalog.pattern"] !== null,
  };
  const warnings = (found: Readonly<Record<string, boolean>>, where: string): string[] =>
    Object.keys(found).flatMap((name) => (found[name] ? `${name} has no effect ${where}.` : []));
  return [...warnings(inMode, `in mode ${mode}`), ...warnings(withQuery, "with query")];
}
