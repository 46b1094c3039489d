// test: three brokers for a minute under more load than the disk can take: no broker is fenced, no
// leadership moves, and no acknowledged record is lost.
import { expect, it } from "vitest";
import type { PointResult } from "../../tools/bench/run/run-types.ts";
import { runCommand } from "./command.ts";

const seconds = 60;

it("a heavy load fences no broker and moves no leadership", { timeout: 300_000 }, async () => {
  const load = ["--partitions", "6", "--flush", "os", "--duration", String(seconds)];
  await using command = runCommand(["bench", "steady", ...load, "--json"]);
  const { code, out, err } = await command.ended;
  expect(code, `${out}${err}`).toBe(0);
  const { points } = JSON.parse(out) as { points: PointResult[] };
  const turn = points[0]!.sides[0]!.turns[0]!;
  expect(turn.steadiness).toMatchObject({ fenced: 0, leadersMoved: 0, missing: 0 });
  expect(turn.acknowledged).toBeGreaterThan(0);
});
