// test: the position of a queue whose topic was created again, and how it decodes indexed records.
import { expect, it } from "vitest";
import { realCodecs } from "../../base/real/codecs.ts";
import { IndexedRecords, type RecordList } from "../../client/core.ts";
import { bytes, json, string } from "../../client/topics/codecs.ts";
import { buildBatch } from "../../proto/batch/build.ts";
import { readRecords } from "../../proto/batch/read.ts";
import type { SourceSpec } from "../topology/operator.ts";
import { InputQueue } from "./input-queue.ts";

function queueAt(position: number): InputQueue {
  const source = { key: bytes(), value: bytes(), time: "record", isTable: false } as unknown as SourceSpec;
  const settings = { source, topic: "in", partition: 0, position, skipsValues: false };
  return new InputQueue({ ...settings, wallMs: () => 0, aheadMaxMs: 0 });
}

function add(queue: InputQueue, offsets: readonly number[]): void {
  const records = offsets.map((offset) => ({ offset, timestamp: 0, key: null, value: null, headers: [] }));
  queue.add(records, offsets.at(-1)! + 1);
}

function positionsUntilEmpty(queue: InputQueue): number[] {
  const positions = [queue.position];
  while (queue.head !== null) {
    queue.shift(0);
    positions.push(queue.position);
  }
  return positions;
}

it("goes back to the first record of the new topic", () => {
  const queue = queueAt(20);
  add(queue, [0, 1]);
  expect(positionsUntilEmpty(queue)).toEqual([0, 1, 2]);
  expect(queue.rewinds).toBe(1);
});

it("goes back once the records of the old topic have left it", () => {
  const queue = queueAt(20);
  add(queue, [20, 21]);
  add(queue, [0, 1]);
  expect(positionsUntilEmpty(queue)).toEqual([20, 21, 0, 1, 2]);
  expect(queue.rewinds).toBe(1);
});

it.each([
  ["a stream", { isTable: false, skipsValues: false }],
  ["a table", { isTable: true, skipsValues: false }],
  ["a stream whose values stay bytes", { isTable: false, skipsValues: true }],
])("decodes the indexed records of %s like plain ones", (_, { isTable, skipsValues }) => {
  const parts = [null, ...["", "1", '"é"', `"${"long ".repeat(9)}"`].map((text) => Buffer.from(text))];
  parts.push(Buffer.from([0x22, 0xff, 0x22]));
  const records = parts.flatMap((key) => parts.map((value) => ({ key, value, timestamp: 0 })));
  const batch = buildBatch({ records, codecs: realCodecs });
  const headsOf = (list: RecordList): unknown[] => {
    const source = { key: string(), value: json(), time: "record", isTable } as unknown as SourceSpec;
    const settings = { source, topic: "in", partition: 0, position: 0, skipsValues };
    const queue = new InputQueue({ ...settings, wallMs: () => 0, aheadMaxMs: 0 });
    queue.add(list, list.length);
    const heads: unknown[] = [queue.bytes];
    for (; queue.head !== null; queue.shift(0)) {
      const { key, value, problem, error, raw } = queue.head;
      heads.push([key, value, problem, String(error), raw.offset, raw.key, raw.value]);
    }
    return heads;
  };
  expect(headsOf(IndexedRecords.read(batch, 0, realCodecs))).toEqual(
    headsOf(readRecords(batch, 0, realCodecs)),
  );
});
