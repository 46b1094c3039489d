// The API of the Benchmark page. The server keeps the latest run, so all viewers see the same one.

import { Hono } from "hono";
import { planLimits, pointsMax } from "../../commands/benchmark.ts";
import { checkDevCluster } from "../cluster/dev-identity.ts";
import type { ConsoleContext } from "../context.ts";
import { body, checkJsonSize, digits, list, oneOf, query, refuse, text, whole } from "../input.ts";
import { ProblemError } from "../problem.ts";
import { readResult } from "./result.ts";
import { BenchmarkRun } from "./run.ts";

const plan = body({
  partitions: list(whole(...planLimits.partitions), pointsMax),
  seconds: whole(...planLimits.seconds),
  warmupSeconds: whole(...planLimits.warmupSeconds),
  recordBytes: whole(...planLimits.recordBytes),
  acks: oneOf(["all", "1"]),
});

export function benchmarkRoutes(context: ConsoleContext) {
  const { options, closing } = context;
  const admin = context.newAdmin();
  let latest: BenchmarkRun | null = null;
  context.onClose(() => latest?.cancel());
  const runOf = (startedMs: number): BenchmarkRun => {
    if (latest?.status.startedMs === startedMs) return latest;
    throw new ProblemError("missing", "The console no longer has this run.");
  };
  return new Hono()
    .get("/benchmark/status", (c) => c.json({ run: latest?.status ?? null }))
    .post("/benchmark/start", plan, async (c) => {
      const { runCommand, dev } = options;
      const given = c.req.valid("json");
      const partitions = [...new Set(given.partitions)];
      if (runCommand === null)
        throw new ProblemError("unsupported", "The console runs benchmarks only on a cluster of ottla dev.");
      if (partitions.length === 0) refuse("partitions", "a list of at least one count");
      const down = dev?.brokers().find(({ isRunning }) => !isRunning);
      if (down !== undefined)
        throw new ProblemError("conflict", `Broker ${down.id} is not running. Start it first.`);
      const paused = dev?.brokers().find(({ isPaused }) => isPaused);
      if (paused !== undefined)
        throw new ProblemError("conflict", `Broker ${paused.id} is paused. Resume it first.`);
      await checkDevCluster(context);
      if (latest?.isActive || closing.aborted)
        throw new ProblemError("conflict", "A benchmark is already running.");
      latest = new BenchmarkRun({ ...given, partitions }, { runCommand, admin, closing });
      return c.json({ startedMs: latest.status.startedMs });
    })
    .post("/benchmark/cancel", body({ startedMs: whole() }), (c) => {
      void runOf(c.req.valid("json").startedMs).cancel();
      return c.json({});
    })
    .get("/benchmark/file", query({ startedMs: digits() }), (c) => {
      const { file } = runOf(c.req.valid("query").startedMs);
      if (file === null) throw new ProblemError("missing", "Only a finished run has a result file.");
      return c.body(file, 200, {
        "content-type": "application/octet-stream",
        "content-disposition": 'attachment; filename="benchmark.json"',
      });
    })
    .post("/read/benchmark/result", body({ json: text(8_000_000) }), (c) => {
      const { json } = c.req.valid("json");
      checkJsonSize(json, "The file");
      return c.json(readResult(json));
    });
}
