// core: the part that the converters for Avro, JSON Schema and Protobuf share: subjects, ids and caches.
//
// `read` and `write` are synchronous, so a task first awaits the matching `ready` call until it returns
// undefined. Those calls wait for as long as the registry is down, and never fail because of a bad record.
// That keeps an outage away from `errors.tolerance`. A SchemaMapping does the rest, and is loaded lazily.
import { limits } from "../../../base/limits.ts";
import { hasClientCode, type SchemaSource, type WriterRequest } from "../../../client/core.ts";
import { readFrame, schemaKeyOf, withIdPrefix } from "../../../proto/schemas/framing.ts";
import type { RegisteredSchema, SchemaKey, SchemaText, SchemaType } from "../../../proto/schemas/types.ts";
import { ConfigError, DataError, fullMessage, SchemaMissingError } from "../../errors.ts";
import type { Flag } from "../../flags.ts";
import type { OptionsOf, OptionTable } from "../../options.ts";
import type { PartName } from "../../record.ts";
import type { Converter, ConverterType, ReadContext, RegistryUse } from "../converter.ts";
import { type Raise, stop } from "../raise.ts";
import { type Data, isNull, type Schema } from "../schema.ts";
import {
  checkWriterOptions,
  type RegistryOptions,
  registryAddress,
  registryOptions,
} from "./registry-options.ts";
import type { Encode, MappedReader, MappedWriter, SchemaMapping } from "./schema-mapping.ts";

interface Definition<T extends OptionTable> {
  readonly className: string;
  readonly type: SchemaType;
  /** Those that it has besides `registryOptions`. */
  readonly options: T;
  /** Throws ConfigError. */
  readonly check?: (options: OptionsOf<T>) => void;
  readonly load: (options: OptionsOf<T> & RegistryOptions & { raise: Raise }) => Promise<SchemaMapping>;
}

export function registryConverter<T extends OptionTable>(definition: Definition<T>): [string, ConverterType] {
  const { className, type, load } = definition;
  const create: ConverterType["create"] = (options, part, raise = stop) => {
    definition.check?.(options);
    if (part === "header") throw new ConfigError(`${className} converts only keys and values`);
    const loadWith = (onLoss: Raise): Promise<SchemaMapping> => load({ ...options, raise: onLoss });
    return new RegistryConverter({ className, type, part, raise, load: loadWith }, options);
  };
  return [className, { options: { ...registryOptions, ...definition.options }, create }];
}

interface Identity {
  readonly className: string;
  readonly type: SchemaType;
  readonly part: PartName;
  readonly raise: Raise;
  readonly load: (onLoss: Raise) => Promise<SchemaMapping>;
}

interface Writers {
  readonly mapped: MappedWriter;
  readonly byTopic: Map<string, { readonly registered: RegisteredSchema; readonly encode: Encode }>;
}

type Reader = (payload: Uint8Array) => Data;

const classNames: Readonly<Record<SchemaType, string>> = {
  AVRO: "AvroConverter",
  JSON: "JsonSchemaConverter",
  PROTOBUF: "ProtobufConverter",
};

/** The client's messages name the options of its codecs. */
function inConnectTerms(error: unknown): string {
  return fullMessage(error)
    .replace("the option register", "auto.register.schemas")
    .replace("the option id", "use.schema.id")
    .replace("set useLatest", "set use.latest.version=true");
}

/** Calls `use` at once if the result is cached. */
function whenKnown<T>(result: T | Promise<T>, use: (value: T) => void): Promise<void> | undefined {
  if (result instanceof Promise) return result.then(use);
  use(result);
  return undefined;
}

function withVersion(reader: MappedReader, version: number | null): Reader {
  const versioned = new WeakMap<Schema, Schema>();
  return (payload) => {
    const data = reader.decode(payload);
    const { schema, value } = data;
    if (schema === null || schema.version !== undefined || version === null) return data;
    if (!versioned.has(schema)) versioned.set(schema, { ...schema, version });
    return { schema: versioned.get(schema)!, value };
  };
}

class RegistryConverter implements Converter {
  readonly className: string;
  readonly registry: RegistryUse;
  readonly #identity: Identity;
  readonly #options: RegistryOptions;
  readonly #writers = new WeakMap<Schema, Writers>();
  /**
   * By subject, the schema that was used last, because the source caches its response for the latest version.
   */
  readonly #registered = new Map<string, SchemaText>();
  /** By topic, because the version depends on the subject. */
  readonly #readers = new Map<string, Map<SchemaKey, Reader>>();
  /** What the current record loses. The mapping gives each flag only its kind as an id. */
  readonly #losses = new Map<string, Flag>();
  #readerCount = 0;
  /** Set if the registry lacks the schema of the last `readyToRead`. The source may forget that any time. */
  #unknown: SchemaKey | null = null;
  #source: SchemaSource | null = null;
  #mapping: SchemaMapping | null = null;

