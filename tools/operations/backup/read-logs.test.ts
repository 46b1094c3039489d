// test: partitions that wait for tiered storage while others take minutes to read.
import { expect, it } from "vitest";
import type { ClientEnv } from "../../../base/ports/env.ts";
import { realCodecs } from "../../../base/real/codecs.ts";
import type { AdminCalls } from "../../../client/admin/admin-calls.ts";
import { emptyBatch } from "../../../proto/batch/build.ts";
import { ErrorCode } from "../../../proto/errors.ts";
import { readLogs } from "./read-logs.ts";

type Outcome = "records" | "empty" | "unavailable";
type Request = { topics: { partitions: { partition: number; fetchOffset: number }[] }[] };

/** Reads three partitions of 100 batches each. A fetch takes a second. Returns those that were given up. */
async function givenUp(
  outcomeOf: (partition: number, asked: number[], at: { nowMs: number; offset: number }) => Outcome,
) {
  let nowMs = 0;
  const toBroker = async (_leader: number, _purpose: string, _api: unknown, { topics }: Request) => {
    nowMs += 1_000;
    if (nowMs > 3_600_000) throw new RangeError("it never ends");
    const asked = topics[0]!.partitions.map(({ partition }) => partition);
    const partitions = topics[0]!.partitions.map(({ partition, fetchOffset }) => {
      const outcome = outcomeOf(partition, asked, { nowMs, offset: fetchOffset });
      const errorCode = outcome === "unavailable" ? ErrorCode.REPLICA_NOT_AVAILABLE : ErrorCode.NONE;
      const records = outcome === "records" ? emptyBatch(realCodecs, fetchOffset, 0) : null;
      return { partitionIndex: partition, errorCode, records };
    });
    return { errorCode: ErrorCode.NONE, responses: [{ topic: "t", partitions }] };
  };
  const cluster = {
    toBroker,
    cache: { partition: () => ({ leader: 1, leaderEpoch: 0 }), topic: () => null, errorOf: () => null },
    sleeper: { sleep: async (ms: number) => void (nowMs += ms) },
    refreshedAtOnce: async () => {},
  };
  const reads = [0, 1, 2].map((partition) => ({
    topic: "t",
    topicId: "id",
    partition,
    end: 0,
    fetchOffset: 0,
    isDone: false,
    skipTo() {},
    take(): void {
      this.end = ++this.fetchOffset;
      this.isDone = this.end === 100;
    },
    interrupt(): void {
      this.fetchOffset = Math.max(0, this.end - 1);
    },
  }));
  const env = { clock: { monotonicMs: () => nowMs } } as ClientEnv;
  const options = { fetchBytes: 1_000, patienceMs: 30_000 };
  const errors = await readLogs(env, { cluster } as unknown as AdminCalls, reads, options);
  expect(nowMs).toBeLessThan(600_000);
  expect(reads.filter((one) => one.isDone === errors.has(one))).toEqual([]);
  return [...errors.keys()].map(({ partition }) => partition);
}

it("does not give up a partition that is still loading whenever another has records", async () => {
  expect(await givenUp((partition, asked) => (partition === asked.at(-1) ? "records" : "empty"))).toEqual([]);
});

it("does not count the time in which it reads others as waiting for a partition", async () => {
  const outcomeOf = (partition: number, asked: number[]): Outcome =>
    partition === asked.at(-1) ? "records" : "unavailable";
  expect(await givenUp(outcomeOf)).toEqual([]);
});

it.each(["empty", "unavailable"] as const)("gives up only a partition that stays %s", async (outcome) => {
  expect(await givenUp((partition) => (partition === 0 ? outcome : "records"))).toEqual([0]);
  expect(await givenUp((_, _asked, { nowMs }) => (nowMs < 20_000 ? outcome : "records"))).toEqual([]);
  expect(await givenUp((_, _asked, { offset }) => (offset < 50 ? "records" : outcome))).toHaveLength(3);
});
