// shell: copies the records of some topics: it keeps each partition in the lane between its two leaders.
import { sleep } from "../../../base/with-timeout.ts";
import { areDifferentTopics } from "../../../client/cluster/metadata-cache.ts";
import { ErrorCode } from "../../../proto/errors.ts";
import type { MirrorEnds } from "./ends.ts";
import { Lane, type LaneDeps } from "./lane.ts";
import { type FollowedTopic, type MirroredTopic, PartitionCopy, type TroubleKind } from "./partition-copy.ts";

/** The lanes share this, so that memory does not grow with the number of brokers or partitions. */
const fetchBytesTotal = 8 * 1024 * 1024;
const fetchBytesMax = 2 * 1024 * 1024;
const fetchBytesMin = 16 * 1024;
const rerouteMs = 500;
/** After failing for this long, a partition accepts older leader epochs, as a restored cluster has them. */
const epochTrustMs = 10_000;
/** After a pause, a throttled mirror may make up for this much time. */
const burstMs = 500;

export class Copier {
  readonly #deps: LaneDeps;
  readonly #abort = new AbortController();
  readonly #topics = new Map<string, PartitionCopy[]>();
  readonly #lanes = new Map<string, Lane>();
  readonly #laneOf = new Map<PartitionCopy, Lane>();
  #activeLanes = 1;
  /** When all bytes so far would have been fetched at the permitted rate. */
  #dueMs = Number.NEGATIVE_INFINITY;

  constructor(ends: MirrorEnds, bytesPerSecond = Number.POSITIVE_INFINITY) {
    const total = Math.min(fetchBytesTotal, bytesPerSecond / 2);
    const { signal } = this.#abort;
    this.#deps = {
      ...ends,
      signal,
      fetchBytes: () =>
        Math.max(fetchBytesMin, Math.min(fetchBytesMax, Math.floor(total / this.#activeLanes))),
      throttle: (bytes) => {
        const nowMs = ends.env.clock.monotonicMs();
        this.#dueMs = Math.max(this.#dueMs, nowMs - burstMs) + (1_000 * bytes) / bytesPerSecond;
        return bytes === 0 ? 0 : this.#dueMs - nowMs;
      },
    };
    for (const { cluster } of [ends.source, ends.target])
      signal.addEventListener(
        "abort",
        cluster.onUpdate(() => this.#route()),
      );
    void this.#findLeaders();
  }

  /** By topic name, in the order of the partitions. */
  get topics(): ReadonlyMap<string, readonly PartitionCopy[]> {
    return this.#topics;
  }

  /** Replaces the topics to copy. */
  follow(topics: readonly FollowedTopic[]): void {
    const clusters = [this.#deps.source.cluster, this.#deps.target.cluster];
    const wanted = new Map(topics.map((one) => [one.name, one]));
    for (const [name, copies] of this.#topics) {
      if (isSameCopy(wanted.get(name), copies[0]!.topic)) continue;
      for (const copy of copies) this.#move(copy, undefined, "");
      for (const cluster of clusters) cluster.untrack(name);
      this.#topics.delete(name);
    }
    for (const topic of topics) {
      const copies = this.#topics.get(topic.name) ?? [];
      for (const copy of copies) copy.topic = topic;
      while (copies.length < topic.partitions) copies.push(new PartitionCopy(topic, copies.length));
      this.#topics.set(topic.name, copies);
      for (const cluster of clusters) cluster.track(topic.name);
    }
    const nowMs = this.#deps.env.clock.monotonicMs();
    for (const { topic, partition, trouble } of [...this.#topics.values()].flat())
      if (trouble?.kind === "transient" && nowMs - trouble.sinceMs >= epochTrustMs)
        for (const { cache } of clusters) cache.forgetEpoch(topic.name, partition);
    // A leader that is cut off reports no error, so the metadata has to be read now and then.
    for (const cluster of clusters) cluster.requestRefresh();
  }

  stop(): void {
    this.#abort.abort();
    for (const copy of this.#laneOf.keys()) copy.unalign();
  }

  async #findLeaders(): Promise<void> {
    const { env, signal, source, target } = this.#deps;
    while (!signal.aborted) {
      if ([...this.#topics.values()].flat().length > this.#laneOf.size)
        for (const { cluster } of [source, target]) cluster.requestRefresh();
      await sleep(env.clock, rerouteMs, signal);
    }
  }

  #route(): void {
    const { source, target, env } = this.#deps;
    for (const [name, copies] of this.#topics) {
      const ofTopic = this.#sourceTrouble(copies[0]!.topic);
      for (const copy of copies) {
        const from = source.cluster.cache.partition(name, copy.partition);
        const to = target.cluster.cache.partition(name, copy.partition);
        if (ofTopic === null && from && to && from.leader >= 0 && to.leader >= 0) {
          const key = `${from.leader} ${to.leader}`;
          const lane =
            this.#lanes.get(key) ?? new Lane(this.#deps, { source: from.leader, target: to.leader });
          this.#lanes.set(key, lane);
          copy.sourceEpoch = from.leaderEpoch;
          this.#move(copy, lane, `${key} ${from.leaderEpoch} ${to.leaderEpoch}`);
          continue;
        }
        const end = (from?.leader ?? -1) < 0 ? "source" : "target";
        const { cache, lastProblem } = this.#deps[end].cluster;
        const reason = (lastProblem ?? cache.failureOf(name))?.message ?? "it has no leader";
        const [kind, text] = ofTopic ?? ["transient", `at the ${end}: ${reason}`];
        this.#move(copy, undefined, "");
        copy.fail(kind, text, env.clock.monotonicMs());
      }
    }
    const active = [...this.#lanes.values()].filter(({ copies }) => copies.size > 0);
    this.#activeLanes = Math.max(1, active.length);
    for (const lane of active) lane.start();
  }

  #sourceTrouble({ name, mirror }: MirroredTopic): [TroubleKind, string] | null {
    const { cache, lastProblem } = this.#deps.source.cluster;
    if (cache.clusterId !== null && cache.clusterId !== mirror.sourceClusterId)
      return ["transient", `the source's address now leads to cluster ${cache.clusterId}`];
    const kind = lastProblem === null ? "suspected" : "transient";
    if (cache.errorOf(name) === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
      return [kind, "the source's topic was deleted"];
    if (!areDifferentTopics(cache.topic(name)?.topicId, mirror.sourceTopicId)) return null;
    return [kind, "the source's topic was deleted and created again"];
  }

  #move(copy: PartitionCopy, lane: Lane | undefined, route: string): void {
    if (copy.route === route) return;
    copy.route = route;
    copy.unalign();
    this.#laneOf.get(copy)?.copies.delete(copy);
    lane?.copies.add(copy);
    if (lane === undefined) this.#laneOf.delete(copy);
    else this.#laneOf.set(copy, lane);
  }
}

/** False once the topic was deleted, recovered or promoted. */
export function isSameCopy(one: MirroredTopic | undefined, other: MirroredTopic): boolean {
  return one?.topicId === other.topicId && one.mirror.sinceMs === other.mirror.sinceMs;
}
