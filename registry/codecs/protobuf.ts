// shell: the codec for messages that protobuf-es has generated.
import type { DescMessage, MessageInitShape, MessageShape } from "@bufbuild/protobuf";
import { ClientError, type Codec, formatProblem } from "../../client/core.ts";
import { idPrefixBytes } from "../../proto/schemas/framing.ts";
import type { SchemaText } from "../../proto/schemas/types.ts";
import { checkValue } from "../formats/protobuf/check-value.ts";
import { typeConflicts } from "../formats/protobuf/compatibility.ts";
import { describedSchema } from "../formats/protobuf/described-schema.ts";
import { library } from "../formats/protobuf/library.ts";
import { ProtobufSchema } from "../formats/protobuf/protobuf-schema.ts";
import { checkPayload } from "../formats/protobuf/wire.ts";
import {
  type PayloadReader,
  type PayloadWriter,
  type SchemaCodecOptions,
  schemaCodec,
} from "./schema-codec.ts";

/**
 * Protobuf messages of one type, in the wire format of Confluent's serializers. Pass the schema that
 * protoc-gen-es 2 has generated. A producer registers its whole file, and each import under its path.
 *
 * @example
 * const scans = topic("scans", { value: protobuf(ScanSchema) });
 */
export function protobuf<Type extends DescMessage>(
  type: Type,
  options: SchemaCodecOptions = {},
): Codec<MessageShape<Type>, MessageInitShape<Type>> {
  const { text, own } = schemaOf(type);
  const { typeName } = type;
  return schemaCodec(
    {
      caller: "protobuf",
      name: `protobuf(${typeName})`,
      schema: text,
      recordName: typeName,
      write: writer(type, own),
      writerFor(registered) {
        const schema = new ProtobufSchema(registered, false);
        const write = writer(type, schema);
        const [conflict] = typeConflicts(own, schema, typeName);
        if (conflict !== undefined) throw new Error(`in this program, ${conflict.problem}`);
        return write;
      },
      readerFor: (registered) => reader(type, own, new ProtobufSchema(registered, false)),
    },
    options,
  );
}

function schemaOf(type: DescMessage): { text: SchemaText; own: ProtobufSchema } {
  if (type?.kind !== "message") {
    const expected = "the schema of a message, such as ScanSchema, as protoc-gen-es 2 generates it";
    throw new ClientError("INVALID_OPTION", `protobuf: the first argument should be ${expected}`);
  }
  try {
    const text = describedSchema(type.file);
    return { text, own: new ProtobufSchema(text, false) };
  } catch (cause) {
    const problem = `protobuf: ${type.file.proto.name} cannot be used: ${(cause as Error).message}`;
    throw new ClientError("INVALID_OPTION", problem, { cause });
  }
}

function writer<Type extends DescMessage>(
  type: Type,
  schema: ProtobufSchema,
): PayloadWriter<MessageInitShape<Type>> {
  const { create, toBinary } = library().runtime;
  const prefix = schema.prefixOf(type.typeName);
  return (value) => {
    try {
      checkValue(type, value);
      const body = toBinary(type, create(type, value));
      const bytes = Buffer.allocUnsafe(idPrefixBytes + prefix.length + body.length).fill(0, 0, idPrefixBytes);
      bytes.set(prefix, idPrefixBytes);
      bytes.set(body, idPrefixBytes + prefix.length);
      return bytes;
    } catch (cause) {
      throw formatProblem((cause as Error).message, cause);
    }
  };
}

function reader<Type extends DescMessage>(
  type: Type,
  own: ProtobufSchema,
  written: ProtobufSchema,
): PayloadReader<MessageShape<Type>> {
  const { fromBinary } = library().runtime;
  const { typeName } = type;
  const [conflict] = written.indexesOf(typeName) === null ? [] : typeConflicts(own, written, typeName);
  return (bytes, start) => {
    try {
      const { name, body } = written.split(bytes, start);
      if (name !== typeName) throw new Error(`it is a ${name}, not a ${typeName}`);
      if (conflict !== undefined) throw new Error(`since it was written, ${conflict.problem}`);
      checkPayload(type, body);
      // Fields of bytes are views of the input, which must not keep a whole fetch in memory.
      return fromBinary(type, new Uint8Array(body));
    } catch (cause) {
      throw formatProblem((cause as Error).message, cause);
    }
  };
}
