// test: the published run records its figures, survives a failed section, and fills the page.
import { describe, expect, it } from "vitest";
import { LoadFailure } from "../../../bench/everyday/load-client.ts";
import type { BenchCluster } from "../../../bench/systems/bench-cluster.ts";
import { benchOf } from "../measure.ts";
import { filesOf } from "./page.ts";
import { objectionTo, type Results, without } from "./results.ts";
import { Run } from "./run.ts";

function resultsWith(more: Partial<Results> = {}): Results {
  return {
    date: "2026-01-02",
    isPartial: false,
    machine: { cores: 2, cpu: "Some CPU", memoryGiB: 8, kernel: "6.1", node: "v24.1.0" },
    readAheadKiB: 128,
    versions: { ottla: "1.0.0", kafka: "4.3.1", java: "17", checksum: "crc 1.0" },
    seconds: {},
    failed: {},
    repeated: [],
    warmUps: [],
    figures: {},
    ...more,
  };
}

/** A run whose clusters have no processes; `events` lists their starts and stops. */
function runWithoutBrokers(events: string[] = []): Run {
  const system = (name: "ottla" | "kafka") => ({
    name,
    warmupMs: 0,
    async start() {
      events.push(`start ${name}`);
      const stop = async (): Promise<void> => void events.push(`stop ${name}`);
      return { name, pids: () => new Map(), [Symbol.asyncDispose]: stop } as unknown as BenchCluster;
    },
  });
  const bench = { ...benchOf({ pairs: 1 }), progress: () => {}, warming: () => {} };
  return new Run(resultsWith(), [system("ottla"), system("kafka")], bench, false);
}

const ready = async (): Promise<void> => {};

describe("the published run", () => {
  it("shares a cluster between both variants of Kafka, but not one whose warm-up failed", async () => {
    const events: string[] = [];
    const run = runWithoutBrokers(events);
    await expect(run.side("kafka", 3, () => Promise.reject(new Error("cold")))).rejects.toThrow("cold");
    const plain = await run.side("kafka", 3, ready);
    const flushing = await run.side("kafka flush", 3, ready);
    expect([plain.flush, flushing.flush]).toEqual(["os", "durable"]);
    expect(events).toEqual(["start kafka", "stop kafka", "start kafka"]);
  });

  it("repeats a failed run once, and continues after a failed section", async () => {
    const run = runWithoutBrokers();
    const sides = [await run.side("ottla", 1, ready)];
    await run.section("fetch", () => run.alternate(sides, { 64: "MB/s" }, () => Promise.reject("broken")));
    let calls = 0;
    const second = async () => (calls++ === 0 ? Promise.reject("once") : { 96: 12.3456 });
    await run.section("partitions", () => run.alternate(sides, { 96: "MB/s" }, second));
    expect(run.results.repeated).toEqual(["fetch, ottla: broken", "partitions, ottla: once"]);
    expect(run.results.figures).toEqual({
      "partitions 96": { ottla: [12.35] },
      "partitions others' CPU %": { ottla: [0] },
    });
    expect(objectionTo(run.results)).toBe("fetch failed: ottla: broken");
  });

  it("does not repeat a run in which a send failed", async () => {
    const run = runWithoutBrokers();
    const sides = [await run.side("ottla", 3, ready)];
    await run.section("everyday", () =>
      run.alternate(sides, {}, () => Promise.reject(new LoadFailure("lost"))),
    );
    expect(run.results).toMatchObject({ repeated: [], failed: { everyday: "ottla: lost" } });
  });

  it("warms up until the rate stops rising, and records how that ended", async () => {
    const run = runWithoutBrokers();
    const rates = [1, 2, 4, 8, 8, 8, 8, 99];
    await run.warmUp("settles", { limitSeconds: 600 }, async () => [rates.shift()!]);
    await run.warmUp("is cut", { limitSeconds: 0 }, async () => [2, 8]);
    expect(run.results.warmUps).toMatchObject([
      { ended: "settled", rates: [1, 2, 4, 8, 8, 8, 8] },
      { ended: "limit", rates: [4] },
    ]);
  });

  it("is published only if it is complete", () => {
    expect(objectionTo(resultsWith())).toBeNull();
    expect(objectionTo(resultsWith({ isPartial: true }))).toContain("partial");
  });
});

