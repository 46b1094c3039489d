// adapter: clusters for benchmarks: Ottla and Apache Kafka started for a measurement, and running clusters
// that are neither stopped nor killed. For a running one it finds out which system it is, how it flushes, and
// where the CPU time and memory of its brokers can be read.
import { execFile, spawnSync } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { promisify } from "node:util";
import { Admin } from "../../client/index.ts";
import { until } from "../interruption.ts";
import { listeningProcess } from "../measure/machine.ts";
import { scrapeMetrics } from "../run/cluster-watch.ts";
import type { BenchCluster, StartBenchCluster } from "./bench-cluster.ts";

export interface ExistingCluster {
  cluster: BenchCluster;
  brokers: number;
  /** Flush policy of Ottla; null if it is another system, or if its brokers differ. */
  flushPolicy: string | null;
}

/** What is known about a broker besides its address. */
interface KnownBroker {
  id: number;
  pid: number;
  http: string;
}

const policyName = "ottla.flush.policy";
/** A broker that does not answer within this time counts as missing. */
const answerMs = 10_000;
const loopback = new Set(["127.0.0.1", "localhost", "::1", "[::1]"]);
/** `ottla dev` uses the port for Kafka clients plus this number for HTTP. */
const httpAbove = 2;

export async function existingCluster(
  bootstrap: string,
  options: { known?: readonly KnownBroker[]; metrics?: readonly string[]; folder?: string } = {},
): Promise<ExistingCluster> {
  await using admin = new Admin({ bootstrap, apiTimeoutMs: answerMs });
  const { brokers } = await admin.describeCluster();
  const configs = await admin.describeConfigs(brokers.map(({ id }) => ({ type: "broker", id })));
  const policies = new Set(
    configs.map(({ configs: entries }) => entries.find(({ name }) => name === policyName)?.value ?? null),
  );
  const [policy] = policies;
  const pids = pidsOf(brokers, options.known ?? []);
  const isOttla = policy !== null && policy !== undefined;
  const metrics = pids.size > 0 && !isOttla ? new Map() : await metricsOf(brokers, options);
  const refuse = async (): Promise<void> => {
    throw new Error(`the cluster at ${bootstrap} runs by itself; it is not stopped or killed here`);
  };
  return {
    brokers: brokers.length,
    flushPolicy: policies.size === 1 ? (policy ?? null) : null,
    cluster: {
      system: isOttla ? "ottla" : "kafka",
      bootstrap,
      spawnedMs: Number.NaN,
      dataFolder: null,
      metrics,
      ...(options.folder === undefined ? {} : { diskFolder: options.folder }),
      pids: () => new Map([...pids].filter(([, pid]) => existsSync(`/proc/${pid}`))),
      kill: refuse,
      terminate: refuse,
      revive: refuse,
      stop: async () => {},
    },
  };
}

interface Address {
  id: number;
  host: string;
  port: number;
}

/** Has either all brokers or none: some of them would look like the whole cluster. */
function pidsOf(brokers: readonly Address[], known: readonly KnownBroker[]): Map<number, number> {
  const found = new Map<number, number>();
  for (const { id, host, port } of brokers) {
    const knownPid = known.find((broker) => broker.id === id)?.pid ?? 0;
    const pid = knownPid > 0 ? knownPid : loopback.has(host) ? listeningProcess(port) : null;
    if (pid !== null && existsSync(`/proc/${pid}`)) found.set(id, pid);
  }
  return found.size === brokers.length ? found : new Map();
}

async function metricsOf(
  brokers: readonly Address[],
  { known = [], metrics = [] }: { known?: readonly KnownBroker[]; metrics?: readonly string[] },
): Promise<Map<number, string>> {
  const found = new Map<number, string>();
  await Promise.all(
    brokers.map(async ({ id, host, port }, index) => {
      const knownAddress = metrics[index] ?? known.find((broker) => broker.id === id)?.http;
      const address = knownAddress ?? `${host}:${port + httpAbove}`;
      if ((await scrapeMetrics(address)) !== null) found.set(id, address);
    }),
  );
  return found.size === brokers.length ? found : new Map();
}

const run = promisify(execFile);
const readyMs = 120_000;
/**
 * Files of deleted topics are removed soon, as in Ottla, and not a minute later during the turn of the other
 * system.
 */
const fixedSettings = { "log.segment.delete.delay.ms": "1000", "log.initial.task.delay.ms": "1000" };

