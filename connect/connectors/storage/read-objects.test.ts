// test: the offset of s3-source against a model of S3, which dates an object by the start of its upload.
import fc from "fast-check";
import { expect, it } from "vitest";
import {
  endSweep,
  fromNameOffset,
  type ListedObject,
  missedCount,
  type ObjectOffset,
  startSweep,
  visit,
} from "./read-objects.ts";

const lagMs = 10;

const objectOf = (key: string, version: number, modifiedMs: number): ListedObject => ({
  key,
  etag: `${version}`,
  modifiedMs,
  keyId: key,
  id: `${key}@${version}`,
});

const step = fc.record({
  /** An upload that takes longer than the lag is a multipart upload. */
  upload: fc.option(
    fc.record({ key: fc.constantFrom(..."abcdefgh"), tookMs: fc.constantFrom(0, 3, 9, 25, 60) }),
  ),
  passedMs: fc.constantFrom(0, 1, 4, 15),
  /** How many objects the source visits before something else happens. */
  visits: fc.nat(9),
});

it("reads the last version of every object, and no version twice", () => {
  fc.assert(
    fc.property(fc.array(step, { maxLength: 40, size: "max" }), (steps) => {
      const bucket = new Map<string, ListedObject>();
      let uploads: { object: ListedObject; endMs: number }[] = [];
      const read: string[] = [];
      let offset: ObjectOffset = {};
      let nowMs = 100;
      const run = (visits: number): void => {
        for (const { object, endMs } of uploads) if (endMs <= nowMs) bucket.set(object.key, object);
        uploads = uploads.filter(({ endMs }) => endMs > nowMs);
        const slow = uploads.filter(({ object }) => object.modifiedMs < nowMs - lagMs);
        if (offset.sweep === undefined)
          offset = startSweep(
            offset,
            nowMs - lagMs,
            slow.map(({ object }) => object.keyId),
          );
        const keys = [...bucket.keys()].sort().filter((key) => key > (offset.sweep?.after ?? ""));
        for (const key of keys.slice(0, visits)) {
          const visited = visit(offset, bucket.get(key)!);
          if (visited.isUnread) read.push(bucket.get(key)!.id);
          offset = visited.offset;
        }
        if (keys.length > visits) return;
        expect(missedCount(offset)).toBe(0);
        offset = endSweep(offset);
      };
      for (const [version, { upload, passedMs, visits }] of steps.entries()) {
        if (upload !== null)
          uploads.push({ object: objectOf(upload.key, version, nowMs), endMs: nowMs + upload.tookMs });
        nowMs += passedMs;
        run(visits);
      }
      for (const _poll of [1, 2, 3]) {
        nowMs += 100;
        run(Number.POSITIVE_INFINITY);
      }
      expect(read).toEqual([...new Set(read)]);
      expect(read).toEqual(expect.arrayContaining([...bucket.values()].map(({ id }) => id)));
      expect(offset).toEqual({ before: nowMs - lagMs, count: bucket.size, recent: {}, uploads: {} });
    }),
    { numRuns: 300 },
  );
});

it("takes all earlier names as read if the object of an offset by name is gone", () => {
  const offset = startSweep(fromNameOffset("m", 3, null, 100), 90, []);
  const objects = [objectOf("a", 0, 95), objectOf("b", 0, 101), objectOf("z", 0, 5)];
  expect(objects.map((object) => visit(offset, object).isUnread)).toEqual([false, true, true]);
});
