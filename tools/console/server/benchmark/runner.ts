// Runs `ottla` commands as children of the console, on a dev cluster: a benchmark, or sample traffic.
// The server builds each command from checked numbers and fixed words. No shell is involved.

/** The flags of the cluster and its login are added. */
interface CommandWords {
  readonly name: readonly string[];
  readonly operands?: readonly string[];
  readonly flags?: readonly string[];
}

export interface CommandEnd {
  /** Null if a signal ended it. */
  readonly code: number | null;
  readonly output: string;
  /** The last message on its standard error, or how it ended. */
  readonly reason: string;
}

export interface ChildCommand {
  readonly pid: number;
  /** Never rejects. */
  readonly ended: Promise<CommandEnd>;
  /** Asks it to end, and kills it after a few seconds. Resolves when it has ended. */
  stop(): Promise<void>;
}

/** The child has the console's own login and ends with the console. `onMessage` gets its IPC messages. */
export type RunCommand = (command: CommandWords, onMessage?: (message: unknown) => void) => ChildCommand;
