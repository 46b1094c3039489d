// test: offsets that are stored in pieces survive a crash at any record, and can be altered and reset.
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { realClientEnv } from "../../base/real/client-env.ts";
import { recordsOf, TestWorker, valuesOf } from "../../test/connect/test-worker.ts";
import { Cluster } from "../../testing/index.ts";
import { type SourceOffset, source } from "../connector.ts";
import { OffsetTable, type SourceOffsetRecord } from "../state/offset-table.ts";
import { OffsetStore } from "./offset-store.ts";

let cluster: Cluster;
let count = 0;

beforeAll(async () => {
  cluster = await Cluster.start({ brokers: 1 });
  await cluster.createTopic("stored", { partitions: 1 });
});
afterAll(() => cluster?.[Symbol.asyncDispose]());

const names = (length: number): string[] => Array.from({ length }, (_, at) => `"täble_${at}😀`);
const newStore = () => new OffsetStore(realClientEnv(), { bootstrap: cluster.bootstrap }, "stored", "c");

function tableOf(records: readonly SourceOffsetRecord[]): OffsetTable {
  const table = new OffsetTable();
  for (const { key, value } of records) table.apply(key, value);
  return table;
}

const liveKeys = (records: readonly SourceOffsetRecord[]): string[] =>
  [...new Map(records.map(({ key, value }) => [key, value]))].flatMap(([key, value]) => (value ? key : []));

describe("a store", () => {
  const text = names(10_000).join();
  const offsets: SourceOffset[] = [
    { at: 0 },
    { at: 1, text, list: names(9_000) },
    { at: 2n ** 60n, text: `${text}more`, list: names(9_000) },
    { at: 3, text: `other${text}` },
    { at: 4, text: "short" },
  ];

  it("leaves a complete offset wherever it stops, and its successor removes what is left over", async () => {
    const log: SourceOffsetRecord[] = [];
    const store = newStore();
    for (const offset of offsets)
      await store.write([{ partition: {}, offset }], (records) => void log.push(...records));
    expect(liveKeys(log)).toEqual(['["c",{}]']);
    for (let end = 1; end <= log.length; end++) {
      const written = log.slice(0, end);
      const [found] = tableOf(written).of("c");
      expect(found!.offset).toEqual(offsets[written.filter(({ key }) => key === '["c",{}]').length - 1]);
      await newStore().write([{ ...found!, offset: { at: 5 } }], (records) => void written.push(...records));
      expect(liveKeys(written)).toEqual(['["c",{}]']);
    }
  });

  it("continues after any failed write, and does not pile up pieces while it fails", async () => {
    for (let failing = 0; failing < 3; failing++) {
      const log: SourceOffsetRecord[] = [];
      const store = newStore();
      const write = (offset: SourceOffset, failsAt = -1, calls = 0) =>
        store.write([{ partition: {}, offset }], async (records) => {
          log.push(...records);
          if (calls++ === failsAt) throw new Error("no response");
        });
      await write(offsets[1]!);
      await expect(write(offsets[3]!, failing)).rejects.toThrow("no response");
      const { length } = liveKeys(log);
      await write(offsets[3]!, 0).catch(() => {});
      expect(liveKeys(log)).toHaveLength(length);
      await write(offsets[1]!);
      expect(tableOf(log).of("c")[0]!.offset).toEqual(offsets[1]);
    }
  });

  it("does not hide that a piece is missing", async () => {
    const log: SourceOffsetRecord[] = [];
    await newStore().write([{ partition: {}, offset: offsets[3]! }], (records) => void log.push(...records));
    const [found] = tableOf(log.slice(1)).of("c");
    expect([found!.offset, found!.isMalformed]).toEqual([{ at: 3 }, true]);
  });
});

