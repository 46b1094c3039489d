// core: binds the schema codecs of an application to the registry of one instance or test driver.
//
// A topology holds unbound codecs, so that one definition or codec can serve several registries. Tasks,
// stores and queries exchange them here for bound ones. Schemas to write with are fetched before any task
// starts, and those of stored entries while they are restored. Anything else that is missing, such as the
// schema of an input record or of a topic chosen per record, makes that work wait: see schema-gate.ts.
import { encoderFor } from "../../base/union-marks.ts";
import {
  type AnyTopic,
  asError,
  type BoundCodec,
  hasClientCode,
  type SchemaSource,
} from "../../client/core.ts";
import type { StreamsDefinition } from "../dsl/definition.ts";
import { StreamsError } from "../errors.ts";
import { internalName, type Plan } from "../plan/plan.ts";
import type { StoreSpec } from "../state/store-spec.ts";
import type { AnyCodec, SourceSpec, TaskCodecs } from "../topology/operator.ts";
import { KeptSchemas } from "./kept-schemas.ts";
import {
  hasSchemas,
  type Part,
  parts,
  registeredParts,
  replaceSchemaCodec,
  schemaCodecOf,
} from "./schema-codecs.ts";
import { SchemaGate } from "./schema-gate.ts";
import { SchemaInput } from "./schema-input.ts";
import { type Place, type SchemaUses, schemaUsesOf } from "./schema-uses.ts";
import { notingOrigins, usingOrigins } from "./value-origins.ts";

type Bound = BoundCodec<unknown, unknown>;

interface Binding {
  readonly bound: Bound;
  /** Reports to the gate if `bound` is not ready. */
  readonly codec: AnyCodec;
}

interface InternalBinding extends Binding {
  readonly schemas: KeptSchemas;
  /** One codec may serve for keys here and for values there. */
  readonly byPart: Readonly<Record<Part, AnyCodec>>;
}

export interface RegistryAccess {
  /** Called once, when the first codec is bound. */
  source(): SchemaSource;
  /** "test": the registry responds synchronously. "plan": nothing is registered. */
  readonly mode: "run" | "test" | "plan";
}

/** The schemas of one store, for those who restore it. */
export interface StoreSchemas {
  readonly sources: readonly KeptSchemas[];
  /** Starts to fetch the schemas of an entry's key or value, and adds the requests to `pending`. */
  request(part: Part, bytes: Uint8Array, pending: Set<Promise<void>>): void;
}

export class AppSchemas implements TaskCodecs {
  readonly gate = new SchemaGate();
  readonly #applicationId: string;
  readonly #uses: SchemaUses;
  readonly #access: RegistryAccess;
  #opened: SchemaSource | null = null;
  readonly #internal = new Map<AnyCodec, InternalBinding>();
  /** By part and topic. A function that chooses topics may create a codec for each record. */
  readonly #external = new WeakMap<AnyCodec, Map<string, Binding>>();
  readonly #stores = new Map<StoreSpec, StoreSpec>();

  private constructor(applicationId: string, uses: SchemaUses, access: RegistryAccess) {
    this.#applicationId = applicationId;
    this.#uses = uses;
    this.#access = access;
  }

  /** Null if the application cannot need a registry. */
  static of(app: StreamsDefinition, access: RegistryAccess): AppSchemas | null {
    const uses = schemaUsesOf(app);
    return uses === null ? null : new AppSchemas(app.id, uses, access);
  }

  /** Without an application: for `external`, and to register the schemas of `outputs`. */
  static forClients(access: RegistryAccess, outputs: readonly AnyTopic[]): AppSchemas {
    return new AppSchemas(
      "",
      { homes: new Map(), writers: new Map(), outputs, keyedSources: new Map() },
      access,
    );
  }

