// shell: one connection to one broker. Requests are sent without waiting for earlier responses, which arrive
// in the same order. Any error ends the connection and rejects all its requests.
//
// Requests are held back while the broker throttles the client, while `maxRequestsPerConnection` are in
// flight, and while the login is renewed. Renewal starts with the first request after most of the session
// has passed, so an idle connection has no timer.

import { limits } from "../../base/limits.ts";
import type { Timer } from "../../base/ports/clock.ts";
import type { ClientEnv } from "../../base/ports/env.ts";
import type { Address, Socket } from "../../base/ports/network.ts";
import { startsLikeTls, TlsError } from "../../base/tls-error.ts";
import { version } from "../../base/version.ts";
import { type ApiDefinition, apis } from "../../proto/kafka/apis.ts";
import { FrameSplitter } from "../../proto/kafka/frame-splitter.ts";
import { correlationIdOf, decodeResponse, encodeRequestParts } from "../../proto/kafka/frames.ts";
import type { ApiVersionsResponse } from "../../proto/kafka/generated/messages.ts";
import type { Input, VersionRange } from "../../proto/kafka/schema.ts";
import { asError, ClientError, ConnectionLostError, hasClientCode, RequestTimeoutError } from "../errors.ts";
import { emitEvent, type RequestEvent, type RequestInfo } from "../events.ts";
import type { SchemeSettings } from "../options/address-scheme.ts";
import { addressText } from "../options/connection-options.ts";
import type { SaslOptions } from "../options/security-options.ts";
import { getApiVersions } from "./api-versions.ts";
import { noteDenials } from "./denials.ts";
import { type LoginChannel, logIn, noLoginsText, requiredMechanisms } from "./login.ts";
import {
  clientTlsOf,
  closedEarlyError,
  openSocket,
  PlainListenerError,
  type SocketSettings,
  tlsFailure,
} from "./open-socket.ts";
import { QuietTime } from "./quiet-time.ts";
import { openByScheme } from "./scheme-tls.ts";
import { type BrokerVersions, chooseVersion } from "./version-choice.ts";

/** Sent to brokers with ApiVersions (KIP-511). */
export const softwareName = "ottla";
export const softwareVersion: string = version;

export interface ConnectionSettings extends SocketSettings, SchemeSettings {
  readonly clientId: string;
  readonly requestTimeoutMs: number;
  readonly reauthenticateBeforeMs?: number;
  readonly maxRequestsPerConnection?: number;
  readonly onRequest?: ((event: RequestEvent) => void) | null;
}

export interface RequestOptions {
  /** Default: `requestTimeoutMs` of the settings. */
  readonly timeoutMs?: number | undefined;
  /** Limits the versions that can be used. */
  readonly versions?: Partial<VersionRange> | undefined;
}

/** The body of a request, or a function that builds it for the chosen version. */
export type RequestBody<Req> = Input<Req> | ((version: number) => Input<Req>);

interface EncodedRequest {
  readonly api: ApiDefinition;
  readonly version: number;
  readonly correlationId: number;
  /** Null for Produce and Fetch, whose responses are too frequent to search for denials. */
  readonly body: object | null;
  readonly parts: readonly Uint8Array[];
}

interface Caller {
  readonly timeoutMs: number;
  readonly requestedAtMs: number;
  readonly resolve: (body: unknown) => void;
  readonly reject: (error: Error) => void;
}

interface PendingRequest extends Omit<EncodedRequest, "parts"> {
  readonly caller: Caller;
  readonly sentAtMs: number;
  timer: Timer;
}

type SentRequest = Omit<PendingRequest, "caller" | "timer"> & { readonly caller?: Caller };

/** A timer that is this late shows that the process was frozen or its event loop blocked. */
const lateTimerMs = 250;
/** The longest that throttling postpones the timeout of a request. */
const throttleWaitMaxMs = 300_000;

