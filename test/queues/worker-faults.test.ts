// test: workers on simulated brokers. Tests of delays and reclaimed locks are in bad-day.test.ts.
import { once } from "node:events";
import { describe, expect, it } from "vitest";
import { deadLetter, json, retry, retryTopics, topic } from "../../client/index.ts";
import { answer, framed, textCodec } from "../support/fakes/schema-fixture.ts";
import { numbered } from "./queue-fixture.ts";
import { fail, never, open, runCrashing } from "./virtual-queue.ts";

describe("failing jobs", () => {
  it("back off and become dead letters by default, without blocking a handler", async () => {
    const queue = await open(["bad", "good"]);
    const calls: unknown[] = [];
    queue.start({
      concurrency: 1,
      eachRecord: ({ value }) => calls.push(value) && value === "bad" && fail(),
    });
    await queue.accepted(2);
    expect(calls).toEqual(["bad", "good", "bad", "bad", "bad", "bad"]);
    const delays = queue.events.flatMap((one) => (one.kind === "recordRetried" ? [one.delayMs] : []));
    expect(delays.map((ms) => 500 * 2 ** Math.round(Math.log2(ms / 500)))).toEqual([
      500, 1_000, 2_000, 4_000,
    ]);
    expect(await queue.deadLetters()).toEqual(["bad"]);
  });

  it("are not retried if they cannot be decoded, or if shouldRetry says so", async () => {
    const queue = await open(["{", "1"]);
    const topics = [topic("jobs", { value: json() })];
    const worker = queue.start({ eachRecord: fail, shouldRetry: () => false }, { topics });
    await queue.accepted(2);
    expect(worker.counts()).toMatchObject({ retried: 0, deadLettered: 2 });
  });

  it("are rejected after onInvalid, without which a loop throws", async () => {
    const queue = await open(["{", "1"]);
    const topics = [topic("jobs", { value: json() })];
    const first = queue.cluster.run(queue.consumer({ topics }).records().next());
    await expect(first).rejects.toMatchObject({ code: "UNDECODABLE_RECORD", offset: 0 });
    const invalid: number[] = [];
    const worker = queue.start(
      { eachRecord: () => {} },
      { topics, onInvalid: ({ offset }) => invalid.push(offset) },
    );
    await queue.accepted(1);
    expect([invalid, worker.counts().rejected]).toEqual([[0], 1]);
  });

  it("time out, which frees their handler", async () => {
    const queue = await open(["hangs", "good"]);
    const signals: AbortSignal[] = [];
    queue.start(
      {
        concurrency: 1,
        onError: deadLetter(),
        eachRecord: (_, { signal }) => signals.push(signal) === 1 && never,
      },
      { processingTimeoutMs: 50_000 },
    );
    await queue.accepted(2);
    expect(signals[0]!.reason.message).toContain("jobs-0 at offset 0 was not finished within 50000 ms");
    expect(await queue.deadLetters()).toEqual(["hangs"]);
  });

  it("stay locked while the dead-letter topic refuses them", async () => {
    const queue = await open(["bad", "good"]);
    const { cluster } = queue;
    // A compacted topic refuses records without a key.
    await cluster.run(
      cluster.admin.createTopics([{ name: "jobs-dlq", configs: { "cleanup.policy": "compact" } }]),
    );
    const worker = queue.start({ eachRecord: ({ value }) => value === "bad" && fail() });
    await queue.world.runFor(200_000);
    expect(worker.counts()).toMatchObject({ accepted: 1, held: 1, lost: 0 });
    expect((await cluster.run(worker.health())).problems[0]!.message).toContain(
      "cannot be written to jobs-dlq",
    );
    const subject = { type: "topic", name: "jobs-dlq" } as const;
    await cluster.run(cluster.admin.alterConfigs([{ subject, set: { "cleanup.policy": "delete" } }]));
    await queue.accepted(2);
    expect(await queue.deadLetters()).toEqual(["bad"]);
    expect((await cluster.run(worker.health())).problems).toEqual([]);
  });

  it.each([
    [1, 0],
    [1, 0.5],
    [1, 20],
    [4, 0],
    [4, 0.5],
    [4, 20],
  ])("that crash each of %d workers take no neighbours of %d ms with them", async (workers, jobMs) => {
    const queue = await open(numbered(1_500));
    expect((await runCrashing(queue, workers, jobMs, (value) => value === "700")).size).toBe(1_499);
    expect(await queue.deadLetters()).toEqual(["700"]);
  });

  it("are all kept when every tenth crashes its worker", async () => {
    const queue = await open(numbered(400));
    const done = await runCrashing(queue, 4, 20, (value) => Number(value) % 10 === 0);
    expect(new Set([...done, ...(await queue.deadLetters())]).size).toBe(400);
  });

  it("survive any number of deployments during the delay of a retry topic", async () => {
    const queue = await open(["flaky"]);
    queue.actLikeKafka();
    const times: number[] = [];
    const onError = retryTopics({ delaysMs: [60_000] }).orElse(deadLetter());
    const eachRecord = () => times.push(queue.cluster.env.clock.monotonicMs()) === 1 && fail();
    for (let deployment = 0; deployment < 14; deployment++) {
      const worker = queue.start({ onError, eachRecord });
      await queue.world.runFor(5_000);
      await queue.cluster.run(worker.close());
    }
    expect(times).toHaveLength(2);
    expect(times[1]! - times[0]!).toBeGreaterThan(59_900);
    expect(await queue.deadLetters()).toEqual([]);
  });

  it("are retried only by their own group", async () => {
    const queue = await open(["job"]);
    const calls: string[] = [];
    const onError = retryTopics({ delaysMs: [1_000] });
    for (const groupId of ["a", "b"])
      queue.start(
        {
          onError,
          eachRecord: (_, { attempt }) => calls.push(groupId) && groupId + attempt === "a1" && fail(),
        },
        { groupId },
      );
    await queue.accepted(4);
    expect(calls.sort()).toEqual(["a", "a", "b"]);
  });
});

