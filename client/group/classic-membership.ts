// shell: a member of a classic group: joins, syncs, changes its partitions and sends heartbeats, while the
// application processes records. Partitions are revoked before a join (eager) or after a sync (cooperative).
import type { ClientEnv } from "../../base/ports/env.ts";
import { apis } from "../../proto/kafka/apis.ts";
import type { Cluster } from "../cluster/cluster.ts";
import { asError, ClientError } from "../errors.ts";
import type { TopicPartition } from "../topic-partition.ts";
import { WakeSignal } from "../wake-signal.ts";
import {
  assignmentChange,
  assignmentFault,
  type ClassicMemberState,
  type GroupAssignment,
  type JoinOutcome,
  type SyncOutcome,
} from "./classic-member-state.ts";
import type { CoordinatorConnection } from "./coordinator-connection.ts";
import { FullCoordinator } from "./full-coordinator.ts";
import { hasSameNames, type Subscription } from "./group-options.ts";
import {
  actionFor,
  actionForFailure,
  type ErrorAction,
  type MemberIdentity,
  type Membership,
  type MembershipEvents,
  noAction,
} from "./membership.ts";
import type { OwnedPartitions } from "./owned-partitions.ts";
import type { Presence } from "./presence.ts";
import type { TopicLookup } from "./topic-lookup.ts";

/** Time to the first heartbeat, which asks the broker for the interval. */
const firstHeartbeatMs = 250;
/** How much longer than the rebalance timeout the response to a join may take. */
const joinGraceMs = 5_000;
/** A topic counts as deleted after this many checks, because a lagging broker may not know it yet. */
const missesUntilDeleted = 3;
/** The share of the session timeout that a confirmation lasts. The rest is left for requests in flight. */
const confirmedShare = 0.8;

/** Both clocks are needed: the monotonic one stands still while the machine is suspended. */
interface Moment {
  readonly monotonicMs: number;
  readonly wallMs: number;
}

interface ClassicMembershipDeps {
  readonly env: ClientEnv;
  readonly cluster: Cluster;
  readonly coordinator: CoordinatorConnection;
  readonly presence: Presence;
  readonly partitions: OwnedPartitions;
  readonly topics: TopicLookup;
  readonly state: ClassicMemberState;
  readonly subscription: () => Subscription;
  readonly events: MembershipEvents;
  /** Awaited before the leader rejoins because of a topic. No member waits yet, so it has no time limit. */
  readonly beforeOwnRebalance: (() => Promise<void>) | null;
}

interface ClassicMembershipTimes {
  readonly groupInstanceId: string | null;
  readonly sessionTimeoutMs: number;
  readonly rebalanceTimeoutMs: number;
  readonly heartbeatIntervalMs: number;
  /** True if the application set the interval, so the broker's preference is ignored. */
  readonly isIntervalGiven: boolean;
  readonly requestTimeoutMs: number;
  /** Time between topic checks. */
  readonly topicCheckMs: number;
  /** Time limit for revoking partitions and for the listeners of new ones. */
  readonly revokeTimeoutMs: number;
}

export class ClassicMembership implements Membership {
  readonly #deps: ClassicMembershipDeps;
  readonly #times: ClassicMembershipTimes;
  readonly #state: ClassicMemberState;
  /**
   * Ends the wait for a reason to join, a pause after a failure, and the waits for heartbeat and topic check.
   */
  readonly #joinDue = new WakeSignal();
  readonly #pause = new WakeSignal();
  readonly #heartbeatDue = new WakeSignal();
  readonly #topicCheckDue = new WakeSignal();
  readonly #fullCoordinator: FullCoordinator;
  #isStopped = false;
  #isSuspended = false;
  /** Before a join is sent, partitions are revoked; then it waits for the other members. */
  #phase: "idle" | "preparing" | "joining" = "idle";
  /** Unlike `#phase`, it also covers applying the new assignment. */
  #isRebalancing = false;
  /** Null if there is no reason to rejoin. */
  #joinReason: string | null = "first join";
  /** The last attempt to join has succeeded. */
  #hasJoined = false;
  #isLost = false;
  /** Resolves when the partitions are lost, or the member is stopped. */
  #lost: PromiseWithResolvers<void> = Promise.withResolvers();
  #failure: Error | null = null;
  /** The inputs of the current assignment: this member's topics and, for the leader, all partition counts. */
  #topics: readonly string[] = [];
  /** For the leader: the topics of all members. */
  #groupTopics: readonly string[] = [];
  #partitionCounts: ReadonlyMap<string, number> | null = null;
  /** Consecutive checks in which a topic was missing or had fewer partitions. */
  #misses = 0;
  /** When the last request that renewed the session was sent; null if the member may have been removed. */
  #confirmedAt: Moment | null = null;

