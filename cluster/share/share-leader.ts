// shell: the share-partitions that this broker leads.
//
// A partition's leader decides which member holds which record (window.ts), and keeps the locks in memory
// only. What is finished, and how often the rest was tried, is stored at the group's coordinator before an
// acknowledgement is answered (state-sync.ts). Loading a state there fences the previous leader.
import { MemoryHold } from "../../base/memory-budget.ts";
import type { Uuid } from "../../base/uuid.ts";
import { withTimeout } from "../../base/with-timeout.ts";
import { BrokerError } from "../../proto/errors.ts";
import { FailingRecords } from "../../proto/failing-records.ts";
import type { ShareQuery, ShareStatus } from "../../proto/peer/peer-api.ts";
import { PacedClock } from "../coordinator/shard/paced-clock.ts";
import { replacedState, unknown } from "../coordinator/share/states.ts";
import { shareGroupSettings } from "../metadata/group-configs.ts";
import type { ShareContext, ShareDeps, SharedReplica } from "./deps.ts";
import { ShareSessions } from "./sessions.ts";
import { SharePartition } from "./share-partition.ts";
import { StateSync } from "./state-sync.ts";
import { firstWaitingOf } from "./window.ts";

const sweepMs = 200;
const loadTimeoutMs = 1_000;
const memoryProblem = "the leader's memory for share groups is used up; raise ottla.memory.budget.bytes";

export const unknownStatus: ShareStatus = {
  logStartOffset: unknown,
  highWatermark: unknown,
  firstWaiting: unknown,
  waitedSeconds: 0,
  heldCount: unknown,
  problem: "",
  retentionPercent: 0,
};

interface LedGroup {
  readonly sync: StateSync;
  readonly partitions: Map<SharedReplica, SharePartition>;
  readonly failing: Map<Uuid, FailingRecords>;
}

export class ShareLeader {
  readonly sessions: ShareSessions;
  readonly #context: ShareContext;
  readonly #groups = new Map<string, LedGroup>();
  readonly #clock: PacedClock;
  #sweptMs = 0;
  #isStopped = false;

  constructor(deps: ShareDeps) {
    const { metrics, memory, settings } = deps;
    const help = "Records of share groups, by what happened to them";
    const counter = metrics.counter("ottla_share_records_total", help, ["event"]);
    // Fetch sessions are only a cache, so they give way in the share that both use.
    const hold = new MemoryHold(memory.of.sessions);
    const delays = { hold: new MemoryHold(hold.share), windows: new Map<string, number>() };
    this.#clock = new PacedClock(deps.clock, () => this.#sweep());
    this.#context = {
      ...deps,
      hold,
      delays,
      // One group's outage must not stop the others, so its delayed records never take the other half.
      lacksMemory: () => hold.bytes + Math.min(delays.hold.bytes, hold.share.bytes / 2) >= hold.share.bytes,
      pacedMs: () => this.#clock.nowMs,
      count: (event, records) => {
        if (records > 0) counter.add(records, { event });
      },
    };
    this.sessions = new ShareSessions(settings.sessionsMax, hold, ({ groupId, memberId }) => {
      for (const one of this.partitionsOf(groupId)) one.sessionEnded(memberId);
    });
    metrics.observed("ottla_share_sessions", "Open share sessions", [], () => [
      { labels: {}, value: this.sessions.size },
    ]);
  }

  lockDurationMs(groupId: string): number {
    return shareGroupSettings(this.#context.image(), groupId, this.#context.settings).lockDurationMs;
  }

  /** Undefined if this broker does not lead the partition. */
  ledReplica(topicId: Uuid, partition: number): SharedReplica | undefined {
    const replica = this.#context.replica(topicId, partition);
    return replica?.isLeader && !this.#isStopped ? replica : undefined;
  }

  find(groupId: string, replica: SharedReplica): SharePartition | undefined {
    const found = this.#groups.get(groupId)?.partitions.get(replica);
    return found?.isCurrent ? found : undefined;
  }

  partitionsOf(groupId: string): SharePartition[] {
    return [...(this.#groups.get(groupId)?.partitions.values() ?? [])].filter((one) => one.isCurrent);
  }

  /** Begins to load the share-partition if necessary. Returns an error if there is no memory for it. */
  open(groupId: string, replica: SharedReplica): SharePartition | BrokerError {
    const found = this.find(groupId, replica);
    found?.touch();
    if (found !== undefined) return found;
    if (this.#context.lacksMemory()) return new BrokerError("OFFSET_NOT_AVAILABLE", memoryProblem);
    return this.#load(groupId, replica);
  }

  #load(groupId: string, replica: SharedReplica): SharePartition {
    this.#clock.run();
    const group: LedGroup = this.#groups.get(groupId) ?? {
      sync: new StateSync(groupId, this.#context),
      partitions: new Map(),
      failing: new Map(),
    };
    this.#groups.set(groupId, group);
    group.partitions.get(replica)?.end();
    const failing = group.failing.get(replica.id.topicId) ?? new FailingRecords();
    group.failing.set(replica.id.topicId, failing);
    const opened = new SharePartition(replica, group.sync, this.#context, failing);
    group.partitions.set(replica, opened);
    return opened;
  }

  /** Answers the group's coordinator, whose question also shows whether the loaded state is outdated. */
  async status(query: ShareQuery): Promise<ShareStatus> {
    const { groupId, topicId, partition } = query;
    const { clock, lacksMemory } = this.#context;
    const replica = this.ledReplica(topicId, partition);
    if (replica === undefined) return unknownStatus;
    const known = this.find(groupId, replica);
    const isOutdated = known?.window ? known.stateEpoch < query.stateEpoch : known?.loadError != null;
    if (isOutdated) known!.end(replacedState(groupId));
    let opened = query.loads ? this.open(groupId, replica) : null;
    // The start cannot wait for memory, because `latest` would skip the records written until then.
    const isBrief = opened instanceof BrokerError && query.start === unknown;
    if (isBrief) opened = this.#load(groupId, replica);
    if (opened instanceof SharePartition && opened.window === null && opened.loadError === null)
      await withTimeout(clock, loadTimeoutMs, opened.whenStored());
    if (isBrief) (opened as SharePartition).end();
    if (!replica.isLeader) return unknownStatus;
    const { window, problem } = this.find(groupId, replica) ?? {};
    return {
      ...unknownStatus,
      logStartOffset: replica.logStartOffset,
      highWatermark: replica.highWatermark,
      firstWaiting: window ? firstWaitingOf(window) : query.firstWaiting,
      heldCount: window?.heldCount ?? 0,
      problem: problem || (lacksMemory() ? memoryProblem : ""),
    };
  }

  stop(): void {
    this.#isStopped = true;
    this.#keep(() => false);
  }

  #sweep(): void {
    const { nowMs } = this.#clock;
    if (nowMs - this.#sweptMs < sweepMs) return;
    this.#sweptMs = nowMs;
    this.#keep((one) => one.tick(nowMs));
  }

  #keep(isNeeded: (partition: SharePartition) => boolean): void {
    for (const [groupId, { partitions }] of this.#groups) {
      for (const [replica, one] of partitions) {
        if (isNeeded(one)) continue;
        partitions.delete(replica);
        one.end();
      }
      if (partitions.size === 0) this.#groups.delete(groupId);
    }
    if (this.#groups.size === 0) this.#clock.stop();
  }
}
