// test: a task's thread follows the commands that arrive while it is still loading its modules.
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { realClientEnv } from "../../base/real/client-env.ts";
import { valuesOf } from "../../test/connect/test-worker.ts";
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
  const folder = await mkdtemp(join(tmpdir(), "ottla-thread-"));
  onTestFinished(() => rm(folder, { recursive: true }));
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
