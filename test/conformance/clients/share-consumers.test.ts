// test: the share consumers of Java, franz-go and confluent-kafka.
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { retryAfter, ShareConsumer, string, topic } from "../../../client/index.ts";
import { Cluster } from "../../../testing/index.ts";
import { skipWhen } from "../../parts/missing.ts";
import { RawQueue, soon } from "../../queues/differential/raw-queue.ts";
import { until } from "../../support/until.ts";
import { describeOnClusters } from "../cluster-kinds.ts";
import { ProcessClient } from "./foreign-client.ts";
import { installed } from "./installed.ts";
import { javaClient } from "./java-client.ts";
import { confluentKafka } from "./python-clients.ts";
import {
  filledQueue,
  isFinished,
  type Job,
  joinShareGroup,
  shareCluster,
  valuesUpTo,
} from "./share-fixture.ts";

const go = installed("go");
const franzGo = {
  name: "franz-go",
  missing: go.missing,
  start: async (bootstrap: string) => new ProcessClient(go.path!, [bootstrap]),
};
const clients = [javaClient, franzGo, confluentKafka];
const shown = (jobs: readonly Job[]): string[] => jobs.map(({ value, count }) => `${value}#${count}`).sort();
const explicit = { explicit: true };
const timeout = 60_000;

let bootstrap: string;
let program: ProcessClient;

describeOnClusters("share consumers", { timeout }, (kind) => {
  beforeAll(async () => {
    const running = await kind.start(shareCluster);
    ({ bootstrap } = running);
    return running.stop;
  }, timeout);

  for (const client of clients) {
    describe(client.name, skipWhen(client.missing), () => {
      beforeAll(async () => {
        program = await client.start(bootstrap);
      });
      afterAll(() => program.stop());
      testAcknowledging();
      testMixedGroup();
      // confluent-kafka sends version 1, which has neither an exact limit nor renewals.
      if (client !== confluentKafka) testRecordLimit();
      if (client === javaClient) testLocks();
    });
  }
});

function testAcknowledging(): void {
  it("accepts implicitly, and two members get each record once", async () => {
    using queue = await filledQueue(bootstrap, 300, 3);
    await using one = await joinShareGroup(program, queue, { explicit: false });
    await using other = await joinShareGroup(program, queue, { explicit: false });
    const jobs: Job[] = [];
    const work = async () =>
      jobs.push(...(await one.poll()), ...(await other.poll())) >= 300 && isFinished(queue);
    await until("the queue is finished", work, soon);
    expect(jobs.map(({ value }) => value).sort()).toEqual(valuesUpTo(300).sort());
  });

  it("accepts, rejects, and releases up to the delivery limit", async () => {
    using queue = await filledQueue(bootstrap, 3, 1, { "share.delivery.count.limit": 3 });
    await using member = await joinShareGroup(program, queue, explicit);
    expect(shown(await member.take())).toEqual(["job-0#1", "job-1#1", "job-2#1"]);
    expect(await member.commit(["accept", "release", "reject"])).toEqual([]);
    for (const count of [2, 3]) {
      expect(await member.take()).toEqual([{ value: "job-1", count }]);
      expect(await member.commit(["release"])).toEqual([]);
    }
    await until("the queue is finished", () => isFinished(queue), soon);
  });

  it("hands its records over when it closes", async () => {
    using queue = await filledQueue(bootstrap, 2);
    {
      await using first = await joinShareGroup(program, queue, explicit);
      await first.take();
    }
    await expect.poll(() => queue.describe(), { timeout: soon.timeoutMs }).toBe("Empty simple");
    await using second = await joinShareGroup(program, queue, explicit);
    expect(shown(await second.take())).toEqual(["job-0#2", "job-1#2"]);
  });
}

