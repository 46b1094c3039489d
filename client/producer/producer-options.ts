// core: producer options: their meanings, defaults and constraints.
import type { CompressionName } from "../../base/ports/codecs.ts";
import { ClientError } from "../errors.ts";
import { type ConnectionOptions, connectionRules } from "../options/connection-options.ts";
import { flag, type OptionRules, oneOf, readOptions, whole } from "../options/read-options.ts";

/** The input of a custom partitioner: a record without a partition, and its topic's partitions. */
export interface PartitionContext {
  readonly topic: string;
  /** The encoded key; null for a record without one. */
  readonly key: Uint8Array | null;
  readonly value: Uint8Array | null;
  readonly partitionCount: number;
  /** Numbers of the partitions that have a leader. */
  readonly available: readonly number[];
}

/**
 * Chooses a partition for records that do not specify one. The built-in partitioners hash the key as Kafka's
 * Java client does. For keyless records, `"sticky"` fills a batch for one partition before it moves on, and
 * `"roundRobin"` switches partition with every record. A function returns the partition number for every
 * record, with or without a key.
 */
export type Partitioner = "sticky" | "roundRobin" | ((context: PartitionContext) => number);

/** Gets the number of failed attempts. Returns the delay before the next one in ms, or null to give up. */
export type RetryDelay = (failures: number) => number | null;

export interface ProducerSettings extends ConnectionOptions {
  /**
   * Which brokers must have a record before it counts as delivered (Kafka: `acks`): `"all"` or -1 for all
   * in-sync replicas, 1 for the leader alone, 0 for none. With 0 the broker does not respond, and offsets are
   * -1.
   * @default "all"
   */
  readonly acks: "all" | -1 | 0 | 1;
  /**
   * Retries neither duplicate nor reorder records (`enable.idempotence`). Requires `acks: "all"`.
   * @default true with `acks: "all"`, otherwise false
   */
  readonly idempotent: boolean;
  /**
   * How long a batch waits for more records, in ms (`linger.ms`). With 0, records of the same turn of the
   * event loop still share a batch.
   * @default 0
   */
  readonly lingerMs: number;
  /**
   * A batch of this size is sent without lingering (`batch.size`; 16,384 in Kafka).
   * @default 65_536
   */
  readonly batchBytes: number;
  /**
   * How batches are compressed (`compression.type`).
   * @default "none"
   */
  readonly compression: CompressionName;
  /**
   * Time limit for delivering a record, including retries, in ms (`delivery.timeout.ms`). After that it fails
   * with DELIVERY_TIMED_OUT. The time that `send` waits for space in the buffer or for metadata
   * (`maxBlockMs`) does not count.
   * @default 120_000
   */
  readonly deliveryTimeoutMs: number;
  /**
   * Limits the number of retries (`retries`) and sets their delays. An attempt also fails if the leader
   * cannot be reached. When the function returns null, the records fail with RETRIES_EXCEEDED. They wait at
   * most `maxBlockMs` for their partition to get a leader.
   * @default null (retries until `deliveryTimeoutMs`)
   * @example (failures) => (failures <= 3 ? 100 * failures : null)
   */
  readonly retryDelayMs: RetryDelay | null;
  /**
   * Maximum Produce requests in flight per broker (`max.in.flight.requests.per.connection`). At most 5 with
   * `idempotent`.
   * @default 5
   */
  readonly maxInFlight: number;
  /**
   * Memory for records that are not delivered yet (`buffer.memory`). When it is full, `send` waits.
   * @default 33_554_432 (32 MiB)
   */
  readonly bufferBytes: number;
  /**
   * How long `send` waits for space in the buffer, and for the topic's metadata, in ms (`max.block.ms`).
   * @default 60_000
   */
  readonly maxBlockMs: number;
  /**
   * How long to wait for an unknown topic before its records fail with UNKNOWN_TOPIC, in ms. A new topic
   * takes a moment to reach all brokers. With 0, the first response decides.
   * @default 5_000
   */
  readonly unknownTopicMs: number;
  /**
   * Maximum size of a Produce request, and therefore of a record (`max.request.size`). The topic's
   * `max.message.bytes` also applies.
   * @default 1_048_576 (1 MiB)
   */
  readonly maxRequestBytes: number;
  /**
   * Chooses a partition for records that do not specify one.
   * @default "sticky"
   */
  readonly partitioner: Partitioner;
  /**
   * Enables transactions (`transactional.id`). Keep the id the same across restarts: a new producer finishes
   * its predecessor's open transaction and fences it. Producers that run at the same time need different ids.
   * @default null (no transactions)
   */
  readonly transactionalId: string | null;
  /**
   * Time after which the brokers abort a transaction, in ms (`transaction.timeout.ms`). If the producer
   * crashes, `readCommitted` consumers are blocked until then.
   * @default 60_000
   */
  readonly transactionTimeoutMs: number;
  /**
   * How often an idle producer renews its `transactionalId`, in ms. Keep it well below the brokers'
   * `transactional.id.expiration.ms` (7 days by default): a producer whose id has expired is fenced.
   * @default 3_600_000 (1 hour)
   */
  readonly transactionalIdRenewalMs: number;
}

