// shell: decides whether a new topic is compacted, so that it remembers every key that consumers may have.
//
// Compaction waits for as long as retention would have, so the topic has every record that it would have had
// otherwise. Where that is not certain, or old rows could stay forever, the topic gets the usual settings.
import type { AdminClient } from "../../client/shells.ts";
import type { TopicCreation } from "../config/framework-settings.ts";
import type { SourceRecord } from "../connector.ts";
import type { Converter } from "../data/converter.ts";
import { utf8Bytes } from "../data/converters.ts";
import { jsonFormText } from "../data/json-form.ts";
import { isObject } from "../data/schema.ts";
import { keySchemaHeader } from "../data/schema-header.ts";
import { orElse } from "../errors.ts";
import type { Config } from "../options.ts";
import type { ConvertedRecord, RecordPath } from "./record-path.ts";

/** JSON for "no key", which a compacted topic accepts. The space tells it from the text key `null`. */
export const nullKey: Uint8Array = utf8Bytes(" null");

/**
 * The record with `nullKey`, or null if the converter would not read that as null. Only plain JSON does,
 * which is also the format whose keys keep their bytes when their schema changes.
 */
export function withNullKey(record: ConvertedRecord, converter: Converter): ConvertedRecord | null {
  const header = converter.schemaHeader?.({ schema: null, value: {} }, nullKey) ?? null;
  if (converter.registry || orElse(() => converter.read(nullKey, header).value, "") !== null) return null;
  const marker = header === null ? [] : [{ key: keySchemaHeader, value: header }];
  return { ...record, key: nullKey, headers: [...(record.headers ?? []), ...marker], hasRawKey: true };
}

const partsOf = (key: unknown): string[] =>
  isObject(key) ? Object.values(key).flatMap(partsOf) : [String(key)];

/** Whether the transforms leave a row its whole key, and turn one of its deletes into its tombstone. */
export function endsWithTombstone(
  path: RecordPath,
  given: SourceRecord,
  deletes: readonly SourceRecord[],
): boolean {
  const row = path.fromSource(given);
  if (row === null || String(partsOf(row.key)) !== String(partsOf(given.key))) return false;
  return deletes.some((record) => {
    // The timestamp exposes a transform that routes by time.
    const last = orElse(() => path.fromSource({ ...record, timestamp: 0 }), null);
    return (
      last?.value === null && last.topic === row.topic && jsonFormText(last.key) === jsonFormText(row.key)
    );
  });
}

/** The settings with compaction, or null if the topic should be created as it is. */
export async function compactedConfigs(
  admin: AdminClient,
  name: string,
  { partitions, replicas, configs }: TopicCreation,
): Promise<Config | null> {
  if (configs["cleanup.policy"] !== undefined) return null;
  // Unlike the broker's settings, this needs no permission on the cluster.
  const topic = { name, partitions, replicationFactor: replicas, configs };
  const [{ configs: usual = {} } = {}] = await admin.createTopics([topic], { validateOnly: true });
  const retentionMs = Number(usual["retention.ms"]);
  // Compaction would lift a limit on the size.
  const isByAge = usual["cleanup.policy"] === "delete" && Number(usual["retention.bytes"]) < 0;
  if (!isByAge || !(retentionMs > 0)) return null;
  const longer = (setting: string): [string, string] => [
    setting,
    usual[Number(usual[setting]) > retentionMs ? setting : "retention.ms"]!,
  ];
  const lags = ["min.compaction.lag.ms", "delete.retention.ms"].map(longer);
  return { "cleanup.policy": "compact", ...Object.fromEntries(lags), ...configs };
}
