// core: a group of the classic protocol, as its coordinator knows it: the members, their pending requests,
// and the state of the rebalance. This file holds the data; join.ts, sync.ts and rebalance.ts change the
// state.
//
//            first join                  all joined, or time is up            leader's assignment committed
//   Empty --------------> PreparingRebalance ---------------> CompletingRebalance ---------------> Stable
//     ^                     ^     ^                                | join, leave, expiry             |
//     |  no member joined   |     +--------------------------------+                                 |
//     +---------------------+------------------------------- join, leave, expiry --------------------+
//
// The log has only the stable and the empty generations. A new coordinator starts with the last one of them,
// and with new sessions.
import { assert } from "../../../base/assert.ts";
import { BrokerError } from "../../../proto/errors.ts";
import type { ResponseOf } from "../../../proto/kafka/apis.ts";
import { consumerProtocolType, decodeSubscription } from "../../../proto/kafka/consumer-protocol.ts";
import type { CoordinatorSettings } from "../coordinator-settings.ts";
import type { ClassicGroupImage, ClassicMemberImage } from "../state/group-image.ts";

/** The time of one step: a request, a deadline, or the result of a write. */
export interface DecisionTime {
  /** Paced clock time, for deadlines. */
  readonly nowMs: number;
  /** Unix ms, for records. */
  readonly wallMs: number;
}

/** The states, under the names that Kafka's tools use. */
type ClassicState = "Empty" | "PreparingRebalance" | "CompletingRebalance" | "Stable" | "Dead";

export type JoinReply = Omit<ResponseOf<"JoinGroup">, "throttleTimeMs">;
export type SyncReply = Omit<ResponseOf<"SyncGroup">, "throttleTimeMs">;

/** Identifies a request that waits for its reply. */
export type Token = number;

/** What the handler does after a step. */
export type Effect =
  | { readonly kind: "joined"; readonly token: Token; readonly reply: JoinReply }
  | { readonly kind: "synced"; readonly token: Token; readonly reply: SyncReply }
  /** Write the group to the log. Then call `writeCommitted` or `writeFailed` with the number. */
  | { readonly kind: "write"; readonly value: ClassicGroupImage; readonly number: number };

export interface Protocol {
  readonly name: string;
  readonly metadata: Uint8Array;
}

const noBytes = new Uint8Array(0);

export class ClassicMember {
  memberId: string;
  readonly groupInstanceId: string | null;
  clientId: string;
  clientHost: string;
  rebalanceTimeoutMs: number;
  sessionTimeoutMs: number;
  /** The preferred one first. */
  protocols: readonly Protocol[];
  assignment: Uint8Array = noBytes;
  /** The member's pending JoinGroup request. */
  joining: { readonly token: Token; readonly apiVersion: number } | null = null;
  /** The member's pending SyncGroup request. */
  syncing: Token | null = null;
  /**
   * True if the member has never been in a generation. Its client may have given up waiting for the first
   * reply.
   */
  isNew = false;
  /** True if the member is known only from the log, and has sent no request to this coordinator. */
  isSilentSinceLoad = false;
  /** When the member's session expires. */
  deadlineMs = Number.POSITIVE_INFINITY;

  constructor(options: {
    memberId: string;
    groupInstanceId: string | null;
    clientId: string;
    clientHost: string;
    rebalanceTimeoutMs: number;
    sessionTimeoutMs: number;
    protocols: readonly Protocol[];
  }) {
    this.memberId = options.memberId;
    this.groupInstanceId = options.groupInstanceId;
    this.clientId = options.clientId;
    this.clientHost = options.clientHost;
    this.rebalanceTimeoutMs = options.rebalanceTimeoutMs;
    this.sessionTimeoutMs = options.sessionTimeoutMs;
    this.protocols = options.protocols;
  }

