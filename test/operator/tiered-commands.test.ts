// test: what the commands, metrics and probes show of tiered storage, and `ottla dev` without any set-up.
import { appendFileSync, existsSync, globSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { freeFirstPort } from "../../base/real/free-ports.ts";
import { Consumer, Producer } from "../../client/index.ts";
import { rules } from "../monitoring/prometheus.ts";
import { onlyClusterName, ottla, runCommand } from "../process/command.ts";
import { runCluster } from "../process/running-cluster.ts";
import { temporaryFolder } from "../support/folders.ts";
import { until } from "../support/until.ts";
import {
  allKeys,
  hideStore,
  keysIn,
  recordBytes,
  recordCount,
  run,
  startSite,
  tiered,
  tiersOf,
  writeHistory,
} from "./tiered-history.ts";

const patient = { timeout: 60_000, interval: 300 };

describe("the commands", { timeout: 180_000 }, () => {
  it("show both tiers, also while a leader is down, and nothing for other topics", async () => {
    await using site = await startSite(temporaryFolder(), { brokers: 3 });
    const { cluster } = site;
    await cluster.createTopic("plain");
    expect((await run(cluster, "cluster status")).out).not.toContain("tiered");
    const tiers = await writeHistory(site, "events");
    for (const tier of tiers) {
      expect(tier).toMatchObject({ state: "uploading", logStartOffset: 0, remoteEndOffset: recordCount / 2 });
      expect(tier.remoteBytes / (recordBytes * (recordCount / 2))).toBeCloseTo(1, 1);
      expect(tier.localStartOffset).toBeGreaterThan(0);
    }
    const totals = /\d+ kB local, 3\.0 MB remote, upload lag none\n/;
    expect((await run(cluster, "topic describe events")).out).toMatch(totals);
    expect((await run(cluster, "cluster status")).out).toMatch(totals);
    const { tiering } = JSON.parse((await run(cluster, "cluster status --json")).out);
    expect(tiering).toMatchObject({ topics: 1, remoteBytes: tiers[0]!.remoteBytes + tiers[1]!.remoteBytes });
    expect((await run(cluster, "topic describe plain")).out).not.toContain("tier");
    expect(await tiersOf(cluster, "plain")).toEqual([]);

    await cluster.createTopic("single", { replicaAssignments: [[1], [3]], configs: tiered });
    await cluster.broker(3).pause();
    expect(await tiersOf(cluster, "single")).toMatchObject([{ remoteBytes: 0 }, null]);
    await cluster.broker(3).kill();
    expect(await tiersOf(cluster, "single")).toMatchObject([{ remoteBytes: 0 }, null]);
    for (const command of ["topic describe single", "cluster status"])
      await expect
        .poll(async () => (await run(cluster, command)).out, patient)
        .toContain("; no report from 1 partition\n");
  });

  it("delete one partition's remote records, and say what switching off does", async () => {
    await using site = await startSite(temporaryFolder());
    const { cluster } = site;
    await writeHistory(site, "t");
    expect(await run(cluster, "topic delete-records t --partition 1 --before 50")).toMatchObject({ code: 0 });
    const kept = allKeys.filter((key) => key % 2 === 0 || key > 100);
    expect(await keysIn(cluster, "t")).toEqual(kept);

    const said = async (command: string) => (await run(cluster, `config ${command} --topic t`)).err;
    expect(await said("set local.retention.ms=999999999999")).toContain(
      "deletes records from both tiers first",
    );
    const untiered = await run(cluster, "topic create u --config local.retention.ms=1000");
    expect(untiered.err).toContain("local.retention.ms has no effect without remote.storage.enable=true");
    expect(await said("set remote.log.copy.disable=true")).toContain("stay readable");
    expect(await said("delete remote.log.copy.disable")).toMatch(onlyClusterName);
    expect(await said("delete remote.storage.enable")).toContain("stay readable");
    expect((await run(cluster, "topic describe t")).out).toContain("tiered storage (uploads are off)");
    expect(await said("set remote.log.delete.on.disable=true --validate-only")).toContain(
      "loses all records",
    );
    expect(await keysIn(cluster, "t")).toEqual(kept);
    expect(await said("set remote.storage.enable=true remote.log.delete.on.disable=true")).toMatch(
      onlyClusterName,
    );
    expect(await said("set remote.storage.enable=false")).toContain("loses all records");
    await expect.poll(() => tiersOf(cluster, "t"), patient).toEqual([]);
  });

  it("warn of a dormant setting, and their remedy wakes it", async () => {
    const path = temporaryFolder();
    await using running = await runCluster({ brokers: 1, path });
    const { cluster } = running;
    const created = await run(cluster, "topic create t --config remote.storage.enable=true");
    expect(created).toMatchObject({ code: 0, err: expect.stringMatching(/no effect.*ottla.remote.url/) });
    expect((await run(cluster, "topic create u --config remote.storage.enable=false")).err).toBe("");
    await cluster.kill(1);
    appendFileSync(cluster.folder.propertiesPath(1), `ottla.remote.url=${cluster.folder.remotePath}\n`);
    cluster.startBroker(1);
    await cluster.ready({ timeoutMs: 60_000 });
    expect(await tiersOf(cluster, "t")).toEqual([]);
    const [, remedy] = /set it again: .*?(config set .*)\n/.exec(created.err)!;
    expect(await ottla(remedy!.split(" "))).toMatchObject({
      code: 0,
      err: expect.stringMatching(onlyClusterName),
    });
    await expect.poll(() => tiersOf(cluster, "t"), patient).toHaveLength(1);
  });

  it("work for a user who may not describe the cluster, and cause no denial", async () => {
    const folder = temporaryFolder();
    await using site = await startSite(folder, { secure: true });
    const { cluster } = site;
    const { ssl, sasl } = await cluster.addUser("owner");
    const acl = { principal: "User:owner", host: "*", operation: "ALL", permission: "ALLOW" } as const;
    await cluster
      .admin()
      .createAcls([{ ...acl, resourceType: "TOPIC", resourceName: "t", patternType: "LITERAL" }]);
    writeFileSync(join(folder, "ca"), ssl.ca);
    writeFileSync(join(folder, "password"), sasl.password);
    const login = `--user owner --password-file ${join(folder, "password")} --tls-ca ${join(folder, "ca")}`;
    const created = await run(cluster, `topic create t --config remote.storage.enable=true ${login}`);
    expect(created).toMatchObject({ code: 0, err: expect.stringMatching(/^note: .*could not check/) });
    const described = await run(cluster, `topic describe t ${login}`);
    expect(described).toMatchObject({
      code: 0,
      err: expect.stringContaining("need DESCRIBE on the cluster"),
    });
    expect(cluster.log.filter(({ message }) => /denied/.test(message))).toEqual([]);
  });
});

describe("ottla dev", { timeout: 180_000 }, () => {
  async function startDev(port: number, ...args: string[]) {
    const dev = runCommand(["dev", "--brokers=1", "--no-console", `--port=${port}`, ...args]);
    await until("it is ready", () => dev.output().includes("ready bootstrap="), { state: dev.output });
    return dev;
  }

  it("tiers without set-up and across a restart, and a lost store fails no probe", async () => {
    const data = temporaryFolder();
    const port = await freeFirstPort("127.0.0.1", 1);
    const cluster = { bootstrap: `127.0.0.1:${port}` };
    const get = async (path: string) => {
      const response = await fetch(`http://127.0.0.1:${port + 2}${path}`);
      return { status: response.status, text: await response.text() };
    };
    await using first = await startDev(port, `--data=${data}`, "--set=log.retention.check.interval.ms=200");
    const configs = Object.entries(tiered).map(([name, value]) => `--config=${name}=${value}`);
    const create = ["topic", "create", "t", ...configs, "--bootstrap", cluster.bootstrap];
    expect(await ottla(create)).toMatchObject({ code: 0, err: "" });
    await using producer = new Producer(cluster);
    for (let n = 0; n < 10; n++) await producer.send({ topic: "t", value: Buffer.alloc(60_000) });
    await expect.poll(() => tiersOf(cluster, "t"), patient).toMatchObject([{ remoteEndOffset: 10 }]);
    await expect.poll(async () => (await tiersOf(cluster, "t"))[0]!.localStartOffset, patient).not.toBe(0);
    await first.stop();

    await using _second = await startDev(port, `--data=${data}`);
    await using consumer = new Consumer(cluster);
    expect(await Array.fromAsync(consumer.range({ topic: "t" }))).toHaveLength(10);
    hideStore({ store: join(data, "remote") });
    // With a file in its place, requests fail instead of finding nothing.
    writeFileSync(join(data, "remote"), "");
    await producer.send({ topic: "t", value: "waits" });
    await expect.poll(() => get("/healthz"), patient).toMatchObject({ status: 503 });
    for (const path of ["/readyz", "/livez"]) expect(await get(path)).toMatchObject({ status: 200 });
    const series = (await get("/metrics")).text.match(/^ottla_(remote_\w+|node_problems\S+)/gm);
    const alertedOn = rules.flatMap(({ expr }) => expr.match(/ottla_remote_\w+/g) ?? []);
    const problem = 'ottla_node_problems{kind="remote-store-failing"}';
    expect(series).toEqual(expect.arrayContaining([...alertedOn, problem]));
    expect(await tiersOf(cluster, "t")).toMatchObject([{ uploadLagBytes: expect.toSatisfy((n) => n > 0) }]);
  });

  it("removes the store with its temporary data", async () => {
    await using dev = await startDev(await freeFirstPort("127.0.0.1", 1));
    const [, data] = /data and logs are in (.*)\n/.exec(dev.output())!;
    await until("the store has its marker", () => globSync(join(data!, "remote/*")).length > 0);
    await dev.stop();
    expect(existsSync(data!)).toBe(false);
  });
});
