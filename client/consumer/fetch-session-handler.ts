// core: the client's end of a fetch session with one broker (KIP-227). The first request names all
// partitions, the next ones only what changed, and responses leave out partitions where nothing changed.
//
//     full request (id, epoch 0) --> answer with an id --> incremental requests (id, 1), (id, 2), ...
//          ^                                   | id 0: the broker gave no session
//          +------- any error, any doubt ------+
//
// The broker's session must read exactly the partitions and offsets that are wanted here. When that is not
// certain, the next request is a full one. A session does not depend on a connection.
//
// Source: kafka-protocol Fetch, KIP-227, KIP-516 (topic ids from version 13 on); Kafka's FetchSessionHandler.
import { zeroUuid } from "../../base/uuid.ts";
import { ErrorCode } from "../../proto/errors.ts";
import type {
  FetchRequest,
  FetchResponse,
  FetchResponsePartitionData,
} from "../../proto/kafka/generated/messages.ts";
import type { Input } from "../../proto/kafka/schema.ts";

/** First versions of Fetch with sessions, and with topic ids instead of names. */
export const sessionsFrom = 7;
export const topicIdsFrom = 13;

const noSession = 0;
const firstEpoch = 0;
export const finalEpoch = -1;
const lastEpoch = 0x7fffffff;

/** A partition to fetch. */
export interface WantedPartition {
  readonly topic: string;
  /** All zeros when it is not known; then only versions without topic ids can be used. */
  readonly topicId: string;
  readonly partition: number;
  readonly currentLeaderEpoch: number;
  readonly fetchOffset: number;
  readonly partitionMaxBytes: number;
}

interface Topic {
  readonly topicId: string;
  readonly partitions: Map<number, WantedPartition>;
}

type Topics = ReadonlyMap<string, Topic>;
type RequestTopic = NonNullable<Input<FetchRequest>["topics"]>[number];
type ForgottenTopic = NonNullable<Input<FetchRequest>["forgottenTopicsData"]>[number];

/** The fields of a Fetch request that depend on the session. */
interface SessionRequest {
  readonly sessionId: number;
  readonly sessionEpoch: number;
  readonly topics: readonly RequestTopic[];
  readonly forgottenTopicsData: readonly ForgottenTopic[];
}

/** The per-partition results of one request. */
export interface FetchResults {
  /**
   * "unchanged": there are no new records. "missing": the response to a full request omitted the partition.
   */
  of(topic: string, partition: number): FetchResponsePartitionData | "unchanged" | "missing";
}

export class FetchSessionHandler {
  #id = noSession;
  /** Epoch of the next request. */
  #epoch = firstEpoch;
  /** API version of the last request. */
  #version = -1;
  /** What the broker's session reads once the last request has arrived. */
  #requested: Topics = new Map();
  #nameById: ReadonlyMap<string, string> = new Map();

