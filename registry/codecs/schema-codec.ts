// shell: what avro(), jsonSchema() and protobuf() share: their options, subjects, the id in front of each
// key or value, and one reader for each schema that records were written with.

import { limits } from "../../base/limits.ts";
import { encoderFor, withMarksOf } from "../../base/union-marks.ts";
import {
  type BoundCodec,
  ClientError,
  type Codec,
  type CodecBinding,
  type EarlyBytes,
  flag,
  formatProblem,
  type OptionRules,
  oneOf,
  type RecordHeaders,
  readOptions,
  type WriterRequest,
  whole,
} from "../../client/core.ts";
import {
  idPrefixBytes,
  prefixKey,
  readFrame,
  schemaIdHeader,
  schemaKeyOf,
  writeIdPrefix,
} from "../../proto/schemas/framing.ts";
import type { RegisteredSchema, SchemaKey, SchemaText } from "../../proto/schemas/types.ts";

/** Which schema a producer writes with. Consumers ignore these options. */
export interface SchemaCodecOptions {
  /**
   * Registers the schema before the first record. If false, it must already be in the subject
   * (`auto.register.schemas`).
   * @default true, unless `id` or `useLatest` is set
   */
  readonly register?: boolean | undefined;
  /** The subject, instead of the one that `subjectStrategy` derives. */
  readonly subject?: string | undefined;
  /**
   * "topic" is `orders-value`, "record" is `shop.Order`, and "topicRecord" is `orders-shop.Order`
   * (`value.subject.name.strategy`).
   * @default "topic"
   */
  readonly subjectStrategy?: "topic" | "record" | "topicRecord" | undefined;
  /** Writes with the registered schema that has this id (`use.schema.id`). */
  readonly id?: number | undefined;
  /**
   * Writes with the version that is the subject's latest at the first record (`use.latest.version`).
   * @default false
   */
  readonly useLatest?: boolean | undefined;
  /**
   * Has the registry normalize the schema when it is registered or looked up (`normalize.schemas`).
   * @default false
   */
  readonly normalize?: boolean | undefined;
}

/** Returns new bytes, of which the first `idPrefixBytes` are left free for the id. */
export type PayloadWriter<In> = (value: In) => Uint8Array;

/** The payload is `bytes` from `start` on. For Protobuf it begins with the message indexes. */
export type PayloadReader<Out> = (bytes: Uint8Array, start: number) => Out;

/** A schema language with the program's schema. Writers and readers throw for values that do not fit. */
export interface CodecFormat<Out, In> {
  /** The function that the user called, such as "avro". */
  readonly caller: string;
  /** See `Codec.name`. */
  readonly name: string;
  readonly schema: SchemaText;
  /** The full name of the record or message, or the title. Null if it has none. */
  readonly recordName: string | null;
  /** Writes with the program's schema. */
  readonly write: PayloadWriter<In>;
  /** For `id` and `useLatest`. The schema has the right type. Throws if it does not fit the program's. */
  writerFor(schema: RegisteredSchema): PayloadWriter<In>;
  /** Called once for each schema of the right type. If it throws, the records of that schema are bad ones. */
  readerFor(writer: RegisteredSchema): PayloadReader<Out>;
}

interface Settings {
  readonly register: boolean | null;
  readonly subject: string | null;
  readonly subjectStrategy: "topic" | "record" | "topicRecord" | null;
  readonly id: number;
  readonly useLatest: boolean;
  readonly normalize: boolean;
}

const rules: OptionRules<Settings> = {
  register: oneOf<boolean | null>([true, false], null),
  subject: {
    defaultValue: null,
    problem: (value) => (typeof value === "string" && !/^\.{0,2}$/.test(value) ? null : "a subject's name"),
  },
  subjectStrategy: oneOf<Settings["subjectStrategy"]>(["topic", "record", "topicRecord"], null),
  id: whole(0, 2 ** 31 - 1, -1),
  useLatest: flag(false),
  normalize: flag(false),
};

function settingsOf<Out, In>({ caller, recordName }: CodecFormat<Out, In>, options: unknown): Settings {
  const settings = readOptions(caller, rules, options);
  const { register, subject, subjectStrategy, id, useLatest, normalize } = settings;
  const refuse = (text: string): ClientError => new ClientError("INVALID_OPTION", `${caller}: ${text}`);
  const choice = id >= 0 ? "id" : useLatest ? "useLatest" : null;
  if (id >= 0 && useLatest) throw refuse("id and useLatest cannot be combined");
  if (choice !== null && (register === true || normalize))
    throw refuse(`${choice} and ${normalize ? "normalize" : "register"} cannot be combined`);
  if (subject !== null && subjectStrategy !== null)
    throw refuse("subject and subjectStrategy cannot be combined");
  if ((subjectStrategy ?? "topic") !== "topic" && recordName === null)
    throw refuse(`subjectStrategy "${subjectStrategy}" needs a schema with a name; name it, or set subject`);
  return settings;
}

