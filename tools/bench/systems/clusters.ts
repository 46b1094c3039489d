// Running clusters that a benchmark uses but never stops or kills. Finds out which system a cluster
// is, its flush policy, and where the CPU time and memory of its brokers can be read.
import { existsSync } from "node:fs";
import type { HttpAccess } from "../../../base/real/http-client.ts";
import { Admin } from "../../../client/index.ts";
import { listeningProcess } from "../measure/machine.ts";
import { scrapeMetrics } from "../run/cluster-watch.ts";
import type { BenchCluster, BenchConnection } from "./bench-cluster.ts";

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

interface MetricsOptions {
  known?: readonly KnownBroker[];
  metrics?: readonly string[];
  httpAccess?: HttpAccess;
}

const policyName = "ottla.flush.policy";
/** A broker that does not respond within this time counts as missing. */
const responseTimeoutMs = 10_000;
const loopback = new Set(["127.0.0.1", "localhost", "::1", "[::1]"]);
/** `ottla dev` uses the port for Kafka clients plus this number for HTTP. */
const httpAbove = 2;

export async function existingCluster(
  connection: BenchConnection,
  options: MetricsOptions & { folder?: string } = {},
): Promise<ExistingCluster> {
  await using admin = new Admin({ ...connection, apiTimeoutMs: responseTimeoutMs });
  const { brokers } = await admin.describeCluster();
  const configs = await admin.describeConfigs(brokers.map(({ id }) => ({ type: "broker", id })));
  const policies = new Set(
    configs.map(({ configs: entries }) => entries.find(({ name }) => name === policyName)?.value ?? null),
  );
  const [policy] = policies;
  const pids = pidsOf(brokers, options.known ?? []);
  const isOttla = policy !== null && policy !== undefined;
  const metrics = pids.size > 0 && !isOttla ? new Map() : await metricsOf(brokers, options);
  const cluster: BenchCluster = {
    ...runningCluster(connection),
    name: isOttla ? "ottla" : "kafka",
    metrics,
    httpAccess: options.httpAccess,
    ...(options.folder === undefined ? {} : { diskFolder: options.folder }),
    pids: () => new Map([...pids].filter(([, pid]) => existsSync(`/proc/${pid}`))),
  };
  return { cluster, brokers: brokers.length, flushPolicy: policies.size === 1 ? (policy ?? null) : null };
}

interface Address {
  id: number;
  host: string;
  port: number;
}

/** Returns all brokers or none, because a partial sum would be mistaken for the whole cluster. */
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
  { known = [], metrics = [], httpAccess }: MetricsOptions,
): Promise<Map<number, string>> {
  const found = new Map<number, string>();
  await Promise.all(
    brokers.map(async ({ id, host, port }, index) => {
      const knownAddress = metrics[index] ?? known.find((broker) => broker.id === id)?.http;
      const address = knownAddress ?? `${host}:${port + httpAbove}`;
      if ((await scrapeMetrics(address, httpAccess)) !== null) found.set(id, address);
    }),
  );
  return found.size === brokers.length ? found : new Map();
}

/** A running cluster that is taken to be Kafka, without asking it. */
export function runningCluster(connection: BenchConnection): BenchCluster {
  const { bootstrap } = connection;
  const refuse = async (): Promise<void> => {
    throw new Error(
      `the cluster at ${bootstrap} was not started by this benchmark; use --kafka to stop brokers`,
    );
  };
  return {
    name: "kafka",
    connection,
    spawnedMs: Number.NaN,
    dataFolder: null,
    pids: () => pidsByPort(bootstrap),
    kill: refuse,
    terminate: refuse,
    revive: refuse,
    [Symbol.asyncDispose]: async () => {},
  };
}

/** By position in the list, from 1, as the scripts number their nodes. */
function pidsByPort(bootstrap: string): Map<number, number> {
  const found = new Map<number, number>();
  for (const [index, address] of bootstrap.split(",").entries()) {
    const colon = address.lastIndexOf(":");
    const isLocal = loopback.has(address.slice(0, colon).replace(/^\[|\]$/g, ""));
    const pid = isLocal ? listeningProcess(Number(address.slice(colon + 1))) : null;
    if (pid !== null) found.set(index + 1, pid);
  }
  return found;
}
