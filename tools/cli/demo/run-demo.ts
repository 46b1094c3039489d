// `ottla demo`: runs three brokers, shows a failover with real input and checks the result, then
// measures throughput with 1 to 96 partitions. `ottla demo streams` shows an application instead.

import { freeFirstPort } from "../../../base/real/free-ports.ts";
import { Admin } from "../../../client/index.ts";
import { DevCluster } from "../launch/dev-cluster.ts";
import { EndSignals } from "../launch/end-signals.ts";
import { print, printJson } from "../output/print.ts";
import { UsageError } from "../usage-error.ts";
import { runFailover, Screen, type Stage } from "./failover.ts";
import { dataFile, readSource } from "./source.ts";
import { runStreamsDemo } from "./streams-demo.ts";
import { measureRate, throughputTable } from "./throughput.ts";

export interface DemoOptions {
  input?: string;
  data?: string;
  json?: boolean;
  throughput: boolean;
}

/** True if every check succeeded. */
export async function runDemo(what: "failover" | "streams", options: DemoOptions): Promise<boolean> {
  const screen = new Screen(options.json ?? false);
  if (what === "streams" && options.input !== undefined)
    throw new UsageError("--input applies to the failover demo; `ottla demo streams` counts its own flights");
  const input = options.input ?? dataFile("flights.csv");
  const { records: source, isPart } = await readSource(input, Date.now());
  if (isPart)
    screen.line(`${input} is long, so the demo uses its first ${source.length.toLocaleString("en")} records`);
  const began = performance.now();
  screen.title("Three brokers form a cluster");
  using signals = new EndSignals();
  let cluster: DevCluster | null = null;
  void signals.received.then(async () => {
    await cluster?.stop();
    process.exit(1);
  });
  cluster = await DevCluster.start({
    path: options.data ?? { temporary: "ottla-demo-" },
    brokers: 3,
    firstPort: await freeFirstPort("127.0.0.1", 3),
    settings: {},
  });
  let held: boolean;
  try {
    await cluster.ready({ timeoutMs: 60_000 });
    screen.line(`ready in ${Math.round(performance.now() - began)} ms, data in ${cluster.folder.path}`);
    await using admin = new Admin(cluster.connection);
    const stage = { cluster, admin, source, screen };
    held = what === "streams" ? await showStreams(stage, options) : await showFailover(stage, options);
  } finally {
    await cluster.stop();
  }
  if (!options.json) print(`${((performance.now() - began) / 1_000).toFixed(0)} s in total`);
  return held;
}

async function showStreams(stage: Stage, options: DemoOptions): Promise<boolean> {
  const result = await runStreamsDemo(stage);
  if (options.json) printJson(result);
  return result.held;
}

async function showFailover(stage: Stage, options: DemoOptions): Promise<boolean> {
  const began = performance.now();
  const result = await runFailover(stage);
  const throughput = options.throughput ? await measureRate(stage) : [];
  const seconds = (performance.now() - began) / 1_000;
  if (options.json) printJson({ ...result, throughput, seconds });
  else {
    if (throughput.length > 0) print(`\n${throughputTable(throughput)}`);
    print(result.held ? "\nVerified: nothing lost, duplicated or out of order." : "\nVERIFICATION FAILED");
  }
  return result.held;
}
