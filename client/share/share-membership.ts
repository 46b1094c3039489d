// shell: keeps a member in its share group. An assignment only says where to fetch: leaders do not check it,
// so the member continues with its last one while the coordinator is away.
import { Backoff } from "../../base/backoff.ts";
import type { ClientEnv } from "../../base/ports/env.ts";
import { sleep, withTimeout } from "../../base/with-timeout.ts";
import { BrokerError, ErrorCode } from "../../proto/errors.ts";
import { apis } from "../../proto/kafka/apis.ts";
import type { ShareGroupHeartbeatResponseTopicPartitions } from "../../proto/kafka/generated/messages.ts";
import { closingEpoch, openingEpoch } from "../../proto/share.ts";
import type { Cluster } from "../cluster/cluster.ts";
import { asError, brokerError, hasBrokerCode, isRetriable } from "../errors.ts";
import { emitEvent } from "../events.ts";
import { CoordinatorConnection } from "../group/coordinator-connection.ts";
import type { GroupConfig } from "./group-config.ts";
import { shareFetchVersion } from "./leader-session.ts";
import { unsupported } from "./share-errors.ts";
import type { ShareSettings } from "./share-options.ts";

interface MembershipHost {
  readonly env: ClientEnv;
  readonly cluster: Cluster;
  readonly settings: ShareSettings;
  readonly memberId: string;
  readonly config: GroupConfig;
  reassign(): void;
  fail(error: Error): void;
}

export interface Subscription {
  readonly topics: readonly string[];
  readonly hasRetryTopics: boolean;
  /** Called before joining, once the cluster is known to have share groups. */
  prepare?(): Promise<void>;
}

const heartbeatTimeoutMs = 10_000;
const leaveTimeoutMs = 2_000;

export class ShareMembership {
  assignment: readonly ShareGroupHeartbeatResponseTopicPartitions[] = [];
  /** Why the last attempt to join or heartbeat failed. */
  problem: Error | null = null;
  readonly subscription: Subscription;
  readonly #host: MembershipHost;
  readonly #coordinator: CoordinatorConnection;
  readonly #left = new AbortController();
  #epoch = openingEpoch;
  #isPrepared = false;

  constructor(host: MembershipHost, subscription: Subscription) {
    this.#host = host;
    this.subscription = subscription;
    this.#coordinator = new CoordinatorConnection(
      host.env,
      host.cluster,
      host.settings,
      host.settings.groupId,
    );
    void this.#stayInGroup();
  }

  get isJoined(): boolean {
    return this.#epoch > openingEpoch;
  }

  /** Never rejects: a member that cannot say goodbye is removed after its session timeout. */
  async leave(): Promise<void> {
    this.#left.abort();
    if (!this.#isPrepared) return;
    const { env, settings, memberId } = this.#host;
    const body = { groupId: settings.groupId, memberId, memberEpoch: closingEpoch };
    const request = this.#coordinator.request("group", apis.ShareGroupHeartbeat, body);
    await withTimeout(env.clock, leaveTimeoutMs, request).catch(() => {});
    emitEvent(settings.onEvent, { kind: "groupLeft", groupId: settings.groupId, reason: "closed" });
  }

  async #stayInGroup(): Promise<void> {
    const { env, config } = this.#host;
    const { signal } = this.#left;
    const backoff = this.#coordinator.backoff();
    // New partitions are assigned a moment after the join, so the first heartbeats come early.
    const early = new Backoff({ baseMs: 50, maxMs: Number.POSITIVE_INFINITY, factor: 1.5 }, env.random);
    while (!signal.aborted) {
      try {
        if (!this.#isPrepared) await this.#prepare();
        if (signal.aborted) return;
        const intervalMs = await this.#heartbeat();
        this.problem = null;
        backoff.reset();
        config.refreshIfOld();
        await sleep(env.clock, Math.min(intervalMs, early.nextMs()), signal);
      } catch (error) {
        if (signal.aborted) return;
        this.problem = asError(error);
        if (hasBrokerCode(error, "FENCED_MEMBER_EPOCH") || hasBrokerCode(error, "UNKNOWN_MEMBER_ID")) {
          this.#epoch = openingEpoch;
          early.reset();
        } else if (!isTransient(error)) return this.#host.fail(this.problem);
        this.#coordinator.forget();
        await sleep(env.clock, backoff.nextMs(), signal);
      }
    }
  }

  async #prepare(): Promise<void> {
    const { cluster, settings, config } = this.#host;
    const { id, host, port } = await this.#coordinator.find();
    const connection = await cluster.connections.connect({ host, port }, "group");
    if (!connection.offers(apis.ShareGroupHeartbeat, 1))
      throw unsupported(settings.groupId, `broker ${id} has no share groups`);
    if (!connection.offers(apis.ShareFetch, shareFetchVersion))
      throw unsupported(
        settings.groupId,
        `broker ${id} has a preview of share groups that cannot renew locks`,
      );
    try {
      await config.prepare(this.subscription);
    } catch (error) {
      if (!hasBrokerCode(error, "UNSUPPORTED_VERSION")) throw error;
      throw unsupported(settings.groupId, "the cluster has not enabled share groups");
    }
    if (!this.#left.signal.aborted) await this.subscription.prepare?.();
    this.#isPrepared = true;
  }

  /** Resolves with the interval until the next one. */
  async #heartbeat(): Promise<number> {
    const { settings, memberId } = this.#host;
    const { groupId } = settings;
    // A full request gets the assignment again, which a lost response may have carried.
    const subscribedTopicNames =
      this.isJoined && this.problem === null ? null : [...this.subscription.topics];
    const body = {
      groupId,
      memberId,
      memberEpoch: this.#epoch,
      subscribedTopicNames,
      wantsAllPartitions: true,
    };
    const timeoutMs = Math.min(heartbeatTimeoutMs, settings.requestTimeoutMs);
    const response = await this.#coordinator.request("group", apis.ShareGroupHeartbeat, body, { timeoutMs });
    const { errorCode, errorMessage, memberEpoch, assignment } = response;
    if (errorCode === ErrorCode.UNSUPPORTED_VERSION)
      throw unsupported(groupId, "the cluster has not enabled share groups");
    if (errorCode === ErrorCode.GROUP_ID_NOT_FOUND) {
      if (this.isJoined) throw new BrokerError("UNKNOWN_MEMBER_ID", `share group ${groupId} was deleted`);
      const text = "a group of another type has this id; choose another groupId";
      throw brokerError(`join share group ${groupId}`, errorCode, text);
    }
    if (errorCode !== ErrorCode.NONE) throw brokerError(`share group ${groupId}`, errorCode, errorMessage);
    if (!this.isJoined) emitEvent(settings.onEvent, { kind: "shareGroupJoined", groupId, memberId });
    this.#epoch = memberEpoch;
    if (assignment !== null) {
      this.assignment = assignment.topicPartitions;
      this.#host.reassign();
    }
    return response.heartbeatIntervalMs;
  }
}

/** A full group has room again once the sessions of crashed members have expired. */
function isTransient(error: unknown): boolean {
  return (
    isRetriable(error) ||
    hasBrokerCode(error, "GROUP_MAX_SIZE_REACHED") ||
    hasBrokerCode(error, "UNKNOWN_SERVER_ERROR")
  );
}
