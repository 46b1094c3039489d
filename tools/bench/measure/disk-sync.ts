// Measures how long a disk takes to make one small write durable, which is the least that `durable` can add
// to the latency of a record.
import { open } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { scratchFolder } from "../child.ts";
import { WaitHistogram, type WaitSummary } from "./histogram.ts";

const writeBytes = 1_024;

/** Like the sync journal, it overwrites a file, so that the file system has no metadata to commit. */
export async function measureDiskSync(
  folder: string,
  { perSecond, measureMs }: { perSecond: number; measureMs: number },
): Promise<WaitSummary> {
  const writes = Math.ceil((perSecond * measureMs) / 1_000);
  using scratch = scratchFolder(folder, "ottla-sync-");
  await using file = await open(join(scratch.path, "file"), "w");
  await file.write(Buffer.alloc(writes * writeBytes, 1));
  await file.sync();
  const waits = new WaitHistogram();
  const bytes = Buffer.alloc(writeBytes, 2);
  const beganMs = performance.now();
  for (let at = 0; at < writes; at++) {
    await file.write(bytes, 0, writeBytes, at * writeBytes);
    const sinceMs = performance.now();
    await file.datasync();
    waits.add(performance.now() - sinceMs);
    await sleep(Math.max(0, beganMs + (1_000 * (at + 1)) / perSecond - performance.now()));
  }
  return waits.summary();
}
