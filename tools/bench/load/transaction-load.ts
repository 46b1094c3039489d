// Loads with transactions, by Ottla's client: a producer that commits repeatedly while it writes as much as
// it can, small transactions in sequence, and a topic that is filled by transactions.
import { realClientEnv } from "../../../base/real/client-env.ts";
import type { ProducerRecord, Transaction } from "../../../client/index.ts";
import { ProducerClient } from "../../../client/producer/producer.ts";
import type { ProducerOptions } from "../../../client/producer/producer-options.ts";
import type {
  LoadResult,
  StreamLoad,
  TransactionFill,
  TransactionLoad,
  TransactionProtocol,
} from "./load-spec.ts";
import { atRate, Meter } from "./meter.ts";
import { olderProtocolEnv } from "./older-protocol.ts";

/**
 * Enough to keep the brokers busy. With the default a commit would first have to wait until 32 MiB are
 * written, and so there would be fewer commits than requested.
 */
const bufferBytes = 4 * 2 ** 20;
/** Transactions that may wait in an open loop. With more of them the system is too slow for the rate. */
const waitingMax = 1_000;

let producers = 0;

/** Records go to all partitions round-robin, so that each transaction spans many. */
function producerFor(
  { connection, batching }: Pick<StreamLoad, "connection" | "batching">,
  protocol: TransactionProtocol | null,
): ProducerClient {
  const options: ProducerOptions = { ...connection, bufferBytes, ...batching, partitioner: "roundRobin" };
  if (protocol === null) return new ProducerClient(realClientEnv(), options);
  const transactionalId = `bench-${process.pid}-${++producers}`;
  const env = protocol === "older" ? olderProtocolEnv() : realClientEnv();
  return new ProducerClient(env, { ...options, transactionalId });
}

function recordOf({ topic, valueBytes }: { topic: string; valueBytes: number }): ProducerRecord {
  return { topic, value: Buffer.alloc(valueBytes, "x") };
}

export async function runStreamLoad(spec: StreamLoad): Promise<LoadResult> {
  const { protocol, commitEveryMs, valueBytes } = spec;
  const meter = new Meter(spec.serverPids);
  await using producer = producerFor(spec, protocol);
  const record = recordOf(spec);
  const onDelivered = (error: Error | null): void => {
    if (error === null) meter.counted(valueBytes, 1);
    else meter.failed(error.message);
  };
  const writeFor = async (target: Pick<Transaction, "enqueue">): Promise<void> => {
    const endMs = performance.now() + commitEveryMs;
    while (performance.now() < endMs) {
      const accepted = target.enqueue(record, onDelivered);
      if (accepted !== undefined) await accepted;
    }
  };
  const writeAll = async (): Promise<void> => {
    while (!meter.isOver) {
      if (protocol === null) {
        await writeFor(producer);
        continue;
      }
      const transaction = producer.beginTransaction();
      await writeFor(transaction);
      const sinceMs = performance.now();
      await transaction.commit();
      meter.completed(performance.now() - sinceMs, 0, 0);
    }
  };
  await Promise.all([writeAll().catch((error: Error) => meter.failed(error.message)), meter.measure(spec)]);
  return meter.result();
}

export async function runTransactionLoad(spec: TransactionLoad): Promise<LoadResult> {
  const { protocol, recordsPerTransaction, valueBytes, perSecond } = spec;
  const meter = new Meter(spec.serverPids);
  await using producer = producerFor(spec, protocol);
  const record = recordOf(spec);
  const bytes = recordsPerTransaction * valueBytes;
  const runOne = async (dueMs: number): Promise<void> => {
    try {
      await producer.transaction(async (transaction) => {
        for (let n = 0; n < recordsPerTransaction; n++) await transaction.enqueue(record);
      });
      meter.completed(performance.now() - dueMs, bytes, recordsPerTransaction);
    } catch (error) {
      meter.abort((error as Error).message);
    }
  };
  const runClosed = async (): Promise<void> => {
    while (!meter.isOver) await runOne(performance.now());
  };
  const runOpen = async (rate: number): Promise<void> => {
    let waiting = 0;
    let last = Promise.resolve();
    await atRate(rate, meter, (_, dueMs) => {
      // The producer runs transactions in order, so the last one finishes last.
      last = runOne(dueMs).then(() => void waiting--);
      if (++waiting > waitingMax)
        meter.abort(`the system cannot keep up with ${rate} transactions per second`);
    });
    await last;
  };
  await Promise.all([perSecond === undefined ? runClosed() : runOpen(perSecond), meter.measure(spec)]);
  return meter.result();
}

export async function runTransactionFill(spec: TransactionFill): Promise<LoadResult> {
  const { producers: count, transactions, recordsPerTransaction, valueBytes, abortedEvery } = spec;
  const meter = new Meter(spec.serverPids);
  const record = recordOf(spec);
  let next = 1;
  const write = async (): Promise<void> => {
    await using producer = producerFor(spec, "newer");
    while (next <= transactions) {
      const number = next++;
      const transaction = producer.beginTransaction();
      // An abort drops records that were not sent yet, but they should be in the log.
      await Promise.all(Array.from({ length: recordsPerTransaction }, () => transaction.send(record)));
      if (number % abortedEvery === 0) {
        await transaction.abort();
        continue;
      }
      await transaction.commit();
      meter.completed(0, recordsPerTransaction * valueBytes, recordsPerTransaction);
    }
  };
  meter.begin();
  await Promise.all(Array.from({ length: count }, write));
  meter.end();
  return meter.result();
}
