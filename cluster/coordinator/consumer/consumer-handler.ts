// shell: serves the requests of members of consumer groups, for one shard: proposes what the functions of
// this folder decide, keeps the timers of the members, and hands groups that change their protocol to the
// other handler.
import { BrokerError } from "../../../proto/errors.ts";
import type { RequestOf, ResponseOf } from "../../../proto/kafka/apis.ts";
import type { ClassicHandler } from "../classic/classic-handler.ts";
import type { CoordinatorSettings } from "../coordinator-settings.ts";
import type { RemovalReason } from "../group-metrics.ts";
import { type GroupContext, type GroupStore, reportRemoval } from "../group-store.ts";
import {
  type ConsumerGroupImage,
  type GroupImage,
  memberState,
  noPendingOffsets,
} from "../state/group-image.ts";
import {
  type ClassicHeartbeatReply,
  type ConsumerGroup,
  decideClassicHeartbeat,
  decideClassicJoin,
  decideClassicLeave,
  decideClassicSync,
} from "./classic-members.ts";
import {
  type ConsumerContext,
  type ConsumerDecision,
  type HeartbeatReply,
  type HeartbeatRequest,
  type RequestSender,
  type TimerChange,
  tombstonesFor,
} from "./consumer-draft.ts";
import { decideHeartbeat } from "./heartbeat.ts";
import { expireMember } from "./leave.ts";
import { type MemberTimer, MemberTimers } from "./member-timers.ts";

/** If the log refuses the removal of a member, it is retried after this time. */
const retryExpiryMs = 1_000;

/** For decisions without a request. */
const noSender: RequestSender = { clientId: "", clientHost: "", apiVersion: 0, newMemberId: "" };

type Decide<Reply> = (group: GroupImage | null, context: ConsumerContext) => ConsumerDecision<Reply>;

export class ConsumerHandler {
  readonly #store: GroupStore;
  readonly #classic: ClassicHandler;
  readonly #context: GroupContext;
  #timers = new MemberTimers();

  constructor(store: GroupStore, classic: ClassicHandler, context: GroupContext) {
    this.#store = store;
    this.#classic = classic;
    this.#context = context;
  }

  // ---- Shard lifecycle ----

  /** Called once the store is loaded. All sessions start over, since timers are not in the log. */
  load(): void {
    this.#timers = new MemberTimers();
    const { settings } = this.#context;
    for (const { groupId, consumer } of this.#store.groups()) {
      if (consumer === null) continue;
      for (const change of initialTimers(consumer, settings)) this.#changeTimer(groupId, change);
    }
  }

  /** Called when the leadership ends. */
  unload(): void {
    this.#timers = new MemberTimers();
  }

  tick(): void {
    const { nowMs } = this.#context.pacedClock;
    for (;;) {
      const expired = this.#timers.takeExpired(nowMs);
      if (expired === null) return;
      this.#expire(expired, expired.kind === "session" ? "session_timeout" : "rebalance_timeout");
    }
  }

  get memberCount(): number {
    return this.#timers.sessionCount;
  }

  get hasDeadlines(): boolean {
    return !this.#timers.isEmpty;
  }

