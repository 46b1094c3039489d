// entry: the worker thread of the cleaner. It runs passes on the real disk, as fast as the rate limit allows.
import { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";
import { parentPort } from "node:worker_threads";
import { realCodecs } from "../../base/real/codecs.ts";
import { realDisk } from "../../base/real/disk.ts";
import { RateLimit } from "../../cluster/log/cleaning/cleanable.ts";
import type { GatheredKeys, Rewritten } from "../../cluster/log/cleaning/cleaning-executor.ts";
import { LocalCleaningPass } from "../../cluster/log/cleaning/cleaning-pass.ts";
import { CleaningError } from "../../cluster/log/cleaning/segment-copy.ts";
import type { FromCleanerThread, ToCleanerThread } from "./cleaner-thread.ts";

/** The thread checks its messages at this interval in bytes, so that it notices when a pass is cancelled. */
const stepBytes = 256 * 1024;

const port = parentPort!;
const disk = realDisk();
const limit = new RateLimit(0);
const passes = new Map<number, LocalCleaningPass>();

function pause(bytes: number): Promise<void> {
  const delayMs = limit.delayMs(bytes, performance.now());
  return delayMs < 1 ? nextTurn() : sleep(delayMs);
}

async function respond(call: number, run: () => Promise<GatheredKeys | Rewritten>): Promise<void> {
  let message: FromCleanerThread;
  try {
    message = { call, value: await run() };
  } catch (error) {
    if (error instanceof CleaningError) message = { call, error: error.fields };
    else message = { call, failure: error instanceof Error ? (error.stack ?? error.message) : String(error) };
  }
  port.postMessage(message);
}

port.on("message", (message: ToCleanerThread) => {
  if (message.kind === "rate") {
    limit.bytesPerSecond = message.bytesPerSecond;
    return;
  }
  if (message.kind === "begin") {
    const pass = new LocalCleaningPass(message.job, { disk, codecs: realCodecs, stepBytes, pause });
    passes.set(message.pass, pass);
    return;
  }
  const pass = passes.get(message.pass);
  if (pass === undefined) return;
  if (message.kind === "gather") void respond(message.call, () => pass.gather());
  else if (message.kind === "rewrite") void respond(message.call, () => pass.rewrite(message.job));
  else {
    pass.end();
    passes.delete(message.pass);
  }
});
