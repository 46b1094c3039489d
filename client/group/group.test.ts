// test: consumers in a group against a fake coordinator on a virtual network, with both protocols: joining,
// leaving, rebalances, commits, coordinators that move or refuse, slow programs, and closing.
import { describe, expect, it } from "vitest";
import { ErrorCode } from "../../proto/errors.ts";
import { GroupFixture, type Protocol, type Reading } from "../../test/support/fakes/group-fixture.ts";

const share = (reading: Reading): number => reading.consumer.assignment().length;
const protocols: Protocol[] = ["classic", "consumer"];

describe.each(protocols)("a group of the %s protocol", (protocol) => {
  it("divides the partitions again when a member joins or leaves, and reads each record once", async () => {
    const fixture = new GroupFixture(protocol);
    const one = fixture.read();
    for (let partition = 0; partition < 4; partition++) fixture.write("t", partition, 5);
    await fixture.until(() => one.seen.length === 20);
    const two = fixture.read();
    await fixture.until(() => share(one) === 2 && share(two) === 2 && fixture.isDivided([one, two]));
    for (let partition = 0; partition < 4; partition++) fixture.write("t", partition, 5);
    await fixture.until(() => one.seen.length + two.seen.length === 40);
    await fixture.world.run(two.consumer.close());
    expect(await fixture.world.run(two.ended)).toBe(null);
    await fixture.until(() => share(one) === 4);
    for (let partition = 0; partition < 4; partition++) fixture.write("t", partition, 5);
    await fixture.until(() => one.seen.length + two.seen.length === 60);
    expect(new Set([...one.seen, ...two.seen]).size).toBe(60);
    await fixture.close();
    for (let partition = 0; partition < 4; partition++) {
      expect(fixture.groups.committed("g", "t", partition)).toBe(15);
    }
    expect(one.events.map((event) => event.kind)).toContain("groupJoined");
    expect(two.events.map((event) => event.kind)).toContain("groupLeft");
  });

  it("starts each topic where offsetResetByTopic says", async () => {
    const fixture = new GroupFixture(protocol, { partitions: 1 });
    fixture.cluster.addTopic("u", 1);
    for (const topic of ["t", "u"]) fixture.write(topic, 0, 2);
    const offsetResetByTopic = { t: "latest", u: "earliest" } as const;
    const { seen } = fixture.read({ subscribe: ["t", "u"], offsetReset: "error", offsetResetByTopic });
    await fixture.until(() => seen.length === 2 && fixture.groups.committed("g", "t", 0) === 2);
    fixture.write("t");
    await fixture.until(() => seen.length === 3);
    expect(seen).toEqual(["u 0 0", "u 0 1", "t 0 2"]);
    const strict = fixture.read({ groupId: "h", offsetResetByTopic: { t: "error" } });
    expect(await fixture.world.run(strict.ended)).toMatchObject({ code: "NO_COMMITTED_OFFSET" });
    await fixture.close();
  });

  it("continues at the committed offset, also in another process", async () => {
    const fixture = new GroupFixture(protocol, { partitions: 1 });
    fixture.write("t", 0, 10);
    const first = fixture.read();
    await fixture.until(() => first.seen.length === 10);
    await fixture.world.run(first.consumer.close());
    fixture.write("t", 0, 3);
    const second = fixture.read();
    await fixture.until(() => second.seen.length === 3);
    expect(second.seen).toEqual(["t 0 10", "t 0 11", "t 0 12"]);
    await fixture.close();
  });

  it("commits only records that the loop has processed", async () => {
    const fixture = new GroupFixture(protocol, { partitions: 1 });
    fixture.write("t", 0, 5);
    let isStuck = true;
    const failing = fixture.read({
      work: async (text) => {
        while (isStuck && text === "t 0 3")
          await new Promise<void>((done) => fixture.cluster.client.clock.after(100, done));
        if (text === "t 0 4") throw new Error("bad record");
      },
    });
    await fixture.until(() => fixture.groups.committed("g", "t", 0) === 3);
    await fixture.world.runFor(2_000);
    expect(fixture.groups.committed("g", "t", 0)).toBe(3);
    isStuck = false;
    expect(await fixture.world.run(failing.ended)).toMatchObject({ message: "bad record" });
    await fixture.world.run(failing.consumer.close());
    // The record whose processing failed is not committed.
    expect(fixture.groups.committed("g", "t", 0)).toBe(4);
  });

  it("gives up a partition after the program has processed the record that it has", async () => {
    const fixture = new GroupFixture(protocol, { partitions: 2 });
    const order: string[] = [];
    const { clock } = fixture.cluster.client;
    let isSlow = true;
    const one = fixture.read({
      work: async (text) => {
        order.push(`begin ${text}`);
        if (isSlow) await new Promise<void>((done) => clock.after(1_500, done));
        order.push(`end ${text}`);
      },
    });
    fixture.write("t", 0, 1);
    fixture.write("t", 1, 1);
    await fixture.until(() => one.seen.length === 1);
    const two = fixture.read({ work: async (text) => void order.push(`two ${text}`) });
    await fixture.until(() => share(one) === 1 && share(two) === 1);
    // The classic protocol revokes all partitions, and only after that record is processed.
    if (protocol === "classic") expect(order.slice(0, 2)).toEqual(["begin t 0 0", "end t 0 0"]);
    isSlow = false;
    await fixture.until(() => one.seen.length + two.seen.length === 2);
    await fixture.world.runFor(1_000);
    expect([...one.seen, ...two.seen].sort()).toEqual(["t 0 0", "t 1 0"]);
    await fixture.close();
  });

  it("does not wait longer than the rebalance timeout for a program that hangs", async () => {
    const fixture = new GroupFixture(protocol, { partitions: 2 });
    fixture.write("t", 0, 2);
    fixture.write("t", 1, 2);
    const hanging = fixture.read({ work: () => new Promise(() => {}), rebalanceTimeoutMs: 2_000 });
    await fixture.until(() => hanging.seen.length === 1);
    const other = fixture.read();
    await fixture.until(() => share(other) === 1 && share(hanging) === 1, 20_000);
    await fixture.until(() => other.seen.length === 2);
    const beganMs = fixture.world.scheduler.nowMs;
    await fixture.close();
    expect(fixture.world.scheduler.nowMs - beganMs).toBeLessThan(10_000);
  });

  it("leaves while the program asks for no records, and joins again when it does", async () => {
    const fixture = new GroupFixture(protocol, { partitions: 2 });
    const { clock } = fixture.cluster.client;
    fixture.write("t", 0, 2);
    fixture.write("t", 1, 2);
    let isSlow = true;
    const slow = fixture.read({
      maxPollIntervalMs: 1_500,
      rebalanceTimeoutMs: 1_000,
      work: async () => {
        if (isSlow) await new Promise<void>((done) => clock.after(8_000, done));
        isSlow = false;
      },
    });
    await fixture.until(() => slow.seen.length === 1);
    await fixture.until(() => slow.log.some((line) => line.startsWith("!")));
    expect(slow.events).toContainEqual({ kind: "groupLeft", groupId: "g", reason: "not polled" });
    expect(share(slow)).toBe(0);
    await fixture.until(() => share(slow) === 2);
    await fixture.until(() => slow.seen.length === 5);
    // The record that it was processing when it left is read again.
    expect(new Set(slow.seen).size).toBe(4);
    await fixture.close();
  });

  it("loses its partitions when the coordinator removes it, and joins again", async () => {
    const fixture = new GroupFixture(protocol);
    const one = fixture.read();
    fixture.write("t", 0, 3);
    await fixture.until(() => share(one) === 4 && one.seen.length === 3);
    const { memberId } = one.consumer.groupMetadata();
    fixture.groups.expire("g", memberId);
    await fixture.until(() => one.log.includes("!t0,t1,t2,t3"));
    await fixture.until(() => share(one) === 4);
    fixture.write("t", 0, 1);
    await fixture.until(() => one.seen.at(-1) === "t 0 3");
    await fixture.close();
  });

  it("fetches nothing after an outage that outlasts its session, until it has rejoined", async () => {
    const fixture = new GroupFixture(protocol, { partitions: 1 });
    const one = fixture.read();
    await fixture.until(() => fixture.cluster.count("Fetch") > 0);
    fixture.cluster.fault = () => ({ kind: "cutBefore" });
    await fixture.world.runFor(5_000);
    fixture.groups.expire("g", one.consumer.groupMetadata().memberId);
    fixture.write("t", 0, 2);
    // Fetches would overtake the heartbeat.
    fixture.cluster.fault = ({ api }) => (api === "FindCoordinator" ? { kind: "delay", ms: 2_500 } : null);
    await fixture.until(() => fixture.groups.committed("g", "t", 0) === 2);
    expect(one.log).toContain("!t0");
    expect(one.seen).toEqual(["t 0 0", "t 0 1"]);
    await fixture.close();
  });

  it("resumes reading after such an outage if only its coordinator is still unavailable", async () => {
    const fixture = new GroupFixture(protocol, { partitions: 1 });
    const one = fixture.read();
    await fixture.until(() => share(one) === 1);
    fixture.cluster.fault = () => ({ kind: "cutBefore" });
    await fixture.world.runFor(5_000);
    fixture.write();
    const body = { coordinators: [{ key: "g", errorCode: ErrorCode.COORDINATOR_NOT_AVAILABLE }] };
    fixture.cluster.fault = ({ api }) => (api === "FindCoordinator" ? { kind: "answer", body } : null);
    await fixture.until(() => one.seen.length === 1);
    await fixture.close();
  });

  it("finds the new coordinator when the group moved, or its broker crashed", async () => {
    const fixture = new GroupFixture(protocol, { brokers: 2, partitions: 2 });
    const one = fixture.read();
    await fixture.until(() => share(one) === 2);
    fixture.groups.coordinator = 2;
    await fixture.world.runFor(3_000);
    fixture.write("t", 0, 4);
    await fixture.until(() => fixture.groups.committed("g", "t", 0) === 4);
    expect(share(one)).toBe(2);
    expect(one.log.filter((line) => line.startsWith("!"))).toEqual([]);
    fixture.groups.coordinator = 1;
    fixture.cluster.crash(2);
    for (const { logs } of fixture.cluster.topics.values()) for (const log of logs) log.moveTo(1);
    fixture.cluster.fenced.add(2);
    fixture.write("t", 0, 4);
    await fixture.until(() => fixture.groups.committed("g", "t", 0) === 8);
    expect(share(one)).toBe(2);
    await fixture.close();
  });

  it("finds new partitions and new topics of a pattern", async () => {
    const fixture = new GroupFixture(protocol, { partitions: 1 });
    const one = fixture.read({ subscribe: /^t/ });
    await fixture.until(() => share(one) === 1);
    fixture.cluster.topics.get("t")!.logs.push(fixture.cluster.addTopic("x", 1).logs[0]!);
    fixture.cluster.addTopic("tt", 2);
    await fixture.until(() => share(one) === 4);
    fixture.write("tt", 1, 2);
    await fixture.until(() => one.seen.length === 2);
    await fixture.world.run(one.consumer.subscribe(["tt"]));
    await fixture.until(() => share(one) === 2);
    expect(one.consumer.assignment().every((topicPartition) => topicPartition.topic === "tt")).toBe(true);
    await fixture.world.run(one.consumer.unsubscribe());
    expect(share(one)).toBe(0);
    await fixture.close();
  });

  it("keeps the partitions of a static member that starts again", async () => {
    const fixture = new GroupFixture(protocol, { partitions: 2 });
    const one = fixture.read({ groupInstanceId: "one" });
    const two = fixture.read({ groupInstanceId: "two" });
    await fixture.until(() => share(one) === 1 && share(two) === 1);
    const before = one.consumer.assignment();
    await fixture.world.run(two.consumer.close());
    await fixture.world.runFor(1_000);
    expect(one.consumer.assignment()).toEqual(before);
    const again = fixture.read({ groupInstanceId: "two" });
    await fixture.until(() => share(again) === 1);
    expect(fixture.isDivided([one, again])).toBe(true);
    await fixture.world.run(again.consumer.close({ leaveGroup: true }));
    await fixture.until(() => share(one) === 2);
    await fixture.close();
  });

  it("is closed in bounded time when no broker answers", async () => {
    const fixture = new GroupFixture(protocol);
    const one = fixture.read();
    fixture.write("t", 0, 3);
    await fixture.until(() => one.seen.length === 3);
    fixture.cluster.fault = () => ({ kind: "silence", carriedOut: false });
    const beganMs = fixture.world.scheduler.nowMs;
    await fixture.world.run(one.consumer.close());
    expect(fixture.world.scheduler.nowMs - beganMs).toBeLessThan(7_000);
    expect(await fixture.world.run(one.ended)).toBe(null);
  });

  it("seeks, pauses, and shows its lag", async () => {
    const fixture = new GroupFixture(protocol, { partitions: 1 });
    fixture.write("t", 0, 6);
    const topicPartition = { topic: "t", partition: 0 };
    let isFirst = true;
    const one = fixture.read({
      onAssigned: async ([first]) => {
        if (isFirst) await one.consumer.seek(first!, { offset: 4 });
        isFirst = false;
      },
    });
    await fixture.until(() => one.seen.length === 2);
    expect(one.seen).toEqual(["t 0 4", "t 0 5"]);
    one.consumer.pause([topicPartition]);
    fixture.write("t", 0, 2);
    await fixture.world.runFor(1_000);
    expect(one.seen.length).toBe(2);
    await fixture.world.run(one.consumer.seek(topicPartition, { offset: 2 }));
    await fixture.until(() => fixture.groups.committed("g", "t", 0) === 2);
    one.consumer.resume([topicPartition]);
    await fixture.until(() => one.seen.length === 8);
    expect(one.consumer.lag()).toEqual([{ ...topicPartition, position: 8, highWatermark: 8, lag: 0 }]);
    await fixture.close();
  });

  it("commits on request, with metadata, and returns the committed offsets", async () => {
    const fixture = new GroupFixture(protocol, { partitions: 1 });
    fixture.write("t", 0, 6);
    const topicPartition = { topic: "t", partition: 0 };
    const one = fixture.read({ autoCommit: false });
    await fixture.until(() => one.seen.length === 6);
    await fixture.world.runFor(2_000);
    expect(fixture.groups.committed("g", "t", 0)).toBe(-1);
    expect(await fixture.world.run(one.consumer.committed())).toEqual([null]);
    await fixture.world.run(one.consumer.commit([{ ...topicPartition, offset: 3, metadata: "half" }]));
    const [committed] = await fixture.world.run(one.consumer.committed([topicPartition]));
    expect(committed).toMatchObject({ ...topicPartition, offset: 3, metadata: "half" });
    await fixture.world.run(one.consumer.commit());
    expect(fixture.groups.committed("g", "t", 0)).toBe(6);
    const foreign = one.consumer.commit([{ topic: "t", partition: 7, offset: 1 }]);
    await expect(fixture.world.run(foreign)).rejects.toMatchObject({ code: "COMMIT_FENCED" });
    const wrong = one.consumer.commit([{ topic: "t", partition: 0, offset: -1 }]);
    await expect(fixture.world.run(wrong)).rejects.toMatchObject({ code: "INVALID_OPTION" });
    await fixture.close();
    expect(fixture.groups.committed("g", "t", 0)).toBe(6);
  });

  it("fails with an error that is not retriable", async () => {
    const fixture = new GroupFixture(protocol);
    const code = ErrorCode.GROUP_AUTHORIZATION_FAILED;
    fixture.cluster.fault = ({ api }) =>
      api === "JoinGroup" || api === "ConsumerGroupHeartbeat"
        ? { kind: "answer", body: { errorCode: code } }
        : null;
    const one = fixture.read();
    expect(await fixture.world.run(one.ended)).toMatchObject({ errorName: "GROUP_AUTHORIZATION_FAILED" });
    expect(one.events.map((event) => event.kind)).toContain("groupFailed");
    await fixture.close();
  });

  it("throws an error of a listener once", async () => {
    const fixture = new GroupFixture(protocol);
    const one = fixture.read({
      onAssigned: () => {
        throw new Error("no");
      },
    });
    expect(await fixture.world.run(one.ended)).toMatchObject({ code: "LISTENER_FAILED" });
    fixture.write("t", 0, 1);
    const again = async (): Promise<number> => {
      for await (const record of one.consumer) return record.offset;
      return -1;
    };
    expect(await fixture.world.run(again())).toBe(0);
    await fixture.close();
  });

  it("starts as offsetReset says if there is no committed offset", async () => {
    const fixture = new GroupFixture(protocol, { partitions: 1 });
    fixture.write("t", 0, 3);
    const strict = fixture.read({ offsetReset: "error" });
    expect(await fixture.world.run(strict.ended)).toMatchObject({ code: "NO_COMMITTED_OFFSET" });
    await fixture.world.run(strict.consumer.close());
    const latest = fixture.read({ offsetReset: "latest" });
    await fixture.until(
      () => share(latest) === 1 && latest.consumer.position({ topic: "t", partition: 0 }) === 3,
    );
    fixture.write("t", 0, 1);
    await fixture.until(() => latest.seen.length === 1);
    expect(latest.seen).toEqual(["t 0 3"]);
    await fixture.close();
  });

  it("does not wait for a loop that has ended", async () => {
    const fixture = new GroupFixture(protocol, { partitions: 1 });
    fixture.write("t", 0, 3);
    const consumer = fixture.make();
    await fixture.world.run(consumer.subscribe(["t"]));
    const first = async (): Promise<number> => {
      for await (const record of consumer) return record.offset;
      return -1;
    };
    expect(await fixture.world.run(first())).toBe(0);
    await fixture.world.runFor(1_500);
    // The loop may have processed it or failed.
    expect(fixture.groups.committed("g", "t", 0)).toBe(0);
    const beganMs = fixture.world.scheduler.nowMs;
    await fixture.world.run(consumer.close());
    expect(fixture.world.scheduler.nowMs - beganMs).toBeLessThan(1_500);
    const next = fixture.make();
    await fixture.world.run(next.subscribe(["t"]));
    const rest = async (): Promise<void> => {
      for await (const record of next) if (record.offset === 2) break;
      await next.commit();
    };
    await fixture.world.run(rest());
    expect(fixture.groups.committed("g", "t", 0)).toBe(3);
    await fixture.world.run(next.close());
  });

  it("commits for a group without being a member, after assign", async () => {
    const fixture = new GroupFixture(protocol, { partitions: 1 });
    fixture.write("t", 0, 3);
    const consumer = fixture.make({ groupId: "simple" });
    await fixture.world.run(consumer.assign([{ topic: "t" }]));
    await expect(consumer.subscribe(["t"])).rejects.toMatchObject({ code: "MIXED_ASSIGNMENT" });
    const all = async (): Promise<void> => {
      for await (const record of consumer.readToEnd()) expect(record.topic).toBe("t");
    };
    await fixture.world.run(all());
    await fixture.world.run(consumer.close());
    expect(fixture.groups.committed("simple", "t", 0)).toBe(3);
    const none = fixture.make({ groupId: null });
    await expect(none.subscribe(["t"])).rejects.toMatchObject({ code: "NO_GROUP" });
    expect(() => none.groupMetadata()).toThrow("without a groupId");
  });

  it("refuses a commit of lost partitions, and never commits without a member id", async () => {
    const fixture = new GroupFixture(protocol, { partitions: 1 });
    fixture.write("t", 0, 3);
    const one = fixture.read({ autoCommit: false });
    await fixture.until(() => one.seen.length === 3);
    const topicPartition = { topic: "t", partition: 0 };
    for (const commit of [
      () => one.consumer.commit(),
      () => one.consumer.commit([{ ...topicPartition, offset: 2 }]),
    ]) {
      const before = one.log.length;
      const { memberId } = one.consumer.groupMetadata();
      fixture.groups.expire("g", memberId);
      const outcome = commit().catch((error) => error);
      expect(await fixture.world.run(outcome)).toMatchObject({ code: "COMMIT_FENCED" });
      await fixture.until(() => one.log.length === before + 2 && one.consumer.lag()[0]?.lag === 0);
    }
    expect(fixture.groups.committed("g", "t", 0)).toBe(-1);
    const commits = fixture.cluster.requests.filter(({ api }) => api === "OffsetCommit");
    expect(commits.length).toBe(2);
    expect(commits.every(({ body }) => body.generationIdOrMemberEpoch > 0)).toBe(true);
    await fixture.close();
  });
});
