// core: the share sessions of a broker, one for each group and member. A session orders the member's
// requests and remembers its partitions. It ends with the connection that opened it.

import type { MemoryHold } from "../../base/memory-budget.ts";
import type { CancelSignal } from "../../proto/broker-api.ts";
import { BrokerError } from "../../proto/errors.ts";
import type { PartitionId } from "../../proto/peer/peer-api.ts";
import { closingEpoch, partitionKey } from "../../proto/share.ts";

const sessionBytes = 512;
const partitionBytes = 160;
const epochMax = 2 ** 31 - 1;

export interface SessionOwner {
  readonly groupId: string;
  readonly memberId: string;
}

export interface ShareSession extends SessionOwner {
  /** By `partitionKey`, in the order in which they are read. */
  readonly partitions: Map<string, PartitionId>;
  isOpen: boolean;
  nextEpoch: number;
  stopWatching: () => void;
}

const keyOf = ({ groupId, memberId }: SessionOwner): string => `${memberId.length} ${memberId}${groupId}`;

export class ShareSessions {
  readonly #sessions = new Map<string, ShareSession>();
  readonly #countsByGroup = new Map<string, number>();
  readonly #sessionsMax: number;
  readonly #hold: MemoryHold;
  readonly #release: (owner: SessionOwner) => void;
  #bytes = 0;

  /** `release` ends the locks of a member. */
  constructor(sessionsMax: number, hold: MemoryHold, release: (owner: SessionOwner) => void) {
    this.#sessionsMax = sessionsMax;
    this.#hold = hold;
    this.#release = release;
  }

  get size(): number {
    return this.#sessions.size;
  }

  countOf(groupId: string): number {
    return this.#countsByGroup.get(groupId) ?? 0;
  }

  /** Replaces an earlier session of the member, and keeps its locks. Throws SHARE_SESSION_LIMIT_REACHED. */
  open(owner: SessionOwner, connection: CancelSignal): ShareSession {
    const earlier = this.#sessions.get(keyOf(owner));
    if (earlier !== undefined) this.#remove(earlier);
    if (this.size >= this.#sessionsMax) {
      const text = `this broker has ${this.size} share sessions; raise group.share.max.share.sessions`;
      throw new BrokerError("SHARE_SESSION_LIMIT_REACHED", text);
    }
    const stopWatching = (): void => {};
    const session: ShareSession = {
      ...owner,
      partitions: new Map(),
      isOpen: true,
      nextEpoch: 1,
      stopWatching,
    };
    this.#sessions.set(keyOf(owner), session);
    this.#countsByGroup.set(owner.groupId, this.countOf(owner.groupId) + 1);
    this.#addBytes(sessionBytes);
    session.stopWatching = connection.onCancel(() => this.close(session));
    return session;
  }

  /** Counts a further request. Throws SHARE_SESSION_NOT_FOUND, INVALID_SHARE_SESSION_EPOCH. */
  advance(owner: SessionOwner, epoch: number): ShareSession {
    const session = this.#sessions.get(keyOf(owner));
    if (session === undefined)
      throw new BrokerError("SHARE_SESSION_NOT_FOUND", "this member has no share session; open a new one");
    if (epoch === closingEpoch) return session;
    if (epoch !== session.nextEpoch) {
      const text = `the share session expects epoch ${session.nextEpoch}, not ${epoch}; open a new one`;
      throw new BrokerError("INVALID_SHARE_SESSION_EPOCH", text);
    }
    session.nextEpoch = epoch === epochMax ? 1 : epoch + 1;
    return session;
  }

  /** Throws SHARE_SESSION_LIMIT_REACHED, and drops the session, rather than take the windows' memory. */
  update(session: ShareSession, added: readonly PartitionId[], forgotten: readonly PartitionId[]): void {
    if (!session.isOpen) return;
    const { partitions } = session;
    const { size } = partitions;
    for (const at of added)
      partitions.set(partitionKey(at), { topicId: at.topicId, partition: at.partition });
    for (const at of forgotten) partitions.delete(partitionKey(at));
    this.#addBytes(partitionBytes * (partitions.size - size));
    if (partitions.size <= size || this.#bytes <= this.#hold.share.bytes / 2) return;
    this.#remove(session);
    const text = "this broker has no memory for further share sessions; raise ottla.memory.budget.bytes";
    throw new BrokerError("SHARE_SESSION_LIMIT_REACHED", text);
  }

  close(session: ShareSession): void {
    if (!session.isOpen) return;
    this.#remove(session);
    this.#release(session);
  }

  #remove(session: ShareSession): void {
    session.isOpen = false;
    session.stopWatching();
    this.#sessions.delete(keyOf(session));
    const count = this.countOf(session.groupId) - 1;
    if (count > 0) this.#countsByGroup.set(session.groupId, count);
    else this.#countsByGroup.delete(session.groupId);
    this.#addBytes(-sessionBytes - partitionBytes * session.partitions.size);
  }

  #addBytes(bytes: number): void {
    this.#bytes += bytes;
    this.#hold.add(bytes);
  }
}
