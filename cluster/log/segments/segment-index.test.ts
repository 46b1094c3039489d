// test: a sparse index, compared with a plain list of batches, through appends, truncations and files; and
// damaged index files.
import { describe, expect, it } from "vitest";
import { SeededRandom } from "../../../base/virtual/seeded-random.ts";
import { batchHeaderBytes, writeInt32, writeInt64 } from "../../../proto/batch/header.ts";
import { footerBytes, indexFileBytes, parseFooter } from "./index-files.ts";
import { RecentPositions, SegmentIndex } from "./segment-index.ts";

const baseOffset = 1_000;
/** Any function that changes with the bytes. */
const sum = (bytes: Uint8Array): number =>
  bytes.reduce((all, byte, at) => (all * 31 + byte + at) % 2 ** 32, 7);

interface Batch {
  offset: number;
  count: number;
  position: number;
  bytes: number;
  timestamp: number;
}

function headerOf({ offset, count, timestamp }: Batch): Uint8Array {
  const header = new Uint8Array(batchHeaderBytes);
  writeInt64(header, 0, offset);
  writeInt32(header, 23, count - 1);
  writeInt64(header, 35, timestamp);
  return header;
}

function check(
  index: SegmentIndex,
  batches: readonly Batch[],
  { random, intervalBytes }: { random: SeededRandom; intervalBytes: number },
): void {
  const latest = Math.max(-1, ...batches.map(({ timestamp }) => timestamp));
  expect(index.maxTimestamp).toBe(latest);
  if (latest >= 0)
    expect(index.maxTimestampOffset).toBe(batches.find(({ timestamp }) => timestamp === latest)!.offset);
  for (let left = 20; left > 0; left--) {
    const offset = baseOffset + random.below(3_000);
    const floor = index.floor(offset) ?? 0;
    const holder = batches.findLast((one) => one.offset <= offset);
    // At or before the batch, and at most one interval before it.
    expect(floor).toBeLessThanOrEqual(holder?.position ?? 0);
    expect((holder?.position ?? 0) - floor).toBeLessThan(Math.max(1, intervalBytes));
    const timestamp = random.below(2_000);
    const first = batches.find((one) => one.timestamp >= timestamp);
    if (first) expect(index.offsetBefore(timestamp) ?? 0).toBeLessThanOrEqual(first.offset);
  }
}

function grow(index: SegmentIndex, batches: Batch[], random: SeededRandom): void {
  const last = batches.at(-1);
  const one = {
    offset: last ? last.offset + last.count : baseOffset,
    count: 1 + random.below(20),
    position: last ? last.position + last.bytes : 0,
    bytes: 70 + random.below(200),
    timestamp: random.chance(0.1) ? -1 : random.below(2_000),
  };
  batches.push(one);
  index.note(headerOf(one), 0, one.position);
}

describe("the index of a segment", () => {
  it.each(Array.from({ length: 20 }, (_, n) => n))("finds what a list finds, seed %i", (seed) => {
    const random = new SeededRandom(seed);
    const intervalBytes = random.pick([0, 1, 500]);
    const about = { random, intervalBytes };
    const batches: Batch[] = [];
    let index = new SegmentIndex({ baseOffset, intervalBytes });
    for (let round = 0; round < 10; round++) {
      for (let left = random.below(30); left > 0; left--) grow(index, batches, random);
      check(index, batches, about);
      if (random.chance(0.5)) index.seal();
      if (random.chance(0.5)) {
        const { offsets } = index;
        index.seal();
        index = SegmentIndex.of({
          baseOffset,
          intervalBytes,
          offsets: offsets.slice(),
          times: index.times.slice(),
        });
        check(index, batches, about);
      }
      const kept = random.below(batches.length + 1);
      const gone = batches[kept];
      if (gone === undefined) continue;
      batches.length = kept;
      const from = index.truncate(gone.position, gone.offset);
      for (const one of batches) if (one.position >= from) index.note(headerOf(one), 0, one.position);
      check(index, batches, about);
    }
  });
});

describe("an index file", () => {
  const about = { baseOffset, end: 1_020, segmentBytes: 4_000, firstTimestamp: 5, maxTimestamp: 9 };
  const file = indexFileBytes("index", new Uint8Array(16).fill(3), about, sum);
  const footer = file.subarray(16);

  it("says which bytes of the segment it covers", () => {
    expect(parseFooter("index", footer, file.length, sum)).toMatchObject({ ...about, entryBytes: 16 });
  });

  it("is not used with a changed bit in its footer, truncated, or as the other kind", () => {
    for (let bit = 0; bit < footerBytes * 8; bit++) {
      const rotten = footer.slice();
      rotten[bit >> 3]! ^= 1 << (bit & 7);
      expect(parseFooter("index", rotten, file.length, sum)).toBe(null);
    }
    expect(parseFooter("index", footer, file.length - 8, sum)).toBe(null);
    expect(parseFooter("index", footer.subarray(1), file.length, sum)).toBe(null);
    expect(parseFooter("timeindex", footer, file.length, sum)).toBe(null);
  });
});

describe("recent positions", () => {
  it("knows the last eight positions, each once", () => {
    const recent = new RecentPositions();
    expect(recent.get(0)).toBe(-1);
    for (let n = 0; n < 10; n++) {
      recent.note(n * 5, n * 100);
      recent.note(n * 5, n * 100);
    }
    expect([0, 5, 10, 45].map((offset) => recent.get(offset))).toEqual([-1, -1, 200, 900]);
    recent.clear();
    expect(recent.get(45)).toBe(-1);
  });
});
