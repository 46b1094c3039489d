// test: three brokers with 512 MB each do everything that takes memory at once. None is killed, no leader
// moves, and every record arrives. OTTLA_MEMORY_MINUTES=30 runs the long form, which needs 20 GB of disk.
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { expect, it } from "vitest";
import { type Admin, Consumer, Producer } from "../../../client/index.ts";
import { BrokerWire } from "../../../tools/operations/canary/wire.ts";
import { skipWhen } from "../../parts/missing.ts";
import { until } from "../../support/until.ts";
import { allInSync, inSync, type RunningCluster, runCluster, temporaryFolder } from "../running-cluster.ts";
import { MemoryLimits, peakMegabytes } from "./memory-limit.ts";
import { NumberedTopic } from "./numbered-topic.ts";

const minutes = Number(process.env.OTTLA_MEMORY_MINUTES ?? 0.75);
const { wideRounds, bulkMegabytes, keys } =
  minutes >= 10
    ? { wideRounds: 32, bulkMegabytes: 4_000, keys: 2_000_000 }
    : { wideRounds: 8, bulkMegabytes: 600, keys: 50_000 };
const limitBytes = 512_000_000;
const range = (length: number): number[] => Array.from({ length }, (_, n) => n);

/** Timeouts and memory have their defaults. These only make things end within the test. */
const settings = {
  "producer.id.expiration.ms": "30000",
  "producer.id.expiration.check.interval.ms": "5000",
  "offsets.retention.minutes": "1",
  "offsets.retention.check.interval.ms": "5000",
  "log.cleaner.backoff.ms": "2000",
};

class Load {
  readonly wide = new NumberedTopic("wide", 2_000);
  readonly bulk = new NumberedTopic("bulk", 8);
  readonly counts = { catchUps: 0, producers: 0, groups: 0, copies: 0, updates: 0 };
  readonly #running: RunningCluster;
  readonly #producer: Producer;
  readonly #bootstrap: string;
  /** By broker id minus 1: the partitions of `wide` that it leads. */
  #led: number[][] = [];
  #endMs = 0;

  constructor(running: RunningCluster, producer: Producer) {
    this.#running = running;
    this.#producer = producer;
    this.#bootstrap = running.cluster.bootstrap;
  }

