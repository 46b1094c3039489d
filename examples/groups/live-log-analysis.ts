// Counts the lines of a web server's log for each minute: by status code, and slow requests by path.
//
// Several instances share the work as one group. When one starts or stops, partitions move to another
// instance. Each minute is still counted once, because offsets are committed only at the end of a minute: the
// new owner of a partition starts with the first line of the minute that is not finished.
import { ClientError, Consumer, string, type TopicPartition, topic } from "ottla";

/** The log format of nginx, with $request_time at the end:
 *  10.0.0.7 - - [30/Nov/2026:10:03:12 +0000] "GET /orders/17 HTTP/1.1" 200 5120 0.034 */
export const accessLog = topic("access-log", { value: string() });

const linePattern = /"[A-Z]+ (?<path>[^ "?]+)[^"]*" (?<status>\d{3}) \d+ (?<seconds>[\d.]+)$/;
const slowSeconds = 1;
const minuteMs = 60_000;

/** The counts of one minute in one partition. */
export interface Minute {
  readonly partition: number;
  /** Start of the minute, in ms since 1970. */
  readonly fromMs: number;
  lines: number;
  /** Lines in another format. */
  unreadable: number;
  /** Number of lines by status code. */
  readonly statuses: Map<string, number>;
  /** Number of slow requests by path. */
  readonly slow: Map<string, number>;
}

export interface Analysis {
  readonly bootstrap: string;
  /** Instances with the same group share the work. */
  readonly groupId?: string;
  /** Aborting it ends the analysis. */
  readonly signal: AbortSignal;
  /** Called at the first line of a later minute in the same partition. */
  readonly onMinute: (minute: Minute) => void;
}

export async function analyseLog({ bootstrap, groupId = "log-analysis", signal, onMinute }: Analysis) {
  /** By partition: the minute that is being counted. */
  const open = new Map<number, Minute>();
  const forget = (partitions: readonly TopicPartition[]): void => {
    for (const { partition } of partitions) open.delete(partition);
  };
  await using consumer = new Consumer({
    bootstrap,
    groupId,
    topics: [accessLog],
    offsetReset: "earliest", // a new group starts with the oldest line
    autoCommit: false, // `commit` below does it
    // The next owner of a partition counts the unfinished minute again.
    onAssigned: forget,
    onRevoked: forget,
    onLost: forget,
  });
  await consumer.subscribe();
  for await (const { partition, offset, timestamp, value } of consumer.records({ signal })) {
    const fromMs = timestamp - (timestamp % minuteMs);
    let minute = open.get(partition);
    // A delayed line is counted in the current minute.
    if (minute === undefined || fromMs > minute.fromMs) {
      if (minute !== undefined) {
        onMinute(minute);
        await commit(consumer, partition, offset);
      }
      minute = { partition, fromMs, lines: 0, unreadable: 0, statuses: new Map(), slow: new Map() };
      open.set(partition, minute);
    }
    count(minute, value);
  }
}

/** Commits the offset, which marks all earlier lines as counted. */
async function commit(consumer: Consumer<typeof accessLog>, partition: number, offset: number) {
  try {
    await consumer.commit([{ topic: accessLog.name, partition, offset }]);
  } catch (error) {
    // The partition was assigned to another instance, which counts this minute again.
    if (!(error instanceof ClientError && error.code === "COMMIT_FENCED")) throw error;
  }
}

function count(minute: Minute, line: string): void {
  minute.lines++;
  const found = linePattern.exec(line)?.groups;
  if (found === undefined) {
    minute.unreadable++;
    return;
  }
  const { path, status, seconds } = found as { path: string; status: string; seconds: string };
  minute.statuses.set(status, (minute.statuses.get(status) ?? 0) + 1);
  if (Number(seconds) >= slowSeconds) minute.slow.set(path, (minute.slow.get(path) ?? 0) + 1);
}

function print({ partition, fromMs, lines, unreadable, statuses, slow }: Minute): void {
  const list = (counts: Map<string, number>) =>
    [...counts]
      .sort(([, one], [, other]) => other - one)
      .map(([name, times]) => `${name}: ${times}`)
      .join(", ");
  const time = new Date(fromMs).toISOString().slice(0, 16);
  console.log(`${time} partition ${partition}: ${lines} lines; ${list(statuses)}`);
  if (slow.size > 0) console.log(`  slow: ${list(slow)}`);
  if (unreadable > 0) console.log(`  unreadable: ${unreadable}`);
}

if (import.meta.main) {
  const stop = new AbortController();
  for (const name of ["SIGINT", "SIGTERM"]) process.once(name, () => stop.abort());
  const bootstrap = process.env.BOOTSTRAP ?? "127.0.0.1:9092";
  await analyseLog({ bootstrap, signal: stop.signal, onMinute: print });
}
