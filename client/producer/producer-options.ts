// core: the options of a producer: meaning, defaults, and the rules between them.
import type { CompressionName } from "../../base/ports/codecs.ts";
import { ClientError } from "../errors.ts";
import { type ConnectionOptions, connectionRules } from "../options/connection-options.ts";
import { flag, type OptionRules, oneOf, readOptions, whole } from "../options/read-options.ts";

/** What a partitioner function is given: a record without a partition, and the partitions of its topic. */
export interface PartitionQuestion {
  readonly topic: string;
  /** The encoded key; null for a record without one. */
  readonly key: Uint8Array | null;
  readonly value: Uint8Array | null;
  readonly partitionCount: number;
  /** Numbers of the partitions that have a leader. */
  readonly available: readonly number[];
}

/**
 * Chooses the partition of a record that names none. Records with a key go to the partition of the key's
 * hash, as with Kafka's clients. Without a key, `"sticky"` fills a batch for one partition and then takes
 * another, `"roundRobin"` changes the partition with each record. A function returns the partition's number
 * itself, for records with and without a key.
 */
export type Partitioner = "sticky" | "roundRobin" | ((question: PartitionQuestion) => number);

export interface ProducerSettings extends ConnectionOptions {
  /**
   * Which brokers must have a record before it counts as delivered (Kafka: `acks`): `"all"` or -1 for all
   * in-sync replicas, 1 for the leader alone, 0 for none. With 0 the broker does not respond, and offsets are
   * -1.
   * @default "all"
   */
  readonly acks: "all" | -1 | 0 | 1;
  /**
   * Retries write no record twice and keep the order (`enable.idempotence`). Needs `acks: "all"`.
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
   * How long the delivery of a record may take, with all retries, in ms (`delivery.timeout.ms`). After that
   * it fails with DELIVERY_TIMED_OUT. The time that `send` waits for space in the buffer or for metadata
   * (`maxBlockMs`) does not count.
   * @default 120_000
   */
  readonly deliveryTimeoutMs: number;
  /**
   * Produce requests that may wait for a response from one broker (`max.in.flight.requests.per.connection`).
   * At most 5 with `idempotent`.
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
   * How long the brokers may not know a topic before its records fail with UNKNOWN_TOPIC, in ms. A topic that
   * was just created takes a moment to reach all brokers. With 0, the first response decides.
   * @default 5_000
   */
  readonly unknownTopicMs: number;
  /**
   * Largest Produce request, and so the largest record (`max.request.size`). The topic's `max.message.bytes`
   * also applies.
   * @default 1_048_576 (1 MiB)
   */
  readonly maxRequestBytes: number;
  /**
   * Chooses the partition of records that name none.
   * @default "sticky"
   */
  readonly partitioner: Partitioner;
  /**
   * The name of a producer that writes in transactions (`transactional.id`). It stays the same when the
   * program starts again: a new producer ends what the one before has left open, and fences it. Two producers
   * that work at the same time need different ids.
   * @default null (no transactions)
   */
  readonly transactionalId: string | null;
  /**
   * A transaction that takes longer is aborted, in ms (`transaction.timeout.ms`). Until then, readers of
   * committed records wait for a producer that has crashed.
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

/** Options of `new Producer(...)`. Only `bootstrap` is required. */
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
      value === null || (typeof value === "string" && value !== "")
        ? null
        : "a text that is not empty, or null",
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
