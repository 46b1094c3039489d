// shell: deletes obsolete records from the internal topics: repartitioned records whose offsets are
// committed, and changelog records of expired windows. A failure is harmless, because the next deletion
// includes them.
import type { Clock } from "../../../base/ports/clock.ts";
import { zeroUuid } from "../../../base/uuid.ts";
import { withTimeout } from "../../../base/with-timeout.ts";
import { topicPartitionKey } from "../../../client/core.ts";
import type { AdminClient } from "../../../client/shells.ts";
import type { Plan } from "../../plan/plan.ts";
import type { CommitRound, ObsoleteRecords } from "../commit/commit-round.ts";

const intervalMs = 30_000;
const closeTimeoutMs = 1_000;

type CleanerAdmin = Pick<AdminClient, "describeTopics" | "deleteRecords">;

export class TopicCleaner {
  readonly #clock: Clock;
  readonly #admin: CleanerAdmin;
  readonly #repartitionTopics: ReadonlySet<string>;
  readonly #obsolete = new Map<string, ObsoleteRecords>();
  #lastMs: number;
  #deleting: Promise<unknown> = Promise.resolve();

  constructor(clock: Clock, admin: CleanerAdmin, { internalTopics }: Pick<Plan, "internalTopics">) {
    this.#clock = clock;
    this.#admin = admin;
    this.#repartitionTopics = new Set(
      internalTopics.flatMap(({ name, kind }) => (kind === "repartition" ? [name] : [])),
    );
    this.#lastMs = clock.monotonicMs();
  }

  /** To be called only after the round has been committed. */
  committed(round: Pick<CommitRound, "offsets" | "takeExpired">): void {
    const processed = round.offsets
      .filter(({ topic }) => this.#repartitionTopics.has(topic))
      .map(({ topic, topicId = topic, partition, offset }) => ({
        topic,
        topicId,
        partition,
        before: offset,
      }));
    for (const records of [...processed, ...round.takeExpired()])
      this.#obsolete.set(topicPartitionKey(records), records);
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - this.#lastMs < intervalMs || this.#obsolete.size === 0) return;
    this.#lastMs = nowMs;
    this.#deleting = this.#delete([...this.#obsolete.values()]).catch(() => {});
    this.#obsolete.clear();
  }

  /** In a topic that was deleted and created again, the same offsets belong to records that are needed. */
  async #delete(obsolete: readonly ObsoleteRecords[]): Promise<void> {
    const topics = await this.#admin.describeTopics([...new Set(obsolete.map(({ topic }) => topic))]);
    const ids = new Map(topics.map(({ name, topicId }) => [name, topicId]));
    const current = obsolete.filter(({ topic, topicId }) => [topicId, zeroUuid].includes(ids.get(topic)!));
    if (current.length === 0) return;
    await this.#admin.deleteRecords(
      current.map(({ topic, partition, before }) => ({ topic, partition, before })),
    );
  }

  async close(): Promise<void> {
    await withTimeout(this.#clock, closeTimeoutMs, this.#deleting);
  }
}