/** `scripts` is the folder of up.sh. The data are below `dataFolder` and are removed at the end. */
export function kafkaFrom(scripts: string, dataFolder: string): StartBenchCluster {
  return async ({ brokers, settings, environment, isColdStart }) => {
    const data = mkdtempSync(join(dataFolder, "kafka-bench-"));
    const port = await freeAnchorPort(brokers);
    const env = { ...process.env, ...environment, KAFKA_ANCHOR_DATA: data, KAFKA_ANCHOR_PORT: String(port) };
    const call = (script: string, args: string[], more: Record<string, string> = {}): Promise<unknown> =>
      run(join(scripts, script), args, { env: { ...env, ...more } });
    const stopNow = (): void => {
      spawnSync(join(scripts, "down.sh"), { env: { ...env, WIPE: "1" }, stdio: "ignore" });
      rmSync(data, { recursive: true, force: true });
    };
    process.once("exit", stopNow);
    const given = Object.entries({ ...fixedSettings, ...settings }).map(
      ([name, value]) => `${name}=${value}`,
    );
    const ids = Array.from({ length: brokers }, (_, index) => index + 1);
    await call("up.sh", [String(brokers), ...given], { PREPARE_ONLY: "1" });
    const spawnedMs = performance.now();
    await Promise.all(ids.map((id) => call("node.sh", ["start", String(id)])));
    const bootstrap = ids.map((id) => `127.0.0.1:${port + id}`).join(",");
    if (!isColdStart) await waitForNodes(bootstrap, brokers);
    return {
      system: "kafka",
      bootstrap,
      spawnedMs,
      dataFolder: data,
      pids: () => pidsFromFiles(data, ids),
      kill: async (id) => void (await call("node.sh", ["kill", String(id)])),
      terminate: async (id) => void (await call("node.sh", ["term", String(id)])),
      async revive(id) {
        await call("node.sh", ["start", String(id)]);
        await until(`node ${id} listens`, readyMs, async () => listeningProcess(port + id) !== null);
      },
      async stop() {
        process.off("exit", stopNow);
        stopNow();
      },
    };
  };
}

/** For a cluster that is already running; it is neither stopped nor killed. */
export async function kafkaAt(bootstrap: string): Promise<BenchCluster> {
  const notOurs = async (): Promise<void> => {
    throw new Error(`the cluster at ${bootstrap} is not ours to stop; use --kafka for this measurement`);
  };
  return {
    system: "kafka",
    bootstrap,
    spawnedMs: Number.NaN,
    dataFolder: null,
    pids: () => pidsByPort(bootstrap),
    kill: notOurs,
    terminate: notOurs,
    revive: notOurs,
    stop: async () => {},
  };
}

async function waitForNodes(bootstrap: string, brokers: number): Promise<void> {
  await until(`${brokers} Kafka nodes are up`, readyMs, async () => {
    await using admin = new Admin({ bootstrap });
    return (await admin.describeCluster()).brokers.length === brokers;
  });
}

/** From the files of the scripts, because a starting node does not listen yet. */
function pidsFromFiles(data: string, ids: readonly number[]): Map<number, number> {
  const pids = ids.map((id) => [id, Number(readFileSync(join(data, `node${id}`, "pid"), "utf8"))] as const);
  return new Map(pids.filter(([, pid]) => existsSync(`/proc/${pid}`)));
}

/** By position in the list, from 1, as the scripts number their nodes. */
function pidsByPort(bootstrap: string): Map<number, number> {
  const found = new Map<number, number>();
  for (const [index, address] of bootstrap.split(",").entries()) {
    const pid = listeningProcess(Number(address.slice(address.lastIndexOf(":") + 1)));
    if (pid !== null) found.set(index + 1, pid);
  }
  return found;
}

/** The nodes use the ports after it, and their controllers the ports ten below those. */
async function freeAnchorPort(brokers: number): Promise<number> {
  for (let port = 41_100; port < 60_000; port += 100) {
    const wanted = Array.from({ length: brokers }, (_, i) => [port + 1 + i, port - 9 + i]).flat();
    if ((await Promise.all(wanted.map(isFree))).every(Boolean)) return port;
  }
  throw new Error("no free ports for Kafka between 41100 and 60000");
}

function isFree(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once("error", () => resolve(false));
    server.listen({ host: "127.0.0.1", port, exclusive: true }, () => server.close(() => resolve(true)));
  });
}
