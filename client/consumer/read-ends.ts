// core: where `readToEnd` stops in each partition. A partition that the group takes away and gives back has
// a new reader, which inherits the end unless its predecessor had reached it.
import { topicPartitionKey } from "../topic-partition.ts";
import type { PartitionReader } from "./partition-reader.ts";

export class ReadEnds {
  /** Exclusive. */
  readonly #ends = new Map<PartitionReader, number>();

  add(reader: PartitionReader, end: number): void {
    this.#ends.set(reader, end);
    reader.readTo(end);
  }

  /** Null if the partition is not part of the read. */
  of(reader: PartitionReader): number | null {
    return this.#ends.get(reader) ?? null;
  }

  isRead(reader: PartitionReader): boolean {
    const end = this.#ends.get(reader);
    return end === undefined || reader.isAtEnd || reader.position >= end;
  }

  /** The unfinished readers that are not among these. */
  missingFrom(assigned: readonly PartitionReader[]): PartitionReader[] {
    const present = new Set(assigned);
    return [...this.#ends.keys()].filter((reader) => !present.has(reader) && !this.isRead(reader));
  }

  /** Passes the ends of missing readers on to their successors, and forgets those that have none. */
  handOver(assigned: readonly PartitionReader[]): void {
    const byKey = new Map(assigned.map((reader) => [topicPartitionKey(reader), reader]));
    for (const former of this.missingFrom(assigned)) {
      const next = byKey.get(topicPartitionKey(former));
      if (next?.topicId === former.topicId) this.add(next, this.#ends.get(former)!);
      this.#ends.delete(former);
    }
  }
}
