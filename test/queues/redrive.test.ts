// test: the dead letters of a real worker and of the broker are counted and sent back, on a secured cluster.
import { expect, it } from "vitest";
import { realClientEnv } from "../../base/real/client-env.ts";
import { deadLetter, ShareConsumer, skip } from "../../client/index.ts";
import { Cluster } from "../../testing/index.ts";
import { countDeadLetters } from "../../tools/operations/dead-letters/backlog.ts";
import { redrive } from "../../tools/operations/dead-letters/redrive.ts";

const patiently = { timeout: 30_000 };

it.each([
  ["jobs-dlq", deadLetter()],
  ["dlq.jobs", skip()],
])("runs a job from %s again", { timeout: 90_000 }, async (topic, onError) => {
  await using cluster = await Cluster.start({ brokers: 1, secure: true });
  const groupId = "mailers";
  const admin = cluster.admin();
  const access = { env: realClientEnv(), connection: cluster.connection, admin };
  await cluster.createTopic("jobs");
  await cluster.createTopic("dlq.jobs", { configs: { "errors.deadletterqueue.group.enable": "true" } });
  await admin.alterConfigs([
    { subject: { type: "group", name: groupId }, set: { "errors.deadletterqueue.topic.name": "dlq.jobs" } },
  ]);
  await cluster.producer().send({ topic: "jobs", key: "k", value: "v", headers: { mine: "1" } });
  const login = await cluster.addUser(groupId, { roles: ["worker:jobs"] });
  await using worker = new ShareConsumer({ ...login, groupId, offsetReset: "earliest" });
  worker.subscribe(["jobs"]);
  const seen: string[] = [];
  void worker.run({
    onError,
    eachRecord({ key, value, headers }) {
      const text = `${Buffer.from(key!)} ${Buffer.from(value!)} ${headers.map((one) => one.key)}`;
      if (seen.push(text) === 1) throw new Error("not yet");
    },
  });
  const unsent = async () =>
    (await countDeadLetters(access, { groupId, isShare: true, topics: ["jobs"] })).filter(
      ({ count }) => count !== 0,
    );
  await expect.poll(unsent, patiently).toMatchObject([{ topic, count: 1 }]);
  await redrive(access, { groupId, execute: true, onWarning: expect.unreachable });
  await expect.poll(() => seen, patiently).toEqual(["k v mine", "k v mine"]);
  expect(await unsent()).toEqual([]);
});
