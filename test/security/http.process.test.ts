// test: a secured broker's HTTP port with the commands that read it, and Connect workers that log in to it.
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { realClientEnv } from "../../base/real/client-env.ts";
import { getFromNode, openAccess } from "../../base/real/http-client.ts";
import { Consumer } from "../../client/index.ts";
import { clientTlsOf } from "../../client/shells.ts";
import { ConnectWorker } from "../../connect/index.ts";
import { Cluster } from "../../testing/index.ts";
import { recordsOf } from "../connect/test-worker.ts";
import { ottla, runCommand } from "../process/command.ts";
import { adminPassword, httpToken, type SecuredNode, startSecuredNode } from "./secured-node.ts";

const within = { timeout: 90_000, interval: 250 };
let node: SecuredNode;

beforeAll(async () => {
  node = await startSecuredNode();
}, 120_000);

afterAll(() => node?.[Symbol.asyncDispose](), 60_000);

function adminFlags(): string[] {
  const password = ["--password-file", node.files.write("admin.password", adminPassword)];
  return [
    "--bootstrap",
    node.addresses.SASL_SSL,
    "--tls-ca",
    node.files.caFile,
    "--user",
    "admin",
    ...password,
  ];
}

describe("the HTTP port", { timeout: 120_000 }, () => {
  it("needs TLS and the token for everything but health checks", async () => {
    const tls = clientTlsOf(realClientEnv(), { caFile: node.files.caFile });
    const authorization = `Bearer ${httpToken}`;
    const get = (access: object, path: string) =>
      getFromNode({ ...openAccess, ...access }, node.http, path, AbortSignal.timeout(30_000));
    for (const path of ["/metrics", "/timeline", "/timeline/stream"]) {
      await expect(get({ tls }, path)).rejects.toMatchObject({ status: 401 });
      await expect(get({ authorization }, path)).rejects.toMatchObject({ status: 400 });
    }
    expect(await (await get({ tls, authorization }, "/metrics")).text()).toContain('listener="HTTP"');
    for (const path of ["/livez", "/readyz", "/healthz"])
      for (const access of [{}, { tls }]) expect((await get(access, path)).status).toBe(200);
    await expect(get({ tls, authorization: "Bearer a-mistyped-token" }, "/metrics")).rejects.toThrow("401");
    await expect.poll(node.output, within).toContain("refused HTTP callers");
    expect(node.output()).not.toMatch(/a-mistyped-token|a-token-for/);
  });

  it("is read by watch, which says so if it needs a login", async () => {
    const watch = ["watch", "--once", "--json", ...adminFlags(), "--http-ca", node.files.caFile];
    expect((await ottla(watch)).out).toContain("401: A login is required; log in with --http-user");
    const { out } = await ottla([...watch, "--http-token-file", node.files.write("token", httpToken)]);
    expect(JSON.parse(out)).toMatchObject({ notes: [] });
  });
});

describe("Connect", { timeout: 180_000 }, () => {
  const source = (name: string) => ({
    name,
    "connector.class": "file-source",
    file: node.files.write(`${name}.txt`, "a line\n"),
    topic: name,
  });
  const sizes = { "offset.storage.partitions": 1, listeners: "http://127.0.0.1:0" };

  async function countIn(topic: string): Promise<number> {
    if (!(await node.admin.listTopics()).some(({ name }) => name === topic)) return 0;
    await using consumer = new Consumer(node.connection);
    await consumer.assign([{ topic }]);
    return (await Array.fromAsync(consumer.readToEnd())).length;
  }

  it("logs in with the flags of connect run", async () => {
    const file = node.files.write("flags.json", JSON.stringify(source("by-flags")));
    const settings = ["--listen", "127.0.0.1:0", "--set", "offset.storage.partitions=1"];
    await using worker = runCommand(["connect", "run", file, ...settings, ...adminFlags()]);
    await expect.poll(() => countIn("by-flags"), within).toBe(1);
    expect(worker.output()).not.toContain(adminPassword);
  });

  it("gets tokens for a task's thread from the program's provider", async () => {
    const oauthBearerProvider = async () => ({ value: await node.tokenOf("admin") });
    await using worker = await ConnectWorker.start({
      settings: { "bootstrap.servers": node.addresses.SASL_SSL, ...sizes },
      connection: { ssl: node.connection.ssl, sasl: { mechanism: "oauthbearer", oauthBearerProvider } },
    });
    await worker.put({ name: "by-token", config: source("by-token"), initialState: "RUNNING" });
    await expect.poll(() => countIn("by-token"), within).toBe(1);
  });

  it("logs in with Kafka's settings, and does not take them to another cluster", async () => {
    await using other = await Cluster.start({ brokers: 1 });
    await using worker = await ConnectWorker.start({
      settings: {
        "bootstrap.servers": node.addresses.SASL_SSL,
        "security.protocol": "SASL_SSL",
        "ssl.truststore.location": node.files.caFile,
        "sasl.mechanism": "SCRAM-SHA-512",
        "sasl.username": "admin",
        "sasl.password": adminPassword,
        ...sizes,
      },
    });
    const put = (name: string, more: object) =>
      worker.put({ name, config: { ...source(name), ...more }, initialState: "RUNNING" });
    await put("by-settings", {});
    await expect.poll(() => countIn("by-settings"), within).toBe(1);
    const elsewhere = { "producer.override.bootstrap.servers": other.bootstrap };
    await expect(put("far", elsewhere)).rejects.toThrow("The worker's login is not used with other");
    await put("far", { ...elsewhere, "producer.override.security.protocol": "PLAINTEXT" });
    await expect.poll(async () => (await recordsOf(other, "far")).length, within).toBe(1);
  });
});
