// test: members of the workers' group that have not written to its topics get no work, requests or probes.
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { afterAll, beforeAll, expect, it } from "vitest";
import { realClientEnv } from "../../base/real/client-env.ts";
import { readConnection } from "../../client/core.ts";
import { TestWorker, untilAborted } from "../../test/connect/test-worker.ts";
import { Cluster } from "../../testing/index.ts";
import { source } from "../index.ts";
import { WorkerGroup } from "./worker-group.ts";

const idle = source({
  options: {},
  async *read({ signal }) {
    await untilAborted(signal);
    yield* [];
  },
});
const json = (value: unknown): Buffer => Buffer.from(JSON.stringify(value));
let cluster: Cluster;

beforeAll(async () => {
  cluster = await Cluster.start({ brokers: 1 });
});
afterAll(() => cluster[Symbol.asyncDispose]());

function startWorker(group: string): Promise<TestWorker> {
  const topics = ["config", "offset", "status"].map((kind) => [`${kind}.storage.topic`, `${group}-${kind}`]);
  const settings = { "group.id": group, "status.storage.partitions": 1, ...Object.fromEntries(topics) };
  return TestWorker.start(cluster, { idle }, settings);
}

/** Resolves when it has joined. It claims the connector's work, and as the leader it assigns none. */
async function startMember(groupId: string, isReadable: boolean) {
  const server = createServer((_request, response) => response.end("{}")).listen(0, "127.0.0.1");
  await once(server, "listening");
  const seen = { connections: 0 };
  server.on("connection", () => seen.connections++);
  const workerId = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const url = `http://${workerId}`;
  const send = (value: unknown): Buffer => (isReadable ? json(value) : Buffer.from("{"));
  const joined = Promise.withResolvers<unknown>();
  const group = new WorkerGroup({
    env: realClientEnv(),
    connection: readConnection("worker", { bootstrap: cluster.bootstrap }),
    groupId,
    sessionTimeoutMs: 10_000,
    heartbeatMs: 100,
    data: () => send({ workerId, url, version: 0, owned: ["connector:idle", "task:idle-0"] }),
    assign: async (members, memberId) => {
      const assignment = send({ leader: { memberId, url }, peers: [], version: 0, work: [] });
      return new Map(members.map((member) => [member.memberId, assignment]));
    },
    onAssigned: joined.resolve,
    onLost: () => {},
    onError: joined.reject,
  });
  group.start();
  await joined.promise;
  const close = async (): Promise<void> => {
    await group.close();
    server.close().closeAllConnections();
  };
  return { seen, workerId, [Symbol.asyncDispose]: close };
}

it.for([true, false])("deposes a foreign leader (readable: %s)", { timeout: 60_000 }, async (isReadable) => {
  await using stranger = await startMember(`foreign-${isReadable}`, isReadable);
  await using worker = await startWorker(`foreign-${isReadable}`);
  await expect.poll(() => worker.worker.herder.isLeader, { timeout: 30_000 }).toBe(true);
  await worker.put("idle", { topic: "t" });
  await expect.poll(() => worker.state("idle"), { timeout: 30_000 }).toBe("RUNNING");
  expect(stranger.seen.connections).toBe(0);
});

it("follows a leader of an earlier release, which has only written statuses", async () => {
  await using older = await startMember("older", true);
  await cluster.createTopic("older-status", { partitions: 1 });
  const value = json({ state: "RUNNING", worker_id: older.workerId });
  await cluster.producer().send({ topic: "older-status", key: "status-connector-idle", value });
  await using worker = await startWorker("older");
  await worker.put("idle", { topic: "t" });
  expect(worker.worker.herder.leaderUrl).toBe(`http://${older.workerId}`);
});
