// test: a request that goes through many versions lets other work run, and ends at its deadline.
import { expect, it } from "vitest";
import type { Clock } from "../../base/ports/clock.ts";
import type { Log } from "../../base/ports/log.ts";
import { jsonRequest } from "../../registry/core/memory-registry.ts";
import { RegistryCore } from "../../registry/core/registry-core.ts";
import { replay } from "../../registry/core/replay.ts";
import { emptyState } from "../../registry/core/state.ts";
import { md5 } from "../../registry/memory-source.ts";
import { SlicedDecisions } from "./sliced-decisions.ts";

it("decides in slices as it would at once, and gives up at the deadline", async () => {
  const core = new RegistryCore({ md5, clusterId: () => "c" });
  const register = (symbols: string[]) => {
    const schema = JSON.stringify({ type: "enum", name: "E", symbols });
    return jsonRequest("POST", "/subjects/s/versions", { schema });
  };
  const history = [..."ABCDE"].map((symbol) => register([symbol]));
  const level = (compatibility: string) => jsonRequest("PUT", "/config", { compatibility });
  let state = emptyState;
  for (const request of [level("NONE"), ...history, level("BACKWARD_TRANSITIVE")])
    state = replay(state, core.decide(state, request).records, md5);
  let nowMs = 0;
  let turns = 0;
  const clock: Pick<Clock, "monotonicMs" | "endOfTurn"> = {
    monotonicMs: () => (nowMs += 100),
    endOfTurn: (callback) => {
      turns++;
      setImmediate(callback);
    },
  };
  const sliced = new SlicedDecisions(
    { clock: clock as Clock, log: {} as Log },
    { md5, clusterId: () => "c" },
  );
  for (const [symbols, status] of [
    ["ABCDE", 200],
    ["BCDE", 409],
  ] as const) {
    const request = register([...symbols]);
    turns = 0;
    const decision = await sliced.decide(() => state, request, Number.POSITIVE_INFINITY);
    expect(decision).toEqual(core.decide(state, request));
    expect(decision.response.status).toBe(status);
    expect(turns).toBeGreaterThanOrEqual(9);
  }
  await expect(sliced.decide(() => state, register([..."ABCDE"]), nowMs + 2_000)).rejects.toThrow(
    "not decided in time",
  );
});
