// test: commits, pauses, seeks and subscriptions of a program while its group rebalances, a run works, or a
// response has not arrived yet.
import { describe, expect, it } from "vitest";
import { ErrorCode } from "../../proto/errors.ts";
import { GroupFixture, type Protocol, type Reading } from "../../test/support/fakes/group-fixture.ts";
import { skip } from "../run/failure-policy.ts";

const share = (reading: Reading): number => reading.consumer.assignment().length;
const protocols: Protocol[] = ["classic", "consumer"];
const topicPartition = { topic: "t", partition: 0 };

describe.each(protocols)("in a group of the %s protocol", (protocol) => {
  const pause = (fixture: GroupFixture, ms: number): Promise<void> =>
    new Promise((resolve) => void fixture.cluster.client.clock.after(ms, resolve));

  it("a commit without offsets during a run covers the processed records", async () => {
    const fixture = new GroupFixture(protocol, { partitions: 1 });
    fixture.write("t", 0, 6);
    const consumer = fixture.make({ autoCommit: false });
    await fixture.world.run(consumer.subscribe(["t"]));
    let isStuck = true;
    const running = consumer.run({
      eachRecord: async ({ offset }) => {
        while (offset === 3 && isStuck) await pause(fixture, 50);
      },
    });
    await fixture.world.runFor(1_000);
    await fixture.world.run(consumer.commit());
    expect(fixture.groups.committed("g", "t", 0)).toBe(3);
    isStuck = false;
    await fixture.world.runFor(1_000);
    // The program commits, so closing the consumer does not.
    await fixture.world.run(consumer.close());
    await fixture.world.run(running);
    expect(fixture.groups.committed("g", "t", 0)).toBe(3);
  });

  it("a commit that is retried keeps its offsets, and does not undo a later one", async () => {
    const fixture = new GroupFixture(protocol, { partitions: 1 });
    fixture.write("t", 0, 3);
    const one = fixture.read({ autoCommit: false });
    await fixture.until(() => one.seen.length === 3);
    let refusals = 1;
    fixture.cluster.fault = ({ api }) =>
      api === "OffsetCommit" && refusals-- > 0
        ? { kind: "answer", body: { errorCode: 0, topics: [loading] } }
        : null;
    const loading = {
      name: "t",
      partitions: [{ partitionIndex: 0, errorCode: ErrorCode.COORDINATOR_LOAD_IN_PROGRESS }],
    };
    const plain = one.consumer.commit();
    fixture.write("t", 0, 3);
    await fixture.until(() => one.seen.length === 6);
    await fixture.world.run(plain);
    expect(fixture.groups.committed("g", "t", 0)).toBe(3);
    refusals = 1;
    const older = one.consumer.commit([{ ...topicPartition, offset: 4 }]);
    const newer = one.consumer.commit([{ ...topicPartition, offset: 5 }]);
    await fixture.world.run(Promise.all([older, newer]));
    expect(fixture.groups.committed("g", "t", 0)).toBe(5);
    await fixture.close();
  });

  it("partitions that the program paused stay paused after the end of a run", async () => {
    const fixture = new GroupFixture(protocol, { partitions: 1 });
    const stop = new AbortController();
    const consumer = fixture.make();
    await fixture.world.run(consumer.subscribe(["t"]));
    const handled: number[] = [];
    fixture.write("t", 0, 2);
    const running = consumer.run({
      signal: stop.signal,
      eachRecord: async ({ offset }) => void handled.push(offset),
    });
    await fixture.until(() => handled.length === 2);
    consumer.pause([topicPartition]);
    stop.abort();
    await fixture.world.run(running);
    fixture.write("t", 0, 2);
    const seen: number[] = [];
    const reading = (async () => {
      for await (const { offset } of consumer) seen.push(offset);
    })();
    await fixture.world.runFor(2_000);
    expect(seen).toEqual([]);
    consumer.resume([topicPartition]);
    await fixture.until(() => seen.length === 2);
    await fixture.world.run(consumer.close());
    await fixture.world.run(reading);
  });

  it("a loop may unsubscribe while it processes a record, and subscribe again", async () => {
    const fixture = new GroupFixture(protocol, { partitions: 1 });
    fixture.write("t", 0, 2);
    const slow = { rebalanceTimeoutMs: 300_000, sessionTimeoutMs: 45_000 };
    const { scheduler } = fixture.world;
    const took: number[] = [];
    const one = fixture.read({
      ...slow,
      work: async (text) => {
        if (text !== "t 0 1" || took.length > 0) return;
        const beganMs = scheduler.nowMs;
        await one.consumer.unsubscribe();
        took.push(scheduler.nowMs - beganMs);
        await one.consumer.subscribe(["t"]);
      },
    });
    await fixture.until(() => took.length === 1);
    expect(took[0]).toBeLessThan(11_000);
    await fixture.until(() => share(one) === 1);
    fixture.write("t", 0, 1);
    await fixture.until(() => one.seen.includes("t 0 2"));
    await fixture.close();
  });

  it("a subscription during an unsubscribe leads to a new membership", async () => {
    const fixture = new GroupFixture(protocol, { partitions: 1 });
    const one = fixture.read();
    await fixture.until(() => share(one) === 1);
    const { memberId } = one.consumer.groupMetadata();
    const leaving = one.consumer.unsubscribe();
    await fixture.world.run(one.consumer.subscribe(["t"]));
    await fixture.world.run(leaving);
    fixture.write("t", 0, 1);
    await fixture.until(() => one.seen.length === 1);
    expect(one.consumer.groupMetadata().memberId).not.toBe(memberId);
    await fixture.close();
  });

  it("after a failed membership, a program can unsubscribe and assign partitions", async () => {
    const fixture = new GroupFixture(protocol, { partitions: 1 });
    fixture.cluster.fault = ({ api }) =>
      api === "JoinGroup" || api === "ConsumerGroupHeartbeat"
        ? { kind: "answer", body: { errorCode: ErrorCode.GROUP_AUTHORIZATION_FAILED } }
        : null;
    const one = fixture.read();
    await fixture.world.run(one.ended);
    await fixture.world.run(one.consumer.unsubscribe());
    fixture.write("t", 0, 1);
    await fixture.world.run(one.consumer.assign([{ topic: "t" }]));
    const first = async (): Promise<number> => {
      for await (const { offset } of one.consumer) return offset;
      return -1;
    };
    expect(await fixture.world.run(first())).toBe(0);
    await fixture.close();
  });

  it("a seek applies to a batch that was requested before it", async () => {
    const fixture = new GroupFixture(protocol, { partitions: 1 });
    fixture.write("t", 0, 1);
    const consumer = fixture.make();
    await fixture.world.run(consumer.subscribe(["t"]));
    const batches = consumer.batches();
    await fixture.world.run(batches.next());
    fixture.write("t", 0, 3);
    await fixture.world.runFor(1_000);
    const next = batches.next();
    void consumer.seek(topicPartition, { offset: 0 });
    const { value } = await fixture.world.run(next);
    expect(value?.records[0]?.offset).toBe(0);
    expect(consumer.position(topicPartition)).toBe(value?.nextOffset);
    await fixture.world.run(consumer.close());
  });

  it("heartbeats that report the same rebalance again do not start a second one", async () => {
    const fixture = new GroupFixture(protocol, { partitions: 2 });
    const slow = { work: () => pause(fixture, 700), assignors: ["range"] as const };
    const one = fixture.read(protocol === "classic" ? slow : { work: slow.work });
    fixture.write("t", 0, 20);
    fixture.write("t", 1, 20);
    await fixture.until(() => one.seen.length > 2);
    const joins = (): number => one.events.filter(({ kind }) => kind === "groupJoined").length;
    const before = joins();
    const two = fixture.read(protocol === "classic" ? slow : { work: slow.work });
    await fixture.until(() => fixture.isDivided([one, two]) && share(one) === 1);
    await fixture.world.runFor(5_000);
    expect(joins() - before).toBeLessThanOrEqual(protocol === "classic" ? 1 : 2);
    await fixture.close();
  });
});