/** `options` must not contain the format's own. Throws ClientError INVALID_OPTION. */
export function schemaCodec<Out, In = Out>(
  format: CodecFormat<Out, In>,
  options: SchemaCodecOptions = {},
): Codec<Out, In> {
  const settings = settingsOf(format, options);
  const { type } = format.schema;
  const checked = (schema: RegisteredSchema): RegisteredSchema => {
    if (schema.type === type) return schema;
    throw new Error(`its type is ${schema.type}, but ${format.caller}() needs ${type}`);
  };
  const readerFor = oncePerSchema((schema) => format.readerFor(checked(schema)));
  const writerFor = oncePerSchema((schema) => format.writerFor(checked(schema)));
  return bindableCodec(format.name, (binding) => {
    const writing = new Writing(format, writerRequestOf(format, settings, binding), binding, writerFor);
    return {
      name: format.name,
      readyToEncode: () => writing.ready(),
      encode: (value) => writing.encode(value),
      encodeEarly: (value) => writing.encodeEarly(value),
      readyToDecode: (bytes, headers) => {
        const key = schemaKeyOf(bytes, binding.part, headers);
        return key === null ? undefined : binding.registry.load(key);
      },
      decode: framedDecoder(format.name, binding, readerFor),
    };
  });
}

/** A codec that works only through `bind`. */
export function bindableCodec<Out, In>(
  name: string,
  bind: (binding: CodecBinding) => BoundCodec<Out, In>,
): Codec<Out, In> {
  const unbound = (): never => {
    const remedy = "give it to topic(), and let a codec that wraps it pass on bind()";
    const text = `the codec ${name} needs a schema registry, so it cannot be called directly; ${remedy}`;
    throw new ClientError("REGISTRY_UNAVAILABLE", text, { retriable: false });
  };
  return {
    name,
    encode: unbound,
    decode: unbound,
    bind(binding) {
      if (this === undefined || (this.encode === unbound && this.decode === unbound)) return bind(binding);
      const text = `the codec ${name} was copied with another encode or decode; replace them inside bind()`;
      throw new ClientError("INVALID_OPTION", text);
    },
  };
}

/** Remembers failures too. A result lives as long as its schema stays in a cache. */
export function oncePerSchema<T>(make: (schema: RegisteredSchema) => T): (schema: RegisteredSchema) => T {
  const results = new WeakMap<RegisteredSchema, T | Error>();
  return (schema) => {
    let result = results.get(schema);
    if (result === undefined) {
      try {
        result = make(schema);
      } catch (cause) {
        const name = schema.id < 0 ? "its schema" : `schema ${schema.id}`;
        result = formatProblem(`${name} cannot be used: ${(cause as Error).message}`, cause);
      }
      results.set(schema, result);
    }
    if (result instanceof Error) throw result;
    return result;
  };
}

/** The `decode` of a bound codec. */
export function framedDecoder<Out>(
  name: string,
  { part, registry }: CodecBinding,
  readerFor: (writer: RegisteredSchema) => PayloadReader<Out>,
): (bytes: Uint8Array | null, headers?: RecordHeaders) => Out {
  let last: { schema: RegisteredSchema; read: PayloadReader<Out> } | null = null;
  const readerOf = (key: SchemaKey): PayloadReader<Out> => {
    const schema = registry.known(key);
    if (schema === undefined) throw new ClientError("REGISTRY_UNAVAILABLE", `schema ${key} is not loaded`);
    if (schema === null)
      throw formatProblem(`the registry has no schema ${key}; was the record written with another registry?`);
    if (last?.schema !== schema) last = { schema, read: readerFor(schema) };
    return last.read;
  };
  return (bytes, headers) => {
    if (bytes === null)
      throw formatProblem(`it is null, it should be ${name}; use nullable(...) to allow null`);
    // The usual form needs no view of the payload.
    const id = schemaIdHeader(part, headers) === null ? prefixKey(bytes) : null;
    if (typeof id === "number") return readerOf(id)(bytes, idPrefixBytes);
    const { key, payload } = readFrame(bytes, part, headers);
    return readerOf(key)(payload, 0);
  };
}

function writerRequestOf<Out, In>(
  { schema, recordName }: CodecFormat<Out, In>,
  settings: Settings,
  { topic, part }: CodecBinding,
): WriterRequest {
  const subjects = {
    topic: `${topic}-${part}`,
    record: `${recordName}`,
    topicRecord: `${topic}-${recordName}`,
  };
  const subject = settings.subject ?? subjects[settings.subjectStrategy ?? "topic"];
  if (settings.id >= 0) return { kind: "id", subject, id: settings.id };
  if (settings.useLatest) return { kind: "latest", subject };
  return {
    kind: settings.register === false ? "lookUp" : "register",
    subject,
    schema,
    normalize: settings.normalize,
  };
}

