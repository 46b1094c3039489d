// core: what `cluster status` has learned about a cluster, and what it concludes.

import type { QuorumDescription } from "../../../client/admin/quorum.ts";
import type { TopicPartition } from "../../../client/topic-partition.ts";
import type { ResponseOf } from "../../../proto/kafka/apis.ts";
import type { BrokerReachability, ClusterReachability } from "./cluster-problems.ts";

export interface ClusterReport extends ClusterReachability {
  /** One for each broker that answers and is not fenced. */
  readonly reports: readonly BrokerReport[];
  /** By broker id, including fenced brokers. Apache Kafka and older releases report none. */
  readonly reportedProblems: ReadonlyMap<number, readonly ReportedProblem[]>;
  /** Null without an active controller, or if the cluster does not describe its quorum. */
  readonly quorum: QuorumReport | null;
  readonly topics: readonly TopicState[];
  /** Partitions with a transaction that no coordinator will end. */
  readonly hanging: readonly TopicPartition[];
  readonly failedChecks: readonly FailedCheck[];
}

/** What a broker says about itself. A failed check leaves its fields empty. */
export interface BrokerReport {
  readonly id: number;
  /** The settings that the checks need, as far as the broker has them. */
  readonly settings: ReadonlyMap<string, string>;
  readonly logDirs: readonly LogDirState[];
  /** The coordinators that cannot serve requests. */
  readonly loading: readonly ("group" | "transaction")[];
  /** Levels of metadata.version. */
  readonly levels: { readonly supported: number; readonly finalized: number | null } | null;
  /** True if it cannot forward a request to the active controller. */
  readonly isCutOff: boolean;
  /** Partitions that it leads according to the metadata, but refuses. */
  readonly refused: readonly (TopicPartition & { readonly error: string })[];
}

/** What a broker knows to be wrong with itself. services/problems/node-problem.ts describes the fields. */
export type ReportedProblem = ResponseOf<"DescribeLogDirs">["problems"][number];

export interface LogDirState {
  readonly path: string;
  readonly hasFailed: boolean;
  /** -1 if unknown. */
  readonly usableBytes: number;
  readonly totalBytes: number;
}

/** Two snapshots: by `latest`, a healthy member has everything that was committed in `first`. */
export interface QuorumReport {
  readonly first: QuorumDescription;
  readonly latest: QuorumDescription;
}

export interface TopicState {
  readonly name: string;
  readonly isInternal: boolean;
  /** 1 if unknown. */
  readonly minIsr: number;
  readonly partitions: readonly PartitionState[];
}

export interface PartitionState extends TopicPartition {
  /** -1 if it has none. */
  readonly leader: number;
  readonly replicas: readonly number[];
  readonly isr: readonly number[];
  /** The replicas that a reassignment adds; null if there is no reassignment. */
  readonly adding: readonly number[] | null;
}

export interface FailedCheck {
  /** As in "the log directories of broker 2". */
  readonly what: string;
  readonly reason: string;
  /** The broker does not support or allow the request, so the failure says nothing about its health. */
  readonly isUnsupported: boolean;
}

export interface Finding {
  /** A problem makes the exit code 1. So does a transient one, if it lasts. */
  readonly kind: "problem" | "transient" | "note";
  /** What is wrong, and then, after ". ", what to do. */
  readonly text: string;
  /**
   * For displays. silence: nodes do not answer. redundancy: everything works, with less to spare. broker: one
   * broker's own state.
   */
  readonly about?: "silence" | "redundancy" | "broker";
}

/** Returns the command line for these arguments of `ottla`, addressed to the same cluster. */
export type CommandLine = (args: string) => string;

export const problem = (text: string): Finding => ({ kind: "problem", text });
export const transient = (text: string): Finding => ({ kind: "transient", text });
export const note = (text: string): Finding => ({ kind: "note", text });

export const about =
  (subject: NonNullable<Finding["about"]>) =>
  (finding: Finding): Finding => ({ ...finding, about: subject });

export const isUp = ({ isFenced, noAnswer }: BrokerReachability): boolean => !isFenced && noAnswer === null;

const namesMax = 3;

/** The first few names, and how many follow. */
export function someOf(names: readonly string[]): string {
  const shown = names.slice(0, namesMax).join(", ");
  return names.length > namesMax ? `${shown} and ${names.length - namesMax} more` : shown;
}

/** A reader looks for their own topics first. */
export function partitionsText(partitions: readonly TopicPartition[]): string {
  const names = partitions.map(({ topic, partition }) => `${topic}-${partition}`);
  return someOf(names.sort((one, other) => Number(one.startsWith("__")) - Number(other.startsWith("__"))));
}
