// shell: reads many topics and groups for a display that polls. Unlike the admin client, it sends one batch
// to each broker, hardly retries, and returns failures per item, so a broker that is down or a topic that is
// denied affects only its own rows.
import type { ClientEnv } from "../../../base/ports/env.ts";
import { withTimeout } from "../../../base/with-timeout.ts";
import { AdminCalls, type AdminOptions, readAdminOptions } from "../../../client/admin/admin-calls.ts";
import { checkId } from "../../../client/admin/coordinator-requests.ts";
import {
  type GroupDescription,
  type GroupListing,
  listGroupsOf,
  shareGroupsIn,
  tryDescribeGroups,
} from "../../../client/admin/group-calls.ts";
import { tryListOffsets } from "../../../client/admin/group-offsets.ts";
import type { GroupFacts } from "../../../client/admin/lag-rows.ts";
import { tryListShareOffsets } from "../../../client/admin/share-offsets.ts";
import { listOffsetsAt } from "../../../client/cluster/list-offsets.ts";
import { asError, brokerError, ClientError } from "../../../client/errors.ts";
import { configResourceTypes } from "../../../proto/config-resources.ts";
import { ErrorCode } from "../../../proto/errors.ts";
import { apis } from "../../../proto/kafka/apis.ts";
import type { PartitionLog, TopicLogs } from "./topic-logs.ts";

export interface GroupsOfBroker {
  readonly broker: number;
  readonly groups: readonly GroupListing[] | Error;
}

export interface SurveyedGroup extends GroupFacts {
  readonly description: GroupDescription | Error;
}

type Filling = { -readonly [Field in keyof PartitionLog]: PartitionLog[Field] };
/** The partitions that one broker leads, by topic and number. */
type Led = Map<string, Map<number, Filling>>;

const silent = (broker: number): Error => new ClientError("TIMED_OUT", `broker ${broker} is not responding`);

/** In the order of the ids. Never rejects. */
export async function surveyGroups(calls: AdminCalls, ids: readonly string[]): Promise<SurveyedGroup[]> {
  const allFail = (some: readonly string[]) => (error: unknown) =>
    new Map(some.map((id) => [id, asError(error)]));
  const [descriptions, offsets] = await Promise.all([
    tryDescribeGroups(calls, ids).catch(allFail(ids)),
    tryListOffsets(calls, ids).catch(allFail(ids)),
  ]);
  const shareIds = shareGroupsIn(descriptions);
  const starts = await tryListShareOffsets(calls, shareIds).catch(allFail(shareIds));
  return ids.map((groupId) => {
    const shared = starts.get(groupId);
    const group = {
      groupId,
      description: descriptions.get(groupId)!,
      offsets: shared ?? offsets.get(groupId)!,
    };
    return shared === undefined ? group : { ...group, shared: shared instanceof Error ? [] : shared };
  });
}

export class Survey {
  readonly #calls: AdminCalls;
  readonly #clock: ClientEnv["clock"];
  readonly #stragglerMs: number;

  /**
   * `apiTimeoutMs` is how long it follows a coordinator that is moving. Once a broker has answered, the
   * others have `stragglerMs`: a paused one would take the request timeout.
   */
  constructor(env: ClientEnv, options: AdminOptions, stragglerMs = 1_000) {
    this.#stragglerMs = stragglerMs;
    this.#calls = new AdminCalls(env, readAdminOptions(options));
    this.#clock = env.clock;
  }

  /** For further requests on the same connections. */
  get calls(): AdminCalls {
    return this.#calls;
  }

  close(): void {
    this.#calls.cluster.close();
  }

  /** Rejects only if no broker responds. */
  async listGroups(): Promise<GroupsOfBroker[]> {
    const brokers = await this.#calls.onEveryBroker("list groups", async (broker) => broker);
    const found = new Map<number, GroupListing[] | Error>();
    await this.#awaitBrokers(
      brokers.map(async (broker) => {
        const groups = await listGroupsOf(this.#calls, broker).catch(asError);
        found.set(broker, groups);
        return !(groups instanceof Error);
      }),
    );
    return brokers.map((broker) => ({ broker, groups: found.get(broker) ?? silent(broker) }));
  }

  /** Waits for all but stragglers. Each promise resolves with whether its broker has answered. */
  async #awaitBrokers(requests: readonly Promise<boolean>[]): Promise<void> {
    const all = Promise.all(requests);
    await Promise.race([all, ...requests.map(async (one) => (await one) || all)]);
    await withTimeout(this.#clock, this.#stragglerMs, all);
  }

  /** Drops what is cached about a group that no longer exists. */
  forgetGroup(groupId: string): void {
    this.#calls.coordinators.group.forget(groupId);
  }

