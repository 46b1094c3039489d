// shell: knows when each input partition was last seen to have nothing more to read. Fetches show that about
// every half second. A task that needs a later time gets it by a lookup of the partition's end.
import type { Clock } from "../../base/ports/clock.ts";
import { type TopicPartition, topicPartitionKey } from "../../client/core.ts";
import type { AdminClient, ConsumerClient } from "../../client/shells.ts";
import type { UnstableRange } from "../task/input-choice.ts";
import type { InputQueue } from "../task/input-queue.ts";
import { unlessDeleted } from "./topics/topic-owners.ts";

const never = Number.NEGATIVE_INFINITY;

interface InputEndsDeps {
  readonly clock: Clock;
  readonly admin: AdminClient;
  readonly consumer: ConsumerClient;
  /** Of the source topics. */
  readonly isolation: "readCommitted" | "readUncommitted";
  wake(): void;
}

interface Lookup {
  readonly sentMs: number;
  readonly end: number;
}

export class InputEnds {
  readonly #deps: InputEndsDeps;
  readonly #lookups = new WeakMap<InputQueue, Lookup>();
  readonly #inFlight = new WeakSet<InputQueue>();
  /** Cached for one time slice. */
  readonly #times = new Map<InputQueue, number>();
  #unstable: ReadonlyMap<string, UnstableRange> | null = null;

  constructor(deps: InputEndsDeps) {
    this.#deps = deps;
  }

  beginSlice(): void {
    if (this.#times.size > 0) this.#times.clear();
    this.#unstable = null;
  }

  /** See `InputDeps.caughtUpMs`. */
  caughtUpMs(queue: InputQueue, wantedMs = never): number {
    let timeMs = this.#times.get(queue);
    if (timeMs === undefined) {
      timeMs = this.#find(queue);
      this.#times.set(queue, timeMs);
    }
    // While a partition is known to have more, the next fetch decides.
    if (timeMs > never && timeMs < wantedMs) this.#lookUp(queue, wantedMs);
    return timeMs;
  }

  #find(queue: InputQueue): number {
    const { consumer } = this.#deps;
    const fetchedMs = consumer.caughtUpMs(queue);
    const lookup = this.#lookups.get(queue);
    if (fetchedMs === never || lookup === undefined) return fetchedMs;
    return consumer.position(queue) >= lookup.end ? Math.max(fetchedMs, lookup.sentMs) : fetchedMs;
  }

  /** The consumer's position; -1 if the group has taken the partition away. */
  positionOf(queue: InputQueue): number {
    const { consumer } = this.#deps;
    const isSame = ({ topic, partition }: TopicPartition): boolean =>
      topic === queue.topic && partition === queue.partition;
    return consumer.assignment().some(isSame) ? consumer.position(queue) : -1;
  }

  #lookUp(queue: InputQueue, wantedMs: number): void {
    if (this.#inFlight.has(queue) || (this.#lookups.get(queue)?.sentMs ?? never) >= wantedMs) return;
    const { clock, wake } = this.#deps;
    const sentMs = clock.monotonicMs();
    this.#inFlight.add(queue);
    this.#endOf(queue).then(
      (end) => {
        this.#inFlight.delete(queue);
        this.#lookups.set(queue, { sentMs, end });
        wake();
      },
      // The consumer reports a partition that cannot be read.
      () => this.#inFlight.delete(queue),
    );
  }

  /** Zero for a deleted topic. */
  async #endOf({ topic, partition, source }: InputQueue): Promise<number> {
    const { clock, admin } = this.#deps;
    const isolation = source.isInternal ? "readCommitted" : this.#deps.isolation;
    const listing = admin.listOffsets({ topic, partition, at: "latest", isolation });
    return (await unlessDeleted(clock, admin, topic, listing))?.[0]?.offset ?? 0;
  }

  /** A partition that is caught up lags only by what open transactions hide. */
  unstableRange(queue: InputQueue): UnstableRange | null {
    this.#unstable ??= new Map(
      this.#deps.consumer
        .lag()
        .filter(({ lag }) => lag !== null && lag > 0)
        .map((each) => [topicPartitionKey(each), { from: each.position, to: each.highWatermark! }]),
    );
    return this.#unstable.size === 0 ? null : (this.#unstable.get(topicPartitionKey(queue)) ?? null);
  }
}
