// Recognizes Debezium's placeholder for an unchanged TOAST value, which has a form for each type.
import { nameUuid } from "../../../data/bytes.ts";
import { base64, Decimal, isObject } from "../../../data/schema.ts";

export type Md5 = (bytes: Uint8Array) => Buffer;

/** An array of numbers, dates or booleans has one element for each byte of the placeholder. */
function standsFor(item: unknown, byte: number): boolean {
  if (item instanceof Date) return item.getTime() === byte || item.getTime() === byte * 86_400_000;
  return item === byte || item === (byte % 2 === 1);
}

export function placeholderTest(placeholder: string, md5: Md5): (value: unknown) => boolean {
  const isHex = placeholder.startsWith("hex:");
  const bytes = isHex ? Buffer.from(placeholder.slice(4), "hex") : Buffer.from(placeholder);
  if (bytes.length === 0) return () => false;
  const text = bytes.toString();
  const texts = [text, base64(bytes), bytes.toString("hex"), JSON.stringify({ [text]: text })];
  const uuid = nameUuid(md5(bytes));
  const { unscaled } = Decimal.fromBytes(bytes, 0);
  const double = Number(unscaled);
  const test = (value: unknown): boolean => {
    if (typeof value === "string") return texts.includes(value);
    if (typeof value === "number") return value === double && !Number.isSafeInteger(value);
    if (typeof value !== "object") return value === unscaled;
    if (value instanceof Uint8Array) return bytes.equals(value);
    if (value instanceof Decimal) return value.unscaled === unscaled;
    if (isObject(value)) return value[text] === text || (value.scale === 0 && test(value.value));
    if (!Array.isArray(value)) return false;
    if (value.length === 1) return value[0] === uuid || test(value[0]);
    return value.length === bytes.length && value.every((item, at) => standsFor(item, bytes[at]!));
  };
  return test;
}
