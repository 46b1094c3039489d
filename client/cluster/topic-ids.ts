// shell: decides whether a topic that the client knows by its id has been deleted. Ids have no order, so one
// response with another id proves nothing: it may come from a lagging broker that still has the topic's
// predecessor. The client therefore asks all brokers.
import type { Clock } from "../../base/ports/clock.ts";
import { type Uuid, zeroUuid } from "../../base/uuid.ts";
import { withTimeout } from "../../base/with-timeout.ts";
import { ErrorCode } from "../../proto/errors.ts";
import { apis } from "../../proto/kafka/apis.ts";
import type { MetadataResponse } from "../../proto/kafka/generated/messages.ts";
import type { ConnectionPool } from "../connection/connection-pool.ts";
import { areDifferentTopics, type MetadataCache } from "./metadata-cache.ts";

/** A broker that needs longer is not counted. */
const responseTimeoutMs = 500;
/** After the brokers have disagreed for this long, the majority decides. */
const disagreementMs = 5_000;
const rememberedMax = 10_000;

type Brokers = readonly { readonly host: string; readonly port: number }[];

export class TopicIds {
  readonly #clock: Clock;
  readonly #connections: ConnectionPool;
  readonly #cache: MetadataCache;
  /** Ids of topics whose name belongs to another topic now. */
  readonly #replaced = new Set<Uuid>();
  readonly #disputedSinceMs = new Map<Uuid, number>();
  readonly #polls = new Map<Uuid, Promise<boolean>>();

  constructor(clock: Clock, connections: ConnectionPool, cache: MetadataCache) {
    this.#clock = clock;
    this.#connections = connections;
    this.#cache = cache;
  }

  /** True if it is already known that another topic has taken the name of this one. */
  isReplaced(topicId: Uuid | undefined): boolean {
    return topicId !== undefined && this.#replaced.has(topicId);
  }

  /** Whether the topic has been deleted or replaced; false while that is uncertain. Never rejects. */
  async isGone(name: string, topicId: Uuid, brokers: Brokers): Promise<boolean> {
    if (this.#replaced.has(topicId)) return true;
    const poll =
      this.#polls.get(topicId) ??
      this.#poll(name, topicId, brokers).finally(() => this.#polls.delete(topicId));
    this.#polls.set(topicId, poll);
    return await poll;
  }

  /** Whether the response has another id than the cache for some topic, or one that was replaced. */
  isDisputed({ topics }: MetadataResponse): boolean {
    return topics.some((row) => this.#conflictingIdOf(row) !== null || this.#replaced.has(row.topicId));
  }

  /** The response without topics whose change of id the other brokers do not confirm. Never rejects. */
  async confirmed(response: MetadataResponse): Promise<MetadataResponse> {
    const verdicts = await Promise.all(
      response.topics.map(async (row) => {
        const known = this.#conflictingIdOf(row);
        if (known === null && this.#replaced.has(row.topicId))
          await this.#reconsider(row.name!, row.topicId, response.brokers);
        if (known === null) return true;
        if (!(await this.isGone(row.name!, known, response.brokers))) return false;
        this.#replaced.delete(row.topicId);
        return true;
      }),
    );
    return { ...response, topics: response.topics.filter((_, index) => verdicts[index]) };
  }

  /** The cached id of the topic, if it differs from the one in the row. */
  #conflictingIdOf({ name, topicId, errorCode }: MetadataResponse["topics"][number]): Uuid | null {
    const known = this.#cache.topic(name ?? "")?.topicId;
    return errorCode === ErrorCode.NONE && areDifferentTopics(known, topicId) ? known! : null;
  }

  /** A replaced topic returns when the client follows a failover, and later the way back. */
  async #reconsider(name: string, topicId: Uuid, brokers: Brokers): Promise<void> {
    const ids = (await this.#idsAt(brokers, name)).filter((id) => id !== undefined);
    if (2 * ids.length > brokers.length && ids.every((id) => id === topicId)) this.#replaced.delete(topicId);
  }

  #idsAt(brokers: Brokers, name: string): Promise<(Uuid | null | undefined)[]> {
    return Promise.all(
      brokers.map((broker) => withTimeout(this.#clock, responseTimeoutMs, this.#idAt(broker, name))),
    );
  }

  async #poll(name: string, topicId: Uuid, brokers: Brokers): Promise<boolean> {
    const ids = await this.#idsAt(brokers, name);
    const others = ids.filter((id) => id !== undefined && id !== topicId);
    const isHeld = ids.includes(topicId);
    const isMajority = 2 * others.length > brokers.length;
    // The only brokers within reach may be those that lag.
    const isCredible = !isHeld && others.some((id) => !this.isReplaced(id ?? undefined));
    const nowMs = this.#clock.monotonicMs();
    const sinceMs = this.#disputedSinceMs.get(topicId) ?? nowMs;
    this.#disputedSinceMs.delete(topicId);
    if (!isMajority && !isCredible) return false;
    if ((isHeld || !isMajority) && nowMs - sinceMs < disagreementMs) {
      this.#disputedSinceMs.set(topicId, sinceMs);
      return false;
    }
    if (others.some((id) => id !== null)) this.#replaced.add(topicId);
    if (this.#replaced.size > rememberedMax) this.#replaced.delete(this.#replaced.values().next().value!);
    return true;
  }

  /** Null if the broker has no such topic; undefined if it does not say. */
  async #idAt({ host, port }: Brokers[number], name: string): Promise<Uuid | null | undefined> {
    try {
      const connection = await this.#connections.tryAddress({ host, port }, "control");
      const { topics } = await connection.request(apis.Metadata, metadataOf([name]));
      return topicIdsIn(topics).get(name);
    } catch {
      return undefined;
    }
  }
}

/** The body of a Metadata request. Old versions have no topic ids, and create the topics that are named. */
export function metadataOf(names: Iterable<string>) {
  return (version: number) => ({
    topics: version < 4 ? [] : Array.from(names, (name) => ({ name })),
    allowAutoTopicCreation: version < 4,
  });
}

/** By name: the topic's id, or null if it does not exist. Omits topics about which the rows say neither. */
export function topicIdsIn(rows: MetadataResponse["topics"]): Map<string, Uuid | null> {
  const ids = new Map<string, Uuid | null>();
  for (const { name, topicId, errorCode } of rows) {
    if (name === null) continue;
    if (errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) ids.set(name, null);
    else if (topicId !== zeroUuid) ids.set(name, topicId);
  }
  return ids;
}
