// shell: keeps offsets of a deleted topic out of commits: they would fail the commit, or skip records of a
// new topic with the same name. Ottla's coordinator checks the topic ids of a commit, but Apache Kafka's
// ignores them, so the guard first asks the coordinator which topics it has.
import type { ClientEnv } from "../../base/ports/env.ts";
import { type Uuid, zeroUuid } from "../../base/uuid.ts";
import { apis } from "../../proto/kafka/apis.ts";
import type { Cluster } from "../cluster/cluster.ts";
import { metadataOf, topicIdsIn } from "../cluster/topic-ids.ts";
import { emitEvent, type OnClientEvent } from "../events.ts";
import type { CoordinatorConnection } from "./coordinator-connection.ts";
import type { CommitEntry } from "./offset-commit.ts";

/** For this long, the coordinator is not asked again about a topic, so that frequent commits stay cheap. */
const confirmedForMs = 500;
/** After this time, the coordinator is looked up again. */
const responseTimeoutMs = 5_000;
const reportedMax = 1_000;

/** By topic id. "disputed": the coordinator does not have the topic, but other brokers do. Retry later. */
export type TopicFaults = ReadonlyMap<Uuid | undefined, "gone" | "disputed">;

export class CommitGuard {
  readonly #env: ClientEnv;
  readonly #cluster: Cluster;
  readonly #onEvent: OnClientEvent | null;
  readonly #confirmed = new Set<Uuid>();
  #confirmedUntilMs = Number.NEGATIVE_INFINITY;
  /** By topic id: the partitions for which a dropped offset was reported. */
  readonly #reported = new Map<Uuid | undefined, Set<number>>();

  constructor(env: ClientEnv, cluster: Cluster, onEvent: OnClientEvent | null) {
    this.#env = env;
    this.#cluster = cluster;
    this.#onEvent = onEvent;
  }

  /** Finds the topics whose offsets must not be sent. Rejects like `coordinator.request`. */
  async inspect(coordinator: CoordinatorConnection, entries: readonly CommitEntry[]): Promise<TopicFaults> {
    const nowMs = this.#env.clock.monotonicMs();
    if (nowMs >= this.#confirmedUntilMs) {
      this.#confirmed.clear();
      this.#confirmedUntilMs = nowMs + confirmedForMs;
    }
    const names = new Map<Uuid, string>();
    for (const { topic, topicId = zeroUuid } of entries) {
      if (topicId !== zeroUuid && !this.#confirmed.has(topicId)) names.set(topicId, topic);
    }
    const faults = new Map<Uuid, "gone" | "disputed">();
    if (names.size === 0) return faults;
    const body = metadataOf(new Set(names.values()));
    const response = await coordinator.request("control", apis.Metadata, body, {
      timeoutMs: responseTimeoutMs,
    });
    const present = topicIdsIn(response.topics);
    const judge = async ([topicId, name]: [Uuid, string]): Promise<void> => {
      if (!present.has(name) || present.get(name) === topicId) {
        this.#confirmed.add(topicId);
        return;
      }
      const isGone = await this.#cluster.topicIds.isGone(name, topicId, response.brokers);
      faults.set(topicId, isGone ? "gone" : "disputed");
      this.#cluster.requestRefresh();
    };
    await Promise.all([...names].map(judge));
    return faults;
  }

  /** The coordinator has refused a topic, so the next `inspect` asks it again. */
  doubt(): void {
    this.#confirmed.clear();
  }

  /** Leaves out, and reports, the offsets of topics that are known to be gone. */
  withoutGone(groupId: string, entries: readonly CommitEntry[], faults?: TopicFaults): CommitEntry[] {
    return entries.filter((entry) => {
      const isGone =
        faults?.get(entry.topicId) === "gone" || this.#cluster.topicIds.isReplaced(entry.topicId);
      if (isGone) this.reportDropped(groupId, entry);
      return !isGone;
    });
  }

  /** Emits one event per partition, and logs one warning per topic. */
  reportDropped(groupId: string, { topic, partition, offset, topicId }: CommitEntry): void {
    if (this.#reported.size > reportedMax) this.#reported.clear();
    const partitions = this.#reported.get(topicId) ?? new Set();
    if (partitions.has(partition)) return;
    this.#reported.set(topicId, partitions.add(partition));
    if (partitions.size === 1)
      this.#env.log.warn({ group: groupId, topic }, "dropping offsets that belong to a deleted topic");
    emitEvent(this.#onEvent, { kind: "offsetDropped", groupId, topic, partition, offset });
  }
}
