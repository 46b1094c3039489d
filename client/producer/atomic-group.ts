// core: the records of a call to `enqueueBatch`. Those of one partition stay in one batch, so the broker
// writes all of them or none.
//
// Calls with equal options may share a batch. If the broker refuses its records, it is split between the
// calls until the one at fault is alone. Only one such batch of a partition is in flight, so neither a split
// nor a retry reorders records, even without idempotence.
import type { CompressionName } from "../../base/ports/codecs.ts";
import { BrokerError, ErrorCode } from "../../proto/errors.ts";
import { ClientError, hasClientCode } from "../errors.ts";
import { type OptionRules, oneOf, readOptions, whole } from "../options/read-options.ts";
import type { ProducerSettings } from "./producer-options.ts";
import { type LogFacts, type PartitionDelivery, RecordGroup } from "./record.ts";

/** Settings for one call to `enqueueBatch`. They default to those of the producer. */
export interface BatchOptions {
  /** An idempotent producer needs `"all"` or -1. */
  readonly acks?: "all" | -1 | 0 | 1;
  readonly compression?: CompressionName;
  /**
   * How long the leader waits for its replicas, in ms.
   * @default a little less than `requestTimeoutMs`
   */
  readonly timeoutMs?: number;
}

export interface WriteSettings extends Required<BatchOptions> {
  readonly acks: -1 | 0 | 1;
}

/** The consecutive records that one call wrote to a partition. */
export interface BatchDelivery extends PartitionDelivery, LogFacts {}

/** Called once, with an error or null, and with the partitions that were written. */
export type OnBatchDelivered = (error: Error | null, deliveries: readonly BatchDelivery[]) => void;

export class AtomicGroup extends RecordGroup {
  /** Other clients write negative timestamps: -1 for none, and dates before 1970. */
  override readonly timestampMin: number = Number.MIN_SAFE_INTEGER;
  readonly settings: WriteSettings;

  constructor(count: number, settings: WriteSettings, onDelivered: OnBatchDelivered) {
    super(count, (error, deliveries) => onDelivered(error, deliveries as readonly BatchDelivery[]));
    this.settings = settings;
  }

  protected override describe(delivery: PartitionDelivery, facts: LogFacts): BatchDelivery {
    const { partition, records, firstOffset, lastOffset } = delivery;
    const { appendTimeMs, logStartOffset } = facts;
    return { partition, records, firstOffset, lastOffset, appendTimeMs, logStartOffset };
  }

  /** An error that calls for less caution must not hide one that calls for more. */
  protected override worseOf(first: Error, later: Error): Error {
    if (mayBeInLog(later) && !mayBeInLog(first)) return later;
    return isCleanRefusal(first) && !isCleanRefusal(later) ? later : first;
  }
}

function mayBeInLog(error: Error): boolean {
  return (error instanceof ClientError || error instanceof BrokerError) && error.mayHaveBeenWritten === true;
}

export function defaultWriteSettings(producer: ProducerSettings): WriteSettings {
  const { acks, compression, requestTimeoutMs } = producer;
  // The broker's timeout is a little shorter, so that its response arrives before the client gives up.
  const timeoutMs = Math.ceil(requestTimeoutMs - Math.min(1_000, requestTimeoutMs / 4));
  return { acks: acks === "all" ? -1 : acks, compression, timeoutMs };
}

/** Returns a function that checks the options of a call. That throws ClientError INVALID_OPTION. */
export function batchOptionsReader(producer: ProducerSettings): (given: BatchOptions) => WriteSettings {
  const defaults = defaultWriteSettings(producer);
  const rules: OptionRules<Required<BatchOptions>> = {
    acks: oneOf(["all", -1, 0, 1], defaults.acks),
    compression: oneOf(["none", "gzip", "snappy", "lz4", "zstd"], defaults.compression),
    timeoutMs: whole(0, 2_147_483_647, defaults.timeoutMs),
  };
  return (given) => {
    const { acks, compression, timeoutMs } = readOptions("enqueueBatch", rules, given);
    if (acks === "all" || acks === -1) return { acks: -1, compression, timeoutMs };
    if (!producer.idempotent) return { acks, compression, timeoutMs };
    const text = `enqueueBatch: the producer is idempotent, so acks should be "all", not ${acks}`;
    throw new ClientError("INVALID_OPTION", text);
  };
}

export function canShareRequest(one: WriteSettings, other: WriteSettings): boolean {
  return one.acks === other.acks && one.timeoutMs === other.timeoutMs;
}

/** Without a response, a call that the broker refuses would take the others with it. */
export function canShareBatch(one: WriteSettings, other: WriteSettings): boolean {
  return one.acks !== 0 && canShareRequest(one, other) && one.compression === other.compression;
}

/** With these, a broker refuses a batch for what is in it, before it appends anything. */
export const codesOfBadRecords: ReadonlySet<number> = new Set([
  ErrorCode.MESSAGE_TOO_LARGE,
  ErrorCode.RECORD_LIST_TOO_LARGE,
  ErrorCode.INVALID_RECORD,
  ErrorCode.INVALID_TIMESTAMP,
  // Older brokers also return it for a record without a key in a compacted topic.
  ErrorCode.CORRUPT_MESSAGE,
]);

/** Whether the records were refused, and certainly are not in the log. */
export function isCleanRefusal(error: Error): boolean {
  if (hasClientCode(error, "INVALID_RECORD", "RECORD_TOO_LARGE")) return true;
  return error instanceof BrokerError && codesOfBadRecords.has(error.code) && !error.mayHaveBeenWritten;
}
