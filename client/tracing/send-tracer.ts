// shell: reports a producer's records on the channel `send`, and appends the headers that a subscriber asks
// for. They go into the encoded record, so the application's objects stay as they are.
import { limits } from "../../base/limits.ts";
import type { SendMessage, TraceChannel, TracedClient } from "../../base/ports/tracing.ts";
import { recordBytes } from "../../proto/batch/build.ts";
import type { Delivery, PartitionDelivery, PendingRecord } from "../producer/record.ts";

/** The arguments of the producer's call. They are not checked yet. */
interface SendCall<Result> {
  readonly topic: string | { readonly name: string };
  readonly count: number;
  readonly record: SendMessage["record"];
  readonly onDelivered: Callback<Result> | undefined;
}

type Callback<Result> = (error: Error | null, result: Result) => void;
type Accepted = Promise<void> | undefined;

/** A record may still grow by the schema ids of its key and value. */
const spareBytes = 64;

export class SendTracer {
  readonly #channel: TraceChannel<SendMessage>;
  readonly #client: TracedClient;
  readonly #recordBytesMax: number;

  constructor(channel: TraceChannel<SendMessage>, client: TracedClient, recordBytesMax: number) {
    this.#channel = channel;
    this.#client = client;
    this.#recordBytesMax = recordBytesMax;
  }

  get isActive(): boolean {
    return this.#channel.hasSubscribers;
  }

  /** Ends the trace if `enqueue` throws or rejects. Otherwise the producer does, with the result. */
  trace<Result>(
    { topic, count, record, onDelivered }: SendCall<Result>,
    enqueue: (onDelivered: Callback<Result> | undefined, trace: SendTrace) => Accepted,
  ): Accepted {
    const message: SendMessage = {
      client: this.#client,
      topic: typeof topic === "string" ? topic : String(topic?.name ?? ""),
      count,
      record,
      scope: null,
      callbackScope: null,
      addHeaders: null,
      partition: null,
      offset: null,
    };
    const trace = new SendTrace(this.#channel, message, this.#recordBytesMax);
    const callback: Callback<Result> = (error, result) => {
      if (message.callbackScope === null) onDelivered!(error, result);
      else message.callbackScope(() => onDelivered!(error, result));
    };
    const fail = (error: unknown): never => {
      trace.end(error, null);
      throw error;
    };
    try {
      return this.#channel.start(message, () => enqueue(onDelivered && callback, trace))?.catch(fail);
    } catch (error) {
      return fail(error);
    }
  }
}

export class SendTrace {
  readonly #channel: TraceChannel<SendMessage>;
  readonly #message: SendMessage;
  readonly #recordBytesMax: number;
  #hasEnded = false;

  constructor(channel: TraceChannel<SendMessage>, message: SendMessage, recordBytesMax: number) {
    this.#channel = channel;
    this.#message = message;
    this.#recordBytesMax = recordBytesMax;
  }

  /** Returns the record unchanged if the headers would make the producer refuse it. */
  withHeaders(record: PendingRecord): PendingRecord {
    const { topic, key, value, headers: own = [], timestamp, partition, onDelivered } = record;
    const added = this.#message.addHeaders?.(own) ?? [];
    if (added.length === 0 || own.length + added.length > limits.headersPerRecordMax) return record;
    const headers = [...own, ...added];
    // The same fields in the same order as in `encodeTopicRecord`, so that V8 sees a single shape.
    const traced = { topic, key, value, headers, timestamp, partition, onDelivered, bytes: record.bytes };
    traced.bytes += recordBytes(traced, timestamp, 0) - recordBytes(record, timestamp, 0);
    return traced.bytes + spareBytes > this.#recordBytesMax ? record : traced;
  }

  end(error: unknown, written: Delivery | readonly PartitionDelivery[] | null): void {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    const message = this.#message;
    if (error !== null) message.error = error;
    if (written !== null && "offset" in written) {
      message.partition = written.partition;
      if (written.offset >= 0) message.offset = written.offset;
    } else if (written?.length === 1) message.partition = written[0]!.partition;
    this.#channel.end(message);
  }
}
