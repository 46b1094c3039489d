// One call of the admin client: its connections, its metadata and its retries. kafkajs hands the brokers'
// responses to the program nearly unchanged and retries by count, so the calls use the native admin client's
// routing (`AdminCalls`) rather than its methods, which digest the responses and retry by time.
import type { Logger, RetryOptions } from "kafkajs";
import { ErrorCode, errorInfo } from "../../../proto/errors.ts";
import { type ApiDefinition, apis } from "../../../proto/kafka/apis.ts";
import type { MetadataResponse } from "../../../proto/kafka/generated/messages.ts";
import { AdminCalls, readAdminOptions } from "../../admin/admin-calls.ts";
import type { Cluster } from "../../cluster/cluster.ts";
import { Coordinators } from "../../cluster/coordinators.ts";
import type { RequestBody, RequestOptions } from "../../connection/connection.ts";
import { hasClientCode } from "../../errors.ts";
import { protocolError, translateError } from "../error-translation.ts";
import { KafkaJSGroupCoordinatorNotFound, KafkaJSProtocolError } from "../errors.ts";
import type { ClusterLink } from "../link/cluster-link.ts";
import { RetrySchedule } from "../retry.ts";

/** Connects if necessary. A call does so only once, so that `disconnect` ends it. */
export type StartCall = () => Promise<AdminCall>;

export interface RetryRule {
  /** The error codes to retry. "all" also wraps a final error in KafkaJSNonRetriableError. */
  readonly codes: readonly number[] | "all";
  /** Set for changes that must not be repeated after a lost response. */
  readonly isChange?: boolean;
  /** Logged before each retry. */
  readonly warning?: string;
}

/** The groups that one broker coordinates. */
export interface CoordinatedGroups {
  readonly groupIds: readonly string[];
  send<Req, Res>(api: ApiDefinition<Req, Res>, body: RequestBody<Req>, maxVersion?: number): Promise<Res>;
}

/** The coordinator is moving or loading. */
export const coordinatorCodes: readonly number[] = [
  ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
  ErrorCode.COORDINATOR_NOT_AVAILABLE,
  ErrorCode.NOT_COORDINATOR,
];

export function hasFailed({ errorCode }: { readonly errorCode: number }): boolean {
  return errorCode !== ErrorCode.NONE;
}

export function throwFirstError(rows: readonly { readonly errorCode: number }[]): void {
  const failed = rows.find(hasFailed);
  if (failed !== undefined) throw protocolError(failed.errorCode);
}

export class AdminCall {
  readonly cluster: Cluster;
  readonly routing: AdminCalls;
  readonly env: ClusterLink["env"];
  readonly logger: Logger | undefined;
  readonly #retry: RetryOptions | undefined;

  /** The link must be connected. */
  constructor(link: ClusterLink, retry: RetryOptions | undefined, logger?: Logger) {
    this.cluster = link.cluster;
    this.env = link.env;
    this.routing = new AdminCalls(link.env, readAdminOptions(link.clientOptions()), link.cluster);
    this.logger = logger;
    this.#retry = retry;
  }

  /** Retries what the rule names, and failures to reach a broker. Other errors are only translated. */
  async retrying<T>({ codes, isChange, warning }: RetryRule, attempt: () => Promise<T>): Promise<T> {
    const schedule = new RetrySchedule(this.#retry);
    for (;;) {
      try {
        return await attempt();
      } catch (thrown) {
        const error = translateError(thrown);
        const isRetried =
          hasClientCode(thrown, "CONNECT_FAILED", "CLUSTER_UNREACHABLE") ||
          (hasClientCode(thrown, "CONNECTION_LOST") && !isChange) ||
          (codes === "all"
            ? !(error instanceof KafkaJSGroupCoordinatorNotFound)
            : error instanceof KafkaJSProtocolError && codes.includes(error.code));
        if (!isRetried || this.cluster.isClosed) throw error;
        if (warning) this.logger?.warn(warning, { error: error.message, ...schedule.progress });
        await this.cluster.sleeper.sleep(schedule.delayAfter(error)).catch(() => Promise.reject(error));
      }
    }
  }

  /** One attempt, which also updates the cache. Null stands for all topics. */
  async metadata(names: readonly string[] | null): Promise<MetadataResponse> {
    const topics = names && [...new Set(names)].map((name) => ({ name }));
    const response = await this.cluster.toAny(apis.Metadata, { topics, allowAutoTopicCreation: false });
    this.cluster.cache.update(response);
    return response;
  }

  /** One attempt. Rejects if the topic does not exist. */
  async partitionsOf(topic: string): Promise<MetadataResponse["topics"][number]["partitions"]> {
    const { topics } = await this.metadata([topic]);
    throwFirstError(topics);
    return topics.flatMap(({ partitions }) => partitions);
  }

  /** One attempt. */
  async toController<Req, Res>(
    api: ApiDefinition<Req, Res>,
    body: RequestBody<Req>,
    versions: RequestOptions["versions"] = {},
  ): Promise<Res> {
    await this.metadata([]);
    return await this.routing.toController(api, body, { versions });
  }

  /** One attempt. Sorted by broker id. */
  async coordinatorsOf(groupIds: readonly string[]): Promise<CoordinatedGroups[]> {
    const coordinators = new Coordinators(this.cluster);
    const found = await coordinators.findAll(groupIds);
    const entries = groupIds.map((groupId) => {
      const coordinator = found.get(groupId)!;
      if (!(coordinator instanceof Error)) return { groupId, coordinator };
      const cause = translateError(coordinator);
      if (cause instanceof KafkaJSProtocolError && errorInfo(cause.code).retriable) throw cause;
      throw new KafkaJSGroupCoordinatorNotFound("Failed to find group coordinator", { cause });
    });
    entries.sort((one, other) => one.coordinator.id - other.coordinator.id);
    return [...Map.groupBy(entries, ({ coordinator }) => coordinator.id).values()].map((some) => ({
      groupIds: some.map(({ groupId }) => groupId),
      send: (api, body, max) =>
        coordinators.send(some[0]!.coordinator, [], api, body, { versions: max ? { max } : {} }),
    }));
  }
}

/** The rule for a change that the controller makes. */
export function controllerRule(warning: string, ...codes: number[]): RetryRule {
  return { codes: [ErrorCode.NOT_CONTROLLER, ...codes], isChange: true, warning };
}
