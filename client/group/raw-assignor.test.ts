// test: raw assignors, and what a member reports about its joins, commits, fetches and heartbeats.
import { describe, expect, it } from "vitest";
import { sleep } from "../../base/with-timeout.ts";
import { encodeAssignment } from "../../proto/kafka/consumer-protocol.ts";
import { GroupFixture } from "../../test/support/fakes/group-fixture.ts";
import type { ConsumerActivity } from "../events.ts";
import type { RawAssignor } from "./assignors/assignor.ts";

describe("a raw assignor", () => {
  /** Each member asks for one partition of "t", in a format of its own, and also gets one of "other". */
  const wishing = (fixture: GroupFixture, partition: number): RawAssignor => ({
    name: "wishes",
    subscription: () => Uint8Array.of(partition),
    assign: async ({ members, partitionCounts }) => {
      expect(partitionCounts.get("t")).toBe(4);
      await sleep(fixture.cluster.client.clock, 300);
      const assignments = members.map(({ memberId, subscription }) => {
        const assignedPartitions = ["t", "other"].map((topic) => ({ topic, partitions: [...subscription] }));
        return [memberId, encodeAssignment({ assignedPartitions, userData: null })] as const;
      });
      return new Map(assignments);
    },
  });

  it("exchanges its own bytes, and its members read only the topics that they subscribe to", async () => {
    const fixture = new GroupFixture("classic");
    fixture.cluster.addTopic("other", 4);
    for (const topic of ["t", "other"]) for (let n = 0; n < 4; n++) fixture.write(topic, n);
    const readings = [1, 3].map((partition) => fixture.read({ assignors: [wishing(fixture, partition)] }));
    await fixture.until(() => readings.every(({ seen }) => seen.length > 0));
    await fixture.world.runFor(2_000);
    expect(readings.map(({ seen }) => seen)).toEqual([["t 1 0"], ["t 3 0"]]);
    await fixture.close();
  });

  it("ends the membership with its error", async () => {
    const fixture = new GroupFixture("classic");
    const error = new Error("no plan");
    const { ended } = fixture.read({
      assignors: [{ ...wishing(fixture, 0), assign: () => Promise.reject(error) }],
    });
    expect(await fixture.world.run(ended)).toBe(error);
    await fixture.close();
  });
});

describe("a member", () => {
  it("reports each rebalance once, with its leader, and the offsets that it commits", async () => {
    const fixture = new GroupFixture("classic", { partitions: 1 });
    fixture.write("t", 0, 3);
    const { events, seen, consumer } = fixture.read();
    await fixture.until(() => seen.length === 3);
    fixture.read();
    const joins = () => events.filter(({ kind }) => kind === "groupJoined" || kind === "groupRejoining");
    await fixture.until(() => joins().length === 3);
    const { memberId } = consumer.groupMetadata();
    expect(joins()).toMatchObject([
      { kind: "groupJoined", leaderId: memberId },
      { kind: "groupRejoining", memberId },
      { kind: "groupJoined", leaderId: memberId },
    ]);
    const commits = events.filter((event) => event.kind === "offsetsCommitted");
    expect(commits.at(-1)!.offsets).toEqual([{ topic: "t", partition: 0, offset: 3 }]);
    await fixture.close();
  });

  it.each(["classic", "consumer"] as const)(
    "reports fetches and heartbeats of the %s protocol",
    async (protocol) => {
      const fixture = new GroupFixture(protocol, { partitions: 1 });
      const activity: ConsumerActivity[] = [];
      const { consumer } = fixture.read({ onActivity: (one) => activity.push(one) });
      await fixture.world.runFor(5_000);
      const { memberId, generationOrMemberEpoch } = consumer.groupMetadata();
      expect(activity).toContainEqual({ kind: "heartbeat", memberId, generationOrMemberEpoch });
      const [started, answered] = activity.filter(({ kind }) => kind !== "heartbeat");
      expect(started).toEqual({ kind: "fetchStarted", broker: expect.any(Number) });
      expect(answered).toEqual({ ...started, kind: "fetchAnswered", durationMs: expect.any(Number) });
      await fixture.close();
    },
  );
});
