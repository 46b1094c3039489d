// test: a Source loads once for all viewers, and says how old its data is when the origin fails.
import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { ProblemError } from "./problem.ts";
import { Source } from "./source.ts";

beforeEach(() => void vi.useFakeTimers({ toFake: ["performance"] }));
afterEach(() => void vi.useRealTimers());

/** A source whose loads the test answers. */
function manual(): { source: Source<string>; loads: PromiseWithResolvers<string>[] } {
  const loads: PromiseWithResolvers<string>[] = [];
  const source = new Source(() => loads[loads.push(Promise.withResolvers()) - 1]!.promise);
  return { source, loads };
}

async function loaded(): Promise<ReturnType<typeof manual>> {
  const { source, loads } = manual();
  const first = source.read();
  loads[0]!.resolve("old");
  await first;
  vi.advanceTimersByTime(1_000);
  return { source, loads };
}

it("loads only when asked, and once for readers that come together or soon after", async () => {
  const { source, loads } = manual();
  expect(loads).toHaveLength(0);
  const readings = [source.read(), source.read()];
  loads[0]!.resolve("a");
  expect((await Promise.all(readings)).map(({ data }) => data)).toEqual(["a", "a"]);
  expect(await source.read()).toEqual({ data: "a", ageMs: 0, problem: null });
  expect(loads).toHaveLength(1);
});

it("serves the last data with its age and the reason when a load fails", async () => {
  const { source, loads } = await loaded();
  const reading = source.read();
  loads[1]!.reject(new ProblemError("unavailable", "no broker"));
  expect(await reading).toEqual({
    data: "old",
    ageMs: 1_000,
    problem: { kind: "unavailable", message: "no broker" },
  });
});

it("serves the last data while the origin is silent, and starts no second load", async () => {
  const { source, loads } = await loaded();
  void source.read();
  vi.advanceTimersByTime(3_000);
  expect(await source.read()).toMatchObject({ data: "old", ageMs: 4_000, problem: { kind: "unavailable" } });
  expect(loads).toHaveLength(2);
});

it.each(["denied", "missing"] as const)("forgets data that is now %s", async (kind) => {
  const { source, loads } = await loaded();
  const reading = source.read();
  loads[1]!.reject(new ProblemError(kind, "no"));
  await expect(reading).rejects.toMatchObject({ kind });
});

it("ignores an answer that was asked for before a change", async () => {
  const { source, loads } = manual();
  const reading = source.read();
  source.outdate();
  loads[0]!.resolve("before");
  await expect.poll(() => loads.length).toBe(2);
  loads[1]!.resolve("after");
  expect((await reading).data).toBe("after");
});

it("keeps a load in progress when its data expires", async () => {
  const { source, loads } = manual();
  const reading = source.read();
  source.expire();
  loads[0]!.resolve("slow");
  expect([(await reading).data, loads.length]).toEqual(["slow", 1]);
  source.expire();
  const next = source.read();
  loads[1]!.resolve("new");
  expect((await next).data).toBe("new");
});
