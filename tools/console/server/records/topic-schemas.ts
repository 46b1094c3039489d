// Which schemas the keys and values of a topic have, for one request that writes to it. A topic has
// one if a subject is named after it, or if its latest records were written with one.
import type { PartName } from "../../../../base/formats/decoders.ts";
import type { RecordContent } from "../../../../base/formats/record-line.ts";
import { hasClientCode, hasRules, RegistryError, type StoredSchema } from "../../../../client/core.ts";
import type { RegistryClient } from "../../../../client/shells.ts";
import { readFrame, schemaIdHeader, schemaKeyOf } from "../../../../proto/schemas/framing.ts";
import type { SchemaKey, SchemaText } from "../../../../proto/schemas/types.ts";
import { dynamicFormats } from "../../../../registry/formats/dynamic-formats.ts";
import { schemaFormats } from "../../../../registry/formats/formats.ts";
import { RecordEncoder } from "../../../../registry/tools/record-encoder.ts";
import type { TopicLog } from "../../../operations/records/topic-log.ts";
import type { ConsoleContext } from "../context.ts";
import { flag, object, optional, text, type ValueOf, whole } from "../input.ts";
import { ProblemError, problemOf } from "../problem.ts";
import { doubtAboutEncoding, doubtAboutPrefix } from "./key-doubts.ts";
import { latestRecords } from "./whole-records.ts";

/** A subject, by default in its latest version, or else an id or a guid. */
export const choiceShape = object({
  subject: optional(text()),
  version: optional(whole(1, 2 ** 31 - 1)),
  id: optional(whole(1, 2 ** 31 - 1)),
  guid: optional(text(36)),
  /** The full name of a Protobuf message. The default is the first. */
  message: optional(text()),
  /** Names the schema in a header instead of a prefix. */
  isInHeader: optional(flag),
});

export type SchemaChoice = ValueOf<typeof choiceShape>;

export type Expectation =
  | { readonly kind: "plain" }
  | { readonly kind: "schema"; readonly choice: SchemaChoice }
  /** The registry cannot be asked, and the records do not rule a schema out. */
  | { readonly kind: "unknown"; readonly reason: string };

export interface OpenedSchema {
  readonly key: SchemaKey;
  readonly stored: StoredSchema & { readonly version?: number };
  readonly text: SchemaText;
}

/** Unlike a producer, it does not wait for a registry that is away. */
class Registry {
  readonly client: RegistryClient;

  constructor(context: ConsoleContext) {
    this.client = context.newRegistryClient();
  }
}

/** Any bytes can begin like a registered record, and those of a 64-bit number or a UUID often do. */
const mayBePlain = (bytes: Uint8Array | null): boolean => bytes?.length === 8 || bytes?.length === 16;

export class TopicSchemas {
  readonly client: RegistryClient;
  readonly #topic: string;
  readonly #openLog: () => Promise<TopicLog>;
  readonly #byKey = new Map<SchemaKey, OpenedSchema | null>();
  #latest: Promise<RecordContent[]> | null = null;
  #subjects: Promise<string[]> | null = null;

  constructor(context: ConsoleContext, topic: string, openLog: () => Promise<TopicLog>) {
    this.client = context.shared(Registry).client;
    this.#topic = topic;
    this.#openLog = openLog;
  }

  /** Rejects if the registry does not have it, or if it cannot be written with. */
  async chosen({ subject, version, id, guid }: SchemaChoice): Promise<OpenedSchema> {
    const isValid = [subject, id, guid].filter((one) => one !== undefined).length === 1;
    if (!isValid || (version !== undefined && subject === undefined))
      throw new ProblemError(
        "invalid",
        "A schema is chosen by a subject and version, by an id, or by a guid.",
      );
    if (subject === undefined) return writable(await this.named((id ?? guid)!), (id ?? guid)!);
    const stored = await this.client.version(subject, version);
    return writable({ key: stored.id, stored, text: await this.client.withImports(stored) }, stored.id);
  }

