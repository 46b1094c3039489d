// test: batches that are cut from a text contain it, can be compressed with each codec, and have the
// requested size; the codec can read stamped requests, and readers find the time stamps.
import { describe, expect, it } from "vitest";
import { realCodecs } from "../../../base/real/codecs.ts";
import { batch as batchHeader, crcCoversFrom } from "../../../proto/batch/header.ts";
import { readBatches } from "../../../proto/batch/read.ts";
import { apis } from "../../../proto/kafka/apis.ts";
import { decodeRequestBody, decodeRequestHeader } from "../../../proto/kafka/frames.ts";
import { makeProduceFrame } from "../../operations/canary/produce-frame.ts";
import { contentBatches, eachBatchHead, recordsInBatch } from "./batches.ts";
import { piecesOf, stampedHead } from "./frames.ts";

const text = Buffer.from("2001-01-01 00:47,66,1750,DTW,LAS\n2001-01-01 01:10,95,2399,HNL,SFO\n".repeat(9));
const shape = { content: text, records: 10, valueBytes: 100 };
const options = { count: 3, codecs: realCodecs, timestamp: 5 };

function valuesOf(bytes: Uint8Array): string {
  return [...readBatches(bytes, realCodecs)]
    .flatMap(({ records }) => records.map(({ value }) => Buffer.from(value!).toString()))
    .join("");
}

describe("content", () => {
  it.each(["none", "gzip", "snappy", "lz4", "zstd"] as const)("is kept by %s", (codec) => {
    const batches = contentBatches({ ...shape, codec }, options);
    const endless = text.toString().repeat(10);
    expect(batches.map(valuesOf).join("")).toBe(endless.slice(0, 3_000));
    for (const { length } of batches) {
      if (codec === "none") expect(length).toBeGreaterThan(1_000);
      else expect(length).toBeLessThan(500);
    }
  });

  it("cannot be cut from an empty text", () => {
    const empty = { ...shape, content: new Uint8Array(), codec: "none" } as const;
    expect(() => contentBatches(empty, options)).toThrow("content is empty");
  });

  it("fills a batch and no more", () => {
    const sizeOf = (records: number, valueBytes: number): number =>
      contentBatches({ ...shape, records, valueBytes, codec: "none" }, options)[0]!.length;
    for (const [batchBytes, valueBytes] of [
      [16_384, 1_010],
      [16_384, 100],
      [65_536, 1_024],
      [1_000_000, 7],
    ] as const) {
      const records = recordsInBatch(batchBytes, valueBytes);
      expect(sizeOf(records, valueBytes)).toBeLessThanOrEqual(batchBytes);
      expect(sizeOf(records + 1, valueBytes)).toBeGreaterThan(batchBytes);
    }
    expect(recordsInBatch(16_384, 1_010)).toBe(16);
    expect(recordsInBatch(100, 5_000)).toBe(1);
  });
});

describe("stamped requests", () => {
  it("carry their time and a right checksum, and share what they do not change", () => {
    const [batch] = contentBatches({ ...shape, codec: "lz4" }, options);
    const frames = [0, 1].map((partition) =>
      makeProduceFrame({ topic: "t", partition, acks: 1, version: 11, batch: batch! }),
    );
    const first = piecesOf(frames[0]!, batch!, null);
    const second = piecesOf(frames[1]!, batch!, first.rest);
    const sent = [first, second].map((pieces, n) => {
      const head = stampedHead(pieces, 1_700_000_000_000 + n, realCodecs);
      return { head, frame: () => Buffer.concat([head, pieces.rest]).subarray(4) };
    });
    for (const [partition, { frame }] of sent.entries()) {
      const bytes = frame();
      const head = decodeRequestHeader(bytes);
      expect(head.correlationId).toBe(partition);
      const data = decodeRequestBody(apis.Produce, head, bytes).topicData[0]!.partitionData[0]!;
      expect(data.index).toBe(partition);
      expect(batchHeader.crc(data.records!, 0)).toBe(
        realCodecs.crc32c(data.records!.subarray(crcCoversFrom)),
      );
      expect(valuesOf(data.records!)).toBe(text.toString().repeat(2).slice(0, 1_000));
      const seen: number[][] = [];
      const next = eachBatchHead(data.records!, 0, (...one) => seen.push(one));
      expect(next).toBe(10);
      expect(seen).toEqual([[1_700_000_000_000 + partition, batch!.length, 10]]);
    }
  });

  it("are read whole or not at all, and once", () => {
    const [batch] = contentBatches({ ...shape, codec: "none" }, options);
    const two = Buffer.concat([batch!, batch!]);
    two.writeInt32BE(10, batch!.length + 4);
    const read = (bytes: Uint8Array, position: number): [number, number] => {
      let batches = 0;
      const next = eachBatchHead(bytes, position, () => batches++);
      return [next, batches];
    };
    expect(read(two, 0)).toEqual([20, 2]);
    expect(read(two, 10)).toEqual([20, 1]);
    expect(read(two.subarray(0, -1), 0)).toEqual([10, 1]);
    expect(read(two.subarray(0, 70), 0)).toEqual([0, 0]);
    expect(read(new Uint8Array(), 7)).toEqual([7, 0]);
  });
});
