// core: incremental fetch sessions (KIP-227). A session remembers what its client requests and what the last
// responses said, so that requests and responses carry only changes.
//
// Invariants: a session's epoch counts its requests; a partition with an error is in every response until the
// error is gone, and in one more after that; the number of sessions and of their partitions is limited. A
// session does not belong to a connection: its id finds it, for the principal that created it.
//
// Source: kafka-protocol Fetch, KIP-227 (sessions, eviction), KIP-516 (sessions by topic id)
import type { MemoryShare } from "../../base/memory-budget.ts";
import type { Random } from "../../base/ports/random.ts";
import type { Uuid } from "../../base/uuid.ts";
import { ErrorCode, type ErrorName } from "../../proto/errors.ts";
import type { RequestOf, ResponseOf } from "../../proto/kafka/apis.ts";
import { topicNameLengthMax } from "../../proto/topic-name.ts";

type Request = RequestOf<"Fetch">;
type RequestedTopics = Request["topics"];
export type TopicResults = ResponseOf<"Fetch">["responses"];

/** A session that was used, or created, within this time keeps its slot (KIP-227). */
const evictionMs = 120_000;
/** The memory that one partition of a session takes. */
export const partitionBytes = 300;
const initialEpoch = 0;
const lastEpoch = 0x7fffffff;

/** All partitions that a request is for, with or without a session. */
export interface FetchScope {
  readonly topics: RequestedTopics;
  /**
   * To be called once, with the results of all partitions of `topics`. Returns the results that the response
   * has to carry.
   */
  respond(results: TopicResults, nowMs: number): { sessionId: number; responses: TopicResults };
}

interface SessionClient {
  readonly principal: string;
  readonly usesTopicIds: boolean;
}

export class FetchSessions {
  readonly #slots: number;
  readonly #random: Random;
  /** Least recently used first. */
  readonly #sessions = new Map<number, FetchSession>();
  readonly #memory: MemoryShare;

  constructor(options: { slots: number; random: Random; memory: MemoryShare }) {
    this.#memory = options.memory;
    this.#slots = options.slots;
    this.#random = options.random;
  }

  get size(): number {
    return this.#sessions.size;
  }

  /** The number of partitions in all sessions. */
  get partitions(): number {
    return this.#memory.used / partitionBytes;
  }

  /** Forgets the sessions that were last used before `beforeMs`. Their clients may never have closed them. */
  expire(beforeMs: number): void {
    for (const [id, { usedMs }] of this.#sessions) if (usedMs < beforeMs) this.#remove(id);
  }

  /** Returns the name of the error when the session cannot continue; the client then starts a new one. */
  open(request: Request, usesTopicIds: boolean, nowMs: number, principal: string): FetchScope | ErrorName {
    const { sessionId, sessionEpoch } = request;
    const session = this.#sessions.get(sessionId);
    const isOwn = session?.principal === principal;
    if (sessionEpoch === initialEpoch || sessionEpoch < 0) {
      if (isOwn) this.#remove(sessionId);
      if (sessionEpoch < 0) return sessionless(request.topics);
      return this.#full(request.topics, { principal, usesTopicIds });
    }
    if (!isOwn) return "FETCH_SESSION_ID_NOT_FOUND";
    if (session.epoch !== sessionEpoch) return "INVALID_FETCH_SESSION_EPOCH";
    if (session.usesTopicIds !== usesTopicIds) return "FETCH_SESSION_TOPIC_ID_ERROR";
    return this.#incremental(sessionId, session, request, nowMs);
  }

  #full(topics: RequestedTopics, client: SessionClient): FetchScope {
    return {
      topics,
      respond: (results, nowMs) => ({
        sessionId: this.#create(topics, results, client, nowMs),
        responses: results,
      }),
    };
  }

