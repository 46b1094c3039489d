// test: blocks of the main thread: their cause, their metrics, and log lines that do not flood the log.
import { describe, expect, it } from "vitest";
import { MemoryMetrics } from "../memory/metrics.ts";
import type { Log, LogFields } from "../ports/log.ts";
import { attempt } from "./disk-file.ts";
import { during, type ThreadWork } from "./host.ts";
import { causeOf, StallLog, type ThreadStall, watchMainThread } from "./thread-watch.ts";

const idle: ThreadWork = {
  callsMs: 0,
  calls: 0,
  longestCallMs: 0,
  call: "",
  path: "",
  longestWorkMs: 0,
  work: "",
  about: "",
};

function stall(heldMs: number, more: Partial<ThreadStall> = {}, work: Partial<ThreadWork> = {}): ThreadStall {
  return { heldMs, endMs: heldMs, cpuMs: heldMs, gcMs: 0, ...more, work: { ...idle, ...work } };
}

function recorder() {
  const lines: { fields: LogFields; message: string }[] = [];
  const log: Log = {
    debug: () => {},
    info: () => {},
    error: () => {},
    warn: (fields, message) => void lines.push({ fields, message }),
    child: () => log,
  };
  return { lines, log, metrics: new MemoryMetrics() };
}

describe("the cause of a stall", () => {
  it("is the work that took more than half of it", () => {
    const call = { longestCallMs: 160, callsMs: 170, calls: 9, call: "write", path: "/d/0.log" };
    expect(causeOf(stall(300, { cpuMs: 5 }, call))).toBe("file-call");
    expect(causeOf(stall(400, { cpuMs: 390, gcMs: 210 }, call))).toBe("garbage-collection");
    expect(causeOf(stall(225, { cpuMs: 2, gcMs: 225 }))).toBe("no-cpu");
    const work = { work: "metadata", about: "3 records", longestWorkMs: 350 };
    expect(causeOf(stall(400, {}, { ...call, ...work }))).toBe("metadata");
    expect(causeOf(stall(300, {}, { callsMs: 200, calls: 900, longestCallMs: 2 }))).toBe("file-calls");
    expect(causeOf(stall(300, { cpuMs: 20 }))).toBe("no-cpu");
    expect(causeOf(stall(300))).toBe("unknown");
  });
});

describe("StallLog", () => {
  it("counts stalls from 10 ms on, and reports the longest of the last minute", () => {
    const { log, metrics, lines } = recorder();
    let nowMs = 0;
    const stalls = new StallLog({ log, metrics, nowMs: () => nowMs });
    stalls.add(stall(9));
    stalls.add(stall(150, { endMs: 1_000 }));
    stalls.add(stall(30, { endMs: 40_000 }));
    expect(metrics.value("ottla_main_thread_held_ms", { cause: "unknown" })).toBe(180);
    nowMs = 55_000;
    expect(metrics.value("ottla_main_thread_held_max_ms")).toBe(150);
    nowMs = 65_000;
    expect(metrics.value("ottla_main_thread_held_max_ms")).toBe(30);
    nowMs = 1e9;
    expect(metrics.value("ottla_main_thread_held_max_ms")).toBe(0);
    expect(lines).toEqual([]);
  });

  it("warns of stalls from 200 ms on, once in ten seconds with the longest", () => {
    const { log, metrics, lines } = recorder();
    const stalls = new StallLog({ log, metrics, nowMs: () => 0 });
    const call = { longestCallMs: 240, callsMs: 240, calls: 1, call: "write", path: "/d/0.log" };
    stalls.add(stall(250, { endMs: 1_000, cpuMs: 1 }, call));
    expect(lines).toHaveLength(1);
    expect(lines[0]!.message).toContain("a file-system call");
    expect(lines[0]!.fields).toMatchObject({ heldMs: 250, call: "write", path: "/d/0.log", callMs: 240 });
    for (const heldMs of [300, 900, 400]) stalls.add(stall(heldMs, { endMs: 2_000 + heldMs }));
    expect(lines).toHaveLength(1);
    stalls.advance(11_000);
    expect(lines).toHaveLength(2);
    expect(lines[1]!.fields).toMatchObject({ heldMs: 900, cause: "unknown", others: 2 });
    stalls.advance(60_000);
    expect(lines).toHaveLength(2);
  });
});

describe("watchMainThread", () => {
  it("names what blocks the thread", { timeout: 60_000 }, async () => {
    const { log, metrics } = recorder();
    watchMainThread({ log, metrics });
    // Other work of this thread may take more than half of the time, so this is repeated.
    const countedAfter = (cause: string, hold: () => void) =>
      expect.poll(
        () => {
          hold();
          return metrics.value("ottla_main_thread_held_ms", { cause });
        },
        { timeout: 20_000 },
      );
    await countedAfter("file-call", () =>
      attempt("/d/0.log", "write", () => block(100)),
    ).toBeGreaterThanOrEqual(100);
    await countedAfter("metadata", () =>
      during("metadata", "3 records", () => block(100)),
    ).toBeGreaterThanOrEqual(100);
    await countedAfter("no-cpu", () => block(100)).toBeGreaterThanOrEqual(100);
  });
});

/** Without using the CPU. */
function block(ms: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
}
