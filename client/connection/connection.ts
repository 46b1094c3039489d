// shell: one connection to one broker. Requests are sent without waiting for earlier responses, which arrive
// in the same order. Any error ends the connection and rejects all its requests.
import { limits } from "../../base/limits.ts";
import type { Timer } from "../../base/ports/clock.ts";
import type { ClientEnv } from "../../base/ports/env.ts";
import type { Address, Socket } from "../../base/ports/network.ts";
import { ErrorCode } from "../../proto/errors.ts";
import { type ApiDefinition, apis } from "../../proto/kafka/apis.ts";
import { FrameSplitter } from "../../proto/kafka/frame-splitter.ts";
import { correlationIdOf, decodeResponse, encodeRequestParts } from "../../proto/kafka/frames.ts";
import type { ApiVersionsResponse } from "../../proto/kafka/generated/messages.ts";
import type { Input, VersionRange } from "../../proto/kafka/schema.ts";
import { asError, brokerError, ClientError } from "../errors.ts";
import { addressText } from "../options/connection-options.ts";

/** Sent to brokers with ApiVersions (KIP-511). */
export const softwareName = "ottla";
export const softwareVersion = "0.1.0";

export interface ConnectionSettings {
  readonly clientId: string;
  readonly connectTimeoutMs: number;
  readonly requestTimeoutMs: number;
}

export interface RequestOptions {
  /** Default: `requestTimeoutMs` of the settings. */
  readonly timeoutMs?: number | undefined;
  /** Limits the versions that can be used. */
  readonly versions?: Partial<VersionRange> | undefined;
}

/** The body of a request, or a function that builds it for the chosen version. */
export type RequestBody<Req> = Input<Req> | ((version: number) => Input<Req>);

interface PendingRequest {
  readonly api: ApiDefinition;
  readonly version: number;
  readonly correlationId: number;
  readonly sentAtMs: number;
  readonly timer: Timer;
  readonly resolve: (body: unknown) => void;
  readonly reject: (error: Error) => void;
}

/** What a broker returned for ApiVersions, by API key. */
type BrokerVersions = ReadonlyMap<number, VersionRange>;

const apiVersionsVersion = 3;

/** Older versions lack fields that the client needs. */
const lowestVersions: Readonly<Record<string, number>> = {
  Produce: 3,
  Fetch: 4,
  ListOffsets: 1,
  Metadata: 4,
};