  #incremental(id: number, session: FetchSession, request: Request, nowMs: number): FetchScope | ErrorName {
    this.#memory.add(-session.size * partitionBytes);
    session.update(request.topics, request.forgottenTopicsData);
    this.#memory.add(session.size * partitionBytes);
    if (session.size === 0) {
      this.#remove(id);
      return sessionless([]);
    }
    if (this.#memory.free < 0) {
      // The client then sends a full request, and is served without a session.
      this.#remove(id);
      return "FETCH_SESSION_ID_NOT_FOUND";
    }
    session.epoch = session.epoch === lastEpoch ? 1 : session.epoch + 1;
    session.usedMs = nowMs;
    this.#sessions.delete(id);
    this.#sessions.set(id, session);
    return {
      topics: session.topics(),
      respond: (results) => {
        if (!isWorthKeeping(results)) this.#remove(id);
        return { sessionId: id, responses: session.changed(results) };
      },
    };
  }

  /** Returns the id of the new session, or 0 when there is no room for it. */
  #create(topics: RequestedTopics, results: TopicResults, client: SessionClient, nowMs: number): number {
    if (!isWorthKeeping(results)) return 0;
    const session = new FetchSession(client, nowMs);
    session.update(topics, []);
    if (session.size === 0 || !this.#makeRoom(session.size, nowMs)) return 0;
    session.changed(results);
    const id = this.#freshId();
    this.#sessions.set(id, session);
    this.#memory.add(session.size * partitionBytes);
    return id;
  }

  #makeRoom(size: number, nowMs: number): boolean {
    if (this.#slots === 0 || size * partitionBytes > this.#memory.bytes) return false;
    if (this.#sessions.size >= this.#slots || size * partitionBytes > this.#memory.free) {
      const id = this.#evictable(size, nowMs);
      if (id === null) return false;
      this.#remove(id);
    }
    return size * partitionBytes <= this.#memory.free;
  }

  /**
   * Returns a session that has not been used for long; otherwise the smallest of the old sessions, if it is
   * smaller than the new one.
   */
  #evictable(size: number, nowMs: number): number | null {
    let smallest: number | null = null;
    let smallestSize = size;
    for (const [id, session] of this.#sessions) {
      if (nowMs - session.usedMs > evictionMs) return id;
      if (nowMs - session.createdMs <= evictionMs || session.size >= smallestSize) continue;
      smallest = id;
      smallestSize = session.size;
    }
    return smallest;
  }

  /**
   * Random, so that a client with an id from before a restart of this broker does not hit another client's
   * session.
   */
  #freshId(): number {
    for (;;) {
      const id = 1 + Math.floor(this.#random.float() * (lastEpoch - 1));
      if (!this.#sessions.has(id)) return id;
    }
  }

  #remove(id: number): void {
    const session = this.#sessions.get(id);
    if (session === undefined) return;
    this.#sessions.delete(id);
    this.#memory.add(-session.size * partitionBytes);
  }
}

const unreadableMax = 100;
const unreadableCodes: readonly number[] = [
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ErrorCode.UNKNOWN_TOPIC_ID,
  ErrorCode.TOPIC_AUTHORIZATION_FAILED,
];

/** A client must not fill the heap with partitions that do not exist, or that it may not read. */
function isWorthKeeping(results: TopicResults): boolean {
  let unreadable = 0;
  for (const { topic, partitions } of results) {
    if (topic.length > topicNameLengthMax) return false;
    for (const { errorCode } of partitions)
      if (errorCode !== ErrorCode.NONE && unreadableCodes.includes(errorCode)) unreadable++;
  }
  return unreadable <= unreadableMax;
}

function sessionless(topics: RequestedTopics): FetchScope {
  return { topics, respond: (results) => ({ sessionId: 0, responses: results }) };
}

/** A response that contains only an error of the session. */
export function sessionErrorResponse(error: ErrorName): ResponseOf<"Fetch"> {
  return {
    throttleTimeMs: 0,
    errorCode: ErrorCode[error],
    sessionId: 0,
    responses: [],
    nodeEndpoints: [],
  };
}

