// kafkajs' producer.
import type { Producer, ProducerConfig } from "kafkajs";
import { KafkaJSNotImplemented } from "../errors.ts";
import type { KafkaContext } from "../link/cluster-link.ts";

export function createProducer(_kafka: KafkaContext, _options: ProducerConfig): Producer {
  throw new KafkaJSNotImplemented("The producer is not available");
}
