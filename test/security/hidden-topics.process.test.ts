// test: Streams does not take a topic that it may not see for a deleted one, nor guess the limits of one.
import { afterAll, beforeAll, expect, it } from "vitest";
import { realClientEnv } from "../../base/real/client-env.ts";
import { json, skip, string, topic } from "../../client/index.ts";
import { allow, parseResource } from "../../proto/security/acl-text.ts";
import { Streams } from "../../streams/index.ts";
import { planApplicationReset } from "../../streams/inspect/reset.ts";
import { Cluster } from "../../testing/index.ts";
import { recordsOf, valuesOf } from "../connect/test-worker.ts";
import { suiteFolder } from "../support/folders.ts";

const stateFolder = suiteFolder();
let cluster: Cluster;

beforeAll(async () => {
  cluster = await Cluster.start({ brokers: 1, secure: true, settings: { "log.cleaner.backoff.ms": 50 } });
}, 60_000);

afterAll(() => cluster.stop());

async function deny(
  user: string,
  operation: "ALL" | "WRITE" | "READ" | "DESCRIBE_CONFIGS",
  name: string,
): Promise<void> {
  const acls = allow(`User:${user}`, [operation], parseResource(`topic:${name}`));
  await cluster.admin().createAcls(acls.map((acl) => ({ ...acl, permission: "DENY" as const })));
}

/** Starts an application that has counted one record. */
async function startCounting(id: string, isPattern = false) {
  const input = topic(`in.${id}`, { key: string(), value: string() });
  const output = topic(`out.${id}`, { key: string(), value: json<number>() });
  for (const one of [input, output]) await cluster.createTopic(one, { partitions: 1 });
  const user = await cluster.addUser(id, { roles: [`streams-app:${id},in=in.${id},out=out.${id}`] });
  const app = new Streams(id);
  const source = isPattern
    ? app.stream({ pattern: new RegExp(`^in\\.${id}$`), key: string(), value: string() })
    : app.stream(input);
  source.groupByKey().count("counts").to(output);
  const start = () => app.start({ ...user, stateFolder, metadataMaxAgeMs: 200 });
  const running = await start();
  await cluster.producer().send({ topic: input, key: "a", value: "a" });
  await expect.poll(() => recordsOf(cluster, output.name)).toHaveLength(1);
  return { user, running, start };
}

it.each(["changelog", "manifest"])(
  "a reset is refused if the %s is hidden",
  async (kind) => {
    const id = `reset.${kind}`;
    const { user, running } = await startCounting(id);
    await running.close();
    const { name } = (await cluster.admin().listTopics()).find(
      (one) => one.name.startsWith(id) && one.name.endsWith(kind),
    )!;
    await deny(id, "ALL", name);
    const access = { env: realClientEnv(), admin: cluster.admin(user), connection: user };
    await expect(planApplicationReset(access, id)).rejects.toThrow(`DESCRIBE topic "${name}"`);
  },
  60_000,
);

it("waiting for a hidden topic fails at once", async () => {
  await cluster.createTopic("unseen");
  const admin = cluster.admin(await cluster.addUser("waiter"));
  await expect(admin.waitForTopic("unseen")).rejects.toThrow('not allowed to DESCRIBE topic "unseen"');
}, 20_000);

it("a hidden changelog is not reported as deleted", async () => {
  const { running, start } = await startCounting("blind");
  await running.close();
  await deny("blind", "ALL", "blind-counts-changelog");
  await expect(start().then((one) => one.ended)).rejects.toThrow('DESCRIBE topic "blind-counts-changelog"');
}, 60_000);

it("a changelog that is hidden from a running application is not reported as deleted", async () => {
  const { running } = await startCounting("watch", true);
  await deny("watch", "ALL", "watch-counts-changelog");
  await expect(running.ended).rejects.toThrow('topic "watch-counts-changelog"');
}, 60_000);

