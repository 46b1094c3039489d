// test: standalone registries on a cluster: competing nodes, a change of writer, an absent cluster, logins.
import { afterAll, afterEach, beforeAll, expect, it, vi } from "vitest";
import type { Threads } from "../../base/ports/threads.ts";
import { realClientEnv } from "../../base/real/client-env.ts";
import { fetchWith } from "../../base/real/http-client.ts";
import { FileLogins } from "../../base/real/http-logins.ts";
import { realThreads } from "../../base/real/threads.ts";
import { basicAuthorization } from "../../base/text.ts";
import { clientTlsOf } from "../../client/shells.ts";
import { jsonRequest } from "../../registry/core/memory-registry.ts";
import { RegistryCore } from "../../registry/core/registry-core.ts";
import type { RegistryState } from "../../registry/core/state.ts";
import { listenRegistry, refusalResponse } from "../../registry/http/registry-server.ts";
import { Election } from "../../registry/standalone/election.ts";
import { FencedWriter } from "../../registry/standalone/fenced-writer.ts";
import { SchemasTopic } from "../../registry/standalone/schemas-topic.ts";
import {
  type StandaloneOptions,
  type StandaloneRegistry,
  serveRegistry,
} from "../../registry/standalone/serve.ts";
import { Cluster } from "../../testing/index.ts";
import { PemFiles } from "../security/pem-files.ts";
import { runMain } from "../support/commands/run-main.ts";
import { md5 } from "./memory-source.ts";
import { overHttp, registryCases, storeCase } from "./rest-cases.ts";

vi.setConfig({ testTimeout: 120_000, hookTimeout: 60_000 });

const env = realClientEnv({ logLevel: "error" });
let cluster: Cluster;
const running = new Set<StandaloneRegistry>();

beforeAll(async () => {
  cluster = await Cluster.start({ brokers: 1 });
});
afterEach(async () => void (await Promise.all([...running].map(stop))));
afterAll(() => cluster.stop());

async function start(topic: string, more: Partial<StandaloneOptions> = {}): Promise<StandaloneRegistry> {
  const connection = { bootstrap: cluster.bootstrap };
  const node = await serveRegistry({
    env,
    connection,
    topic,
    groupId: topic,
    host: "127.0.0.1",
    port: 0,
    ...more,
  });
  running.add(node);
  return node;
}

function stop(node: StandaloneRegistry): Promise<void> {
  running.delete(node);
  return node.close();
}

const schemaOf = (name: string): string => JSON.stringify({ type: "fixed", name, size: 1 });
const registration = (name: string) =>
  jsonRequest("POST", `/subjects/${name}/versions`, { schema: schemaOf(name) });
const get = async ({ url }: StandaloneRegistry, path: string) =>
  await overHttp(url)(jsonRequest("GET", path));

/** Repeats the request after a 5xx, as clients do. */
async function register({ url }: StandaloneRegistry, name: string): Promise<number> {
  for (;;) {
    const { status, body } = await overHttp(url)(registration(name));
    if (status >= 500) continue;
    expect(status, body).toBe(200);
    return JSON.parse(body).id;
  }
}

/** Each node registers its own schemas, and every node must know an id as soon as it is returned. */
async function compete(nodes: StandaloneRegistry[], round: string, count: number): Promise<number[]> {
  const ids: number[] = [];
  await Promise.all(
    nodes.map(async (node, index) => {
      for (let at = 0; at < count; at += 1) {
        const name = `${round}_${index}_${at}`;
        const id = await register(node, name);
        ids.push(id);
        for (const other of nodes)
          expect((await get(other, `/schemas/ids/${id}/schema`)).body).toBe(schemaOf(name));
      }
    }),
  );
  return ids.sort((one, other) => one - other);
}

const range = (from: number, count: number): number[] => Array.from({ length: count }, (_, at) => from + at);

