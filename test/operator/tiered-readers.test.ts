// test: every reader gets all records of a mostly remote topic, although the store is away when it starts.
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { json, ShareConsumer, string, topic } from "../../client/index.ts";
import { Streams } from "../../streams/index.ts";
import type { SearchQuery } from "../../tools/console/server/records/routes.ts";
import { testConsole } from "../console/api-client.ts";
import { searchPage } from "../console/records-fixture.ts";
import { runCommand } from "../process/command.ts";
import { suiteFolder, temporaryFolder } from "../support/folders.ts";
import { until } from "../support/until.ts";
import {
  allKeys,
  firstMs,
  hideStore,
  keysIn,
  mostlyRemote,
  recordCount,
  run,
  type Site,
  sortedKeys,
  startSite,
  writeHistory,
} from "./tiered-history.ts";

const folder = suiteFolder();
let site: Site;

beforeAll(async () => {
  site = await startSite(folder);
}, 60_000);
afterAll(() => site[Symbol.asyncDispose]());

/** The store returns after more refusals than it takes empty responses to make a gap. */
async function duringOutage<T>(name: string, request: string, read: () => Promise<T>): Promise<T> {
  await writeHistory(site, name);
  const requests = (): number =>
    site.cluster.broker(1).metric("kafka_network_requestmetrics_requests_total", { request });
  const before = requests();
  const showStore = hideStore(site);
  onTestFinished(showStore);
  const reading = read();
  const early = reading.then((result) => {
    throw new Error(`it ended without the store: ${JSON.stringify(result).slice(0, 1_000)}`);
  });
  await Promise.race([early, until("it has retried", () => requests() >= before + 8)]);
  showStore();
  return await reading;
}

describe("with the store away at first", { timeout: 180_000 }, () => {
  it("a consumer reads a range", async () => {
    expect(await duringOutage("range", "Fetch", () => keysIn(site.cluster, "range"))).toEqual(allKeys);
  });

  it("a group reads to the end, and its lag counts the remote records", async () => {
    const { cluster } = site;
    const records = await duringOutage("grouped", "Fetch", async () => {
      const starts = [0, 1].map((partition) => ({ topic: "grouped", partition, offset: 0 }));
      await cluster.admin().alterGroupOffsets("g", starts);
      expect((await run(cluster, "group lag g --json")).out).toContain(`"lag": ${recordCount}`);
      await using consumer = cluster.consumer({ groupId: "g", isolation: "readCommitted" });
      await consumer.subscribe(["grouped"]);
      return await Array.fromAsync(consumer.readToEnd());
    });
    expect(sortedKeys(records)).toEqual(allKeys);
  });

  it("a consumer's health check names the cause", async () => {
    await writeHistory(site, "stalled");
    onTestFinished(hideStore(site));
    await using consumer = site.cluster.consumer({ offsetReset: "earliest", logLevel: "error" });
    await consumer.assign([{ topic: "stalled" }]);
    consumer.run({ eachRecord() {} }).catch(() => {});
    const problems = async () => JSON.stringify(await consumer.health());
    await expect.poll(problems, { timeout: 60_000 }).toMatch(/FETCH_STALLED.*tiered storage is down/);
  });

  it("the admin client finds offsets by time", async () => {
    const found = await duringOutage("timed", "ListOffsets", () =>
      site.cluster
        .admin({ requestTimeoutMs: 30_000 })
        .listOffsets({ topic: "timed", at: { timestamp: firstMs + 100 } }),
    );
    expect(found.map(({ offset }) => offset)).toEqual([50, 50]);
  });

  it("a queue worker gets each job once", async () => {
    const jobs = await duringOutage("jobs", "ShareFetch", async () => {
      const options = { ...site.cluster.connection, groupId: "workers", offsetReset: "earliest" } as const;
      await using worker = new ShareConsumer(options);
      worker.subscribe(["jobs"]);
      const done = [];
      for await (const job of worker) {
        void job.accept();
        if (done.push(job) === recordCount) break;
      }
      return done;
    });
    expect(sortedKeys(jobs)).toEqual(allKeys);
    expect(jobs.filter(({ deliveryCount }) => deliveryCount !== 1)).toHaveLength(0);
  });

  it("a Streams application processes everything", async () => {
    const { cluster } = site;
    await cluster.createTopic("sizes", { partitions: 1 });
    const app = new Streams("sizes");
    app
      .stream(topic("streamed", { key: string() }))
      .mapValues((value) => value!.length)
      .to(topic("sizes", { key: string(), value: json<number>() }));
    await duringOutage("streamed", "Fetch", async () => {
      await using _running = await app.start({ ...cluster.connection, stateFolder: temporaryFolder() });
      await until("all are there", async () => (await keysIn(cluster, "sizes")).length >= recordCount, {
        intervalMs: 500,
      });
    });
    expect(await keysIn(cluster, "sizes")).toEqual(allKeys);
  });

  it.each(["oldest", "newest"] as const)("the console searches from the %s record", async (from) => {
    await using web = await testConsole({ connection: site.cluster.connection });
    const rows = await duringOutage(from, "Fetch", async () => {
      const found = [];
      for (let cursor: SearchQuery["cursor"]; cursor?.spans.length !== 0; ) {
        const page = await searchPage(web, { topic: from, from, cursor });
        expect(page.deleted).toBe(0);
        found.push(...page.rows);
        cursor = page.cursor;
      }
      return found;
    });
    expect(rows.map(({ timestamp }) => timestamp - firstMs).sort((a, b) => a - b)).toEqual(allKeys);
  });

  it("a mirror copies everything, and the standby uploads it to its own store", async () => {
    await using standby = await startSite(temporaryFolder());
    const from = `--from ${site.cluster.bootstrap}`;
    const command = `mirror run --topics mirrored ${from} --bootstrap ${standby.cluster.bootstrap}`;
    await duringOutage("mirrored", "Fetch", async () => {
      await using _mirror = runCommand(command.split(" "));
      const isCopied = async () => (await keysIn(standby.cluster, "mirrored")).length === recordCount;
      await until("all is copied", isCopied, { intervalMs: 500, retriesErrors: true, timeoutMs: 120_000 });
    });
    await mostlyRemote(standby.cluster, "mirrored");
    expect(await keysIn(standby.cluster, "mirrored")).toEqual(allKeys);
    expect(await run(standby.cluster, `mirror verify mirrored ${from}`)).toMatchObject({ code: 0 });
  });

  it("a backup has everything, and its restore is tiered", async () => {
    const archive = join(temporaryFolder(), "backup");
    const backUp = () => run(site.cluster, `backup run ${archive} --topics saved`);
    expect(await duringOutage("saved", "Fetch", backUp)).toMatchObject({ code: 0 });
    await using restored = await startSite(temporaryFolder());
    expect(await run(restored.cluster, `backup restore ${archive} --execute`)).toMatchObject({ code: 0 });
    await mostlyRemote(restored.cluster, "saved");
    expect(await keysIn(restored.cluster, "saved")).toEqual(allKeys);
  });
});
