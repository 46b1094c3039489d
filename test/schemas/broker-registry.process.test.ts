// test: the registry in broker processes: competing registrations while brokers are killed, and every kind
// of login.

import { readFileSync } from "node:fs";
import { expect, it, vi } from "vitest";
import { freeFirstPort, freePort } from "../../base/real/free-ports.ts";
import { pause } from "../../base/real/pause.ts";
import { Admin } from "../../client/index.ts";
import { DevCluster } from "../../tools/cli/launch/dev-cluster.ts";
import { adminPassword, startSecuredNode } from "../security/secured-node.ts";
import { basic, call, type HttpResult, schemaNamed } from "./registry-calls.ts";

const slow = { timeout: 280_000 };
const pollOptions = { timeout: 90_000, interval: 100 };

it("gives out no id twice and loses none while leaders are killed and paused", slow, async () => {
  const firstPort = await freeFirstPort("127.0.0.1", 3);
  const path = { temporary: "ottla-registry-" };
  const cluster = await DevCluster.start({ path, brokers: 3, firstPort, settings: {}, schemas: true });
  const admin = new Admin({ bootstrap: cluster.bootstrap });
  const urls = cluster.brokers.map(({ id }) => {
    const properties = readFileSync(cluster.folder.propertiesPath(id), "utf8");
    return `http://${/^ottla\.schemas\.listener=(.*)$/m.exec(properties)![1]}`;
  });
  /** Null if the broker is down, paused or cannot serve. */
  const attempt = async (url: string, what: string, body?: unknown): Promise<HttpResult | null> => {
    const response = await call(url, what, body, { signal: AbortSignal.timeout(3_000) }).catch(() => null);
    return response?.status === 503 ? null : response;
  };
  const ids = new Map<string, number>();
  const problems: string[] = [];
  let isOver = false;
  // Pairs of writers register the same schemas through different brokers.
  const write = async (writer: number): Promise<void> => {
    for (let count = 0, turn = writer; !isOver; turn++) {
      const name = `s${writer % 3}n${count}`;
      const response = await attempt(urls[turn % 3]!, `POST /subjects/${name}/versions`, schemaNamed(name));
      if (response === null) {
        await pause(50);
        continue;
      }
      const { id, version } = response.json;
      if (version !== 1 || (ids.get(name) ?? id) !== id)
        problems.push(`${name}: ${JSON.stringify(response.json)}`);
      ids.set(name, id);
      count++;
      const read = await attempt(urls[(turn + 1) % 3]!, `GET /schemas/ids/${id}`);
      if (read !== null && read.json.schema !== schemaNamed(name).schema)
        problems.push(`id ${id} of ${name}: ${JSON.stringify(read.json)}`);
    }
  };
  const progress = async (): Promise<void> => {
    const wanted = ids.size + 8;
    await vi.waitUntil(() => ids.size >= wanted, pollOptions);
  };
  let writers: Promise<void>[] = [];
  try {
    await cluster.ready({ timeoutMs: 120_000 });
    writers = [0, 1, 2, 4, 5, 6].map(write);
    for (const fault of ["kill", "pause", "kill"]) {
      await progress();
      const leader = await vi.waitUntil(async () => {
        const [topic] = await admin.describeTopics(["_schemas"]).catch(() => []);
        const partition = topic?.partitions[0];
        return partition?.isr.length === 3 && partition.leader;
      }, pollOptions);
      if (fault === "kill") await cluster.kill(leader);
      else cluster.pause(leader);
      await progress();
      if (fault === "kill") cluster.startBroker(leader);
      else cluster.resume(leader);
      await cluster.ready({ timeoutMs: 120_000 });
    }
    isOver = true;
    await Promise.all(writers);
    await Promise.all(cluster.brokers.map(({ id }) => cluster.kill(id)));
    for (const { id } of cluster.brokers) cluster.startBroker(id);

    expect(problems).toEqual([]);
    expect(new Set(ids.values()).size).toBe(ids.size);
    for (const url of urls) {
      const { json } = await vi.waitUntil(() => attempt(url, "GET /schemas"), pollOptions);
      const stored = new Map(json.map(({ subject, id }: { subject: string; id: number }) => [subject, id]));
      expect([...ids].filter(([name, id]) => stored.get(name) !== id)).toEqual([]);
      expect(new Set(stored.values()).size).toBe(json.length);
    }
  } finally {
    isOver = true;
    await admin.close();
    await cluster.stop();
    await Promise.all(writers);
  }
});

it("takes the passwords and tokens of the most secure listener", slow, async () => {
  const address = `127.0.0.1:${await freePort()}`;
  await using node = await startSecuredNode({ "ottla.schemas.listener": address });
  const ca = readFileSync(node.files.caFile);
  const status = async (headers: Record<string, string>): Promise<number> =>
    (await call(`https://${address}`, "POST /subjects/a/versions", schemaNamed("A"), { ca, headers })).status;
  const bearer = async (user: string, expires?: string) => ({
    authorization: `Bearer ${await node.tokenOf(user, expires)}`,
  });
  expect(await status(basic("admin", adminPassword))).toBe(200);
  expect(await status(await bearer("admin"))).toBe(200);
  expect(await status(await bearer("stranger"))).toBe(403);
  expect(await status(await bearer("admin", "-1h"))).toBe(401);
  expect(await status({ authorization: "Bearer nonsense" })).toBe(401);
  expect(await status(basic("admin", ""))).toBe(401);
  expect(await status({})).toBe(401);
});

it("takes client certificates like the listener that it names", slow, async () => {
  const address = `127.0.0.1:${await freePort()}`;
  await using node = await startSecuredNode({
    "ottla.schemas.listener": address,
    "ottla.schemas.security.listener.name": "SSL",
  });
  const ca = readFileSync(node.files.caFile);
  const register = async (user: string | null): Promise<HttpResult> => {
    const files = user === null ? null : await node.files.issue(user);
    const identity = files && { cert: readFileSync(files.certFile), key: readFileSync(files.keyFile) };
    return await call(`https://${address}`, "POST /subjects/a/versions", schemaNamed("A"), {
      ca,
      ...identity,
    });
  };
  expect((await register("admin")).status).toBe(200);
  expect((await register("stranger")).json.message).toContain(
    'User:stranger is not allowed to WRITE topic "a"',
  );
  await expect(register(null)).rejects.toThrow();
});
