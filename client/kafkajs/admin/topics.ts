// Admin calls about the cluster and its topics: listing, creating, growing and deleting them.
import type { Admin, ITopicConfig } from "kafkajs";
import { withTimeout } from "../../../base/with-timeout.ts";
import { ErrorCode } from "../../../proto/errors.ts";
import { apis } from "../../../proto/kafka/apis.ts";
import type { MetadataResponse } from "../../../proto/kafka/generated/messages.ts";
import { noDefaultsText, sendCreateTopics } from "../../admin/topic-defaults.ts";
import { protocolFacts } from "../error-translation.ts";
import { KafkaJSAggregateError, KafkaJSCreateTopicError, KafkaJSTimeout } from "../errors.ts";
import { type AdminCall, controllerRule, hasFailed, type StartCall, throwFirstError } from "./admin-call.ts";
import { checkArray, checkTopicEntries, checkTopicName, refuse, toInt32, toTimeoutMs } from "./arguments.ts";

/** Later versions refuse a change that exceeds a mutation quota (KIP-599); these delay the next request. */
const versions = { createTopics: { max: 5 }, createPartitions: { max: 2 }, deleteTopics: { max: 4 } };
const leaderPollMs = 25;
/** A broker that takes longer to send metadata does not hold up `waitForLeaders`. */
const slowBrokerMs = 1_000;

export function metadataCalls(
  start: StartCall,
): Pick<Admin, "listTopics" | "fetchTopicMetadata" | "describeCluster"> {
  const fetchMetadata = async (names: readonly string[] | null): Promise<MetadataResponse> => {
    const call = await start();
    return await call.retrying({ codes: [] }, () => call.metadata(names));
  };
  return {
    async listTopics() {
      return (await fetchMetadata(null)).topics.map(({ name }) => name!);
    },

    async fetchTopicMetadata({ topics: names } = { topics: [] }) {
      names?.forEach(checkTopicName);
      const call = await start();
      return await call.retrying({ codes: [ErrorCode.LEADER_NOT_AVAILABLE] }, async () => {
        const { topics } = await call.metadata(names?.length ? names : null);
        throwFirstError(topics);
        throwFirstError(topics.flatMap(({ partitions }) => partitions));
        return {
          topics: topics.map(({ name, partitions }) => ({
            name: name!,
            partitions: partitions.map((row) => ({
              partitionErrorCode: row.errorCode,
              partitionId: row.partitionIndex,
              leader: row.leaderId,
              replicas: [...row.replicaNodes],
              isr: [...row.isrNodes],
              offlineReplicas: [...row.offlineReplicas],
            })),
          })),
        };
      });
    },

    async describeCluster() {
      const { brokers, controllerId, clusterId } = await fetchMetadata([]);
      return {
        brokers: brokers.map(({ nodeId, host, port }) => ({ nodeId, host, port })),
        controller: controllerId < 0 ? null : controllerId,
        clusterId: clusterId!,
      };
    },
  };
}

