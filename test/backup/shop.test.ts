// test: a live shop is backed up to S3 while the backup, a broker and the store are killed. It then loses all
// its disks, and is restored from the bucket alone. The tests are the steps of that story, for each source.
import { existsSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, beforeEach, describe, expect, it, vi } from "vitest";
import { realClientEnv } from "../../base/real/client-env.ts";
import { openStore } from "../../base/real/open-store.ts";
import { Admin, Producer, topic } from "../../client/index.ts";
import { kafkaLibs } from "../../tools/bench/systems/apache-kafka.ts";
import { Archive } from "../../tools/operations/backup/archive.ts";
import { type Checkpoint, numberOf } from "../../tools/operations/backup/checkpoint.ts";
import { requireCheckpoint } from "../../tools/operations/backup/choose-checkpoint.ts";
import { kcat } from "../conformance/clients/kcat-client.ts";
import { missingS3, type S3Role, type S3Server, startS3 } from "../connect/servers/s3.ts";
import {
  compactedOffsets,
  compactStock,
  orders,
  placeOf,
  readAll,
  type Site,
  sold,
  stockOffsets,
} from "../moving/shop.ts";
import { skipWhen } from "../parts/missing.ts";
import { ottlaJson, type RunningCommand, runCommand } from "../process/command.ts";
import { allInSync, type RunningCluster, runCluster } from "../process/running-cluster.ts";
import { suiteFolder } from "../support/folders.ts";
import { until } from "../support/until.ts";
import { clicks, imports, OrderReader, Readers, reviews, transfers, Writers } from "./applications.ts";
import { type KcatRecord, kcatRecords } from "./kcat-records.ts";
import { ottlaSettings, type Source, startKafka, startOttla } from "./sources.ts";
import { type StallingRelay, startStallingRelay } from "./stalling-relay.ts";

const missing = missingS3 ?? kcat.missing;
const missingKafka = await kafkaLibs().then(
  () => null,
  () => "Apache Kafka, which needs Java and Maven",
);
const timeout = 240_000;
const polling = { timeout: 120_000, interval: 250 };
const folder = suiteFolder();

/** Both sources share it, because it is slow to start. */
let startingS3: Promise<S3Server> | undefined;
afterAll(async () => (await startingS3)?.[Symbol.asyncDispose](), timeout);

interface LogLine {
  readonly time: string;
  readonly level: string;
  readonly message: string;
  readonly checkpoint?: number;
  readonly problems?: readonly string[];
}

type Content = Record<"all" | "committed", KcatRecord[]>;

async function contentOf(site: Site, name: string): Promise<Content> {
  const [all, committed] = await Promise.all([
    kcatRecords(site, name, "read_uncommitted"),
    kcatRecords(site, name, "read_committed"),
  ]);
  return { all, committed };
}

const without = (all: readonly string[], some: readonly string[]): string[] => [
  ...new Set(all).difference(new Set(some)),
];
const transactionOf = (key: string): string => key.replace(/-\d+$/, "");

async function kill(command: RunningCommand): Promise<void> {
  process.kill(command.pid, "SIGKILL");
  expect((await command.ended).code, command.output()).toBe(137);
}

async function expectExactTotals(site: Site): Promise<void> {
  const byProduct = Map.groupBy(await readAll(site, orders), ({ value }) => value.product);
  const totals = async () => new Map((await readAll(site, sold)).map(({ key, value }) => [key, value]));
  await expect.poll(totals, polling).toEqual(new Map([...byProduct].map(([key, all]) => [key, all.length])));
  // An application that started from scratch would reach the same totals, but go back first.
  for (const updates of Map.groupBy(await readAll(site, sold), ({ key }) => key).values()) {
    const values = updates.map(({ value }) => value);
    expect(values).toEqual([...new Set(values)].sort((a, b) => a - b));
  }
}

const importedAt = (site: Site): Promise<number[][]> =>
  Promise.all(imports.map(async (one) => (await readAll(site, one)).map(({ value }) => value)));

