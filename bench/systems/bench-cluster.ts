// port: a cluster for benchmarks, of Ottla or of another system, and the function that starts one.
import type { HttpAccess } from "../../base/real/http-client.ts";
import type { ConnectionConfig } from "../../client/core.ts";

/** Passed whole to every client and socket of a benchmark. It reaches child processes as JSON. */
export type BenchConnection = ConnectionConfig & { readonly bootstrap: string };

export type SystemName = "ottla" | "kafka";

export interface BenchCluster {
  readonly system: SystemName;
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
  stop(): Promise<void>;
}

export interface BenchClusterOptions {
  brokers: number;
  /** Server settings, with the names of the system that is started. */
  settings: Readonly<Record<string, string>>;
  /** What clients need besides the address, such as `ssl`. */
  connection?: Omit<ConnectionConfig, "bootstrap"> | undefined;
  /** Additional environment variables of the processes. */
  environment?: Readonly<Record<string, string>>;
  /** Resolves as soon as the processes are started, without waiting until they are ready. */
  isColdStart?: boolean;
}

export type StartBenchCluster = (options: BenchClusterOptions) => Promise<BenchCluster>;