interface Chosen<In> {
  readonly schema: RegisteredSchema;
  readonly write: PayloadWriter<In>;
}

/** The writing half of a bound codec. */
class Writing<In> {
  readonly #writeOwn: PayloadWriter<In>;
  readonly #request: WriterRequest;
  readonly #binding: CodecBinding;
  readonly #writerFor: (schema: RegisteredSchema) => PayloadWriter<In>;
  #chosen: Chosen<In> | null = null;
  #pending: Promise<void> | undefined;

  constructor(
    format: { readonly write: PayloadWriter<In> },
    request: WriterRequest,
    binding: CodecBinding,
    writerFor: (schema: RegisteredSchema) => PayloadWriter<In>,
  ) {
    const forPart = (write: PayloadWriter<In>) => (binding.part === "key" ? encoderFor("key", write) : write);
    this.#writeOwn = forPart(format.write);
    this.#request = request;
    this.#binding = binding;
    this.#writerFor = (schema) => {
      const write = writerFor(schema);
      return write === format.write ? this.#writeOwn : forPart(write);
    };
  }

  ready(): Promise<void> | undefined {
    if (this.#pending !== undefined) return this.#pending;
    if (this.#chosen !== null) {
      const refusal = this.#binding.registry.refusalOf?.(this.#chosen.schema);
      return refusal === undefined ? undefined : Promise.reject(refusal);
    }
    try {
      const found = this.#binding.registry.writer(this.#request);
      if (!(found instanceof Promise)) return void this.#choose(found);
      this.#pending = found
        .then((schema) => this.#choose(schema))
        .finally(() => {
          this.#pending = undefined;
        });
      return this.#pending;
    } catch (error) {
      return Promise.reject(error);
    }
  }

  encode(value: In): Uint8Array {
    const { schema, write } = this.#requireChosen();
    const bytes = write(value);
    writeIdPrefix(bytes, schema.id);
    return bytes;
  }

  encodeEarly(value: In): EarlyBytes {
    const draft = this.#writeOwn(value);
    const snapshot = "schema" in this.#request ? null : snapshotOf(value);
    const finish = (): Uint8Array => {
      const { schema, write } = this.#requireChosen();
      const bytes = write === this.#writeOwn ? draft : write(this.#unchanged(snapshot as In, draft));
      writeIdPrefix(bytes, schema.id);
      return bytes;
    };
    return { draft, finish };
  }

  /** A snapshot shares instances of classes with the caller, who may have changed them since the draft. */
  #unchanged(snapshot: In, draft: Uint8Array): In {
    const now = this.#writeOwn(snapshot).subarray(idPrefixBytes);
    if (Buffer.compare(now, draft.subarray(idPrefixBytes)) === 0) return snapshot;
    throw formatProblem("it was changed while it waited for its schema; use plain objects, or await send");
  }

  #choose(schema: RegisteredSchema): void {
    try {
      this.#chosen = {
        schema,
        write: "schema" in this.#request ? this.#writeOwn : this.#writerFor(schema),
      };
    } catch (cause) {
      const text = `write to ${this.#binding.topic}: ${(cause as Error).message}`;
      throw new ClientError("SCHEMA_REFUSED", text, { cause });
    }
  }

  #requireChosen(): Chosen<In> {
    if (this.#chosen !== null) return this.#chosen;
    throw new ClientError(
      "REGISTRY_UNAVAILABLE",
      `the schema id of ${this.#request.subject} is not known yet`,
    );
  }
}

/**
 * A deep copy of a value that has to wait for its schema, because the caller may change the original.
 * Instances of classes other than Date, Map and Uint8Array are shared: copying them is not safe.
 */
export function snapshotOf<T>(root: T): T {
  const copies = new Map<object, unknown>();
  const copy = (value: unknown, depth: number): unknown => {
    // Nothing that deep is ever written.
    if (typeof value !== "object" || value === null || depth > 2 * limits.schemaDepthMax) return value;
    if (!copies.has(value)) {
      copies.set(value, value);
      const made = copyObject(value, depth + 1);
      if (made !== value) copies.set(value, withMarksOf(value, made));
    }
    return copies.get(value);
  };
  const copyObject = (value: object, depth: number): object => {
    if (value instanceof Uint8Array) return Buffer.from(value);
    if (value instanceof Date) return new Date(value.getTime());
    if (value instanceof Map) return new Map([...value].map(([key, item]) => [key, copy(item, depth)]));
    if (Array.isArray(value)) return value.map((item) => copy(item, depth));
    if (![Object.prototype, null].includes(Object.getPrototypeOf(value))) return value;
    return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, copy(item, depth)]));
  };
  return copy(root, 0) as T;
}
