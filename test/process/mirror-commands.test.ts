// test: the commands of docs/guide/move.md and docs/operate/standby.md between two secured clusters, with no
// more rights than the manual names.
import { readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it, onTestFinished, vi } from "vitest";
import type { Acl } from "../../proto/security/acl.ts";
import { Cluster } from "../../testing/index.ts";
import { temporaryFolder } from "../support/folders.ts";
import { until } from "../support/until.ts";
import { ottla, runCommand } from "./command.ts";

/** Returns the path of a client.properties file. With `variable`, the password is in the environment. */
async function login(
  cluster: Cluster,
  name: string,
  rights: readonly string[],
  variable?: string,
): Promise<string> {
  const acls = rights.map((right) => {
    const [operation, resourceType] = right.split(" ");
    const resourceName = resourceType === "CLUSTER" ? "kafka-cluster" : "*";
    return {
      principal: `User:${name}`,
      host: "*",
      permission: "ALLOW",
      patternType: "LITERAL",
      operation,
      resourceType,
      resourceName,
    } as Acl;
  });
  await cluster.admin().createAcls(acls);
  const { ssl, sasl } = await cluster.addUser(name);
  if (variable !== undefined) vi.stubEnv(variable, sasl.password);
  const folder = temporaryFolder();
  writeFileSync(join(folder, "ca.pem"), ssl.ca);
  const lines = [
    "security.protocol=SASL_SSL",
    "ssl.ca.location=ca.pem",
    "sasl.mechanism=SCRAM-SHA-512",
    `sasl.username=${name}`,
    `sasl.password=${variable === undefined ? sasl.password : `\${env:${variable}}`}`,
  ];
  writeFileSync(join(folder, "client.properties"), lines.join("\n"));
  return join(folder, "client.properties");
}

it("plans, copies, verifies, fails over, recovers and promotes", { timeout: 180_000 }, async () => {
  onTestFinished(() => void vi.unstubAllEnvs());
  await using source = await Cluster.start({ brokers: 1, secure: true });
  await using target = await Cluster.start({ brokers: 1, secure: true });
  await source.createTopic("orders");
  await source
    .producer(await source.addUser("shop", { roles: ["producer:orders"] }))
    .send({ topic: "orders", value: "a" });
  await source.admin().alterGroupOffsets("billing", [{ topic: "orders", partition: 0, offset: 1 }]);
  const reading = ["READ TOPIC", "DESCRIBE_CONFIGS TOPIC", "DESCRIBE GROUP", "DESCRIBE CLUSTER"];
  const here = [
    "--bootstrap",
    target.bootstrap,
    "--command-config",
    await login(target, "writer", ["ALL TOPIC", "READ GROUP", "ALTER CLUSTER"]),
  ];
  const both = [
    ...here,
    "--from",
    source.bootstrap,
    "--from-config",
    await login(source, "reader", reading, "SOURCE_PASSWORD"),
  ];
  const mirror = async (command: string, flags = both): Promise<string> => {
    const { code, out, err } = await ottla(["mirror", ...command.split(" "), ...flags]);
    expect(code, out + err).toBe(0);
    return out;
  };

  expect((await ottla(["mirror", "plan", ...both.slice(0, -2)])).err).toMatch(
    /the source: .*TLS.*--from-config/,
  );
  expect(await mirror("plan")).toMatch(/orders +1 +1 +69 B +create.*groups: billing.*users reader, shop/s);
  await using running = runCommand(["mirror", "run", ...both]);
  await until("it has caught up", () => running.output().includes("caught up"), {
    state: () => running.output(),
  });
  expect(await mirror("verify")).toMatch(/orders +1 +0 +same/);
  expect(await mirror("describe", here)).toContain("MIRRORING");
  expect(await running.stop()).toBe(0);
  expect(running.output()).not.toContain("warning");

  const shop = target.producer(await target.addUser("shop"));
  await mirror("failover --all", here);
  await expect(shop.send({ topic: "orders", value: "early" })).rejects.toThrow("read-only mirror");
  await mirror("failover --all --execute", here);
  await shop.send({ topic: "orders", value: "a drill" });
  const folder = temporaryFolder();
  await mirror(`recover orders --save-to ${folder} --execute`);
  expect(await mirror("promote --all --execute")).toContain("The source still accepts records");
  expect(
    await ottla([
      "produce",
      "orders",
      "--records",
      "--input",
      join(folder, readdirSync(folder)[0]!),
      ...here,
    ]),
  ).toMatchObject({ code: 0 });
  const records = await Array.fromAsync(target.consumer().range({ topic: "orders" }));
  expect(records.map(({ value }) => Buffer.from(value!).toString())).toEqual(["a", "a drill"]);
  expect(await target.admin().listGroupOffsets("billing")).toMatchObject([{ offset: 1 }]);
});

