// shell: finds the topic _schemas and its leader, and creates it.

import { InvariantError } from "../../base/assert.ts";
import { messageOf } from "../../base/message-of.ts";
import { findTopic, type MetadataImage, type TopicImage } from "../../cluster/metadata/image.ts";
import {
  isRegistryOn,
  schemasReplicationFactor,
  schemasTopic,
  unsafeSchemasConfig,
} from "../../cluster/metadata/schema-registry.ts";
import { BrokerError, ErrorCode, errorName } from "../../proto/errors.ts";
import type { SchemaReadResponse, SchemaWriteResponse } from "../../proto/peer/peer-api.ts";
import { expectedMachines } from "../broker/find-coordinator.ts";
import { createTopicsAndWait } from "../broker/forwarding.ts";
import type { SchemaDeps } from "./schema-deps.ts";

/** gRPC's status for a method that the server does not know. */
const unimplemented = 12;
/** Enough for the largest record, whatever the brokers' default is. */
const messageBytesMax = 2 * 1024 * 1024;
const segmentBytes = 64 * 1024 * 1024;

/**
 * Null if the image has no such topic. Throws BrokerError: INVALID_CONFIG if only an operator can help, and
 * other codes for conditions that pass.
 */
export function usableTopic(image: MetadataImage): TopicImage | null {
  if (!isRegistryOn(image))
    throw new BrokerError("BROKER_NOT_AVAILABLE", "no registered broker has ottla.schemas.listener");
  const topic = findTopic(image, schemasTopic);
  if (topic === undefined) return null;
  const { length } = topic.partitions;
  const problem =
    length === 1
      ? unsafeSchemasConfig(image.configs.get(`topic:${schemasTopic}`))
      : `the topic ${schemasTopic} has ${length} partitions, but the schema registry needs exactly one`;
  if (problem !== null) throw new BrokerError("INVALID_CONFIG", problem);
  return topic;
}

/** Throws LEADER_NOT_AVAILABLE. */
export function leaderOf({ partitions }: TopicImage): number {
  const { leader } = partitions[0]!;
  if (leader < 0) throw new BrokerError("LEADER_NOT_AVAILABLE", `${schemasTopic} has no leader`);
  return leader;
}

/** Rejects with BrokerError: the response's error, or NETWORK_EXCEPTION if there was no response. */
export async function callLeader<Response extends { errorCode: number; errorMessage: string }>(
  leader: number,
  call: () => Promise<Response>,
): Promise<Response> {
  let response: Response;
  try {
    response = await call();
  } catch (error) {
    if (error instanceof InvariantError) throw error;
    const who = `broker ${leader}, which leads ${schemasTopic},`;
    if (error instanceof Error && (error.cause as { code?: unknown } | undefined)?.code === unimplemented)
      throw new BrokerError("UNSUPPORTED_VERSION", `${who} runs a release without the registry; upgrade it`);
    const reason = messageOf(error);
    throw new BrokerError("NETWORK_EXCEPTION", `${who} did not respond (${reason})`);
  }
  if (response.errorCode === ErrorCode.NONE) return response;
  throw new BrokerError(errorName(response.errorCode), response.errorMessage);
}

/** Resolves once this broker knows the topic. Rejects with BrokerError. */
export async function createSchemasTopic(deps: SchemaDeps, timeoutMs: number): Promise<TopicImage> {
  const configs = Object.entries({
    "cleanup.policy": "compact",
    "unclean.leader.election.enable": "false",
    "max.message.bytes": String(messageBytesMax),
    "segment.bytes": String(segmentBytes),
  }).map(([name, value]) => ({ name, value }));
  const replicationFactor = Math.min(schemasReplicationFactor, expectedMachines(deps));
  const topics = [{ name: schemasTopic, numPartitions: 1, replicationFactor, configs }];
  const { metadata, controller, env } = deps;
  const options = { clientId: "schema-registry", timeoutMs, appliedTimeoutMs: timeoutMs };
  const [created] = await createTopicsAndWait({ metadata, controller, clock: env.clock }, topics, options);
  const topic = usableTopic(metadata.image);
  if (topic !== null) return topic;
  throw new BrokerError("LEADER_NOT_AVAILABLE", created?.errorMessage ?? `${schemasTopic} is being created`);
}

// The other fields of a response from the leader that reports an error.
export const noRecordsRead = {
  isFromStart: false,
  records: [],
  offset: 0,
  lastEpoch: -1,
  purgedEnd: 0,
  isAtEnd: false,
} satisfies Partial<SchemaReadResponse>;
export const nothingWritten = { status: 0, contentType: "", body: "" } satisfies Partial<SchemaWriteResponse>;
