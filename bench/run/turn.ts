// adapter: one turn: creates a topic, starts readers and then writers, watches the brokers meanwhile, and
// compares the number of records in the topic with the acknowledged ones. For a steady load a difference and
// all leader changes are part of the result.
import type { Admin } from "../../client/index.ts";
import { settleDisk } from "../compare.ts";
import { until } from "../interruption.ts";
import type { LoadResult, LoadSample, ProduceLoad } from "../load/load-spec.ts";
import { type RunningLoad, startLoad } from "../load/run-load.ts";
import { writtenOnce } from "../load/write-each.ts";
import { systemMonotonicMs } from "../measure/machine.ts";
import { rateShortfall } from "../measure/waits.ts";
import type { BenchCluster } from "../systems/bench-cluster.ts";
import { withTopic } from "../topics.ts";
import { BrokerWatch, ClusterWatch } from "./cluster-watch.ts";
import { pointResult, shapeLoad } from "./points.ts";
import type {
  PointResult,
  RateSample,
  ReadersResult,
  RunPoint,
  RunShape,
  RunWatcher,
  TurnResult,
} from "./run-types.ts";

const countedMs = 15_000;

export function runTurn(
  cluster: BenchCluster,
  shape: RunShape,
  point: RunPoint,
  watcher: RunWatcher,
): Promise<TurnResult> {
  watcher.phase("creating the topic");
  const { replicas, steady } = shape;
  return withTopic(cluster, { ...point, replicas, ...steady }, (topic, admin) =>
    new Turn(cluster, shape, watcher, topic).run(admin),
  );
}

class Turn {
  readonly #cluster: BenchCluster;
  readonly #shape: RunShape;
  readonly #watcher: RunWatcher;
  readonly #topic: string;
  readonly #stampOffsetMs = Date.now() - systemMonotonicMs();
  readonly #written: LoadSample[] = [];
  readonly #read: LoadSample[] = [];

  constructor(cluster: BenchCluster, shape: RunShape, watcher: RunWatcher, topic: string) {
    this.#cluster = cluster;
    this.#shape = shape;
    this.#watcher = watcher;
    this.#topic = topic;
  }

  async run(admin: Admin): Promise<TurnResult> {
    // With acks=0 there is no response from the leaders, so each partition is written once before.
    const starts =
      this.#shape.acks === 0
        ? await writtenOnce(this.#cluster.connection, this.#topic)
        : await this.#ends(admin);
    const brokers = new BrokerWatch(this.#cluster);
    const changes = this.#shape.steady && new ClusterWatch(this.#cluster, this.#topic);
    await changes?.begin();
    const readers = this.#shape.consumers === 0 ? null : await this.#startReaders(starts);
    let brokerLoads: TurnResult["brokers"] = [];
    this.#watcher.phase("warm-up");
    const writing = startLoad(this.#produceLoad(), (news) => {
      if (news.news === "sample") this.#onSample(news.isMeasuring, news.sample);
      if (news.news === "began") {
        this.#watcher.phase("measuring");
        brokers.begin();
        readers?.load.order("begin");
      }
      if (news.news === "ended") {
        this.#watcher.phase("counting");
        brokerLoads = brokers.end();
        readers?.load.order("end");
      }
    });
    try {
      // A failing reader ends the turn. Otherwise readers give their result only when they are asked to end.
      const failed = readers?.load.result.then(() => writing.result);
      const written = await (failed === undefined ? writing.result : Promise.race([writing.result, failed]));
      this.#checkRate(written);
      const read = readers === null ? null : await readers.load.result;
      const topicRecords = await this.#countRecords(admin, starts, written.recordsInAll);
      const result = this.#result(written, read, { brokers: brokerLoads, topicRecords });
      if (changes === undefined) return result;
      const { longestSilenceMs, retries, recordsInAll } = written;
      const missing = Math.max(0, recordsInAll - topicRecords);
      return { ...result, steadiness: { ...(await changes.end()), longestSilenceMs, retries, missing } };
    } finally {
      changes?.stop();
      brokers.end();
      await Promise.all([writing.stop(), readers?.load.stop()]);
      if (this.#shape.isGroup) await admin.deleteGroups([this.#groupId]).catch(() => undefined);
    }
  }

  get #groupId(): string {
    return `of-${this.#topic}`;
  }

  #target(): Pick<ProduceLoad, "connection" | "topic" | "warmupMs" | "measureMs" | "serverPids"> {
    const { warmupMs, measureMs } = this.#shape;
    const { connection, pids } = this.#cluster;
    return { connection, topic: this.#topic, warmupMs, measureMs, serverPids: [...pids().values()] };
  }

  #produceLoad(): ProduceLoad {
    return {
      kind: "produce",
      ...this.#target(),
      ...shapeLoad(this.#shape),
      isDrained: true,
      ...(this.#shape.consumers === 0 ? {} : { stampOffsetMs: this.#stampOffsetMs }),
      requestsMax: null,
      isEachOnce: false,
    };
  }

  #checkRate({ records, seconds }: LoadResult): void {
    const { recordsPerSecond: asked, recordsPerBatch } = this.#shape;
    const short = asked === null ? null : rateShortfall({ asked, records, seconds, recordsPerBatch });
    if (short !== null) throw new Error(short);
  }

  /** Resolves once the readers are ready for new records. */
  async #startReaders(starts: readonly number[]): Promise<{ load: RunningLoad }> {
    const { consumers, isGroup } = this.#shape;
    const { promise, resolve } = Promise.withResolvers<void>();
    const spec = { consumers, starts, stampOffsetMs: this.#stampOffsetMs };
    const groupId = isGroup ? this.#groupId : null;
    const load = startLoad({ kind: "read", ...this.#target(), ...spec, groupId }, (news) => {
      if (news.news === "ready") resolve();
      if (news.news === "sample" && news.isMeasuring) this.#read.push(news.sample);
    });
    try {
      await Promise.race([promise, load.result]);
      return { load };
    } catch (error) {
      await load.stop();
      throw error;
    }
  }

  #onSample(isMeasuring: boolean, sample: LoadSample): void {
    if (isMeasuring) this.#written.push(sample);
    if (sample.seconds > 0) this.#watcher.rate(this.#rate(sample, 0));
  }

