// test: leaving out replaced records does not change the groups that a log describes.
import fc from "fast-check";
import { expect, it } from "vitest";
import { realCodecs as codecs } from "../../../base/real/codecs.ts";
import { buildEndTransactionMarker } from "../../../proto/batch/control.ts";
import { MemoryPartition } from "../../../test/support/coordinator/memory-partition.ts";
import type { GroupImage } from "../state/group-image.ts";
import { noGroups, replayGroupRecords } from "../state/group-machine.ts";
import { decodeGroupRecord, encodeGroupRecord } from "../state/record-codec.ts";
import { unpackRecord } from "./coordinator-topic.ts";
import { LoadedEntries } from "./loaded-entries.ts";

interface Write {
  readonly kind: "plain" | "delete" | "transactional" | "commit" | "abort";
  readonly producerId: number;
  readonly partitions: readonly number[];
}

const stored = { leaderEpoch: 0, metadata: "", committedAtMs: 1, expiresAtMs: -1, topicId: null };

function write(log: MemoryPartition, { kind, producerId, partitions }: Write): Uint8Array {
  const from = log.logEndOffset;
  const producer = { producerId, producerEpoch: 0 };
  const records = partitions.map((partition, index) => {
    const value = kind === "delete" ? null : { ...stored, offset: from + index };
    const packed = encodeGroupRecord({ kind: "offset", groupId: "g", topic: "t", partition, value });
    return { ...unpackRecord(packed), timestamp: 1 };
  });
  const marker = { ...producer, codecs, timestamp: 1, coordinatorEpoch: 0, isCommit: kind === "commit" };
  if (kind === "commit" || kind === "abort") log.append(buildEndTransactionMarker(marker));
  else log.put({ records, ...(kind === "transactional" && { ...producer, isTransactional: true }) });
  return log.read(from, 1);
}

function load(parts: readonly Uint8Array[]): GroupImage | null {
  const entries = parts
    .flatMap((bytes) => new LoadedEntries(bytes, 0, codecs).entries)
    .map(({ envelope, value }) => ({ envelope, record: decodeGroupRecord(value) }));
  return replayGroupRecords(noGroups, entries).get("g");
}

it("a log gives the same offsets in parts of any size as batch by batch", () => {
  const anyWrite: fc.Arbitrary<Write> = fc.record({
    kind: fc.constantFrom("plain", "delete", "transactional", "transactional", "commit", "abort"),
    producerId: fc.nat(2),
    partitions: fc.array(fc.nat(2), { minLength: 1, maxLength: 3 }),
  });
  const property = fc.property(fc.array(fc.array(anyWrite), { maxLength: 3 }), (writes) => {
    const log = new MemoryPartition();
    const parts = writes.map((part) => part.map((one) => write(log, one)));
    expect(load(parts.map((part) => Buffer.concat(part)))).toEqual(load(parts.flat()));
  });
  fc.assert(property, { numRuns: 500 });
});

it("leaves out what precedes the last committed record of a key", () => {
  const log = new MemoryPartition();
  const kinds = ["plain", "plain", "transactional", "commit", "transactional", "abort"] as const;
  const bytes = Buffer.concat(kinds.map((kind) => write(log, { kind, producerId: 1, partitions: [0] })));
  const { entries, recordCount, nextOffset } = new LoadedEntries(bytes, 0, codecs);
  expect(entries.map(({ envelope }) => envelope.offset)).toEqual([2, 3, 4, 5]);
  expect([recordCount, nextOffset]).toEqual([6, 6]);
});