  constructor(deps: ClassicMembershipDeps, times: ClassicMembershipTimes) {
    this.#deps = deps;
    this.#times = times;
    this.#state = deps.state;
    this.#fullCoordinator = new FullCoordinator(deps.env.log, times.requestTimeoutMs);
  }

  identity(): MemberIdentity {
    const { memberId, generationId: generationOrMemberEpoch } = this.#state;
    const { groupInstanceId } = this.#times;
    return { memberId, generationOrMemberEpoch, groupInstanceId, protocol: "classic" };
  }

  get isJoining(): boolean {
    return this.#isSuspended || this.#isLost || this.#joinReason !== null || this.#isRebalancing;
  }

  /** True while a join is in flight, so the group may have a generation that the member has yet to learn. */
  get awaitsGeneration(): boolean {
    return this.#phase === "joining";
  }

  /** True if the coordinator cannot have removed the member for lack of heartbeats. */
  get isSessionConfirmed(): boolean {
    if (this.#confirmedAt === null) return false;
    const { monotonicMs, wallMs } = this.#now();
    const ageMs = Math.max(monotonicMs - this.#confirmedAt.monotonicMs, wallMs - this.#confirmedAt.wallMs);
    return ageMs < this.#times.sessionTimeoutMs * confirmedShare;
  }

  #now(): Moment {
    const { clock } = this.#deps.env;
    return { monotonicMs: clock.monotonicMs(), wallMs: clock.wallMs() };
  }

  async run(): Promise<void> {
    const loops = [this.#sendHeartbeats(), this.#watchTopics()].map((loop) =>
      loop.catch((error) => this.#fail(error)),
    );
    try {
      await this.#joinWhenDue();
    } finally {
      this.stop();
      await Promise.all(loops);
    }
  }

  subscriptionChanged(): void {
    this.#joinAgain("the subscription changed");
  }

  rejoin(reason: string): void {
    this.#joinAgain(reason);
  }

  commitRefused(action: ErrorAction): void {
    this.#memberRefused(action);
  }

  suspend(): void {
    this.#isSuspended = true;
    this.#lose();
  }

  resume(): void {
    if (!this.#isSuspended) return;
    this.#isSuspended = false;
    this.#joinAgain("the consumer is polling again");
  }

  stop(): void {
    this.#isStopped = true;
    this.#deps.presence.close();
    this.#lost.resolve();
    for (const signal of [this.#joinDue, this.#pause, this.#heartbeatDue, this.#topicCheckDue]) signal.wake();
  }

  async leave({ isForGood, reason, timeoutMs }: { isForGood: boolean; reason: string; timeoutMs: number }) {
    const { coordinator, env } = this.#deps;
    if (!this.#state.sendsLeave(isForGood)) return;
    try {
      const body = (version: number) => this.#state.leaveRequest(version, reason);
      // Avoid the join connection, where a pending join would delay this request.
      await coordinator.request("control", apis.LeaveGroup, body, { timeoutMs });
    } catch (error) {
      env.log.debug({ reason: asError(error).message }, "could not notify the group that the member left");
    }
    this.#state.left();
  }

  #joinAgain(reason: string): void {
    this.#joinReason ??= reason;
    this.#joinDue.wake();
  }

  #lose(): void {
    this.#isLost = true;
    this.#confirmedAt = null;
    this.#lost.resolve();
    this.#joinDue.wake();
  }

  #fail(error: Error): void {
    if (this.#isStopped) return;
    this.#failure ??= error;
    this.#confirmedAt = null;
    this.#lost.resolve();
    this.#joinDue.wake();
  }

  /** A heartbeat or a commit was refused. */
  #memberRefused(action: ErrorAction): void {
    // A join is in progress already. After another one, all members would have to join a second time.
    if (action.kind === "rejoin" && this.#phase !== "idle") return;
    // The response to the join shows whether the member still exists.
    if (action.kind === "lost" && this.#phase === "joining") return;
    this.#apply(this.#state.apply(action));
  }

  #apply(action: ErrorAction): void {
    if (action.kind === "rejoin") this.#joinAgain(action.error.message);
    if (action.kind === "lost") {
      this.#joinAgain(action.error.message);
      this.#lose();
    }
    if (action.kind === "findCoordinator") this.#deps.coordinator.forget();
    if (action.kind === "fail") this.#fail(action.error);
  }

  async #joinWhenDue(): Promise<void> {
    const { partitions, coordinator, events, env } = this.#deps;
    const { revokeTimeoutMs, requestTimeoutMs } = this.#times;
    const backoff = coordinator.backoff();
    while (!this.#isStopped) {
      if (this.#failure !== null) {
        await partitions.lose(partitions.all, revokeTimeoutMs);
        throw this.#failure;
      }
      if (this.#isSuspended && this.#state.memberId !== "") {
        await this.leave({ isForGood: false, reason: "not polled", timeoutMs: requestTimeoutMs });
        this.#state.left();
        events.left("not polled");
      }
      if (this.#isLost) {
        this.#isLost = false;
        await partitions.lose(partitions.all, revokeTimeoutMs);
        this.#lost = Promise.withResolvers();
        if (this.#isStopped) this.#lost.resolve();
        continue;
      }
      if (this.#isSuspended || this.#joinReason === null) {
        await this.#joinDue.wait();
        continue;
      }
      this.#isRebalancing = true;
      const action = await this.#rebalance(this.#joinReason);
      this.#isRebalancing = false;
      if (action.kind === "none") backoff.reset();
      else await this.#pause.waitAtMost(env.clock, backoff.nextMs());
    }
  }

  /** Revokes what it must, joins, syncs, and changes the partitions to the new assignment. */
  async #rebalance(reason: string): Promise<ErrorAction> {
    const { partitions, topics, subscription, env } = this.#deps;
    this.#joinReason = null;
    this.#phase = "preparing";
    const outcome = await catchAction(async () => {
      this.#topics = await topics.topicsOf(subscription());
      const revoked = this.#state.partitionsToRevoke(partitions.all, this.#topics);
      await partitions.revoke(revoked, this.#times.revokeTimeoutMs, this.#lost.promise);
      return this.#canContinue ? await this.#joinAndSync(reason) : noAction;
    });
    this.#phase = "idle";
    const action = this.#fullCoordinator.review(outcome, env.clock.monotonicMs());
    if (action.kind === "none") return action;
    this.#joinReason ??= reason;
    this.#apply(action);
    return action;
  }

  get #canContinue(): boolean {
    return !this.#isStopped && !this.#isLost && !this.#isSuspended && this.#failure === null;
  }

  async #joinAndSync(reason: string): Promise<ErrorAction> {
    const { partitions, events } = this.#deps;
    const { revokeTimeoutMs } = this.#times;
    let assigned: readonly TopicPartition[];
    this.#phase = "joining";
    if (this.#hasJoined) events.rejoining(reason);
    this.#hasJoined = false;
    try {
      const joined = await this.#join(reason);
      if ("error" in joined) return joined;
      const sentAt = this.#now();
      const synced = await this.#sync(joined);
      if (synced.kind !== "assigned") return synced;
      if (this.#canContinue) this.#confirmedAt = sentAt;
      assigned = synced.partitions;
    } finally {
      this.#phase = "idle";
      this.#heartbeatDue.wake();
    }
    const { assignorName: assignor, isLeader, leaderId } = this.#state;
    this.#hasJoined = true;
    events.joined({ assignor, isLeader, leaderId });
    const { revoked, added } = assignmentChange(partitions.all, assigned);
    await partitions.revoke(revoked, revokeTimeoutMs, this.#lost.promise);
    if (!this.#canContinue) return noAction;
    await partitions.assign(added, revokeTimeoutMs, () => this.#canContinue);
    // Other members get the revoked partitions only in the next generation (KIP-429).
    if (revoked.length > 0) this.#joinAgain("partitions were revoked");
    return noAction;
  }

  async #join(reason: string): Promise<JoinOutcome> {
    const { coordinator, partitions, presence } = this.#deps;
    const options = {
      timeoutMs: this.#joinTimeoutMs,
      versions: this.#times.groupInstanceId === null ? {} : { min: 5 },
    };
    const body = (version: number) => ({
      ...this.#state.joinRequest(version, this.#topics, partitions.all, reason),
      disconnectGraceMs: presence.graceMs,
    });
    const hadNoId = this.#state.memberId === "";
    const outcome = this.#state.joined(await coordinator.waitingRequest(apis.JoinGroup, body, options));
    // The first response may bring only a member id, to join with (KIP-394).
    const isIdOnly = outcome.kind === "rejoin" && hadNoId && this.#state.memberId !== "";
    if (!isIdOnly || this.#isStopped) return outcome;
    return this.#state.joined(await coordinator.waitingRequest(apis.JoinGroup, body, options));
  }

  get #joinTimeoutMs(): number {
    return Math.max(this.#times.requestTimeoutMs, this.#times.rebalanceTimeoutMs + joinGraceMs);
  }

  async #sync(joined: Exclude<JoinOutcome, { error: Error }>): Promise<SyncOutcome> {
    let assignment: GroupAssignment | ReadonlyMap<string, Uint8Array> | null = null;
    this.#partitionCounts = null;
    if (joined.kind === "leader") {
      const counts = await this.#countPartitions(joined.members.flatMap((member) => member.topics));
      if (!joined.isAssigned) assignment = assignPartitions(joined, counts);
      this.#partitionCounts = counts;
    } else if (joined.kind === "rawLeader") {
      const { members, assignor, topics, isAssigned } = joined;
      const partitionCounts = await this.#countPartitions(topics);
      if (!isAssigned) assignment = await assignor.assign({ members, partitionCounts });
      this.#partitionCounts = partitionCounts;
    }
    const body = (version: number) => this.#state.syncRequest(version, assignment);
    const options = { timeoutMs: this.#joinTimeoutMs };
    return this.#state.synced(await this.#deps.coordinator.waitingRequest(apis.SyncGroup, body, options));
  }

  async #countPartitions(subscribed: readonly string[]): Promise<ReadonlyMap<string, number>> {
    this.#groupTopics = [...new Set(subscribed)];
    const shapes = await this.#deps.topics.shapes(this.#groupTopics, this.#topics);
    return new Map([...shapes].map(([topic, { partitions }]) => [topic, partitions]));
  }

  /** True if the coordinator considers it a member and expects heartbeats. */
  get #isMember(): boolean {
    return this.#state.generationId >= 0 && this.#phase !== "joining" && !this.#isSuspended;
  }

  async #sendHeartbeats(): Promise<void> {
    const { coordinator, presence, env } = this.#deps;
    const { heartbeatIntervalMs, isIntervalGiven, sessionTimeoutMs, requestTimeoutMs } = this.#times;
    const timeoutMs = Math.min(requestTimeoutMs, Math.max(1_000, sessionTimeoutMs / 3));
    const backoff = coordinator.backoff();
    let intervalMs = isIntervalGiven ? heartbeatIntervalMs : Math.min(firstHeartbeatMs, heartbeatIntervalMs);
    let delayMs = intervalMs;
    while (!this.#isStopped) {
      await this.#heartbeatDue.waitAtMost(env.clock, delayMs);
      delayMs = intervalMs;
      if (this.#isStopped || !this.#isMember) continue;
      const { generationId } = this.#state;
      const sentAt = this.#now();
      const action = await catchAction(async () => {
        const body = (version: number) => ({
          ...this.#state.heartbeatRequest(version, !isIntervalGiven),
          disconnectGraceMs: presence.graceMs,
        });
        const response = await coordinator.request("group", apis.Heartbeat, body, { timeoutMs });
        if (response.asksForPresence) presence.open(this.#state.memberId);
        const { heartbeatIntervalMs: preferredMs } = response;
        intervalMs = preferredMs > 0 ? Math.min(preferredMs, sessionTimeoutMs / 3) : heartbeatIntervalMs;
        delayMs = intervalMs;
        return actionFor("heartbeat", response.errorCode, response);
      });
      if (this.#isStopped) return;
      const isCurrent = this.#isMember && this.#state.generationId === generationId;
      const isRenewed = action.kind === "none" || action.kind === "rejoin";
      if (isRenewed && isCurrent && this.#canContinue) this.#confirmedAt = sentAt;
      if (action.kind === "none" && isCurrent) this.#deps.events.confirmed();
      if (action.kind === "none") backoff.reset();
      else if (isCurrent || action.kind === "findCoordinator") this.#memberRefused(action);
      if (action.kind === "findCoordinator" || action.kind === "retry") {
        delayMs = Math.min(intervalMs, backoff.nextMs());
      }
    }
  }

  /**
   * Rejoins when a pattern matches different topics, or the partition counts of the group's topics change.
   */
  async #watchTopics(): Promise<void> {
    const { topics, cluster, subscription, env, beforeOwnRebalance } = this.#deps;
    while (!this.#isStopped && !cluster.isClosed) {
      await this.#topicCheckDue.waitAtMost(env.clock, this.#times.topicCheckMs);
      if (this.#isStopped || !this.#isMember || this.#joinReason !== null) continue;
      const before = this.#partitionCounts;
      try {
        const subscribed = await topics.topicsOf(subscription());
        // Topics that did not exist may have been created.
        const names = before === null ? [] : new Set([...this.#groupTopics, ...this.#topics]);
        const now = await topics.partitionCounts([...names]);
        if (before !== this.#partitionCounts || !this.#isMember) continue;
        if (!hasSameNames(subscribed, this.#topics)) this.#joinAgain("the pattern matches other topics");
        else if (before !== null && this.#hasChanged(before, now)) {
          if (beforeOwnRebalance !== null) await beforeOwnRebalance();
          if (before === this.#partitionCounts) this.#joinAgain("the number of partitions changed");
        }
      } catch (error) {
        const facts = { reason: asError(error).message };
        env.log.debug(facts, "the topics of the group could not be looked up");
      }
    }
  }

  #hasChanged(before: ReadonlyMap<string, number>, now: ReadonlyMap<string, number>): boolean {
    const isSame =
      before.size === now.size && [...before].every(([topic, count]) => now.get(topic) === count);
    const isFewer = [...before].some(([topic, count]) => (now.get(topic) ?? 0) < count);
    this.#misses = isFewer ? this.#misses + 1 : 0;
    if (isSame || (isFewer && this.#misses < missesUntilDeleted)) return false;
    this.#misses = 0;
    return true;
  }
}

/**
 * Throws ClientError if a custom assignor returns an invalid assignment, and rethrows the assignor's errors.
 */
function assignPartitions(
  { members, assignor }: Extract<JoinOutcome, { kind: "leader" }>,
  partitionCounts: ReadonlyMap<string, number>,
): GroupAssignment {
  const assignment = assignor.assign({ members, partitionCounts });
  const fault = assignmentFault(members, assignment);
  if (fault === null) return assignment;
  const text = `the assignment of the assignor ${assignor.name} is invalid: ${fault}`;
  throw new ClientError("INVALID_OPTION", text);
}

async function catchAction(work: () => Promise<ErrorAction>): Promise<ErrorAction> {
  try {
    return await work();
  } catch (error) {
    return actionForFailure(error);
  }
}
