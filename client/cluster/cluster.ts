// shell: the client's view of the cluster, on which producer, consumer and admin client are built. It keeps
// the metadata fresh and sends requests to a specific broker or to any broker.
import { assert } from "../../base/assert.ts";
import { Backoff } from "../../base/backoff.ts";
import { limits } from "../../base/limits.ts";
import type { Clock, Timer } from "../../base/ports/clock.ts";
import type { ClientEnv } from "../../base/ports/env.ts";
import type { Address } from "../../base/ports/network.ts";
import { withTimeout } from "../../base/with-timeout.ts";
import { ErrorCode } from "../../proto/errors.ts";
import { type ApiDefinition, apis } from "../../proto/kafka/apis.ts";
import type { MetadataResponse } from "../../proto/kafka/generated/messages.ts";
import type { Connection, RequestBody, RequestOptions } from "../connection/connection.ts";
import { ConnectionPool, type ConnectionPurpose } from "../connection/connection-pool.ts";
import { asError, ClientError, isRefusal, isRetriable, RequestTimeoutError } from "../errors.ts";
import { emitEvent } from "../events.ts";
import { HealthWatch } from "../health/health-watch.ts";
import { Reachability } from "../health/reachability.ts";
import { sslOf } from "../options/address-scheme.ts";
import { type ConnectionOptions, parseBootstrap } from "../options/connection-options.ts";
import { closedError, Sleeper } from "../timers.ts";
import { AddressWatch } from "./address-watch.ts";
import { BrokerChoice } from "./broker-choice.ts";
import { type LeaderHint, MetadataCache, type TopicInfo } from "./metadata-cache.ts";
import { TopicIds } from "./topic-ids.ts";

/** If a broker has not responded after this time, the request is also sent to another one. */
const nextBrokerAfterMs = 400;
/**
 * The same for a lookup at a broker that is out of sync, and so probably slow. It keeps its turn, because the
 * metadata that says so may be stale.
 */
const nextAfterOutOfSyncMs = 50;
/** Metadata is small; a broker that needs longer than this is not worth waiting for, unless all do. */
export const metadataTimeoutMs = 5_000;
/** The backoff between refreshes resets after a pause of this length. */
const quietMs = 1_000;
/** A client that keeps working without metadata repeats a failed refresh after this time. */
const overdueMs = 30_000;
/** Backoff between refreshes. It grows slowly, because it determines how soon a client finds a new leader. */
const refreshBackoffMinMs = 20;
const refreshBackoffFactor = 1.15;
const refreshBackoffMaxMs = 250;
const rebootstrapIntervalMs = 1_000;
/** The requests with which a client finds out which broker to send to. */
const lookUpKeys: readonly number[] = [apis.Metadata.key, apis.FindCoordinator.key];

export class Cluster {
  readonly cache = new MetadataCache();
  readonly connections: ConnectionPool;
  readonly addresses: AddressWatch;
  readonly sleeper: Sleeper;
  readonly topicIds: TopicIds;
  readonly health: HealthWatch;
  readonly #reachability: Reachability;
  readonly #env: ClientEnv;
  readonly #options: ConnectionOptions;
  /** Changed in place, because `addresses` shares it. */
  readonly #bootstrap: Address[];
  /** Names of the topics that each refresh requests. */
  readonly #tracked = new Set<string>();
  readonly #listeners = new Set<() => void>();
  readonly #backoff: Backoff;
  readonly #choice = new BrokerChoice();
  /** By kind of coordinator: the key that was looked up last. */
  readonly #lastCoordinatorKeys = new Map<string, string>();
  #isRefreshRequested = false;
  #isRefreshing = false;
  /** False if only the metadata's age asks for a refresh: an idle client must not recreate deleted topics. */
  #isRefreshNeeded = false;
  #nextRebootstrapMs = Number.NEGATIVE_INFINITY;
  /** Resolves at the end of the current or next refresh. */
  #nextRefresh = Promise.withResolvers<void>();
  #lastRefreshMs = Number.NEGATIVE_INFINITY;
  /** The last refresh that has succeeded. */
  #updatedMs = Number.NEGATIVE_INFINITY;
  #ageTimer: Timer | null = null;
  #lastProblem: Error | null = null;
  /** How many refreshes in a row were too slow at every broker. */
  #timeouts = 0;

