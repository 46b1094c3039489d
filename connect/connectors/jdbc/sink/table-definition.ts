// The statements of auto.create and auto.evolve. A column's type follows from the schemas of its field,
// or else from all of its values in the batch.
import { quoted } from "../../../../base/quoted.ts";
import { debezium, decimalOf, temporalType } from "../../../data/logical-types.ts";
import {
  type Data,
  Decimal,
  decimalName,
  type Schema,
  timeName,
  timestampName,
} from "../../../data/schema.ts";
import type { TableName } from "../database.ts";
import type { Dialect } from "../jdbc-url.ts";
import { quoteName, quoteTable } from "../sql.ts";
import type { RowChange } from "./row-change.ts";
import type { SinkSettings } from "./sink-options.ts";

/** For PostgreSQL, MySQL and SQLite. */
const sqlTypes = {
  boolean: ["BOOLEAN", "TINYINT", "INTEGER"],
  int8: ["SMALLINT", "TINYINT", "INTEGER"],
  int16: ["SMALLINT", "SMALLINT", "INTEGER"],
  int32: ["INT", "INT", "INTEGER"],
  int64: ["BIGINT", "BIGINT", "INTEGER"],
  float32: ["REAL", "FLOAT", "REAL"],
  float64: ["DOUBLE PRECISION", "DOUBLE", "REAL"],
  decimal: ["NUMERIC", "DECIMAL", "TEXT"],
  string: ["TEXT", "LONGTEXT", "TEXT"],
  bytes: ["BYTEA", "LONGBLOB", "BLOB"],
  bits: ["BIT VARYING", "LONGTEXT", "TEXT"],
  uuid: ["UUID", "CHAR(36)", "TEXT"],
  json: ["JSONB", "JSON", "TEXT"],
  date: ["DATE", "DATE", "TEXT"],
  milliTime: ["TIME", "TIME(3)", "TEXT"],
  time: ["TIME", "TIME(6)", "TEXT"],
  zonedTime: ["TIMETZ", "LONGTEXT", "TEXT"],
  milliTimestamp: ["TIMESTAMP", "DATETIME(3)", "TEXT"],
  timestamp: ["TIMESTAMP", "DATETIME(6)", "TEXT"],
  zonedTimestamp: ["TIMESTAMPTZ", "DATETIME(6)", "TEXT"],
  duration: ["INTERVAL", "BIGINT", "INTEGER"],
  interval: ["INTERVAL", "LONGTEXT", "TEXT"],
} as const;

type Kind = keyof typeof sqlTypes;

const dialectIndex = { postgresql: 0, mysql: 1, sqlite: 2 } as const;

const logicalKinds = new Map<string | undefined, Kind>([
  [decimalName, "decimal"],
  [timeName, "milliTime"],
  [timestampName, "milliTimestamp"],
  [debezium.variableScaleDecimal.name, "decimal"],
  [debezium.bits.name, "bits"],
  [debezium.uuid.name, "uuid"],
  [debezium.json.name, "json"],
  // No database has a type for nanoseconds.
  [debezium.nanoTime.name, "string"],
  [debezium.nanoTimestamp.name, "string"],
]);

function kindOfSchema(schema: Schema): Kind {
  const { type, name } = schema;
  const isNested = type === "struct" || type === "array" || type === "map";
  return logicalKinds.get(name) ?? temporalType(schema)?.kind ?? (isNested ? "json" : type);
}

function kindOfValue(value: unknown): Kind {
  if (typeof value === "number") return Number.isSafeInteger(value) ? "int64" : "float64";
  if (typeof value === "bigint") return BigInt.asIntN(64, value) === value ? "int64" : "decimal";
  if (typeof value !== "object") return typeof value === "boolean" ? "boolean" : "string";
  if (value instanceof Date) return "milliTimestamp";
  if (value instanceof Uint8Array) return "bytes";
  return decimalOf(value, null) === null ? "json" : "decimal";
}

/** Each kind holds the values of those before it. */
const widenings: readonly (readonly Kind[])[] = [
  ["int8", "int16", "int32", "int64", "float32", "float64", "decimal"],
  ["milliTime", "time"],
  ["date", "milliTimestamp", "timestamp", "zonedTimestamp"],
];

const isUntyped = ({ value, schema }: Data): boolean => value === null && schema === null;

function commonKind(values: readonly Data[]): Kind {
  const kindOf = ({ value, schema }: Data): Kind => (schema ? kindOfSchema(schema) : kindOfValue(value));
  const kinds = new Set(values.filter((data) => !isUntyped(data)).map(kindOf));
  if (kinds.size <= 1) return [...kinds][0] ?? "string";
  const chain = widenings.find((wider) => [...kinds].every((kind) => wider.includes(kind)));
  // A JSON column would parse the strings of a field that is text by its schema.
  const isDocument =
    kinds.has("json") && values.every(({ schema }) => !schema || kindOfSchema(schema) === "json");
  const widest = chain?.findLast((kind) => kinds.has(kind)) ?? (isDocument ? "json" : "string");
  if (!widest.startsWith("float")) return widest;
  return values.some(({ value }) => typeof value === "bigint") ? "decimal" : "float64";
}

