// adapter: sends prepared Produce requests over many connections to the leaders, in a closed loop (a fixed
// number of requests in flight on each connection) or an open one (a fixed rate). Before the clock starts,
// refused requests are sent to the new leader, and the clock starts once each partition was written. A load
// that retries does this during the whole time, and also opens ended connections again.
import { setTimeout as sleep } from "node:timers/promises";
import { errorName } from "../../proto/errors.ts";
import { apis } from "../../proto/kafka/apis.ts";
import { produceAnswerHeadBytes, produceVersions, readProduceAnswer } from "./frames.ts";
import { isMaybeWritten, isTransient, LeaderRoutes } from "./leaders.ts";
import type { LoadLink, LoadResult, ProduceLoad } from "./load-spec.ts";
import { atRate, Meter, sendSamples } from "./meter.ts";
import { FrameSource, RawConnection } from "./raw-connection.ts";
import { agreeOnVersion } from "./wire.ts";

/**
 * Requests that may be in flight in an open loop. With more of them the system is too slow for the rate, and
 * the row fails.
 */
const openLoopMax = 50_000;
/** The same limit for acks=0, in bytes that the broker has not received yet. */
const waitingBytesMax = 64 * 2 ** 20;
const firstWritesMs = 300_000;
const drainMs = 60_000;
/** Pause before a refused request is sent again; clients wait too. */
const retryMs = 20;
/** With acks=0: number of requests on one connection before the others have their turn. */
const burst = 16;

interface SentRequest {
  partition: number;
  sentMs: number;
}

/** One connection and its requests in flight; responses come in the order of the requests. */
interface Lane {
  address: string;
  connection: RawConnection;
  /** Partitions that this connection writes once each; null to write all partitions of its leader in turn. */
  own: readonly number[] | null;
  next: number;
  underWay: SentRequest[];
}

class ProduceRun {
  readonly #spec: ProduceLoad;
  readonly #link: LoadLink;
  readonly #meter: Meter;
  readonly #routes: LeaderRoutes;
  readonly #lanes: Lane[] = [];
  readonly #unwritten = new Set<number>();
  /** Refused requests, which wait until the leaders are known again. */
  #refused: SentRequest[] = [];
  #isLooking = false;
  /** A connection has ended and has to be opened again. */
  #isLaneMissing = false;
  #frames!: FrameSource;
  /** No new requests are sent; responses still count. */
  #isStopped = false;
  /** The load has ended or failed: connections may end, and nothing is sent again. */
  #isOver = false;
  #sent = 0;
  #done = 0;

  constructor(spec: ProduceLoad, link: LoadLink) {
    this.#spec = spec;
    this.#link = link;
    this.#meter = new Meter(spec.serverPids);
    this.#routes = new LeaderRoutes(spec.connection, spec.topic, spec.isRetrying ? retryMs : undefined);
  }

