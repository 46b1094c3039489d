// Sends prepared Produce requests over many connections to the leaders, in a closed loop (a fixed
// number of requests in flight on each connection) or an open one (a fixed rate). Before the clock starts,
// refused requests are sent to the new leader, and the clock starts once each partition was written. A load
// that retries does this during the whole time, and also opens ended connections again.
import { setTimeout as sleep } from "node:timers/promises";
import { errorName } from "../../../proto/errors.ts";
import { apis } from "../../../proto/kafka/apis.ts";
import { produceVersions, readProduceResponse } from "../../operations/canary/produce-frame.ts";
import { produceResponseHeadBytes } from "./frames.ts";
import { agreeOnVersion, isMaybeWritten, isTransient, LeaderRoutes } from "./leaders.ts";
import type { LoadLink, LoadResult, ProduceLoad } from "./load-spec.ts";
import { atRate, inFlightMax, Meter, sendSamples } from "./meter.ts";
import { FrameSource, RawConnection } from "./raw-connection.ts";

/** The limit at a fixed rate with acks=0, in bytes that the broker has not received yet. */
const waitingBytesMax = 64 * 2 ** 20;
const firstWritesMs = 300_000;
const drainMs = 60_000;
/** Pause before a refused request is sent again; clients wait too. */
const retryMs = 20;
/** With acks=0: number of requests on one connection before the next one sends. */
const burst = 16;

interface SentRequest {
  partition: number;
  sentMs: number;
}

/** One connection and its requests in flight; responses come in the order of the requests. */
interface Pipe {
  address: string;
  connection: RawConnection;
  /** Partitions that this connection writes once each; null to cycle through all that its broker leads. */
  own: readonly number[] | null;
  next: number;
  inFlight: SentRequest[];
}

