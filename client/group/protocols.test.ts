// test: what only one of the two group protocols has. The classic one: cooperative rebalances, assignors,
// fencing by instance id, old brokers. The consumer protocol: patterns that the broker matches, epochs, the
// fallback to the classic one. Also a run of handlers during a rebalance.
import { describe, expect, it } from "vitest";
import { ErrorCode } from "../../proto/errors.ts";
import { GroupStage, type Reading } from "../../test/support/fakes/group-fixture.ts";
import type { Assignor } from "./assignors/assignor.ts";

const share = (reading: Reading): number => reading.consumer.assignment().length;

function refuseHeartbeats({ cluster }: GroupStage, code: number): void {
  cluster.fault = ({ api }) => (api === "ConsumerGroupHeartbeat" ? { kind: "code", code } : null);
}

describe("the classic protocol", () => {
  it("revokes only the partitions that move, with a cooperative assignor", async () => {
    const stage = new GroupStage("classic");
    const assignors = ["cooperativeSticky"] as const;
    const one = stage.read({ assignors });
    await stage.until(() => share(one) === 4);
    const two = stage.read({ assignors });
    await stage.until(() => share(one) === 2 && share(two) === 2);
    expect(one.log).toEqual(["+t0,t1,t2,t3", "-t2,t3"]);
    expect(two.log).toEqual(["+t2,t3"]);
    await stage.world.run(one.consumer.close());
    await stage.until(() => share(two) === 4);
    expect(two.log).toEqual(["+t2,t3", "+t0,t1"]);
    await stage.close();
  });

  it("revokes all partitions by default, with Kafka's default assignors", async () => {
    const stage = new GroupStage("classic");
    // The range assignor sorts members by their ids, which begin with the client id.
    const one = stage.read({ clientId: "a" });
    await stage.until(() => share(one) === 4);
    const two = stage.read({ clientId: "b" });
    await stage.until(() => share(one) === 2 && share(two) === 2);
    expect(one.log).toEqual(["+t0,t1,t2,t3", "-t0,t1,t2,t3", "+t0,t1"]);
    const join = stage.cluster.requests.find(({ api }) => api === "JoinGroup")!.body;
    expect(join.protocols.map((item: { name: string }) => item.name)).toEqual([
      "range",
      "cooperative-sticky",
    ]);
    expect(join).toMatchObject({
      protocolType: "consumer",
      sessionTimeoutMs: 3_000,
      rebalanceTimeoutMs: 4_000,
    });
    await stage.close();
  });

  it.each(["roundRobin", "sticky", "cooperativeSticky"] as const)("assigns with %s", async (name) => {
    const stage = new GroupStage("classic", { partitions: 7 });
    const readings = [1, 2, 3].map(() => stage.read({ assignors: [name] }));
    await stage.until(() => stage.isDivided(readings) && readings.every((one) => share(one) >= 2));
    await stage.world.run(readings[0]!.consumer.close());
    await stage.until(() => stage.isDivided(readings.slice(1)));
    await stage.close();
  });

  it("assigns with an assignor of the program, and refuses an invalid assignment", async () => {
    const stage = new GroupStage("classic");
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
    const two = [stage.read({ assignors: [own] }), stage.read({ assignors: [own] })];
    await stage.until(() => stage.isDivided(two) && stage.groups.members("g").length === 2);
    expect(two.map(share).sort()).toEqual([0, 4]);
    await stage.close();
    const twice: Assignor = {
      ...own,
      assign: ({ members }) => {
        const topicPartition = { topic: "t", partition: 0 };
        return new Map(members.map((item) => [item.memberId, [topicPartition, topicPartition]]));
      },
    };
    const wrong = stage.read({ assignors: [twice] });
    expect(await stage.world.run(wrong.ended)).toMatchObject({ code: "INVALID_OPTION" });
    await stage.close();
  });

  it("lets the leader tell each member something, and assigns anew when a member asks for it", async () => {
    const stage = new GroupStage("classic");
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
    const one = stage.read({ assignors: [ofMember("first")] });
    await stage.until(() => share(one) === 4);
    const { memberId } = one.consumer.groupMetadata();
    expect(heard).toEqual([`first: 4, you are ${memberId}`]);
    one.consumer.rejoin("the program wants it");
    await stage.until(() => heard.length === 2);
    expect(one.log).toEqual(["+t0,t1,t2,t3"]);
    await stage.close();
  });

  it("fences a member when another one joins with its instance id", async () => {
    const stage = new GroupStage("classic");
    const one = stage.read({ groupInstanceId: "same" });
    await stage.until(() => share(one) === 4);
    const two = stage.read({ groupInstanceId: "same" });
    expect(await stage.world.run(one.ended)).toMatchObject({ errorName: "FENCED_INSTANCE_ID" });
    expect(one.log.at(-1)).toBe("!t0,t1,t2,t3");
    await stage.until(() => share(two) === 4);
    await stage.close();
  });

  it("keeps a static member that joined again while a commit with its old id was on its way", async () => {
    const stage = new GroupStage("classic", { partitions: 1 });
    stage.write("t", 0, 3);
    const one = stage.read({ groupInstanceId: "same", autoCommit: false });
    await stage.until(() => one.seen.length === 3);
    const { memberId } = one.consumer.groupMetadata();
    // The commit arrives after the next join, and is refused since the instance has another member id then.
    stage.cluster.fault = ({ api }) => (api === "OffsetCommit" ? { kind: "delay", ms: 1_000 } : null);
    const commit = one.consumer.commit();
    await stage.world.runFor(10);
    stage.groups.expire("g", memberId);
    await expect(stage.world.run(commit)).rejects.toMatchObject({ code: "COMMIT_FENCED" });
    await stage.until(() => share(one) === 1);
    expect(one.consumer.groupMetadata().memberId).not.toBe(memberId);
    await stage.close();
    expect(await stage.world.run(one.ended)).toBe(null);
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
      const stage = new GroupStage("classic", { versions: given });
      const readings = [stage.read(), stage.read()];
      await stage.until(() => stage.isDivided(readings) && readings.every((one) => share(one) === 2));
      stage.write("t", 0, 3);
      await stage.until(() => stage.groups.committed("g", "t", 0) === 3);
      await stage.close();
      expect(stage.groups.members("g").length).toBe(0);
    }
  });

  it("retries while the coordinator loads", async () => {
    const stage = new GroupStage("classic");
    let left = 3;
    stage.cluster.fault = ({ api }) => {
      if (!["JoinGroup", "SyncGroup", "OffsetFetch"].includes(api) || left-- <= 0) return null;
      const errorCode = ErrorCode.COORDINATOR_LOAD_IN_PROGRESS;
      return {
        kind: "answer",
        body: api === "OffsetFetch" ? { groups: [{ groupId: "g", errorCode }] } : { errorCode },
      };
    };
    const one = stage.read();
    await stage.until(() => share(one) === 4);
    await stage.close();
  });

  it.each([
    ["as often as an Ottla broker requests", null, 200, 200],
    ["every 3 s if the broker requests nothing", null, 0, 3_000],
    ["as the program says", 1_000, 200, 1_000],
  ])("sends heartbeats %s", async (_how, heartbeatIntervalMs, askedMs, everyMs) => {
    const stage = new GroupStage("classic");
    stage.cluster.fault = ({ api, body }) => {
      if (api !== "Heartbeat") return null;
      const { asksForInterval } = body as { asksForInterval: boolean };
      const answer = { errorCode: 0, heartbeatIntervalMs: asksForInterval ? askedMs : 0 };
      return { kind: "answer", body: answer };
    };
    const one = stage.read({ heartbeatIntervalMs, sessionTimeoutMs: 60_000 });
    await stage.until(() => share(one) === 4);
    await stage.world.runFor(1_000);
    const before = stage.cluster.count("Heartbeat");
    await stage.world.runFor(12_000);
    const expected = 12_000 / everyMs;
    expect(stage.cluster.count("Heartbeat") - before).toBeGreaterThan(0.9 * expected - 1);
    expect(stage.cluster.count("Heartbeat") - before).toBeLessThanOrEqual(expected + 1);
    await stage.close();
  });

  it("backs off while the group rebalances without end", async () => {
    const stage = new GroupStage("classic");
    stage.cluster.fault = ({ api }) =>
      api === "SyncGroup" ? { kind: "answer", body: { errorCode: ErrorCode.REBALANCE_IN_PROGRESS } } : null;
    stage.read();
    await stage.world.runFor(20_000);
    expect(stage.cluster.count("JoinGroup")).toBeLessThan(80);
    await stage.close();
  });
});

