// test: indexed records are the same as those of `readRecords`, and the same damage is refused.
import fc from "fast-check";
import { expect, it } from "vitest";
import { realCodecs as codecs } from "../../base/real/codecs.ts";
import { buildBatch } from "../../proto/batch/build.ts";
import { readRecords } from "../../proto/batch/read.ts";
import { IndexedRecords, plainRecordsOf } from "./indexed-records.ts";

const part = fc.option(fc.uint8Array({ maxLength: 80 }));
const record = fc.record({
  key: part,
  value: part,
  timestamp: fc.oneof(fc.nat(100), fc.nat(2 ** 45)),
  headers: fc.array(fc.record({ key: fc.string(), value: part }), { maxLength: 2 }),
});
const batches = fc
  .record({
    records: fc.array(record, { minLength: 1 }),
    step: fc.integer({ min: 1, max: 3 }),
    baseOffset: fc.constantFrom(0, 2 ** 40),
    compression: fc.constantFrom("none", "none", "gzip"),
    timestampType: fc.constantFrom("createTime", "logAppendTime"),
  })
  .map(({ records, step, ...fields }) => {
    const spaced = records.map((one, index) => ({ ...one, offsetDelta: index * step }));
    return buildBatch({ ...fields, records: spaced, codecs });
  });

it("has the records of a batch, or of a range of its offsets", () => {
  fc.assert(
    fc.property(batches, fc.nat(8), fc.nat(30), (bytes, skipped, length) => {
      const all = readRecords(bytes, 0, codecs);
      const indexed = IndexedRecords.read(Uint8Array.of(9, ...bytes), 1, codecs);
      expect(plainRecordsOf(indexed)).toEqual(all);
      expect([indexed.at(-1), indexed.at(all.length)]).toEqual([undefined, undefined]);
      const from = all[0]!.offset + skipped;
      const some = all.filter(({ offset }) => offset >= from && offset < from + length);
      const within = indexed.within(from, from + length);
      expect(plainRecordsOf(within)).toEqual(some);
      const sizes = some.map(({ key, value }) => (key?.length ?? 0) + (value?.length ?? 0));
      expect(within.payloadBytes).toBe(sizes.reduce((sum, size) => sum + size, 0));
    }),
    { numRuns: 50 },
  );
});

it("refuses a damaged batch as a whole, with the error of readRecords", () => {
  const outcome = (read: () => unknown): unknown => {
    try {
      return read();
    } catch (error) {
      return String(error);
    }
  };
  // The magic byte, the record count, or any byte.
  const place = fc.oneof(fc.constantFrom(16, 57, 58, 60), fc.nat());
  fc.assert(
    fc.property(batches, place, fc.nat(255), (bytes, at, byte) => {
      bytes[at % bytes.length] = byte;
      expect(outcome(() => plainRecordsOf(IndexedRecords.read(bytes, 0, codecs)))).toEqual(
        outcome(() => readRecords(bytes, 0, codecs)),
      );
    }),
  );
});
