// shell: writes the seed of a table to its changelog.
//
// Each commit of a task lists its changelogs in the metadata of the offsets. A source offset without the
// table's changelog was therefore committed by an instance that did not write it. The seed is written in
// chunks, each committed with that same offset, so the group fences an instance that has lost the task. Only
// the last commit adds the changelog to the metadata; until then, whoever opens the task seeds it again.
import {
  ClientError,
  type CommittedOffset,
  type GroupMetadata,
  hasBrokerCode,
} from "../../../client/core.ts";
import { type ConsumerClient, ProducerClient } from "../../../client/shells.ts";
import { StreamsError } from "../../errors.ts";
import type { StoreChange } from "../../state/store.ts";
import type { OffsetWithMetadata } from "../commit/commit-metadata.ts";
import { fieldsOf } from "../commit/commit-metadata.ts";
import { type SeedInput, TableSeed } from "./table-seed.ts";
import type { StoreReplica } from "./task-state.ts";

const chunkBytes = 4 * 1024 * 1024;
/** Added per record, so that a chunk of tiny records is bounded too. */
const recordOverheadBytes = 100;
/** The changelog's max.message.bytes is the limit that counts. */
const maxRequestBytes = 100 * 1024 * 1024;
/** The next owner of the task waits this long for the transaction of an instance that has crashed. */
const transactionTimeoutMs = 15_000;

interface SeedJob extends SeedInput {
  readonly isTransactional: boolean;
  /** What the group has. It differs from `committed` if it is gone or was moved. */
  readonly inGroup: OffsetWithMetadata | null;
  /** Restores the replica from its changelog, which reaches at least to `end`. */
  catchUp(end: number): Promise<void>;
}

interface Metadata {
  readonly v: number;
  readonly c?: Readonly<Record<string, number>>;
}

/** Null if the offset was committed by something other than Streams, such as an offset reset. */
function parseMetadata(text: string): Metadata | null {
  const fields = fieldsOf(text);
  return typeof fields.v === "number" ? { ...fields, v: fields.v } : null;
}

/** `replica` must be caught up with its changelog. */
export function needsSeed(replica: StoreReplica, committed: CommittedOffset): boolean {
  const metadata = parseMetadata(committed.metadata);
  // After an offset reset the table stays as it is, like the aggregates that were computed from it.
  if (metadata === null) return replica.offset === 0 && committed.offset > 0;
  return metadata.c?.[replica.changelogId] === undefined;
}

/** Resolves when both the changelog and the replica have the seed. Rejects if the job is cancelled. */
export async function seedTable(member: ConsumerClient, job: SeedJob): Promise<void> {
  const { reader, replica, committed } = job;
  const { topic, partition, offset } = committed;
  reader.env.log.info({ topic, partition, offset }, `seeding ${replica.changelog} from the table's topic`);
  const seed = new TableSeed(job);
  await seed.collect();
  await using writer = new SeedWriter(member, job);
  const metadata = parseMetadata(committed.metadata) ?? { v: 1 };
  const unfinished = (): Metadata => metadata;
  // Replaces the metadata of an offset reset, which would make a partial seed look like the whole table.
  await writer.commit([], unfinished);
  let chunk: StoreChange[] = [];
  let bytes = 0;
  for await (const change of seed.changes()) {
    chunk.push(change);
    bytes += change.key.length + (change.value?.length ?? 0) + recordOverheadBytes;
    if (bytes < chunkBytes) continue;
    await writer.commit(chunk, unfinished);
    chunk = [];
    bytes = 0;
  }
  await writer.commit(chunk, () => ({
    ...metadata,
    c: { ...metadata.c, [replica.changelogId]: writer.end },
  }));
  await job.catchUp(writer.end);
}

class SeedWriter implements AsyncDisposable {
  /** The changelog offset after the last record. */
  end: number;
  readonly #member: ConsumerClient;
  readonly #job: SeedJob;
  readonly #producer: ProducerClient;
  readonly #isTransactional: boolean;
  /** What the group must still have for the source. */
  #expected: OffsetWithMetadata | null;

  constructor(member: ConsumerClient, job: SeedJob) {
    const { reader, replica } = job;
    const { groupId, groupInstanceId } = member.groupMetadata();
    const transactionalId = `${groupId}-${groupInstanceId}-seed-${replica.spec.name}-${replica.partition}`;
    this.end = replica.offset;
    this.#member = member;
    this.#job = job;
    this.#expected = job.inGroup;
    this.#isTransactional = job.isTransactional;
    this.#producer = new ProducerClient(reader.env, {
      ...reader.connection,
      maxRequestBytes,
      ...(this.#isTransactional ? { transactionalId, transactionTimeoutMs } : {}),
    });
  }

  /** `metadataOf` is called once the changes are delivered. */
  async commit(changes: readonly StoreChange[], metadataOf: () => Metadata): Promise<void> {
    const { topic, partition, offset } = this.#job.committed;
    const group = await this.#confirmOwnership();
    const transaction = this.#isTransactional ? this.#producer.beginTransaction() : null;
    try {
      await this.#write(transaction ?? this.#producer, changes);
      const metadata = JSON.stringify(metadataOf());
      const offsets = [{ topic, partition, offset, metadata }];
      if (transaction === null) {
        await this.#confirmOwnership();
        await this.#member.commit(offsets);
      } else {
        await transaction.sendOffsets({ offsets, group });
        await transaction.commit();
      }
      this.#expected = { offset, metadata };
    } catch (error) {
      await transaction?.abort().catch(() => {});
      throw error;
    }
  }

  /** Returns a generation in which this member owns the task, and nobody has committed for it meanwhile. */
  async #confirmOwnership(): Promise<GroupMetadata> {
    const { committed, isCancelled } = this.#job;
    const { topic, partition } = committed;
    const group = this.#member.groupMetadata();
    const isAssigned = this.#member
      .assignment()
      .some((one) => one.topic === topic && one.partition === partition);
    const [current] = await this.#member.committed([{ topic, partition }]);
    const isUnchanged =
      current?.offset === this.#expected?.offset && current?.metadata === this.#expected?.metadata;
    if (isAssigned && !isCancelled() && isUnchanged) return group;
    throw new ClientError("COMMIT_FENCED", `${topic}-${partition} was reassigned while its table was seeded`);
  }

  async #write(to: Pick<ProducerClient, "enqueueAll">, changes: readonly StoreChange[]): Promise<void> {
    if (changes.length === 0) return;
    const { replica, committed } = this.#job;
    const { changelog, partition } = replica;
    const records = changes.map((change) => ({ ...change, partition }));
    const delivered = Promise.withResolvers<Error | null>();
    await to.enqueueAll(changelog, records, (error, deliveries) => {
      for (const { lastOffset } of deliveries) this.end = Math.max(this.end, lastOffset + 1);
      delivered.resolve(error);
    });
    const error = await delivered.promise;
    if (error === null) return;
    if (![error, error.cause].some((each) => hasBrokerCode(each, "MESSAGE_TOO_LARGE"))) throw error;
    const text = `a record of ${committed.topic} is too large for the changelog of its table`;
    throw new StreamsError("STATE_UNUSABLE", `${text}; raise max.message.bytes of ${changelog}`, error);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#producer.close({ timeoutMs: 0 });
  }
}
