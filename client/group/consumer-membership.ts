// shell: a member of a group whose broker assigns the partitions (KIP-848). It sends heartbeats and,
// concurrently, applies one assignment change at a time. Heartbeats continue while a change waits for the
// application; the change is reported once it is complete.
import type { ClientEnv } from "../../base/ports/env.ts";
import type { Uuid } from "../../base/uuid.ts";
import { withTimeout } from "../../base/with-timeout.ts";
import { ErrorCode } from "../../proto/errors.ts";
import { apis } from "../../proto/kafka/apis.ts";
import { asError, hasClientCode } from "../errors.ts";
import { type TopicPartition, topicPartitionKey, topicPartitionKeys } from "../topic-partition.ts";
import { WakeSignal } from "../wake-signal.ts";
import type { ConsumerMemberState, IdPartition } from "./consumer-member-state.ts";
import type { CoordinatorConnection } from "./coordinator-connection.ts";
import { FullCoordinator } from "./full-coordinator.ts";
import type { Subscription } from "./group-options.ts";
import {
  actionForFailure,
  type ErrorAction,
  type MemberIdentity,
  type Membership,
  type MembershipEvents,
} from "./membership.ts";
import type { OwnedPartitions } from "./owned-partitions.ts";
import type { Presence } from "./presence.ts";
import type { TopicLookup } from "./topic-lookup.ts";

/** Until the broker has set the heartbeat interval. */
const firstIntervalMs = 3_000;
/** Time between two attempts to look up the names of new topics by id. */
const nameRetryMs = 250;

interface ConsumerMembershipDeps {
  readonly env: ClientEnv;
  readonly coordinator: CoordinatorConnection;
  readonly presence: Presence;
  readonly partitions: OwnedPartitions;
  readonly topics: TopicLookup;
  readonly state: ConsumerMemberState;
  readonly subscription: () => Subscription;
  readonly events: MembershipEvents;
}

interface ConsumerMembershipTimes {
  readonly groupInstanceId: string | null;
  readonly requestTimeoutMs: number;
  /** Time between checks for topics that match a pattern. */
  readonly topicCheckMs: number;
  /** Time limit for revoking partitions and for the listeners of new ones. */
  readonly revokeTimeoutMs: number;
}

/** The brokers or the group do not support the consumer protocol. The member has not joined. */
export class ProtocolRefusedError extends Error {
  readonly reason: Error;

  constructor(reason: Error) {
    super(`the consumer protocol is refused: ${reason.message}`);
    this.name = "ProtocolRefusedError";
    this.reason = reason;
  }
}

const refusals: readonly number[] = [
  ErrorCode.UNSUPPORTED_VERSION,
  ErrorCode.GROUP_ID_NOT_FOUND,
  ErrorCode.INCONSISTENT_GROUP_PROTOCOL,
];

export class ConsumerMembership implements Membership {
  readonly #deps: ConsumerMembershipDeps;
  readonly #times: ConsumerMembershipTimes;
  readonly #state: ConsumerMemberState;
  /** Ends the wait for the next heartbeat, a pause after a failure, and the wait for the next topic check. */
  readonly #heartbeatDue = new WakeSignal();
  readonly #pause = new WakeSignal();
  readonly #topicCheckDue = new WakeSignal();
  readonly #fullCoordinator: FullCoordinator;
  #isStopped = false;
  #isSuspended = false;
  /** Suspended, if only for a moment: the member leaves the group and rejoins. */
  #mustLeave = false;
  #wasMember = false;
  #intervalMs = firstIntervalMs;
  /** Resolves when the partitions are lost, or the member is stopped. */
  #lost: PromiseWithResolvers<void> = Promise.withResolvers();
  #reconciling: Promise<void> | null = null;
  #failure: Error | null = null;
  #lastHeartbeat: Promise<unknown> = Promise.resolve();

  constructor(deps: ConsumerMembershipDeps, times: ConsumerMembershipTimes) {
    this.#deps = deps;
    this.#times = times;
    this.#state = deps.state;
    this.#fullCoordinator = new FullCoordinator(deps.env.log, times.requestTimeoutMs);
  }

  identity(): MemberIdentity {
    const { memberId, epoch: generationOrMemberEpoch } = this.#state;
    const { groupInstanceId } = this.#times;
    return { memberId, generationOrMemberEpoch, groupInstanceId, protocol: "consumer" };
  }

  async run(): Promise<void> {
    const watching = this.#watchTopics();
    try {
      await this.#sendHeartbeats();
    } finally {
      this.stop();
      await watching;
    }
  }

