// A cluster for benchmarks, of Ottla or of another system, and the function that starts one.
import type { HttpAccess } from "../../../base/real/http-client.ts";
import type { ConnectionConfig } from "../../../client/core.ts";
import type { WireConfig } from "../../operations/canary/wire.ts";

export type BenchConnection = WireConfig;

export type SystemName = "ottla" | "kafka";

/** Disposing of it stops a cluster that the benchmark has started. */
export interface BenchCluster extends AsyncDisposable {
  readonly name: SystemName;
  readonly connection: BenchConnection;
  /** Monotonic time just before the first process was started, with its folder already formatted. */
  readonly spawnedMs: number;
  /** The folder that contains the data of all brokers; null if unknown. */
  readonly dataFolder: string | null;
  /** Another folder on the same disk, if the data belong to another user. */
  readonly diskFolder?: string;
  /** Process ids of the running brokers, by broker id; empty if unknown. */
  pids(): ReadonlyMap<number, number>;
  /** HOST:PORT of the brokers' HTTP listeners, by broker id, if they have any. */
  readonly metrics?: ReadonlyMap<number, string>;
  /** TLS and the login for those listeners. */
  readonly httpAccess?: HttpAccess | undefined;
  kill(id: number): Promise<void>;
  /** Stops a broker gracefully (SIGTERM). Resolves when its process has ended. */
  terminate(id: number): Promise<void>;
  /** Starts a killed or stopped broker again; resolves when it is ready. */
  revive(id: number): Promise<void>;
}

export interface BenchNode {
  id: number;
  /** HOST:PORT of the listener for clients. */
  kafka: string;
  /** HOST:PORT of Ottla's peer listener, or of Kafka's controller. */
  peer: string;
  /** Only Ottla's voters have one. */
  directoryId?: string;
}

export interface BenchClusterOptions {
  brokers: number;
  /** Server settings, with the names of the system that is started. */
  settings?: Readonly<Record<string, string>>;
  /** Further settings of one node. They take precedence over `settings`. */
  settingsOf?: (node: BenchNode, all: readonly BenchNode[]) => Readonly<Record<string, string>>;
  /** What clients need besides the address, such as `ssl`. */
  connection?: Omit<ConnectionConfig, "bootstrap"> | undefined;
  /** Additional environment variables of the processes. */
  environment?: Readonly<Record<string, string>>;
  /** Resolves as soon as the processes are started, without waiting until they are ready. */
  isColdStart?: boolean;
}

export type StartBenchCluster = (options: BenchClusterOptions) => Promise<BenchCluster>;

/** The machine that runs the benchmark. */
export interface Machine {
  cores: number;
  cpu: string;
  memoryGiB: number;
  kernel: string;
  node: string;
}
