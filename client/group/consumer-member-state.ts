// core: one member of a group whose broker assigns the partitions (KIP-848): its epoch, its target and owned
// partitions, and its next heartbeat.
//
//     joining (epoch 0) --> stable <--> reconciling (revokes and assigns) --> acknowledging --> stable
//          ^                  |
//          +----- removed: all partitions are lost
//
// Owned partitions are reported only after revocation has finished, so that no other member gets a revoked
// partition early. After a failed heartbeat, the next one repeats all fields, because the broker may not have
// received them.
import type { Uuid } from "../../base/uuid.ts";
import { ErrorCode } from "../../proto/errors.ts";
import type { ConsumerGroupHeartbeatResponse } from "../../proto/kafka/generated/messages.ts";
import { hasSameNames } from "./group-options.ts";
import { actionFor, type ErrorAction } from "./membership.ts";

interface ConsumerMemberSettings {
  readonly groupId: string;
  readonly groupInstanceId: string | null;
  /** No other consumer has that id, now or later. */
  readonly isInstanceIdGenerated?: boolean;
  readonly rackId: string | null;
  readonly rebalanceTimeoutMs: number;
  readonly remoteAssignor: string | null;
}

/** Topic names, and an optional regular expression for the broker to evaluate. */
interface SubscribedTopics {
  readonly topics: readonly string[];
  readonly regex: string | null;
}

/** Brokers name topics by id in this protocol. */
export interface IdPartition {
  readonly topicId: Uuid;
  readonly partition: number;
}

interface HeartbeatBody {
  groupId: string;
  memberId: string;
  memberEpoch: number;
  instanceId: string | null;
  rackId: string | null;
  rebalanceTimeoutMs: number;
  subscribedTopicNames: string[] | null;
  subscribedTopicRegex?: string | null;
  serverAssignor: string | null;
  topicPartitions: { topicId: Uuid; partitions: number[] }[] | null;
}

/** What the broker knows after a heartbeat. */
interface Reported {
  readonly subscription: SubscribedTopics;
  readonly owned: readonly IdPartition[];
}

const leaveEpoch = -1;
const staticLeaveEpoch = -2;

export class ConsumerMemberState {
  readonly memberId: string;
  readonly #settings: ConsumerMemberSettings;
  #epoch = 0;
  #subscription: SubscribedTopics = { topics: [], regex: null };
  /** Null if the broker has not sent one since the member joined. */
  #target: readonly IdPartition[] | null = null;
  #owned: readonly IdPartition[] = [];
  /** Null if the next heartbeat has to report everything. */
  #reported: Reported | null = null;
  /** What the pending heartbeat reported. */
  #sent: Reported | null = null;
  #isReconciling = false;
  /** The partitions that the reconciliation in progress adds. */
  #adding: readonly IdPartition[] = [];

  constructor(memberId: string, settings: ConsumerMemberSettings) {
    this.memberId = memberId;
    this.#settings = settings;
  }

  get epoch(): number {
    return this.#epoch;
  }

  get owned(): readonly IdPartition[] {
    return this.#owned;
  }

