// test: slow disk calls under load, on the real disk of one of three brokers: strace delays its system
// calls. The cluster continues, no acknowledged record is lost, and afterwards all replicas agree. Skipped,
// with a message, if strace cannot attach.
import { readFileSync } from "node:fs";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { skipWhen } from "../parts/missing.ts";
import { DiskFaultCluster } from "./disk-fault-cluster.ts";
import { InjectedCalls, missingStrace } from "./system-calls.ts";

/** Whether a tracer is attached to the process. */
function isTraced(pid: number): boolean {
  return !/^TracerPid:\s+0$/m.test(readFileSync(`/proc/${pid}/status`, "utf8"));
}

describe("slow disk calls", skipWhen(missingStrace), () => {
  let disk: DiskFaultCluster;

  beforeAll(async () => {
    disk = await DiskFaultCluster.start({ canFail: false });
  }, 90_000);

  afterAll(async () => {
    await disk?.[Symbol.asyncDispose]();
  }, 60_000);

  it.each<[string, string, number]>([
    ["fsync takes 300 ms", "fsync,fdatasync", 300],
    ["fsync takes 2 s", "fsync,fdatasync", 2_000],
    ["writes take 50 ms and block the broker", "pwrite64", 50],
    ["renames and opens take 100 ms", "rename,open,openat", 100],
  ])("%s: the cluster continues, and nothing is lost", { timeout: 180_000 }, async (_, calls, delayMs) => {
    const target = await disk.begin();
    const { process } = disk;
    const { pid } = process;
    const injected = await InjectedCalls.begin({ pid, calls, what: `delay_enter=${delayMs * 1_000}` });
    let count = 0;
    try {
      expect(isTraced(pid)).toBe(true);
      await target.load.progress(600);
      await disk.until("calls were delayed", () => injected.count > 2);
    } finally {
      count = await injected.release();
    }
    expect(count).toBeGreaterThan(0);
    expect(isTraced(pid)).toBe(false);
    await target.load.progress(300);
    await disk.expectAgreement(target);
    expect(process.exit).toBe(null);
  });
});