it("recover saves the offsets of a group that the source lacks", { timeout: 120_000 }, async () => {
  await using primary = await Cluster.start({ brokers: 1 });
  await using standby = await Cluster.start({ brokers: 1 });
  const run = async (line: string, { bootstrap }: Cluster, ...more: string[]): Promise<string> => {
    const { code, out, err } = await ottla([...line.split(" "), "--bootstrap", bootstrap, ...more]);
    expect(code, out + err).toBe(0);
    return out + err;
  };
  const topics = ["orders", "refunds", "trimmed"];
  for (const topic of topics) {
    await primary.createTopic(topic, { partitions: 1 });
    await primary.producer().send({ topic, value: "copied" });
  }
  await using mirror = runCommand([
    "mirror",
    "run",
    "--from",
    primary.bootstrap,
    "--bootstrap",
    standby.bootstrap,
  ]);
  await until("it has caught up", () => mirror.output().includes("caught up"));
  await mirror.stop();
  for (const topic of ["orders", "trimmed"]) await primary.producer().send({ topic, value: "not copied" });
  const offsets = topics.map((topic) => ({ topic, partition: 0, offset: topic === "refunds" ? 1 : 2 }));
  await primary.admin().alterGroupOffsets("billing", offsets);
  await primary.admin().alterShareGroupOffsets("workers", offsets.slice(0, 1));
  await primary.admin().deleteRecords([{ topic: "trimmed", partition: 0, before: 2 }]);
  await run("mirror failover --all --execute", standby);
  for (const topic of ["orders", "trimmed"]) await standby.producer().send({ topic, value: "new" });
  const recover = `mirror recover --all --from ${standby.bootstrap} --save-to ${temporaryFolder()}`;
  expect(await run(recover, primary)).toMatch(
    /in orders that the source lacks: billing, workers. They would be saved/,
  );
  const advice = await run(recover, primary, "--execute");
  for (const [, group, line] of advice.matchAll(/for (\w+), run `ottla (.+?)`/g)) {
    const { code, err } = await ottla(line!.replace("GROUP", group!).split(" "));
    expect(code, err).toBe(0);
  }
  expect(await standby.admin().describeGroups(["workers"])).toMatchObject([{ type: "share" }]);
  // The standby's second order is another record than the one that the group has read.
  expect(await standby.admin().listGroupOffsets("billing")).toMatchObject([
    { topic: "orders", offset: 1 },
    { topic: "refunds", offset: 1 },
    // No record is left to show where the two copies parted.
    { topic: "trimmed", offset: 0 },
  ]);
});

it("plan and verify show the other topics while a partition is offline", { timeout: 120_000 }, async () => {
  await using source = await Cluster.start({ brokers: 3 });
  await using target = await Cluster.start({ brokers: 1 });
  await source.admin().createTopics([{ name: "clicks", partitions: 1, replicationFactor: 1 }]);
  await source.createTopic("orders");
  for (const topic of ["clicks", "orders"]) await source.producer().send({ topic, value: "a" });
  const ends = ["--from", source.bootstrap, "--bootstrap", target.bootstrap];
  await using mirror = runCommand(["mirror", "run", ...ends]);
  await until("it has caught up", () => mirror.output().includes("caught up"));
  await mirror.stop();
  await source.leaderOf("clicks", 0).kill();
  const leaderOf = async () => (await source.admin().describeTopics(["clicks"]))[0]!.partitions[0]!.leader;
  await expect.poll(leaderOf).toBe(-1);
  for (const name of ["plan", "verify"]) {
    await using command = runCommand(["mirror", name, ...ends]);
    await expect.poll(() => command.texts.err).toMatch(/so far:.*\norders +\d.*missing: .*clicks/s);
    expect(command.texts.out).toBe("");
  }
});
