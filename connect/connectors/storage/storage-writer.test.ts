// test: the storage writer puts each record into exactly one file, whatever fails and whenever.
import { Readable } from "node:stream";
import fc from "fast-check";
import { parquetReadObjects } from "hyparquet";
import { afterEach, describe, expect, it } from "vitest";
import { struct } from "../../../test/connect/struct.ts";
import type { SinkContext } from "../../connector.ts";
import { RetriableError } from "../../errors.ts";
import { unstoredFlags } from "../../flags.ts";
import { configTexts, requireOptions } from "../../options.ts";
import type { SinkRecord } from "../../record.ts";
import { avroRecords } from "./avro-files.ts";
import { FileLayout, type StorageOptions, storageOptions } from "./file-layout.ts";
import { type FileStore, StorageWriter } from "./storage-writer.ts";

const { now } = Date;
afterEach(() => {
  Date.now = now;
});

function recordAt(offset: number, value: unknown = { id: offset }, partition = 0): SinkRecord {
  const origin = { topic: "t", partition, offset };
  const rest = { key: null, keySchema: null, valueSchema: null, headers: [] };
  return { ...origin, ...rest, origin, id: `t-${partition}-${offset}`, timestamp: offset * 1_000, value };
}

const range = (from: number, to: number): SinkRecord[] =>
  Array.from({ length: to - from }, (_, at) => recordAt(from + at));

/** A store and the committed offsets of two partitions, which outlive the writers. */
class World {
  readonly files = new Map<string, string>();
  readonly committed = [0, 1].map(() => ({ offset: 0, note: "" }));
  readonly rejected: number[] = [];
  readonly warnings: string[] = [];
  readonly problems: string[] = [];
  readonly flags = unstoredFlags((problem) => void this.problems.push(problem));
  nowMs = Date.UTC(2026, 0, 17, 8);
  /** The number of uploads that succeed before one fails. */
  uploadsLeft = Number.POSITIVE_INFINITY;
  canCommit = true;
  skipsBadRecords = true;
  /** The connector that the store names as the writer of all files. */
  writerOfFiles: string | undefined;
  writer!: StorageWriter;
  #finished = [0, 0];

  constructor() {
    Date.now = () => this.nowMs;
  }

  start(config: Record<string, unknown>, hasLastOffset = false): void {
    const options = requireOptions(storageOptions, configTexts(config));
    const context: Partial<SinkContext<StorageOptions>> = {
      options,
      connector: "lake",
      flags: this.flags,
      skipsBadRecords: this.skipsBadRecords,
      warn: (message) => void this.warnings.push(message),
      reject: async ({ offset }) => void this.rejected.push(offset),
      noteOf: (_topic, partition) => this.committed[partition]!.note,
      commit: async () => this.commit(),
    };
    const store: FileStore = {
      root: "/",
      stat: async (name) =>
        this.files.has(name) ? { size: this.files.get(name)!.length, writer: this.writerOfFiles } : null,
      read: async (name) => Buffer.from(this.files.get(name)!, "latin1"),
      list: async ({ prefix }) => [...this.files.keys()].filter((name) => name.startsWith(prefix)),
      write: async ({ name }, content, mayReplace) => {
        if (!mayReplace && this.files.has(name)) return false;
        // The worse kind of failure: the file is stored, and the response is lost.
        this.files.set(name, Buffer.from(content).toString("latin1"));
        if (this.uploadsLeft-- === 0) throw new RetriableError("the store is down");
        return true;
      },
      [Symbol.dispose]() {},
    };
    const layout = new FileLayout(options, { hasLastOffset, escape: String, problemOf: () => null }, null);
    this.#finished = this.committed.map(({ offset }) => offset);
    this.writer = new StorageWriter(context as SinkContext<StorageOptions>, layout, store);
  }

  async write(records: readonly SinkRecord[]): Promise<void> {
    await this.writer.write(records);
    for (const { partition, offset } of records) this.#finished[partition] = offset + 1;
  }

