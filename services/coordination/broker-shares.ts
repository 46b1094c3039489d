// shell: connects the two sides of share groups, the leaders of partitions and the coordinators, whether
// they are on this broker or on others.
import { InvariantError } from "../../base/assert.ts";
import { limits } from "../../base/limits.ts";
import { sleep } from "../../base/with-timeout.ts";
import type { GroupCoordinator } from "../../cluster/coordinator/group-coordinator.ts";
import { coordinatorPartition } from "../../cluster/coordinator/shard/coordinator-topic.ts";
import { unknown } from "../../cluster/coordinator/share/states.ts";
import type { RetainedSegment, RetentionLimits } from "../../cluster/log/replica-log.ts";
import { retentionUsed } from "../../cluster/log/retention.ts";
import { findTopic } from "../../cluster/metadata/image.ts";
import { offsetsTopic } from "../../cluster/metadata/internal-topics.ts";
import type { Partition } from "../../cluster/replication/partition.ts";
import type { ShareDeps } from "../../cluster/share/deps.ts";
import { ShareLeader, unknownStatus } from "../../cluster/share/share-leader.ts";
import { firstWaitingOf, hasFailed, lagOf, startOf } from "../../cluster/share/window.ts";
import { BrokerError, ErrorCode } from "../../proto/errors.ts";
import type * as peer from "../../proto/peer/peer-api.ts";
import { type ErrorFields, errorFields } from "../broker/error-fields.ts";

/** Short, because a coordinator that has lost power answers nothing, and repeating a call does no harm. */
const syncTimeoutMs = 3_000;
const statusTimeoutMs = 2_000;
/** Long, because repeating this call can write dead letters twice. */
const deadLetterTimeoutMs = 30_000;
const queriesPerCallMax = 1_000;
const success = { errorCode: ErrorCode.NONE, errorMessage: "" };

type ShareCalls = Pick<peer.PeerCaller, "syncShares" | "shareStatuses" | "appendDeadLetters">;

interface BrokerSharesOptions extends Omit<ShareDeps, "sync" | "appendDeadLetters"> {
  readonly nodeId: number;
  readonly groups: Pick<GroupCoordinator, "shardFor">;
  replica(topicId: string, partition: number): Partition | undefined;
  connect(nodeId: number): ShareCalls;
  partitionLags: peer.PeerApi["partitionLags"];
  retention(topicName: string): RetentionLimits & { readonly deletes: boolean };
  /** Takes the place of the log's segments if the partition is tiered. */
  segmentsAround?(replica: Partition, offset: number): readonly RetainedSegment[] | undefined;
}

export interface GroupState {
  readonly groupId: string;
  readonly state: peer.ShareState;
}

export interface SurveyedState extends GroupState, peer.ShareStatus {
  /** Unfinished records, held and delayed ones included; -1 if unknown. */
  readonly lag: number;
  readonly delayedCount: number;
  /** Includes deleted records that the leader has not come across yet. */
  readonly deletedCount: number;
}

export class BrokerShares implements ShareCalls {
  readonly leader: ShareLeader;
  readonly #options: BrokerSharesOptions;