it("a record that fits its topic is not skipped if the topic's settings are denied", async () => {
  const input = topic("in.large", { value: string() });
  const output = topic("out.large", { value: string() });
  await cluster.createTopic(input, { partitions: 1 });
  await cluster.createTopic(output, { partitions: 1, configs: { "max.message.bytes": "5000000" } });
  const user = await cluster.addUser("large", { roles: ["streams-app:large,in=in.large,out=out.large"] });
  await deny("large", "DESCRIBE_CONFIGS", output.name);
  for (const value of ["2000000", "1"]) await cluster.producer().send({ topic: input, value });
  const app = new Streams("large");
  app
    .stream(input)
    .mapValues((length) => "x".repeat(Number(length)))
    .to(output);
  const options = { ...user, stateFolder, onError: skip() };
  await using running = await app.start(options);
  const lengths = async () => (await recordsOf(cluster, output.name)).map(({ value }) => value!.length);
  await expect.poll(lengths).toContain(1);
  expect(await lengths()).toEqual([2_000_000, 1]);
  await running.close();
  await cluster
    .admin()
    .alterConfigs([{ subject: { type: "topic", name: output.name }, set: { "max.message.bytes": "100" } }]);
  await cluster.producer().send({ topic: input, value: "2000000" });
  await expect(app.run(options)).rejects.toThrow(/MESSAGE_TOO_LARGE|too large/);
}, 60_000);

it("a record that fits its source is not skipped if the source's settings are denied", async () => {
  const input = topic("in.wide", { key: string(), value: string() });
  await cluster.createTopic(input, { partitions: 1, configs: { "max.message.bytes": "5000000" } });
  const user = await cluster.addUser("wide", { roles: ["streams-app:wide,in=in.wide"] });
  await deny("wide", "DESCRIBE_CONFIGS", input.name);
  const producer = cluster.producer({ maxRequestBytes: 5_000_000 });
  for (const value of ["x".repeat(2_000_000), "x"]) await producer.send({ topic: input, key: "a", value });
  const app = new Streams("wide");
  app.stream(input).toTable("latest");
  const options = { ...user, stateFolder, onError: skip() };
  const run = app.run({ ...options, signal: AbortSignal.timeout(20_000) });
  await expect(run).rejects.toThrow(/MESSAGE_TOO_LARGE|too large/);
  await using _running = await app.start({ ...options, maxRecordBytes: 5_000_000 });
  await expect
    .poll(async () => (await recordsOf(cluster, "wide-latest-changelog")).length)
    .toBeGreaterThan(0);
}, 60_000);

it("the size limit of a changelog is not lowered if its settings are denied", async () => {
  const { running, start } = await startCounting("limit");
  await running.close();
  const admin = cluster.admin();
  const subject = { type: "topic", name: "limit-counts-changelog" } as const;
  await admin.alterConfigs([{ subject, set: { "max.message.bytes": "5000000" } }]);
  await admin.createAcls(allow("User:limit", ["ALTER_CONFIGS"], parseResource(`topic:${subject.name}`)));
  await deny("limit", "DESCRIBE_CONFIGS", subject.name);
  await (await start()).close();
  const { configs } = (await admin.describeConfigs([subject]))[0]!;
  expect(configs.find(({ name }) => name === "max.message.bytes")?.value).toBe("5000000");
}, 60_000);

it("state that is behind is rebuilt if the changelog's tombstone retention is denied", async () => {
  const { running, start } = await startCounting("stale");
  await running.close();
  const name = "stale-counts-changelog";
  const set = { "delete.retention.ms": "50", "segment.ms": "50", "min.cleanable.dirty.ratio": "0" };
  await cluster.admin().alterConfigs([{ subject: { type: "topic", name }, set }]);
  const producer = cluster.producer();
  await producer.send({ topic: name, key: "a", value: null });
  await expect
    .poll(async () => {
      await producer.send({ topic: name, key: "filler", value: "1" });
      return (await recordsOf(cluster, name)).map(({ key }) => String(key));
    })
    .not.toContain("a");
  await deny("stale", "DESCRIBE_CONFIGS", name);
  await producer.send({ topic: "in.stale", key: "a", value: "a" });
  await using _running = await start();
  await expect.poll(() => recordsOf(cluster, "out.stale")).toHaveLength(2);
  expect(await valuesOf(cluster, "out.stale")).toEqual([1, 1]);
}, 60_000);

it.each(["ALL", "WRITE", "READ"] as const)(
  "an application continues if %s is denied on its positions",
  async (operation) => {
    const id = `positions.${operation}`;
    const { running, start } = await startCounting(id);
    await running.close();
    await deny(id, operation, `${id}-ottla-positions-changelog`);
    await cluster.producer().send({ topic: `in.${id}`, key: "a", value: "a" });
    await using _again = await start();
    const committed = async () => (await cluster.admin().listGroupOffsets(id))[0]?.offset;
    await expect.poll(committed, { timeout: 20_000 }).toBe(2);
  },
  60_000,
);
