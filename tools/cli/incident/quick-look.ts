// Asks a cluster without waiting for the brokers that are down or frozen, and notes what they leave missing.
import { realClientEnv } from "../../../base/real/client-env.ts";
import { compareText } from "../../../base/text.ts";
import { withTimeout } from "../../../base/with-timeout.ts";
import { AdminClient } from "../../../client/admin/admin.ts";
import { toGroupLag } from "../../../client/admin/group-offsets.ts";
import { topicsOf } from "../../../client/admin/lag-rows.ts";
import { softwareName, softwareVersion } from "../../../client/connection/connection.ts";
import { brokerError } from "../../../client/errors.ts";
import type { GroupLag, GroupListing, TransactionDescription } from "../../../client/index.ts";
import { addressText, type ConnectionConfig } from "../../../client/options/connection-options.ts";
import { sortPartitions, type TopicPartition, topicPartitionKey } from "../../../client/topic-partition.ts";
import { apis } from "../../../proto/kafka/apis.ts";
import type { MetadataResponse } from "../../../proto/kafka/generated/messages.ts";
import { Survey } from "../../operations/survey/survey.ts";
import { advertisedProblems } from "../options/wait-for-cluster.ts";
import { fewNames } from "../output/gaps.ts";
import { visible } from "../output/visible.ts";

/** How long each broker has to answer. */
const answerMs = 2_000;

const namesOf = (partitions: readonly TopicPartition[]): string =>
  fewNames(sortPartitions([...partitions]).map(({ topic, partition }) => `${topic}-${partition}`));

export class QuickLook implements Disposable {
  /** What the answers so far lack, such as "the groups of broker 2". */
  readonly missing: string[] = [];
  readonly admin: AdminClient;
  readonly #env = realClientEnv({ logLevel: "error" });
  readonly #connection: ConnectionConfig;
  readonly #survey: Survey;
  readonly #metadata: Promise<MetadataResponse>;

