// core: the list of all APIs of the Kafka protocol that this release can encode and decode. The ApiVersions
// response and docs/reference/protocol.md are made from it.
import type { ApiDefinition, ApiName } from "./api.ts";
import {
  apiVersionsApi,
  describeClusterApi,
  metadataApi,
  unregisterBrokerApi,
  updateFeaturesApi,
} from "./apis/cluster.ts";
import {
  alterClientQuotasApi,
  alterConfigsApi,
  describeClientQuotasApi,
  describeConfigsApi,
  incrementalAlterConfigsApi,
  listClientMetricsResourcesApi,
} from "./apis/configs.ts";
import { fetchApi, listOffsetsApi, offsetForLeaderEpochApi } from "./apis/fetch.ts";
import {
  consumerGroupDescribeApi,
  deleteGroupsApi,
  describeGroupsApi,
  listGroupsApi,
  offsetCommitApi,
  offsetDeleteApi,
  offsetFetchApi,
} from "./apis/groups.ts";
import {
  consumerGroupHeartbeatApi,
  findCoordinatorApi,
  heartbeatApi,
  joinGroupApi,
  leaveGroupApi,
  syncGroupApi,
} from "./apis/members.ts";
import { initProducerIdApi, produceApi } from "./apis/produce.ts";
import { addRaftVoterApi, describeQuorumApi, removeRaftVoterApi } from "./apis/quorum.ts";
import {
  alterPartitionReassignmentsApi,
  alterReplicaLogDirsApi,
  assignReplicasToDirsApi,
  describeLogDirsApi,
  electLeadersApi,
  listPartitionReassignmentsApi,
} from "./apis/replicas.ts";
import {
  alterUserScramCredentialsApi,
  createAclsApi,
  createDelegationTokenApi,
  deleteAclsApi,
  describeAclsApi,
  describeDelegationTokenApi,
  describeUserScramCredentialsApi,
  expireDelegationTokenApi,
  renewDelegationTokenApi,
  saslAuthenticateApi,
  saslHandshakeApi,
} from "./apis/security.ts";
import {
  createPartitionsApi,
  createTopicsApi,
  deleteRecordsApi,
  deleteTopicsApi,
  describeTopicPartitionsApi,
} from "./apis/topics.ts";
import {
  addOffsetsToTxnApi,
  addPartitionsToTxnApi,
  describeProducersApi,
  describeTransactionsApi,
  endTxnApi,
  listTransactionsApi,
  txnOffsetCommitApi,
  writeTxnMarkersApi,
} from "./apis/transactions.ts";

export type { ApiDefinition, ApiName, RequestOf, ResponseOf } from "./api.ts";

export const apis = {
  Produce: produceApi,
  Fetch: fetchApi,
  ListOffsets: listOffsetsApi,
  Metadata: metadataApi,
  OffsetCommit: offsetCommitApi,
  OffsetFetch: offsetFetchApi,
  FindCoordinator: findCoordinatorApi,
  JoinGroup: joinGroupApi,
  Heartbeat: heartbeatApi,
  LeaveGroup: leaveGroupApi,
  SyncGroup: syncGroupApi,
  DescribeGroups: describeGroupsApi,
  ListGroups: listGroupsApi,
  SaslHandshake: saslHandshakeApi,
  ApiVersions: apiVersionsApi,
  CreateTopics: createTopicsApi,
  DeleteTopics: deleteTopicsApi,
  DeleteRecords: deleteRecordsApi,
  InitProducerId: initProducerIdApi,
  OffsetForLeaderEpoch: offsetForLeaderEpochApi,
  AddPartitionsToTxn: addPartitionsToTxnApi,
  AddOffsetsToTxn: addOffsetsToTxnApi,
  EndTxn: endTxnApi,
  WriteTxnMarkers: writeTxnMarkersApi,
  TxnOffsetCommit: txnOffsetCommitApi,
  DescribeAcls: describeAclsApi,
  CreateAcls: createAclsApi,
  DeleteAcls: deleteAclsApi,
  DescribeConfigs: describeConfigsApi,
  AlterConfigs: alterConfigsApi,
  AlterReplicaLogDirs: alterReplicaLogDirsApi,
  DescribeLogDirs: describeLogDirsApi,
  SaslAuthenticate: saslAuthenticateApi,
  CreatePartitions: createPartitionsApi,
  CreateDelegationToken: createDelegationTokenApi,
  RenewDelegationToken: renewDelegationTokenApi,
  ExpireDelegationToken: expireDelegationTokenApi,
  DescribeDelegationToken: describeDelegationTokenApi,
  DeleteGroups: deleteGroupsApi,
  ElectLeaders: electLeadersApi,
  IncrementalAlterConfigs: incrementalAlterConfigsApi,
  AlterPartitionReassignments: alterPartitionReassignmentsApi,
  ListPartitionReassignments: listPartitionReassignmentsApi,
  OffsetDelete: offsetDeleteApi,
  DescribeClientQuotas: describeClientQuotasApi,
  AlterClientQuotas: alterClientQuotasApi,
  DescribeUserScramCredentials: describeUserScramCredentialsApi,
  AlterUserScramCredentials: alterUserScramCredentialsApi,
  DescribeQuorum: describeQuorumApi,
  UpdateFeatures: updateFeaturesApi,
  DescribeCluster: describeClusterApi,
  DescribeProducers: describeProducersApi,
  UnregisterBroker: unregisterBrokerApi,
  DescribeTransactions: describeTransactionsApi,
  ListTransactions: listTransactionsApi,
  ConsumerGroupHeartbeat: consumerGroupHeartbeatApi,
  ConsumerGroupDescribe: consumerGroupDescribeApi,
  AssignReplicasToDirs: assignReplicasToDirsApi,
  ListClientMetricsResources: listClientMetricsResourcesApi,
  DescribeTopicPartitions: describeTopicPartitionsApi,
  AddRaftVoter: addRaftVoterApi,
  RemoveRaftVoter: removeRaftVoterApi,
} as const satisfies Record<ApiName, ApiDefinition>;

/** The APIs that a broker's handlers serve. Those of the login are handled by the connection. */
export type ServedApiName = Exclude<
  { [Name in ApiName]: null extends (typeof apis)[Name]["offered"] ? never : Name }[ApiName],
  "SaslHandshake" | "SaslAuthenticate"
>;

export function isLoginApi({ key }: { readonly key: number }): boolean {
  return key === saslHandshakeApi.key || key === saslAuthenticateApi.key;
}

const byKey: ReadonlyMap<number, ApiDefinition> = new Map(
  Object.values<ApiDefinition>(apis).map((api) => [api.key, api]),
);

/** Null: no API with this key is in the list. */
export function apiByKey(key: number): ApiDefinition | null {
  return byKey.get(key) ?? null;
}

/** The entries of an ApiVersions response, by key. */
export const offeredVersions: readonly { apiKey: number; minVersion: number; maxVersion: number }[] =
  Object.values<ApiDefinition>(apis)
    .flatMap(({ key: apiKey, offered }) =>
      offered === null ? [] : [{ apiKey, minVersion: offered.min, maxVersion: offered.max }],
    )
    .sort((one, other) => one.apiKey - other.apiKey);
