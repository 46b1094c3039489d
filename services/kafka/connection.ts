// shell: one client connection: decodes requests, calls their handlers, and writes the responses in the order
// of the requests.
//
// Invariants: requests start in order and one at a time, as in Kafka. Only consecutive requests of one of
// the `appendingApis` are handled concurrently: each is appended before the next starts, and only the
// acknowledgements wait. (The first batches of a transaction wait for its coordinator, and are then appended
// in their order.) The responses of one turn are sent in one write. While too many requests or bytes wait, or
// the client does not read its responses, nothing more is read or started. A request that cannot be served
// closes this connection and no other. The session sees each frame before it is decoded, and keeps those of
// a client that has not logged in. Once requests have used up a turn of the event loop, the rest waits for a
// later one (turns.ts). Requests with acks=0 keep waiting for a limited time after their client has closed.

import { limits } from "../../base/limits.ts";
import type { MemoryBudget } from "../../base/memory-budget.ts";
import type { Clock, Timer } from "../../base/ports/clock.ts";
import type { Host } from "../../base/ports/env.ts";
import type { Log } from "../../base/ports/log.ts";
import type { Socket } from "../../base/ports/network.ts";
import { startsLikeTls } from "../../base/tls-error.ts";
import type { BrokerApi, QuotaMeter, RequestContext } from "../../proto/broker-api.ts";
import { BrokerError, ProtocolError } from "../../proto/errors.ts";
import { apis, isLoginApi } from "../../proto/kafka/apis.ts";
import { type FrameBuffers, FrameSplitter } from "../../proto/kafka/frame-splitter.ts";
import { apiKeyOf, encodeApiVersionsFallback } from "../../proto/kafka/frames.ts";
import { Cancellation } from "./cancellation.ts";
import { ConnectionMemory } from "./connection-memory.ts";
import { type DecodedRequest, decodeRequest, isFireAndForget } from "./decode-request.ts";
import { LentBuffers, type ResponseBufferPool } from "./lent-buffers.ts";
import type { ListenerMetrics } from "./listener-metrics.ts";
import { slicesOf } from "./request-items.ts";
import { ResponseEncoder } from "./response-encoder.ts";
import type { LoginResponse, Session } from "./session.ts";
import { serveInSlices } from "./sliced-request.ts";
import { Throttle } from "./throttle.ts";
import { ConnectionTurns, type Turns } from "./turns.ts";

/** How long a client may take to close its end after this end was closed. */
const endGraceMs = 5000;

/** How long requests with acks=0 may wait after their client has left. Each takes memory meanwhile. */
const afterCloseMsMax = 30_000;

const largeRequestBytes = 65_536;

const noLoginDue = "this listener does not use SASL, or the connection has logged in already";

const tlsOnPlainPort = "the client uses TLS, but this listener does not; use one with SSL or SASL_SSL";

/** What the connections of all listeners share. */
export interface ConnectionContext {
  readonly clock: Clock;
  readonly host: Host;
  readonly log: Log;
  readonly metrics: ListenerMetrics;
  readonly broker: BrokerApi;
  readonly requestBytesMax: number;
  readonly turns: Turns;
  /** For requests that arrive in pieces. */
  readonly frameBuffers: FrameBuffers;
  /** For the records in responses. */
  readonly responseBuffers: ResponseBufferPool;
  readonly memory: MemoryBudget;
  /** The connection has a Produce that waits for the record intake: call its `resume` once that opens. */
  waitForIntake(connection: KafkaConnection): void;
  onClose(connection: KafkaConnection): void;
  isCrowded(host: string): boolean;
}

/** Once started, these requests are in a log or refused, so the next one of the same API need not wait. */
const appendingApis: readonly number[] = [apis.Produce.key, apis.OffsetCommit.key, apis.MirrorAppend.key];
const recordApis: readonly number[] = [apis.Produce.key, apis.MirrorAppend.key];

