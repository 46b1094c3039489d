// adapter: lets the console signal and start the brokers of an `ottla dev` cluster, through its folder.
import type { DevControls } from "../../console/server/dev-controls.ts";
import { readCluster, signalBroker, startBroker } from "../launch/cluster-folder.ts";

export function devControls(path: string): DevControls {
  return {
    brokers: () =>
      readCluster(path).brokers.map(({ id, pid, kafka, http }) => ({
        id,
        isRunning: pid !== 0,
        kafka,
        http,
      })),
    signal: (id, signal) => void signalBroker(path, id, signal),
    start: async (id) => void (await startBroker(path, id)),
  };
}
