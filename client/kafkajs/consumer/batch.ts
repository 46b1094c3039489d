// The batch and the messages that a handler gets. Their bytes are copies: a handler may change them in place,
// and what it leaves unresolved comes again from the same fetch.
import type { IHeaders, Batch as KafkaJSBatch, KafkaMessage } from "kafkajs";
import { batch as header } from "../../../proto/batch/header.ts";
import type { RecordHeader } from "../../../proto/batch/record-cursor.ts";
import { Views } from "../../consumer/indexed-records.ts";
import type { FedBatch } from "../../consumer/partition-feed.ts";
import type { TopicPartition } from "../../topic-partition.ts";

export class Batch implements KafkaJSBatch {
  fetchedOffset: string;
  topic: string;
  partition: number;
  highWatermark: string;
  messages: KafkaMessage[] = [];
  /** Both include markers and aborted records. */
  readonly #first: number;
  readonly #last: number;

  /** Has the records of `batches` from the offset `from` on. The last of them must end after it. */
  constructor(
    { topic, partition, highWatermark }: TopicPartition & { readonly highWatermark: number },
    batches: readonly FedBatch[],
    from: number,
  ) {
    this.fetchedOffset = String(from);
    this.topic = topic;
    this.partition = partition;
    this.highWatermark = String(highWatermark);
    let first = Math.max(from, header.baseOffset(batches[0]!.stored, 0));
    let last = from;
    for (const [index, batch] of batches.entries()) {
      const before = this.messages.length;
      addMessages(this.messages, batch, from);
      const hasMessages = this.messages.length > before;
      if (index === 0 && hasMessages) first = Number(this.messages[0]!.offset);
      last = hasMessages ? batch.records.at(batch.records.length - 1)!.offset : batch.nextOffset - 1;
    }
    this.#first = first;
    this.#last = last;
  }

  isEmpty(): boolean {
    return this.messages.length === 0;
  }

  firstOffset(): string {
    return String(this.#first);
  }

  lastOffset(): string {
    return String(this.#last);
  }

  offsetLag(): string {
    return String(Number(this.highWatermark) - 1 - this.#last);
  }

  offsetLagLow(): string {
    return String(Number(this.highWatermark) - 1 - this.#first);
  }
}

function addMessages(messages: KafkaMessage[], { stored, records }: FedBatch, from: number): void {
  if (records.length === 0) return;
  const batchContext = contextOf(stored);
  const views = new Views(Buffer.from(records.at(0)!.bytes));
  let lastTimestamp = Number.NaN;
  let timestampText = "";
  for (let index = 0; index < records.length; index++) {
    const { offset, timestamp, headers, keyAt, keyLength, valueAt, valueLength } = records.at(index)!;
    if (offset < from) continue;
    if (timestamp !== lastTimestamp) timestampText = String(timestamp);
    lastTimestamp = timestamp;
    const message = {
      magicByte: 2,
      attributes: 0,
      timestamp: timestampText,
      offset: String(offset),
      key: views.at(keyAt, keyLength),
      value: views.at(valueAt, valueLength),
      headers: headers.length === 0 ? {} : headerObject(headers),
      isControlRecord: false,
      batchContext,
    };
    messages.push(message);
  }
}

/** A repeated name gives an array. Names such as `__proto__` and `toString` are like any other. */
function headerObject(headers: readonly RecordHeader[]): IHeaders {
  const object: Record<string, unknown> = {};
  for (const { key, value: given } of headers) {
    const copy = given === null ? null : Buffer.from(given);
    const value = Object.hasOwn(object, key) ? [object[key], copy].flat() : copy;
    if (key !== "__proto__") object[key] = value;
    else Object.defineProperty(object, key, { value, enumerable: true, writable: true, configurable: true });
  }
  return object as IHeaders;
}

function contextOf(stored: Uint8Array): object {
  return {
    firstOffset: String(header.baseOffset(stored, 0)),
    firstTimestamp: String(header.baseTimestamp(stored, 0)),
    partitionLeaderEpoch: header.leaderEpoch(stored, 0),
    inTransaction: header.isTransactional(stored, 0),
    isControlBatch: false,
    lastOffsetDelta: header.lastOffsetDelta(stored, 0),
    producerId: String(header.producerId(stored, 0)),
    producerEpoch: header.producerEpoch(stored, 0),
    firstSequence: header.baseSequence(stored, 0),
    maxTimestamp: String(header.maxTimestamp(stored, 0)),
    timestampType: header.isLogAppendTime(stored, 0) ? 1 : 0,
    magicByte: 2,
  };
}
