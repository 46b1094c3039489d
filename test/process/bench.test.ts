// test: each measurement of `ottla bench`, as short as possible, on real brokers: it gives its rows, as
// JSON and in files.
import { spawn, spawnSync } from "node:child_process";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { describe, expect, it } from "vitest";
import type { BenchRow } from "../../tools/bench/measure/row.ts";
import { missingForBullMq } from "../../tools/bench/queues/bullmq.ts";
import type { PointResult } from "../../tools/bench/run/run-types.ts";
import type { WarmUp } from "../../tools/bench/warm-up.ts";
import type { WorkRow } from "../../tools/cli/bench/work.ts";
import { skipWhen } from "../parts/missing.ts";
import { runCluster, temporaryFolder } from "./running-cluster.ts";

const launcher = fileURLToPath(new URL("../../bin/ottla.mjs", import.meta.url));

interface BenchReport {
  rows: BenchRow[];
  missing: unknown[];
  warmUps: WarmUp[];
}

async function bench(...args: string[]): Promise<{ code: unknown; output: string; json: () => unknown }> {
  const child = spawn(process.execPath, [launcher, "bench", ...args, "--json"], { stdio: "pipe" });
  let output = "";
  let errors = "";
  child.stdout.on("data", (chunk) => (output += String(chunk)));
  child.stderr.on("data", (chunk) => (errors += String(chunk)));
  const code = await new Promise((resolve) => child.once("close", resolve));
  return { code, output: `${output}${errors}`, json: () => JSON.parse(output) };
}

/** Sends one SIGINT as soon as `condition` holds for the output so far. */
async function interrupted(
  args: readonly string[],
  condition: (output: string) => Promise<boolean> | boolean,
): Promise<{ code: unknown; output: string }> {
  const child = spawn(process.execPath, [launcher, "bench", ...args], { stdio: "pipe" });
  let output = "";
  for (const stream of [child.stdout, child.stderr]) stream.on("data", (chunk) => (output += String(chunk)));
  const ended = new Promise((resolve) => child.once("close", resolve));
  while (child.exitCode === null && !(await condition(output))) await sleep(50);
  child.kill("SIGINT");
  return { code: await ended, output };
}

const brief = ["--quick", "--seconds", "1", "--warmup", "0"];
const short = [...brief, "--connections", "2"];

