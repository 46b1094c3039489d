// adapter: V8's garbage collection for a broker. A broker mostly allocates buffers between sockets and files:
// megabytes, held by a few small objects that live for milliseconds. By default V8 collects the whole heap
// for every 32 MB of them: 300 times while a replica copies a gigabyte, which takes two fifths of the
// leader's time. With these flags the buffers are freed with the young objects that hold them.
import { getHeapStatistics, setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import type { MemoryBudget } from "../memory-budget.ts";

const flags = [
  // Buffers count towards the limit for collecting the whole heap, instead of a low limit of their own.
  "--external-memory-accounted-in-global-limit",
  // That limit is four times what was alive after the last collection, until `limitGarbage` lowers it.
  "--heap-growing-percent=300",
  // A small young generation is collected often, in about a millisecond, with its buffers.
  "--semi-space-growth-factor=1",
  "--max-semi-space-size=2",
  // For so little, waking other threads and waiting for them costs more than their help saves.
  "--no-parallel-scavenge",
  // In a pause of the load, the memory reducer discards the shapes of short-lived objects, and with them the
  // optimized code of the data path. `--no-memory-reducer` has no effect once the heap exists.
  "--memory-reducer-gc-count=0",
  // Code that runs only now and then would have to be compiled again each time.
  "--no-flush-bytecode",
];

/** Call it first in the process of a broker. */
export function collectForBuffers(): void {
  for (const flag of flags) setFlagsFromString(flag);
}

/** What Node takes besides the heap. */
const runtimeBytes = 100e6;
/** Collecting less often than this saves little. */
const garbageBytes = 80e6;
const adjustEveryMs = 250;
/** Below this, a large heap would be collected all the time. */
const growingPercentMin = 25;

/**
 * Lets garbage of up to a third of the budget gather between full collections. A large heap takes long to
 * collect, so it gets more if `limitBytes` has room. V8 only takes a percentage, which also applies to the
 * cleaner's thread.
 */
export function limitGarbage(budget: MemoryBudget, limitBytes: number): void {
  let current = 300;
  setInterval(() => {
    const { used_heap_size: heap, external_memory: external } = getHeapStatistics();
    const room = limitBytes - runtimeBytes - budget.bytes - heap;
    const bytes = Math.max(Math.min(budget.bytes / 3, garbageBytes), Math.min(1.5 * heap, room / 4));
    const steps = Math.round(
      (100 * bytes) / (heap + external + budget.of.compaction.used) / growingPercentMin,
    );
    const percent = Math.min(300, Math.max(1, steps) * growingPercentMin);
    if (percent !== current) setFlagsFromString(`--heap-growing-percent=${percent}`);
    current = percent;
  }, adjustEveryMs).unref();
}

const deadBufferBytes = 24e6;
const deadBufferCheckMs = 20;

/**
 * For a process that passes large buffers on, as a mirror does. It allocates so few objects that V8 would let
 * more than 100 MB of dead buffers gather.
 */
export function limitDeadBuffers(): void {
  setFlagsFromString("--expose-gc");
  const collect: (options?: { type: "minor" }) => void = runInNewContext("gc");
  const bufferBytes = (): number => getHeapStatistics().external_memory;
  let liveBytes = bufferBytes();
  let lastBytes = liveBytes;
  setInterval(() => {
    const bytes = bufferBytes();
    // Buffers are freed a moment after their collection.
    liveBytes = Math.min(liveBytes, bytes);
    lastBytes = Math.min(lastBytes, bytes);
    if (bytes < lastBytes + deadBufferBytes) return;
    const haveSurvived = lastBytes > liveBytes + deadBufferBytes;
    if (haveSurvived) collect();
    else collect({ type: "minor" });
    if (haveSurvived) liveBytes = bytes;
    lastBytes = bytes;
  }, deadBufferCheckMs).unref();
}
