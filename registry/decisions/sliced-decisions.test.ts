// test: a request that goes through many versions lets other work run, and ends at its deadline.
import { expect, it } from "vitest";
import type { Clock } from "../../base/ports/clock.ts";
import type { Log } from "../../base/ports/log.ts";
import type { Threads } from "../../base/ports/threads.ts";
import { realClock } from "../../base/real/clock.ts";
import { md5 } from "../../test/schemas/memory-source.ts";
import { jsonRequest } from "../core/memory-registry.ts";
import { RegistryCore } from "../core/registry-core.ts";
import { replay } from "../core/replay.ts";
import type { SchemaJob } from "../core/schema-jobs.ts";
import { SchemaParser } from "../core/schema-parser.ts";
import { emptyState } from "../core/state.ts";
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

it("finishes the oldest requests when there are more than it can decide in time", async () => {
  let nowMs = 0;
  const parser = new SchemaParser(md5);
  const call = async (job: unknown): Promise<never> => {
    await new Promise(setImmediate);
    nowMs += 1_000;
    return parser.run(job as SchemaJob, () => false) as never;
  };
  const threads: Threads = { start: () => ({ call, stop() {} }) };
  const clock = { ...realClock(), monotonicMs: () => nowMs };
  const sliced = new SlicedDecisions({ clock, log: {} as Log, threads }, { md5, clusterId: () => "c" });
  const body = { schema: `"int"${" ".repeat(100_000)}` };
  const decisions = Array.from({ length: 10 }, (_, at) =>
    sliced.decide(() => emptyState, jsonRequest("POST", "/subjects/s/versions", body), 5_000 + at),
  );
  const outcomes = (await Promise.allSettled(decisions)).map(({ status }) => status);
  sliced.stop();
  expect([outcomes[0], outcomes.at(-1)]).toEqual(["fulfilled", "rejected"]);
});