/** A started request until its response is written. */
interface StartedRequest {
  /** One of `appendingApis`; null: later requests wait for this response. */
  readonly appendingApi: number | null;
  readonly bytes: number;
  /** False once a Produce has appended its records. */
  holdsMemory: boolean;
  /**
   * Undefined: not known yet. Empty: the client expects none. "close": the connection closes once all earlier
   * responses are sent.
   */
  response: readonly Uint8Array[] | "close" | undefined;
  /** The connection closes once this response is sent. */
  isLast: boolean;
  /** For a Fetch: the buffers that hold the records of its response. */
  readonly lent: LentBuffers | null;
}

/** A request that reaches no handler. Later ones wait for its response. */
function exclusiveRequest(bytes: number): StartedRequest {
  return { appendingApi: null, bytes, holdsMemory: false, response: undefined, isLast: false, lent: null };
}

interface HandlerCall {
  readonly started: StartedRequest;
  readonly request: DecodedRequest;
  readonly quota: QuotaMeter | null;
  readonly startedMs: number;
}

const noChunks: readonly Uint8Array[] = [];

export class KafkaConnection {
  readonly id: number;
  readonly socket: Socket;
  readonly #context: ConnectionContext;
  readonly #listenerName: string;
  readonly #clientHost: string;
  readonly #session: Session;
  readonly #splitter: FrameSplitter;
  readonly #signal = new Cancellation(() => this.#context.isCrowded(this.socket.remote.host));
  readonly #memory: ConnectionMemory;
  readonly #encoder: ResponseEncoder;
  readonly #throttle: Throttle;
  readonly #turns: ConnectionTurns;
  /** Whole frames that have not started. */
  readonly #waiting: Uint8Array[] = [];
  /** In the order of their requests. */
  readonly #started: StartedRequest[] = [];
  /** Of waiting and started requests. */
  #bytes = 0;
  #writtenBytes = 0;
  #isPaused = false;
  /** The client does not read its responses as fast as they are written. */
  #isBlocked = false;
  #isFlushPlanned = false;
  #isDraining = false;
  #isDestroyed = false;
  /** The socket has closed, but Produce requests may still wait. */
  #hasClientLeft = false;
  #giveUp: Timer | null = null;
  #isClosed = false;
  #lastActiveMs: number;
  readonly #flushPlanned = (): void => this.#flush();

