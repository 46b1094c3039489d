// adapter: the real environment of a node. Importing it is cheap: LevelDB, pino and prom-client are loaded at
// their first use.
import type { Env } from "../ports/env.ts";
import type { LogLevel } from "../ports/log.ts";
import { realClock } from "./clock.ts";
import { realCodecs } from "./codecs.ts";
import { realDisk } from "./disk.ts";
import { realHashes } from "./hashes.ts";
import { realHost } from "./host.ts";
import { realStores } from "./kv.ts";
import { type LogFormat, realLog } from "./log.ts";
import { realMetrics } from "./metrics.ts";
import { realNetwork } from "./network.ts";
import { realRandom } from "./random.ts";
import { realThreads } from "./threads.ts";

interface RealEnvOptions {
  /** "info" by default. */
  logLevel?: LogLevel;
  /** "auto" by default: pretty on a terminal, JSON lines elsewhere. */
  logFormat?: LogFormat;
  /** Added to each log line. */
  nodeId?: number;
  /** Whether to have metrics of the process itself; true by default. */
  processMetrics?: boolean;
}

/** Each uses at most five of a broker's 64 threads. */
const folderCallsMax = 8;

export function realEnv(options: RealEnvOptions = {}): Env {
  const log = realLog({
    level: options.logLevel ?? "info",
    format: options.logFormat ?? "auto",
    fields: options.nodeId === undefined ? {} : { nodeId: options.nodeId },
  });
  return {
    clock: realClock(),
    random: realRandom(),
    disk: realDisk(),
    kv: realStores(),
    network: realNetwork(),
    codecs: realCodecs,
    hashes: realHashes,
    threads: realThreads,
    openStore: async (url) => (await import("./open-store.ts")).openStore(url, folderCallsMax),
    log,
    metrics: realMetrics({ withProcess: options.processMetrics ?? true }),
    host: realHost((reason) => log.error({ reason }, "stopping this process immediately")),
  };
}
