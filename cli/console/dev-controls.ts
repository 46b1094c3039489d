// adapter: lets the console signal and start the brokers of an `ottla dev` cluster, through its folder.
import { messageOf } from "../../base/message-of.ts";
import type { DevBroker, DevControls } from "../../console/server/dev-controls.ts";
import { ProblemError } from "../../console/server/problem.ts";
import { brokerState, launchBroker, readCluster, signalBroker } from "../launch/cluster-folder.ts";
import { UsageError } from "../usage-error.ts";

export function devControls(path: string): DevControls {
  const brokers = (): DevBroker[] => {
    const file = readCluster(path);
    return file.brokers.map((broker) => {
      const { id, kafka, http } = broker;
      const state = brokerState(file, broker);
      return { id, isRunning: state !== "stopped", isPaused: state === "paused", kafka, http };
    });
  };
  return {
    clusterId: () => reported(() => readCluster(path).clusterId),
    brokers: () => reported(brokers),
    signal: (id, signal) => void reported(() => signalBroker(path, id, signal)),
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