for (const [kind, startSource, lacks] of [
  ["Ottla", startOttla, missing],
  ["Apache Kafka", startKafka, missing ?? missingKafka],
] as const)
  describe(`a shop on ${kind}`, { ...skipWhen(lacks), timeout }, () => {
    const oldStack = new AsyncDisposableStack();
    const stack = new AsyncDisposableStack();
    const runs: RunningCommand[] = [];
    /** Unix times between which nothing was down or recovering. */
    const calmPhases: { from: number; to: number }[] = [];
    const original = new Map<string, Content>();
    let hasFailed = false;
    let isRestored = false;
    let s3: S3Server;
    let relay: StallingRelay;
    let url: string;
    let source: Source;
    let admin: Admin;
    let writers: Writers;
    let readers: Readers;
    let target: RunningCluster;
    let newSite: Site;
    let checkpoint: Checkpoint;
    /** What was committed before the last checkpoint began. */
    let confirmed: ReturnType<Writers["confirmed"]>;
    /** What the groups had processed long before the last checkpoint, and just after it. */
    let seenEarly: Record<string, string[]>;
    let seenLast: Record<string, string[]>;

    /** For the commands that start from now on. */
    function useKeys(role: S3Role, port?: number): void {
      for (const [name, value] of Object.entries(s3.envFor(role, port))) vi.stubEnv(name, value);
    }

    function startBackup(port?: number): void {
      useKeys("writer", port);
      const flags = ["--every=1s", "--keep=5s", "--json", `--bootstrap=${source.site.bootstrap}`];
      // Connectors' configurations may hold passwords, and so are included only by name.
      runs.push(oldStack.use(runCommand(["backup", "run", url, "--topics=.*,connect-configs", ...flags])));
    }

    /** The first of them may have begun before this call. */
    async function checkpoints(count: number): Promise<void> {
      const { output } = runs.at(-1)!;
      const newest = () => Number([...output().matchAll(/"checkpoint": ?(\d+)/g)].at(-1)?.[1] ?? 0);
      for (let left = count; left > 0; left--) {
        const before = newest();
        await until("there is a new checkpoint", () => newest() > before, {
          timeoutMs: 120_000,
          state: output,
        });
      }
    }

    async function calmly(work: () => Promise<unknown>): Promise<void> {
      const from = Date.now();
      await work();
      calmPhases.push({ from, to: Date.now() });
    }

    async function everyoneProgresses(): Promise<void> {
      const { site } = source;
      const outputs = async () =>
        [await readAll(site, sold), ...(await importedAt(site))].map((all) => all.length);
      const counts = async () => [
        ...Object.values(readers.seen()).map((all) => all.length),
        ...(await outputs()),
      ];
      const before = await counts();
      await writers.progress();
      let now = before;
      const hasGrown = async () => (now = await counts()).every((count, at) => count > before[at]!);
      const state = () => `the counts went from ${before} to ${now}`;
      await until("every application has done more", hasGrown, {
        timeoutMs: 120_000,
        intervalMs: 500,
        state,
      });
    }

    beforeAll(async () => {
      startingS3 ??= startS3();
      source = oldStack.use(await startSource(folder));
      admin = oldStack.use(new Admin({ bootstrap: source.site.bootstrap }));
      const names = [orders, clicks, sold, transfers, reviews()].map(({ name }) => ({ name, partitions: 3 }));
      await admin.createTopics([...names, ...imports.map(({ name }) => ({ name, partitions: 1 }))]);
      await compactStock(source.site, admin);
      s3 = await startingS3;
      relay = stack.use(await startStallingRelay(s3.port));
      url = `s3://${await s3.createBucket()}/shop`;
    }, timeout);
    afterAll(async () => {
      await using _new = stack;
      await oldStack.disposeAsync();
    }, timeout);
    beforeEach(({ skip, onTestFailed }) => {
      skip(hasFailed, "an earlier step has failed");
      onTestFailed(() => {
        // The checks of the restored cluster do not depend on each other's success.
        if (isRestored) return;
        hasFailed = true;
        console.log(`the backup's output:\n${runs.at(-1)?.output() ?? ""}`);
      });
    });

    it("is backed up while it runs", async () => {
      writers = oldStack.use(new Writers(source.site, "old"));
      readers = oldStack.use(
        new Readers(source.site, join(folder, kind, "old"), { createsConnectors: true }),
      );
      // This group stops early, and so is far behind at the last checkpoint.
      await using billing = new OrderReader(source.site, "billing");
      await everyoneProgresses();
      await billing.until("billing has begun", () => (billing.seen.length > 0 ? [] : ["an order"]));
      await billing.stop();
      seenEarly = { ...readers.seen(), billing: billing.seen };
      startBackup(relay.port);
      await calmly(() => checkpoints(6));
    });

    it("is backed up after the backup is killed in the middle of an upload", async () => {
      relay.stalls = /^PUT \S*\/topics\/orders\./;
      await until("an upload has stalled", () => relay.stalled > 0, { state: runs[0]!.output });
      await kill(runs[0]!);
      startBackup();
      await calmly(() => checkpoints(3));
    });

    it("is backed up after a broker and the store are killed", async () => {
      const { leader } = (await admin.describeTopics(["orders"]))[0]!.partitions[0]!;
      await source.kill(leader);
      await writers.progress();
      await checkpoints(2);
      await s3.kill();
      const { output } = runs.at(-1)!;
      await until("the backup reports the outage", () => /"warning".*s3:\/\//.test(output()), {
        state: output,
      });
      await Promise.all([source.revive(leader), s3.restart()]);
      await allInSync(admin);
      await everyoneProgresses();
      await checkpoints(2);
    });

    it("is busy during its last checkpoint, with an open transaction and an unfinished job", async () => {
      await using producer = new Producer({ ...source.site, transactionalId: "refunds" });
      const open = producer.beginTransaction();
      await calmly(async () => {
        await checkpoints(4);
        const refund = (partition: number) => ({
          topic: transfers,
          partition,
          key: `refund-${partition}`,
          value: "1",
        });
        await Promise.all([0, 1, 2].map((partition) => open.send(refund(partition))));
        await readers.holdJob();
        await writers.progress();
        confirmed = writers.confirmed();
        await checkpoints(2);
      });
      await kill(runs.at(-1)!);
      seenLast = { ...readers.seen(), billing: seenEarly.billing! };
      await open.commit();
      await writers.progress();
      await Promise.all([writers.stop(), readers.stop()]);
    });

    it("loses all its disks", async () => {
      for (const { name } of await admin.listTopics()) original.set(name, await contentOf(source.site, name));
      await Promise.all([1, 2, 3].map((id) => source.kill(id)));
      await oldStack.disposeAsync();
      expect(existsSync(source.dataFolder)).toBe(false);
    });

    it("has left a whole checkpoint, and has pruned old ones", async () => {
      useKeys("reader");
      const store = await openStore(url);
      stack.defer(() => store.close());
      const archive = new Archive(realClientEnv({ logLevel: "error" }), store);
      const ids = await archive.requireIds();
      checkpoint = await requireCheckpoint(archive, ids.at(-1)!);
      expect(numberOf(ids[0]!)).toBeGreaterThan(6);
      expect(checkpoint.topics.map(({ name }) => name).sort()).toEqual([...original.keys()].sort());
      expect(await ottlaJson(["backup", "verify", url])).toMatchObject({ damage: [], problems: [] });
    });

    it("is restored with read-only keys, by a command that is killed and run again", async () => {
      target = stack.use(await runCluster({ brokers: 3, schemas: true, settings: ottlaSettings }));
      newSite = { bootstrap: target.cluster.bootstrap };
      const command = ["backup", "restore", url, "--execute", "--bootstrap", newSite.bootstrap];
      Object.assign(relay, { stalls: /^GET \S*\/topics\/orders\.\w+\/1\//, stalled: 0 });
      useKeys("reader", relay.port);
      await using first = runCommand(command);
      const isHalfway = async () =>
        relay.stalled > 0 &&
        (await target.admin.listOffsets({ topic: "orders", at: "latest" }))[0]!.offset > 0;
      await until("a part is restored", isHalfway, { retriesErrors: true, state: first.output });
      await kill(first);
      await using producer = new Producer(newSite);
      await expect(producer.send({ topic: "clicks", value: "too early" })).rejects.toThrow(/restor/);

      useKeys("reader");
      expect(await ottlaJson(command)).toMatchObject({
        checkpoint: numberOf(checkpoint.id),
        executed: true,
        topics: checkpoint.topics.map(() => ({ action: "resume" })),
        groups: ["analytics", "billing", "mailers", "sales", "shipping"],
        adopted: ["sales"],
        problems: [],
        skipped: [],
      });
      isRestored = true;
    });

    it("has the same record at every offset", async () => {
      for (const { name, partitions } of checkpoint.topics) {
        const before = original.get(name)!;
        const after = await contentOf(newSite, name);
        const expected = before.all.filter(({ partition, offset }) => offset < partitions[partition]!.end);
        const isKept = ({ partition, offset }: KcatRecord): boolean => {
          // The restore appends the new topic ids to the application's manifest and positions.
          if (name.startsWith("sales-ottla-")) return offset < partitions[partition]!.end;
          // At the source, Streams may have deleted more of this topic since the checkpoint.
          if (name !== "sales-by-product-repartition") return true;
          return before.all.some((one) => one.partition === partition && one.offset <= offset);
        };
        expect(after.all.filter(isKept), name).toEqual(expected);
        const committed = after.committed.filter(isKept).map(placeOf);
        expect(without(committed, before.committed.map(placeOf)), `aborted in ${name}`).toEqual([]);
        if (name === "orders") expect(expected.length, "the shop was busy").toBeLessThan(before.all.length);
      }
      expect(await stockOffsets(newSite)).toEqual(compactedOffsets);
      expect((await readAll(newSite, topic("stock"))).some(({ value }) => value === null)).toBe(true);
    });

    it("has every transaction whole or not at all", async () => {
      for (const name of ["orders", "transfers"] as const) {
        const { all, committed } = await contentOf(newSite, name);
        const keys = committed.map(({ key }) => key);
        const present = new Set(keys.map(transactionOf));
        const whole = original.get(name)!.committed.filter(({ key }) => present.has(transactionOf(key)));
        expect(committed, name).toEqual(whole);
        const atSource = original.get(name)!.committed.map(({ key }) => key);
        expect(without(confirmed[name], atSource), `lost at the source in ${name}`).toEqual([]);
        expect(without(confirmed[name], keys), `lost in ${name}`).toEqual([]);
        expect(all.length).toBeGreaterThan(committed.length);
        expect(present).not.toContain("refund");
        if (name === "transfers") expect(all.map(({ key }) => transactionOf(key))).toContain("refund");
      }
    });

    it("has the schema of every record", async () => {
      const decoded = await readAll(newSite, reviews());
      expect(decoded.map(({ value }) => value.text)).toEqual(decoded.map(({ key }) => key));
      expect(
        without(
          confirmed.reviews,
          decoded.map(({ key }) => key),
        ),
      ).toEqual([]);
      for (const { value } of await readAll(newSite, orders, "readUncommitted"))
        expect(value.product).toMatch(/^product-\d$/);
    });

    let imported: number[][];
    let resumed: Readers;

    it("has Streams totals that equal the restored orders", async () => {
      imported = await importedAt(newSite);
      resumed = stack.use(new Readers(newSite, join(folder, kind, "new")));
      await expectExactTotals(newSite);
    });

    it("takes new orders, of which no group or queue skips any", async () => {
      const placesIn = async (name: string) => (await readAll(newSite, topic(name))).map(placeOf);
      const restored = { orders: await placesIn("orders"), clicks: await placesIn("clicks") };
      await using billing = new OrderReader(newSite, "billing");
      await using again = new Writers(newSite, "new");
      await again.progress();
      await again.stop();
      const seenNow = () => ({ ...resumed.seen(), billing: billing.seen });
      const inputs = [
        ["shipping", "orders"],
        ["billing", "orders"],
        ["analytics", "clicks"],
        ["mailers", "clicks"],
      ] as const;
      for (const [group, input] of inputs) {
        // The old cluster had other records at the offsets beyond the checkpoint.
        const done = restored[input].filter((place) => seenLast[group]!.includes(place));
        const due = without(await placesIn(input), done);
        await resumed.until(`${group} has the rest`, () => without(due, seenNow()[group]));
        const repeated = seenNow()[group].filter((place) => seenEarly[group]!.includes(place));
        expect(repeated, `${group} does not start from scratch`).toEqual([]);
      }
      expect(resumed.seen().mailers).toContain(readers.heldJob);
      for (const [name, written] of Object.entries(again.confirmed())) {
        const keys = (await kcatRecords(newSite, name, "read_committed")).map(({ key }) => key);
        expect(without(written, keys), name).toEqual([]);
      }
      await expectExactTotals(newSite);
    });

    it("has source connectors that continue without a gap", async () => {
      const hasGrown = async () =>
        (await importedAt(newSite)).every((all, at) => all.at(-1)! > imported[at]!.at(-1)!);
      await until("both sources have continued", hasGrown, { intervalMs: 250 });
      const [exact, plain] = await importedAt(newSite);
      expect(exact).toEqual([...exact!.keys()]);
      const distinct = [...new Set(plain)];
      expect(distinct).toEqual([...distinct.keys()]);
      expect(plain!.lastIndexOf(0)).toBe(0);
    });

    it("had no problem or warning while nothing was down", async () => {
      const outputs = await Promise.all(runs.map(({ ended }) => ended));
      const lines = outputs
        .flatMap(({ out }) => out.split("\n").slice(0, -1))
        .map((line): LogLine => JSON.parse(line));
      const calm = lines.filter(({ time }) =>
        calmPhases.some(({ from, to }) => from <= Date.parse(time) && Date.parse(time) <= to),
      );
      const written = calm.filter((one) => one.checkpoint !== undefined);
      expect(written.length).toBeGreaterThanOrEqual(12);
      expect(written.flatMap(({ problems }) => problems)).toEqual([]);
      // SeaweedFS fails some of the first writes to a bucket, and the backup rightly reports that.
      const isOfStore = (message: string) => message.includes("(500 InternalError). Retrying.");
      expect(calm.filter(({ level, message }) => level !== "info" && !isOfStore(message))).toEqual([]);
    });
  });
