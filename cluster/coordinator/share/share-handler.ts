// shell: serves the share groups of one shard: proposes what their drafts decide, and keeps the members'
// session timers. All requests reject with BrokerError.

import type { CancelSignal, RequestContext } from "../../../proto/broker-api.ts";
import { BrokerError } from "../../../proto/errors.ts";
import type { RequestOf } from "../../../proto/kafka/apis.ts";
import type { ShareSyncRequest, ShareSyncResult } from "../../../proto/peer/peer-api.ts";
import { closingEpoch, partitionKey } from "../../../proto/share.ts";
import {
  hasShareExtensions,
  type ShareGroupSettings,
  shareGroupSettings,
} from "../../metadata/group-configs.ts";
import type { ClassicHandler } from "../classic/classic-handler.ts";
import { MemberTimers } from "../consumer/member-timers.ts";
import { heartbeatIntervalFor } from "../coordinator-settings.ts";
import type { GroupContext, GroupStore } from "../group-store.ts";
import { emptyShareGroup, type ShareGroupImage } from "../state/share-image.ts";
import { assignShares } from "./assignor.ts";
import { type HeartbeatResult, ShareDraft, type ShareTarget } from "./share-draft.ts";
import { decideSync } from "./states.ts";

const retryExpiryMs = 1_000;
const reconnectMs = 3_000;

interface CachedTarget extends ShareTarget {
  readonly computedMs: number;
}

export class ShareHandler {
  readonly #store: GroupStore;
  readonly #classic: ClassicHandler;
  readonly #context: GroupContext;
  /** For groups with members. Any coordinator computes the same, so assignments need no record. */
  readonly #targets = new Map<string, CachedTarget>();
  /** Each function stops watching the connection of a member's last heartbeat. */
  readonly #watches = new Map<string, () => void>();
  #timers = new MemberTimers();
  #mayHavePages = false;

  constructor(store: GroupStore, classic: ClassicHandler, context: GroupContext) {
    this.#store = store;
    this.#classic = classic;
    this.#context = context;
  }

