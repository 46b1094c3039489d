// adapter: turns registered keys and values into JSON text, for tools that show topics of unknown types.
//
// Any bytes can begin like a registered record, as a 64-bit number does. So a failure is a result and never
// an error, bytes of a number's size need evidence of their schema, and a topic whose ids keep being unknown
// stops causing requests.

import { DecodingBudget } from "../../base/decoding-budget.ts";
import type { Decoded, PartName } from "../../base/formats/decoders.ts";
import type { RecordContent } from "../../base/formats/record-line.ts";
import { limits } from "../../base/limits.ts";
import { setImmediate } from "../../base/timers.ts";
import { hasClientCode } from "../../client/errors.ts";
import { isDenial, type SchemaCache } from "../../client/schemas/schema-cache.ts";
import { readFrame, schemaIdHeader, schemaKeyOf } from "../../proto/schemas/framing.ts";
import type { RegisteredSchema, SchemaKey } from "../../proto/schemas/types.ts";
import { dynamicFormats } from "../formats/dynamic-formats.ts";
import type { DynamicSchema } from "../formats/format.ts";

export type { Decoded };

type Problem = Extract<Decoded, { problem: string }> & { readonly isUnknown?: true };
type Opened = { schema: RegisteredSchema; dynamic: DynamicSchema; recordName: string | null } | Problem;

const unknownIdsMax = 100;
/** Confluent's registry cuts a list at a multiple of this. */
const listPage = 1_000;
/** Shorter numbers have no room for an id. */
const longBytes = 8;
const uuidBytes = 16;
const originHeader = /^(ottla-error-|__connect\.errors\.|__streams\.errors\.)topic$/;

const unknown = (key: SchemaKey): Problem => ({
  problem: `the registry has no schema ${key}`,
  isUnknown: true,
});

export class RecordDecoder {
  readonly #source: SchemaCache;
  readonly #opened = new Map<SchemaKey, Opened>();
  readonly #unknownIds = { key: 0, value: 0 };
  /** Null if the registry does not list all its schemas. */
  #listed: Promise<Set<SchemaKey> | null> | undefined;
  #highestId = 0;
  #mayListSubjects = true;
  readonly #budget = new DecodingBudget();
  #turn: Promise<void> | null = null;

  readonly #subjects = new Map<number, string[]>();
  readonly #uses: Set<string>;

  /**
   * `source` should not wait if it is denied. `uses` collects which schemas have been met beyond doubt in
   * which topics. Decoders can share it.
   */
  constructor(source: SchemaCache, uses = new Set<string>()) {
    this.#uses = uses;
    this.#source = source;
  }