  static fromImage(image: ClassicMemberImage, protocol: string | null): ClassicMember {
    const { subscription, assignment, ...facts } = image;
    const protocols = protocol === null ? [] : [{ name: protocol, metadata: subscription }];
    const member = new ClassicMember({ ...facts, protocols });
    member.assignment = assignment;
    member.isSilentSinceLoad = true;
    return member;
  }

  toImage(protocol: string): ClassicMemberImage {
    return {
      memberId: this.memberId,
      groupInstanceId: this.groupInstanceId,
      clientId: this.clientId,
      clientHost: this.clientHost,
      rebalanceTimeoutMs: this.rebalanceTimeoutMs,
      sessionTimeoutMs: this.sessionTimeoutMs,
      subscription: this.metadataFor(protocol),
      assignment: this.assignment,
    };
  }

  get isStatic(): boolean {
    return this.groupInstanceId !== null;
  }

  /**
   * A member that is waiting for a reply may be unable to send anything else, so its session does not expire.
   */
  get isWaiting(): boolean {
    return !this.isNew && (this.joining !== null || this.syncing !== null);
  }

  supports(protocol: string): boolean {
    return this.protocols.some(({ name }) => name === protocol);
  }

  /** Empty if the member does not support the protocol. */
  metadataFor(protocol: string): Uint8Array {
    return this.protocols.find(({ name }) => name === protocol)?.metadata ?? noBytes;
  }

  hasSameProtocols(protocols: readonly Protocol[]): boolean {
    return (
      protocols.length === this.protocols.length &&
      protocols.every(({ name, metadata }, index) => {
        const own = this.protocols[index]!;
        return own.name === name && equalBytes(own.metadata, metadata);
      })
    );
  }
}

export function equalBytes(one: Uint8Array, other: Uint8Array): boolean {
  return one.length === other.length && one.every((byte, index) => byte === other[index]);
}

export class ClassicGroup {
  readonly groupId: string;
  readonly settings: CoordinatorSettings;
  state: ClassicState = "Empty";
  stateSinceMs: number;
  generation = 0;
  /** The generation that the log had when this coordinator loaded it. */
  loadedGeneration = 0;
  protocolType: string | null = null;
  protocol: string | null = null;
  leader: string | null = null;
  readonly members = new Map<string, ClassicMember>();
  /** Member ids by group instance id. */
  readonly staticMembers = new Map<string, string>();
  /** Member ids that were handed out but not yet used to join, with their deadlines. */
  readonly pendingMembers = new Map<string, number>();
  /** Members of this generation that have not sent SyncGroup. */
  readonly unsynced = new Set<string>();

  /** During the join phase: when the generation starts without the missing members. */
  joinDeadlineMs = Number.POSITIVE_INFINITY;
  /**
   * Set only while the first members of an empty group join. `leftMs` is how much longer the group may wait
   * for more members. `hasGrown` is true if a member has joined since the wait began.
   */
  initialWait: { leftMs: number; hasGrown: boolean } | null = null;
  /** When members that have not sent SyncGroup are removed. */
  syncDeadlineMs = Number.POSITIVE_INFINITY;
  /** When to retry writing the record of an empty group, after the log refused it. */
  rewriteMs = Number.POSITIVE_INFINITY;
  /** A lower bound for all deadlines of the group. */
  dueMs = Number.POSITIVE_INFINITY;

  /** The numbers of the last record that was proposed, and of the last one that was committed or failed. */
  lastWrite = 0;
  lastSettledWrite = 0;
  /** The record with the leader's assignment, until it is committed or has failed. */
  assignmentWrite: number | null = null;
  /** Replies that are sent once the record with that number is committed. */
  readonly afterWrite = new Map<number, Extract<Effect, { kind: "joined" }>>();
  #effects: Effect[] = [];

  constructor(groupId: string, wallMs: number, settings: CoordinatorSettings) {
    this.groupId = groupId;
    this.stateSinceMs = wallMs;
    this.settings = settings;
  }

