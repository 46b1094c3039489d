// shell: records in the audit log what administrative requests have changed: one event per topic, group, ACL,
// user or quota. Passwords are never part of it, and of settings only the names.
import { configResourceTypes } from "../../../proto/config-resources.ts";
import { BrokerError, ErrorCode } from "../../../proto/errors.ts";
import { buildErrorResponse } from "../../../proto/kafka/api.ts";
import {
  type ApiDefinition,
  apis,
  type RequestOf,
  type ResponseOf,
  type ServedApiName,
} from "../../../proto/kafka/apis.ts";
import { type AclFields, aclFromFields, type EntityPart } from "../../../proto/security/admin-codes.ts";
import type { CreationContext } from "../../broker/topic-changes.ts";
import { modeSetting } from "../../config/authorizer-settings.ts";
import type { Audit } from "../audit-event.ts";
import type { ConfigResource } from "./cluster-rules.ts";
import { hostOf } from "./request-rights.ts";
import { completed } from "./rule.ts";

type Operation = (request: unknown, context: CreationContext) => unknown;
type Result = { readonly errorCode: number };

/** Kafka's AlterConfigOp.DELETE, which ignores the value. */
const deleteOperation = 1;
/** Part of the reason that the admin clients of Kafka and Ottla give when they remove members. */
const removalReason = "removed by an admin";

type Outcome = (result: Result | undefined) => boolean;

const isDone: Outcome = (result) => result?.errorCode === ErrorCode.NONE;
const isTimedOut: Outcome = (result) => result?.errorCode === ErrorCode.REQUEST_TIMED_OUT;

/** They only read, or are the daily work of producers and of the members of groups. */
const unrecordedApis = [
  "ApiVersions",
  "DescribeCluster",
  "DescribeConfigs",
  "ListConfigResources",
  "DescribeLogDirs",
  "DescribeQuorum",
  "ListPartitionReassignments",
  "DescribeTopicPartitions",
  "DescribeMirrors",
  "DescribeAcls",
  "DescribeUserScramCredentials",
  "DescribeClientQuotas",
  "Produce",
  "MirrorAppend",
  "Fetch",
  "ListOffsets",
  "OffsetForLeaderEpoch",
  "DescribeProducers",
  "FindCoordinator",
  "JoinGroup",
  "SyncGroup",
  "Heartbeat",
  "ConsumerGroupHeartbeat",
  "OffsetFetch",
  "ListGroups",
  "DescribeGroups",
  "ConsumerGroupDescribe",
  "ShareGroupDescribe",
  "ShareGroupHeartbeat",
  "ShareFetch",
  "ShareAcknowledge",
  "DescribeShareGroupOffsets",
  "InitProducerId",
  "AddPartitionsToTxn",
  "AddOffsetsToTxn",
  "TxnOffsetCommit",
  "EndTxn",
  "DescribeTransactions",
  "ListTransactions",
] as const satisfies readonly ServedApiName[];

type RecordedApi = Exclude<ServedApiName, (typeof unrecordedApis)[number]>;
type Changes<Request, Response> = (request: Request, response: Response, is: Outcome) => string[];

/** The requests that count, of the APIs that serve daily work too. */
const onlyIf: { readonly [Name in RecordedApi]?: (request: RequestOf<Name>) => boolean } = {
  Metadata: ({ allowAutoTopicCreation, topics }) => allowAutoTopicCreation && topics !== null,
  // A reset looks the same as the commit of a consumer that assigns its own partitions.
  OffsetCommit: ({ generationIdOrMemberEpoch }) => generationIdOrMemberEpoch < 0,
  LeaveGroup: ({ members }) =>
    members.some(({ memberId, reason }) => memberId === "" || reason?.includes(removalReason)),
};

