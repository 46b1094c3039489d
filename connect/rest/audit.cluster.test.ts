// test: every changing route of the REST API leaves an audit event without secrets, at any log level.
import { afterAll, beforeAll, expect, it, vi } from "vitest";
import type { LogFields } from "../../base/ports/log.ts";
import { realClientEnv } from "../../base/real/client-env.ts";
import { realLog } from "../../base/real/log.ts";
import { basicAuthorization } from "../../base/text.ts";
import { untilAborted } from "../../test/connect/test-worker.ts";
import { PemFiles } from "../../test/security/pem-files.ts";
import { runMain } from "../../test/support/commands/run-main.ts";
import { Cluster } from "../../testing/index.ts";
import { ConnectWorker, secret, source } from "../index.ts";
import { routesOf } from "./routes.ts";

vi.setConfig({ testTimeout: 60_000, hookTimeout: 60_000 });

const files = await PemFiles.create();
const token = "a-token-of-the-pipeline";
const vault = source({
  options: { pin: secret("", null) },
  async *read({ signal }) {
    await untilAborted(signal);
    yield* [];
  },
});
const config = { "connector.class": "vault", topic: "vault", pin: "hunter2" };

let cluster: Cluster;
let leader: ConnectWorker;
let follower: ConnectWorker;
const lines = new Map<ConnectWorker, LogFields[]>();
const eventsOf = (worker: ConnectWorker) => lines.get(worker)!.filter(({ msg }) => msg === "audit");

async function start(): Promise<ConnectWorker> {
  const own: LogFields[] = [];
  const destination = { write: (line: string) => void own.push(JSON.parse(line)) };
  const worker = await ConnectWorker.start({
    settings: {
      "bootstrap.servers": cluster.bootstrap,
      "group.id": "audited",
      listeners: "http://127.0.0.1:0",
      "offset.storage.partitions": 1,
      "status.storage.partitions": 1,
      "rest.password.file": files.write("passwords", "ada=ada-pw"),
      "rest.token.file": files.write("tokens", `pipeline=${token}`),
    },
    tasks: "here",
    connectors: { vault },
    env: { ...realClientEnv(), log: realLog({ level: "error", format: "json", fields: {}, destination }) },
  });
  lines.set(worker, own);
  return worker;
}

beforeAll(async () => {
  cluster = await Cluster.start({ brokers: 1 });
  const workers = [await start(), await start()];
  await vi.waitUntil(() => workers.every(({ herder }) => herder.leaderUrl !== null), 30_000);
  leader = workers.find(({ herder }) => herder.isLeader)!;
  follower = workers.find(({ herder }) => !herder.isLeader)!;
});

afterAll(async () => {
  await Promise.all([leader?.close(), follower?.close()]);
  await cluster?.stop();
  files[Symbol.dispose]();
});

async function ask(worker: ConnectWorker, request: string, body?: unknown): Promise<number> {
  const [method = "", path] = request.split(" ");
  const headers = { "content-type": "application/json", authorization: basicAuthorization("ada", "ada-pw") };
  const response = await fetch(worker.url + path, { method, headers, body: JSON.stringify(body) ?? null });
  await response.text();
  return response.status;
}

const one = "/connectors/:name";
const checks = ["PUT /connector-plugins/:name/config/validate", `POST /ottla${one}/differences`];
/** In this order. */
const cases: Readonly<Record<string, readonly [status: number, body?: unknown]>> = {
  "PUT /admin/loggers/:name": [200, { level: "OFF" }],
  "POST /connectors": [201, { name: "vault", config }],
  [`PUT ${one}/config`]: [200, config],
  [`PATCH ${one}/config`]: [200, { pin: "hunter2" }],
  [`POST ${one}/tasks/:task/restart`]: [204],
  [`POST ${one}/restart`]: [204],
  [`PUT ${one}/pause`]: [202],
  [`PUT ${one}/resume`]: [202],
  [`PUT ${one}/topics/reset`]: [202],
  [`PUT ${one}/stop`]: [204],
  [`PATCH ${one}/offsets`]: [200, { offsets: [{ partition: {}, offset: { url: "hunter2" } }] }],
  [`DELETE ${one}/offsets`]: [200],
  [`POST /ottla${one}/snapshot`]: [400, { table: "a.b" }],
  [`POST /ottla${one}/dismiss`]: [404, { flag: "none" }],
  [`POST ${one}/tasks`]: [403],
  [`PUT ${one}/fence`]: [403],
  [`DELETE ${one}`]: [204],
};
const pathOf = (route: string): string =>
  route.replace("loggers/:name", "loggers/root").replace(":name", "vault").replace(":task", "0");

it("has a case for every route that does not only read", () => {
  const routes = Object.keys(routesOf({} as never, {} as never)).filter((route) => !route.startsWith("GET "));
  expect([...Object.keys(cases), ...checks].sort()).toEqual(routes.sort());
});

it("records each request with its user and status, also after the log is turned off", async () => {
  for (const [route, [status, body]] of Object.entries(cases)) {
    const what = pathOf(route);
    if (route.includes(":task")) {
      const task = { connector: "vault", task: 0 };
      await vi.waitUntil(() => leader.herder.state.statuses.get(task)?.state === "RUNNING", 30_000);
      for (const check of checks) expect(await ask(leader, pathOf(check), config)).toBe(200);
      expect(await ask(leader, "GET /connectors/vault/config")).toBe(200);
    }
    expect(await ask(leader, what, body), what).toBe(status);
  }
  expect(eventsOf(leader)).toMatchObject(
    Object.entries(cases).map(([route, [status]]) => ({
      kind: "change",
      principal: "User:ada",
      host: "127.0.0.1",
      what: pathOf(route),
      status,
      ...(route.includes("/connectors") && { connector: "vault" }),
    })),
  );
  expect(JSON.stringify([...lines.values()])).not.toMatch(/hunter2|ada-pw/);
});

it("names the same user on both workers if a request is forwarded, whatever it claims", async () => {
  expect(await ask(follower, "PUT /connectors/passed/config", config)).toBe(201);
  const event = { principal: "User:ada", connector: "passed", status: 201 };
  expect(eventsOf(follower).at(-1)).toMatchObject(event);
  expect(eventsOf(follower).at(-1)).not.toHaveProperty("forwarded");
  expect(eventsOf(leader).at(-1)).toMatchObject({ ...event, forwarded: true });
  expect(await ask(leader, "DELETE /connectors/passed?forward=false")).toBe(204);
  expect(eventsOf(leader).at(-1)).toMatchObject({ principal: "User:ada", what: "DELETE /connectors/passed" });
});

it("names the worker for a connector that it is started with, and a command's login", async () => {
  await leader.put({ name: "own", config, initialState: "RUNNING" });
  const principal = `Worker:${new URL(leader.url).host}`;
  expect(eventsOf(leader).at(-1)).toMatchObject({ principal, connector: "own", status: 201 });
  vi.stubEnv("OTTLA_HTTP_TOKEN", token);
  expect(await runMain(["connect", "pause", "own", "--url", leader.url])).toMatchObject({ code: 0 });
  expect(eventsOf(leader).at(-1)).toMatchObject({
    principal: "User:pipeline",
    what: "PUT /connectors/own/pause",
  });
});
