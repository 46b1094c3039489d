// shell: brings the rows of stores up to date from their changelogs, all at the same time.
import type { ClientEnv } from "../../base/ports/env.ts";
import { zeroUuid } from "../../base/uuid.ts";
import { sleep } from "../../base/with-timeout.ts";
import type { AdminClient } from "../../client/admin/admin.ts";
import { ConsumerClient } from "../../client/consumer/consumer.ts";
import type { ConnectionOptions } from "../../client/options/connection-options.ts";
import { topicPartitionKey } from "../../client/topic-partition.ts";
import { StreamsError } from "../errors.ts";
import type { StoredRows } from "./task-state.ts";

/** How long a changelog may seem shorter than it was at the last commit, and how often it is checked. */
const staleEndTimeoutMs = 60_000;
const staleEndRetryMs = 250;

export interface ReaderParts {
  readonly env: ClientEnv;
  readonly connection: Partial<ConnectionOptions> & Pick<ConnectionOptions, "bootstrap">;
  readonly isolation: "readCommitted" | "readUncommitted";
  readonly admin: AdminClient;
}

interface KnownEnds {
  /** Of a topic that is both source and changelog: the task reads on from there. Null: up to its end. */
  endOf(rows: StoredRows): number | null;
  /** How far the changelog reached at the task's last commit; 0: unknown. */
  committedEndOf(rows: StoredRows): number;
}

interface RestoreCalls extends KnownEnds {
  /** The rows are complete. */
  onRestored(rows: StoredRows): void;
  onProgress(rows: StoredRows, done: number, left: number): void;
}

interface Restoring {
  readonly rows: StoredRows;
  /** For `rows.restore`. */
  readonly reader: number;
  readonly end: number;
  readonly first: number;
}

/** Aborting `signal` ends it early. Rejects with what reading rejects with. */
export async function restoreRows(
  parts: ReaderParts,
  stores: readonly StoredRows[],
  calls: RestoreCalls,
  signal: AbortSignal,
): Promise<void> {
  const open = new Map<string, Restoring>();
  for (const restoring of await findEnds(parts, stores, calls, signal)) {
    const { rows, end, first } = restoring;
    if (first >= end) calls.onRestored(rows);
    else open.set(topicPartitionKey({ topic: rows.changelog!, partition: rows.partition }), restoring);
  }
  if (open.size === 0 || signal.aborted) return;
  const { env, connection, isolation } = parts;
  await using consumer = new ConsumerClient(env, {
    ...connection,
    isolation,
    offsetReset: "earliest",
    signal,
  });
  await consumer.assign(
    [...open.values()].map(({ rows, first, end }) => ({
      topic: rows.changelog!,
      partition: rows.partition,
      from: { offset: first },
      to: { offset: end },
    })),
  );
  for await (const { topic, partition, records, nextOffset } of consumer.batches()) {
    const key = topicPartitionKey({ topic, partition });
    const { rows, reader, end, first } = open.get(key)!;
    await rows.restore(reader, records, nextOffset);
    calls.onProgress(rows, nextOffset - first, Math.max(0, end - nextOffset));
    if (nextOffset < end) continue;
    open.delete(key);
    calls.onRestored(rows);
  }
  if (signal.aborted) return;
  // What follows their last changes are markers of transactions.
  for (const { rows, reader, end } of open.values()) {
    await rows.restore(reader, [], end);
    calls.onRestored(rows);
  }
}

/** Where the rows of each store go on in its changelog, and where that ends. */
export async function findEnds(
  parts: ReaderParts,
  stores: readonly StoredRows[],
  known: KnownEnds,
  signal: AbortSignal,
): Promise<Restoring[]> {
  const byTopic = Map.groupBy(stores, ({ changelog }) => changelog!);
  const found = await Promise.all(
    [...byTopic].map(async ([topic, all]) => {
      const starts = await parts.admin.listOffsets({ topic, at: "earliest" });
      const ends = await listEnds(parts, all, known, signal);
      if (signal.aborted) return [];
      return await Promise.all(
        all.map(async (rows) => {
          const reader = rows.newReader();
          const start = starts.find(({ partition }) => partition === rows.partition)!.offset;
          const end = known.endOf(rows) ?? ends.get(rows.partition)!;
          // The topic was made anew, or its deletions may be gone.
          const isOutdated = rows.offset > end || (rows.isTooOld && rows.offset < end);
          if (isOutdated && !signal.aborted) await rows.clear();
          return { rows, reader, end, first: Math.max(start, rows.offset) };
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
  { env, admin }: ReaderParts,
  stores: readonly StoredRows[],
  known: KnownEnds,
  signal: AbortSignal,
): Promise<Map<number, number>> {
  const topic = stores[0]!.changelog!;
  for (let attempt = 0; ; attempt++) {
    const { topicId } = (await admin.describeTopics([topic]))[0]!;
    const listed = await admin.listOffsets({ topic, at: "latest" });
    const ends = new Map(listed.map(({ partition, offset }) => [partition, offset]));
    if (signal.aborted) return ends;
    for (const rows of stores) rows.changelogId = topicId === zeroUuid ? topic : topicId;
    const short = stores.find((rows) => ends.get(rows.partition)! < known.committedEndOf(rows));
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
