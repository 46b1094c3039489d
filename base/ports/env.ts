// port: the environment of a node: everything outside it that it uses. All access to time, randomness, files
// and sockets goes through it, so the same node runs in production, in a test, and in a seeded simulation.
//
// The files in ports/ define its parts. real/ implements them with Node, virtual/ for the simulation,
// and memory/ for embedded brokers in tests.
import type { Clock } from "./clock.ts";
import type { Codecs } from "./codecs.ts";
import type { Disk } from "./disk.ts";
import type { Hashes } from "./hashes.ts";
import type { HttpClient, TokenSources } from "./http.ts";
import type { KeyValueStores } from "./kv.ts";
import type { Log } from "./log.ts";
import type { Metrics } from "./metrics.ts";
import type { Network } from "./network.ts";
import type { ObjectStore } from "./object-store.ts";
import type { Random } from "./random.ts";
import type { Threads } from "./threads.ts";
import type { Tracing } from "./tracing.ts";

export interface Host {
  /** Changes when the machine restarts, not when the process does. */
  readonly bootId: string;
  /**
   * Stops the process at once, after a broken invariant or the loss of the metadata directory. In a
   * simulation it crashes the node.
   */
  halt(reason: string): never;
  /**
   * Runs work that may block this thread for long. If it does, metrics and the log name `work`; the log also
   * has `about`, for example the name of the log.
   */
  during<T>(work: string, about: string, run: () => T): T;
  /**
   * The CPU time of this thread, and the bytes that this process has moved to and from disks. Absent where
   * nodes share a thread.
   */
  usage?(): { cpuMs: number; diskBytes: number };
  /** The total time in which this thread's event loop had work, rather than waiting for some. */
  busyMs?(): number;
}

export interface Env {
  readonly clock: Clock;
  readonly random: Random;
  readonly disk: Disk;
  readonly kv: KeyValueStores;
  readonly network: Network;
  readonly codecs: Codecs;
  readonly hashes: Hashes;
  readonly log: Log;
  readonly metrics: Metrics;
  readonly host: Host;
  /** Missing in the simulation and in test clusters, which do everything on one thread. */
  readonly threads?: Threads;
  /** For tiered storage. It does not contact the store, and rejects if the URL is invalid. */
  readonly openStore?: (url: string) => Promise<ObjectStore>;
}

/** What a client uses: no disk and no store. */
export type ClientEnv = Pick<
  Env,
  "clock" | "random" | "network" | "codecs" | "hashes" | "log" | "metrics"
> & {
  /** Missing in the simulation. */
  readonly tokens?: TokenSources;
  /** For the schema registry. A simulation that has one supplies its own. */
  readonly http?: HttpClient;
  /** Only the application's own clients have it, so that internal records and requests are not traced. */
  readonly tracing?: Tracing;
  /** Whether the process has just had an uncaught exception. Only workers of queues have it. */
  readonly isCrashing?: () => boolean;
};
