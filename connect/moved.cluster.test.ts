// test: connectors continue in a cluster to which their topics and groups were copied with the same offsets.
import { expect, it } from "vitest";
import { TestWorker, untilAborted } from "../test/connect/test-worker.ts";
import { copyCluster } from "../test/support/copy-cluster.ts";
import { Cluster } from "../testing/index.ts";
import { sink, source, text } from "./index.ts";

it.for(["enabled", "disabled"])("with exactly-once sources %s", { timeout: 90_000 }, async (support) => {
  let count = 3;
  const written: unknown[] = [];
  const connectors = {
    numbers: source({
      options: { topic: text("The topic") },
      start: { next: 0 },
      async *read({ offset, signal }) {
        for (let { next } = offset; next < count; next++) yield { value: next, offset: { next: next + 1 } };
        await untilAborted(signal);
      },
    }),
    list: sink({
      options: {},
      write: async (records) => void written.push(...records.map(({ value }) => value)),
    }),
  };
  const settings = { "group.id": "workers", "exactly.once.source.support": support };
  await using old = await Cluster.start({ brokers: 1 });
  await using moved = await Cluster.start({ brokers: 1 });
  {
    await using worker = await TestWorker.start(old, connectors, settings);
    await old.createTopic("numbers", { partitions: 1 });
    await worker.put("numbers", { topic: "numbers" });
    await worker.put("list", { topics: "numbers" });
    await expect.poll(() => written, { timeout: 30_000 }).toEqual([0, 1, 2]);
  }
  await copyCluster(old, moved, { omitted: support === "enabled" ? [] : ["connect-status"] });
  count = 5;
  await using worker = await TestWorker.start(moved, connectors, settings);
  await expect.poll(() => written, { timeout: 30_000 }).toEqual([0, 1, 2, 3, 4]);
  await expect.poll(() => worker.state("numbers"), { timeout: 30_000 }).toBe("RUNNING");
});