describe("a worker", () => {
  it("that is free takes the jobs of every partition while another is busy", async () => {
    const queue = await open([], 3);
    const busy = queue.start({ concurrency: 1, eachRecord: () => never });
    await queue.add(["slow"]);
    await queue.until(() => busy.counts().running === 1);
    const free = queue.start({ eachRecord: () => {} });
    await queue.add(numbered(6));
    await queue.accepted(6, 3_000);
    expect(free.assignment()).toHaveLength(3);
  });

  it("whose jobs all fail leaves the queue to the others", async () => {
    const queue = await open(numbered(1_000));
    queue.start({ concurrency: 10, eachRecord: fail });
    queue.start({ concurrency: 30, eachRecord: () => queue.work(1_000) });
    await queue.accepted(1_000, 90_000);
    expect(await queue.deadLetters()).toEqual([]);
  });

  it("does not slow down for bad jobs with slowDownAfter: 0", async () => {
    const queue = await open(numbered(500));
    queue.actLikeKafka();
    const worker = queue.start({ slowDownAfter: 0, eachRecord: ({ value }) => value !== "499" && fail() });
    await queue.accepted(1, 5_000);
    expect(worker.counts().held).toBe(499);
  });

  it("takes new jobs while it holds a thousand retries that are not due", async () => {
    const queue = await open(numbered(3_000), 3);
    const onError = retryTopics({ delaysMs: [600_000] });
    const run = {
      concurrency: 1_000,
      onError,
      eachRecord: ({ value }: { value: unknown }) => value !== "good" && fail(),
    };
    const first = queue.start(run);
    await queue.accepted(3_000);
    await queue.cluster.run(first.close());
    await queue.add(["good", "good", "good"]);
    const second = queue.start(run);
    await queue.world.runFor(5_000);
    await queue.add(["good"]);
    await queue.accepted(3_004, 5_000);
    expect(second.counts().held).toBeGreaterThanOrEqual(1_000);
  });

  it("gets past a series of bad jobs, however long their retries take", async () => {
    const queue = await open(numbered(1_000));
    const worker = queue.start({
      onError: retry({ attempts: 1_000 }),
      eachRecord: ({ value }) => Number(value) < 30 && fail(),
    });
    await queue.accepted(970, 25_000);
    expect([worker.counts().accepted, (await queue.status()).lag]).toEqual([970, 30]);
  });

  it("keeps its records through an outage of the schema registry", async () => {
    const queue = await open([framed(1, "one"), framed(1, "two")]);
    let isAway = true;
    const http = { request: async () => (isAway ? await fail() : answer(200, { schema: "first" })) };
    const seen: unknown[] = [];
    const worker = queue.start(
      { eachRecord: ({ value }, { deliveryCount }) => seen.push(value, deliveryCount) },
      { topics: [topic("jobs", { value: textCodec() })], schemaRegistry: "http://registry.test" },
      { ...queue.cluster.env, http },
    );
    await queue.world.runFor(200_000);
    expect((await queue.cluster.run(worker.health())).problems).toMatchObject([{ code: "FETCH_STALLED" }]);
    isAway = false;
    await queue.accepted(2);
    expect(seen).toEqual(["one", 1, "two", 1]);
  });

  it("with one handler takes slow jobs from three leaders in turn, and holds no others", async () => {
    const queue = await open(numbered(12), 3);
    const partitions: number[] = [];
    const held: number[] = [];
    const worker = queue.start({
      concurrency: 1,
      eachRecord: async ({ partition }) => {
        await queue.work(500);
        partitions.push(partition);
        held.push(worker.counts().held);
      },
    });
    await queue.accepted(12);
    expect(new Set(partitions.slice(0, 6)).size).toBe(3);
    expect([Math.max(...held), worker.counts().released]).toEqual([1, 0]);
  });

  it("fetches quick jobs ahead, and gives them back when it meets a slow one", async () => {
    const queue = await open(numbered(2_000));
    const worker = queue.start({ concurrency: 1, eachRecord: ({ value }) => value === "1000" && never });
    await queue.until(() => worker.counts().released > 0);
    expect(queue.events.filter(({ kind }) => kind === "recordsAcquired").length).toBeLessThan(50);
    queue.start({ eachRecord: () => {} });
    await queue.accepted(1_999, 10_000);
  });

  it("warns when a long job fills the window", async () => {
    const queue = await open(numbered(100), 1, { "group.share.partition.max.record.locks": 100 });
    const worker = queue.start({ eachRecord: ({ value }) => value === "0" && never });
    await queue.add(["waits"]);
    await queue.world.runFor(15_000);
    expect(JSON.stringify(queue.world.logs.lines)).toContain("job at offset 0 holds up jobs-0");
    expect((await queue.cluster.run(worker.health())).isReady).toBe(true);
    expect((await queue.cluster.run(worker.health({ stalledAfterMs: 5_000 }))).isReady).toBe(false);
  });

  it("can be paused and closed from its handler", async () => {
    const queue = await open(numbered(3));
    const worker: ReturnType<typeof queue.start> = queue.start({
      concurrency: 1,
      eachRecord: ({ value }) => (value === "0" ? worker.pause() : worker.close()),
    });
    await queue.world.runFor(10_000);
    expect(worker.counts()).toMatchObject({ accepted: 1, held: 0 });
    worker.resume();
    await queue.accepted(2, 2_000);
    await queue.cluster.run(worker.close());
    expect(worker.counts()).toMatchObject({ accepted: 2, lost: 0 });
  });

  it("releases the jobs that outlast its grace, whether or not they heed their signal", async () => {
    const queue = await open(["heeds", "ignores"]);
    const worker = queue.start({
      closeTimeoutMs: 50_000,
      eachRecord: ({ value }, { signal }) => (value === "heeds" ? once(signal, "abort").then(fail) : never),
    });
    await queue.until(() => worker.counts().running === 2);
    const closing = worker.close({ graceMs: 1_000 });
    await queue.until(() => worker.counts().released === 1, 2_000);
    await queue.cluster.run(closing);
    expect(worker.counts()).toMatchObject({ released: 2, lost: 0, retried: 0 });
  });

  it("aborts its jobs and can close when the network is silent", async () => {
    const queue = await open(["job"]);
    const reasons: unknown[] = [];
    const worker = queue.start({
      eachRecord: (_, { signal }) => once(signal, "abort").then(() => reasons.push(signal.reason)),
    });
    await queue.until(() => worker.counts().running === 1);
    queue.world.fabric.isolate("client");
    await queue.until(() => reasons.length > 0, 30_200);
    expect(reasons).toMatchObject([{ code: "LOCK_LOST" }]);
    await queue.world.run(worker.close(), { withinMs: 12_000 });
  });

  it("continues with the new leaders when one falls silent", async () => {
    const queue = await open(numbered(600), 3);
    const done = new Set<unknown>();
    queue.start({ concurrency: 2, eachRecord: ({ value }) => queue.work(10).then(() => done.add(value)) });
    await queue.accepted(50);
    queue.world.fabric.isolate("n2");
    await queue.until(() => done.size === 600, 25_000);
  });
});