  #rate({ records, seconds }: LoadSample, atSeconds: number): RateSample {
    const recordsPerSecond = records / seconds;
    const megabytesPerSecond = (recordsPerSecond * this.#shape.recordBytes) / 1e6;
    return { atSeconds, recordsPerSecond, megabytesPerSecond };
  }

  #overTime(samples: readonly LoadSample[]): RateSample[] {
    let atSeconds = 0;
    return samples.map((sample) => this.#rate(sample, (atSeconds += sample.seconds)));
  }

  #result(
    written: LoadResult,
    read: LoadResult | null,
    more: Pick<TurnResult, "brokers" | "topicRecords">,
  ): TurnResult {
    const { seconds, records, bytes, waits, waitCounts, loadCpuSeconds, recordsInAll } = written;
    const { recordsPerSecond, megabytesPerSecond } = this.#rate(written, seconds);
    return {
      seconds,
      records,
      recordsPerSecond,
      megabytesPerSecond,
      batchMegabytesPerSecond: bytes / seconds / 1e6,
      waits: this.#shape.acks === 0 ? null : waits,
      waitCounts,
      overTime: this.#overTime(this.#written),
      readers: read === null ? null : this.#readers(read),
      loadCpuPercent: ((loadCpuSeconds + (read?.loadCpuSeconds ?? 0)) / seconds) * 100,
      acknowledged: recordsInAll,
      ...more,
    };
  }

  #readers(read: LoadResult): ReadersResult {
    const { recordsPerSecond, megabytesPerSecond } = this.#rate(read, 0);
    const overTime = this.#overTime(this.#read);
    return { recordsPerSecond, megabytesPerSecond, waits: read.waits, waitCounts: read.waitCounts, overTime };
  }

  async #ends(admin: Admin): Promise<number[]> {
    const ends = await admin.listOffsets({ topic: this.#topic, at: "latest" });
    return ends.map(({ offset }) => offset);
  }

  /**
   * With acks=1 the end offset that readers see may be late. Rejects if the number is wrong. For a steady
   * load records may be in the topic twice, and missing ones are part of the result.
   */
  async #countRecords(admin: Admin, starts: readonly number[], wanted: number): Promise<number> {
    const { steady } = this.#shape;
    let found: number | null = null;
    const counted = until(
      `the topic holds the ${wanted} records that were acknowledged`,
      countedMs,
      async () => {
        const ends = await this.#ends(admin);
        found = ends.reduce((sum, end, partition) => sum + end - starts[partition]!, 0);
        if (found !== wanted && !(steady && found > wanted)) throw new Error(`it holds ${found}`);
        return true;
      },
    );
    await counted.catch((error: unknown) => {
      if (steady === undefined || found === null) throw error;
    });
    return found!;
  }
}

export interface Contender {
  name: string;
  cluster: BenchCluster;
  /** Overrides the load's measured time for this system. */
  measureMs?: number;
}

interface Attempt {
  point: RunPoint;
  contender: Contender;
  turns: TurnResult[];
  failed: string | null;
}

/** Called for failed turns too. */
export async function measurePoints(
  contenders: readonly Contender[],
  points: readonly RunPoint[],
  shape: RunShape,
  { pairs, watcher }: { pairs: number; watcher: RunWatcher },
): Promise<PointResult[]> {
  const attempts = points.flatMap((point) =>
    contenders.map((contender): Attempt => ({ point, contender, turns: [], failed: null })),
  );
  for (let pair = 1; pair <= pairs; pair++) {
    for (const attempt of attempts) await takeTurn(attempt, shape, { pair, pairs, watcher });
  }
  return points.map((point) => {
    const ofPoint = attempts.filter((attempt) => attempt.point === point);
    const sides = ofPoint.map(({ contender: { name }, turns, failed }) => ({ name, turns, failed }));
    return pointResult(point, sides);
  });
}

async function takeTurn(
  attempt: Attempt,
  shape: RunShape,
  { pair, pairs, watcher }: { pair: number; pairs: number; watcher: RunWatcher },
): Promise<void> {
  const { point, contender, turns } = attempt;
  const { measureMs = shape.measureMs } = contender;
  const { partitions } = point;
  const name = `${contender.name}, ${partitions} ${partitions === 1 ? "partition" : "partitions"}`;
  watcher.turnBegins(pairs === 1 ? name : `${name}, turn ${pair}/${pairs}`);
  // After one failure the point has no summary, whatever the later turns give.
  if (attempt.failed === null) {
    await settleDisk();
    try {
      turns.push(await runTurn(contender.cluster, { ...shape, measureMs }, point, watcher));
    } catch (error) {
      attempt.failed = error instanceof Error ? error.message : String(error);
      watcher.say(`${name}: failed: ${attempt.failed}`);
    }
  }
  watcher.measured?.(pointResult(point, [{ name: contender.name, turns, failed: attempt.failed }]));
  watcher.turnEnds();
}