  async prepare(): Promise<void> {
    const { admin } = this.#running;
    await admin.createTopics([
      { name: "wide", partitions: 2_000, replicationFactor: 3 },
      { name: "bulk", partitions: 8, replicationFactor: 1 },
      { name: "table", partitions: 1, configs: { "cleanup.policy": "compact", "segment.bytes": 10 * keys } },
    ]);
    await this.#moveBulk([1]);
    await allInSync(admin);
    const { partitions } = (await admin.describeTopics(["wide"]))[0]!;
    this.#led = [1, 2, 3].map((id) => range(2_000).filter((n) => partitions[n]!.leader === id));
    for (const _ of range(wideRounds)) await this.wide.write(this.#producer, range(2_000), 30_000);
    for (const _ of range(bulkMegabytes / 4)) await this.bulk.write(this.#producer, range(8), 500_000);
    await this.#group();
  }

  async run(): Promise<void> {
    this.#endMs = performance.now() + minutes * 60_000;
    const loops = [
      ...range(100).map((n) => this.#repeat(() => this.#catchUp(n))),
      ...range(12).map((n) => this.#repeat(() => this.#freeze(n % 3))),
      ...range(25).map((lane) => this.#repeat(() => this.#shortLivedProducer(lane))),
      ...range(10).map(() => this.#repeat(() => this.#group())),
      this.#repeat(() => this.#update()),
      this.#repeat(() => this.#copy()),
    ];
    await Promise.all(loops).finally(() => {
      this.#endMs = 0;
    });
    while (this.counts.updates < 2 * keys) await this.#update();
  }

  async verify(): Promise<void> {
    for (const [at, partitions] of this.#led.entries()) {
      using wire = await this.#wire(at + 1);
      await this.wide.read(wire, partitions);
    }
    await this.#moveBulk([2]);
    using wire = await this.#wire(2);
    await until("the copy leads", () => this.bulk.read(wire, range(8)).then(() => true), {
      retriesErrors: true,
    });
    await using consumer = new Consumer({ bootstrap: this.#bootstrap });
    await consumer.assign([{ topic: "table", to: "end" }]);
    const latest = new Array<number>(keys).fill(-1);
    for await (const { key, value } of consumer) latest[Number(String(key))] = Number(String(value));
    expect(latest.findIndex((value, key) => value % keys !== key || value < this.counts.updates - keys)).toBe(
      -1,
    );
  }

  readonly #isOver = (): boolean => performance.now() >= this.#endMs;

  async #repeat(step: () => Promise<void>): Promise<void> {
    while (!this.#isOver()) await step();
  }

  #wire(id: number): Promise<BrokerWire> {
    return BrokerWire.open({ bootstrap: this.#bootstrap }, this.#running.cluster.broker(id).kafka, 60_000);
  }

  async #catchUp(n: number): Promise<void> {
    using wire = await this.#wire(1 + (n % 3));
    await this.wide.read(wire, this.#led[n % 3]!.slice(5 * n, 5 * n + 200), this.#isOver);
    if (!this.#isOver()) this.counts.catchUps++;
  }

  async #freeze(at: number): Promise<void> {
    using _ = await this.wide.freeze(this.#running.cluster.broker(at + 1).kafka, this.#led[at]!);
    await sleep(15_000);
  }

  async #shortLivedProducer(lane: number): Promise<void> {
    await using producer = new Producer({ bootstrap: this.#bootstrap });
    const first = 80 * lane + 20 * (this.counts.producers++ % 4);
    await this.wide.write(
      producer,
      range(20).map((n) => first + n),
      100,
    );
  }

  async #group(): Promise<void> {
    const groupId = `group-${this.counts.groups++}`;
    await using consumer = new Consumer({ bootstrap: this.#bootstrap, groupId, offsetReset: "earliest" });
    if (this.counts.updates === 0) await this.#update();
    await consumer.subscribe(["table"]);
    for await (const _ of consumer) break;
    await consumer.commit();
  }

  async #update(): Promise<void> {
    const numbers = range(10_000).map(() => this.counts.updates++);
    await Promise.all(
      numbers.map((n) => this.#producer.send({ topic: "table", key: `${n % keys}`, value: `${n}` })),
    );
  }

  async #copy(): Promise<void> {
    await this.#moveBulk([1]);
    await this.#moveBulk([1, 2]);
    this.counts.copies++;
  }

  async #moveBulk(replicas: number[]): Promise<void> {
    const { admin } = this.#running;
    await admin.alterPartitionReassignments(
      range(8).map((partition) => ({ topic: "bulk", partition, replicas })),
    );
    const isMoved = async (): Promise<boolean> =>
      (await admin.describeTopics(["bulk"]))[0]!.partitions.every(
        ({ isr }) => `${isr.toSorted()}` === `${replicas}`,
      );
    await until(`bulk is on ${replicas}`, isMoved, {
      timeoutMs: 1_800_000,
      intervalMs: 500,
      retriesErrors: true,
    });
    await inSync(admin, "bulk", replicas.length);
  }
}

/** The epochs also show a leadership that has moved and returned. */
async function leadersOf(admin: Admin): Promise<unknown> {
  const topics = await admin.describeTopics(["wide", "table", "__consumer_offsets"]);
  const moved = topics.map(
    ({ partitions }) => partitions.filter(({ leaderEpoch }) => leaderEpoch > 0).length,
  );
  return { moved, term: (await admin.describeQuorum()).leaderEpoch };
}

async function metricOf(http: string, name: string): Promise<number> {
  const lines = (await (await fetch(`http://${http}/metrics`)).text()).split("\n");
  return lines
    .filter((line) => line.startsWith(name))
    .reduce((sum, line) => sum + Number(line.split(" ").at(-1)), 0);
}

const options = { ...skipWhen(MemoryLimits.missing()), timeout: (10 + 2 * minutes) * 60_000 };

it("brokers with 512 MB serve 2,000 partitions to 100 consumers that catch up", options, async () => {
  using folder = temporaryFolder("ottla-memory-");
  using limits = new MemoryLimits(limitBytes);
  await using running = await runCluster({
    brokers: 3,
    settings,
    launcherOf: () => limits.launcher(folder.path),
  });
  const { cluster, admin } = running;
  const death = Promise.withResolvers<never>();
  cluster.onBrokerDied = (id, text) => death.reject(new Error(`broker ${id} died: ${text}`));
  const { leaderEpoch: term } = await admin.describeQuorum();
  await using producer = new Producer({ bootstrap: cluster.bootstrap });
  const load = new Load(running, producer);
  const report = (): void => {
    const peaks = [...cluster.running.values()].map(({ pid }) => peakMegabytes(pid));
    console.log(
      JSON.stringify({ peaks, megabytesRead: Math.round(load.wide.bytesRead / 1e6), ...load.counts }),
    );
  };
  using _ = setInterval(report, 30_000);

  const warnings = (): string =>
    cluster.brokers
      .flatMap(
        ({ id }) =>
          readFileSync(cluster.folder.logPath(id), "utf8")
            .match(/^.*(?:"warn"|"error"|fenced).*$/gm)
            ?.slice(0, 30) ?? [],
      )
      .join("\n");
  for (const phase of ["prepare", "run", "verify"] as const) {
    await Promise.race([death.promise, load[phase]()]);
    report();
    expect(await leadersOf(admin), `${phase}:\n${warnings()}`).toEqual({ moved: [0, 0, 0], term });
  }
  for (const { http } of cluster.brokers) {
    expect(await metricOf(http, "ottla_memory_budget_bytes")).toBe(limitBytes / 4);
    await until("compaction has run", () => metricOf(http, "ottla_log_cleaner_records_removed_total"));
    for (const use of ["requests", "responses", "replication", "writes", "caches"]) {
      const isReturned = async (): Promise<boolean> =>
        (await metricOf(http, `ottla_memory_used_bytes{use="${use}"`)) === 0;
      await until(`the memory for ${use} is returned`, isReturned, { intervalMs: 500 });
    }
  }
});
