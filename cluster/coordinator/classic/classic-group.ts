// core: a group of the classic protocol, as its coordinator knows it: the members, who waits for what, and
// the state of the rebalance. This file keeps the facts; join.ts, sync.ts and rebalance.ts change the state.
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
  /** Of the paced clock, for deadlines. */
  readonly nowMs: number;
  /** Unix ms, for records. */
  readonly wallMs: number;
}

/** As Kafka's tools name the states. */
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
  /** Its JoinGroup that waits for a reply. */
  joining: { readonly token: Token; readonly apiVersion: number } | null = null;
  /** Its SyncGroup that waits for a reply. */
  syncing: Token | null = null;
  /** It was never in a generation, so its client may have given up waiting for the first reply. */
  isNew = false;
  /** It is known from the log only: this coordinator has had no request from it. */
  isSilentSinceLoad = false;
  /** Its session ends then. */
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

  /** While a member waits for a reply it may send nothing else, so its session does not end. */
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
  /** Member ids that were given out and with which no client has joined yet, with their deadlines. */
  readonly pendingMembers = new Map<string, number>();
  /** Members of this generation that have not sent SyncGroup. */
  readonly unsynced = new Set<string>();

  /** While members join: when the generation starts without the others. */
  joinDeadlineMs = Number.POSITIVE_INFINITY;
  /**
   * Only while the first members of an empty group join. `leftMs`: how much longer it may wait for more
   * members; `hasGrown`: a member joined since the wait began.
   */
  initialWait: { leftMs: number; hasGrown: boolean } | null = null;
  /** When members that have not sent SyncGroup are removed. */
  syncDeadlineMs = Number.POSITIVE_INFINITY;
  /** When the record of an empty group is written again, because the log refused it. */
  rewriteMs = Number.POSITIVE_INFINITY;
  /** No deadline of the group is earlier. */
  dueMs = Number.POSITIVE_INFINITY;

  /** The number of the last record that was proposed, and of the last one that is committed or has failed. */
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

  /** No one is or will be a member, as far as is known. */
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

  /** Call it for every new deadline. */
  addDeadline(deadlineMs: number): void {
    if (deadlineMs < this.dueMs) this.dueMs = deadlineMs;
  }

  /** The longest one of all members. */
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
   * Finds the member that sent a request. `generation`: as the request says; null: it says none. Throws
   * UNKNOWN_MEMBER_ID, and FENCED_INSTANCE_ID when another member id has taken over the instance id.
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
   * Usually the member id that is not in the group is the older one, and is fenced. But the last coordinator
   * may have given it to the instance in a generation that never reached the log. Then the member has to join
   * again: fencing would stop the only process with this instance id.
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

  /** `member` with its kind: `member "a"`. */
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

  /** Of the protocols that all members support, the one that most members prefer. Null: there is none. */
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

  /** Null: unknown, because the members are no consumers, or are in a rebalance. */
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
