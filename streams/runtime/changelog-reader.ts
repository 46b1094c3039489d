// shell: brings the entries of stores up to date from their changelogs, all at the same time.
import type { ClientEnv } from "../../base/ports/env.ts";
import { zeroUuid } from "../../base/uuid.ts";
import { sleep } from "../../base/with-timeout.ts";
import type { AdminClient } from "../../client/admin/admin.ts";
import { ConsumerClient } from "../../client/consumer/consumer.ts";
import type { ConnectionOptions } from "../../client/options/connection-options.ts";
import { topicPartitionKey } from "../../client/topic-partition.ts";
import { StreamsError } from "../errors.ts";
import type { StoreReplica } from "./task-state.ts";

/** How long a changelog may seem shorter than it was at the last commit, and how often it is checked. */
const staleEndTimeoutMs = 60_000;
const staleEndRetryMs = 250;

export interface ReaderDeps {
  readonly env: ClientEnv;
  readonly connection: Partial<ConnectionOptions> & Pick<ConnectionOptions, "bootstrap">;
  readonly isolation: "readCommitted" | "readUncommitted";
  readonly admin: AdminClient;
}

interface KnownEnds {
  /** Of a topic that is both source and changelog: the task reads on from there. Null: up to its end. */
  endOf(entries: StoreReplica): number | null;
  /** How far the changelog reached at the task's last commit; 0: unknown. */
  committedEndOf(entries: StoreReplica): number;
}

interface RestoreCalls extends KnownEnds {
  /** The entries are complete. */
  onRestored(entries: StoreReplica): void;
  onProgress(entries: StoreReplica, done: number, left: number): void;
}

interface Restoring {
  readonly entries: StoreReplica;
  /** For `entries.restore`. */
  readonly reader: number;
  readonly end: number;
  readonly first: number;
}

/** Aborting `signal` ends it early. Rejects with what reading rejects with. */
export async function restoreStores(
  deps: ReaderDeps,
  stores: readonly StoreReplica[],
  calls: RestoreCalls,
  signal: AbortSignal,
): Promise<void> {
  const open = new Map<string, Restoring>();
  for (const restoring of await findEnds(deps, stores, calls, signal)) {
    const { entries, end, first } = restoring;
    if (first >= end) calls.onRestored(entries);
    else open.set(topicPartitionKey({ topic: entries.changelog!, partition: entries.partition }), restoring);
  }
  if (open.size === 0 || signal.aborted) return;
  const { env, connection, isolation } = deps;
  await using consumer = new ConsumerClient(env, {
    ...connection,
    isolation,
    offsetReset: "earliest",
    signal,
  });
  await consumer.assign(
    [...open.values()].map(({ entries, first, end }) => ({
      topic: entries.changelog!,
      partition: entries.partition,
      from: { offset: first },
      to: { offset: end },
    })),
  );
  for await (const { topic, partition, records, nextOffset } of consumer.batches()) {
    const key = topicPartitionKey({ topic, partition });
    const { entries, reader, end, first } = open.get(key)!;
    await entries.restore(reader, records, nextOffset);
    calls.onProgress(entries, nextOffset - first, Math.max(0, end - nextOffset));
    if (nextOffset < end) continue;
    open.delete(key);
    calls.onRestored(entries);
  }
  if (signal.aborted) return;
  // What follows their last changes are markers of transactions.
  for (const { entries, reader, end } of open.values()) {
    await entries.restore(reader, [], end);
    calls.onRestored(entries);
  }
}

/** Where the entries of each store go on in its changelog, and where that ends. */
export async function findEnds(
  deps: ReaderDeps,
  stores: readonly StoreReplica[],
  known: KnownEnds,
  signal: AbortSignal,
): Promise<Restoring[]> {
  const byTopic = Map.groupBy(stores, ({ changelog }) => changelog!);
  const found = await Promise.all(
    [...byTopic].map(async ([topic, all]) => {
      const starts = await deps.admin.listOffsets({ topic, at: "earliest" });
      const ends = await listEnds(deps, all, known, signal);
      if (signal.aborted) return [];
      return await Promise.all(
        all.map(async (entries) => {
          const reader = entries.newReader();
          const start = starts.find(({ partition }) => partition === entries.partition)!.offset;
          const end = known.endOf(entries) ?? ends.get(entries.partition)!;
          // The topic was made anew, or its deletions may be gone.
          const isOutdated = entries.offset > end || (entries.isTooOld && entries.offset < end);
          if (isOutdated && !signal.aborted) await entries.clear();
          return { entries, reader, end, first: Math.max(start, entries.offset) };
        }),
      );
    }),
  );
  return found.flat();
}

/**
 * The ends of one changelog, by partition. An end before the committed one comes from a deposed leader, so it
 * is requested again with fresh metadata. If it stays there, the changelog has lost records.
 */
async function listEnds(
  { env, admin }: ReaderDeps,
  stores: readonly StoreReplica[],
  known: KnownEnds,
  signal: AbortSignal,
): Promise<Map<number, number>> {
  const topic = stores[0]!.changelog!;
  for (let attempt = 0; ; attempt++) {
    const { topicId } = (await admin.describeTopics([topic]))[0]!;
    const listed = await admin.listOffsets({ topic, at: "latest" });
    const ends = new Map(listed.map(({ partition, offset }) => [partition, offset]));
    if (signal.aborted) return ends;
    for (const entries of stores) entries.changelogId = topicId === zeroUuid ? topic : topicId;
    const short = stores.find((entries) => ends.get(entries.partition)! < known.committedEndOf(entries));
    if (short === undefined) return ends;
    const problem =
      `the changelog ${topic}-${short.partition} ends at offset ${ends.get(short.partition)}, ` +
      `but changes up to offset ${known.committedEndOf(short)} were committed`;
    if (attempt === 0) env.log.warn({ topic }, `${problem}; waiting for its current leader`);
    if (attempt * staleEndRetryMs >= staleEndTimeoutMs) {
      const advice =
        "check that its leader can reach the other brokers; if the records are lost, " +
        "rebuild the state with: ottla streams reset";
      throw new StreamsError("STATE_UNUSABLE", `${problem}; ${advice}`);
    }
    await sleep(env.clock, staleEndRetryMs);
  }
}
