// Measures a load that the user describes. Each run creates a topic, starts readers and then
// writers, watches the brokers meanwhile, and compares the number of records in the topic with the
// acknowledged ones. For a steady load a difference and all leader changes are part of the result.
import type { Admin } from "../../../client/index.ts";
import { type WarmLoad, writing } from "../both-systems.ts";
import { alternate } from "../compare.ts";
import { until } from "../interruption.ts";
import type { LoadEvent, LoadSample, ReadLoad } from "../load/load-spec.ts";
import { megabytesPerSecond, rateShortfall } from "../load/results.ts";
import { LoadProcess, targetOf } from "../load/run-load.ts";
import { writtenOnce } from "../load/write-each.ts";
import { systemMonotonicMs } from "../measure/machine.ts";
import type { BenchCluster } from "../systems/bench-cluster.ts";
import { withTopic } from "../topics.ts";
import { BrokerWatch, ClusterWatch } from "./cluster-watch.ts";
import { pointResult, shapeLoad } from "./points.ts";
import type { LoadShape, Point, PointResult, ProgressListener, RateSample, RunResult } from "./run-types.ts";

export interface Contender {
  name: string;
  cluster: BenchCluster;
  shape: LoadShape;
}

/** A system that fails at one point is still measured at the others. */
export async function measurePoints(
  contenders: readonly Contender[],
  points: readonly Point[],
  { pairs, progress }: { pairs: number; progress: ProgressListener },
): Promise<PointResult[]> {
  const all = await alternate(
    points.flatMap((point) => contenders.map((contender) => ({ ...contender, point }))),
    pairs,
    async ({ name, cluster, shape, point }, pair) => {
      const title = `${name}, ${point.partitions} ${point.partitions === 1 ? "partition" : "partitions"}`;
      progress.runBegins(pairs === 1 ? title : `${title}, run ${pair}/${pairs}`);
      progress.phase("creating the topic");
      return await withTopic(
        cluster,
        { ...point, replicas: shape.replicas, ...shape.steady },
        (topic, admin) => runOnce({ cluster, shape, progress, topic, admin }),
      ).catch((error: Error) => {
        progress.log(`${title}: failed: ${error.message}`);
        throw error;
      });
    },
    (side) => {
      progress.measured?.(pointResult(side.point, [side]));
      progress.runEnds();
    },
  );
  return points.map((point) =>
    pointResult(
      point,
      all.filter((side) => side.point === point),
    ),
  );
}

/** The measured load without a rate limit, because at a fixed rate a cold system is as fast as a warm one. */
export function warmingLoad(shape: LoadShape): WarmLoad {
  // Without responses the rate of the system would be unknown.
  const acks = shape.acks === 0 ? 1 : shape.acks;
  return writing("the measured load", "16", { ...shapeLoad(shape), acks, requestsPerSecond: undefined });
}

interface Run extends Omit<Contender, "name"> {
  progress: ProgressListener;
  topic: string;
  admin: Admin;
}

