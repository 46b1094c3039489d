// test: loaded into a process with `node --import`; see thread-hold.ts. It notes the most CPU time that the
// main thread spends between two runs of a timer. At SIGUSR2 it writes that to a file, and starts again.
import { renameSync, writeFileSync } from "node:fs";
import { isMainThread } from "node:worker_threads";

const intervalMs = 5;

function cpuMs(): number {
  const { user, system } = process.threadCpuUsage();
  return (user + system) / 1_000;
}

if (isMainThread) {
  let lastMs = cpuMs();
  let longestMs = 0;
  const note = (): void => {
    const nowMs = cpuMs();
    longestMs = Math.max(longestMs, nowMs - lastMs);
    lastMs = nowMs;
  };
  setInterval(note, intervalMs).unref();
  process.on("SIGUSR2", () => {
    note();
    const file = `${process.env.OTTLA_TEST_HOLD_FOLDER}/hold-${process.pid}`;
    writeFileSync(`${file}.new`, String(longestMs));
    renameSync(`${file}.new`, file);
    longestMs = 0;
  });
}
