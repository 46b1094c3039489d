// test: makes a replica lead that lacks records which are already in the bucket. The topic has two replicas.
// While the follower is down, the leader uploads more, and then fails.
import type { SeededRandom } from "../../../base/virtual/seeded-random.ts";
import { sleep } from "../../../base/with-timeout.ts";
import type { AdminClient } from "../../../client/admin/admin.ts";
import { ProducerClient } from "../../../client/producer/producer.ts";
import { findTopic, type PartitionImage } from "../../../cluster/metadata/image.ts";
import type { ReadRecord } from "../ledger.ts";
import { pointerOf } from "./bucket-check.ts";
import type { TieredDeps } from "./deps.ts";
import { recordsFrom } from "./history.ts";
import { riskyTopic } from "./plan.ts";

export class UncleanElections {
  /** Elections of a replica whose log ended below the remote end. */
  behindBucket = 0;
  readonly #deps: TieredDeps;
  readonly #random: SeededRandom;
  #running: Promise<unknown> = Promise.resolve();
  #isCalm = false;
  #isOver = false;

  constructor(deps: TieredDeps, random: SeededRandom) {
    this.#deps = deps;
    this.#random = random;
  }

  async prepare(admin: AdminClient): Promise<void> {
    const configs = {
      ...this.#deps.plan.topicSettings,
      "min.insync.replicas": "1",
      "unclean.leader.election.enable": "true",
    };
    await admin.createTopics([{ name: riskyTopic, partitions: 1, replicationFactor: 2, configs }]);
  }

  begin(): void {
    this.#running = Promise.all([this.#write(), this.#provoke()]);
  }

  /** The round that is in progress continues. */
  heal(): void {
    this.#isCalm = true;
  }

  async end(): Promise<void> {
    this.#isOver = true;
    await this.#running;
  }

  get #partition(): PartitionImage {
    return findTopic(this.#deps.view.latest, riskyTopic)!.partitions[0]!;
  }

  async #write(): Promise<void> {
    const { env, bootstrap } = this.#deps;
    const options = { bootstrap, clientId: riskyTopic, requestTimeoutMs: 1_000, deliveryTimeoutMs: 3_000 };
    await using producer = new ProducerClient(env, { ...options, acks: 1 });
    for (let number = 0; !this.#isOver; await sleep(env.clock, this.#random.between(20, 150)))
      await producer.enqueue({ topic: riskyTopic, value: `${number++} ${"x".repeat(200)}` }, () => {});
  }

  async #provoke(): Promise<void> {
    const { env, view } = this.#deps;
    const { cluster } = view;
    const random = this.#random;
    const waitFor = async (holds: () => boolean, ms: number): Promise<boolean> => {
      for (let leftMs = ms; leftMs > 0; leftMs -= 50) {
        if (holds()) return true;
        await sleep(env.clock, 50);
      }
      return false;
    };
    while (!this.#isCalm) {
      await sleep(env.clock, random.between(100, 800));
      const { topicId, leader, isr } = this.#partition;
      if (this.#isCalm || leader < 0 || isr.length !== 2) continue;
      const old = cluster.node(leader);
      const heir = cluster.node(isr.find((id) => id !== leader)!);
      const bringBack = this.#deps.faults.holdDown(heir);
      const isBehind = (): boolean =>
        view.logOf(heir, `${riskyTopic}-0`).end < (pointerOf(view.latest, topicId, 0)?.end ?? 0);
      await waitFor(() => !this.#partition.isr.includes(heir.id) && isBehind(), 4_000);
      const wasBehind = isBehind();
      // A leader that only pauses may still upload and commit after its successor has begun.
      const pauses = old.isUp && random.chance(0.5);
      if (pauses) old.machine.pause(random.between(1_500, 4_000));
      bringBack();
      const bringBackOld = pauses ? null : this.#deps.faults.holdDown(old);
      if ((await waitFor(() => this.#partition.leader === heir.id, 5_000)) && wasBehind) this.behindBucket++;
      await waitFor(() => false, random.between(0, 1_000));
      bringBackOld?.();
    }
  }

  /** Once all is uploaded, a reader must get exactly the records of the committed objects. */
  verify(found: readonly ReadRecord[]): void {
    const { view, tiers } = this.#deps;
    const batches = tiers.bucket.logOf(view.latest, this.#partition.topicId, 0)?.batches ?? [];
    const expected = [...recordsFrom(batches, 0)].map((one) => `${one.offset}: ${Buffer.from(one.value!)}`);
    const read = found.map(({ offset, value }) => `${offset}: ${value}`);
    const at = expected.findIndex((one, index) => one !== read[index]);
    view.checks.hold(
      "tiered: the bucket wins an unclean election",
      at < 0,
      () => `read ${read[at]?.slice(0, 20)} where the bucket has ${expected[at]?.slice(0, 20)}`,
    );
  }
}