export class ProduceRun {
  readonly #spec: ProduceLoad;
  readonly #link: LoadLink;
  readonly #meter: Meter;
  readonly #routes: LeaderRoutes;
  readonly #pipes: Pipe[] = [];
  readonly #unwritten = new Set<number>();
  /** Refused requests, which wait until the leaders are known again. */
  #refused: SentRequest[] = [];
  #isRefreshing = false;
  /** A connection has ended and has to be opened again. */
  #isPipeMissing = false;
  #frames!: FrameSource;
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
    if (spec.requestsPerSecond === undefined) this.#fillPipes();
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
      this.#link.send({ event: "began" });
      await sleep(spec.measureMs);
    }
    this.#meter.end();
    this.#link.send({ event: "ended" });
    stopSamples();
    if (spec.isDrained) await this.#drain();
    this.#isOver = true;
    for (const { connection } of this.#pipes) connection.close();
    return this.#meter.result();
  }

  /** Whether the load has no clock and ends when everything is written. */
  get #isFill(): boolean {
    return this.#spec.requestsMax !== undefined || this.#spec.isEachOnce === true;
  }

  async #prepare(): Promise<void> {
    const { connection, acks, isEachOnce, connections, connectionsPerLeader } = this.#spec;
    const version = await agreeOnVersion(connection, apis.Produce, produceVersions);
    await this.#routes.refresh();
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
      const nth = Math.floor(n / addresses.length);
      const perAddress = Math.floor((count - 1 - (n % addresses.length)) / addresses.length) + 1;
      const [next, end] = [nth, nth + 1].map((at) => Math.floor((at * led.length) / perAddress));
      if (!isEachOnce) await this.#openPipe(address, null, next!);
      else if (next! < end!) await this.#openPipe(address, led.slice(next, end), 0);
    }
  }

  async #openPipe(address: string, own: readonly number[] | null, next: number): Promise<Pipe> {
    const pipe: Omit<Pipe, "connection"> = { address, own, next, inFlight: [] };
    const raw = await RawConnection.open({
      connection: this.#spec.connection,
      address,
      headBytes: produceResponseHeadBytes(this.#spec.topic),
      onFrame: (head) => this.#onResponse(pipe as Pipe, head),
      onEnd: (reason) => this.#onPipeEnd(pipe as Pipe, `connection to ${address}: ${reason}`),
    });
    this.#pipes.push(Object.assign(pipe, { connection: raw }));
    return pipe as Pipe;
  }

  #fillPipes(): void {
    if (this.#spec.acks === 0) {
      for (const pipe of this.#pipes) this.#pump(pipe);
      return;
    }
    for (let n = 0; n < this.#spec.depth; n++) {
      for (const pipe of this.#pipes) if (pipe.inFlight.length <= n) this.#send(pipe, performance.now());
    }
  }

  /** With acks=0: sends as much as the broker accepts. */
  #pump(pipe: Pipe): void {
    for (let n = 0; n < burst && !pipe.connection.isFull; n++) {
      if (!this.#send(pipe, 0)) return;
    }
    pipe.connection.onceTaken(() => this.#pump(pipe));
  }

  /** Returns false if nothing is left to send. */
  #send(pipe: Pipe, sentMs: number): boolean {
    const { requestsMax, isEachOnce } = this.#spec;
    if (this.#meter.isOver || (requestsMax !== undefined && this.#sent >= requestsMax)) return false;
    const partitions = pipe.own ?? this.#routes.ledBy(pipe.address);
    if (!isEachOnce && pipe.next >= partitions.length) pipe.next = 0;
    const partition = partitions[pipe.next];
    // This connection has written all of its partitions, or its broker leads none.
    if (partition === undefined) return false;
    pipe.next++;
    this.#sent++;
    this.#sendTo(pipe, { partition, sentMs });
    return true;
  }

  #sendTo(pipe: Pipe, request: SentRequest): void {
    this.#frames.send(pipe.connection, request.partition);
    if (this.#spec.acks !== 0) {
      pipe.inFlight.push(request);
      return;
    }
    this.#done++;
    this.#meter.counted(this.#frames.batchBytes(request.partition), this.#spec.recordsPerBatch);
  }

  #onResponse(pipe: Pipe, head: Uint8Array): void {
    const { correlationId, partition, errorCode } = readProduceResponse(head);
    const request = pipe.inFlight.shift();
    if (request === undefined || request.partition !== correlationId || request.partition !== partition) {
      this.#fail(`got a response for partition ${partition}, but expected partition ${request?.partition}`);
      return;
    }
    const now = performance.now();
    if (errorCode !== 0) this.#refuse(request, errorCode);
    else {
      this.#done++;
      this.#unwritten.delete(partition);
      this.#meter.completedFor(partition);
      const bytes = this.#frames.batchBytes(partition);
      this.#meter.completed(now - request.sentMs, bytes, this.#spec.recordsPerBatch);
    }
    const { requestsPerSecond, depth } = this.#spec;
    if (requestsPerSecond !== undefined || pipe.inFlight.length >= depth) return;
    // The refused request still counts as in flight. Otherwise the load would send forever to a broker
    // that does not lead.
    if (errorCode === 0 || (this.#meter.isMeasuring && !this.#spec.isRetrying)) this.#send(pipe, now);
  }

  #onPipeEnd(pipe: Pipe, reason: string): void {
    if (this.#isOver) return;
    if (!this.#spec.isRetrying) {
      this.#fail(reason);
      return;
    }
    const index = this.#pipes.indexOf(pipe);
    // After an error, the end of a connection is reported twice.
    if (index < 0) return;
    this.#pipes.splice(index, 1);
    this.#meter.retried("connection ended");
    this.#isPipeMissing = true;
    this.#retry(pipe.inFlight.splice(0));
  }

  #refuse(request: SentRequest, errorCode: number): void {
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
    this.#retry([request]);
  }

  #retry(refused: readonly SentRequest[]): void {
    this.#refused.push(...refused);
    if (!this.#isRefreshing) void this.#refreshLeaders();
  }

  /** Refreshes the leaders until no request is refused: a new leader may not know yet that it leads. */
  async #refreshLeaders(): Promise<void> {
    this.#isRefreshing = true;
    try {
      const isWaiting = (): boolean => this.#refused.length > 0 || this.#isPipeMissing;
      while (isWaiting() && (await this.#routes.refreshUntil(() => this.#isOver))) {
        if (this.#spec.isRetrying && !(await this.#restorePipes())) continue;
        for (const request of this.#refused.splice(0)) {
          this.#sendTo(await this.#pipeOf(request.partition), request);
        }
        if (this.#spec.requestsPerSecond === undefined) this.#fillPipes();
      }
    } catch (error) {
      this.#fail(error instanceof Error ? error.message : String(error));
    } finally {
      this.#isRefreshing = false;
    }
  }

  /**
   * Opens as many connections to each leader as at the start. Resolves with false if a leader cannot be
   * reached.
   */
  async #restorePipes(): Promise<boolean> {
    this.#isPipeMissing = false;
    for (const address of this.#routes.addresses) {
      const isMissing = (): boolean =>
        this.#pipes.filter((pipe) => pipe.address === address).length <
        (this.#spec.connectionsPerLeader ?? 1);
      try {
        while (isMissing()) await this.#openPipe(address, null, this.#pipes.length);
      } catch {
        this.#isPipeMissing = true;
        return false;
      }
    }
    return true;
  }

  async #pipeOf(partition: number): Promise<Pipe> {
    const address = this.#routes.leaderOf(partition);
    const pipes = this.#pipes.filter((pipe) => pipe.address === address);
    if (pipes.length === 0) return await this.#openPipe(address, this.#spec.isEachOnce ? [] : null, 0);
    return pipes.reduce((least, pipe) => (pipe.inFlight.length < least.inFlight.length ? pipe : least));
  }

  #sendAtRate(perSecond: number): Promise<void> {
    const { acks, recordsPerBatch } = this.#spec;
    const beganMs = performance.now();
    return atRate(perSecond, this.#meter, (n, dueMs) => {
      const pipes = this.#pipes;
      // A connection whose broker leads nothing passes the request on to the next one.
      pipes.some((_, tries) => this.#send(pipes[(n + tries) % pipes.length]!, dueMs));
      const isBehind =
        acks === 0
          ? pipes.reduce((sum, { connection }) => sum + connection.waitingBytes, 0) > waitingBytesMax
          : this.#sent - this.#done > inFlightMax;
      if (!isBehind) return;
      const seconds = (performance.now() - beganMs) / 1_000;
      const reached = acks === 0 ? "not all" : Math.round((this.#done * recordsPerBatch) / seconds);
      this.#fail(`reached ${reached} of the requested ${Math.round(perSecond * recordsPerBatch)} records/s`);
    });
  }

  /**
   * With acks=0: sends one more request with a response. It proves that all requests before it on the
   * connection are done.
   */
  async #drain(): Promise<void> {
    for (const pipe of this.#spec.acks === 0 ? this.#pipes : []) {
      const partition = this.#routes.ledBy(pipe.address)[0];
      if (partition === undefined) continue;
      pipe.inFlight.push({ partition, sentMs: performance.now() });
      this.#frames.sendAcknowledged(pipe.connection, partition);
    }
    const deadline = performance.now() + drainMs;
    const isInFlight = (): boolean =>
      this.#isRefreshing || this.#pipes.some(({ inFlight }) => inFlight.length > 0);
    while (isInFlight() && !this.#isOver) {
      if (performance.now() > deadline) {
        // Records of a load that retries count as not acknowledged after this time; its figures are complete.
        if (this.#spec.isRetrying) return;
        this.#fail(`requests got no response within ${drainMs} ms`);
      }
      await sleep(5);
    }
  }

  #fail(reason: string): void {
    if (this.#isOver) return;
    this.#isOver = true;
    // A failure counts after the measurement too, while the last responses are awaited.
    if (this.#meter.isOver) this.#meter.failed(reason);
    else this.#meter.abort(reason);
  }

  async #until(isDone: () => boolean): Promise<void> {
    const deadline = performance.now() + firstWritesMs + this.#spec.warmupMs;
    while (!isDone() && !this.#meter.isOver) {
      if (performance.now() > deadline) this.#fail(`${this.#unwritten.size} partitions were never written`);
      await sleep(5);
    }
  }
}
