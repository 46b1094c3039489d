// kafkajs' producer. It partitions the messages itself, because partitioners see the original message, and
// gives them to the native producer as one atomic batch for each partition.
import type { Producer, ProducerBatch, ProducerConfig, RecordMetadata } from "kafkajs";
import { KafkaJSError, KafkaJSNonRetriableError } from "../errors.ts";
import { clientEvents, Instrumentation } from "../instrumentation.ts";
import { ClusterLink, type KafkaContext } from "../link/cluster-link.ts";
import { asBatch, batchOptions, readMessages } from "./messages.ts";
import { Partitioners } from "./partitioners.ts";
import { type Call, Session } from "./session.ts";
import { Transactions } from "./transaction.ts";

export function createProducer(kafka: KafkaContext, options: ProducerConfig): Producer {
  const { idempotent = false } = options;
  const retries = options.retry?.retries ?? Number.MAX_SAFE_INTEGER;
  if (idempotent && retries < 1) {
    const text = "Idempotent producer must allow retries to protect against transient errors";
    throw new KafkaJSNonRetriableError(text);
  }
  const logger = kafka.logger.namespace("Producer");
  if (idempotent && retries < Number.MAX_SAFE_INTEGER)
    logger.warn("Limiting retries for the idempotent producer may invalidate EoS guarantees");
  const partitioner = (options.createPartitioner ?? Partitioners.DefaultPartitioner)();
  const events = new Instrumentation("producer", clientEvents, logger);
  const link = new ClusterLink(kafka, options, events);
  const last = { transactional: null };
  let session: Session | null = null;
  /** `transaction` can open a session before `connect`, but only `connect` allows sends. */
  let isConnected = false;
  let disconnecting: Promise<void> | null = null;

  const openSession = async (): Promise<Session> => {
    if (disconnecting !== null) await disconnecting;
    await link.connect();
    if (disconnecting !== null || !link.isConnected) throw new KafkaJSError("The producer is disconnected");
    session ??= new Session({ kafka, options, link, logger, partitioner, last });
    return session;
  };
  const readCall = (batch: ProducerBatch, isIdempotent: boolean): Call => {
    const messages = readMessages(batch, isIdempotent);
    if (disconnecting !== null) {
      const text = "The producer is disconnecting; therefore, it can't safely accept messages anymore";
      throw new KafkaJSNonRetriableError(text);
    }
    if (!isConnected) throw new KafkaJSError("The producer is disconnected");
    return { messages, options: batchOptions(batch) };
  };
  const sendBatch = async (batch: ProducerBatch): Promise<RecordMetadata[]> => {
    const call = readCall(batch, idempotent);
    return await session!.send(session!.plain, call);
  };
  const transactions = new Transactions({
    kafka,
    options,
    link,
    session: openSession,
    readCall: (batch) => readCall(batch, true),
  });
  const disconnect = async (): Promise<void> => {
    isConnected = false;
    await session?.close();
    link.disconnect();
    transactions.onDisconnected();
    session = null;
    disconnecting = null;
  };

  return {
    connect: async () => {
      await openSession();
      isConnected = session !== null && disconnecting === null;
      events.emit("CONNECT");
    },
    disconnect: async () => {
      disconnecting ??= disconnect();
      await disconnecting;
      events.emit("DISCONNECT");
    },
    isIdempotent: () => idempotent,
    events: events.names as Producer["events"],
    on: events.on,
    send: async (record) => await sendBatch(asBatch(record)),
    sendBatch,
    transaction: () => transactions.begin(),
    logger: () => logger,
  };
}
