// shell: admin calls about the cluster as a whole: its brokers, the controller quorum and its voters,
// features.
//
// Source: KIP-584 and KIP-778 for features, KIP-853 for voters
import { ErrorCode } from "../../proto/errors.ts";
import { type ApiDefinition, apis } from "../../proto/kafka/apis.ts";
import type { BrokerInfo } from "../cluster/metadata-cache.ts";
import {
  type RequestBody,
  type RequestOptions,
  softwareName,
  softwareVersion,
} from "../connection/connection.ts";
import { brokerError, ClientError, hasClientCode } from "../errors.ts";
import type { AdminCalls } from "./admin-calls.ts";
import { type QuorumDescription, quorumRequest, readQuorum } from "./quorum.ts";

export interface ClusterDescription {
  readonly clusterId: string;
  /** The unfenced brokers, sorted by id. */
  readonly brokers: readonly BrokerInfo[];
  /**
   * The broker that takes requests for the controller. With KRaft it can be any broker, which forwards them.
   */
  readonly controllerId: number;
}

export interface VoterName {
  readonly id: number;
  /** As reported by `describeQuorum`. A controller with a new directory counts as a different voter. */
  readonly directoryId: string;
}

export interface NewVoter extends VoterName {
  /** Addresses at which other nodes reach it. An Ottla cluster already knows them. */
  readonly endpoints?: readonly { readonly name: string; readonly host: string; readonly port: number }[];
  /**
   * How long it may take to catch up with the metadata log, in ms.
   * @default 60_000
   */
  readonly timeoutMs?: number;
}

export interface FeatureDescription {
  readonly name: string;
  /** The levels that the broker supports. */
  readonly supportedMin: number;
  readonly supportedMax: number;
  /** The cluster's current level; null if none is set. */
  readonly finalized: number | null;
}

export interface FeatureUpdate {
  readonly feature: string;
  readonly level: number;
  /**
   * `"upgrade"` refuses a lower level.
   * @default "upgrade"
   */
  readonly kind?: "upgrade" | "downgrade";
}

const catchUpMsDefault = 60_000;
/** Extra time, on top of catching up, for the request and for committing the change. */
const voterGraceMs = 10_000;
const upgradeTypes = { upgrade: 1, downgrade: 2 } as const;

export async function describeCluster(calls: AdminCalls, includeFenced = false): Promise<ClusterDescription> {
  const what = "describe the cluster";
  return await calls.retry(what, async () => {
    try {
      const response = await calls.cluster.toAny(apis.DescribeCluster, (version) => ({
        asksForParents: true,
        includeFencedBrokers: includeFenced && version >= 2,
      }));
      const { errorCode, errorMessage, clusterId, controllerId } = response;
      if (errorCode !== ErrorCode.NONE) throw brokerError(what, errorCode, errorMessage);
      const brokers = response.brokers.map(({ brokerId: id, host, port, rack, parentId }) => ({
        id,
        host,
        port,
        rack,
        ...(parentId < 0 ? {} : { parentId }),
      }));
      return { clusterId, brokers: sortById(brokers), controllerId };
    } catch (error) {
      // Brokers before Kafka 2.8 do not have DescribeCluster.
      if (!hasClientCode(error, "UNSUPPORTED_BY_BROKER")) throw error;
      const { clusterId, controllerId, brokers } = await calls.cluster.toAny(apis.Metadata, { topics: [] });
      const infos = brokers.map(({ nodeId: id, host, port, rack }) => ({ id, host, port, rack }));
      return { clusterId: clusterId ?? "", brokers: sortById(infos), controllerId };
    }
  });
}

function sortById(brokers: readonly BrokerInfo[]): BrokerInfo[] {
  return brokers.toSorted((one, other) => one.id - other.id);
}

export async function unregisterBroker(calls: AdminCalls, brokerId: number): Promise<void> {
  const what = `remove broker ${brokerId} from the cluster`;
  await calls.retry(what, async (retries) => {
    const { errorCode, errorMessage } = await calls.toController(apis.UnregisterBroker, { brokerId });
    // An earlier attempt succeeded and its response was lost.
    if (retries > 0 && errorCode === ErrorCode.BROKER_ID_NOT_REGISTERED) return;
    if (errorCode !== ErrorCode.NONE) throw brokerError(what, errorCode, errorMessage);
  });
}

