// The export `Partitioners`. Each key must go to the same partition as with kafkajs, or a service that
// switches would lose the order of its keys.
import { randomInt } from "node:crypto";
import type { ICustomPartitioner, PartitionMetadata } from "kafkajs";
import { utf8Part } from "../../../proto/batch/byte-span.ts";
import { partitionOfKey } from "../../producer/accumulator.ts";

type KeyPartitioner = (key: Buffer | string, partitionCount: number) => number;

/** Messages without a key rotate through the partitions that have a leader. */
function partitionerWith(partitionOf: KeyPartitioner): ICustomPartitioner {
  return () => {
    const turns = new Map<string, number>();
    const rotate = (topic: string, partitions: readonly PartitionMetadata[]): number => {
      const turn = (turns.get(topic) ?? randomInt(2 ** 30)) + 1;
      turns.set(topic, turn);
      const available = partitions.every(hasLeader) ? partitions : partitions.filter(hasLeader);
      return available[turn % available.length]?.partitionId ?? turn % partitions.length;
    };
    return ({ topic, partitionMetadata, message: { partition, key } }) => {
      if (partition != null) return partition;
      if (key == null) return rotate(topic, partitionMetadata);
      return partitionOf(Buffer.isBuffer(key) ? key : String(key), partitionMetadata.length);
    };
  };
}

function hasLeader({ leader }: PartitionMetadata): boolean {
  return leader >= 0;
}

const multiplier = 0x5bd1e995;

/**
 * The hash of kafkajs 1: MurmurHash 2.0 with two faults that decide where keys are. It multiplies in floating
 * point, which loses the low bits, and it mixes in an incomplete last word twice.
 */
function legacyHash(key: Buffer): number {
  const words = Buffer.alloc(Math.ceil(key.length / 4) * 4);
  key.copy(words);
  let hash = 0x9747b28c ^ key.length;
  let word = 0;
  for (let at = 0; at < words.length; at += 4) {
    word = words.readInt32LE(at);
    const product = word * multiplier;
    hash = (hash * multiplier) ^ ((product ^ (product >>> 24)) * multiplier);
  }
  if (words.length > key.length) hash = (hash ^ word) * multiplier;
  hash = (hash ^ (hash >>> 13)) * multiplier;
  return hash ^ (hash >>> 15);
}

const DefaultPartitioner = partitionerWith((key, count) =>
  partitionOfKey(typeof key === "string" ? utf8Part(key) : key, count),
);

export const Partitioners: Record<
  "DefaultPartitioner" | "LegacyPartitioner" | "JavaCompatiblePartitioner",
  ICustomPartitioner
> = {
  DefaultPartitioner,
  LegacyPartitioner: partitionerWith(
    (key, count) => (legacyHash(typeof key === "string" ? Buffer.from(key) : key) & 0x7fffffff) % count,
  ),
  JavaCompatiblePartitioner: DefaultPartitioner,
};
