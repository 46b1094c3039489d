// shell: the codec that reads records of any registered schema, for programs that have none of their own.
import { ClientError, type Codec, withRecipe } from "../../client/core.ts";
import { schemaKeyOf } from "../../proto/schemas/framing.ts";
import { dynamicFormats } from "../formats/dynamic-formats.ts";
import { bindableCodec, framedDecoder, oncePerSchema, type PayloadReader } from "./schema-codec.ts";

const name = "registered";

const readerFor = oncePerSchema((writer): PayloadReader<unknown> => {
  const schema = dynamicFormats[writer.type]?.open(writer);
  if (schema === undefined) throw new Error(`the type ${writer.type} is not supported`);
  return (bytes, start) => schema.decode(bytes.subarray(start));
});

/**
 * Reads each record with the schema that it was written with, as plain values. A 64-bit integer is a number
 * if that holds it exactly, and otherwise a bigint. Null stays null. This codec cannot write.
 *
 * @example
 * const legacy = topic("legacy", { value: registered() });
 */
export function registered(): Codec<unknown, never> {
  const codec = bindableCodec<unknown, never>(name, (binding) => {
    const decode = framedDecoder(name, binding, readerFor);
    const refusal = (): ClientError => {
      const text = `write to ${binding.topic}: registered() can only read; use a codec with a schema`;
      return new ClientError("SCHEMA_REFUSED", `${text}, such as avro()`);
    };
    return {
      name,
      readyToEncode: () => Promise.reject(refusal()),
      encode: () => {
        throw refusal();
      },
      readyToDecode: (bytes, headers) => {
        const key = schemaKeyOf(bytes, binding.part, headers);
        return key === null ? undefined : binding.registry.load(key);
      },
      decode: (bytes, headers) => (bytes === null ? null : decode(bytes, headers)),
    };
  });
  // It cannot write, so Streams stores what it has read as JSON.
  return withRecipe(codec, { kind: "json", schemas: [null], isDynamic: true });
}