describe("interrupted jobs", () => {
  async function deploy(queue: Awaited<ReturnType<typeof open>>, times: number, jobs: number): Promise<void> {
    for (let left = times; left > 0; left--) {
      const eachRecord = (_: unknown, { signal }: { signal: AbortSignal }) =>
        once(signal, "abort").then(fail);
      const worker = queue.start({ concurrency: jobs, graceMs: 0, eachRecord });
      await queue.until(() => worker.counts().running === jobs);
      await queue.cluster.run(worker.close());
    }
  }

  it("lose no delivery to a deployment", async () => {
    const queue = await open(numbered(3));
    await deploy(queue, 8, 3);
    const counts: number[] = [];
    queue.start({ eachRecord: (_, { deliveryCount }) => counts.push(deliveryCount) });
    await queue.accepted(3);
    expect(counts).toEqual([1, 1, 1]);
  });

  it("soon run side by side again on their third delivery", async () => {
    const queue = await open(numbered(50));
    queue.actLikeKafka();
    await deploy(queue, 2, 50);
    const worker = queue.start({ concurrency: 50, eachRecord: () => never });
    await queue.until(() => worker.counts().running === 50, 20_000);
    expect(worker.counts().deadLettered).toBe(0);
  });

  it("are not fetched ahead if that could use their only run", async () => {
    const queue = await open(numbered(1_000), 1, { "group.share.delivery.count.limit": 2 });
    queue.actLikeKafka();
    queue.start({ concurrency: 1, eachRecord: ({ value }) => value === "500" && queue.work(600) });
    await queue.accepted(1_000);
    expect(await queue.deadLetters()).toEqual([]);
  });

  it("do not include one that outlasts the idle timeout of connections under a long lock", async () => {
    const settings = { "group.share.record.lock.duration.ms": 600_000, "connections.max.idle.ms": 30_000 };
    const queue = await open(["long"], 1, settings);
    const worker = queue.start({ concurrency: 1, eachRecord: () => queue.work(100_000) });
    await queue.accepted(1, 110_000);
    expect(worker.counts().lost).toBe(0);
  });
});

