// test: a task's thread follows early commands, and gets the errors of its calls to the worker.
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect, it } from "vitest";
import { realClientEnv } from "../../base/real/client-env.ts";
import { valuesOf } from "../../test/connect/test-worker.ts";
import { temporaryFolder } from "../../test/support/folders.ts";
import { Cluster } from "../../testing/index.ts";
import { ThreadHost } from "./thread-host.ts";

const slowModule = `
await new Promise((resolve) => setTimeout(resolve, 50));
async function* read({ offset }) {
  if (!offset.isDone) yield { value: 1, offset: { isDone: true } };
}
export default { kind: "source", options: {}, definition: { name: "slow", read } };
`;

it("resumes a paused task that has not started yet", async () => {
  await using cluster = await Cluster.start({ brokers: 1 });
  await cluster.createTopic("connect-offsets", { partitions: 1 });
  const folder = temporaryFolder();
  const connectors = join(folder, "slow.mjs");
  await writeFile(connectors, slowModule);
  const worker = { "bootstrap.servers": cluster.bootstrap, connectors };
  const host = new ThreadHost({
    env: realClientEnv({ logLevel: "error" }),
    worker,
    connection: { bootstrap: worker["bootstrap.servers"] },
    stopMs: 5_000,
  });
  const config = { name: "slow", "connector.class": "slow", topic: "slow" };
  const started = Promise.withResolvers<void>();
  const task = host.start({ connector: "slow", task: 0, config, partitions: [{}] }, true, {
    loadOffsets: async () => [],
    loadFlags: async () => [],
    loadOtherWriters: async () => [],
    storeFlag: async () => true,
    loadFeeds: async () => [],
    onTopic: () => {},
    onRunning: started.resolve,
    onEnd: started.reject,
  });
  await using _stop = { [Symbol.asyncDispose]: () => task.stop() };
  task.resume();
  await started.promise;
  await expect.poll(() => valuesOf(cluster, "slow")).toEqual([1]);
});

it("fails only the task if its call to the worker fails", async () => {
  const folder = temporaryFolder();
  const connectors = join(folder, "fed.mjs");
  const definition = '{ name: "fed", open: ({ feeds }) => feeds() }';
  await writeFile(connectors, `export default { kind: "sink", options: {}, definition: ${definition} };`);
  await using cluster = await Cluster.start({ brokers: 1 });
  const host = new ThreadHost({
    env: realClientEnv({ logLevel: "error" }),
    worker: { connectors },
    connection: { bootstrap: cluster.bootstrap },
    stopMs: 5_000,
  });
  const config = { name: "fed", "connector.class": "fed", topics: "fed" };
  const ended = Promise.withResolvers<unknown>();
  const task = host.start({ connector: "fed", task: 0, config, partitions: [] }, false, {
    loadOffsets: async () => [],
    loadFlags: async () => [],
    loadOtherWriters: async () => [],
    storeFlag: async () => true,
    loadFeeds: () => Promise.reject(new Error("a source's feed is broken")),
    onTopic: () => {},
    onRunning: () => {},
    onEnd: ended.resolve,
  });
  await using _stop = { [Symbol.asyncDispose]: () => task.stop() };
  expect(await ended.promise).toMatchObject({ message: "a source's feed is broken" });
});
