// core: how converters and transforms report that they had to guess, or could not keep a value.
import { ConfigError } from "../errors.ts";
import type { Flag } from "../flags.ts";

/** Raises a flag, and returns if the task may continue. `set` names one of the caller's own options. */
export type Raise = (flag: Flag) => void;

/** Replaces a `Raise` if an option asks for a stop, or if there is nowhere to show a flag. */
export const stop: Raise = ({ problem, set }) => {
  throw new ConfigError(set === undefined ? problem : `${problem} Set ${set.join("=")}.`, set?.[0]);
};
