// shell: sends requests to the broker that coordinates a group or a transactional id. Requests of the
// membership have a connection of their own, so that a join that waits for other members does not delay
// commits.
import { Backoff } from "../../base/backoff.ts";
import type { ClientEnv } from "../../base/ports/env.ts";
import { ErrorCode } from "../../proto/errors.ts";
import { type ApiDefinition, apis } from "../../proto/kafka/apis.ts";
import type { Cluster } from "../cluster/cluster.ts";
import {
  type Coordinator,
  type CoordinatorKind,
  keyText,
  lookUpCoordinator,
} from "../cluster/coordinators.ts";
import type { RequestBody, RequestOptions } from "../connection/connection.ts";
import { asError, brokerError, ClientError, hasClientCode } from "../errors.ts";
import type { ConnectionOptions } from "../options/connection-options.ts";
import { Presence } from "./presence.ts";

/** How often a request that waits checks whether its broker is still the coordinator. */
const checkEveryMs = 5_000;
const routineCodes: readonly number[] = [
  ErrorCode.NONE,
  ErrorCode.REBALANCE_IN_PROGRESS,
  ErrorCode.MEMBER_ID_REQUIRED,
];

export class CoordinatorConnection {
  /** Why the last request of the membership has failed; null if it has not. */
  lastProblem: Error | null = null;
  readonly #env: ClientEnv;
  readonly #cluster: Cluster;
  readonly #options: ConnectionOptions;
  readonly #key: string;
  readonly #kind: CoordinatorKind;
  /** If null, the next request looks it up. */
  #coordinator: Promise<Coordinator> | null = null;
  /** When a request of the membership last succeeded; monotonic. */
  #confirmedMs = Number.NEGATIVE_INFINITY;

  /** `key`: the group id, or the transactional id. */
  constructor(
    env: ClientEnv,
    cluster: Cluster,
    options: ConnectionOptions,
    key: string,
    kind: CoordinatorKind = "group",
  ) {
    this.#env = env;
    this.#cluster = cluster;
    this.#options = options;
    this.#key = key;
    this.#kind = kind;
  }

  backoff(): Backoff {
    const { retryBackoffMs: baseMs, retryBackoffMaxMs: maxMs } = this.#options;
    return new Backoff({ baseMs, maxMs }, this.#env.random);
  }

  /**
   * True if the session has probably expired, and the last attempt to renew it has reached no broker at all.
   * Any other outcome ends that, so a member keeps reading while only its coordinator is unavailable.
   */
  isCutOff(sessionTimeoutMs: number): boolean {
    if (!hasClientCode(this.lastProblem, "CLUSTER_UNREACHABLE")) return false;
    return this.#env.clock.monotonicMs() - this.#confirmedMs >= sessionTimeoutMs;
  }

  /** For one membership, which has to close it. */
  newPresence(graceMs: number): Presence {
    const settings = { ...this.#options, onRequest: null };
    return new Presence({ env: this.#env, settings, groupId: this.#key, find: () => this.find() }, graceMs);
  }

  /** Makes the next request look up the coordinator again. */
  forget(): void {
    this.#coordinator = null;
  }

  /** Rejects like `request`. */
  find(): Promise<Coordinator> {
    if (this.#coordinator !== null) return this.#coordinator;
    const found = lookUpCoordinator(this.#cluster, this.#key, this.#kind);
    this.#coordinator = found;
    found.catch((error: Error) => {
      this.lastProblem = error;
      if (this.#coordinator === found) this.#coordinator = null;
    });
    return found;
  }

  /** Whether the coordinator has at least this level of the feature (KIP-584). */
  async hasFeature(name: string, level: number): Promise<boolean> {
    const { host, port } = await this.find();
    const connection = await this.#cluster.connections.connect({ host, port }, "group");
    return (connection.features.get(name) ?? 0) >= level;
  }

  /**
   * Rejects with ClientError, or with BrokerError when the cluster names no coordinator
   * (COORDINATOR_NOT_AVAILABLE may be retried).
   */
  async request<Req, Res>(
    purpose: "group" | "control",
    api: ApiDefinition<Req, Res>,
    body: RequestBody<Req>,
    options: RequestOptions = {},
  ): Promise<Res> {
    try {
      const { host, port } = await this.find();
      const connection = await this.#cluster.connections.connect({ host, port }, purpose);
      // A join can wait for a long time, which says nothing against the coordinator.
      if (api.key === apis.JoinGroup.key) this.lastProblem = null;
      const response = await connection.request(api, body, options);
      const { errorCode = ErrorCode.NONE } = response as { errorCode?: number };
      if (purpose !== "group") return response;
      this.lastProblem = routineCodes.includes(errorCode) ? null : brokerError(api.name, errorCode);
      if (this.lastProblem === null) this.#confirmedMs = this.#env.clock.monotonicMs();
      return response;
    } catch (error) {
      if (purpose === "group") this.lastProblem = asError(error);
      throw error;
    }
  }

  /**
   * Like `request`, for a request that may wait a long time. It fails when another broker becomes the
   * coordinator, which is checked every `checkMs`.
   */
  async waitingRequest<Req, Res>(
    api: ApiDefinition<Req, Res>,
    body: RequestBody<Req>,
    options: RequestOptions,
    checkMs = checkEveryMs,
  ): Promise<Res> {
    const { clock } = this.#env;
    const { id, host, port } = await this.find();
    let isOver = false;
    const check = async (): Promise<void> => {
      const latest = await lookUpCoordinator(this.#cluster, this.#key, this.#kind).catch(() => null);
      if (isOver) return;
      timer = clock.after(checkMs, check);
      if (latest === null || latest.id === id) return;
      const name = keyText(this.#key, this.#kind);
      const text = `${api.name}: broker ${latest.id} became the coordinator of ${name}`;
      const error = new ClientError("CONNECTION_LOST", text, { mayHaveBeenWritten: true });
      this.#cluster.connections.open({ host, port }, "group")?.close(error);
    };
    let timer = clock.after(checkMs, check);
    try {
      return await this.request("group", api, body, options);
    } finally {
      isOver = true;
      timer.cancel();
    }
  }
}