  commit(): void {
    for (const partition of this.canCommit ? [0, 1] : []) {
      const safe = this.writer.safe("t", partition);
      if (safe === null) continue;
      const offset = Number.isFinite(safe) ? safe : this.#finished[partition]!;
      this.committed[partition] = { offset, note: this.writer.note("t", partition) };
    }
  }

  /** The ids in each file, by the last part of its name. */
  get ids(): Record<string, number[]> {
    const idsOf = (text: string): number[] => [...text.matchAll(/"id":(\d+)/g)].map(([, id]) => Number(id));
    return Object.fromEntries(
      [...this.files].map(([name, text]) => [name.slice("topics/t/".length), idsOf(text)]),
    );
  }
}

const partitioners = [
  {},
  { "partitioner.class": "FieldPartitioner", "partition.field.name": "kind" },
  { "partitioner.class": "TimeBasedPartitioner", "path.format": "HH/mm" },
  { "partitioner.class": "TimeBasedPartitioner", "path.format": "ss", "timestamp.extractor": "Record" },
];

const rules = fc.record({
  "flush.size": fc.integer({ min: 1, max: 9 }),
  "rotate.interval.ms": fc.constantFrom(-1, 3_000),
  "rotate.schedule.interval.ms": fc.constant(30_000),
  "max.buffered.bytes": fc.constantFrom(700, 100_000),
});

const step = fc.record({
  partition: fc.nat(1),
  count: fc.nat(8),
  passedMs: fc.constantFrom(0, 0, 20_000, 70_000),
  uploadsLeft: fc.constantFrom(-1, -1, 0, 1, 3),
  canCommit: fc.constantFrom(true, true, false),
  commitsAfter: fc.boolean(),
  restartsWith: fc.option(rules, { freq: 2 }),
});

const total = 40;
/** Transforms drop some records, and some are tombstones, which are bad records. */
const isDropped = (offset: number): boolean => offset % 7 === 3;
const isBad = (offset: number): boolean => offset % 11 === 5;

function logOf(partition: number, from: number, to: number): SinkRecord[] {
  return range(from, to)
    .filter(({ offset }) => !isDropped(offset))
    .map(({ offset }) =>
      recordAt(
        offset,
        isBad(offset) ? null : { id: partition * total + offset, kind: offset % 3 },
        partition,
      ),
    );
}

const goodIds = (partition: number, to: number): number[] =>
  logOf(partition, 0, to).flatMap(({ value }) => (value as { id: number } | null)?.id ?? []);

it("puts each record into exactly one file, through crashes, lost commits and changed rules", async () => {
  const scenario = fc.tuple(
    fc.constantFrom(...partitioners),
    fc.boolean(),
    rules,
    fc.array(step, { maxLength: 30, size: "max" }),
  );
  await fc.assert(
    fc.asyncProperty(scenario, async ([partitioner, hasLastOffset, firstRules, steps]) => {
      const world = new World();
      let positions = [0, 0];
      const restart = (given: object): void => {
        world.start({ ...partitioner, ...given }, hasLastOffset);
        positions = world.committed.map(({ offset }) => offset);
      };
      restart(firstRules);
      for (const { partition, count, passedMs, commitsAfter, restartsWith, ...faults } of steps) {
        Object.assign(world, faults, { nowMs: world.nowMs + passedMs });
        const end = Math.min(total, positions[partition]! + count);
        const records = logOf(partition, positions[partition]!, end);
        positions[partition] = end;
        const failure = await world.write(records).catch(async (error) => {
          if (restartsWith !== null || !(error instanceof RetriableError)) return error;
          return await world.write(records).catch((again) => again);
        });
        if (failure === undefined)
          await world.writer.tick().catch((error) => expect(error.name).toBe("RetriableError"));
        else expect(failure.message).toMatch(/is down|max.buffered.bytes/);
        if (commitsAfter) world.commit();
        const stored = new Set(Object.values(world.ids).flat());
        expect(
          goodIds(partition, world.committed[partition]!.offset).filter((id) => !stored.has(id)),
        ).toEqual([]);
        if (failure !== undefined || restartsWith !== null) restart(restartsWith ?? firstRules);
      }
      Object.assign(world, { uploadsLeft: -1, canCommit: true });
      await world.write([0, 1].flatMap((partition) => logOf(partition, positions[partition]!, total)));
      world.nowMs += 30_000;
      await world.writer.tick();
      const ids = Object.values(world.ids).flat();
      expect(ids.sort((a, b) => a - b)).toEqual([...goodIds(0, total), ...goodIds(1, total)]);
    }),
    { numRuns: 100 },
  );
});

