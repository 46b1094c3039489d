// test: replaying records of groups gives the same state in one call or in many, with owned maps or not, and
// from a compacted log.
import fc from "fast-check";
import { describe, expect, it } from "vitest";
import { groupRecord } from "../../../test/support/coordinator/group-records.ts";
import { isCollected } from "../../../test/support/is-collected.ts";
import { silentLog } from "../../../test/support/silent-log.ts";
import type { ReplayEntry } from "../../machine/state-machine.ts";
import type { OwnedMaps } from "../shard/bucket-table.ts";
import { unpackRecord } from "../shard/coordinator-topic.ts";
import type { GroupImage, GroupRecord, StoredOffset, WrittenRecord } from "./group-image.ts";
import { createGroupMachine, type GroupTable, noGroups, replayGroupRecords } from "./group-machine.ts";
import { encodeGroupRecord } from "./record-codec.ts";

const entriesOf = (records: readonly GroupRecord[]): ReplayEntry<GroupRecord>[] =>
  records.map((record, offset) => ({ envelope: { offset, epoch: 1, timestamp: 0 }, record }));

function replay(records: readonly GroupRecord[], groups = noGroups, owned?: OwnedMaps): GroupTable {
  return replayGroupRecords(groups, entriesOf(records), owned);
}

function groupsOf(groups: GroupTable): Map<string, GroupImage> {
  const all = new Map([...groups.values()].map((group) => [group.groupId, group]));
  expect(groups.size).toBe(all.size);
  return all;
}

const many = fc.array(groupRecord, { maxLength: 40 });

describe("replaying records of groups", () => {
  it("in one call or in many gives equal states, and does not change earlier ones", () => {
    fc.assert(
      fc.property(many, fc.nat(40), (records, cut) => {
        const whole = groupsOf(replay(records));
        const half = replay(records.slice(0, cut));
        const before = structuredClone(groupsOf(half));
        expect(groupsOf(replay(records.slice(cut), half))).toEqual(whole);
        expect(groupsOf(half)).toEqual(before);
        const owned: OwnedMaps = new Set();
        let groups = noGroups;
        for (const record of records) groups = replay([record], groups, owned);
        expect(groupsOf(groups)).toEqual(whole);
        expect(noGroups.size).toBe(0);
      }),
      { seed: 4, numRuns: 300 },
    );
  });

  it("of transactions gives each partition its last offset that was committed", () => {
    fc.assert(
      fc.property(fc.array(transactionStep, { maxLength: 40 }), fc.nat(40), (records, cut) => {
        const half = replay(records.slice(0, cut));
        const before = structuredClone(groupsOf(half));
        const entries = entriesOf(records);
        const groups = replayGroupRecords(half, entries.slice(cut));
        expect(groupsOf(groups)).toEqual(groupsOf(replay(records)));
        expect(groupsOf(half)).toEqual(before);
        const owned: OwnedMaps = new Set();
        let loaded = noGroups;
        for (const entry of entries) loaded = replayGroupRecords(loaded, [entry], owned);
        expect(groupsOf(loaded)).toEqual(groupsOf(groups));
        expect(summaryOf(groups)).toEqual(expectedOffsets(records));
        for (const producerId of [1, 2]) {
          const isOpen = openRecords(records, producerId).length > 0;
          expect(groups.groupsInTransaction(producerId) !== null).toBe(isOpen);
        }
      }),
      { seed: 7, numRuns: 1_000 },
    );
  });

  it("from a compacted log, with the last record of each key, gives the same groups", () => {
    fc.assert(
      fc.property(fc.array(fc.integer({ min: 0, max: 5 }), { maxLength: 30 }), many, (choices, drawn) => {
        const records = lives(choices, drawn);
        const last = new Map(records.map((record, at) => [keyOf(record), at]));
        const kept = records.filter((record, at) => last.get(keyOf(record)) === at);
        expect(groupsOf(replay(kept))).toEqual(groupsOf(replay(records)));
        // Compaction removes the tombstones later.
        const old = kept.filter(({ value }) => value !== null);
        expect(groupsOf(replay(old))).toEqual(groupsOf(replay(records)));
      }),
      { seed: 5, numRuns: 300 },
    );
  });

  it("of tombstones creates no group", () => {
    fc.assert(
      fc.property(many, (records) => {
        const ends = records.map((record) => ({ ...record, value: null }));
        expect(groupsOf(replay(ends)).size).toBe(0);
      }),
      { seed: 6, numRuns: 100 },
    );
  });

  it("of a group that was deleted and created again has nothing of the first one", () => {
    const groupId = "g";
    const value = {
      offset: 5,
      leaderEpoch: -1,
      metadata: "",
      committedAtMs: 1,
      expiresAtMs: -1,
      topicId: null,
    };
    const commit = { kind: "offset", groupId, topic: "t", partition: 0, value } as const;
    const members = { kind: "groupEpoch", groupId, value: { epoch: 3 } } as const;
    const groups = replay([commit, members, { ...members, value: null }, { ...commit, value: null }]);
    expect(groups.get(groupId)).toBeNull();
    const again = replay([{ ...commit, partition: 1 }], groups).get(groupId);
    expect(again).toMatchObject({ classic: null, consumer: null });
    expect([...again!.offsets.get("t")!.keys()]).toEqual([1]);
  });

  it("skips records of other kinds", () => {
    expect(replay([{ kind: "other" }])).toBe(noGroups);
  });
});

