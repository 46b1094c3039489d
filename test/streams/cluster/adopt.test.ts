// test: an application continues in another cluster after `ottla streams adopt`, if the copy is whole.
import { describe, expect, it, vi } from "vitest";
import * as client from "../../../client/index.ts";
import { ProducerClient } from "../../../client/shells.ts";
import * as streams from "../../../streams/index.ts";
import { adoptTopics, planAdoption } from "../../../streams/inspect/adopt.ts";
import { planApplicationReset, resetApplication } from "../../../streams/inspect/reset.ts";
import { skipWhen } from "../../parts/missing.ts";
import { type CopyFaults, copyCluster } from "../../support/copy-cluster.ts";
import { earlierRelease, isInHistory } from "../../upgrade/earlier-release.ts";
import { codecs, output, pollOptions, setUp } from "./topics-setup.ts";

type Site = Awaited<ReturnType<typeof setUp>>;

const current = { ...client, ...streams };
const changelog = "shop-counts-changelog";
const positions = "shop-ottla-positions-changelog";
const repartition = "shop-keys-repartition";
const adoptCommand = "ottla streams adopt shop --execute";

/** Counts the records that find their key in a table and in a global table. */
function shop({ Streams, topic, string, json } = current): streams.Streams {
  const named = (name: string) => topic(name, { key: string(), value: json<number>() });
  const app = new Streams("shop");
  app
    .stream(named("in"))
    .join(app.table(named("prices"), { name: "prices" }), (value) => value)
    .join(app.globalTable(named("rates")), { key: () => "a", join: (value) => value })
    .repartition("keys")
    .groupByKey()
    .count("counts")
    .to(named("out"));
  return app;
}

async function lastCount({ cluster }: Site): Promise<number | null> {
  await using consumer = cluster.consumer({ isolation: "readCommitted" });
  await consumer.assign([{ topic: output.name }]);
  const last = (await Array.fromAsync(consumer.readToEnd())).at(-1);
  return last === undefined ? null : codecs.value.decode(last.value!);
}

/** Sends one more record, which must be the `count`th. */
async function countTo(site: Site, count: number, start = () => site.start(shop())): Promise<void> {
  await site.send("in", ["a"]);
  const running = await start();
  await expect.poll(() => lastCount(site), pollOptions).toBe(count);
  await running.close();
  expect(await lastCount(site)).toBe(count);
}

async function oldSite(start = (site: Site) => site.start(shop())): Promise<Site> {
  const site = await setUp(2);
  for (const name of ["prices", "rates"]) {
    await site.admin.createTopics([{ name, partitions: 2, configs: { "cleanup.policy": "compact" } }]);
    await site.send(name, ["a"]);
  }
  for (const count of [1, 2]) await countTo(site, count, () => start(site));
  return site;
}

/** Only the site's own admin client sees the origins. */
async function mirrorOf(old: Site, faults: CopyFaults = {}): Promise<Site> {
  const site = await setUp();
  const { admin } = site;
  await admin.deleteTopics(["in", "out"]);
  await copyCluster(old.cluster, site.cluster, faults);
  const ids = new Map((await old.admin.listTopics()).map(({ name, topicId }) => [name, topicId]));
  const describeConfigs = admin.describeConfigs.bind(admin);
  vi.spyOn(admin, "describeConfigs").mockImplementation(async (subjects) =>
    (await describeConfigs(subjects)).map(({ subject, configs }) => {
      if (subject.type !== "topic" || faults.omitted?.includes(subject.name)) return { subject, configs };
      const value = `first:unknown,second:${ids.get(subject.name)}`;
      return { subject, configs: [...configs, { ...configs[0]!, name: "ottla.mirror.origins", value }] };
    }),
  );
  return site;
}

const adopt = async ({ access }: Site) => adoptTopics(access, await planAdoption(access, "shop"));

