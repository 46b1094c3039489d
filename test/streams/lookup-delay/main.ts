// test: a benchmark of the delay of lookups, from sending a record to receiving its joined result:
//
//   node test/streams/lookup-delay/main.ts [--seconds 2] [--brokers 3] [--busy 0] [CHECKOUT...]
//
// It measures the Streams of each checkout, which needs its node_modules, and then that of this one, on the
// same brokers. One case at a time gets 20 table updates and 50 lookups a second. Each lookup asks for the
// update that was acknowledged last, and has "missed" it if it finds an older value. `--busy` adds that many
// threads that only use up processor time.
import { fork } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { Worker } from "node:worker_threads";
import { freeFirstPort } from "../../../base/real/free-ports.ts";
import { Admin, Consumer, Producer } from "../../../client/index.ts";
import { endOnSignals } from "../../../tools/bench/interruption.ts";
import { DevCluster } from "../../../tools/cli/launch/dev-cluster.ts";
import { until } from "../../support/until.ts";
import { type Case, cases, prefixOf } from "./cases.ts";

const { values, positionals } = parseArgs({
  options: {
    seconds: { type: "string", default: "2" },
    brokers: { type: "string", default: "3" },
    busy: { type: "string", default: "0" },
  },
  allowPositionals: true,
});
const seconds = Number(values.seconds);
const brokers = Number(values.brokers);
if (!(seconds >= 1 && brokers >= 1)) throw new Error("--seconds and --brokers must be numbers from 1");
const partitions = 4;
/** How far the timestamps of a lagging table are behind, as those of captured changes are. */
const lagMs = 300;
/** From the kill on. The group notices it after `sessionTimeoutMs`, which is 10 s. */
const outageSeconds = 12;

endOnSignals();
const folder = mkdtempSync(join(tmpdir(), "ottla-lookups-"));
process.on("exit", () => rmSync(folder, { recursive: true, force: true, maxRetries: 5 }));
await using stack = new AsyncDisposableStack();
const firstPort = await freeFirstPort("127.0.0.1", brokers);
const path = { temporary: "brokers-", within: folder };
const cluster = await DevCluster.start({ path, brokers, firstPort, settings: {} });
stack.defer(() => cluster.stop());
await cluster.ready({ timeoutMs: 120_000 });
const { bootstrap } = cluster;
const admin = stack.use(new Admin({ bootstrap }));
const producer = stack.use(new Producer({ bootstrap }));
for (let count = 0; count < Number(values.busy); count++) new Worker("for (;;);", { eval: true }).unref();
let version = 0;

async function createTopics(prefix: string): Promise<void> {
  const configsOf = (name: string) => ({
    "cleanup.policy": /orders|results/.test(name) ? "delete" : "compact",
  });
  const names = ["orders", "customers", "cities", "regions", "results"];
  await admin.createTopics(
    names.map((name) => ({ name: prefix + name, partitions, configs: configsOf(name) })),
  );
  for (const name of ["cities", "regions"])
    await producer.sendBatch(
      Array.from({ length: 10 }, (_, at) => ({ topic: prefix + name, key: `c${at}`, value: "x" })),
    );
}

function startInstance(root: string, run: string, name: string) {
  const program = join(import.meta.dirname, "instance-main.ts");
  const child = fork(program, [root, bootstrap, join(folder, name), run]);
  const instance = { tasks: cases.map(() => 0), [Symbol.dispose]: () => void child.kill("SIGKILL") };
  child.on("message", (tasks: number[]) => {
    instance.tasks = tasks;
  });
  return instance;
}

/** Feeds one case, and returns its figures as text. */
async function measure(run: string, name: Case, forSeconds: number): Promise<string> {
  const prefix = prefixOf(run, name);
  const startMs = performance.now();
  const delays = new Map<number, number>();
  let missed = 0;
  await using consumer = new Consumer({ bootstrap });
  await consumer.assign([{ topic: `${prefix}results` }]);
  void (async () => {
    for await (const { value } of consumer) {
      const [sentMs = 0, wanted = 0, found = 0] = Buffer.from(value!).toString().split(" ").map(Number);
      if (sentMs < startMs || delays.has(sentMs)) continue;
      delays.set(sentMs, performance.now() - sentMs);
      if (found < wanted) missed++;
    }
  })();
  const sending: Promise<unknown>[] = [];
  let last = { key: "k0", version: -1 };
  let lookups = 0;
  for (let tick = 0; tick < forSeconds * 100; tick++) {
    await sleep(Math.max(0, startMs + 10 * tick - performance.now()));
    if (tick % 5 === 0) {
      const update = { key: `k${++version % 50}`, version };
      const timestamp = Date.now() - (name.endsWith("lagging") ? lagMs : 0);
      const value = `c${version % 10}:${version}`;
      const sent = producer.send({ topic: `${prefix}customers`, key: update.key, value, timestamp });
      sending.push(sent.then(() => (last = update)));
    }
    if (tick % 2 === 0) continue;
    const value = `${performance.now()} ${last.version}`;
    sending.push(producer.send({ topic: `${prefix}orders`, key: last.key, value }));
    lookups++;
  }
  await Promise.all(sending);
  await until(`all lookups of "${name}" have a result`, () => delays.size === lookups);
  const sorted = [...delays.values()].sort((one, other) => one - other);
  const [median, p99] = [0.5, 0.99].map((share) => sorted[Math.ceil(share * lookups) - 1]!.toFixed(0));
  return `median ${median!.padStart(5)} ms   p99 ${p99!.padStart(5)} ms   missed ${missed} of ${lookups}`;
}

async function measureCheckout(root: string, run: string): Promise<void> {
  const report = async (setup: string, name: Case, forSeconds = seconds): Promise<void> =>
    console.log(`  ${setup.padEnd(15)}${name.padEnd(22)}${await measure(run, name, forSeconds)}`);
  console.log(root);
  await Promise.all(cases.map((name) => createTopics(prefixOf(run, name))));
  using survivor = startInstance(root, run, "a");
  using victim = startInstance(root, run, "b");
  const isShared = (count: number, at: number): boolean => count > 0 && count === victim.tasks[at];
  await until("the instances share the tasks", () => survivor.tasks.every(isShared));
  const totals = survivor.tasks.map((count) => 2 * count);
  // Opens the connections, and compiles the code.
  await Promise.all(cases.map((name) => measure(run, name, 1)));
  for (const name of cases) await report("two instances", name);
  victim[Symbol.dispose]();
  const killed = ["direct", "foreign key"] as const;
  await Promise.all(killed.map((name) => report("one killed", name, outageSeconds)));
  await until("one instance has all tasks", () => survivor.tasks.join() === totals.join());
  for (const name of cases) await report("one instance", name);
}

const roots = [...positionals, join(import.meta.dirname, "../../..")].map((root) => resolve(root));
for (const [at, root] of roots.entries()) await measureCheckout(root, `run${at}`);
