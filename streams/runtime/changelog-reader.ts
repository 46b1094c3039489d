// shell: copies changelogs into local replicas: up to their current ends before a task starts, or
// continuously for standby replicas.
import {
  type ConsumerBatch,
  hasClientCode,
  type RawTopic,
  type TopicPartition,
  topicPartitionKey,
} from "../../client/core.ts";
import { ConsumerClient } from "../../client/shells.ts";
import {
  type CommittedEndOf,
  findMissingRanges,
  type MissingRange,
  type ReaderDeps,
} from "./changelog-position.ts";
import type { Lease, StoreReplica } from "./task-state.ts";

export type { ReaderDeps };

export interface RestoreCalls {
  readonly committedEndOf: CommittedEndOf;
  onProgress(replica: StoreReplica, done: number, left: number): void;
  /** The replica is caught up. Not called once its lease is invalid. */
  onRestored(lease: Lease): void;
}

/** True if a topic no longer has the position that was being read: it was truncated, trimmed or replaced. */
export function isPositionLost(error: unknown): boolean {
  return hasClientCode(error, "OFFSET_OUT_OF_RANGE", "LOG_TRUNCATED", "TOPIC_REPLACED");
}

/** Restores the replicas concurrently. Aborting `signal` ends it early. */
export async function restoreStores(
  deps: ReaderDeps,
  leases: readonly Lease[],
  calls: RestoreCalls,
  signal: AbortSignal,
): Promise<void> {
  const pending = new Set(leases);
  const finish = async (cursor: Cursor): Promise<void> => {
    await cursor.skipToEnd();
    pending.delete(cursor.lease);
    if (cursor.lease.isValid && !signal.aborted) calls.onRestored(cursor.lease);
  };
  await repeatIfPositionLost(deps, async () => {
    const ranges = await findMissingRanges(deps, [...pending], calls.committedEndOf, signal);
    if (signal.aborted) return;
    for (const range of ranges) if (range.first >= range.end) await finish(new Cursor(deps, range));
    const open = cursorsOf(
      deps,
      ranges.filter(({ lease }) => pending.has(lease)),
    );
    if (open.size === 0) return;
    await using consumer = changelogConsumer(deps, signal);
    await consumer.assign(
      [...open.values()].map(({ place, first, end }) => ({
        ...place,
        from: { offset: first },
        to: { offset: end },
      })),
    );
    for await (const batch of consumer.batches()) {
      const cursor = open.get(topicPartitionKey(batch))!;
      const { nextOffset } = batch;
      await cursor.apply(batch, signal);
      calls.onProgress(cursor.lease.replica, nextOffset - cursor.first, Math.max(0, cursor.end - nextOffset));
      // The position also passes transaction markers and aborted records, which arrive in no batch.
      for (const [key, each] of open) {
        if (signal.aborted || consumer.position(each.place) < each.end) continue;
        open.delete(key);
        await finish(each);
      }
      if (![...pending].some(({ isValid }) => isValid)) return;
    }
    if (!signal.aborted) for (const cursor of open.values()) await finish(cursor);
  });
}

/** Keeps the replicas up to date until `signal` is aborted. `onReading` gets each consumer that it uses. */
export async function followChangelogs(
  deps: ReaderDeps,
  leases: readonly Lease[],
  onReading: (consumer: ConsumerClient) => void,
  signal: AbortSignal,
): Promise<void> {
  await repeatIfPositionLost(deps, async () => {
    const cursors = cursorsOf(deps, await findMissingRanges(deps, leases, () => 0, signal));
    if (signal.aborted || cursors.size === 0) return;
    await using consumer = changelogConsumer(deps, signal);
    onReading(consumer);
    await consumer.assign(
      [...cursors.values()].map(({ place, first }) => ({ ...place, from: { offset: first } })),
    );
    for await (const batch of consumer.batches())
      await cursors.get(topicPartitionKey(batch))!.apply(batch, signal);
  });
}

/** Aborted changes are never state, not even for an application that has switched to `atLeastOnce`. */
function changelogConsumer({ env, connection }: ReaderDeps, signal: AbortSignal): ConsumerClient {
  return new ConsumerClient(env, { ...connection, isolation: "readCommitted", offsetReset: "error", signal });
}

async function repeatIfPositionLost({ env }: ReaderDeps, read: () => Promise<void>): Promise<void> {
  for (;;) {
    try {
      return await read();
    } catch (error) {
      if (!isPositionLost(error)) throw error;
      env.log.info({ reason: (error as Error).message }, "a changelog changed while it was being read");
    }
  }
}

function cursorsOf(deps: ReaderDeps, ranges: readonly MissingRange[]): Map<string, Cursor> {
  const cursors = ranges.map((range) => new Cursor(deps, range));
  return new Map(cursors.map((cursor) => [topicPartitionKey(cursor.place), cursor]));
}

/** Applies batches to one replica, and tracks when it was last caught up. */
class Cursor {
  readonly lease: Lease;
  readonly place: TopicPartition;
  readonly first: number;
  readonly end: number;
  readonly #deps: ReaderDeps;
  /** Once the replica reaches `offset`, it has everything that was written before `atMs`. */
  #goal: { readonly offset: number; readonly atMs: number };

  constructor(deps: ReaderDeps, { lease, first, end, listedMs }: MissingRange) {
    this.lease = lease;
    this.place = { topic: lease.replica.changelog, partition: lease.replica.partition };
    this.first = first;
    this.end = end;
    this.#deps = deps;
    this.#goal = { offset: end, atMs: listedMs };
  }

  async apply(
    { records, nextOffset, highWatermark }: ConsumerBatch<RawTopic>,
    signal: AbortSignal,
  ): Promise<void> {
    const { replica } = this.lease;
    let { caughtUpMs } = replica;
    if (nextOffset >= this.#goal.offset) {
      caughtUpMs = this.#goal.atMs;
      this.#goal = { offset: highWatermark, atMs: this.#deps.env.clock.wallMs() };
    }
    await replica.restore(this.lease, records, nextOffset, caughtUpMs, signal);
  }

  /** Call it when no records are left before `end`. */
  async skipToEnd(): Promise<void> {
    const { replica } = this.lease;
    if (this.#goal.offset <= this.end) await replica.restore(this.lease, [], this.end, this.#goal.atMs);
  }
}
