// The web console on a cluster with many topics and groups: how soon its lists arrive, how fast it
// searches, and how long the overview waits meanwhile. Each run starts a new console, so nothing is cached.
import { type StdioOptions, spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { Admin, Producer } from "../../client/index.ts";
import { Child } from "./child.ts";
import { type Bench, compareRows } from "./compare.ts";
import type { BenchRow, Measurement } from "./measure/row.ts";
import type { BenchCluster } from "./systems/bench-cluster.ts";

export interface ConsoleShape {
  /** The number of topics, and of groups. */
  readonly names: number;
  readonly records: number;
  /** The path of bin/ottla.mjs. */
  readonly command: string;
  readonly isBuilt: boolean;
}

const searched = "searched";
/** About as many rows as a page requests figures for. */
const screenful = 40;
/** None of them matches a record. */
const conditions = {
  text: { field: "value", operator: "contains", text: "no such customer" },
  path: { field: "json", name: "order.total", operator: "greater", text: "1000000" },
  pattern: { field: "value", operator: "matches", text: "customer-[a-f]+@example" },
};

const nameAt = (at: number): string => `listed-${String(at).padStart(5, "0")}`;

export async function measureConsole(
  bench: Bench,
  clusters: readonly BenchCluster[],
  shape: ConsoleShape,
): Promise<BenchRow[]> {
  for (const cluster of clusters) {
    bench.progress(
      `${cluster.name}: creating ${shape.names} topics and groups, and ${shape.records} records`,
    );
    await fill(cluster, shape);
  }
  const heads = {
    topics: { name: `first list of ${shape.names} topics`, unit: "ms" },
    groups: { name: `first list of ${shape.names} groups`, unit: "ms" },
    text: { name: "search for a text", unit: "MB/s" },
    path: { name: "search by a JSON path", unit: "MB/s" },
    pattern: { name: "search by a regular expression", unit: "MB/s" },
  };
  return await compareRows(bench, clusters, heads, (cluster) => runOnce(cluster, shape));
}

async function fill({ connection }: BenchCluster, { names, records }: ConsoleShape): Promise<void> {
  await using admin = new Admin(connection);
  await admin.createTopics([{ name: searched, partitions: 6, replicationFactor: 1 }]);
  for (let first = 0; first < names; first += 100) {
    const some = Array.from({ length: Math.min(100, names - first) }, (_, at) => nameAt(first + at));
    await admin.createTopics(some.map((name) => ({ name, partitions: 1, replicationFactor: 1 })));
    await admin.waitForTopic(some.at(-1)!);
    await Promise.all(
      some.map((topic) => admin.alterGroupOffsets(topic, [{ topic, partition: 0, offset: 0 }])),
    );
  }
  await using producer = new Producer(connection);
  for (let first = 0; first < records; first += 10_000) {
    const numbers = Array.from({ length: Math.min(10_000, records - first) }, (_, at) => first + at);
    await Promise.all(
      numbers.map((n) => producer.send({ topic: searched, key: `order-${n}`, value: orderOf(n) })),
    );
  }
}

/** About 300 bytes of JSON. */
function orderOf(n: number): string {
  const lines = [1, 2, 3].map((at) => ({ article: `article-${(n * at) % 9_973}`, amount: at, price: 19.99 }));
  const customer = { id: n % 50_000, email: `customer-${n % 50_000}@example.org` };
  return JSON.stringify({
    id: n,
    customer,
    lines,
    order: { state: "paid", currency: "EUR", total: n % 997 },
  });
}

type Figure = "topics" | "groups" | keyof typeof conditions;
type Call = (path: string, body?: object) => Promise<string>;

async function runOnce(
  { connection, metrics }: BenchCluster,
  shape: ConsoleShape,
): Promise<Record<Figure, Measurement>> {
  const flags = ["--bootstrap", connection.bootstrap, "--listen", "127.0.0.1:0"];
  if (metrics !== undefined) flags.push("--http", [...metrics.values()].join(","));
  const env = { ...process.env, OTTLA_CONSOLE_TOKEN: "", ...(shape.isBuilt && { OTTLA_BUILT: "1" }) };
  const args = [shape.command, "console", ...flags];
  const stdio: StdioOptions = ["ignore", "pipe", "inherit"];
  await using child = new Child("the console", spawn(process.execPath, args, { stdio, env }));
  const call = await callerOf(child.process.stdout!);
  await call("session");
  const names = Array.from({ length: Math.min(screenful, shape.names) }, (_, at) => nameAt(at));
  // The names come first, because loading the figures of one list also caches the other.
  const topicsMs = await listMs(call, "topics/list", shape.names);
  const groupsMs = await listMs(call, "groups/list", shape.names);
  const topics = await withFigures(call, topicsMs, ["read/topics/figures", "read/groups/of-topics"], names);
  const groups = await withFigures(call, groupsMs, ["read/groups/summaries"], names);
  const text = await search(call, conditions.text, shape.records);
  const path = await search(call, conditions.path, shape.records);
  const pattern = await search(call, conditions.pattern, shape.records);
  const also = { ...pattern.also, "console MiB": child.mebibytes };
  return { topics, groups, text, path, pattern: { ...pattern, also } };
}

async function callerOf(output: NodeJS.ReadableStream): Promise<Call> {
  for await (const line of createInterface(output)) {
    const [, url, token] = /^console (\S+)#token=(\S+)$/.exec(line) ?? [];
    if (token === undefined) continue;
    const headers = { "x-ottla-token": token, "content-type": "application/json" };
    return async (path, body) => {
      const response = await fetch(`${url}api/${path}`, {
        headers,
        ...(body && { method: "POST", body: JSON.stringify(body) }),
      });
      const text = await response.text();
      if (!response.ok) throw new Error(`${path}: ${text}`);
      return text;
    };
  }
  throw new Error("the console ended before it printed its link");
}

async function listMs(call: Call, path: string, count: number): Promise<number> {
  const startMs = performance.now();
  if (!(await call(path)).includes(nameAt(count - 1))) throw new Error(`${path} is incomplete`);
  return performance.now() - startMs;
}

async function withFigures(
  call: Call,
  value: number,
  paths: string[],
  names: string[],
): Promise<Measurement> {
  const startMs = performance.now();
  await Promise.all(paths.map((path) => call(path, { names })));
  return { value, also: { "ms with the figures of a screenful": value + performance.now() - startMs } };
}

/** Reads the whole topic, as "continue to the end" does, and polls the overview meanwhile. */
async function search(call: Call, condition: object, records: number): Promise<Measurement> {
  await call("cluster/overview");
  let isOver = false;
  let slowestMs = 0;
  const poll = async (): Promise<void> => {
    for (; !isOver; await sleep(100)) {
      const sentMs = performance.now();
      await call("cluster/overview");
      slowestMs = Math.max(slowestMs, performance.now() - sentMs);
    }
  };
  const read = async (): Promise<number> => {
    const startMs = performance.now();
    const total = { bytes: 0, scanned: 0 };
    for (let line: { cursor?: object; reason?: string } = {}; line.reason !== "end"; ) {
      const query = { topic: searched, conditions: [condition], cursor: line.cursor };
      const last = JSON.parse((await call("read/records/search", query)).trimEnd().split("\n").at(-1)!);
      if (!["end", "bytes", "ms"].includes(last.reason))
        throw new Error(`the search ended: ${JSON.stringify(last)}`);
      total.bytes += last.bytes;
      total.scanned += last.scanned;
      line = last;
    }
    if (total.scanned !== records)
      throw new Error(`the search examined ${total.scanned} of ${records} records`);
    return total.bytes / (performance.now() - startMs) / 1_000;
  };
  const [value] = await Promise.all([read().finally(() => (isOver = true)), poll()]);
  return { value, also: { "max ms of the overview": slowestMs } };
}
