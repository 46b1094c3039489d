// shell: watches the connections of the members of one shard's classic and consumer groups, and removes the
// members that have crashed. member-connections.ts has the rule.
import type { ClientConnection } from "../../proto/broker-api.ts";
import { consumerProtocolType } from "../../proto/kafka/consumer-protocol.ts";
import { groupDisconnectGraceMs } from "../metadata/group-configs.ts";
import type { ClassicHandler } from "./classic/classic-handler.ts";
import type { ConsumerHandler } from "./consumer/consumer-handler.ts";
import type { GroupContext, GroupStore } from "./group-store.ts";
import { disconnectGraceOf, MemberConnections, type MemberRequest } from "./member-connections.ts";

/** How often members that have left are forgotten. */
const sweepMs = 1_000;
/** Beyond this, a member's oldest connection is no longer watched. */
const connectionsPerMemberMax = 8;

interface WatchedGroup {
  readonly groupId: string;
  readonly connections: MemberConnections<ClientConnection>;
  /** By member id: the functions that stop watching each of its connections. */
  readonly watches: Map<string, Map<ClientConnection, () => void>>;
}

interface Handlers {
  readonly store: GroupStore;
  readonly classic: ClassicHandler;
  readonly consumer: ConsumerHandler;
}

export class CrashWatch {
  readonly #shard: Handlers;
  readonly #context: GroupContext;
  readonly #groups = new Map<string, WatchedGroup>();
  readonly #withSuspects = new Set<WatchedGroup>();
  #sweptMs = 0;

  constructor(shard: Handlers, context: GroupContext) {
    this.#shard = shard;
    this.#context = context;
  }

  get hasDeadlines(): boolean {
    return this.#groups.size > 0;
  }

  /** Called when the leadership ends. */
  unload(): void {
    for (const group of this.#groups.values())
      for (const memberId of group.watches.keys()) this.#forget(group, memberId);
  }

  /** Notes the connection of a request. Returns false if its sender is not in the group. */
  heard(groupId: string, request: MemberRequest, connection: ClientConnection | undefined): boolean {
    const { memberId } = request;
    if (this.#kindOf(groupId, memberId) === null) return false;
    if (connection === undefined || connection.cancelled) return true;
    const { pacedClock } = this.#context;
    pacedClock.run();
    const group = this.#groups.get(groupId) ?? this.#add(groupId);
    // A presence connection must not take the place of one that a client needs for its work.
    const lacksRoom = (request.graceMs ?? 0) > 0 && connection.isCrowded();
    group.connections.heard(lacksRoom ? { ...request, graceMs: 0 } : request, connection, pacedClock.nowMs);
    if (!group.watches.get(memberId)?.has(connection)) this.#watch(group, memberId, connection);
    return true;
  }

  needsPresence(groupId: string, memberId: string): boolean {
    return this.#groups.get(groupId)?.connections.needsPresence(memberId) ?? false;
  }

  tick(): void {
    const { nowMs } = this.#context.pacedClock;
    if (nowMs - this.#sweptMs >= sweepMs) {
      this.#sweptMs = nowMs;
      for (const group of this.#groups.values())
        for (const memberId of group.watches.keys())
          if (this.#kindOf(group.groupId, memberId) === null) this.#forget(group, memberId);
    }
    for (const group of this.#withSuspects) {
      for (const memberId of group.connections.crashed(nowMs)) this.#remove(group, memberId);
      if (!group.connections.hasSuspects) this.#withSuspects.delete(group);
    }
  }

  #add(groupId: string): WatchedGroup {
    const connections = new MemberConnections<ClientConnection>((memberId, requestedMs) =>
      disconnectGraceOf({
        requestedMs,
        groupMs: groupDisconnectGraceMs(this.#context.image(), groupId),
        brokerMs: this.#context.settings.disconnectGraceMs,
        isDynamicConsumer: this.#kindOf(groupId, memberId) === "dynamicConsumer",
      }),
    );
    const group: WatchedGroup = { groupId, connections, watches: new Map() };
    this.#groups.set(groupId, group);
    return group;
  }

  #watch(group: WatchedGroup, memberId: string, connection: ClientConnection): void {
    const watches = group.watches.get(memberId) ?? new Map<ClientConnection, () => void>();
    group.watches.set(memberId, watches);
    const end = (ended: ClientConnection): void => {
      watches.get(ended)?.();
      watches.delete(ended);
      group.connections.closed(memberId, ended, ended.isClosedByClient, this.#context.pacedClock.nowMs);
      if (group.connections.hasSuspects) this.#withSuspects.add(group);
    };
    const stop = connection.onCancel(() => end(connection));
    watches.set(connection, stop);
    if (watches.size > connectionsPerMemberMax) end(watches.keys().next().value!);
  }

  #forget(group: WatchedGroup, memberId: string): void {
    for (const stop of group.watches.get(memberId)?.values() ?? []) stop();
    group.watches.delete(memberId);
    group.connections.forget(memberId);
    if (group.watches.size > 0) return;
    this.#groups.delete(group.groupId);
    this.#withSuspects.delete(group);
  }

  #remove(group: WatchedGroup, memberId: string): void {
    const { groupId } = group;
    const { classic, consumer } = this.#shard;
    this.#forget(group, memberId);
    if (this.#kindOf(groupId, memberId) === null) return;
    (consumer.hasGroup(groupId) ? consumer : classic).removeCrashed(groupId, memberId);
  }

  /** Null if the group has no such member. */
  #kindOf(groupId: string, memberId: string): "dynamicConsumer" | "other" | null {
    const { store, classic } = this.#shard;
    const consumer = store.group(groupId)?.consumer?.members.get(memberId);
    if (consumer !== undefined) return consumer.instanceId === null ? "dynamicConsumer" : "other";
    const group = classic.findActive(groupId);
    const member = group?.members.get(memberId);
    if (group === null || (member === undefined && !group.pendingMembers.has(memberId))) return null;
    return group.protocolType === consumerProtocolType && !member?.isStatic ? "dynamicConsumer" : "other";
  }
}
