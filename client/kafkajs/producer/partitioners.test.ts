// test: the partitioners choose what those of kafkajs choose.
import fc from "fast-check";
import kafkajs, { type Message, type PartitionMetadata } from "kafkajs";
import { describe, expect, it } from "vitest";
import { Partitioners } from "./partitioners.ts";

const partitionsLedBy = (leaders: readonly number[]): PartitionMetadata[] =>
  leaders.map((leader, partitionId) => ({
    partitionErrorCode: 0,
    partitionId,
    leader,
    replicas: [],
    isr: [],
  }));

const keys = fc.oneof(
  fc.string(),
  fc.string({ unit: "binary", maxLength: 80, size: "max" }),
  fc.uint8Array({ maxLength: 80, size: "max" }).map((bytes) => Buffer.from(bytes)),
  fc.uint8Array(),
  fc.double(),
  fc.constantFrom<unknown>("", Buffer.alloc(0), "\ud800", "é".repeat(3_000), 0, false, 12n, {}, ["a", "b"]),
);

describe.each(["DefaultPartitioner", "JavaCompatiblePartitioner", "LegacyPartitioner"] as const)(
  "%s",
  (name) => {
    const partitioner = Partitioners[name]();

    it("sends each key to the partition that kafkajs sends it to", () => {
      const original = kafkajs.Partitioners[name]();
      fc.assert(
        fc.property(keys, fc.integer({ min: 1, max: 200 }), (key, count) => {
          const partitionMetadata = partitionsLedBy(
            Array.from({ length: count }, (_, index) => (index % 3) - 1),
          );
          const call = { topic: "t", partitionMetadata, message: { key, value: "v" } as Message };
          return partitioner(call) === original(call);
        }),
        { numRuns: 2_000 },
      );
    });

    it("prefers the partition that the message names", () => {
      const message = { key: "k", value: "v", partition: 0 };
      expect(partitioner({ topic: "t", partitionMetadata: partitionsLedBy([-1, 1, 1]), message })).toBe(0);
    });

    it.each([
      { leaders: [1, -1, 2, 3], expected: [0, 2, 3] },
      { leaders: [-1, -1, -1], expected: [0, 1, 2] },
    ])("rotates without a key, for each topic (leaders $leaders)", ({ leaders, expected }) => {
      const call = { partitionMetadata: partitionsLedBy(leaders), message: { key: null, value: "v" } };
      const chosen = expected.map(() => {
        partitioner({ ...call, topic: "other" });
        partitioner({ ...call, topic: "other" });
        return partitioner({ ...call, topic: "t" });
      });
      expect(chosen.toSorted()).toEqual(expected);
    });
  },
);