describe("a writer", () => {
  it("uploads nothing before the end of the file is committed", async () => {
    const world = new World();
    world.start({ "flush.size": 2 });
    world.canCommit = false;
    await world.write(range(0, 3));
    expect(world.ids).toEqual({});
    world.canCommit = true;
    await world.writer.tick();
    expect(world.ids).toEqual({ "partition=0/t+0+0000000000.json": [0, 1] });
    expect(world.writer.safe("t", 0)).toBe(2);
  });

  it("commits a stored file although the same write fails for another partition", async () => {
    const world = new World();
    world.start({ "flush.size": 1 });
    world.uploadsLeft = 1;
    await expect(world.write([recordAt(0), recordAt(0, { id: 1 }, 1)])).rejects.toThrow("down");
    world.commit();
    expect(world.committed).toEqual([
      { offset: 1, note: "cuts=" },
      { offset: 0, note: "cuts=1 from=0" },
    ]);
  });

  it("waits for a commit instead of failing when its buffers are full", async () => {
    const world = new World();
    world.start({ "flush.size": 100, "max.buffered.bytes": 150 });
    world.canCommit = false;
    await world.write(range(0, 2));
    await expect(world.write(range(2, 4))).rejects.toThrow(RetriableError);
    world.canCommit = true;
    await world.write(range(2, 4));
    expect(Object.values(world.ids).flat()).toEqual([0, 1, 2, 3]);
  });

  it("keeps its note short, however many files a batch fills", async () => {
    const world = new World();
    world.start({ "flush.size": 1, "partitioner.class": "DailyPartitioner" });
    world.uploadsLeft = 70;
    await expect(world.write(range(0, 400))).rejects.toThrow("down");
    expect(world.committed[0]!.note.length).toBeLessThan(2_000);
    await world.write(range(0, 400));
    expect(Object.values(world.ids).flat()).toEqual(range(0, 400).map(({ offset }) => offset));
  });

  it("continues from a note with a single cut, and replaces the files that followed it", async () => {
    const world = new World();
    world.committed[0] = { offset: 10, note: "cut=12" };
    world.files.set("topics/t/partition=0/t+0+0000000010.json", "in another form");
    world.files.set("topics/t/partition=0/t+0+0000000012.json", "in another form");
    world.start({ "flush.size": 3 });
    await world.write(range(10, 15));
    expect(Object.values(world.ids)).toEqual([
      [10, 11],
      [12, 13, 14],
    ]);
  });

  it("never replaces the files of a recreated topic, also after a restart", async () => {
    const world = new World();
    world.start({ "flush.size": 2 });
    await world.write(range(0, 2));
    // The consumer resets an offset that is out of range, and its note is still there.
    world.committed[0] = { offset: 0, note: "cuts=2 from=1" };
    for (const _attempt of [1, 2]) {
      world.start({ "flush.size": 2 });
      await world.write([recordAt(0, { id: 7 }), recordAt(1, { id: 8 })]);
      world.commit();
    }
    expect([Object.values(world.ids), world.problems]).toEqual([
      [[0, 1]],
      [expect.stringContaining("recreated")],
    ]);
  });

  it("holds back only the partition with a conflict, until the old file is gone", async () => {
    const world = new World();
    const name = "topics/t/partition=0/t+0+0000000000.json";
    world.files.set(name, "old");
    world.start({ "flush.size": 1, "max.buffered.bytes": 150 });
    for (const offset of [0, 1, 2]) await world.write([recordAt(offset), recordAt(offset, { id: 9 }, 1)]);
    world.commit();
    expect([world.committed.map(({ offset }) => offset), ...world.flags.ids]).toEqual([
      [0, 3],
      "held-partition:t-0",
    ]);
    world.files.delete(name);
    world.start({ "flush.size": 1 });
    await world.write(range(0, 3));
    expect([Object.values(world.ids).flat(), ...world.flags.ids]).toEqual([[9, 9, 9, 0, 1, 2]]);
  });

  it("skips no record when the offsets go back while it runs", async () => {
    const world = new World();
    world.start({ "flush.size": 2 });
    await world.write(range(10, 13));
    await world.write(range(0, 2));
    expect(Object.values(world.ids).flat()).toEqual([10, 11, 0, 1]);
    expect(world.warnings).toEqual([expect.stringContaining("went back")]);
  });

  it("writes the largest files early when memory is short", async () => {
    const world = new World();
    world.start({ "flush.size": 1_000, "max.buffered.bytes": 1_000 });
    await world.write([recordAt(0, { id: 99 }, 1), ...range(0, 5)]);
    expect(world.ids).toEqual({});
    await world.write(range(5, 9));
    expect(Object.keys(world.ids)).toEqual(["partition=0/t+0+0000000000.json"]);
  });

  it("rotates by the records' time, and on a schedule that starts at local midnight", async () => {
    const world = new World();
    const schedule = { "rotate.schedule.interval.ms": 3_600_000, timezone: "Asia/Kolkata" };
    world.start({ "flush.size": 100, "rotate.interval.ms": 2_000, ...schedule });
    await world.write(range(0, 3));
    world.nowMs += 29 * 60_000;
    await world.writer.tick();
    expect(Object.values(world.ids)).toEqual([[0, 1]]);
    world.nowMs += 60_000;
    await world.writer.tick();
    expect(Object.values(world.ids)).toEqual([[0, 1], [2]]);
  });

  it("keeps partitions apart that a transform routes to one topic", async () => {
    const world = new World();
    world.start({ "flush.size": 1 });
    await world.write([0, 1].map((at) => ({ ...recordAt(0, { id: at }, at), topic: "all", partition: 0 })));
    expect(world.ids).toEqual({
      "partition=0/t+0+0000000000.json": [0],
      "partition=1/t+1+0000000000.json": [1],
    });
    expect(world.warnings[0]).toContain("renames the topic");
  });

  it("rejects a bad record once, although the write is retried", async () => {
    const world = new World();
    world.start({ "flush.size": 2 });
    world.uploadsLeft = 0;
    const records = [recordAt(0), recordAt(1, { at: new Date(Number.NaN) }), recordAt(2)];
    await world.write(records).catch(() => world.write(records));
    expect([world.rejected, Object.values(world.ids)]).toEqual([[1], [[0, 2]]]);
  });

  it("writes keys and headers beside the values, and the keys of tombstones apart", async () => {
    const world = new World();
    const parts = {
      "store.kafka.keys": true,
      "store.kafka.headers": true,
      "behavior.on.null.values": "write",
    };
    world.start({ "flush.size": 2, ...parts });
    const headers = [{ key: "h", value: 1, schema: null }];
    await world.write([
      { ...recordAt(0), key: "a", headers },
      { ...recordAt(1, null), key: "b" },
    ]);
    expect(Object.fromEntries(world.files)).toEqual({
      "topics/t/partition=0/t+0+0000000000.json": '{"id":0}\n',
      "topics/t/partition=0/t+0+0000000000.keys.json": '"a"\n',
      "topics/t/partition=0/t+0+0000000000.headers.json": '[{"key":"h","value":"1"}]\n',
      "topics/t/tombstone/t+0+0000000001.keys.json": '"b"\n',
      "topics/t/tombstone/t+0+0000000001.headers.json": "[]\n",
    });
  });

  it("by default writes the key of a tombstone that follows no delete event, also in a replay", async () => {
    const world = Object.assign(new World(), { skipsBadRecords: false, uploadsLeft: 0 });
    const values = [{ op: "d", before: { id: 0 } }, null, null, { id: 3 }];
    const records = values.map((value, offset) => ({ ...recordAt(offset, value), key: { id: offset } }));
    world.start({ "flush.size": 3 });
    await expect(world.write(records)).rejects.toThrow("the store is down");
    world.start({ "flush.size": 3 });
    await world.write(records);
    expect(world.ids).toEqual({
      "partition=0/t+0+0000000000.json": [0, 3],
      "_deletes/t+0+0000000002.keys.json": [2],
    });
    expect([world.warnings[0], world.problems]).toEqual([expect.stringContaining("_deletes"), []]);
  });

  it.each([
    [{ "behavior.on.null.values": "ignore" }, false, []],
    [{ "behavior.on.null.values": "fail" }, false, [0]],
    [{}, true, [0]],
  ])("writes no tombstone with %o, and skipping of bad records %s", async (options, skips, rejected) => {
    const world = Object.assign(new World(), { skipsBadRecords: skips });
    world.start({ "flush.size": 1, ...options });
    await world.write([{ ...recordAt(0, null), key: "a" }]);
    expect([world.ids, world.rejected, world.warnings]).toEqual([{}, rejected, []]);
  });

  it("with NONE starts a new Parquet file when the schema changes, and only then", async () => {
    const world = new World();
    world.start({ "flush.size": 4, "format.class": "ParquetFormat", "schema.compatibility": "NONE" });
    const types = ["int32", "int32", "int64", "int32"] as const;
    await world.write(types.map((type, offset) => ({ ...recordAt(offset, 1), valueSchema: { type } })));
    expect(Object.keys(world.ids)).toEqual([0, 2, 3].map((at) => `partition=0/t+0+000000000${at}.parquet`));
  });
});