it("gives out each id once through three nodes, also when the writer leaves", async () => {
  const nodes = await Promise.all([start("three"), start("three"), start("three")]);
  expect(await compete(nodes, "a", 8)).toEqual(range(1, 24));
  const [writer, ...more] = nodes.filter((node) => node.isWriter());
  expect(more).toEqual([]);
  const others = nodes.filter((node) => node !== writer);
  const [ids] = await Promise.all([compete(others, "b", 6), stop(writer!)]);
  expect(ids).toEqual(range(25, 12));
  const successor = others.find((node) => node.isWriter())!;
  const late = await start("three");
  expect(JSON.parse((await get(late, "/subjects")).body)).toHaveLength(36);
  expect(successor.isWriter()).toBe(true);
});

it("gives out each id once even if three nodes all think that they write", async () => {
  const nodes = await Promise.all(["x", "y", "z"].map((groupId) => start("split", { groupId })));
  expect(nodes.every((node) => node.isWriter())).toBe(true);
  expect(await compete(nodes, "a", 2)).toEqual(range(1, 6));
});

it("does not commit a decision that a record of another registry has overtaken", async () => {
  const connection = { bootstrap: cluster.bootstrap };
  const deps = {
    env,
    connection,
    topic: "overtaken",
    timeoutMs: 10_000,
    onError: (error: Error) => expect.unreachable(error.message),
  };
  // Reports the state from before the foreign record once, as a node would that has not read it yet.
  class Lagging extends SchemasTopic {
    stale: RegistryState | null = null;
    override get state(): RegistryState {
      const state = this.stale ?? super.state;
      this.stale = null;
      return state;
    }
  }
  const topic = new Lagging(deps);
  const writer = new FencedWriter(deps, topic);
  const core = new RegistryCore({ md5, clusterId: () => "" });
  const write = () =>
    writer.write((state) => core.decide(state, registration("a")), Number.POSITIVE_INFINITY);
  try {
    await topic.open(null);
    writer.takeOver();
    await writer.write((state) => core.decide(state, jsonRequest("GET", "/")), Number.POSITIVE_INFINITY);
    topic.stale = topic.state;
    await cluster.producer().send({ topic: "overtaken", ...storeCase.records[2]! });
    expect((await write()).response.body).toContain("another registry has written");
    expect(JSON.parse((await write()).response.body)).toMatchObject({ id: 2, version: 1 });
    expect(topic.state.skipped).toBe(0);
  } finally {
    await writer.resign();
    await topic.close();
  }
});

it("takes over Confluent's topic, and passes the recorded cases through a node that forwards", async () => {
  await cluster.createTopic("old", { partitions: 1, configs: { "cleanup.policy": "compact" } });
  const producer = cluster.producer();
  await Promise.all(storeCase.records.map((record) => producer.send({ topic: "old", ...record })));
  await start("old");
  const follower = await start("old");
  expect(follower.isWriter()).toBe(false);
  await storeCase.runThen(overHttp(follower.url));
  for (const { id, run } of registryCases()) if (id.startsWith("rest-")) await run(overHttp(follower.url));
});

it("forwards over TLS with the caller's login, and refuses readers and strangers", async () => {
  using files = await PemFiles.create();
  const { certFile, keyFile } = await files.issue("registry");
  const tls = clientTlsOf(env, { certFile, keyFile, caFile: files.caFile });
  const passwords = { setting: "passwords", path: files.write("passwords", "ada=ada-pw\nbob=bob-pw") };
  const logins = new FileLogins({ passwords, tokens: null, writers: ["ada"], onReloadFailure: () => {} });
  await start("secured", { tls, logins, clientAuth: "required" });
  const follower = await start("secured", { tls, logins, clientAuth: "required" });
  const statusOf = async (user: string, path: string): Promise<number> => {
    const access = { tls, authorization: basicAuthorization(user, `${user}-pw`) };
    const response = await fetchWith(access, new URL(follower.url + path), {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify({ schema: '"int"' }),
      signal: AbortSignal.timeout(60_000),
    });
    await response.text();
    return response.status;
  };
  expect(await statusOf("eve", "/subjects/a/versions")).toBe(401);
  expect(await statusOf("bob", "/subjects/a/versions")).toBe(403);
  expect(await statusOf("ada", "/subjects/a/versions")).toBe(200);
  expect(await statusOf("bob", "/subjects/a")).toBe(200);
});