  /** False if the subscription is the same as before. */
  subscribe(topics: readonly string[], regex: string | null): boolean {
    const subscription = { topics, regex };
    if (isSameSubscription(this.#subscription, subscription)) return false;
    this.#subscription = subscription;
    return true;
  }

  /** Whether there is something to report at once. */
  get hasChanges(): boolean {
    if (this.#reported === null) return true;
    if (!isSameSubscription(this.#reported.subscription, this.#subscription)) return true;
    return !this.#isReconciling && !isSamePartitions(this.#reported.owned, this.#owned);
  }

  heartbeat(version: number): HeartbeatBody {
    const { groupId, groupInstanceId, rackId, rebalanceTimeoutMs, remoteAssignor } = this.#settings;
    const reported = this.#reported;
    const isFull = reported === null || this.#epoch === 0;
    const isNewSubscription = isFull || !isSameSubscription(reported.subscription, this.#subscription);
    // While it reconciles, it owns neither its old assignment nor its new one.
    const isNewOwned = isFull || (!this.#isReconciling && !isSamePartitions(reported.owned, this.#owned));
    // Partitions that are being added count as owned, or the broker could give them to another member.
    const held = this.#isReconciling ? [...this.#owned, ...this.#adding] : this.#owned;
    const owned = isNewOwned ? held : reported.owned;
    this.#sent = { subscription: this.#subscription, owned };
    return {
      groupId,
      memberId: this.memberId,
      memberEpoch: this.#epoch,
      instanceId: groupInstanceId,
      rackId: isFull ? rackId : null,
      rebalanceTimeoutMs: isFull ? rebalanceTimeoutMs : -1,
      subscribedTopicNames: isNewSubscription ? [...this.#subscription.topics].sort() : null,
      ...(version >= 1 && isNewSubscription ? { subscribedTopicRegex: this.#regexToSend(reported) } : {}),
      serverAssignor: isFull ? remoteAssignor : null,
      topicPartitions: isNewOwned ? groupByTopicId(owned) : null,
    };
  }

  /** An empty expression removes a former one. */
  #regexToSend(reported: Reported | null): string | null {
    const hadRegex = reported !== null && reported.subscription.regex !== null;
    return this.#subscription.regex ?? (hadRegex ? "" : null);
  }

  /**
   * The group keeps the partitions of a static member for its session timeout, unless it leaves permanently.
   */
  leaveHeartbeat(isForGood: boolean): HeartbeatBody {
    const { groupId, groupInstanceId, isInstanceIdGenerated } = this.#settings;
    const comesBack = groupInstanceId !== null && !isForGood && !isInstanceIdGenerated;
    return {
      groupId,
      memberId: this.memberId,
      memberEpoch: comesBack ? staticLeaveEpoch : leaveEpoch,
      instanceId: groupInstanceId,
      rackId: null,
      rebalanceTimeoutMs: -1,
      subscribedTopicNames: null,
      serverAssignor: null,
      topicPartitions: null,
    };
  }

  /** "lost": all partitions are gone, and the next heartbeat joins the group again. */
  handleResponse(response: ConsumerGroupHeartbeatResponse): ErrorAction {
    const what = `heartbeat to group ${this.#settings.groupId}`;
    // While this member was away, its session ended, and the empty group expired or was deleted.
    const isGroupGone = response.errorCode === ErrorCode.GROUP_ID_NOT_FOUND && this.#epoch > 0;
    const code = isGroupGone ? ErrorCode.UNKNOWN_MEMBER_ID : response.errorCode;
    const action = actionFor(what, code, response.errorMessage);
    if (action.kind !== "none") {
      if (action.kind === "lost") this.removed();
      else this.failed();
      return action;
    }
    this.#epoch = response.memberEpoch;
    this.#reported = this.#sent;
    if (response.assignment !== null) {
      const target = response.assignment.topicPartitions.flatMap(({ topicId, partitions }) =>
        partitions.map((partition) => ({ topicId, partition })),
      );
      // The broker waits for the revocation to be acknowledged even if the member never owned the partition,
      // as happens when its topic is deleted.
      if (minus(minus(this.#target ?? [], target), this.#owned).length > 0) this.#reported = null;
      this.#target = target;
    }
    return action;
  }

  /** The heartbeat may or may not have arrived. */
  failed(): void {
    this.#reported = null;
  }

  /** The member was removed from the group, or left it: the next heartbeat rejoins, with the same id. */
  removed(): void {
    this.#epoch = 0;
    this.#owned = [];
    this.#target = null;
    this.#reported = null;
    this.#isReconciling = false;
  }

  /**
   * Returns the partitions to revoke and add now, or null if there are none. Call `reconciled` afterwards.
   */
  reconcile(): { revoked: readonly IdPartition[]; added: readonly IdPartition[] } | null {
    const target = this.#target;
    if (target === null || this.#isReconciling || isSamePartitions(target, this.#owned)) return null;
    this.#isReconciling = true;
    this.#adding = minus(target, this.#owned);
    return { revoked: minus(this.#owned, target), added: this.#adding };
  }

  reconciled(owned: readonly IdPartition[]): void {
    this.#owned = owned;
    this.#isReconciling = false;
  }
}

function minus(ones: readonly IdPartition[], others: readonly IdPartition[]): IdPartition[] {
  const keyOf = ({ topicId, partition }: IdPartition): string => `${topicId} ${partition}`;
  const excluded = new Set(others.map(keyOf));
  return ones.filter((one) => !excluded.has(keyOf(one)));
}

function isSamePartitions(one: readonly IdPartition[], other: readonly IdPartition[]): boolean {
  return one.length === other.length && minus(one, other).length === 0;
}

function isSameSubscription(one: SubscribedTopics, other: SubscribedTopics): boolean {
  return one.regex === other.regex && hasSameNames(one.topics, other.topics);
}

function groupByTopicId(partitions: readonly IdPartition[]): { topicId: Uuid; partitions: number[] }[] {
  const topics = Map.groupBy(partitions, ({ topicId }) => topicId);
  return [...topics].map(([topicId, items]) => {
    return { topicId, partitions: items.map(({ partition }) => partition) };
  });
}
