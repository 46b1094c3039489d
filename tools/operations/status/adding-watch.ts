// shell: distinguishes replicas that a reassignment is adding from those that have fallen behind, for tools
// that poll. Both look the same in the metadata, so it asks the controller about each that is not in sync.
import type { Clock } from "../../../base/ports/clock.ts";
import { reassignmentsAt } from "./broker-requests.ts";
import type { ClusterProbe } from "./cluster-probe.ts";
import type { PartitionState } from "./cluster-report.ts";

type Replicas = Pick<PartitionState, "partition" | "replicas" | "isr">;

export interface TopicReplicas {
  readonly name: string;
  readonly partitions: readonly Replicas[];
}

const freshMs = 2_000;
const expiredMs = 15_000;
const controllerMs = 2_000;
/** The metadata can still show a reassignment that the controller has ended. */
const endingMs = 4_000;

const outOfSync = ({ replicas, isr }: Replicas): number[] => replicas.filter((id) => !isr.includes(id));

export class AddingWatch {
  readonly #clock: Clock;
  readonly #probe: Pick<ClusterProbe, "onAnyBroker">;
  /** By topic, partition and broker: when the controller was last asked, and when it last said "adding". */
  readonly #results = new Map<string, { readonly atMs: number; readonly addingMs: number }>();
  #refreshing: Promise<void> | null = null;

  constructor(clock: Clock, probe: Pick<ClusterProbe, "onAnyBroker">) {
    this.#clock = clock;
    this.#probe = probe;
  }

  /** Asks at once about a replica that it has not seen before. Never rejects. */
  async refresh(topics: readonly TopicReplicas[]): Promise<void> {
    const keys = topics.flatMap(({ name, partitions }) =>
      partitions.flatMap((one) => outOfSync(one).map((id) => `${name} ${one.partition} ${id}`)),
    );
    const isDue = (key: string): boolean => this.#ageMs(key) >= freshMs;
    if (keys.some(isDue)) await this.#refreshing;
    if (!keys.some(isDue)) return;
    this.#refreshing ??= this.#fetch(keys).finally(() => {
      this.#refreshing = null;
    });
    await this.#refreshing;
  }

  /**
   * The new replicas that are still copying. A replica that is out of sync counts as new until the controller
   * has responded.
   */
  adding(topic: string, partition: Replicas): number[] | null {
    const ids = outOfSync(partition).filter((id) => {
      const result = this.#results.get(`${topic} ${partition.partition} ${id}`);
      return result === undefined || result.atMs - result.addingMs < endingMs;
    });
    return ids.length === 0 ? null : ids;
  }

  #ageMs(key: string): number {
    return this.#clock.monotonicMs() - (this.#results.get(key)?.atMs ?? Number.NEGATIVE_INFINITY);
  }

  async #fetch(keys: readonly string[]): Promise<void> {
    // Without a response, every replica that is not in sync has fallen behind.
    const moves = await this.#probe
      .onAnyBroker("moves", (one) => reassignmentsAt(one, controllerMs))
      .catch(() => []);
    const adding = new Set([...moves].flatMap(([partition, ids]) => ids.map((id) => `${partition} ${id}`)));
    const atMs = this.#clock.monotonicMs();
    for (const key of keys) {
      const beforeMs = this.#results.get(key)?.addingMs ?? Number.NEGATIVE_INFINITY;
      this.#results.set(key, { atMs, addingMs: adding.has(key) ? atMs : beforeMs });
    }
    for (const key of this.#results.keys()) if (this.#ageMs(key) >= expiredMs) this.#results.delete(key);
  }
}
