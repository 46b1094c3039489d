// shell: sends CreateTopics to brokers of any age. Since version 4 (KIP-464), -1 asks for the cluster's
// number of partitions or replicas. For older brokers, the client looks these defaults up.

import { configResourceTypes } from "../../proto/config-resources.ts";
import { ErrorCode } from "../../proto/errors.ts";
import { apis } from "../../proto/kafka/apis.ts";
import type { CreateTopicsRequest, CreateTopicsResponse } from "../../proto/kafka/generated/messages.ts";
import { hasClientCode } from "../errors.ts";
import type { AdminCalls } from "./admin-calls.ts";

type Topic = CreateTopicsRequest["topics"][number];
type Counts = Pick<Topic, "numPartitions" | "replicationFactor">;

const defaultsSince = 4;
const refusals: readonly number[] = [
  ErrorCode.INVALID_PARTITIONS,
  ErrorCode.INVALID_REPLICATION_FACTOR,
  ErrorCode.INVALID_REQUEST,
  ErrorCode.POLICY_VIOLATION,
];

/** The `errorMessage` of a topic that was refused for lack of the defaults. */
export const noDefaultsText: string =
  "this broker applies no defaults to new topics, and the client could not read its num.partitions and " +
  "default.replication.factor; pass the number of partitions and replicationFactor";

function usesDefaults({ numPartitions, replicationFactor, assignments }: Topic): boolean {
  return assignments.length === 0 && (numPartitions === -1 || replicationFactor === -1);
}

/** One attempt. */
export async function sendCreateTopics(
  calls: AdminCalls,
  request: CreateTopicsRequest,
  versions: { readonly max?: number } = {},
): Promise<CreateTopicsResponse> {
  const send = (topics: Topic[], min = 0): Promise<CreateTopicsResponse> =>
    calls.toController(apis.CreateTopics, { ...request, topics }, { versions: { ...versions, min } });
  if (!request.topics.some(usesDefaults)) return await send(request.topics);
  const applied = await unlessUnsupported(send(request.topics, defaultsSince));
  if (applied !== null) return applied;
  const defaults = await readDefaults(calls);
  const topics = request.topics.map((topic) => (usesDefaults(topic) ? withDefaults(topic, defaults) : topic));
  // Even with -1: the topic may exist already, and a hosted service may ignore the replication factor.
  const response = await send(topics);
  const incomplete = new Set(topics.filter(usesDefaults).map(({ name }) => name));
  const rows = response.topics.map((row) =>
    incomplete.has(row.name) && refusals.includes(row.errorCode)
      ? { ...row, errorMessage: noDefaultsText }
      : row,
  );
  return { ...response, topics: rows };
}

function withDefaults(topic: Topic, defaults: Counts): Topic {
  const count = (field: keyof Counts): number => (topic[field] === -1 ? defaults[field] : topic[field]);
  return { ...topic, numPartitions: count("numPartitions"), replicationFactor: count("replicationFactor") };
}

/** Those of the controller, which creates the topics. -1 for a setting that it hides or denies. */
async function readDefaults({ cluster }: AdminCalls): Promise<Counts> {
  const { controllerId, brokers } = cluster.cache;
  const id = (cluster.cache.broker(controllerId) ?? brokers[0])?.id ?? controllerId;
  const configurationKeys = ["num.partitions", "default.replication.factor"];
  const resources = [
    { resourceType: configResourceTypes.broker, resourceName: String(id), configurationKeys },
  ];
  const response = await unlessUnsupported(
    cluster.toBroker(id, "control", apis.DescribeConfigs, { resources }),
  );
  const [numPartitions, replicationFactor] = configurationKeys.map((key) =>
    Number(response?.results[0]?.configs.find(({ name }) => name === key)?.value),
  );
  return { numPartitions: numPartitions || -1, replicationFactor: replicationFactor || -1 };
}

function unlessUnsupported<T>(response: Promise<T>): Promise<T | null> {
  return response.catch((error) =>
    hasClientCode(error, "UNSUPPORTED_BY_BROKER") ? null : Promise.reject(error),
  );
}
