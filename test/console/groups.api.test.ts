// test: the groups routes on real clusters: lag, resets, brokers that are down, and the number of requests.
import { expect, onTestFinished, test, vi } from "vitest";
import { realClientEnv } from "../../base/real/client-env.ts";
import { Cluster as Connections } from "../../client/shells.ts";
import { Cluster } from "../../testing/index.ts";
import type { ResetChoice } from "../../tools/console/commands/groups.ts";
import { Survey } from "../../tools/operations/survey/survey.ts";
import { testConsole } from "./api-client.ts";

const pollOptions = { timeout: 30_000 };
const read = async <T>(call: Promise<{ json(): Promise<{ data: T }> }>): Promise<T> =>
  (await (await call).json()).data;

async function write(cluster: Cluster, topic: string, partition: number, records: number): Promise<void> {
  await using producer = cluster.producer();
  await Promise.all(Array.from({ length: records }, () => producer.send({ topic, partition, value: "v" })));
}

test("any group id is listed, measured and deleted, in a few requests", async () => {
  await using cluster = await Cluster.start({ brokers: 1 });
  await using shown = await testConsole({ connection: cluster.connection });
  const { api } = shown;
  const odd = ["..", "a/b", "__proto__", "-x", "<b>&=#?</b>"];
  const ids = [...odd, ...Array.from({ length: 55 }, (_, at) => `g${at}`)];
  const topics = ids.map((_, at) => `t${at}`);
  const admin = cluster.admin();
  await admin.createTopics(topics.map((name) => ({ name })));
  await write(cluster, "t2", 0, 5);
  await Promise.all(
    ids.map((id, at) => admin.alterGroupOffsets(id, [{ topic: topics[at]!, partition: 0, offset: 1 }])),
  );

  const requests = vi.spyOn(Connections.prototype, "toBroker");
  onTestFinished(() => requests.mockRestore());
  expect((await read(api.groups.list.$get())).groups.map(({ groupId }) => groupId)).toEqual(ids.toSorted());
  expect(requests.mock.calls.map((call) => call[2].name)).toEqual(["ListGroups"]);
  const readers = await read(api.read.groups["of-topics"].$post({ json: { names: topics } }));
  expect(readers.find(({ topic }) => topic === "t2")).toMatchObject({
    count: 1,
    worst: { groupId: "__proto__", lag: 4 },
  });
  expect(await read(api.read.groups.summaries.$post({ json: { names: [...ids, ""] } }))).toHaveLength(60);
  expect(await read(api.read.topics.figures.$post({ json: { names: topics } }))).toHaveLength(60);
  expect(await read(api.groups.worst.$get())).toMatchObject({ groups: [{ lag: 4 }], total: 60, unknown: 0 });
  expect(requests.mock.calls.length).toBeLessThan(35);

  for (const group of odd) {
    expect(await read(api.read.groups.one.$post({ json: { group } }))).toMatchObject({
      groupId: group,
      members: 0,
    });
    expect((await api.groups.delete.$post({ json: { group } })).status).toBe(200);
  }
  for (const group of [...odd, ""])
    await expect
      .poll(async () => (await api.read.groups.one.$post({ json: { group } })).status, pollOptions)
      .toBe(404);
});

test("a reset applies its preview, or nothing", async () => {
  await using cluster = await Cluster.start({ brokers: 1 });
  await using shown = await testConsole({ connection: cluster.connection });
  const { api } = shown;
  const admin = cluster.admin();
  const group = "billing";
  const commit = (offset: number): Promise<void> =>
    admin.alterGroupOffsets(group, [{ topic: "orders", partition: 0, offset }]);
  const preview = (to: ResetChoice["to"], value = "") =>
    api.read.groups.reset.$post({ json: { group, topic: "", partitions: "", to, value } });
  /** Returns the status of applying a preview after `meanwhile`. */
  const reset = async (to: ResetChoice["to"], meanwhile: () => Promise<unknown>): Promise<number> => {
    const plan = await (await preview(to)).json();
    await meanwhile();
    const rows = plan.rows.map((row) => ({ topic: row.topic, partition: row.partition, new: row.new }));
    return (await api.groups.reset.$post({ json: { group, basis: plan.basis, rows } })).status;
  };
  await cluster.createTopic("orders");
  await write(cluster, "orders", 0, 10);
  await commit(4);
  const targets = [
    ["earliest", "", 0],
    ["current", "", 4],
    ["offset", "99", 10],
    ["shift", "-3", 1],
    ["time", "2999-01-01", 10],
    ["duration", "1h", 0],
    ["file", "orders,0,7", 7],
  ] as const;
  for (const [to, value, offset] of targets)
    expect((await (await preview(to, value)).json()).rows).toMatchObject([{ now: 4, new: offset }]);
  for (const to of ["offset", "shift", "time", "duration", "file"] as const)
    expect((await preview(to, "soon")).status).toBe(400);

  expect(await reset("latest", () => write(cluster, "orders", 0, 5))).toBe(200);
  expect(await admin.listGroupOffsets(group)).toMatchObject([{ offset: 10 }]);
  expect(await reset("earliest", () => commit(11))).toBe(409);
  expect(
    await reset("earliest", () => admin.deleteRecords([{ topic: "orders", partition: 0, before: 2 }])),
  ).toBe(409);
  const grow = () =>
    admin.createPartitions([{ topic: "orders", partitions: 2 }]).then(() => admin.waitForTopic("orders"));
  expect(await reset("earliest", grow)).toBe(409);
  expect(await admin.listGroupOffsets(group)).toMatchObject([{ offset: 11 }]);
  const join = async (): Promise<void> => {
    await cluster.consumer({ groupId: group }).subscribe(["orders"]);
    await expect
      .poll(async () => (await admin.describeGroups([group]))[0]!.members, pollOptions)
      .toHaveLength(1);
  };
  expect(await reset("earliest", join)).toBe(409);
  expect((await preview("earliest")).status).toBe(409);
  expect((await api.groups.delete.$post({ json: { group } })).status).toBe(409);
});