describe("a cooperative member whose join response is late", () => {
  const options = { assignors: ["cooperativeSticky"], autoCommit: false } as const;

  /** Resolves once the coordinator has begun a generation that the first member does not know. */
  async function rejoinLate(fixture: GroupFixture, rebalance: () => void): Promise<void> {
    const [memberId] = fixture.groups.members("g");
    let isJoining = false;
    fixture.cluster.fault = ({ api, body }) => {
      if (isJoining || api !== "JoinGroup" || body.memberId !== memberId) return null;
      isJoining = true;
      return { kind: "lateResponse", byMs: 300 };
    };
    rebalance();
    await fixture.until(() => isJoining);
    await fixture.world.runFor(50);
  }

  const committed = (fixture: GroupFixture, partition: number): number | undefined =>
    fixture.groups.shard.store.group("g")?.offsets.get("t")?.get(partition)?.offset;

  it("retries a commit that is refused for its former generation", async () => {
    const fixture = new GroupFixture("classic", { partitions: 1 });
    fixture.write("t", 0, 2);
    const { consumer, seen, log } = fixture.read(options);
    await fixture.until(() => seen.length === 2);
    await rejoinLate(fixture, () => consumer.rejoin("a test"));
    await fixture.world.run(consumer.commit());
    expect([committed(fixture, 0), log]).toEqual([2, ["+t0"]]);
    await fixture.close();
  });

  it("finishes the last commit of a run before it gives up a partition", async () => {
    const fixture = new GroupFixture("classic", { partitions: 2 });
    const consumer = fixture.make(options);
    await fixture.world.run(consumer.subscribe(["t"]));
    const stop = new AbortController();
    let calls = 0;
    const running = consumer.run({
      signal: stop.signal,
      onError: skip(),
      eachRecord: async ({ offset }) => {
        if (offset === 0) await consumer.commit();
        calls++;
        if (offset === 1) throw new Error("to be skipped");
      },
    });
    for (const partition of [0, 1]) fixture.write("t", partition, 1);
    await fixture.until(() => calls === 2);
    for (const partition of [0, 1]) fixture.write("t", partition, 1);
    await fixture.until(() => calls === 4);
    await rejoinLate(fixture, () => fixture.read(options));
    stop.abort();
    await fixture.world.run(running);
    await fixture.until(() => consumer.assignment().length === 1);
    expect([committed(fixture, 0), committed(fixture, 1)]).toEqual([2, 2]);
    await fixture.world.run(consumer.close());
    await fixture.close();
  });
});

