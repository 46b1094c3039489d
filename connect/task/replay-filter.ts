// core: after a transient error a source resumes at its last offset, so it yields the records after that
// offset again. This recognises them. Only an identical sequence is dropped, so a source that yields
// something else loses nothing.
import type { ConvertedRecord } from "./record-path.ts";

/** Records beyond these limits are not remembered, and may be repeated. */
const recordsMax = 100_000;
const bytesMax = 32 * 1024 * 1024;

const sizeOf = ({ key, value }: ConvertedRecord): number => (key?.length ?? 0) + (value?.length ?? 0);

function isSameBytes(one: Uint8Array | null, other: Uint8Array | null): boolean {
  return one === null || other === null ? one === other : Buffer.compare(one, other) === 0;
}

function isSameRecord(one: ConvertedRecord, other: ConvertedRecord): boolean {
  const { headers = [] } = one;
  const { headers: others = [] } = other;
  return (
    one.topic === other.topic &&
    one.partition === other.partition &&
    one.timestamp === other.timestamp &&
    isSameBytes(one.key, other.key) &&
    isSameBytes(one.value, other.value) &&
    headers.length === others.length &&
    headers.every(({ key, value }, at) => key === others[at]!.key && isSameBytes(value, others[at]!.value))
  );
}

export class ReplayFilter {
  /** The records that were written since the last offset. */
  readonly #written: ConvertedRecord[] = [];
  #bytes = 0;
  /** How many of them the current call of `read` has yielded. */
  #position = 0;

  /** Returns false for a record that was already written. Call `advance` next if it has an offset. */
  isNew(record: ConvertedRecord, hasOffset: boolean): boolean {
    const earlier = this.#written[this.#position];
    if (earlier !== undefined) {
      if (isSameRecord(earlier, record)) {
        this.#position++;
        return false;
      }
      this.#forget(this.#position, this.#written.length);
    }
    if (!hasOffset && this.#written.length < recordsMax && this.#bytes < bytesMax) {
      this.#position = this.#written.push(record);
      this.#bytes += sizeOf(record);
    }
    return true;
  }

  /** The source has yielded an offset, so it will not yield the records before it again. */
  advance(): void {
    if (this.#position > 0) this.#forget(0, this.#position);
    this.#position = 0;
  }

  /** The source has failed, and will resume at its last offset. Its last records may have been discarded. */
  rewind(discarded: readonly ConvertedRecord[] = []): void {
    const first = discarded.length === 0 ? -1 : this.#written.indexOf(discarded[0]!);
    if (first >= 0) this.#forget(first, this.#written.length);
    this.#position = 0;
  }

  /** The source has caught up. What it yields in its next poll is new, even if it looks the same. */
  clear(): void {
    this.#forget(0, this.#written.length);
    this.#position = 0;
  }

  #forget(start: number, count: number): void {
    for (const record of this.#written.splice(start, count)) this.#bytes -= sizeOf(record);
  }
}