export class Connection {
  readonly address: Address;
  /** The broker throttles this client until then (KIP-219). Monotonic. */
  throttledUntilMs = 0;
  /** Called once, when the connection has ended. */
  onClose: ((error: Error) => void) | null = null;
  readonly #env: ClientEnv;
  readonly #settings: ConnectionSettings;
  readonly #socket: Socket;
  readonly #quiet: QuietTime;
  readonly #splitter = new FrameSplitter({ frameBytesMax: limits.frameBytesMax, lend: false });
  readonly #pending: PendingRequest[] = [];
  /** Not sent yet. The caller is null if there will be no response. */
  readonly #held: { request: EncodedRequest; caller: Caller | null }[] = [];
  readonly #ended = Promise.withResolvers<Error>();
  #throttleTimer: Timer | null = null;
  #who: string;
  /** Monotonic, like the other times. */
  #renewAtMs = Number.POSITIVE_INFINITY;
  #isRenewing = false;
  /** Called when the last pending request has its response, or the connection ends. */
  #onDrained: (() => void) | null = null;
  #lastUsedMs: number;
  #hasReceived = false;
  #hasServed = false;
  #wasDropped = false;
  #versions: BrokerVersions = new Map([[apis.ApiVersions.key, apis.ApiVersions.request.versions]]);
  #features: ReadonlyMap<string, number> = new Map();
  #nextCorrelationId = 0;
  /** Why the connection ended; null while it is open. */
  #endReason: Error | null = null;

  private constructor(env: ClientEnv, address: Address, settings: ConnectionSettings, socket: Socket) {
    this.#env = env;
    this.address = address;
    this.#settings = settings;
    this.#socket = socket;
    this.#quiet = new QuietTime(env.clock);
    const subject = clientTlsOf(env, settings.ssl)?.source.current().details?.chain[0]?.subject;
    this.#who = subject === undefined ? "User:ANONYMOUS" : `the user with the certificate "${subject}"`;
    this.#lastUsedMs = env.clock.monotonicMs();
    socket.start({
      onData: (chunk) => this.#onData(chunk),
      onDrain: () => {},
      onClose: (error) => {
        this.#wasDropped = this.isOpen && !this.#hasServed && this.#pending.length > 0;
        this.#end(this.#connectionLost(error));
      },
    });
  }

