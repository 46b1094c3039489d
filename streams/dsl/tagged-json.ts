// core: JSON with tags for what plain JSON would change, for values that have no codec. An array is always a
// tag and its content. Instances of other classes become plain objects.
import { asBuffer } from "../../base/as-buffer.ts";
import { Decimal } from "../../base/decimal.ts";
import { StreamsError } from "../errors.ts";

/** Earlier releases know no tag for decimals, so the messages between instances do without it. */
export function toTagged(value: unknown, tagsDecimals = false): unknown {
  const tagged = (part: unknown): unknown => toTagged(part, tagsDecimals);
  if (value === undefined) return ["undefined"];
  if (typeof value === "bigint") return ["bigint", String(value)];
  if (typeof value === "number" && !Number.isFinite(value)) return ["number", String(value)];
  if (typeof value !== "object" || value === null) return value;
  if (value instanceof Date) return ["date", tagged(value.getTime())];
  if (value instanceof Uint8Array) return ["bytes", asBuffer(value).toString("base64")];
  if (value instanceof Map) return ["map", tagged([...value])];
  if (value instanceof Set) return ["set", tagged([...value])];
  if (Array.isArray(value)) return ["array", value.map(tagged)];
  if (tagsDecimals && value instanceof Decimal) return ["decimal", String(value.unscaled), value.scale];
  return Object.fromEntries(Object.entries(value).map(([name, field]) => [name, tagged(field)]));
}

/** Parsing a bigint takes more than linear time, so `digitsMax` protects against untrusted input. */
export function fromTagged(value: unknown, digitsMax = 10_000): unknown {
  if (typeof value !== "object" || value === null) return value;
  const plain = (part: unknown): unknown => fromTagged(part, digitsMax);
  if (!Array.isArray(value))
    return Object.fromEntries(Object.entries(value).map(([name, field]) => [name, plain(field)]));
  const [tag, content, scale] = value;
  const isDigits = typeof content === "string" && content.length <= digitsMax;
  if (tag === "undefined") return undefined;
  if (tag === "bigint" && isDigits) return BigInt(content);
  if (tag === "decimal" && isDigits && Number.isInteger(scale)) return new Decimal(BigInt(content), scale);
  if (tag === "number") return Number(content);
  if (tag === "date") return new Date(plain(content) as number);
  if (tag === "bytes" && typeof content === "string") return Buffer.from(content, "base64");
  if (tag === "map") return new Map(plain(content) as [unknown, unknown][]);
  if (tag === "set") return new Set(plain(content) as unknown[]);
  if (tag === "array" && Array.isArray(content)) return content.map(plain);
  throw new StreamsError("INVALID_OPTION", "a query message contains a malformed value");
}
