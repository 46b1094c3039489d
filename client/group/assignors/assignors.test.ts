// test: the assignors: whether their assignments are valid, even and sticky, and the user data of the sticky
// assignor.
import fc from "fast-check";
import { describe, expect, it } from "vitest";
import {
  sortPartitions,
  type TopicPartition,
  topicPartitionKey,
  topicPartitionKeys,
} from "../../topic-partition.ts";
import { type Assignor, type AssignorInput, type AssignorMember, isCooperative } from "./assignor.ts";
import { knownAssignors } from "./known-assignors.ts";
import { decodeStickyData, encodeStickyData } from "./sticky-assignors.ts";

const { range, roundRobin, sticky, cooperativeSticky } = knownAssignors;
const topicNames = ["a", "b", "c", "d"];

function member(
  memberId: string,
  topics: readonly string[],
  more: Partial<AssignorMember> = {},
): AssignorMember {
  const defaults = {
    groupInstanceId: null,
    userData: null,
    ownedPartitions: [],
    generationId: -1,
    rackId: null,
  };
  return { memberId, topics, ...defaults, ...more };
}

const questions = fc
  .record({
    counts: fc.array(fc.integer({ min: 0, max: 9 }), { minLength: 4, maxLength: 4 }),
    members: fc.array(
      fc.record({
        topics: fc.uniqueArray(fc.constantFrom(...topicNames), { minLength: 1, maxLength: 4 }),
        isStatic: fc.boolean(),
      }),
      { minLength: 1, maxLength: 7 },
    ),
  })
  .map(
    ({ counts, members }): AssignorInput => ({
      partitionCounts: new Map(
        topicNames.map((name, index) => [name, counts[index]!] as const).filter(([, count]) => count > 0),
      ),
      members: members.map(({ topics, isStatic }, index) =>
        member(`m${index}`, topics, { groupInstanceId: isStatic ? `i${index}` : null }),
      ),
    }),
  );

type Assignment = ReadonlyMap<string, readonly TopicPartition[]>;

/** Every subscribed partition has exactly one owner, a subscriber. With `isPartial` some may have none. */
function expectValid(input: AssignorInput, assignment: Assignment, isPartial = false): void {
  const seen = new Set<string>();
  for (const { memberId, topics } of input.members) {
    for (const partition of assignment.get(memberId)!) {
      expect(topics).toContain(partition.topic);
      expect(seen.has(topicPartitionKey(partition))).toBe(false);
      seen.add(topicPartitionKey(partition));
    }
  }
  const subscribed = new Set(input.members.flatMap((item) => item.topics));
  let count = 0;
  for (const [topic, partitions] of input.partitionCounts) if (subscribed.has(topic)) count += partitions;
  if (!isPartial) expect(seen.size).toBe(count);
}

/** No chain of moves leads from a member to one with at least two partitions fewer. */
function expectEven(input: AssignorInput, assignment: Assignment): void {
  const load = (id: string): number => assignment.get(id)!.length;
  for (const { memberId: start } of input.members) {
    const reached = new Set([start]);
    for (const from of reached) {
      for (const other of input.members) {
        if (assignment.get(from)!.some(({ topic }) => other.topics.includes(topic)))
          reached.add(other.memberId);
      }
    }
    for (const other of reached) expect(load(start) - load(other)).toBeLessThan(2);
  }
}

/** The question for the next generation, whose members report this assignment as their last. */
function nextInput(
  input: AssignorInput,
  assignment: Assignment,
  generationId: number,
  assignor: Assignor,
): AssignorInput {
  const members = input.members.map((item) => {
    const lastAssignment = assignment.get(item.memberId) ?? [];
    return {
      ...item,
      generationId,
      ownedPartitions: assignor.rebalance === "cooperative" ? lastAssignment : [],
      userData: assignor.userData({ lastAssignment, lastGenerationId: generationId }),
    };
  });
  return { ...input, members };
}

/** Whether the member has no other partitions in the second assignment than in the first. */
function isSubset(memberId: string, some: Assignment, all: Assignment): boolean {
  return topicPartitionKeys(some.get(memberId)!).isSubsetOf(topicPartitionKeys(all.get(memberId)!));
}

/** "a0,b1" for partition 0 of a and partition 1 of b. */
const listOf = (assignment: Assignment, memberId: string): string =>
  assignment
    .get(memberId)!
    .map(({ topic, partition }) => `${topic}${partition}`)
    .join();

