// core: Avro records whose schema is known only at run time, as plain values and as JSON.
import type { DynamicFormat } from "../format.ts";
import { parseJson } from "../json-text.ts";
import { AvroOutput } from "./binary.ts";
import { payloadDecoder } from "./decoder.ts";
import { withoutLength } from "./encoder.ts";
import { JsonPrinter } from "./json-printer.ts";
import { JsonEncoder } from "./json-values.ts";
import { AvroValueError } from "./messages.ts";
import { parseAvro } from "./parse.ts";

/**
 * In JSON, bytes are base64, decimals are exact numbers, Dates are ISO 8601, and NaN and the infinities are
 * strings. A union is a bare value, or `{"$type":…,"$value":…}` if that could be read as another branch.
 */
export const dynamicAvro: DynamicFormat = {
  open(schema) {
    const { root } = parseAvro(schema);
    const decode = payloadDecoder(root, root, "bySize");
    const decodeRaw = payloadDecoder(root, root, "raw");
    return {
      decode: (payload) => decode(payload),
      toJson: (payload) => new JsonPrinter().print(root, decodeRaw(payload)),
      fromJson(json, message) {
        if (message !== undefined)
          throw new AvroValueError("only a Protobuf schema has messages to choose from");
        const output = new AvroOutput();
        new JsonEncoder(output, "plain").write(root, parseJson(json), 0);
        return root.kind === "bytes" ? withoutLength(output.result()) : output.payload();
      },
    };
  },
};