function testMixedGroup(): void {
  it("gets the jobs that Ottla's worker has postponed, when they are due", async () => {
    using queue = await filledQueue(bootstrap, 4);
    const topics = [topic(queue.name, { value: string() })];
    const longJob = Promise.withResolvers<void>();
    const startedMs = performance.now();
    await using worker = new ShareConsumer({ bootstrap, groupId: queue.name, topics });
    const run = worker.run({
      eachRecord: ({ offset }) => (offset === 1 ? longJob.promise : Promise.reject(retryAfter(3_000))),
    });
    await until("three jobs are postponed", () => worker.counts().released >= 3, soon);
    worker.pause();
    await using member = await joinShareGroup(program, queue, { explicit: false });
    const jobs: Job[] = await member.take();
    expect(performance.now() - startedMs).toBeGreaterThan(3_000);
    await until("all three have come", async () => jobs.push(...(await member.poll())) >= 3, soon);
    longJob.resolve();
    const work = async () => jobs.push(...(await member.poll())) > 0 && isFinished(queue);
    await until("the queue is finished", work, soon);
    await worker.close();
    await run;
    expect([shown(jobs), worker.counts().accepted]).toEqual([["job-0#1", "job-2#1", "job-3#1"], 1]);
  });
}

function testRecordLimit(): void {
  it("shares one batch between members with a record limit, and renews", async () => {
    using queue = await filledQueue(bootstrap, 20);
    await using one = await joinShareGroup(program, queue, { ...explicit, count: 2 });
    expect(shown(await one.take())).toEqual(["job-0#1", "job-1#1"]);
    await using other = await joinShareGroup(program, queue, { ...explicit, count: 3 });
    expect((await other.take()).map(({ count }) => count)).toEqual([1, 1, 1]);
    expect(await one.commit(["renew", "accept"])).toEqual([]);
  });
}

function testLocks(): void {
  it("keeps a renewed record while a later lock expires, and reports both to its callback", async () => {
    using queue = await filledQueue(bootstrap, 2, 1, { "share.record.lock.duration.ms": 3_000 });
    await using renewing = await joinShareGroup(program, queue, { ...explicit, count: 1 });
    await using stalled = await joinShareGroup(program, queue, { ...explicit, count: 1 });
    await using heir = await joinShareGroup(program, queue, explicit);
    await renewing.take();
    const renewUntilServed = (member: typeof heir) => async () => {
      expect(await renewing.commit(["renew"])).toEqual([]);
      expect(shown(await renewing.take())).toEqual(["job-0#1"]);
      return shown(await member.poll()).join();
    };
    expect(await until("the second record is held", renewUntilServed(stalled), soon)).toBe("job-1#1");
    expect(await until("its lock has expired", renewUntilServed(heir), soon)).toBe("job-1#2");
    expect(await stalled.commit(["accept"])).toEqual(["INVALID_RECORD_STATE"]);
    expect(await renewing.commit(["accept"])).toEqual([]);
    for (const member of [stalled, renewing]) await member.poll();
    expect(await stalled.callbacks()).toEqual(["1 INVALID_RECORD_STATE"]);
    expect(new Set(await renewing.callbacks())).toEqual(new Set(["0 NONE"]));
  });
}

for (const client of clients) {
  it(`${client.name} continues after the leader is killed, without repeating a confirmed job`, {
    timeout,
    ...skipWhen(client.missing),
  }, async () => {
    await using cluster = await Cluster.start(shareCluster);
    await using stack = new AsyncDisposableStack();
    const own = stack.adopt(await client.start(cluster.bootstrap), (started) => started.stop());
    using queue = await filledQueue(cluster.bootstrap, 4);
    await using member = await joinShareGroup(own, queue, explicit);
    expect(await member.take()).toHaveLength(4);
    expect(await member.commit(["release", "accept", "release", "accept"])).toEqual([]);
    const held = await member.take();
    await cluster.leaderOf(queue.name).kill();
    // The locks have ended with the leader, so this fails or is dropped.
    await member.commit(held.map(() => "release"));
    const jobs = await member.take();
    expect(shown(jobs)).toEqual(["job-0#2", "job-2#2"]);
    expect(await member.commit(["accept", "accept"])).toEqual([]);
    using after = await RawQueue.open(cluster.leaderOf(queue.name).address, queue.name);
    await until("the queue is finished", () => isFinished(after), soon);
  });
}
