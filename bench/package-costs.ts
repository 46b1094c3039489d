// adapter: what importing the package costs in CPU time, and how long test clusters and groups inside a test
// process take to start.
import { execFile, fork } from "node:child_process";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { type Bench, compareSides } from "./compare.ts";
import { interruption } from "./interruption.ts";
import type { BenchRow, Measurement, RowHead } from "./measure/row.ts";

const runProcess = promisify(execFile);

/** What a program can import, with the module that it stands for. */
type PackageEntry = "ottla" | "ottla/testing";
export type PackageEntries = Readonly<Record<PackageEntry, URL>>;

/** `what` names the package in the report. */
export function measureImport(bench: Bench, entries: PackageEntries, what: string): Promise<BenchRow[]> {
  const head = { unit: "ms of CPU", flush: "", isLowerBetter: true };
  const heads = {
    ottla: { ...head, name: `import "ottla", ${what}` },
    "ottla/testing": { ...head, name: `import "ottla/testing", ${what}` },
  };
  const measure = async (): Promise<Record<PackageEntry, Measurement>> => ({
    ottla: await importOnce(entries.ottla),
    "ottla/testing": await importOnce(entries["ottla/testing"]),
  });
  return compareSides(bench, heads, [{ name: "ottla", measure }]);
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

const names: Record<keyof TestClusterTimes, string> = {
  firstStart: "Cluster.start() of 3 brokers, the first of its process",
  start: "Cluster.start() of 3 brokers, once more",
  classicRead: "classic group: a new member has read 2 records",
  consumerRead: "consumer group: a new member has read 2 records",
  classicShare: "classic group: one more member has its share",
  consumerShare: "consumer group: one more member has its share",
};

export function measureTestCluster(bench: Bench): Promise<BenchRow[]> {
  const keys = Object.keys(names) as (keyof TestClusterTimes)[];
  const headOf = (key: keyof TestClusterTimes): RowHead => {
    return { name: `in a test's process: ${names[key]}`, unit: "ms", flush: "", isLowerBetter: true };
  };
  const each = <Value>(of: (key: keyof TestClusterTimes) => Value): Record<keyof TestClusterTimes, Value> =>
    Object.fromEntries(keys.map((key) => [key, of(key)])) as Record<keyof TestClusterTimes, Value>;
  const measure = async (): Promise<Record<keyof TestClusterTimes, Measurement>> => {
    const times = await timesOnce();
    return each((key) => ({ value: times[key], also: {} }));
  };
  return compareSides(bench, each(headOf), [{ name: "ottla", measure }]);
}

async function timesOnce(): Promise<TestClusterTimes> {
  const child = fork(main, { stdio: ["ignore", "inherit", "inherit", "ipc"], signal: interruption });
  const result = await new Promise<TestClusterTimes | { failed: string }>((resolve, reject) => {
    child.once("message", (message) => resolve(message as TestClusterTimes));
    child.once("error", reject);
    child.once("exit", (code, signal) => reject(new Error(`the process ended with ${signal ?? code}`)));
  });
  if ("failed" in result) throw new Error(result.failed);
  return result;
}

export interface TestClusterTimes {
  /** Time to start three brokers: the first ones of the process, and three more. */
  firstStart: number;
  start: number;
  /** Time until a new member has read two existing records, in a group without other members. */
  classicRead: number;
  consumerRead: number;
  /** Time until a second member has its share of the partitions. */
  classicShare: number;
  consumerShare: number;
}
