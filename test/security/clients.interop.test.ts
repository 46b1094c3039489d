// test: Java's client and tools, confluent-kafka, kafkajs and franz-go against a secured Ottla.
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { formatProperties } from "../../base/formats/properties.ts";
import { Admin } from "../../client/index.ts";
import { roleAcls } from "../../proto/security/roles.ts";
import type { ClientSecurity, ForeignClient, ProcessClient } from "../conformance/clients/foreign-client.ts";
import { javaClient } from "../conformance/clients/java-client.ts";
import { skipWhen } from "../parts/missing.ts";
import { javaSettings, type SecuredKind, securedKinds } from "./foreign-clients.ts";
import { adminPassword, type Protocol, type SecuredNode, startSecuredNode } from "./secured-node.ts";

const user = "shop";
/** SCRAM uses the UTF-8 bytes as they are. */
const password = "pä,ss=wörd";
const within = { timeout: 40_000, interval: 200 };
const record = { partition: 0, key: "k", value: "v", headers: {}, timestamp: Date.now() };

let node: SecuredNode;
let topics = 0;

beforeAll(async () => {
  node = await startSecuredNode();
  await node.admin.alterUsers([{ name: user, password }]);
  const roles = ["producer:shop-*", "consumer:shop-*,group=*"];
  await node.admin.createAcls(roles.flatMap((role) => roleAcls(`User:${user}`, role)));
  await node.admin.createAcls(roleAcls(`User:${user}`, "consumer:read-only,group=*"));
  await node.admin.createTopics(["read-only", "hidden"].map((name) => ({ name, partitions: 1 })));
}, 120_000);

afterAll(() => node?.[Symbol.asyncDispose](), 60_000);

type Login = NonNullable<ClientSecurity["mechanism"]> | "a certificate";

async function securityOf(protocol: Protocol, login: Login): Promise<ClientSecurity> {
  const tls = protocol === "SASL_PLAINTEXT" ? {} : { caFile: node.files.caFile };
  if (login === "a certificate") return { ...tls, ...(await node.files.issue(user)) };
  if (login === "OAUTHBEARER") return { ...tls, mechanism: login, token: await node.tokenOf(user) };
  return { ...tls, mechanism: login, user, password };
}

async function start(
  kind: SecuredKind,
  protocol: Protocol,
  security: ClientSecurity,
): Promise<ForeignClient> {
  const client = await kind.start(node.addresses[protocol], security, node.files);
  onTestFinished(() => client.stop(), 60_000);
  return client;
}

for (const kind of securedKinds) {
  describe(kind.name, { ...skipWhen(kind.missing), timeout: 120_000 }, () => {
    it.each<[Login, Protocol]>([
      ["PLAIN", "SASL_SSL"],
      ["SCRAM-SHA-256", "SASL_PLAINTEXT"],
      ["SCRAM-SHA-512", "SASL_SSL"],
      ["OAUTHBEARER", "SASL_SSL"],
      ["a certificate", "SSL"],
    ])("logs in with %s over %s, writes, and reads in a group", async (login, protocol) => {
      const topic = `shop-${topics++}`;
      await node.admin.createTopics([{ name: topic, partitions: 1 }]);
      await node.admin.waitForTopic(topic);
      const client = await start(kind, protocol, await securityOf(protocol, login));
      await client.request("write", { topic, codec: "none", records: [record] });
      await client.request("join", { member: "one", group: topic, topic, protocol: "classic" });
      await expect
        .poll(async () => (await client.request("members", {})).one, within)
        .toMatchObject({ values: ["v"] });
      await client.request("leave", { member: "one" });
      const listed = await client.request("topics", {});
      expect(listed).toContain(topic);
      expect(listed).not.toContain("hidden");
    });

    it("is denied what its roles do not allow", async () => {
      const client = await start(kind, "SASL_SSL", await securityOf("SASL_SSL", "SCRAM-SHA-512"));
      const denied = /TOPIC_AUTHORIZATION_FAILED|Topic authorization failed/;
      await expect(
        client.request("write", { topic: "read-only", codec: "none", records: [record] }),
      ).rejects.toThrow(denied);
      await expect(client.request("delete", { topic: "read-only" })).rejects.toThrow(denied);
    });

    it("gets nothing with a wrong password", async () => {
      const security = { ...(await securityOf("SASL_SSL", "SCRAM-SHA-512")), password: "wrong" };
      const listing = start(kind, "SASL_SSL", security).then((client) => client.request("topics", {}));
      // librdkafka keeps trying, and reports the refusal only in its log and to callbacks.
      await expect(listing).rejects.toThrow(
        kind.name === "confluent-kafka" ? /_TRANSPORT/ : /SASL.*authentication.*failed/i,
      );
    });
  });
}

describe("Kafka's command line tools", { ...skipWhen(javaClient.missing), timeout: 120_000 }, () => {
  let program: ProcessClient;
  let config = "";

  beforeAll(async () => {
    program = await javaClient.start(node.addresses.SASL_SSL);
    const login = { caFile: node.files.caFile, user: "admin", password: adminPassword };
    const settings = javaSettings({ ...login, mechanism: "SCRAM-SHA-512" });
    config = node.files.write("admin.properties", formatProperties(settings));
  });
  afterAll(() => program?.stop(), 60_000);

  async function run(tool: string, line: string): Promise<string> {
    const args = ["--command-config", config, ...line.split(" ")];
    const result = (await program.call("tool", { tool, args })) as { status: number; output: string };
    expect(result.status, result.output).toBe(0);
    return result.output;
  }
  const acls = (line: string) => run("org.apache.kafka.tools.AclCommand", line);
  const configs = (line: string) => run("kafka.admin.ConfigCommand", line);

  it("kafka-configs and kafka-acls create a user, and grant and revoke its rights", async () => {
    const entity = "--entity-type users --entity-name ada";
    await configs(`--alter ${entity} --add-config SCRAM-SHA-256=[iterations=8192,password=ada-secret]`);
    expect(await configs(`--describe ${entity}`)).toContain("SCRAM-SHA-256=iterations=8192");
    const sasl = { mechanism: "scram-sha-256", username: "ada", password: "ada-secret" } as const;
    await using ada = new Admin({ ...node.connection, sasl });
    const visible = async () => (await ada.listTopics()).map(({ name }) => name);
    expect(await visible()).toEqual([]);

    const grant =
      "--allow-principal User:ada --consumer --topic hid --group g --resource-pattern-type prefixed";
    await acls(`--add ${grant}`);
    expect(await visible()).toEqual(["hidden"]);
    const listed = await acls("--list --topic hidden --resource-pattern-type match");
    expect(listed).toContain("(principal=User:ada, host=*, operation=READ, permissionType=ALLOW)");
    await acls(`--remove --force ${grant}`);
    expect(await node.admin.describeAcls({ principal: "User:ada" })).toEqual([]);

    await configs(`--alter ${entity} --delete-config SCRAM-SHA-256`);
    expect(await node.admin.describeUsers(["ada"])).toEqual([]);
  });

  it("kafka-configs sets, shows and removes quotas", async () => {
    const entity = "--entity-type users --entity-name bob --entity-type clients --entity-default";
    await configs(`--alter ${entity} --add-config producer_byte_rate=1048576`);
    expect(await configs(`--describe ${entity}`)).toContain("producer_byte_rate=1048576");
    await configs(`--alter ${entity} --delete-config producer_byte_rate`);
    expect(await node.admin.describeQuotas()).toEqual([]);
  });
});
