// core: whether a payload holds content that its JSON does not show, such as the first of two values of a
// field. An encoding that differs from the usual one only in form hides nothing.
import type { DescMessage, Registry } from "@bufbuild/protobuf";
import { countOutsideStrings } from "../../base/json-text.ts";
import type { SchemaText } from "../../proto/schemas/types.ts";
import { AvroInput } from "../formats/avro/binary.ts";
import { datumReader } from "../formats/avro/decoder.ts";
import { parseAvro } from "../formats/avro/parse.ts";
import { library } from "../formats/protobuf/library.ts";
import { ProtobufSchema } from "../formats/protobuf/protobuf-schema.ts";
import { typeNameIn } from "../formats/protobuf/well-known.ts";
import { checkPayload, readFields } from "../formats/protobuf/wire.ts";

/** `json` is that of the payload. */
export function hidesContent(schema: SchemaText, payload: Uint8Array, json: string): boolean {
  // Apart from white space and escapes, only a repeated key gets lost.
  if (schema.type === "JSON") return keysIn(json) !== keysIn(Buffer.from(payload).toString());
  if (schema.type === "AVRO") return hidesInAvro(schema, payload);
  const parsed = new ProtobufSchema(schema, false);
  const { name, body } = parsed.split(payload);
  return hidesInMessage(parsed.message(name), [body], parsed.registry());
}

const keysIn = (json: string): number => countOutsideStrings(json, (character) => character === ":");

/** Bytes after the value, or an entry that a later one replaces. */
function hidesInAvro(schema: SchemaText, payload: Uint8Array): boolean {
  const { root } = parseAvro(schema);
  if (root.kind === "bytes") return false;
  let stored = 0;
  const input = new (class extends AvroInput {
    override block(itemsTakeBytes: boolean): number {
      const count = super.block(itemsTakeBytes);
      stored += count;
      return count;
    }
  })(payload);
  const itemsIn = (type: typeof root, value: unknown): number => {
    if (type.kind === "union") {
      const chosen = value as { branch: number; value: unknown };
      return itemsIn(type.branches[chosen.branch]!, chosen.value);
    }
    if (type.kind === "record")
      return type.fields.reduce((sum, field, at) => sum + itemsIn(field.type, (value as unknown[])[at]), 0);
    if (type.kind !== "array" && type.kind !== "map") return 0;
    const inner = type.kind === "map" ? type.values : type.items;
    return [...(value as unknown[]).values()].reduce((sum: number, one) => sum + 1 + itemsIn(inner, one), 0);
  };
  const shown = itemsIn(root, datumReader(root, root, "raw")(input));
  return shown < stored || input.at < payload.length;
}

interface Occurrence {
  /** With its tag. */
  readonly whole: Uint8Array;
  readonly content: Uint8Array;
}

function byNumber(pieces: readonly Uint8Array[]): Map<number, Occurrence[]> {
  const { BinaryReader, WireType } = library().wire;
  const found = new Map<number, Occurrence[]>();
  for (const piece of pieces) {
    for (const reader = new BinaryReader(piece); reader.pos < reader.len; ) {
      const start = reader.pos;
      const [number, wireType] = reader.tag();
      if (wireType === WireType.EndGroup) break;
      const content = wireType === WireType.LengthDelimited ? reader.bytes() : reader.skip(wireType, number);
      if (!found.has(number)) found.set(number, []);
      found.get(number)!.push({ whole: piece.subarray(start, reader.pos), content });
    }
  }
  return found;
}

/** The pieces of a message are merged, and the last value of a scalar replaces the others. */
function hidesInMessage(type: DescMessage, pieces: readonly Uint8Array[], registry: Registry): boolean {
  const hidesIn = (inner: DescMessage | undefined, all: readonly Occurrence[] = []): boolean => {
    const contents = all.map(({ content }) => content);
    if (inner !== undefined) return hidesInMessage(inner, contents, registry);
    return contents.some((one) => Buffer.compare(one, contents[0]!) !== 0);
  };
  const found = byNumber(pieces);
  if (type.oneofs.some(({ fields }) => fields.filter(({ number }) => found.has(number)).length > 1))
    return true;
  const hidesInField = ([number, all]: [number, Occurrence[]]): boolean => {
    const field = type.fields.find((one) => one.number === number) ?? registry.getExtensionFor(type, number);
    if (field === undefined) return false;
    if (field.fieldKind === "list") return all.some((one) => hidesIn(field.message, [one]));
    if (field.fieldKind !== "map") return hidesIn(field.message, all);
    const shown = readFields(type, Buffer.concat(all.map(({ whole }) => whole))).get(field);
    if ((shown as Map<unknown, unknown>).size < all.length) return true;
    const entries = all.map(({ content }) => byNumber([content]));
    return entries.some((one) => hidesIn(undefined, one.get(1)) || hidesIn(field.message, one.get(2)));
  };
  if ([...found].some(hidesInField)) return true;
  return type.typeName === "google.protobuf.Any" && hidesIn(packedType(found, registry), found.get(2));
}

/** Undefined if the JSON shows the bytes of the Any. */
function packedType(any: Map<number, Occurrence[]>, registry: Registry): DescMessage | undefined {
  const [url, bytes] = [1, 2].map((number) => Buffer.from(any.get(number)?.[0]?.content ?? []));
  const type = registry.getMessage(typeNameIn(url!.toString()));
  try {
    if (type !== undefined) checkPayload(type, bytes!);
    return type;
  } catch {
    return undefined;
  }
}
