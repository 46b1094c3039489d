// shell: binds the codecs of a client's topics to its schema cache. A client whose topics have no schemas
// never opens that cache.
import type { ClientEnv } from "../../base/ports/env.ts";
import type { RegisteredSchema, SchemaKey } from "../../proto/schemas/types.ts";
import { type ConnectionConfig, pickConnection } from "../options/connection-options.ts";
import { closedError } from "../timers.ts";
import type { Codec } from "../topics/codecs.ts";
import type { AnyTopic } from "../topics/topic.ts";
import type { BoundCodec, RecordHeaders } from "./bound-codec.ts";
import { openSchemaCache, type SchemaCache } from "./schema-cache.ts";
import type { SchemaSource } from "./schema-source.ts";

export function hasSchemas({ key, value }: AnyTopic): boolean {
  return key?.bind !== undefined || value?.bind !== undefined;
}

type Pins = Map<SchemaKey, RegisteredSchema | null>;

/**
 * While `pins` is set, each schema that is looked up is kept there, so it survives eviction from the cache.
 */
class PinningSource implements SchemaSource {
  pins: Pins | null = null;
  readonly cache: SchemaCache;

  constructor(cache: SchemaCache) {
    this.cache = cache;
  }

  get problem(): Error | null {
    return this.cache.problem;
  }

  known(key: SchemaKey): RegisteredSchema | null | undefined {
    const pinned = this.pins?.get(key);
    if (pinned !== undefined) return pinned;
    const found = this.cache.known(key);
    if (found !== undefined) this.pins?.set(key, found);
    return found;
  }

  load(key: SchemaKey): Promise<void> | undefined {
    return this.known(key) === undefined ? this.cache.load(key) : undefined;
  }

  readonly versionIn: SchemaSource["versionIn"] = (subject, schema) => this.cache.versionIn(subject, schema);
  readonly writer: SchemaSource["writer"] = (request) => this.cache.writer(request);
  readonly refusalOf = (writer: RegisteredSchema): Error | undefined => this.cache.refusalOf(writer);
}

/** Decodes records whose schemas it has seen once, even if those have since left the cache. */
export interface PinnedTopic extends AnyTopic {
  readyToDecode(record: {
    readonly key: Uint8Array | null;
    readonly value: Uint8Array | null;
    readonly headers: RecordHeaders;
  }): Promise<void> | undefined;
}

/** A topic with at least one bound codec. Its `encode` requires `readyToEncode`. */
export class BoundTopic implements AnyTopic {
  readonly name: string;
  readonly key: Codec<unknown>;
  readonly value: Codec<unknown>;
  /** Null for a codec that needs no registry. */
  readonly bound: Readonly<Record<"key" | "value", BoundCodec<unknown> | null>>;
  readonly #source: PinningSource;
  #pending: Promise<void> | undefined;

  constructor({ name, key, value }: AnyTopic, registry: PinningSource) {
    this.name = name;
    this.#source = registry;
    this.bound = {
      key: key.bind?.({ topic: name, part: "key", registry }) ?? null,
      value: value.bind?.({ topic: name, part: "value", registry }) ?? null,
    };
    this.key = this.bound.key ?? key;
    this.value = this.bound.value ?? value;
  }

  /** Why the registry has not answered yet, if that is known. */
  get problem(): Error | null {
    return this.#source.problem;
  }

  /** Returns the same promise until it settles. The caller need not handle its rejection. */
  readyToEncode(): Promise<void> | undefined {
    if (this.#pending !== undefined) return this.#pending;
    const key = this.bound.key?.readyToEncode();
    const value = this.bound.value?.readyToEncode();
    if (key === undefined && value === undefined) return undefined;
    this.#pending = Promise.all([key, value])
      .then(() => {})
      .finally(() => {
        this.#pending = undefined;
      });
    this.#pending.catch(() => {});
    return this.#pending;
  }

  /** For the records of one batch. */
  pinned(): PinnedTopic {
    const source = this.#source;
    const pins: Pins = new Map();
    const { key, value } = this.bound;
    const pin = (codec: BoundCodec<unknown>): Codec<unknown> => ({
      name: codec.name,
      encode: (given) => codec.encode(given),
      decode: (bytes, headers?: RecordHeaders) => {
        source.pins = pins;
        return codec.decode(bytes, headers);
      },
    });
    return {
      name: this.name,
      key: key === null ? plain(this.key) : pin(key),
      value: value === null ? plain(this.value) : pin(value),
      readyToDecode: (record) => {
        source.pins = pins;
        return (
          key?.readyToDecode(record.key, record.headers) ?? value?.readyToDecode(record.value, record.headers)
        );
      },
    };
  }
}

/** Hides the headers from a codec that does not expect them. */
function plain(codec: Codec<unknown>): Codec<unknown> {
  return { name: codec.name, encode: (value) => codec.encode(value), decode: (bytes) => codec.decode(bytes) };
}

export class BoundTopics {
  readonly #env: ClientEnv;
  readonly #connection: ConnectionConfig;
  readonly #topics = new WeakMap<AnyTopic, BoundTopic>();
  #source: PinningSource | null = null;
  #isClosed = false;

  constructor(env: ClientEnv, connection: ConnectionConfig) {
    this.#env = env;
    this.#connection = connection;
  }

  /** Requires `hasSchemas`. Throws ClientError CLOSED, or what a codec's `bind` throws. */
  bind(topic: AnyTopic): BoundTopic {
    let bound = this.#topics.get(topic);
    if (bound !== undefined) return bound;
    if (this.#isClosed) throw closedError();
    this.#source ??= new PinningSource(openSchemaCache(this.#env, pickConnection(this.#connection)));
    bound = new BoundTopic(topic, this.#source);
    this.#topics.set(topic, bound);
    return bound;
  }

  close(): void {
    this.#isClosed = true;
    this.#source?.cache.close();
  }
}
