// What the console can do on an `ottla dev` cluster: signal and start its brokers through its
// folder, and run commands as child processes.
import { messageOf } from "../../../base/message-of.ts";
import { fullSpeed, syncDelay } from "../../../services/faults/slowness.ts";
import { argumentsOf } from "../../console/commands/ottla-command.ts";
import type { RunCommand } from "../../console/server/benchmark/runner.ts";
import type { DevBroker, DevControls } from "../../console/server/options.ts";
import { ProblemError } from "../../console/server/problem.ts";
import { sendToParent, startCommand } from "../launch/child-command.ts";
import {
  brokerState,
  findBroker,
  launchBroker,
  readCluster,
  signalBroker,
} from "../launch/cluster-folder.ts";
import { slowBroker } from "../launch/slow-requests.ts";
import { UsageError } from "../usage-error.ts";

const speeds = {
  slow: { isSlow: true },
  "slow-disk": { syncDelayMs: syncDelay.defaultMs },
  "restore-speed": fullSpeed,
};

export function devControls(path: string): DevControls {
  const brokers = (): DevBroker[] => {
    const file = readCluster(path);
    return file.brokers.map((broker) => {
      const { id, kafka, http } = broker;
      const state = brokerState(file, broker);
      const slowness = state === "stopped" ? undefined : broker.slowness;
      return { id, isRunning: state !== "stopped", isPaused: state === "paused", slowness, kafka, http };
    });
  };
  return {
    clusterId: () => reported(() => readCluster(path).clusterId),
    brokers: () => reported(brokers),
    signal: (id, signal) => void reported(() => signalBroker(path, id, signal)),
    changeSpeed: async (id, action) => void (await slowBroker(path, id, speeds[action]).catch(report)),
    start: (id) => launchBroker(path, id).catch(report),
  };
}

function reported<T>(call: () => T): T {
  try {
    return call();
  } catch (error) {
    return report(error);
  }
}

function report(error: unknown): never {
  // The broker or the whole folder does not exist.
  if (error instanceof UsageError) throw new ProblemError("missing", error.message);
  throw new ProblemError("conflict", messageOf(error));
}

/** A benchmark takes up to five seconds to delete its topic. */
const graceMs = 7_000;

/** `cluster` is --bootstrap and the flags of the console's login. */
export function commandRunner(cluster: readonly string[]): RunCommand {
  const { OTTLA_CONSOLE_TOKEN: _, ...environment } = process.env;
  const line = { program: [], cluster, data: [], connect: [] };
  return (command, onMessage) =>
    startCommand(argumentsOf(command, line), { environment, graceMs, onMessage });
}

/** Also notifies the parent `ottla dev` of each broker that is killed from a page. */
export function reportingKills(controls: DevControls, data: string): DevControls {
  return {
    ...controls,
    signal(id, signal) {
      if (signal === "SIGKILL") sendToParent({ killedPid: findBroker(data, id).pid });
      return controls.signal(id, signal);
    },
  };
}
