// adapter: the console of a dev cluster between its parent and its children: it runs commands for the server,
// and tells `ottla dev` which brokers were killed from a page.
import { argumentsOf } from "../../console/commands/ottla-command.ts";
import type { RunCommand } from "../../console/server/benchmark/runner.ts";
import type { DevControls } from "../../console/server/dev-controls.ts";
import { startCommand, tellParent } from "../launch/child-command.ts";
import { findBroker } from "../launch/cluster-folder.ts";

/** A benchmark takes up to five seconds to delete its topic. */
const graceMs = 7_000;

/** `cluster` is --bootstrap and the flags of the console's login. */
export function commandRunner(cluster: readonly string[]): RunCommand {
  const { OTTLA_CONSOLE_TOKEN: _, ...environment } = process.env;
  const line = { program: [], cluster, data: [], connect: [] };
  return (command, onMessage) =>
    startCommand(argumentsOf(command, line), { environment, graceMs, onMessage });
}

export function reportingKills(controls: DevControls, data: string): DevControls {
  return {
    ...controls,
    signal(id, signal) {
      if (signal === "SIGKILL") tellParent({ killedPid: findBroker(data, id).pid });
      return controls.signal(id, signal);
    },
  };
}
