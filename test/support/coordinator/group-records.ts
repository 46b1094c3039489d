// test: random records of groups, of every kind, with few different ids, so that many are about the same
// group.
import fc from "fast-check";
import type { WrittenRecord } from "../../../cluster/coordinator/state/group-image.ts";

const uuids = ["AAAAAAAAAAAAAAAAAAAAAQ", "AAAAAAAAAAAAAAAAAAAAAg", "AAAAAAAAAAAAAAAAAAAAAw"] as const;
const groupId = fc.constantFrom("a", "b");
const memberId = fc.constantFrom("m", "n");
const topic = fc.constantFrom("t", "ü");
const text = fc.string({ unit: "grapheme", maxLength: 6 });
const nullableText = fc.option(text, { nil: null });
const int = fc.integer({ min: -(2 ** 31), max: 2 ** 31 - 1 });
const ms = fc.integer({ min: 0, max: 2 ** 42 });
const bytes = fc.uint8Array({ maxLength: 5 });

const partitionNumbers = fc
  .uniqueArray(fc.nat(9), { maxLength: 3 })
  .map((numbers) => numbers.sort((one, other) => one - other));
const partitions = fc
  .uniqueArray(fc.tuple(fc.constantFrom(...uuids), partitionNumbers), {
    selector: ([id]) => id,
    maxLength: 2,
  })
  .map((entries) => new Map(entries));

// A record with an expiry time has neither leader epoch nor topic id.
const storedOffset = fc
  .record({
    offset: ms,
    leaderEpoch: int,
    metadata: text,
    committedAtMs: ms,
    expiresAtMs: fc.constant(-1),
    topicId: fc.constantFrom(null, ...uuids),
  })
  .chain((value) =>
    fc.constantFrom(value, {
      ...value,
      leaderEpoch: -1,
      expiresAtMs: value.committedAtMs + 5,
      topicId: null,
    }),
  );

const classicMember = fc.record({
  memberId,
  groupInstanceId: nullableText,
  clientId: text,
  clientHost: text,
  rebalanceTimeoutMs: fc.nat(),
  sessionTimeoutMs: fc.nat(),
  subscription: bytes,
  assignment: bytes,
});
const classicGroup = fc.record({
  protocolType: text,
  generation: int,
  protocol: nullableText,
  leader: nullableText,
  stateSinceMs: ms,
  members: fc.array(classicMember, { maxLength: 2 }),
});
const classicMetadata = fc.record({
  sessionTimeoutMs: fc.nat(),
  protocols: fc.array(fc.record({ name: text, metadata: bytes }), { maxLength: 2 }),
});
const memberMetadata = fc.record({
  instanceId: nullableText,
  rackId: nullableText,
  clientId: text,
  clientHost: text,
  subscribedTopicNames: fc.array(text, { maxLength: 2 }),
  subscribedTopicRegex: nullableText,
  rebalanceTimeoutMs: fc.nat(),
  serverAssignor: nullableText,
  classic: fc.option(classicMetadata, { nil: null }),
});
const currentAssignment = fc.record({
  memberEpoch: int,
  previousMemberEpoch: int,
  state: fc.constantFrom(0, 1, 2),
  assigned: partitions,
  pendingRevocation: partitions,
});
const subscribedTopics = fc
  .array(fc.tuple(topic, fc.record({ topicId: fc.constantFrom(...uuids), partitions: fc.nat() })))
  .map((entries) => new Map(entries));
const resolvedRegex = fc.record({
  topics: fc.array(text, { maxLength: 2 }),
  version: fc.nat(),
  resolvedAtMs: ms,
});

function recordOf<Kind extends WrittenRecord["kind"]>(
  kind: Kind,
  keys: Record<string, fc.Arbitrary<unknown>>,
  value: fc.Arbitrary<unknown>,
): fc.Arbitrary<WrittenRecord> {
  const record = {
    kind: fc.constant(kind),
    groupId,
    ...keys,
    value: fc.option(value, { nil: null, freq: 3 }),
  };
  return fc.record(record) as fc.Arbitrary<unknown> as fc.Arbitrary<WrittenRecord>;
}

const epoch = fc.record({ epoch: int });

export const recordsByKind = [
  recordOf("offset", { topic, partition: fc.nat(2) }, storedOffset),
  recordOf("classicGroup", {}, classicGroup),
  recordOf("groupEpoch", {}, epoch),
  recordOf("subscribedTopics", {}, subscribedTopics),
  recordOf("member", { memberId }, memberMetadata),
  recordOf("targetEpoch", {}, epoch),
  recordOf("targetAssignment", { memberId }, partitions),
  recordOf("currentAssignment", { memberId }, currentAssignment),
  recordOf("regex", { regex: fc.constantFrom("x.*", "y") }, resolvedRegex),
];

export const groupRecord = fc.oneof(...recordsByKind);