describe.each(["ParquetFormat", "AvroFormat"])("alternating schemas in %s", (format) => {
  const id = { type: "int32" } as const;
  const tags = (fields: Parameters<typeof struct>[0]) => ({ type: "array", items: struct(fields) }) as const;
  const schemas = [
    { ...struct({ id, tags: tags({ n: id }) }), version: 1 },
    { ...struct({ id, tags: tags({ n: id, note: { type: "string", default: "none" } }) }), version: 2 },
  ];
  const row = (at: number, note?: string) => ({ id: at, tags: [{ n: at, ...(note && { note }) }] });
  const records = [0, 1, 2, 3].map((at) => ({
    ...recordAt(at, row(at, at % 2 === 1 ? "set" : undefined)),
    valueSchema: schemas[at % 2]!,
  }));
  const config = { "flush.size": 4, "format.class": format };
  async function rowsIn(text: string): Promise<unknown[]> {
    const bytes = new Uint8Array(Buffer.from(text, "latin1"));
    if (format === "ParquetFormat") return await parquetReadObjects({ file: bytes.buffer });
    return (await Array.fromAsync(avroRecords(Readable.from([bytes])))).flat().map(({ value }) => value);
  }

  it.each([
    [
      {},
      [
        [row(0), row(2)],
        [row(1, "set"), row(3, "set")],
      ],
    ],
    [{ "schema.compatibility": "BACKWARD" }, [[row(0)], [row(1, "set"), row(2, "none"), row(3, "set")]]],
    [
      { "schema.compatibility": "FORWARD" },
      [
        [row(0), row(2)],
        [row(1, "set"), row(3, "set")],
      ],
    ],
  ])("share files with %j, also after a crash and after a reset", async (more, expected) => {
    const world = new World();
    world.start({ ...config, ...more }, true);
    world.uploadsLeft = 0;
    await expect(world.write(records)).rejects.toThrow("down");
    for (const _attempt of ["replay", "reset"]) {
      world.start({ ...config, ...more }, true);
      await world.write(records);
      world.committed[0] = { offset: 0, note: "" };
    }
    expect([await Promise.all([...world.files.values()].map(rowsIn)), world.problems]).toEqual([
      expected,
      [],
    ]);
  });

  it("are not merged when a round is replayed that was written without merging", async () => {
    const world = new World();
    world.committed[0] = { offset: 0, note: "cuts=4 from=0" };
    world.start(config);
    await world.write(records);
    expect(world.files.size).toBe(4);
  });

  it("are projected to an older version only if that loses no value", async () => {
    const world = new World();
    world.start({ ...config, "flush.size": 2, "schema.compatibility": "FORWARD" });
    await world.write([records[0]!, { ...records[1]!, value: row(1) }]);
    expect(await Promise.all([...world.files.values()].map(rowsIn))).toEqual([[row(0), row(1)]]);
  });

  it("keep a file of their own if they cannot be projected", async () => {
    const world = new World();
    world.start({ ...config, "flush.size": 2, "schema.compatibility": "FULL" });
    const valueSchema = { ...struct({ id, other: id }), version: 2 };
    await world.write([{ ...recordAt(0, { id: 0, other: 1 }), valueSchema }, records[2]!]);
    expect([world.files.size, world.rejected]).toEqual([2, []]);
  });
});

