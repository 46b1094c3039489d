// Asks the partition leaders which transactions hold back read_committed consumers.
import type { Admin, HangingTransaction } from "../../../../client/index.ts";
import { type Problem, ProblemError, problemOf } from "../problem.ts";

/** A transaction that is open in one partition. */
export interface Blocker {
  readonly topic: string;
  readonly partition: number;
  readonly producerId: number;
  readonly producerEpoch: number;
  readonly startOffset: number;
  readonly idleMs: number | null;
  /** Offsets from its first record to the end of the partition. */
  readonly heldBack: number | null;
  readonly isHanging: boolean;
}

export interface Blockers {
  /** Hanging ones first, then by idle time. At most `rowsMax`. */
  readonly rows: readonly Blocker[];
  readonly partitions: number;
  /** Null if the coordinators could not be asked; `problem` says why. */
  readonly hanging: number | null;
  readonly problem: Problem | null;
  /** Partitions that could not be searched. */
  readonly leaderless: number;
}

const rowsMax = 1_000;
/** Each topic costs a request to its leaders. */
const measuredTopicsMax = 20;

const keyOf = ({ topic, partition, startOffset }: HangingTransaction): string =>
  `${topic} ${partition} ${startOffset}`;

/** Reports a deleted topic as a transient problem, so that the page keeps its data until the next search. */
function deletedMeanwhile(error: unknown): never {
  if (problemOf(error).kind !== "missing") throw error;
  throw new ProblemError("unavailable", "A topic was deleted during the search.");
}

export async function findBlockers(admin: Admin): Promise<Blockers> {
  const names = (await admin.listTopics({ internal: true })).map(({ name }) => name);
  const all = (await admin.describeTopics(names).catch(deletedMeanwhile)).flatMap((topic) =>
    topic.partitions.map(({ partition, leader }) => ({ topic: topic.name, partition, leader })),
  );
  const led = all.filter(({ leader }) => leader >= 0);
  const blocked = (await admin.describeProducers(led).catch(deletedMeanwhile))
    .map((one) => ({ ...one, producers: one.producers.filter(({ startOffset }) => startOffset >= 0) }))
    .filter(({ producers }) => producers.length > 0);
  let problem: Problem | null = null;
  const found = await admin.findHangingTransactions({ partitions: blocked }).catch((error: unknown) => {
    problem = problemOf(error);
    return null;
  });
  const hanging = new Set(found?.map(keyOf));
  const open = blocked
    .flatMap(({ producers, ...place }) => producers.map((one) => ({ ...place, ...one })))
    .map((one) => ({ ...one, isHanging: hanging.has(keyOf(one)) }))
    .sort((a, b) => Number(b.isHanging) - Number(a.isHanging) || a.lastTimestamp - b.lastTimestamp)
    .slice(0, rowsMax);
  const ends = await endsOf(admin, [...new Set(open.map(({ topic }) => topic))].slice(0, measuredTopicsMax));
  const rows = open.map(({ lastSequence: _, coordinatorEpoch: __, lastTimestamp, ...one }) => {
    const end = ends.get(`${one.topic} ${one.partition}`);
    const idleMs = lastTimestamp < 0 ? null : Math.max(0, Date.now() - lastTimestamp);
    return { ...one, idleMs, heldBack: end === undefined ? null : Math.max(0, end - one.startOffset) };
  });
  const leaderless = all.length - led.length;
  return { rows, partitions: blocked.length, hanging: found?.length ?? null, problem, leaderless };
}

async function endsOf(admin: Admin, topics: readonly string[]): Promise<Map<string, number>> {
  const ends = await Promise.all(
    topics.map(async (topic) => {
      const found = await admin.listOffsets({ topic, at: "latest" }).catch(() => []);
      return found.map(({ partition, offset }) => [`${topic} ${partition}`, offset] as const);
    }),
  );
  return new Map(ends.flat());
}
