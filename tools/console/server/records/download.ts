// A line of a download, in the form of `ottla consume --json`. It also says if the record's
// transaction was not committed, if it is masked, and why a part that was to be decoded is not.
import { decodedJson, problemIn } from "../../../../base/formats/decoders.ts";
import { recordLine } from "../../../../base/formats/record-line.ts";
import { schemaKeyOf } from "../../../../proto/schemas/framing.ts";
import type { LogRecord } from "../../../operations/records/topic-log.ts";
import { isMasked } from "./config-records.ts";
import type { Decoding } from "./decoding.ts";

const decodedFields = [
  ["key", "decodedKey"],
  ["value", "decodedValue"],
] as const;

/** Rejects if the registry is away. Decoded text is added unparsed, to stay exact. */
export async function downloadLine(
  topic: string,
  partition: number,
  record: LogRecord,
  decoding: Decoding | null,
): Promise<string> {
  const marks = { transaction: record.transaction, masked: isMasked(record) || undefined };
  const line = JSON.stringify({ ...recordLine(topic, partition, record), ...marks });
  if (decoding === null) return line;
  let added = "";
  for (const [part, field] of decodedFields) {
    const decoded = await decoding.decode(record, part);
    const json = decodedJson(decoded);
    const problem = problemIn(decoded);
    if (json !== null) added += `,"${field}":${json}`;
    else if (problem !== null) added += `,"${part}Problem":${JSON.stringify(problem)}`;
    else if (decoded === null && schemaKeyOf(record[part], part, record.headers))
      added += `,"${part}Problem":"it may name a schema, but the cluster has no schema registry"`;
  }
  return `${line.slice(0, -1)}${added}}`;
}
