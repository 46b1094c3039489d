// test: what only one of the two group protocols has. The classic one: cooperative rebalances, assignors,
// fencing by instance id, old brokers. The consumer protocol: patterns that the broker matches, epochs, the
// fallback to the classic one. Also a run of handlers during a rebalance.
import { describe, expect, it } from "vitest";
import { ErrorCode } from "../../proto/errors.ts";
import { GroupFixture, type Reading } from "../../test/support/fakes/group-fixture.ts";
import type { Assignor } from "./assignors/assignor.ts";

const share = (reading: Reading): number => reading.consumer.assignment().length;

function refuseHeartbeats({ cluster }: GroupFixture, code: number): void {
  cluster.fault = ({ api }) => (api === "ConsumerGroupHeartbeat" ? { kind: "code", code } : null);
}

describe("the classic protocol", () => {
  it("revokes only the partitions that move, with a cooperative assignor", async () => {
    const fixture = new GroupFixture("classic");
    const assignors = ["cooperativeSticky"] as const;
    const one = fixture.read({ assignors });
    await fixture.until(() => share(one) === 4);
    const two = fixture.read({ assignors });
    await fixture.until(() => share(one) === 2 && share(two) === 2);
    expect(one.log).toEqual(["+t0,t1,t2,t3", "-t2,t3"]);
    expect(two.log).toEqual(["+t2,t3"]);
    await fixture.world.run(one.consumer.close());
    await fixture.until(() => share(two) === 4);
    expect(two.log).toEqual(["+t2,t3", "+t0,t1"]);
    await fixture.close();
  });

  it("revokes all partitions by default, with Kafka's default assignors", async () => {
    const fixture = new GroupFixture("classic");
    // The range assignor sorts members by their ids, which begin with the client id.
    const one = fixture.read({ clientId: "a" });
    await fixture.until(() => share(one) === 4);
    const two = fixture.read({ clientId: "b" });
    await fixture.until(() => share(one) === 2 && share(two) === 2);
    expect(one.log).toEqual(["+t0,t1,t2,t3", "-t0,t1,t2,t3", "+t0,t1"]);
    const join = fixture.cluster.requests.find(({ api }) => api === "JoinGroup")!.body;
    expect(join.protocols.map((item: { name: string }) => item.name)).toEqual([
      "range",
      "cooperative-sticky",
    ]);
    expect(join).toMatchObject({
      protocolType: "consumer",
      sessionTimeoutMs: 3_000,
      rebalanceTimeoutMs: 4_000,
    });
    await fixture.close();
  });

  it.each(["roundRobin", "sticky", "cooperativeSticky"] as const)("assigns with %s", async (name) => {
    const fixture = new GroupFixture("classic", { partitions: 7 });
    const readings = [1, 2, 3].map(() => fixture.read({ assignors: [name] }));
    await fixture.until(() => fixture.isDivided(readings) && readings.every((one) => share(one) >= 2));
    await fixture.world.run(readings[0]!.consumer.close());
    await fixture.until(() => fixture.isDivided(readings.slice(1)));
    await fixture.close();
  });

  it("assigns with an assignor of the program, and refuses an invalid assignment", async () => {
    const fixture = new GroupFixture("classic");
    const own: Assignor = {
      name: "all-to-the-first",
      rebalance: "eager",
      userData: () => null,
      assign: ({ members, partitionCounts }) => {
        const count = partitionCounts.get("t")!;
        const all = Array.from({ length: count }, (_, partition) => ({ topic: "t", partition }));
        return new Map([[members.map((item) => item.memberId).sort()[0]!, all]]);
      },
    };
    const two = [fixture.read({ assignors: [own] }), fixture.read({ assignors: [own] })];
    await fixture.until(() => fixture.isDivided(two) && fixture.groups.members("g").length === 2);
    expect(two.map(share).sort()).toEqual([0, 4]);
    await fixture.close();
    const twice: Assignor = {
      ...own,
      assign: ({ members }) => {
        const topicPartition = { topic: "t", partition: 0 };
        return new Map(members.map((item) => [item.memberId, [topicPartition, topicPartition]]));
      },
    };
    const wrong = fixture.read({ assignors: [twice] });
    expect(await fixture.world.run(wrong.ended)).toMatchObject({ code: "INVALID_OPTION" });
    await fixture.close();
  });

  it("lets the leader tell each member something, and assigns anew when a member asks for it", async () => {
    const fixture = new GroupFixture("classic");
    const heard: string[] = [];
    const ofMember = (name: string): Assignor => ({
      name: "own",
      rebalance: "cooperative",
      userData: () => Buffer.from(name),
      assign: ({ members, partitionCounts }) => {
        const all = Array.from({ length: partitionCounts.get("t")! }, (_, partition) => partition);
        const first = members.find((member) => Buffer.from(member.userData!).toString() === "first")!;
        return new Map([[first.memberId, all.map((partition) => ({ topic: "t", partition }))]]);
      },
      assignmentData: (memberId) => Buffer.from(`you are ${memberId}`),
      onAssignment: (assigned, data) => heard.push(`${name}: ${assigned.length}, ${Buffer.from(data!)}`),
    });
    const one = fixture.read({ assignors: [ofMember("first")] });
    await fixture.until(() => share(one) === 4);
    const { memberId } = one.consumer.groupMetadata();
    expect(heard).toEqual([`first: 4, you are ${memberId}`]);
    one.consumer.rejoin("the program wants it");
    await fixture.until(() => heard.length === 2);
    expect(one.log).toEqual(["+t0,t1,t2,t3"]);
    await fixture.close();
  });

  it("fences a member when another one joins with its instance id", async () => {
    const fixture = new GroupFixture("classic");
    const one = fixture.read({ groupInstanceId: "same" });
    await fixture.until(() => share(one) === 4);
    const two = fixture.read({ groupInstanceId: "same" });
    expect(await fixture.world.run(one.ended)).toMatchObject({ errorName: "FENCED_INSTANCE_ID" });
    expect(one.log.at(-1)).toBe("!t0,t1,t2,t3");
    await fixture.until(() => share(two) === 4);
    await fixture.close();
  });

  it("keeps a static member that joined again while a commit with its old id was on its way", async () => {
    const fixture = new GroupFixture("classic", { partitions: 1 });
    fixture.write("t", 0, 3);
    const one = fixture.read({ groupInstanceId: "same", autoCommit: false });
    await fixture.until(() => one.seen.length === 3);
    const { memberId } = one.consumer.groupMetadata();
    // The commit arrives after the next join, and is refused since the instance has another member id then.
    fixture.cluster.fault = ({ api }) => (api === "OffsetCommit" ? { kind: "delay", ms: 1_000 } : null);
    const commit = one.consumer.commit();
    await fixture.world.runFor(10);
    fixture.groups.expire("g", memberId);
    await expect(fixture.world.run(commit)).rejects.toMatchObject({ code: "COMMIT_FENCED" });
    await fixture.until(() => share(one) === 1);
    expect(one.consumer.groupMetadata().memberId).not.toBe(memberId);
    await fixture.close();
    expect(await fixture.world.run(one.ended)).toBe(null);
  });

  it("works with old versions of its requests", async () => {
    const versions = {
      FindCoordinator: 0,
      JoinGroup: 0,
      SyncGroup: 0,
      Heartbeat: 0,
      LeaveGroup: 0,
      OffsetCommit: 2,
      OffsetFetch: 1,
    };
    for (const given of [
      versions,
      { JoinGroup: 4, OffsetFetch: 7, LeaveGroup: 3, FindCoordinator: 3, OffsetCommit: 6 },
    ]) {
      const fixture = new GroupFixture("classic", { versions: given });
      const readings = [fixture.read(), fixture.read()];
      await fixture.until(() => fixture.isDivided(readings) && readings.every((one) => share(one) === 2));
      fixture.write("t", 0, 3);
      await fixture.until(() => fixture.groups.committed("g", "t", 0) === 3);
      await fixture.close();
      expect(fixture.groups.members("g").length).toBe(0);
    }
  });

  it("retries while the coordinator loads", async () => {
    const fixture = new GroupFixture("classic");
    let left = 3;
    fixture.cluster.fault = ({ api }) => {
      if (!["JoinGroup", "SyncGroup", "OffsetFetch"].includes(api) || left-- <= 0) return null;
      const errorCode = ErrorCode.COORDINATOR_LOAD_IN_PROGRESS;
      return {
        kind: "answer",
        body: api === "OffsetFetch" ? { groups: [{ groupId: "g", errorCode }] } : { errorCode },
      };
    };
    const one = fixture.read();
    await fixture.until(() => share(one) === 4);
    await fixture.close();
  });

  it.each([
    ["as often as an Ottla broker requests", null, 200, 200],
    ["every 3 s if the broker requests nothing", null, 0, 3_000],
    ["as the program says", 1_000, 200, 1_000],
  ])("sends heartbeats %s", async (_how, heartbeatIntervalMs, preferredMs, everyMs) => {
    const fixture = new GroupFixture("classic");
    fixture.cluster.fault = ({ api, body }) => {
      if (api !== "Heartbeat") return null;
      const { asksForInterval } = body as { asksForInterval: boolean };
      const response = { errorCode: 0, heartbeatIntervalMs: asksForInterval ? preferredMs : 0 };
      return { kind: "answer", body: response };
    };
    const one = fixture.read({ heartbeatIntervalMs, sessionTimeoutMs: 60_000 });
    await fixture.until(() => share(one) === 4);
    await fixture.world.runFor(1_000);
    const before = fixture.cluster.count("Heartbeat");
    await fixture.world.runFor(12_000);
    const expected = 12_000 / everyMs;
    expect(fixture.cluster.count("Heartbeat") - before).toBeGreaterThan(0.9 * expected - 1);
    expect(fixture.cluster.count("Heartbeat") - before).toBeLessThanOrEqual(expected + 1);
    await fixture.close();
  });

  it("backs off while the group rebalances without end", async () => {
    const fixture = new GroupFixture("classic");
    fixture.cluster.fault = ({ api }) =>
      api === "SyncGroup" ? { kind: "answer", body: { errorCode: ErrorCode.REBALANCE_IN_PROGRESS } } : null;
    fixture.read();
    await fixture.world.runFor(20_000);
    expect(fixture.cluster.count("JoinGroup")).toBeLessThan(80);
    await fixture.close();
  });
});

