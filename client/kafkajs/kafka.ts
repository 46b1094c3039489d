// The class `Kafka`. Instrumentation replaces the methods on its prototype, and those of the clients that
// they return, so all of them must stay writable.
import type {
  Admin,
  AdminConfig,
  Consumer,
  ConsumerConfig,
  KafkaConfig,
  Logger,
  Producer,
  ProducerConfig,
} from "kafkajs";
import { createAdmin } from "./admin/admin.ts";
import { createConsumer } from "./consumer/consumer.ts";
import type { KafkaContext } from "./link/cluster-link.ts";
import { createLogger } from "./logger.ts";
import { pickConsumerOptions, pickKafkaOptions, pickProducerOptions } from "./option-names.ts";
import { createProducer } from "./producer/producer.ts";

export class Kafka {
  readonly #context: KafkaContext;

  constructor(config: KafkaConfig) {
    const listeners = new Set<KafkaContext["committedByTransaction"]>();
    this.#context = {
      config: pickKafkaOptions(config),
      logger: createLogger(config.logLevel, config.logCreator),
      committedByTransaction: (groupId, topics) => {
        for (const listener of listeners) listener(groupId, topics);
      },
      onTransactionCommit: (listener) => {
        listeners.add(listener);
        return () => listeners.delete(listener);
      },
    };
  }

  producer(options: ProducerConfig = {}): Producer {
    return createProducer(this.#context, {
      ...pickProducerOptions(options),
      retry: { ...this.#context.config.retry, ...options.retry },
    });
  }

  consumer(options: ConsumerConfig = {} as ConsumerConfig): Consumer {
    const { retry = { retries: 5 } } = options;
    return createConsumer(this.#context, {
      ...pickConsumerOptions(options),
      retry: { ...this.#context.config.retry, ...retry },
    });
  }

  admin(options: AdminConfig = {}): Admin {
    return createAdmin(this.#context, { retry: { ...this.#context.config.retry, ...options.retry } });
  }

  logger(): Logger {
    return this.#context.logger;
  }
}
