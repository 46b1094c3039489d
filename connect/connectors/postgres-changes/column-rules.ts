// What the configuration says about a column: whether it is captured, masked or part of the key.
import { nameUuid } from "../../data/bytes.ts";
import { dateOrCount, debezium, isHeldInDate, variableScaleValue } from "../../data/logical-types.ts";
import { Decimal, decimalName, type Schema } from "../../data/schema.ts";
import { ConfigError } from "../../errors.ts";
import type { ChangeOptions } from "./change-options.ts";
import { NameList } from "./table-selection.ts";

export interface Digests {
  /** OpenSSL's names, such as sha256. */
  readonly algorithms: readonly string[];
  of(algorithm: string, ...parts: readonly (string | Uint8Array)[]): Buffer;
}

export interface Mask {
  readonly kind: "mask" | "hash" | "truncate";
  /** The name of its option has no salt. */
  readonly columns: NameList;
  readonly apply: (value: string | Uint8Array, maxLength?: number) => string | Uint8Array;
  readonly parameters: Readonly<Record<string, string>>;
}

function lengthIn(option: string): number {
  const length = Number(/^column\.\w+\.\w+\.(\d{1,7})\.chars$/.exec(option)?.[1]);
  if (Number.isNaN(length)) throw new ConfigError(`${option} must have a length before .chars`, option);
  return length;
}

function constantMask(option: string, patterns: readonly string[]): Mask {
  const asterisks = "*".repeat(lengthIn(option));
  const columns = new NameList(option, patterns);
  return { kind: "mask", columns, apply: () => asterisks, parameters: { masked: "true" } };
}

function truncation(option: string, patterns: readonly string[]): Mask {
  const length = lengthIn(option);
  const apply: Mask["apply"] = (value) =>
    typeof value === "string"
      ? [...value.slice(0, length * 2)].slice(0, length).join("")
      : value.subarray(0, length);
  const parameters = { truncateLength: String(length) };
  return { kind: "truncate", columns: new NameList(option, patterns), apply, parameters };
}

/** What Java's ObjectOutputStream writes for a string. The first version of Debezium's hash digests this. */
function javaSerialized(text: string): Uint8Array {
  const bytes: number[] = [];
  for (let index = 0; index < text.length; index++) {
    const unit = text.charCodeAt(index);
    if (unit > 0 && unit < 0x80) bytes.push(unit);
    else if (unit < 0x800) bytes.push(0xc0 | (unit >> 6), 0x80 | (unit & 0x3f));
    else bytes.push(0xe0 | (unit >> 12), 0x80 | ((unit >> 6) & 0x3f), 0x80 | (unit & 0x3f));
  }
  const length = bytes.length.toString(16);
  const header = bytes.length > 0xffff ? `7c${length.padStart(16, "0")}` : `74${length.padStart(4, "0")}`;
  return Buffer.concat([Buffer.from(`aced0005${header}`, "hex"), Buffer.from(bytes)]);
}

function hashMask(key: string, patterns: readonly string[], digests: Digests): Mask {
  const [, v2, name = "", salt = ""] =
    /^column\.mask\.hash\.(v2\.)?([^.]+)\.with\.salt\.(.+)$/s.exec(key) ?? [];
  const option = key.replace(/\.with\.salt\..*/s, ".with.salt.*");
  const algorithm = name.toLowerCase().replace(/^sha-/, "sha").replace("/", "-");
  if (!digests.algorithms.includes(algorithm)) {
    const example = "column.mask.hash.v2.SHA-256.with.salt.SALT";
    throw new ConfigError(`${option} must name a known algorithm and a salt, as in ${example}`, option);
  }
  const apply: Mask["apply"] = (value, maxLength) =>
    digests
      .of(algorithm, salt, v2 === undefined && typeof value === "string" ? javaSerialized(value) : value)
      .toString("hex")
      .slice(0, maxLength);
  const columns = new NameList(option, patterns);
  return { kind: "hash", columns, apply, parameters: { masked: "true" } };
}

function keyRules(given: string | null): NameList[] {
  const option = "message.key.columns";
  const entries = (given ?? "").split(";").filter((entry) => entry.trim() !== "");
  return entries.flatMap((entry) => {
    const [, table, columns] = /^([^:]+):([^:]+)$/.exec(entry.trim()) ?? [];
    if (columns === undefined) {
      const message = `${option} has ${JSON.stringify(entry)}; expected schema.table:column,column`;
      throw new ConfigError(message, option);
    }
    return columns.split(",").map((column) => new NameList(option, [`(?:${table})\\.(?:${column.trim()})`]));
  });
}

/** Each method takes all names of a column: a partition's columns also go by those of its ancestors. */
export class ColumnRules {
  /** The strictest come first. */
  readonly masks: readonly Mask[];
  readonly included: NameList;
  readonly excluded: NameList;
  readonly keys: readonly NameList[];

  /** Throws ConfigError. */
  constructor(options: ChangeOptions, digests: Digests) {
    const each = (members: Readonly<Record<string, readonly string[]>>, create: typeof hashMask): Mask[] =>
      Object.entries(members).map(([key, patterns]) => create(key, patterns, digests));
    this.masks = [
      ...each(options["column.mask.with.*.chars"], constantMask),
      ...each(options["column.mask.hash.*"], hashMask),
      ...each(options["column.truncate.to.*.chars"], truncation),
    ];
    this.included = new NameList("column.include.list", options["column.include.list"]);
    this.excluded = new NameList("column.exclude.list", options["column.exclude.list"]);
    this.keys = keyRules(options["message.key.columns"]);
  }

  isCaptured(names: readonly string[]): boolean {
    return this.included.allows(...names) && !this.excluded.matches(...names);
  }

  maskOf(names: readonly string[]): Mask | undefined {
    return this.masks.find(({ columns }) => columns.matches(...names));
  }
}

/** The placeholder for an unchanged TOAST value under this schema. Null would erase the value downstream. */
export function placeholderFor(schema: Schema, placeholder: string, digests: Digests): unknown {
  const isHex = placeholder.startsWith("hex:");
  const bytes = isHex ? Buffer.from(placeholder.slice(4), "hex") : Buffer.from(placeholder);
  const text = bytes.toString();
  if (schema.name === debezium.uuid.name) return nameUuid(digests.of("md5", bytes));
  if (schema.name === decimalName) return Decimal.fromBytes(bytes, Number(schema.parameters?.scale));
  if (schema.type === "struct") return variableScaleValue(Decimal.fromBytes(bytes, 0));
  if (schema.type === "string") return text;
  if (schema.type === "bytes") return bytes;
  if (schema.type === "map") return { [text]: text };
  // NaN would look like a real value of a numeric column under decimal.handling.mode=double.
  if (schema.type === "float64") return Decimal.fromBytes(bytes, 0).toNumber();
  const { items } = schema;
  if (items === undefined) return Number.NaN;
  if (items.type === "boolean") return [...bytes].map((byte) => byte % 2 === 1);
  if (!/^(int|float)/.test(items.type)) return [placeholderFor(items, placeholder, digests)];
  return [...bytes].map((byte) => (isHeldInDate(items) ? dateOrCount(byte, items) : byte));
}
