// shell: serves the requests of members of classic groups, for one shard. The functions on ClassicGroup
// decide; the handler carries out their effects. They see a waiting request as a token, which the handler
// maps to a promise.
//
// Invariants: every request gets a reply, at the latest when the leadership of the shard ends. The record of
// a group is proposed in the same turn as the step that produced it, so records are in step order.
import { limits } from "../../../base/limits.ts";
import { BrokerError, ErrorCode } from "../../../proto/errors.ts";
import { type GroupContext, type GroupStore, reportRemoval } from "../group-store.ts";
import { DeadlineQueue } from "../shard/deadline-queue.ts";
import type { ClassicGroupImage, MemberProtocols } from "../state/group-image.ts";
import {
  ClassicGroup,
  type DecisionTime,
  type Effect,
  type JoinReply,
  type SyncReply,
  type Token,
} from "./classic-group.ts";
import { type JoinRequest, joinGroup } from "./join.ts";
import { joinError, passTime, refuseJoin, respondToSync, startRebalance, syncError } from "./rebalance.ts";
import {
  acceptHeartbeat,
  type ClassicSender,
  checkCommit,
  isOutsideGroup,
  type LeavingMember,
  leaveGroup,
  type SyncRequest,
  syncGroup,
  writeCommitted,
  writeFailed,
} from "./sync.ts";

interface WaitingRequest {
  resolve(reply: JoinReply | SyncReply): void;
  /** The reply when the leadership ends. */
  errorReply(errorCode: number): JoinReply | SyncReply;
}

export class ClassicHandler {
  readonly #store: GroupStore;
  readonly #context: GroupContext;
  /**
   * Groups that have members or soon will. The log fully describes all others. An empty group is loaded into
   * this map only when a client joins it.
   */
  #groups = new Map<string, ClassicGroup>();
  #deadlines = new DeadlineQueue<ClassicGroup>();
  readonly #waiting = new Map<Token, WaitingRequest>();
  #lastToken = 0;

  constructor(store: GroupStore, context: GroupContext) {
    this.#store = store;
    this.#context = context;
  }

  // ---- Shard lifecycle ----

  /** Called once the store is loaded. All sessions start over. */
  load(): void {
    this.#reset();
    for (const { groupId, classic } of this.#store.groups()) {
      if (classic === null || classic.members.length === 0) continue;
      this.#scheduleOrForget(this.#loadGroup(groupId, classic));
    }
  }

  /** Called when the leadership ends. */
  unload(): void {
    this.#reset();
    const waiting = [...this.#waiting.values()];
    this.#waiting.clear();
    for (const { resolve, errorReply } of waiting) resolve(errorReply(ErrorCode.NOT_COORDINATOR));
  }

  #reset(): void {
    this.#groups = new Map();
    this.#deadlines = new DeadlineQueue();
  }

