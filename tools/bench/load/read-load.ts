// Consumers of a topic while others write to it. Either each reads the whole topic with its own
// requests and decodes only the headers of batches, or all are members of one group with Ottla's client. They
// start and stop counting on request. Also reads whole topics, by a group or by a single consumer.
import { setTimeout as sleep } from "node:timers/promises";
import { zeroUuid } from "../../../base/uuid.ts";
import { FetchSessionHandler, type WantedPartition } from "../../../client/consumer/fetch-session-handler.ts";
import { Consumer } from "../../../client/index.ts";
import { errorName } from "../../../proto/errors.ts";
import { apis } from "../../../proto/kafka/apis.ts";
import { BrokerWire, bootstrapAddresses } from "../../operations/canary/wire.ts";
import { systemMonotonicMs } from "../measure/machine.ts";
import type { BenchConnection } from "../systems/bench-cluster.ts";
import { eachBatchHead } from "./batches.ts";
import { fetchVersions } from "./frames.ts";
import { isTransient, LeaderRoutes } from "./leaders.ts";
import type { GroupReadLoad, LoadLink, LoadResult, ReadLoad, WholeReadLoad } from "./load-spec.ts";
import { Meter, sendSamples } from "./meter.ts";

const joinMs = 60_000;

export class ReadRun {
  readonly #spec: ReadLoad;
  readonly #link: LoadLink;
  readonly #meter: Meter;
  readonly #close: (() => Promise<void>)[] = [];
  readonly #over = Promise.withResolvers<void>();

  constructor(spec: ReadLoad, link: LoadLink) {
    this.#spec = spec;
    this.#link = link;
    this.#meter = new Meter(spec.serverPids);
  }

