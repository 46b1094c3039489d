// test: connectors, `consumer.run` and stateful Streams lose nothing when their rights go and come back.
import { afterAll, beforeAll, expect, it, vi } from "vitest";
import { deadLetter, json, skip, string, topic } from "../../client/index.ts";
import { sink, source } from "../../connect/index.ts";
import { allow, parseResource } from "../../proto/security/acl-text.ts";
import { Streams } from "../../streams/index.ts";
import { Cluster } from "../../testing/index.ts";
import { recordsOf, TestWorker, valuesOf } from "../connect/test-worker.ts";
import { suiteFolder } from "../support/folders.ts";

const stateFolder = suiteFolder();
const pollOptions = { timeout: 40_000 };
const upTo = (count: number): number[] => Array.from({ length: count }, (_, index) => index);
let cluster: Cluster;

beforeAll(async () => {
  const settings = { "connections.max.reauth.ms": 3_000 };
  cluster = await Cluster.start({ brokers: 3, secure: true, settings });
}, 60_000);

afterAll(() => cluster.stop());

/** A user who may do everything, except between `revoke` and `restore`. */
async function userOf(name: string, denied: string) {
  const admin = cluster.admin();
  const connection = await cluster.addUser(name);
  const rights = (one: string) => allow(`User:${name}`, ["ALL"], parseResource(one));
  await admin.createAcls(["topic:*", "group:*", "transactional-id:*"].flatMap(rights));
  const denials = rights(denied).map((acl) => ({ ...acl, permission: "DENY" as const }));
  return { connection, revoke: () => admin.createAcls(denials), restore: () => admin.deleteAcls(denials) };
}

async function feederOf(name: string) {
  await cluster.createTopic(name, { partitions: 1 });
  const producer = cluster.producer();
  const feeder = {
    count: 0,
    until: (isDone: () => unknown) =>
      vi.waitUntil(async () => {
        await producer.send({ topic: name, key: "a", value: String(feeder.count++) });
        return await isDone();
      }, pollOptions),
  };
  return feeder;
}

async function workerOf(
  name: string,
  denied: string,
  connector: Parameters<typeof TestWorker.start>[1][string],
) {
  const { connection, revoke, restore } = await userOf(name, denied);
  const { bootstrap: _bootstrap, ...login } = connection;
  const topics = ["config", "offset", "status"].map((one) => [`${one}.storage.topic`, `${name}-${one}`]);
  const settings = { ...Object.fromEntries(topics), "group.id": name };
  const worker = await TestWorker.start(cluster, { [name]: connector }, settings, login);
  const hasFailed = async () => (await worker.state(name)).match(/FAILED|not allowed/) !== null;
  const resume = async (): Promise<void> => {
    await restore();
    await worker.request("POST", `/connectors/${name}/restart?includeTasks=true`);
  };
  return { worker, revoke, hasFailed, resume };
}

it.each([
  ["plain", "topic:plain.data", "requested"],
  ["once", "topic:once.data", "required"],
])(
  "a source loses nothing: %s, %s",
  async (name, denied, support) => {
    let available = 5;
    const counter = source({
      start: { next: 0 },
      async *read({ offset, signal }) {
        for (let { next } = offset; !signal.aborted; next++) {
          while (next >= available && !signal.aborted) await new Promise((done) => setTimeout(done, 20));
          if (!signal.aborted) yield [{ value: next, offset: { next: next + 1 } }];
        }
      },
    });
    await cluster.createTopic(`${name}.data`, { partitions: 1 });
    const fixture = await workerOf(name, denied, counter);
    await using worker = fixture.worker;
    await worker.put(name, {
      topic: `${name}.data`,
      "errors.tolerance": "all",
      "exactly.once.support": support,
    });
    const written = async () => {
      const values = await valuesOf(cluster, `${name}.data`);
      return support === "required" ? values : [...new Set(values)];
    };
    await expect.poll(written).toEqual(upTo(5));
    await fixture.revoke();
    await vi.waitUntil(() => available++ > 0 && fixture.hasFailed(), pollOptions);
    await fixture.resume();
    await expect.poll(written).toEqual(upTo(available));
  },
  100_000,
);

