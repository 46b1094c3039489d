// adapter: V8's garbage collection for a broker. A broker mostly allocates buffers between sockets and files:
// megabytes, held by a few small objects that live for milliseconds. By default V8 collects the whole heap
// for every 32 MB of them: 300 times while a replica copies a gigabyte, which takes two fifths of the
// leader's time. With these flags the buffers are freed with the young objects that hold them.
import { setFlagsFromString } from "node:v8";

const flags = [
  // Buffers count towards the limit for collecting the whole heap, instead of a low limit of their own.
  "--external-memory-accounted-in-global-limit",
  // That limit is four times what was alive after the last collection.
  "--heap-growing-percent=300",
  // A small young generation is collected often, in about a millisecond, with its buffers.
  "--semi-space-growth-factor=1",
  "--max-semi-space-size=2",
  // For so little, waking other threads and waiting for them costs more than their help saves.
  "--no-parallel-scavenge",
];

/** Call it first in the process of a broker. */
export function collectForBuffers(): void {
  for (const flag of flags) setFlagsFromString(flag);
}
