// test: workers hand over tasks without repeating records, and keep their statuses true.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { TestWorker, untilAborted, valuesOf } from "../../test/connect/test-worker.ts";
import { temporaryFolder } from "../../test/support/folders.ts";
import { Cluster } from "../../testing/index.ts";
import { type Connector, sink, source } from "../connector.ts";
import { retriable } from "../errors.ts";
import { text } from "../options.ts";
import { configRecords } from "../state/config-state.ts";
import { statusRecord } from "../state/status-table.ts";

let cluster: Cluster;

beforeAll(async () => {
  cluster = await Cluster.start({ brokers: 1 });
});
afterAll(() => cluster?.[Symbol.asyncDispose]());

function member(group: string, connectors: Readonly<Record<string, Connector>>, settings = {}) {
  return TestWorker.start(cluster, connectors, {
    "group.id": group,
    "config.storage.topic": `${group}-configs`,
    "status.storage.topic": `${group}-status`,
    "status.storage.partitions": 1,
    "heartbeat.interval.ms": 50,
    ...settings,
  });
}

describe("a group of workers", () => {
  it("shows a task's warnings and last progress on every worker; the time outlasts a failure", async () => {
    let isBroken = false;
    const leaky = source({
      start: { isDone: false },
      async *read({ offset, warn }) {
        if (isBroken) throw new Error("broken");
        for (let n = 1; n <= 12; n++) warn(`leak ${n}`);
        if (!offset.isDone) yield { value: 1, offset: { isDone: true } };
      },
    });
    await using first = await member("notes", { leaky });
    await using second = await member("notes", { leaky });
    const startMs = Date.now();
    await first.put("leaky", { topic: "notes" });
    const warnings = Array.from({ length: 10 }, (_, n) => `leak ${n + 3}`);
    for (const worker of [first, second]) {
      await expect
        .poll(() => worker.tasks("leaky"))
        .toMatchObject([{ state: "RUNNING", warnings, last_progress: expect.any(String) }]);
    }
    const { last_progress } = (await first.tasks("leaky"))[0]!;
    expect(Date.parse(last_progress!)).toBeGreaterThanOrEqual(startMs);
    isBroken = true;
    await first.request("POST", "/connectors/leaky/restart?includeTasks=true");
    await expect
      .poll(async () =>
        (await second.tasks("leaky")).map((task) => [task.state, task.warnings, task.last_progress]),
      )
      .toEqual([["FAILED", undefined, last_progress]]);
  });

  it("starts the new tasks of a source only after the old ones have stored their offsets", async () => {
    const events: string[] = [];
    const mayEnd = Promise.withResolvers<void>();
    const tables = source({
      start: { next: 0 },
      partitions: () => [{ table: "a" }, { table: "b" }],
      async *read({ partition, offset, signal }) {
        events.push(`${partition.table} from ${offset.next}`);
        await untilAborted(signal);
        await mayEnd.promise;
        if (offset.next === 0) yield { value: partition.table, offset: { next: 1 } };
      },
    });
    const settings = { "task.shutdown.graceful.timeout.ms": 60_000 };
    await using first = await member("handover", { tables }, settings);
    await using second = await member("handover", { tables }, settings);
    await first.put("tables", { topic: "handover" });
    await expect.poll(() => events).toHaveLength(2);
    const { generation } = second.worker.herder;
    await first.put("tables", { topic: "handover", "tasks.max": 2 });
    await expect.poll(() => second.worker.herder.generation).toBeGreaterThan(generation);
    // Without the wait, the second task would have read its offsets by the time that these barriers pass.
    for (let round = 0; round < 10; round++) await second.worker.herder.state.offsetsOf("tables");
    mayEnd.resolve();
    await expect.poll(() => events.toSorted()).toEqual(["a from 0", "a from 1", "b from 0", "b from 1"]);
    expect((await valuesOf(cluster, "handover")).sort()).toEqual(["a", "b"]);
  });

  it("repeats nothing while workers come and go and tasks are restarted and reconfigured", async () => {
    const stored: string[] = [];
    const connectors = {
      counter: source({
        start: { next: 0 },
        partitions: () => [0, 1, 2].map((id) => ({ id })),
        async *read({ partition, offset }) {
          const value = `${partition.id}:${offset.next}`;
          yield { key: value, value, offset: { next: offset.next + 1 } };
        },
      }),
      store: sink({ write: (records) => void stored.push(...records.map(({ value }) => String(value))) }),
    };
    const progress = (): Promise<void> =>
      expect.poll(() => stored.length).toBeGreaterThan(stored.length + 100);
    await cluster.createTopic("churn", { partitions: 4 });
    const settings = { "offset.flush.interval.ms": 1_000 };
    await using first = await member("churn", connectors, settings);
    const configure = async (tasks: number): Promise<void> => {
      await first.put("counter", { topic: "churn", "poll.interval.ms": 10, "tasks.max": tasks });
      await first.put("store", { topics: "churn", "tasks.max": tasks });
      await progress();
    };
    await configure(2);
    {
      await using second = await member("churn", connectors, settings);
      await progress();
      await configure(3);
      for (const name of ["counter", "store"]) {
        await second.request("POST", `/connectors/${name}/restart?includeTasks=true`);
      }
      await progress();
    }
    await progress();
    await configure(1);
    await first.stop("counter");
    const written = (await valuesOf(cluster, "churn")) as string[];
    const ends = (await first.offsets("counter")) as { next: number }[];
    expect([new Set(written).size, ends.reduce((sum, { next }) => sum + next, 0)]).toEqual([
      written.length,
      written.length,
    ]);
    await expect.poll(() => new Set(stored).size).toBe(written.length);
    expect(stored).toHaveLength(written.length);
  }, 120_000);

  it("restarts tasks for includeTasks=True, as Python's clients write it", async () => {
    let starts = 0;
    const counted = sink({
      open: () => {
        starts++;
        return { write: () => {} };
      },
    });
    await using worker = await member("capitals", { counted });
    await worker.put("counted", { topics: "capitals" });
    await expect.poll(() => worker.state("counted")).toMatch(/^RUNNING/);
    const before = starts;
    expect(await worker.request("POST", "/connectors/counted/restart?includeTasks=True")).toMatchObject({
      tasks: [{ state: "RESTARTING" }],
    });
    await expect.poll(() => starts).toBeGreaterThan(before);
    const path = "/connectors/counted/restart?includeTasks=true&onlyFailed=True";
    expect(await worker.request("POST", path)).toMatchObject({ connector: { state: "RUNNING" } });
  });

  it("shows why a task is stalled on every worker, also after a late status overwrote it", async () => {
    const down = source({
      read: () => {
        throw retriable("the server is down");
      },
    });
    await using first = await member("stalls", { down });
    await using second = await member("stalls", { down });
    await first.put("down", { topic: "down" });
    const stalled = "RUNNING: could not read from the source, retrying: the server is down";
    for (const worker of [first, second]) await expect.poll(() => worker.state("down")).toBe(stalled);
    const late = {
      state: "UNASSIGNED",
      trace: null,
      workerId: "gone:1",
      generation: 0,
      version: null,
      warnings: [],
      lastProgressMs: null,
    } as const;
    await first.worker.herder.state.writeStatuses([statusRecord({ connector: "down", task: 0 }, late)]);
    await expect.poll(() => first.state("down")).toBe(stalled);
  });
});

