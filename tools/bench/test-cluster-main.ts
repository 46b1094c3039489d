// Starts clusters inside this process and reads with groups, as a test does, and reports the times to
// the parent process.
import { setTimeout as sleep } from "node:timers/promises";
import type { Consumer } from "../../client/index.ts";
import { Cluster } from "../../testing/index.ts";
import { type Measurement, median } from "./measure/row.ts";
import type { TestClusterTimes } from "./package-costs.ts";

const topic = "texts";
const rounds = 5;
const shareMs = 30_000;

async function timeOf(work: () => Promise<unknown>): Promise<number> {
  const beganMs = performance.now();
  await work();
  return performance.now() - beganMs;
}

async function startOnce(): Promise<Measurement> {
  const beganMs = performance.now();
  await using _ = await Cluster.start();
  return { value: performance.now() - beganMs };
}

async function readSome(consumer: Consumer, count: number): Promise<void> {
  await consumer.subscribe([topic]);
  let seen = 0;
  for await (const _ of consumer) if (++seen === count) return;
}

/** Both members read until the second one has one of the two partitions. */
async function shareOut(one: Consumer, two: Consumer): Promise<void> {
  await two.subscribe([topic]);
  const stop = new AbortController();
  const reading = [one, two].map(async (consumer) => {
    for await (const _ of consumer.records({ signal: stop.signal }));
  });
  try {
    const deadline = performance.now() + shareMs;
    while (two.assignment().length !== 1) {
      if (performance.now() > deadline) throw new Error(`no share of ${topic} after ${shareMs} ms`);
      await sleep(2);
    }
  } finally {
    stop.abort();
    await Promise.all(reading);
  }
}

/** The time until a new member has read two records, and until a second member has its share. */
async function groupTimes(groupProtocol: "classic" | "consumer"): Promise<[Measurement, Measurement]> {
  await using cluster = await Cluster.start({ brokers: 1 });
  await cluster.createTopic(topic, { partitions: 2 });
  const producer = cluster.producer();
  const reads: number[] = [];
  const shares: number[] = [];
  for (let round = 0; round < rounds; round++) {
    await producer.sendBatch([0, 1].map((at) => ({ topic, key: `k${at}`, value: "v" })));
    const member = () => cluster.consumer({ groupId: "readers", groupProtocol, offsetReset: "earliest" });
    const one = member();
    const two = member();
    reads.push(await timeOf(() => readSome(one, 2)));
    await one.commit();
    shares.push(await timeOf(() => shareOut(one, two)));
    await Promise.all([one.close(), two.close()]);
  }
  return [{ value: median(reads) }, { value: median(shares) }];
}

async function run(): Promise<TestClusterTimes> {
  const starts = { firstStart: await startOnce(), start: await startOnce() };
  const [classicRead, classicShare] = await groupTimes("classic");
  const [consumerRead, consumerShare] = await groupTimes("consumer");
  return { ...starts, classicRead, classicShare, consumerRead, consumerShare };
}

process.once("disconnect", () => process.exit(1));
run()
  .catch((error: unknown) => ({ failed: error instanceof Error ? error.message : String(error) }))
  .then((result) => process.send?.(result, () => process.exit(0)));