it.each([
  ["input", "topic:input.data"],
  ["letters", "topic:letters.dead"],
  ["member", "group:connect-member"],
])(
  "a sink loses nothing: %s, %s",
  async (name, denied) => {
    const stored = new Set<unknown>();
    const store = sink({
      async write(records, { reject }) {
        for (const record of records) {
          if (Number(record.value) % 2 === 1) await reject(record, "odd");
          else stored.add(record.value);
        }
      },
    });
    const feeder = await feederOf(`${name}.data`);
    const fixture = await workerOf(name, denied, store);
    await using worker = fixture.worker;
    const tolerant = { "errors.tolerance": "all", "errors.deadletterqueue.topic.name": `${name}.dead` };
    const converter = { "key.converter": "org.apache.kafka.connect.storage.StringConverter" };
    await worker.put(name, { topics: `${name}.data`, ...tolerant, ...converter });
    await feeder.until(async () => (await valuesOf(cluster, `${name}.dead`)).length > 1);
    await fixture.revoke();
    await feeder.until(fixture.hasFailed);
    await fixture.resume();
    const handled = async () => new Set([...stored, ...(await valuesOf(cluster, `${name}.dead`))]);
    await expect.poll(handled).toEqual(new Set(upTo(feeder.count)));
  },
  100_000,
);

it("consumer.run stops at a record whose dead letter is denied", async () => {
  const feeder = await feederOf("jobs");
  const { connection, revoke, restore } = await userOf("jobs", "topic:jobs-dlq");
  const run = async (signal = new AbortController().signal): Promise<void> => {
    await using consumer = cluster.consumer({
      ...connection,
      groupId: "jobs",
      offsetReset: "earliest",
      signal,
    });
    await consumer.subscribe(["jobs"]);
    await consumer.run({ eachRecord: () => Promise.reject(new Error("bad")), onError: deadLetter() });
  };
  const letters = async () => new Set(await valuesOf(cluster, "jobs-dlq"));
  let failure: Error | undefined;
  run().catch((error: Error) => (failure = error));
  await feeder.until(async () => (await letters()).size > 0);
  await revoke();
  await feeder.until(() => failure);
  await restore();
  await expect
    .poll(async () => (await cluster.admin(connection).listTopics()).map(({ name }) => name))
    .toContain("jobs-dlq");
  const stopping = new AbortController();
  const second = run(stopping.signal);
  await Promise.race([second, expect.poll(letters).toEqual(new Set(upTo(feeder.count)))]);
  stopping.abort();
  await second;
}, 100_000);

it("a throttled count is exact after its changelog was denied and a broker restarted", async () => {
  const feeder = await feederOf("clicks");
  const output = topic("totals", { key: string(), value: json<number>() });
  await cluster.createTopic(output, { partitions: 1 });
  const { connection, revoke, restore } = await userOf("count", "topic:count-counts-changelog");
  await cluster.admin().alterQuotas([{ entity: { user: "count" }, set: { producer_byte_rate: 300 } }]);
  const app = new Streams("count");
  app
    .stream(topic("clicks", { key: string(), value: string() }))
    .groupByKey()
    .count("counts")
    .to(output);
  const options = { ...connection, stateFolder, guarantee: "exactlyOnce", onError: skip() } as const;
  const total = async () => Number((await recordsOf(cluster, "totals")).at(-1)?.value);
  let failure: Error | undefined;
  app.run(options).catch((error: Error) => (failure = error));
  await feeder.until(async () => (await total()) > 10);
  const [changelog] = await cluster.admin().describeTopics(["count-counts-changelog"]);
  const leader = cluster.broker(changelog!.partitions[0]!.leader);
  await Promise.all([leader.restart(), revoke().then(() => feeder.until(() => failure))]);
  expect(failure!.message).toContain("count-counts-changelog");
  await restore();
  await expect
    .poll(async () => (await cluster.admin(connection).listTopics()).map(({ name }) => name))
    .toContain(changelog!.name);
  await using _running = await app.start(options);
  await expect.poll(total).toBe(feeder.count);
}, 120_000);
