// shell: sends dead letters back in batches. A batch is bookmarked as in doubt before it is sent, so the run
// after a crash knows which copies to look for (sent-records.ts). A transaction around both would not do:
// other clients read aborted records too. Only bookmarks use them, so that a second run fences the first.
import { messageOf } from "../../../base/message-of.ts";
import { AdminCalls, readAdminOptions } from "../../../client/admin/admin-calls.ts";
import { ensureTopic, factorOrDefault } from "../../../client/admin/ensure-topic.ts";
import { hasBrokerCode, hasClientCode } from "../../../client/errors.ts";
import { ProducerClient } from "../../../client/producer/producer.ts";
import { isTooLarge } from "../../../client/run/failed-records.ts";
import { batchBytesOf } from "../../../client/run/failure-headers.ts";
import { movedRecordBytesMax } from "../../../client/run/run-clients.ts";
import type { TopicPartition } from "../../../client/topic-partition.ts";
import type { ReadRecord } from "../../../proto/batch/read.ts";
import {
  redriveTopicOf,
  redriveTransactionalId,
  sharedRedriveTopic,
} from "../../../proto/security/redrive-names.ts";
import { grantCommand, mayWrite } from "../access/visibility.ts";
import type { Unread } from "./backlog.ts";
import {
  type Bookmark,
  bookmarkKey,
  type ClusterAccess,
  copiedKey,
  entriesOf,
  grantOfProgress,
  type Progress,
} from "./bookmarks.ts";
import { type Content, fingerprintOf } from "./letter.ts";

export type Outgoing = Omit<Content, "timestamp"> & TopicPartition;

/** Called for each letter: with null once it has arrived, or with the reason why it was refused. */
type OnResult = (offset: number, refusal: string | null) => void;

const batchLettersMax = 100;
const batchBytesMax = 8 * 1024 * 1024;
/** These keep a bookmark small. */
const refusedMax = 1_000;
const runsMax = 20;

export class Sender implements AsyncDisposable {
  readonly #access: ClusterAccess;
  readonly #groupId: string;
  readonly #letters: ProducerClient;
  readonly #bookmarks: ProducerClient;
  readonly #to: string | undefined;
  #timestamp = 0;
  /** Those that get the bookmarks. */
  readonly #topics: string[] = [];
  /** By topic. Each takes a connection to work out. */
  readonly #grants = new Map<string, Promise<string>>();

