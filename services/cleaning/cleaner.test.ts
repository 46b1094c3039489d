// test: which log is cleaned next, and how often one is retried that cannot be cleaned.
import { afterEach, describe, expect, it } from "vitest";
import type { CompactionPolicy } from "../../cluster/log/cleaning/cleanable.ts";
import type { CleaningExecutor, CleaningJob } from "../../cluster/log/cleaning/cleaning-executor.ts";
import { CleaningError } from "../../cluster/log/cleaning/segment-copy.ts";
import type { PartitionLog } from "../../cluster/log/partition-log.ts";
import { CompactionModel } from "../../test/support/log/compaction-model.ts";
import { Cleaner } from "./cleaner.ts";

const backoffMs = 1_000;
let cleaner: Cleaner | null = null;
afterEach(() => cleaner?.stop());

/** Records the jobs, and fails them. */
function failing(fail: () => Error) {
  const begun: CleaningJob[] = [];
  const executor: CleaningExecutor = {
    begin: (job) => {
      begun.push(job);
      return {
        gather: () => Promise.reject(fail()),
        rewrite: () => Promise.reject(fail()),
        end: () => {},
      };
    },
    setRate: () => {},
    stop: () => {},
  };
  return { executor, begun };
}

const cleaningError = (kind: "full" | "unreadable" | "ended", path: string) =>
  new CleaningError({ kind, path, position: 0, what: "as the test wants it" });

async function fixture(batches = 60) {
  const model = new CompactionModel({ seed: 1 });
  await model.open();
  model.append(batches);
  await model.settle();
  const { node, world } = model;
  const start = (
    executor: CleaningExecutor,
    logs: readonly PartitionLog[],
    policies: readonly CompactionPolicy[],
  ) => {
    const env = { ...model.directory.env, random: world.random, metrics: node.metrics };
    cleaner = new Cleaner({
      env,
      executor,
      logs: () => logs.map((log, at) => ({ topicName: String(at), log })),
      policyOf: (name) => policies[Number(name)] ?? null,
      settings: () => ({ backoffMs, mapBytes: 1e6, bytesPerSecond: 0 }),
    });
  };
  return { model, start };
}

describe("the cleaner", () => {
  it.each(["full", "ended"] as const)("tries a log once a round while its pass is %s", async (kind) => {
    const { model, start } = await fixture();
    const { executor, begun } = failing(() => cleaningError(kind, model.log.segments[0]!.path));
    start(executor, [model.log], [model.policy]);
    await model.world.runFor(5 * backoffMs + 500);
    expect(begun.length).toBe(5);
  });

  it("tries a log once a round after an unexpected error", async () => {
    const { model, start } = await fixture();
    const { executor, begun } = failing(() => new RangeError("no such luck"));
    start(executor, [model.log], [model.policy]);
    await model.world.runFor(3 * backoffMs + 500);
    expect(begun.length).toBe(3);
  });

  it("does not retry a log that cannot be read, and counts it", async () => {
    const { model, start } = await fixture();
    const { executor, begun } = failing(() => cleaningError("unreadable", model.log.segments[0]!.path));
    start(executor, [model.log], [model.policy]);
    await model.world.runFor(5 * backoffMs + 500);
    expect(begun.length).toBe(1);
    const name = "kafka_log_logcleanermanager_uncleanable_partitions_count";
    expect(model.node.metrics.value(name)).toBe(1);
  });

  it("begins with an overdue log, and skips logs that are not compacted", async () => {
    const first = await fixture(60);
    const second = await fixture(100);
    const third = await fixture(140);
    const { executor, begun } = failing(() => cleaningError("ended", ""));
    const logs = [first, second, third].map(({ model }) => model.log);
    const { policy } = first.model;
    first.start(executor, logs, [policy, { ...policy, maxLagMs: -1e15 }]);
    await first.model.world.runFor(backoffMs + 500);
    const closed = logs.map(({ segments }) => segments.length - 1);
    expect(new Set(closed).size).toBe(3);
    expect(begun.map(({ segments }) => segments.length)).toEqual([closed[1], closed[0]]);
  });
});
