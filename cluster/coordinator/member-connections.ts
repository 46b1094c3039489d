// core: decides from the connections of one group's members which of them have crashed.
//
// A member has crashed if all its connections have ended the way they do when a process exits, and another
// member has then stayed connected for a whole grace period. Everything else is left to the session timeout:
//
// - A reset, or a close by the broker, says nothing about the process, whose thread may be blocked.
// - Without another member, the coordinator may be unreachable, and nobody waits for the partitions.
// - A member that loses its connections and returns shows that they are being cut, as by a proxy's restart.
//   This excuses all members that are disconnected then, or within a grace period afterwards.
//
// Ottla's client closes a connection when a request times out, and a process that dies with a response unread
// resets it. So that client holds an idle presence connection, and only the end of that one counts.
//
// Nothing here is stored: a new coordinator knows no connections, and so removes nobody early.

export interface MemberRequest {
  readonly memberId: string;
  readonly kind: "join" | "presence" | "other";
  /** What the member asks for. 0: the session timeout. Negative: it is not Ottla's client. */
  readonly graceMs?: number;
}

interface Member<Connection> {
  readonly connections: Set<Connection>;
  /** It has joined through this coordinator, and may crash before it has a presence connection. */
  readonly isNewcomer: boolean;
  /** 0 until a request states it. */
  graceMs: number;
  presence: { readonly connection: Connection; isClosedByClient: boolean } | null;
  /** When it became connected or disconnected. */
  sinceMs: number;
}

export class MemberConnections<Connection> {
  readonly #members = new Map<string, Member<Connection>>();
  /** The disconnected members that may have crashed, with their grace periods. */
  readonly #suspects = new Map<string, number>();
  readonly #graceOf: (memberId: string, requestedMs: number) => number;
  #lastReturnMs = Number.NEGATIVE_INFINITY;

  /** `graceOf` returns the grace period that is in force for a member, or 0 if it has none. */
  constructor(graceOf: (memberId: string, requestedMs: number) => number) {
    this.#graceOf = graceOf;
  }

  get hasSuspects(): boolean {
    return this.#suspects.size > 0;
  }

  heard({ memberId, kind, graceMs }: MemberRequest, connection: Connection, nowMs: number): void {
    let member = this.#members.get(memberId);
    if (member === undefined) {
      const isNewcomer = kind === "join";
      member = { connections: new Set(), isNewcomer, graceMs: 0, presence: null, sinceMs: nowMs };
      this.#members.set(memberId, member);
    } else if (member.connections.size === 0) {
      member.sinceMs = nowMs;
      if (member.presence !== null) member.presence.isClosedByClient = false;
      this.#excuseAll(nowMs);
    } else if (kind === "presence" && member.presence && !member.connections.has(member.presence.connection))
      this.#excuseAll(nowMs);
    member.connections.add(connection);
    member.graceMs = graceMs ?? member.graceMs;
    if (kind === "presence") member.presence = { connection, isClosedByClient: false };
  }

  /** A live member has replaced its presence connection, or all of its connections. */
  #excuseAll(nowMs: number): void {
    this.#lastReturnMs = nowMs;
    this.#suspects.clear();
  }

  closed(memberId: string, connection: Connection, isClosedByClient: boolean, nowMs: number): void {
    const member = this.#members.get(memberId);
    if (member === undefined || !member.connections.delete(connection)) return;
    const { presence, isNewcomer } = member;
    if (presence?.connection === connection) presence.isClosedByClient = isClosedByClient;
    if (member.connections.size > 0) return;
    member.sinceMs = nowMs;
    const hasExited = presence?.isClosedByClient ?? (isClosedByClient && (isNewcomer || member.graceMs < 0));
    const graceMs = hasExited ? this.#graceOf(memberId, member.graceMs) : 0;
    if (graceMs > 0 && nowMs - this.#lastReturnMs >= graceMs) this.#suspects.set(memberId, graceMs);
  }

  needsPresence(memberId: string): boolean {
    const member = this.#members.get(memberId);
    if (member === undefined || member.graceMs <= 0) return false;
    if (member.presence !== null && member.connections.has(member.presence.connection)) return false;
    return this.#graceOf(memberId, member.graceMs) > 0;
  }

  forget(memberId: string): void {
    this.#members.delete(memberId);
    this.#suspects.delete(memberId);
  }

  /** The ids of the members whose grace period is over. */
  crashed(nowMs: number): string[] {
    let reachableSinceMs = Number.POSITIVE_INFINITY;
    for (const { connections, sinceMs } of this.#members.values())
      if (connections.size > 0) reachableSinceMs = Math.min(reachableSinceMs, sinceMs);
    return [...this.#suspects].flatMap(([memberId, graceMs]) => {
      const startMs = Math.max(reachableSinceMs, this.#members.get(memberId)!.sinceMs);
      return nowMs - startMs >= graceMs ? [memberId] : [];
    });
  }
}

/** The grace period that is in force for a member; 0 if only its session timeout applies. */
export function disconnectGraceOf(facts: {
  /** As in `MemberRequest`. */
  readonly requestedMs: number;
  /** Null if the group has no setting of its own. */
  readonly groupMs: number | null;
  readonly brokerMs: number;
  /** Static members expect to outlast a restart, and other kinds of group may use the session as a lease. */
  readonly isDynamicConsumer: boolean;
}): number {
  const { requestedMs, groupMs, brokerMs, isDynamicConsumer } = facts;
  if (requestedMs === 0 || groupMs === 0) return 0;
  if (requestedMs > 0) return Math.max(requestedMs, groupMs ?? 0);
  return isDynamicConsumer ? (groupMs ?? brokerMs) : 0;
}
