// test: one incarnation of a program that writes records in transactions: it commits most of them, aborts
// some, and lets others time out.
import type { ClientEnv } from "../../base/ports/env.ts";
import type { SeededRandom } from "../../base/virtual/seeded-random.ts";
import { sleep } from "../../base/with-timeout.ts";
import { ClientError } from "../../client/errors.ts";
import { ProducerClient } from "../../client/producer/producer.ts";
import type { ProducerOptions } from "../../client/producer/producer-options.ts";
import type { Transaction } from "../../client/producer/transaction.ts";
import { BrokerError } from "../../proto/errors.ts";
import type { KnownProducer, TransactionModel, WrittenTransaction } from "./transaction-model.ts";
import { isCausedByFaults } from "./workload.ts";

export const writtenTopic = "written";
const keys = 6;

export interface WriterOptions {
  readonly bootstrap: string;
  readonly transactionalId: string;
  readonly timeoutMs: number;
  readonly random: SeededRandom;
  readonly model: TransactionModel;
  /** A new id for a record. */
  readonly newId: () => string;
}

/** Writes until `stop` is aborted, or until a newer producer with the same id has taken over. */
export async function writeTransactions(
  env: ClientEnv,
  stop: AbortSignal,
  options: WriterOptions,
): Promise<void> {
  const { random } = options;
  const everyMs = random.pick([1, 10, 100]);
  const producer = new ProducerClient(env, producerOptionsOf(options));
  const known = options.model.addProducer(options.transactionalId);
  try {
    while (!stop.aborted) {
      await sleep(env.clock, random.between(0, 2 * everyMs));
      if ((await writeOne(env, { producer, known }, options)) === "fenced") return;
    }
  } finally {
    await producer.close({ timeoutMs: 3_000 });
  }
}

export function producerOptionsOf({
  bootstrap,
  transactionalId,
  timeoutMs,
  random,
}: Pick<WriterOptions, "bootstrap" | "transactionalId" | "timeoutMs" | "random">): ProducerOptions {
  return {
    bootstrap,
    clientId: transactionalId,
    transactionalId,
    transactionTimeoutMs: timeoutMs,
    lingerMs: random.pick([0, 0, 5]),
    batchBytes: random.pick([200, 65_536]),
    requestTimeoutMs: random.pick([1_000, 3_000]),
    deliveryTimeoutMs: random.pick([4_000, 10_000]),
    maxBlockMs: random.pick([3_000, 10_000]),
  };
}

export async function writeOne(
  env: ClientEnv,
  { producer, known }: { readonly producer: ProducerClient; readonly known: KnownProducer },
  { random, model, newId, timeoutMs }: WriterOptions,
): Promise<"fenced" | "done"> {
  const written = model.begin(known);
  try {
    const transaction = producer.beginTransaction();
    for (let left = 1 + random.below(6); left > 0; left--) {
      const record = { id: newId(), topic: writtenTopic, key: `key-${random.below(keys)}` };
      model.write(written, record);
      const value = `${record.id} ${"x".repeat(random.below(100))}`;
      void transaction.send({ topic: writtenTopic, key: record.key, value });
      if (random.chance(0.1)) await sleep(env.clock, random.between(0, 40));
    }
    if (random.chance(0.01)) await sleep(env.clock, 1.5 * timeoutMs);
    if (random.chance(0.2)) {
      await transaction.abort();
      model.end(written, "aborted");
      return "done";
    }
    await commit(transaction, written, { model, random });
    return "done";
  } catch (error) {
    return outcomeOfError(error);
  }
}

/**
 * Commits, and tells the model what the program knows afterwards. If the outcome is uncertain, it may ask
 * again. Rejects as `Transaction.commit`.
 */
export async function commit(
  transaction: Transaction,
  written: WrittenTransaction,
  { model, random }: Pick<WriterOptions, "model" | "random">,
): Promise<void> {
  model.ending(written);
  for (;;) {
    try {
      await transaction.commit();
      model.end(written, "committed");
      return;
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      if (error.code === "COMMIT_UNCERTAIN" && random.chance(0.5)) continue;
      if (!error.mayHaveBeenWritten) model.end(written, "aborted");
      throw error;
    }
  }
}

/** Throws errors that neither faults nor other producers explain. */
export function outcomeOfError(error: unknown): "fenced" | "done" {
  if (!(error instanceof ClientError)) throw error;
  if (error.code === "PRODUCER_FENCED") return "fenced";
  if (error.code === "COMMIT_UNCERTAIN") return "done";
  if (error.code === "TRANSACTION_ABORTED" && isExplained(error.cause)) return "done";
  if (isCausedByFaults(error)) return "done";
  throw error;
}

/** Why a transaction may be aborted: its partitions or coordinator did not answer, or it took too long. */
function isExplained(cause: unknown): boolean {
  if (cause instanceof BrokerError) return abortingErrors.has(cause.errorName);
  return isCausedByFaults(cause) || (cause instanceof ClientError && cause.code === "DELIVERY_TIMED_OUT");
}

const abortingErrors: ReadonlySet<string> = new Set([
  "TRANSACTION_ABORTABLE",
  "PRODUCER_FENCED",
  "INVALID_PRODUCER_EPOCH",
  // The id has expired, and the coordinator did not answer the abort. The next transaction is fenced.
  "INVALID_PRODUCER_ID_MAPPING",
]);
