// test: a dump leaves out aborted records, also when their marker is damaged.
import { expect, it } from "vitest";
import { createVirtualWorld } from "../../base/virtual/world.ts";
import { buildBatch } from "../../proto/batch/build.ts";
import { buildEndTransactionMarker } from "../../proto/batch/control.ts";
import { dumpFolder } from "./dump-folder.ts";

it.each([
  { isDamaged: false, values: ["committed", "plain"] },
  { isDamaged: true, values: ["plain"] },
])("prints no aborted record (its marker is damaged: $isDamaged)", ({ isDamaged, values }) => {
  const env = createVirtualWorld({ seed: 1 }).addNode("n1").start();
  const { codecs, disk } = env;
  const producer = { codecs, producerId: 1, producerEpoch: 0 };
  const recordsOf = (value: string) => [{ key: null, value: Buffer.from(value), timestamp: 1 }];
  const data = (baseOffset: number, value: string): Uint8Array =>
    buildBatch({
      ...producer,
      baseOffset,
      baseSequence: 0,
      isTransactional: true,
      records: recordsOf(value),
    });
  const marker = (baseOffset: number, isCommit: boolean): Uint8Array =>
    buildEndTransactionMarker({ ...producer, baseOffset, isCommit, timestamp: 1, coordinatorEpoch: 0 });
  const abort = marker(1, false);
  if (isDamaged) abort[70]! ^= 1;
  const plain = buildBatch({ codecs, baseOffset: 4, records: recordsOf("plain") });
  disk.makeDirectory("/t-0");
  const file = disk.open(`/t-0/${"0".repeat(20)}.log`, { create: true });
  file.writeAt([data(0, "aborted"), abort, data(2, "committed"), marker(3, true), plain], 0);
  const summary = { records: 0, uncommittedRecords: 0, damagedBytes: 0 };

  expect([...dumpFolder(env, "/t-0", summary)].map(({ value }) => String(Buffer.from(value!)))).toEqual(
    values,
  );
  expect(summary.damagedBytes).toBe(isDamaged ? abort.length : 0);
});