  /**
   * Null if the bytes name no schema. Waits while the registry is away, and rejects as the source does.
   * `topic` is where to look for evidence of the schema; null if the user says that there is one.
   */
  async decode(record: RecordContent, part: PartName, topic: string | null): Promise<Decoded | null> {
    const { [part]: bytes, headers } = record;
    const key = schemaKeyOf(bytes, part, headers);
    if (!key) return null;
    const isInHeader = schemaIdHeader(part, headers) !== null;
    const isLong = bytes!.length === longBytes;
    const hasPlainSize = isLong || bytes!.length === uuidBytes;
    const opened = this.#opened.get(key) ?? (await this.#lookUp(key, part, isInHeader));
    if ("problem" in opened) {
      const { isUnknown, ...problem } = opened;
      const isBinary = isUnknown && hasPlainSize && !isInHeader && topic !== null;
      return isBinary ? { ...problem, isBinary } : problem;
    }
    const { schema, dynamic } = opened;
    while (this.#budget.isSpent) await (this.#turn ??= this.#yieldTurn());
    let decoded: Extract<Decoded, { json: string }>;
    const { payload } = readFrame(bytes!, part, headers);
    try {
      const json = dynamic.toJson(payload);
      const message = dynamic.messageOf?.(payload);
      decoded = { id: schema.id, type: schema.type, json, ...(message !== undefined && { message }) };
    } catch (error) {
      return { problem: `it does not fit schema ${key}: ${(error as Error).message}` };
    }
    if (topic === null || isInHeader) return decoded;
    const use = `${topic} ${part} ${key}`;
    const name = decoded.message ?? opened.recordName;
    const isOwn =
      (hasPlainSize || schema.type === "AVRO") &&
      (await this.#isUnder(subjectsOf(record, part, topic, name), schema));
    if (isOwn && !hasPlainSize) return decoded;
    const plain = bytes!.length === uuidBytes ? "uuid" : "int64";
    const remedy = `choose a ${part} decoder, such as schema or ${plain}`;
    if (schema.type === "AVRO" && hasUnreadBytes(dynamic, payload, decoded.json))
      return { problem: `only its start fits schema ${key}; ${remedy}`, reading: decoded.json };
    if (!hasPlainSize) {
      if (this.#uses.size >= limits.schemasCachedMax) this.#uses.clear();
      this.#uses.add(use);
    }
    // A payload of 11 bytes or more is unlikely to fit a schema completely by chance.
    if (isOwn || !isLong || this.#uses.has(use)) return decoded;
    if (await this.#isUnder(await this.#subjectsBySibling(record, part), schema)) return decoded;
    const problem = `it fits schema ${key} of another topic, but may be a binary number; ${remedy}`;
    return { problem, reading: decoded.json };
  }

  async #lookUp(key: SchemaKey, part: PartName, isInHeader: boolean): Promise<Opened> {
    const ruledOut = this.#unknownIds[part] >= unknownIdsMax && (await this.#ruleOut(key, isInHeader));
    if (ruledOut) return ruledOut;
    const opened = await this.#open(key, part);
    if (this.#opened.size >= limits.schemasCachedMax) this.#opened.clear();
    this.#opened.set(key, opened);
    return opened;
  }

  /** A value whose schema is under "orders-value" suggests "orders-key" for its key, and the reverse. */
  async #subjectsBySibling(record: RecordContent, part: PartName): Promise<string[]> {
    const other = part === "key" ? "value" : "key";
    const id = schemaKeyOf(record[other], other, record.headers);
    if (typeof id !== "number" || id === 0 || !this.#mayListSubjects) return [];
    let subjects = this.#subjects.get(id);
    if (subjects === undefined) {
      if (this.#subjects.size >= unknownIdsMax) return [];
      // Without this evidence, the record is still shown and searched.
      const uses = await this.#source.client.usesOf(id).catch(() => null);
      subjects = uses?.map(({ subject }) => subject) ?? [];
      this.#subjects.set(id, subjects);
    }
    return subjects.flatMap((one) => (one.endsWith(`-${other}`) ? one.slice(0, -other.length) + part : []));
  }

  async #isUnder(subjects: readonly string[], schema: RegisteredSchema): Promise<boolean> {
    try {
      for (const subject of this.#mayListSubjects ? subjects : [])
        if ((await this.#source.versionIn(subject, schema)) !== null) return true;
    } catch (error) {
      // A login may be allowed to read schemas, but not their subjects.
      if (!hasClientCode(error, "REGISTRY_UNAVAILABLE")) throw error;
      this.#mayListSubjects = false;
    }
    return false;
  }

  /** Null if the schema may exist. One list of all schemas takes the place of a request for each id. */
  async #ruleOut(key: SchemaKey, isInHeader: boolean): Promise<Problem | null> {
    this.#listed ??= this.#source.client.schemas({ deleted: true }).then(
      (all) => {
        for (const { id } of all) this.#highestId = Math.max(this.#highestId, id);
        if (all.length > 0 && all.length % listPage === 0) return null;
        return new Set(all.flatMap(({ id, guid }) => [id, guid ?? id]));
      },
      () => null,
    );
    const listed = await this.#listed;
    const mayBeNew =
      typeof key === "number" && key > this.#highestId && key <= this.#highestId + unknownIdsMax;
    if (listed !== null && (listed.has(key) || mayBeNew)) return null;
    if (listed !== null && !isInHeader) return unknown(key);
    const problem = `schema ${key} was not looked up, because ${unknownIdsMax} other ids were unknown`;
    return { problem, isSkipped: true };
  }

  async #yieldTurn(): Promise<void> {
    await new Promise((resolve) => setImmediate(resolve));
    this.#turn = null;
    this.#budget.renew();
  }

  async #open(key: SchemaKey, part: PartName): Promise<Opened> {
    try {
      while (this.#source.known(key) === undefined) await this.#source.load(key);
    } catch (error) {
      if (!hasClientCode(error, "REGISTRY_UNAVAILABLE")) throw error;
      if (isDenial(error)) return { problem: `the login may not read schema ${key}` };
      // This rejects if there is no registry. Otherwise only this schema cannot be had.
      await this.#source.client.urls();
      return { problem: `schema ${key} cannot be used: ${error.message}`, isSkipped: true };
    }
    const schema = this.#source.known(key);
    if (!schema) {
      this.#unknownIds[part]++;
      return unknown(key);
    }
    this.#highestId = Math.max(this.#highestId, schema.id);
    try {
      return { schema, dynamic: dynamicFormats[schema.type]!.open(schema), recordName: recordNameOf(schema) };
    } catch (error) {
      return { problem: `schema ${key} cannot be used: ${(error as Error).message}` };
    }
  }
}

/** Avro ignores what follows a value. If the last byte makes no difference, it was not read. */
function hasUnreadBytes(dynamic: DynamicSchema, payload: Uint8Array, json: string): boolean {
  try {
    return payload.length > 0 && dynamic.toJson(payload.subarray(0, -1)) === json;
  } catch {
    return false;
  }
}

/** Those of all three naming strategies, also for the source of a mirrored topic or of a dead letter. */
function subjectsOf(record: RecordContent, part: PartName, topic: string, name: string | null): string[] {
  // MirrorMaker puts the name of a cluster and a dot before the topic's.
  const topics = topic.split(".").map((_, at, pieces) => pieces.slice(at).join("."));
  const origin = record.headers.find(({ key }) => originHeader.test(key))?.value;
  if (origin) topics.push(Buffer.from(origin).toString());
  const byTopic = topics.map((one) => `${one}-${part}`);
  return name === null ? byTopic : [...byTopic, name, ...topics.map((one) => `${one}-${name}`)];
}

function recordNameOf({ type, text }: RegisteredSchema): string | null {
  if (type === "PROTOBUF") return null;
  const { name, namespace, title } = Object(JSON.parse(text));
  const own: unknown = type === "JSON" ? title : name;
  if (typeof own !== "string") return null;
  return type === "AVRO" && namespace && !own.includes(".") ? `${namespace}.${own}` : own;
}
