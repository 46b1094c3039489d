// shell: membership in the group of workers, a classic Kafka group with the protocol type `connect`.
import type { Backoff } from "../../base/backoff.ts";
import type { ClientEnv } from "../../base/ports/env.ts";
import {
  actionFor,
  actionForFailure,
  asError,
  type ConnectionOptions,
  type ErrorAction,
} from "../../client/core.ts";
import { Cluster, CoordinatorConnection, WakeSignal } from "../../client/shells.ts";
import { ErrorCode } from "../../proto/errors.ts";
import { apis } from "../../proto/kafka/apis.ts";

const protocolType = "connect";
/** Java workers use other names, so the broker refuses them instead of letting them get tasks. */
const protocolName = "ottla";

export interface GroupMemberData {
  readonly memberId: string;
  readonly data: Uint8Array;
}

export interface WorkerGroupDeps {
  readonly env: ClientEnv;
  readonly connection: ConnectionOptions;
  readonly groupId: string;
  readonly sessionTimeoutMs: number;
  readonly heartbeatMs: number;
  /** What this member sends to the leader whenever it joins. */
  readonly data: () => Uint8Array;
  /** Called on the leader. Resolves with the assignment of each member. */
  readonly assign: (members: readonly GroupMemberData[], ownId: string) => Promise<Map<string, Uint8Array>>;
  readonly onAssigned: (assignment: Uint8Array, member: { id: string; leaderId: string }) => void;
  /** Other members may already have this member's tasks. */
  readonly onLost: (reason: string) => void;
  /** The group has refused this member permanently. */
  readonly onError: (error: Error) => void;
}

export class WorkerGroup {
  readonly #deps: WorkerGroupDeps;
  readonly #cluster: Cluster;
  readonly #coordinator: CoordinatorConnection;
  readonly #wake = new WakeSignal();
  readonly #backoff: Backoff;
  #memberId = "";
  #generation = -1;
  #isJoinDue = true;
  #isStopped = false;
  #lastResponseMs = 0;
  /** From `onLost` until the next assignment. */
  #loss: Error | null = null;
  #running: Promise<void> = Promise.resolve();

  constructor(deps: WorkerGroupDeps) {
    const { env, connection, groupId } = deps;
    this.#deps = deps;
    this.#cluster = new Cluster(env, connection);
    this.#coordinator = new CoordinatorConnection(env, this.#cluster, connection, groupId);
    this.#backoff = this.#coordinator.backoff();
  }

  get generation(): number {
    return this.#generation;
  }

  /** Why this member has lost its place, or has not regained it yet; otherwise null. */
  get absence(): Error | null {
    return this.#loss && (this.#coordinator.lastProblem ?? this.#loss);
  }

  start(): void {
    this.#running = this.#run().catch((error) => this.#deps.onError(asError(error)));
  }

  /** Triggers a rebalance. */
  rejoin(): void {
    this.#isJoinDue = true;
    this.#wake.wake();
  }

  async #run(): Promise<void> {
    const { env, heartbeatMs, sessionTimeoutMs } = this.#deps;
    this.#lastResponseMs = env.clock.monotonicMs();
    while (!this.#isStopped) {
      const action = this.#isJoinDue || this.#generation < 0 ? await this.#join() : await this.#heartbeat();
      if (this.#isStopped) return;
      const nowMs = env.clock.monotonicMs();
      if (action.kind === "none") this.#lastResponseMs = nowMs;
      else this.#apply(action);
      if (nowMs - this.#lastResponseMs > sessionTimeoutMs && this.#generation >= 0) {
        this.#lose("the group's coordinator has not responded within the session timeout");
      }
      if (action.kind === "none") {
        this.#backoff.reset();
        if (!this.#isJoinDue) await this.#wake.waitAtMost(env.clock, heartbeatMs);
      } else if (action.kind !== "rejoin") await this.#wake.waitAtMost(env.clock, this.#backoff.nextMs());
    }
  }

  #apply(action: ErrorAction): void {
    if (action.kind === "fail") throw action.error;
    if (action.kind === "findCoordinator") this.#coordinator.forget();
    if (action.kind === "rejoin") this.#isJoinDue = true;
    if (action.kind !== "lost") return;
    if (action.needsNewId) this.#memberId = "";
    this.#lose(action.error.message);
  }