describe("a loop", () => {
  it("learns of a failed acknowledgement when its leader restarts, unless it can reclaim", async () => {
    const { cluster, consumer, events, actLikeKafka } = await open(["job"]);
    actLikeKafka();
    const loop = consumer().records();
    const { value: record } = await cluster.run(loop.next());
    cluster.node(1).crash({ kind: "process" });
    cluster.node(1).start();
    expect(await cluster.run(record.accept())).toBe(false);
    expect(events.at(-1)).toMatchObject({ kind: "acknowledgementFailed", type: "accept", offsets: [0] });
    const { value: again } = await cluster.run(loop.next());
    expect([again.offset, await cluster.run(again.accept())]).toEqual([0, true]);
  });

  it("keeps its records after it ends, until processingTimeoutMs", async () => {
    const { cluster, world, consumer } = await open(numbered(2));
    const reader = consumer({ processingTimeoutMs: 60_000 });
    const loop = reader.records();
    const first = await cluster.run(loop.next());
    const second = await cluster.run(loop.next());
    await cluster.run(loop.return!());
    await world.runFor(50_000);
    expect(await cluster.run(first.value.accept())).toBe(true);
    await world.runFor(20_000);
    expect(await second.value.accept()).toBe(false);
    expect(reader.counts()).toMatchObject({ accepted: 1, released: 1, held: 0 });
  });
});
