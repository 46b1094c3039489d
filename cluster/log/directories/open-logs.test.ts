// test: how much a busy directory leaves for a recovery to read.
import { expect, it } from "vitest";
import type { PartitionLog } from "../partition-log.ts";
import { OpenLogs } from "./open-logs.ts";

const MiB = 1024 * 1024;

it("a directory that stays busy snapshots its longest tails until no more than 128 MiB are left", () => {
  const logs = new OpenLogs();
  const tailsMiB = [0, 0, 0];
  const directory = { backlog: { isSlow: false }, rounds: { requestInBackground() {} } };
  for (const at of tailsMiB.keys()) {
    const log = {
      segments: [],
      folder: { directory, snapshotGain: () => tailsMiB[at]! * MiB },
      hasRoom: () => true,
      snapshot: () => void tailsMiB.splice(at, 1, 0),
    };
    logs.add(`t-${at}`, log as unknown as PartitionLog);
  }
  const tailsAfter = (appendedMiB: number[]): number[] => {
    for (const [at, size] of appendedMiB.entries()) tailsMiB[at]! += size;
    logs.snapshotLongestTails();
    return tailsMiB;
  };
  expect(tailsAfter([30, 50, 48])).toEqual([30, 50, 48]);
  expect(tailsAfter([2, 0, 0])).toEqual([32, 0, 48]);
  expect(tailsAfter([28, 0, 0])).toEqual([60, 0, 48]);
  expect(tailsAfter([40, 90, 32])).toEqual([0, 0, 80]);
  expect(tailsAfter([0, 0, 0])).toEqual([0, 0, 0]);
});
