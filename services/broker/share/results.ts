// shell: the results of one ShareFetch or ShareAcknowledge, by partition, and the response made of them.

import type { SharedReplica } from "../../../cluster/share/deps.ts";
import type { Delivery, SharePartition } from "../../../cluster/share/share-partition.ts";
import type { Span } from "../../../cluster/share/window.ts";
import type { RequestContext } from "../../../proto/broker-api.ts";
import { ErrorCode } from "../../../proto/errors.ts";
import type { RequestError } from "../../../proto/kafka/api.ts";
import type { ResponseOf } from "../../../proto/kafka/apis.ts";
import type { PartitionId } from "../../../proto/peer/peer-api.ts";
import { partitionKey } from "../../../proto/share.ts";
import type { BrokerDeps } from "../deps.ts";
import { LeaderHints } from "../lookups.ts";

export const notLeader = { code: ErrorCode.NOT_LEADER_OR_FOLLOWER, message: "this broker is not the leader" };
const unknownTopic = { code: ErrorCode.UNKNOWN_TOPIC_ID, message: "no topic has this id" };
const unknownPartition = {
  code: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  message: "there is no such partition",
};
const noGrant = { stateEpoch: 0, logEpoch: 0, otherSuccessMs: -1 };
const noRecords = new Uint8Array(0);

export interface PartitionResult extends PartitionId {
  fetchError: RequestError | null;
  acknowledgeError: RequestError | null;
  delivery: Delivery | null;
  /** The extensions that go with the delivery. */
  grant: typeof noGrant | null;
  reclaimed: readonly Span[];
  deletedRecords: number;
  failingRecords: number;
}

export class ShareResults {
  /** The coordinator has stored a change of these during the request, so no other leader had loaded them. */
  readonly confirmed = new Set<SharePartition>();
  fairShare = -1;
  readonly #hasExtensions: boolean;
  readonly #deps: BrokerDeps;
  readonly #context: RequestContext;
  readonly #results = new Map<string, PartitionResult>();

  constructor(deps: BrokerDeps, context: RequestContext, hasExtensions = false) {
    this.#hasExtensions = hasExtensions;
    this.#deps = deps;
    this.#context = context;
  }

  get hasAcknowledgeError(): boolean {
    for (const { acknowledgeError } of this.#results.values()) if (acknowledgeError !== null) return true;
    return false;
  }

  /** Adds the partition to the response. */
  of(at: PartitionId): PartitionResult {
    const key = partitionKey(at);
    const { topicId, partition } = at;
    if (!this.#results.has(key))
      this.#results.set(key, {
        topicId,
        partition,
        fetchError: null,
        acknowledgeError: null,
        delivery: null,
        grant: null,
        reclaimed: [],
        deletedRecords: 0,
        failingRecords: 0,
      });
    return this.#results.get(key)!;
  }

  /** Checks the ACLs each time, because one may be deleted while a fetch waits. */
  replicaOf({ topicId, partition }: PartitionId): SharedReplica | RequestError {
    const { metadata, shares } = this.#deps;
    if (!metadata.isCurrent) return notLeader;
    const topic = metadata.image.topics.get(topicId);
    if (topic === undefined) return unknownTopic;
    const denial = this.#context.rights?.denial("READ", "TOPIC", topic.name);
    // The client sent only an id, and must not learn the name from the message.
    if (denial) return { code: denial.code, message: "the user is not allowed to READ this topic" };
    if (topic.partitions[partition] === undefined) return unknownPartition;
    return shares.leader.ledReplica(topicId, partition) ?? notLeader;
  }

  response(groupId: string): ResponseOf<"ShareFetch"> {
    const { image } = this.#deps.metadata;
    const hints = new LeaderHints(image, this.#context.listenerName);
    const hasExtensions = this.#hasExtensions;
    const byTopic = Map.groupBy(this.#results.values(), ({ topicId }) => topicId);
    const responses = [...byTopic].map(([topicId, results]) => ({
      topicId,
      partitions: results.map(({ partition, fetchError, acknowledgeError, delivery, grant, ...more }) => ({
        partitionIndex: partition,
        errorCode: fetchError?.code ?? ErrorCode.NONE,
        errorMessage: fetchError?.message ?? null,
        acknowledgeErrorCode: acknowledgeError?.code ?? ErrorCode.NONE,
        acknowledgeErrorMessage: acknowledgeError?.message ?? null,
        currentLeader: hints.hint(
          (fetchError ?? acknowledgeError)?.code ?? ErrorCode.NONE,
          image.topics.get(topicId)?.partitions[partition],
        ),
        records: delivery?.records ?? noRecords,
        acquiredRecords: (delivery?.selection.spans ?? []).map((span) => ({
          firstOffset: span.first,
          lastOffset: span.last,
          deliveryCount: span.deliveryCount,
          failures: hasExtensions ? span.failures : 0,
          sparedSinceMs: hasExtensions ? span.sparedSinceMs : 0,
          sparedFailures: hasExtensions ? span.sparedFailures : 0,
        })),
        ...(grant ?? noGrant),
        reclaimed: more.reclaimed.map(({ first, last }) => ({ firstOffset: first, lastOffset: last })),
        deletedRecords: more.deletedRecords,
        failingRecords: more.failingRecords,
      })),
    }));
    return {
      throttleTimeMs: 0,
      errorCode: ErrorCode.NONE,
      errorMessage: null,
      acquisitionLockTimeoutMs: this.#deps.shares.leader.lockDurationMs(groupId),
      responses,
      nodeEndpoints: hints.endpoints,
      hasExtensions,
      fairShare: this.fairShare,
    };
  }
}
