// core: the metadata that is committed with an offset. Brokers keep at most 4,096 bytes of it.
//
// - The time that the partition and the operators of its task had reached, so that a restart does not change
//   which records are late.
// - How far the task's changelogs reached, so that a restore does not depend on the end that a broker
//   reports. In Apache Kafka, a leader that does not know of its successor reports an old one.

/**
 * The offset after the last committed change, by `StoreReplica.changelogId`. So it does not apply to a topic
 * of the same name that was created again, or to a copy in another cluster.
 */
export type ChangelogEnds = Readonly<Record<string, number>>;

export interface CommittedTimes {
  /** Of the partition. */
  readonly time: number;
  /** By operator, where it is another than that of the task, whose name is empty. */
  readonly operators: ReadonlyMap<string, number>;
}

const bytesMax = 4_000;
const ownTime = "";

export function encodeMetadata({ time, operators }: CommittedTimes, changelogEnds: ChangelogEnds): string {
  const own = operators.get(ownTime) ?? -1;
  const others = [...operators].filter(([name, value]) => name === ownTime || value !== own);
  const ends = Object.keys(changelogEnds).length === 0 ? {} : { c: changelogEnds };
  const least = { v: 1, t: time, s: { [ownTime]: own } };
  for (const fields of [{ s: Object.fromEntries(others), ...ends }, ends]) {
    const text = JSON.stringify({ ...least, ...fields });
    if (Buffer.byteLength(text) <= bytesMax) return text;
  }
  return JSON.stringify(least);
}

/** Returns 0 if the metadata does not mention the changelog. */
export function decodeChangelogEnd(text: string, changelogId: string): number {
  try {
    const end = (JSON.parse(text) as { c?: Record<string, unknown> }).c?.[changelogId];
    return typeof end === "number" ? end : 0;
  } catch {
    return 0;
  }
}

/** Text of another program means that no time is known. */
export function decodeTimes(text: string): CommittedTimes {
  try {
    const { t, s } = JSON.parse(text) as { t?: unknown; s?: Record<string, number> };
    if (typeof t === "number") return { time: t, operators: new Map(Object.entries(s ?? {})) };
  } catch {
    // No JSON.
  }
  return { time: -1, operators: new Map() };
}

/** The times of all operators of a task, from those that were committed with its partitions. */
export function mergeTimes(all: readonly CommittedTimes[]): Map<string, number> {
  const merged = new Map<string, number>();
  for (const { operators } of all)
    for (const [name, time] of operators) merged.set(name, Math.max(time, merged.get(name) ?? -1));
  return merged;
}
