// core: flags, with which a connector continues past a problem without hiding it.
//
// Connect has one policy for trouble that concerns only a part of the data. It does the right thing if it
// can. Otherwise it flags that table, file or record, holds it back if necessary, and continues with the
// rest. A task stops only if continuing would destroy something that cannot be repaired.
import { typedCommand } from "../base/shell-command.ts";

export interface Flag {
  /** Names the kind of problem and what has it, such as `stale-rows:public.orders`. It holds no secret. */
  readonly id: string;
  /** What happened, and what it means for the data. */
  readonly problem: string;
  /** The one command that repairs it, if there is one. The connector then calls `clear`. */
  readonly repair?: string;
  /** Replaces `repair` if an option settles the problem. The flag is cleared when that option changes. */
  readonly set?: readonly [option: string, value: string];
  /** True if `set` only accepts a loss or a guess. It is then shown as the way to dismiss the flag. */
  readonly accepts?: boolean;
  /**
   * The command with which a user accepts the problem.
   * @default `ottla connect dismiss`
   */
  readonly dismiss?: string;
}

/** A flag's commands. `repair` is empty if there is none. */
export interface Remedies {
  readonly repair: string;
  readonly dismiss: string;
}

/** A connector's flags. They are stored before any later offset, and shown until they are cleared. */
export interface Flags {
  /** Does nothing if a flag with this id is raised. With `errors.stop.on.flag`, it throws ConfigError. */
  raise(flag: Flag): void;
  /** Call it when the problem is gone. Does nothing if no such flag is raised. */
  clear(id: string): void;
  /** The ids of the flags that the task found at its start or has raised since, and has not cleared. */
  readonly ids: ReadonlySet<string>;
  /** Resolves when all flags are stored. Only a sink that stores its own offsets needs to wait for that. */
  stored(): Promise<void>;
  /** Spells `ottla connect VERB CONNECTOR ...WORDS` for a shell. The verb can be followed by its flags. */
  command(verb: string, ...words: readonly string[]): string;
}

export function connectCommand(connector: string, verb: string, words: readonly string[]): string {
  const operands = [connector, ...words];
  const separator = operands.some((word) => word.startsWith("-")) ? ["--"] : [];
  return typedCommand(["ottla", "connect", ...verb.split(" "), ...separator, ...operands]);
}

/** Release 0.5 stored these commands as repairs, although they only accept the problem. */
const formerRepairs = [
  /^ottla connect dismiss /,
  /[ '.](accept\.[a-z.]+\+?|table\.exclude\.list|skip\.keyless\.topics|parser\.timestamp\.date\.formats)=/,
  /[ '.](null\.as\.empty|last\.page\.repeats|validate\.non\.null|invalid\.behavior|repeated\.hour)=/,
  / (interval\.handling\.mode=numeric|unavailable\.value\.on\.insert=omit)$/,
];

/** For a flag that a task raises, or that a worker of any release has stored or reported. */
export function remediesOf(connector: string, flag: Omit<Flag, "problem">): Remedies {
  const { id, repair, set, accepts, dismiss } = flag;
  const command = repair ?? (set && connectCommand(connector, "set", [set.join("=")])) ?? "";
  const isFormer = dismiss === undefined && formerRepairs.some((pattern) => pattern.test(repair ?? ""));
  if (accepts || isFormer) return { repair: "", dismiss: dismiss ?? command };
  return { repair: command, dismiss: dismiss ?? connectCommand(connector, "dismiss", [id]) };
}

/** The line that follows a flag's problem in the output of commands. */
export const remedyText = ({ repair, dismiss }: Remedies): string =>
  repair === "" ? `No command repairs it. To dismiss it: ${dismiss}` : `To repair it: ${repair}`;

/** Flags that are only kept in memory, for runs without a worker. `onRaise` gets the problem of each. */
export function unstoredFlags(onRaise: (problem: string, flag: Flag) => void = () => {}): Flags {
  const ids = new Set<string>();
  return {
    ids,
    raise(flag) {
      if (!ids.has(flag.id)) onRaise(flag.problem, flag);
      ids.add(flag.id);
    },
    clear: (id) => void ids.delete(id),
    stored: () => Promise.resolve(),
    command: (verb, ...words) => connectCommand("NAME", verb, words),
  };
}
