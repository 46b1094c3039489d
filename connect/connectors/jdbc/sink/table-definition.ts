// core: the statements of auto.create and auto.evolve. A column's type follows from the schemas of its field,
// or else from all of its values in the batch.
import { debezium, decimalOf, temporalType } from "../../../data/logical-types.ts";
import { quoted } from "../../../data/quoted.ts";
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
  const kinds = new Set<Kind>();
  for (const { value, schema } of values) {
    if (schema !== null || value !== null)
      kinds.add(schema === null ? kindOfValue(value) : kindOfSchema(schema));
  }
  if (kinds.size <= 1) return [...kinds][0] ?? "string";
  const chain = widenings.find((wider) => [...kinds].every((kind) => wider.includes(kind)));
  const widest = chain?.findLast((kind) => kinds.has(kind)) ?? (kinds.has("json") ? "json" : "string");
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

export interface DefinitionContext {
  readonly dialect: Dialect;
  readonly settings: SinkSettings;
  /** The MySQL collation under which keys that differ in case, accents or trailing spaces stay distinct. */
  readonly exactCollation: string;
}

export class TableDefinition {
  readonly #context: DefinitionContext;
  readonly #table: TableName;
  /** The values of each new column. */
  readonly #columns = new Map<string, Data[]>();
  readonly #keys: readonly string[];

  /** Takes the fields of `changes` for which `isMissing` is true. */
  constructor(
    context: DefinitionContext,
    table: TableName,
    changes: readonly RowChange[],
    isMissing: (field: string) => boolean,
  ) {
    this.#context = context;
    this.#table = table;
    const spellings = new Map<string, string>();
    const nameOf = (field: string): string => {
      if (context.dialect === "postgresql") return context.settings.foldsNames ? field.toLowerCase() : field;
      if (!spellings.has(field.toLowerCase())) spellings.set(field.toLowerCase(), field);
      return spellings.get(field.toLowerCase())!;
    };
    for (const { fields, keys } of changes) {
      const canWait = context.settings.evolves && ![...fields.values()].every(isUntyped);
      for (const [field, data] of fields) {
        if (!isMissing(field)) continue;
        // A null without a schema says nothing about the type, so its column can wait for a value.
        if (isUntyped(data) && canWait && !keys.includes(field)) continue;
        const name = nameOf(field);
        if (!this.#columns.has(name)) this.#columns.set(name, []);
        this.#columns
          .get(name)!
          .push(context.settings.timeFields.includes(field) ? this.#asTime(field) : data);
      }
    }
    this.#keys = [...new Set(changes[0]?.keys.map(nameOf))];
  }

  #asTime(field: string): Data {
    const isMicro = this.#context.settings.unitOf(field) !== 1n;
    return { value: null, schema: isMicro ? debezium.microTimestamp : debezium.nanoTimestamp };
  }

  get columns(): readonly string[] {
    return [...this.#columns.keys()];
  }

  create(): string {
    const { dialect } = this.#context;
    checkName(dialect, "table", this.#table.table);
    const parts = this.columns.map((name) => this.#column(name, this.#keys.includes(name)));
    if (this.#keys.length > 0) {
      parts.push(`PRIMARY KEY (${this.#keys.map((name) => quoteName(dialect, name)).join(", ")})`);
    }
    return `CREATE TABLE ${quoteTable(dialect, this.#table)} (${parts.join(", ")})`;
  }

  add(column: string): string {
    return `ALTER TABLE ${quoteTable(this.#context.dialect, this.#table)} ADD ${this.#column(column, false)}`;
  }

  #column(name: string, isKey: boolean): string {
    const { dialect } = this.#context;
    checkName(dialect, "column", name);
    const values = this.#columns.get(name)!;
    const type = dialect === "mysql" ? this.#mysqlType(values, isKey) : portableType(dialect, values);
    return `${quoteName(dialect, name)} ${type}`;
  }

  #mysqlType(values: readonly Data[], isKey: boolean): string {
    const kind = commonKind(values);
    const type = kind === "decimal" ? mysqlDecimal(values) : sqlTypes[kind][dialectIndex.mysql];
    if (!isKey) return type === "LONGTEXT" ? "LONGTEXT CHARACTER SET utf8mb4" : type;
    // An index holds 3072 bytes, and a character can take four.
    const length = Math.min(255, Math.floor(768 / this.#keys.length));
    if (type === "LONGBLOB") return `VARBINARY(${length})`;
    const isText = type === "LONGTEXT" || type === "JSON";
    return isText ? `VARCHAR(${length}) COLLATE ${this.#context.exactCollation}` : type;
  }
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
