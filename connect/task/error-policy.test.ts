// test: a transient error of a transform is retried as errors.retry.timeout says.
import { expect, it } from "vitest";
import { realClientEnv } from "../../base/real/client-env.ts";
import { retriable } from "../errors.ts";
import { ErrorPolicy } from "./error-policy.ts";
import { StageError } from "./stage-error.ts";
import { Stalls } from "./stalls.ts";
import type { TaskDeps } from "./task.ts";
import { TaskMetrics } from "./task-metrics.ts";

/** Resolves with the number of retries after which the transform succeeded. */
function retriesOf(retryTimeoutMs: number, cause: Error, failures: number): Promise<number> {
  const task = {
    env: realClientEnv({ logLevel: "error" }),
    metrics: new TaskMetrics(),
    settings: { retryTimeoutMs, retryDelayMaxMs: 1 },
    redact: String,
  } as unknown as TaskDeps;
  const error = new StageError({
    stage: "TRANSFORMATION",
    className: "Lookup",
    cause,
    place: null,
    content: 1,
  });
  return new ErrorPolicy(task, new Stalls(task), new AbortController().signal).convertAgain(error, () => {
    if (task.metrics.retries < failures) throw error;
    return task.metrics.retries;
  });
}

it("a transform is retried until it succeeds or the timeout has passed", async () => {
  expect(await retriesOf(-1, retriable("down"), 3)).toBe(3);
  await expect(retriesOf(10, retriable("down"), Number.POSITIVE_INFINITY)).rejects.toThrow(StageError);
});

it("a transform is not retried by default, or if its error is not transient", async () => {
  await expect(retriesOf(0, retriable("down"), 1)).rejects.toThrow(StageError);
  await expect(retriesOf(-1, new Error("broken"), 1)).rejects.toThrow(StageError);
});