  /** Id and epoch of the next request. */
  get position(): { readonly id: number; readonly epoch: number } {
    return { id: this.#id, epoch: this.#epoch };
  }

  /**
   * Builds a request for all wanted partitions, each named once, in this order. It counts as sent, so call
   * `handleResponse`, `refused` or `failed` before building the next one.
   */
  request(wanted: readonly WantedPartition[], version: number): SessionRequest {
    const usesTopicIds = version >= topicIdsFrom;
    // A session uses either names or ids, and the broker lacks the fields that an older version did not have.
    if (version < sessionsFrom || version !== this.#version) this.#epoch = firstEpoch;
    const before = this.#epoch === firstEpoch ? new Map<string, Topic>() : this.#requested;
    const topics = byTopic(wanted);
    this.#requested = topics;
    this.#version = version;
    this.#nameById = new Map([...topics].map(([name, { topicId }]) => [topicId, name]));
    return {
      sessionId: this.#id,
      sessionEpoch: this.#epoch,
      topics: changes(before, topics, usesTopicIds),
      forgottenTopicsData: forgotten(before, topics, usesTopicIds),
    };
  }

  /**
   * Returns null if the response does not match the request. It must then be ignored, and the next request is
   * a full one.
   */
  handleResponse(response: Pick<FetchResponse, "sessionId" | "responses">): FetchResults | null {
    const wasFull = this.#epoch === firstEpoch;
    const results = this.#read(response.responses);
    if (results === null) {
      this.failed();
      return null;
    }
    const isWhole = !wasFull || this.#isWhole(results);
    if (response.sessionId === noSession) this.#restart(noSession);
    else if (!isWhole || (!wasFull && response.sessionId !== this.#id)) this.#restart(response.sessionId);
    else {
      this.#id = response.sessionId;
      this.#epoch = epochAfter(this.#epoch);
    }
    const otherwise = wasFull ? "missing" : "unchanged";
    return { of: (topic, partition) => results.get(topic)?.get(partition) ?? otherwise };
  }

  /**
   * Call when the broker rejects the whole request. Returns true for a session error, which an immediate full
   * request fixes.
   */
  refused(code: number): boolean {
    const wasFull = this.#epoch === firstEpoch;
    this.#restart(code === ErrorCode.FETCH_SESSION_ID_NOT_FOUND ? noSession : this.#id);
    return !wasFull && sessionErrors.has(code);
  }

  /** The last request may or may not have arrived: the next one is a full one and replaces the session. */
  failed(): void {
    this.#restart(this.#id);
  }

  /** The request that closes the session at the broker; null when there is none. */
  close(): SessionRequest | null {
    const sessionId = this.#id;
    this.#restart(noSession);
    if (sessionId === noSession) return null;
    return { sessionId, sessionEpoch: finalEpoch, topics: [], forgottenTopicsData: [] };
  }

  #restart(id: number): void {
    this.#id = id;
    this.#epoch = firstEpoch;
    this.#requested = new Map();
    this.#nameById = new Map();
  }

  /** Null when the response has partitions that were not requested. A topic may come in several pieces. */
  #read(responses: FetchResponse["responses"]): Map<string, Map<number, FetchResponsePartitionData>> | null {
    const results = new Map<string, Map<number, FetchResponsePartitionData>>();
    for (const { topic, topicId, partitions } of responses) {
      const name = this.#version >= topicIdsFrom ? this.#nameById.get(topicId) : topic;
      const requested = name === undefined ? undefined : this.#requested.get(name);
      if (name === undefined || requested === undefined) return null;
      let ofTopic = results.get(name);
      if (ofTopic === undefined) {
        ofTopic = new Map();
        results.set(name, ofTopic);
      }
      for (const partition of partitions) {
        if (!requested.partitions.has(partition.partitionIndex)) return null;
        ofTopic.set(partition.partitionIndex, partition);
      }
    }
    return results;
  }

  #isWhole(results: ReadonlyMap<string, ReadonlyMap<number, unknown>>): boolean {
    return [...this.#requested].every(
      ([name, { partitions }]) => results.get(name)?.size === partitions.size,
    );
  }
}

const sessionErrors: ReadonlySet<number> = new Set([
  ErrorCode.FETCH_SESSION_ID_NOT_FOUND,
  ErrorCode.INVALID_FETCH_SESSION_EPOCH,
  ErrorCode.FETCH_SESSION_TOPIC_ID_ERROR,
]);

/** The epoch wraps around to 1, because 0 opens a session. */
export function epochAfter(epoch: number): number {
  return epoch === lastEpoch ? 1 : epoch + 1;
}

function byTopic(wanted: readonly WantedPartition[]): Topics {
  const topics = new Map<string, Topic>();
  for (const item of wanted) {
    let topic = topics.get(item.topic);
    if (topic === undefined) {
      topic = { topicId: item.topicId, partitions: new Map() };
      topics.set(item.topic, topic);
    }
    topic.partitions.set(item.partition, item);
  }
  return topics;
}

/** A topic that was deleted and recreated has another id, and nothing in common with the old one. */
function isSame(one: Topic | undefined, other: Topic | undefined, usesTopicIds: boolean): boolean {
  if (one === undefined || other === undefined) return false;
  return !usesTopicIds || one.topicId === other.topicId;
}

/** The partitions that the broker has to add or change. */
function changes(before: Topics, now: Topics, usesTopicIds: boolean): RequestTopic[] {
  const changed: RequestTopic[] = [];
  for (const [topic, { topicId, partitions }] of now) {
    const known = before.get(topic);
    const base = isSame(known, now.get(topic), usesTopicIds) ? known?.partitions : undefined;
    const added = [...partitions.values()].filter((item) => isChange(base?.get(item.partition), item));
    if (added.length === 0) continue;
    changed.push({
      topic,
      topicId: usesTopicIds ? topicId : zeroUuid,
      partitions: added.map(({ partition, currentLeaderEpoch, fetchOffset, partitionMaxBytes }) => {
        return { partition, currentLeaderEpoch, fetchOffset, partitionMaxBytes };
      }),
    });
  }
  return changed;
}

function isChange(before: WantedPartition | undefined, now: WantedPartition): boolean {
  return (
    before === undefined ||
    before.fetchOffset !== now.fetchOffset ||
    before.currentLeaderEpoch !== now.currentLeaderEpoch ||
    before.partitionMaxBytes !== now.partitionMaxBytes
  );
}

/** The partitions that the broker has to drop. */
function forgotten(before: Topics, now: Topics, usesTopicIds: boolean): ForgottenTopic[] {
  const gone: ForgottenTopic[] = [];
  for (const [topic, known] of before) {
    const same = isSame(known, now.get(topic), usesTopicIds) ? now.get(topic) : undefined;
    const partitions = [...known.partitions.keys()].filter((index) => !same?.partitions.has(index));
    const topicId = usesTopicIds ? known.topicId : zeroUuid;
    if (partitions.length > 0) gone.push({ topic, topicId, partitions });
  }
  return gone;
}
