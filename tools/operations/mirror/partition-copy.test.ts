// test: what the copy of a partition does with batches that no simulated broker sends.
import { expect, it } from "vitest";
import { realCodecs as codecs } from "../../../base/real/codecs.ts";
import { buildBatch } from "../../../proto/batch/build.ts";
import { fingerprintOf } from "../../../proto/batch/fingerprint.ts";
import { type FollowedTopic, type LogState, PartitionCopy } from "./partition-copy.ts";

function batchAt(baseOffset: number, value = "v", producerId = 7): Uint8Array {
  const records = [{ key: null, value: Buffer.from(value), timestamp: 1 }];
  return buildBatch({ codecs, baseOffset, producerId, producerEpoch: 0, baseSequence: baseOffset, records });
}

/** The target has offset 0. */
function aligned(): PartitionCopy {
  const copy = new PartitionCopy({ name: "t" } as FollowedTopic, 0);
  const log = {
    logStartOffset: 0,
    highWatermark: 1,
    logEndOffset: 1,
    lastBatch: fingerprintOf(batchAt(0), 0, codecs),
  };
  copy.align(log as LogState, { start: 0, end: 3 }, 0);
  return copy;
}

const after = (...batches: Uint8Array[]) =>
  aligned().fetched(Buffer.concat([batchAt(0), ...batches]), 0, codecs);

it("drops a partial batch of any length", () => {
  for (let length = 0; length < batchAt(2).length; length++)
    expect(after(batchAt(1), batchAt(2).subarray(0, length))).toMatchObject({ expectedEnd: 1, end: 2 });
});

it("stops for good at a source that has another record at the same offset", () => {
  const copy = aligned();
  expect(copy.fetched(Buffer.concat([batchAt(0, "w"), batchAt(1)]), 0, codecs)).toBeNull();
  expect(copy.trouble).toMatchObject({ kind: "certain" });
});

it("refuses damage, an old format and a producer id that cannot be shifted", () => {
  expect(() => after(batchAt(1).fill(0, 67))).toThrow("offset 1 is damaged");
  expect(() => after(batchAt(1, "v", 2 ** 53 - 1))).toThrow("2^53");
  expect(() => aligned().fetched(batchAt(0).fill(1, 16, 17), 0, codecs)).toThrow("before Kafka 0.11");
});