// ---- Transactions ----

const offsetOf = (offset: number): StoredOffset => {
  return { offset, leaderEpoch: -1, metadata: "", committedAtMs: 1, expiresAtMs: -1, topicId: null };
};

/** Commits and deletions of offsets, with and without a transaction, and markers. */
const transactionStep: fc.Arbitrary<GroupRecord> = fc.oneof(
  fc
    .record({
      groupId: fc.constantFrom("a", "b"),
      topic: fc.constantFrom("t", "u"),
      partition: fc.nat(1),
      value: fc.option(fc.nat(99).map(offsetOf), { nil: null, freq: 6 }),
      producerId: fc.constantFrom(0, 1, 2),
    })
    .map(({ producerId, ...record }): GroupRecord => {
      const offset = { kind: "offset", ...record } as const;
      const isPlain = producerId === 0 || record.value === null;
      return isPlain ? offset : { ...offset, producer: { producerId, producerEpoch: 0 } };
    }),
  fc
    .record({ producerId: fc.constantFrom(1, 2), isCommit: fc.boolean() })
    .map((end): GroupRecord => ({ kind: "transactionEnd", producerEpoch: 1, coordinatorEpoch: 1, ...end })),
);

const producerOf = (record: GroupRecord): number =>
  record.kind === "offset" ? (record.producer?.producerId ?? 0) : 0;

/** The offsets of the producer after its last marker. */
function openRecords(records: readonly GroupRecord[], producerId: number): GroupRecord[] {
  const ended = records.findLastIndex(
    (record) => record.kind === "transactionEnd" && record.producerId === producerId,
  );
  return records.slice(ended + 1).filter((record) => producerOf(record) === producerId);
}

/** What each partition has: of all offsets that took effect, the one that was written last. */
function expectedOffsets(records: readonly GroupRecord[]): Record<string, number> {
  const found = new Map<string, number | undefined>();
  records.forEach((record, at) => {
    if (record.kind !== "offset") return;
    const producerId = producerOf(record);
    const end = records
      .slice(at)
      .find((one) => one.kind === "transactionEnd" && one.producerId === producerId);
    const isInEffect = producerId === 0 || (end?.kind === "transactionEnd" && end.isCommit);
    const { groupId, topic, partition, value } = record;
    if (isInEffect) found.set(`${groupId} ${topic} ${partition}`, value?.offset);
  });
  return Object.fromEntries(
    [...found].flatMap(([key, offset]) => (offset === undefined ? [] : [[key, offset]])),
  );
}

function summaryOf(groups: GroupTable): Record<string, number> {
  const found: [string, number][] = [];
  for (const { groupId, offsets } of groups.values())
    for (const [topic, partitions] of offsets)
      for (const [partition, { offset }] of partitions)
        found.push([`${groupId} ${topic} ${partition}`, offset]);
  return Object.fromEntries(found);
}

const keyOf = (record: WrittenRecord): string =>
  Buffer.from(unpackRecord(encodeGroupRecord(record)).key).toString("hex");

/**
 * Records in an order in which a coordinator writes them: a group of the consumer protocol begins with its
 * epoch, its members say what they are before they have anything, and it ends with tombstones for all.
 */
function lives(choices: readonly number[], drawn: readonly WrittenRecord[]): WrittenRecord[] {
  const records: WrittenRecord[] = [];
  const alive = new Map<string, WrittenRecord>();
  const write = (record: WrittenRecord): void => {
    records.push(record);
    if (record.value === null) alive.delete(keyOf(record));
    else alive.set(keyOf(record), record);
  };
  drawn.forEach((record, at) => {
    const { groupId } = record;
    const ofGroup = [...alive.values()].filter((one) => one.groupId === groupId && isOfConsumers(one));
    if (choices[at] === 0) {
      // The tombstone of the epoch is the last one.
      for (const one of ofGroup) if (one.kind !== "groupEpoch") write({ ...one, value: null });
      const epoch = ofGroup.find(({ kind }) => kind === "groupEpoch");
      if (epoch !== undefined) write({ ...epoch, value: null } as WrittenRecord);
      return;
    }
    if (isOfConsumers(record)) {
      if (record.value === null) return;
      if (ofGroup.length === 0) write({ kind: "groupEpoch", groupId, value: { epoch: at } });
    }
    if (record.kind === "currentAssignment") {
      const { memberId } = record;
      const isKnown = ofGroup.some((one) => one.kind === "member" && one.memberId === memberId);
      if (!isKnown) return;
    }
    write(record);
  });
  return records;
}

const isOfConsumers = ({ kind }: WrittenRecord): boolean => kind !== "offset" && kind !== "classicGroup";

it("loading keeps nothing of a group that the log deletes", async () => {
  const machine = createGroupMachine("groups", silentLog, () => true);
  let groups = noGroups;
  const load = (value: StoredOffset | null): void => {
    const record: GroupRecord = { kind: "offset", groupId: "g", topic: "t", partition: 0, value };
    groups = machine.replay(groups, entriesOf([record])).state;
  };
  load({ offset: 1, leaderEpoch: 0, metadata: "", committedAtMs: 1, expiresAtMs: -1, topicId: null });
  const offsets = new WeakRef(groups.get("g")!.offsets);
  load(null);
  await expect.poll(() => isCollected(offsets)).toBe(true);
  expect(machine.replay(groups, []).state.size).toBe(0);
});