  get isJoining(): boolean {
    return this.#isSuspended || this.#mustLeave || this.#state.epoch <= 0;
  }

  subscriptionChanged(): void {
    this.#topicCheckDue.wake();
  }

  /** Does nothing: with this protocol, the broker decides when to reassign. */
  rejoin(): void {}

  /** The next heartbeat shows what has become of the membership. */
  commitRefused(): void {
    this.#heartbeatDue.wake();
  }

  suspend(): void {
    this.#isSuspended = true;
    this.#mustLeave = true;
    this.#lost.resolve();
    this.#heartbeatDue.wake();
  }

  resume(): void {
    if (!this.#isSuspended) return;
    this.#isSuspended = false;
    this.#heartbeatDue.wake();
  }

  stop(): void {
    this.#isStopped = true;
    this.#deps.presence.close();
    this.#lost.resolve();
    for (const signal of [this.#heartbeatDue, this.#pause, this.#topicCheckDue]) signal.wake();
  }

  async leave({ isForGood, timeoutMs }: { isForGood: boolean; reason: string; timeoutMs: number }) {
    const { coordinator, env } = this.#deps;
    // If a heartbeat arrived after the request to leave, the group would have a member that does not exist.
    await withTimeout(env.clock, timeoutMs / 2, this.#lastHeartbeat);
    if (this.#state.epoch <= 0) return;
    try {
      const body = this.#state.leaveHeartbeat(isForGood);
      await coordinator.request("control", apis.ConsumerGroupHeartbeat, body, { timeoutMs });
    } catch (error) {
      env.log.debug({ reason: asError(error).message }, "could not notify the group that the member left");
    }
  }

  #fail(error: Error): void {
    if (this.#isStopped) return;
    this.#failure ??= error;
    this.#lost.resolve();
    this.#heartbeatDue.wake();
  }

  async #sendHeartbeats(): Promise<void> {
    const { coordinator, env } = this.#deps;
    const backoff = coordinator.backoff();
    await this.#updateSubscription();
    while (!this.#isStopped) {
      if (this.#failure !== null) {
        await this.#loseAll();
        throw this.#failure;
      }
      if (this.#mustLeave) {
        await this.#leaveUntilResumed();
        continue;
      }
      const heartbeat = this.#sendHeartbeat();
      this.#lastHeartbeat = heartbeat;
      const action = this.#fullCoordinator.review(await heartbeat, env.clock.monotonicMs());
      if (this.#isStopped) return;
      if (action.kind === "fail") {
        this.#fail(action.error);
      } else if (action.kind === "none") {
        backoff.reset();
        this.#reconcile();
        const delayMs = this.#state.hasChanges ? 0 : this.#intervalMs;
        await this.#heartbeatDue.waitAtMost(env.clock, delayMs);
      } else {
        if (action.kind === "findCoordinator") coordinator.forget();
        if (action.kind === "lost") await this.#loseAll();
        await this.#pause.waitAtMost(env.clock, backoff.nextMs());
      }
    }
  }

  async #leaveUntilResumed(): Promise<void> {
    const { requestTimeoutMs: timeoutMs } = this.#times;
    const reason = "not polled";
    await this.leave({ isForGood: false, reason, timeoutMs });
    this.#state.removed();
    this.#deps.events.left(reason);
    await this.#loseAll();
    this.#mustLeave = false;
    while (this.#isSuspended && !this.#isStopped) await this.#heartbeatDue.wait();
  }

  async #sendHeartbeat(): Promise<ErrorAction> {
    const { coordinator, presence, events, subscription } = this.#deps;
    const timeoutMs = Math.min(this.#times.requestTimeoutMs, Math.max(1_000, 2 * this.#intervalMs));
    const versions = subscription().kind === "brokerPattern" ? { min: 1 } : {};
    const before = this.#state.epoch;
    try {
      const body = (version: number) => ({
        ...this.#state.heartbeat(version),
        disconnectGraceMs: presence.graceMs,
      });
      const api = apis.ConsumerGroupHeartbeat;
      const response = await coordinator.request("group", api, body, { timeoutMs, versions });
      const action = this.#state.handleResponse(response);
      if (action.kind === "fail" && !this.#wasMember && refusals.includes(response.errorCode)) {
        return { kind: "fail", error: new ProtocolRefusedError(action.error) };
      }
      if (action.kind !== "none") return action;
      this.#wasMember = true;
      if (response.asksForPresence) presence.open(this.#state.memberId);
      if (response.heartbeatIntervalMs > 0) this.#intervalMs = response.heartbeatIntervalMs;
      if (this.#state.epoch !== before) events.joined({ assignor: null, isLeader: false, leaderId: null });
      events.confirmed();
      return action;
    } catch (error) {
      this.#state.failed();
      const isUnsupported = hasClientCode(error, "UNSUPPORTED_BY_BROKER");
      if (isUnsupported && !this.#wasMember) return { kind: "fail", error: new ProtocolRefusedError(error) };
      return actionForFailure(error);
    }
  }

  /** A change of the assignment that is in progress ends first. */
  async #loseAll(): Promise<void> {
    const { partitions } = this.#deps;
    this.#lost.resolve();
    await this.#reconciling;
    await partitions.lose(partitions.all, this.#times.revokeTimeoutMs);
    this.#lost = Promise.withResolvers();
    if (this.#isStopped || this.#failure !== null) this.#lost.resolve();
  }

  /** Begins to change the partitions to what the broker assigned, unless a change is in progress. */
  #reconcile(): void {
    if (this.#reconciling !== null) return;
    const change = this.#state.reconcile();
    if (change === null) return;
    this.#reconciling = this.#changePartitions(change.revoked, change.added, this.#lost.promise)
      .catch((error) => this.#fail(asError(error)))
      .finally(() => {
        this.#reconciling = null;
        this.#heartbeatDue.wake();
      });
  }

  async #changePartitions(
    revoked: readonly IdPartition[],
    added: readonly IdPartition[],
    lost: Promise<void>,
  ): Promise<void> {
    const { partitions, topics, env } = this.#deps;
    const { revokeTimeoutMs } = this.#times;
    let isLost = false;
    void lost.then(() => {
      isLost = true;
    });
    const isRevoked = new Set(revoked);
    const kept = this.#state.owned.filter((item) => !isRevoked.has(item));
    const oldNames = await this.#namesOf([...revoked, ...kept]);
    await partitions.revoke(withNames(revoked, oldNames), revokeTimeoutMs, lost);
    if (isLost) return;
    const names = await this.#namesOf([...kept, ...added]);
    topics.keepNames(new Set(names.keys()));
    const known = added.filter((item) => names.has(item.topicId));
    const ids = new Map(known.map(({ topicId }) => [names.get(topicId)!, topicId]));
    const isAssigned = await partitions.assign(withNames(known, names), revokeTimeoutMs, () => !isLost, ids);
    if (isLost || !isAssigned) return;
    const owned = topicPartitionKeys(partitions.all);
    const isOwned = ({ topicId, partition }: IdPartition): boolean =>
      owned.has(topicPartitionKey({ topic: names.get(topicId) ?? "", partition }));
    this.#state.reconciled([...kept, ...known].filter(isOwned));
    // The broker that was asked does not know a new topic yet. The next heartbeat begins another change.
    if (known.length < added.length) await this.#pause.waitAtMost(env.clock, nameRetryMs);
  }

  /** If no broker responds, returns the known names: owned partitions must not seem to be gone. */
  async #namesOf(partitions: readonly IdPartition[]): Promise<ReadonlyMap<Uuid, string>> {
    const { topics, env } = this.#deps;
    const topicIds = [...new Set(partitions.map(({ topicId }) => topicId))];
    try {
      await topics.learnNames(topicIds);
    } catch (error) {
      env.log.debug({ reason: asError(error).message }, "topics could not be looked up by id");
    }
    return topics.names(topicIds);
  }

  /** The client re-evaluates a RegExp periodically and sends the matching names to the broker. */
  async #watchTopics(): Promise<void> {
    const { subscription, env } = this.#deps;
    while (!this.#isStopped) {
      if (subscription().kind !== "pattern") await this.#topicCheckDue.wait();
      else await this.#topicCheckDue.waitAtMost(env.clock, this.#times.topicCheckMs);
      if (!this.#isStopped && (await this.#updateSubscription())) this.#heartbeatDue.wake();
    }
  }

  /** Returns true if the topics have changed. */
  async #updateSubscription(): Promise<boolean> {
    const { topics, subscription, env } = this.#deps;
    const current = subscription();
    const regex = current.kind === "brokerPattern" ? current.re2 : null;
    try {
      return this.#state.subscribe(await topics.topicsOf(current), regex);
    } catch (error) {
      env.log.debug({ reason: asError(error).message }, "the topics of the pattern could not be looked up");
      return false;
    }
  }
}

function withNames(partitions: readonly IdPartition[], names: ReadonlyMap<Uuid, string>): TopicPartition[] {
  return partitions.flatMap(({ topicId, partition }) => {
    const topic = names.get(topicId);
    return topic === undefined ? [] : [{ topic, partition }];
  });
}
