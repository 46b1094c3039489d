// What importing the package costs in CPU time, and how long test clusters and groups inside a test
// process take to start.
import { execFile } from "node:child_process";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { Child } from "./child.ts";
import { type Bench, compareRows } from "./compare.ts";
import type { BenchRow, Measurement, RowHead } from "./measure/row.ts";

const runProcess = promisify(execFile);
const alone = [{ name: "ottla" }] as const;

/** What a program can import, with the module that it stands for. */
export type PackageEntries = Readonly<Record<"ottla" | "ottla/testing", URL>>;

/** `what` names the package in the report. */
export function measureImport(bench: Bench, entries: PackageEntries, what: string): Promise<BenchRow[]> {
  const heads = {
    client: { name: `import "ottla", ${what}`, unit: "ms of CPU" },
    testing: { name: `import "ottla/testing", ${what}`, unit: "ms of CPU" },
  };
  return compareRows(bench, alone, heads, async () => ({
    client: await importOnce(entries.ottla),
    testing: await importOnce(entries["ottla/testing"]),
  }));
}

async function importOnce(module: URL): Promise<Measurement> {
  const script = `
    const [beganMs, began] = [performance.now(), process.cpuUsage()];
    await import(${JSON.stringify(module.href)});
    const { user, system } = process.cpuUsage(began);
    console.log(JSON.stringify([(user + system) / 1_000, performance.now() - beganMs]));`;
  const { stdout } = await runProcess(process.execPath, ["--input-type=module", "--eval", script]);
  const [cpuMs, tookMs] = JSON.parse(stdout) as [number, number];
  return { value: cpuMs, also: { "ms in all": tookMs } };
}

/** The package contains JavaScript instead of the TypeScript sources. */
const main = fileURLToPath(
  new URL(`./test-cluster-main.${import.meta.url.endsWith(".ts") ? "ts" : "js"}`, import.meta.url),
);

const inTest = (name: string): RowHead => ({ name: `in a test's process: ${name}`, unit: "ms" });
const testHeads = {
  firstStart: inTest("Cluster.start() of 3 brokers, the first of its process"),
  start: inTest("Cluster.start() of 3 brokers, once more"),
  classicRead: inTest("classic group: a new member has read 2 records"),
  consumerRead: inTest("consumer group: a new member has read 2 records"),
  classicShare: inTest("classic group: one more member has its share"),
  consumerShare: inTest("consumer group: one more member has its share"),
};

export type TestClusterTimes = Record<keyof typeof testHeads, Measurement>;

export function measureTestCluster(bench: Bench): Promise<BenchRow[]> {
  return compareRows(bench, alone, testHeads, async () => {
    await using child = Child.fork<TestClusterTimes | { failed: string }>("the test's process", main);
    return await child.next((message) => "start" in message);
  });
}