  constructor(env: ClientEnv, options: ConnectionOptions) {
    this.#env = env;
    this.#options = options;
    this.#bootstrap = parseBootstrap(options.bootstrap);
    this.sleeper = new Sleeper(env.clock);
    this.addresses = new AddressWatch(env, options, this.#bootstrap, this);
    this.connections = new ConnectionPool(env, options, this.sleeper, this.addresses);
    this.topicIds = new TopicIds(env.clock, this.connections, this.cache);
    const noTopics = { topics: [], allowAutoTopicCreation: false };
    // On its own connection, a probe neither waits behind a slow request nor ends one by timing out.
    const probe = () => this.toAny(apis.Metadata, noTopics, { timeoutMs: metadataTimeoutMs }, "health");
    this.health = new HealthWatch(env, options.clientId, probe);
    this.#reachability = new Reachability(this.#bootstrap);
    this.health.checks.add(this.#reachability);
    const maxMs = Math.min(refreshBackoffMaxMs, options.retryBackoffMaxMs);
    const baseMs = Math.min(options.retryBackoffMs, refreshBackoffMinMs, maxMs);
    this.#backoff = new Backoff({ baseMs, maxMs, factor: refreshBackoffFactor }, env.random);
    this.#nextRefresh.promise.catch(() => {});
  }

  /** Why the last refresh failed, or null. */
  get lastProblem(): Error | null {
    return this.#lastProblem;
  }

  /** Why the last refresh failed, if the login or TLS was refused; otherwise null. */
  get refusal(): ClientError | null {
    return isRefusal(this.#lastProblem) ? this.#lastProblem : null;
  }

  /** The ids of the brokers for which the client is waiting because of a quota. */
  throttlingBrokers(): Set<number> {
    return new Set(
      this.cache.brokers.filter((one) => this.connections.isThrottledBy(one)).map(({ id }) => id),
    );
  }

  get isClosed(): boolean {
    return this.sleeper.isClosed;
  }

  /** Calls `listener` after every refresh and change of a leader, until the returned function is called. */
  onUpdate(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Includes the topic in every refresh. */
  track(topic: string): void {
    if (this.#tracked.has(topic)) return;
    assert(this.#tracked.size < limits.topicsMax, `a client tracks at most ${limits.topicsMax} topics`);
    this.#tracked.add(topic);
  }

  untrack(topic: string): void {
    this.#tracked.delete(topic);
    this.cache.forget(topic);
  }

  /**
   * Repeated lookups of the same coordinator indicate a problem, so the client switches to another broker.
   */
  noteCoordinatorLookUp(kind: string, key: string): void {
    if (this.#lastCoordinatorKeys.get(kind) === key) this.#choice.doubt();
    this.#lastCoordinatorKeys.set(kind, key);
  }

  /**
   * Starts a background refresh from a different broker, because the metadata may be stale. Calls during a
   * refresh trigger one more.
   */
  requestRefresh(): void {
    this.#choice.doubt();
    this.#startRefresh();
  }

  #startRefresh(isNeeded = true): void {
    if (this.isClosed) return;
    this.#isRefreshNeeded ||= isNeeded;
    this.#isRefreshRequested = true;
    if (this.#isRefreshing) return;
    this.#isRefreshing = true;
    void this.#refreshLoop();
  }

  /**
   * Resolves after the next refresh, even if it fails (see `lastProblem`). Rejects if the client is closed,
   * or with the `refusal`.
   */
  refreshed(): Promise<void> {
    if (this.isClosed) return Promise.reject(closedError());
    this.#startRefresh();
    return this.#nextRefresh.promise;
  }

  /** Like `refreshed`, but without the usual pause after a recent refresh. Never call it in a retry loop. */
  async refreshedAtOnce(): Promise<void> {
    // A request that is in flight may have been answered before the call.
    if (this.#isRefreshing) await this.#nextRefresh.promise;
    this.#lastRefreshMs = Number.NEGATIVE_INFINITY;
    await this.refreshed();
  }

  /** Whether the metadata is older than `metadataMaxAgeMs`, because a refresh has failed. */
  get isExpired(): boolean {
    if (this.#lastProblem === null) return false;
    return this.#env.clock.monotonicMs() - this.#updatedMs >= this.#options.metadataMaxAgeMs;
  }

  /** Call it when using the metadata. It restarts the periodic refreshes after one has failed. */
  refreshIfOverdue(nowMs: number): void {
    if (this.#lastProblem === null || this.#isRefreshing) return;
    const afterMs = Math.min(overdueMs, this.#options.metadataMaxAgeMs);
    if (nowMs - this.#lastRefreshMs >= afterMs) this.#startRefresh(false);
  }

  /** Refreshes the metadata unless it is recent, and waits a moment for that. Never rejects. */
  async refreshIfStale(): Promise<void> {
    const { clock } = this.#env;
    if (clock.monotonicMs() - this.#lastRefreshMs < quietMs) return;
    await withTimeout(clock, quietMs, this.refreshed()).catch(() => {});
  }

  /**
   * Tracks the topic and waits for its metadata. Rejects with UNKNOWN_TOPIC if the brokers have not known it
   * for `unknownTopicMs`, with BrokerError if they refuse it, and with CLUSTER_UNREACHABLE or TIMED_OUT after
   * `timeoutMs`.
   */
  async topic(name: string, wait: { timeoutMs: number; unknownTopicMs: number }): Promise<TopicInfo> {
    this.track(name);
    const { clock } = this.#env;
    const startMs = clock.monotonicMs();
    for (;;) {
      const known = this.cache.topic(name);
      if (known !== null && known.partitions.length > 0) return known;
      await withTimeout(clock, startMs + wait.timeoutMs - clock.monotonicMs(), this.refreshed());
      if ((this.cache.topic(name)?.partitions.length ?? 0) > 0) continue;
      const waitedMs = clock.monotonicMs() - startMs;
      const problem = this.#topicProblem(name, waitedMs, wait);
      if (problem !== null) {
        this.#tracked.delete(name);
        throw problem;
      }
      this.#choice.doubt();
    }
  }

  /** Sends a request to a broker. Rejects with ClientError, but not for error codes in the response. */
  async toBroker<Req, Res>(
    id: number,
    purpose: ConnectionPurpose,
    api: ApiDefinition<Req, Res>,
    body: RequestBody<Req>,
    options: RequestOptions = {},
  ): Promise<Res> {
    const broker = this.cache.broker(id);
    if (broker === null) {
      const text = `${api.name} to broker ${id}: it is not among the running brokers`;
      throw new ClientError("CONNECT_FAILED", text);
    }
    const connection = await this.connections.connect(broker, purpose);
    return await connection.request(api, body, options);
  }

  /** Tries one broker after another until one responds. Rejects with CLUSTER_UNREACHABLE. */
  async toAny<Req, Res>(
    api: ApiDefinition<Req, Res>,
    body: RequestBody<Req>,
    options: RequestOptions = {},
    purpose: ConnectionPurpose = "control",
  ): Promise<Res> {
    const isLookUp = lookUpKeys.includes(api.key);
    if (isLookUp && purpose === "control") this.addresses.lookedUp();
    const reached = this.#reachability.begin();
    this.health.wake();
    let responses = 0;
    const candidates = this.#candidates();
    const stepMs = (at: number): number =>
      isLookUp && this.cache.isOutOfSync(candidates[at]!) ? nextAfterOutOfSyncMs : nextBrokerAfterMs;
    const attempts = candidates.map((address) => async (): Promise<Res> => {
      const onResponse = this.#choice.startRequest(address, this.#env.clock.monotonicMs());
      const connection = await this.connections.tryAddress(address, purpose);
      // Other requests can take long on a healthy cluster.
      if (!isLookUp) reached(null);
      const response = await connection.request(api, body, options);
      reached(null);
      onResponse(++responses === 1);
      return response;
    });
    try {
      return await firstSuccess(this.#env.clock, attempts, stepMs);
    } catch (error) {
      reached(asError(error));
      if (this.isClosed) throw closedError();
      void this.#rebootstrap();
      const failures = error instanceof AggregateError ? error.errors : [];
      const permanent = failures.find((failure) => !isRetriable(failure));
      if (permanent !== undefined) throw permanent;
      const text = `${api.name}: no broker responded: ${asError(error).message}`;
      throw new ClientError("CLUSTER_UNREACHABLE", text, { cause: error });
    }
  }

  /** Updates the leader of a partition. Returns true if the hint was newer than what was known. */
  applyHint(hint: LeaderHint): boolean {
    const { topic, partition } = hint;
    const before = this.cache.partition(topic, partition)?.leader ?? -1;
    if (!this.cache.applyHint(hint)) return false;
    this.#reportLeaderChange(topic, partition, before);
    this.#notify();
    return true;
  }

  close(): void {
    if (this.isClosed) return;
    this.sleeper.close();
    this.#ageTimer?.cancel();
    this.health.close();
    this.addresses.close();
    this.connections.close();
    this.#nextRefresh.reject(closedError());
    this.#listeners.clear();
  }

  /** Callers do not wait for it: their retries use the new addresses. Never rejects. */
  async #rebootstrap(): Promise<void> {
    const { rebootstrap, connectTimeoutMs } = this.#options;
    const { clock, log } = this.#env;
    if (!rebootstrap || clock.monotonicMs() < this.#nextRebootstrapMs) return;
    // A call that never returns must not prevent the next one.
    this.#nextRebootstrapMs = clock.monotonicMs() + Math.max(connectTimeoutMs, rebootstrapIntervalMs);
    try {
      const bootstrap = await rebootstrap();
      const addresses = parseBootstrap(bootstrap);
      if (sslOf({ bootstrap }) && !sslOf(this.#options))
        throw new Error(`${bootstrap} asks for TLS, but the client was created without it; set ssl`);
      this.#bootstrap.splice(0, this.#bootstrap.length, ...addresses);
    } catch (error) {
      log.warn({ reason: asError(error).message }, "cannot get new bootstrap addresses");
    }
    this.#nextRebootstrapMs = clock.monotonicMs() + rebootstrapIntervalMs;
  }

  #topicProblem(
    name: string,
    waitedMs: number,
    wait: { timeoutMs: number; unknownTopicMs: number },
  ): Error | null {
    const code = this.#lastProblem === null ? this.cache.errorOf(name) : ErrorCode.NONE;
    if (code === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION && waitedMs >= wait.unknownTopicMs) {
      const text = `topic ${name}: the cluster has no such topic`;
      return new ClientError("UNKNOWN_TOPIC", text);
    }
    if (code !== ErrorCode.NONE) {
      const error = this.cache.failureOf(name)!;
      if (!error.retriable || waitedMs >= wait.timeoutMs) return error;
    }
    if (waitedMs < wait.timeoutMs) return null;
    const text = `topic ${name}: no metadata within ${wait.timeoutMs} ms`;
    const cause = this.#lastProblem;
    if (cause === null) return new ClientError("TIMED_OUT", text);
    return new ClientError("CLUSTER_UNREACHABLE", `${text}: ${cause.message}`, { cause });
  }

  async #refreshLoop(): Promise<void> {
    try {
      while (this.#isRefreshRequested && !this.isClosed) {
        await this.#backOff();
        this.#isRefreshRequested = false;
        await this.#refreshOnce();
      }
    } catch (error) {
      // Closing the client interrupts the sleep.
      if (!this.isClosed) throw error;
    } finally {
      this.#isRefreshing = false;
    }
  }

  /** Waits between refreshes that follow each other closely. */
  async #backOff(): Promise<void> {
    const passedMs = this.#env.clock.monotonicMs() - this.#lastRefreshMs;
    if (passedMs > quietMs) {
      this.#backoff.reset();
      return;
    }
    const waitMs = this.#backoff.nextMs() - passedMs;
    if (waitMs > 0) await this.sleeper.sleep(waitMs);
  }

  async #refreshOnce(): Promise<void> {
    const round = this.#nextRefresh;
    try {
      const topics = [...this.#tracked].map((name) => ({ name }));
      const allowAutoTopicCreation = this.#isRefreshNeeded && this.#options.allowAutoTopicCreation;
      this.#isRefreshNeeded = false;
      const body = { topics, allowAutoTopicCreation };
      const timeoutMs = Math.min(metadataTimeoutMs * 2 ** this.#timeouts, this.#options.requestTimeoutMs);
      const response = await this.toAny(apis.Metadata, body, { timeoutMs });
      this.#timeouts = 0;
      this.#updatedMs = this.#env.clock.monotonicMs();
      const trusted = this.topicIds.isDisputed(response) ? await this.topicIds.confirmed(response) : response;
      if (trusted.topics.length < response.topics.length) this.requestRefresh();
      this.#lastProblem = null;
      this.#update(trusted);
    } catch (error) {
      if (this.isClosed) return;
      this.#lastProblem = asError(error);
      this.#timeouts = isSlowEverywhere(this.#lastProblem) ? this.#timeouts + 1 : 0;
      emitEvent(this.#options.onEvent, { kind: "metadataFailed", error: this.#lastProblem });
      this.#env.log.debug({ reason: this.#lastProblem.message }, "metadata refresh failed");
    } finally {
      this.#lastRefreshMs = this.#env.clock.monotonicMs();
    }
    if (this.isClosed) return;
    this.#nextRefresh = Promise.withResolvers<void>();
    this.#nextRefresh.promise.catch(() => {});
    this.#startAgeTimer();
    this.#notify();
    if (this.refusal === null) round.resolve();
    else round.reject(this.refusal);
  }

  #update(response: MetadataResponse): void {
    const { onEvent } = this.#options;
    const formerId = this.cache.clusterId;
    const formerLeaders = onEvent === null ? [] : this.#leaders();
    this.cache.update(response);
    for (const { topic, partition, leader } of formerLeaders)
      this.#reportLeaderChange(topic, partition, leader);
    emitEvent(onEvent, {
      kind: "metadataUpdated",
      brokers: this.cache.brokers.length,
      topics: this.#tracked.size,
    });
    if (formerId !== null && this.cache.clusterId !== formerId) {
      const facts = { before: formerId, now: this.cache.clusterId };
      this.#env.log.warn(facts, "the bootstrap addresses now lead to a different cluster");
    }
  }

  #leaders(): { topic: string; partition: number; leader: number }[] {
    return [...this.#tracked].flatMap((topic) =>
      (this.cache.topic(topic)?.partitions ?? []).map(({ partition, leader }) => ({
        topic,
        partition,
        leader,
      })),
    );
  }

  #reportLeaderChange(topic: string, partition: number, from: number): void {
    const current = this.cache.partition(topic, partition);
    if (current === null || current.leader === from) return;
    const { leader: to, leaderEpoch } = current;
    emitEvent(this.#options.onEvent, { kind: "leaderChanged", topic, partition, from, to, leaderEpoch });
  }

  #notify(): void {
    for (const listener of [...this.#listeners]) listener();
  }

  #startAgeTimer(): void {
    this.#ageTimer?.cancel();
    // After a failure, a timer would keep the process alive. `refreshIfOverdue` takes its place.
    if (this.#tracked.size === 0 || this.#lastProblem !== null) return;
    this.#ageTimer = this.#env.clock.after(this.#options.metadataMaxAgeMs, () => {
      this.#choice.doubt();
      this.#startRefresh(false);
    });
  }

  #candidates(): Address[] {
    const connected = this.connections.connected("control");
    const quick = connected.filter((connection) => connection.oldestWaitMs() < nextBrokerAfterMs);
    const known = {
      ready: this.#shuffled(quick.map((connection: Connection) => connection.address)),
      listed: this.#shuffled(this.cache.brokers),
      bootstrap: this.#shuffled(this.#bootstrap),
    };
    return this.#choice.order(known, this.#env.clock.monotonicMs());
  }

  #shuffled<T>(items: readonly T[]): T[] {
    const shuffled = [...items];
    for (let index = shuffled.length - 1; index > 0; index--) {
      const other = this.#env.random.uint32() % (index + 1);
      [shuffled[index], shuffled[other]] = [shuffled[other]!, shuffled[index]!];
    }
    return shuffled;
  }
}

/** For the error of `toAny`. */
function isSlowEverywhere({ cause }: Error): boolean {
  const isSlow = (failure: unknown): boolean =>
    failure instanceof RequestTimeoutError && failure.request.api === apis.Metadata.name;
  return cause instanceof AggregateError && cause.errors.every(isSlow);
}

/**
 * Starts each attempt when the previous one has failed or its `stepMs` has passed. Resolves with the first
 * success, or rejects with an AggregateError if all fail.
 */
function firstSuccess<T>(
  clock: Clock,
  attempts: readonly (() => Promise<T>)[],
  stepMs: (at: number) => number,
): Promise<T> {
  return new Promise<T>((resolve, reject) => {
    const failures: Error[] = [];
    let started = 0;
    let isSettled = false;
    const startNext = (): void => {
      const attempt = attempts[started];
      if (isSettled || attempt === undefined) return;
      const number = ++started;
      const timer = clock.after(stepMs(number - 1), startNext);
      attempt().then(
        (value) => {
          timer.cancel();
          isSettled = true;
          resolve(value);
        },
        (error: Error) => {
          timer.cancel();
          failures.push(error);
          if (!isSettled && failures.length === attempts.length) {
            isSettled = true;
            reject(new AggregateError(failures, failures.map((failure) => failure.message).join("; ")));
          }
          if (number === started) startNext();
        },
      );
    };
    startNext();
  });
}