export class Connection {
  readonly address: Address;
  /** The broker throttles this client until then (KIP-219). Monotonic. */
  throttledUntilMs = 0;
  /** Called once, when the connection has ended. */
  onClose: ((error: Error) => void) | null = null;
  readonly #env: ClientEnv;
  readonly #settings: ConnectionSettings;
  readonly #socket: Socket;
  readonly #splitter = new FrameSplitter({ frameBytesMax: limits.frameBytesMax, lend: false });
  readonly #pending: PendingRequest[] = [];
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
    socket.start({
      onData: (chunk) => this.#onData(chunk),
      onDrain: () => {},
      onClose: (error) => this.#end(this.#connectionLost(error)),
    });
  }

  /** Connects and gets the versions that the broker supports. Rejects with ClientError. */
  static async open(env: ClientEnv, address: Address, settings: ConnectionSettings): Promise<Connection> {
    const action = `connect to ${addressText(address)}`;
    let socket: Socket;
    try {
      socket = await env.network.connect({ ...address, timeoutMs: settings.connectTimeoutMs });
    } catch (error) {
      throw new ClientError("CONNECT_FAILED", `${action}: ${asError(error).message}`, { cause: error });
    }
    const connection = new Connection(env, address, settings, socket);
    try {
      await connection.#getVersions();
    } catch (error) {
      connection.close();
      if (error instanceof ClientError && error.code === "CONNECTION_LOST") {
        const text = `${action}: the connection closed before the broker sent its versions`;
        throw new ClientError("CONNECT_FAILED", text, { cause: error });
      }
      throw error;
    }
    return connection;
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
    return this.#pending.length;
  }

  /** How long the oldest request has waited for its response; 0 if there is none. */
  oldestWaitMs(): number {
    const oldest = this.#pending[0];
    return oldest === undefined ? 0 : this.#env.clock.monotonicMs() - oldest.sentAtMs;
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
      const { version, correlationId } = this.#write(api, body, options);
      const timeoutMs = options.timeoutMs ?? this.#settings.requestTimeoutMs;
      this.#pending.push({
        api: api as ApiDefinition,
        version,
        correlationId,
        sentAtMs: this.#env.clock.monotonicMs(),
        timer: this.#env.clock.after(timeoutMs, () => this.#onTimeout(api.name, timeoutMs)),
        resolve: resolve as (value: unknown) => void,
        reject,
      });
    });
  }

  /** Sends a request that has no response: Produce with acks 0. Throws ClientError. */
  sendWithoutAnswer<Req, Res>(
    api: ApiDefinition<Req, Res>,
    body: RequestBody<Req>,
    options: RequestOptions = {},
  ): void {
    this.#write(api, body, options);
  }

  /** Ends the connection at once. Its requests are rejected with `error`. */
  close(error?: Error): void {
    this.#end(error ?? this.#connectionLost(null));
  }

  #write<Req, Res>(
    api: ApiDefinition<Req, Res>,
    body: RequestBody<Req>,
    options: RequestOptions,
  ): { version: number; correlationId: number } {
    const action = `${api.name} to ${addressText(this.address)}`;
    if (this.#endReason !== null) {
      throw new ClientError("CONNECTION_LOST", `${action}: the connection is closed`, {
        cause: this.#endReason,
      });
    }
    if (this.#pending.length >= limits.requestsInFlightPerConnectionMax) {
      const text = `${action}: ${this.#pending.length} requests are already in flight`;
      throw new ClientError("TOO_MANY_REQUESTS", text);
    }
    const version = this.#chooseVersion(api as ApiDefinition, options.versions);
    const correlationId = this.#nextCorrelationId;
    this.#nextCorrelationId = (this.#nextCorrelationId + 1) & 0x7fffffff;
    const parts = encodeRequestParts({
      api,
      version,
      correlationId,
      clientId: this.#settings.clientId,
      body: typeof body === "function" ? (body as (version: number) => Input<Req>)(version) : body,
    });
    this.#socket.write(parts);
    return { version, correlationId };
  }

  /** The highest version that client, broker and caller allow. Throws ClientError UNSUPPORTED_BY_BROKER. */
  #chooseVersion(api: ApiDefinition, allowed: Partial<VersionRange> = {}): number {
    const min = Math.max(api.request.versions.min, lowestVersions[api.name] ?? 0, allowed.min ?? 0);
    const max = Math.min(api.request.versions.max, allowed.max ?? Number.POSITIVE_INFINITY);
    const offered = this.#versions.get(api.key);
    if (offered === undefined) {
      throw new ClientError("UNSUPPORTED_BY_BROKER", `${api.name}: the broker does not support this request`);
    }
    const version = Math.min(max, offered.max);
    if (version < min || version < offered.min) {
      throw new ClientError(
        "UNSUPPORTED_BY_BROKER",
        `${api.name}: the broker supports versions ${offered.min} to ${offered.max}, ` +
          `but the client needs ${min} to ${max}`,
      );
    }
    return version;
  }

  async #getVersions(): Promise<void> {
    const body = { clientSoftwareName: softwareName, clientSoftwareVersion: softwareVersion };
    const request = (version: number): Promise<ApiVersionsResponse> =>
      this.request(apis.ApiVersions, body, {
        timeoutMs: this.#settings.connectTimeoutMs,
        versions: { min: version, max: version },
      });
    let response = await request(apiVersionsVersion);
    if (response.errorCode === ErrorCode.UNSUPPORTED_VERSION) {
      // KIP-511: the response lists the supported versions of ApiVersions. Otherwise fall back to version 0,
      // which every broker supports.
      const offered = response.apiKeys.find((row) => row.apiKey === apis.ApiVersions.key);
      response = await request(Math.max(0, Math.min(apiVersionsVersion - 1, offered?.maxVersion ?? 0)));
    }
    if (response.errorCode !== ErrorCode.NONE) {
      throw brokerError(`get the versions of ${addressText(this.address)}`, response.errorCode);
    }
    this.#versions = new Map(
      response.apiKeys.map((row) => [row.apiKey, { min: row.minVersion, max: row.maxVersion }]),
    );
    this.#features = new Map(response.finalizedFeatures.map((row) => [row.name, row.maxVersionLevel]));
  }

  #onData(chunk: Uint8Array): void {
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
    const throttleTimeMs = (body as { throttleTimeMs?: number }).throttleTimeMs ?? 0;
    if (throttleTimeMs > 0) this.throttledUntilMs = this.#env.clock.monotonicMs() + throttleTimeMs;
    pending.resolve(body);
  }

  #onTimeout(name: string, timeoutMs: number): void {
    const text = `${name} to ${addressText(this.address)}: no response within ${timeoutMs} ms`;
    this.#end(new ClientError("REQUEST_TIMED_OUT", text, { mayHaveBeenWritten: true }));
  }

  #connectionLost(cause: Error | null): ClientError {
    const reason = cause === null ? "closed" : cause.message;
    const text = `connection to ${addressText(this.address)}: ${reason}`;
    return new ClientError("CONNECTION_LOST", text, { cause: cause ?? undefined, mayHaveBeenWritten: true });
  }

  #end(reason: Error): void {
    if (this.#endReason !== null) return;
    this.#endReason = reason;
    this.#socket.destroy();
    for (const pending of this.#pending.splice(0)) {
      pending.timer.cancel();
      pending.reject(reason);
    }
    this.onClose?.(reason);
  }
}
