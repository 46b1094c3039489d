// What `ottla watch` shows at one moment. This is also the JSON of --json.
import type { NodeLoad } from "../../operations/status/node-metrics.ts";

export interface BrokerRow extends NodeLoad {
  readonly id: number;
  /** fenced: answers, but may not lead. silent: does not answer. */
  readonly state: "up" | "fenced" | "silent";
  readonly isController: boolean;
}

export interface PartitionRow {
  readonly topic: string;
  readonly partition: number;
  /** Broker id; -1 if there is no leader. */
  readonly leader: number;
  readonly replicas: readonly number[];
  readonly isr: readonly number[];
}

export interface ShownEvent {
  readonly node: number;
  /** Unix, ms. */
  readonly wallMs: number;
  readonly kind: string;
  readonly text: string;
}

export interface CanarySlot {
  /** Acknowledgements during the slot. */
  readonly acknowledged: number;
  /** Longest wait during the slot, including one that continues; null if no record was waiting. */
  readonly waitMs: number | null;
}

export interface CanaryState {
  readonly topic: string;
  readonly acknowledged: number;
  /** Null before the first acknowledgement. */
  readonly lastWaitMs: number | null;
  /** How long the current record has been waiting; null if there is none. */
  readonly waitingMs: number | null;
  /** The longest wait so far, and when it ended (unix ms). */
  readonly longest: { readonly ms: number; readonly endedMs: number } | null;
  /** The most recent slots, the newest last. */
  readonly slots: readonly CanarySlot[];
  readonly slotMs: number;
  /** Why the canary cannot write, or the last error of a record that waits; null if there is no problem. */
  readonly trouble: string | null;
}

export interface WatchState {
  /** Unix, ms. */
  readonly atMs: number;
  /** Null until the cluster has answered. */
  readonly clusterId: string | null;
  readonly controller: number;
  readonly term: number | null;
  readonly brokers: readonly BrokerRow[];
  /** Sorted by topic and partition. */
  readonly partitions: readonly PartitionRow[];
  /** The most recent events, the newest last. */
  readonly events: readonly ShownEvent[];
  /** Events that nodes dropped before they were read. */
  readonly eventsDropped: number;
  /** Null if the canary is off. */
  readonly canary: CanaryState | null;
  /** What is wrong and what to do about it, in the words of `cluster status`. Causes come first. */
  readonly problems: readonly string[];
  /** What could not be determined, and what is worth knowing. */
  readonly notes: readonly string[];
}
