// `ottla consume --last`: reads partitions backwards from their ends, and merges them by timestamp. Counting
// offsets would not do, because compaction, transaction markers and --where leave gaps.
import { TimeMerge } from "../../../client/consumer/range-query.ts";
import type { Consumer, ConsumerRecord } from "../../../client/index.ts";
import type { TopicLog } from "../../operations/records/topic-log.ts";
import { type Output, printNext, progress } from "../output/print.ts";
import type { Destination } from "./consume-filter.ts";
import { partitionsText } from "./partition-watch.ts";

/** The unread part of a partition. Brokers only read forwards, so it is loaded in windows below `high`. */
interface Tail {
  readonly partition: number;
  readonly low: number;
  high: number;
  /** The number of offsets to load next. */
  window: number;
}

/** The timestamp is negated, so that the merge returns the newest record first. */
interface Item {
  readonly timestamp: number;
  readonly record: ConsumerRecord;
}

const firstWindowMax = 16;
/** Windows grow eightfold until those of all partitions together have about this size. */
const loadedBytesMax = 64 * 1024 * 1024;
const recordOverheadBytes = 200;
const progressMs = 5_000;

export async function printLast(
  log: TopicLog,
  consumer: Consumer,
  { partitions, last }: { readonly partitions: number[] | null; readonly last: number },
  { printer, signal }: Destination,
): Promise<void> {
  const tails = await tailsOf(log, log.chosen(partitions), last);
  const merge = new TimeMerge<Tail, Item>(tails);
  const found: Output[] = [];
  let reportedMs = performance.now();
  const load = async (wanted: readonly Tail[]): Promise<void> => {
    for (let lacking = wanted; (lacking = lacking.filter(({ low, high }) => low < high)).length > 0; ) {
      const loaded = await loadWindows(consumer, log.name, lacking, loadedBytesMax / tails.length);
      signal.throwIfAborted();
      for (const [tail, items] of loaded) if (items.length > 0) merge.add(tail, items);
      lacking = lacking.filter((tail) => loaded.get(tail)!.length === 0);
      if (performance.now() - reportedMs < progressMs) continue;
      reportedMs = performance.now();
      const left = tails.reduce((sum, { low, high }) => sum + high - low, 0);
      progress(`found ${found.length} of ${last} records; ${left} older offsets are left to search`);
    }
  };
  await load(tails);
  for (let run = merge.next(); run !== null; run = merge.next()) {
    for (const { record } of run.items) {
      const content = found.length < last ? await printer(record) : null;
      if (content !== null) found.push(content);
    }
    if (found.length === last) break;
    if (run.isLast) await load([run.source]);
  }
  for (const content of found.reverse()) await printNext(content);
}

async function tailsOf(log: TopicLog, partitions: readonly number[], last: number): Promise<Tail[]> {
  const ends = await log.requireOffsets(partitions, "end");
  const highs = await log.requireOffsets(partitions, "readable");
  const lows = await log.requireOffsets(partitions, "start");
  const held = partitions.filter((one) => highs.get(one)! < ends.get(one)!);
  if (held.length > 0) {
    const names = partitionsText(held.map((partition) => ({ topic: log.name, partition })));
    progress(`note: an open transaction holds back the newest records of ${names}`);
  }
  const window = Math.min(firstWindowMax, Math.ceil(last / partitions.length) + 1);
  return partitions.map((partition) => ({
    partition,
    low: lows.get(partition)!,
    high: highs.get(partition)!,
    window,
  }));
}

/** Returns the records of each tail's next window, newest first, and moves the tails before those. */
async function loadWindows(
  consumer: Consumer,
  topic: string,
  tails: readonly Tail[],
  bytesMax: number,
): Promise<Map<Tail, Item[]>> {
  const startOf = ({ low, high, window }: Tail): number => Math.max(low, high - window);
  const byPartition = new Map(tails.map((tail) => [tail.partition, [] as Item[]]));
  await consumer.assign(
    tails.map((tail) => ({
      topic,
      partition: tail.partition,
      from: { offset: startOf(tail) },
      to: { offset: tail.high },
    })),
  );
  for await (const record of consumer.records())
    byPartition.get(record.partition)!.push({ timestamp: -record.timestamp, record });
  return new Map(
    tails.map((tail) => {
      const items = byPartition.get(tail.partition)!.reverse();
      const bytes = items.reduce(
        (sum, { record }) => sum + (record.value?.length ?? 0) + recordOverheadBytes,
        0,
      );
      tail.high = startOf(tail);
      tail.window = Math.ceil(tail.window * Math.min(8, bytesMax / Math.max(1, bytes)));
      return [tail, items];
    }),
  );
}