export async function describeQuorum(calls: AdminCalls): Promise<QuorumDescription> {
  return await calls.retry("describe the quorum", async () =>
    readQuorum(await calls.cluster.toAny(apis.DescribeQuorum, quorumRequest)),
  );
}

export async function addVoter(calls: AdminCalls, voter: NewVoter): Promise<void> {
  const { id, directoryId, endpoints = [], timeoutMs = catchUpMsDefault } = voter;
  const body = {
    clusterId: null,
    voterId: id,
    voterDirectoryId: directoryId,
    timeoutMs,
    listeners: [...endpoints],
  };
  const requestMs = Math.max(calls.settings.requestTimeoutMs, timeoutMs + voterGraceMs);
  await changeVoters(calls, `add voter ${id}`, apis.AddRaftVoter, body, { timeoutMs: requestMs });
}

export async function removeVoter(calls: AdminCalls, { id, directoryId }: VoterName): Promise<void> {
  const body = { clusterId: null, voterId: id, voterDirectoryId: directoryId };
  await changeVoters(calls, `remove voter ${id}`, apis.RemoveRaftVoter, body);
}

interface VoterResponse {
  readonly errorCode: number;
  readonly errorMessage: string | null;
}

/**
 * Retries only while no broker can have received the request. A second one would be refused, because the
 * first change is in progress.
 */
async function changeVoters<Req>(
  calls: AdminCalls,
  what: string,
  api: ApiDefinition<Req, VoterResponse>,
  body: RequestBody<Req>,
  options: RequestOptions = {},
): Promise<void> {
  const sent = await calls.retry(what, async () => {
    try {
      return { response: await calls.toController(api, body, options) };
    } catch (error) {
      if (error instanceof ClientError && !error.mayHaveBeenWritten) throw error;
      return { error };
    }
  });
  if ("error" in sent) throw sent.error;
  const { errorCode, errorMessage } = sent.response;
  if (errorCode !== ErrorCode.NONE) throw brokerError(what, errorCode, errorMessage);
}

export async function describeFeatures(calls: AdminCalls, brokerId?: number): Promise<FeatureDescription[]> {
  const what = "describe features";
  const body = { clientSoftwareName: softwareName, clientSoftwareVersion: softwareVersion };
  return await calls.retry(what, async () => {
    const { cluster } = calls;
    if (brokerId !== undefined && cluster.cache.broker(brokerId) === null) await cluster.refreshed();
    const response =
      brokerId === undefined
        ? await cluster.toAny(apis.ApiVersions, body)
        : await cluster.toBroker(brokerId, "control", apis.ApiVersions, body);
    if (response.errorCode !== ErrorCode.NONE) throw brokerError(what, response.errorCode);
    const levels = new Map(response.finalizedFeatures.map((row) => [row.name, row.maxVersionLevel]));
    return response.supportedFeatures.map(({ name, minVersion, maxVersion }) => ({
      name,
      supportedMin: minVersion,
      supportedMax: maxVersion,
      finalized: levels.get(name) ?? null,
    }));
  });
}

export async function updateFeatures(
  calls: AdminCalls,
  updates: readonly FeatureUpdate[],
  options: { readonly validateOnly?: boolean },
): Promise<void> {
  const what = "update features";
  const featureUpdates = updates.map(({ feature, level, kind = "upgrade" }) => ({
    feature,
    maxVersionLevel: level,
    upgradeType: upgradeTypes[kind],
  }));
  const { validateOnly = false } = options;
  const body = { timeoutMs: calls.brokerTimeoutMs, featureUpdates, validateOnly };
  await calls.retry(what, async () => {
    const response = await calls.toController(apis.UpdateFeatures, body, { versions: { min: 1 } });
    const failed = response.results.find(({ errorCode }) => errorCode !== ErrorCode.NONE);
    const { errorCode, errorMessage } = failed ?? response;
    if (errorCode !== ErrorCode.NONE) throw brokerError(what, errorCode, errorMessage);
  });
}
