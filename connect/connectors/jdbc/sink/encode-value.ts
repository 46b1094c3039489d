// Encodes a value for its target column, so that it is stored unchanged or not at all.
import { quoted } from "../../../../base/quoted.ts";
import { jsonFormText } from "../../../data/json-form.ts";
import { parseJson } from "../../../data/json-text.ts";
import { bitsText, debezium, decimalOf, temporalType } from "../../../data/logical-types.ts";
import { base64, type Data, Decimal, isObject, kindOf, type Schema } from "../../../data/schema.ts";
import { DataError } from "../../../errors.ts";
import { type ColumnType, type DynamicType, integerType, type TemporalColumnType } from "./column-type.ts";
import { encodeDecimal, encodeFloat, encodeInteger, encodeSqliteNumber } from "./encode-number.ts";
import { type Encoding, encodeTemporal, temporalAsText } from "./encode-time.ts";

/** What is bound to a placeholder. */
export type Parameter = string | number | bigint | Uint8Array | null;

type TypeOf<Kind> = ColumnType & { readonly kind: Kind };

/** Throws DataError if the column would change the value. The caller adds the column's name. */
export function encodeValue(data: Data, type: ColumnType, encoding: Encoding): Parameter {
  if (data.value === null || data.value === undefined) return null;
  const { dialect } = encoding;
  switch (type.kind) {
    case "boolean":
      return typeof data.value === "string"
        ? textOf(data, encoding)
        : encodeInteger(data, integerType(1, true));
    case "integer":
      return encodeInteger(data, type);
    case "year":
      return encodeYear(data);
    case "decimal":
      return encodeDecimal(data, type, dialect);
    case "float":
      return encodeFloat(data, type, dialect);
    case "text":
      return checkLength(textOf(data, encoding), type);
    case "enum":
    case "set":
      return checkLabels(textOf(data, encoding), type);
    case "json":
      return encodeJson(data, encoding);
    case "hstore":
      return encodeHstore(data, encoding);
    case "bytes":
      return encodeBytes(data, type, encoding);
    case "bits":
      return dialect === "mysql" ? BigInt(`0b0${encodeBits(data, type)}`) : encodeBits(data, type);
    case "array":
      return encodeArray(data, type, encoding);
    case "dynamic":
      return encodeDynamic(data, type, encoding);
    default:
      return dialect === "sqlite"
        ? encodeSqliteTime(data, type, encoding)
        : encodeTemporal(data, type, encoding);
  }
}

/** MySQL would add 1900 or 2000 to a number below 100. */
function encodeYear(data: Data): bigint {
  const year = encodeInteger(data, { kind: "integer", min: 0n, max: 2155n });
  if (year > 0n && year < 1901n) throw new DataError(`${year} is outside the range from 1901 to 2155`);
  return year;
}

// ---- Text ----

/** An array of dates or times has ISO text, whichever way its source represents them. */
function documentOf({ value, schema }: Data): string {
  let items = schema?.items;
  while (items?.items !== undefined) items = items.items;
  return jsonFormText(value, schema, temporalType(items ?? null) === null ? "dates" : "text");
}

function textOf(data: Data, encoding: Encoding): string {
  const { value, schema } = data;
  if (typeof value === "string") {
    if (!value.isWellFormed()) throw new DataError("the text contains half of a surrogate pair");
    if (encoding.dialect === "postgresql" && value.includes("\0")) {
      throw new DataError("PostgreSQL cannot store the character U+0000");
    }
    return value;
  }
  if (value instanceof Uint8Array)
    return schema?.name === debezium.bits.name ? digitsOf(data) : base64(value);
  const text = temporalAsText(data, encoding) ?? decimalOf(value, schema)?.toString();
  if (text !== undefined) return text;
  if (Object.is(value, -0)) return "-0";
  return typeof value === "object" ? documentOf(data) : String(value);
}

/** Both servers silently truncate trailing spaces. */
function checkLength(text: string, { charactersMax, bytesMax }: TypeOf<"text">): string {
  if (charactersMax !== undefined && text.length > charactersMax) {
    const count = text.length - (text.match(/[\ud800-\udbff]/g)?.length ?? 0);
    if (count > charactersMax) throw new DataError(`the text has ${count} characters`);
  }
  // In a single-byte character set, more fits than its UTF-8 length suggests; the server checks the rest.
  const mayBeCut = bytesMax !== undefined && (bytesMax < 255 || /\s$/.test(text.slice(-1)));
  if (mayBeCut && Buffer.byteLength(text) > bytesMax) {
    throw new DataError(`the text has ${Buffer.byteLength(text)} bytes`);
  }
  return text;
}

