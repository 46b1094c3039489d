// test: the topics and settings routes on a real cluster.
import { expect, test } from "vitest";
import { manifestName } from "../../streams/plan/manifest.ts";
import { Cluster } from "../../testing/index.ts";
import { testConsole } from "./api-client.ts";

const pollOptions = { timeout: 20_000 };
const read = async <T>(call: Promise<{ json(): Promise<{ data: T }> }>): Promise<T> =>
  (await (await call).json()).data;

test("a topic is created, measured, grown, cut and configured", async () => {
  await using cluster = await Cluster.start({ brokers: 1 });
  await using shown = await testConsole({ connection: cluster.connection });
  const { api } = shown;
  const name = "__proto__";
  const settings = [{ name: "segment.ms", value: "3600000" }];
  expect((await api.topics.create.$post({ json: { name, partitions: 2, settings } })).status).toBe(200);
  expect((await api.topics.create.$post({ json: { name, settings } })).status).toBe(409);
  const { topicId } = await read(api.topics.one.$get({ query: { name } }));
  const producer = cluster.producer();
  const write = (): Promise<unknown> =>
    Promise.all([1, 2, 3].map(() => producer.send({ topic: name, partition: 0, value: "v" })));
  await write();
  const figures = await read(api.read.topics.figures.$post({ json: { names: [name, "absent"] } }));
  expect(figures).toMatchObject([{ name, offsets: 3, cleanup: "delete", perSecond: null }]);
  expect(await read(api.read.topics.figures.$post({ json: {} }))).toMatchObject([{ name, offsets: 3 }]);
  expect(figures[0]!.sizeBytes).toBeGreaterThan(0);

  await write();
  await api.topics["delete-records"].$post({
    json: { name, topicId, partitions: [{ partition: 0, before: 3 }] },
  });
  await api.topics["add-partitions"].$post({ json: { name, topicId, partitions: 3 } });
  await expect
    .poll(async () => (await read(api.topics.logs.$get({ query: { name } }))).partitions, pollOptions)
    .toMatchObject([{ start: 3, end: 6 }, { end: 0 }, { end: 0 }]);

  const owner = { type: "topic", name } as const;
  const own = async (): Promise<string[]> =>
    (await read(api.settings.list.$get({ query: owner })))
      .filter(({ source }) => source === "topic")
      .map((one) => `${one.name}=${one.value}`)
      .sort();
  const change = (value: string | null) =>
    api.settings.change.$post({ json: { ...owner, topicId, setting: "retention.ms", value } });
  await change("9223372036854775807");
  await expect.poll(own, pollOptions).toEqual(["retention.ms=9223372036854775807", "segment.ms=3600000"]);
  expect((await change("soon")).status).toBe(400);
  await change(null);
  await expect.poll(own, pollOptions).toEqual(["segment.ms=3600000"]);

  const broker = { type: "broker", name: "1" } as const;
  await api.settings.change.$post({ json: { ...broker, setting: "log.retention.ms", value: "777777" } });
  await expect
    .poll(() => read(api.settings.list.$get({ query: broker })), pollOptions)
    .toContainEqual(
      expect.objectContaining({ name: "log.retention.ms", value: "777777", source: "dynamicBroker" }),
    );
});

