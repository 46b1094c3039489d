// The main part of the demo: writes the input, kills the leader of the busiest partition in the middle, shows
// the events of the failover, starts the broker again, compares the logs and checks all records.

import { readdirSync } from "node:fs";
import { join } from "node:path";
import { pause } from "../../../base/real/pause.ts";
import { type Admin, Consumer, Producer } from "../../../client/index.ts";
import { eventText } from "../../operations/timeline/events.ts";
import { TimelineWatch } from "../../operations/timeline/timeline-watch.ts";
import { readBack } from "../failover/steady-load.ts";
import { isCorrect, type Verification, verify } from "../failover/verify-records.ts";
import type { DevCluster } from "../launch/dev-cluster.ts";
import { visibleText } from "../output/visible.ts";
import { ClusterFailure } from "../usage-error.ts";
import { compareLogs, type LogComparison } from "./compare-logs.ts";
import { Deliveries, type Feed, startFeed } from "./feed.ts";
import type { DemoRecord } from "./source.ts";

const demoTopic = "flights";
const partitions = 6;
/**
 * The flights date from 2001, older than any retention; other files may have timestamps in the future.
 */
export const anyEventTime = {
  "retention.ms": "-1",
  "message.timestamp.after.max.ms": String(Number.MAX_SAFE_INTEGER),
};
/** These records wait for the kill, so that it happens midway even on slow machines. */
const heldBack = 5_500;
const recordsPerSecond = 2_500;
const bytesPerSecond = 5_000_000;

const shownKinds = new Set([
  ...["session-connection-lost", "candidate", "elected", "fenced", "unfenced", "leader-moved"],
]);

export interface FailoverResult {
  held: boolean;
  records: number;
  acknowledged: number;
  acknowledgedAtKill: number;
  unsentAtKill: number;
  inFlightAtKill: number;
  killedBroker: number;
  busiestPartition: number;
  longestGapMs: number;
  caughtUpMs: number;
  consumedLive: number;
  logs: LogComparison[];
  verdict: Verification;
}

export interface Stage {
  cluster: DevCluster;
  admin: Admin;
  source: readonly DemoRecord[];
  screen: Screen;
}

export async function runFailover(stage: Stage): Promise<FailoverResult> {
  const { cluster, admin, source, screen } = stage;
  await admin.createTopics([{ name: demoTopic, partitions, replicationFactor: 3, configs: anyEventTime }]);
  await admin.waitForTopic(demoTopic);
  screen.line(`topic ${demoTopic}: ${partitions} partitions, 3 replicas, acks=all`);

  const deliveries = new Deliveries();
  const producer = new Producer({ ...cluster.connection, acks: "all", lingerMs: 5 });
  const live = await consumeLive(cluster);
  let kill: Kill | null = null;
  try {
    screen.title(`${source.length.toLocaleString("en")} records stream in, and are consumed as they come`);
    const perSecond = paceOf(source);
    const feed = startFeed({ producer, source, topic: demoTopic, deliveries, perSecond, heldBack });
    kill = await killTheBusiestLeader(stage, feed, deliveries);
    await feed.done;
    await producer.flush();
    return await judge(stage, { deliveries, producer, live, kill });
  } finally {
    // Also runs after a failure, because open clients keep the process alive.
    kill?.watch.stop();
    await Promise.all([producer.close({ timeoutMs: 1_000 }), live.close()]);
  }
}

interface Kill {
  readonly broker: number;
  readonly partition: number;
  readonly watch: TimelineWatch;
  readonly moment: Pick<FailoverResult, "acknowledgedAtKill" | "unsentAtKill" | "inFlightAtKill">;
}