  constructor(connection: ConnectionConfig) {
    const timeouts = { connectTimeoutMs: answerMs, requestTimeoutMs: answerMs, apiTimeoutMs: answerMs };
    const options = { ...connection, ...timeouts, allowAutoTopicCreation: false };
    this.#connection = connection;
    this.admin = new AdminClient(this.#env, options);
    this.#survey = new Survey(this.#env, options);
    const { cluster } = this.#survey.calls;
    this.#metadata = cluster.toAny(apis.Metadata, { topics: null, allowAutoTopicCreation: false });
    this.#metadata.then((all) => cluster.cache.update({ ...all, topics: [] })).catch(() => {});
  }

  [Symbol.dispose](): void {
    void this.admin.close();
    this.#survey.close();
  }

  /** The brokers that do not respond and the partitions without a leader, as sentences. */
  async troubles(): Promise<string[]> {
    const { brokers } = await this.#metadata;
    const software = { clientSoftwareName: softwareName, clientSoftwareVersion: softwareVersion };
    const silent = brokers.map(async (broker) => {
      const request = this.#survey.calls.cluster.toBroker(
        broker.nodeId,
        "health",
        apis.ApiVersions,
        software,
      );
      const isSilent = (await this.inTime(request)) === undefined;
      return isSilent ? [`broker ${broker.nodeId} at ${visible(addressText(broker))} does not respond`] : [];
    });
    const offline = (await this.#partitions()).filter(({ leader }) => leader < 0);
    const leaderless = offline.length === 0 ? [] : [`there is no leader for ${namesOf(offline)}`];
    return [...(await Promise.all(silent)).flat(), ...leaderless];
  }

  /** True if no broker answers at the address that it advertises, although one is running. */
  async hasOnlyWrongAddresses(): Promise<boolean> {
    return (await advertisedProblems(this.#env, this.#connection)).length > 0;
  }

  /** The topics in which some partition has no leader. */
  async offlineTopics(): Promise<string[]> {
    return [
      ...new Set((await this.#partitions()).filter(({ leader }) => leader < 0).map(({ topic }) => topic)),
    ];
  }

  /** Looks up all items at once. One whose lookup fails or is late counts as missing. */
  async each<Item, Row>(
    items: readonly Item[],
    nameOf: (item: Item) => string,
    lookUp: (item: Item) => Promise<readonly Row[]>,
  ): Promise<Row[]> {
    const found = await Promise.all(items.map((item) => this.inTime(lookUp(item))));
    for (const [at, item] of items.entries())
      if (found[at] === undefined) this.missing.push(visible(nameOf(item)));
    return found.flatMap((rows) => rows ?? []);
  }

  async byBroker<Row>(what: string, lookUp: (id: number) => Promise<readonly Row[]>): Promise<Row[]> {
    const ids = (await this.#metadata).brokers.map(({ nodeId }) => nodeId).sort((one, other) => one - other);
    return await this.each(ids, (id) => `the ${what} of broker ${id}`, lookUp);
  }

  /** Null stands for all partitions. */
  async byLeader<Row extends TopicPartition>(
    partitions: readonly TopicPartition[] | null,
    lookUp: (led: TopicPartition[]) => Promise<readonly Row[]>,
  ): Promise<Row[]> {
    const keys = partitions && new Set(partitions.map(topicPartitionKey));
    const wanted = (await this.#partitions()).filter((one) => keys?.has(topicPartitionKey(one)) ?? true);
    const groups = [...Map.groupBy(wanted, ({ leader }) => leader).values()];
    return sortPartitions(await this.each(groups, namesOf, lookUp));
  }

  async groups(): Promise<GroupListing[]> {
    const found = new Map<string, GroupListing>();
    for (const { broker, groups } of await this.#survey.listGroups()) {
      if (groups instanceof Error) this.missing.push(`the groups of broker ${broker}`);
      else for (const group of groups) found.set(group.groupId, group);
    }
    return [...found.values()].sort((one, other) => compareText(one.groupId, other.groupId));
  }

  async lags(groupIds: readonly string[]): Promise<GroupLag[]> {
    const all = await this.#survey.groups(groupIds);
    const failed = all.filter(({ offsets }) => offsets instanceof Error).map(({ groupId }) => groupId);
    if (failed.length > 0) this.missing.push(visible(`the offsets of ${fewNames(failed)}`));
    const groups = all.filter(({ offsets }) => !(offsets instanceof Error));
    const logs = await this.#survey.logs(groups.flatMap(topicsOf));
    const lags = groups.map((group) => toGroupLag(group, logs));
    const unknown = lags.flatMap(({ unavailable = [] }) => unavailable);
    const distinct = [...new Map(unknown.map((one) => [topicPartitionKey(one), one])).values()];
    if (distinct.length > 0) this.missing.push(`the lag in ${namesOf(distinct)}`);
    return lags;
  }

  async transactions(): Promise<TransactionDescription[]> {
    const found = await this.byBroker("transactions", async (id) => {
      const response = await this.#survey.calls.cluster.toBroker(id, "control", apis.ListTransactions, {});
      if (response.errorCode !== 0) throw brokerError("list transactions", response.errorCode);
      const ids = response.transactionStates.map(({ transactionalId }) => transactionalId);
      return await this.admin.describeTransactions(ids, { skipMissing: true });
    });
    return found.sort((one, other) => compareText(one.transactionalId, other.transactionalId));
  }

  async #partitions(): Promise<(TopicPartition & { readonly leader: number })[]> {
    return (await this.#metadata).topics.flatMap(({ name, partitions }) =>
      partitions.map((one) => ({ topic: name ?? "", partition: one.partitionIndex, leader: one.leaderId })),
    );
  }

  /** Undefined if it fails or is late. */
  inTime<T>(work: Promise<T>): Promise<T | undefined> {
    return withTimeout(this.#env.clock, answerMs, work).catch(() => undefined);
  }
}
