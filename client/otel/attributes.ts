// The attributes of spans and metrics, as OpenTelemetry's messaging conventions name them.
import { isUtf8 } from "node:buffer";
import type { Attributes } from "@opentelemetry/api";
import type { TracedClient } from "../../base/ports/tracing.ts";
import { BrokerError } from "../../proto/errors.ts";
import { ClientError } from "../errors.ts";

export type OperationName = "send" | "receive" | "process" | "commit";

/** Those that metrics have too. Their number of values is small: no partition, offset, key or client id. */
export function operationAttributes(name: OperationName, groupId: string | null): Attributes {
  const attributes: Attributes = {
    "messaging.system": "kafka",
    "messaging.operation.name": name,
    "messaging.operation.type": name === "commit" ? "settle" : name,
  };
  if (groupId !== null) attributes["messaging.consumer.group.name"] = groupId;
  return attributes;
}

/** What is known of the place of an operation. The server is the partition's leader. */
export function placeAttributes(client: TracedClient, topic: string, partition: number | null): Attributes {
  const attributes: Attributes = { "messaging.client.id": client.clientId };
  const clusterId = client.clusterId();
  if (clusterId !== null) attributes["messaging.kafka.cluster.id"] = clusterId;
  if (partition === null) return attributes;
  attributes["messaging.destination.partition.id"] = String(partition);
  const leader = client.leaderOf(topic, partition);
  if (leader === null) return attributes;
  attributes["server.address"] = leader.host;
  attributes["server.port"] = leader.port;
  return attributes;
}

export function addRecordAttributes(
  attributes: Attributes,
  { key, value }: { readonly key?: unknown; readonly value: unknown },
  recordKeys: boolean,
): void {
  if (value === null) attributes["messaging.kafka.message.tombstone"] = true;
  const text = recordKeys ? textOfKey(key) : null;
  if (text !== null) attributes["messaging.kafka.message.key"] = text;
}

/** Null for a key without an unambiguous text, such as an object or binary data. */
function textOfKey(key: unknown): string | null {
  if (key instanceof Uint8Array) return isUtf8(key) ? Buffer.from(key).toString() : null;
  return typeof key === "string" || typeof key === "number" || typeof key === "bigint" ? String(key) : null;
}

/** The code of one of our errors, or else the class. Never the message, which can be anything. */
export function errorTypeOf(error: unknown): string {
  if (error instanceof BrokerError) return error.errorName;
  if (error instanceof ClientError) return error.code;
  return (error instanceof Error && error.constructor.name) || "_OTHER";
}
