// test: the manual's tables have every metric that the source declares. test/process/metrics.test.ts also
// compares them with the scrapes of real brokers.
import { readFileSync } from "node:fs";
import { expect, it } from "vitest";
import { declaredMetrics, metricsIn } from "../../scripts/docs/declared-metrics.ts";
import { metricsDoc, metricsDocUrl } from "../../scripts/generate-metrics-doc.ts";
import { readPages } from "./pages.ts";

const page = readFileSync(metricsDocUrl, "utf8");
const metrics = declaredMetrics();
const names = metrics.map(({ name }) => name);

it("the tables of metrics match the code", () => {
  expect(page, "run: node scripts/generate-metrics-doc.ts").toBe(metricsDoc(page, metrics));
});

it("each metric has one row", () => {
  const rows = [...page.matchAll(/^\| `([\w.]+)` \| (?:counter|gauge|histogram) \|/gm)];
  expect(names.length).toBeGreaterThan(150);
  expect(rows.map(([, name]) => name).sort()).toEqual(names);
});

it("the manual names only metrics that exist", () => {
  const unknown = readPages("docs/**/*.md").flatMap(({ path, text }) =>
    // With two more words, to leave out the names of tables and replication slots.
    (text.match(/(?<=[`(])(?:ottla|kafka)(?:_[a-z]+){2,}(?=[`{])/g) ?? [])
      .filter((name) => !names.includes(name))
      .map((name) => `${path}: ${name}`),
  );
  expect(unknown).toEqual([]);
});

it("finds metrics that helpers and loops declare", () => {
  const source = `const prefix = "a_";
    const gauge = (name, help, labels = []) => metrics.gauge(prefix + name, help, labels);
    for (const [name, help] of [["b", "B"], ["c", "C"]]) gauge(name, help);
    env.metrics?.histogram("d", "D", buckets, ["e"]);`;
  expect(metricsIn("a.ts", source)).toEqual([
    { name: "a_b", type: "gauge", help: "B", labels: [] },
    { name: "a_c", type: "gauge", help: "C", labels: [] },
    { name: "d", type: "histogram", help: "D", labels: ["e"] },
  ]);
});

it.each([
  'metrics.counter(imported, "A")',
  'metrics.counter("a", "A", imported)',
  'for (const name of imported) metrics.counter(name, "A")',
  'export const count = (name) => metrics.counter(name, "A")',
])("refuses a metric that it cannot read: %s", (source) => {
  expect(() => metricsIn("a.ts", source)).toThrow("a.ts:1: cannot read this metric");
});
