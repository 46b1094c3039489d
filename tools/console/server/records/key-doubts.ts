// Whether a key with a schema could count as another key than a recent one that has the same JSON.
import type { RecordContent } from "../../../../base/formats/record-line.ts";
import { readFrame, schemaIdHeader, schemaKeyOf } from "../../../../proto/schemas/framing.ts";
import type { SchemaText } from "../../../../proto/schemas/types.ts";
import { RecordEncoder } from "../../../../registry/tools/record-encoder.ts";

/** Partitioners and compaction compare the bytes of keys, which include an id that is not in a header. */
export function doubtAboutPrefix(record: RecordContent, latest: readonly RecordContent[]): string | null {
  const prefixOf = ({ key, headers }: RecordContent): string =>
    schemaIdHeader("key", headers) === null ? `schema ${schemaKeyOf(key, "key", headers)}` : "no schema";
  const framed = latest.filter(({ key, headers }) => key !== null && schemaKeyOf(key, "key", headers));
  const prefixes = new Set(framed.map(prefixOf));
  const isInUse = prefixes.delete(prefixOf(record));
  if (prefixes.size === 0 || (isInUse && record.value !== null)) return null;
  if (framed.some(({ key }) => Buffer.compare(key!, record.key!) === 0)) return null;
  const others = [...prefixes].join(" or ");
  const facts = `The bytes of this key name ${prefixOf(record)}, but those of recent keys name ${others}.`;
  const effect = "it can go to another partition, and does not replace or delete the other";
  return `${facts} The same JSON with another schema counts as another key: ${effect}.`;
}

/** `peers` are recent records whose keys name the same schema. */
export function doubtAboutEncoding(
  record: RecordContent,
  peers: readonly RecordContent[],
  schema: SchemaText,
): string | null {
  if (peers.some((peer) => Buffer.compare(peer.key!, record.key!) === 0)) return null;
  try {
    const encoder = new RecordEncoder(schema);
    const isOurs = ({ key, headers }: RecordContent): boolean =>
      encoder.reproduces(readFrame(key!, "key", headers).payload);
    // A key that is not in the console's encoding was given as bytes.
    if (peers.every(isOurs) || !isOurs(record)) return null;
  } catch {
    return null;
  }
  const facts = "The topic's producer encodes the JSON of a key as other bytes than the console does.";
  return `${facts} Such a key counts as another key. To replace or delete one, edit and resend its record.`;
}