async function judge(
  stage: Stage,
  run: { deliveries: Deliveries; producer: Producer; live: LiveConsumer; kill: Kill },
): Promise<FailoverResult> {
  const { cluster, source, screen } = stage;
  const { deliveries, producer, live, kill } = run;
  kill.watch.stop();
  screen.line(`all sent: ${deliveries.acknowledged.size} acknowledged, ${deliveries.failed.size} failed`);
  const gap = deliveries.longestGap();
  screen.line(`longest gap between acknowledgements: ${Math.round(gap.ms)} ms`);
  await producer.close();

  const caughtUpMs = await reviveBroker(stage, kill.broker);
  screen.title("Verified");
  const logs = await compareAll(stage);
  const seen = await readBack(cluster.connection, demoTopic);
  const sent = new Map(
    source.slice(0, deliveries.sent).map(({ number, key, value }) => [number, { key, value }]),
  );
  const verdict = verify({ sent, acknowledged: deliveries.acknowledged, seen });
  report(screen, verdict, logs);
  const consumedLive = await live.stop(verdict.read);
  screen.line(`${consumedLive} records had been consumed live`);
  return {
    held: isCorrect(verdict) && logs.every((log) => log.difference === "") && consumedLive === verdict.read,
    records: source.length,
    acknowledged: deliveries.acknowledged.size,
    ...kill.moment,
    killedBroker: kill.broker,
    busiestPartition: kill.partition,
    longestGapMs: Math.round(gap.ms),
    caughtUpMs,
    consumedLive,
    logs,
    verdict,
  };
}

async function killTheBusiestLeader(stage: Stage, feed: Feed, deliveries: Deliveries): Promise<Kill> {
  const { cluster, admin, source, screen } = stage;
  const enough = Math.min(7_000, source.length - heldBack);
  await feed.until(() => deliveries.acknowledged.size >= enough);
  const partition = feed.busiest();
  const [topic] = await admin.describeTopics([demoTopic]);
  const broker = topic!.partitions[partition]!.leader;
  const watch = new TimelineWatch({
    nodes: cluster.brokers.filter((entry) => entry.id !== broker),
    everyMs: 40,
    onEvent: (event) => {
      const text = event.wallMs >= killedAtMs && shownKinds.has(event.kind) ? eventText(event) : null;
      if (text !== null) screen.event(event.wallMs, text);
    },
  });
  let killedAtMs = Number.POSITIVE_INFINITY;
  // Reads the events before the kill, which are not shown.
  await watch.poll();
  const moment = await middleOf(source, feed, deliveries).catch((error: Error) => {
    watch.stop();
    throw error;
  });
  killedAtMs = Date.now();
  const killed = cluster.kill(broker);
  screen.title(`kill -9 of broker ${broker}, the leader of ${demoTopic}-${partition}, the busiest partition`);
  screen.countFrom(killedAtMs);
  screen.event(
    killedAtMs,
    `killed: ${moment.acknowledgedAtKill} acknowledged, ${moment.inFlightAtKill} in flight, ` +
      `${moment.unsentAtKill} not yet sent`,
  );
  feed.onFirstAcknowledged(partition, () => {
    screen.event(Date.now(), `first record of ${demoTopic}-${partition} acknowledged again`);
  });
  await killed;
  return { broker, partition, watch, moment };
}

/** Resolves while requests are in flight, with at least 5,000 records acknowledged and 5,000 not yet sent. */
async function middleOf(
  source: readonly DemoRecord[],
  feed: Feed,
  deliveries: Deliveries,
): Promise<Kill["moment"]> {
  feed.release();
  await feed.until(() => deliveries.inFlight() > 0);
  const moment = {
    acknowledgedAtKill: deliveries.acknowledged.size,
    unsentAtKill: source.length - deliveries.sent,
    inFlightAtKill: deliveries.inFlight(),
  };
  if (moment.unsentAtKill >= 5_000 && moment.acknowledgedAtKill >= 5_000) return moment;
  throw new ClusterFailure(`the kill came at the wrong moment: ${JSON.stringify(moment)}`);
}

async function reviveBroker(stage: Stage, broker: number): Promise<number> {
  const { cluster, admin, screen } = stage;
  screen.title(`Broker ${broker} starts again`);
  const began = performance.now();
  cluster.startBroker(broker);
  await cluster.ready({ timeoutMs: 60_000, only: broker });
  screen.line(`ready after ${Math.round(performance.now() - began)} ms`);
  const deadline = began + 60_000;
  for (;;) {
    const [topic] = await admin.describeTopics([demoTopic]);
    if (topic!.partitions.every((partition) => partition.isr.length === 3)) break;
    if (performance.now() > deadline)
      throw new ClusterFailure(`broker ${broker} is not in every ISR after 60 s`);
    await pause(30);
  }
  const took = Math.round(performance.now() - began);
  screen.line(`every replica in sync after ${took} ms`);
  return took;
}

