// test: tiered storage in a `lifetime-tiered-` seed. The shop's topics keep only a few records on disk.
// The operator sets this up once, so mirrors and restores have to carry it to other clusters. Some clusters
// share a bucket, even with the same cluster id.

import { VirtualBucket } from "../../../base/virtual/object-store.ts";
import type { AdminClient } from "../../../client/admin/admin.ts";
import type { ConnectionConfig } from "../../../client/options/connection-options.ts";
import { ProducerClient } from "../../../client/producer/producer.ts";
import { findTopic, type MetadataImage } from "../../../cluster/metadata/image.ts";
import type { SimNode } from "../sim-node.ts";
import { BucketCheck, pointerOf } from "../tiered/bucket-check.ts";
import { deleteDelayMs, remoteUrl } from "../tiered/plan.ts";
import { RemoteStore } from "../tiered/remote-store.ts";
import { readTopics } from "./applications.ts";
import type { Stage } from "./stage.ts";

export const tieredBrokerSettings = { "ottla.remote.url": remoteUrl, "ottla.remote.upload.interval.ms": 500 };

export const tieredTopicSettings = {
  "remote.storage.enable": "true",
  "local.retention.bytes": "0",
  "segment.bytes": "500",
  "file.delete.delay.ms": String(deleteDelayMs),
};

/** The operator deletes its records right after a recovery. */
const scrapTopic = "scrap";

const lastBuckets = new WeakMap<Stage, VirtualBucket>();

interface TieredSite {
  readonly name: string;
  readonly nodes: readonly SimNode[];
  readonly image: MetadataImage;
  as(user: string): ConnectionConfig;
  admin<T>(use: (admin: AdminClient) => Promise<T>): Promise<T>;
  inSync(): Promise<void>;
}

export class SiteTiers {
  readonly store: RemoteStore;
  readonly #stage: Stage;
  readonly #site: TieredSite;
  readonly #check: BucketCheck;
  #image: MetadataImage | null = null;

  constructor(stage: Stage, site: TieredSite) {
    const { world, checks, random } = stage;
    this.#stage = stage;
    this.#site = site;
    const shared = random.chance(0.5) ? lastBuckets.get(stage) : undefined;
    const bucket = shared ?? new VirtualBucket(world, `history-${site.name}`);
    bucket.faults = { failBefore: random.pick([0, 0.02]), failAfter: random.pick([0, 0.02]) };
    lastBuckets.set(stage, bucket);
    this.store = new RemoteStore(world, bucket);
    this.#check = new BucketCheck({
      store: this.store,
      checks,
      nowMs: () => stage.nowMs,
      refresh: (node) => this.#refresh(node),
      onViolation: (violation) => stage.fail(violation),
    });
    world.scheduler.afterEvent.push((who) => {
      const node = site.nodes.find(({ name }) => name === who);
      if (node !== undefined) this.#refresh(node);
    });
  }

  #refresh({ running }: SimNode): void {
    if (running === null || running.image.end <= (this.#image?.end ?? 0)) return;
    this.#image = running.image;
    this.#check.advance(running.image);
  }

  /** Waits until the audit's reads are remote. */
  async settle(): Promise<void> {
    const stage = this.#stage;
    const site = this.#site;
    const lagging = (): string[] => readTopics.filter((name) => !this.#isUploaded(name));
    stage.checks.add("tiered: uploads catch up");
    await stage.until(
      () => `${lagging()} are uploaded`,
      () => lagging().length === 0,
    );
    this.#check.checkKept();
    for (const name of readTopics) {
      const { topicId, partitions } = findTopic(site.image, name)!;
      if (partitions.some(({ partition }) => this.#leaderOf(topicId, partition)?.log.startOffset))
        stage.count("lifetime tiered: topics audited in the bucket");
    }
  }

  #leaderOf(topicId: string, partition: number) {
    return this.#site.nodes
      .map(({ running }) => running?.brokerServer?.replicas?.partition(topicId, partition))
      .find((replica) => replica?.isLeader);
  }

  #isUploaded(name: string): boolean {
    const { image } = this.#site;
    return findTopic(image, name)!.partitions.every(({ topicId, partition }) => {
      const leader = this.#leaderOf(topicId, partition);
      const end = pointerOf(image, topicId, partition)?.end ?? leader?.logStartOffset ?? 0;
      return image.tiers.has(topicId) && leader !== undefined && end >= leader.lastStableOffset;
    });
  }

  /** Call this before the quorum is lost. */
  async beforeRecovery(): Promise<void> {
    const site = this.#site;
    await site.admin((admin) =>
      admin.createTopics([
        { name: scrapTopic, partitions: 1, replicationFactor: 3, configs: tieredTopicSettings },
      ]),
    );
    await using producer = new ProducerClient(this.#stage.env, site.as("ops"));
    await producer.send({ topic: scrapTopic, value: "old" });
    await this.#stage.until("the scrap is uploaded", () => this.#isUploaded(scrapTopic));
    this.#check.mayRewind = true;
  }

  /** Until the operator allows it, nothing may leave the bucket. `heal` follows the status's advice. */
  async afterRecovery(heal: () => Promise<void>): Promise<void> {
    const stage = this.#stage;
    const site = this.#site;
    const check = this.#check;
    await site.inSync();
    const { topicId } = findTopic(site.image, scrapTopic)!;
    const hasScrap = (): boolean => check.leftovers().some((key) => key.includes(topicId));
    await site.admin((admin) => admin.deleteRecords([{ topic: scrapTopic, partition: 0, before: "all" }]));
    await stage.sleep(deleteDelayMs + 3_000);
    stage.checks.hold(
      "lifetime tiered: after a recovery, deletions wait for the operator",
      hasScrap(),
      () => `the objects of ${scrapTopic} are gone`,
    );
    await heal();
    check.mayRewind = false;
    await stage.until("the scrap has left the bucket", () => !hasScrap());
    await site.admin((admin) => admin.deleteTopics([scrapTopic]));
  }
}