  /** The session of every member begins at `nowMs`. */
  static load(
    groupId: string,
    image: ClassicGroupImage,
    nowMs: number,
    settings: CoordinatorSettings,
  ): ClassicGroup {
    const group = new ClassicGroup(groupId, image.stateSinceMs, settings);
    group.generation = image.generation;
    group.loadedGeneration = image.generation;
    group.protocolType = image.protocolType === "" ? null : image.protocolType;
    group.protocol = image.protocol;
    group.leader = image.leader;
    for (const member of image.members) group.add(ClassicMember.fromImage(member, image.protocol));
    group.state = group.members.size === 0 ? "Empty" : "Stable";
    for (const member of group.members.values()) group.renewSession(member, nowMs);
    return group;
  }

  toImage(): ClassicGroupImage {
    const { protocol } = this;
    return {
      protocolType: this.protocolType ?? "",
      generation: this.generation,
      protocol,
      leader: this.leader,
      stateSinceMs: this.stateSinceMs,
      members: protocol === null ? [] : [...this.members.values()].map((member) => member.toImage(protocol)),
    };
  }

  enter(state: ClassicState, wallMs: number): void {
    this.state = state;
    this.stateSinceMs = wallMs;
  }

  addEffect(effect: Effect): void {
    this.#effects.push(effect);
  }

  takeEffects(): Effect[] {
    const effects = this.#effects;
    if (effects.length > 0) this.#effects = [];
    return effects;
  }

  get isWriting(): boolean {
    return this.lastSettledWrite < this.lastWrite;
  }

  /** True if the group has neither members nor pending members. */
  get isEmpty(): boolean {
    return this.state === "Empty" && this.pendingMembers.size === 0;
  }

  // ---- Members ----

  add(member: ClassicMember): void {
    const { memberId, groupInstanceId } = member;
    assert(!this.members.has(memberId), `group ${this.groupId}: member ${memberId} was added twice`);
    this.members.set(memberId, member);
    if (groupInstanceId !== null) this.staticMembers.set(groupInstanceId, memberId);
    this.leader ??= memberId;
  }

  remove(member: ClassicMember): void {
    const { memberId, groupInstanceId } = member;
    this.members.delete(memberId);
    this.unsynced.delete(memberId);
    if (groupInstanceId !== null && this.staticMembers.get(groupInstanceId) === memberId)
      this.staticMembers.delete(groupInstanceId);
    if (this.leader === memberId) this.leader = [...this.members.keys()][0] ?? null;
  }

  /** A static member came back with a new member id. */
  changeMemberId(member: ClassicMember, memberId: string): void {
    const wasLeader = this.leader === member.memberId;
    const wasUnsynced = this.unsynced.has(member.memberId);
    this.remove(member);
    member.memberId = memberId;
    member.isSilentSinceLoad = false;
    this.add(member);
    if (wasLeader) this.leader = memberId;
    if (wasUnsynced) this.unsynced.add(memberId);
  }

  renewSession(member: ClassicMember, nowMs: number): void {
    member.deadlineMs = nowMs + member.sessionTimeoutMs;
    this.addDeadline(member.deadlineMs);
  }

  /** Must be called for every new deadline. */
  addDeadline(deadlineMs: number): void {
    if (deadlineMs < this.dueMs) this.dueMs = deadlineMs;
  }

  /** The longest timeout among the members. */
  get rebalanceTimeoutMs(): number {
    let longestMs = 0;
    for (const { rebalanceTimeoutMs } of this.members.values())
      longestMs = Math.max(longestMs, rebalanceTimeoutMs);
    return longestMs;
  }

  get haveAllJoined(): boolean {
    if (this.pendingMembers.size > 0) return false;
    for (const { joining } of this.members.values()) if (joining === null) return false;
    return true;
  }