  constructor(options: BrokerSharesOptions) {
    this.#options = options;
    this.leader = new ShareLeader({
      ...options,
      sync: async (request) => {
        const partitions = findTopic(options.image(), offsetsTopic)?.partitions ?? [];
        const nodeId = partitions[coordinatorPartition(request.groupId, partitions.length)]?.leader ?? -1;
        return checked(
          await this.#call(nodeId, (to) => to.syncShares(request, { timeoutMs: syncTimeoutMs })),
        );
      },
      appendDeadLetters: async (request) => {
        if (request.batch.length > limits.peerMessageBytesMax / 2)
          throw new BrokerError("MESSAGE_TOO_LARGE", "the batch is too large for a call between brokers");
        const limit = { timeoutMs: deadLetterTimeoutMs };
        checked(await this.#call(this.#leaderOf(request), (to) => to.appendDeadLetters(request, limit)));
      },
    });
  }

  /**
   * Shows the leaders these states, and returns their statuses in the same order. A leader that does not
   * answer leaves them unknown. With `choosesStart`, leaders first choose the start offsets that are missing.
   */
  async survey(
    states: readonly GroupState[],
    { choosesStart = false, asksForAge = false }: { choosesStart?: boolean; asksForAge?: boolean } = {},
  ): Promise<SurveyedState[]> {
    const statuses = new Map<GroupState, peer.ShareStatus>();
    const ask = async (nodeId: number, left: GroupState[]): Promise<void> => {
      while (left.length > 0) {
        const asked = left.splice(0, queriesPerCallMax);
        const queries = asked.map(({ groupId, state }) => {
          const { topicId, partition, stateEpoch, ranges } = state;
          const loads = choosesStart || ranges.some(hasFailed);
          const offsets = { start: startOf(state), firstWaiting: firstWaitingOf(state) };
          return { groupId, topicId, partition, stateEpoch, ...offsets, loads };
        });
        const limit = { timeoutMs: statusTimeoutMs };
        const response = await this.#call(nodeId, (to) => to.shareStatuses({ queries, asksForAge }, limit));
        for (const [index, one] of asked.entries()) statuses.set(one, response.statuses[index]!);
        if (left.length > 0) await sleep(this.#options.clock, 0);
      }
    };
    const byLeader = Map.groupBy(states, ({ state }) => this.#leaderOf(state));
    await Promise.all([...byLeader].map(([nodeId, led]) => ask(nodeId, led).catch(errorFields)));
    const nowMs = this.#options.clock.wallMs();
    return states.map((one) => surveyed(one, statuses.get(one) ?? unknownStatus, nowMs));
  }

  #leaderOf({ topicId, partition }: peer.PartitionId): number {
    return this.#options.image().topics.get(topicId)?.partitions[partition]?.leader ?? -1;
  }

  async #call<Response>(nodeId: number, send: (to: ShareCalls) => Promise<Response>): Promise<Response> {
    if (nodeId < 0) throw new BrokerError("LEADER_NOT_AVAILABLE", "its partition has no leader");
    if (nodeId === this.#options.nodeId) return await send(this);
    try {
      return await send(this.#options.connect(nodeId));
    } catch (error) {
      if (error instanceof InvariantError) throw error;
      this.#options.log.debug({ nodeId, error: String(error) }, "a call for a share group failed");
      throw new BrokerError("BROKER_NOT_AVAILABLE", `broker ${nodeId} does not answer`);
    }
  }

  // ---- Calls from this broker and from others ----

  async syncShares(request: peer.ShareSyncRequest): Promise<peer.ShareSyncResponse> {
    try {
      return {
        ...success,
        results: await this.#options.groups.shardFor(request.groupId).share.sync(request),
      };
    } catch (error) {
      return { ...errorFields(error), results: [] };
    }
  }

  async shareStatuses({ queries, asksForAge }: peer.ShareStatusRequest): Promise<peer.ShareStatusResponse> {
    const statuses = await Promise.all(queries.map((query) => this.leader.status(query)));
    if (!asksForAge) return { statuses };
    const partitions = queries.map(({ topicId, partition }, index) => {
      const { firstWaiting, highWatermark } = statuses[index]!;
      return {
        topicId,
        partition,
        offsets: firstWaiting >= 0 && firstWaiting < highWatermark ? [firstWaiting] : [],
      };
    });
    const ages = (await this.#options.partitionLags({ partitions })).partitions;
    return {
      statuses: statuses.map((one, at) => ({
        ...one,
        waitedSeconds: ages[at]?.waitedSeconds[0] ?? 0,
        retentionPercent: this.#retentionPercent(queries[at]!, one),
      })),
    };
  }

  #retentionPercent({ topicId, partition, start }: peer.ShareQuery, status: peer.ShareStatus): number {
    const replica = this.#options.replica(topicId, partition);
    const offset = Math.max(start, status.logStartOffset);
    if (!replica?.isLeader || start < 0) return 0;
    const { deletes, ...limits } = this.#options.retention(replica.id.topicName);
    const nowMs = this.#options.clock.wallMs();
    const segments = this.#options.segmentsAround?.(replica, offset) ?? replica.log.segments ?? [];
    return deletes ? Math.round(100 * retentionUsed(segments, limits, { offset, nowMs })) : 0;
  }

  async appendDeadLetters({
    topicId,
    partition,
    batch,
  }: peer.DeadLettersRequest): Promise<peer.DeadLettersResponse> {
    try {
      const replica = this.#options.replica(topicId, partition);
      if (replica === undefined) throw new BrokerError("NOT_LEADER_OR_FOLLOWER", "its leader has moved");
      await replica.awaitCommitted({
        ...replica.append({ batch, acks: -1 }),
        timeoutMs: deadLetterTimeoutMs,
      });
      return success;
    } catch (error) {
      return errorFields(error);
    }
  }
}

function surveyed({ groupId, state }: GroupState, status: peer.ShareStatus, nowMs: number): SurveyedState {
  const { logStartOffset, highWatermark, heldCount } = status;
  const isKnown = highWatermark !== unknown && state.end !== unknown;
  const kept = isKnown ? lagOf(state, logStartOffset, highWatermark) : 0;
  const lag = isKnown ? Math.max(heldCount, kept) : unknown;
  // A running job may still finish, although its record is gone.
  const unheld = { end: state.end, ranges: state.ranges.filter((one) => !one.isHeld && !hasFailed(one)) };
  const unnoticed = isKnown
    ? lagOf(unheld, 0, highWatermark) - lagOf(unheld, logStartOffset, highWatermark)
    : 0;
  const delayed = unheld.ranges.filter(({ dueMs, last }) => dueMs > 0 && last >= logStartOffset);
  const early = { end: 0, ranges: delayed.filter(({ dueMs }) => dueMs > nowMs) };
  // A record that was delayed has waited only since it became due.
  const dueMs = delayed.reduce((min, one) => Math.min(min, one.dueMs), nowMs);
  return {
    groupId,
    state,
    ...status,
    lag,
    delayedCount: lagOf(early, logStartOffset, 0),
    deletedCount: state.deletedCount + unnoticed,
    waitedSeconds: Math.max(status.waitedSeconds, Math.floor((nowMs - dueMs) / 1_000)),
  };
}

function checked<Response extends ErrorFields>(response: Response): Response {
  if (response.errorCode === ErrorCode.NONE) return response;
  throw BrokerError.fromCode(response.errorCode, response.errorMessage);
}
