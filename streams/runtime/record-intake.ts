// shell: reads records into the queues of the tasks, and waits while the tasks have enough to do.
import type { ConsumerClient } from "../../client/consumer/consumer.ts";
import { type TopicPartition, topicPartitionKey } from "../../client/topic-partition.ts";
import { WakeSignal } from "../../client/wake-signal.ts";
import type { InputQueue } from "../task/input-queue.ts";

/** With more records in memory, reading waits. */
const bufferedBytesMax = 16 * 1024 * 1024;

export class TaskIntake {
  readonly #consumer: ConsumerClient;
  readonly #queues = new Map<string, InputQueue>();
  /** Their partitions are paused. */
  readonly #paused = new Set<InputQueue>();
  readonly #room = new WakeSignal();
  #isClosed = false;

  constructor(consumer: ConsumerClient) {
    this.#consumer = consumer;
  }

  /** Its partition is paused until now. */
  add(queue: InputQueue): void {
    this.#queues.set(topicPartitionKey(queue), queue);
    const key = topicPartitionKey(queue);
    if (this.#consumer.assignment().some((each) => topicPartitionKey(each) === key))
      this.#consumer.resume([queue]);
  }

  remove(partition: TopicPartition): void {
    const key = topicPartitionKey(partition);
    const queue = this.#queues.get(key);
    if (queue !== undefined) this.#paused.delete(queue);
    this.#queues.delete(key);
  }

  /** Resolves when the consumer is closed. `onRecords` is called when a queue has got some. */
  async read(onRecords: () => void): Promise<void> {
    for await (const { topic, partition, records, nextOffset } of this.#consumer.batches()) {
      const queue = this.#queues.get(topicPartitionKey({ topic, partition }));
      if (queue === undefined) continue;
      queue.add(records, nextOffset);
      onRecords();
      while (this.#bufferedBytes() > bufferedBytesMax && !this.#isClosed) await this.#room.wait();
    }
  }

  #bufferedBytes(): number {
    let bytes = 0;
    for (const queue of this.#queues.values()) if (!this.#paused.has(queue)) bytes += queue.bytes;
    return bytes;
  }

  /** The tasks have worked on so many records. */
  worked(count: number): void {
    if (this.#room.isAwaited) this.#makeRoom(count);
    for (const queue of this.#paused) {
      if (queue.size > 0) continue;
      this.#paused.delete(queue);
      this.#consumer.resume([queue]);
    }
  }

  /**
   * If no task can go on, one may need older records of another partition first: then only those partitions
   * wait that have some.
   */
  #makeRoom(count: number): void {
    if (count === 0) {
      const full = [...this.#queues.values()].filter((queue) => queue.size > 0 && !this.#paused.has(queue));
      for (const queue of full) this.#paused.add(queue);
      this.#consumer.pause(full);
    }
    if (this.#bufferedBytes() <= bufferedBytesMax / 2) this.#room.wake();
  }

  close(): void {
    this.#isClosed = true;
    this.#room.wake();
  }
}
