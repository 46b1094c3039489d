// kafkajs' admin.
import type { Admin, AdminConfig } from "kafkajs";
import { KafkaJSNotImplemented } from "../errors.ts";
import type { KafkaContext } from "../link/cluster-link.ts";

export function createAdmin(_kafka: KafkaContext, _options: AdminConfig): Admin {
  throw new KafkaJSNotImplemented("The admin is not available");
}