async function runOnce(run: Run): Promise<RunResult> {
  const { cluster, shape, progress, topic, admin } = run;
  const { acks, consumers, recordsPerSecond: requested, recordsPerBatch } = shape;
  // With acks=0 nothing shows that the leaders are ready, so each partition is written once before.
  const starts = await (acks === 0 ? writtenOnce(cluster.connection, topic) : endOffsets(run));
  await using stack = new AsyncDisposableStack();
  const groupId = shape.isGroup ? `of-${topic}` : null;
  if (groupId !== null) stack.defer(() => admin.deleteGroups([groupId]).then(ignore, ignore));
  const brokers = stack.use(new BrokerWatch(cluster));
  const changes = stack.use(shape.steady && new ClusterWatch(cluster, topic));
  await changes?.begin();

  const target = targetOf(shape, cluster, topic);
  const stamp = { stampOffsetMs: Date.now() - systemMonotonicMs() };
  const samples = { written: [] as LoadSample[], read: [] as LoadSample[] };
  const reading: ReadLoad = { kind: "read", ...target, ...stamp, consumers, starts, groupId };
  const readers = consumers === 0 ? null : await startReaders(stack, reading, samples.read);
  const onEvent = (message: LoadEvent): void => {
    if (message.event === "began") {
      progress.phase("measuring");
      brokers.begin();
      readers?.send("begin");
    } else if (message.event === "ended") {
      progress.phase("counting");
      brokers[Symbol.dispose]();
      readers?.send("end");
    } else if (message.event === "sample") {
      if (message.isMeasuring) samples.written.push(message.sample);
      if (message.sample.seconds > 0) progress.rate(ratesOf(shape, message.sample));
    }
  };
  progress.phase("warm-up");
  const spec = { ...target, ...shapeLoad(shape), ...(readers && stamp), isDrained: true };
  const writers = stack.use(new LoadProcess([{ kind: "produce", ...spec }], onEvent));
  const [written, read] = await Promise.all([writers.result(), readers?.result()]);

  const short = requested === null ? null : rateShortfall({ ...written, requested, recordsPerBatch });
  if (short !== null) throw new Error(short);
  const { seconds, records, recordsInAll, longestSilenceMs, retries } = written;
  const topicRecords = await countRecords(run, starts, recordsInAll);
  const missing = Math.max(0, recordsInAll - topicRecords);
  const figuresOf = ({ waits, waitCounts, ...totals }: typeof written, all: readonly LoadSample[]) => {
    return { ...ratesOf(shape, totals), waits, waitCounts, overTime: overTime(shape, all) };
  };
  return {
    seconds,
    records,
    ...figuresOf(written, samples.written),
    ...(acks === 0 && { waits: null }),
    batchMegabytesPerSecond: megabytesPerSecond(written),
    readers: read === undefined ? null : figuresOf(read, samples.read),
    loadCpuPercent: ((written.loadCpuSeconds + (read?.loadCpuSeconds ?? 0)) / seconds) * 100,
    acknowledged: recordsInAll,
    brokers: brokers.loads(),
    topicRecords,
    ...(changes && { steadiness: { ...(await changes.end()), longestSilenceMs, retries, missing } }),
  };
}

function ignore(): void {}

/** Resolves once the readers are ready for new records. */
async function startReaders(
  stack: AsyncDisposableStack,
  spec: ReadLoad,
  samples: LoadSample[],
): Promise<LoadProcess> {
  const ready = Promise.withResolvers<void>();
  const load = new LoadProcess([spec], (message) => {
    if (message.event === "ready") ready.resolve();
    if (message.event === "sample" && message.isMeasuring) samples.push(message.sample);
  });
  await Promise.race([ready.promise, stack.use(load).results]);
  return load;
}

function ratesOf(
  { recordBytes }: LoadShape,
  { records, seconds }: LoadSample,
): Omit<RateSample, "atSeconds"> {
  return {
    recordsPerSecond: records / seconds,
    megabytesPerSecond: ((records / seconds) * recordBytes) / 1e6,
  };
}

function overTime(shape: LoadShape, samples: readonly LoadSample[]): RateSample[] {
  let atSeconds = 0;
  return samples.map((sample) => ({ atSeconds: (atSeconds += sample.seconds), ...ratesOf(shape, sample) }));
}

async function endOffsets({ admin, topic }: Run): Promise<number[]> {
  return (await admin.listOffsets({ topic, at: "latest" })).map(({ offset }) => offset);
}

/**
 * Polls, because with acks=1 the high watermark may be late. Rejects if the number is wrong, except for a
 * steady load: its retries may write a record twice, and missing records are part of its result.
 */
async function countRecords(run: Run, starts: readonly number[], wanted: number): Promise<number> {
  const { steady } = run.shape;
  let found: number | null = null;
  await until(`the topic holds the ${wanted} records that were acknowledged`, 15_000, async () => {
    found = (await endOffsets(run)).reduce((sum, end, partition) => sum + end - starts[partition]!, 0);
    if (found !== wanted && !(steady && found > wanted)) throw new Error(`it holds ${found}`);
    return true;
  }).catch((error: unknown) => {
    if (steady === undefined || found === null) throw error;
  });
  return found!;
}
