// shell: the partitions in which the default partitioner puts the keys that a search names.
import { alternativesOf, type Condition, isExactKey } from "../../base/formats/conditions.ts";
import { type DecoderName, storedForms } from "../../base/formats/decoders.ts";
import type { ReadRecord } from "../../proto/batch/read.ts";
import { schemaKeyOf } from "../../proto/schemas/framing.ts";
import { meansBytes } from "./filter.ts";
import { operandOf, shownBytesOf, spellingsOf } from "./text-tests.ts";

/** What this file needs from the reader of a topic. */
interface TopicLog {
  readonly partitionCount: number;
  partitionOf(key: Uint8Array): number;
  offsets(
    partitions: number[],
    at: "start" | "readable",
    waitMs: number,
  ): Promise<ReadonlyMap<number, unknown>>;
  fetch(
    requests: { partition: number; offset: number; bytes: number }[],
  ): Promise<ReadonlyMap<number, Fetched>>;
}

interface Fetched {
  readonly kind: string;
  /** Missing if the partition could not be read. */
  readonly batches?: { take(from: number, to: null): { records: readonly ReadRecord[] } | null };
}

const sampledPartitionsMax = 8;
const lookUpMs = 500;

/**
 * Every alternative must name its key. Null stands for all partitions: the hash of a registered key covers
 * its schema's id and the writer's encoding, which its text does not determine.
 */
export async function keyPartitions(
  log: TopicLog,
  conditions: readonly Condition[],
  decoder: DecoderName = "auto",
): Promise<number[] | null> {
  const keys = alternativesOf(conditions).map((all) => all.find(isExactKey)!);
  const mayBeRegistered = (decoder === "auto" || decoder === "schema") && keys.some(({ isHex }) => !isHex);
  if (mayBeRegistered && (decoder === "schema" || !(await hasPlainKeys(log)))) return null;
  const stored = keys.flatMap((key) =>
    key.isHex || meansBytes(key, decoder)
      ? [operandOf({ ...key, isHex: true })]
      : spellingsOf(key.text ?? "").flatMap((text) => storedForms(decoder, text)),
  );
  const binary = keys.flatMap((key) => (decoder !== "text" && shownBytesOf(key)) || []);
  return [...new Set([...stored, ...binary].map((bytes) => log.partitionOf(bytes)))];
}

/** Judges by the oldest and newest batches of some partitions. False if they have no keys. */
async function hasPlainKeys(log: TopicLog): Promise<boolean> {
  const all = Array.from({ length: log.partitionCount }, (_, at) => at);
  const [starts, ends] = await Promise.all([
    log.offsets(all, "start", lookUpMs),
    log.offsets(all, "readable", lookUpMs),
  ]);
  const spans = all
    .map((partition) => ({
      partition,
      start: Number(starts.get(partition)),
      end: Number(ends.get(partition)),
    }))
    .filter(({ start, end }) => start < end)
    .slice(0, sampledPartitionsMax);
  let hasKeys = false;
  for (const isNewest of [false, true]) {
    // The last offset may be that of a transaction's marker.
    const requests = spans.map(({ partition, start, end }) => ({
      partition,
      offset: isNewest ? Math.max(start, end - 2) : start,
      bytes: 64 * 1024,
    }));
    for (const response of (await log.fetch(requests)).values()) {
      for (let count = 0; count < 2 && response.batches !== undefined; count++) {
        for (const { key, headers } of response.batches.take(0, null)?.records ?? []) {
          if (schemaKeyOf(key, "key", headers)) return false;
          hasKeys ||= key !== null;
        }
      }
    }
  }
  return hasKeys;
}