it("does not forward to a member of the group that has not written to the topic", async () => {
  const handle = vi.fn(async () => refusalResponse(418, "This is no registry."));
  const onError = (): void => {};
  const address = { host: "127.0.0.1", port: 0, tls: null, logins: null, ownHosts: [], allowedHostsName: "" };
  const server = await listenRegistry({ ...address, onFailure: onError, onError, admit: async () => handle });
  await cluster.createTopic("joined", { partitions: 1, configs: { "cleanup.policy": "compact" } });
  const chosen = Promise.withResolvers<unknown>();
  const member = new Election({
    env,
    connection: { bootstrap: cluster.bootstrap },
    topic: "joined",
    groupId: "joined",
    url: `http://127.0.0.1:${server.port}`,
    timeoutMs: 1_000,
    onError,
    onChosen: chosen.resolve,
  });
  await member.start();
  await chosen.promise;
  const node = await start("joined", { timeoutMs: 500 });
  const { status } = await overHttp(node.url)(registration("a"));
  await Promise.all([member.close(), server.close()]);
  expect([status, handle.mock.calls]).toEqual([500, []]);
});

it("refuses to start where it would lose or mix up schemas", async () => {
  await cluster.createTopic("wide", { partitions: 2 });
  await cluster.createTopic("expiring", { partitions: 1 });
  const configs = { "cleanup.policy": "compact", "unclean.leader.election.enable": "true" };
  await cluster.createTopic("unclean", { partitions: 1, configs });
  await expect(start("unclean")).rejects.toThrow("could give out an id twice");
  await expect(start("wide")).rejects.toThrow("needs exactly 1");
  await expect(start("expiring")).rejects.toThrow("would lose schemas");
  await expect(start("_schemas")).rejects.toThrow("already serve a registry");
  await start("first");
  await expect(start("second", { groupId: "first" })).rejects.toThrow("the group first is in use");
});

it.each([
  ["--writers ada", "--writers requires"],
  ["--listen-cert a.pem", "needed together"],
  ["--listen-client-auth required", "requires --listen-ca"],
  ["--listen 0.0.0.0:0", "add --advertise"],
  ["--listen 0.0.0.0:0 --advertise localhost:1 --tls", "--allow-anonymous"],
])("refuses the flags %s", async (flags, message) => {
  const end = await runMain(["schemas", "serve", "--bootstrap", cluster.bootstrap, ...flags.split(" ")]);
  expect(end).toMatchObject({ code: 2, err: expect.stringContaining(message) });
});

it("serves known ids without the cluster, and responds with 503 instead of 404", async () => {
  const node = await start("alone", { timeoutMs: 2_000 });
  const id = await register(node, "a");
  await vi.waitUntil(async () => (await get(node, "/schemas/ids/99")).status === 404, 30_000);
  await cluster.brokers[0]!.kill();
  const paths = [`/schemas/ids/${id}`, "/schemas/ids/99", "/subjects", "/subjects/b/versions/1"];
  const responses = await Promise.all(paths.map((path) => get(node, path)));
  expect(responses.map(({ status }) => status)).toEqual([200, 503, 503, 503]);
  expect((await overHttp(node.url)(registration("b"))).status).toBe(500);
  await cluster.brokers[0]!.restart();
  expect(await register(node, "b")).toBe(id + 1);
});

it("answers reads while its parser is busy", async () => {
  let gate = Promise.withResolvers<void>();
  let calls = 0;
  const threads: Threads = {
    start<Request, Response>(main: URL) {
      const thread = realThreads.start<Request, Response>(main);
      const call = (job: Request): Promise<Response> => {
        calls++;
        return gate.promise.then(() => thread.call(job));
      };
      return { ...thread, call };
    },
  };
  const node = await start("busy", { env: { ...env, threads } });
  gate.resolve();
  const id = await register(node, "known");
  gate = Promise.withResolvers();
  calls = 0;
  const slow = overHttp(node.url)(registration("slow"));
  await vi.waitUntil(() => calls > 0, 30_000);
  expect((await get(node, `/schemas/ids/${id}`)).status).toBe(200);
  gate.resolve();
  expect(JSON.parse((await slow).body).id).toBe(id + 1);
});
