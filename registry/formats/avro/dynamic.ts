// core: Avro records whose schema is known only at run time, as plain values and as JSON.
import { Decimal } from "../../../base/decimal.ts";
import type { DynamicFormat } from "../dynamic-format.ts";
import { parseJson } from "../json-text.ts";
import { AvroOutput } from "./binary.ts";
import { payloadDecoder } from "./decoder.ts";
import { withoutLength } from "./encoder.ts";
import { JsonEncoder } from "./json-values.ts";
import { AvroValueError } from "./messages.ts";
import { parseAvro } from "./parse.ts";

/** Names and the zeros of decimals are not in the payload, so a few bytes can stand for a lot of text. */
const jsonLengthMax = 64 << 20;

/**
 * In JSON, unions are bare values, bytes are base64, decimals are exact numbers, Dates are ISO 8601, and NaN
 * and the infinities are strings.
 */
export const dynamicAvro: DynamicFormat = {
  open(schema) {
    const { root } = parseAvro(schema);
    const decode = payloadDecoder(root, root, "bySize");
    return {
      decode: (payload) => decode(payload),
      toJson: (payload) => jsonOf(decode(payload)),
      fromJson(json, message) {
        if (message !== undefined)
          throw new AvroValueError("only a Protobuf schema has messages to choose from");
        const output = new AvroOutput();
        new JsonEncoder(output, "plain").write(root, parseJson(json), 0);
        return root.kind === "bytes" ? withoutLength(output.result()) : output.result();
      },
    };
  },
};

function scalarJson(value: unknown): string | null {
  if (typeof value === "number") {
    return Object.is(value, -0) ? "-0.0" : Number.isFinite(value) ? String(value) : `"${value}"`;
  }
  if (typeof value === "string" || value instanceof Date) return JSON.stringify(value);
  if (typeof value !== "object" || value === null || value instanceof Decimal) return String(value);
  return value instanceof Uint8Array ? `"${Buffer.from(value).toString("base64")}"` : null;
}

function jsonOf(root: unknown): string {
  let length = 0;
  const counted = (text: string): string => {
    if ((length += text.length + 1) <= jsonLengthMax) return text;
    throw new AvroValueError(`as JSON, the value has more than ${jsonLengthMax} characters`, true);
  };
  const print = (value: unknown): string => {
    const scalar = scalarJson(value);
    if (scalar !== null) return counted(scalar);
    if (Array.isArray(value)) return `[${value.map(print).join(",")}]`;
    const entries = Object.entries(value as object);
    return `{${entries.map(([key, item]) => `${counted(JSON.stringify(key))}:${print(item)}`).join(",")}}`;
  };
  return print(root);
}