async function compareAll(stage: Stage) {
  const { cluster, admin } = stage;
  const ends = await admin.listOffsets({ topic: demoTopic, at: "latest" });
  // A partition without records has no log files.
  const written = ends.filter(({ offset }) => offset > 0);
  return written.map(({ partition, offset }) =>
    compareLogs({
      partition,
      highWatermark: offset,
      folders: cluster.brokers.map((broker) => ({
        broker: broker.id,
        path: partitionFolder(cluster, broker.id, partition),
      })),
    }),
  );
}

function partitionFolder(cluster: DevCluster, broker: number, partition: number): string {
  const data = cluster.folder.dataPath(broker);
  const name = readdirSync(data).find((entry) => entry === `${demoTopic}-${partition}`);
  if (name === undefined)
    throw new ClusterFailure(`broker ${broker} has no log of ${demoTopic}-${partition} in ${data}`);
  return join(data, name);
}

interface LiveConsumer {
  /**
   * Resolves with the number of records when `expected` have arrived, or after ten seconds without a new
   * one.
   */
  stop(expected: number): Promise<number>;
  close(): Promise<void>;
}

const silenceMs = 10_000;

async function consumeLive(cluster: DevCluster): Promise<LiveConsumer> {
  const consumer = new Consumer(cluster.connection);
  await consumer.assign([{ topic: demoTopic, from: "earliest" }]);
  const ends = new AbortController();
  let count = 0;
  let lastMs = performance.now();
  const reading = (async () => {
    for await (const _ of consumer.records({ signal: ends.signal })) {
      count++;
      lastMs = performance.now();
    }
  })();
  reading.catch(() => {});
  return {
    async stop(expected) {
      while (count < expected && performance.now() - lastMs < silenceMs) await pause(50);
      ends.abort();
      await reading;
      return count;
    },
    async close() {
      ends.abort();
      await consumer.close();
    },
  };
}

/** Records per second; fewer if they are large. */
function paceOf(source: readonly DemoRecord[]): number {
  const bytes = source.reduce((sum, { value }) => sum + value.length, 0);
  return Math.min(recordsPerSecond, (bytesPerSecond * source.length) / bytes);
}

function report(screen: Screen, verdict: Verification, logs: LogComparison[]): void {
  const bytes = logs.reduce((sum, log) => sum + log.bytes, 0);
  const different = logs.filter((log) => log.difference !== "");
  screen.line(
    `logs of the three brokers: ${(bytes / 1e6).toFixed(2)} MB each, ` +
      `${different.length === 0 ? "equal byte for byte" : "DIFFERENT"}`,
  );
  for (const log of different) screen.line(`  partition ${log.partition}: ${log.difference}`);
  screen.line(`${verdict.read} records read back`);
  screen.line(`${verdict.missing.length} acknowledged records missing, ${verdict.duplicated.length} twice`);
  screen.line(
    `${verdict.outOfOrder.length} out of order within their key, ${verdict.foreign.length} never sent`,
  );
  for (const text of [...verdict.outOfOrder, ...verdict.foreign].slice(0, 5)) screen.line(`  ${text}`);
}

export class Screen {
  #stream: NodeJS.WriteStream;
  #zeroMs: number | null = null;

  constructor(toStderr: boolean) {
    this.#stream = toStderr ? process.stderr : process.stdout;
  }

  title(text: string): void {
    const bold = this.#stream.isTTY ? `\u001b[1m${text}\u001b[0m` : text;
    this.#stream.write(`\n${bold}\n`);
  }

  line(text: string): void {
    this.#stream.write(`  ${visibleText(text)}\n`);
  }

  /** Events show the time since this moment (unix ms). */
  countFrom(wallMs: number): void {
    this.#zeroMs = wallMs;
  }

  event(wallMs: number, text: string): void {
    const since = this.#zeroMs === null ? 0 : wallMs - this.#zeroMs;
    this.line(`${`+${Math.round(since)}`.padStart(7)} ms  ${text}`);
  }
}
