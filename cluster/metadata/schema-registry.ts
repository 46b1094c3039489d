// core: what the metadata says about the schema registry. A broker that serves it registers its address as
// one more listener, under a name that no Kafka listener can have. So all nodes agree on whether the registry
// is on, and releases that do not know it can still read the metadata.
import { hostText } from "../../base/text.ts";
import type { RegisteredListener } from "../../proto/peer/peer-api.ts";
import type { BrokerImage, MetadataImage } from "./image.ts";

export const schemasTopic = "_schemas";
export const schemasReplicationFactor = 3;

const namePrefix = "schemas:";
const plainPrefix = "schemas-plain:";

/** An empty `host` stands for the host of the Kafka listener through which a client asks. */
export function registryListener(hasTls: boolean, host: string, port: number): RegisteredListener {
  return { name: `${namePrefix}${hasTls ? "https" : "http"}`, host, port };
}

/** Registered after `registryListener`: it directs the clients of one Kafka listener to plain HTTP. */
export function plainRegistryListener(
  kafkaListener: string,
  registry: RegisteredListener,
): RegisteredListener {
  return { ...registry, name: `${plainPrefix}${kafkaListener}` };
}

function listenerOf({ listeners }: BrokerImage): RegisteredListener | undefined {
  return listeners.find(({ name }) => name.startsWith(namePrefix));
}

/** A broker that is down counts until it is unregistered, or returns without the listener. */
export function isRegistryOn({ brokers }: Pick<MetadataImage, "brokers">): boolean {
  return brokers.values().some((broker) => listenerOf(broker) !== undefined);
}

export function isRegistryTopic(image: Pick<MetadataImage, "brokers">, topicName: string): boolean {
  return topicName === schemasTopic && isRegistryOn(image);
}

/** The URL of this broker's registry, else that of another live broker; null if there is none. */
export function registryUrl({ brokers }: MetadataImage, nodeId: number, listenerName: string): string | null {
  const own = brokers.get(nodeId);
  // Starting at the next id spreads the clients over the brokers that serve it.
  const others = [...brokers.values()]
    .filter(({ fenced }) => !fenced)
    .sort((one, other) => Number(one.id < nodeId) - Number(other.id < nodeId) || one.id - other.id);
  for (const broker of own === undefined ? others : [own, ...others]) {
    const listener = listenerOf(broker);
    const host = listener?.host || broker.listeners.find(({ name }) => name === listenerName)?.host;
    if (listener === undefined || host === undefined) continue;
    const isPlain = broker.listeners.some(({ name }) => name === `${plainPrefix}${listenerName}`);
    const scheme = isPlain ? "http" : listener.name.slice(namePrefix.length);
    return `${scheme}://${hostText(host)}:${listener.port}`;
  }
  return null;
}

export const registryOwnsTopic =
  "the schema registry keeps its state in this topic; to change that, first remove ottla.schemas.listener " +
  "from all brokers";

/** Why the registry could lose schemas in a topic with these settings of its own; null if it is safe. */
export function unsafeSchemasConfig(configs: ReadonlyMap<string, string | null> | undefined): string | null {
  // An inherited policy would change with the brokers' default.
  if (configs?.get("cleanup.policy")?.trim() !== "compact")
    return `the schema registry needs cleanup.policy=compact on the topic ${schemasTopic}`;
  if (configs.get("unclean.leader.election.enable")?.trim().toLowerCase() === "true")
    return `the schema registry needs unclean.leader.election.enable=false on the topic ${schemasTopic}`;
  return null;
}
