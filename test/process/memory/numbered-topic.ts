// test: a topic whose records name their partition and offset, and consumers that check them. The consumers
// have the Java client's fetch sizes and never retry, so any error or closed connection fails the test.
import assert from "node:assert/strict";
import { realCodecs } from "../../../base/real/codecs.ts";
import type { Producer } from "../../../client/index.ts";
import { readBatches } from "../../../proto/batch/read.ts";
import { apis } from "../../../proto/kafka/apis.ts";
import { encodeRequest } from "../../../proto/kafka/frames.ts";
import { type BrokerWire, openSocket } from "../../../tools/operations/canary/wire.ts";

export class NumberedTopic {
  readonly name: string;
  /** By partition: how many records were acknowledged. */
  readonly ends: number[];
  bytesRead = 0;

  constructor(name: string, partitions: number) {
    this.name = name;
    this.ends = new Array(partitions).fill(0);
  }

  /** Adds a record to each of the partitions. Calls must not overlap. */
  async write(producer: Producer, partitions: readonly number[], bytes: number): Promise<void> {
    await Promise.all(
      partitions.map(async (partition) => {
        const value = Buffer.alloc(bytes);
        value.writeUInt32BE(partition, 0);
        value.writeUInt32BE(this.ends[partition]!, 4);
        await producer.send({ topic: this.name, partition, value });
        this.ends[partition]!++;
      }),
    );
  }

  /** Reads the partitions of one leader from the start, up to the records that are acknowledged by now. */
  async read(wire: BrokerWire, partitions: readonly number[], isOver = (): boolean => false): Promise<void> {
    const ends = [...this.ends];
    const next = new Map(partitions.map((partition) => [partition, 0]));
    while (!isOver() && partitions.some((partition) => next.get(partition)! < ends[partition]!)) {
      const { responses } = await wire.request(apis.Fetch, 11, this.#fetchOf(next));
      const before = this.bytesRead;
      for (const { partitionIndex: partition, errorCode, records } of responses[0]!.partitions) {
        assert.equal(errorCode, 0, `${this.name}-${partition} has error ${errorCode}`);
        this.bytesRead += records!.length;
        for (const { offset, value } of [...readBatches(records!, realCodecs)].flatMap(
          (one) => one.records,
        )) {
          const view = new DataView(value!.buffer, value!.byteOffset);
          const isRight =
            offset === next.get(partition) && view.getUint32(0) === partition && view.getUint32(4) === offset;
          if (!isRight) assert.fail(`${this.name}-${partition} has a wrong record at ${offset}`);
          next.set(partition, offset + 1);
        }
      }
      assert(this.bytesRead > before, "a consumer that is behind got an empty response");
    }
  }

  /** A consumer that asks for records, and never reads them. */
  async freeze(address: string, partitions: readonly number[]): Promise<Disposable> {
    const socket = (await openSocket({ bootstrap: address }, address)).pause().on("error", () => {});
    const body = this.#fetchOf(new Map(partitions.map((partition) => [partition, 0])));
    // The kernel's buffers swallow the first few responses.
    for (let correlationId = 0; correlationId < 20; correlationId++)
      socket.write(encodeRequest({ api: apis.Fetch, version: 11, correlationId, clientId: "frozen", body }));
    return { [Symbol.dispose]: () => void socket.destroy() };
  }

  #fetchOf(offsets: ReadonlyMap<number, number>) {
    const partitions = [...offsets].map(([partition, fetchOffset]) => ({
      partition,
      fetchOffset,
      partitionMaxBytes: 2 ** 20,
    }));
    return {
      maxWaitMs: 500,
      minBytes: 1,
      maxBytes: 50 * 2 ** 20,
      topics: [{ topic: this.name, partitions }],
    };
  }
}
