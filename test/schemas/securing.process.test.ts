// test: the registry's clients during the steps of docs/operate/security/enable.md.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { parseProperties } from "../../base/formats/properties.ts";
import { realClientEnv } from "../../base/real/client-env.ts";
import { freePort } from "../../base/real/free-ports.ts";
import { connectionFromProperties } from "../../client/core.ts";
import { Consumer, Producer, topic } from "../../client/index.ts";
import { RegistryClient } from "../../client/shells.ts";
import { avro, registered } from "../../registry/index.ts";
import { nodeSettings } from "../../tools/cli/security/init/file-texts.ts";
import { ottla } from "../process/command.ts";
import { createTopic, runCluster, temporaryFolder } from "../process/running-cluster.ts";
import { until } from "../support/until.ts";
import { basic, call, schemaNamed } from "./registry-calls.ts";

type Connection = ReturnType<typeof connectionFromProperties> & { bootstrap: string };

const propertiesIn = (path: string): Map<string, string> =>
  new Map(parseProperties(readFileSync(path, "utf8")).map(({ name, value }) => [name, value]));
const record = (name: string) => ({ type: "record", name, fields: [{ name: "n", type: "int" }] }) as const;
/** The subject of the first is not named after the topic, and another topic has the schema of the second. */
const written = [
  topic("orders", { value: avro(record("Order"), { subject: "shop.Order$1" }) }),
  topic("orders", { value: avro(record("Shared")) }),
];

/** New clients, so that nothing is cached. */
async function write(connection: Connection): Promise<void> {
  await using producer = new Producer({ ...connection, deliveryTimeoutMs: 40_000 });
  for (const orders of written) await producer.send({ topic: orders, value: { n: 1 } });
}

async function read(connection: Connection): Promise<void> {
  const orders = topic("orders", { value: registered() });
  await using consumer = new Consumer({ ...connection, topics: [orders] });
  const records = await Array.fromAsync(consumer.range({ topic: orders }));
  expect(records.slice(-2).map(({ value }) => value)).toEqual([{ n: 1 }, { n: 1 }]);
}

async function succeeds(...args: string[]): Promise<string> {
  const ended = await ottla(args);
  expect(ended, `ottla ${args.join(" ")}: ${ended.err}`).toMatchObject({ code: 0 });
  return ended.out;
}

it("serves clients at every step, and no anonymous one at the end", { timeout: 280_000 }, async () => {
  using scratch = temporaryFolder("ottla-securing-");
  const registry = `127.0.0.1:${await freePort()}`;
  const secured = `127.0.0.1:${await freePort()}`;
  const secrets = join(scratch.path, "secrets");
  const auditLog = join(scratch.path, "audit.log");
  await using running = await runCluster({ brokers: 1, settings: { "ottla.schemas.listener": registry } });
  const { cluster } = running;
  const restart = async (changes: Record<string, string | null>): Promise<void> => {
    await cluster.stopBroker(1);
    const all = { ...Object.fromEntries(propertiesIn(cluster.folder.propertiesPath(1))), ...changes };
    const kept = Object.entries(all).filter((entry): entry is [string, string] => entry[1] !== null);
    cluster.folder.writeProperties(1, Object.fromEntries(kept));
    cluster.startBroker(1);
    await cluster.ready({ timeoutMs: 120_000 });
  };
  const open = { bootstrap: cluster.bootstrap };
  const plain = `http://${registry}`;
  await createTopic(running.admin, "orders", 1, 1);
  await running.admin.close();
  const shared = { schema: JSON.stringify(record("Shared")) };
  expect((await call(plain, "POST /subjects/salaries-value/versions", shared)).status).toBe(200);
  await write(open);
  using oldClient = new RegistryClient(realClientEnv(), open);
  await oldClient.subjects();

  await succeeds("security", "init", secrets, "--for=machines", "--host=127.0.0.1", "--bootstrap", secured);
  const asAdmin = ["--command-config", join(secrets, "client.properties")];
  await restart({
    ...nodeSettings(join(secrets, "node")),
    listeners: `PLAINTEXT://${cluster.bootstrap},SASL_SSL://${secured}`,
    "inter.broker.listener.name": "SASL_SSL",
    "ottla.authorizer.mode": "audit",
    "ottla.audit.log.file": auditLog,
    "ottla.schemas.allow.plaintext": "true",
  });
  expect(await oldClient.subjects()).toContain("orders-value");
  await write(open);
  await read(open);
  const ca = readFileSync(join(secrets, "ca.pem"));
  expect((await call(`https://${registry}`, "GET /subjects", undefined, { ca })).status).toBe(401);

  const add = async (user: string): Promise<Connection> => {
    const saved = join(scratch.path, `${user}.properties`);
    await succeeds("user", "add", user, "--save", saved, ...asAdmin);
    return { ...connectionFromProperties(propertiesIn(saved)), bootstrap: secured };
  };
  const [shop, billing] = await Promise.all([add("shop"), add("billing")]);
  await write(shop);
  await read(billing);
  const learn = (user: string) => succeeds("acl", "learn", user, "--execute", ...asAdmin, "--log", auditLog);
  const [, learnt] = await Promise.all([learn("shop"), learn("billing")]);
  expect(learnt).toContain("describe topic:shop.Order$1");
  expect(learnt).not.toContain("salaries");

  await succeeds("config", "set", "--all-brokers", "ottla.authorizer.mode=enforce", ...asAdmin);
  await until("ACLs are enforced", async () => (await call(plain, "GET /schemas/ids/1")).status === 403);
  const { username, password } = shop.sasl as { username: string; password: string };
  const unencrypted = await call(plain, "POST /subjects/orders-key/versions", schemaNamed("Key"), {
    headers: basic(username, password),
  });
  expect(unencrypted.json.message).toContain("User:ANONYMOUS is not allowed");
  await write(shop);
  await read(billing);

  await restart({
    listeners: `SASL_SSL://${secured}`,
    "ottla.authorizer.mode": null,
    "ottla.schemas.allow.plaintext": null,
  });
  await write(shop);
  await read(billing);
  expect((await call(plain, "GET /subjects")).status).toBe(400);
  expect((await call(`https://${registry}`, "GET /subjects", undefined, { ca })).status).toBe(401);
  expect(await succeeds("security", "check", ...asAdmin)).toContain("no problems found");
});