/** Options for `new Producer(...)`. Only `bootstrap` is required. */
export type ProducerOptions = Partial<Omit<ProducerSettings, "bootstrap">> &
  Pick<ProducerSettings, "bootstrap">;

const caller = "new Producer";
const int32Max = 2_147_483_647;

const rules: OptionRules<Omit<ProducerSettings, keyof ConnectionOptions>> = {
  acks: oneOf(["all", -1, 0, 1], "all"),
  idempotent: flag(true),
  lingerMs: whole(0, 600_000, 0),
  batchBytes: whole(1, 64 * 1024 * 1024, 65_536),
  compression: oneOf(["none", "gzip", "snappy", "lz4", "zstd"], "none"),
  deliveryTimeoutMs: whole(1, int32Max, 120_000),
  retryDelayMs: {
    defaultValue: null,
    problem: (value) => (value === null || typeof value === "function" ? null : "a function, or null"),
  },
  maxInFlight: whole(1, 32, 5),
  bufferBytes: whole(1, 4 * 1024 * 1024 * 1024, 32 * 1024 * 1024),
  maxBlockMs: whole(0, int32Max, 60_000),
  unknownTopicMs: whole(0, int32Max, 5_000),
  maxRequestBytes: whole(100, 100 * 1024 * 1024, 1_048_576),
  partitioner: {
    defaultValue: "sticky",
    problem: (value) =>
      value === "sticky" || value === "roundRobin" || typeof value === "function"
        ? null
        : '"sticky", "roundRobin" or a function',
  },
  transactionalId: {
    defaultValue: null,
    problem: (value) =>
      value === null || (typeof value === "string" && value !== "") ? null : "a non-empty string, or null",
  },
  transactionTimeoutMs: whole(1, int32Max, 60_000),
  transactionalIdRenewalMs: whole(1, int32Max, 3_600_000),
};

/** Checks the options and fills in the defaults. Throws ClientError INVALID_OPTION. */
export function readProducerOptions(given: ProducerOptions): ProducerSettings {
  const settings = readOptions<ProducerSettings>(caller, { ...connectionRules, ...rules }, given);
  const isAll = settings.acks === "all" || settings.acks === -1;
  if (given.idempotent === true && !isAll) {
    fail(`idempotent is true, so acks should be "all", not ${settings.acks}`);
  }
  const idempotent = settings.idempotent && isAll;
  if (settings.transactionalId !== null && !idempotent) {
    fail(`transactionalId needs acks "all" and idempotent, which are the defaults`);
  }
  if (idempotent && settings.maxInFlight > 5) {
    fail(`maxInFlight is ${settings.maxInFlight}; brokers remember 5 batches, so idempotent needs 5 or less`);
  }
  const { lingerMs } = settings;
  const least = lingerMs + settings.requestTimeoutMs;
  const isGiven = given.deliveryTimeoutMs !== undefined;
  const deliveryTimeoutMs = isGiven
    ? settings.deliveryTimeoutMs
    : Math.max(settings.deliveryTimeoutMs, least);
  if (given.requestTimeoutMs !== undefined && deliveryTimeoutMs < least) {
    fail(
      `deliveryTimeoutMs is ${deliveryTimeoutMs}; it should be at least ` +
        `lingerMs + requestTimeoutMs (${lingerMs} + ${settings.requestTimeoutMs})`,
    );
  }
  if (deliveryTimeoutMs <= lingerMs) {
    fail(`deliveryTimeoutMs is ${deliveryTimeoutMs}; it should be more than lingerMs (${lingerMs})`);
  }
  const requestTimeoutMs = Math.min(settings.requestTimeoutMs, deliveryTimeoutMs - lingerMs);
  return { ...settings, acks: isAll ? -1 : settings.acks, idempotent, deliveryTimeoutMs, requestTimeoutMs };
}

function fail(text: string): never {
  throw new ClientError("INVALID_OPTION", `${caller}: ${text}`);
}
