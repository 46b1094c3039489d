// test: pipelines and readers of committed records on real brokers: taking over from a predecessor, the lag
// behind aborted transactions, and an output topic that is deleted.
import { describe, expect, it, onTestFinished } from "vitest";
import { type PipelineOptions, pipeline } from "../client/index.ts";
import { Cluster } from "./cluster.ts";

const eventually = { interval: 5, timeout: 15_000 };

async function startCluster(): Promise<Cluster> {
  const settings = { "transaction.state.log.num.partitions": 1 };
  const cluster = await Cluster.start({ brokers: 1, settings });
  onTestFinished(() => cluster.stop());
  for (const name of ["in", "out"]) await cluster.createTopic(name, { partitions: 1 });
  return cluster;
}

/** Copies "in" to "out" until the test ends. `ended` resolves with its error, or with null. */
function copy(cluster: Cluster, options: Partial<PipelineOptions> = {}) {
  const stopping = new AbortController();
  const values: string[] = [];
  const ended = pipeline({
    bootstrap: cluster.bootstrap,
    groupId: "g",
    from: ["in"],
    each: ({ value }, output) => {
      values.push(String(value));
      output.send({ topic: "out", value });
    },
    signal: stopping.signal,
    ...options,
  }).then(
    () => null,
    (error: unknown) => error,
  );
  const stop = async (): Promise<void> => {
    stopping.abort();
    await ended;
  };
  onTestFinished(stop);
  return { values, ended, stop };
}

/** Writes one committed and one aborted record: with their markers, "in" grows by four offsets. */
async function commitThenAbort(cluster: Cluster): Promise<void> {
  const producer = cluster.producer({ transactionalId: "input" });
  await producer.transaction((tx) => void tx.send({ topic: "in", value: "committed" }));
  const aborted = producer.beginTransaction();
  await aborted.send({ topic: "in", value: "aborted" });
  await aborted.abort();
}

async function expectCommitted(cluster: Cluster, offset: number): Promise<void> {
  const admin = cluster.admin();
  await expect.poll(() => admin.listGroupOffsets("g"), eventually).toMatchObject([{ offset }]);
  expect((await admin.groupLag("g")).lag).toBe(0);
}

describe.each(["classic", "consumer"] as const)("in a group of the %s protocol", (groupProtocol) => {
  it("a predecessor that is still alive does not end its successor", async () => {
    const cluster = await startCluster();
    const options = { transactionalId: "copier", consumer: { groupProtocol } };
    const first = copy(cluster, options);
    await cluster.producer().send({ topic: "in", value: "a" });
    await expectCommitted(cluster, 1);
    const admin = cluster.admin();
    const epoch = async (): Promise<number> =>
      (await admin.describeTransactions(["copier"]))[0]!.producerEpoch;
    const before = await epoch();
    const second = copy(cluster, options);
    await expect.poll(epoch, eventually).toBeGreaterThan(before);
    await cluster.producer().send({ topic: "in", value: "b" });
    await expectCommitted(cluster, 2);
    expect(second.values).toEqual(["b"]);
    await Promise.all([first.stop(), second.stop()]);
    expect(await second.ended).toBeNull();
    expect((await admin.describeGroups(["g"]))[0]!.members).toEqual([]);
  });
});

describe("the lag reaches 0 behind markers and aborted records", () => {
  it("for a pipeline", async () => {
    const cluster = await startCluster();
    const { values } = copy(cluster);
    await cluster.producer().send({ topic: "in", value: "plain" });
    await expectCommitted(cluster, 1);
    await commitThenAbort(cluster);
    await expectCommitted(cluster, 5);
    const aborted = cluster.producer({ transactionalId: "input" }).beginTransaction();
    await aborted.send({ topic: "in", value: "aborted" });
    await aborted.abort();
    await expectCommitted(cluster, 7);
    expect(values).toEqual(["plain", "committed"]);
  });

  it.each(["loop", "run"] as const)("for a consumer with autoCommit, in a %s", async (how) => {
    const cluster = await startCluster();
    const options = { groupId: "g", isolation: "readCommitted", offsetReset: "earliest" } as const;
    const consumer = cluster.consumer({ ...options, autoCommitIntervalMs: 20 });
    await consumer.subscribe(["in"]);
    const reading = how === "run" ? consumer.run({ eachRecord: () => {} }) : Array.fromAsync(consumer);
    await commitThenAbort(cluster);
    await expectCommitted(cluster, 4);
    await consumer.close();
    await reading;
  });
});

it("a pipeline ends with UNKNOWN_TOPIC as the cause when its output topic is deleted", async () => {
  const cluster = await startCluster();
  const { ended } = copy(cluster, { producer: { unknownTopicMs: 100 } });
  await cluster.producer().send({ topic: "in", value: "a" });
  await expectCommitted(cluster, 1);
  await cluster.admin().deleteTopics(["out"]);
  await cluster.producer().send({ topic: "in", value: "b" });
  expect(await ended).toMatchObject({ code: "TRANSACTION_ABORTED", cause: { code: "UNKNOWN_TOPIC" } });
  expect(await cluster.admin().listGroupOffsets("g")).toMatchObject([{ offset: 1 }]);
});