describe("a member of a consumer group", () => {
  it("keeps its partitions while the name of a new topic cannot be looked up", async () => {
    const fixture = new GroupFixture("consumer", { partitions: 1 });
    fixture.cluster.addTopic("x", 1);
    const one = fixture.read({ subscribe: ["t"] });
    await fixture.until(() => share(one) === 1);
    fixture.write("t", 0, 2);
    await fixture.until(() => one.seen.length === 2);
    let isBlind = true;
    fixture.cluster.fault = ({ api }) =>
      isBlind && api === "Metadata" ? { kind: "silence", carriedOut: false } : null;
    await fixture.world.run(one.consumer.subscribe(["t", "x"]));
    await fixture.world.runFor(40_000);
    const owned = fixture.cluster.requests
      .filter(({ api, body }) => api === "ConsumerGroupHeartbeat" && body.topicPartitions?.length === 0)
      .filter(({ body }) => body.memberEpoch > 0);
    expect(owned).toEqual([]);
    expect(one.log).toEqual(["+t0"]);
    isBlind = false;
    await fixture.until(() => share(one) === 2);
    fixture.write("t", 0, 1);
    await fixture.until(() => one.seen.length === 3 && one.log.length > 1);
    expect(one.log).toEqual(["+t0", "+x0"]);
    await fixture.close();
  });

  it("joins again if it left while the response to a heartbeat was on its way", async () => {
    const fixture = new GroupFixture("consumer", { partitions: 1 });
    fixture.write("t", 0, 1);
    const consumer = fixture.make({ maxPollIntervalMs: 500 });
    await fixture.world.run(consumer.subscribe(["t"]));
    const iteration = consumer.records();
    expect((await fixture.world.run(iteration.next())).value?.offset).toBe(0);
    let isCut = true;
    fixture.cluster.fault = ({ api }) =>
      isCut && api === "ConsumerGroupHeartbeat" ? { kind: "delay", ms: 900 } : null;
    // The program asks for a record only after `maxPollIntervalMs`, but before the heartbeat is answered.
    await fixture.world.runFor(650);
    const next = iteration.next();
    await fixture.world.runFor(300);
    isCut = false;
    fixture.write("t", 0, 1);
    expect((await fixture.world.run(next)).value?.offset).toBeLessThanOrEqual(1);
    fixture.cluster.topics.get("t")!.logs.push(fixture.cluster.addTopic("y", 1).logs[0]!);
    const more = iteration.next();
    await fixture.world.runUntil(() => consumer.assignment().length === 2, { withinMs: 30_000 });
    expect(consumer.assignment()).toHaveLength(2);
    await fixture.world.run(consumer.close());
    await fixture.world.run(more);
  });
});
