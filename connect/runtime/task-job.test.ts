// test: a task never runs twice on a worker, however often it is restarted.
import { expect, it } from "vitest";
import { TaskJob, type TaskJobDeps } from "./task-job.ts";

it("a restart during a restart starts the task once, and a stop waits for both", async () => {
  let running = 0;
  let most = 0;
  const host = {
    start: () => {
      most = Math.max(most, ++running);
      const stop = async (): Promise<void> => {
        await new Promise((resolve) => setImmediate(resolve));
        running--;
      };
      return { metrics: {}, pause() {}, resume() {}, stop };
    },
  };
  const env = { clock: { monotonicMs: () => 0 } };
  const parts = { env, host, report() {}, restartsFailed: true } as unknown as TaskJobDeps;
  const job = new TaskJob(parts, { connector: "c", task: 0, config: {}, partitions: [] }, false);
  await Promise.all([job.restart(), job.restart()]);
  expect([running, most]).toEqual([1, 1]);
  void job.restart();
  await job.stop();
  expect([running, most]).toEqual([0, 1]);
});
