// test: Streams does not take a topic that it may not see for a deleted one, nor guess the limits of one.
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, it } from "vitest";
import { realClientEnv } from "../../base/real/client-env.ts";
import { json, skip, string, topic } from "../../client/index.ts";
import { allow, parseResource } from "../../client/operations/access/acl-text.ts";
import { Streams } from "../../streams/index.ts";
import { planApplicationReset } from "../../streams/inspect/reset.ts";
import { Cluster } from "../../testing/index.ts";
import { recordsOf, soon } from "../connect/test-worker.ts";

const stateFolder = mkdtempSync(join(tmpdir(), "ottla-hidden-topics-"));
let cluster: Cluster;

beforeAll(async () => {
  cluster = await Cluster.start({ brokers: 1, secure: true });
}, 60_000);

afterAll(async () => {
  await cluster.stop();
  rmSync(stateFolder, { recursive: true });
});

async function deny(user: string, operation: "ALL" | "DESCRIBE_CONFIGS", name: string): Promise<void> {
  const acls = allow(`User:${user}`, [operation], parseResource(`topic:${name}`));
  await cluster.admin().createAcls(acls.map((acl) => ({ ...acl, permission: "DENY" as const })));
}

/** Starts an application that has counted one record. */
async function startCounting(id: string, isPattern = false) {
  const input = topic(`in.${id}`, { key: string(), value: string() });
  const output = topic(`out.${id}`, { key: string(), value: json<number>() });
  for (const one of [input, output]) await cluster.createTopic(one, { partitions: 1 });
  const user = await cluster.addUser(id, { roles: [`streams-app:${id},in=in.${id},out=out.${id}`] });
  const app = new Streams(id);
  const source = isPattern
    ? app.stream({ pattern: new RegExp(`^in\\.${id}$`), key: string(), value: string() })
    : app.stream(input);
  source.groupByKey().count("counts").to(output);
  const start = () => app.start({ ...user, stateFolder, metadataMaxAgeMs: 200 });
  const running = await start();
  await cluster.producer().send({ topic: input, key: "a", value: "a" });
  await soon(() => recordsOf(cluster, output.name)).toHaveLength(1);
  return { user, running, start };
}

it.each(["changelog", "manifest"])(
  "a reset is refused if the %s is hidden",
  async (kind) => {
    const id = `reset.${kind}`;
    const { user, running } = await startCounting(id);
    await running.close();
    const { name } = (await cluster.admin().listTopics()).find(
      (one) => one.name.startsWith(id) && one.name.endsWith(kind),
    )!;
    await deny(id, "ALL", name);
    const access = { env: realClientEnv(), admin: cluster.admin(user), connection: user };
    await expect(planApplicationReset(access, id)).rejects.toThrow(`DESCRIBE topic "${name}"`);
  },
  60_000,
);

it("waiting for a hidden topic fails at once", async () => {
  await cluster.createTopic("unseen");
  const admin = cluster.admin(await cluster.addUser("waiter"));
  await expect(admin.waitForTopic("unseen")).rejects.toThrow('not allowed to DESCRIBE topic "unseen"');
}, 20_000);

it("a hidden changelog is not reported as deleted", async () => {
  const { running, start } = await startCounting("blind");
  await running.close();
  await deny("blind", "ALL", "blind-counts-changelog");
  await expect(start().then((one) => one.ended)).rejects.toThrow('DESCRIBE topic "blind-counts-changelog"');
}, 60_000);

it("a changelog that is hidden from a running application is not reported as deleted", async () => {
  const { running } = await startCounting("watch", true);
  await deny("watch", "ALL", "watch-counts-changelog");
  await expect(running.ended).rejects.toThrow('topic "watch-counts-changelog"');
}, 60_000);

it("a record that fits its topic is not skipped if the topic's settings are denied", async () => {
  const input = topic("in.large", { value: string() });
  const output = topic("out.large", { value: string() });
  await cluster.createTopic(input, { partitions: 1 });
  await cluster.createTopic(output, { partitions: 1, configs: { "max.message.bytes": "5000000" } });
  const user = await cluster.addUser("large", { roles: ["streams-app:large,in=in.large,out=out.large"] });
  await deny("large", "DESCRIBE_CONFIGS", output.name);
  for (const value of ["2000000", "1"]) await cluster.producer().send({ topic: input, value });
  const app = new Streams("large");
  app
    .stream(input)
    .mapValues((length) => "x".repeat(Number(length)))
    .to(output);
  const options = { ...user, stateFolder, onError: skip() };
  await using running = await app.start(options);
  const lengths = async () => (await recordsOf(cluster, output.name)).map(({ value }) => value!.length);
  await soon(lengths).toContain(1);
  expect(await lengths()).toEqual([2_000_000, 1]);
  await running.close();
  await cluster
    .admin()
    .alterConfigs([{ subject: { type: "topic", name: output.name }, set: { "max.message.bytes": "100" } }]);
  await cluster.producer().send({ topic: input, value: "2000000" });
  await expect(app.run(options)).rejects.toThrow(/MESSAGE_TOO_LARGE|too large/);
}, 60_000);