  async run(): Promise<LoadResult> {
    let stopSamples = (): void => {};
    this.#link.onCommand((command) => {
      if (command === "begin") {
        this.#meter.begin();
        stopSamples = sendSamples(this.#meter, this.#link);
      } else {
        this.#meter.end();
        this.#over.resolve();
      }
    });
    const { groupId } = this.#spec;
    const { reading } = groupId === null ? { reading: this.#readAll() } : await this.#readAsGroup(groupId);
    this.#link.send({ event: "ready" });
    await Promise.race([this.#over.promise, reading.then(() => this.#over.promise)]);
    stopSamples();
    await Promise.all(this.#close.map((close) => close()));
    return this.#meter.result();
  }

  #seen(timestamp: number, bytes: number, records: number): void {
    const waitMs = systemMonotonicMs() + this.#spec.stampOffsetMs - timestamp;
    // The timestamps have a resolution of 1 ms.
    this.#meter.completed(Math.max(0, waitMs), bytes, records);
  }

  /** Each reader has its own connections. Rejects when a reader cannot continue. */
  async #readAll(): Promise<void> {
    await Promise.all(Array.from({ length: this.#spec.consumers }, () => this.#readWhole()));
  }

  /** Reads until it is stopped. When leaders move, it continues at the same offsets. */
  async #readWhole(): Promise<void> {
    const { connection, topic, starts } = this.#spec;
    const routes = new LeaderRoutes(connection, topic);
    const positions = [...starts];
    await routes.refresh();
    const onBatch = (timestamp: number, bytes: number, records: number): void =>
      this.#seen(timestamp, bytes, records);
    do {
      // When one leader changes, all connections of the reader end, and it looks up the leaders again.
      let isMoved = false;
      const isOver = (): boolean => this.#meter.isOver || isMoved;
      await Promise.all(
        routes.addresses.map(async (address) => {
          const partitions = routes.ledBy(address);
          await readLeader({ connection, address, topic, partitions, positions, isOver, onBatch });
          isMoved = true;
        }),
      );
    } while (await routes.refreshUntil(() => this.#meter.isOver));
  }

  /**
   * Resolves once all partitions are assigned. `reading` is in an object, because `await` would wait for the
   * promise itself.
   */
  async #readAsGroup(groupId: string): Promise<{ reading: Promise<void> }> {
    const { connection, topic, consumers, starts } = this.#spec;
    const assigned = new Set<number>();
    const members = Array.from({ length: consumers }, () => {
      const onAssigned = (added: readonly { partition: number }[]): void => {
        for (const { partition } of added) assigned.add(partition);
      };
      const onRevoked = (removed: readonly { partition: number }[]): void => {
        for (const { partition } of removed) assigned.delete(partition);
      };
      const listeners = { onAssigned, onRevoked, onLost: onRevoked };
      return new Consumer({ ...connection, groupId, offsetReset: "earliest", ...listeners });
    });
    for (const member of members) this.#close.push(() => member.close());
    const running = members.map(async (member) => {
      await member.subscribe([topic]);
      await member.run({
        eachBatch: ({ records }) => {
          // One call may contain several batches, each with its own timestamp.
          for (const { timestamp, value } of records) this.#seen(timestamp, value?.length ?? 0, 1);
        },
      });
    });
    const reading = Promise.all(running).then(() => undefined);
    reading.catch(() => undefined);
    const deadline = performance.now() + joinMs;
    while (assigned.size < starts.length) {
      if (performance.now() > deadline) {
        throw new Error(`${assigned.size} of ${starts.length} partitions were assigned within ${joinMs} ms`);
      }
      await Promise.race([sleep(20), reading]);
    }
    return { reading };
  }
}

const partitionBytesMax = 2 ** 20;
const bytesMax = 16 * 2 ** 20;
const maxWaitMs = 100;

/**
 * Reads until the load ends or the broker has lost a partition. Updates `positions`. Rejects when the
 * connection ends.
 */
async function readLeader(options: {
  connection: BenchConnection;
  address: string;
  topic: string;
  partitions: readonly number[];
  positions: number[];
  isOver: () => boolean;
  onBatch: (timestamp: number, bytes: number, records: number) => void;
}): Promise<void> {
  const { connection, address, topic, partitions, positions, isOver, onBatch } = options;
  using wire = await BrokerWire.open(connection, address);
  const session = new FetchSessionHandler();
  const version = fetchVersions.max;
  const wanted = (partition: number): WantedPartition => ({
    topic,
    topicId: zeroUuid,
    partition,
    currentLeaderEpoch: -1,
    fetchOffset: positions[partition]!,
    partitionMaxBytes: partitionBytesMax,
  });
  while (!isOver()) {
    const response = await wire.request(apis.Fetch, version, {
      maxWaitMs,
      minBytes: 1,
      maxBytes: bytesMax,
      isolationLevel: 0,
      rackId: "",
      ...session.request(partitions.map(wanted), version),
    });
    if (response.errorCode !== 0) {
      if (session.refused(response.errorCode)) continue;
      throw new Error(`a fetch was refused: ${errorName(response.errorCode)}`);
    }
    if (session.handleResponse(response) === null) continue;
    for (const { partitionIndex, errorCode, records } of response.responses.flatMap(
      (one) => one.partitions,
    )) {
      if (isTransient(errorCode)) return;
      if (errorCode !== 0) throw new Error(`partition ${partitionIndex}: ${errorName(errorCode)}`);
      if (records === null) continue;
      positions[partitionIndex] = eachBatchHead(records, positions[partitionIndex]!, onBatch);
    }
  }
}

const readMs = 300_000;

/** The clock runs from the first record to the last, so joining the group does not count. */
export async function runGroupReadLoad(spec: GroupReadLoad): Promise<LoadResult> {
  const meter = new Meter(spec.serverPids);
  const { promise, resolve, reject } = Promise.withResolvers<void>();
  const timer = setTimeout(() => reject(new Error(`not read within ${readMs} ms`)), readMs);
  let records = 0;
  const take: Take = (value) => {
    if (meter.isOver) return;
    if (records === 0) meter.begin();
    meter.completed(0, value?.length ?? 0);
    if (++records < spec.records) return;
    meter.end();
    resolve();
  };
  const stop = await (spec.client === "kafkajs" ? kafkajsReads : ottlaReads)(spec, take, reject);
  try {
    await promise;
    return meter.result();
  } finally {
    clearTimeout(timer);
    await stop();
  }
}

type Take = (value: Uint8Array | null) => void;
type Stop = () => Promise<void>;

async function ottlaReads(
  { connection, topic, groupId, handler }: GroupReadLoad,
  take: Take,
  fail: (error: Error) => void,
): Promise<Stop> {
  const consumer = new Consumer({ ...connection, groupId, offsetReset: "earliest" });
  await consumer.subscribe([topic]);
  const running =
    handler === "batch"
      ? consumer.run({
          eachBatch: ({ records }) => {
            for (const { value } of records) take(value);
          },
        })
      : consumer.run({ eachRecord: ({ value }) => take(value) });
  running.catch(fail);
  return () => consumer.close();
}

async function kafkajsReads(
  { connection, topic, groupId, handler }: GroupReadLoad,
  take: Take,
  fail: (error: Error) => void,
): Promise<Stop> {
  const { Kafka, logLevel } = await import("kafkajs").catch(() => {
    throw new Error("kafkajs is not installed; run this benchmark in a clone, after npm ci");
  });
  const kafka = new Kafka({ brokers: bootstrapAddresses(connection), logLevel: logLevel.NOTHING });
  const consumer = kafka.consumer({ groupId });
  consumer.on("consumer.crash", ({ payload }) => fail(payload.error));
  await consumer.connect();
  await consumer.subscribe({ topics: [topic], fromBeginning: true });
  await consumer.run(
    handler === "batch"
      ? {
          eachBatch: async ({ batch }) => {
            for (const { value } of batch.messages) take(value);
          },
        }
      : { eachMessage: async ({ message }) => take(message.value) },
  );
  return () => consumer.disconnect();
}

/** The last transactions become visible shortly after their commit. */
const visibleMs = 10_000;

export async function runWholeReadLoad(spec: WholeReadLoad): Promise<LoadResult> {
  const { connection, topic, isolation, records: wanted, logBytes, warmupMs, measureMs } = spec;
  const meter = new Meter(spec.serverPids);
  await using consumer = new Consumer({ ...connection, isolation });
  const readOnce = async (): Promise<number> => {
    let records = 0;
    await consumer.assign([{ topic, from: "earliest", to: "end" }]);
    for await (const batch of consumer.batches()) records += batch.records.length;
    return records;
  };
  const beganMs = performance.now();
  for (;;) {
    const records = await readOnce();
    const passedMs = performance.now() - beganMs;
    if (records === wanted && passedMs >= warmupMs) break;
    if (records > wanted || passedMs > warmupMs + visibleMs)
      throw new Error(`${records} records were read, but expected ${wanted}`);
  }
  meter.begin();
  const endMs = performance.now() + measureMs;
  do {
    const sinceMs = performance.now();
    const records = await readOnce();
    if (records !== wanted) meter.failed(`${records} records were read, but expected ${wanted}`);
    meter.completed(performance.now() - sinceMs, logBytes, records);
  } while (performance.now() < endMs);
  meter.end();
  return meter.result();
}