describe("the consumer protocol", () => {
  it("reports everything once, then only changes, and acknowledges revoked partitions", async () => {
    const fixture = new GroupFixture("consumer");
    const one = fixture.read({ remoteAssignor: "uniform", rack: "r1" });
    await fixture.until(() => share(one) === 4);
    await fixture.world.runFor(2_000);
    const bodies = fixture.cluster.requests
      .filter(({ api }) => api === "ConsumerGroupHeartbeat")
      .map(({ body }) => body);
    expect(bodies[0]).toMatchObject({
      memberEpoch: 0,
      rackId: "r1",
      serverAssignor: "uniform",
      subscribedTopicNames: ["t"],
      topicPartitions: [],
      rebalanceTimeoutMs: 4_000,
    });
    expect(bodies[1].topicPartitions[0].partitions).toEqual([0, 1, 2, 3]);
    for (const body of bodies.slice(2)) {
      expect(body).toMatchObject({
        subscribedTopicNames: null,
        topicPartitions: null,
        rebalanceTimeoutMs: -1,
      });
    }
    const two = fixture.read();
    await fixture.until(() => share(one) === 2 && share(two) === 2);
    expect(one.log).toEqual(["+t0,t1,t2,t3", expect.stringMatching(/^-t\d,t\d$/)]);
    await fixture.close();
    expect(fixture.groups.members("g").length).toBe(0);
  });

  it("lets the broker match a pattern, and looks up the names of the assigned topics", async () => {
    const fixture = new GroupFixture("consumer");
    fixture.cluster.addTopic("orders-1", 1);
    const one = fixture.read({ subscribe: { re2: "orders-.*" } });
    await fixture.until(() => share(one) === 1);
    fixture.cluster.addTopic("orders-2", 2);
    await fixture.until(() => share(one) === 3);
    fixture.write("orders-2", 1, 1);
    await fixture.until(() => one.seen.includes("orders-2 1 0"));
    await fixture.close();
  });

  it("falls back to the classic protocol if the brokers or the group do not support it", async () => {
    const old = new GroupFixture("classic");
    const one = old.read();
    await old.until(() => share(one) === 4);
    expect(old.cluster.count("ConsumerGroupHeartbeat")).toBe(0);
    await old.close();

    for (const code of [ErrorCode.UNSUPPORTED_VERSION, ErrorCode.GROUP_ID_NOT_FOUND]) {
      const fixture = new GroupFixture("consumer");
      refuseHeartbeats(fixture, code);
      const two = fixture.read({ groupId: "h" });
      await fixture.until(() => fixture.groups.shard.classic.find("h")?.members.size === 1);
      await fixture.until(() => share(two) === 4);
      await fixture.close();
    }
    const strict = old.read({ groupProtocol: "consumer" });
    expect(await old.world.run(strict.ended)).toMatchObject({ code: "UNSUPPORTED_BY_BROKER" });
    await old.close();
  });

  it("is not used if assignors are given", async () => {
    const fixture = new GroupFixture("consumer");
    const one = fixture.read({ assignors: ["range"] });
    await fixture.until(() => share(one) === 4);
    expect(fixture.cluster.count("ConsumerGroupHeartbeat")).toBe(0);
    await fixture.close();
    const consumer = fixture.make({ groupProtocol: "classic" });
    await expect(consumer.subscribe({ re2: "x" })).rejects.toMatchObject({ code: "INVALID_OPTION" });
  });

  it("waits until the group has released a static member that died", async () => {
    const fixture = new GroupFixture("consumer");
    refuseHeartbeats(fixture, ErrorCode.UNRELEASED_INSTANCE_ID);
    const one = fixture.read();
    await fixture.world.runFor(3_000);
    expect(share(one)).toBe(0);
    fixture.cluster.fault = () => null;
    await fixture.until(() => share(one) === 4);
    await fixture.close();
  });

  it.each([ErrorCode.UNSUPPORTED_ASSIGNOR, ErrorCode.INVALID_REGULAR_EXPRESSION])(
    "fails with error %i, which a retry cannot help",
    async (code) => {
      const fixture = new GroupFixture("consumer");
      refuseHeartbeats(fixture, code);
      const one = fixture.read();
      expect(await fixture.world.run(one.ended)).toMatchObject({ code });
      await fixture.close();
    },
  );

  it("commits again with the new epoch when the old one is stale", async () => {
    const fixture = new GroupFixture("consumer", { partitions: 1 });
    const one = fixture.read({ autoCommit: false });
    fixture.write("t", 0, 2);
    await fixture.until(() => one.seen.length === 2);
    const { memberId } = one.consumer.groupMetadata();
    const epoch = () => fixture.groups.shard.store.group("g")!.consumer!.members.get(memberId)!.memberEpoch;
    const old = epoch();
    // After this, the next commit need not wait for metadata.
    await fixture.world.run(one.consumer.commit([{ topic: "t", partition: 0, offset: 1 }]));
    // A second member raises the epoch. The commit starts before the heartbeat response with it arrives.
    fixture.read({ autoCommit: false });
    await fixture.until(() => epoch() > old);
    await fixture.world.run(one.consumer.commit());
    const commits = fixture.cluster.requests.filter(({ api }) => api === "OffsetCommit");
    expect(commits.map(({ body }) => body.generationIdOrMemberEpoch)).toEqual([old, old, epoch()]);
    expect(fixture.groups.committed("g", "t", 0)).toBe(2);
    expect(one.log).toEqual(["+t0"]);
    await fixture.close();
  });
});

