// What a column can hold, read from the type name in the database's catalog.
import type { Dialect } from "../jdbc-url.ts";

export interface IntegerType {
  readonly kind: "integer";
  readonly min: bigint;
  readonly max: bigint;
}

export interface DecimalType {
  readonly kind: "decimal";
  /** Null if the column takes any number of digits. */
  readonly size: { readonly precision: number; readonly scale: number } | null;
  readonly isMoney?: boolean;
}

export interface FloatType {
  readonly kind: "float";
  readonly bits: 32 | 64;
  /** MySQL's FLOAT(M,D) and DOUBLE(M,D) round to D decimal places. */
  readonly scale: number | null;
}

export interface TemporalColumnType {
  readonly kind: "date" | "time" | "timestamp" | "interval";
  /** Digits after the decimal point of the seconds. */
  readonly digits: number;
  readonly isZoned: boolean;
  /** The finest field of an interval such as `interval day to minute`. */
  readonly lastField?: string;
}

/** SQLite stores any value in any column, but converts numeric text unless the column has no type. */
export interface DynamicType {
  readonly kind: "dynamic";
  readonly affinity: "integer" | "numeric" | "none";
}

export type ColumnType =
  | IntegerType
  | DecimalType
  | FloatType
  | TemporalColumnType
  | DynamicType
  | { readonly kind: "boolean" | "json" | "hstore" | "year" }
  | { readonly kind: "text"; readonly charactersMax?: number; readonly bytesMax?: number }
  | { readonly kind: "enum" | "set"; readonly labels: readonly string[] }
  | { readonly kind: "bytes" | "bits"; readonly length: number | null; readonly isFixed: boolean }
  | { readonly kind: "array"; readonly items: ColumnType; readonly delimiter: string };

/** Other types, such as uuid or inet, are treated as text that the server validates. */
export function columnTypeOf(dialect: Dialect, declared: string): ColumnType {
  if (dialect === "sqlite") return sqliteType(declared.toLowerCase());
  const sizes = /\((\d+)(?:,(-?\d+))?\)/.exec(declared);
  const size = sizes === null ? null : Number(sizes[1]);
  const scale = sizes?.[2] === undefined ? null : Number(sizes[2]);
  return dialect === "mysql"
    ? mysqlType(declared, size, scale)
    : postgresType(declared.replace(/\(.*\)/, ""), size, scale);
}