describe("ottla bench", () => {
  it("all: combines the reports of the measurements, in files too", { timeout: 60_000 }, async () => {
    using folder = temporaryFolder("ottla-report-");
    const [report, save] = ["report.md", "report.json"].map((name) => join(folder.path, name));
    const files = ["--report", report!, "--save", save!];
    const { code, output, json } = await bench("all", "--only", "fetch", "--fill", "4", ...files, ...short);
    expect(code, output).toBe(0);
    const { reports } = json() as { reports: BenchReport[] };
    expect(JSON.parse(readFileSync(save!, "utf8"))).toEqual({ reports });
    expect(readFileSync(report!, "utf8")).toContain(
      "| cached fetch, 1024 KiB requests, one consumer | os | ottla |",
    );
    const { rows, missing, warmUps } = reports[0]!;
    expect(missing).toEqual([]);
    const warmed = { system: "ottla", brokers: 1, flush: "os", ended: "limit", limitSeconds: 2, seconds: 2 };
    expect(warmUps).toEqual([expect.objectContaining(warmed)]);
    expect(warmUps[0]!.loads.map(({ windows }) => windows.length)).toEqual([1, 1]);
    expect(rows).toHaveLength(2);
    for (const { sides, ratios } of rows) {
      expect(sides.ottla!.value.median).toBeGreaterThan(0);
      expect(sides.ottla!.turns).toBe(1);
      expect(Object.keys(sides.ottla!.also)).toContain("server CPU s/GB");
      expect(ratios).toEqual({});
    }
  });

  it("all: stops all measurements at the first Ctrl-C", async () => {
    const args = ["all", "--only", "start,memory", "--quick"];
    const { code, output } = await interrupted(args, (text) => text.includes("== memory"));
    expect(code, output).toBe(1);
    expect(output).toContain("stopped after 0 of 2 benchmarks");
    expect(output).not.toContain("== start");
  });

  it.each([
    ["during a measurement", "0"],
    ["while the cluster warms up", "60"],
  ])("run: leaves no topic and no group on a running cluster, interrupted %s", async (_, warmup) => {
    await using running = await runCluster({ brokers: 1 });
    const { cluster, admin } = running;
    const load = ["--duration", "60", "--consumers", "1", "--group", "--system-warmup", warmup];
    const isWriting = async (): Promise<boolean> => {
      const topics = await admin.listTopics();
      if (topics.length === 0) return false;
      const ends = await admin.listOffsets({ topic: topics[0]!.name, at: "latest" });
      return ends.some(({ offset }) => offset > 0);
    };
    const at = ["run", "--bootstrap", cluster.bootstrap, ...load];
    const { code, output } = await interrupted(at, isWriting);
    expect(code, output).toBe(1);
    expect(output).toMatch(/stopping and removing topic bench-/);
    expect(output).not.toContain("left behind");
    expect(await admin.listTopics()).toEqual([]);
    expect(await admin.listGroups()).toEqual([]);
  });

  it("ceilings: runs the same load against a plain TCP program", { timeout: 60_000 }, async () => {
    const { code, output, json } = await bench("ceilings", "--replicas", "1", "--batch", "16", ...short);
    expect(code, output).toBe(0);
    const { rows } = json() as BenchReport;
    expect(rows.map(({ sides }) => Object.keys(sides))).toEqual([["ottla", "bare TCP"]]);
    expect(rows[0]!.ratios["bare TCP"]!.median).toBeGreaterThan(0);
  });

  it("clients: four clients send and consume, and every message is counted", {
    timeout: 120_000,
  }, async () => {
    const least = ["--quick", "--seconds", "1", "--warmup", "0", "--messages", "5000"];
    const { code, output, json } = await bench("clients", ...least);
    expect(code, output).toBe(0);
    const { rows, missing } = json() as BenchReport;
    expect(missing).toEqual([]);
    expect(rows.map(({ sides }) => Object.keys(sides).length)).toEqual([4, 4, 4, 4, 3]);
  });

  for (const [part, peer, lacking] of [
    ["worker", "BullMQ", missingForBullMq()],
    ["java", "kafka", spawnSync("mvn", ["--version"]).status === 0 ? null : "a JDK and Maven"],
  ] as const) {
    it(`queues: every job is confirmed, on Ottla and ${peer}`, {
      timeout: 180_000,
      ...skipWhen(lacking),
    }, async () => {
      const least = "--quick --jobs 6000 --flush durable --brokers 1 --consumers 2 --concurrency 16";
      const { code, output, json } = await bench("queues", "--only", part, ...least.split(" "));
      expect(code, output).toBe(0);
      const { rows, missing } = json() as BenchReport;
      expect(missing).toEqual([]);
      expect(rows.map(({ sides }) => Object.keys(sides))).toEqual([["ottla", peer]]);
      expect(rows[0]!.sides.ottla!.also.jobs).toBe(6_000);
    });
  }

  it("groups: membership changes, commits, idle groups, throughput", { timeout: 120_000 }, async () => {
    using folder = temporaryFolder("ottla-plot-");
    const plot = join(folder.path, "plot.svg");
    const cases = ["--cases", "start,join,leave,growth,coordinator,commits,idle,rate,clients"];
    const protocol = ["--protocols", "consumer"];
    const few = ["--members", "2", "--partitions", "6", "--consumers", "1", "--rate-partitions", "2"];
    const small = ["--fill", "1", "--idle-groups", "3", "--commit-groups", "6", "--commit-rate", "50"];
    const more = ["--ottla-warmup", "0", "--plot", plot];
    const { code, output, json } = await bench(
      "groups",
      ...cases,
      ...protocol,
      ...few,
      ...small,
      ...more,
      ...short,
    );
    expect(code, output).toBe(0);
    const { rows, missing } = json() as BenchReport;
    expect(missing).toEqual([]);
    expect(rows.map(({ unit }) => unit)).toEqual([
      ...["ms", "ms", "ms", "ms", "ms"],
      ...["commits/s", "ms p99", "% of a core", "MB/s", "MB/s", "MB/s"],
    ]);
    for (const { name, sides } of rows) expect(sides.ottla!.value.median, name).toBeGreaterThan(0);
    expect(rows.at(-1)!.ratios.kafkajs!.median).toBeGreaterThan(0);
    expect(readFileSync(plot, "utf8")).toContain("ottla, 1 consumer(s)");
  });

  it("transactions: producers with both protocols, and readers", { timeout: 120_000 }, async () => {
    const few = ["--flush", "os", "--ottla-warmup", "0", "--fill", "2", "--records", "10"];
    const { code, output, json } = await bench("transactions", ...few, ...short);
    expect(code, output).toBe(0);
    const { rows, missing } = json() as BenchReport;
    expect(missing).toEqual([]);
    expect(rows.map(({ unit }) => unit)).toEqual([
      ...["MB/s", "MB/s", "of the rate"],
      ...["transactions/s", "ms p99", "transactions/s", "ms p99"],
      ...["MB/s", "MB/s", "of the rate"],
    ]);
    for (const { name, sides } of rows) expect(sides.ottla!.value.median, name).toBeGreaterThan(0);
    expect(Object.keys(rows[1]!.sides.ottla!.also)).toContain("transactions/s");
  });

  it.each([
    ["import", ["ms of CPU", "ms of CPU"]],
    ["testing", ["ms", "ms", "ms", "ms", "ms", "ms"]],
  ])("%s: how long programs and tests wait", { timeout: 60_000 }, async (name, units) => {
    const { code, output, json } = await bench(name, "--quick");
    expect(code, output).toBe(0);
    const { rows, warmUps } = json() as BenchReport;
    expect(rows.map(({ unit }) => unit)).toEqual(units);
    for (const { name, sides } of rows) expect(sides.ottla!.value.median, name).toBeGreaterThan(0);
    expect(warmUps).toEqual([]);
  });

  it("groups: how long a new coordinator takes to load their commits", { timeout: 60_000 }, async () => {
    const few = ["--cases", "loading", "--load-groups", "5", "--load-partitions", "4", "--ottla-warmup", "0"];
    const { code, output, json } = await bench("groups", ...few, ...short);
    expect(code, output).toBe(0);
    const { rows } = json() as BenchReport;
    expect(rows).toHaveLength(2);
    for (const { sides } of rows) expect(sides.ottla!.also.records).toBeGreaterThanOrEqual(20);
  });

  it("run: the topic has every acknowledged record, and the page needs no other files", {
    timeout: 90_000,
  }, async () => {
    using folder = temporaryFolder("ottla-run-");
    const [html, save] = ["run.html", "run.json"].map((name) => join(folder.path, name));
    const load = ["--record-size", "500", "--batch-size", "8KiB", "--codec", "lz4", "--producers", "2"];
    const readers = ["--consumers", "2", "--partitions", "3"];
    const times = ["--duration", "2", "--warmup", "1", "--html", html!, "--save", save!];
    const { code, output, json } = await bench("run", ...load, ...readers, ...times);
    expect(code, output).toBe(0);
    const report = json() as { points: PointResult[]; warmUps: WarmUp[] };
    // With --json there is no other output.
    expect(() => JSON.parse(output)).not.toThrow();
    expect(JSON.parse(readFileSync(save!, "utf8"))).toEqual(report);
    const warmed = { system: "Ottla", brokers: 3, flush: "durable", ended: "none", seconds: 0 };
    expect(report.warmUps).toEqual([expect.objectContaining(warmed)]);
    expect(report.warmUps[0]).toHaveProperty("readAheadKiB");
    const [side] = report.points[0]!.sides;
    expect(side!.failed).toBeNull();
    const turn = side!.turns[0]!;
    expect(turn.seconds).toBeGreaterThan(1.9);
    expect(turn.acknowledged).toBeGreaterThan(turn.records);
    expect(turn.topicRecords).toBe(turn.acknowledged);
    expect(turn.recordsPerSecond).toBeCloseTo(turn.records / turn.seconds);
    expect(turn.megabytesPerSecond).toBeCloseTo((turn.recordsPerSecond * 500) / 1e6);
    expect(turn.batchMegabytesPerSecond).toBeLessThan(turn.megabytesPerSecond * 0.8);
    const { p50Ms, p95Ms, p99Ms, p999Ms, maxMs } = turn.waits!;
    expect([0, p50Ms, p95Ms, p99Ms, p999Ms, maxMs].toSorted((a, b) => a - b)).toEqual([
      ...[0, p50Ms, p95Ms, p99Ms, p999Ms, maxMs],
    ]);
    expect(turn.overTime.length).toBeGreaterThan(1);
    // Two consumers read everything in the same time.
    const readRate = turn.readers!.recordsPerSecond / turn.recordsPerSecond;
    expect(readRate).toBeGreaterThan(1);
    expect(readRate).toBeLessThan(3);
    expect(turn.readers!.waits.p50Ms).toBeGreaterThan(p50Ms / 4);
    expect(turn.brokers.map(({ id }) => id)).toEqual([1, 2, 3]);
    for (const { cpuPercent, mebibytesMax } of turn.brokers) {
      expect(cpuPercent).toBeGreaterThan(0);
      expect(mebibytesMax).toBeGreaterThan(30);
    }
    const page = readFileSync(html!, "utf8");
    expect(page).not.toMatch(/https?:|src=|href=|@import|url\(|<script/);
    expect(page.match(/<svg /g)).toHaveLength(4);
  });

  it("steady: leader changes, missing records, and a chart for each point", {
    timeout: 90_000,
  }, async () => {
    using folder = temporaryFolder("ottla-steady-");
    const html = join(folder.path, "steady.html");
    const load = ["--partitions", "2,4", "--flush", "os", "--producers", "1", "--depth", "1", "--keep", "16"];
    const times = ["--duration", "2", "--warmup", "0", "--data", folder.path];
    const { code, output, json } = await bench("steady", ...load, ...times, "--html", html);
    expect(code, output).toBe(0);
    const { points } = json() as { points: PointResult[] };
    expect(points.map(({ partitions }) => partitions)).toEqual([2, 4]);
    for (const { sides } of points) {
      const { steadiness, topicRecords, acknowledged } = sides[0]!.turns[0]!;
      const still = { leadersMoved: 0, fenced: 0, missing: 0, retries: {} };
      expect(steadiness).toEqual({
        ...still,
        longestSilenceMs: expect.any(Number),
        heldMs: expect.any(Number),
      });
      expect(topicRecords).toBe(acknowledged);
    }
    const page = readFileSync(html, "utf8");
    expect(page).toContain("<title>2 partitions, flush os</title>");
    expect(page).toContain("<title>4 partitions, flush os</title>");
  });

  it("failover --heavy: the load continues after its leader is killed", { timeout: 120_000 }, async () => {
    const one = ["--cases", "leader", "--rounds", "1", "--flush", "os"];
    const { code, output, json } = await bench("failover", "--heavy", ...one, ...short);
    expect(code, output).toBe(0);
    const { rows, missing } = json() as BenchReport;
    expect(missing).toEqual([]);
    expect(rows.map(({ name }) => name)).toEqual([expect.stringMatching(/kill -9 .*, under a heavy/)]);
    expect(rows[0]!.sides.ottla!.value.median).toBeGreaterThan(0);
  });

  it("partitions --events: every acknowledged event is in the topic", { timeout: 120_000 }, async () => {
    const load = ["--list", "3", "--events", "--flush", "durable", "--ottla-warmup", "0"];
    const { code, output, json } = await bench("partitions", ...load, ...brief);
    expect(code, output).toBe(0);
    expect(json()).toMatchObject({ load: { isEvents: true, producers: 1 } });
    const turn = (json() as { points: PointResult[] }).points[0]!.sides[0]!.turns[0]!;
    expect(turn.acknowledged).toBeGreaterThan(0);
    expect(turn.topicRecords).toBe(turn.acknowledged);
    expect((await bench("partitions", ...load, "--record-size", "5")).code).toBe(2);
  });

  it("partitions --list: each point, on a running cluster; a refused load is reported as failed", {
    timeout: 120_000,
  }, async () => {
    await using running = await runCluster({ brokers: 3 });
    const { bootstrap } = running.cluster;
    using folder = temporaryFolder("ottla-list-");
    const html = join(folder.path, "list.html");
    const at = ["--bootstrap", bootstrap, "--ottla-warmup", "0"];
    const load = ["--acks", "0", "--record-size", "1000", "--producers", "1"];
    const { code, output, json } = await bench(
      "partitions",
      "--list",
      "1,4",
      ...at,
      ...load,
      "--html",
      html,
      ...brief,
    );
    expect(code, output).toBe(0);
    const { points } = json() as { points: PointResult[] };
    expect(points.map(({ partitions, flush }) => [partitions, flush])).toEqual([
      [1, "durable"],
      [4, "durable"],
    ]);
    for (const { sides } of points) {
      expect(sides[0]!.failed).toBeNull();
      const turn = sides[0]!.turns[0]!;
      expect(turn.waits).toBeNull();
      expect(turn.acknowledged).toBeGreaterThan(0);
      expect(turn.topicRecords).toBe(turn.acknowledged);
      expect(turn.brokers).toHaveLength(3);
    }
    expect(readFileSync(html, "utf8")).toContain("Throughput against the number of partitions: Ottla");
    const large = ["--record-size", "2MiB", "--batch-size", "2MiB", "--duration", "1"];
    const refused = await bench("run", "--bootstrap", bootstrap, ...large);
    expect(refused.code).toBe(1);
    const failed = (refused.json() as { points: PointResult[] }).points[0]!.sides[0]!;
    expect(failed).toMatchObject({ turns: [], summary: null });
    expect(failed.failed).toContain("MESSAGE_TOO_LARGE");
    const fast = ["--rate", "9000000", "--duration", "1", "--warmup", "0"];
    const behind = (await bench("run", "--bootstrap", bootstrap, ...fast)).json() as {
      points: PointResult[];
    };
    expect(behind.points[0]!.sides[0]!.failed).toMatch(/\d of the requested 9000000 records\/s/);
    const wrong = await bench("run", "--bootstrap", bootstrap, "--replicas", "4");
    expect(wrong.code).toBe(2);
    expect(wrong.output).toContain("there are 3 brokers");
  });
});

describe("ottla bench work", skipWhen(existsSync("/proc/self/io") ? null : "Linux, for /proc/PID/io"), () => {
  it("counts every case in two trees, and leaves no files", { timeout: 240_000 }, async () => {
    using folder = temporaryFolder("ottla-counted-");
    const data = folder.path;
    const checkout = join(launcher, "../..");
    const flags = ["--quick", "--requests", "8", "--data", data, "--against-commit", checkout];
    const { code, output, json } = await bench("work", ...flags);
    expect(code, output).toBe(0);
    const { rows } = json() as { rows: WorkRow[] };
    expect(rows).toHaveLength(4 * 2 * 2);
    // A broker at least reads the request and writes the response.
    for (const row of rows) expect(row.median, `${row.case} ${row.figure}`).toBeGreaterThanOrEqual(2);
    expect(rows.filter(({ compared }) => compared !== null).map(({ tree }) => tree)).toEqual(
      Array(8).fill(checkout),
    );
    expect(readdirSync(data)).toEqual([]);
  });

  it("refuses an unknown commit", { timeout: 60_000 }, async () => {
    const { code, output } = await bench("work", "--against-commit", "no-such-commit");
    expect(code).toBe(2);
    expect(output).toContain('"no-such-commit" is neither a folder');
  });
});