  /**
   * Finds the member that sent a request. `generation` is the one in the request, or null if it has none.
   * Throws UNKNOWN_MEMBER_ID, or FENCED_INSTANCE_ID if another member id has taken over the instance id.
   */
  requireMember(memberId: string, groupInstanceId: string | null, generation: number | null): ClassicMember {
    if (groupInstanceId !== null) {
      const holder = this.staticMembers.get(groupInstanceId);
      if (holder === undefined) throw this.unknownMember(`instance "${groupInstanceId}"`);
      if (holder !== memberId) throw this.#wrongHolder(holder, memberId, groupInstanceId, generation);
    }
    const member = this.members.get(memberId);
    if (member === undefined) throw this.unknownMember(`member "${memberId}"`);
    member.isSilentSinceLoad = false;
    return member;
  }

  /**
   * Usually, the member id that is not in the group is the older one, and is fenced. But the previous
   * coordinator may have issued it in a generation that never reached the log. The member must then rejoin,
   * because fencing would stop the only process with this instance id.
   */
  #wrongHolder(
    holder: string,
    memberId: string,
    groupInstanceId: string,
    generation: number | null,
  ): BrokerError {
    const mayBeNewer = generation === null || generation > this.loadedGeneration;
    if (this.members.get(holder)!.isSilentSinceLoad && mayBeNewer)
      return this.unknownMember(`member "${memberId}"`);
    const text =
      `another process joined group "${this.groupId}" with the instance id "${groupInstanceId}" of member ` +
      `"${memberId}"; each process needs its own group.instance.id`;
    return new BrokerError("FENCED_INSTANCE_ID", text);
  }

  /** `member` includes its kind, as in `member "a"`. */
  unknownMember(member: string): BrokerError {
    const text = `group "${this.groupId}" has no ${member}: it left, or its session timed out`;
    return new BrokerError("UNKNOWN_MEMBER_ID", text);
  }

  // ---- Protocols ----

  /** Whether a member with these protocols can join. `except`: the member itself, if it is in the group. */
  accepts(protocolType: string, protocols: readonly Protocol[], except: string): boolean {
    if (protocolType === "" || protocols.length === 0) return false;
    if (this.members.size === 0) return true;
    if (this.protocolType !== protocolType) return false;
    const others = [...this.members.values()].filter(({ memberId }) => memberId !== except);
    return protocols.some(({ name }) => others.every((member) => member.supports(name)));
  }

  /**
   * Among the protocols that all members support, returns the one that most prefer, or null if there is none.
   */
  chooseProtocol(): string | null {
    const members = [...this.members.values()];
    const [first] = members;
    if (first === undefined) return null;
    const shared = first.protocols.filter(({ name }) => members.every((member) => member.supports(name)));
    const votes = new Map(shared.map(({ name }) => [name, 0]));
    for (const member of members) {
      const preferred = member.protocols.find(({ name }) => votes.has(name));
      if (preferred !== undefined) votes.set(preferred.name, votes.get(preferred.name)! + 1);
    }
    let chosen: string | null = null;
    for (const [name, count] of votes) if (chosen === null || count > votes.get(chosen)!) chosen = name;
    return chosen;
  }

  /** All members with their metadata, for the leader. */
  memberList(): JoinReply["members"] {
    const { protocol } = this;
    if (protocol === null) return [];
    return [...this.members.values()].map((member) => ({
      memberId: member.memberId,
      groupInstanceId: member.groupInstanceId,
      metadata: member.metadataFor(protocol),
    }));
  }

  /** Null if the topics are unknown, because the members are not consumers or a rebalance is in progress. */
  subscribedTopics(): ReadonlySet<string> | null {
    const { protocolType, protocol, state } = this;
    if (protocolType !== consumerProtocolType || protocol === null || state !== "Stable") return null;
    const topics = new Set<string>();
    for (const member of this.members.values()) {
      const subscription = decodeSubscription(member.metadataFor(protocol));
      if (subscription === null) return null;
      for (const topic of subscription.topics) topics.add(topic);
    }
    return topics;
  }
}
