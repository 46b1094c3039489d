// A cluster whose brokers `ottla failover` can make fail and restore.
import type { WatchedNode } from "../../operations/timeline/events.ts";
import type { FailureKind } from "./report.ts";

export interface FailingBrokers {
  /** Description of the cluster for the output. */
  readonly name: string;
  /** Every broker with its HTTP address. */
  readonly nodes: readonly WatchedNode[];
  /** Does the slow part of `fail` before the measurement starts. */
  prepare?(id: number): Promise<void>;
  /** Makes a broker fail. After a graceful stop it resolves when the process has ended. */
  fail(id: number, kind: FailureKind): Promise<void>;
  /** Restores the broker and resolves when it is ready. Does nothing if the broker did not fail. */
  repair(id: number, kind: FailureKind): Promise<void>;
}

export interface FailoverTarget extends FailingBrokers {
  /** Addresses for Kafka clients. */
  readonly bootstrap: string;
  /** Restores all brokers. A cluster that was started for the run is stopped and removed. */
  close(): Promise<void>;
  /**
   * For a process that must end at once, instead of `close`: restores what it can without waiting, and
   * returns the commands for the rest.
   */
  abandon(): readonly string[];
}
