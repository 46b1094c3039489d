// core: the APIs about a cluster and its brokers: ApiVersions, Metadata, DescribeCluster, UnregisterBroker,
// UpdateFeatures.
import { defineApi } from "../api.ts";
import { field, list } from "../schema.ts";

export const ApiVersions = defineApi("ApiVersions", {
  key: 18,
  versions: "0-4",
  flexible: "3+",
  offered: "0-4",
  request: [
    field("clientSoftwareName", "string", "3+; ignorable"),
    field("clientSoftwareVersion", "string", "3+; ignorable"),
    // An Ottla extension: which voters are missing. Without them, a broker may serve no other request.
    field("asksForQuorum", "bool", "3+; tag 10000; ignorable; = false"),
  ],
  response: [
    field("errorCode", "int16", "0+"),
    list("apiKeys", "ApiVersion", "0+", [
      field("apiKey", "int16", "0+"),
      field("minVersion", "int16", "0+"),
      field("maxVersion", "int16", "0+"),
    ]),
    field("throttleTimeMs", "int32", "1+; ignorable"),
    list("supportedFeatures", "SupportedFeatureKey", "3+; tag 0; ignorable", [
      field("name", "string", "3+"),
      field("minVersion", "int16", "3+"),
      field("maxVersion", "int16", "3+"),
    ]),
    field("finalizedFeaturesEpoch", "int64", "3+; tag 1; = -1; ignorable"),
    list("finalizedFeatures", "FinalizedFeatureKey", "3+; tag 2; ignorable", [
      field("name", "string", "3+"),
      field("maxVersionLevel", "int16", "3+"),
      field("minVersionLevel", "int16", "3+"),
    ]),
    field("zkMigrationReady", "bool", "3+; tag 3; ignorable"),
    field("quorumProblem", "string", "3+; tag 10000; ignorable"),
  ],
  errorResponse: (_, { code }) => ({ errorCode: code }),
});

export const Metadata = defineApi("Metadata", {
  key: 3,
  versions: "0-12",
  flexible: "9+",
  offered: "0-12",
  request: [
    list("topics", "MetadataRequestTopic", "0+; null 1+", [
      field("topicId", "uuid", "10+; ignorable"),
      field("name", "string", "0+; null 10+"),
    ]),
    field("allowAutoTopicCreation", "bool", "4+; = true"),
    field("includeClusterAuthorizedOperations", "bool", "8-10"),
    field("includeTopicAuthorizedOperations", "bool", "8+"),
  ],
  response: [
    field("throttleTimeMs", "int32", "3+; ignorable"),
    list("brokers", "MetadataResponseBroker", "0+", [
      field("nodeId", "int32", "0+"),
      field("host", "string", "0+"),
      field("port", "int32", "0+"),
      field("rack", "string", "1+; null 1+; = null; ignorable"),
    ]),
    field("clusterId", "string", "2+; null 2+; = null; ignorable"),
    field("controllerId", "int32", "1+; = -1; ignorable"),
    list("topics", "MetadataResponseTopic", "0+", [
      field("errorCode", "int16", "0+"),
      field("name", "string", "0+; null 12+"),
      field("topicId", "uuid", "10+; ignorable"),
      field("isInternal", "bool", "1+; ignorable"),
      list("partitions", "MetadataResponsePartition", "0+", [
        field("errorCode", "int16", "0+"),
        field("partitionIndex", "int32", "0+"),
        field("leaderId", "int32", "0+"),
        field("leaderEpoch", "int32", "7+; = -1; ignorable"),
        field("replicaNodes", "[]int32", "0+"),
        field("isrNodes", "[]int32", "0+"),
        field("offlineReplicas", "[]int32", "5+; ignorable"),
      ]),
      field("topicAuthorizedOperations", "int32", "8+; = -2147483648"),
    ]),
    field("clusterAuthorizedOperations", "int32", "8-10; = -2147483648"),
  ],
  // A request for all topics names none that could carry the error, and an empty list would mean that there
  // are no topics.
  errorResponse: ({ topics }, { code }) =>
    topics === null
      ? null
      : { topics: topics.map(({ name, topicId }) => ({ name: name ?? "", topicId, errorCode: code })) },
  newErrors: [{ error: "LISTENER_NOT_FOUND", since: 6, before: "LEADER_NOT_AVAILABLE" }],
});

/** The tagged fields with number 10000 are Ottla's own: a client can ask which principal it is. */
export const DescribeCluster = defineApi("DescribeCluster", {
  key: 60,
  versions: "0-2",
  flexible: "0+",
  offered: "0-2",
  request: [
    field("includeClusterAuthorizedOperations", "bool", "0+"),
    field("endpointType", "int8", "1+; = 1"),
    field("includeFencedBrokers", "bool", "2+"),
    field("asksForPrincipal", "bool", "0+; tag 10000; ignorable; = false"),
    // An Ottla extension: which brokers share a node.
    field("asksForParents", "bool", "0+; tag 10001; ignorable; = false"),
  ],
  response: [
    field("throttleTimeMs", "int32", "0+"),
    field("errorCode", "int16", "0+"),
    field("errorMessage", "string", "0+; null 0+; = null"),
    field("endpointType", "int8", "1+; = 1"),
    field("clusterId", "string", "0+"),
    field("controllerId", "int32", "0+; = -1"),
    list("brokers", "DescribeClusterBroker", "0+", [
      field("brokerId", "int32", "0+"),
      field("host", "string", "0+"),
      field("port", "int32", "0+"),
      field("rack", "string", "0+; null 0+; = null"),
      field("isFenced", "bool", "2+"),
      field("parentId", "int32", "0+; tag 10000; ignorable; = -1"),
    ]),
    field("clusterAuthorizedOperations", "int32", "0+; = -2147483648"),
    field("principal", "string", "0+; tag 10000; ignorable"),
  ],
  errorResponse: (_, { code, message }) => ({ errorCode: code, errorMessage: message }),
});

export const UnregisterBroker = defineApi("UnregisterBroker", {
  key: 64,
  versions: "0",
  flexible: "0+",
  offered: "0",
  request: [field("brokerId", "int32", "0+")],
  response: [
    field("throttleTimeMs", "int32", "0+"),
    field("errorCode", "int16", "0+"),
    field("errorMessage", "string", "0+; null 0+"),
  ],
  errorResponse: (_, { code, message }) => ({ errorCode: code, errorMessage: message }),
});

export const UpdateFeatures = defineApi("UpdateFeatures", {
  key: 57,
  versions: "0-2",
  flexible: "0+",
  offered: "0-2",
  request: [
    field("timeoutMs", "int32", "0+; = 60000"),
    list("featureUpdates", "FeatureUpdateKey", "0+", [
      field("feature", "string", "0+"),
      field("maxVersionLevel", "int16", "0+"),
      field("allowDowngrade", "bool", "0"),
      field("upgradeType", "int8", "1+; = 1"),
    ]),
    field("validateOnly", "bool", "1+"),
  ],
  response: [
    field("throttleTimeMs", "int32", "0+"),
    field("errorCode", "int16", "0+"),
    field("errorMessage", "string", "0+; null 0+"),
    list("results", "UpdatableFeatureResult", "0-1; ignorable", [
      field("feature", "string", "0+"),
      field("errorCode", "int16", "0+"),
      field("errorMessage", "string", "0+; null 0+"),
    ]),
  ],
  errorResponse: (_, { code, message }) => ({ errorCode: code, errorMessage: message }),
});
