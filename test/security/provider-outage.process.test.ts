// test: commands, Connect and the replacement for kafkajs with a real identity provider that goes down, and a
// broker that cannot load its keys. client/connection/login-outage.test.ts has the long outages.
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { exportJWK, generateKeyPair, SignJWT } from "jose";
import { afterAll, beforeAll, beforeEach, expect, it, onTestFinished, vi } from "vitest";
import { Admin, Producer } from "../../client/index.ts";
import { Kafka } from "../../client/kafkajs/kafka.ts";
import { ConnectWorker } from "../../connect/index.ts";
import { workKey } from "../../connect/state/status-table.ts";
import { runCommand } from "../process/command.ts";
import { type SecuredNode, startSecuredNode } from "./secured-node.ts";

const patient = { timeout: 60_000, interval: 100 };
const newKey = async (kid: string) => ({ kid, ...(await generateKeyPair("ES256")) });
const provider = { key: await newKey("first"), down: new Set<string>(), url: "" };

function token(): Promise<string> {
  return new SignJWT({ iss: "https://issuer.example", aud: "kafka", sub: "admin" })
    .setProtectedHeader({ alg: "ES256", kid: provider.key.kid })
    .setExpirationTime("1h")
    .sign(provider.key.privateKey);
}

const server = createServer(async ({ url = "" }, response) => {
  if (provider.down.has(url)) return void response.writeHead(503).end("<html>");
  const { kid, publicKey } = provider.key;
  const keys = [{ ...(await exportJWK(publicKey)), kid }];
  response.end(JSON.stringify(url === "/keys" ? { keys } : { access_token: await token() }));
});

async function oauthBearerProvider(): Promise<{ value: string }> {
  if (provider.down.has("/token")) throw new Error("the provider is restarting");
  return { value: await token() };
}

let node: SecuredNode;
let bootstrap: string;
beforeAll(async () => {
  await once(server.listen(0, "127.0.0.1"), "listening");
  provider.url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  node = await startSecuredNode({
    "sasl.oauthbearer.jwks.endpoint.url": `${provider.url}/keys`,
    "connections.max.reauth.ms": "3000",
  });
  bootstrap = node.addresses.SASL_PLAINTEXT;
  await node.admin.createTopics([{ name: "orders", partitions: 1 }]);
  await using producer = new Producer(node.connection);
  await producer.send({ topic: "orders", value: "first" });
}, 120_000);
beforeEach(() => provider.down.clear());
afterAll(async () => {
  await node[Symbol.asyncDispose]();
  server.close();
});

it("a command logs in with a token endpoint, and does not wait for one that is down", async () => {
  const properties = [
    "security.protocol=SASL_PLAINTEXT",
    "sasl.mechanism=OAUTHBEARER",
    `sasl.oauthbearer.token.endpoint.url=${provider.url}/token`,
    "sasl.oauthbearer.client.id=shop",
    "sasl.oauthbearer.client.secret=s3cret",
  ];
  const file = node.files.write("oauth.properties", properties.join("\n"));
  const list = async (expected: string): Promise<void> => {
    const command = runCommand(["topic", "list", "--bootstrap", bootstrap, "--command-config", file]);
    onTestFinished(async () => void (await command.stop()));
    await expect.poll(command.output, patient).toContain(expected);
  };
  await list("orders");
  provider.down.add("/token");
  await list(`${provider.url}: HTTP status 503. Check --command-config`);
}, 150_000);

it("a Connect task that starts during an outage waits for its end, and does not fail", async () => {
  const counted = vi.fn(oauthBearerProvider);
  await using worker = await ConnectWorker.start({
    settings: { "bootstrap.servers": bootstrap, listeners: "http://127.0.0.1:0" },
    connection: { sasl: { mechanism: "oauthbearer", oauthBearerProvider: counted } },
  });
  const file = node.files.write("orders.txt", "");
  const converter = "org.apache.kafka.connect.storage.StringConverter";
  const config = {
    "connector.class": "FileStreamSink",
    topics: "orders",
    file,
    "value.converter": converter,
  };
  await worker.put({ name: "sink", config: { ...config, name: "sink" }, initialState: "RUNNING" });
  await expect.poll(() => readFileSync(file, "utf8"), patient).toBe("first\n");
  provider.down.add("/token");
  await fetch(`${worker.url}/connectors/sink/tasks/0/restart`, { method: "POST" });
  counted.mockClear();
  const states = new Set<string>();
  await vi.waitUntil(async () => {
    const status = await fetch(`${worker.url}/connectors/sink/tasks/0/status`);
    states.add(((await status.json()) as { state: string }).state);
    return counted.mock.calls.length > 8;
  }, patient);
  expect([...states]).toContain("RUNNING");
  expect([...states]).not.toContain("FAILED");
  provider.down.clear();
  await using producer = new Producer(node.connection);
  await producer.send({ topic: "orders", value: "second" });
  await expect.poll(() => readFileSync(file, "utf8"), patient).toContain("second");
}, 200_000);

