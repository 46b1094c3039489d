// test: the faults of the bucket, which come and go independently of those of the brokers.
import type { Timer } from "../../../base/ports/clock.ts";
import type { SeededRandom } from "../../../base/virtual/seeded-random.ts";
import type { SimCluster } from "../sim-cluster.ts";
import type { SimNode } from "../sim-node.ts";
import type { BucketTrouble, TieredPlan } from "./plan.ts";
import type { RemoteStore } from "./remote-store.ts";

export class BucketFaults {
  readonly counts: Partial<Record<BucketTrouble, number>> = {};
  readonly #plan: TieredPlan;
  readonly #cluster: SimCluster;
  readonly #store: RemoteStore;
  readonly #random: SeededRandom;
  readonly #timers: Timer[] = [];

  constructor(plan: TieredPlan, cluster: SimCluster) {
    this.#plan = plan;
    this.#cluster = cluster;
    this.#store = cluster.remote!;
    this.#random = cluster.world.random.fork("bucket faults");
    Object.assign(this.#store.bucket, { lateMaxMs: 4_000, pageKeys: this.#random.pick([3, 1_000]) });
    if (plan.lockedOutMs > 0) this.#deny(this.#random.pick(cluster.brokers), plan.lockedOutMs);
  }

  begin(): void {
    this.#store.bucket.faults = this.#plan.requestFaults;
    if (this.#plan.troubles.length > 0) this.#planNext();
  }

  heal(): void {
    const store = this.#store;
    for (const timer of this.#timers) timer.cancel();
    Object.assign(store.bucket, { faults: {}, isDown: false });
    Object.assign(store.readFaults, { damaged: 0, missing: 0 });
    store.denied.clear();
    for (const node of this.#cluster.nodes) this.#remount(node);
  }

  #after(delayMs: number, run: () => void): void {
    this.#timers.push(
      this.#cluster.world.scheduler.after(delayMs, { label: "bucket.fault", life: null, run }),
    );
  }

  #planNext(): void {
    this.#after(this.#random.between(300, 4_000), () => {
      this.#inject(this.#random.pick(this.#plan.troubles));
      this.#planNext();
    });
  }

  #inject(kind: BucketTrouble): void {
    const store = this.#store;
    const { brokers } = this.#cluster;
    const leaders = brokers.filter(({ running }) => running?.brokerServer?.tiering.led().length);
    const node = this.#random.pick(leaders.length > 0 ? leaders : brokers);
    const forMs = this.#random.between(500, 2_500);
    const during = <T extends object>(target: T, trouble: Partial<T>, calm: Partial<T>): void => {
      Object.assign(target, trouble);
      this.#after(forMs, () => Object.assign(target, calm));
    };
    if (kind === "down") during(store.bucket, { isDown: true }, { isDown: false });
    else if (kind === "damagedReads") during(store.readFaults, { damaged: 0.5 }, { damaged: 0 });
    else if (kind === "missingReads") during(store.readFaults, { missing: 0.5 }, { missing: 0 });
    else if (kind === "denied") this.#deny(node, forMs);
    // A marker that was written to the wrong folder needs an operator.
    else if (this.#store.reached.has(node) && node.running?.image.storeMarker.name) {
      store.unmount(node);
      this.#after(forMs, () => this.#remount(node));
    } else return;
    this.counts[kind] = (this.counts[kind] ?? 0) + 1;
  }

  #deny(node: SimNode, forMs: number): void {
    this.#store.denied.add(node);
    this.#after(forMs, () => this.#store.denied.delete(node));
  }

  /** With a restart, because no check can notice a folder that returns between a put and the next request. */
  #remount(node: SimNode): void {
    if (node.isUp && this.#store.isUnmounted(node)) node.crash({ kind: "process" });
  }
}
