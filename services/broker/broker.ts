// shell: the handlers of all requests that a broker serves to clients, by their names in BrokerApi.
import { waitForChange } from "../../base/with-timeout.ts";
import { emptyImage } from "../../cluster/metadata/image.ts";
import type { BrokerApi, RequestContext } from "../../proto/broker-api.ts";
import { BrokerError } from "../../proto/errors.ts";
import {
  handleAlterConfigs,
  handleDescribeConfigs,
  handleIncrementalAlterConfigs,
  handleListConfigResources,
} from "./configs.ts";
import type { BrokerDeps } from "./deps.ts";
import { FetchHandler } from "./fetch.ts";
import { handleFindCoordinator } from "./find-coordinator.ts";
import {
  handleAddRaftVoter,
  handleDescribeQuorum,
  handleRemoveRaftVoter,
  handleUpdateFeatures,
} from "./forwarding.ts";
import { fencingOnlyAsLeader } from "./groups/fencing.ts";
import {
  handleConsumerGroupDescribe,
  handleDeleteGroups,
  handleDescribeGroups,
  handleListGroups,
} from "./groups/group-admin.ts";
import {
  handleConsumerGroupHeartbeat,
  handleHeartbeat,
  handleJoinGroup,
  handleLeaveGroup,
  handleSyncGroup,
} from "./groups/members.ts";
import {
  handleOffsetCommit,
  handleOffsetDelete,
  handleOffsetFetch,
  handleTxnOffsetCommit,
} from "./groups/offsets.ts";
import {
  handleDeleteRecords,
  handleDescribeLogDirs,
  handleListOffsets,
  handleOffsetForLeaderEpoch,
} from "./log-requests.ts";
import {
  handleApiVersions,
  handleDescribeCluster,
  handleDescribeTopicPartitions,
  handleMetadata,
} from "./metadata.ts";
import { handleAlterMirrors, handleDescribeMirrors, handleMirrorAppend } from "./mirrors.ts";
import { handleProduce } from "./produce.ts";
import { handleCreateAcls, handleDeleteAcls, handleDescribeAcls } from "./security/acls.ts";
import { handleAlterQuotas, handleDescribeQuotas } from "./security/quotas.ts";
import { handleAlterUsers, handleDescribeUsers } from "./security/users.ts";
import { handleShareAcknowledge } from "./share/acknowledge.ts";
import { handleShareFetch } from "./share/fetch.ts";
import { handleShareGroupDescribe, handleShareGroupHeartbeat } from "./share/groups.ts";
import {
  handleAlterShareGroupOffsets,
  handleDeleteShareGroupOffsets,
  handleDescribeShareGroupOffsets,
} from "./share/offsets.ts";
import {
  createMissingTopics,
  handleAlterPartitionReassignments,
  handleCreatePartitions,
  handleCreateTopics,
  handleDeleteTopics,
  handleElectLeaders,
  handleListPartitionReassignments,
  handleUnregisterBroker,
} from "./topic-changes.ts";
import {
  handleDescribeProducers,
  handleDescribeTransactions,
  handleListTransactions,
  handleWriteTxnMarkers,
} from "./transactions/transaction-admin.ts";
import {
  handleAddOffsetsToTxn,
  handleAddPartitionsToTxn,
  handleEndTxn,
  handleInitProducerId,
} from "./transactions/transaction-requests.ts";

type Handler<Request, Response> = (
  deps: BrokerDeps,
  request: Request,
  context: RequestContext,
) => Response | Promise<Response>;

type Operation<Request, Response> = (request: Request, context: RequestContext) => Promise<Response>;

type Bind = <Request, Response>(
  handle: (deps: BrokerDeps, request: Request, context: RequestContext) => Promise<Response>,
) => Operation<Request, Response>;