  #changeTimer(groupId: string, change: TimerChange): void {
    const { pacedClock } = this.#context;
    this.#timers.change(groupId, change, pacedClock.nowMs);
    if (this.hasDeadlines) pacedClock.run();
  }

  removeCrashed(groupId: string, memberId: string): void {
    this.#expire({ groupId, memberId, kind: "session", memberEpoch: -1 }, "disconnected");
  }

  #expire(expired: Omit<MemberTimer, "dueMs">, reason: RemovalReason): void {
    const { groupId, memberId, kind: timer, memberEpoch } = expired;
    const removed = this.#decide(groupId, noSender, (group, context) => {
      const decision = expireMember(group, { memberId, timer, memberEpoch }, context);
      const member = decision.records.length > 0 ? group?.consumer?.members.get(memberId) : undefined;
      return { ...decision, reply: member };
    }).then((member) => {
      if (member !== undefined) reportRemoval(this.#context, groupId, member, reason);
    });
    removed.catch((error: unknown) => {
      if (!(error instanceof BrokerError)) throw error;
      if (!this.#store.group(groupId)?.consumer?.members.has(memberId)) return;
      this.#changeTimer(groupId, { kind: timer, memberId, memberEpoch, afterMs: retryExpiryMs });
    });
  }

  // ---- Requests. All reject with BrokerError. ----

  heartbeat(request: HeartbeatRequest, sender: RequestSender): Promise<HeartbeatReply> {
    return this.#decide(request.groupId, sender, (group, context) =>
      decideHeartbeat(group, request, context),
    );
  }

  /** The regular expressions that members of the group subscribe to. */
  regexesOf(groupId: string): string[] {
    return [...(this.#store.group(groupId)?.consumer?.regexes.keys() ?? [])];
  }

  /** Whether this handler serves the requests of classic members of the group. */
  hasGroup(groupId: string): boolean {
    return this.#store.group(groupId)?.consumer != null;
  }

  /**
   * Deletes the group if it has no members, so that a classic group can take its place. Its offsets stay.
   * Returns false if there is still a group of the consumer protocol.
   */
  deleteIfEmpty(groupId: string): boolean {
    const consumer = this.#store.group(groupId)?.consumer ?? null;
    if (consumer === null) return true;
    if (consumer.members.size > 0) return false;
    const records = tombstonesFor(groupId, consumer);
    this.#store.propose(() => ({ records, reply: undefined })).catch(() => {});
    this.#timers.cancelGroup(groupId);
    // If the log refused the records, the group is still in the state.
    return !this.hasGroup(groupId);
  }

  classicJoin(request: RequestOf<"JoinGroup">, sender: RequestSender): Promise<ResponseOf<"JoinGroup">> {
    return this.#decideInGroup(request.groupId, sender, (group, context) =>
      decideClassicJoin(group, request, context),
    );
  }

  classicSync(request: RequestOf<"SyncGroup">, sender: RequestSender): Promise<ResponseOf<"SyncGroup">> {
    return this.#decideInGroup(request.groupId, sender, (group, context) =>
      decideClassicSync(group, request, context),
    );
  }

  classicHeartbeat(request: RequestOf<"Heartbeat">, sender: RequestSender): Promise<ClassicHeartbeatReply> {
    return this.#decideInGroup(request.groupId, sender, (group) => decideClassicHeartbeat(group, request));
  }

  classicLeave(request: RequestOf<"LeaveGroup">, sender: RequestSender): Promise<ResponseOf<"LeaveGroup">> {
    return this.#decideInGroup(request.groupId, sender, (group, context) =>
      decideClassicLeave(group, request, context),
    );
  }

  #decideInGroup<Reply>(
    groupId: string,
    sender: RequestSender,
    decide: (group: ConsumerGroup, context: ConsumerContext) => ConsumerDecision<Reply>,
  ): Promise<Reply> {
    return this.#decide(groupId, sender, (group, context) => {
      if (group?.consumer == null) {
        const text = `group "${groupId}" has changed to the classic protocol; the member must rejoin`;
        throw new BrokerError("UNKNOWN_MEMBER_ID", text);
      }
      return decide(group as ConsumerGroup, context);
    });
  }

  async #decide<Reply>(groupId: string, sender: RequestSender, decide: Decide<Reply>): Promise<Reply> {
    this.#store.requireLoaded();
    const { settings } = this.#context;
    // The members of a classic group in memory may be newer than those in the log.
    const classic = this.#classic.imageForConversion(groupId);
    return await this.#store.proposeWithin(settings.offsetsCommitTimeoutMs, (groups, now) => {
      const known = groups.get(groupId);
      const group = classic === null ? known : { ...(known ?? emptyGroup(groupId)), classic: classic.image };
      const decision = decide(group, {
        ...sender,
        now,
        settings,
        image: this.#context.image(),
        heartbeatIntervalMs: this.#context.heartbeatIntervalMs(),
        ...(classic === null ? {} : { classicProtocols: classic.protocols }),
      });
      const { records, reply } = decision;
      return { records, reply, appended: () => this.#applyDecision(groupId, decision) };
    });
  }

  /** Called once the records are in the log. */
  #applyDecision(groupId: string, { records, timers, conversion }: ConsumerDecision<unknown>): void {
    if (conversion?.to === "consumer") this.#classic.convertToConsumer(groupId);
    if (conversion?.to === "classic") {
      this.#timers.cancelGroup(groupId);
      this.#classic.convertFromConsumer(groupId, conversion);
    }
    for (const change of timers) this.#changeTimer(groupId, change);
    if (records.some(({ kind }) => kind === "targetEpoch")) this.#context.metrics.countRebalance();
  }
}

function emptyGroup(groupId: string): GroupImage {
  return { groupId, classic: null, consumer: null, offsets: new Map(), pendingOffsets: noPendingOffsets };
}

export function initialTimers(
  { members }: ConsumerGroupImage,
  { consumerSessionTimeoutMs }: CoordinatorSettings,
): readonly TimerChange[] {
  const timers: TimerChange[] = [];
  for (const { memberId, classic, state, memberEpoch, rebalanceTimeoutMs } of members.values()) {
    const afterMs = classic?.sessionTimeoutMs ?? consumerSessionTimeoutMs;
    timers.push({ kind: "session", memberId, afterMs });
    if (state !== memberState.unrevokedPartitions || classic !== null) continue;
    timers.push({ kind: "revocation", memberId, memberEpoch, afterMs: rebalanceTimeoutMs });
  }
  return timers;
}
