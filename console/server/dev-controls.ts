// port: the processes of a cluster that `ottla dev` runs. Brokers are named by id, never by process id.

export interface DevBroker {
  readonly id: number;
  readonly isRunning: boolean;
  /** HOST:PORT of its listeners. */
  readonly kafka: string;
  readonly http: string;
}

export interface DevControls {
  brokers(): DevBroker[];
  signal(id: number, signal: "SIGKILL" | "SIGSTOP" | "SIGCONT"): void;
  /** Resolves when the broker is ready. */
  start(id: number): Promise<void>;
}
