// adapter: reports the progress of a benchmark to the console that has started it, and otherwise to nobody.
import type { RunWatcher } from "../../bench/run/run-types.ts";
import { tellParent } from "../launch/child-command.ts";
import { silentWatcher } from "./progress-bar.ts";

export function parentWatcher(): RunWatcher {
  let turn = "";
  return {
    ...silentWatcher,
    warming: (step) => tellParent({ step }),
    turnBegins(name) {
      turn = name;
      tellParent({ step: turn, recordsPerSecond: null });
    },
    phase: (phase) => tellParent({ step: `${turn}: ${phase}` }),
    rate: ({ recordsPerSecond }) => tellParent({ recordsPerSecond }),
    measured: (point) => tellParent({ point }),
  };
}
