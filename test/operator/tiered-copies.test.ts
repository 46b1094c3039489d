// test: which settings of tiered storage a mirror and a restore give to their copies.
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { Cluster } from "../../testing/index.ts";
import { runCommand } from "../process/command.ts";
import { temporaryFolder } from "../support/folders.ts";
import { run, startSite, tiered, writeHistory } from "./tiered-history.ts";

const patient = { timeout: 90_000, interval: 200 };
const copied = { "remote.storage.enable": "true", "local.retention.bytes": "100000" };
const compacted = { "cleanup.policy": "compact" };

async function ownSettings(cluster: Cluster, name: string, pattern = /^(remote|local)\./) {
  await using admin = cluster.admin();
  const [{ configs = [] } = {}] = await admin.describeConfigs([{ type: "topic", name }]).catch(() => []);
  const own = configs.filter((one) => one.source === "topic" && pattern.test(one.name));
  return Object.fromEntries(own.map((one) => [one.name, one.value]));
}

function mirror(source: Cluster, target: Cluster) {
  return runCommand(["mirror", "run", "--from", source.bootstrap, "--bootstrap", target.bootstrap]);
}

describe("the copy of a tiered topic", { timeout: 240_000 }, () => {
  it("starts with the source's settings, which then belong to its operator", async () => {
    await using source = await startSite(temporaryFolder());
    await using target = await startSite(temporaryFolder());
    const alter = ({ cluster }: typeof source, name: string, change: object) =>
      cluster.admin().alterConfigs([{ subject: { type: "topic", name }, ...change }]);
    const configs = { ...tiered, "remote.log.delete.on.disable": "true" };
    for (const name of ["changed", "off"]) await source.cluster.createTopic(name, { configs });
    for (const name of ["later", "only-here"]) await source.cluster.createTopic(name);
    const plan = await run(target.cluster, `mirror plan --from ${source.cluster.bootstrap}`);
    expect(plan.out).toContain("only their local retention needs disks: changed, off\n");
    await using _mirror = mirror(source.cluster, target.cluster);
    for (const name of ["changed", "off"])
      await expect.poll(() => ownSettings(target.cluster, name), patient).toEqual(copied);

    const own = { "remote.storage.enable": "true", "local.retention.ms": "1000" };
    await alter(target, "changed", { set: own, delete: ["local.retention.bytes"] });
    await alter(target, "off", { set: { "remote.storage.enable": "false" } });
    await alter(target, "only-here", { set: own });
    await alter(target, "later", { set: { "local.retention.bytes": "5" } });
    await alter(source, "later", { set: tiered });
    // A setting that does follow shows that the mirror has compared all topics again.
    for (const name of ["changed", "off", "only-here"])
      await alter(source, name, { set: { "retention.ms": "9999999" } });
    for (const name of ["changed", "off", "only-here"])
      await expect
        .poll(() => ownSettings(target.cluster, name, /^retention.ms/), patient)
        .toEqual({ "retention.ms": "9999999" });
    expect(await ownSettings(target.cluster, "changed")).toEqual(own);
    expect(await ownSettings(target.cluster, "only-here", /^(remote|local|segment)\./)).toEqual(own);
    expect(await ownSettings(target.cluster, "off")).toMatchObject({ "remote.storage.enable": "false" });
    expect(await ownSettings(target.cluster, "later")).toEqual({ ...copied, "local.retention.bytes": "5" });
  });

  it("stays local without a store, and the plans say so and count the remote bytes", async () => {
    await using source = await startSite(temporaryFolder());
    await using target = await Cluster.start({ brokers: 1 });
    const tiers = await writeHistory(source, "t");
    const warning = /remote.storage.enable: it has no effect, because no broker .* ottla.remote.url \(t\)/;
    const plan = JSON.parse((await run(target, `mirror plan --from ${source.cluster.bootstrap} --json`)).out);
    expect(plan).toMatchObject({
      topics: [{ bytes: tiers[0]!.remoteBytes + tiers[1]!.remoteBytes }],
      leftBehind: [expect.stringMatching(warning)],
    });
    const archive = join(temporaryFolder(), "backup");
    await run(source.cluster, `backup run ${archive}`);
    const { code, out, err } = await run(target, `backup restore ${archive} --execute`);
    expect([code, out + err]).toEqual([0, expect.stringMatching(warning)]);
    expect(out).toContain("3.0 MB");
    expect(await ownSettings(target, "t")).toEqual({});
  });

  it("keeps all records and follows the other settings if its source becomes compacted", async () => {
    await using source = await Cluster.start({ brokers: 1 });
    await using target = await startSite(temporaryFolder());
    await source.createTopic("t", { configs: tiered });
    await using _mirror = mirror(source, target.cluster);
    await expect.poll(() => ownSettings(target.cluster, "t"), patient).toEqual(copied);
    const set = { ...compacted, "max.message.bytes": "2000000" };
    await source.admin().alterConfigs([{ subject: { type: "topic", name: "t" }, set }]);
    await expect
      .poll(() => ownSettings(target.cluster, "t", /^(cleanup|max\.message)/), patient)
      .toEqual({ ...set, "cleanup.policy": "" });
  });

  it("is never tiered if it is compacted", async () => {
    // Without a store, the source accepts both settings.
    await using source = await Cluster.start({ brokers: 1 });
    await using target = await startSite(temporaryFolder());
    await source.createTopic("table", { configs: { ...tiered, ...compacted } });
    await source.createTopic("adopted", { configs: tiered });
    await target.cluster.createTopic("adopted", { configs: compacted });
    const plan = await run(target.cluster, `mirror plan --from ${source.bootstrap}`);
    expect(plan.out).toContain("a compacted topic cannot be tiered (table)");
    const archive = join(temporaryFolder(), "backup");
    await run(source, `backup run ${archive}`);
    expect(await run(target.cluster, `backup restore ${archive} --execute`)).toMatchObject({ code: 0 });
    for (const name of ["table", "adopted"]) expect(await ownSettings(target.cluster, name)).toEqual({});
  });
});