  /**
   * Connects, gets the versions that the broker supports, and logs in. Rejects with ClientError.
   * `onConnected` gets the connection before its first request, so that the caller can close it early.
   */
  static open(
    env: ClientEnv,
    address: Address,
    settings: ConnectionSettings,
    onConnected?: (connection: Connection) => void,
  ): Promise<Connection> {
    return openByScheme(env, address, settings, (own) => Connection.#open(env, address, own, onConnected));
  }

  static async #open(
    env: ClientEnv,
    address: Address,
    settings: ConnectionSettings,
    onConnected?: (connection: Connection) => void,
  ): Promise<Connection> {
    let socket: Socket;
    try {
      socket = await openSocket(env, address, settings);
    } catch (error) {
      const { cause } = asError(error);
      if (!settings.ssl || !(cause instanceof TlsError && cause.kind === "closed")) throw error;
      // A listener without TLS closes the connection, but so does a proxy whose broker is down. Asking for
      // the versions in plain text tells them apart, and reveals nothing.
      const plain = { ...settings, clientId: softwareName, ssl: false, sasl: null };
      (await Connection.#open(env, address, plain, onConnected).catch(() => Promise.reject(error))).close();
      throw new PlainListenerError(address);
    }
    const connection = new Connection(env, address, settings, socket);
    try {
      onConnected?.(connection);
      await connection.#getVersions();
      if (settings.sasl) await connection.#logIn(settings.sasl);
    } catch (error) {
      connection.close();
      if (!hasClientCode(error, "CONNECTION_LOST")) throw error;
      if (!connection.#hasReceived) throw closedEarlyError(address, settings, error);
      const text = `connect to ${addressText(address)}: the connection closed before the login was complete`;
      const usesToken = /^oauthbearer$/i.test(settings.sasl?.mechanism ?? "");
      const hint = usesToken ? "; the broker may be unable to load the identity provider's keys" : "";
      throw new ClientError("CONNECT_FAILED", text + hint, { cause: error });
    }
    connection.#hasServed = false;
    return connection;
  }

  /**
   * Closes the connection, after asking the broker whether it wants a login that the client does not have.
   * Such a broker just closes the connection at the first request. Rejects only with AUTHENTICATION_FAILED.
   */
  async closeCheckingLogin(): Promise<void> {
    const lookup = this.#settings.sasl ? null : requiredMechanisms(this.#loginChannel().send);
    const mechanisms = (await lookup?.catch(() => null)) ?? [];
    this.close();
    if (mechanisms.length === 0) return;
    throw new ClientError(
      "AUTHENTICATION_FAILED",
      `connect to ${addressText(this.address)}: this listener requires a login with ` +
        `${mechanisms.join(" or ")}, but the client has none`,
    );
  }

  /**
   * The principal for which the broker takes the client, or a description of it: the client cannot know how a
   * broker maps a certificate or reads a token.
   */
  get who(): string {
    return this.#who;
  }

  /** Whether the broker closed the connection instead of answering its first request. */
  get wasDropped(): boolean {
    return this.#wasDropped;
  }

  get isOpen(): boolean {
    return this.#endReason === null;
  }

  /** What the broker supports. */
  get versions(): BrokerVersions {
    return this.#versions;
  }

  /** The cluster's finalized feature levels, as the broker reported them when the connection opened. */
  get features(): ReadonlyMap<string, number> {
    return this.#features;
  }

  /** True if the broker supports this version of the API. */
  offers(api: ApiDefinition, version: number): boolean {
    const range = this.#versions.get(api.key);
    return range !== undefined && version >= range.min && version <= range.max;
  }

  /** Number of requests without a response. */
  get inFlight(): number {
    return this.#pending.length + this.#held.length;
  }

  /** How long the oldest request has waited for its response; 0 if there is none. */
  oldestWaitMs(): number {
    const oldest = (this.#pending[0] ?? this.#held[0])?.caller;
    return oldest ? this.#env.clock.monotonicMs() - oldest.requestedAtMs : 0;
  }

  /** How long the connection has been unused. */
  idleMs(): number {
    return this.inFlight > 0 ? 0 : this.#env.clock.monotonicMs() - this.#lastUsedMs;
  }

  /** Whether it has been quiet for so long that the network may have dropped it without a sign. */
  mayBeDropped(): boolean {
    if (this.inFlight > 0 || !this.#quiet.isLong()) return false;
    // A broker that throttles the client would not respond either.
    return this.#socket.pendingBytes() === 0 && this.#env.clock.monotonicMs() >= this.throttledUntilMs;
  }

  /** Rejects like `request`. Success holds for the next request, or a slow client could probe forever. */
  async probe(timeoutMs: number): Promise<void> {
    await this.request(apis.Metadata, { topics: [] }, { timeoutMs });
    this.#quiet.stop();
  }

  /** Whether a request would be sent at once. Starts to renew the login if that is due. */
  isReady(nowMs: number): boolean {
    if (nowMs >= this.#renewAtMs && !this.#isRenewing && this.isOpen) void this.#renewLogin();
    return !this.#isRenewing && this.#held.length === 0 && nowMs >= this.throttledUntilMs && this.#hasRoom();
  }

  /**
   * Sends a request. Resolves with the response, even if it contains error codes. Rejects with ClientError,
   * whose `mayHaveBeenWritten` is false if nothing was sent.
   */
  request<Req, Res>(
    api: ApiDefinition<Req, Res>,
    body: RequestBody<Req>,
    options: RequestOptions = {},
  ): Promise<Res> {
    return new Promise<Res>((resolve, reject) => {
      const timeoutMs = options.timeoutMs ?? this.#settings.requestTimeoutMs;
      const requestedAtMs = this.#env.clock.monotonicMs();
      const caller = { timeoutMs, requestedAtMs, resolve: resolve as (value: unknown) => void, reject };
      this.#submit(this.#encode(api, body, options), caller, requestedAtMs);
    });
  }

  /** Sends a request that has no response: Produce with acks 0. Throws ClientError. */
  sendWithoutResponse<Req, Res>(
    api: ApiDefinition<Req, Res>,
    body: RequestBody<Req>,
    options: RequestOptions = {},
  ): void {
    this.#submit(this.#encode(api, body, options), null, this.#env.clock.monotonicMs());
  }

  /** Whether more is waiting for the broker to read it than the operating system accepts. */
  get isBackedUp(): boolean {
    return this.#socket.pendingBytes() > limits.socketHighWaterBytes;
  }

  /** Resolves once the broker has read every request so far, or the connection has ended. Never rejects. */
  async caughtUp(timeoutMs: number): Promise<void> {
    await this.request(apis.Metadata, { topics: [] }, { timeoutMs }).catch(() => {});
  }

  /** Ends the connection at once. Its requests are rejected with `error`. */
  close(error?: Error): void {
    this.#end(error ?? this.#connectionLost(null));
  }

  #submit(request: EncodedRequest, caller: Caller | null, nowMs: number): void {
    this.#lastUsedMs = nowMs;
    if (this.isReady(nowMs)) {
      this.#write(request, caller, nowMs);
      return;
    }
    this.#held.push({ request, caller });
    if (this.#hasRoom()) this.#scheduleRelease(nowMs);
    this.#reportQueue();
  }

  #hasRoom(): boolean {
    return this.#pending.length < (this.#settings.maxRequestsPerConnection || Number.POSITIVE_INFINITY);
  }

  #scheduleRelease(nowMs: number): void {
    if (this.#isRenewing) return;
    // The broker may ask for any delay, but callers rely on an outcome in bounded time.
    const delayMs = Math.min(this.throttledUntilMs - nowMs, this.#settings.requestTimeoutMs);
    this.#throttleTimer ??= this.#env.clock.after(Math.max(0, delayMs), () => {
      this.#throttleTimer = null;
      this.#renewOrRelease();
    });
  }

  #renewOrRelease(): void {
    if (this.#env.clock.monotonicMs() >= this.#renewAtMs && !this.#isRenewing) void this.#renewLogin();
    this.#releaseHeld();
  }

  #releaseHeld(): void {
    while (!this.#isRenewing && this.#held.length > 0 && this.#hasRoom()) {
      const { request, caller } = this.#held.shift()!;
      this.#write(request, caller, this.#env.clock.monotonicMs());
      this.#reportQueue();
    }
  }

  #write(request: EncodedRequest, caller: Caller | null, sentAtMs: number): void {
    const { api, version, correlationId, body, parts } = request;
    this.#socket.write(parts);
    this.#quiet.restart(sentAtMs);
    if (caller === null) {
      if (this.#settings.onRequest) this.#reportCompleted({ ...request, sentAtMs }, 0);
      return;
    }
    const timer = this.#env.clock.after(caller.timeoutMs, () => this.#onTimeout(pending));
    const pending: PendingRequest = { api, version, correlationId, body, caller, sentAtMs, timer };
    this.#pending.push(pending);
  }

  #encode<Req, Res>(
    api: ApiDefinition<Req, Res>,
    body: RequestBody<Req>,
    options: RequestOptions,
  ): EncodedRequest {
    const action = `${api.name} to ${addressText(this.address)}`;
    if (this.#endReason !== null) {
      throw new ClientError("CONNECTION_LOST", `${action}: the connection is closed`, {
        cause: this.#endReason,
      });
    }
    const mayWait = Boolean(this.#settings.maxRequestsPerConnection);
    if (
      this.inFlight >= limits.requestsInFlightPerConnectionMax &&
      !mayWait &&
      !api.name.startsWith("Sasl")
    ) {
      const text = `${action}: ${this.inFlight} requests are already in flight`;
      throw new ClientError("TOO_MANY_REQUESTS", text);
    }
    const version = chooseVersion(this.#versions, api as ApiDefinition, options.versions);
    const correlationId = this.#nextCorrelationId;
    this.#nextCorrelationId = (this.#nextCorrelationId + 1) & 0x7fffffff;
    const built = typeof body === "function" ? (body as (version: number) => Input<Req>)(version) : body;
    const parts = encodeRequestParts({
      api,
      version,
      correlationId,
      clientId: this.#settings.clientId,
      body: built,
    });
    const isSearched = api.key !== apis.Produce.key && api.key !== apis.Fetch.key;
    return {
      api: api as ApiDefinition,
      version,
      correlationId,
      body: isSearched ? (built as object) : null,
      parts,
    };
  }

  async #getVersions(): Promise<void> {
    const body = { clientSoftwareName: softwareName, clientSoftwareVersion: softwareVersion };
    const request = (version: number): Promise<ApiVersionsResponse> =>
      this.request(apis.ApiVersions, body, {
        timeoutMs: Math.min(this.#settings.connectTimeoutMs, this.#settings.requestTimeoutMs),
        versions: { min: version, max: version },
      });
    const response = await getApiVersions(this.address, request);
    this.#versions = new Map(
      response.apiKeys.map((row) => [row.apiKey, { min: row.minVersion, max: row.maxVersion }]),
    );
    this.#features = new Map(response.finalizedFeatures.map((row) => [row.name, row.maxVersionLevel]));
  }

  async #logIn(sasl: SaslOptions): Promise<void> {
    const where = addressText(this.address);
    if (!this.#versions.has(apis.SaslHandshake.key))
      throw new ClientError("AUTHENTICATION_FAILED", `log in to ${where}: ${noLoginsText}`);
    const { principal, lifetimeMs } = await logIn(this.#env, sasl, this.#loginChannel());
    this.#who = principal ?? "the user of the token";
    this.#renewAtMs = Number.POSITIVE_INFINITY;
    if (lifetimeMs <= 0) return;
    // The share is random, so that clients that started together do not renew together (KIP-368).
    const usualMs = lifetimeMs * (0.85 + 0.1 * this.#env.random.float());
    const latestMs = Math.max(lifetimeMs / 2, lifetimeMs - (this.#settings.reauthenticateBeforeMs ?? 0));
    this.#renewAtMs = this.#env.clock.monotonicMs() + Math.min(usualMs, latestMs);
  }

  /** Login requests bypass the queue of requests that are held back. */
  #loginChannel(): LoginChannel {
    const timeoutMs = this.#settings.connectTimeoutMs;
    const send: LoginChannel["send"] = (api, body) =>
      new Promise((resolve, reject) => {
        const requestedAtMs = this.#env.clock.monotonicMs();
        const caller = { timeoutMs, requestedAtMs, resolve: resolve as (value: unknown) => void, reject };
        this.#write(this.#encode(api, body, {}), caller, requestedAtMs);
      });
    return { address: this.address, timeoutMs, ended: this.#ended.promise, send };
  }

  /**
   * Never rejects. A failure only ends this connection: the broker also refuses a token for a different
   * principal, which a new connection can use, and if the login is really wrong, that connection will say so.
   */
  async #renewLogin(): Promise<void> {
    this.#isRenewing = true;
    try {
      if (this.#pending.length > 0) await new Promise<void>((resolve) => (this.#onDrained = resolve));
      const throttleMs = this.throttledUntilMs - this.#env.clock.monotonicMs();
      // The login of a throttled connection would time out, but a new connection would evade the quota.
      if (throttleMs > 0) await this.#waitOutThrottle(Math.min(throttleMs, this.#settings.requestTimeoutMs));
      if (this.isOpen) await this.#logIn(this.#settings.sasl!);
      this.#isRenewing = false;
      this.#releaseHeld();
    } catch (error) {
      this.#end(this.#connectionLost(new Error(`the login could not be renewed: ${asError(error).message}`)));
    }
  }

  #waitOutThrottle(delayMs: number): Promise<void> {
    return new Promise((resolve) => {
      const timer = this.#env.clock.after(delayMs, resolve);
      this.#onDrained = () => {
        timer.cancel();
        resolve();
      };
    });
  }

  #onData(chunk: Uint8Array): void {
    const isFirst = !this.#hasReceived;
    this.#hasReceived = true;
    if (isFirst && !this.#settings.ssl && startsLikeTls(chunk)) {
      this.#end(tlsFailure(this.address, "this port requires TLS, but the client connected without it"));
      return;
    }
    try {
      for (const frame of this.#splitter.push(chunk)) {
        if (this.#endReason !== null) return;
        this.#onResponse(frame);
      }
    } catch (error) {
      const text = `response from ${addressText(this.address)}: ${asError(error).message}`;
      this.#end(new ClientError("MALFORMED_ANSWER", text, { cause: error, mayHaveBeenWritten: true }));
    }
  }

  #onResponse(frame: Uint8Array): void {
    const pending = this.#pending[0];
    const correlationId = correlationIdOf(frame);
    if (pending === undefined || pending.correlationId !== correlationId) {
      const expected = pending?.correlationId ?? "none";
      throw new Error(`it has correlation id ${correlationId}, expected ${expected}`);
    }
    const { body } = decodeResponse(pending.api, pending.version, frame);
    this.#pending.shift();
    pending.timer.cancel();
    this.#hasServed = true;
    if (pending.body !== null) noteDenials(this.#who, pending.api.name, pending.body, body as object);
    this.#lastUsedMs = this.#env.clock.monotonicMs();
    const throttleTimeMs = (body as { throttleTimeMs?: number }).throttleTimeMs ?? 0;
    if (throttleTimeMs > 0) this.throttledUntilMs = this.#lastUsedMs + throttleTimeMs;
    pending.caller.resolve(body);
    if (this.#pending.length === 0) this.#noteDrained();
    if (this.#held.length > 0 && this.#throttleTimer === null) {
      if (this.#lastUsedMs < this.throttledUntilMs) this.#scheduleRelease(this.#lastUsedMs);
      else this.#renewOrRelease();
    }
    if (this.#settings.onRequest) this.#reportCompleted(pending, frame.length);
  }

  #infoOf({ api, version, correlationId, sentAtMs, caller }: SentRequest): RequestInfo {
    const queuedMs = sentAtMs - (caller?.requestedAtMs ?? sentAtMs);
    const durationMs = this.#env.clock.monotonicMs() - sentAtMs;
    const address = addressText(this.address);
    return { address, api: api.name, apiKey: api.key, version, correlationId, queuedMs, durationMs };
  }

  #reportCompleted(request: SentRequest, responseBytes: number): void {
    // Spreading would copy the fields for every response.
    this.#report(Object.assign(this.#infoOf(request), { kind: "completed", responseBytes } as const));
  }

  #reportQueue(): void {
    this.#report({ kind: "queueChanged", address: addressText(this.address), queued: this.#held.length });
  }

  #report(event: RequestEvent): void {
    emitEvent(this.#settings.onRequest ?? null, event);
  }

  #noteDrained(): void {
    this.#onDrained?.();
    this.#onDrained = null;
  }

  #onTimeout(pending: PendingRequest, isFinal = false): void {
    const { timeoutMs, requestedAtMs } = pending.caller;
    // A broker reads nothing from a connection while it throttles it, so that time does not count.
    const mutedUntilMs = Math.min(this.throttledUntilMs, requestedAtMs + throttleWaitMaxMs);
    const leftMs = mutedUntilMs + timeoutMs - this.#env.clock.monotonicMs();
    if (mutedUntilMs > requestedAtMs && leftMs > 0) {
      pending.timer = this.#env.clock.after(leftMs, () => this.#onTimeout(pending));
      return;
    }
    const request = this.#infoOf(pending);
    if (!isFinal && request.durationMs > timeoutMs + lateTimerMs) {
      // The response may be waiting to be read, and a retry could write its records twice.
      pending.timer = this.#env.clock.after(lateTimerMs, () => this.#onTimeout(pending, true));
      return;
    }
    this.#end(new RequestTimeoutError(request, timeoutMs));
    this.#report({ kind: "timedOut", ...request });
  }

  #connectionLost(cause: Error | null): ClientError {
    const reason = cause === null ? "closed" : cause.message;
    const text = `connection to ${addressText(this.address)}: ${reason}`;
    return new ConnectionLostError(text, this.address, {
      cause: cause ?? undefined,
      mayHaveBeenWritten: true,
    });
  }

  #end(reason: Error): void {
    if (this.#endReason !== null) return;
    this.#endReason = reason;
    this.#socket.destroy();
    for (const pending of this.#pending.splice(0)) {
      pending.timer.cancel();
      pending.caller.reject(reason);
    }
    this.#throttleTimer?.cancel();
    const held = this.#held.splice(0);
    for (const { caller } of held) caller?.reject(notSent(reason));
    this.#noteDrained();
    this.#ended.resolve(reason);
    this.onClose?.(reason);
    if (held.length > 0) this.#reportQueue();
  }
}

function notSent(reason: Error): Error {
  if (!(reason instanceof ClientError) || !reason.mayHaveBeenWritten) return reason;
  const details = { cause: reason.cause };
  if (reason instanceof ConnectionLostError)
    return new ConnectionLostError(reason.message, reason.address, details);
  return new ClientError(reason.code, reason.message, details);
}
