// shell: routes an admin client's requests to the right broker, and retries them until they succeed, fail
// permanently or time out.
import { Backoff } from "../../base/backoff.ts";
import type { ClientEnv } from "../../base/ports/env.ts";
import { withTimeout } from "../../base/with-timeout.ts";
import { BrokerError } from "../../proto/errors.ts";
import { type ApiDefinition, apis } from "../../proto/kafka/apis.ts";
import { Cluster } from "../cluster/cluster.ts";
import { type CoordinatorKind, Coordinators } from "../cluster/coordinators.ts";
import { listOffsets, type OffsetQuery, type OffsetResult } from "../cluster/list-offsets.ts";
import type { RequestBody, RequestOptions } from "../connection/connection.ts";
import { asError, ClientError, isRetriable } from "../errors.ts";
import { type ConnectionOptions, connectionRules } from "../options/connection-options.ts";
import { readOptions, whole } from "../options/read-options.ts";
import { closedError } from "../timers.ts";

interface AdminSettings extends ConnectionOptions {
  /**
   * How long a call keeps retrying, in ms (Kafka: `default.api.timeout.ms`).
   * @default 60_000
   */
  readonly apiTimeoutMs: number;
}

/** The options of an `Admin`. Only `bootstrap` is required. */
export type AdminOptions = Partial<Omit<AdminSettings, "bootstrap">> & Pick<AdminSettings, "bootstrap">;

/** Throws ClientError INVALID_OPTION. */
export function readAdminOptions(given: AdminOptions): AdminSettings {
  const rules = { ...connectionRules, apiTimeoutMs: whole(1, 3_600_000, 60_000) };
  return readOptions<AdminSettings>("new Admin", rules, given);
}

/** How often a waiting request to the controller checks whether its broker is still listed. */
const slowAfterMs = 1_000;

/** Makes `AdminCalls.retry` wait for the broker's throttle time. */
export class ThrottledError extends BrokerError {
  readonly throttleMs: number;

  constructor(what: string, throttleMs: number) {
    const text = `${what}: THROTTLING_QUOTA_EXCEEDED: controller_mutation_rate allows it in ${throttleMs} ms`;
    super("THROTTLING_QUOTA_EXCEEDED", text);
    this.throttleMs = throttleMs;
  }
}

const lookupRoundMs = 1_000;

export class AdminCalls {
  readonly cluster: Cluster;
  readonly coordinators: Readonly<Record<CoordinatorKind, Coordinators>>;
  readonly settings: AdminSettings;
  readonly hashes: ClientEnv["hashes"];
  readonly random: ClientEnv["random"];
  readonly #env: ClientEnv;

  /** Pass `cluster` to share the connections of another client. */
  constructor(env: ClientEnv, settings: AdminSettings, cluster: Cluster = new Cluster(env, settings)) {
    this.#env = env;
    this.settings = settings;
    this.hashes = env.hashes;
    this.random = env.random;
    this.cluster = cluster;
    this.coordinators = {
      group: new Coordinators(this.cluster, "group"),
      transaction: new Coordinators(this.cluster, "transaction"),
    };
  }

  /** Unix time in milliseconds. */
  wallMs(): number {
    return this.#env.clock.wallMs();
  }

  /** Timeout that the broker is given for one request. */
  get brokerTimeoutMs(): number {
    return Math.min(this.settings.apiTimeoutMs, this.settings.requestTimeoutMs);
  }