  constructor(access: ClusterAccess, groupId: string, to?: string) {
    const { env, connection } = access;
    this.#access = access;
    this.#groupId = groupId;
    this.#to = to;
    // The original may have fitted its topic only because it was compressed.
    this.#letters = new ProducerClient(env, { ...connection, compression: "gzip" }, [], movedRecordBytesMax);
    this.#bookmarks = new ProducerClient(env, {
      ...connection,
      transactionalId: redriveTransactionalId(groupId),
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([this.#letters.close(), this.#bookmarks.close()]);
  }

  /** Call it before reading the bookmarks, which no earlier run can change afterwards. */
  async takeOver(): Promise<void> {
    await this.#bookmarks.initTransactions();
  }

  /** Chooses the topics for the bookmarks, and copies those that only the shared topic has. */
  async prepare({ own, shared }: Progress): Promise<void> {
    const groupId = this.#groupId;
    if (await this.#isWritable(redriveTopicOf(groupId), own)) {
      this.#topics.push(redriveTopicOf(groupId));
      const all = new Map([...entriesOf(shared), [copiedKey(groupId), "{}"]]);
      const lacking = [...all].filter(([key]) => !entriesOf(own).has(key));
      if (shared !== "denied" && lacking.length > 0) await this.#write(lacking);
      if (shared === "missing") return;
    }
    // A migration may have moved the progress to the group's topic. Starting afresh would repeat letters.
    const mayHaveMoved = own === "denied" && shared === "missing";
    if (!mayHaveMoved && (await this.#isWritable(sharedRedriveTopic, shared)))
      this.#topics.push(sharedRedriveTopic);
    if (this.#topics.length === 0)
      throw new Error(
        `this login may not save the progress; run ${await grantOfProgress(this.#access, groupId)}`,
      );
  }

  /** True if `prepare` has chosen the group's own topic. */
  get savesOwn(): boolean {
    return this.#topics.includes(redriveTopicOf(this.#groupId));
  }

  /** Creates the topic if it is missing. */
  async #isWritable(name: string, table: Progress["own"]): Promise<boolean> {
    if (table === "denied") return false;
    const { env, connection, admin } = this.#access;
    const calls = new AdminCalls(env, readAdminOptions(connection));
    try {
      if (table === "missing") {
        const { brokers } = await admin.describeCluster();
        const replicationFactor = await factorOrDefault(admin, name, Math.min(3, brokers.length));
        const configs = { "cleanup.policy": "compact" };
        await ensureTopic(admin, { name, partitions: 1, replicationFactor, configs });
      }
      return await mayWrite(calls, name);
    } catch (error) {
      if (hasBrokerCode(error, "TOPIC_AUTHORIZATION_FAILED")) return false;
      throw error;
    } finally {
      calls.cluster.close();
    }
  }

  /** `records` has each record of the stretch, with what to send for it. Nothing may be in doubt. */
  async send(
    unread: Unread,
    records: AsyncIterable<[ReadRecord, Outgoing | null]>,
    onResult: OnResult,
  ): Promise<void> {
    let { offset, timestamp } = unread.bookmark;
    const { runs = [] } = unread.bookmark;
    const run = [offset + 1, Math.floor(this.#access.env.clock.wallMs())] as const;
    let sending: Bookmark["sending"];
    const isDirect = (this.#to === undefined && (offset < 0 || unread.bookmark.isDirect)) || undefined;
    const refused = new Set(unread.bookmark.refused);
    const inDoubt = new Set<number>();
    const batch: [number, Outgoing][] = [];
    let bytes = 0;
    const save = (): Promise<void> =>
      this.save(unread, {
        offset,
        timestamp,
        refused: [...refused],
        inDoubt: [...inDoubt],
        sending: inDoubt.size > 0 ? sending : undefined,
        runs: sending === undefined ? runs : [...runs, run].slice(-runsMax),
        isDirect,
      });
    const flush = async (): Promise<void> => {
      if (batch.length > 0) {
        this.#timestamp = Math.max(this.#timestamp + 1, Math.floor(this.#access.env.clock.wallMs()));
        sending = { timestamp: this.#timestamp, to: this.#to };
        await save();
      }
      bytes = 0;
      const letters = batch.splice(0);
      const results = await Promise.allSettled(
        letters.map(async ([at, outgoing]) => {
          const refusal = await this.#letters.send({ ...outgoing, timestamp: this.#timestamp }).then(
            () => null,
            (error) => this.#refusalOf(error, outgoing),
          );
          inDoubt.delete(at);
          if (refusal !== null) refused.add(at);
          onResult(at, refusal);
        }),
      );
      // The copy of a letter that has arrived must not pass for that of an equal one in doubt.
      const unsure = letters.filter(([at]) => inDoubt.has(at)).map(([, one]) => fingerprintOf(one));
      for (const [at, one] of unsure.length > 0 ? letters : [])
        if (!refused.has(at) && unsure.includes(fingerprintOf(one))) inDoubt.add(at);
      await save();
      for (const result of results) if (result.status === "rejected") throw result.reason;
    };
    for await (const [record, outgoing] of records) {
      if (record.offset > offset && refused.size >= refusedMax) break;
      if (record.offset > offset) ({ offset, timestamp } = record);
      refused.delete(record.offset);
      if (outgoing === null) continue;
      inDoubt.add(record.offset);
      bytes += batchBytesOf(outgoing);
      if (batch.push([record.offset, outgoing]) >= batchLettersMax || bytes >= batchBytesMax) await flush();
    }
    if (unread.start < unread.end || unread.isReplaced || unread.isMerged) await flush();
  }

  save(partition: TopicPartition, bookmark: Bookmark): Promise<void> {
    return this.#write([[bookmarkKey(this.#groupId, partition), JSON.stringify(bookmark)]]);
  }

  async #write(entries: readonly (readonly [key: string, value: string])[]): Promise<void> {
    const records = this.#topics.flatMap((topic) =>
      entries.map(([key, value]) => ({ topic, partition: 0, key, value })),
    );
    await this.#bookmarks
      .transaction((transaction) => Promise.all(records.map((record) => transaction.send(record))))
      .catch((cause) => {
        const reason = hasClientCode(cause, "PRODUCER_FENCED")
          ? "another redrive of this group has taken over"
          : messageOf(cause);
        throw new Error(`the progress cannot be saved in ${this.#topics.join(" and ")}: ${reason}`, {
          cause,
        });
      });
  }

  /** Rethrows an error after which the record may have been written. */
  async #refusalOf(error: unknown, { topic }: Outgoing): Promise<string> {
    if (isTooLarge(error)) return `${messageOf(error)}; raise the topic's max.message.bytes`;
    if (hasBrokerCode(error, "INVALID_RECORD") || hasBrokerCode(error, "POLICY_VIOLATION"))
      return messageOf(error);
    if (!hasBrokerCode(error, "TOPIC_AUTHORIZATION_FAILED")) throw error;
    if (!this.#grants.has(topic))
      this.#grants.set(topic, grantCommand(this.#access, ["write", `topic:${topic}`]));
    return `${messageOf(error)}; add the option redrive to its role, or run ${await this.#grants.get(topic)}`;
  }
}
