// test: the programs that run on both kafkajs and the replacement, as plain data.
import { inspect } from "node:util";

export interface MessageSpec {
  /** Unique within a program. It is also the value, unless the message is a tombstone. */
  readonly id: string;
  readonly topic: string;
  readonly key?: string | null;
  readonly partition?: number;
  readonly headers?: Readonly<Record<string, string | string[]>>;
  readonly isTombstone?: true;
  /** Passes the key and the value as Buffers. */
  readonly isBinary?: true;
  /** What the handler does when it gets this message. */
  readonly trap?: Trap;
}

export type Failure = "Error" | "TypeError" | "retriable: false" | "KafkaJSNonRetriableError";

/** A trap springs once, unless it has `times`. */
export type Trap =
  | { readonly do: "throw"; readonly error: Failure; readonly times: number }
  | { readonly do: "seek"; readonly by: number }
  | { readonly do: "pause" | "commit" | "heartbeat" | "stop" };

export interface Send {
  readonly messages: readonly MessageSpec[];
  readonly codec?: "GZIP" | "ZSTD";
  readonly acks?: 1 | -1;
}

export interface RunSpec {
  readonly handler: "eachMessage" | "eachBatch";
  readonly autoCommit?: boolean;
  readonly autoCommitThreshold?: number;
  readonly autoCommitInterval?: number;
  readonly partitionsConsumedConcurrently?: number;
  readonly eachBatchAutoResolve?: boolean;
  /** How many messages of each batch `eachBatch` handles. Default: all. */
  readonly take?: number;
  /** Whether `eachBatch` calls `resolveOffset` after each message. */
  readonly resolves?: boolean;
  /** How `eachBatch` calls `commitOffsetsIfNecessary` after each message: bare, or with that offset. */
  readonly commits?: "ifNecessary" | "explicitly";
}

interface Place {
  readonly topic: string;
  readonly partition: number;
  readonly offset: string;
}

export type SoloStep =
  | ({ readonly do: "send" | "sendInTransaction" } & Send)
  | ({ readonly do: "run" } & RunSpec)
  | { readonly do: "pause" | "resume"; readonly topic: string; readonly partitions?: number[] }
  | ({ readonly do: "seek" } & Place)
  | ({ readonly do: "commitOffsets"; readonly metadata?: string } & Place)
  | { readonly do: "commit" | "abort"; readonly sendOffsets?: Place }
  | { readonly do: "begin" | "resumeFromHandler" | "stop" | "disconnect" | "replace" | "inspect" };

export type PartitionerName = "DefaultPartitioner" | "LegacyPartitioner" | "custom";

/** One consumer at a time. Each step runs until nothing more happens, so the whole outcome is predictable. */
export interface SoloProgram {
  readonly kind: "solo";
  readonly topics: Readonly<Record<string, { partitions: number; fromBeginning: boolean }>>;
  readonly partitioner: PartitionerName;
  readonly idempotent: boolean;
  readonly readUncommitted: boolean;
  readonly retries: number;
  readonly restartOnFailure?: "yes" | "no" | "rejects";
  readonly steps: readonly SoloStep[];
}

/** A member or producer on the side "old" always uses kafkajs. */
export type Side = "old" | "tested";

export type GroupStep =
  | { readonly do: "join"; readonly member: string; readonly side: Side; readonly run: RunSpec }
  | { readonly do: "stop" | "disconnect" | "pause" | "resume"; readonly member: string }
  | { readonly do: "switchProducer"; readonly side: Side }
  | { readonly do: "killLeader"; readonly partition: number }
  | { readonly do: "killCoordinator" | "restartBroker" };

/** A group whose steps happen under load. Timing decides who gets which message, and how often. */
export interface GroupProgram {
  readonly kind: "group";
  readonly partitions: number;
  readonly partitioner: PartitionerName;
  readonly assigner: "default" | "custom";
  /** The handlers throw at every so many messages, this often. Three failures crash a consumer. */
  readonly failures?: { readonly every: number; readonly times: number };
  readonly steps: readonly GroupStep[];
}

export type Program = SoloProgram | GroupProgram;

export const killsBrokers = (program: Program): boolean =>
  program.steps.some((step) => step.do.startsWith("kill"));

export const oneLine = (value: unknown): string =>
  inspect(value, { depth: null, breakLength: Infinity, compact: true, maxArrayLength: null });

export function printProgram({ steps, ...settings }: Program): string {
  return [oneLine(settings), ...steps.map((step, index) => `  ${index}: ${oneLine(step)}`)].join("\n");
}
