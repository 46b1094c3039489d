// Reads the JSON of `ottla bench partitions --list`, `run` and `steady` into what the page draws.
// A saved file can come from anyone, so every field that is used is checked. Others are ignored.
import { list, nullable, refuse, type Shape, text, type ValueOf, whole } from "../input.ts";
import { ProblemError } from "../problem.ts";

type Fields = Readonly<Record<string, Shape<unknown>>>;

/** Like `object`, but a newer release may have added fields. */
function having<F extends Fields>(fields: F): Shape<{ [K in keyof F]: ValueOf<F[K]> }> {
  return (value, place) => {
    if (typeof value !== "object" || value === null) refuse(place, "an object");
    const given = value as Record<string, unknown>;
    const read = Object.entries(fields).map(([name, shape]) => [
      name,
      shape(given[name], `${place}.${name}`),
    ]);
    return Object.fromEntries(read);
  };
}

/** JSON has null for a figure that was not a number. */
const amount: Shape<number | null> = nullable((value, place) =>
  typeof value === "number" && value >= 0 && value < 1e15 ? value : refuse(place, "a number of at least 0"),
);
const spread = having({ median: amount });

const summary = having({
  recordsPerSecond: spread,
  megabytesPerSecond: spread,
  waits: nullable(having({ p50Ms: spread, p99Ms: spread })),
  cpuPercent: nullable(spread),
});

const point = having({
  partitions: whole(1),
  flush: text(100),
  sides: list(having({ name: text(200), summary: nullable(summary), failed: nullable(text()) }), 2),
});

const report = having({
  command: text(),
  date: text(100),
  ottla: text(100),
  machine: having({ cores: whole(), cpu: text(200), memoryGiB: amount }),
  load: having({
    recordBytes: whole(),
    recordsPerBatch: whole(),
    producers: whole(),
    consumers: whole(),
    replicas: whole(),
    acks: whole(-1, 1),
    codec: text(20),
    recordsPerSecond: amount,
    measureMs: amount,
  }),
  pairs: whole(),
  points: list(point, 200),
});

/** One system at one partition count. With several runs, each figure is their median. */
export interface Measured {
  readonly system: string;
  readonly flush: string;
  readonly partitions: number;
  readonly recordsPerSecond: number | null;
  readonly bytesPerSecond: number | null;
  readonly p50Ms: number | null;
  readonly p99Ms: number | null;
  readonly cpuPercent: number | null;
  readonly failed: string | null;
}

export type Setup = Omit<ValueOf<typeof report>, "points">;

export interface BenchmarkResult {
  readonly setup: Setup;
  readonly measured: readonly Measured[];
}

/** Each has lines of its own in the charts. */
const linesMax = 4;

export function readPoint(value: unknown): Measured[] {
  return measuredAt(point(value, "point"));
}

function measuredAt({ partitions, flush, sides }: ValueOf<typeof point>): Measured[] {
  return sides.map(({ name, summary: figures, failed }) => {
    const megabytes = figures?.megabytesPerSecond.median ?? null;
    return {
      system: name,
      flush,
      partitions,
      recordsPerSecond: figures?.recordsPerSecond.median ?? null,
      bytesPerSecond: megabytes === null ? null : megabytes * 1e6,
      p50Ms: figures?.waits?.p50Ms.median ?? null,
      p99Ms: figures?.waits?.p99Ms.median ?? null,
      cpuPercent: figures?.cpuPercent?.median ?? null,
      failed,
    };
  });
}

/** Throws ProblemError. */
export function readResult(json: string): BenchmarkResult {
  try {
    const { points, ...setup } = report(reportIn(json), "result");
    const measured = points.flatMap(measuredAt);
    const distinct = (of: (one: Measured) => unknown[]): number =>
      new Set(measured.map((one) => JSON.stringify(of(one)))).size;
    if (measured.length === 0) throw new Error("It has no measurements.");
    if (distinct((one) => [one.system, one.flush]) > linesMax)
      throw new Error(`It has more than ${linesMax} combinations of system and flush policy.`);
    if (distinct((one) => [one.system, one.flush, one.partitions]) < measured.length)
      throw new Error("It has the same measurement twice.");
    return { setup, measured };
  } catch (error) {
    const wanted = "Open a file that ottla bench partitions --list, run or steady has written with --save.";
    throw new ProblemError("invalid", `${(error as Error).message} ${wanted}`);
  }
}

function reportIn(json: string): unknown {
  let value: unknown;
  try {
    value = JSON.parse(json);
  } catch {
    throw new Error("This is not JSON.");
  }
  if (typeof value === "object" && value !== null && "points" in value) return value;
  throw new Error("This JSON has no measurements by partition count.");
}
