// test: what the commands of a mirror refuse, warn about and advise, and what following the advice does.
import { expect, it } from "vitest";
import { sleep } from "../../base/with-timeout.ts";
import { ConsumerClient } from "../../client/consumer/consumer.ts";
import { ProducerClient } from "../../client/producer/producer.ts";
import { planMirror } from "../../tools/operations/mirror/plan.ts";
import { Promotion } from "../../tools/operations/mirror/promote.ts";
import { everything } from "../../tools/operations/mirror/selection.ts";
import type { VirtualBrokers } from "../support/virtual-brokers.ts";
import { commit, committed, create, read, TwoClusters, write } from "./two-clusters.ts";

const schema = (id: number, text: string): string =>
  `${id}=${JSON.stringify({ subject: "s", id, schema: text })}`;

async function mirrored(options: Parameters<typeof TwoClusters.start>[0] = {}) {
  const pair = await TwoClusters.start(options);
  const { source, target } = pair;
  for (const name of ["t", "u", "_schemas"]) await create(source, {}, name);
  for (const name of ["t", "u"]) await write(source, ["a", "b"], name);
  await write(source, [schema(1, "first")], "_schemas");
  await commit(source, 1);
  await pair.mirrorOnce();
  return { pair, source, target, back: new TwoClusters(target, source) };
}

async function member(
  cluster: VirtualBrokers,
  topic: string,
  groupProtocol: "classic" | "consumer" = "consumer",
): Promise<ConsumerClient> {
  const consumer = new ConsumerClient(cluster.env, {
    bootstrap: cluster.bootstrap,
    groupId: "g",
    groupProtocol,
  });
  await cluster.run(consumer.subscribe([topic]));
  void Array.fromAsync(consumer);
  await cluster.world.runFor(6_000);
  return consumer;
}

it("restores one topic beside the live registry, once its consumers have stopped", async () => {
  const { pair, source, back } = await mirrored();
  await write(source, [schema(2, "newer")], "_schemas");
  const consumer = await member(source, "t");
  await pair.run(source.admin.deleteTopics(["t"]));
  await pair.failOver();
  await expect(back.recover(["_schemas"])).rejects.toThrow("in use: _schemas");
  await back.mirror({ topics: ["t"] });
  await source.until("it waits", () => back.messages.join().includes("run here: g. Stop"));
  await pair.run(consumer.close());
  await back.caughtUp();
  await back.promote();
  expect([await read(source), await committed(source)]).toEqual([["0:a", "1:b"], 1]);
  await write(source, [schema(3, "newest")], "_schemas");
  expect(await read(source, "_schemas")).toHaveLength(3);
});

it("restores nothing whose schema ids may mean something else here", async () => {
  const { pair, source, target, back } = await mirrored();
  await pair.failOver();
  await write(source, [schema(2, "ours")], "_schemas");
  await write(target, [schema(2, "theirs")], "_schemas");
  await expect(back.mirror({ topics: ["t"] })).rejects.toThrow("schemas with the ids 2");
});

it("empties a topic in favor of an older backup only by force", async () => {
  const { pair, source, back } = await mirrored();
  await pair.failOver();
  await write(source, ["live"]);
  await expect(back.recover()).rejects.toThrow("in use: _schemas,t,u");
  await write(source, ["still"]);
  expect(await back.recover(["t"], true)).toEqual(["live", "still"]);
  expect(back.messages.at(-1)).toBe(
    "warning: in use here, because the source is only an older copy of this cluster: t",
  );
});

it("takes back a rehearsal", async () => {
  const { pair, target, back } = await mirrored();
  await pair.failOver();
  expect(await pair.recover()).toBeNull();
  await pair.failOver(true);
  await write(target, ["a drill"]);
  await expect(back.recover()).rejects.toThrow("in use: _schemas,t,u");
  expect(await pair.recover()).toEqual(["a drill"]);
  await pair.mirrorOnce();
  expect([await read(target), await committed(target)]).toEqual([["0:a", "1:b"], 1]);
});

it("recovers only the old primary after a real failover, even if that was written last", async () => {
  const { pair, source, target, back } = await mirrored();
  await pair.failOver();
  await write(target, ["real"]);
  await write(source, ["stray"]);
  await expect(pair.recover()).rejects.toThrow("in use: _schemas,t,u");
  expect(await back.recover()).toEqual(["stray"]);
});

it.each(["a consumer", "a producer"])("takes back no rehearsal while %s runs", async (sign) => {
  const { pair, target } = await mirrored();
  await pair.failOver(true);
  await write(target, ["real"]);
  if (sign === "a consumer") await member(target, "u");
  const producer = new ProducerClient(target.env, { bootstrap: target.bootstrap });
  for (let at = 0; sign === "a producer" && at < 10; at++)
    void sleep(target.env.clock, 1_000 * at).then(() => producer.send({ topic: "u", value: "x" }));
  await expect(pair.recover()).rejects.toThrow("in use: _schemas,t,u");
  expect(await read(target)).toContain("2:real");
});