  tick(): void {
    const { nowMs } = this.#time();
    for (;;) {
      const group = this.#deadlines.takeDue(nowMs);
      if (group === null) return;
      const time = this.#time();
      const before = [...group.members.values()];
      this.#step(group, () => passTime(group, time));
      for (const member of before) {
        if (group.members.has(member.memberId)) continue;
        const reason = member.deadlineMs <= time.nowMs ? "session_timeout" : "rebalance_timeout";
        reportRemoval(this.#context, group.groupId, member, reason);
      }
    }
  }

  /** The id may also be one that was handed out, but not yet used to join. */
  removeCrashed(groupId: string, memberId: string): void {
    const member = this.findActive(groupId)?.members.get(memberId);
    this.leave(groupId, [{ memberId, groupInstanceId: null }]);
    if (member !== undefined) reportRemoval(this.#context, groupId, member, "disconnected");
  }

  get hasDeadlines(): boolean {
    return !this.#deadlines.isEmpty;
  }

  countMembers(): number {
    let count = 0;
    for (const { members } of this.#groups.values()) count += members.size;
    return count;
  }

  // ---- Requests. All throw or reject with BrokerError. ----

  /** Resolves when the rebalance that this request starts or joins is complete. */
  join(groupId: string, request: Omit<JoinRequest, "token">): Promise<JoinReply> {
    this.#store.requireLoaded();
    const { memberId, apiVersion } = request;
    const isKnown = this.#groups.has(groupId) || this.#store.group(groupId)?.classic != null;
    if (!isKnown && memberId !== "") throw unknownGroup(groupId, memberId);
    const group = this.#getOrCreate(groupId);
    return this.#wait<JoinReply>(
      group,
      (token) => joinGroup(group, { ...request, token }, this.#time()),
      (errorCode) => joinError(errorCode, memberId, apiVersion),
    );
  }

  /** Resolves when the leader's assignment is committed. */
  sync(groupId: string, request: Omit<SyncRequest, "token">): Promise<SyncReply> {
    const group = this.#require(groupId, request.memberId);
    return this.#wait<SyncReply>(
      group,
      (token) => syncGroup(group, { ...request, token }, this.#time()),
      syncError,
    );
  }

  /** Returns the error code of the response. */
  heartbeat(groupId: string, sender: ClassicSender): number {
    const group = this.#require(groupId, sender.memberId);
    return this.#step(group, () => acceptHeartbeat(group, sender, this.#time()));
  }

  /** Returns an error code for each member. */
  leave(groupId: string, members: readonly LeavingMember[]): number[] {
    const group = this.#require(groupId, members[0]?.memberId ?? "");
    return this.#step(group, () => leaveGroup(group, members, this.#time()));
  }

  /** Throws if the sender may not commit offsets for the group. */
  checkCommit(groupId: string, sender: ClassicSender, isTransactional: boolean): void {
    this.#store.requireLoaded();
    const group = this.find(groupId);
    if (group !== null) this.#step(group, () => checkCommit(group, sender, isTransactional, this.#time()));
    else if (!isOutsideGroup(sender)) throw unknownGroup(groupId, sender.memberId);
  }

  // ---- Groups ----

  /** Null if the group does not exist, or is not of the classic protocol. */
  find(groupId: string): ClassicGroup | null {
    const known = this.#groups.get(groupId);
    if (known !== undefined) return known;
    const classic = this.#store.group(groupId)?.classic ?? null;
    if (classic === null) return null;
    if (classic.members.length > 0) return this.#loadGroup(groupId, classic);
    // Not cached, because an administrator may inspect thousands of empty groups.
    return ClassicGroup.load(groupId, classic, this.#time().nowMs, this.#context.settings);
  }

  /** Null unless the group has members or soon will. */
  findActive(groupId: string): ClassicGroup | null {
    return this.#groups.get(groupId) ?? null;
  }

  /** Groups that have members or soon will. */
  activeGroups(): Iterable<ClassicGroup> {
    return this.#groups.values();
  }

  /** The group was deleted, or uses the consumer protocol now. */
  forget(groupId: string): void {
    const group = this.#groups.get(groupId);
    if (group === undefined) return;
    group.state = "Dead";
    this.#remove(group);
  }

  #getOrCreate(groupId: string): ClassicGroup {
    const known = this.#groups.get(groupId);
    if (known !== undefined) return known;
    const classic = this.#store.group(groupId)?.classic ?? null;
    if (classic !== null) return this.#loadGroup(groupId, classic);
    return this.#keep(new ClassicGroup(groupId, this.#time().wallMs, this.#context.settings));
  }

  #loadGroup(groupId: string, image: ClassicGroupImage): ClassicGroup {
    return this.#keep(ClassicGroup.load(groupId, image, this.#time().nowMs, this.#context.settings));
  }

  #keep(group: ClassicGroup): ClassicGroup {
    this.#groups.set(group.groupId, group);
    return group;
  }

  #remove(group: ClassicGroup): void {
    this.#groups.delete(group.groupId);
    this.#deadlines.remove(group);
  }

