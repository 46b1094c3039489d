// shell: the stored groups of one shard, which the request handlers read and change.
import { limits } from "../../base/limits.ts";
import type { Clock } from "../../base/ports/clock.ts";
import type { Codecs } from "../../base/ports/codecs.ts";
import type { Log } from "../../base/ports/log.ts";
import { BrokerError } from "../../proto/errors.ts";
import type { MetadataImage } from "../metadata/image.ts";
import type { CoordinatorSettings } from "./coordinator-settings.ts";
import type { GroupMetrics, RemovalReason } from "./group-metrics.ts";
import type { LoadTurns } from "./shard/load-turns.ts";
import type { PacedClock } from "./shard/paced-clock.ts";
import type { LedLog } from "./shard/partition-journal.ts";
import { type Decide, type ShardEvents, ShardStore } from "./shard/shard-store.ts";
import type { GroupImage, GroupRecord, TransactionEndRecord, WrittenRecord } from "./state/group-image.ts";
import { createGroupMachine, type GroupTable } from "./state/group-machine.ts";

/** What the shards of a group coordinator share. */
export interface GroupContext {
  readonly clock: Clock;
  readonly codecs: Codecs;
  readonly log: Log;
  readonly halt: (reason: string) => never;
  readonly settings: CoordinatorSettings;
  readonly metrics: GroupMetrics;
  /** For deadlines of members. Call `run` after setting one. */
  readonly pacedClock: PacedClock;
  readonly loadTurns: LoadTurns;
  /** The interval for members of the consumer protocol, which depends on the number of members. */
  heartbeatIntervalMs(): number;
  /** The members of all groups on this broker. */
  memberCount(): number;
  image(): MetadataImage;
}

const removalTexts: Readonly<Record<RemovalReason, string>> = {
  disconnected: "it closed its connections and did not reconnect",
  session_timeout: "it sent no heartbeat within its session timeout",
  rebalance_timeout: "it did not complete a rebalance in time",
};

export function reportRemoval(
  { log, metrics }: GroupContext,
  group: string,
  { memberId, clientId, clientHost }: { memberId: string; clientId: string; clientHost: string },
  reason: RemovalReason,
): void {
  metrics.countRemoval(reason);
  const text = `removed a member from its group: ${removalTexts[reason]}`;
  log.info({ group, member: memberId, clientId, clientHost, reason }, text);
}

type ShardRecord = WrittenRecord | TransactionEndRecord;

export class GroupStore extends ShardStore<GroupTable, GroupRecord, undefined, ShardRecord> {
  readonly #commits: CommitBatch;

  constructor(partition: number, log: LedLog, context: GroupContext, events: ShardEvents) {
    const { clock, codecs, log: logger, halt, settings } = context;
    super({
      partition,
      log,
      createMachine: (isLoading) => createGroupMachine(log.name, logger, isLoading),
      pendingMax: limits.groupChangesPendingMax,
      clock,
      codecs,
      loadTurns: context.loadTurns,
      logger,
      halt,
      events,
    });
    this.#commits = new CommitBatch(clock, (records) =>
      this.proposeWithin(settings.offsetsCommitTimeoutMs, () => ({ records, reply: undefined })),
    );
  }

  /** Includes all proposed records. */
  group(groupId: string): GroupImage | null {
    return this.speculative?.get(groupId) ?? null;
  }

  /** Includes all proposed records. */
  groups(): Iterable<GroupImage> {
    return this.speculative?.values() ?? [];
  }

  /**
   * Offset commits that are waiting for the end of the turn were decided earlier, so they are written first.
   */
  override propose<Reply>(decide: Decide<GroupTable, ShardRecord, Reply>): Promise<Reply> {
    this.#commits.flush();
    return super.propose(decide);
  }

  /**
   * Writes committed offsets in one batch with others of the same turn. Resolves once they are committed;
   * rejects like `proposeWithin`.
   */
  commitOffsets(records: readonly WrittenRecord[]): Promise<void> {
    return this.#commits.add(records);
  }
}

/** Approximate bytes of one batch. A larger commit has a batch of its own. */
const batchBytesMax = 65_536;
/** The size of a record without its strings. */
const recordBytes = 64;

/**
 * Collects all groups' offset commits from one event loop turn into one batch, because a batch costs more
 * than a record. Commits do not depend on each other, so each can be decided when it arrives.
 */
class CommitBatch {
  readonly #clock: Clock;
  readonly #write: (records: readonly WrittenRecord[]) => Promise<void>;
  #records: WrittenRecord[] = [];
  #waiting: PromiseWithResolvers<void>[] = [];
  #bytes = 0;
  #pendingCount = 0;
  #isFlushScheduled = false;

  /** `write` appends the records synchronously, and resolves once they are committed. */
  constructor(clock: Clock, write: (records: readonly WrittenRecord[]) => Promise<void>) {
    this.#clock = clock;
    this.#write = write;
  }

  add(records: readonly WrittenRecord[]): Promise<void> {
    const { groupChangesPendingMax } = limits;
    if (this.#pendingCount >= groupChangesPendingMax) {
      const text = `${groupChangesPendingMax} offset commits are already waiting; try again later`;
      return Promise.reject(new BrokerError("COORDINATOR_NOT_AVAILABLE", text));
    }
    const bytes = records.reduce((sum, record) => sum + approximateBytes(record), 0);
    if (this.#bytes + bytes > batchBytesMax) this.flush();
    this.#bytes += bytes;
    for (const record of records) this.#records.push(record);
    const waiting = Promise.withResolvers<void>();
    this.#waiting.push(waiting);
    this.#pendingCount++;
    if (this.#bytes > batchBytesMax) this.flush();
    else this.#scheduleFlush();
    return waiting.promise;
  }

  /** Synchronously writes the waiting commits. */
  flush(): void {
    const records = this.#records;
    const waiting = this.#waiting;
    if (waiting.length === 0) return;
    this.#records = [];
    this.#waiting = [];
    this.#bytes = 0;
    const settle = (each: (one: PromiseWithResolvers<void>) => void): void => {
      this.#pendingCount -= waiting.length;
      waiting.forEach(each);
    };
    this.#write(records).then(
      () => settle((one) => one.resolve()),
      (error: Error) => settle((one) => one.reject(error)),
    );
  }

  #scheduleFlush(): void {
    if (this.#isFlushScheduled) return;
    this.#isFlushScheduled = true;
    this.#clock.endOfTurn(() => {
      this.#isFlushScheduled = false;
      this.flush();
    });
  }
}

function approximateBytes(record: WrittenRecord): number {
  if (record.kind !== "offset") return recordBytes;
  const { groupId, topic, value } = record;
  return recordBytes + groupId.length + topic.length + (value?.metadata.length ?? 0);
}
