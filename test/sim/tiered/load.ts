// test: what a `tiered-` seed adds to a run. It tiers the topics of all other loads, and goes back in their
// history while the bucket fails. An admin switches tiering off and on, and retires topics.
import { StoreError } from "../../../base/store-error.ts";
import { uuidFromBytes } from "../../../base/uuid.ts";
import type { SeededRandom } from "../../../base/virtual/seeded-random.ts";
import { sleep } from "../../../base/with-timeout.ts";
import { AdminClient } from "../../../client/admin/admin.ts";
import { ProducerClient } from "../../../client/producer/producer.ts";
import { findTopic, type TopicImage } from "../../../cluster/metadata/image.ts";
import { retentionTopic } from "../retention-load.ts";
import { isCausedByFaults, looseTopic, safeTopic } from "../workload.ts";
import { pointerOf } from "./bucket-check.ts";
import { BucketFaults } from "./bucket-faults.ts";
import type { TieredDeps } from "./deps.ts";
import { riskyTopic } from "./plan.ts";
import { Replays } from "./replays.ts";
import { UncleanElections } from "./unclean-elections.ts";

const timeouts = { requestTimeoutMs: 2_000, apiTimeoutMs: 5_000 };

export class TieredLoad {
  readonly deps: TieredDeps;
  readonly bucketFaults: BucketFaults;
  readonly unclean: UncleanElections | null;
  /** The tiered topics of the other loads. */
  topics: string[] = [];
  readonly #random: SeededRandom;
  readonly #replays: Replays;
  readonly #admin: AdminClient;
  #running: Promise<unknown> = Promise.resolve();
  #switches = 0;
  #interruptions = 0;
  #isOver = false;

  constructor(deps: TieredDeps) {
    const { plan, view, env, bootstrap } = deps;
    this.deps = deps;
    this.#random = view.cluster.world.random.fork("tiered load");
    this.bucketFaults = new BucketFaults(plan, view.cluster);
    this.#replays = new Replays({ ...deps, random: this.#random.fork("replays") });
    this.unclean = plan.hasUncleanElections ? new UncleanElections(deps, this.#random.fork("unclean")) : null;
    this.#admin = new AdminClient(env, { bootstrap, clientId: "tiers topics", ...timeouts });
  }

  get counts(): Record<string, number> {
    const { tiers, view } = this.deps;
    const { uploads, deletions, orphans, retiredObjects } = tiers.bucket.counts;
    const counts = {
      "objects committed": uploads,
      "objects deleted": deletions,
      "orphans deleted": orphans,
      "objects of retired tiers deleted": retiredObjects,
      "objects read": view.cluster.remote!.reads,
      "records replayed from the bucket": this.#replays.counts.remoteRecords,
      "times found in the bucket": this.#replays.counts.remoteLookups,
      "local removals": tiers.localRemovals,
      "replicas restarted above the log start": tiers.restarts,
      switches: this.#switches,
      "topics deleted during an upload": this.#interruptions,
      "unclean elections behind the bucket": this.unclean?.behindBucket ?? 0,
      ...Object.fromEntries(
        Object.entries(this.bucketFaults.counts).map(([kind, n]) => [`bucket ${kind}`, n]),
      ),
    };
    return Object.fromEntries(Object.entries(counts).map(([name, count]) => [`tiered: ${name}`, count]));
  }

  /** Call this after the other loads have created their topics. */
  async prepare(): Promise<void> {
    const { plan, view, tiers } = this.deps;
    const names = [...view.latest.topicIdsByName.keys()];
    this.topics = names.filter((name) => !name.startsWith("__") && name !== looseTopic);
    for (const name of this.topics) await this.#set(name, plan.topicSettings);
    await this.unclean?.prepare(this.#admin);
    const { clusterId } = view.cluster.nodes[0]!.config;
    const { topicId } = findTopic(view.latest, safeTopic)!;
    const tierId = view.latest.tiers.get(topicId)!.id;
    const other = uuidFromBytes(this.#random.bytes(16));
    // Of another cluster, of a topic that this one does not know, and of an unknown tier of a known topic.
    for (const prefix of [
      `${other}/${topicId}.${tierId}`,
      `${clusterId}/${other}.${tierId}`,
      `${clusterId}/${topicId}.${tierId}0`,
    ])
      tiers.bucket.addForeign(`${prefix}/0/${"1".padStart(16, "0")}-0-1-abcdef`);
  }

  begin(): void {
    const { hasSwitches, hasRetirements } = this.deps.plan;
    this.bucketFaults.begin();
    this.#replays.begin(this.topics);
    this.unclean?.begin();
    this.#running = Promise.all([
      this.#repeat("a short-lived producer", 3_000, (turn) => this.#writeOnce(turn)),
      hasSwitches && this.#repeat("a switch", 2_000, () => this.#switch()),
      hasRetirements && this.#repeat("a retirement", 1_000, (turn) => this.#retire(`retiring-${turn}`)),
    ]);
  }

  heal(): void {
    this.unclean?.heal();
    this.bucketFaults.heal();
    this.deps.view.cluster.remote!.bucket.isDown = this.deps.plan.endsWithOutage;
  }

  async end(): Promise<void> {
    this.#isOver = true;
    await Promise.all([this.#running, this.#replays.end(), this.unclean?.end()]);
    const on = { "remote.storage.enable": "true", "remote.log.copy.disable": "false" };
    if (this.deps.plan.hasSwitches) for (const name of this.topics) await this.#set(name, on);
    await this.#admin.close();
  }

  #set(name: string, set: Readonly<Record<string, string>>): Promise<void> {
    return this.#admin.alterConfigs([{ subject: { type: "topic", name }, set }]);
  }

  async #repeat(what: string, pauseMsMax: number, run: (turn: number) => Promise<void>): Promise<void> {
    const { env, onUnexpectedError } = this.deps;
    for (let turn = 0; !this.#isOver; turn++) {
      await run(turn).catch((error: unknown) => isCausedByFaults(error) || onUnexpectedError(what, error));
      await sleep(env.clock, this.#random.between(100, pauseMsMax));
    }
  }

  /** Soon its only batch is remote, and replicas must still know it. */
  async #writeOnce(turn: number): Promise<void> {
    const { env, bootstrap, ledger } = this.deps;
    const name = `once-${turn}`;
    await using producer = new ProducerClient(env, { bootstrap, clientId: name, requestTimeoutMs: 2_000 });
    const record = ledger.send({ topic: safeTopic, key: name, number: 0, producer: name, isSafe: true });
    await producer.send({ topic: safeTopic, key: name, value: `${record.id} ` }).then(
      (delivery) => ledger.acknowledge(record, delivery),
      () => ledger.fail(record),
    );
  }

  /** None of these may lose a record. */
  async #switch(): Promise<void> {
    const random = this.#random;
    const name = random.pick(this.topics);
    const isOn = random.chance(0.6);
    // The check of total retention needs a pointer.
    if (name === retentionTopic || random.chance(0.4))
      await this.#set(name, { "remote.log.copy.disable": String(!isOn) });
    else await this.#set(name, { "remote.storage.enable": String(isOn) });
    this.#switches++;
  }

