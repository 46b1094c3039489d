// test: the schema registry in the brokers: the recorded cases over HTTP, failures, and its topic.
import { afterAll, beforeAll, describe, expect, it, vi } from "vitest";
import { Cluster } from "../../testing/index.ts";
import { basic, call, schemaNamed } from "./registry-calls.ts";
import { overHttp, registryCases, type Send, storeCase } from "./rest-cases.ts";

const slow = { timeout: 120_000 };
const pollOptions = { timeout: 60_000, interval: 50 };
/** Sessions that outlast a busy machine. */
const steady = { "broker.session.timeout.ms": 6_000, "replica.lag.time.max.ms": 10_000 };
const subject = { type: "topic", name: "_schemas" } as const;
const off = { "ottla.schemas.listener": "" };

/** Repeats the request after a 503, as clients do. */
function served(url: string, what: string, body?: unknown): ReturnType<typeof call> {
  return vi.waitUntil(async () => {
    const response = await call(url, what, body);
    return response.status !== 503 && response;
  }, pollOptions) as ReturnType<typeof call>;
}

async function register(url: string, name: string): Promise<number> {
  const { status, json } = await served(url, `POST /subjects/${name}/versions`, schemaNamed(name));
  expect(status, json.message).toBe(200);
  return json.id;
}

describe("the recorded cases over HTTP", slow, () => {
  let cluster: Cluster;
  beforeAll(async () => {
    cluster = await Cluster.start({ brokers: 4, settings: steady });
  }, slow.timeout);
  afterAll(() => cluster.stop());

  it("creates its topic at the first write, not at a read", async () => {
    expect((await served(cluster.schemaRegistry, "GET /subjects")).json).toEqual([]);
    expect((await served(cluster.schemaRegistry, "GET /schemas/ids/1")).json.error_code).toBe(40403);
    expect(() => cluster.leaderOf("_schemas")).toThrow("does not exist");
    await register(cluster.schemaRegistry, "first");
    const [topic] = await cluster.admin().describeTopics(["_schemas"]);
    expect(topic!.partitions.map(({ replicas }) => replicas.length)).toEqual([3]);
  });

  // The brokers take turns: the leader, its followers, and one without a replica.
  for (const [index, { id, run }] of registryCases().entries())
    it(id, () => run(overHttp(cluster.brokers[index % 4]!.schemaRegistry)));

  it("knows an id and a subject on every broker as soon as one has returned it", async () => {
    for (const writer of cluster.brokers) {
      const name = `fresh${writer.id}`;
      const id = await register(writer.schemaRegistry, name);
      for (const { schemaRegistry } of cluster.brokers) {
        expect((await call(schemaRegistry, `GET /schemas/ids/${id}`)).json).toMatchObject(schemaNamed(name));
        expect((await call(schemaRegistry, "GET /subjects")).json).toContain(name);
      }
    }
  });

  it("stores a schema of the largest size", async () => {
    const schema = JSON.stringify({ type: "record", name: "Large", doc: "x".repeat(1_040_000), fields: [] });
    const { json } = await served(cluster.broker(1).schemaRegistry, "POST /subjects/large/versions", {
      schema,
    });
    expect(json.message).toBeUndefined();
    const read = await served(cluster.broker(4).schemaRegistry, `GET /schemas/ids/${json.id}`);
    expect(read.json.schema).toHaveLength(schema.length);
  });

  it("refuses foreign web pages and oversized bodies", async () => {
    const status = async (what: string, headers: Record<string, string>): Promise<number> =>
      (await call(cluster.schemaRegistry, what, undefined, { headers })).status;
    expect(await status("GET /subjects", { host: "other.example" })).toBe(403);
    expect(await status("DELETE /subjects/first", { origin: "https://other.example" })).toBe(403);
    expect(await status("POST /subjects/first/versions", { "content-length": "100000000" })).toBe(413);
  });

  it("closes its topic to producers and destructive changes", async () => {
    const admin = cluster.admin();
    const sent = cluster.producer().send({ topic: "_schemas", key: "k", value: "v" });
    await expect(sent).rejects.toThrow("the schema registry keeps its state");
    await expect(admin.deleteTopics(["_schemas"])).rejects.toThrow("the schema registry keeps its state");
    await expect(admin.createPartitions([{ topic: "_schemas", partitions: 2 }])).rejects.toThrow(
      "schema registry",
    );
    const alter = (set: Record<string, string>) => admin.alterConfigs([{ subject, set }]);
    await expect(alter({ "cleanup.policy": "compact,delete" })).rejects.toThrow("cleanup.policy=compact");
    await expect(alter({ "unclean.leader.election.enable": "true" })).rejects.toThrow("=false");
    await alter({ "segment.ms": "3600000" });
  });
});

