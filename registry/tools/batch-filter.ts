// core: recognizes batches without a match from their bytes, which is much faster than taking them apart.
import { alternativesOf, type Condition } from "../../base/formats/conditions.ts";
import { type Decoders, decoderOf, isPlainDecoder, type PartName } from "../../base/formats/decoders.ts";
import { RecordCursor } from "../../proto/batch/record-cursor.ts";
import { prefixKey, schemaIdHeaders } from "../../proto/schemas/framing.ts";
import { decodedPartOf } from "./filter.ts";
import { needlesOf, shownBytesOf } from "./text-tests.ts";

/** True only if none of these uncompressed records matches. */
export type BatchFilter = (records: Buffer) => boolean;

interface Needle {
  readonly bytes: Buffer;
  readonly orBytes: Buffer | null;
  readonly part: PartName | null;
}

/** Null if no batch can be ruled out. The conditions must be ones that `compileFilter` accepts. */
export function compileBatchFilter(conditions: readonly Condition[], decoders: Decoders): BatchFilter | null {
  const needlesIn = (condition: Condition): Needle[] => {
    const part = decodedPartOf(condition, decoders);
    // At a path, an escape can hide the text.
    if (condition.isNot || condition.field === "json") return [];
    if (part !== null && isPlainDecoder(decoderOf(decoders, part))) return [];
    return needlesOf(condition).map((bytes) => ({ bytes, orBytes: shownBytesOf(condition), part }));
  };
  const alternatives = alternativesOf(conditions).map((all) => all.flatMap(needlesIn));
  if (alternatives.some((needles) => needles.length === 0)) return null;
  return (records) => {
    const isPlain: Partial<Record<PartName, boolean>> = {};
    return alternatives.every((needles) =>
      needles.some(
        ({ bytes, orBytes, part }) =>
          !records.includes(bytes) &&
          !(orBytes && records.includes(orBytes)) &&
          (part === null || (isPlain[part] ??= !mayNameSchema(records, part))),
      ),
    );
  };
}

function mayNameSchema(records: Buffer, part: PartName): boolean {
  const cursor = new RecordCursor(records, 0, records.length);
  const isKey = part === "key";
  let hasHeaders = false;
  while (!cursor.atEnd) {
    cursor.next();
    if (cursor.headerCount > 0) hasHeaders = true;
    const length = isKey ? cursor.keyLength : cursor.valueLength;
    if (length <= 0 || records[isKey ? cursor.keyAt : cursor.valueAt]! > 1) continue;
    if (prefixKey(cursor[part]()!)) return true;
  }
  return hasHeaders && records.includes(schemaIdHeaders[part]);
}
