// test: the console with a real Connect worker, and with a server that responds like Kafka Connect or worse.
import { once } from "node:events";
import { createServer, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { openAccess } from "../../base/real/http-client.ts";
import { Cluster } from "../../testing/index.ts";
import type { Verdict } from "../../tools/console/server/connect/connectors.ts";
import { TestWorker } from "../connect/test-worker.ts";
import { type TestConsole, testConsole } from "./api-client.ts";
import { vault } from "./connect-fixture.ts";

const password = "correct-horse-9";
let cluster: Cluster;

beforeAll(async () => {
  cluster = await Cluster.start({ brokers: 1 });
  await cluster.createTopic("orders", { partitions: 1 });
  await cluster.producer().send({ topic: "orders", value: "{}" });
});
afterAll(() => cluster[Symbol.asyncDispose]());

const consoleFor = (url: string, mayEdit = true) =>
  testConsole({
    connection: { bootstrap: cluster.bootstrap },
    connect: { url, access: openAccess, mayEdit },
  });

const draftOf = (name: string, isNew: boolean, changes: Record<string, string | null>) => ({
  json: { name, isNew, changes: Object.entries(changes).map(([key, value]) => ({ name: key, value })) },
});

/** All that a visitor can read about a connector. */
async function everything({ api: { connect } }: TestConsole, name: string): Promise<string> {
  const routes = [connect.connector, connect.offsets, connect.logs];
  const answers = await Promise.all([
    connect.list.$get(),
    ...routes.map((one) => one.$get({ query: { name } })),
  ]);
  return (await Promise.all(answers.map((answer) => answer.text()))).join("\n");
}

describe("with an Ottla worker", { timeout: 60_000 }, () => {
  it.for([false, true])("creates, edits and controls a connector (worker masks: %s)", async (masks) => {
    await using worker = await TestWorker.start(cluster, { vault }, { "rest.mask.secrets": masks });
    await using shown = await consoleFor(worker.worker.localUrl);
    const { connect } = shown.api;
    // A standalone worker is found at the one address that the console is told to try.
    for (const standaloneUrl of masks ? [] : [worker.worker.localUrl, null]) {
      await using other = await testConsole({ connection: { bootstrap: cluster.bootstrap }, standaloneUrl });
      await expect
        .poll(async () => (await (await other.api.connect.workers.$get()).json()).data)
        .toMatchObject({ url: standaloneUrl, hasTracesOnly: standaloneUrl === null });
    }
    const name = `a/../b?c#%2F ${masks}`;
    const save = async (isNew: boolean, changes: Record<string, string | null>): Promise<Verdict> =>
      await (await connect.save.$post(draftOf(name, isNew, changes))).json();
    const stored = () => worker.worker.herder.state.configs.get(name)?.config;
    const view = async () => (await (await connect.connector.$get({ query: { name } })).json()).data;
    const settings = { "connector.class": "vault", topics: "orders", address: "db", pin: password };

    expect(await save(true, { ...settings, address: null })).toMatchObject({
      findings: [{ name: "address", isError: true }],
    });
    expect(stored()).toBeUndefined();
    expect(await save(true, settings)).toEqual({ findings: [], open: null });
    expect((await connect.save.$post(draftOf(name, true, settings))).status).toBe(409);
    await expect.poll(view).toMatchObject({ state: "RUNNING", topics: ["orders"], tasks: [{ records: 1 }] });
    await expect.poll(() => everything(shown, name)).toContain("kafka_offset");
    expect(await everything(shown, name)).not.toContain(password);

    expect((await save(false, { "tasks.max": "2" })).findings).toEqual([]);
    for (const change of [{ address: "elsewhere" }, { pin: "[hidden]" }])
      expect((await save(false, change)).findings).toMatchObject([{ name: "pin", isError: true }]);
    expect(stored()).toMatchObject({ "tasks.max": "2", address: "db", pin: password });

    for (const [control, state] of [
      ["pause", "PAUSED"],
      ["stop", "STOPPED"],
      ["resume", "RUNNING"],
      ["restart", "RUNNING"],
    ] as const) {
      expect((await connect.control.$post({ json: { name, control } })).status).toBe(200);
      await expect.poll(view).toMatchObject({ state });
    }
    await save(false, { address: "broken", pin: `${password}0` });
    await expect.poll(() => everything(shown, name)).toContain("refused the PIN [hidden]");
    expect(await everything(shown, name)).not.toContain(password);
    await connect.control.$post({ json: { name, control: "delete" } });
    expect((await connect.connector.$get({ query: { name } })).status).toBe(404);
    expect((await connect.save.$post(draftOf(name, false, settings))).status).toBe(404);
  });
});

it("refuses to save over a configuration that is newer than the editor's", { timeout: 60_000 }, async () => {
  await using worker = await TestWorker.start(cluster, { vault });
  await using shown = await consoleFor(worker.worker.localUrl);
  const { connect } = shown.api;
  await worker.put("vault", { topics: "orders", address: "db", pin: password });
  const { revision } = (await (await connect.connector.$get({ query: { name: "vault" } })).json()).data;
  const save = (count: string) =>
    connect.save.$post({ json: { ...draftOf("vault", false, { "tasks.max": count }).json, revision } });
  expect([(await save("2")).status, (await save("3")).status]).toEqual([200, 409]);
  expect(worker.worker.herder.state.configs.get("vault")?.config["tasks.max"]).toBe("2");
});

it("masks a config topic of any name, however its records are read", { timeout: 60_000 }, async () => {
  const topic = "any-name";
  await cluster.createTopic(topic, { partitions: 1 });
  const producer = cluster.producer();
  const send = (key: string, properties: object) =>
    producer.send({ topic, key, value: JSON.stringify({ properties }) });
  await send("connector-a", { "connector.class": "x.Sink", pin: password });
  await send("task-a-0", { "task.class": "x.Task", pin: password });
  await send("task-1", { colour: "red" });
  const session = { key: password, algorithm: "HmacSHA256", "creation-timestamp": 1 };
  await producer.send({ topic, key: "session-key", value: JSON.stringify(session) });
  await using shown = await testConsole({ connection: { bootstrap: cluster.bootstrap } });
  const { read, records } = shown.api;
  const search = async (text: string) => {
    const conditions = [{ field: "value", operator: "contains", text } as const];
    return await (await read.records.search.$post({ json: { topic, conditions } })).text();
  };
  const matches = async (text: string) => (await search(text)).match(/"key":/g)?.length ?? 0;
  expect([await matches(password), await matches("[hidden]"), await matches("red")]).toEqual([0, 3, 1]);

  const topicId = /"topicId":"([^"]+)"/.exec(await search("red"))![1]!;
  const place = { partition: 0, offset: 0 };
  const download = await read.records.download.$post({ json: { topic, topicId, places: [place] } });
  expect(await download.text()).toMatch(/x\.Sink.*pin[\\":]+\[hidden\]/);
  const copy = await records.copy.$post({ json: { topic, topicId, ...place, to: { topic: "orders" } } });
  expect(copy.status).toBe(403);
});

it("finds a worker that starts later, its topics and its failures", { timeout: 60_000 }, async () => {
  await using shown = await testConsole({ connection: { bootstrap: cluster.bootstrap } });
  const { api } = shown;
  expect(await (await api.session.$get()).json()).toMatchObject({ connect: null });
  await cluster.createTopic("job-configs", { partitions: 1, configs: { "cleanup.policy": "compact" } });
  await cluster.producer().send({ topic: "job-configs", key: "task-1", value: '{"properties":{}}' });
  const topics = { config: "late-configs", offset: "late-offsets", status: "late-status" };
  const settings = Object.entries(topics).map(([kind, name]) => [`${kind}.storage.topic`, name]);
  await using worker = await TestWorker.start(
    cluster,
    { vault },
    { "group.id": "late", ...Object.fromEntries(settings) },
  );
  await worker.put("vault", { topics: "orders", address: "broken", pin: password });
  const url = worker.worker.localUrl;
  await expect
    .poll(async () => await (await api.session.$get()).json())
    .toMatchObject({ connect: { url, mayEdit: false }, commandLine: { connect: ["--url", url] } });
  const troubles = async () => (await (await api.cluster.checks.$get()).json()).troubles;
  await expect.poll(troubles).toContainEqual({
    tone: "bad",
    title: "Connector vault: 1 of 1 task failed.",
    text: expect.stringContaining("the vault refused the PIN [hidden]"),
    link: expect.objectContaining({ page: "connector", name: "vault" }),
  });
  expect((await (await api.connect.plugins.$get()).json()).data).toContainEqual(
    expect.objectContaining({ name: "jdbc-sink", className: expect.stringContaining("JdbcSink") }),
  );
  const owners = async () =>
    Object.fromEntries(
      (await (await api.topics.list.$get()).json()).data.map((one) => [one.name, one.owner?.holds]),
    );
  await expect.poll(owners).toMatchObject({
    "late-configs": "connector settings",
    "late-offsets": "source offsets",
    "late-status": "statuses",
    "job-configs": undefined,
  });

  // With --connect, a worker that was found is shown but never called.
  await using given = await fakeWorker((_, response) => response.writeHead(503).end());
  await using other = await consoleFor(given.url);
  const found = (await (await other.api.connect.workers.$get()).json()).data;
  expect(found).toMatchObject({ url: given.url, workers: [{ group: "late", url, isCalled: false }] });
  await expect
    .poll(async () => (await (await other.api.cluster.checks.$get()).json()).troubles)
    .toContainEqual(expect.objectContaining({ title: "Connect is unreachable." }));
});

it("changes only the Connect cluster that the page showed", { timeout: 90_000 }, async () => {
  const start = async (group: string) => {
    const topics = ["config", "offset", "status"].map((kind) => [
      `${kind}.storage.topic`,
      `${group}-${kind}`,
    ]);
    const worker = await TestWorker.start(
      cluster,
      { vault },
      { "group.id": group, ...Object.fromEntries(topics) },
    );
    await worker.put("vault", { topics: "orders", address: group, pin: password });
    return worker;
  };
  await using shown = await testConsole({ connection: { bootstrap: cluster.bootstrap } });
  const { connect } = shown.api;
  const search = async () => (await (await connect.workers.$get()).json()).data;
  const view = async () => (await (await connect.connector.$get({ query: { name: "vault" } })).json()).data;
  const remove = async (of?: string) =>
    (await connect.control.$post({ json: { name: "vault", control: "delete", cluster: of } })).status;
  await using first = new AsyncDisposableStack();
  first.use(await start("staging"));
  await expect.poll(search).toMatchObject({ cluster: "the group staging" });
  const staging = (await view()).cluster;
  await using reader = await testConsole({ connection: { bootstrap: cluster.bootstrap }, isReadOnly: true });
  const read = async () => {
    await reader.api.connect.workers.$get();
    return (await (await reader.api.connect.connector.$get({ query: { name: "vault" } })).json()).data;
  };
  await expect.poll(read).toMatchObject({ cluster: staging });
  await using prod = await start("prod");
  await first.disposeAsync();
  await expect.poll(search).toMatchObject({ workers: [{ group: "prod", problem: null }] });
  expect(await search()).toMatchObject({ url: null, cluster: staging });
  expect([await remove(), await remove(staging)]).toEqual([409, 409]);
  await expect.poll(read).toMatchObject({ cluster: "the group prod" });

  expect((await connect.manage.$post({ json: { cluster: "the group prod" } })).status).toBe(200);
  expect(await view()).toMatchObject({ cluster: "the group prod" });
  expect(await remove(staging)).toBe(409);
  expect(await prod.request("GET", "/connectors")).toEqual(["vault"]);
  expect(await remove("the group prod")).toBe(200);
});

it("finds a standalone worker beside empty groups, and a group in its place", {
  timeout: 60_000,
}, async () => {
  const connection = { bootstrap: cluster.bootstrap };
  await using first = new AsyncDisposableStack();
  const url = first.use(await TestWorker.start(cluster, { vault })).worker.localUrl;
  await using shown = await testConsole({ connection, standaloneUrl: url });
  const search = async () => (await (await shown.api.connect.workers.$get()).json()).data;
  const alone = "the standalone worker";
  // The tests above have left their groups behind.
  await expect.poll(search).toMatchObject({ url, cluster: alone });
  await first.disposeAsync();

  const topics = ["config", "offset", "status"].map((kind) => [`${kind}.storage.topic`, `heir-${kind}`]);
  const settings = { listeners: url, "group.id": "heir", ...Object.fromEntries(topics) };
  await using worker = await TestWorker.start(cluster, { vault }, settings);
  await worker.put("vault", { topics: "orders", address: "db", pin: password });
  await expect.poll(search).toMatchObject({ url, cluster: "the group heir" });
  const remove = async (of: string) =>
    (await shown.api.connect.control.$post({ json: { name: "vault", control: "delete", cluster: of } }))
      .status;
  expect([await remove(alone), await remove("the group heir")]).toEqual([409, 200]);
});

async function fakeWorker(respond: (path: string, response: ServerResponse) => unknown) {
  const calls: string[] = [];
  const server = createServer((request, response) => {
    calls.push(`${request.method} ${request.url}`);
    const body = respond(request.url!, response);
    if (response.headersSent) return;
    response
      .writeHead(body === undefined ? 404 : 200)
      .end(JSON.stringify(body ?? { message: "HTTP 404 Not Found" }));
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return { url, calls, [Symbol.asyncDispose]: () => server[Symbol.asyncDispose]() };
}

describe("with another server", { timeout: 30_000 }, () => {
  it.for([true, false])(
    "masks what Kafka Connect returns, and calls no peer (options known: %s)",
    async (isKnown) => {
      await using peer = await fakeWorker(() => []);
      const config = { "connector.class": "x.Sink", pin: password };
      const task = {
        id: 0,
        state: "FAILED",
        worker_id: new URL(peer.url).host,
        trace: `Bad ${password}\n\tat x`,
      };
      const status = { type: "sink", connector: { state: "RUNNING" }, tasks: [task] };
      const answers = new Map<string, unknown>([
        ["/connectors?expand=status&expand=info", { a: { status, info: { config } } }],
        ["/connectors/a/config", config],
        ["/connectors/a/status", status],
        [
          "/connectors/a/offsets",
          { offsets: [{ partition: { url: `http://h/${password}` }, offset: null }] },
        ],
        ["/connector-plugins/x.Sink/config", isKnown ? [{ name: "pin", type: "PASSWORD" }] : undefined],
      ]);
      await using worker = await fakeWorker((path) => answers.get(path));
      await using shown = await consoleFor(worker.url);
      const text = await everything(shown, "a");
      expect(text).toContain('"trace":"Bad [hidden]","warnings":[],"records":null,"lag":null');
      expect(text).toContain("http://h/[hidden]");
      expect(text).not.toContain(password);
      expect((await (await shown.api.connect.logs.$get({ query: { name: "a" } })).json()).data).toBeNull();
      expect(peer.calls).toEqual([]);
    },
  );

  it("keeps the null values of Kafka Connect in an edit", async () => {
    const config = { "connector.class": "x.Sink", kept: null, removed: null };
    let saved = "";
    await using worker = await fakeWorker((path, { req }) => {
      if (path !== "/connectors/a/config") return {};
      req.on("data", (chunk) => {
        saved += chunk;
      });
      return config;
    });
    await using shown = await consoleFor(worker.url);
    await shown.api.connect.save.$post(draftOf("a", false, { "tasks.max": "2", removed: null }));
    await expect
      .poll(() => JSON.parse(saved))
      .toEqual({ "connector.class": "x.Sink", name: "a", kept: null, "tasks.max": "2" });
  });

  it("follows no redirect, and refuses responses that are huge or not JSON", async () => {
    await using other = await fakeWorker(() => ({}));
    await using worker = await fakeWorker((path, response) => {
      if (path.includes("moved")) return response.writeHead(307, { location: other.url }).end();
      return response.writeHead(200).end(path.includes("huge") ? `"${"x".repeat(9_000_000)}"` : password);
    });
    await using shown = await consoleFor(worker.url);
    for (const [name, reason] of [
      ["moved", "redirect"],
      ["huge", "more than"],
      ["text", "JSON"],
    ] as const) {
      const answer = await shown.api.connect.connector.$get({ query: { name } });
      expect([answer.status, await answer.text()]).toEqual([503, expect.stringContaining(reason)]);
    }
    expect(other.calls).toEqual([]);
  });

  it("calls nothing for a name that would change the route, or for an edit that is not allowed", async () => {
    await using worker = await fakeWorker(() => ({}));
    await using shown = await consoleFor(worker.url, false);
    const { connect } = shown.api;
    for (const name of ["", ".", ".."]) {
      expect((await connect.control.$post({ json: { name, control: "delete" } })).status).toBe(400);
      expect((await connect.options.$get({ query: { name } })).status).toBe(400);
    }
    for (const route of [connect.validate, connect.save])
      expect((await route.$post(draftOf("a", true, { "connector.class": "b" }))).status).toBe(403);
    expect(worker.calls).toEqual([]);
  });
});