describe("the registry's topic", slow, () => {
  it("store-take-over: runs the steps", async () => {
    await using cluster = await Cluster.start({ brokers: 1, settings: steady });
    await storeCase.runSteps(overHttp(cluster.schemaRegistry));
    await cluster.broker(1).restart();
    await storeCase.runThen(overHttp(cluster.schemaRegistry));
  });

  it("store-take-over: is ordinary while the registry is off, and is then taken over", async () => {
    // Broker 1 has the only replica and no listener. A restart reads `second` again.
    const second = { ...off };
    const settings = { ...steady, "ottla.flush.policy": "os" };
    await using cluster = await Cluster.start({
      brokers: 2,
      settings,
      brokerSettings: { 1: off, 2: second },
    });
    await cluster.createTopic("_schemas", { replicaAssignments: [[1]] });
    const producer = cluster.producer({ transactionalId: "old-registry" });
    await producer.transaction(async (transaction) => {
      for (const record of storeCase.records) await transaction.send({ topic: "_schemas", ...record });
    });
    const ghost = { subject: "ghost", version: 1, id: 900, schema: '"int"', deleted: false };
    const key = '{"keytype":"SCHEMA","subject":"ghost","version":1,"magic":1}';
    const aborted = producer.transaction(async (transaction) => {
      await transaction.send({ topic: "_schemas", key, value: JSON.stringify(ghost) });
      throw new Error("abort");
    });
    await expect(aborted).rejects.toThrow("abort");
    second["ottla.schemas.listener"] = "127.0.0.1:0";
    await cluster.broker(2).restart();
    const url = cluster.broker(2).schemaRegistry;

    const refused = await call(url, "GET /subjects");
    expect([refused.status, refused.json.message]).toEqual([503, expect.stringContaining("=compact")]);
    await cluster.admin().alterConfigs([{ subject, set: { "cleanup.policy": "compact" } }]);
    expect((await served(url, "GET /schemas/ids/900")).status).toBe(404);
    const send: Send = overHttp(url);
    await storeCase.runThen(send);
    const ids = storeCase.records.map(({ value }) => JSON.parse(String(value))?.id ?? 0);
    expect(await register(url, "afterwards")).toBeGreaterThan(Math.max(...ids));
    const [described] = await cluster.admin().describeConfigs([{ type: "broker", id: 1 }]);
    expect(described!.configs).toContainEqual(
      expect.objectContaining({ name: "ottla.schemas.url", value: url }),
    );
  });

  it("does not reuse the id of a deleted schema after compaction and a restart", async () => {
    const settings = { ...steady, "log.cleaner.backoff.ms": 20 };
    await using cluster = await Cluster.start({ brokers: 1, settings });
    const url = cluster.schemaRegistry;
    await register(url, "kept");
    const set = { "segment.ms": "1", "delete.retention.ms": "0", "min.cleanable.dirty.ratio": "0.001" };
    await cluster.admin().alterConfigs([{ subject, set }]);
    const id = await register(url, "gone");
    await served(url, "DELETE /subjects/gone");
    await served(url, "DELETE /subjects/gone?permanent=true");
    let round = 0;
    await vi.waitUntil(async () => {
      await served(url, `PUT /config/filler${round++}`, { compatibility: "NONE" });
      const consumer = cluster.consumer({ offsetReset: "earliest" });
      await consumer.assign([{ topic: "_schemas", partition: 0 }]);
      const keys: string[] = [];
      for await (const { key } of consumer)
        if (keys.push(String(key)) && String(key).includes("filler0")) break;
      await consumer.close();
      return !keys.some((key) => key.includes('"SCHEMA","subject":"gone"'));
    }, pollOptions);
    await cluster.broker(1).restart();
    expect(await register(url, "next")).toBe(id + 1);
    expect((await served(url, "GET /subjects?deleted=true")).json).toEqual(["kept", "next"]);
  });
});

