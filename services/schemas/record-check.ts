// core: checks that each record of a batch names a schema that is registered for its topic. It looks at the
// id only, and not at the payload.
import type { Codecs } from "../../base/ports/codecs.ts";
import { readBatches } from "../../proto/batch/read.ts";
import { RecordsRefused } from "../../proto/batch/validate.ts";
import { BrokerError, ProtocolError } from "../../proto/errors.ts";
import { schemaKeyOf } from "../../proto/schemas/framing.ts";
import type { SchemaKey } from "../../proto/schemas/types.ts";
import { idKey, type RegistryState } from "../../registry/core/state.ts";
import { defaultContext } from "../../registry/core/subject-names.ts";
import type { PartRule } from "./validation-rules.ts";

/** Beyond these, a refusal does not list further records. */
const refusedRecordsMax = 1_000;

/** The subjects that a rule accepts, and their description for messages. */
function subjectsFor({ topic, part, strategy }: PartRule): { text: string; has(subject: string): boolean } {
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

/** Soft-deleted versions count, since their ids still resolve. */
function isRegistered(state: RegistryState, key: SchemaKey, has: (subject: string) => boolean): boolean {
  const ids =
    typeof key === "number"
      ? [key]
      : (state.guids.get(key) ?? []).flatMap(({ context, id }) => (context === defaultContext ? [id] : []));
  return ids.some((id) => state.ids.get(idKey(defaultContext, id))?.uses.some(({ subject }) => has(subject)));
}

export interface Verdict {
  readonly refusal: BrokerError;
  /** True if a later state of the registry could accept the batch. */
  readonly dependsOnState: boolean;
}

/** Null if the batch is acceptable. */
export function checkBatch(
  bytes: Uint8Array,
  rules: readonly PartRule[],
  { state, codecs }: { readonly state: RegistryState; readonly codecs: Codecs },
): Verdict | null {
  const checks = rules.map((rule) => ({ ...rule, ...subjectsFor(rule), accepted: new Set<SchemaKey>() }));
  const refused: { index: number; reason: string }[] = [];
  let dependsOnState = false;
  try {
    // The append refuses anything but exactly one batch.
    const [batch] = readBatches(bytes, codecs);
    for (const [index, record] of batch?.records.entries() ?? []) {
      for (const { part, text, has, accepted } of checks) {
        if (record[part] === null) continue;
        const key = schemaKeyOf(record[part], part, record.headers);
        if (key !== null && (accepted.has(key) || isRegistered(state, key, has))) {
          accepted.add(key);
          continue;
        }
        dependsOnState ||= key !== null;
        const problem =
          key === null
            ? `has no schema id, but needs one of ${text}`
            : `has schema ${key}, which is not registered under ${text}`;
        refused.push({ index, reason: `its ${part} ${problem}` });
        break;
      }
      if (refused.length >= refusedRecordsMax) break;
    }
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
