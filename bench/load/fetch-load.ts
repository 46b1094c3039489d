// adapter: two reading loads. One consumer with one connection fetches a partition from start to end again
// and again, one request at a time, and reads only the headers of the responses. The end-to-end load writes
// records at a fixed rate and measures the time until each of them is read.
import { setTimeout as sleep } from "node:timers/promises";
import { realCodecs } from "../../base/real/codecs.ts";
import { apis } from "../../proto/kafka/apis.ts";
import {
  fetchAnswerHeadBytes,
  fetchVersions,
  makeBatch,
  makeFetchFrame,
  makeProduceFrame,
  produceAnswerHeadBytes,
  produceVersions,
  readFetchAnswer,
  readProduceAnswer,
  setFetchOffset,
} from "./frames.ts";
import type { EndToEndLoad, FetchLoad, LoadResult } from "./load-spec.ts";
import { atRate, Meter } from "./meter.ts";
import { RawConnection } from "./raw-connection.ts";
import { agreeOnVersion, leadersOf } from "./wire.ts";
import { writtenOnce } from "./write-each.ts";

export async function runFetchLoad(spec: FetchLoad): Promise<LoadResult> {
  const { connection, topic, batchBytes, recordsPerBatch } = spec;
  await agreeOnVersion(connection, apis.Fetch, fetchVersions);
  const address = (await leadersOf(connection, topic))[0]!;
  const frame = makeFetchFrame({ topic, partition: 0, bytesMax: spec.bytesMax });
  const meter = new Meter(spec.serverPids);
  let offset = 0;
  let sentMs = 0;
  let isStopped = false;
  const ask = (): void => {
    setFetchOffset(frame, offset);
    sentMs = performance.now();
    raw.send(frame.bytes);
  };
  const raw = await RawConnection.open({
    connection,
    address,
    headBytes: fetchAnswerHeadBytes(topic),
    onFrame(head) {
      if (isStopped) return;
      const { errorCode, highWatermark, recordsBytes } = readFetchAnswer(head);
      // A batch that is cut off at the end of a response is of no use to a consumer.
      const batches = Math.floor(recordsBytes / batchBytes);
      if (errorCode !== 0) meter.refused(errorCode);
      else if (batches === 0) meter.failed(`no whole batch in ${recordsBytes} bytes at offset ${offset}`);
      else meter.answered(performance.now() - sentMs, batches * batchBytes);
      offset += batches * recordsPerBatch;
      if (batches === 0 || offset >= highWatermark) offset = 0;
      ask();
    },
    onEnd: (reason) => meter.failed(`connection to ${address}: ${reason}`),
  });
  ask();
  await sleep(spec.warmupMs);
  meter.begin();
  await sleep(spec.measureMs);
  meter.end();
  isStopped = true;
  raw.close();
  return meter.result();
}

const bytesMax = 2 ** 20;
/**
 * Records that may be in flight. With more of them the system is too slow for the rate, and the row fails.
 */
const underWayMax = 50_000;

/** One partition, with a connection for writing, one for reading, and the time when each record was due. */
interface RecordLane {
  produce: RawConnection;
  frame: Uint8Array;
  /** Due times of the records that were not read yet, oldest first. */
  dueMs: number[];
}

class EndToEndRun {
  readonly #spec: EndToEndLoad;
  readonly #meter: Meter;
  readonly #lanes: RecordLane[] = [];
  readonly #connections: RawConnection[] = [];
  #batchBytes = 0;
  #underWay = 0;
  #isStopped = false;

  constructor(spec: EndToEndLoad) {
    this.#spec = spec;
    this.#meter = new Meter(spec.serverPids);
  }

  async run(): Promise<LoadResult> {
    const { warmupMs, measureMs } = this.#spec;
    await this.#prepare();
    const sending = this.#sendAtRate();
    await sleep(warmupMs);
    this.#meter.begin();
    await sleep(measureMs);
    this.#meter.end();
    this.#isStopped = true;
    await sending;
    for (const raw of this.#connections) raw.close();
    return this.#meter.result();
  }

  async #prepare(): Promise<void> {
    const { connection, topic, acks, valueBytes } = this.#spec;
    const version = await agreeOnVersion(connection, apis.Produce, produceVersions);
    await agreeOnVersion(connection, apis.Fetch, fetchVersions);
    const batch = makeBatch({ records: 1, valueBytes }, realCodecs, Date.now());
    this.#batchBytes = batch.length;
    const starts = await writtenOnce(connection, topic);
    for (const [partition, address] of (await leadersOf(connection, topic)).entries()) {
      const frame = makeProduceFrame({ topic, partition, acks, version, batch });
      const lane: RecordLane = { produce: await this.#openProducer(address), frame, dueMs: [] };
      this.#lanes.push(lane);
      await this.#openConsumer(address, { partition, offset: starts[partition]! }, lane);
    }
  }

  async #openProducer(address: string): Promise<RawConnection> {
    const raw = await RawConnection.open({
      connection: this.#spec.connection,
      address,
      headBytes: produceAnswerHeadBytes(this.#spec.topic),
      onFrame: (head) => {
        const { errorCode } = readProduceAnswer(head);
        // The reader would wait for this record forever, or mistake the next one for it.
        if (errorCode !== 0) this.#fail(`a record was refused with error ${errorCode}`);
      },
      onEnd: (reason) => this.#fail(`connection to ${address}: ${reason}`),
    });
    this.#connections.push(raw);
    return raw;
  }

  async #openConsumer(
    address: string,
    start: { partition: number; offset: number },
    lane: RecordLane,
  ): Promise<void> {
    const { topic } = this.#spec;
    const request = makeFetchFrame({ topic, partition: start.partition, bytesMax });
    let { offset } = start;
    const ask = (): void => {
      setFetchOffset(request, offset);
      raw.send(request.bytes);
    };
    const raw = await RawConnection.open({
      connection: this.#spec.connection,
      address,
      headBytes: fetchAnswerHeadBytes(topic),
      onFrame: (head) => {
        const nowMs = performance.now();
        const { errorCode, recordsBytes } = readFetchAnswer(head);
        const records = Math.floor(recordsBytes / this.#batchBytes);
        if (errorCode !== 0) this.#meter.refused(errorCode);
        for (const dueMs of lane.dueMs.splice(0, records)) {
          this.#meter.answered(nowMs - dueMs, this.#batchBytes);
        }
        this.#underWay -= records;
        offset += records;
        if (!this.#isStopped) ask();
      },
      onEnd: (reason) => this.#fail(`connection to ${address}: ${reason}`),
    });
    this.#connections.push(raw);
    ask();
  }

  #sendAtRate(): Promise<void> {
    return atRate({
      perSecond: this.#spec.recordsPerSecond,
      isStopped: () => this.#isStopped,
      run: (n, dueMs) => {
        const lane = this.#lanes[n % this.#lanes.length]!;
        lane.dueMs.push(dueMs);
        this.#underWay++;
        lane.produce.send(lane.frame);
      },
      check: () => {
        if (this.#underWay > underWayMax) this.#fail("the system cannot keep up with the rate");
      },
    });
  }

  #fail(reason: string): void {
    if (this.#isStopped) return;
    this.#isStopped = true;
    this.#meter.failed(reason);
  }
}

export function runEndToEndLoad(spec: EndToEndLoad): Promise<LoadResult> {
  return new EndToEndRun(spec).run();
}
