// A consumer's offset commits: those of resolved offsets, and those that the program names itself.
import type { ConsumerRunConfig, OffsetsByTopicPartition, TopicOffsets } from "kafkajs";
import { ErrorCode } from "../../../proto/errors.ts";
import type { ConsumerClient } from "../../consumer/consumer.ts";
import type { OffsetCommitter } from "../../group/committer.ts";
import type { OffsetCommit } from "../../group/offset-commit.ts";
import { topicPartitionKey } from "../../topic-partition.ts";
import { protocolError, translateError } from "../error-translation.ts";
import { CommitQueue } from "./commit-queue.ts";
import type { ConsumerInstrumentation } from "./events.ts";
import type { OwnedPartition } from "./owned-partition.ts";

interface CommitsDeps {
  readonly client: ConsumerClient;
  readonly committer: OffsetCommitter;
  readonly events: ConsumerInstrumentation;
  /** By key. */
  readonly owned: ReadonlyMap<string, OwnedPartition>;
  readonly config: ConsumerRunConfig;
}

export class Commits {
  readonly #deps: CommitsDeps;
  readonly #intervalMs: number | null;
  readonly #threshold: number | null;
  readonly #queue: CommitQueue;
  #lastCommitMs = Date.now();
  #hasFailed = false;

  constructor(deps: CommitsDeps) {
    const { autoCommitInterval, autoCommitThreshold } = deps.config;
    this.#deps = deps;
    this.#queue = new CommitQueue((entries) => deps.committer.commitUnchecked(entries));
    this.#intervalMs = autoCommitInterval == null ? null : Number(autoCommitInterval);
    this.#threshold = autoCommitThreshold == null ? null : Number(autoCommitThreshold);
  }

  /** Whether `autoCommitInterval` or `autoCommitThreshold` has been reached. */
  get isDue(): boolean {
    if (this.#intervalMs !== null && Date.now() >= this.#lastCommitMs + this.#intervalMs) return true;
    if (this.#threshold === null) return false;
    let count = 0;
    for (const { resolved, committed } of this.#deps.owned.values()) count += resolved - committed;
    return count >= this.#threshold;
  }

  /** The last commit of resolved offsets has failed, or a partition has been reset since. */
  get isOwed(): boolean {
    return this.#hasFailed || this.#uncommitted().some(({ committed }) => committed < 0);
  }

  /** See `CommitQueue.flush`. */
  flush(): Promise<void> {
    return this.#queue.flush();
  }

  uncommitted(): OffsetsByTopicPartition {
    return { topics: byTopic(this.#uncommitted().map(entryOf), resolvedRow) };
  }

  /** Leaves out partitions with a pending seek: after a crash, their resolved offset could skip messages. */
  async commitResolved(): Promise<void> {
    const entries = this.#uncommitted()
      .filter(({ seekTo }) => seekTo === null)
      .map(entryOf);
    if (entries.length > 0) {
      try {
        await this.#commit(entries, byTopic(entries, resolvedRow));
      } catch (error) {
        this.#hasFailed = true;
        throw error;
      }
    }
    this.#hasFailed = false;
    this.#lastCommitMs = Date.now();
  }

  /** After a seek or a reset. kafkajs reports no event for this commit. */
  async commitSeek(partition: OwnedPartition): Promise<void> {
    partition.committed = -1;
    try {
      await this.#commit([entryOf(partition)], null);
    } catch (error) {
      this.#hasFailed = true;
      throw error;
    }
  }

  /** `topics` is what the event shows. */
  async commitGiven(entries: readonly OffsetCommit[], topics = byTopic(entries, givenRow)): Promise<void> {
    if (entries.length > 0) await this.#commit(entries, topics);
    this.#lastCommitMs = Date.now();
  }

  noteCommitted(entries: readonly OffsetCommit[]): void {
    for (const entry of entries) {
      const partition = this.#deps.owned.get(topicPartitionKey(entry));
      if (partition !== undefined) partition.committed = entry.offset;
    }
  }

  #uncommitted(): OwnedPartition[] {
    return [...this.#deps.owned.values()].filter(({ resolved, committed }) => {
      return resolved >= 0 && resolved !== committed;
    });
  }

  async #commit(given: readonly OffsetCommit[], topics: object[] | null): Promise<void> {
    const { client, committer, events, owned } = this.#deps;
    const partitions = given.map((entry) => owned.get(topicPartitionKey(entry)));
    const caller = client.groupMetadata().memberId;
    // Another member may have committed later offsets by the time that these are sent, or sent again.
    const objection = (): Error | null => {
      if (client.groupMetadata().memberId !== caller) return protocolError(ErrorCode.UNKNOWN_MEMBER_ID);
      return partitions.some((one) => one?.state === "gone")
        ? protocolError(ErrorCode.ILLEGAL_GENERATION)
        : null;
    };
    try {
      await this.#queue.commit(committer.withTopicIds(given, "commit"), objection);
    } catch (error) {
      throw translateError(error);
    }
    // A partition that has been assigned again since has its own idea of what is committed.
    this.noteCommitted(given.filter((_, index) => partitions[index]?.state !== "gone"));
    if (topics === null) return;
    const { groupId, memberId, generationOrMemberEpoch: groupGenerationId } = client.groupMetadata();
    events.emit("COMMIT_OFFSETS", { groupId, memberId, groupGenerationId, topics });
  }
}

function entryOf({ topic, partition, resolved, topicId }: OwnedPartition): OffsetCommit {
  return { topic, partition, offset: resolved, ...(topicId !== null && { topicId }) };
}

/** The partition is a string here, as in kafkajs, although its types say otherwise. */
function resolvedRow({ partition, offset }: OffsetCommit): object {
  return { partition: String(partition), offset: String(offset) };
}

function givenRow({ partition, offset, metadata }: OffsetCommit): object {
  return { partition, offset: String(offset), metadata };
}

function byTopic(entries: readonly OffsetCommit[], rowOf: (entry: OffsetCommit) => object): TopicOffsets[] {
  return [...Map.groupBy(entries, ({ topic }) => topic)].map(([topic, ofTopic]) => {
    return { topic, partitions: ofTopic.map(rowOf) } as TopicOffsets;
  });
}

/** The reverse of `byTopic`. */
export function flattenOffsets<Row>(topics: readonly { topic: string; partitions: readonly Row[] }[]) {
  return topics.flatMap(({ topic, partitions }) => partitions.map((row) => ({ ...row, topic })));
}