type RequestedTopic = RequestOf<"Fetch">["topics"][number];
type RequestedPartition = RequestedTopic["partitions"][number];
type ForgottenTopic = RequestOf<"Fetch">["forgottenTopicsData"][number];
type TopicResult = ResponseOf<"Fetch">["responses"][number];
type PartitionResult = TopicResult["partitions"][number];

interface Entry {
  readonly topic: string;
  readonly topicId: Uuid;
  requested: RequestedPartition;
  /** -1: the next response names this partition in any case. */
  highWatermark: number;
  logStartOffset: number;
}

/** The partitions that one client requests, and what the last responses said of them. */
class FetchSession {
  readonly principal: string;
  readonly usesTopicIds: boolean;
  readonly createdMs: number;
  usedMs: number;
  /** The epoch that the next request must have. */
  epoch = 1;
  readonly #entries = new Map<string, Entry>();

  constructor({ principal, usesTopicIds }: SessionClient, nowMs: number) {
    this.principal = principal;
    this.usesTopicIds = usesTopicIds;
    this.createdMs = nowMs;
    this.usedMs = nowMs;
  }

  get size(): number {
    return this.#entries.size;
  }

  /** Adds or changes the partitions of `topics`, then removes those of `forgotten`. */
  update(topics: readonly RequestedTopic[], forgotten: readonly ForgottenTopic[]): void {
    for (const { topic, topicId, partitions } of topics) {
      for (const requested of partitions) {
        const key = this.#key(topic, topicId, requested.partition);
        const entry = this.#entries.get(key);
        if (entry !== undefined) entry.requested = requested;
        else this.#entries.set(key, { topic, topicId, requested, highWatermark: -1, logStartOffset: -1 });
      }
    }
    for (const { topic, topicId, partitions } of forgotten)
      for (const partition of partitions) this.#entries.delete(this.#key(topic, topicId, partition));
  }

  /** All partitions of the session, those of one topic together. */
  topics(): RequestedTopic[] {
    const topics: RequestedTopic[] = [];
    for (const { topic, topicId, requested } of this.#entries.values()) {
      const last = topics.at(-1);
      if (last?.topic === topic && last.topicId === topicId) last.partitions.push(requested);
      else topics.push({ topic, topicId, partitions: [requested] });
    }
    return topics;
  }

  /** Returns the results that the client does not know yet, and notes that it knows them now. */
  changed(results: readonly TopicResult[]): TopicResult[] {
    const changed: TopicResult[] = [];
    for (const topic of results) {
      const partitions = topic.partitions.filter((partition) => this.#isNews(topic, partition));
      if (partitions.length > 0) changed.push({ ...topic, partitions });
    }
    return changed;
  }

  #isNews({ topic, topicId }: TopicResult, result: PartitionResult): boolean {
    const key = this.#key(topic, topicId, result.partitionIndex);
    const entry = this.#entries.get(key);
    if (entry === undefined) return true;
    const isError = result.errorCode !== ErrorCode.NONE;
    const hasRecords = result.records !== null && result.records.length > 0;
    const isNews =
      isError ||
      hasRecords ||
      result.highWatermark !== entry.highWatermark ||
      result.logStartOffset !== entry.logStartOffset ||
      result.preferredReadReplica !== -1 ||
      result.divergingEpoch.epoch !== -1;
    // After an error the next response names the partition once more, so that the client learns that the
    // error is gone.
    entry.highWatermark = isError ? -1 : result.highWatermark;
    entry.logStartOffset = result.logStartOffset;
    // It goes to the end, so that the partitions behind it get their share of the next response.
    if (hasRecords) {
      this.#entries.delete(key);
      this.#entries.set(key, entry);
    }
    return isNews;
  }

  #key(topic: string, topicId: Uuid, partition: number): string {
    return `${this.usesTopicIds ? topicId : topic}/${partition}`;
  }
}
