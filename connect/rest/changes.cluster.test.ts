// test: of concurrent changes of a connector, each takes effect or is refused.
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from "vitest";
import { freeFirstPort } from "../../base/real/free-ports.ts";
import { TestWorker } from "../../test/connect/test-worker.ts";
import { Cluster } from "../../testing/index.ts";
import { source, text } from "../index.ts";
import { configRecords } from "../state/config-state.ts";

let duringCheck = async (): Promise<void> => {};
const slow = source({
  options: { a: text("", ""), b: text("", "") },
  async check() {
    await duringCheck();
    return {};
  },
  async *read() {},
});
const config = { "connector.class": "slow", topic: "t" };
let cluster: Cluster;
let workers: TestWorker[];

beforeAll(async () => {
  cluster = await Cluster.start({ brokers: 1 });
  const start = () =>
    TestWorker.start(cluster, { slow }, { "group.id": "g", "status.storage.partitions": 1 });
  workers = [await start(), await start()];
}, 60_000);
afterAll(async () => {
  await Promise.all(workers.map(({ worker }) => worker.close()));
  await cluster[Symbol.asyncDispose]();
});

function call(at: number, method: string, path: string, body?: unknown, more = {}): Promise<Response> {
  const headers = { "content-type": "application/json", ...more };
  return fetch(`${workers[at]!.worker.localUrl}/connectors${path}`, {
    method,
    headers,
    body: JSON.stringify(body),
  });
}
const create = (at: number, name: string, more = {}) =>
  call(at, "POST", "", { name, config: { ...config, ...more }, initial_state: "STOPPED" });
const statuses = async (...calls: Promise<Response>[]) =>
  (await Promise.all(calls)).map(({ status }) => status);
const stateOf = (at: number) => workers[at]!.worker.herder.state;

it("accepts a change that arrives before the worker has joined its group", async () => {
  const url = `http://127.0.0.1:${await freeFirstPort("127.0.0.1", 1)}`;
  const starting = TestWorker.start(cluster, { slow }, { "group.id": "early", listeners: url });
  onTestFinished(async () => (await starting).worker.close());
  await vi.waitFor(async () => expect((await fetch(`${url}/connectors`)).ok).toBe(true), {
    interval: 1,
    timeout: 30_000,
  });
  expect((await fetch(`${url}/connectors/none`, { method: "DELETE" })).status).toBe(404);
});

it("creates a name once, and applies both of two patches", async () => {
  expect((await statuses(create(0, "one", { a: "x" }), create(0, "one"), create(1, "one"))).sort()).toEqual([
    201, 409, 409,
  ]);
  const patches = [{ a: "1" }, { b: "2" }].map((patch, at) => call(at, "PATCH", "/one/config", patch));
  expect(await statuses(...patches)).toEqual([200, 200]);
  expect(stateOf(0).configs.get("one")?.config).toMatchObject({ a: "1", b: "2" });
});

it("refuses a change whose If-Match is outdated, also through another worker", async () => {
  await create(0, "two");
  const condition = { "if-match": (await call(0, "GET", "/two/config")).headers.get("etag") };
  expect(await statuses(call(1, "PUT", "/two/config", { ...config, a: "1" }, condition))).toEqual([200]);
  expect(await statuses(call(1, "PUT", "/two/config", config, condition))).toEqual([409]);
});

it("does not bring back a connector that another leader deletes during validation", async () => {
  await create(0, "three");
  duringCheck = async () => {
    duringCheck = async () => {};
    await stateOf(1).writeConfigs(configRecords.deletion("three"));
    await stateOf(0).readConfigs();
  };
  expect(await statuses(call(0, "PATCH", "/three/config", { a: "1" }))).toEqual([409]);
  expect(stateOf(0).configs.get("three")).toBeNull();
});

it("restores another leader's change that its own late write has replaced", async () => {
  await create(0, "four");
  const winner = { ...config, name: "four", b: "2" };
  vi.spyOn(stateOf(0), "writeConfigs").mockImplementationOnce(async (records) => {
    await stateOf(1).writeConfigs([configRecords.connector("four", winner)]);
    await stateOf(0).writeConfigs(records);
  });
  expect(await statuses(call(0, "PATCH", "/four/config", { a: "1" }))).toEqual([409]);
  expect(stateOf(0).configs.get("four")).toMatchObject({ config: winner, target: "STOPPED" });
});
