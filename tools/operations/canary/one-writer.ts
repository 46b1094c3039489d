// adapter: the writer behind `ottla watch`, `ottla failover`, `ottla bench` and the console's canary. It
// writes one record at a time with acks=all to one partition, and measures the longest time without an
// acknowledgement. Unlike a client, it does not back off, so the gap reflects only the cluster. It sends a
// record again only when the connection ends, the leader refuses it, or another broker has become the leader.
import { setTimeout as sleep } from "node:timers/promises";
import { realClock } from "../../../base/real/clock.ts";
import { realCodecs } from "../../../base/real/codecs.ts";
import { withTimeout } from "../../../base/with-timeout.ts";
import { buildBatch } from "../../../proto/batch/build.ts";
import { ErrorCode, errorName } from "../../../proto/errors.ts";
import { apis } from "../../../proto/kafka/apis.ts";
import { Gaps } from "./outage.ts";
import { type PartitionState, PartitionWatch } from "./partition-watch.ts";
import { makeBatch, makeProduceFrame, produceVersions, readProduceResponse } from "./produce-frame.ts";
import { BrokerWire, bootstrapAddresses, requestOnce, type WireConfig } from "./wire.ts";

const retryMs = 5;
/**
 * After a failure only a newer leader is accepted for this time. Then the old one is tried again, because
 * the connection may have ended for another reason.
 */
const onlyNewerMs = 1_000;
/** After this time without a response, check whether another broker leads. */
const silentMs = 100;
const valueBytes = 100;
const clock = realClock({ keepsAlive: true });

/** The records to write. */
export interface WriterInput {
  /** The request to send. It has to stay the same until it is acknowledged. */
  frame(): Uint8Array;
  acknowledged(): void;
  /**
   * Called when a broker refuses a record, or no broker knows the leader, with the error code or 0. The
   * record is tried again once this resolves; by default after a few milliseconds.
   */
  refused?(errorCode: number): Promise<unknown>;
  /** Pause between an acknowledgement and the next record; 0 by default. */
  readonly pauseMs?: number;
}

export class OneWriter {
  readonly gaps = new Gaps(performance.now());
  readonly #connection: WireConfig;
  readonly #watch: PartitionWatch;
  readonly #writes: WriterInput;
  readonly #running: Promise<void>;
  #wire: BrokerWire | null = null;
  /** The last known leader, and until when only a newer one is accepted. */
  #leader: PartitionState | null = null;
  #onlyNewerUntilMs = 0;
  #isStopped = false;

  /** Writes the same record every time, unless `writes` is given. */
  constructor(connection: WireConfig, topic: string, writes: WriterInput = sameRecord(topic)) {
    this.#connection = connection;
    this.#writes = writes;
    this.#watch = new PartitionWatch(connection, topic);
    this.#running = this.#run();
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#wire?.close();
    await this.#running;
    // A connection that was still opening would keep the process alive.
    this.#wire?.close();
    this.#watch.close();
  }

  async #run(): Promise<void> {
    while (!this.#isStopped) {
      try {
        await this.#writeOne();
      } catch {
        this.#wire?.close();
        this.#wire = null;
        this.#onlyNewerUntilMs = performance.now() + onlyNewerMs;
      }
    }
  }

  async #writeOne(): Promise<void> {
    this.#wire ??= await this.#connect();
    if (this.#wire === null || this.#isStopped) return;
    const { errorCode } = readProduceResponse(await this.#exchange(this.#wire));
    if (errorCode === 0) {
      this.gaps.acknowledge(performance.now());
      this.#writes.acknowledged();
      if (this.#writes.pauseMs !== undefined) await sleep(this.#writes.pauseMs);
      return;
    }
    if (errorCode === ErrorCode.NOT_LEADER_OR_FOLLOWER) throw new Error("it does not lead");
    await this.#pauseAfter(errorCode);
  }

  async #pauseAfter(errorCode: number): Promise<void> {
    await (this.#writes.refused?.(errorCode) ?? sleep(retryMs));
  }

  /**
   * Also rejects when another broker has become the leader: a stopped broker neither responds nor closes its
   * connections.
   */
  async #exchange(wire: BrokerWire): Promise<Uint8Array> {
    const response = wire.exchange(this.#writes.frame());
    for (let waitMs = silentMs; ; waitMs = retryMs) {
      const first = await withTimeout(clock, waitMs, response, () => null);
      if (first !== null) return first;
      const newer = await this.#watch.poll(({ leaderEpoch }) => leaderEpoch > this.#leader!.leaderEpoch);
      if (newer !== null) throw new Error("another broker leads");
    }
  }

  async #connect(): Promise<BrokerWire | null> {
    const found = await this.#watch.poll(
      ({ leaderEpoch }) =>
        performance.now() > this.#onlyNewerUntilMs || leaderEpoch > (this.#leader?.leaderEpoch ?? -1),
    );
    if (found === null) {
      await this.#pauseAfter(this.#watch.topicError);
      return null;
    }
    this.#leader = found;
    return await BrokerWire.open(this.#connection, found.leaderAddress, onlyNewerMs);
  }
}

function sameRecord(topic: string): WriterInput {
  const batch = makeBatch({ records: 1, valueBytes }, realCodecs, Date.now());
  const version = produceVersions.min;
  const frame = makeProduceFrame({ topic, partition: 0, acks: -1, version, batch });
  return { frame: () => frame, acknowledged: () => {} };
}

const initVersion = 4;
const padding = "x".repeat(80);

/** The value of the record with this number. */
export function numberedValue(number: number): string {
  return `${number} ${padding}`;
}

/** Numbered records of an idempotent producer. */
export class NumberedWrites implements WriterInput {
  readonly #topic: string;
  readonly #producer: { producerId: number; producerEpoch: number };
  #frame: Uint8Array | null = null;
  #next = 0;

  private constructor(topic: string, producer: { producerId: number; producerEpoch: number }) {
    this.#topic = topic;
    this.#producer = producer;
  }

  /** Requests a producer id; rejects if the broker has none. */
  static async begin(connection: WireConfig, topic: string): Promise<NumberedWrites> {
    const address = bootstrapAddresses(connection)[0]!;
    const body = { transactionalId: null, transactionTimeoutMs: 60_000, producerId: -1, producerEpoch: -1 };
    const response = await requestOnce(connection, address, apis.InitProducerId, initVersion, body);
    const { errorCode, producerId, producerEpoch } = response;
    if (errorCode !== 0) throw new Error(`${address} did not return a producer id: ${errorName(errorCode)}`);
    return new NumberedWrites(topic, { producerId: Number(producerId), producerEpoch });
  }

  /** Records 0 to this number (exclusive) are acknowledged. The topic may contain one more. */
  get acknowledgedCount(): number {
    return this.#next;
  }

  frame(): Uint8Array {
    this.#frame ??= makeProduceFrame({
      topic: this.#topic,
      partition: 0,
      acks: -1,
      version: produceVersions.min,
      batch: buildBatch({
        records: [{ key: null, value: Buffer.from(numberedValue(this.#next)), timestamp: Date.now() }],
        codecs: realCodecs,
        ...this.#producer,
        baseSequence: this.#next,
      }),
    });
    return this.#frame;
  }

  acknowledged(): void {
    this.#frame = null;
    this.#next++;
  }
}