describe("the registry under failures", slow, () => {
  it("answers 503 on a deposed leader, never 404 or an id of its own", async () => {
    await using cluster = await Cluster.start();
    const known = await register(cluster.schemaRegistry, "known");
    await cluster.waitForReady();
    const deposed = cluster.leaderOf("_schemas");
    const other = cluster.brokers.find((broker) => broker !== deposed)!;
    await served(deposed.schemaRegistry, `GET /schemas/ids/${known}`);
    await deposed.isolate({ from: "brokers" });
    const lonely = call(deposed.schemaRegistry, "POST /subjects/lonely/versions", schemaNamed("lonely"));
    const id = await register(other.schemaRegistry, "successor");
    const calls = [`GET /schemas/ids/${id}`, "GET /subjects", `GET /schemas/ids/${known}`];
    const responses = await Promise.all([lonely, ...calls.map((what) => call(deposed.schemaRegistry, what))]);
    expect(responses.map(({ status }) => status)).toEqual([503, 503, 503, 200]);
    await deposed.heal();
    const read = await served(deposed.schemaRegistry, `GET /schemas/ids/${id}`);
    expect(read.json).toMatchObject(schemaNamed("successor"));
    expect(await register(deposed.schemaRegistry, "lonely")).toBe(id + 1);
  });

  it("waits for the last in-sync replica instead of electing another", async () => {
    const settings = { "unclean.leader.election.enable": true, "min.insync.replicas": 1 };
    await using cluster = await Cluster.start({ controllers: 1, settings });
    await cluster.createTopic("_schemas", {
      replicaAssignments: [[2, 3]],
      configs: { "cleanup.policy": "compact" },
    });
    await cluster.broker(3).kill();
    const id = await register(cluster.schemaRegistry, "lonely");
    await cluster.broker(2).kill();
    await cluster.broker(3).restart();
    const { status } = await call(cluster.schemaRegistry, "POST /subjects/b/versions", schemaNamed("b"));
    expect(status).toBe(503);
    expect(() => cluster.leaderOf("_schemas")).toThrow("has no leader");
    await cluster.broker(2).restart();
    expect(await register(cluster.broker(3).schemaRegistry, "b")).toBe(id + 1);
  });
});

