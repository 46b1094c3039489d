// test: a log start offset that has moved, by retention or because the log began again, and a crash before
// that is on disk. No durable record is lost, and no deleted one comes back.
import { describe, expect, it } from "vitest";
import { createVirtualWorld } from "../../base/virtual/world.ts";
import { buildBatch } from "../../proto/batch/build.ts";
import { readBatches } from "../../proto/batch/read.ts";
import { key, logConfig, openDirectory, topicId } from "../../test/support/log/log-model.ts";
import type { PartitionLog } from "./partition-log.ts";

function fixture(fileDeleteDelayMs = 0) {
  const world = createVirtualWorld({ seed: 1 });
  const node = world.addNode("n1");
  const open = async () => {
    const { env, directory } = await openDirectory(world, node);
    const log = directory.openLog(key, topicId, { ...logConfig, fileDeleteDelayMs });
    /** Each record has its word and its offset. */
    const append = async (word: string, leaderEpoch: number, count: number) => {
      for (let n = 0; n < count; n++) {
        const value = Buffer.from(`${word} ${log.end}`.padEnd(230));
        const records = [{ key: null, value, timestamp: 1, headers: [] }];
        const bytes = buildBatch({ codecs: env.codecs, compression: "none", records });
        log.appendAsLeader(bytes, { leaderEpoch });
      }
      log.requestSync();
      await world.runFor(500);
    };
    const commit = async () => {
      directory.setHighWatermark(key, log.end);
      await world.runFor(1_500);
    };
    return { directory, log, append, commit, words: () => wordsOf(log, env.codecs) };
  };
  return { world, node, open };
}

function wordsOf(log: PartitionLog, codecs: Parameters<typeof readBatches>[1]): string[] {
  const words: string[] = [];
  for (let from = log.startOffset; from < log.end; ) {
    const bytes = log.read({ from, upTo: log.end, maxBytes: 1e5, minOneBatch: true });
    for (const { records, nextOffset } of readBatches(bytes, codecs)) {
      for (const { value, offset } of records) {
        const [word, at] = Buffer.from(value!).toString().trim().split(" ");
        expect(Number(at)).toBe(offset);
        words.push(word!);
      }
      from = nextOffset;
    }
  }
  return words;
}

describe("a log start that moved", () => {
  it.each([true, false])(
    "and moved again after a crash, loses nothing above it (committed: %s)",
    async (isCommitted) => {
      const { node, open } = fixture();
      const { log, append, commit } = await open();
      await append("old", 1, 100);
      if (isCommitted) await commit();
      log.raiseStart(20);
      log.raiseStart(39);
      node.crash({ kind: "power", cutMode: "kept" });
      const second = await open();
      second.log.raiseStart(55);
      node.crash({ kind: "power", cutMode: "kept" });
      const third = await open();
      expect(third.log.end).toBe(100);
      expect(third.log.startOffset).toBeLessThanOrEqual(55);
      expect(third.words()).toEqual(Array(100 - third.log.startOffset).fill("old"));
    },
  );

  it.each(["clean stop", "crash"])(
    "is forgotten when the log begins again below it: its files do not come back after a %s",
    async (how) => {
      const { world, node, open } = fixture(60_000);
      const { directory, log, append, commit } = await open();
      await append("old", 1, 100);
      await commit();
      log.raiseStart(52);
      await world.runFor(1_500);
      log.truncateFullyAndStartAt(10);
      await append("new", 2, 60);
      await commit();
      if (how === "clean stop") await world.run(directory.close(), { withinMs: 60_000 });
      node.crash({ kind: "process" });
      const again = await open();
      expect([again.log.startOffset, again.log.end]).toEqual([10, 70]);
      expect(again.words()).toEqual(Array(60).fill("new"));
    },
  );
});