it("a Connect worker that an outage has cut off from its group reports that, and passes probes", async () => {
  await using worker = await ConnectWorker.start({
    settings: {
      "bootstrap.servers": bootstrap,
      listeners: "http://127.0.0.1:0",
      "group.id": "connect",
      "session.timeout.ms": 6_000,
      "offset.storage.topic": "group-offsets",
      "offset.storage.partitions": 1,
      "status.storage.partitions": 1,
    },
    connection: { sasl: { mechanism: "oauthbearer", oauthBearerProvider } },
    tasks: "here",
  });
  const file = node.files.write("lines.txt", "");
  const config = { name: "lines", "connector.class": "FileStreamSource", topic: "lines", file };
  await worker.put({ name: "lines", config, initialState: "RUNNING" });
  const get = async (path: string) => {
    const response = await fetch(worker.url + path);
    return { code: response.status, ...((await response.json()) as object) };
  };
  const expectReports = async (work: object, health: object): Promise<void> => {
    const status = () => get("/connectors/lines/status");
    await expect.poll(status, patient).toMatchObject({ connector: work, tasks: [work] });
    await expect.poll(() => get("/health"), patient).toMatchObject({ code: 200, ...health });
  };
  await expectReports({ state: "RUNNING" }, { status: "healthy" });
  provider.down.add("/token");
  await expectReports(
    { state: "UNASSIGNED", trace: expect.stringContaining("the provider is restarting") },
    { status: "degraded", message: expect.stringContaining("waiting for the identity provider") },
  );
  expect(JSON.stringify(await get("/health"))).not.toContain("127.0.0.1");
  const ofPeer = { connector: "other", task: null };
  worker.herder.state.statuses.apply({ key: workKey(ofPeer), value: { state: "RUNNING", worker_id: "b:1" } });
  const warnings = [expect.stringContaining("may be outdated")];
  expect(worker.herder.statusOf(ofPeer)).toMatchObject({ state: "RUNNING", warnings });
  provider.down.clear();
  await expectReports({ state: "RUNNING" }, { status: "healthy" });
}, 200_000);

it("a kafkajs consumer restarts until its provider is back", async () => {
  const sasl = { mechanism: "oauthbearer", oauthBearerProvider } as const;
  const retry = { retries: 1, initialRetryTime: 100 };
  const kafka = new Kafka({ brokers: [bootstrap], sasl, retry, logLevel: 0, reauthenticationThreshold: 500 });
  const consumer = kafka.consumer({ groupId: "billing", retry, maxWaitTimeInMs: 200 });
  onTestFinished(() => consumer.disconnect());
  const restarts: boolean[] = [];
  const seen: string[] = [];
  consumer.on("consumer.crash", ({ payload }) => void restarts.push(payload.restart));
  await consumer.subscribe({ topics: ["orders"], fromBeginning: true });
  await consumer.run({ eachMessage: async ({ message }) => void seen.push(String(message.value)) });
  provider.down.add("/token");
  await expect.poll(() => restarts.slice(0, 2), patient).toEqual([true, true]);
  provider.down.clear();
  await using producer = new Producer(node.connection);
  await producer.send({ topic: "orders", value: "third" });
  await expect.poll(() => seen, patient).toContain("third");
}, 150_000);

it("without the provider's keys, a broker accepts known ones, and clients with a new one wait", async () => {
  const connection = { bootstrap, sasl: { mechanism: "oauthbearer", oauthBearerProvider } } as const;
  provider.down.add("/keys");
  await using known = new Admin(connection);
  expect(await known.listTopics()).not.toEqual([]);
  provider.key = await newKey("second");
  await using admin = new Admin({ ...connection, logLevel: "silent" });
  const listed = admin.listTopics();
  await expect.poll(node.output, patient).toContain("the identity provider's keys are unavailable");
  provider.down.clear();
  expect(await listed).not.toEqual([]);
}, 150_000);