describe("the consumer protocol", () => {
  it("reports everything once, then only changes, and acknowledges revoked partitions", async () => {
    const stage = new GroupStage("consumer");
    const one = stage.read({ remoteAssignor: "uniform", rack: "r1" });
    await stage.until(() => share(one) === 4);
    await stage.world.runFor(2_000);
    const bodies = stage.cluster.requests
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
    const two = stage.read();
    await stage.until(() => share(one) === 2 && share(two) === 2);
    expect(one.log).toEqual(["+t0,t1,t2,t3", expect.stringMatching(/^-t\d,t\d$/)]);
    await stage.close();
    expect(stage.groups.members("g").length).toBe(0);
  });

  it("lets the broker match a pattern, and looks up the names of the assigned topics", async () => {
    const stage = new GroupStage("consumer");
    stage.cluster.addTopic("orders-1", 1);
    const one = stage.read({ subscribe: { re2: "orders-.*" } });
    await stage.until(() => share(one) === 1);
    stage.cluster.addTopic("orders-2", 2);
    await stage.until(() => share(one) === 3);
    stage.write("orders-2", 1, 1);
    await stage.until(() => one.seen.includes("orders-2 1 0"));
    await stage.close();
  });

  it("falls back to the classic protocol if the brokers or the group do not support it", async () => {
    const old = new GroupStage("classic");
    const one = old.read();
    await old.until(() => share(one) === 4);
    expect(old.cluster.count("ConsumerGroupHeartbeat")).toBe(0);
    await old.close();

    for (const code of [ErrorCode.UNSUPPORTED_VERSION, ErrorCode.GROUP_ID_NOT_FOUND]) {
      const stage = new GroupStage("consumer");
      refuseHeartbeats(stage, code);
      const two = stage.read({ groupId: "h" });
      await stage.until(() => stage.groups.shard.classic.find("h")?.members.size === 1);
      await stage.until(() => share(two) === 4);
      await stage.close();
    }
    const strict = old.read({ groupProtocol: "consumer" });
    expect(await old.world.run(strict.ended)).toMatchObject({ code: "UNSUPPORTED_BY_BROKER" });
    await old.close();
  });

  it("is not used if assignors are given", async () => {
    const stage = new GroupStage("consumer");
    const one = stage.read({ assignors: ["range"] });
    await stage.until(() => share(one) === 4);
    expect(stage.cluster.count("ConsumerGroupHeartbeat")).toBe(0);
    await stage.close();
    const consumer = stage.make({ groupProtocol: "classic" });
    await expect(consumer.subscribe({ re2: "x" })).rejects.toMatchObject({ code: "INVALID_OPTION" });
  });

  it("waits until the group has released a static member that died", async () => {
    const stage = new GroupStage("consumer");
    refuseHeartbeats(stage, ErrorCode.UNRELEASED_INSTANCE_ID);
    const one = stage.read();
    await stage.world.runFor(3_000);
    expect(share(one)).toBe(0);
    stage.cluster.fault = () => null;
    await stage.until(() => share(one) === 4);
    await stage.close();
  });

  it.each([ErrorCode.UNSUPPORTED_ASSIGNOR, ErrorCode.INVALID_REGULAR_EXPRESSION])(
    "fails with error %i, which a retry cannot help",
    async (code) => {
      const stage = new GroupStage("consumer");
      refuseHeartbeats(stage, code);
      const one = stage.read();
      expect(await stage.world.run(one.ended)).toMatchObject({ code });
      await stage.close();
    },
  );

  it("commits again with the new epoch when the old one is stale", async () => {
    const stage = new GroupStage("consumer", { partitions: 1 });
    const one = stage.read({ autoCommit: false });
    stage.write("t", 0, 2);
    await stage.until(() => one.seen.length === 2);
    const { memberId } = one.consumer.groupMetadata();
    const epoch = () => stage.groups.shard.store.group("g")!.consumer!.members.get(memberId)!.memberEpoch;
    const old = epoch();
    // After this, the next commit need not wait for metadata.
    await stage.world.run(one.consumer.commit([{ topic: "t", partition: 0, offset: 1 }]));
    // A second member raises the epoch. The commit starts before the heartbeat response with it arrives.
    stage.read({ autoCommit: false });
    await stage.until(() => epoch() > old);
    await stage.world.run(one.consumer.commit());
    const commits = stage.cluster.requests.filter(({ api }) => api === "OffsetCommit");
    expect(commits.map(({ body }) => body.generationIdOrMemberEpoch)).toEqual([old, old, epoch()]);
    expect(stage.groups.committed("g", "t", 0)).toBe(2);
    expect(one.log).toEqual(["+t0"]);
    await stage.close();
  });
});