it.each(["classic", "consumer"] as const)("moves a %s group in two stages", async (protocol) => {
  const { pair, source, target } = await mirrored();
  await pair.run(source.admin.alterGroupOffsets("g", [{ topic: "u", partition: 0, offset: 0 }]));
  const options = { topics: ["u"], excludeGroups: [], quietMs: 0, timeoutMs: 5_000, onMessage: () => {} };
  const first = await pair.run(Promotion.prepare(pair.ends, options));
  expect(await pair.run(first.groupWarnings())).toEqual([expect.stringContaining("group g also reads t")]);
  await pair.run(first.run());
  await member(target, "u", protocol);
  await commit(source, 0);
  await pair.promote();
  expect(await pair.run(target.admin.listGroupOffsets("g"))).toMatchObject([
    { topic: "t", offset: 0 },
    { topic: "u", offset: 2 },
  ]);
});

it("leads a group that has read the copy back to its place at the source", async () => {
  const { pair, target } = await mirrored();
  const consumer = await member(target, "t");
  await expect(pair.promote()).rejects.toThrow("Stop its consumers here until t is promoted");
  await pair.run(consumer.close());
  await expect(pair.promote()).rejects.toThrow("`ottla group delete-offsets g --topic t`");
  await pair.run(target.admin.deleteGroupOffsets("g", [{ topic: "t", partition: 0 }]));
  await pair.promote();
  expect(await committed(target)).toBe(1);
});

it("names the brokers' settings that differ, whatever their units", async () => {
  const ofSource = { "log.retention.minutes": 168 * 60, "offsets.retention.minutes": 525_600 };
  const pair = await TwoClusters.start({ ofSource });
  expect((await pair.run(planMirror(pair.ends, everything))).differences).toEqual([
    expect.stringContaining("offsets.retention.minutes=10080 here, but offsets.retention.minutes=525600"),
  ]);
});

it("mirrors between clusters with the same id, there and back, but not within one", async () => {
  const { pair, source, target, back } = await mirrored({
    settings: { "cluster.id": "5L6g3nShT-eMCtK--X86sw" },
  });
  await pair.promote();
  await write(target, ["c"]);
  await back.mirrorOnce();
  await back.promote();
  await write(source, ["d"]);
  expect(await read(source)).toEqual(["0:a", "1:b", "2:c", "3:d"]);
  await expect(new TwoClusters(source, source).mirror()).rejects.toThrow("Check --from and --bootstrap");
});

it.each(["promote", "failOver"] as const)("leaves a topic configured as it was after %s", async (how) => {
  const pair = await TwoClusters.start({ sources: 3, ofSource: { "log.retention.hours": 5 } });
  const { source, target } = pair;
  const configs = { "min.insync.replicas": 1, "segment.ms": 99_000 };
  await pair.run(source.admin.createTopics([{ name: "t", partitions: 1, replicationFactor: 2, configs }]));
  await pair.mirrorOnce();
  await write(source, ["last"]);
  await pair[how]();
  await write(target, ["new"]);
  const back = new TwoClusters(target, source);
  if (how === "failOver") expect(await back.recover()).toEqual(["last"]);
  await back.mirrorOnce();
  await back.promote();
  const [described] = await pair.run(source.admin.describeConfigs([{ type: "topic", name: "t" }]));
  const own = described!.configs.filter((one) => one.source === "topic");
  expect(Object.fromEntries(own.map(({ name, value }) => [name, Number(value)]))).toEqual(configs);
  expect((await pair.run(source.admin.describeTopics(["t"])))[0]!.partitions[0]!.replicas).toHaveLength(2);
});

it("reports a rehearsal until it ends or turns real, and promotes nothing meanwhile", async () => {
  const { pair, target, back } = await mirrored();
  await pair.failOver(true);
  expect((await pair.run(pair.entry()))!.problem).toContain("nothing is copied");
  await expect(pair.promote()).rejects.toThrow("during a rehearsal");
  await pair.failOver();
  await write(target, ["real"]);
  await expect(pair.recover()).rejects.toThrow("in use");
  expect(await back.recover()).toBeNull();
});

it("spares the live topics while another one is being restored", async () => {
  const { pair, source, back } = await mirrored();
  await write(source, Array(20).fill("x".repeat(20_000)));
  await pair.mirrorOnce();
  await write(source, ["newer"], "u");
  await pair.run(source.admin.deleteTopics(["t"]));
  await pair.failOver();
  await back.mirror({ topics: ["t"] }, 1_000);
  await source.world.runFor(2_000);
  await expect(back.recover()).rejects.toThrow("in use: _schemas,u");
});

it("recovers the old primary one topic at a time", async () => {
  const { pair, source, target, back } = await mirrored();
  await write(source, ["lost"], "u");
  await pair.failOver();
  await write(target, ["new"]);
  expect([await back.recover(["t"]), await back.recover(["u"])]).toEqual([null, ["lost"]]);
});