  async named(key: SchemaKey): Promise<OpenedSchema | null> {
    if (!this.#byKey.has(key)) {
      const stored = await this.client.schema(key);
      this.#byKey.set(key, stored && { key, stored, text: await this.client.withImports(stored) });
    }
    return this.#byKey.get(key)!;
  }

  async expectation(part: PartName): Promise<Expectation> {
    const records = await (this.#latest ??= this.#openLog().then(latestRecords));
    const filled = records.filter((record) => record[part] !== null);
    const framed = filled.filter((record) => schemaKeyOf(record[part], part, record.headers));
    const isFramed = framed.length === filled.length && framed.some((one) => !mayBePlain(one[part]));
    const unusable = (why: string): Expectation =>
      isFramed
        ? { kind: "unknown", reason: `The latest ${part}s seem to name a schema, but ${why}.` }
        : { kind: "plain" };
    try {
      const choice = await this.#choice(part, filled, framed);
      return choice === null ? unusable("the registry has none that fits") : { kind: "schema", choice };
    } catch (error) {
      if (!isOfRegistry(error)) throw error;
      if (await this.#hasNoRegistry()) return unusable("the console knows of no registry");
      if (framed.length === 0 && (part === "key" ? records : filled).length > 0) return { kind: "plain" };
      const start = `The registry cannot say whether the ${part}s have a schema`;
      return { kind: "unknown", reason: `${start}: ${problemOf(error).message}` };
    }
  }

  /** Why this part of the record could mislead or stop consumers, or null. The topic has `held`. */
  async doubtAbout(
    record: RecordContent,
    part: PartName,
    held: RecordContent | null,
  ): Promise<string | null> {
    if (record[part] === null) return null;
    const expected = await this.expectation(part);
    if (expected.kind === "plain") return null;
    const key = schemaKeyOf(record[part], part, record.headers);
    if (expected.kind === "unknown") return key ? null : expected.reason;
    const { subject, id, guid } = expected.choice;
    const name = subject ?? `id ${id ?? guid}`;
    const start = `The ${part}s of ${this.#topic} have a schema (${name}), but this ${part}`;
    if (!key) return `${start} is not encoded with one.`;
    const fit = await this.#fit(record, part);
    if ("problem" in fit) return `${start} ${fit.problem}.`;
    const namesIt = (one: RecordContent | null): boolean =>
      one !== null && one[part] !== null && schemaKeyOf(one[part], part, one.headers) === key;
    const latest = await this.#latest!;
    const schema = (await this.named(key))!;
    if (![held, ...latest].some(namesIt) && !(await this.#isRegistered(schema, subject)))
      return `${start} has another one (${schema.text.type} schema ${key}).`;
    if (part === "value" || namesIt(held)) return null;
    return (
      doubtAboutPrefix(record, latest) ?? doubtAboutEncoding(record, latest.filter(namesIt), schema.text)
    );
  }

  /**
   * Whether the schema is registered under `expected`, or under a subject that is named after the topic and
   * the schema's record.
   */
  async #isRegistered({ key, stored, text }: OpenedSchema, expected: string | undefined): Promise<boolean> {
    const byName = namesOf(text).map((name) => `${this.#topic}-${name}`);
    const subjects = [expected ?? [], (await this.#subjects!).filter((one) => byName.includes(one))].flat();
    if (typeof key === "number")
      return (await this.client.usesOf(key, { deleted: true })).some((use) => subjects.includes(use.subject));
    for (const subject of subjects)
      if ((await this.client.lookUp(subject, stored, { deleted: true })) !== null) return true;
    return false;
  }

  async #hasNoRegistry(): Promise<boolean> {
    return await this.client.urls().then(
      () => false,
      // If the error has a cause, the lookup failed, so the cluster may still have a registry.
      (error) => hasClientCode(error, "REGISTRY_UNAVAILABLE") && error.cause === undefined,
    );
  }

  async #choice(
    part: PartName,
    filled: RecordContent[],
    framed: RecordContent[],
  ): Promise<SchemaChoice | null> {
    const subjects = await (this.#subjects ??= this.client.subjects({ subjectPrefix: `${this.#topic}-` }));
    const own = `${this.#topic}-${part}`;
    const seen = await this.#seen(part, filled, framed);
    if (seen === null) {
      if (subjects.includes(own)) return { subject: own };
      return part === "value" ? await this.#byRecordName(subjects) : null;
    }
    const { key, ...form } = seen;
    // The id is part of a key's bytes, so a newer version would make it another key.
    if ((part === "value" || form.isInHeader) && subjects.includes(own)) return { subject: own, ...form };
    if (typeof key === "string") return { guid: key, ...form };
    const uses = await this.client.usesOf(key);
    const use =
      uses.find(({ subject }) => subject === own) ??
      uses.find(({ subject }) => subjects.includes(subject)) ??
      uses[0];
    return use === undefined ? { id: key, ...form } : { ...use, ...form };
  }

  /** The schema of the newest record that fits the one it names. */
  async #seen(part: PartName, filled: RecordContent[], framed: RecordContent[]) {
    const candidates = framed.slice(0, 5);
    const fits = [];
    for (const record of candidates) fits.push(await this.#fit(record, part));
    const areAll = framed.length === filled.length && fits.every((fit) => !("problem" in fit));
    for (const [at, fit] of fits.entries()) {
      const record = candidates[at]!;
      if ("problem" in fit) continue;
      const isInHeader = schemaIdHeader(part, record.headers) !== null;
      if (isInHeader || areAll || !mayBePlain(record[part])) return { ...fit, isInHeader };
    }
    return null;
  }

  async #fit(
    record: RecordContent,
    part: PartName,
  ): Promise<{ key: SchemaKey; message?: string | undefined } | { problem: string }> {
    const { key, payload } = readFrame(record[part]!, part, record.headers);
    const schema = await this.named(key);
    if (schema === null) return { problem: `names schema ${key}, which the registry does not have` };
    let encoder: RecordEncoder;
    try {
      encoder = new RecordEncoder(schema.text);
    } catch {
      // The console cannot use this schema, but other clients may be able to.
      return { key };
    }
    try {
      if (!hasRules(schema.stored)) encoder.dynamic.decode(payload);
      return { key, message: encoder.dynamic.messageOf?.(payload) };
    } catch (error) {
      return { problem: `does not fit schema ${key}, which it names: ${(error as Error).message}` };
    }
  }

  /** A subject such as `orders-shop.Refund`. It could be that of another topic, so its schema decides. */
  async #byRecordName(subjects: readonly string[]): Promise<SchemaChoice | null> {
    const prefix = `${this.#topic}-`;
    const isCandidate = (subject: string): boolean =>
      subject.startsWith(prefix) && !/-(key|value)$/.test(subject);
    for (const subject of subjects.filter(isCandidate).slice(0, 10)) {
      const schema = await this.client.withImports(await this.client.version(subject));
      const name = subject.slice(prefix.length);
      if (namesOf(schema).includes(name))
        return { subject, ...(schema.type === "PROTOBUF" && { message: name }) };
    }
    return null;
  }
}

const isOfRegistry = (error: unknown): boolean =>
  error instanceof RegistryError || hasClientCode(error, "REGISTRY_UNAVAILABLE", "SCHEMA_REFUSED");

function namesOf(schema: SchemaText): readonly (string | null)[] {
  try {
    const messages = dynamicFormats[schema.type]!.open(schema).messages?.();
    return messages ?? [schemaFormats[schema.type]!.parse(schema, { isStrict: false }).name];
  } catch {
    return [];
  }
}

export function writable(schema: OpenedSchema | null, key: SchemaKey): OpenedSchema {
  if (schema === null) throw new ProblemError("missing", `The registry has no schema ${key}.`);
  if (!hasRules(schema.stored)) return schema;
  const reason = "They may demand encryption or a migration, which Ottla does not carry out.";
  throw new ProblemError("unsupported", `Schema ${key} has rules. ${reason}`);
}