describe("a run of handlers", () => {
  it("commits processed records, and finishes those in work before a partition is revoked", async () => {
    const stage = new GroupStage("classic", { partitions: 2 });
    const consumer = stage.make();
    const handled: string[] = [];
    let hold: Promise<void> = Promise.resolve();
    let release: () => void = () => {};
    await stage.world.run(consumer.subscribe(["t"]));
    const running = consumer.run({
      eachRecord: async ({ partition, offset }) => {
        await hold;
        handled.push(`${partition}/${offset}`);
      },
    });
    stage.write("t", 0, 3);
    stage.write("t", 1, 2);
    await stage.until(() => handled.length === 5);
    await stage.until(() => [0, 1].map((at) => stage.groups.committed("g", "t", at)).join() === "3,2");

    hold = new Promise((resolve) => {
      release = resolve;
    });
    stage.write("t", 0, 1);
    stage.write("t", 1, 1);
    const other = stage.read();
    await stage.world.runFor(800);
    // Records in work are processed and committed before a partition is revoked.
    expect(share(other)).toBe(0);
    release();
    await stage.until(() => share(other) === 1 && consumer.assignment().length === 1);
    expect(handled).toHaveLength(7);
    expect([0, 1].map((at) => stage.groups.committed("g", "t", at))).toEqual([4, 3]);
    expect(other.seen).toEqual([]);
    await stage.world.run(consumer.close());
    await stage.world.run(running);
    await stage.close();
  });
});
