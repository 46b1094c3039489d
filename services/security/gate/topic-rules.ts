// shell: the rules for the APIs that describe, create, change and delete topics.
import { type Uuid, zeroUuid } from "../../../base/uuid.ts";
import type { Rights } from "../../../proto/broker-api.ts";
import { ErrorCode } from "../../../proto/errors.ts";
import type { RequestError } from "../../../proto/kafka/api.ts";
import type { ResponseOf } from "../../../proto/kafka/apis.ts";
import { clusterResourceName } from "../../../proto/security/acl.ts";
import { isTopicName } from "../../../proto/topic-name.ts";
import { operationsNotRequested } from "../../broker/metadata.ts";
import { clusterOperations } from "./cluster-rules.ts";
import { type CallOf, type Rules, serveAllowed } from "./rule.ts";

type MetadataTopic = ResponseOf<"Metadata">["topics"][number];
type CreatedTopic = ResponseOf<"CreateTopics">["topics"][number];

export const topicRules = {
  // The handler checks DESCRIBE as it looks up each topic: it may wait first, and an id that was unknown
  // before may name a topic by then. It also checks CREATE before it creates a topic.
  Metadata: async ({ request, rights, serve }) => {
    const response = await serve(request);
    const topics = response.topics.map((topic) => withOperations(rights, topic));
    const clusterAuthorizedOperations = clusterOperations(rights, response.clusterAuthorizedOperations);
    return { ...response, topics, clusterAuthorizedOperations };
  },

  // The handler checks DESCRIBE while it fills a page, so that hidden topics affect neither the page's size
  // nor its cursor.
  DescribeTopicPartitions: async ({ request, rights, serve }) => {
    const response = await serve(request);
    return { ...response, topics: response.topics.map((topic) => withOperations(rights, topic)) };
  },

  CreateTopics: async (call) => {
    const { rights } = call;
    const response = await serveAllowed(call, {
      from: "topics",
      to: "topics",
      denial: ({ name }) => rights.denial("CREATE", "TOPIC", name, "CREATE"),
    });
    return { ...response, topics: response.topics.map((topic) => visibleCreation(rights, topic)) };
  },

  DeleteTopics: (call) =>
    call.request.topicNames.length > 0
      ? serveAllowed(call, {
          from: "topicNames",
          to: "responses",
          denial: (name) => deletionDenial(call, name),
        })
      : serveAllowed(call, {
          from: "topics",
          to: "responses",
          denial: ({ name, topicId }) =>
            name === null ? deletionByIdDenial(call, topicId) : deletionDenial(call, name),
        }),

  CreatePartitions: (call) =>
    serveAllowed(call, {
      from: "topics",
      to: "results",
      denial: ({ name }) => call.rights.denial("ALTER", "TOPIC", name),
    }),
} satisfies Rules;

function withOperations<Topic extends Pick<MetadataTopic, "name" | "topicAuthorizedOperations">>(
  rights: Rights,
  topic: Topic,
): Topic {
  if (topic.name === null || topic.topicAuthorizedOperations === operationsNotRequested) return topic;
  return { ...topic, topicAuthorizedOperations: rights.operations("TOPIC", topic.name) };
}

function visibleCreation(rights: Rights, topic: CreatedTopic): CreatedTopic {
  const { name, errorCode } = topic;
  // The controller's message names the other topic, which may be hidden.
  if (errorCode === ErrorCode.INVALID_TOPIC_EXCEPTION && isTopicName(name))
    return { ...topic, errorMessage: `"${name}" differs from an existing topic only by '.' and '_'` };
  if (errorCode !== ErrorCode.NONE || rights.allows("DESCRIBE_CONFIGS", "TOPIC", name)) return topic;
  const topicConfigErrorCode = ErrorCode.TOPIC_AUTHORIZATION_FAILED;
  return { ...topic, topicConfigErrorCode, numPartitions: -1, replicationFactor: -1, configs: [] };
}

function deletionDenial({ rights, image }: CallOf<"DeleteTopics">, name: string): RequestError | null {
  const denial = rights.denial("DELETE", "TOPIC", name, "DELETE");
  // DELETE implies DESCRIBE, unless that is denied.
  if (denial === null) return rights.denial("DESCRIBE", "TOPIC", name, "DELETE");
  if (image.topicIdsByName.has(name) || !rights.allows("DESCRIBE", "TOPIC", name)) return denial;
  return { code: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, message: "there is no such topic" };
}

function deletionByIdDenial(call: CallOf<"DeleteTopics">, topicId: Uuid): RequestError | null {
  const { rights, image, context } = call;
  const name = image.topics.get(topicId)?.name;
  if (name === undefined) {
    // The controller may already know this id, and would delete a topic whose name nobody has checked.
    if (topicId === zeroUuid || rights.allows("DELETE", "CLUSTER", clusterResourceName)) return null;
    return { code: ErrorCode.UNKNOWN_TOPIC_ID, message: `no topic has the id ${topicId}` };
  }
  const denial = deletionDenial(call, name);
  if (denial === null || rights.allows("DESCRIBE", "TOPIC", name)) return denial;
  return { ...denial, message: `${context.principal} is not allowed to DELETE the topic with id ${topicId}` };
}
