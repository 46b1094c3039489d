// Finds the topics that belong to Connect, a schema registry or a Streams application. To brokers
// they are ordinary topics. A topic is read again only if it may have new evidence.
import { Consumer, type TopicDescription } from "../../../../client/index.ts";
import { decodeManifest, isManifestName, manifestName } from "../../../../streams/plan/manifest.ts";
import { isNamedLikeInternal } from "../../../../streams/plan/plan.ts";
import { positionsName } from "../../../../streams/plan/positions.ts";
import { ClusterState } from "../cluster/cluster-state.ts";
import { peek } from "../cluster/peek.ts";
import { type ConsoleContext, timeouts } from "../context.ts";
import { GroupState } from "../groups/group-state.ts";
import { problemOf } from "../problem.ts";
import { Source } from "../source.ts";
import {
  type FirstRecords,
  isWorthReading,
  ownerByRecords,
  ownerOfEmpty,
  registryOwner,
  streamsOwner,
  type TopicOwner,
} from "./owner-evidence.ts";
import { SharedClients } from "./shared-clients.ts";

export interface OwnedTopic extends TopicDescription {
  /** Null for the brokers' own internal topics, too. */
  readonly owner: TopicOwner | null;
}

interface Evidence {
  /** The sum of the topic's end offsets when it was read. */
  readonly end: number;
  /** More records would not change it. */
  readonly isFinal: boolean;
  readonly isEmpty: boolean;
  readonly owner: TopicOwner | null;
  /** The ids of the topics that a manifest names. */
  readonly listed: ReadonlySet<string>;
}

const recordsMax = 20;
const manifestRecordsMax = 10_000;
const readsMax = 16;
const readMs = 8_000;
/** How long a topic that the login may not read is left alone. */
const retryMs = 60_000;
const keyOf = ({ name, topicId }: TopicDescription): string => `${name} ${topicId}`;

