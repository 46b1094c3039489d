// shell: the rules for the APIs of share groups.
import { zeroUuid } from "../../../base/uuid.ts";
import type { Rights } from "../../../proto/broker-api.ts";
import type { ResponseOf } from "../../../proto/kafka/apis.ts";
import { asSubscriber, describeVisibleGroups } from "./group-rules.ts";
import { type Call, demand, type Rules, serveAllowed } from "./rule.ts";

type DescribedTopic = ResponseOf<"DescribeShareGroupOffsets">["groups"][number]["topics"][number];

export const shareRules = {
  ShareGroupHeartbeat: asSubscriber,
  ShareGroupDescribe: describeVisibleGroups,

  // The handlers check READ on each topic, because only they know the partitions of a session.
  ShareFetch: asWorker,
  ShareAcknowledge: asWorker,

  DescribeShareGroupOffsets: (call) => {
    const { rights } = call;
    const serve: typeof call.serve = async (allowed) => {
      const response = await call.serve(allowed);
      const groups = response.groups.map((group, at) => ({
        ...group,
        topics:
          allowed.groups[at]!.topics === null
            ? group.topics.filter(({ topicName }) => rights.allows("DESCRIBE", "TOPIC", topicName))
            : group.topics.map((topic) => unlessHidden(rights, topic)),
      }));
      return { ...response, groups };
    };
    return serveAllowed(
      { ...call, serve },
      { from: "groups", to: "groups", denial: ({ groupId }) => rights.denial("DESCRIBE", "GROUP", groupId) },
    );
  },

  AlterShareGroupOffsets: (call) => {
    demand(call.rights.denial("READ", "GROUP", call.request.groupId));
    return serveAllowed(call, {
      from: "topics",
      to: "responses",
      denial: ({ topicName }) => call.rights.denial("READ", "TOPIC", topicName),
      refused: ({ topicName, partitions }, { code: errorCode, message: errorMessage }) => ({
        topicName,
        partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, errorCode, errorMessage })),
      }),
    });
  },

  DeleteShareGroupOffsets: (call) => {
    demand(call.rights.denial("DELETE", "GROUP", call.request.groupId));
    return serveAllowed(call, {
      from: "topics",
      to: "responses",
      denial: ({ topicName }) => call.rights.denial("READ", "TOPIC", topicName),
      refused: ({ topicName }, { code, message }) => ({ topicName, errorCode: code, errorMessage: message }),
    });
  },
} satisfies Rules;

function asWorker<Request extends { readonly groupId: string | null }, Response>(
  call: Call<Request, Response>,
): Promise<Response> {
  demand(call.rights.denial("READ", "GROUP", call.request.groupId ?? ""));
  return call.serve(call.request);
}

function unlessHidden(rights: Rights, topic: DescribedTopic): DescribedTopic {
  const denial = rights.denial("DESCRIBE", "TOPIC", topic.topicName);
  if (denial === null) return topic;
  const hidden = {
    startOffset: -1,
    leaderEpoch: 0,
    lag: -1,
    heldRecords: -1,
    failedRecords: -1,
    problem: "",
    delayedRecords: -1,
    deletedRecords: -1,
    end: -1,
    ranges: [],
  };
  const error = { errorCode: denial.code, errorMessage: denial.message };
  const partitions = topic.partitions.map(({ partitionIndex }) => ({ partitionIndex, ...hidden, ...error }));
  return { topicName: topic.topicName, topicId: zeroUuid, partitions };
}
