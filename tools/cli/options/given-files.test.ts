// test: files from spreadsheets, editors and Kafka's tools, as input of `ottla group reset --from-file` and
// `ottla cluster rebalance --plan`, with a real broker.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, it } from "vitest";
import { type MainEnd, runMain } from "../../../test/support/commands/run-main.ts";
import { suiteFolder } from "../../../test/support/folders.ts";
import { Cluster } from "../../../testing/cluster.ts";

const folder = suiteFolder();
let cluster: Cluster;

beforeAll(async () => {
  cluster = await Cluster.start({ brokers: 1 });
  await cluster.createTopic("orders", { partitions: 2 });
  const records = Array.from({ length: 800 }, (_, at) => ({
    topic: "orders",
    partition: at % 2,
    value: "x",
  }));
  await cluster.producer().sendBatch(records);
});

afterAll(() => cluster.stop());

function given(command: readonly string[], content: string | Uint8Array): Promise<MainEnd> {
  const path = join(folder, "given");
  writeFileSync(path, content);
  return runMain([...command, path, "--json", "--bootstrap", cluster.bootstrap]);
}

const both = "orders,0,300\norders,1,200\n";

it.each([
  ["a header", `topic,partition,offset\n${both}`],
  ["semicolons and a byte order mark", `\ufeff${both.replaceAll(",", ";")}`],
  ["UTF-16 with tabs", Buffer.from(`\ufeff${both.replaceAll(",", "\t")}`, "utf16le")],
  ["a line that names the delimiter", "sep=;\norders;0;300.0\norders;1;200.0\n"],
  ["both kinds of line ends, remarks and empty cells", '# "old\r\norders,0,300,\r\n,,\norders,1,200'],
])("group reset reads a file with %s", async (_name, content) => {
  const { code, out } = await given(["group", "reset", "billing", "--from-file"], content);
  expect(code).toBe(0);
  expect(JSON.parse(out).partitions).toMatchObject([
    { topic: "orders", partition: 0, new: 300 },
    { topic: "orders", partition: 1, new: 200 },
  ]);
});

it.each([
  [
    "thousands separators",
    'orders,0,300\norders,1,"1,187"\n',
    'line 2: "orders,1,1,187" should be',
    "like 1187",
  ],
  [
    "a remark in a row",
    "orders,0,300\norders,1,200,checked\n",
    "line 2:",
    "it has 4 cells, but the first line has 3",
  ],
  ["a fraction", "orders,0,300.5\n", "line 1:", '"300.5" should be a whole number'],
  ["a remark in the first row", "orders,1,200,checked\n", "line 1:", '"checked" should be a whole number'],
  [
    "other columns",
    "partition,topic,offset\n0,orders,1\n",
    "line 1: the columns are partition, topic, offset",
  ],
])("group reset refuses a file with %s", async (_name, content, ...says) => {
  const { code, out, err } = await given(["group", "reset", "billing", "--from-file"], content);
  for (const text of says) expect(err).toContain(text);
  expect(out).toBe("");
  expect(code).toBe(2);
});

const row = { topic: "orders", partition: 0, replicas: [1], log_dirs: ["any"] };
const plan = JSON.stringify({ version: 1, partitions: [row] });
const elsewhere = JSON.stringify({ version: 1, partitions: [{ ...row, log_dirs: ["/data/disk2"] }] });
const generated = [
  "Current partition replica assignment",
  plan,
  "",
  "Proposed partition reassignment configuration",
];

it.each([
  ["with a byte order mark", `\ufeff${plan}`, ""],
  ["in UTF-16", Buffer.from(`\ufeff${plan}`, "utf16le"), ""],
  ["with all that kafka-reassign-partitions prints", [...generated, plan, ""].join("\n"), ""],
  ["that names folders", elsewhere, "sets log_dirs, which is ignored"],
])("cluster rebalance reads a plan %s", async (_name, content, says) => {
  const { code, out, err } = await given(["cluster", "rebalance", "--plan"], content);
  expect(err).toContain(says);
  expect(code).toBe(0);
  expect(JSON.parse(out)).toMatchObject({ moves: [] });
});
