// shell: sends the requests that create, grow and delete topics: in batches, within the mutation quota, and
// without mistaking the effect of its own earlier attempt for a failure.
import { ErrorCode } from "../../proto/errors.ts";
import { isRetriable } from "../errors.ts";
import { type AdminCalls, ThrottledError } from "./admin-calls.ts";

export interface TopicResult {
  readonly name: string | null;
  readonly errorCode: number;
  readonly errorMessage: string | null;
}

interface Named {
  readonly name: string;
}

interface TopicChange<Item, Row> {
  readonly what: string;
  readonly items: readonly Item[];
  send(items: readonly Item[]): Promise<{ readonly throttleTimeMs: number; readonly rows: readonly Row[] }>;
  /** About how many partitions and settings the item changes. */
  sizeOf(item: Item): number;
  /** Looks up the partition counts before the first attempt. Null if the request changes nothing. */
  readonly countsOf: ((names: readonly string[]) => Promise<ReadonlyMap<string | null, number>>) | null;
  /**
   * Called for a topic that failed after an attempt with an unknown outcome. Resolves with its result if that
   * attempt has evidently made the change, and otherwise with null.
   */
  recognize(item: Item, row: Row, countBefore: number | undefined): Promise<Row | null>;
  /** Throws for failed topics. */
  check(rows: readonly Row[]): void;
}

/**
 * Kafka refuses a request that takes more than 10,000 metadata records, and Ottla as many partitions. A much
 * smaller one is done within its timeout even on a slow cluster.
 */
const batchSizeMax = 500;

/** Each batch has the full timeout. Topics that are refused do not keep the others from being changed. */
export async function changeTopics<Item extends Named, Row extends TopicResult>(
  calls: AdminCalls,
  change: TopicChange<Item, Row>,
): Promise<Row[]> {
  const batches: Item[][] = [[]];
  let total = 0;
  // Duplicates stay in one request, so that the broker refuses them.
  for (const same of Map.groupBy(change.items, ({ name }) => name).values()) {
    const size = change.sizeOf(same[0]!);
    if (total > 0 && total + size > batchSizeMax) {
      batches.push([]);
      total = 0;
    }
    batches.at(-1)!.push(...same);
    total += size;
  }
  const rows: Row[] = [];
  for (const items of batches) rows.push(...(await changeBatch(calls, { ...change, items })));
  change.check(rows);
  return rows;
}

/**
 * A mutation quota (KIP-599) may admit some topics of a request and throttle the others. Only those are sent
 * again, after the throttle time, along with any that had a transient error.
 */
async function changeBatch<Item extends Named, Row extends TopicResult>(
  calls: AdminCalls,
  { what, items, send, countsOf, recognize, check }: TopicChange<Item, Row>,
): Promise<Row[]> {
  const results = new Map<string | null, Row>();
  const pending = Map.groupBy<string | null, Item>(items, ({ name }) => name);
  let counts: ReadonlyMap<string | null, number> | undefined;
  let isInDoubt = false;
  await calls.retry(what, async () => {
    counts ??= await countsOf?.(items.map(({ name }) => name));
    const { throttleTimeMs, rows } = await send([...pending.values()].flat()).catch((error) => {
      isInDoubt = true;
      throw error;
    });
    const failed = rows.filter(({ errorCode }) => errorCode !== ErrorCode.NONE);
    for (const row of rows) results.set(row.name, row);
    for (const { name, errorCode } of rows) if (errorCode === ErrorCode.NONE) pending.delete(name);
    for (const row of failed) {
      const item = isInDoubt ? pending.get(row.name)?.[0] : undefined;
      const own = item && (await recognize(item, row, counts?.get(row.name)));
      if (own) results.set(row.name, { ...own, errorCode: ErrorCode.NONE });
      if (own || !throwsRetriable(() => check([row]))) pending.delete(row.name);
    }
    const transient = failed.filter(({ name }) => pending.has(name));
    const throttled = transient.filter(({ errorCode }) => errorCode === ErrorCode.THROTTLING_QUOTA_EXCEEDED);
    isInDoubt ||= transient.length > throttled.length;
    if (throttled.length > 0) throw new ThrottledError(`topic ${throttled[0]!.name}`, throttleTimeMs);
    check(transient);
  });
  return [...results.values()];
}

function throwsRetriable(run: () => void): boolean {
  try {
    run();
    return false;
  } catch (error) {
    return isRetriable(error);
  }
}
