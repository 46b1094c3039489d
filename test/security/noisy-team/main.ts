// test: a benchmark of what one team's bad day costs another, on three secured brokers with 512 MB each:
//
//   node test/security/noisy-team/main.ts [--only NAME,...] [--seconds 20] [--release DIR]
//
// The noisy team has 200 connections to the broker that leads all partitions. The other team writes records
// of four sizes, each on a connection of its own, and reads the largest one that its topic allows by default.
// `--release` also measures the brokers of another checkout, which needs its node_modules.
import { spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { join, resolve } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { freeFirstPort } from "../../../base/real/free-ports.ts";
import { Admin, Producer } from "../../../client/index.ts";
import { apis } from "../../../proto/kafka/apis.ts";
import { allow, patternOf } from "../../../proto/security/acl-text.ts";
import { DevCluster } from "../../../tools/cli/launch/dev-cluster.ts";
import { BrokerWire, type WireConfig } from "../../../tools/operations/canary/wire.ts";
import { MemoryLimits, peakMegabytes } from "../../process/memory/memory-limit.ts";
import { allInSync, temporaryFolder } from "../../process/running-cluster.ts";
import type { Noise } from "./noise-main.ts";

interface Scenario extends Omit<Noise, "connection"> {
  readonly quota?: "producer_byte_rate" | "consumer_byte_rate";
}

const scenarios: Readonly<Record<string, Scenario>> = {
  idle: { act: "idle", bytes: 1_000_000 },
  "throttled-writers": { act: "write", bytes: 60_000, quota: "producer_byte_rate" },
  "throttled-large-writers": { act: "write", bytes: 1_000_000, quota: "producer_byte_rate" },
  "throttled-readers": { act: "read", bytes: 1_000_000, quota: "consumer_byte_rate" },
  "frozen-writers": { act: "freezeWriting", bytes: 1_000_000 },
  "frozen-readers": { act: "freezeReading", bytes: 1_000_000 },
  "catching-up": { act: "read", bytes: 16_000 },
  "catching-up-large": { act: "read", bytes: 1_000_000 },
};
const writeSizes = [100, 200_000, 1_000_000, 8_000_000];
const readSize = 1_000_000;
const maxRequestBytes = 10_000_000;

const { values } = parseArgs({
  options: { only: { type: "string" }, seconds: { type: "string" }, release: { type: "string" } },
});
const runMs = 1_000 * Number(values.seconds ?? 20);

async function prepare(connection: WireConfig, { bytes, quota }: Scenario): Promise<void> {
  await using admin = new Admin(connection);
  const led = (count: number): number[][] => new Array(count).fill([1, 2, 3]);
  await admin.createTopics([
    { name: "noisy", replicaAssignments: led(1) },
    { name: "backlog", replicaAssignments: led(20) },
    {
      name: "quiet",
      replicaAssignments: led(writeSizes.length + 1),
      configs: { "max.message.bytes": maxRequestBytes },
    },
  ]);
  await allInSync(admin);
  await admin.alterUsers(["noisy", "quiet"].map((name) => ({ name, password: `${name}-password` })));
  const own = (user: string, topic: string) =>
    allow(`User:${user}`, ["READ", "WRITE"], patternOf("TOPIC", topic));
  await admin.createAcls([...own("noisy", "noisy"), ...own("noisy", "backlog"), ...own("quiet", "quiet")]);
  if (quota !== undefined)
    await admin.alterQuotas([{ entity: { user: "noisy" }, set: { [quota]: 2 ** 20 } }]);
  await using producer = new Producer(connection);
  for (let written = 0; written < 2_000_000; written += bytes) {
    const value = randomBytes(bytes);
    await producer.sendBatch(led(20).map((_, partition) => ({ topic: "backlog", partition, value })));
  }
  await producer.send({ topic: "quiet", partition: writeSizes.length, value: randomBytes(readSize) });
}

/** The other team's calls. Each has run once, so that connecting is not measured. */
async function quietCalls(stack: AsyncDisposableStack, connection: WireConfig) {
  const calls: (() => Promise<unknown>)[] = writeSizes.map((bytes, partition) => {
    const producer = stack.use(new Producer({ ...connection, maxRequestBytes }));
    const value = randomBytes(bytes);
    return () => producer.send({ topic: "quiet", partition, value });
  });
  const wire = stack.use(await BrokerWire.open(connection, connection.bootstrap));
  const partitions = [{ partition: writeSizes.length, partitionMaxBytes: 2 ** 20 }];
  const body = { maxBytes: 2 ** 20, topics: [{ topic: "quiet", partitions }] };
  calls.push(async () => {
    const { responses } = await wire.request(apis.Fetch, 11, body);
    if (responses[0]!.partitions[0]!.records!.length < readSize) throw new Error("the read has failed");
  });
  for (const call of calls) await call();
  return calls;
}

async function longestMs(call: () => Promise<unknown>): Promise<string> {
  const endMs = performance.now() + runMs;
  let longest = 0;
  for (let startMs = performance.now(); startMs < endMs; startMs = performance.now()) {
    const isDone = await Promise.race([call().then(() => true), sleep(runMs, false, { ref: false })]);
    if (!isDone) return `over ${runMs}`;
    longest = Math.max(longest, performance.now() - startMs);
    await sleep(250);
  }
  return longest.toFixed(0);
}

async function measure(scenario: Scenario, checkout: string): Promise<string[]> {
  await using stack = new AsyncDisposableStack();
  const folder = stack.use(temporaryFolder("ottla-noisy-"));
  const limits = stack.use(new MemoryLimits(512_000_000));
  const cluster = await DevCluster.start({
    path: folder.path,
    brokers: 3,
    firstPort: await freeFirstPort("127.0.0.1", 3),
    settings: {},
    secure: true,
    launcherOf: () => limits.launcher(folder.path, join(checkout, "bin/ottla.mjs")),
  });
  stack.defer(() => cluster.stop());
  await cluster.ready({ timeoutMs: 60_000 });
  const asAdmin = { ...cluster.connection, bootstrap: cluster.broker(1).kafka };
  const as = (username: string): WireConfig => ({
    ...asAdmin,
    sasl: { mechanism: "scram-sha-512", username, password: `${username}-password` },
  });
  await prepare(asAdmin, scenario);
  const calls = await quietCalls(stack, as("quiet"));
  const noise: Noise = { ...scenario, connection: { ...as("noisy"), connectTimeoutMs: 60_000 } };
  const child = spawn(process.execPath, [join(import.meta.dirname, "noise-main.ts"), JSON.stringify(noise)], {
    stdio: ["ignore", "pipe", "inherit"],
  });
  stack.defer(() => void child.kill("SIGKILL"));
  const ended = once(child, "exit").then(() =>
    Promise.reject(new Error("the noisy team's process has ended")),
  );
  await Promise.race([ended, once(child.stdout, "data")]);
  const rates: number[] = [];
  createInterface(child.stdout).on("line", (line) => rates.push(Number(line) / 1e6));
  const times = await Promise.race([ended, Promise.all(calls.map(longestMs))]);
  const median = rates.sort((one, other) => one - other)[rates.length >> 1]!;
  return [...times, median.toFixed(0), String(peakMegabytes(cluster.running.get(1)!.pid))];
}

const missing = MemoryLimits.missing();
if (missing !== null) throw new Error(`cannot limit the brokers' memory: it needs ${missing}`);
const checkouts = [
  resolve(import.meta.dirname, "../../.."),
  ...(values.release ? [resolve(values.release)] : []),
];
const writes = writeSizes.map((bytes) => `write ${bytes} B`);
const titles = [...writes, `read ${readSize} B`, "noisy team's reads in MB/s", "leader's peak in MB"];
console.log(`The longest times in ms | ${titles.join(" | ")}`);
for (const name of values.only?.split(",") ?? Object.keys(scenarios)) {
  const scenario = scenarios[name];
  if (scenario === undefined) throw new Error(`--only "${name}": expected one of ${Object.keys(scenarios)}`);
  for (const [at, checkout] of checkouts.entries()) {
    const figures = await measure(scenario, checkout).catch((error: Error) => {
      process.exitCode = 1;
      return [`failed: ${error.message}`];
    });
    console.log(`${name}${at === 0 ? "" : ", release"} | ${figures.join(" | ")}`);
  }
}
