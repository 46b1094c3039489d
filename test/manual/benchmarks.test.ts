// test: the benchmarks page and its charts show the stored results of one complete run.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { documentedSettings } from "../../tools/bench/delivery/client-settings.ts";
import { filesOf, pageName, resultsName } from "../../tools/cli/bench/publish/page.ts";
import { objectionTo, type Results } from "../../tools/cli/bench/publish/results.ts";
import { root } from "../package/installed-project.ts";

const read = (name: string): string => readFileSync(join(root, "docs/reference", name), "utf8");
const results: Results = JSON.parse(read(resultsName));

it("the benchmarks page and its charts match the stored results", () => {
  expect(objectionTo(results)).toBeNull();
  const remedy = `run: npm run bench:publish -- --from docs/reference/${resultsName}`;
  for (const [name, text] of Object.entries(filesOf(results, read(pageName))))
    expect(read(name), `${name}: ${remedy}`).toBe(text);
});

it("the tuned clients of the benchmark have the settings of docs/guide/client-timeouts.md", () => {
  const blocks = read("../guide/client-timeouts.md").matchAll(/```properties.*\n([^`]*)\n```/g);
  const [java, librdkafka = [], producerOnly = []] = [...blocks].map(([, text]) => text!.split("\n"));
  expect(documentedSettings).toEqual({
    java: { producer: java, consumer: java },
    librdkafka: { producer: [...librdkafka, ...producerOnly], consumer: librdkafka },
  });
});
