// test: the sides of a comparison alternate, and a failure ends its side or the whole comparison.
import { beforeEach, expect, it, vi } from "vitest";
import { alternate, type Bench, compare } from "./compare.ts";

// Without a PATH, `sync` is not found. On a busy machine it can take many seconds.
beforeEach(() => void vi.stubEnv("PATH", ""));

const sides = [{ name: "ottla" }, { name: "kafka" }] as const;

it("alternates the sides, and continues without one that has failed", async () => {
  const order: string[] = [];
  const all = await alternate(sides, 3, async ({ name }, pair) => {
    order.push(`${name} ${pair}`);
    if (name === "kafka" && pair === 2) throw new Error("gone");
    return pair;
  });
  expect(order).toEqual(["ottla 1", "kafka 1", "ottla 2", "kafka 2", "ottla 3"]);
  expect(all).toEqual([
    { name: "ottla", runs: [1, 2, 3], failed: null },
    { name: "kafka", runs: [1], failed: "gone" },
  ]);
});

it("leaves a row out at its first failure, and says why", async () => {
  const missing: Bench["missing"] = [];
  const bench = { pairs: 3, progress: (_: string) => {}, missing } as Bench;
  const order: string[] = [];
  const rows = await compare(bench, sides, { name: "fetch", unit: "MB/s", flush: "os" }, async ({ name }) => {
    order.push(name);
    if (name === "kafka") throw new Error("gone");
    return { value: 1 };
  });
  expect(rows).toEqual([]);
  expect(order).toEqual(["ottla", "kafka"]);
  expect(missing).toEqual([{ row: "fetch, os", reason: "kafka: gone" }]);
});
