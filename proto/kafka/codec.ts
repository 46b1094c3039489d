// core: encodes and decodes any message from its fields, in any version, for clients and brokers. Each
// version of a message is compiled at its first use.
//
// Decoded values have every field of every version; a field that the version lacks has its default. Byte
// strings in them are views of the input: copy those that must outlive it. Encoders do not copy large byte
// strings.
import { assert } from "../../base/assert.ts";
import { limits } from "../../base/limits.ts";
import { BrokerError } from "../errors.ts";
import { type Read, readPlan, structDefaultMaker, structWrite, type Write } from "./compile.ts";
import { produceRequestRead } from "./produce-codec.ts";
import { Reader } from "./reader.ts";
import { type Input, inVersions, isFlexible, type MessageSchema, type StructSchema } from "./schema.ts";
import { joinChunks, Writer } from "./writer.ts";

interface Compiled {
  readonly read: Read;
  readonly write: Write;
  /** Size of the last value without its large byte strings; the buffer for the next one begins with it. */
  sizeHint: number;
}

const sizeHintMax = 16_384;
const compiledBySchema = new WeakMap<MessageSchema, (Compiled | undefined)[]>();

function depthOf(struct: StructSchema): number {
  let deepest = 0;
  for (const { type } of struct.fields) {
    if (typeof type !== "string") deepest = Math.max(deepest, depthOf(type));
  }
  return deepest + 1;
}

function compile(schema: MessageSchema, version: number): Compiled {
  if (!Number.isInteger(version) || !inVersions(schema.versions, version)) {
    const { min, max } = schema.versions;
    throw new BrokerError(
      "UNSUPPORTED_VERSION",
      `${schema.name} has no version ${version}, only ${min} to ${max}`,
    );
  }
  assert(depthOf(schema) <= limits.messageNestingMax, `${schema.name} nests too deep`);
  const flexible = isFlexible(schema, version);
  const strict = schema.kind !== "response";
  const isProduce = schema.name === "ProduceRequest";
  return {
    read: isProduce ? produceRequestRead(version) : readPlan(schema, version, flexible, schema.name).read,
    write: structWrite(schema, { version, flexible, strict }, schema.name),
    sizeHint: 256,
  };
}

function compiledOf(schema: MessageSchema, version: number): Compiled {
  let versions = compiledBySchema.get(schema);
  if (versions === undefined) {
    versions = [];
    compiledBySchema.set(schema, versions);
  }
  versions[version] ??= compile(schema, version);
  return versions[version];
}

/** Writes one message. Throws TypeError when a value does not fit its field. */
export function writeMessage<T>(
  writer: Writer,
  schema: MessageSchema<T>,
  version: number,
  value: Input<T>,
): void {
  compiledOf(schema, version).write(writer, value);
}

/** Bytes to reserve for a message, from the size of the last one. */
export function sizeHintOf(schema: MessageSchema, version: number): number {
  return compiledOf(schema, version).sizeHint;
}

export function noteSize(schema: MessageSchema, version: number, bytes: number): void {
  compiledOf(schema, version).sizeHint = Math.min(sizeHintMax, bytes + 64);
}

/** The message in chunks, in order. Large byte strings of `value` are chunks of their own, uncopied. */
export function encodeMessageParts<T>(
  schema: MessageSchema<T>,
  version: number,
  value: Input<T>,
): Uint8Array[] {
  const writer = new Writer(sizeHintOf(schema, version));
  writeMessage(writer, schema, version, value);
  const chunks = writer.finish();
  noteSize(schema, version, writer.copiedBytes);
  return chunks;
}

/** The message in one buffer, which belongs to the caller. */
export function encodeMessage<T>(schema: MessageSchema<T>, version: number, value: Input<T>): Uint8Array {
  return joinChunks(encodeMessageParts(schema, version, value));
}

/** A key or value of a record: its version as an int16, then the message. */
export function encodeRecordPart<T>(schema: MessageSchema<T>, version: number, value: Input<T>): Uint8Array {
  const writer = new Writer(128);
  writer.int16(version);
  writeMessage(writer, schema, version, value);
  return joinChunks(writer.finish());
}

/** Reads one message; more bytes may follow. Throws ProtocolError. */
export function readMessage<T>(reader: Reader, schema: MessageSchema<T>, version: number): T {
  return compiledOf(schema, version).read(reader) as T;
}

/**
 * Decodes the message that begins at `at`. As in Kafka, bytes after it are ignored. Throws ProtocolError when
 * it is malformed or cut off, and BrokerError UNSUPPORTED_VERSION when the schema lacks the version.
 */
export function decodeMessage<T>(schema: MessageSchema<T>, version: number, bytes: Uint8Array, at = 0): T {
  return readMessage(new Reader(bytes, at), schema, version);
}

/** A message in which every field has its default. */
export function defaultMessage<T>(schema: MessageSchema<T>): T {
  return structDefaultMaker(schema)() as T;
}
