// test: the measure of holds counts work on the main thread, and does not count waiting.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { expect, it, onTestFinished } from "vitest";
import { ThreadHolds } from "./thread-hold.ts";

const program = `
  const cpuMs = () => (process.threadCpuUsage().user + process.threadCpuUsage().system) / 1000;
  process.on("message", (task) => {
    if (task === "work") for (const end = cpuMs() + 300; cpuMs() < end; );
    else Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 300);
    process.send("done");
  });
  process.send("ready");`;

it("measures work but not waiting, and rejects once the process has ended", async () => {
  using holds = new ThreadHolds();
  const env = { ...process.env, ...holds.environment };
  const child = spawn(process.execPath, ["-e", program], { env, stdio: ["ignore", 1, 2, "ipc"] });
  onTestFinished(() => void child.kill("SIGKILL"));
  await once(child, "message");
  const heldBy = async (task: string): Promise<number> => {
    const run = () => Promise.all([once(child, "message"), child.send(task)]);
    return (await holds.during([child.pid!], run)).heldMs;
  };
  expect(await heldBy("work")).toBeGreaterThanOrEqual(300);
  expect(await heldBy("wait")).toBeLessThan(150);
  child.kill("SIGKILL");
  await once(child, "exit");
  await expect(holds.take([child.pid!])).rejects.toThrow("has ended");
});