describe("the page", () => {
  const names =
    "machine warm-up produce fetch checksum latency partitions failover start clients streams connect";
  const empty = `everyday variations counts ${names}`
    .split(" ")
    .map((name) => `About ${name}.\n<!-- ${name} -->\n<!-- end -->\n`)
    .join("");
  const results = resultsWith({
    figures: { "produce-3 64": { ottla: [60, 90, 50], kafka: [120, 100, 125], "kafka flush": [30, 30, 25] } },
    warmUps: [{ name: "kafka, Streams", seconds: 100, ended: "limit", rates: [1] }],
  });

  it("gets ratios pair by pair, names warm-ups that were cut short, and keeps its prose", () => {
    const files = filesOf(results, empty);
    const page = files["benchmarks.md"]!;
    expect(page).toContain("| 64 KiB | 60 MB/s | 120 MB/s | **0.50** (0.40–0.90) |");
    expect(page).toContain("| 64 KiB | 60 MB/s | 30 MB/s | **2.00** (2.00–3.00) |");
    expect(page).toContain("before they settled:\n\n- kafka, Streams\n");
    expect(page.replace(/(?<=-->\n)\n[^<]*(?=<!-- end)/g, "")).toBe(empty);
    expect(filesOf(results, page)).toEqual(files);
    expect(Object.values(files).join()).not.toContain("NaN");
  });

  it("dates the clients separately, and keeps the other figures when they are measured again", () => {
    const clients = { date: "2026-03-04", machine: results.machine, versions: { kafkajs: "2.2.4" } };
    const figures = {
      ...results.figures,
      "clients send 100": { kafkajs: [10, 20, 30], ottla: [40, 60, 150] },
    };
    const page = filesOf({ ...results, clients, figures }, empty)["benchmarks.md"]!;
    expect(page).toContain("| Sending 100 per call | 20 | | | 60 (**4.00**) |");
    expect(page.match(/(?<=Measured on )[\d-]+/g)).toEqual(["2026-01-02", "2026-03-04"]);
    expect(without({ ...results, figures }, "clients")).toEqual(results);
  });

  it("shows the worst victim of each fault, beside Kafka", () => {
    const failover = { date: "2026-03-04", machine: results.machine, versions: {} };
    const figures = { "failover crash ottla": { ottla: [90, 250, 80], kafka: [9_000, 9_500, 11_040] } };
    const page = filesOf({ ...results, failover, figures }, empty)["benchmarks.md"]!;
    expect(page).toContain("| Broker crashes, longest | **250** (11,000) |");
  });

  it("shows everyday work, with a column for an earlier release if there is one", () => {
    const figures = {
      "everyday-tls commits": { ottla: [600, 900], earlier: [400, 400], kafka: [500, 500] },
      "everyday-tls commits CPU": { ottla: [1_500], earlier: [2_800], kafka: [3_000] },
    };
    const pageWith = (earlier?: string): string => {
      const everyday = { date: "2026-03-04", machine: results.machine, versions: {}, earlier };
      return filesOf({ ...results, everyday, figures }, empty)["benchmarks.md"]!;
    };
    expect(pageWith()).toContain("| TLS: offset commits | 750 | 500 | **1.50** (1.20–1.80) | 1,500; 3,000 |");
    expect(pageWith("0.9.0")).toContain("| Per second | Ottla | Ottla 0.9.0 | Kafka |");
    expect(pageWith("0.9.0")).toContain("| 750 | 400 | 500 | **1.50** (1.20–1.80) | 1,500; 2,800; 3,000 |");
  });

  it("forgets the figures, warm-ups and repeated runs of a group that is measured again", () => {
    const stored = resultsWith({
      figures: { ...results.figures, "everyday plain": { ottla: [1] }, "everyday-tls plain": { ottla: [1] } },
      warmUps: [...results.warmUps, { ...results.warmUps[0]!, section: "everyday-delay" }],
      repeated: ["everyday, kafka: once", "fetch, ottla: once"],
    });
    expect(without(stored, "everyday")).toEqual({ ...results, repeated: ["fetch, ottla: once"] });
  });

  it("is refused if a marker is missing", () => {
    const page = empty.replace("<!-- fetch -->\n<!-- end -->", "<!-- fetch -->");
    expect(() => filesOf(results, page)).toThrow("needs the lines <!-- fetch --> and <!-- end -->");
  });
});