describe("a worker", () => {
  const seen: string[] = [];
  const echo = source({
    options: { word: text("A word") },
    async *read({ options }) {
      seen.push(options.word);
      yield [];
    },
  });
  const config = { "connector.class": "echo", topic: "echo", "poll.interval.ms": 20 };

  it("restarts a task when a variable changes, unless config.action.reload is none", async () => {
    const folder = temporaryFolder();
    const file = join(folder, "words.properties");
    writeFileSync(file, "fixed=fixed-1\nlive=live-1\n");
    await using worker = await TestWorker.start(cluster, { echo });
    await worker.put("fixed", { ...config, word: `\${file:${file}:fixed}`, "config.action.reload": "none" });
    await worker.put("live", { ...config, word: `\${file:${file}:live}` });
    await expect.poll(() => seen).toEqual(expect.arrayContaining(["fixed-1", "live-1"]));
    writeFileSync(file, "fixed=fixed-2\nlive=live-2\n");
    await expect.poll(() => seen.filter((word) => word === "live-2").length).toBeGreaterThan(3);
    expect(seen).not.toContain("fixed-2");
  });

  it("does not resume the old tasks of a connector that was reconfigured while paused", async () => {
    await using worker = await TestWorker.start(cluster, { echo });
    await worker.put("echo", { ...config, word: "old" });
    await expect.poll(() => seen).toContain("old");
    await worker.request("PUT", "/connectors/echo/pause");
    await expect.poll(() => worker.state("echo")).toBe("PAUSED");
    await worker.put("echo", { ...config, word: "new" });
    seen.length = 0;
    await worker.request("PUT", "/connectors/echo/resume");
    await expect.poll(() => seen).toContain("new");
    expect(seen).not.toContain("old");
  });

  it("starts no task of a connector that is created as stopped or paused", async () => {
    await using worker = await TestWorker.start(cluster, { echo });
    for (const state of ["STOPPED", "PAUSED"]) {
      const body = { name: state, config: { ...config, word: state }, initial_state: state };
      await worker.request("POST", "/connectors", body);
      await expect
        .poll(() => worker.request("GET", `/connectors/${state}/status`))
        .toMatchObject({
          connector: { state },
          tasks: [],
        });
    }
  });

  it("fails a stored connector with a huge tasks.max, and limits the idle tasks of a sink", async () => {
    await using worker = await TestWorker.start(cluster, { idle: sink({ write() {} }) });
    const stored = { name: "idle", "connector.class": "idle", topics: "idle", "tasks.max": "2147483647" };
    await worker.worker.herder.state.writeConfigs([configRecords.connector("idle", stored)]);
    await expect
      .poll(() => worker.request("GET", "/connectors/idle/status"))
      .toMatchObject({
        connector: { state: "FAILED", trace: expect.stringContaining("no more than 1000") },
      });
    await worker.put("idle", { ...stored, "tasks.max": 1_000 });
    await expect.poll(() => worker.request("GET", "/connectors/idle/tasks")).toHaveLength(16);
  });
});

it("does not start the tasks that a deleted connector of the same name has left", async () => {
  const started: string[] = [];
  const slow = source({
    options: { from: text("Where it reads.") },
    start: {},
    async partitions() {
      await new Promise((resolve) => setTimeout(resolve, 500));
      return [{}];
    },
    async *read({ options, signal }) {
      started.push(options.from);
      yield { value: 1, offset: {} };
      await untilAborted(signal);
    },
  });
  await using worker = await member("leftovers", { slow });
  const old = { name: "slow", "connector.class": "slow", topic: "leftovers", "ottla.partitions": "[{}]" };
  await worker.worker.herder.state.writeConfigs(configRecords.tasks("slow", [{ ...old, from: "old" }]));
  await worker.put("slow", { topic: "leftovers", from: "new" });
  await expect.poll(() => started).toEqual(["new"]);
});
