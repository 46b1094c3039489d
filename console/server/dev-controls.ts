// port: the processes of a cluster that `ottla dev` runs. Brokers are named by id, never by process id.

export interface DevBroker {
  readonly id: number;
  /** A paused broker counts as running. */
  readonly isRunning: boolean;
  readonly isPaused: boolean;
  /** HOST:PORT of its listeners. */
  readonly kafka: string;
  readonly http: string;
}

/** All methods fail with ProblemError. */
export interface DevControls {
  /** Of the cluster that the folder belongs to. */
  clusterId(): string;
  brokers(): DevBroker[];
  signal(id: number, signal: "SIGKILL" | "SIGSTOP" | "SIGCONT"): void;
  /** Resolves when the process exists. It becomes ready only once a majority of the brokers runs. */
  start(id: number): Promise<void>;
}