  async run(): Promise<LoadResult> {
    const spec = this.#spec;
    await this.#prepare();
    let stopSamples = sendSamples(this.#meter, this.#link);
    const began = performance.now();
    if (spec.requestsPerSecond === null) this.#fillLanes();
    else void this.#sendAtRate(spec.requestsPerSecond);
    if (this.#isFill) {
      this.#meter.begin();
      const requests = spec.requestsMax ?? this.#routes.partitions;
      await this.#until(() => this.#done >= requests);
    } else {
      await this.#until(() => performance.now() - began >= spec.warmupMs && this.#unwritten.size === 0);
      stopSamples();
      this.#meter.begin();
      stopSamples = sendSamples(this.#meter, this.#link);
      this.#link.tell({ news: "began" });
      await sleep(spec.measureMs);
    }
    this.#meter.end();
    this.#link.tell({ news: "ended" });
    this.#isStopped = true;
    stopSamples();
    if (spec.isDrained) await this.#drain();
    this.#isOver = true;
    for (const { connection } of this.#lanes) connection.close();
    return this.#meter.result();
  }

  /** Whether the load has no clock and ends when everything is written. */
  get #isFill(): boolean {
    return this.#spec.requestsMax !== null || this.#spec.isEachOnce;
  }

  async #prepare(): Promise<void> {
    const { connection, acks, isEachOnce, connections, connectionsPerLeader } = this.#spec;
    const version = await agreeOnVersion(connection, apis.Produce, produceVersions);
    await this.#routes.look();
    const { partitions, addresses } = this.#routes;
    this.#frames = new FrameSource(this.#spec, version, partitions);
    // Without responses it is unknown whether a record was written, so with acks=0 the caller has written to
    // each partition before.
    for (let n = 0; acks !== 0 && n < partitions; n++) this.#unwritten.add(n);
    const perLeader = (connectionsPerLeader ?? 0) * addresses.length;
    const count = perLeader === 0 ? Math.max(connections, addresses.length) : perLeader;
    for (let n = 0; n < count; n++) {
      const address = addresses[n % addresses.length]!;
      const led = this.#routes.ledBy(address);
      const turn = Math.floor(n / addresses.length);
      const perAddress = Math.floor((count - 1 - (n % addresses.length)) / addresses.length) + 1;
      const [next, end] = [turn, turn + 1].map((at) => Math.floor((at * led.length) / perAddress));
      if (!isEachOnce) await this.#openLane(address, null, next!);
      else if (next! < end!) await this.#openLane(address, led.slice(next, end), 0);
    }
  }

  async #openLane(address: string, own: readonly number[] | null, next: number): Promise<Lane> {
    const lane: Omit<Lane, "connection"> = { address, own, next, underWay: [] };
    const raw = await RawConnection.open({
      connection: this.#spec.connection,
      address,
      headBytes: produceAnswerHeadBytes(this.#spec.topic),
      onFrame: (head) => this.#answer(lane as Lane, head),
      onEnd: (reason) => this.#onLaneEnd(lane as Lane, `connection to ${address}: ${reason}`),
    });
    this.#lanes.push(Object.assign(lane, { connection: raw }));
    return lane as Lane;
  }

  #fillLanes(): void {
    if (this.#spec.acks === 0) {
      for (const lane of this.#lanes) this.#pump(lane);
      return;
    }
    for (let n = 0; n < this.#spec.depth; n++) {
      for (const lane of this.#lanes) if (lane.underWay.length <= n) this.#send(lane, performance.now());
    }
  }

  /** With acks=0: sends as much as the broker accepts. */
  #pump(lane: Lane): void {
    for (let n = 0; n < burst && !lane.connection.isFull; n++) {
      if (!this.#send(lane, 0)) return;
    }
    lane.connection.onceTaken(() => this.#pump(lane));
  }

  /** Returns false if nothing is left to send. */
  #send(lane: Lane, sentMs: number): boolean {
    const { requestsMax, isEachOnce } = this.#spec;
    if (this.#isStopped || (requestsMax !== null && this.#sent >= requestsMax)) return false;
    const partitions = lane.own ?? this.#routes.ledBy(lane.address);
    if (!isEachOnce && lane.next >= partitions.length) lane.next = 0;
    const partition = partitions[lane.next];
    // This connection has written all of its partitions, or its broker leads none.
    if (partition === undefined) return false;
    lane.next++;
    this.#sent++;
    this.#sendTo(lane, { partition, sentMs });
    return true;
  }

  #sendTo(lane: Lane, asked: SentRequest): void {
    this.#frames.send(lane.connection, asked.partition);
    if (this.#spec.acks !== 0) {
      lane.underWay.push(asked);
      return;
    }
    this.#done++;
    this.#meter.counted(this.#frames.batchBytes(asked.partition), this.#spec.recordsPerBatch);
  }

  #answer(lane: Lane, head: Uint8Array): void {
    const { correlationId, partition, errorCode } = readProduceAnswer(head);
    const asked = lane.underWay.shift();
    if (asked === undefined || asked.partition !== correlationId || asked.partition !== partition) {
      this.#fail(`got a response for partition ${partition}, but expected partition ${asked?.partition}`);
      return;
    }
    const now = performance.now();
    if (errorCode !== 0) this.#refuse(asked, errorCode);
    else {
      this.#done++;
      this.#unwritten.delete(partition);
      this.#meter.answeredFor(partition);
      const bytes = this.#frames.batchBytes(partition);
      this.#meter.answered(now - asked.sentMs, bytes, this.#spec.recordsPerBatch);
    }
    const { requestsPerSecond, depth } = this.#spec;
    if (requestsPerSecond !== null || lane.underWay.length >= depth) return;
    // The refused request still counts as in flight. Otherwise the load would send forever to a broker
    // that does not lead.
    if (errorCode === 0 || (this.#meter.isMeasuring && !this.#spec.isRetrying)) this.#send(lane, now);
  }

  #onLaneEnd(lane: Lane, reason: string): void {
    if (this.#isOver) return;
    if (!this.#spec.isRetrying) {
      this.#fail(reason);
      return;
    }
    const index = this.#lanes.indexOf(lane);
    // After an error, the end of a connection is reported twice.
    if (index < 0) return;
    this.#lanes.splice(index, 1);
    this.#meter.retried("connection ended");
    this.#isLaneMissing = true;
    this.#retry(lane.underWay.splice(0));
  }

  #refuse(asked: SentRequest, errorCode: number): void {
    const isClockRunning = this.#meter.isMeasuring && !this.#isFill;
    // Once each partition was written, every refusal is temporary, and counted. Before that, refusals are
    // expected for a new topic, and counted only if the record may be in it.
    const isCounted = this.#unwritten.size === 0 || isMaybeWritten(errorCode);
    if (this.#spec.isRetrying && isCounted) this.#meter.retried(errorName(errorCode));
    else if (isClockRunning || !isTransient(errorCode)) {
      this.#done++;
      if (isClockRunning) this.#meter.refused(errorCode);
      else this.#fail(errorName(errorCode));
      return;
    }
    this.#retry([asked]);
  }

  #retry(refused: readonly SentRequest[]): void {
    this.#refused.push(...refused);
    if (!this.#isLooking) void this.#askLeaders();
  }

  /** Refreshes the leaders until no request is refused: a new leader may not know yet that it leads. */
  async #askLeaders(): Promise<void> {
    this.#isLooking = true;
    try {
      const isWaiting = (): boolean => this.#refused.length > 0 || this.#isLaneMissing;
      while (isWaiting() && (await this.#routes.lookAgain(() => this.#isOver))) {
        if (this.#spec.isRetrying && !(await this.#restoreLanes())) continue;
        for (const asked of this.#refused.splice(0)) {
          this.#sendTo(await this.#laneOf(asked.partition), asked);
        }
        if (this.#spec.requestsPerSecond === null) this.#fillLanes();
      }
    } catch (error) {
      this.#fail(error instanceof Error ? error.message : String(error));
    } finally {
      this.#isLooking = false;
    }
  }

  /**
   * Opens as many connections to each leader as at the start. Resolves with false if a leader cannot be
   * reached.
   */
  async #restoreLanes(): Promise<boolean> {
    this.#isLaneMissing = false;
    for (const address of this.#routes.addresses) {
      const isMissing = (): boolean =>
        this.#lanes.filter((lane) => lane.address === address).length <
        (this.#spec.connectionsPerLeader ?? 1);
      try {
        while (isMissing()) await this.#openLane(address, null, this.#lanes.length);
      } catch {
        this.#isLaneMissing = true;
        return false;
      }
    }
    return true;
  }

  async #laneOf(partition: number): Promise<Lane> {
    const address = this.#routes.leaderOf(partition);
    const lanes = this.#lanes.filter((lane) => lane.address === address);
    if (lanes.length === 0) return await this.#openLane(address, this.#spec.isEachOnce ? [] : null, 0);
    return lanes.reduce((least, lane) => (lane.underWay.length < least.underWay.length ? lane : least));
  }

  #sendAtRate(perSecond: number): Promise<void> {
    const { acks, recordsPerBatch } = this.#spec;
    const beganMs = performance.now();
    return atRate({
      perSecond,
      isStopped: () => this.#isStopped,
      run: (n, dueMs) => {
        for (let tries = 0; tries < this.#lanes.length; tries++) {
          if (this.#send(this.#lanes[(n + tries) % this.#lanes.length]!, dueMs)) return;
        }
      },
      check: () => {
        const waiting = this.#lanes.reduce((sum, { connection }) => sum + connection.waitingBytes, 0);
        const isBehind = acks === 0 ? waiting > waitingBytesMax : this.#sent - this.#done > openLoopMax;
        if (!isBehind) return;
        const asked = Math.round(perSecond * recordsPerBatch);
        const seconds = (performance.now() - beganMs) / 1_000;
        const taken = acks === 0 ? "not all" : Math.round((this.#done * recordsPerBatch) / seconds);
        this.#fail(`reached ${taken} of the requested ${asked} records/s`);
      },
    });
  }

  /**
   * With acks=0: sends one more request with a response. It proves that all requests before it on the
   * connection are done.
   */
  async #drain(): Promise<void> {
    for (const lane of this.#spec.acks === 0 ? this.#lanes : []) {
      const partition = this.#routes.ledBy(lane.address)[0];
      if (partition === undefined) continue;
      lane.underWay.push({ partition, sentMs: performance.now() });
      this.#frames.sendAnswered(lane.connection, partition);
    }
    const deadline = performance.now() + drainMs;
    const isUnderWay = (): boolean =>
      this.#isLooking || this.#lanes.some(({ underWay }) => underWay.length > 0);
    while (isUnderWay() && !this.#isOver) {
      if (performance.now() > deadline) {
        // Records of a load that retries count as not acknowledged after this time; its figures are complete.
        if (this.#spec.isRetrying) return;
        this.#fail(`requests were not answered within ${drainMs} ms`);
      }
      await sleep(5);
    }
  }

  #fail(reason: string): void {
    if (this.#isOver) return;
    this.#isStopped = true;
    this.#isOver = true;
    this.#meter.failed(reason);
  }

  async #until(isDone: () => boolean): Promise<void> {
    const deadline = performance.now() + firstWritesMs + this.#spec.warmupMs;
    while (!isDone() && !this.#isStopped) {
      if (performance.now() > deadline) this.#fail(`${this.#unwritten.size} partitions were never written`);
      await sleep(5);
    }
  }
}

export function runProduceLoad(spec: ProduceLoad, link: LoadLink): Promise<LoadResult> {
  return new ProduceRun(spec, link).run();
}
