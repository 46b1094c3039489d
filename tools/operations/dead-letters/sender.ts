// shell: sends dead letters back in batches. A batch is bookmarked as in doubt before it is sent, so the run
// after a crash knows which letters may arrive twice. A transaction around both would only hide that: most
// groups read aborted records too. Only bookmarks use transactions, so that a second run fences the first.
import { messageOf } from "../../../base/message-of.ts";
import { ensureTopic } from "../../../client/admin/ensure-topic.ts";
import { hasBrokerCode, hasClientCode } from "../../../client/errors.ts";
import { ProducerClient } from "../../../client/producer/producer.ts";
import { isTooLarge } from "../../../client/run/failed-records.ts";
import { batchBytesOf } from "../../../client/run/failure-headers.ts";
import { movedRecordBytesMax } from "../../../client/run/run-clients.ts";
import type { TopicPartition } from "../../../client/topic-partition.ts";
import type { ReadRecord } from "../../../proto/batch/read.ts";
import { redriveTopic } from "../tool-topics.ts";
import { type Bookmark, bookmarkKey, type ClusterAccess, type Unread } from "./backlog.ts";
import type { Content } from "./letter.ts";

export type Outgoing = Content & TopicPartition;

/** Called for each letter: with null once it has arrived, or with the reason why it was refused. */
type OnResult = (offset: number, refusal: string | null) => void;

const batchLettersMax = 100;
const batchBytesMax = 8 * 1024 * 1024;
/** Keeps a bookmark small. */
const refusedMax = 1_000;

export class Sender implements AsyncDisposable {
  readonly #access: ClusterAccess;
  readonly #groupId: string;
  readonly #letters: ProducerClient;
  readonly #bookmarks: ProducerClient;

  constructor(access: ClusterAccess, groupId: string) {
    const { env, connection } = access;
    this.#access = access;
    this.#groupId = groupId;
    // The original may have fitted its topic only because it was compressed.
    this.#letters = new ProducerClient(env, { ...connection, compression: "gzip" }, [], movedRecordBytesMax);
    this.#bookmarks = new ProducerClient(env, { ...connection, transactionalId: `ottla-redrive-${groupId}` });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([this.#letters.close(), this.#bookmarks.close()]);
  }

  /** Call it before reading the bookmarks, which no earlier run can change afterwards. */
  async takeOver(): Promise<void> {
    const { admin } = this.#access;
    await admin.describeTopics([redriveTopic]).catch(async (error) => {
      if (!hasClientCode(error, "UNKNOWN_TOPIC")) throw error;
      const replicationFactor = Math.min(3, (await admin.describeCluster()).brokers.length);
      const configs = { "cleanup.policy": "compact" };
      await ensureTopic(admin, { name: redriveTopic, partitions: 1, replicationFactor, configs });
    });
    await this.#bookmarks.initTransactions();
  }

  /** `records` has each record of the stretch, with what to send for it. */
  async send(
    unread: Unread,
    records: AsyncIterable<[ReadRecord, Outgoing | null]>,
    onResult: OnResult,
  ): Promise<void> {
    let { offset, timestamp } = unread.bookmark;
    const refused = new Set(unread.bookmark.refused);
    const inDoubt = new Set(unread.bookmark.inDoubt);
    const batch: [number, Outgoing][] = [];
    let bytes = 0;
    const save = (): Promise<void> =>
      this.#save(unread, { offset, timestamp, refused: [...refused], inDoubt: [...inDoubt] });
    const flush = async (): Promise<void> => {
      if (batch.length > 0) await save();
      bytes = 0;
      const results = await Promise.allSettled(
        batch.splice(0).map(async ([at, outgoing]) => {
          const refusal = await this.#letters.send(outgoing).then(() => null, refusalOf);
          inDoubt.delete(at);
          if (refusal !== null) refused.add(at);
          onResult(at, refusal);
        }),
      );
      await save();
      for (const result of results) if (result.status === "rejected") throw result.reason;
    };
    for await (const [record, outgoing] of records) {
      if (record.offset > offset && refused.size >= refusedMax) break;
      if (record.offset > offset) ({ offset, timestamp } = record);
      refused.delete(record.offset);
      inDoubt.delete(record.offset);
      if (outgoing === null) continue;
      inDoubt.add(record.offset);
      bytes += batchBytesOf(outgoing);
      if (batch.push([record.offset, outgoing]) >= batchLettersMax || bytes >= batchBytesMax) await flush();
    }
    if (unread.start < unread.end || unread.isReplaced) await flush();
  }

  async #save(partition: TopicPartition, bookmark: Bookmark): Promise<void> {
    const key = bookmarkKey(this.#groupId, partition);
    const record = { topic: redriveTopic, partition: 0, key, value: JSON.stringify(bookmark) };
    await this.#bookmarks
      .transaction((transaction) => transaction.send(record))
      .catch((cause) => {
        const reason = hasClientCode(cause, "PRODUCER_FENCED")
          ? "another redrive of this group has taken over"
          : messageOf(cause);
        throw new Error(`the progress cannot be saved in ${redriveTopic}: ${reason}`, { cause });
      });
  }
}

/** Rethrows an error after which the record may have been written. */
function refusalOf(error: unknown): string {
  if (isTooLarge(error)) return `${messageOf(error)}; raise the topic's max.message.bytes`;
  const certain = ["TOPIC_AUTHORIZATION_FAILED", "INVALID_RECORD", "POLICY_VIOLATION"] as const;
  if (certain.some((code) => hasBrokerCode(error, code))) return messageOf(error);
  throw error;
}
