// test: the progress line, on a terminal and in a file.
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { leftMs, type ProgressState, progressText, shareDone, spanText } from "../output/amounts.ts";
import { ProgressBar } from "./progress-bar.ts";

const state: ProgressState = {
  runs: 4,
  runsDone: 1,
  plannedRunMs: 10_000,
  doneMs: 20_000,
  elapsedMs: 5_000,
  name: "Ottla, 6 partitions",
  phase: "measuring",
  rate: { recordsPerSecond: 12_345, megabytesPerSecond: 12.345 },
  warming: "",
};

describe("progress", () => {
  it("estimates the time that is left from the finished runs", () => {
    expect(shareDone(state)).toBe(0.312_5);
    expect(leftMs(state)).toBe(55_000);
    expect(leftMs({ ...state, runsDone: 0 })).toBe(35_000);
    expect(progressText(state, 200)).toBe(
      "[######--------------] 31%  55 s left  Ottla, 6 partitions: measuring  12,345 records/s, 12.3 MB/s",
    );
  });

  it("is cut to fit, and never done before it is", () => {
    expect(progressText(state, 30)).toBe("[######--------------] 31%  55");
    const late = { ...state, runsDone: 3, doneMs: 30_000, elapsedMs: 99_000 };
    expect(shareDone(late)).toBeLessThan(1);
    expect(leftMs(late)).toBe(0);
    const over = { ...state, runsDone: 4, name: "", phase: "", rate: null };
    expect(progressText(over, 80)).toBe("[####################]100%  done");
  });

  it("says what is warmed, and how long the runs take after that", () => {
    const warming = "Apache Kafka warms up with 16 KiB batches: 40 s of at most 300 s, 12.3 MB/s";
    expect(progressText({ ...state, runsDone: 0, elapsedMs: 0, warming }, 200)).toBe(
      `[--------------------]  0%  ${warming}  then 40 s`,
    );
  });

  it("shows spans of time in one or two units", () => {
    const spans = [0, 900, 45_000, 60_000, 200_000, 3_600_000, 3_900_000].map(spanText);
    expect(spans).toEqual(["0 s", "1 s", "45 s", "1 min", "3 min 20 s", "1 h", "1 h 5 min"]);
  });
});

describe("the bar", () => {
  beforeEach(() => void vi.useFakeTimers());
  afterEach(() => void vi.useRealTimers());

  const shown = (isTTY: boolean): { written: string[]; bar: ProgressBar } => {
    const written: string[] = [];
    const write = (text: string | Uint8Array): boolean => written.push(String(text)) > 0;
    return { written, bar: new ProgressBar({ write, isTTY, columns: 60 }) };
  };

  it("is one line of a terminal, below what is said, and goes at the end", () => {
    const { written, bar } = shown(true);
    bar.begin(2, 1_000);
    bar.runBegins("Ottla");
    vi.advanceTimersByTime(200);
    bar.log("kafka is slow");
    bar.runEnds();
    bar.end();
    vi.advanceTimersByTime(10_000);
    expect(written).toHaveLength(4);
    expect(written.every((text) => text.startsWith("\r\x1b[K"))).toBe(true);
    expect(written[0]).toContain("Ottla");
    expect(written[0]!.length).toBeLessThan(60 + 4);
    expect(written[1]).toBe("\r\x1b[Kkafka is slow\n");
    expect(written[2]).toContain("Ottla");
    expect(written[3]).toBe("\r\x1b[K");
  });

  it("is a plain line now and then elsewhere", () => {
    const { written, bar } = shown(false);
    bar.begin(1, 20_000);
    vi.advanceTimersByTime(5_000);
    bar.warming("Ottla warms up");
    vi.advanceTimersByTime(5_000);
    bar.runBegins("Ottla");
    bar.phase("measuring");
    vi.advanceTimersByTime(11_000);
    bar.end();
    expect(written).toHaveLength(4);
    const [starting, warming, ...measuring] = written;
    expect(starting).toMatch(/starting the clusters {2}then 20 s\n$/);
    expect(warming).toMatch(/Ottla warms up {2}then 20 s\n$/);
    for (const text of measuring) expect(text).toMatch(/^\[[#-]{20}\].* left {2}Ottla: measuring\n$/);
  });
});
