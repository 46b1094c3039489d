// test: the manual lists exactly the metrics that a worker exposes.
import { readFileSync } from "node:fs";
import { expect, it } from "vitest";
import type { Metrics } from "../../base/ports/metrics.ts";
import type { Herder } from "./herder.ts";
import { observeWorker } from "./worker-metrics.ts";

it("documents each metric of a worker", () => {
  const page = readFileSync(new URL("../../docs/operate/metrics.md", import.meta.url), "utf8");
  const exposed: string[] = [];
  const metrics: Pick<Metrics, "observed"> = { observed: (name) => void exposed.push(name) };
  observeWorker(metrics as Metrics, {} as Herder);
  expect(page.match(/kafka_connect_\w+/g)?.sort()).toEqual(exposed.sort());
});