/** The items of a request whose result `is` accepts. An API that is in neither list does not compile. */
const changesBy: {
  readonly [Name in Exclude<RecordedApi, "Metadata">]: Changes<RequestOf<Name>, ResponseOf<Name>>;
} = {
  CreateAcls: ({ creations }, { results }, is) =>
    creations
      .filter((_, at) => is(results[at]))
      .map((acl) => `created ACL ${aclText({ ...acl, patternType: acl.resourcePatternType })}`),
  DeleteAcls: (_, { filterResults }, is) =>
    filterResults
      .flatMap(({ matchingAcls }) => matchingAcls.filter(is))
      .map((acl) => `deleted ACL ${aclText(acl)}`),
  AlterUserScramCredentials: ({ upsertions }, { results }, is) => {
    const set = new Set(upsertions.map(({ name }) => name));
    return results
      .filter(is)
      .map(({ user }) => `${set.has(user) ? "set" : "deleted"} credentials of user ${user}`);
  },
  AlterClientQuotas: (request, { entries }, is) => {
    const done = new Set(entries.filter(is).map(({ entity }) => entityText(entity)));
    return request.entries
      .filter(({ entity }) => done.has(entityText(entity)))
      .map(({ entity, ops }) => {
        const limits = ops.map(({ key, value, remove }) => (remove ? `no ${key}` : `${key}=${value}`));
        return `changed the quota of ${entityText(entity)}: ${limits.join(", ")}`;
      });
  },
  // This API also resets the settings that it does not name.
  AlterConfigs: (request, response, is) =>
    alteredResources(request.resources, response, is).map((resource) => {
      const kept =
        resource.configs.length > 0 ? `, and set ${resource.configs.map(settingText).join(", ")}` : "";
      return `reset all settings of ${resourceText(resource)}${kept}`;
    }),
  IncrementalAlterConfigs: (request, response, is) =>
    alteredResources(request.resources, response, is).map((resource) => {
      const edits = resource.configs.map((edit) =>
        edit.configOperation === deleteOperation ? `${edit.name} (reset)` : settingText(edit),
      );
      return `changed settings of ${resourceText(resource)}: ${edits.join(", ")}`;
    }),

  CreateTopics: (_, { topics }, is) => topics.filter(is).map(({ name }) => `created topic ${name}`),
  AlterMirrors: (request, { topics }, is) =>
    request.topics
      .filter((one, at) => one.expectedState !== one.mirror.state && is(topics[at]))
      .map(({ name, mirror }) => `set the mirror state of topic ${name} to ${mirror.state || "none"}`),
  DeleteTopics: (_, { responses }, is) =>
    responses.filter(is).map(({ name, topicId }) => `deleted topic ${name ?? topicId}`),
  CreatePartitions: (_, { results }, is) =>
    results.filter(is).map(({ name }) => `added partitions to topic ${name}`),
  // A partition times out after its leader has deleted the records, while it waits for the other replicas.
  DeleteRecords: (_, { topics }, is) =>
    is === isDone ? ofTopics("deleted records of", topics, (one) => isDone(one) || isTimedOut(one)) : [],
  DeleteGroups: (_, { results }, is) => results.filter(is).map(({ groupId }) => `deleted group ${groupId}`),
  OffsetDelete: ({ groupId }, { topics }, is) =>
    ofTopics(`deleted offsets of group ${groupId} in`, topics, is),
  OffsetCommit: ({ groupId }, { topics }, is) => ofTopics(`set offsets of group ${groupId} in`, topics, is),
  LeaveGroup: ({ groupId }, { members }, is) =>
    members
      .filter(is)
      .map((one) => `removed member ${one.groupInstanceId ?? one.memberId} from group ${groupId}`),
  AlterShareGroupOffsets: ({ groupId }, { responses }, is) =>
    ofTopics(
      `set offsets of share group ${groupId} in`,
      responses.map(({ topicName, partitions }) => ({ name: topicName, partitions })),
      is,
    ),
  DeleteShareGroupOffsets: ({ groupId }, { responses }, is) =>
    responses
      .filter(is)
      .map(({ topicName }) => `deleted offsets of share group ${groupId} in topic ${topicName}`),
  WriteTxnMarkers: (_, { markers }, is) =>
    markers.flatMap(({ producerId, topics }) =>
      ofTopics(`ended a transaction of producer ${producerId} in`, topics, is),
    ),

  ElectLeaders: (_, { replicaElectionResults }, is) =>
    ofTopics(
      "elected leaders of",
      replicaElectionResults.map(({ topic, partitionResult }) => ({
        name: topic,
        partitions: partitionResult,
      })),
      is,
    ),
  AlterPartitionReassignments: (_, { responses }, is) => ofTopics("reassigned partitions of", responses, is),
  UpdateFeatures: ({ featureUpdates }, response, is) =>
    is(response) && response.results.every(is)
      ? featureUpdates.map(({ feature, maxVersionLevel }) => `set ${feature} to ${maxVersionLevel}`)
      : [],
  UnregisterBroker: ({ brokerId }, response, is) => (is(response) ? [`unregistered broker ${brokerId}`] : []),
  AddRaftVoter: ({ voterId }, response, is) => (is(response) ? [`added voter ${voterId}`] : []),
  RemoveRaftVoter: ({ voterId }, response, is) => (is(response) ? [`removed voter ${voterId}`] : []),
};