  /**
   * Calls `attempt` until it succeeds or throws an error that is not retriable. Rejects with ClientError
   * TIMED_OUT after `timeoutMs`. `retries` counts the attempts before this one.
   */
  async retry<T>(
    what: string,
    attempt: (retries: number) => Promise<T>,
    timeoutMs: number = this.settings.apiTimeoutMs,
  ): Promise<T> {
    const { retryBackoffMs: baseMs, retryBackoffMaxMs: maxMs } = this.settings;
    const backoff = new Backoff({ baseMs, maxMs }, this.#env.random);
    const deadlineMs = this.#env.clock.monotonicMs() + timeoutMs;
    for (let retries = 0; ; retries++) {
      if (this.cluster.isClosed) throw closedError();
      try {
        return await attempt(retries);
      } catch (error) {
        if (this.cluster.isClosed) throw closedError();
        if (!isRetriable(error)) throw error;
        const waitMs = Math.max(backoff.nextMs(), error instanceof ThrottledError ? error.throttleMs : 0);
        if (this.#env.clock.monotonicMs() + waitMs >= deadlineMs) {
          const reason = this.cluster.addresses.withFindings(asError(error).message);
          const text = `${what}: not done within ${timeoutMs} ms: ${reason}`;
          throw new ClientError("TIMED_OUT", text, { cause: error });
        }
        this.cluster.requestRefresh();
        await this.cluster.sleeper.sleep(waitMs);
      }
    }
  }

  /**
   * Sends one attempt to the broker that the metadata names as controller, which forwards it if necessary
   * (KIP-590).
   */
  async toController<Req, Res>(
    api: ApiDefinition<Req, Res>,
    body: RequestBody<Req>,
    options: RequestOptions = {},
  ): Promise<Res> {
    const { cluster } = this;
    if (cluster.cache.broker(cluster.cache.controllerId) === null) {
      await cluster.refreshed();
      if (cluster.lastProblem !== null) throw cluster.lastProblem;
    }
    const { controllerId, brokers } = cluster.cache;
    const target = cluster.cache.broker(controllerId) === null ? brokers[0]?.id : controllerId;
    if (target === undefined) {
      throw new ClientError("CLUSTER_UNREACHABLE", `${api.name}: the cluster reports no brokers`);
    }
    return await this.#whileListed(target, cluster.toBroker(target, "control", api, body, options));
  }

  /** Sends one attempt to the broker if it is running, and otherwise to the controller. */
  async toBrokerOrController<Req, Res>(
    brokerId: number,
    api: ApiDefinition<Req, Res>,
    body: RequestBody<Req>,
  ): Promise<Res> {
    const { cluster } = this;
    if (cluster.cache.broker(brokerId) === null) await cluster.refreshed();
    if (cluster.cache.broker(brokerId) === null) return await this.toController(api, body);
    return await this.#whileListed(brokerId, cluster.toBroker(brokerId, "control", api, body));
  }

  /**
   * A broker that is cut off from the controller holds a request until it times out. The request fails with
   * CONNECTION_LOST as soon as the other brokers no longer list that broker.
   */
  async #whileListed<T>(brokerId: number, response: Promise<T>): Promise<T> {
    const { cluster } = this;
    const { clock } = this.#env;
    const broker = cluster.cache.broker(brokerId)!;
    const others = cluster.cache.brokers.filter(({ id }) => id !== brokerId);
    if (others.length === 0) return await response;
    let isOver = false;
    let checks = 0;
    // Do not use a metadata refresh: it could queue behind the request, time out and close the connection.
    const check = async (): Promise<void> => {
      const { id } = others[checks++ % others.length]!;
      timer = clock.after(slowAfterMs, check);
      const metadata = await cluster.toBroker(id, "control", apis.Metadata, { topics: [] }).catch(() => null);
      if (isOver || metadata === null || metadata.brokers.some(({ nodeId }) => nodeId === brokerId)) return;
      cluster.connections.drop(broker, "it is not responding and has left the cluster");
    };
    let timer = clock.after(slowAfterMs, check);
    try {
      return await response;
    } finally {
      isOver = true;
      timer.cancel();
    }
  }

  /**
   * Calls `request` for all brokers concurrently, including any that joined since the last call. Rejects if
   * any call rejects.
   */
  async onEveryBroker<T>(what: string, request: (brokerId: number) => Promise<T>): Promise<T[]> {
    const { cluster } = this;
    await cluster.refreshed();
    if (cluster.lastProblem !== null) throw cluster.lastProblem;
    const ids = cluster.cache.brokers.map(({ id }) => id);
    if (ids.length === 0) throw new ClientError("CLUSTER_UNREACHABLE", `${what}: no broker is known`);
    return await Promise.all(ids.map(request));
  }

  /** Rejects like the function `listOffsets` in cluster/list-offsets.ts. */
  listOffsets(
    queries: readonly OffsetQuery[],
    isCommittedOnly = false,
    skipsLeaderless = false,
  ): Promise<OffsetResult[]> {
    const { apiTimeoutMs: timeoutMs, retryBackoffMs, retryBackoffMaxMs } = this.settings;
    const options = { isCommittedOnly, skipsLeaderless, timeoutMs, retryBackoffMs, retryBackoffMaxMs };
    return listOffsets(this.#env, this.cluster, queries, options);
  }

  /** The answers that arrive within `waitMs`, so that a silent leader affects only its own partitions. */
  async listOffsetsWithin(
    queries: readonly OffsetQuery[],
    waitMs: number,
  ): Promise<Map<OffsetQuery, OffsetResult>> {
    const { apiTimeoutMs: timeoutMs, retryBackoffMs, retryBackoffMaxMs } = this.settings;
    const options = { isCommittedOnly: false, timeoutMs, retryBackoffMs, retryBackoffMaxMs };
    const results = new Map<OffsetQuery, OffsetResult>();
    // A request to a frozen leader holds up its lookup, so each round starts another for what is missing.
    for (let leftMs = waitMs; leftMs > 0; leftMs -= lookupRoundMs) {
      const lookup = listOffsets(this.#env, this.cluster, queries, options, results);
      if (await withTimeout(this.#env.clock, Math.min(leftMs, lookupRoundMs), lookup)) break;
      this.cluster.requestRefresh();
    }
    return results;
  }
}