  get #source(): SchemaSource {
    this.#opened ??= this.#access.source();
    return this.#opened;
  }

  // ---- Binding ----

  internal(codec: AnyCodec, part: Part): AnyCodec {
    return replaceSchemaCodec(codec, (inner) => this.#bindInternal(inner).byPart[part]);
  }

  external(codec: AnyCodec, topic: string, part: Part): AnyCodec {
    return replaceSchemaCodec(codec, (inner) => this.#bindExternal(inner, { topic, part }).codec);
  }

  store(spec: StoreSpec): StoreSpec {
    if (!hasSchemas(spec)) return spec;
    if (!this.#stores.has(spec))
      this.#stores.set(spec, {
        ...spec,
        key: this.internal(spec.key, "key"),
        value: this.internal(spec.value, "value"),
      });
    return this.#stores.get(spec)!;
  }

  /** Null for a source without schemas. `isPartitioned`: its sub-topology has several tasks. */
  input(source: SourceSpec, topic: string, isPartitioned: boolean): SchemaInput | null {
    if (!hasSchemas(source)) return null;
    const { isInternal } = source;
    const bind = (part: Part): AnyCodec =>
      isInternal ? this.internal(source[part], part) : this.external(source[part], topic, part);
    const isKeyed = [...this.#uses.keyedSources.values()].some((sources) => sources.has(source));
    const noting = (inner: AnyCodec): AnyCodec => {
      const bound = this.external(inner, topic, "value");
      return this.#uses.writers.has(inner) ? notingOrigins(bound, () => this.#idOf(inner)) : bound;
    };
    return new SchemaInput({
      gate: this.gate,
      topic,
      key: bind("key"),
      value: isInternal ? bind("value") : replaceSchemaCodec(source.value, noting),
      headerParts: isInternal ? [] : registeredParts(source),
      keyId: isKeyed && isPartitioned && !isInternal ? this.#idOf(source.key) : null,
    });
  }

  /** Null for a store without schemas. */
  storeSchemas(spec: StoreSpec): StoreSchemas | null {
    if (!hasSchemas(spec)) return null;
    let requests = new Set<Promise<void>>();
    const sources: KeptSchemas[] = [];
    // The wrappers find the inner values, which are then not decoded.
    const probeOf = (inner: AnyCodec): AnyCodec => {
      const { bound, schemas } = this.#bindInternal(inner);
      sources.push(schemas);
      const decode = (bytes: Uint8Array | null): null => {
        const request = bound.readyToDecode(bytes);
        if (request !== undefined) requests.add(request);
        return null;
      };
      return { name: inner.name, encode: () => null, decode };
    };
    const probes = {
      key: replaceSchemaCodec(spec.key, probeOf),
      value: replaceSchemaCodec(spec.value, probeOf),
    };
    const request: StoreSchemas["request"] = (part, bytes, pending) => {
      if (probes[part] === spec[part]) return;
      requests = pending;
      try {
        probes[part].decode(bytes);
      } catch {
        // A malformed entry is reported when it is read.
      }
    };
    return { sources, request };
  }

  #bindInternal(codec: AnyCodec): InternalBinding {
    const known = this.#internal.get(codec);
    if (known !== undefined) return known;
    const home = this.#uses.homes.get(codec);
    // A codec without a place in the topology's topics writes only the responses to queries.
    const own = this.#uses.writers.get(codec) ?? {
      topic: internalName(
        this.#applicationId,
        `queries-${home?.topic ?? codec.name.replace(/[^\w.-]/g, "-")}`,
      ),
      part: home?.part ?? "value",
    };
    const schemas = new KeptSchemas(this.#source, {
      ownSubject: home?.isWritten === false ? `${own.topic}-${own.part}` : null,
      registers: this.#access.mode !== "plan",
    });
    const { bound, codec: gated } = this.#bind(codec, home ?? own, schemas);
    const codecFor = (part: Part): AnyCodec => ({ ...gated, encode: encoderFor(part, gated.encode) });
    const value = usingOrigins(notingOrigins(codecFor("value"), () => schemas.writerId));
    const binding = {
      bound,
      codec: gated,
      schemas,
      byPart: { key: codecFor("key"), value },
    };
    this.#internal.set(codec, binding);
    return binding;
  }

  #bindExternal(codec: AnyCodec, place: Place): Binding {
    if (!this.#external.has(codec)) this.#external.set(codec, new Map());
    const bindings = this.#external.get(codec)!;
    const id = `${place.part} ${place.topic}`;
    if (!bindings.has(id)) bindings.set(id, this.#bind(codec, place, this.#source));
    return bindings.get(id)!;
  }

  #bind(unbound: AnyCodec, { topic, part }: Place, registry: SchemaSource): Binding {
    const bound = unbound.bind!({ topic, part, registry });
    const require = (
      ready: (bytes: Uint8Array | null) => Promise<void> | undefined,
      bytes: Uint8Array | null,
    ) => {
      let missing: Promise<void> | Error | undefined;
      try {
        missing = ready(bytes);
      } catch (error) {
        missing = asError(error);
      }
      if (missing !== undefined) throw this.gate.miss(this.#inTime(missing, unbound));
    };
    // A query does not keep its wait, so it learns of a refusal from its next attempt.
    let refusal: Error | null = null;
    const readyToEncode = (): Promise<void> | undefined => {
      const earlier = refusal;
      refusal = null;
      if (earlier !== null) throw earlier;
      const ready = bound.readyToEncode();
      ready?.catch((error: unknown) => {
        if (hasClientCode(error, "SCHEMA_REFUSED")) refusal = error;
      });
      return ready;
    };
    const readyToDecode = (bytes: Uint8Array | null): Promise<void> | undefined => bound.readyToDecode(bytes);
    const codec: AnyCodec = {
      name: unbound.name,
      encode: (value) => {
        require(readyToEncode, null);
        return bound.encode(value);
      },
      decode: (bytes) => {
        require(readyToDecode, bytes);
        try {
          return bound.decode(bytes);
        } catch (error) {
          // The schema may have left the cache since.
          if (hasClientCode(error, "REGISTRY_UNAVAILABLE")) require(readyToDecode, bytes);
          throw error;
        }
      },
    };
    return { bound, codec };
  }

  #inTime(missing: Promise<void> | Error, { name }: AnyCodec): Promise<void> | Error {
    if (this.#access.mode !== "test" || missing instanceof Error) return missing;
    missing.catch(() => {});
    // A codec reports a refusal through its promise, and the driver's source as its problem.
    if (this.#source.problem !== null) return this.#source.problem;
    const text = `the codec ${name} gets ready asynchronously, which the test driver cannot wait for`;
    return new StreamsError("INVALID_TOPOLOGY", `${text}; test it with a cluster from ottla/testing`);
  }

  // ---- Before the tasks start ----

  #writers(): Binding[] {
    const { outputs, writers } = this.#uses;
    const external = outputs.flatMap((topic) =>
      parts.flatMap((part) => {
        const inner = schemaCodecOf(topic[part]);
        return inner === null ? [] : [this.#bindExternal(inner, { topic: topic.name, part })];
      }),
    );
    return [...external, ...[...writers.keys()].map((codec) => this.#bindInternal(codec))];
  }

  /** The codecs that must be ready to encode before a task starts. */
  writers(): Bound[] {
    return this.#writers().map(({ bound }) => bound);
  }

  /** Makes the `writers` ready in the test driver. */
  prepareNow(): void {
    for (const { bound, codec } of this.#writers()) {
      const missing = bound.readyToEncode();
      if (missing !== undefined) throw this.#inTime(missing, codec);
    }
  }

  /** The codecs whose ids `withKeyIds` and `keyConflicts` need. */
  keyWriters(plan: Plan): Bound[] {
    const keys = [
      ...plan.internalTopics.flatMap(({ store }) => (store === null ? [] : [store.key])),
      ...[...this.#uses.keyedSources.values()].flatMap((sources) => [...sources].map(({ key }) => key)),
    ];
    return [...new Set(keys.map(schemaCodecOf))].flatMap((inner) =>
      inner === null ? [] : [this.#bindInternal(inner).bound],
    );
  }

  get isDryRun(): boolean {
    return this.#access.mode === "plan";
  }

  /** Adds the ids of the key schemas to the layouts of the stores. A dry run may have found none. */
  withKeyIds(plan: Plan): Plan {
    const internalTopics = plan.internalTopics.map((topic) => {
      const { store, layout } = topic;
      const key = store?.embeddedKey ?? store?.key;
      if (key === undefined || layout === null || schemaCodecOf(key) === null) return topic;
      return { ...topic, layout: { ...layout, keySchemaId: this.#idOf(key) } };
    });
    return { ...plan, internalTopics };
  }

  /** Stores that are fed by topics in which equal keys have different bytes. */
  keyConflicts({ subTopologies }: Plan): StreamsError[] {
    const stores = subTopologies.flatMap(({ partitions, stores }) => (partitions > 1 ? stores : []));
    const texts = stores.flatMap((store) => {
      const sources = [...(this.#uses.keyedSources.get(store) ?? [])];
      // Keys of different formats are repartitioned or refused when the topology is built.
      const formats = Map.groupBy(sources, ({ key }) => schemaCodecOf(key)!.name);
      return [...formats.values()].flatMap((same) => {
        const ids = same.map(({ key }) => this.#idOf(key));
        if (new Set(ids.filter((id) => id !== null)).size <= 1) return [];
        const names = same.map(
          ({ topics, pattern }, at) => `${topics[0] ?? pattern} (id ${ids[at] ?? "new"})`,
        );
        return [`the keys of ${names.join(" and ")} have different schemas`];
      });
    });
    const effect = "so equal keys are in different partitions and would never meet";
    const advice = 'use one key schema, or move one side with .codecs({ key }).repartition("...")';
    return [...new Set(texts)].map(
      (text) => new StreamsError("INVALID_TOPOLOGY", `${text}, ${effect}; ${advice}`),
    );
  }

  #idOf(codec: AnyCodec): number | null {
    return this.#bindInternal(schemaCodecOf(codec)!).schemas.writerId;
  }
}
