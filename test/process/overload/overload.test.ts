// test: a minute of uneven overload; `npm run overload` runs for thirty.
import { expect, it } from "vitest";
import { testSeed } from "../../parts/seed.ts";
import { runOverload } from "./run.ts";

it("overload and resets set no broker aside, and remove no member", { timeout: 400_000 }, async () => {
  const report = await runOverload({ rounds: 2, seed: String(testSeed), progress: () => {} });
  expect(report.problems).toEqual([]);
  expect(Math.min(report.resetConnections, report.records)).toBeGreaterThan(0);
});
