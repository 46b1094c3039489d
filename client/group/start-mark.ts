// core: the mark that a consumer with offsetReset "latest" stores as the metadata of its commits. It records
// which topics and partitions existed when the group subscribed to them, so that a later member can tell
// which ones were added since.
//
//     ottla-start:1 <cluster> <pattern> <topics> <name>=<partitions>@<id> ...
//
// Everything but the partition counts is a hash, or empty if there is none. The first entry is about the
// topic of the offset itself.
import { type Uuid, zeroUuid } from "../../base/uuid.ts";
import { murmur2 } from "../producer/accumulator.ts";

const prefix = "ottla-start:1 ";

export interface MarkEntry {
  readonly name: string;
  /** Partitions from this one on were added later; 0 if the whole topic was. */
  readonly partitions: number;
  readonly id: string;
}

export interface StartMark {
  /** Offsets that are mirrored to another cluster keep their metadata, but topics there have other ids. */
  readonly cluster: string;
  readonly pattern: string;
  /** Covers all topics that existed, including those for which the mark has no room. */
  readonly topics: string;
  readonly entries: readonly MarkEntry[];
}

export function markHash(text: string | null | undefined): string {
  if ((text ?? zeroUuid) === zeroUuid) return "";
  return (murmur2(new TextEncoder().encode(text!)) >>> 0).toString(36);
}

export function writeMark({ cluster, pattern, topics, entries }: StartMark): string {
  const texts = entries.map(({ name, partitions, id }) => `${name}=${partitions}@${id}`);
  return prefix + [cluster, pattern, topics, ...texts].join(" ");
}

export function isMark(metadata: string): boolean {
  return metadata.startsWith(prefix);
}

/** The metadata as the application sees it. */
export function withoutMark(metadata: string): string {
  return isMark(metadata) ? "" : metadata;
}

/** Null if the metadata is something else. */
export function readMark(metadata: string): StartMark | null {
  if (!isMark(metadata)) return null;
  const [cluster = "", pattern = "", topics = "", ...texts] = metadata.slice(prefix.length).split(" ");
  const entries = texts.flatMap((text) => {
    const match = /^(\w+)=(\d{1,9})@(\w*)$/.exec(text);
    return match === null ? [] : [{ name: match[1]!, partitions: Number(match[2]), id: match[3]! }];
  });
  return entries.length === 0 ? null : { cluster, pattern, topics, entries };
}

/**
 * The metadata for an offset that is copied to this cluster. A mark that returns to the cluster in which it
 * was written must not name it: the topic may have been deleted there and copied back, with another id.
 */
export function metadataForCopy(metadata: string, clusterId: string): string {
  const mark = readMark(metadata);
  return mark?.cluster === markHash(clusterId) ? writeMark({ ...mark, cluster: "" }) : metadata;
}

export function areDifferentIds(one: string, other: string): boolean {
  return one !== "" && other !== "" && one !== other;
}

/** Whether the metadata shows that its offset was read from an earlier topic of the same name. */
export function isOfEarlierTopic(metadata: string, clusterId: string | null, topicId: Uuid | null): boolean {
  const mark = readMark(metadata);
  return mark?.cluster === markHash(clusterId) && areDifferentIds(mark.entries[0]!.id, markHash(topicId));
}