/** MySQL has 65 digits, of which at most 30 can follow the point. Anything larger is stored as text. */
function mysqlDecimal(values: readonly Data[]): string {
  let whole = 0;
  let scale = 0;
  let isOpen = false;
  for (const { value, schema } of values) {
    const declared = schema?.name === decimalName ? Number(schema.parameters?.scale ?? 0) : null;
    const precision = Number(schema?.parameters?.["connect.decimal.precision"] ?? 0);
    const isPlain = typeof value === "bigint" || Number.isFinite(value);
    const decimal = decimalOf(value, schema) ?? (isPlain ? Decimal.parse(String(value)) : null);
    const digits = decimal === null ? 0 : String(decimal.unscaled).replace("-", "").length - decimal.scale;
    isOpen ||= declared === null;
    scale = Math.max(scale, declared ?? decimal?.scale ?? 0);
    whole = Math.max(whole, digits, precision - (declared ?? 0));
  }
  if (scale > 30 || whole + scale > 65) return "LONGTEXT";
  return `DECIMAL(65,${isOpen ? Math.max(scale, Math.min(30, 55 - whole)) : scale})`;
}

/** The name for a new column. Outside PostgreSQL, fields that differ only in case share the first's. */
function columnName(dialect: Dialect, { foldsNames }: SinkSettings, field: string, known: Columns): string {
  const folded = field.toLowerCase();
  if (dialect === "postgresql") return foldsNames ? folded : field;
  return known.has(field) ? field : (known.keys().find((name) => name.toLowerCase() === folded) ?? field);
}

/** The values of each new column, by its name. */
type Columns = Map<string, Data[]>;

export function newColumns(
  dialect: Dialect,
  settings: SinkSettings,
  changes: readonly RowChange[],
  isMissing: (field: string) => boolean,
): Columns {
  const columns: Columns = new Map();
  for (const { fields, keys } of changes) {
    const canWait = settings.evolves && ![...fields.values()].every(isUntyped);
    for (const [field, data] of fields) {
      if (!isMissing(field)) continue;
      // A null without a schema says nothing about the type, so its column can wait for a value.
      if (isUntyped(data) && canWait && !keys.includes(field)) continue;
      const name = columnName(dialect, settings, field, columns);
      const schema = settings.unitOf(field) === 1n ? debezium.nanoTimestamp : debezium.microTimestamp;
      const isTime = settings["timestamp.fields.list"].includes(field);
      if (!columns.has(name)) columns.set(name, []);
      columns.get(name)!.push(isTime ? { value: null, schema } : data);
    }
  }
  return columns;
}

/** An index of MySQL holds 3072 bytes, and a character can take four. */
export const keyLength = (columns: number): number => Math.min(255, Math.floor(768 / columns));

/** `collation` is for MySQL's text keys. */
export function createStatement(
  dialect: Dialect,
  settings: SinkSettings,
  table: TableName,
  changes: readonly RowChange[],
  collation: string,
): string {
  checkName(dialect, "table", table.table);
  const columns = newColumns(dialect, settings, changes, () => true);
  const keys = [...new Set(changes[0]!.keys.map((field) => columnName(dialect, settings, field, columns)))];
  const key = { length: keyLength(keys.length), collation };
  const parts = [...columns].map(([name, own]) => columnSql(dialect, name, own, keys.includes(name) && key));
  if (keys.length > 0) parts.push(`PRIMARY KEY (${keys.map((name) => quoteName(dialect, name)).join(", ")})`);
  return `CREATE TABLE ${quoteTable(dialect, table)} (${parts.join(", ")})`;
}

export function addStatement(dialect: Dialect, table: TableName, column: string, values: Data[]): string {
  return `ALTER TABLE ${quoteTable(dialect, table)} ADD ${columnSql(dialect, column, values, false)}`;
}

/** False for a column that is not part of the key. */
type MysqlKey = { readonly length: number; readonly collation: string } | false;

function columnSql(dialect: Dialect, name: string, values: readonly Data[], key: MysqlKey): string {
  checkName(dialect, "column", name);
  return `${quoteName(dialect, name)} ${sqlType(dialect, values, key)}`;
}

export function sqlType(dialect: Dialect, values: readonly Data[], key: MysqlKey = false): string {
  return dialect === "mysql" ? mysqlType(values, key) : portableType(dialect, values);
}

function mysqlType(values: readonly Data[], key: MysqlKey): string {
  const kind = commonKind(values);
  const type = kind === "decimal" ? mysqlDecimal(values) : sqlTypes[kind][dialectIndex.mysql];
  if (!key) return type === "LONGTEXT" ? "LONGTEXT CHARACTER SET utf8mb4" : type;
  if (type === "LONGBLOB") return `VARBINARY(${key.length})`;
  return type === "LONGTEXT" || type === "JSON" ? `VARCHAR(${key.length}) COLLATE ${key.collation}` : type;
}

function portableType(dialect: Dialect, values: readonly Data[]): string {
  const isArray = values.every(({ schema }) => schema?.items !== undefined && schema.items.type !== "array");
  if (dialect !== "postgresql" || !isArray) return sqlTypes[commonKind(values)][dialectIndex[dialect]];
  const items = values.map(({ schema }) => ({ value: null, schema: schema!.items! }));
  const kind = commonKind(items);
  const isNested = kind === "json" && items[0]!.schema.type !== "string";
  return isNested ? "JSONB" : `${sqlTypes[kind][dialectIndex.postgresql]}[]`;
}

/** PostgreSQL would shorten a long name without an error, so that two names could become one. */
function checkName(dialect: Dialect, what: "table" | "column", name: string): void {
  const isTooLong =
    dialect === "postgresql" ? Buffer.byteLength(name) > 63 : dialect === "mysql" && name.length > 64;
  if (!isTooLong && name !== "" && !name.includes("\0")) return;
  const advice = what === "table" ? "change table.name.format" : "rename the field with ReplaceField";
  throw new Error(
    `cannot create the ${what} ${quoted(name)}: the name is ${isTooLong ? "too long" : "invalid"}; ${advice}`,
  );
}