export function isRecorded(api: ServedApiName): boolean {
  return !(unrecordedApis as readonly string[]).includes(api);
}

/** Returns `handle` itself for an API that is not recorded. */
export function recordingChanges(api: ServedApiName, handle: Operation, audit: Audit): Operation {
  if (!isRecorded(api)) return handle;
  const counts = onlyIf[api as RecordedApi] as ((request: unknown) => boolean) | undefined;
  const changesOf = changesBy[api === "Metadata" ? "CreateTopics" : (api as keyof typeof changesBy)];
  // Repeats are counted by connection, so each run of a command that resets offsets has its own event.
  const numbers = new WeakMap<object, number>();
  let lastNumber = 0;
  const numberOf = (connection: object): number => {
    if (!numbers.has(connection)) numbers.set(connection, ++lastNumber);
    return numbers.get(connection)!;
  };
  return (request, context) => {
    if (counts?.(request) === false || (request as { validateOnly?: boolean }).validateOnly)
      return handle(request, context);
    const record = (response: unknown, hasTimedOut = false): void => {
      const { principal, clientId, listenerName: listener } = context;
      const of = (is: Outcome): string[] =>
        response === null ? [] : (changesOf as Changes<unknown, unknown>)(request, response, is);
      const doubts = of(isTimedOut).map((what) => `unknown: the request timed out, but may have ${what}`);
      const changes = [...(hasTimedOut ? [] : of(isDone)), ...doubts];
      if (hasTimedOut && doubts.length === 0)
        changes.push("unknown: the request timed out, and may still take effect");
      const host = hostOf(context);
      const isRoutine = api === "OffsetCommit";
      const origin = isRoutine ? { connection: numberOf(context.signal) } : {};
      for (const what of changes)
        audit.add({ kind: "change", principal, host, api, what, clientId, listener, ...origin }, isRoutine);
    };
    if (api === "Metadata")
      return handle(request, { ...context, onCreation: (topics) => record({ topics }) });
    return (async () => {
      try {
        const response = await handle(request, context);
        record(response);
        return response;
      } catch (error) {
        if (error instanceof BrokerError && error.errorName === "REQUEST_TIMED_OUT") {
          const call = { api: apis[api] as ApiDefinition<unknown, unknown>, context };
          const response = buildErrorResponse(call.api, request, error);
          record(response === null ? null : completed(call, response), true);
        }
        throw error;
      }
    })();
  };
}

function ofTopics(
  what: string,
  topics: readonly { readonly name: string; readonly partitions: readonly Result[] }[],
  is: Outcome,
): string[] {
  return topics.filter(({ partitions }) => partitions.some(is)).map(({ name }) => `${what} topic ${name}`);
}

function aclText(fields: AclFields): string {
  const acl = aclFromFields(fields);
  if (typeof acl === "string") return `with ${acl}`;
  const { permission, principal, host, operation, resourceType, patternType, resourceName } = acl;
  return [permission, principal, "from", host, operation, resourceType, patternType, resourceName].join(" ");
}

function entityText(parts: readonly EntityPart[]): string {
  return parts
    .map(({ entityType, entityName }) =>
      entityName === null ? `default ${entityType}` : `${entityType} ${entityName}`,
    )
    .sort()
    .join(" and ");
}

function alteredResources<Resource extends ConfigResource>(
  resources: readonly Resource[],
  { responses }: ResponseOf<"AlterConfigs">,
  is: Outcome,
): Resource[] {
  const done = new Set(responses.filter(is).map(resourceText));
  return resources.filter((resource) => done.has(resourceText(resource)));
}

function resourceText({ resourceType, resourceName }: ConfigResource): string {
  if (resourceType === configResourceTypes.topic) return `topic ${resourceName}`;
  if (resourceType === configResourceTypes.group) return `group ${resourceName}`;
  if (resourceType !== configResourceTypes.broker) return `resource ${resourceName} of type ${resourceType}`;
  return resourceName === "" ? "all brokers" : `broker ${resourceName}`;
}

function settingText({ name, value }: { readonly name: string; readonly value: string | null }): string {
  return name === modeSetting ? `${name}=${value}` : name;
}