  constructor(identity: Identity, options: RegistryOptions) {
    checkWriterOptions(options);
    this.className = identity.className;
    this.#identity = identity;
    this.#options = options;
    this.registry = {
      address: registryAddress(options),
      attach: (source) => {
        this.#source = source;
      },
    };
  }

  get #option(): string {
    return `${this.#identity.part}.converter`;
  }

  #load(): Promise<void> {
    const onLoss: Raise = (flag) => this.#losses.set(flag.id, flag);
    return this.#identity.load(onLoss).then((mapping) => {
      this.#mapping ??= mapping;
    });
  }

  /** Raises the flags afterwards, because a record that turns out to be bad has lost nothing. */
  #flagging<T>(topic: string, convert: () => T): T {
    const { part, raise } = this.#identity;
    if (this.#losses.size > 0) this.#losses.clear();
    const result = convert();
    for (const [kind, flag] of this.#losses) {
      const problem = `${flag.problem} This concerns the ${part}s of ${topic}.`;
      raise({ ...flag, id: `${kind}:${topic}-${part}`, problem });
    }
    return result;
  }

  /** Null if the strategy needs a name that the schema lacks. */
  #subject(topic: string, name: string | null): string | null {
    const { part } = this.#identity;
    const strategy = this.#options[`${part}.subject.name.strategy`];
    if (strategy === "TopicNameStrategy") return `${topic}-${part}`;
    return name === null || strategy === "RecordNameStrategy" ? name : `${topic}-${name}`;
  }

  // ---- Writing ----

  readyToWrite({ schema, value }: Data, topic: string): Promise<void> | undefined {
    if (isNull(value)) return undefined;
    if (schema === null) throw this.#withoutSchema(topic);
    let writers = this.#writers.get(schema);
    const chosen = writers?.byTopic.get(topic)?.registered;
    const refusal = chosen && this.#source!.refusalOf?.(chosen);
    if (chosen !== undefined && refusal === undefined) return undefined;
    if (this.#mapping === null) return this.#load();
    const refuse = (error: unknown): never => {
      if (hasClientCode(error, "CLOSED") || hasClientCode(error, "REGISTRY_UNAVAILABLE")) throw error;
      const problem = `${this.#option} cannot write to ${topic}: ${inConnectTerms(error)}`;
      throw new ConfigError(problem, this.#option);
    };
    if (refusal !== undefined) return refuse(refusal);
    try {
      writers ??= { mapped: this.#mapping.writer(schema), byTopic: new Map() };
      this.#writers.set(schema, writers);
      const { mapped, byTopic } = writers;
      const request = this.#request(topic, mapped);
      const isChecked = request.kind === "register" && mapped.following !== undefined;
      const result = isChecked ? this.#register(request, mapped) : this.#source!.writer(request);
      return whenKnown(result, (registered) => {
        if (byTopic.size >= limits.schemasCachedMax) byTopic.clear();
        byTopic.set(topic, { registered, encode: this.#encoder(mapped, request, registered) });
      })?.catch(refuse);
    } catch (error) {
      return refuse(error);
    }
  }

  /** Unless the schema is registered as it is, it is adapted to the subject's latest one. */
  #register(
    request: Extract<WriterRequest, { schema: SchemaText }>,
    mapped: MappedWriter,
  ): Promise<RegisteredSchema> {
    const { subject } = request;
    const fetchSchema = (wanted: WriterRequest): Promise<RegisteredSchema> =>
      Promise.resolve().then(() => this.#source!.writer(wanted));
    const orNull = (error: unknown): null => {
      if (hasClientCode(error, "SCHEMA_REFUSED")) return null;
      throw error;
    };
    const place = (latest: SchemaText | null): Promise<RegisteredSchema> => {
      const earlier = this.#registered.get(subject) ?? latest;
      const schema = earlier?.type === this.#identity.type ? mapped.following!(earlier) : request.schema;
      if (schema.text === request.schema.text) return fetchSchema(request);
      return fetchSchema({ ...request, kind: "lookUp" })
        .catch(orNull)
        .then((found) => found ?? fetchSchema({ ...request, schema }));
    };
    return fetchSchema({ kind: "latest", subject })
      .catch(orNull)
      .then(place)
      .then((registered) => {
        if (this.#registered.size >= limits.schemasCachedMax) this.#registered.clear();
        this.#registered.set(subject, registered);
        return registered;
      });
  }

  #withoutSchema(topic: string): ConfigError {
    const { part, type } = this.#identity;
    const plain = part === "key" ? "StringConverter" : "JsonConverter with schemas.enable=false";
    return new ConfigError(
      `the ${part}s for ${topic} have no schema, which ${classNames[type]} needs. Give them one ` +
        `(${part}Schema in your own source, ${part}.schema in the folder source, ` +
        `schema.generation.enabled in the generator), or set ${this.#option} to ${plain}`,
      this.#option,
    );
  }

  #request(topic: string, { name, schema }: MappedWriter): WriterRequest {
    const options = this.#options;
    const subject = this.#subject(topic, name);
    if (subject === null) throw new Error("the subject name strategy needs a struct with a name");
    if (options["use.schema.id"] >= 0) return { kind: "id", subject, id: options["use.schema.id"] };
    if (options["use.latest.version"]) return { kind: "latest", subject };
    const kind = options["auto.register.schemas"] ? "register" : "lookUp";
    return { kind, subject, schema, normalize: options["normalize.schemas"] };
  }

  #encoder(mapped: MappedWriter, { kind }: WriterRequest, registered: RegisteredSchema): Encode {
    if (kind === "register" && mapped.following !== undefined) return mapped.encoderFor(registered);
    if (kind === "register" || kind === "lookUp") return mapped.encode;
    const { id, type } = registered;
    if (type !== this.#identity.type) throw new Error(`schema ${id} needs ${classNames[type]}`);
    const options = this.#options;
    if (kind === "id" ? options["id.compatibility.strict"] : options["latest.compatibility.strict"]) {
      const { format } = this.#mapping!;
      const [reader, writer] = [registered, mapped.schema].map((one) =>
        format.parse(one, { isStrict: false }),
      );
      const [first] = format.problems(reader!, writer!, { candidate: "writer", isLenient: false });
      if (first !== undefined) {
        const remedy = `Register a schema that fits, or set ${kind}.compatibility.strict=false`;
        throw new Error(`schema ${id} cannot read the records' own schema: ${first.problem}. ${remedy}`);
      }
    }
    return mapped.encoderFor(registered);
  }

  write(data: Data, topic = ""): Uint8Array | null {
    if (isNull(data.value)) return null;
    if (data.schema === null) throw this.#withoutSchema(topic);
    const writer = this.#writers.get(data.schema)?.byTopic.get(topic);
    if (writer === undefined) throw new SchemaMissingError(`the schema for ${topic} is not registered yet`);
    return this.#flagging(topic, () => withIdPrefix(writer.registered.id, writer.encode(data.value)));
  }

  // ---- Reading ----

  readyToRead(bytes: Uint8Array | null, { topic, headers }: ReadContext): Promise<void> | undefined {
    const key = schemaKeyOf(bytes, this.#identity.part, headers);
    if (key === null || this.#readers.get(topic)?.has(key)) return undefined;
    if (this.#mapping === null) return this.#load();
    const source = this.#source!;
    const registered = source.known(key);
    this.#unknown = registered === null ? key : null;
    if (registered === undefined) return source.load(key) ?? Promise.resolve();
    if (registered === null) return undefined;
    const keep = (reader: Reader): void => {
      if (++this.#readerCount > limits.schemasCachedMax) {
        this.#readers.clear();
        this.#readerCount = 1;
      }
      this.#readers.set(topic, (this.#readers.get(topic) ?? new Map()).set(key, reader));
    };
    const { id, type } = registered;
    let mapped: MappedReader;
    try {
      if (type !== this.#identity.type) throw new Error(`set ${this.#option} to ${classNames[type]}`);
      mapped = this.#mapping.reader(registered);
    } catch (error) {
      return void keep(() => {
        throw new DataError(`schema ${id} cannot be used: ${fullMessage(error)}`);
      });
    }
    const subject = this.#subject(topic, mapped.name);
    const version = subject === null ? null : source.versionIn(subject, registered);
    return whenKnown(version, (found) => keep(withVersion(mapped, found)));
  }

  read(bytes: Uint8Array | null, _schemaHeader?: Uint8Array | null, context?: ReadContext): Data {
    if (bytes === null) return { schema: null, value: null };
    try {
      const { key, payload } = readFrame(bytes, this.#identity.part, context?.headers);
      const topic = context?.topic ?? "";
      const reader = this.#readers.get(topic)?.get(key);
      if (reader !== undefined) return this.#flagging(topic, () => reader(payload));
      if (key === this.#unknown) throw new DataError(`the registry has no schema ${key}`);
      throw new SchemaMissingError(`schema ${key} has not been fetched`);
    } catch (error) {
      if ([DataError, ConfigError, SchemaMissingError].some((kind) => error instanceof kind)) throw error;
      throw new DataError(fullMessage(error));
    }
  }
}
