// kafkajs' consumer.
import type { Consumer, ConsumerConfig } from "kafkajs";
import { KafkaJSNotImplemented } from "../errors.ts";
import type { KafkaContext } from "../link/cluster-link.ts";

export function createConsumer(_kafka: KafkaContext, _options: ConsumerConfig): Consumer {
  throw new KafkaJSNotImplemented("The consumer is not available");
}