/** MySQL would take a number as a label's position, and ignore case. */
function checkLabels(text: string, { kind, labels }: TypeOf<"enum" | "set">): string {
  const given = kind === "enum" ? [text] : text === "" ? [] : text.split(",");
  // The catalog shows a question mark for each character outside the Basic Multilingual Plane.
  const isKnown = (label: string): boolean =>
    labels.includes(label) || labels.includes(label.replace(/[\u{10000}-\u{10ffff}]/gu, "?"));
  const unknown = given.find((label) => !isKnown(label));
  if (unknown !== undefined) throw new DataError(`${quoted(unknown)} is not one of its labels`);
  return text;
}

/** Undefined if the text is not JSON. */
function tryParseJson(text: string): unknown {
  try {
    return parseJson(text);
  } catch (error) {
    if (error instanceof SyntaxError) return undefined;
    throw error;
  }
}

/** Sources deliver JSON columns as text, so a string that is valid JSON is taken as a document. */
function encodeJson(data: Data, encoding: Encoding): string {
  const { value, schema } = data;
  const isText = typeof value === "string";
  const text = isText ? textOf(data, encoding) : documentOf(data);
  if (!isText && encoding.dialect !== "mysql") return text;
  const document = tryParseJson(text);
  if (document === undefined) {
    if (schema?.name === debezium.json.name) throw new DataError(`${quoted(text)} is not valid JSON`);
    return JSON.stringify(text);
  }
  if (encoding.dialect === "mysql") checkMysqlNumbers(document);
  return text;
}

/** MySQL parses each number of a document into a 64-bit integer or a double. */
function checkMysqlNumbers(json: unknown): void {
  if (json instanceof Decimal || (typeof json === "bigint" && (json < -(2n ** 63n) || json >= 2n ** 64n))) {
    encodeFloat({ value: json, schema: null }, { kind: "float", bits: 64, scale: null }, "mysql");
  } else if (typeof json === "object" && json !== null) {
    for (const item of Object.values(json)) checkMysqlNumbers(item);
  }
}

const inQuotes = (text: string): string => `"${text.replace(/["\\]/g, "\\$&")}"`;

function encodeHstore(data: Data, encoding: Encoding): string {
  const given = typeof data.value === "string" ? tryParseJson(data.value) : data.value;
  if (!isObject(given) && !(given instanceof Map)) return textOf(data, encoding);
  const item = (value: unknown): string =>
    value === null ? "NULL" : inQuotes(textOf({ value, schema: null }, encoding));
  const pairs = given instanceof Map ? [...given] : Object.entries(given);
  return pairs.map(([key, value]) => `${item(key)}=>${item(value)}`).join(",");
}

// ---- Bytes and bits ----

type Binary = TypeOf<"bytes" | "bits">;

function bytesOf(
  { value, schema }: Data,
  encoding: Encoding["binaryText"],
  onGuess?: Encoding["onGuess"],
): Uint8Array {
  if (value instanceof Uint8Array) return value;
  if (typeof value !== "string") throw new DataError(`expected bytes, found ${kindOf(value)}`);
  // PostgreSQL's own literal for bytes.
  const isLiteral = value.startsWith("\\x") && value.length % 2 === 0 && !/[^\da-f]/i.test(value.slice(2));
  if (isLiteral && encoding !== "utf8") return Buffer.from(value.slice(2), "hex");
  const isText = encoding === "utf8" || (encoding === "auto" && schema !== null);
  if (isText && value.isWellFormed()) return Buffer.from(value);
  // JSON has bytes as base64. Hexadecimal digits are valid base64 too, but hardly ever meant as that.
  const bytes = Buffer.from(value, "base64");
  const isBase64 = base64(bytes) === value;
  // A run of A's is base64 for zero bytes.
  const isHex = /^([\da-f]{16,}|[\dA-F]{16,})$/.test(value) && !value.includes("AAAAAAAA");
  if (encoding === "auto" && (!isBase64 || isHex))
    onGuess?.("binary.text.encoding", isBase64 ? "base64" : "utf8");
  if (!isBase64) throw new DataError(`${quoted(value)} is not base64`);
  return bytes;
}

function encodeBytes(data: Data, { length, isFixed }: Binary, { binaryText, onGuess }: Encoding): Uint8Array {
  const bytes = bytesOf(data, binaryText, onGuess);
  // MySQL would pad a short value with zeros.
  if (length !== null && (isFixed ? bytes.length !== length : bytes.length > length)) {
    throw new DataError(`the value has ${bytes.length} bytes`);
  }
  return bytes;
}

