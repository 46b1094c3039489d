// test: three brokers with 512 MB each take several times the size of their disks, while they and SeaweedFS
// are killed. OTTLA_TIERED=full writes 10 GB to disks of 2 GB, which needs 20 GB in the temporary folder.
import { readFileSync } from "node:fs";
import { expect, it } from "vitest";
import { ClusterFolder } from "../../../tools/cli/launch/cluster-folder.ts";
import { kcat } from "../../conformance/clients/kcat-client.ts";
import { missingS3, type S3Server, startS3 } from "../../connect/servers/s3.ts";
import { skipWhen } from "../../parts/missing.ts";
import { ottla } from "../../process/command.ts";
import { MemoryLimits, peakMegabytes } from "../../process/memory/memory-limit.ts";
import {
  allInSync,
  type RunningCluster,
  runCluster,
  temporaryFolder,
} from "../../process/running-cluster.ts";
import { until } from "../../support/until.ts";
import { metricSum, topicMetric } from "./metrics.ts";
import { type Counts, Reader, Writers } from "./numbered-records.ts";
import { missingJava } from "./programs.ts";
import { SmallDisks } from "./small-disks.ts";

const MiB = 2 ** 20;
const size =
  process.env.OTTLA_TIERED === "full"
    ? {
        bytes: 10e9,
        diskBytes: 2e9,
        partitions: 6,
        segmentBytes: 32 * MiB,
        rate: 100e6,
        rounds: 3,
        minutes: 60,
      }
    : {
        bytes: 1e9,
        diskBytes: 3e8,
        partitions: 3,
        segmentBytes: 8 * MiB,
        rate: 25e6,
        rounds: 1,
        minutes: 10,
      };
const memoryBytes = 512e6;
const topic = "history";
const ids = [1, 2, 3];
const patiently = { timeoutMs: (size.minutes * 60_000) / 4, intervalMs: 200 };

class Trial {
  readonly #running: RunningCluster;
  readonly #s3: S3Server;
  readonly #disks: SmallDisks;
  readonly #startMs = performance.now();
  readonly #killed = new Set<number>();
  readonly #death = Promise.withResolvers<never>();
  #peakMegabytes = 0;