  /** Gives a new topic some objects, and then drops them in one of three ways. */
  async #retire(name: string): Promise<void> {
    const { env, bootstrap, plan, view } = this.deps;
    const random = this.#random;
    const configs = { ...plan.topicSettings, "min.insync.replicas": "2" };
    await this.#admin.createTopics([{ name, partitions: 1, replicationFactor: 3, configs }]);
    await using producer = new ProducerClient(env, {
      bootstrap,
      clientId: name,
      deliveryTimeoutMs: 4_000,
      requestTimeoutMs: 2_000,
    });
    const hasObjects = (): boolean =>
      Boolean(pointerOf(view.latest, findTopic(view.latest, name)?.topicId ?? "", 0)?.key);
    const write = async (): Promise<void> => {
      for (let left = 20; left > 0 && !hasObjects() && !this.#isOver; left--) {
        await producer.send({ topic: name, value: "x".repeat(700) }).catch(() => {});
        await sleep(env.clock, random.between(0, 600));
      }
    };
    await write();
    const way = random.pick(["delete", "delete", "disable", "empty"] as const);
    const topic = findTopic(view.latest, name);
    if (way === "delete" && topic) await this.#interruptUpload(topic, producer);
    if (way === "delete") return await this.#admin.deleteTopics([name]);
    const deletes = String(way === "disable");
    await this.#set(name, { "remote.storage.enable": "false", "remote.log.delete.on.disable": deletes });
    if (way === "empty") await this.#admin.deleteRecords([{ topic: name, partition: 0, before: "all" }]);
    // The next tier must not be deleted with this one.
    await sleep(env.clock, random.between(0, 1_500));
    await this.#set(name, { "remote.storage.enable": "true" });
    await write();
  }

  /** Returns while an upload waits for the previous trailer, which a new leader has yet to load. */
  async #interruptUpload({ topicId, name, partitions }: TopicImage, producer: ProducerClient): Promise<void> {
    const { env, view } = this.deps;
    const { leader, replicas } = partitions[0]!;
    const others = replicas.filter((id) => id !== leader);
    if (others.length < 2) return;
    const reading = new AbortController();
    let reads = 0;
    view.cluster.remote!.slowReads.set(topicId, () => {
      // The first read is that of retention, and would leave the trailer in the cache.
      if (reads++ === 0) throw new StoreError("The store is unavailable.", { isTransient: true });
      reading.abort();
    });
    await this.#admin.alterPartitionReassignments([{ topic: name, partition: 0, replicas: others }]);
    await producer.send({ topic: name, value: "x" }).catch(() => {});
    await sleep(env.clock, 3_000, reading.signal);
    if (reading.signal.aborted) this.#interruptions++;
  }

  /** The partitions whose committed records are not all uploaded or deleted. */
  lagging(): string[] {
    const { view, tiers } = this.deps;
    const names = [...this.topics, ...(this.unclean ? [riskyTopic] : [])];
    return names.flatMap((name) =>
      findTopic(view.latest, name)!.partitions.flatMap(({ topicId, partition, leader }) => {
        const replica = view.cluster.nodes[leader - 1]?.running?.brokerServer?.replicas?.partition(
          topicId,
          partition,
        );
        const end = Math.max(
          pointerOf(view.latest, topicId, partition)?.end ?? 0,
          tiers.startOf(topicId, partition),
        );
        return replica?.isLeader && end >= replica.logEndOffset ? [] : [`${name}-${partition} at ${end}`];
      }),
    );
  }
}