  constructor(options: {
    id: number;
    socket: Socket;
    listenerName: string;
    session: Session;
    context: ConnectionContext;
  }) {
    this.#session = options.session;
    this.id = options.id;
    this.socket = options.socket;
    this.#listenerName = options.listenerName;
    this.#clientHost = `/${options.socket.remote.host}`;
    this.#context = options.context;
    const { requestBytesMax: frameBytesMax, frameBuffers: pool } = options.context;
    this.#splitter = new FrameSplitter({ frameBytesMax, lend: true, pool });
    this.#memory = new ConnectionMemory(options.context.memory, this.#session.principal, this.#splitter, () =>
      this.#applyBackPressure(),
    );
    this.#encoder = new ResponseEncoder(options.context, (...line) => this.#log(...line));
    this.#lastActiveMs = options.context.clock.monotonicMs();
    this.#turns = new ConnectionTurns(options.context.turns, this.#session, () => this.resume());
    this.#throttle = new Throttle(options.context.clock, () => {
      this.#lastActiveMs = options.context.clock.monotonicMs();
      this.resume();
    });
    this.socket.start({
      onData: (chunk) => this.#received(chunk),
      onDrain: () => this.#drained(),
      onClose: (error) => this.#socketClosed(error),
    });
  }

  /** When the connection was last active, or null while a request waits or is handled. */
  get idleSinceMs(): number | null {
    if (this.#throttle.isActive) return null;
    return this.#started.length === 0 && this.#waiting.length === 0 ? this.#lastActiveMs : null;
  }

  /** Reads nothing more, completes the requests in progress, then closes. */
  drain(): void {
    if (this.#isClosed || this.#isDraining) return;
    this.#isDraining = true;
    this.#signal.cancel();
    for (const frame of this.#waiting.splice(0)) this.#bytes -= frame.length;
    this.#applyBackPressure();
    this.#endIfDrained();
  }

  destroy(): void {
    this.#isDestroyed = true;
    this.#waiting.length = 0;
    if (this.#hasClientLeft) this.#closed();
    else this.socket.destroy();
  }

  /** The record intake has opened, or another reason to wait is over. */
  resume(): void {
    this.#startWaiting();
    this.#applyBackPressure();
  }

  /** Called periodically. Closes the connection if its client has stalled, and holds memory that is short. */
  sweep(): void {
    if (this.#hasClientLeft) return;
    // A Produce may have appended its records since it started.
    if (this.#started.length > 0) this.#applyBackPressure();
    const sentBytes = this.#writtenBytes - (this.socket.unsentBytes?.() ?? this.socket.pendingBytes());
    const stopped = this.#memory.sweep({ sentBytes, isPaused: this.#isPaused });
    if (stopped === null) return;
    const text = `closing a client connection: it has stopped ${stopped}, and others need the memory`;
    this.#log("warn", { reason: "stalled" }, text);
    this.#context.metrics.connectionsBroken.add(1, { reason: "stalled" });
    this.#isDestroyed = true;
    this.socket.destroy();
  }

  // ---- Requests ----

  #received(chunk: Uint8Array): void {
    if (this.#isClosed || this.#isDraining) return;
    this.#context.metrics.receivedBytes.add(chunk.length);
    const { requestBytesMax } = this.#context;
    const { loginFrameBytesMax } = this.#session;
    if (loginFrameBytesMax !== null && !this.#session.mayReceive(chunk.length)) {
      this.destroy();
      return;
    }
    this.#splitter.frameBytesMax = Math.min(requestBytesMax, loginFrameBytesMax ?? requestBytesMax);
    let frames: Uint8Array[];
    try {
      frames = this.#splitter.push(chunk);
    } catch (error) {
      if (!(error instanceof ProtocolError)) throw error;
      this.#closeAfterBadFrame(error, startsLikeTls(chunk));
      return;
    }
    // The limits in bytes do not bound the memory of tiny frames, each of which takes an object.
    if (loginFrameBytesMax !== null && frames.length > limits.requestsInFlightPerConnectionMax) {
      this.#closeAfterBadFrame(
        new ProtocolError(`${frames.length} requests arrived before the login`),
        false,
      );
      return;
    }
    if (frames.length > 0) this.#memory.frameEnded();
    for (const frame of frames) this.#accept(frame);
    this.#splitter.release();
    this.#startWaiting();
    // With a started request the connection is not idle, and its response will set the time.
    if (this.#started.length === 0) this.#lastActiveMs = this.#context.clock.monotonicMs();
    this.#applyBackPressure();
  }

  /**
   * A Produce that can start at once is appended, refused or copied before this returns, so it may use the
   * lent frame. Every other request gets a copy.
   */
  #accept(lent: Uint8Array): void {
    this.#bytes += lent.length;
    const isNext = this.#waiting.length === 0 && !this.#isClosed && this.#canStart(lent);
    if (isNext && apiKeyOf(lent) === apis.Produce.key) this.#start(lent);
    else this.#waiting.push(this.#splitter.keep(lent));
    if (isNext) this.#startWaiting();
  }

  #startWaiting(): void {
    while (this.#waiting.length > 0 && !this.#isClosed && this.#canStart(this.#waiting[0]!)) {
      this.#start(this.#waiting.shift()!);
    }
    if (this.#hasClientLeft && this.#waiting.length === 0) this.#closed();
  }

  #canStart(frame: Uint8Array): boolean {
    if (this.#isBlocked || this.#isDraining || this.#throttle.isActive) return false;
    if (this.#context.broker.intake?.isClosed === true && recordApis.includes(apiKeyOf(frame))) {
      this.#context.waitForIntake(this);
      return false;
    }
    if (this.#started.length >= limits.requestsInFlightPerConnectionMax) return false;
    if (this.#started.length > 0 && !this.#joinsStarted(apiKeyOf(frame))) return false;
    if (!this.#turns.isOver) return true;
    this.#turns.wait();
    return false;
  }

  #joinsStarted(apiKey: number): boolean {
    return appendingApis.includes(apiKey) && this.#started.every((one) => one.appendingApi === apiKey);
  }

  #start(frame: Uint8Array): void {
    const login = this.#session.intercept(frame);
    if (login !== null) {
      void this.#awaitLogin(login, frame.length);
      return;
    }
    const decoded = decodeRequest(frame);
    const apiKey = decoded.kind === "request" ? decoded.api.key : -1;
    const started: StartedRequest = {
      appendingApi: appendingApis.includes(apiKey) ? apiKey : null,
      bytes: frame.length,
      // A JoinGroup or Fetch may wait for minutes, even for the requests of others, so it is not counted.
      holdsMemory: appendingApis.includes(apiKey),
      response: undefined,
      isLast: false,
      lent:
        apiKey === apis.Fetch.key || apiKey === apis.ShareFetch.key
          ? new LentBuffers(this.#context.responseBuffers, this.#memory.beginFetch(), this.#memory.slowDown)
          : null,
    };
    this.#started.push(started);
    if (decoded.kind === "refused") {
      const { api, reason, text } = decoded;
      this.#log("warn", { api, reason, text }, "closing a client connection: its request cannot be served");
      this.#context.metrics.connectionsBroken.add(1, { reason });
      this.#respond(started, "close");
    } else if (decoded.kind === "unknownApiVersions") {
      this.#respond(started, [encodeApiVersionsFallback(decoded.correlationId)]);
    } else if (apiKey !== apis.Produce.key && this.#isOverAfter(started)) {
      // The frame of a Produce is only lent, so its handler has to see it now.
      void this.#turns.later(() => this.#handle(started, decoded));
    } else {
      this.#handle(started, decoded);
    }
  }

  /** Decoding a large request, handling it and encoding its response can each take a turn. */
  #isOverAfter({ bytes }: StartedRequest): boolean {
    return bytes >= largeRequestBytes && this.#turns.isOver;
  }

  async #awaitLogin(login: Promise<LoginResponse>, bytes: number): Promise<void> {
    const started: StartedRequest = exclusiveRequest(bytes);
    this.#started.push(started);
    const { response, closes } = await login;
    if (!this.#isClosed) this.#memory.belongTo(this.#session.principal);
    started.isLast = closes;
    this.#respond(started, response);
  }

  #handle(started: StartedRequest, request: DecodedRequest): void {
    const startedMs = this.#context.clock.monotonicMs();
    const { api, head } = request;
    const { principal, loginFrameBytesMax } = this.#session;
    // Before its login a client must not use up, or be held back by, the quota of anonymous clients.
    const quotas = loginFrameBytesMax === null ? this.#context.broker.quotas : undefined;
    const quota = quotas?.meter(this, principal, head.clientId ?? "") ?? null;
    const context: RequestContext = {
      principal,
      clientId: head.clientId ?? "",
      clientHost: this.#clientHost,
      listenerName: this.#listenerName,
      apiVersion: head.apiVersion,
      signal: this.#signal,
      connection: this.#signal,
      request: started,
      responseBuffers: started.lent ?? undefined,
      quota: quota ?? undefined,
      turns: this.#turns,
    };
    let response: unknown;
    try {
      if (isLoginApi(api)) throw new BrokerError("ILLEGAL_SASL_STATE", noLoginDue);
      if (request.excess !== null) throw request.excess;
      response = this.#serve(request, context);
      if (started.lent !== null && this.#context.memory.isShared)
        this.#context.turns.spend(started.lent.bytes);
      const producedBytes = api.key === apis.Produce.key ? started.bytes : 0;
      if (quota !== null) this.#throttle.started(quota, { startedMs, producedBytes });
    } catch (error) {
      response = this.#encoder.errorResponse(request, error);
    }
    const call: HandlerCall = { started, request, quota, startedMs };
    if (response instanceof Promise) this.#respondLater(call, response);
    else this.#finishCall(call, response);
  }

  /** Returns the response, or a promise of it. */
  #serve({ api, body }: DecodedRequest, context: RequestContext): unknown {
    const { broker, clock } = this.#context;
    const handlers = broker as unknown as Readonly<Record<string, Handler>>;
    const slices = slicesOf(api.name, body);
    if (slices === null) return handlers[api.operation]!(body, context);
    const serve = (slice: unknown): unknown => {
      const startedMs = clock.monotonicMs();
      const response = handlers[api.operation]!(slice, context);
      context.quota?.worked(clock.monotonicMs() - startedMs);
      return response;
    };
    const isAbandoned = (): boolean => this.#isClosed;
    return serveInSlices({
      api,
      version: context.apiVersion,
      slices,
      turns: this.#turns,
      serve,
      isAbandoned,
    });
  }

  #respondLater(call: HandlerCall, pending: Promise<unknown>): void {
    void pending.then(
      (response) => this.#finishCall(call, response),
      (error) => this.#finishCall(call, this.#encoder.errorResponse(call.request, error)),
    );
  }

  #finishCall({ started, request, quota, startedMs }: HandlerCall, response: unknown): void {
    const { clock, metrics, broker } = this.#context;
    const labels = { request: request.api.name };
    metrics.requests.add(1, labels);
    metrics.requestMs.observe(clock.monotonicMs() - startedMs, labels);
    const delayMs = this.#isClosed ? 0 : this.#throttle.applyTo(quota, response);
    if (delayMs > 0)
      broker.quotas?.delayedByController(this.#session.principal, request.head.clientId ?? "", delayMs);
    if (this.#isClosed) started.lent?.giveAllBack();
    else if (this.#isOverAfter(started))
      void this.#turns.later(() => this.#respond(started, this.#encoder.encode(request, response)));
    else this.#respond(started, this.#encoder.encode(request, response));
  }

  // ---- Responses ----

  #respond(started: StartedRequest, response: readonly Uint8Array[] | "close"): void {
    started.response = response;
    if (this.#isFlushPlanned || this.#started[0]?.response === undefined) return;
    this.#isFlushPlanned = true;
    this.#context.clock.endOfTurn(this.#flushPlanned);
  }

  #flush(): void {
    this.#isFlushPlanned = false;
    if (this.#isClosed) return;
    const started = this.#started;
    let chunks: readonly Uint8Array[] = noChunks;
    let joined: Uint8Array[] | null = null;
    let allLent: LentBuffers[] | null = null;
    let ends = false;
    while (!ends && started.length > 0 && started[0]!.response !== undefined) {
      // Most turns have one response. It needs neither `shift`, which is slow, nor a list of its own.
      const { response, bytes, lent, isLast } = (started.length === 1 ? started.pop() : started.shift())!;
      this.#bytes -= bytes;
      ends = isLast;
      if (lent?.isUsed === true) (allLent ??= []).push(lent);
      if (response === "close") ends = true;
      else {
        const own = lent?.isUsed === true ? lent.joined(response!) : response!;
        if (chunks.length > 0) (joined ??= [...chunks]).push(...own);
        chunks = joined ?? own;
      }
    }
    this.#lastActiveMs = this.#context.clock.monotonicMs();
    if (chunks.length > 0) this.#write(chunks, allLent);
    if (ends) {
      this.#end();
      return;
    }
    this.#startWaiting();
    this.#applyBackPressure();
    this.#endIfDrained();
  }

  #write(chunks: readonly Uint8Array[], allLent: readonly LentBuffers[] | null): void {
    let bytes = 0;
    for (const chunk of chunks) bytes += chunk.length;
    this.#context.metrics.sentBytes.add(bytes);
    this.#writtenBytes += bytes;
    // Lent buffers count themselves.
    const counted =
      allLent === null && (bytes > limits.smallMessageBytes || this.socket.pendingBytes() > 0) ? bytes : 0;
    const sent = allLent === null && counted === 0 ? undefined : this.#holdUntilSent(counted, allLent ?? []);
    if (!this.socket.write(chunks, sent)) this.#isBlocked = true;
  }

  #holdUntilSent(bytes: number, allLent: readonly LentBuffers[]): () => void {
    this.#memory.responses.add(bytes);
    return () => {
      this.#memory.responseSent();
      this.#memory.responses.add(-bytes);
      for (const lent of allLent) lent.giveAllBack();
    };
  }

  #drained(): void {
    this.#isBlocked = false;
    this.#startWaiting();
    this.#applyBackPressure();
  }

  #applyBackPressure(): void {
    if (this.#isClosed) return;
    let heldBytes = this.#bytes;
    for (const { holdsMemory, bytes } of this.#started) if (!holdsMemory) heldBytes -= bytes;
    this.#memory.update(heldBytes, this.#throttle.isActive);
    const isFull =
      this.#isDraining ||
      this.#isBlocked ||
      this.#throttle.isActive ||
      this.#turns.isWaiting ||
      (this.#waiting.length > 0 && this.#session.loginFrameBytesMax !== null) ||
      this.#started.length + this.#waiting.length >= limits.requestsInFlightPerConnectionMax ||
      this.#bytes >= limits.requestBytesInFlightPerConnectionMax ||
      !this.#memory.mayRead();
    if (this.#hasClientLeft || isFull === this.#isPaused) return;
    this.#isPaused = isFull;
    if (isFull) this.socket.pause();
    else this.socket.resume();
  }

  // ---- The end of the connection ----

  #endIfDrained(): void {
    if (this.#isDraining && this.#started.length === 0) this.#end();
  }

  #end(): void {
    if (this.#hasClientLeft) this.#closed();
    if (this.#isClosed) return;
    this.#isDraining = true;
    this.#waiting.length = 0;
    this.#started.length = 0;
    this.#signal.cancel();
    this.socket.end();
    this.#context.clock.after(endGraceMs, () => {
      if (!this.#isClosed) this.socket.destroy();
    });
  }

  #closeAfterBadFrame({ message }: ProtocolError, isTls: boolean): void {
    const text = isTls ? tlsOnPlainPort : message;
    // A TLS client retries after a silent close, but gives up at once on a response that is not TLS.
    if (isTls) this.socket.write([Buffer.from(`${text}\n`)]);
    this.#log("warn", { api: "frame", reason: "malformed", text }, "closing a client connection: bad frame");
    this.#context.metrics.connectionsBroken.add(1, { reason: "malformed" });
    this.#waiting.length = 0;
    const started: StartedRequest = exclusiveRequest(0);
    this.#started.push(started);
    this.#isDraining = true;
    this.#applyBackPressure();
    this.#respond(started, "close");
  }

  #socketClosed(error: Error | null): void {
    this.#signal.isClosedByClient = error === null && !this.#isDraining && !this.#isDestroyed;
    const isLoggedIn = this.#session.loginFrameBytesMax === null;
    const produces = this.#waiting.splice(0).filter(isFireAndForget);
    if (isLoggedIn) for (const frame of produces) this.#waiting.push(frame);
    this.#hasClientLeft = true;
    this.#isBlocked = false;
    // Nobody reads their responses, so nothing has to wait for them.
    this.#started.length = 0;
    this.#startWaiting();
    this.#signal.cancel();
    if (!this.#isClosed) this.#giveUp = this.#context.clock.after(afterCloseMsMax, () => this.#dropWaiting());
  }

  #dropWaiting(): void {
    const fields = { requests: this.#waiting.length };
    this.#log(
      "warn",
      fields,
      "dropping records with acks=0 that have waited too long after their client left",
    );
    this.#closed();
  }

  #closed(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#giveUp?.cancel();
    this.#throttle.cancel();
    this.#memory.close();
    this.#session.close();
    this.#waiting.length = 0;
    this.#started.length = 0;
    this.#signal.cancel();
    this.#context.onClose(this);
  }

  #log(level: "warn" | "error", fields: object, message: string): void {
    const { host, port } = this.socket.remote;
    const from = { connection: this.id, listener: this.#listenerName, peer: `${host}:${port}` };
    this.#context.log[level]({ ...from, ...fields }, message);
  }
}

/** Returns the response, or a promise of it. */
type Handler = (request: unknown, context: RequestContext) => unknown;