export class TopicOwners {
  /** By `keyOf`. */
  readonly source = new Source(async () => (await this.#find()).owners, 2_000);
  readonly #context: ConsoleContext;
  readonly #evidence = new Map<string, Evidence>();
  readonly #failedMs = new Map<string, number>();

  constructor(context: ConsoleContext) {
    this.#context = context;
  }

  /** Waits only briefly. A topic whose owner is not known yet counts as a user's. */
  async mark(topics: readonly TopicDescription[]): Promise<OwnedTopic[]> {
    const { data } = await peek(this.source);
    return topics.map((topic) => {
      const owner = data?.get(keyOf(topic)) ?? null;
      return { ...topic, isInternal: topic.isInternal || owner !== null, owner };
    });
  }

  /** The names of the topics that have an owner. It waits only briefly, too. */
  async names(): Promise<Set<string>> {
    const { data } = await peek(this.source);
    return new Set(data?.keys().map((key) => key.split(" ")[0]!));
  }

  /**
   * By topic id. Unlike `mark`, it waits for the topics to be read. The owner is
   * "unknown" if the topic that would tell is offline or may not be read.
   */
  async findAll(): Promise<Map<string, TopicOwner | "unknown">> {
    let found = await this.#find();
    // A round reads only `readsMax` topics, so it is repeated as long as that leaves fewer unknown.
    for (let before = Infinity; found.unknown.length > 0 && found.unknown.length < before; ) {
      before = found.unknown.length;
      found = await this.#find();
    }
    return new Map<string, TopicOwner | "unknown">([
      ...found.unknown.map(({ topicId }) => [topicId, "unknown"] as const),
      ...found.owners.entries().map(([key, owner]) => [key.split(" ")[1]!, owner] as const),
    ]);
  }

  async #find(): Promise<{ owners: Map<string, TopicOwner>; unknown: TopicDescription[] }> {
    const { data: all } = await this.#context.shared(ClusterState).topics.read();
    const topics = all.filter(({ isInternal }) => !isInternal);
    const keys = new Set(topics.map(keyOf));
    for (const kept of [this.#evidence, this.#failedMs])
      for (const key of kept.keys()) if (!keys.has(key)) kept.delete(key);
    const named = topics.filter(({ name }) => isNamedLikeStreams(name));
    const [compacted, javaIds] = await Promise.all([this.#gather(topics), this.#javaApplications(named)]);
    const owners = new Map<string, TopicOwner>();
    for (const topic of topics) {
      const { name } = topic;
      const evidence = this.#evidence.get(keyOf(topic));
      if (evidence?.owner) owners.set(name, evidence.owner);
      else if (name === "_schemas" && compacted.has(name) && evidence?.isEmpty !== false)
        owners.set(name, registryOwner);
      if (!evidence?.listed.size) continue;
      const id = applicationOf(name);
      const isOwn = (one: TopicDescription): boolean =>
        one.name === positionsName(id) ||
        (evidence.listed.has(keyOf(one)) && isNamedLikeInternal(id, one.name));
      for (const own of [topic, ...named.filter(isOwn)]) owners.set(own.name, streamsOwner(id, own.name));
    }
    const found = new Map<string, TopicOwner>();
    for (const topic of topics) {
      const { name } = topic;
      const evidence = this.#evidence.get(keyOf(topic));
      // Kafka Streams records its topics nowhere, so the names of a running application have to do.
      const java = javaIds.find((id) => isNamedLikeInternal(id, name));
      const owner =
        owners.get(name) ??
        (java === undefined ? null : streamsOwner(java, name)) ??
        (evidence?.isEmpty ? ownerOfEmpty(name, owners) : null);
      if (owner !== null) found.set(keyOf(topic), owner);
    }
    const unread = topics.filter((one) => compacted.has(one.name) && !this.#evidence.has(keyOf(one)));
    const ids = unread.filter(({ name }) => isManifestName(name)).map(({ name }) => applicationOf(name));
    const unlisted = named.filter(({ name }) =>
      ids.some((id) => name === positionsName(id) || isNamedLikeInternal(id, name)),
    );
    return { owners: found, unknown: [...unread, ...unlisted] };
  }

  /** The longest id comes first, because it is the better match for a topic. */
  async #javaApplications(named: readonly TopicDescription[]): Promise<string[]> {
    if (named.length === 0) return [];
    const list = await this.#context
      .shared(GroupState)
      .list.read()
      .catch(() => null);
    const prefixes = new Set(
      named.flatMap(({ name }) => [...name.matchAll(/-/g)].map(({ index }) => name.slice(0, index))),
    );
    const groups =
      list?.data.groups.filter((one) => prefixes.has(one.groupId) && one.state !== "Empty") ?? [];
    const described = await this.#context
      .shared(SharedClients)
      .survey.groups(groups.map((one) => one.groupId));
    return described
      .filter(
        ({ description: one }, at) =>
          groups[at]!.protocolType === "streams" || (!(one instanceof Error) && one.assignor === "stream"),
      )
      .map(({ groupId }) => groupId)
      .sort((one, other) => other.length - one.length);
  }

  /** Returns the compacted topics among those that it has looked at. */
  async #gather(topics: readonly TopicDescription[]): Promise<Set<string>> {
    const { survey } = this.#context.shared(SharedClients);
    const open = topics.filter(
      (one) =>
        (isManifestName(one.name) || isWorthReading(one.name)) && !this.#evidence.get(keyOf(one))?.isFinal,
    );
    const policies = await survey.topicSetting(
      open.map(({ name }) => name),
      "cleanup.policy",
    );
    const compacted = new Set([...policies].flatMap(([name, policy]) => (policy === "compact" ? name : [])));
    const logs = await survey.logs([...compacted]);
    const due = open.flatMap((topic) => {
      const log = logs.get(topic.name);
      if (log === undefined || log instanceof Error || log.partitions.some(({ end }) => end === null))
        return [];
      const end = log.partitions.reduce((sum, one) => sum + one.end!, 0);
      const hasFailed = performance.now() - (this.#failedMs.get(keyOf(topic)) ?? -retryMs) < retryMs;
      return hasFailed || this.#evidence.get(keyOf(topic))?.end === end ? [] : [{ topic, end }];
    });
    // Topics that were never read come first, so busy ones cannot starve them.
    due.sort((one, other) => +this.#evidence.has(keyOf(one.topic)) - +this.#evidence.has(keyOf(other.topic)));
    await Promise.all(due.slice(0, readsMax).map(({ topic, end }) => this.#examine(topic, end)));
    return compacted;
  }

  async #examine(topic: TopicDescription, end: number): Promise<void> {
    const isManifest = isManifestName(topic.name);
    try {
      const records =
        end === 0 ? [] : await this.#read(topic.name, isManifest ? manifestRecordsMax : recordsMax);
      const owner = ownerByRecords(topic.name, records);
      const entries = isManifest ? [...decodeManifest(new Map(records)).topics] : [];
      this.#evidence.set(keyOf(topic), {
        end,
        isFinal: !isManifest && (owner !== null || records.length === recordsMax),
        isEmpty: records.length === 0,
        owner,
        listed: new Set(entries.flatMap(([name, one]) => (one.isLeftover ? [] : `${name} ${one.topicId}`))),
      });
    } catch (error) {
      if (problemOf(error).kind === "denied") this.#failedMs.set(keyOf(topic), performance.now());
    }
  }

  async #read(topic: string, countMax: number): Promise<FirstRecords> {
    const { options, closing } = this.#context;
    const signal = AbortSignal.any([closing, AbortSignal.timeout(readMs)]);
    await using consumer = new Consumer({
      ...options.connection,
      ...timeouts,
      offsetReset: "earliest",
      signal,
    });
    await consumer.assign([{ topic }]);
    const records: [string, string][] = [];
    for await (const { key, value } of consumer.readToEnd())
      if (records.push([textOf(key, 1_000), textOf(value, 50_000)]) === countMax) break;
    signal.throwIfAborted();
    return records;
  }
}

const applicationOf = (manifest: string): string => manifest.slice(0, -manifestName("").length);
const isNamedLikeStreams = (name: string): boolean => /-(changelog|repartition)$/.test(name);
const textOf = (bytes: Uint8Array | null, max: number): string =>
  Buffer.from(bytes?.subarray(0, max) ?? []).toString();
