// shell: what a member needs to know about topics that it may not read itself: which ones match its
// subscription, how many partitions they have, and their names by id. Asks the cluster each time, except for
// names by id, which never change.
import { compareText } from "../../base/text.ts";
import type { Uuid } from "../../base/uuid.ts";
import { ErrorCode } from "../../proto/errors.ts";
import { apis } from "../../proto/kafka/apis.ts";
import type { Cluster } from "../cluster/cluster.ts";
import { metadataOf, topicIdsIn } from "../cluster/topic-ids.ts";
import { brokerError } from "../errors.ts";
import type { CoordinatorConnection } from "./coordinator-connection.ts";
import { matchTopics, type Subscription } from "./group-options.ts";

/** A snapshot of a topic. */
export interface TopicShape {
  readonly topicId: Uuid;
  readonly partitions: number;
}

/** First version of Metadata that finds topics by id. */
const topicIdsFrom = 12;

export class TopicLookup {
  /** As of the last response. */
  clusterId: string | null = null;
  readonly #cluster: Cluster;
  readonly #timeoutMs: number;
  readonly #retryTopics: () => Iterable<string>;
  readonly #nameById = new Map<Uuid, string>();

  /** `retryTopics` are the additional topics that runs subscribe to. */
  constructor(cluster: Cluster, options: { timeoutMs: number; retryTopics: () => Iterable<string> }) {
    this.#cluster = cluster;
    this.#timeoutMs = options.timeoutMs;
    this.#retryTopics = options.retryTopics;
  }

  /**
   * The topics of the subscription now, without those that only the broker matches. Rejects with ClientError.
   */
  async topicsOf(subscription: Subscription): Promise<readonly string[]> {
    const retryTopics = this.#retryTopics();
    if (subscription.kind === "names") return [...new Set([...subscription.topics, ...retryTopics])];
    if (subscription.kind === "brokerPattern") return [...retryTopics];
    const response = await this.#fetchMetadata(null);
    const topics = response.topics.flatMap(({ name, isInternal, errorCode }) =>
      name === null || errorCode !== ErrorCode.NONE ? [] : [{ name, isInternal }],
    );
    return [...new Set([...matchTopics(subscription.pattern, topics), ...retryTopics])].sort(compareText);
  }

  /** The number of partitions of each topic that exists. Rejects with ClientError. */
  async partitionCounts(names: readonly string[]): Promise<ReadonlyMap<string, number>> {
    if (names.length === 0) return new Map();
    const shapes = new Map<string, TopicShape>();
    await this.#describe(names, shapes);
    return new Map([...shapes].map(([name, { partitions }]) => [name, partitions]));
  }

  /**
   * Returns those of the given topics that exist, or all topics if null. Asks a second time for missing ones,
   * since the first broker may not know a new topic yet. Rejects with ClientError, or with BrokerError if one
   * of the `needed` topics is denied.
   */
  async shapes(
    names: readonly string[] | null,
    needed: readonly string[] = [],
  ): Promise<ReadonlyMap<string, TopicShape>> {
    const shapes = new Map<string, TopicShape>();
    if (names?.length === 0) return shapes;
    await this.#describe(names, shapes, needed);
    const missing = names?.filter((name) => !shapes.has(name)) ?? [];
    if (missing.length > 0) await this.#describe(missing, shapes);
    return shapes;
  }

  async #describe(
    names: readonly string[] | null,
    shapes: Map<string, TopicShape>,
    needed: readonly string[] = [],
  ): Promise<void> {
    const response = await this.#fetchMetadata(names?.map((name) => ({ name })) ?? null);
    for (const row of response.topics) {
      const { name, topicId, errorCode, partitions } = row;
      if (errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED && needed.includes(name ?? ""))
        throw brokerError(`subscribe to ${name}`, errorCode, row);
      if (name === null || errorCode !== ErrorCode.NONE) continue;
      shapes.set(name, { topicId, partitions: partitions.length });
    }
  }

  /**
   * The ids that the coordinator has for these topics, or null. It deletes a topic's offsets with the topic,
   * so those that it returns afterwards are not of an earlier one. Rejects like `coordinator.request`.
   */
  async idsAt(
    coordinator: CoordinatorConnection,
    names: ReadonlySet<string>,
  ): Promise<Map<string, Uuid | null>> {
    const response = await coordinator.request("control", apis.Metadata, metadataOf(names));
    this.clusterId = response.clusterId;
    return topicIdsIn(response.topics);
  }

  /** The names of these topic ids, where known. */
  names(topicIds: readonly Uuid[]): ReadonlyMap<Uuid, string> {
    const names = new Map<Uuid, string>();
    for (const id of topicIds) {
      const name = this.#nameById.get(id);
      if (name !== undefined) names.set(id, name);
    }
    return names;
  }

  /** Asks for those that are not known; the broker may not know a new topic yet. Rejects with ClientError. */
  async learnNames(topicIds: readonly Uuid[]): Promise<void> {
    const unknown = topicIds.filter((topicId) => !this.#nameById.has(topicId));
    if (unknown.length === 0) return;
    const byId = unknown.map((topicId) => ({ topicId, name: null }));
    for (const { topicId, name, errorCode } of (await this.#fetchMetadata(byId, topicIdsFrom)).topics) {
      if (name !== null && errorCode === ErrorCode.NONE) this.#nameById.set(topicId, name);
    }
    // The next attempt then goes to another broker.
    if (unknown.some((topicId) => !this.#nameById.has(topicId))) this.#cluster.requestRefresh();
  }

  keepNames(topicIds: ReadonlySet<Uuid>): void {
    for (const id of this.#nameById.keys()) if (!topicIds.has(id)) this.#nameById.delete(id);
  }

  async #fetchMetadata(topics: { name: string | null; topicId?: Uuid }[] | null, minVersion = 4) {
    const body = { topics, allowAutoTopicCreation: false };
    const options = { timeoutMs: this.#timeoutMs, versions: { min: minVersion } };
    const response = await this.#cluster.toAny(apis.Metadata, body, options);
    this.clusterId = response.clusterId;
    return response;
  }
}
