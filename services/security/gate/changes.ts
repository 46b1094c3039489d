// shell: records in the audit log what administrative requests have changed: one event per topic, group, ACL,
// user or quota. Passwords are never part of it, and of settings only the names.
import type { RequestContext } from "../../../proto/broker-api.ts";
import { configResourceTypes } from "../../../proto/config-resources.ts";
import { BrokerError, ErrorCode } from "../../../proto/errors.ts";
import type { RequestOf, ResponseOf, ServedApiName } from "../../../proto/kafka/apis.ts";
import { type AclFields, aclFromFields, type EntityPart } from "../../../proto/security/admin-codes.ts";
import { modeSetting } from "../../config/authorizer-settings.ts";
import type { Audit } from "../audit-event.ts";
import type { ConfigResource } from "./cluster-rules.ts";
import { hostOf } from "./request-rights.ts";

type Operation = (request: unknown, context: RequestContext) => unknown;
type Result = { readonly errorCode: number };

/** Kafka's AlterConfigOp.DELETE, which ignores the value. */
const deleteOperation = 1;

const isDone = ({ errorCode }: Result): boolean => errorCode === ErrorCode.NONE;

/** The changes that a request has made, by its response. */
const changesBy: {
  readonly [Name in ServedApiName]?: (request: RequestOf<Name>, response: ResponseOf<Name>) => string[];
} = {
  CreateAcls: ({ creations }, { results }) =>
    creations
      .filter((_, at) => results[at]?.errorCode === ErrorCode.NONE)
      .map((acl) => `created ACL ${aclText({ ...acl, patternType: acl.resourcePatternType })}`),
  DeleteAcls: (_, { filterResults }) =>
    filterResults
      .flatMap(({ matchingAcls }) => matchingAcls.filter(isDone))
      .map((acl) => `deleted ACL ${aclText(acl)}`),
  AlterUserScramCredentials: ({ upsertions }, { results }) => {
    const set = new Set(upsertions.map(({ name }) => name));
    return results
      .filter(isDone)
      .map(({ user }) => `${set.has(user) ? "set" : "deleted"} credentials of user ${user}`);
  },
  AlterClientQuotas: (request, { entries }) => {
    const done = new Set(entries.filter(isDone).map(({ entity }) => entityText(entity)));
    return request.entries
      .filter(({ entity }) => done.has(entityText(entity)))
      .map(({ entity, ops }) => {
        const limits = ops.map(({ key, value, remove }) => (remove ? `no ${key}` : `${key}=${value}`));
        return `changed the quota of ${entityText(entity)}: ${limits.join(", ")}`;
      });
  },
  // This API also resets the settings that it does not name.
  AlterConfigs: (request, response) =>
    alteredResources(request.resources, response).map((resource) => {
      const kept =
        resource.configs.length > 0 ? `, and set ${resource.configs.map(settingText).join(", ")}` : "";
      return `reset all settings of ${resourceText(resource)}${kept}`;
    }),
  IncrementalAlterConfigs: (request, response) =>
    alteredResources(request.resources, response).map((resource) => {
      const edits = resource.configs.map((edit) =>
        edit.configOperation === deleteOperation ? `${edit.name} (reset)` : settingText(edit),
      );
      return `changed settings of ${resourceText(resource)}: ${edits.join(", ")}`;
    }),

  CreateTopics: (_, { topics }) => topics.filter(isDone).map(({ name }) => `created topic ${name}`),
  AlterMirrors: (request, { topics }) =>
    request.topics
      .filter((one, at) => one.expectedState !== one.mirror.state && topics[at]?.errorCode === ErrorCode.NONE)
      .map(({ name, mirror }) => `set the mirror state of topic ${name} to ${mirror.state || "none"}`),
  DeleteTopics: (_, { responses }) =>
    responses.filter(isDone).map(({ name, topicId }) => `deleted topic ${name ?? topicId}`),
  CreatePartitions: (_, { results }) =>
    results.filter(isDone).map(({ name }) => `added partitions to topic ${name}`),
  // A partition times out after its leader has deleted the records, while it waits for the other replicas.
  DeleteRecords: (_, { topics }) =>
    ofTopics(
      "deleted records of",
      topics,
      (one) => isDone(one) || one.errorCode === ErrorCode.REQUEST_TIMED_OUT,
    ),
  DeleteGroups: (_, { results }) => results.filter(isDone).map(({ groupId }) => `deleted group ${groupId}`),
  OffsetDelete: ({ groupId }, { topics }) => ofTopics(`deleted offsets of group ${groupId} in`, topics),
  WriteTxnMarkers: (_, { markers }) =>
    markers.flatMap(({ producerId, topics }) =>
      ofTopics(`ended a transaction of producer ${producerId} in`, topics),
    ),

  ElectLeaders: (_, { replicaElectionResults }) =>
    ofTopics(
      "elected leaders of",
      replicaElectionResults.map(({ topic, partitionResult }) => ({
        name: topic,
        partitions: partitionResult,
      })),
    ),
  AlterPartitionReassignments: (_, { responses }) => ofTopics("reassigned partitions of", responses),
  UpdateFeatures: ({ featureUpdates }, response) =>
    isDone(response) && response.results.every(isDone)
      ? featureUpdates.map(({ feature, maxVersionLevel }) => `set ${feature} to ${maxVersionLevel}`)
      : [],
  UnregisterBroker: ({ brokerId }, response) => (isDone(response) ? [`unregistered broker ${brokerId}`] : []),
  AddRaftVoter: ({ voterId }, response) => (isDone(response) ? [`added voter ${voterId}`] : []),
  RemoveRaftVoter: ({ voterId }, response) => (isDone(response) ? [`removed voter ${voterId}`] : []),
};

/** Returns `handle` itself for an API that is not administrative. */
export function recordingChanges(api: ServedApiName, handle: Operation, audit: Audit): Operation {
  const changesOf = changesBy[api] as ((request: unknown, response: unknown) => string[]) | undefined;
  if (changesOf === undefined) return handle;
  return async (request, context) => {
    if ((request as { validateOnly?: boolean }).validateOnly) return await handle(request, context);
    const { principal, listenerName: listener } = context;
    const record = (what: string): void =>
      audit.add({ kind: "change", principal, host: hostOf(context), api, what, listener });
    try {
      const response = await handle(request, context);
      for (const what of changesOf(request, response)) record(what);
      return response;
    } catch (error) {
      if (error instanceof BrokerError && error.errorName === "REQUEST_TIMED_OUT")
        record("unknown: the request timed out, and may still take effect");
      throw error;
    }
  };
}

function ofTopics(
  what: string,
  topics: readonly { readonly name: string; readonly partitions: readonly Result[] }[],
  isChanged = isDone,
): string[] {
  return topics
    .filter(({ partitions }) => partitions.some(isChanged))
    .map(({ name }) => `${what} topic ${name}`);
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
): Resource[] {
  const done = new Set(responses.filter(isDone).map(resourceText));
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
