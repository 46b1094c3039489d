// core: the metadata that is committed with an offset, as JSON. Brokers accept at most 4,096 bytes of it.
//
//     t  the partition's time
//     s  the stream times of the task, by name, so that a restart does not change which records are late
//     h  the same, if `s` would be too large: by a hash of the name, and relative to the task's own time
//     c  the ends of the task's changelogs, so that a restore does not depend on the end that a broker
//        reports. In Apache Kafka, a leader that does not know it has been replaced reports an old one.
//     o  the offset itself, which shows whether something else has moved it and kept the metadata
//     d  a note for observers, which task-note.ts adds
//     repeats  tells change capture that no row of this topic would count twice if it were emitted again
import { knowsRepeats } from "../../../base/repeated-rows.ts";
import { StreamsError } from "../../errors.ts";

/**
 * The offset after the last committed change, by `StoreReplica.changelogId`. So it does not apply to a topic
 * of the same name that was created again, or to a copy in another cluster.
 */
export type ChangelogEnds = Readonly<Record<string, number>>;

export interface CommittedTimes {
  /** Of the partition. */
  readonly time: number;
  /**
   * By name; the task's own time has the empty name. A time that is missing equals the task's own, unless its
   * name begins with "+". Read it with `get`: the keys may be hashes.
   */
  readonly operators: ReadonlyMap<string, number>;
}

export const metadataBytesMax = 4_000;
const ownTime = "";
const hashModulus = 2 ** 41 - 21;

/** Stream times whose keys are hashes, looked up by name. */
class HashedTimes extends Map<string, number> {
  override get(name: string): number | undefined {
    return super.get(hashOf(name));
  }
}

/** Keeps a leading "+". The task's own name, and a hash, stay as they are. */
function hashOf(name: string): string {
  if (name === ownTime || /^\+?#/.test(name)) return name;
  let hash = 0;
  for (const character of name) hash = (hash * 257 + character.codePointAt(0)!) % hashModulus;
  return `${hasDefault(name) ? "" : "+"}#${hash.toString(36)}`;
}

function hasDefault(name: string): boolean {
  return !name.startsWith("+");
}

/**
 * Calls `onEndsOmitted` if only the times fit. Throws StreamsError INVALID_TOPOLOGY if they do not, which
 * takes more than 150 of them.
 */
export function encodeMetadata(
  { time, operators }: CommittedTimes,
  changelogEnds: ChangelogEnds,
  onEndsOmitted: () => void,
): string {
  const own = operators.get(ownTime) ?? -1;
  const others = [...operators].filter(
    ([name, value]) => name !== ownTime && (value !== own || !hasDefault(name)),
  );
  const ends = Object.keys(changelogEnds).length === 0 ? {} : { c: changelogEnds };
  const encode = (fields: object): string | null => {
    const text = JSON.stringify({ v: 1, t: time, s: { [ownTime]: own }, ...fields });
    return Buffer.byteLength(text) <= metadataBytesMax ? text : null;
  };
  const plain = encode({ s: Object.fromEntries([[ownTime, own], ...others]), ...ends });
  if (plain !== null) return plain;
  const h = Object.fromEntries(others.map(([name, value]) => [hashOf(name), value - own]));
  const hashed = encode({ h, ...ends });
  if (hashed !== null) return hashed;
  const timesOnly = encode({ h });
  if (timesOnly === null) {
    const text = `a task has ${others.length} stream times, more than can be committed with an offset`;
    throw new StreamsError("INVALID_TOPOLOGY", `${text}; split its sub-topology with repartition()`);
  }
  onEndsOmitted();
  return timesOnly;
}

export interface OffsetWithMetadata {
  readonly offset: number;
  readonly metadata: string;
}

/** Ties Streams' metadata to an offset. That of another program stays as it is. */
export function withOffset(text: string, offset: number, handlesRepeats = false): string {
  const fields = fieldsOf(text);
  return typeof fields.t === "number"
    ? JSON.stringify({ ...fields, o: offset, ...(handlesRepeats && knowsRepeats) })
    : text;
}

/** The offset that Streams committed with the metadata. Earlier releases do not record it. */
export function committedOffsetOf(text: string): number | null {
  const { t, o } = fieldsOf(text);
  return typeof t === "number" && typeof o === "number" ? o : null;
}

/** True if any release of Streams has committed the offset, as far as its metadata shows. */
export function isOwnOffset({ offset, metadata }: OffsetWithMetadata): boolean {
  const { t, o = offset } = fieldsOf(metadata);
  return typeof t === "number" && o === offset;
}

export function mentionsChangelog(text: string, changelogId: string): boolean {
  return Object.hasOwn(Object(fieldsOf(text).c), changelogId);
}

/** True if there may have been no room for the ends of the changelogs. */
export function omitsChangelogs(text: string): boolean {
  const { c, h } = fieldsOf(text);
  return c === undefined && h !== undefined;
}

/** Returns 0 if the metadata does not mention the changelog. */
export function decodeChangelogEnd(text: string, changelogId: string): number {
  return new Map(numbersOf(fieldsOf(text).c)).get(changelogId) ?? 0;
}

/** Metadata that another program has committed has no times. */
export function decodeTimes(text: string): CommittedTimes {
  const { t, s, h } = fieldsOf(text);
  if (typeof t !== "number") return { time: -1, operators: new Map() };
  const plain = new Map(numbersOf(s));
  if (h === undefined) return { time: t, operators: plain };
  const own = plain.get(ownTime) ?? -1;
  const hashed = numbersOf(h).map(([hash, delta]) => [hash, own + delta] as const);
  return { time: t, operators: new HashedTimes([[ownTime, own], ...hashed]) };
}

/** Empty unless the metadata is a JSON object: other programs may commit anything. */
export function fieldsOf(text: string): Readonly<Record<string, unknown>> {
  try {
    return Object(JSON.parse(text));
  } catch {
    return {};
  }
}

function numbersOf(field: unknown): [string, number][] {
  return Object.entries(Object(field)).filter(
    (entry): entry is [string, number] => typeof entry[1] === "number",
  );
}

/**
 * The stream times of a task, from those of its partitions, which were committed at different moments. Times
 * only advance, so the greatest is the latest.
 */
export function mergeTimes(all: readonly CommittedTimes[]): Map<string, number> {
  const isHashed = all.some(({ operators }) => operators instanceof HashedTimes);
  const keyOf = isHashed ? hashOf : (name: string): string => name;
  const commits = all.map(
    ({ operators }) => new Map([...operators].map(([name, time]) => [keyOf(name), time])),
  );
  const merged = isHashed ? new HashedTimes() : new Map<string, number>();
  for (const key of new Set(commits.flatMap((times) => [...times.keys()]))) {
    const known = commits.map((times) => times.get(key) ?? (hasDefault(key) ? times.get(ownTime) : -1) ?? -1);
    merged.set(key, Math.max(...known));
  }
  return merged;
}