export function topicCalls(
  start: StartCall,
): Pick<Admin, "createTopics" | "createPartitions" | "deleteTopics"> {
  return {
    async createTopics({ topics, validateOnly, timeout, waitForLeaders = true }) {
      checkTopicEntries("topics", topics);
      topics.forEach(checkConfigEntries);
      const body = {
        topics: topics.map(toNewTopic),
        timeoutMs: toTimeoutMs(timeout),
        validateOnly: !!validateOnly,
      };
      const call = await start();
      const failed = await call.retrying(controllerRule("Could not create topics"), async () => {
        await call.metadata([]);
        const response = await sendCreateTopics(call.routing, body, versions.createTopics);
        const rows = sortedByName(response.topics).filter(hasFailed);
        const isNothingDone = rows.length === topics.length;
        if (isNothingDone && rows.every((row) => row.errorCode === ErrorCode.NOT_CONTROLLER))
          throwFirstError(rows);
        return rows;
      });
      if (failed.some(({ errorCode }) => errorCode !== ErrorCode.TOPIC_ALREADY_EXISTS)) {
        const errors = failed.map(({ name, errorCode, errorMessage }) => {
          // kafkajs has a fixed text for each code, and drops the broker's.
          const remedy = errorMessage === noDefaultsText && { message: noDefaultsText };
          return new KafkaJSCreateTopicError({ ...protocolFacts(errorCode), ...remedy }, name);
        });
        throw new KafkaJSAggregateError("Topic creation errors", errors);
      }
      if (failed.length > 0) return false;
      if (waitForLeaders && !validateOnly) await awaitLeaders(call, body.topics, toInt32(timeout ?? 10_000));
      return true;
    },

    async createPartitions({ topicPartitions, validateOnly, timeout }) {
      checkTopicEntries("topic partitions", topicPartitions);
      if (topicPartitions.length === 0) refuse("Empty topic partitions array");
      const topics = topicPartitions.map(({ topic, count, assignments }) => ({
        name: topic,
        count: toInt32(count),
        assignments: assignments?.length ? assignments.map((ids) => ({ brokerIds: ids.map(toInt32) })) : null,
      }));
      const body = { topics, timeoutMs: toTimeoutMs(timeout), validateOnly: !!validateOnly };
      const call = await start();
      await call.retrying(controllerRule("Could not create topics"), async () => {
        const { results } = await call.toController(apis.CreatePartitions, body, versions.createPartitions);
        throwFirstError(sortedByName(results));
      });
      // kafkajs declares a boolean, but resolves with nothing.
      return undefined as never;
    },

    async deleteTopics({ topics, timeout }) {
      checkArray("topics", topics);
      if (topics.some((name) => typeof name !== "string"))
        refuse("Invalid topics array, the names must be a valid string");
      const body = { topicNames: [...topics], timeoutMs: toTimeoutMs(timeout) };
      const call = await start();
      const rule = controllerRule("Could not delete topics", ErrorCode.UNKNOWN_TOPIC_OR_PARTITION);
      await call.retrying(rule, async () => {
        const { responses } = await call.toController(apis.DeleteTopics, body, versions.deleteTopics);
        const deleted = responses.filter((row) => !hasFailed(row)).map(({ name }) => name!);
        for (const name of deleted) call.cluster.cache.forget(name);
        // A retry must not delete a topic that someone has created again in the meantime.
        body.topicNames = body.topicNames.filter((name) => !deleted.includes(name));
        throwFirstError(sortedByName(responses));
      });
    },
  };
}

function sortedByName<Row extends { readonly name: string | null }>(rows: readonly Row[]): Row[] {
  return rows.toSorted((one, other) => one.name!.localeCompare(other.name!));
}

function checkConfigEntries({ topic, configEntries }: ITopicConfig): void {
  const what = `Invalid configEntries for topic "${topic}"`;
  if (!Array.isArray(configEntries ?? [])) refuse(`${what}, must be an array`);
  for (const [index, entry] of (configEntries ?? []).entries()) {
    if (typeof entry !== "object" || entry === null) refuse(`${what}. Entry ${index} must be an object`);
    const invalid = (["name", "value"] as const).find(
      (field) => !Object.hasOwn(entry, field) || typeof entry[field] !== "string",
    );
    if (invalid) refuse(`${what}. Entry ${index} must have a valid "${invalid}" property`);
  }
}

function toNewTopic({ topic, numPartitions = -1, replicationFactor = -1, ...lists }: ITopicConfig) {
  const assignments = (lists.replicaAssignment ?? []) as { partition: number; replicas: number[] }[];
  return {
    name: topic,
    numPartitions: toInt32(numPartitions),
    replicationFactor: toInt32(replicationFactor),
    assignments: assignments.map(({ partition, replicas }) => ({
      partitionIndex: toInt32(partition),
      brokerIds: replicas.map(toInt32),
    })),
    configs: (lists.configEntries ?? []).map(({ name, value }) => ({ name, value })),
  };
}

/** Waits until each broker that responds knows the leaders, since the next call may go to any of them. */
async function awaitLeaders(
  call: AdminCall,
  created: readonly { readonly name: string }[],
  timeoutMs: number,
): Promise<void> {
  const { cluster, env } = call;
  const body = { topics: created.map(({ name }) => ({ name })), allowAutoTopicCreation: false };
  const deadlineMs = env.clock.monotonicMs() + timeoutMs;
  const ask = (id: number) => cluster.toBroker(id, "control", apis.Metadata, body).catch(() => undefined);
  await call.retrying({ codes: [] }, async () => {
    for (;;) {
      const asked = cluster.cache.brokers.map(({ id }) => ask(id));
      const prompt = await Promise.all(asked.map((one) => withTimeout(env.clock, slowBrokerMs, one)));
      const responses = prompt.filter((response) => typeof response === "object" && response !== null);
      if (responses.length === 0) responses.push(await call.metadata(body.topics.map(({ name }) => name)));
      const topics = responses.flatMap((response) => response.topics);
      throwFirstError(topics.filter(({ errorCode }) => errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED));
      if (topics.every((topic) => !hasFailed(topic) && topic.partitions.every((row) => row.leaderId >= 0)))
        return;
      if (env.clock.monotonicMs() >= deadlineMs)
        throw new KafkaJSTimeout("Timed out while waiting for topic leaders");
      await cluster.sleeper.sleep(leaderPollMs);
    }
  });
}