export function createBroker(deps: BrokerDeps): BrokerApi {
  const fetchHandler = new FetchHandler(deps);
  const { metadata } = deps;
  const bind: Bind = (handle) => (request, context) => handle(deps, request, context);
  // For handlers that respond from the metadata: while this broker does not have all of it, topics, brokers
  // or settings would seem to be missing.
  const bindWhenCurrent =
    <Request, Response>(handle: Handler<Request, Response>): Operation<Request, Response> =>
    async (request, context) => {
      if (!metadata.isCurrent) await waitUntilCurrent(deps, context);
      return handle(deps, request, context);
    };
  return {
    intake: deps.intake,
    memory: deps.memory,
    quotas: deps.quotas,
    apiVersions: async (request, { apiVersion }) =>
      handleApiVersions(request, {
        apiVersion,
        image: metadata.isComplete ? metadata.image : emptyImage,
        quorumProblem: request.asksForQuorum ? quorumProblemOf(deps) : "",
      }),

    produce: (request, context) => handleProduce(deps, request, context),
    fetch: (request, context) => fetchHandler.handle(request, context),
    listOffsets: bind(handleListOffsets),
    offsetForLeaderEpoch: bind(handleOffsetForLeaderEpoch),
    deleteRecords: bind(handleDeleteRecords),

    initProducerId: bind(handleInitProducerId),
    addPartitionsToTxn: bind(handleAddPartitionsToTxn),
    addOffsetsToTxn: bind(handleAddOffsetsToTxn),
    txnOffsetCommit: bind(fencingOnlyAsLeader(handleTxnOffsetCommit)),
    endTxn: bind(handleEndTxn),
    listTransactions: bind(handleListTransactions),
    describeTransactions: bind(handleDescribeTransactions),
    describeProducers: bind(handleDescribeProducers),
    writeTxnMarkers: bind(handleWriteTxnMarkers),

    metadata: bindWhenCurrent(async (_, request, context) => {
      const notCreatable = await createMissingTopics(deps, request, context);
      return handleMetadata(deps, request, context, notCreatable);
    }),
    describeTopicPartitions: bindWhenCurrent(handleDescribeTopicPartitions),
    describeCluster: bindWhenCurrent(handleDescribeCluster),
    describeLogDirs: async (request, context) => {
      // A broker's problem may be the reason why its metadata is old.
      if (!metadata.isCurrent && !request.asksForProblems) await waitUntilCurrent(deps, context);
      return handleDescribeLogDirs(deps, request);
    },
    listConfigResources: bindWhenCurrent(handleListConfigResources),
    describeConfigs: bindWhenCurrent(handleDescribeConfigs),
    listPartitionReassignments: bindWhenCurrent(handleListPartitionReassignments),

    createTopics: bind(handleCreateTopics),
    deleteTopics: bind(handleDeleteTopics),
    createPartitions: bind(handleCreatePartitions),
    electLeaders: bind(handleElectLeaders),
    alterPartitionReassignments: bind(handleAlterPartitionReassignments),
    incrementalAlterConfigs: bind(handleIncrementalAlterConfigs),
    alterConfigs: bind(handleAlterConfigs),
    unregisterBroker: bind(handleUnregisterBroker),
    updateFeatures: bind(handleUpdateFeatures),
    describeQuorum: bind(handleDescribeQuorum),
    addRaftVoter: bind(handleAddRaftVoter),
    removeRaftVoter: bind(handleRemoveRaftVoter),

    describeAcls: bindWhenCurrent(handleDescribeAcls),
    createAcls: bindWhenCurrent(handleCreateAcls),
    deleteAcls: bindWhenCurrent(handleDeleteAcls),
    describeUserScramCredentials: bindWhenCurrent(handleDescribeUsers),
    alterUserScramCredentials: bindWhenCurrent(handleAlterUsers),
    describeClientQuotas: bindWhenCurrent(handleDescribeQuotas),
    alterClientQuotas: bindWhenCurrent(handleAlterQuotas),

    describeMirrors: bindWhenCurrent(handleDescribeMirrors),
    alterMirrors: bindWhenCurrent(handleAlterMirrors),
    mirrorAppend: bind(handleMirrorAppend),

    findCoordinator: bindWhenCurrent(handleFindCoordinator),
    joinGroup: bind(fencingOnlyAsLeader(handleJoinGroup)),
    syncGroup: bind(fencingOnlyAsLeader(handleSyncGroup)),
    heartbeat: bind(fencingOnlyAsLeader(handleHeartbeat)),
    leaveGroup: bind(handleLeaveGroup),
    offsetCommit: bind(fencingOnlyAsLeader(handleOffsetCommit)),
    offsetFetch: bind(handleOffsetFetch),
    offsetDelete: bind(handleOffsetDelete),
    describeGroups: bind(handleDescribeGroups),
    listGroups: bindWhenCurrent(handleListGroups),
    deleteGroups: bind(handleDeleteGroups),
    consumerGroupHeartbeat: bind(fencingOnlyAsLeader(handleConsumerGroupHeartbeat)),
    consumerGroupDescribe: bind(handleConsumerGroupDescribe),

    ...shareOperations(bind),
  };
}

function shareOperations(
  bind: Bind,
): Pick<BrokerApi, keyof BrokerApi & `${string}${"share" | "Share"}${string}`> {
  return {
    shareGroupHeartbeat: bind(handleShareGroupHeartbeat),
    shareGroupDescribe: bind(handleShareGroupDescribe),
    shareFetch: bind(handleShareFetch),
    shareAcknowledge: bind(handleShareAcknowledge),
    describeShareGroupOffsets: bind(handleDescribeShareGroupOffsets),
    alterShareGroupOffsets: bind(handleAlterShareGroupOffsets),
    deleteShareGroupOffsets: bind(handleDeleteShareGroupOffsets),
  };
}

/** Callers have not logged in, so they get node ids but no addresses, and cost a working broker nothing. */
function quorumProblemOf(deps: BrokerDeps): string {
  const found = deps.hasLostController()
    ? deps.problems?.().find(({ kind }) => kind === "no-quorum")
    : undefined;
  return found === undefined ? "" : `broker ${deps.nodeId}: ${found.text}`;
}

/** Some clients give up a Metadata request after 3 to 5 s. */
const currentTimeoutMs = 2_000;

/**
 * Rejects with NETWORK_EXCEPTION after a while: without a majority of controllers the metadata may never
 * arrive. The connection is then closed, and the client asks another broker.
 */
export async function waitUntilCurrent(
  { metadata, clock, nodeId }: Pick<BrokerDeps, "metadata" | "clock" | "nodeId">,
  { signal }: RequestContext,
): Promise<void> {
  const cancelled = { watch: (listener: () => void) => signal.onCancel(listener) };
  const isOver = (): boolean => metadata.isCurrent || signal.cancelled;
  await waitForChange(clock, currentTimeoutMs, [metadata, cancelled], isOver);
  if (metadata.isCurrent) return;
  throw new BrokerError(
    "NETWORK_EXCEPTION",
    `broker ${nodeId} has not read the latest metadata of the cluster, and cannot answer; ` +
      "if this persists, check that a majority of the controllers are running",
  );
}
