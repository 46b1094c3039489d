// test: `AssignerProtocol` and the default assigner give the same bytes as kafkajs.
import fc from "fast-check";
import original, { type Cluster, type Logger } from "kafkajs";
import { describe, expect, it } from "vitest";
import { AssignerProtocol } from "./assigner-protocol.ts";
import { PartitionAssigners } from "./assigners.ts";

const name = fc.stringMatching(/^[a-z0-9.é-]{1,8}$/);
const version = fc.integer({ min: 0, max: 9 });
const userData = fc.option(
  fc.uint8Array().map((bytes) => Buffer.from(bytes)),
  { nil: undefined },
);

describe("AssignerProtocol", () => {
  it("encodes and decodes subscriptions as kafkajs does", () => {
    const property = fc.property(fc.record({ version, topics: fc.array(name), userData }), (given) => {
      const bytes = original.AssignerProtocol.MemberMetadata.encode(given as never);
      expect(AssignerProtocol.MemberMetadata.encode(given)).toEqual(bytes);
      expect(AssignerProtocol.MemberMetadata.decode(bytes)).toEqual(
        original.AssignerProtocol.MemberMetadata.decode(bytes),
      );
    });
    fc.assert(property);
  });

  it("encodes and decodes assignments as kafkajs does", () => {
    const assignment = fc.dictionary(name, fc.array(fc.nat(1_000)));
    const property = fc.property(fc.record({ version, assignment, userData }), (given) => {
      const bytes = original.AssignerProtocol.MemberAssignment.encode(given as never);
      expect(AssignerProtocol.MemberAssignment.encode(given)).toEqual(bytes);
      expect(AssignerProtocol.MemberAssignment.decode(bytes)).toEqual(
        original.AssignerProtocol.MemberAssignment.decode(bytes),
      );
    });
    fc.assert(property);
    expect(AssignerProtocol.MemberAssignment.decode(Buffer.alloc(0))).toBe(null);
  });
});

describe("the default assigner", () => {
  it("deals out partitions as kafkajs does", async () => {
    const memberIds = fc.uniqueArray(fc.stringMatching(/^m-[a-z0-9]{3}$/), { minLength: 1 });
    const property = fc.asyncProperty(memberIds, fc.dictionary(name, fc.nat(12)), async (ids, counts) => {
      const findTopicPartitionMetadata = (topic: string) =>
        Array.from({ length: counts[topic]! }, (_, partitionId) => ({ partitionId }));
      const context = {
        cluster: { findTopicPartitionMetadata } as Cluster,
        groupId: "g",
        logger: {} as Logger,
      };
      const topics = Object.keys(counts);
      const members = ids.map((memberId) => ({ memberId, memberMetadata: Buffer.alloc(0) }));
      const ours = PartitionAssigners.roundRobin(context);
      const theirs = original.PartitionAssigners.roundRobin(context);
      expect(ours.protocol({ topics })).toEqual(theirs.protocol({ topics }));
      expect(await ours.assign({ members, topics })).toEqual(await theirs.assign({ members, topics }));
    });
    await fc.assert(property);
  });
});
