// Pauses and unpauses a container in turns, until standard input ends. It is a process of its own, so that it
// leaves the container running even after kill -9 of `ottla failover`. A signal from inside the container
// cannot do this, because the broker is its process 1.
import { messageOf } from "../../../base/message-of.ts";
import { pause } from "../../../base/real/pause.ts";
import { slowCycle } from "../../../services/faults/slowness.ts";
import { signals } from "../launch/end-signals.ts";
import { docker } from "./compose-target.ts";

const container = process.argv[2]!;
const over = new AbortController();
for (const signal of signals) process.on(signal, () => over.abort());
process.stdin.on("close", () => over.abort()).resume();
try {
  while (!over.signal.aborted) {
    const beganMs = performance.now();
    await docker(["pause", container]);
    // The container stays as it is while the next command starts.
    const commandMs = performance.now() - beganMs;
    await pause(Math.max(0, slowCycle.stalledMs - commandMs), over.signal);
    await docker(["unpause", container]);
    await pause(Math.max(0, slowCycle.runningMs - commandMs), over.signal);
  }
} catch (error) {
  await docker(["unpause", container]).catch(() => undefined);
  console.error(messageOf(error));
  process.exitCode = 1;
}
process.stdin.destroy();
