// core: keeps records with equal keys in the same partition. A record's partition follows from the bytes that
// its key had in the topic it was last read from. That is not always the key codec that a stream has now:
// `.codecs({ key })` and windows change the codec without moving a record, and `merge` mixes topics.
import type { AnyCodec, Operator } from "../topology/operator.ts";

/** Operators whose records are in the partitions of another operator, whatever their inputs suggest. */
const partitionedLike = new WeakMap<Operator, Operator>();

export function setPartitionedLike(operator: Operator, other: Operator): void {
  partitionedLike.set(operator, other);
}

/**
 * Codecs with the same format are assumed to write equal keys as equal bytes. Custom codecs can only be
 * compared by name.
 */
export function keyFormat(codec: AnyCodec): string {
  return String(codec.name).replaceAll(" or null", "");
}

/** The key formats of the topics that feed an operator. Only meaningful if no key has changed since. */
function partitionFormats(operator: Operator): Set<string> {
  const formats = new Set<string>();
  const upstream = new Set([operator]);
  for (const each of upstream) {
    const other = partitionedLike.get(each);
    if (other !== undefined) upstream.add(other);
    else if (each.source !== null) formats.add(keyFormat(each.source.key));
    else for (const input of each.inputs) upstream.add(input);
  }
  return formats;
}

/** The output of an operator whose keys have not changed since they were read. */
export interface Keyed {
  readonly operator: Operator;
  readonly key: AnyCodec;
}

/** False after a merge of topics with different key formats: one key can then be in two partitions. */
export function isPartitionedByKey(operator: Operator): boolean {
  return partitionFormats(operator).size === 1;
}

/** True if writing a record to a topic with this key codec would leave it in its partition. */
export function isPartitionedByCodec({ operator, key }: Keyed): boolean {
  const formats = partitionFormats(operator);
  return formats.size === 1 && formats.has(keyFormat(key));
}

export function areCopartitioned(one: Keyed, other: Keyed): boolean {
  const formats = partitionFormats(one.operator).union(partitionFormats(other.operator));
  return formats.size === 1 && keyFormat(one.key) === keyFormat(other.key);
}

/** For error messages. */
export function describeKeys(keyed: Keyed): string {
  const format = keyFormat(keyed.key);
  if (isPartitionedByCodec(keyed)) return format;
  return `${format} (partitioned as ${[...partitionFormats(keyed.operator)].join(" and ")})`;
}