describe("a moved application", { timeout: 60_000 }, () => {
  it.for([
    ["exactlyOnce", "its old"],
    ["exactlyOnce", "a new"],
    ["atLeastOnce", "its old"],
    ["atLeastOnce", "a new"],
  ] as const)("continues %s with %s state folder", async ([guarantee, folder]) => {
    await using old = await oldSite((site) => site.start(shop(), { guarantee }));
    await using site = await mirrorOf(old);
    const stateFolder = (folder === "its old" ? old : site).folder;
    const start = () => site.start(shop(), { guarantee, stateFolder });
    expect((await planAdoption(site.access, "shop")).warnings).toEqual([]);
    await expect(start()).rejects.toThrow(adoptCommand);
    await adopt(site);
    expect((await planAdoption(site.access, "shop")).topics).toEqual([]);
    await countTo(site, 3, start);
    expect(site.warnings).toEqual([]);
    await (await start()).ready();
    await expect(adopt(site)).rejects.toThrow("1 instance is running");
  });

  it("continues at its positions if its group was not copied", async () => {
    await using old = await oldSite();
    await using site = await mirrorOf(old, { omitted: ["shop"] });
    await expect(site.start(shop())).rejects.toThrow(adoptCommand);
    await adopt(site);
    await countTo(site, 3);
    expect(site.warnings.join()).not.toContain("created again");
  });

  const commit = "a3b05c52";
  const missing = isInHistory(commit) ? null : `the clone lacks the commit ${commit}`;
  it("continues on release 0.4, and then on this one", skipWhen(missing), async () => {
    using release = earlierRelease(commit);
    const earlier = await release.load<typeof current>("client/index.ts", "streams/index.ts");
    const start = ({ bootstrap, folder }: Site) => shop(earlier).start({ bootstrap, stateFolder: folder });
    await using old = await oldSite(start);
    await using site = await mirrorOf(old);
    await adopt(site);
    await countTo(site, 3, () => start(site));
    await countTo(site, 4);
  });

  it("does not start until an interrupted adoption has been repeated", async () => {
    await using old = await oldSite();
    await using site = await mirrorOf(old);
    const { sendBatch } = ProducerClient.prototype;
    for (const failing of [2, 3, 4]) {
      let calls = 0;
      using _spy = vi.spyOn(ProducerClient.prototype, "sendBatch").mockImplementation(async function (
        this: ProducerClient,
        records,
      ) {
        if (++calls < failing) return await sendBatch.call(this, records);
        await sendBatch.call(this, records.slice(0, records.length / 2));
        throw new Error("killed");
      });
      await expect(adopt(site)).rejects.toThrow("killed");
      await expect(site.start(shop())).rejects.toThrow(adoptCommand);
    }
    await adopt(site);
    await countTo(site, 3);
  });

  it.for<[CopyFaults, RegExp]>([
    [{ omitted: [changelog] }, /counts-changelog is missing/],
    [{ omitted: ["shop-ottla-manifest"] }, /manifest is missing/],
    [{ shortened: [changelog] }, /ends at offset 2, but changes up to offset 3/],
    [{ aborted: [changelog] }, /at offset 2, is aborted/],
    [{ shortened: ["in"] }, /in-\d ends at offset 1, but was processed up to 2/],
    [{ shortened: [repartition] }, /repartition-\d ends at offset 2/],
  ])("is refused with %j", async ([faults, problem]) => {
    await using old = await oldSite();
    await using site = await mirrorOf(old, faults);
    await expect(adopt(site)).rejects.toThrow(problem);
  });

  it("is refused if a changelog is ahead of the commits, and can then be reset", async () => {
    await using old = await oldSite();
    await old.send(changelog, ["a"]);
    await using site = await mirrorOf(old);
    await expect(adopt(site)).rejects.toThrow(/whose commit was not copied.*ottla streams reset shop/);
    const plan = await planApplicationReset(site.access, "shop");
    expect(plan.topics).toEqual(expect.arrayContaining([changelog, positions, repartition]));
    await resetApplication(site.access, plan);
    await countTo(site, 3);
  });

  it("is refused if a changelog was created again, with or without a move", async () => {
    await using old = await oldSite();
    await old.admin.deleteTopics([changelog]);
    await old.admin.createTopics([{ name: changelog, partitions: 2 }]);
    await old.send(changelog, ["a", "a", "a"]);
    await expect(old.start(shop())).rejects.toThrow(`${changelog} was deleted`);
    await using site = await mirrorOf(old);
    for (const each of [old, site]) await expect(adopt(each)).rejects.toThrow("deleted and created again");
  });

  it("is refused while a transaction is open", async () => {
    await using old = await oldSite();
    await using site = await mirrorOf(old);
    const transaction = site.cluster.producer({ transactionalId: "open" }).beginTransaction();
    await transaction.send({ topic: positions, key: "k", value: "v" });
    await expect(adopt(site)).rejects.toThrow("has an open transaction");
    await transaction.abort();
  });
});
