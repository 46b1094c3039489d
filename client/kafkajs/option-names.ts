// The options that kafkajs reads. It reads them by name, so getters and inherited properties count.
import type { ConsumerConfig, ConsumerRunConfig, KafkaConfig, ProducerConfig } from "kafkajs";

/** Copies the options that are set. The compiler checks that `names` is complete. */
function picker<Options extends object>(names: Record<keyof Options, 0>): (given: Options) => Options {
  return (given) => {
    const entries = Object.keys(names).map((name) => [name, given[name as keyof Options]]);
    return Object.fromEntries(entries.filter(([, value]) => value !== undefined));
  };
}

const shared = { retry: 0, metadataMaxAge: 0, allowAutoTopicCreation: 0, maxInFlightRequests: 0 } as const;

export const pickKafkaOptions = picker<KafkaConfig>({
  brokers: 0,
  ssl: 0,
  sasl: 0,
  clientId: 0,
  connectionTimeout: 0,
  authenticationTimeout: 0,
  reauthenticationThreshold: 0,
  requestTimeout: 0,
  enforceRequestTimeout: 0,
  retry: 0,
  socketFactory: 0,
  logLevel: 0,
  logCreator: 0,
});

export const pickProducerOptions = picker<ProducerConfig>({
  ...shared,
  createPartitioner: 0,
  idempotent: 0,
  transactionalId: 0,
  transactionTimeout: 0,
});

export const pickConsumerOptions = picker<ConsumerConfig>({
  ...shared,
  groupId: 0,
  partitionAssigners: 0,
  sessionTimeout: 0,
  rebalanceTimeout: 0,
  heartbeatInterval: 0,
  maxBytesPerPartition: 0,
  minBytes: 0,
  maxBytes: 0,
  maxWaitTimeInMs: 0,
  readUncommitted: 0,
  rackId: 0,
});

export const pickRunOptions = picker<ConsumerRunConfig>({
  autoCommit: 0,
  autoCommitInterval: 0,
  autoCommitThreshold: 0,
  eachBatchAutoResolve: 0,
  partitionsConsumedConcurrently: 0,
  eachBatch: 0,
  eachMessage: 0,
});