describe("the registry of a secure cluster", slow, () => {
  it("does not check a flood of guesses, and keeps serving a user who has logged in", async () => {
    await using cluster = await Cluster.start({ brokers: 1, secure: true, settings: steady });
    const { ssl, sasl } = cluster.connection;
    const statusWith = async (password: string) => {
      const options = { ca: ssl!.ca, headers: basic(sasl!.username, password) };
      return (await call(cluster.schemaRegistry, "GET /subjects", undefined, options)).status;
    };
    expect(await statusWith(sasl!.password)).toBe(200);
    const guesses = Array.from({ length: 60 }, (_, index) => statusWith(`guess ${index}`));
    await Promise.any(guesses.map(async (status) => expect(await status).toBe(503)));
    expect(await statusWith(sasl!.password)).toBe(200);
  });

  it("needs a login, and gives a subject the ACLs of its topic", async () => {
    await using cluster = await Cluster.start({ brokers: 1, secure: true, settings: steady });
    const url = cluster.schemaRegistry;
    const { ca } = cluster.connection.ssl!;
    const as =
      ({ sasl }: Pick<typeof cluster.connection, "sasl">) =>
      (what: string, body?: unknown) =>
        call(url, what, body, { ca, headers: basic(sasl!.username, sasl!.password) });
    const admin = as(cluster.connection);
    const writer = as(await cluster.addUser("writer", { roles: ["producer:orders"] }));
    const stranger = as(await cluster.addUser("stranger"));

    const anonymous = await call(url, "GET /subjects", undefined, { ca });
    expect([anonymous.status, anonymous.headers["www-authenticate"]]).toEqual([401, expect.any(String)]);
    const wrong = await call(url, "GET /subjects", undefined, { ca, headers: basic("admin", "wrong") });
    expect(wrong.status).toBe(401);
    expect((await call(url.replace("https", "http"), "GET /subjects")).status).toBe(400);

    const secret = (await admin("POST /subjects/salaries-value/versions", schemaNamed("Salary"))).json;
    const order = (await writer("POST /subjects/orders-value/versions", schemaNamed("Order"))).json;
    await admin("POST /subjects/salaries-key/versions", schemaNamed("Order"));
    expect((await writer(`GET /schemas/ids/${order.id}`)).status).toBe(200);
    expect((await writer(`GET /schemas/ids/${order.id}/subjects`)).json).toEqual(["orders-value"]);
    expect((await writer("GET /subjects")).json).toEqual(["orders-value"]);
    expect((await writer("GET /schemas")).json).toHaveLength(1);
    expect((await stranger("GET /subjects")).json).toEqual([]);

    const references = [{ name: "Salary", subject: "salaries-value", version: 1 }];
    await admin("POST /subjects/orders-key/versions", { schema: '["null","Salary"]', references });
    const keys = [{ name: "Key", subject: "orders-key", version: 1 }];
    await admin("PUT /config/orders-value", { compatibility: "NONE" });
    const outer = { schema: '{"type":"array","items":"Salary"}', references: keys };
    const indirect = (await writer("POST /subjects/orders-value/versions", outer)).json;
    expect((await writer(`GET /schemas/ids/${indirect.id}`)).status).toBe(200);
    expect((await writer(`GET /schemas/ids/${order.id}?format=resolved`)).status).toBe(200);
    const denied: [string, unknown?][] = [
      ["GET /subjects/orders-key/versions/1?format=resolved"],
      ["GET /subjects/orders-value/versions/latest/schema?format=RESOLVED"],
      [`GET /schemas/ids/${indirect.id}?format=resolved`],
      [`GET /schemas/guids/${indirect.guid}?format=resolved`],
      [`GET /schemas/ids/${secret.id}`],
      [`GET /schemas/ids/0${secret.id}/schema`],
      [`GET /schemas/guids/${secret.guid}`],
      ["GET /subjects/salaries-value/versions/1"],
      ["GET /subjects/:.:salaries%2Dvalue/versions/latest"],
      ["POST /subjects/salaries-value/versions", schemaNamed("Salary")],
      ["POST /subjects/orders-key/versions", { schema: '["null","Salary"]', references }],
      ["DELETE /subjects/orders-value"],
      ["PUT /config/orders-value", { compatibility: "NONE" }],
      ["PUT /config", { compatibility: "NONE" }],
      ["PUT /mode/orders-value?force=true", { mode: "IMPORT" }],
    ];
    for (const [what, body] of denied) expect((await writer(what, body)).json.error_code, what).toBe(40301);
    expect((await stranger("GET /config/orders-value")).json.message).toContain(
      'User:stranger is not allowed to DESCRIBE topic "orders"',
    );

    await admin("POST /subjects/:.merger:plans/versions", schemaNamed("Plan"));
    const contextsOf = async (user: typeof admin) =>
      Object.keys((await user("GET /contexts?highestIds=true")).json);
    expect([await contextsOf(admin), await contextsOf(writer)]).toEqual([[".", ".merger"], ["."]]);
    expect((await admin("GET /subjects?complete=true")).status).toBe(200);
    expect((await writer("GET /subjects?complete=true")).json).toEqual({
      error_code: 42290,
      message: "The ACLs hide some subjects or contexts.",
    });

    const restored = "/subjects/ottla-restored-ids:orders-value";
    const { id } = (await admin(`POST ${restored}/versions`, schemaNamed("Old"))).json;
    await admin(`DELETE ${restored}`);
    expect((await writer(`GET /schemas/ids/${id}`)).status).toBe(200);
    expect((await stranger(`GET /schemas/ids/${id}`)).status).toBe(403);
  });
});
