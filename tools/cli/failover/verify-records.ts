// Checks the records of a topic: every acknowledged record is there exactly once, records of a key are in the
// order in which they were sent, and there are no other records. Records are identified by their number.

export interface Seen {
  number: number;
  key: string;
  value: string;
  partition: number;
  offset: number;
}

export interface Verification {
  read: number;
  /** Numbers of acknowledged records that are not in the topic. */
  missing: number[];
  /** Numbers of records that are in the topic more than once. */
  duplicated: number[];
  /** Positions at which the records of a key are not in their original order. */
  outOfOrder: string[];
  /** Records that were not sent, or that have another key or value. */
  foreign: string[];
  /** Records in the topic that were not acknowledged. This is allowed. */
  unacknowledgedPresent: number;
}

export function verify(options: {
  sent: ReadonlyMap<number, { key: string; value: string }>;
  acknowledged: ReadonlySet<number>;
  seen: Iterable<Seen>;
}): Verification {
  const verdict: Verification = {
    read: 0,
    missing: [],
    duplicated: [],
    outOfOrder: [],
    foreign: [],
    unacknowledgedPresent: 0,
  };
  const found = new Set<number>();
  const lastOfKey = new Map<string, Seen>();
  for (const item of inLogOrder(options.seen)) {
    verdict.read++;
    const position = `partition ${item.partition} offset ${item.offset}`;
    const source = options.sent.get(item.number);
    if (!source || source.key !== item.key || source.value !== item.value) {
      verdict.foreign.push(`${position}: record ${item.number} with key ${item.key}`);
      continue;
    }
    if (found.has(item.number)) verdict.duplicated.push(item.number);
    found.add(item.number);
    if (!options.acknowledged.has(item.number)) verdict.unacknowledgedPresent++;
    const before = lastOfKey.get(item.key);
    if (before && (before.number >= item.number || before.partition !== item.partition)) {
      verdict.outOfOrder.push(
        `${position}: key ${item.key} has record ${item.number} after ${before.number}`,
      );
    }
    lastOfKey.set(item.key, item);
  }
  for (const number of options.acknowledged) if (!found.has(number)) verdict.missing.push(number);
  return verdict;
}

/** Sorted by partition and offset, because the order within a key is that of the log. */
function inLogOrder(seen: Iterable<Seen>): Seen[] {
  return [...seen].sort((a, b) => a.partition - b.partition || a.offset - b.offset);
}

export function isCorrect(verdict: Omit<Verification, "unacknowledgedPresent">): boolean {
  const { missing, duplicated, outOfOrder, foreign } = verdict;
  return [missing, duplicated, outOfOrder, foreign].every((list) => list.length === 0);
}