test("no change reaches a newer topic of the same name", async () => {
  await using cluster = await Cluster.start({ brokers: 1 });
  await using shown = await testConsole({ connection: cluster.connection });
  const { api } = shown;
  const admin = cluster.admin();
  const old = { name: "orders", topicId: (await cluster.createTopic("orders")).topicId };
  await admin.deleteTopicById(old.topicId);
  const { topicId } = await cluster.createTopic("orders");
  await expect(admin.deleteTopicById(old.topicId)).rejects.toMatchObject({ code: "UNKNOWN_TOPIC" });
  const refusals = await Promise.all([
    api.topics.delete.$post({ json: old }),
    api.topics["add-partitions"].$post({ json: { ...old, partitions: 9 } }),
    api.topics["delete-records"].$post({ json: { ...old, partitions: [{ partition: 0, before: 0 }] } }),
    api.settings.change.$post({ json: { ...old, type: "topic", setting: "retention.ms", value: "1" } }),
  ]);
  expect(refusals.map(({ status }) => status)).toEqual([409, 409, 409, 409]);
  expect(await read(api.topics.list.$get())).toMatchObject([{ topicId, partitions: 1 }]);
  expect((await api.topics.delete.$post({ json: { ...old, topicId } })).status).toBe(200);
  await expect
    .poll(async () => (await api.topics.one.$get({ query: { name: "orders" } })).status, pollOptions)
    .toBe(404);

  const create = async (name: string) => ({ name, topicId: (await cluster.createTopic(name)).topicId });
  await create("orders");
  const topics = [await create("a"), old, { ...old, name: "absent" }, await create("b")];
  const removeAll = async () => (await api.topics["delete-several"].$post({ json: { topics } })).json();
  expect((await removeAll()).failures).toMatchObject([
    { name: "orders", kind: "conflict" },
    { name: "absent", kind: "missing" },
  ]);
  await expect.poll(() => admin.listTopics(), pollOptions).toMatchObject([{ name: "orders" }]);
});

test("the topics of the canary and of a registry are listed as internal", async () => {
  await using cluster = await Cluster.start({ brokers: 1 });
  await using shown = await testConsole({ connection: cluster.connection });
  await cluster.createTopic("__ottla_canary");
  await cluster.createTopic("my-schemas", { partitions: 1, configs: { "cleanup.policy": "compact" } });
  await cluster.producer().send({ topic: "my-schemas", key: '{"keytype":"NOOP","magic":0}', value: null });
  await expect
    .poll(() => read(shown.api.topics.list.$get()), pollOptions)
    .toMatchObject([
      { name: "__ottla_canary", isInternal: true },
      { name: "my-schemas", isInternal: true, owner: { kind: "registry" } },
    ]);
});

test("deleting several topics spares those whose owner a new console has not found yet", async () => {
  await using cluster = await Cluster.start({ brokers: 1 });
  const create = async (name: string, key: string) => {
    const { topicId } = await cluster.createTopic(name, { configs: { "cleanup.policy": "compact" } });
    await cluster.producer().send({ topic: name, key, value: null });
    return { name, topicId };
  };
  // These are more than the console reads in one round.
  const names = Array.from({ length: 20 }, (_, at) => `schemas-${at + 10}`);
  const topics = await Promise.all(names.map((name) => create(name, '{"keytype":"NOOP","magic":0}')));
  topics.push(await create("order-status", "7"));
  await using shown = await testConsole({ connection: cluster.connection });
  const { failures } = await (await shown.api.topics["delete-several"].$post({ json: { topics } })).json();
  const message = expect.stringContaining("the schema registry");
  expect(failures).toEqual(names.map((name) => ({ name, kind: "conflict", message })));
  const admin = cluster.admin();
  await expect.poll(() => admin.listTopics(), pollOptions).toMatchObject(names.map((name) => ({ name })));
});

test("deleting several topics spares those that an outage keeps the console from checking", async () => {
  await using cluster = await Cluster.start({ brokers: 3 });
  const admin = cluster.admin();
  const victim = [1, 2, 3].find((id) => id !== cluster.controllerId())!;
  const spared = ["connect-configs", manifestName("crm"), "crm-totals-changelog"];
  const names = [...spared, "orders"];
  const configs = { "cleanup.policy": "compact" };
  const topics = [];
  for (const name of names) {
    const replicaAssignments = [[name === "crm-totals-changelog" ? cluster.controllerId() : victim]];
    topics.push({
      name,
      topicId: (await cluster.createTopic(name, { replicaAssignments, configs })).topicId,
    });
  }
  await cluster.broker(victim).stop();
  await using shown = await testConsole({ connection: cluster.connection });
  const { failures } = await (await shown.api.topics["delete-several"].$post({ json: { topics } })).json();
  const message = expect.stringContaining("may be an internal topic");
  expect(failures).toEqual(spared.map((name) => ({ name, kind: "conflict", message })));
  await expect.poll(async () => (await admin.listTopics()).length, pollOptions).toBe(spared.length);
});
