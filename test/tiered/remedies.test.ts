// test: an operator's remedies work while tiered storage is in trouble, and the status names the right ones.
import { expect, it } from "vitest";
import { range, TieredFixture } from "./tiered-fixture.ts";

it("retention.ms frees the disk in an outage, also after a restart", async () => {
  const t = await TieredFixture.start({ brokers: 1, topic: { "local.retention.bytes": "-2" } });
  await t.writeObjects(8);
  await t.cluster.world.runFor(600_000);
  await t.write(8);
  await t.cluster.world.runFor(3_000);
  t.bucket.isDown = true;
  await t.cluster.restartWith(1, {});
  await t.configure({ "retention.ms": 400_000 });
  await t.cluster.world.runFor(120_000);
  expect(t.replica(1).log.startOffset).toBe(80);
});

it("local retention frees the disks in an outage, also after a follower has restarted", async () => {
  const t = await TieredFixture.start({ topic: { "local.retention.bytes": "1000000" } });
  await t.writeObjects(4);
  t.bucket.isDown = true;
  await t.cluster.restartWith(3, {});
  await t.cluster.world.runFor(20_000);
  await t.configure({ "local.retention.bytes": 1 });
  await t.cluster.world.runFor(120_000);
  expect(t.replica().log.startOffset).toBeGreaterThan(30);
  t.bucket.isDown = false;
  await t.cluster.world.runFor(10_000);
  expect(await t.readAll()).toEqual(range(0, 40));
});

it("the status says that older records may be intact if two adjacent objects are lost", async () => {
  const t = await TieredFixture.start({ brokers: 1 });
  await t.writeObjects(6);
  const lost = t.objects().slice(-2);
  for (const { key } of lost) t.bucket.objects.delete(key);
  await t.cluster.restartWith(1, {});
  await t.cluster.world.runFor(5_000);
  await t.fetch([0]);
  const problems = t.cluster.node(1).running!.problems.list();
  const { detail } = problems.find(({ kind }) => kind === "remote-records-lost")!;
  for (const part of [...lost.map(({ key }) => key), "offset 60", "may be intact"])
    expect(detail).toContain(part);
});

it("tiering can be switched off after the brokers' default policy has become compact", async () => {
  const t = await TieredFixture.start({ brokers: 1 });
  await t.writeObjects(2);
  const change = { subject: { type: "allBrokers" }, set: { "log.cleanup.policy": "compact" } } as const;
  await t.cluster.run(t.cluster.admin.alterConfigs([change]));
  await t.configure({ "remote.storage.enable": "false" });
  expect(await t.readAll()).toEqual(range(0, 20));
});
