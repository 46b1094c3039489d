// Preloaded into the brokers of `ottla bench work` with `--import`. It responds to each byte on a Unix
// socket with the number of bytes allocated on the JavaScript heap so far. It imports nothing of Ottla, so it
// works with any commit.
import { createServer } from "node:net";
import { join } from "node:path";
import { GCProfiler, getHeapStatistics, setFlagsFromString } from "node:v8";
import { isMainThread } from "node:worker_threads";

function serve(path: string): void {
  const profiler = new GCProfiler();
  let allocated = 0;
  let usedBefore = 0;
  profiler.start();
  // V8 has no such counter, but what was allocated is either still on the heap or was freed by a collection.
  const count = (): number => {
    allocated += getHeapStatistics().used_heap_size - usedBefore;
    for (const { beforeGC, afterGC } of profiler.stop().statistics)
      allocated += beforeGC.heapStatistics.usedHeapSize - afterGC.heapStatistics.usedHeapSize;
    profiler.start();
    // Read again, so that the profiler's report does not count as the broker's work.
    usedBefore = getHeapStatistics().used_heap_size;
    return allocated;
  };
  const server = createServer((socket) => {
    socket.on("data", () => socket.write(`${count()}\n`)).on("error", () => socket.destroy());
    socket.unref();
  });
  server.listen(path).unref();
}

const folder = process.env.OTTLA_WORK_PROBES;
if (folder !== undefined && isMainThread) {
  if (process.argv[2] === "start") {
    // Optimized code allocates less, and the moment at which it takes over differs from run to run.
    for (const flag of ["--no-maglev", "--no-turbofan"]) setFlagsFromString(flag);
    serve(join(folder, `${process.pid}.sock`));
  } else {
    // This is the `ottla dev` that starts the brokers. It must not outlive a benchmark that was killed.
    process.once("disconnect", () => process.exit(1));
    process.channel?.unref();
  }
}