describe("assignors", () => {
  it.each([range, roundRobin, sticky, cooperativeSticky])(
    "$name: every partition once, to a subscriber",
    (assignor) => {
      fc.assert(fc.property(questions, (input) => expectValid(input, assignor.assign(input))));
    },
  );

  it.each([sticky, cooperativeSticky])("$name: as even as subscriptions allow", (assignor) => {
    const check = (input: AssignorInput): void => expectEven(input, assignor.assign(input));
    fc.assert(fc.property(questions, check), { numRuns: 300 });
  });

  it.each([sticky, cooperativeSticky])("$name: nothing moves when nothing has changed", (assignor) => {
    const check = (input: AssignorInput): void => {
      const first = assignor.assign(input);
      const second = assignor.assign(nextInput(input, first, 1, assignor));
      for (const { memberId } of input.members) {
        expect(isSubset(memberId, first, second) && isSubset(memberId, second, first)).toBe(true);
      }
    };
    fc.assert(fc.property(questions, check));
  });

  it.each([sticky, cooperativeSticky])(
    "$name: a new or a lost member moves no more than needed",
    (assignor) => {
      const check = (size: number, count: number): void => {
        const members = Array.from({ length: size }, (_, index) => member(`m${index}`, ["a"]));
        const input = { members, partitionCounts: new Map([["a", count]]) };
        const first = assignor.assign(input);
        const withNew = { ...input, members: [...members, member("new", ["a"])] };
        const second = assignor.assign(nextInput(withNew, first, 1, assignor));
        // The others only give partitions to the new member.
        for (const { memberId } of members) expect(isSubset(memberId, second, first)).toBe(true);
        const withoutOne = nextInput({ ...input, members: members.slice(1) }, first, 1, assignor);
        const third = assignor.assign(withoutOne);
        for (const { memberId } of members.slice(1)) expect(isSubset(memberId, first, third)).toBe(true);
        expectEven(withoutOne, third);
      };
      fc.assert(fc.property(fc.integer({ min: 2, max: 8 }), fc.integer({ min: 1, max: 40 }), check));
    },
  );

  it("cooperative-sticky waits for owned partitions, and is even after a few generations", () => {
    const check = (input: AssignorInput, earlier: AssignorInput): void => {
      // The members own partitions that they got for other subscriptions.
      const former = cooperativeSticky.assign(earlier);
      let current = nextInput(input, former, 1, cooperativeSticky);
      let assignment: Assignment = cooperativeSticky.assign(current);
      expectValid(current, assignment, true);
      for (const { memberId } of current.members) {
        const others = current.members.filter((other) => other.memberId !== memberId);
        const owned = topicPartitionKeys(others.flatMap((other) => other.ownedPartitions));
        expect(topicPartitionKeys(assignment.get(memberId)!).isDisjointFrom(owned)).toBe(true);
      }
      // A partition that was revoked may make room for another move.
      for (let generation = 2; generation <= 6; generation++) {
        current = nextInput(input, assignment, generation, cooperativeSticky);
        assignment = cooperativeSticky.assign(current);
      }
      expectValid(input, assignment);
      expectEven(input, assignment);
    };
    fc.assert(fc.property(questions, questions, check));
  });

  it("give a partition that two members claim to the one with the newer generation", () => {
    const assign = (first: number, second: number): Assignment => {
      const userData = (generationId: number) =>
        encodeStickyData([{ topic: "a", partition: 0 }], generationId);
      const members = [
        member("m1", ["a"], { userData: userData(first) }),
        member("m2", ["a"], { userData: userData(second) }),
      ];
      return sticky.assign({ partitionCounts: new Map([["a", 1]]), members });
    };
    expect(listOf(assign(3, 4), "m2")).toBe("a0");
    expect(listOf(assign(4, 3), "m1")).toBe("a0");
    expect(listOf(assign(4, 4), "m1"), "neither, so the first member gets it").toBe("a0");
  });

  it("range assigns equal topics alike, to static members first, as Kafka does", () => {
    const topics = ["a", "b"];
    const members = [
      member("c2", topics),
      member("c1", topics),
      member("x", topics, { groupInstanceId: "i" }),
    ];
    const counts = { a: 4, b: 4 };
    const assignment = range.assign({ members, partitionCounts: new Map(Object.entries(counts)) });
    const lists = ["x", "c1", "c2"].map((id) => listOf(assignment, id));
    expect(lists).toEqual(["a0,a1,b0,b1", "a2,b2", "a3,b3"]);
  });

  it("roundrobin assigns as in the example in the documentation of Kafka's RoundRobinAssignor", () => {
    const members = [member("c1", ["a"]), member("c2", ["a", "b"]), member("c3", ["a", "b", "c"])];
    const counts = { a: 1, b: 2, c: 3 };
    const assignment = roundRobin.assign({ members, partitionCounts: new Map(Object.entries(counts)) });
    const lists = ["c1", "c2", "c3"].map((id) => listOf(assignment, id));
    expect(lists).toEqual(["a0", "b0", "b1,c0,c1,c2"]);
  });

  it("make a member cooperative only if all of its assignors are", () => {
    expect(isCooperative([range, cooperativeSticky])).toBe(false);
    expect(isCooperative([cooperativeSticky])).toBe(true);
  });
});

describe("the user data of the sticky assignor", () => {
  const partitions = [
    { topic: "b", partition: 1 },
    { topic: "a", partition: 7 },
    { topic: "b", partition: 0 },
  ];

  it("is decoded as it was encoded", () => {
    const decoded = decodeStickyData(encodeStickyData(partitions, 9));
    expect(decoded).toEqual({ partitions: sortPartitions(partitions), generationId: 9 });
  });

  it("has no generation in version 0, and is ignored if it cannot be decoded", () => {
    const version0 = Buffer.from(encodeStickyData(partitions, 9)).subarray(0, -4);
    expect(decodeStickyData(version0)).toEqual({ partitions: sortPartitions(partitions), generationId: -1 });
    expect(decodeStickyData(Buffer.from("00000009ffff", "hex"))).toBe(null);
  });
});
