// test: an object in format 1 stays readable. The file must never be written again.
import { readFileSync } from "node:fs";
import { expect, it } from "vitest";
import { realCodecs as codecs } from "../../base/real/codecs.ts";
import { firstObject, rootOf } from "../../cluster/tiering/history.ts";
import { chunksOf, parseKey, type Trailer } from "../../cluster/tiering/objects.ts";
import { readBatches } from "../../proto/batch/read.ts";
import { openTrailer } from "../../proto/object-format.ts";

it("reads the records, aborted transactions and history of a stored object", () => {
  const bytes = readFileSync(new URL("object-format-1.bin", import.meta.url));
  const { trailer } = openTrailer(codecs, "c/t.9/0/0000000000000004-2-2-0a", bytes) as { trailer: Trailer };
  const [last] = chunksOf(trailer, 3, 4);
  const chunk = bytes.subarray(last!.position, last!.position + last!.bytes);
  expect(codecs.crc32c(chunk)).toBe(last!.crc);
  expect([...readBatches(chunk, codecs)][0]!.records).toMatchObject([{ offset: 3, timestamp: 1_003 }]);
  expect(trailer.aborted).toEqual([[7, 1, 5]]);
  const search = firstObject(rootOf(trailer.pointer), 1);
  expect(search.next().value).toBe(trailer.own.key);
  const earlier = search.next(trailer).value as Trailer["own"];
  expect(parseKey(earlier.key)).toEqual({ base: 0, end: 2, sequence: 1 });
});