describe("a run of handlers", () => {
  it("commits processed records, and finishes those in work before a partition is revoked", async () => {
    const fixture = new GroupFixture("classic", { partitions: 2 });
    const consumer = fixture.make();
    const handled: string[] = [];
    let hold: Promise<void> = Promise.resolve();
    let release: () => void = () => {};
    await fixture.world.run(consumer.subscribe(["t"]));
    const running = consumer.run({
      eachRecord: async ({ partition, offset }) => {
        await hold;
        handled.push(`${partition}/${offset}`);
      },
    });
    fixture.write("t", 0, 3);
    fixture.write("t", 1, 2);
    await fixture.until(() => handled.length === 5);
    await fixture.until(() => [0, 1].map((at) => fixture.groups.committed("g", "t", at)).join() === "3,2");

    hold = new Promise((resolve) => {
      release = resolve;
    });
    fixture.write("t", 0, 1);
    fixture.write("t", 1, 1);
    const other = fixture.read();
    await fixture.world.runFor(800);
    // Records in work are processed and committed before a partition is revoked.
    expect(share(other)).toBe(0);
    release();
    await fixture.until(() => share(other) === 1 && consumer.assignment().length === 1);
    expect(handled).toHaveLength(7);
    expect([0, 1].map((at) => fixture.groups.committed("g", "t", at))).toEqual([4, 3]);
    expect(other.seen).toEqual([]);
    await fixture.world.run(consumer.close());
    await fixture.world.run(running);
    await fixture.close();
  });
});
