// core: the metadata of the current record that user functions receive. One object is reused for all records
// of a task, so it is valid only during the call.

export interface RecordHeader {
  readonly key: string;
  readonly value: Uint8Array | null;
}

const noHeaders: readonly RecordHeader[] = Object.freeze([]);

export class RecordView {
  /** The topic it was read from. After a repartition, this is the internal topic. */
  topic = "";
  partition = -1;
  /** -1 for a record that was not read from a topic: a table update, a final result or a timer's output. */
  offset = -1;
  /** Event time, in ms since 1970. */
  timestamp = -1;
  headers: readonly RecordHeader[] = noHeaders;
  /** The highest timestamp that was read from the partition before; -1 if there is none. */
  partitionTime = -1;

  /** @internal Describes a record that was not read from a topic. */
  clear(timestamp: number): void {
    this.topic = "";
    this.partition = -1;
    this.offset = -1;
    this.timestamp = timestamp;
    this.headers = noHeaders;
    this.partitionTime = -1;
  }

  /** @internal */
  copyFrom(other: RecordView): this {
    this.topic = other.topic;
    this.partition = other.partition;
    this.offset = other.offset;
    this.timestamp = other.timestamp;
    this.headers = other.headers;
    this.partitionTime = other.partitionTime;
    return this;
  }
}
