// What a consumer keeps from one run to the next.
import type { Assigner, ConsumerConfig, Logger } from "kafkajs";
import type { ClusterLink, KafkaContext } from "../link/cluster-link.ts";
import type { ConsumerInstrumentation } from "./events.ts";

export interface ConsumerParts {
  readonly kafka: KafkaContext;
  readonly options: ConsumerConfig;
  readonly link: ClusterLink;
  readonly events: ConsumerInstrumentation;
  readonly logger: Logger;
  readonly assigners: readonly Assigner[];
  /** For each topic, whether it is read from the beginning if the group has no offset. */
  readonly subscriptions: ReadonlyMap<string, boolean>;
}
