// test: the load that options describe, and the flush policy for the systems of a comparison.
import { describe, expect, it } from "vitest";
import { UsageError } from "../usage-error.ts";
import { byteSize, flushOfAll, type LoadOptions, loadShapeOf, type RunningSystem } from "./load-shape.ts";

const options: LoadOptions = {
  recordSize: 1_000,
  batchSize: 16_384,
  codec: "none",
  producers: 4,
  depth: 1,
  consumers: 0,
  replicas: 3,
  acks: "all",
};
const times = { warmupMs: 1_000, measureMs: 2_000 };
const shapeOf = (more: Partial<LoadOptions>) => loadShapeOf({ ...options, ...more }, times, "flights.csv");

describe("sizes", () => {
  it("are bytes, KiB or MiB", () => {
    const texts = ["1", "1000", "16KiB", "16 kib", "64k", "1MiB", "2m", "10B"];
    expect(texts.map(byteSize)).toEqual([1, 1_000, 16_384, 16_384, 65_536, 2 ** 20, 2 ** 21, 10]);
  });

  it("are refused otherwise", () => {
    for (const text of ["", "0", "-1", "1.5k", "k", "1GB", "1x", "101MiB", "1e3"]) {
      expect(byteSize(text), text).toBeNull();
    }
  });
});

describe("a load", () => {
  it("is as typed, with as many records as fit into a batch", () => {
    expect(shapeOf({})).toEqual({
      recordBytes: 1_000,
      recordsPerBatch: 16,
      codec: "none",
      producers: 4,
      depth: 1,
      consumers: 0,
      isGroup: false,
      replicas: 3,
      contentFile: "flights.csv",
      recordsPerSecond: null,
      acks: -1,
      ...times,
    });
    expect(shapeOf({ batchSize: 1 }).recordsPerBatch).toBe(1);
    expect(shapeOf({ recordsPerBatch: 7 }).recordsPerBatch).toBe(7);
    expect(shapeOf({ acks: "0" }).acks).toBe(0);
    expect(shapeOf({ acks: "1", rate: 50, content: "own.txt" })).toMatchObject({
      acks: 1,
      recordsPerSecond: 50,
      contentFile: "own.txt",
    });
    expect(shapeOf({ consumers: 2, group: true })).toMatchObject({ consumers: 2, isGroup: true });
  });

  it("is wrong usage where it does not fit together", () => {
    expect(() => shapeOf({ group: true })).toThrow(UsageError);
    expect(() => shapeOf({ recordsPerBatch: 200_000 })).toThrow(/at most 104856576 fit into a request/);
  });

  it("has no batch that is larger than a request", () => {
    const mebibytes = 100 * 2 ** 20;
    expect(shapeOf({ batchSize: mebibytes, recordSize: 2 ** 20 }).recordsPerBatch).toBe(99);
    expect(() => shapeOf({ recordSize: mebibytes })).toThrow(UsageError);
    expect(() => shapeOf({ recordSize: 2 ** 20, recordsPerBatch: 100 })).toThrow(UsageError);
  });
});

const ottla = (bootstrap: string, flushPolicy: string | null): RunningSystem => {
  return { system: "ottla", bootstrap, flushPolicy };
};
const kafka: RunningSystem = { system: "kafka", bootstrap: "k:9092", flushPolicy: null };
const both = ["os", "durable"];

describe("how systems flush", () => {
  it("is the requested one unless an Ottla cluster is running", () => {
    expect(flushOfAll([], null, both)).toEqual(both);
    expect(flushOfAll([kafka], ["durable"], both)).toEqual(["durable"]);
  });

  it("is that of the cluster that runs, measured first or beside another", () => {
    expect(flushOfAll([ottla("a:1", "os")], null, both)).toEqual(["os"]);
    expect(flushOfAll([kafka, ottla("a:1", "os")], ["os"], both)).toEqual(["os"]);
    expect(flushOfAll([ottla("a:1", "durable"), ottla("b:1", "durable")], null, both)).toEqual(["durable"]);
  });

  it.each([
    [[ottla("a:1", "durable"), ottla("b:1", "os")], null, "a:1 flushes durable and the one at b:1 os"],
    [[ottla("b:1", "os")], ["durable"], "--flush durable: the cluster at b:1 runs with os"],
    [[ottla("b:1", "os")], both, "--flush os,durable"],
    [[ottla("a:1", null)], null, "the brokers at a:1 have different flush policies"],
  ])("is refused where it differs: %j", (running, requested, text) => {
    expect(() => flushOfAll(running, requested, both)).toThrow(UsageError);
    expect(() => flushOfAll(running, requested, both)).toThrow(text);
  });
});
