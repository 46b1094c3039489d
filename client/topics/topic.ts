// core: typed topics: a name with the codecs of its keys and values. Producers and consumers share them.
import { messageOf } from "../../base/message-of.ts";
import { RecordFormatError, registryOutageIn, type ValidationIssue } from "../errors.ts";
import type { BoundCodec, RecordHeaders } from "../schemas/bound-codec.ts";
import { bytes, type Codec, type RawPart } from "./codecs.ts";
import { FormatProblem } from "./format-problem.ts";

/** A typed topic. Create it with `topic()`. */
export interface Topic<KeyOut, ValueOut, KeyIn = KeyOut, ValueIn = ValueOut> {
  readonly name: string;
  readonly key: Codec<KeyOut, KeyIn>;
  readonly value: Codec<ValueOut, ValueIn>;
}

/** Any typed topic, as a constraint of type parameters. */
// biome-ignore lint/suspicious/noExplicitAny: `unknown` would not accept the codecs of other types.
export type AnyTopic = Topic<any, any, any, any>;

/** A topic without types. Producers accept strings and bytes, consumers return bytes. */
export type RawTopic = Topic<Uint8Array | null, Uint8Array | null, RawPart, RawPart>;

export type KeyOf<T extends AnyTopic> =
  T extends Topic<infer Key, infer _V, infer _KI, infer _VI> ? Key : never;
export type ValueOf<T extends AnyTopic> =
  T extends Topic<infer _K, infer Value, infer _KI, infer _VI> ? Value : never;

const raw = bytes();

/**
 * Defines a typed topic that producers and consumers can share. Without a codec, a key or value is raw bytes.
 * Null is an error unless the codec is `bytes()` or `nullable(...)`. This does not create the topic in the
 * cluster.
 *
 * @example
 * const flights = topic("flights", { key: string(), value: json<{ status: string }>() });
 * await producer.send({ topic: flights, key: "LH 400", value: { status: "landed" } });
 */
export function topic<
  KeyOut = Uint8Array | null,
  ValueOut = Uint8Array | null,
  KeyIn = KeyOut | string,
  ValueIn = ValueOut | string,
>(
  name: string,
  codecs: { readonly key?: Codec<KeyOut, KeyIn>; readonly value?: Codec<ValueOut, ValueIn> } = {},
): Topic<KeyOut, ValueOut, KeyIn, ValueIn> {
  return {
    name,
    key: codecs.key ?? (raw as unknown as Codec<KeyOut, KeyIn>),
    value: codecs.value ?? (raw as unknown as Codec<ValueOut, ValueIn>),
  };
}

export function rawTopic(name: string): RawTopic {
  return { name, key: raw, value: raw };
}

/** `definition[part]` would be a slow generic lookup, twice for every record. */
function codecOf(definition: AnyTopic, part: "key" | "value"): Codec<unknown> {
  return part === "key" ? definition.key : definition.value;
}

/** Throws RecordFormatError. */
export function encodePart(definition: AnyTopic, part: "key" | "value", value: unknown): Uint8Array | null {
  try {
    return codecOf(definition, part).encode(value);
  } catch (error) {
    if (registryOutageIn(error) !== null) throw error;
    const record = { topic: definition.name, part, partition: -1, offset: -1 };
    throw new RecordFormatError("send", record, issuesOf(error), error);
  }
}

/** Throws RecordFormatError. */
export function decodePart(
  definition: AnyTopic,
  part: "key" | "value",
  bytes: Uint8Array | null,
  source: { partition: number; offset: number },
  headers?: RecordHeaders,
): unknown {
  try {
    const codec: Pick<BoundCodec<unknown>, "decode"> = codecOf(definition, part);
    // Other codecs must not get a second argument: theirs may mean something else.
    return headers === undefined ? codec.decode(bytes) : codec.decode(bytes, headers);
  } catch (error) {
    if (registryOutageIn(error) !== null) throw error;
    const { partition, offset } = source;
    const record = { topic: definition.name, part, partition, offset };
    throw new RecordFormatError("read", record, issuesOf(error), error);
  }
}

function issuesOf(error: unknown): readonly ValidationIssue[] {
  if (error instanceof FormatProblem) return error.issues;
  return [{ path: "", message: messageOf(error) }];
}