/** Debezium's length for a bit string without a limit. */
const unlimitedBits = 2_147_483_647;

function digitsOf(data: Data): string {
  const { value, schema } = data;
  if (typeof value === "string" ? /^(true|false)$/.test(value) : !(value instanceof Uint8Array)) {
    return encodeInteger(data, integerType(64, true)).toString(2);
  }
  if (typeof value === "string" && !/[^01]/.test(value)) return value;
  const bytes = bytesOf(data, "base64");
  if (schema?.name === debezium.bits.name) {
    const length = Number(schema.parameters?.length ?? unlimitedBits);
    return bitsText(bytes, length < unlimitedBits ? length : Math.min(bytes.length, 1));
  }
  // Debezium's Bits are little-endian, MySQL's are big-endian, and base64 does not say which it holds.
  if (typeof value === "string" && bytes.length > 1) {
    throw new DataError(`the byte order of ${quoted(value)} is unknown without a schema`);
  }
  return bitsText(bytes.toReversed(), 1);
}

function encodeBits(data: Data, { length, isFixed }: Binary): string {
  const given = digitsOf(data);
  if (length === null) return given;
  const digits = isFixed ? given.replace(/^0+/, "").padStart(length, "0") : given;
  if (digits.length > length) throw new DataError(`the value has ${digits.length} bits`);
  return digits;
}

// ---- PostgreSQL's arrays ----

const stringSchema: Schema = { type: "string" };
const roundingKinds = ["decimal", "float", "time", "timestamp", "date", "interval", "text"];

function encodeArray(data: Data, type: TypeOf<"array">, encoding: Encoding): string {
  const { value, schema } = data;
  if (typeof value === "string") return checkArrayLiteral(textOf(data, encoding), type, encoding);
  if (!Array.isArray(value)) throw new DataError(`expected an array, found ${kindOf(value)}`);
  const items = value.map((item) => {
    const element = { value: item, schema: schema?.items ?? null };
    if (Array.isArray(item) && type.items.kind !== "json") return encodeArray(element, type, encoding);
    const encoded = encodeValue(element, type.items, encoding);
    if (encoded === null) return "NULL";
    return inQuotes(
      encoded instanceof Uint8Array ? `\\x${Buffer.from(encoded).toString("hex")}` : `${encoded}`,
    );
  });
  return `{${items.join(type.delimiter)}}`;
}

/** The server parses the literal. This only checks that it will not round an element. */
function checkArrayLiteral(literal: string, { items }: TypeOf<"array">, encoding: Encoding): string {
  if (!roundingKinds.includes(items.kind) || ("isMoney" in items && items.isMoney)) return literal;
  const body = literal.slice(Math.max(0, literal.indexOf("{")));
  for (const [token, inside] of body.matchAll(/"([^"\\]*(?:\\.[^"\\]*)*)"?|[^{},"\s][^{},]*/gs)) {
    const value = inside?.replace(/\\(.)/gs, "$1") ?? token.trimEnd();
    if (token.trimEnd().toUpperCase() !== "NULL")
      encodeValue({ value, schema: stringSchema }, items, encoding);
  }
  return literal;
}

// ---- SQLite ----

const numericText = /^\s*[+-]?(\d+(\.\d*)?|\.\d+)(e[+-]?\d+)?\s*$/i;

function encodeDynamic(data: Data, { affinity }: DynamicType, encoding: Encoding): Parameter {
  const { value, schema } = data;
  if (value instanceof Uint8Array) return value;
  if (typeof value === "string") {
    return affinity !== "none" && numericText.test(value) ? encodeSqliteNumber(data) : textOf(data, encoding);
  }
  const isTime = value instanceof Date || temporalType(schema) !== null;
  const isNumber = isTime
    ? affinity === "integer"
    : typeof value !== "object" || decimalOf(value, schema) !== null;
  return isNumber ? encodeSqliteNumber(data) : textOf(data, encoding);
}

/** SQLite has no date types. Only a number without a schema needs the declared type to be understood. */
function encodeSqliteTime(data: Data, type: TemporalColumnType, encoding: Encoding): Parameter {
  const isCount = typeof data.value === "bigint" || Number.isInteger(data.value);
  return isCount && (data.schema === null || (encoding.unit !== null && temporalType(data.schema) === null))
    ? encodeTemporal(data, type, encoding)
    : encodeDynamic(data, { kind: "dynamic", affinity: "numeric" }, encoding);
}