/** Runs a source that emits the numbers below `limit`, and adds each to the end of a large field. */
async function run(large: SourceOffset, config = {}) {
  const name = `large-${count++}`;
  const topic = `${name}-offsets`;
  const input = { limit: 1 };
  const numbers = source({
    start: { next: 0, text: "", ...large },
    async *read({ offset }) {
      const { next, text } = offset;
      if (next < input.limit) yield { value: next, offset: { ...offset, next: next + 1, text: text + next } };
    },
  });
  const settings = { "offset.storage.topic": topic, "offset.storage.partitions": 5 };
  const worker = await TestWorker.start(cluster, { [name]: numbers }, settings);
  await worker.put(name, { topic: name, "poll.interval.ms": 20, ...config });
  const stored = async (from = topic) =>
    (await recordsOf(cluster, from))
      .map(({ key, value, partition }) => ({ key: String(key), value: value && String(value), partition }))
      .filter(({ key }) => key.startsWith(`["${name}"`));
  const reach = async (next: number): Promise<void> => {
    input.limit = next;
    await expect.poll(async () => ((await worker.offsets(name))[0] as SourceOffset)?.next).toBe(next);
  };
  return Object.assign(worker, { name, topic, stored, reach });
}

describe.each([
  { mode: "at least once", config: {} },
  { mode: "exactly once", config: { "exactly.once.support": "required" } },
  { mode: "to its own offsets topic", config: { "offsets.storage.topic": "own-offsets" } },
])("a source that writes $mode", { timeout: 90_000 }, ({ config }) => {
  it("stores little at each commit, and its offset can be read, altered and reset", async () => {
    const text = "0123456789".repeat(1_000_000);
    await using task = await run({ text }, config);
    const path = `/connectors/${task.name}`;
    await task.reach(1);
    await task.reach(3);
    await task.stop(task.name);
    const records = await task.stored();
    expect(records.reduce((sum, { value }) => sum + (value?.length ?? 0), 0)).toBeLessThan(
      text.length * 1.02,
    );
    expect(records.findLast(({ key }) => key.endsWith("{}]"))!.value!.length).toBeLessThan(100);
    expect(new Set(records.map(({ partition }) => partition)).size).toBe(1);

    const { offsets } = await task.request<{ offsets: { offset: SourceOffset }[] }>("GET", `${path}/offsets`);
    expect(offsets).toEqual([{ partition: {}, offset: { next: 3, text: `${text}012` } }]);
    const altered = { partition: {}, offset: { ...offsets[0]!.offset, next: 5 } };
    await task.request("PATCH", `${path}/offsets`, { offsets: [altered] });
    await task.request("PUT", `${path}/resume`);
    await task.reach(6);
    expect(await task.offsets(task.name)).toEqual([{ next: 6, text: `${text}0125` }]);
    expect(await valuesOf(cluster, task.name)).toEqual([0, 1, 2, 5]);

    await task.stop(task.name);
    await task.request("DELETE", `${path}/offsets`);
    expect(liveKeys([...(await task.stored()), ...(await task.stored("own-offsets"))])).toEqual([]);
  });

  it("leaves an offset that fits into a record as plain JSON when it stops", async () => {
    const text = "x".repeat(1_040_000);
    await using task = await run({ text }, config);
    await task.reach(2);
    await task.stop(task.name);
    const records = await task.stored();
    const key = `["${task.name}",{}]`;
    expect(liveKeys(records)).toEqual([key]);
    expect(JSON.parse(records.findLast((it) => it.key === key)!.value!)).toEqual({
      next: 2,
      text: `${text}01`,
    });
    expect(await valuesOf(cluster, task.name)).toEqual([0, 1]);
  });
});

it.for([
  ["RUNNING", {}],
  ["FAILED", { "exactly.once.support": "required" }],
] as const)("a task that cannot store its offset is %s with the remedy", async ([state, config]) => {
  await using task = await run(Object.fromEntries(names(100_000).map((name) => [name, 1])), config);
  await expect
    .poll(() => task.state(task.name))
    .toMatch(new RegExp(`^${state}: could not store offsets.*Raise max.message.bytes of ${task.topic}`));
});