  constructor(running: RunningCluster, s3: S3Server, disks: SmallDisks) {
    this.#running = running;
    this.#s3 = s3;
    this.#disks = disks;
    running.cluster.onBrokerDied = (id, text) => {
      if (!this.#killed.delete(id)) this.#death.reject(new Error(`broker ${id} died: ${text}`));
    };
  }

  async run(): Promise<void> {
    try {
      await Promise.race([this.#death.promise, this.#write().then((counts) => this.#read(counts))]);
    } catch (error) {
      for (const id of ids) {
        const log = readFileSync(this.#running.cluster.folder.logPath(id), "utf8");
        console.log(
          `broker ${id}:\n${log
            .match(/^(?!.*(?:no-cpu|disk is slow)).*"(?:warn|error)".*$/gm)
            ?.slice(-15)
            .join("\n")}`,
        );
      }
      // Uploads stop at an open transaction, which a full disk can keep from ending.
      for (const line of [`topic describe ${topic}`, `transactions producers ${topic}`, "cluster status"]) {
        const { out, err } = await ottla([
          ...line.split(" "),
          "--bootstrap",
          this.#running.cluster.bootstrap,
        ]);
        console.log(out + err);
      }
      throw error;
    }
  }

  async #write(): Promise<Counts> {
    await using writers = new Writers(this.#running.cluster.bootstrap, topic, size.rate);
    const written = (bytes: number) =>
      until(`${bytes} bytes are written`, () => writers.hasWritten(bytes), {
        ...patiently,
        state: () => `${writers.bytes} are, and a disk holds ${this.#disks.usedBytes()}`,
      });
    const writesContinue = () => written(writers.bytes + size.diskBytes / 10);
    const faults = Array.from({ length: size.rounds }, (_, round) => {
      const [first, second, third] = ids.map((id) => 1 + ((id + round) % 3)) as [number, number, number];
      return Object.entries({
        [`broker ${first} is killed`]: () => this.#whileDown(first, writesContinue),
        [`the store is killed, and then broker ${second}`]: async () => {
          await this.#s3.kill();
          await this.#whileDown(second, writesContinue);
          await this.#s3.restart();
        },
        [`broker ${third} gets a new disk`]: () => this.#replaceDisk(third),
        ...(round === 0 && { "the store is down until a disk is full": () => this.#fillDisks() }),
      });
    }).flat();
    for (const [at, [name, fault]] of faults.entries()) {
      await written((size.bytes * (at + 1)) / (faults.length + 1));
      this.#report(`${megabytes(writers.bytes)} written; ${name}`);
      await fault();
      await this.#inSync();
      await writesContinue();
    }
    await written(size.bytes);
    const counts = await writers.stop();
    this.#report(`${megabytes(writers.bytes)} committed, and ${writers.abortedRecords} records aborted`);
    expect(writers.abortedRecords).toBeGreaterThan(0);
    return counts;
  }

  async #read(written: Counts): Promise<void> {
    const { cluster, admin } = this.#running;
    const records = [...written.values()].reduce((sum, count) => sum + count);
    await until("all transactions have ended", async () => {
      const ends = (isolation: "readCommitted" | "readUncommitted") =>
        admin.listOffsets({ topic, at: "latest", isolation }).then((all) => all.map(({ offset }) => offset));
      return `${await ends("readCommitted")}` === `${await ends("readUncommitted")}`;
    });
    await using java = new Reader("Java", cluster.bootstrap, topic);
    await using kcat = new Reader("kcat", cluster.bootstrap, topic);
    const killLeader = async (): Promise<void> => {
      await until("the readers are in the history", () => java.records > records / 10, patiently);
      const { leader } = (await admin.describeTopics([topic]))[0]!.partitions[0]!;
      this.#report(`broker ${leader} is killed while Java and kcat read`);
      await this.#whileDown(leader, async () => {});
    };
    const check = async (reader: Reader): Promise<void> => {
      expect(await reader.counts(), reader.client).toEqual(written);
      this.#report(`${reader.client} has read all ${records} records`);
    };
    await Promise.all([check(java), check(kcat), killLeader()]);
    const status = () => ottla(["cluster", "status", "--bootstrap", cluster.bootstrap]);
    await expect.poll(status, { timeout: 60_000 }).toMatchObject({ code: 0, err: "" });
    this.#report(`${megabytes(await topicMetric(cluster, "bytes", topic))} are in the bucket`);
    expect(await metricSum(cluster, "ottla_memory_budget_bytes")).toBe((ids.length * memoryBytes) / 4);
  }

  async #whileDown(id: number, meanwhile: () => Promise<unknown>): Promise<void> {
    const { cluster } = this.#running;
    this.#notePeak();
    this.#killed.add(id);
    await cluster.kill(id);
    await meanwhile();
    cluster.startBroker(id);
    await cluster.ready({ timeoutMs: 60_000, only: id });
  }

  /** After an outage of the store, a replica may have to copy most of a disk, beside the producers. */
  async #inSync(): Promise<void> {
    const { admin } = this.#running;
    let isrs: (readonly number[])[] = [];
    const isInSync = async (): Promise<boolean> => {
      isrs = (await admin.describeTopics([topic]))[0]!.partitions.map(({ isr }) => isr);
      return isrs.every(({ length }) => length === ids.length);
    };
    using _ = setInterval(() => this.#report(`the ISRs are ${isrs.join(" ")}`), 30_000);
    await until(`${topic} is in sync`, isInSync, { ...patiently, retriesErrors: true });
    await allInSync(admin);
  }

  async #replaceDisk(id: number): Promise<void> {
    const { cluster } = this.#running;
    await this.#whileDown(id, async () => this.#disks.mountNew(cluster.folder.dataPath(id)));
    const startMs = performance.now();
    await this.#inSync();
    this.#report(`its replicas are in sync after ${Math.round((performance.now() - startMs) / 1_000)} s`);
    // The broker votes again only after the commands that the status prints.
    const remedy = await until("the status has a remedy", async () => {
      const { err } = await ottla(["cluster", "status", "--bootstrap", cluster.bootstrap]);
      return /does not vote.*?: ((?:npx )?ottla cluster .*)/.exec(err)?.[1];
    });
    for (const command of remedy.split(" && "))
      expect(await ottla(command.replace(/^(npx )?ottla /, "").split(" "))).toMatchObject({ code: 0 });
  }

  async #fillDisks(): Promise<void> {
    await this.#s3.kill();
    await until("a disk is full", () => metricSum(this.#running.cluster, "ottla_log_dir_full"), patiently);
    this.#report("a disk is full; the store returns");
    await this.#s3.restart();
  }

  #notePeak(): void {
    for (const { pid } of this.#running.cluster.running.values())
      this.#peakMegabytes = Math.max(this.#peakMegabytes, peakMegabytes(pid));
  }

  #report(text: string): void {
    this.#notePeak();
    const seconds = ((performance.now() - this.#startMs) / 1_000).toFixed(0);
    const disk = megabytes(this.#disks.usedBytes());
    console.log(
      `${seconds} s: ${text} (fullest disk ${disk}, highest memory peak ${this.#peakMegabytes} MB)`,
    );
  }
}

const megabytes = (bytes: number): string => `${Math.round(bytes / 1e6)} MB`;

const missing = missingS3 ?? missingJava ?? kcat.missing ?? MemoryLimits.missing() ?? SmallDisks.missing();
const options = { ...skipWhen(missing), timeout: size.minutes * 60_000 };

it("small brokers keep more than their disks hold, through kills and a new disk", options, async () => {
  await using s3 = await startS3();
  using folder = temporaryFolder("ottla-tiered-");
  using limits = new MemoryLimits(memoryBytes);
  using disks = new SmallDisks(size.diskBytes);
  for (const id of ids) disks.mountNew(new ClusterFolder(folder.path).dataPath(id));
  const launchers = ids.map(() => limits.launcher(folder.path));
  await using running = await runCluster({
    brokers: ids.length,
    path: folder.path,
    settings: { "ottla.remote.url": `s3://${await s3.createBucket()}/cluster` },
    environment: s3.envFor("writer"),
    launcherOf: (id) => launchers[id - 1],
  });
  const configs = {
    "remote.storage.enable": true,
    "segment.bytes": size.segmentBytes,
    "local.retention.bytes": size.segmentBytes,
  };
  await running.admin.createTopics([
    { name: topic, partitions: size.partitions, replicationFactor: ids.length, configs },
  ]);
  await new Trial(running, s3, disks).run();
});
