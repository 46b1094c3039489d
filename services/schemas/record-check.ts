// core: checks that each record of a batch names a schema that is registered for its topic. It looks at the
// id only, and not at the payload.
import { limits } from "../../base/limits.ts";
import type { Codecs } from "../../base/ports/codecs.ts";
import { batchFacts, plainRecords } from "../../proto/batch/read.ts";
import { RecordCursor } from "../../proto/batch/record-cursor.ts";
import { RecordsRefused } from "../../proto/batch/validate.ts";
import { verifyCrc, walkBatches } from "../../proto/batch/walk.ts";
import { BrokerError, ProtocolError } from "../../proto/errors.ts";
import { guidPrefixBytes, prefixKey, schemaIdHeaders } from "../../proto/schemas/framing.ts";
import type { SchemaKey } from "../../proto/schemas/types.ts";
import { type IdEntry, idKey, type RegistryState } from "../../registry/core/state.ts";
import { defaultContext } from "../../registry/core/subject-names.ts";
import type { PartRule } from "./validation-rules.ts";

/** Beyond these, a refusal does not list further records. */
const refusedRecordsMax = 1_000;
const fewUses = 50;

/** The subjects that a rule accepts. */
interface Subjects {
  /** For messages. */
  readonly text: string;
  has(subject: string): boolean;
}

function subjectsFor({ topic, part, strategy }: PartRule): Subjects {
  // The full name of a record has no hyphen, which tells these subjects from those of other strategies.
  const isRecordName = (name: string): boolean => !name.includes("-") && name !== "key" && name !== "value";
  if (strategy === "RecordNameStrategy") return { text: "a subject named after a record", has: isRecordName };
  if (strategy === "TopicNameStrategy") {
    const own = `${topic}-${part}`;
    return { text: `the subject "${own}"`, has: (subject) => subject === own };
  }
  return {
    text: `a subject "${topic}-RECORD"`,
    has: (subject) => subject.startsWith(`${topic}-`) && isRecordName(subject.slice(topic.length + 1)),
  };
}

export interface Verdict {
  readonly refusal: BrokerError;
  /** True if a later state of the registry could accept the batch. */
  readonly dependsOnState: boolean;
}

/** At the first record of the first batch; null if there is none. The append refuses any further batch. */
function firstBatch(bytes: Uint8Array, codecs: Codecs): { cursor: RecordCursor; count: number } | null {
  const [found] = walkBatches(bytes);
  if (found === undefined) return null;
  const { recordCount: count } = batchFacts(bytes, found.at);
  if (!verifyCrc(bytes, found.at, codecs))
    throw new BrokerError("CORRUPT_MESSAGE", "the batch has a wrong checksum");
  if (count > limits.recordsPerBatchMax)
    throw new ProtocolError(`the batch declares ${count} records, of ${limits.recordsPerBatchMax} allowed`);
  const plain = plainRecords(bytes, found.at, codecs);
  return { cursor: new RecordCursor(plain, 0, plain.length), count };
}

/** Reads the schema ids of one part of each record. A guid is turned into text only once. */
function keyReader(part: PartRule["part"]): (cursor: RecordCursor, bytes: Uint8Array) => SchemaKey | null {
  const header = Buffer.from(schemaIdHeaders[part]);
  const guids = new Map<number, { prefix: Uint8Array; key: SchemaKey | null }>();
  return (cursor, bytes) => {
    const prefix = (cursor.headerCount === 0 ? null : cursor.lastHeader(header)) ?? bytes;
    if (prefix[0] !== 1 || prefix.length < guidPrefixBytes) return prefixKey(prefix);
    const slot = (prefix[1]! << 16) | (prefix[2]! << 8) | prefix[3]!;
    const known = guids.get(slot);
    let same = 0;
    while (known !== undefined && same < guidPrefixBytes && known.prefix[same] === prefix[same]) same++;
    if (same < guidPrefixBytes) guids.set(slot, { prefix, key: prefixKey(prefix) });
    return guids.get(slot)!.key;
  };
}

export class RecordCheck {
  readonly #codecs: Codecs;
  /** By the description of a rule's subjects, since thousands of subjects can share a schema. */
  readonly #verdicts = new WeakMap<IdEntry, Map<string, boolean>>();

  constructor(codecs: Codecs) {
    this.#codecs = codecs;
  }

  /**
   * Null if the batch is acceptable. Its records are read in place, as there may be a million. `isBrief`
   * stops at the first refused one.
   */
  checkBatch(
    bytes: Uint8Array,
    rules: readonly PartRule[],
    state: RegistryState,
    isBrief: boolean,
  ): Verdict | null {
    const checks = rules.map((rule) => ({
      part: rule.part,
      subjects: subjectsFor(rule),
      keyOf: keyReader(rule.part),
      accepted: new Set<SchemaKey>(),
    }));
    const refused: { index: number; reason: string }[] = [];
    const refusedMax = isBrief ? 1 : refusedRecordsMax;
    let dependsOnState = false;
    let headers = 0;
    try {
      const batch = firstBatch(bytes, this.#codecs);
      for (let index = 0; batch !== null && index < batch.count && refused.length < refusedMax; index++) {
        const { cursor } = batch;
        cursor.next();
        headers += cursor.headerCount;
        if (headers > limits.headersPerBatchMax)
          throw new ProtocolError(`the batch has more than ${limits.headersPerBatchMax} headers`);
        for (const { part, subjects, keyOf, accepted } of checks) {
          const content = part === "key" ? cursor.key() : cursor.value();
          if (content === null) continue;
          const key = keyOf(cursor, content);
          if (key !== null && (accepted.has(key) || this.#isRegistered(state, key, subjects))) {
            accepted.add(key);
            continue;
          }
          dependsOnState ||= key !== null;
          const problem =
            key === null
              ? `has no schema id, but needs one of ${subjects.text}`
              : `has schema ${key}, which is not registered under ${subjects.text}`;
          refused.push({ index, reason: `its ${part} ${problem}` });
          break;
        }
      }
      if (refused.length === 0 && batch?.cursor.atEnd === false)
        throw new ProtocolError(`the batch holds more than its ${batch.count} records`);
    } catch (error) {
      if (!(error instanceof BrokerError || error instanceof ProtocolError)) throw error;
      const refusal = error instanceof BrokerError ? error : new BrokerError("INVALID_RECORD", error.message);
      return { refusal, dependsOnState: false };
    }
    const [first] = refused;
    if (first === undefined) return null;
    const message = `schema validation refused record ${first.index} of the batch: ${first.reason}`;
    return { refusal: new RecordsRefused("INVALID_RECORD", message, refused), dependsOnState };
  }

  /** Soft-deleted versions count, since their ids still resolve. */
  #isRegistered(state: RegistryState, key: SchemaKey, { text, has }: Subjects): boolean {
    const ids =
      typeof key === "number"
        ? [key]
        : (state.guids.get(key) ?? []).flatMap(({ context, id }) => (context === defaultContext ? [id] : []));
    return ids.some((id) => {
      const entry = state.ids.get(idKey(defaultContext, id));
      if (entry === undefined) return false;
      const isUsed = (): boolean => entry.uses.some(({ subject }) => has(subject));
      if (entry.uses.length <= fewUses) return isUsed();
      const verdicts = this.#verdicts.get(entry) ?? new Map<string, boolean>();
      const verdict = verdicts.get(text) ?? isUsed();
      this.#verdicts.set(entry, verdicts.set(text, verdict));
      return verdict;
    });
  }
}