  load(): void {
    for (const { groupId, share } of this.#store.groups()) {
      for (const memberId of share?.members.keys() ?? []) this.#updateTimer(groupId, memberId);
      if (share?.pages.size) this.#mayHavePages = true;
    }
    if (this.#mayHavePages) this.#context.clock.endOfTurn(() => this.foldPages());
  }

  unload(): void {
    this.#timers = new MemberTimers();
    this.#targets.clear();
    for (const stop of this.#watches.values()) stop();
    this.#watches.clear();
  }

  get memberCount(): number {
    return this.#timers.sessionCount;
  }

  get hasDeadlines(): boolean {
    return !this.#timers.isEmpty;
  }

  tick(): void {
    for (;;) {
      const expired = this.#timers.takeExpired(this.#context.pacedClock.nowMs);
      if (expired === null) return;
      const { groupId, memberId } = expired;
      this.change(groupId, (draft) => draft.removeMember(memberId)).catch(ignoreRefusal);
      // The member is still there if the log refused its removal.
      this.#updateTimer(groupId, memberId, retryExpiryMs);
    }
  }

  /** Share groups never expire, but the states of deleted topics do. */
  async dropDeletedTopics(): Promise<void> {
    for (const { groupId, share } of [...this.#store.groups()])
      if (share?.states.keys().some((topicId) => !this.#context.image().topics.has(topicId)))
        await this.change(groupId, (draft) => draft.dropDeletedTopics()).catch(ignoreRefusal);
  }

  /** After a downgrade, an older release may take over, which would take delayed records for finished. */
  foldPages(): void {
    if (!this.#mayHavePages || hasShareExtensions(this.#context.image())) return;
    for (const { groupId, share } of [...this.#store.groups()]) {
      if (!share?.pages.size) continue;
      for (const at of share.states.values().flatMap((states) => states.values()))
        if (share.pages.has(partitionKey(at)))
          this.change(groupId, (draft) => draft.foldPages(at.topicId, at.partition)).catch(ignoreRefusal);
    }
  }

  /** Reflects committed records only. */
  find(groupId: string): ShareGroupImage | undefined {
    return this.#store.committed.get(groupId)?.share;
  }

  has(groupId: string): boolean {
    return this.#store.group(groupId)?.share !== undefined;
  }

  async heartbeat(
    request: RequestOf<"ShareGroupHeartbeat">,
    { clientId, clientHost, signal }: Pick<RequestContext, "clientId" | "clientHost" | "signal">,
  ): Promise<HeartbeatResult & { readonly heartbeatIntervalMs: number }> {
    const { groupId, memberId } = request;
    const { heartbeatIntervalMs, sessionTimeoutMs, assignmentIntervalMs } = this.#settingsOf(groupId);
    const times = {
      consumerHeartbeatIntervalMs: heartbeatIntervalMs,
      consumerSessionTimeoutMs: sessionTimeoutMs,
    };
    const intervalMs = heartbeatIntervalFor(times, this.#context.memberCount());
    const nowMs = this.#context.clock.monotonicMs();
    let cached = this.#targets.get(groupId);
    const target = (group: ShareGroupImage, isUrgent: boolean): ShareTarget => {
      const isDue =
        cached?.epoch !== group.epoch && nowMs - (cached?.computedMs ?? 0) >= assignmentIntervalMs;
      if (cached === undefined || isUrgent || isDue)
        cached = {
          epoch: group.epoch,
          assignments: assignShares(group, this.#context.image()),
          computedMs: nowMs,
        };
      return cached;
    };
    const { groupSizeMax } = this.#context.settings.share;
    const result = await this.change(
      groupId,
      (draft) => draft.heartbeat(request, { clientId, clientHost, groupSizeMax, target }),
      () => {
        if (cached !== undefined) this.#targets.set(groupId, cached);
        this.#updateTimer(groupId, memberId);
        if (request.memberEpoch !== closingEpoch)
          this.#watch(groupId, memberId, signal, Math.min(sessionTimeoutMs, intervalMs + reconnectMs));
      },
    );
    return { ...result, heartbeatIntervalMs: intervalMs };
  }

  /** Decides at once, and resolves when the changes are committed. */
  change<Reply>(
    groupId: string,
    decide: (draft: ShareDraft) => Reply,
    appended = (): void => {},
  ): Promise<Reply> {
    return this.#store.proposeWithin(this.#context.settings.offsetsCommitTimeoutMs, (groups) => {
      const group = groups.get(groupId);
      if (group?.share === undefined && (group !== null || this.#classic.find(groupId) !== null)) {
        const text = `group "${groupId}" is not a share group; choose another id, or delete that group`;
        throw new BrokerError("GROUP_ID_NOT_FOUND", text);
      }
      const draft = new ShareDraft(
        groupId,
        group?.share,
        this.#context.image(),
        this.#store.log.logEndOffset,
      );
      return { reply: decide(draft), records: draft.records, appended };
    });
  }

  sync({ groupId, states }: ShareSyncRequest): Promise<ShareSyncResult[]> {
    const results = this.#store.proposeWithin(this.#context.settings.offsetsCommitTimeoutMs, (groups) =>
      decideSync(groupId, groups.get(groupId)?.share ?? emptyShareGroup, states),
    );
    if (states.every(({ pages }) => pages.length === 0)) return results;
    this.#mayHavePages = true;
    // The leader may not have heard of a downgrade yet.
    this.foldPages();
    return results;
  }

  #settingsOf(groupId: string): ShareGroupSettings {
    return shareGroupSettings(this.#context.image(), groupId, this.#context.settings.share);
  }

  /**
   * Shortens the session once the member's connection has closed, so that a crashed worker's partitions do
   * not wait for the whole timeout. A live member that is removed just joins again, and keeps its locks.
   */
  #watch(groupId: string, memberId: string, connection: CancelSignal, graceMs: number): void {
    const stop = connection.onCancel(() => this.#updateTimer(groupId, memberId, graceMs));
    this.#watches.set(JSON.stringify([groupId, memberId]), stop);
  }

  /** Restarts the session of a member, or forgets one that has left. */
  #updateTimer(
    groupId: string,
    memberId: string,
    afterMs = this.#settingsOf(groupId).sessionTimeoutMs,
  ): void {
    const { pacedClock } = this.#context;
    const { members } = this.#store.group(groupId)?.share ?? emptyShareGroup;
    const key = JSON.stringify([groupId, memberId]);
    this.#watches.get(key)?.();
    this.#watches.delete(key);
    if (members.size === 0) this.#targets.delete(groupId);
    const kind = members.has(memberId) ? "session" : "cancelAll";
    this.#timers.change(groupId, { kind, memberId, afterMs }, pacedClock.nowMs);
    if (this.hasDeadlines) pacedClock.run();
  }
}

function ignoreRefusal(error: unknown): void {
  if (!(error instanceof BrokerError)) throw error;
}