test("a broker that is down makes only its own rows unknown", async () => {
  const settings = { "offsets.topic.replication.factor": 1, "offsets.topic.num.partitions": 4 };
  await using cluster = await Cluster.start({ brokers: 2, settings });
  await using shown = await testConsole({ connection: cluster.connection });
  const { api } = shown;
  const admin = cluster.admin();
  await cluster.createTopic("orders", { replicaAssignments: [[1], [2]] });
  await write(cluster, "orders", 0, 3);
  await write(cluster, "orders", 1, 4);
  const names = ["a", "b", "c", "d"];
  for (const id of names)
    await admin.alterGroupOffsets(
      id,
      [0, 1].map((partition) => ({ topic: "orders", partition, offset: 0 })),
    );
  const { groups } = await read(api.groups.list.$get());
  expect(new Set(groups.map(({ coordinatorId }) => coordinatorId)).size).toBe(2);
  const lags = async () =>
    (await read(api.read.groups.summaries.$post({ json: { names } }))).map(({ lag, isPartial }) => [
      lag,
      isPartial,
    ]);
  expect(await lags()).toEqual(names.map(() => [7, false]));

  await cluster.broker(2).kill();
  await expect
    .poll(lags, pollOptions)
    .toEqual(groups.map(({ coordinatorId }) => [coordinatorId === 1 ? 3 : null, true]));
  await expect
    .poll(() => read(api.groups.list.$get()), pollOptions)
    .toMatchObject({
      groups: groups.map(({ coordinatorId }) => ({ state: coordinatorId === 1 ? "Empty" : "Unknown" })),
      problem: { kind: "unavailable" },
    });
  expect(await read(api.topics.logs.$get({ query: { name: "orders" } }))).toMatchObject({
    sizeBytes: null,
    offsets: null,
    partitions: [{ end: 3 }, { end: null, sizeBytes: null }],
  });
  await cluster.broker(2).restart();
  await expect.poll(lags, pollOptions).toEqual(names.map(() => [7, false]));
});

test("a paused broker makes only its own rows unknown, before any request times out", async () => {
  const settings = { "offsets.topic.replication.factor": 1, "offsets.topic.num.partitions": 4 };
  await using cluster = await Cluster.start({ brokers: 2, settings });
  await cluster.createTopic("orders", { replicaAssignments: [[1], [2]] });
  const names = ["a", "b", "c", "d"];
  const admin = cluster.admin();
  for (const id of names) await admin.alterGroupOffsets(id, [{ topic: "orders", partition: 0, offset: 0 }]);
  const survey = new Survey(realClientEnv(), { ...cluster.connection, requestTimeoutMs: 600_000 });
  onTestFinished(() => survey.close());
  const readAll = () => Promise.all([survey.logs(["orders"]), survey.groups(names), survey.listGroups()]);
  await readAll();
  await cluster.broker(2).pause();
  const [logs, groups, lists] = await readAll();
  expect(logs.get("orders")).toMatchObject({ partitions: [{ end: 0 }, { end: null }] });
  expect(new Set(groups.map(({ offsets }) => offsets instanceof Error)).size).toBe(2);
  expect(lists.find(({ broker }) => broker === 1)!.groups).toHaveLength(2);
  await cluster.broker(2).resume();
}, 20_000);

test("a login with few permissions sees what it may, and no false zeros", async () => {
  await using cluster = await Cluster.start({ brokers: 1, secure: true });
  const admin = cluster.admin();
  for (const topic of ["open", "closed"]) {
    await cluster.createTopic(topic);
    await write(cluster, topic, 0, 3);
    await admin.alterGroupOffsets(topic, [{ topic, partition: 0, offset: 1 }]);
  }
  const sasl = { ...cluster.connection.sasl!, username: "viewer", password: "a-password-for-the-test" };
  await admin.alterUsers([{ name: sasl.username, password: sasl.password }]);
  const allow = {
    principal: "User:viewer",
    host: "*",
    operation: "DESCRIBE",
    permission: "ALLOW",
    patternType: "LITERAL",
  } as const;
  await admin.createAcls([
    { ...allow, resourceType: "TOPIC", resourceName: "open" },
    { ...allow, resourceType: "GROUP", resourceName: "*" },
  ]);
  await using shown = await testConsole({ connection: { ...cluster.connection, sasl } });
  const json = { names: ["closed", "open"] };
  await expect
    .poll(() => read(shown.api.read.groups.summaries.$post({ json })), pollOptions)
    .toMatchObject([{ lag: null }, { lag: 2 }]);
  expect(await read(shown.api.read.topics.figures.$post({ json }))).toMatchObject([
    { name: "open", offsets: 3, sizeBytes: null, cleanup: null },
  ]);
  expect((await shown.api.topics.one.$get({ query: { name: "closed" } })).status).toBe(403);

  const group = "both";
  const offsets = [
    { topic: "open", partition: 0, offset: 3 },
    { topic: "closed", partition: 0, offset: 0 },
  ];
  await admin.alterGroupOffsets(group, offsets);
  await cluster.consumer({ groupId: group }).subscribe(["open", "closed"]);
  await expect
    .poll(async () => (await admin.describeGroups([group]))[0]!.members, pollOptions)
    .toHaveLength(1);
  await expect
    .poll(() => read(shown.api.read.groups.summaries.$post({ json: { names: [group] } })), { timeout: 5_000 })
    .toMatchObject([{ lag: null, isPartial: true, problem: { kind: "denied" } }]);
});