it("keeps other files after its offset was reset to one above zero, unless told to overwrite", async () => {
  const world = new World();
  world.start({ "flush.size": 2 });
  await world.write(range(0, 4));
  world.committed[0] = { offset: 2, note: "" };
  for (const _attempt of [1, 2]) {
    world.start({ "flush.size": 3, "behavior.on.existing.files": "fail" });
    await expect(world.write(range(2, 5))).rejects.toMatchObject({ name: "ConfigError" });
    world.commit();
  }
  expect(Object.values(world.ids).flat()).toEqual([0, 1, 2, 3]);
  world.start({ "flush.size": 3, "behavior.on.existing.files": "overwrite" });
  await world.write(range(2, 5));
  expect(Object.values(world.ids).flat()).toEqual([0, 1, 2, 3, 4]);
});

it.for([
  [false, 1, 2],
  [true, 0, 4],
  [true, 3, 1],
] as const)("repeats no record under a free name after a reset (%#)", async ([hasLast, offset, size]) => {
  const world = new World();
  world.start({ "flush.size": 2 }, hasLast);
  await world.write(range(0, 4));
  world.committed[0] = { offset, note: "" };
  for (const _attempt of [1, 2]) {
    world.start({ "flush.size": size }, hasLast);
    await world.write(range(offset, 4));
    expect(world.problems).toEqual([expect.stringContaining("already exists with offsets of")]);
    world.commit();
  }
  // The same files may be written again.
  world.committed[0] = { offset: 0, note: "" };
  world.start({ "flush.size": 2 }, hasLast);
  await world.write(range(0, 6));
  expect(Object.values(world.ids).flat()).toEqual([0, 1, 2, 3, 4, 5]);
});

it("keeps a file that appears between its claim and its upload, also after a restart", async () => {
  const world = new World();
  const commit = world.commit.bind(world);
  world.commit = () => {
    commit();
    if (world.files.size === 0) world.files.set("topics/t/partition=0/t+0+0000000000.json", "other");
  };
  for (const _attempt of [1, 2]) {
    world.start({ "flush.size": 2 });
    await world.write(range(0, 2));
    expect(world.problems).toEqual([expect.stringContaining("another connector")]);
  }
  expect([...world.files.values()]).toEqual(["other"]);
});

it.for([
  ["lake", '{"id":0}\n'],
  ["twin", "other"],
])("finds a file of %s under a name that it claimed before a crash", async ([writer, expected]) => {
  const world = new World();
  world.committed[0] = { offset: 0, note: "cuts=1 from=0" };
  world.files.set("topics/t/partition=0/t+0+0000000000.json", "other");
  world.writerOfFiles = writer;
  world.start({ "flush.size": 2 });
  await world.write(range(0, 1)).catch(() => {});
  expect([...world.files.values()]).toEqual([expected]);
});