/** Within a family, a value keeps its meaning if it fits. Between families it is parsed or rewritten. */
export function familyOf(column: { declared: string; type: ColumnType; collation?: string | null }): string {
  const { declared, type, collation } = column;
  if (type.kind === "array") return `${familyOf({ declared, type: type.items })}[]`;
  if (type.kind === "dynamic") return type.affinity === "none" ? "text" : "number";
  if (/^(uuid|char\(36\))(\[|$)/i.test(declared)) return "uuid";
  // This is how MariaDB's catalog shows JSON.
  if (declared === "longtext" && collation === "utf8mb4_bin") return "json";
  if (["integer", "decimal", "float"].includes(type.kind)) return "number";
  return type.kind === "date" ? "timestamp" : type.kind;
}

export function integerType(bits: number, isUnsigned = false): IntegerType {
  const count = 1n << BigInt(bits);
  const min = isUnsigned ? 0n : -count / 2n;
  return { kind: "integer", min, max: min + count - 1n };
}

const postgresTypes = new Map<string, ColumnType>([
  ["boolean", { kind: "boolean" }],
  ["smallint", integerType(16)],
  ["integer", integerType(32)],
  ["int", integerType(32)],
  ["bigint", integerType(64)],
  ["oid", integerType(32, true)],
  ["real", { kind: "float", bits: 32, scale: null }],
  ["double precision", { kind: "float", bits: 64, scale: null }],
  ["bytea", { kind: "bytes", length: null, isFixed: false }],
  ["json", { kind: "json" }],
  ["jsonb", { kind: "json" }],
  ["date", { kind: "date", digits: 0, isZoned: false }],
  ["timetz", { kind: "time", digits: 6, isZoned: true }],
  ["timestamptz", { kind: "timestamp", digits: 6, isZoned: true }],
  ["name", { kind: "text", bytesMax: 63 }],
  ['"char"', { kind: "text", bytesMax: 1 }],
]);

function postgresType(name: string, size: number | null, scale: number | null): ColumnType {
  const known = postgresTypes.get(name);
  if (known !== undefined) return known;
  if (name === "numeric" || name === "money") {
    const limits = size === null ? null : { precision: size, scale: scale ?? 0 };
    return { kind: "decimal", size: limits, isMoney: name === "money" };
  }
  if (/^"?bit"?( varying)?$/.test(name)) return { kind: "bits", length: size, isFixed: name === "bit" };
  if (/(^|\.)hstore$/.test(name)) return { kind: "hstore" };
  const [first, ...words] = name.split(" ");
  const digits = size ?? 6;
  if (first === "time" || first === "timestamp") return { kind: first, digits, isZoned: words[0] === "with" };
  if (first === "interval")
    return { kind: first, digits, isZoned: false, lastField: words.at(-1) ?? "second" };
  return first === "character" && size !== null ? { kind: "text", charactersMax: size } : { kind: "text" };
}

type ByName = Readonly<Record<string, number>>;

const mysqlIntegerBits: ByName = { tinyint: 8, smallint: 16, mediumint: 24, int: 32, bigint: 64 };
const mysqlBinary = /blob$|^(vector|geom\w+|(multi)?(point|linestring|polygon))$/;

/** MySQL refuses text that is too long for a TEXT column, unless the excess is spaces. */
const mysqlTextBytes: ByName = { tinytext: 255, text: 65_535, mediumtext: 16_777_215 };

function mysqlType(declared: string, size: number | null, scale: number | null): ColumnType {
  const name = /^\w+/.exec(declared)?.[0].toLowerCase() ?? "";
  const bits = mysqlIntegerBits[name];
  if (bits !== undefined) return integerType(bits, declared.includes("unsigned"));
  if (mysqlBinary.test(name)) return { kind: "bytes", length: null, isFixed: false };
  switch (name) {
    case "decimal":
      return { kind: "decimal", size: { precision: size ?? 10, scale: scale ?? 0 } };
    case "float":
    case "double":
      return { kind: "float", bits: name === "float" ? 32 : 64, scale };
    case "char":
    case "varchar":
      return { kind: "text", charactersMax: size ?? 1 };
    case "binary":
    case "varbinary":
      return { kind: "bytes", length: size, isFixed: name === "binary" };
    case "bit":
      return { kind: "bits", length: size, isFixed: true };
    case "enum":
    case "set":
      return { kind: name, labels: labelsOf(declared) };
    case "json":
    case "year":
      return { kind: name };
    case "date":
    case "time":
      return { kind: name, digits: size ?? 0, isZoned: false };
    case "datetime":
    case "timestamp":
      return { kind: "timestamp", digits: size ?? 0, isZoned: name === "timestamp" };
  }
  const bytesMax = mysqlTextBytes[name];
  return bytesMax === undefined ? { kind: "text" } : { kind: "text", bytesMax };
}

const labelEscapes: Readonly<Record<string, string>> = { n: "\n", r: "\r", "0": "\0" };

function labelsOf(declared: string): string[] {
  return [...declared.matchAll(/'((?:[^']|'')*)'/g)].map(([, label]) =>
    label!.replaceAll("''", "'").replace(/\\(.)/g, (_all, letter: string) => labelEscapes[letter] ?? letter),
  );
}

/**
 * Follows the order of the rules in https://www.sqlite.org/datatype3.html#determination_of_column_affinity.
 */
function sqliteType(declared: string): ColumnType {
  if (declared.includes("int")) return { kind: "dynamic", affinity: "integer" };
  if (/char|clob|text/.test(declared)) return { kind: "text" };
  if (declared.includes("blob")) return { kind: "bytes", length: null, isFixed: false };
  if (declared === "" || declared === "any") return { kind: "dynamic", affinity: "none" };
  if (/real|floa|doub/.test(declared)) return { kind: "float", bits: 64, scale: null };
  const kind = /^(datetime|timestamp)/.test(declared) ? "timestamp" : /^(date|time)\b/.exec(declared)?.[0];
  if (kind === "timestamp" || kind === "date" || kind === "time") return { kind, digits: 9, isZoned: false };
  return { kind: "dynamic", affinity: "numeric" };
}
