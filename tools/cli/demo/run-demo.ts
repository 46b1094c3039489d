// `ottla demo`: runs three brokers, shows a failover with real input and checks the result, then
// measures throughput with 1 to 96 partitions. `ottla demo streams` shows an application instead.

import { Admin, Producer } from "../../../client/index.ts";
import { DevCluster } from "../launch/dev-cluster.ts";
import { EndSignals } from "../launch/end-signals.ts";
import { freeFirstPort } from "../launch/ports.ts";
import type { CommandConnection } from "../options/connection.ts";
import { print, printJson, table } from "../output/print.ts";
import { UsageError } from "../usage-error.ts";
import { runFailover, Screen, type Stage } from "./failover.ts";
import { dataFile, readSource } from "./source.ts";
import { runStreamsDemo } from "./streams-demo.ts";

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

interface ThroughputRow {
  partitions: number;
  recordsPerSecond: number;
  megabytesPerSecond: number;
  failed: number;
}

const valueBytes = 1_024;
const runMs = 3_000;

async function measureRate({ cluster, admin, screen }: Stage): Promise<ThroughputRow[]> {
  screen.title("Throughput against the number of partitions (1 KiB records, 3 replicas, acks=all, durable)");
  const rows: ThroughputRow[] = [];
  for (const partitions of [1, 6, 24, 96]) {
    const topic = `throughput-${partitions}`;
    await admin.createTopics([{ name: topic, partitions, replicationFactor: 3 }]);
    await admin.waitForTopic(topic);
    rows.push(await measureOne(cluster.connection, topic, partitions));
    screen.line(`${partitions} partitions done`);
    await admin.deleteTopics([topic]);
  }
  return rows;
}

async function measureOne(
  connection: CommandConnection,
  topic: string,
  partitions: number,
): Promise<ThroughputRow> {
  const producer = new Producer({ ...connection, acks: "all", lingerMs: 5, batchBytes: 65_536 });
  const value = Buffer.alloc(valueBytes, "x");
  let done = 0;
  let failed = 0;
  let next = 0;
  const send = (): void | Promise<void> =>
    producer.enqueue({ topic, key: null, value, partition: next++ % partitions }, (error) => {
      if (error) failed++;
      else done++;
    }) as void | Promise<void>;
  // Writes to each partition once before the measurement.
  for (let n = 0; n < partitions; n++) await send();
  await producer.flush();
  done = 0;
  const began = performance.now();
  while (performance.now() - began < runMs) {
    for (let n = 0; n < 100; n++) await send();
    await new Promise((resolve) => setImmediate(resolve));
  }
  await producer.flush();
  const seconds = (performance.now() - began) / 1_000;
  await producer.close();
  return {
    partitions,
    recordsPerSecond: Math.round(done / seconds),
    megabytesPerSecond: Math.round((done * valueBytes) / seconds / 1e5) / 10,
    failed,
  };
}

function throughputTable(rows: readonly ThroughputRow[]): string {
  return table(
    ["partitions", "records/s", "MB/s", "failed"],
    rows.map((row) => [row.partitions, row.recordsPerSecond, row.megabytesPerSecond, row.failed]),
  );
}