  #lose(reason: string): void {
    this.#generation = -1;
    this.#isJoinDue = true;
    this.#loss = new Error(reason);
    this.#deps.onLost(reason);
  }

  async #join(): Promise<ErrorAction> {
    const { groupId, sessionTimeoutMs, env } = this.#deps;
    this.#isJoinDue = false;
    const rebalanceTimeoutMs = Math.max(sessionTimeoutMs, 10_000);
    try {
      const body = (version: number) => ({
        groupId,
        sessionTimeoutMs,
        ...(version >= 1 ? { rebalanceTimeoutMs } : {}),
        memberId: this.#memberId,
        protocolType,
        protocols: [{ name: protocolName, metadata: this.#deps.data() }],
      });
      const timeoutMs = rebalanceTimeoutMs + 5_000;
      const joined = await this.#coordinator.waitingRequest(apis.JoinGroup, body, { timeoutMs });
      if (joined.errorCode === ErrorCode.MEMBER_ID_REQUIRED) {
        this.#memberId = joined.memberId;
        return await this.#join();
      }
      const action = actionFor(`join group ${groupId}`, joined.errorCode, joined);
      if (action.kind !== "none") return this.#joinAgain(action);
      this.#memberId = joined.memberId;
      this.#generation = joined.generationId;
      const assignments =
        joined.leader === joined.memberId
          ? await this.#deps.assign(
              joined.members.map(({ memberId, metadata }) => ({ memberId, data: metadata })),
              joined.memberId,
            )
          : new Map<string, Uint8Array>();
      return await this.#sync(joined.leader, assignments);
    } catch (error) {
      env.log.debug({ reason: asError(error).message }, "the worker could not join its group");
      return this.#joinAgain(actionForFailure(error));
    }
  }

  #joinAgain(action: ErrorAction): ErrorAction {
    this.#isJoinDue = true;
    return action;
  }

  async #sync(leaderId: string, assignments: ReadonlyMap<string, Uint8Array>): Promise<ErrorAction> {
    const { groupId, sessionTimeoutMs } = this.#deps;
    const body = (version: number) => ({
      groupId,
      generationId: this.#generation,
      memberId: this.#memberId,
      ...(version >= 5 ? { protocolType, protocolName } : {}),
      assignments: [...assignments].map(([memberId, assignment]) => ({ memberId, assignment })),
    });
    const timeoutMs = Math.max(sessionTimeoutMs, 10_000) + 5_000;
    const synced = await this.#coordinator.waitingRequest(apis.SyncGroup, body, { timeoutMs });
    const action = actionFor(`sync with group ${groupId}`, synced.errorCode, synced);
    if (action.kind !== "none") return this.#joinAgain(action);
    this.#loss = null;
    this.#deps.onAssigned(synced.assignment, { id: this.#memberId, leaderId });
    return action;
  }

  async #heartbeat(): Promise<ErrorAction> {
    const { groupId, sessionTimeoutMs } = this.#deps;
    const body = { groupId, generationId: this.#generation, memberId: this.#memberId };
    try {
      const timeoutMs = Math.max(1_000, sessionTimeoutMs / 3);
      const response = await this.#coordinator.request("group", apis.Heartbeat, () => body, { timeoutMs });
      return actionFor("heartbeat", response.errorCode, response);
    } catch (error) {
      return actionForFailure(error);
    }
  }

  /** Leaves the group, so that others take over the work at once. Never rejects. */
  async close(): Promise<void> {
    this.#isStopped = true;
    this.#wake.wake();
    const { groupId } = this.#deps;
    const memberId = this.#memberId;
    if (memberId !== "") {
      const body = (version: number) =>
        version < 3 ? { groupId, memberId } : { groupId, members: [{ memberId, groupInstanceId: null }] };
      await this.#coordinator.request("control", apis.LeaveGroup, body, { timeoutMs: 2_000 }).catch(() => {});
    }
    this.#cluster.close();
    await this.#running;
  }
}
