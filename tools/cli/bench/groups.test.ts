// test: the plot of group read rates has a line for each system and number of consumers.
import { expect, it } from "vitest";
import { rateName } from "../../bench/groups/rate.ts";
import { makeRow } from "../../bench/measure/row.ts";
import { ratePlot } from "./groups.ts";

it("draws what was measured", () => {
  const head = { unit: "MB/s", flush: "os" };
  const rowOf = (consumers: number, partitions: number, value: number) =>
    makeRow({ ...head, name: rateName(consumers, partitions) }, [{ name: "ottla", runs: [{ value }] }]);
  const svg = ratePlot([rowOf(1, 1, 100), rowOf(1, 6, 200), rowOf(2, 6, 150)], {
    consumers: [1, 2, 4],
    partitions: [1, 6],
  });
  expect(svg).toMatch(/^<svg xmlns=.*\n<style>/);
  expect(svg).toContain("ottla, 1 consumer(s)");
  expect(svg).toContain("ottla, 2 consumer(s)");
  expect(svg).not.toContain("4 consumer(s)");
  expect(svg).not.toContain("kafka");
  expect(svg.match(/<circle /g)).toHaveLength(3);
});