  #require(groupId: string, memberId: string): ClassicGroup {
    this.#store.requireLoaded();
    const group = this.find(groupId);
    if (group === null) throw unknownGroup(groupId, memberId);
    return group;
  }

  // ---- Groups that change their protocol ----

  /**
   * The group with its current members, for a conversion. Null if it has none, in which case the log
   * describes it fully.
   */
  imageForConversion(groupId: string): { image: ClassicGroupImage; protocols: MemberProtocols } | null {
    const group = this.#groups.get(groupId);
    if (group === undefined || group.members.size === 0) return null;
    const protocols = new Map([...group.members].map(([memberId, member]) => [memberId, member.protocols]));
    return { image: group.toImage(), protocols };
  }

  /** The group uses the consumer protocol now. Members that wait here have to rejoin. */
  convertToConsumer(groupId: string): void {
    const group = this.#groups.get(groupId);
    if (group === undefined) return;
    for (const member of group.members.values()) {
      refuseJoin(group, member, ErrorCode.REBALANCE_IN_PROGRESS);
      respondToSync(group, member, ErrorCode.REBALANCE_IN_PROGRESS);
    }
    this.#carryOutEffects(group);
    this.forget(groupId);
  }

  /** The group used the consumer protocol until now. */
  convertFromConsumer(
    groupId: string,
    converted: { image: ClassicGroupImage; protocols: MemberProtocols; needsRebalance: boolean },
  ): void {
    this.forget(groupId);
    const group = this.#loadGroup(groupId, converted.image);
    for (const member of group.members.values())
      member.protocols = converted.protocols.get(member.memberId) ?? member.protocols;
    this.#step(group, () => {
      if (converted.needsRebalance) startRebalance(group, this.#time());
    });
  }

  // ---- Steps and their effects ----

  #time(): DecisionTime {
    const { pacedClock, clock } = this.#context;
    return { nowMs: pacedClock.nowMs, wallMs: clock.wallMs() };
  }

  #wait<Reply extends JoinReply | SyncReply>(
    group: ClassicGroup,
    step: (token: Token) => void,
    errorReply: (errorCode: number) => Reply,
  ): Promise<Reply> {
    const token = ++this.#lastToken;
    const { promise, resolve } = Promise.withResolvers<Reply>();
    try {
      this.#step(group, () => {
        // Checked inside the step, because the end of the step removes a group that was created for a refused
        // request.
        this.#requireRoom();
        this.#waiting.set(token, { resolve: (reply) => resolve(reply as Reply), errorReply });
        step(token);
      });
    } catch (error) {
      this.#waiting.delete(token);
      throw error;
    }
    return promise;
  }

  #requireRoom(): void {
    if (this.#waiting.size < limits.groupRequestsWaitingMax) return;
    const text = `${this.#waiting.size} requests are already waiting for rebalances; try again later`;
    throw new BrokerError("COORDINATOR_NOT_AVAILABLE", text);
  }

  #step<T>(group: ClassicGroup, run: () => T): T {
    try {
      return run();
    } finally {
      this.#carryOutEffects(group);
      this.#scheduleOrForget(group);
    }
  }

  #scheduleOrForget(group: ClassicGroup): void {
    if (group.state === "Dead") return;
    const needsNothing =
      group.isEmpty &&
      group.members.size === 0 &&
      !group.isWriting &&
      group.rewriteMs === Number.POSITIVE_INFINITY;
    if (needsNothing) {
      this.#remove(group);
      return;
    }
    this.#deadlines.schedule(group);
    if (this.hasDeadlines) this.#context.pacedClock.run();
  }

  #carryOutEffects(group: ClassicGroup): void {
    for (const effect of group.takeEffects()) {
      if (effect.kind === "write") {
        this.#write(group, effect);
        continue;
      }
      const waiting = this.#waiting.get(effect.token);
      this.#waiting.delete(effect.token);
      waiting?.resolve(effect.reply);
    }
  }

  #write(group: ClassicGroup, { value, number }: Extract<Effect, { kind: "write" }>): void {
    const { groupId } = group;
    const written = this.#store.propose(() => ({
      records: [{ kind: "classicGroup", groupId, value }],
      reply: undefined,
    }));
    // After a new leadership, or if the group was recreated, this is a different object.
    const isCurrent = (): boolean => this.#groups.get(groupId) === group;
    written.then(
      () => {
        if (!isCurrent()) return;
        if (value.members.length > 0) this.#context.metrics.countRebalance();
        this.#step(group, () => writeCommitted(group, number, this.#time()));
      },
      (error: unknown) => {
        if (!(error instanceof BrokerError)) throw error;
        if (!isCurrent()) return;
        this.#step(group, () => writeFailed(group, { number, errorCode: error.code }, this.#time()));
      },
    );
  }
}

function unknownGroup(groupId: string, memberId: string): BrokerError {
  const text = `there is no group "${groupId}" with a member "${memberId}"; the member must rejoin`;
  return new BrokerError("UNKNOWN_MEMBER_ID", text);
}
