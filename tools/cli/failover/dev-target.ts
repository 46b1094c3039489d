// Makes the brokers of a development cluster fail: those of a running `ottla dev`, by their process
// ids, or those of a temporary three-broker cluster, which runs behind proxies if brokers are to be isolated.

import { freeFirstPort } from "../../../base/real/free-ports.ts";
import { pause } from "../../../base/real/pause.ts";
import { untilAborted } from "../../../base/with-timeout.ts";
import { fullSpeed, type Slowness } from "../../../services/faults/slowness.ts";
import { isProcessAlive } from "../launch/broker-process.ts";
import {
  ClusterFolder,
  findBroker,
  readCluster,
  readyBroker,
  signalBroker,
  startBroker,
} from "../launch/cluster-folder.ts";
import { DevCluster } from "../launch/dev-cluster.ts";
import { type ProxiedCluster, startProxiedCluster } from "../launch/proxied-cluster.ts";
import { slowBroker } from "../launch/slow-requests.ts";
import { ottlaCommand } from "../output/ottla-command.ts";
import { ClusterFailure, UsageError } from "../usage-error.ts";
import { type FailureKind, isSlowKind, type SlowKind } from "./report.ts";
import type { FailoverTarget } from "./target.ts";

const goneMs = 30_000;
const signals = { kill: "SIGKILL", pause: "SIGSTOP", stop: "SIGTERM" } as const;

function slownessOf(kind: SlowKind, syncDelayMs: number): Partial<Slowness> {
  return kind === "slow" ? { isSlow: true } : { syncDelayMs };
}

export function devTarget(path: string, kind: FailureKind, syncDelayMs: number): FailoverTarget {
  if (kind === "isolate") {
    throw new UsageError(
      "--isolate needs proxies or container networks between the brokers, which a running `ottla dev` " +
        "lacks; omit --data to use a temporary cluster, or use --compose",
    );
  }
  const { bootstrap, brokers, launcherPid } = readCluster(path);
  if (!launcherPid) {
    const command = ottlaCommand(`dev --data ${path}`);
    throw new ClusterFailure(`ottla dev is not running in ${path}; start it with: ${command}`);
  }
  const downBrokers = new Map<number, FailureKind>();
  const fail = async (id: number, how: FailureKind): Promise<void> => {
    if (how === "isolate") throw new UsageError("a broker of a running `ottla dev` cannot be isolated");
    const { pid } = isSlowKind(how)
      ? await slowBroker(path, id, slownessOf(how, syncDelayMs), process.pid)
      : signalBroker(path, id, signals[how]);
    downBrokers.set(id, how);
    if (how === "kill" || how === "stop") await gone(pid, id);
  };
  const repair = async (id: number, how: FailureKind): Promise<void> => {
    if (!downBrokers.has(id)) return;
    if (how === "pause") signalBroker(path, id, "SIGCONT");
    else if (isSlowKind(how)) await slowBroker(path, id, fullSpeed);
    // With --restart, `ottla dev` has already started the broker.
    else if (await isNoted(path, id)) await startBroker(path, id);
    await readyBroker(path, id);
    downBrokers.delete(id);
  };
  return {
    name: `the cluster of ottla dev in ${path}`,
    bootstrap,
    nodes: brokers.map(({ id, http }) => ({ id, http })),
    fail,
    repair,
    close: async () => {
      for (const [id, how] of [...downBrokers]) await repair(id, how);
    },
    abandon: () => {
      for (const [id, how] of downBrokers) {
        if (how === "pause") signalBroker(path, id, "SIGCONT");
        // `ottla dev` restores the speed when this process ends.
        else if (!isSlowKind(how)) new ClusterFolder(path).requestStart(id);
      }
      return [];
    },
  };
}

/** Waits until the process has ended. */
async function gone(pid: number, id: number): Promise<void> {
  const deadline = performance.now() + goneMs;
  while (isProcessAlive(pid)) {
    if (performance.now() > deadline)
      throw new ClusterFailure(
        `broker ${id} (pid ${pid}) is still running ${goneMs / 1_000} s after the signal`,
      );
    await pause(10);
  }
}

/** Waits until `ottla dev` has updated cluster.json. True if the broker is down, false if it runs again. */
async function isNoted(path: string, id: number): Promise<boolean> {
  const deadline = performance.now() + goneMs;
  for (;;) {
    const { pid } = findBroker(path, id);
    if (pid === 0) return true;
    if (isProcessAlive(pid)) return false;
    if (performance.now() > deadline)
      throw new ClusterFailure(`ottla dev has not noticed that broker ${id} (pid ${pid}) exited`);
    await pause(20);
  }
}

const brokers = 3;
const readyMs = 60_000;
/** The id that the proxies use for clients. */
const clients = 0;

/** Rejects with the reason of `signal` if it is aborted before all brokers are ready. */
export async function ownTarget(
  kind: FailureKind,
  syncDelayMs: number,
  signal: AbortSignal,
): Promise<FailoverTarget> {
  const firstPort = await freeFirstPort("127.0.0.1", brokers);
  // Ctrl-C must not reach the brokers: the command still needs them to finish cleanly.
  const path = { temporary: "ottla-failover-" };
  const options = { path, brokers, firstPort, settings: {}, isApart: true };
  const proxied = kind === "isolate" ? await startProxiedCluster(options) : null;
  const cluster = proxied?.cluster ?? (await DevCluster.start(options));
  const close = (): Promise<void> => proxied?.close() ?? cluster.stop();
  try {
    await untilAborted(signal, cluster.ready({ timeoutMs: readyMs }), () => signal.throwIfAborted());
  } catch (error) {
    await close();
    throw error;
  }
  return {
    name: `${brokers} brokers of its own`,
    bootstrap: (proxied ?? cluster).bootstrap,
    nodes: cluster.brokers.map(({ id, http }) => ({ id, http })),
    async fail(id, how) {
      if (how === "kill") await cluster.kill(id);
      else if (how === "stop") await cluster.stopBroker(id);
      else if (how === "pause") cluster.pause(id);
      else if (isSlowKind(how)) cluster.slow(id, slownessOf(how, syncDelayMs));
      else if (proxied !== null) isolate(proxied, id);
    },
    async repair(id, how) {
      if (how === "isolate") proxied?.proxy.restoreAll();
      else if (how === "pause") cluster.resume(id);
      else if (!cluster.running.has(id)) cluster.startBroker(id);
      else if (isSlowKind(how)) cluster.slow(id, fullSpeed);
      await cluster.ready({ timeoutMs: readyMs, only: id });
    },
    close,
    // The brokers end with this process.
    abandon: () => [],
  };
}

/** Cuts the connections between a broker and all others, clients included, in both directions. */
function isolate({ cluster, proxy }: ProxiedCluster, id: number): void {
  for (const other of [clients, ...cluster.brokers.map((broker) => broker.id)]) {
    proxy.cut(id, other);
    proxy.cut(other, id);
  }
}
