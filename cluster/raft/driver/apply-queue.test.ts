// test: the state machine gets committed entries in order, over many turns.
import { expect, it } from "vitest";
import { createVirtualWorld } from "../../../base/virtual/world.ts";
import { buildBatch } from "../../../proto/batch/build.ts";
import { key, logConfig, openDirectory, topicId } from "../../../test/support/log/log-model.ts";
import { ApplyQueue } from "./apply-queue.ts";

const batches = 40;
const recordsPerBatch = 500;

it("gives a long log to the state machine over many turns", async () => {
  const world = createVirtualWorld({ seed: 1 });
  const { env, directory } = await openDirectory(world, world.addNode("n1"));
  const { codecs } = env;
  const log = directory.openLog(key, topicId, { ...logConfig, segmentBytes: 1e8 });
  for (let n = 0; n < batches; n++) {
    const records = Array.from({ length: recordsPerBatch }, () => ({
      key: null,
      value: Buffer.alloc(100),
      timestamp: 1,
      headers: [],
    }));
    log.appendAsLeader(buildBatch({ codecs, compression: "none", records }), { leaderEpoch: 1 });
  }
  const offsets: number[] = [];
  const nothing = (): void => {};
  const queue = new ApplyQueue({
    log,
    codecs,
    end: 0,
    events: {
      onCommitted: (entries) => void offsets.push(...entries.map(({ envelope }) => envelope.offset)),
      onSnapshot: nothing,
      onLeading: nothing,
      onNotLeading: nothing,
    },
    listener: { onApplied: nothing, onLeader: nothing, onNotLeading: nothing },
  });
  queue.add({ kind: "committed", end: log.end });
  let most = 0;
  for (let isMore = true; isMore; ) {
    const before = offsets.length;
    isMore = queue.run();
    most = Math.max(most, offsets.length - before);
  }
  expect(offsets).toEqual(Array.from({ length: batches * recordsPerBatch }, (_, offset) => offset));
  expect(most).toBeLessThan(5_500);
});
