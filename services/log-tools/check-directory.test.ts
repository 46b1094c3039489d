// test: what `ottla log check` and `log dump` say about a crashed directory that has a sync journal.
import { expect, it } from "vitest";
import { createVirtualWorld } from "../../base/virtual/world.ts";
import { logConfig, openDirectory, topicId } from "../../test/support/log/log-model.ts";
import { namedBatch } from "../../test/support/replication/named-batch.ts";
import { checkDirectory } from "./check-directory.ts";
import { isInJournal } from "./dump-folder.ts";

/** Two new logs, whose first batches are committed through the journal. */
async function journaled() {
  const world = createVirtualWorld({ seed: 1 });
  const node = world.addNode("n1");
  const { directory } = await openDirectory(world, node);
  const config = { ...logConfig, segmentBytes: 1e6, usesJournal: true, isCreatedLazily: true };
  const logs = [0, 1].map((partition) => directory.openLog({ topicName: "t", partition }, topicId, config));
  const write = async (batches: number): Promise<void> => {
    for (const [partition, log] of logs.entries()) {
      for (let left = batches; left > 0; left--) log.appendAsLeader(namedBatch(1, 1), { leaderEpoch: 1 });
      log.requestSync();
      directory.setHighWatermark({ topicName: "t", partition }, log.end);
    }
    await world.runFor(1_500);
  };
  await write(1);
  const selection = { includes: () => true, isElsewhere: () => false, onLog: () => {} };
  const check = (env = node.start()) =>
    world.run(checkDirectory(env, "/data", selection), { withinMs: 5_000 });
  return { world, node, write, check };
}

it("folders that a replay will restore are not missing", async () => {
  const { world, node, check } = await journaled();
  node.crash({ kind: "power", cutMode: "lost" });
  const env = node.start();
  env.disk.removeTree("/data/t-0");
  expect(await check(env)).toMatchObject({ findings: [], journaledLogs: 2 });
  expect(await world.run(isInJournal(env, "/data", "t-0"), { withinMs: 5_000 })).toBe(true);
});

it("damage is found in records that were synced after those in the journal", async () => {
  const { node, write, check } = await journaled();
  await write(2_000);
  node.crash({ kind: "process" });
  node.disk.rot("/data/t-0/00000000000000000000.log", 5_000);
  expect((await check()).findings).toMatchObject([{ log: "t-0", state: "damaged" }]);
});
