// core: values as text, for headers, keys and the StringConverter.
import { javaDoubleText } from "../../base/java-double-text.ts";
import { dayMs, formatTime } from "./calendar.ts";
import { dateCount } from "./json-payload.ts";
import { epochMs } from "./logical-types.ts";
import { isFloatType, javaDecimalText } from "./numbers.ts";
import {
  base64,
  checkDepth,
  type Data,
  Decimal,
  dateName,
  isObject,
  type Schema,
  timeName,
} from "./schema.ts";

export function isStructured(value: unknown): boolean {
  return Array.isArray(value) || value instanceof Map || isObject(value);
}

const quote = (text: string): string => `"${text.replace(/["\\]/g, "\\$&")}"`;

function dateText(date: Date, schema: Schema | null): string {
  if (schema?.name === timeName) {
    return `${formatTime(BigInt(dateCount(date, schema)) * 1_000_000n).replace(/:\d\d$/, "$&.000")}Z`;
  }
  const text = new Date(epochMs(date)).toISOString();
  return schema?.name === dateName ? text.slice(0, text.indexOf("T")) : text;
}

/** What differs between the two kinds of text. */
interface Style {
  scalar(data: Data, isMember: boolean): string;
  /** The schema by which a member of a struct or map is written. */
  memberSchema(schema: Schema | null, key: unknown): Schema | null;
}

function write({ schema, value }: Data, style: Style, depth: number): string {
  if (value === null || value === undefined) return "null";
  if (typeof value === "string") return depth > 0 ? quote(value) : value;
  if (!isStructured(value)) return style.scalar({ schema, value }, depth > 0);
  checkDepth(depth);
  const parts: string[] = [];
  if (Array.isArray(value)) {
    for (const item of value)
      parts.push(write({ schema: schema?.items ?? null, value: item }, style, depth + 1));
    return `[${parts.join(",")}]`;
  }
  for (const [key, item] of value instanceof Map ? value : Object.entries(value)) {
    const name = write({ schema: schema?.keys ?? null, value: key }, style, depth + 1);
    const own = style.memberSchema(schema, key);
    parts.push(`${name}:${write({ schema: own, value: item ?? own?.default }, style, depth + 1)}`);
  }
  return `{${parts.join(",")}}`;
}

const kafkaStyle: Style = {
  scalar({ schema, value }, isMember) {
    if (value instanceof Uint8Array) return isMember ? quote(base64(value)) : base64(value);
    if (value instanceof Decimal) return javaDecimalText(value);
    if (value instanceof Date) {
      // Kafka omits midnight. It also omits the date before 2 January 1970, which would lose it.
      const isMidnight = schema?.name !== timeName && value.getTime() > 0 && value.getTime() % dayMs === 0;
      return dateText(value, isMidnight ? { type: "int32", name: dateName } : schema);
    }
    const isFloat = typeof value === "number" && (isFloatType(schema?.type) || !Number.isInteger(value));
    return isFloat ? javaDoubleText(value) : String(value);
  },
  memberSchema: (schema, key) =>
    schema?.values ?? schema?.fields?.find(({ field }) => field === key)?.schema ?? null,
};

const keyStyle: Style = {
  scalar({ schema, value }) {
    if (value instanceof Uint8Array) return base64(value);
    if (value instanceof Date) return dateText(value, schema);
    const text = String(value);
    return isFloatType(schema?.type) && /^-?\d+$/.test(text) ? `${text}.0` : text;
  },
  memberSchema: (schema) => schema?.values ?? null,
};

/** Like Kafka's `Values.convertToString`, which writes headers. It is not JSON. Throws DataError. */
export function valueText(data: Data): string {
  return write(data, kafkaStyle, 0);
}

/**
 * The text of a key. This is a stored format: any change would move keys to other partitions, and duplicate
 * them in compacted topics. Throws DataError.
 */
export function keyText(data: Data): string {
  return write(data, keyStyle, 0);
}