  /** In the order of the ids. */
  async groups(groupIds: readonly string[]): Promise<SurveyedGroup[]> {
    const calls = this.#calls;
    const facts = new Map<string, SurveyedGroup>();
    const fail = (groupId: string, error: Error): void =>
      void facts.set(groupId, { groupId, description: error, offsets: error });
    for (const id of groupIds) {
      try {
        checkId("group", "describe the group", id);
      } catch (error) {
        fail(id, asError(error));
      }
    }
    const batches = new Map<number, string[]>();
    const valid = [...new Set(groupIds)].filter((id) => !facts.has(id));
    for (const [id, coordinator] of await calls.coordinators.group.findAll(valid)) {
      if (coordinator instanceof Error) fail(id, coordinator);
      else if (batches.has(coordinator.id)) batches.get(coordinator.id)!.push(id);
      else batches.set(coordinator.id, [id]);
    }
    const fetchFrom = async ([broker, ids]: [number, string[]]): Promise<boolean> => {
      const error = silent(broker);
      for (const id of ids) fail(id, error);
      const found = await surveyGroups(calls, ids);
      for (const group of found) facts.set(group.groupId, group);
      return found.some(({ offsets }) => !(offsets instanceof Error));
    };
    await this.#awaitBrokers([...batches].map(fetchFrom));
    return groupIds.map((id) => facts.get(id)!);
  }

  /** The first and end offsets of all partitions, by topic. Leaves out topics that do not exist. */
  async logs(names: readonly string[], { withSizes = false } = {}): Promise<Map<string, TopicLogs | Error>> {
    const found = new Map<string, TopicLogs | Error>();
    if (names.length === 0) return found;
    const { cluster } = this.#calls;
    const body = { topics: [...new Set(names)].map((name) => ({ name })), allowAutoTopicCreation: false };
    const metadata = await cluster.toAny(apis.Metadata, body);
    // Only the brokers are cached, so that the cache does not grow with every topic ever seen.
    cluster.cache.update({ ...metadata, topics: [] });
    const leaders = new Map<number, Led>();
    for (const topic of metadata.topics) {
      const { name, topicId, errorCode } = topic;
      if (name === null || errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) continue;
      if (errorCode !== ErrorCode.NONE && topic.partitions.length === 0) {
        found.set(name, brokerError(`describe topic ${name}`, errorCode, topic));
        continue;
      }
      const partitions = topic.partitions.map(({ partitionIndex: partition, leaderId }) => {
        const log: Filling = { partition, start: null, end: null, sizeBytes: null };
        const led: Led = leaders.get(leaderId) ?? new Map();
        if (leaderId >= 0)
          leaders.set(leaderId, led.set(name, (led.get(name) ?? new Map()).set(partition, log)));
        return log;
      });
      found.set(name, { topicId, partitions: partitions.sort((a, b) => a.partition - b.partition) });
    }
    // What a leader does not report stays null.
    await this.#awaitBrokers(
      [...leaders].map(async ([leader, led]) => {
        const [start] = await Promise.allSettled([
          this.#fillOffsets(leader, led, "start"),
          this.#fillOffsets(leader, led, "end"),
          withSizes && this.#fillSizes(leader, led),
        ]);
        return start.status === "fulfilled";
      }),
    );
    return found;
  }

  async #fillOffsets(leader: number, led: Led, field: "start" | "end"): Promise<void> {
    const timestamp = field === "start" ? listOffsetsAt.earliest : listOffsetsAt.latest;
    const topics = [...led].map(([name, logs]) => ({
      name,
      partitions: [...logs.keys()].map((partitionIndex) => ({ partitionIndex, timestamp })),
    }));
    const { cluster, settings } = this.#calls;
    const body = { replicaId: -1, topics, timeoutMs: settings.requestTimeoutMs };
    const response = await cluster.toBroker(leader, "control", apis.ListOffsets, body, {
      versions: { min: 1 },
    });
    for (const { name, partitions } of response.topics)
      for (const { partitionIndex, errorCode, offset } of partitions) {
        const log = led.get(name)?.get(partitionIndex);
        if (log !== undefined && errorCode === ErrorCode.NONE && offset >= 0) log[field] = offset;
      }
  }

  async #fillSizes(leader: number, led: Led): Promise<void> {
    const topics = [...led].map(([topic, logs]) => ({ topic, partitions: [...logs.keys()] }));
    const body = { topics, asksForTiers: true };
    const response = await this.#calls.cluster.toBroker(leader, "control", apis.DescribeLogDirs, body);
    for (const tier of response.tiers) {
      const log = led.get(tier.topic)?.get(tier.partition);
      if (log !== undefined) log.tier = tier;
    }
    for (const { name, partitions } of response.results.flatMap((directory) => directory.topics))
      for (const { partitionIndex, partitionSize, isFutureKey } of partitions) {
        const log = led.get(name)?.get(partitionIndex);
        if (log !== undefined && !isFutureKey) log.sizeBytes = partitionSize;
      }
  }

  /** One setting of many topics. Leaves out topics whose settings cannot be read. */
  async topicSetting(names: readonly string[], setting: string): Promise<Map<string, string | null>> {
    if (names.length === 0) return new Map();
    const resources = names.map((resourceName) => ({
      resourceType: configResourceTypes.topic,
      resourceName,
      configurationKeys: [setting],
    }));
    const { results } = await this.#calls.cluster.toAny(apis.DescribeConfigs, { resources });
    return new Map(
      results.flatMap(({ resourceName, configs }) =>
        configs.filter(({ name }) => name === setting).map(({ value }) => [resourceName, value] as const),
      ),
    );
  }
}
