// core: samples the keys of the records that reach a store, and warns if equal keys would not meet there.
import { murmur2, parseJson, type RecordList } from "../../client/core.ts";
import { isChangedBySchema } from "../dsl/codec-types.ts";
import { groupsOf } from "../plan/partitions.ts";
import type { Plan } from "../plan/plan.ts";
import { nextSample, PropertyOrders } from "../state/property-orders.ts";
import type { RawRecord } from "../task/input-queue.ts";
import type { SourceSpec } from "../topology/operator.ts";

interface SampledTopic {
  readonly source: SourceSpec;
  readonly partitions: number;
  /** The operator in which its records meet others. */
  readonly label: string;
  /** True if those come from other topics too. */
  readonly isCopartitioned: boolean;
  /** Shared by the topics that meet. */
  readonly orders: PropertyOrders;
  /** By partition, how many records have arrived, and which one is sampled next. */
  readonly counts: Map<number, { seen: number; next: number }>;
}

export class KeySampler {
  readonly #topics = new Map<string, SampledTopic>();
  readonly #warn: (text: string) => void;

  constructor({ subTopologies }: Plan, warn: (text: string) => void) {
    this.#warn = warn;
    for (const subTopology of subTopologies) {
      for (const { sources, operators } of groupsOf(subTopology)) {
        if (operators.length === 0) continue;
        const topics = [...subTopology.topics].filter(([, { source }]) => sources.has(source));
        // The responses of a foreign-key join are sent to wherever their left entry is.
        const placed = topics.filter(([, { source }]) => source.carriesUpdates !== true);
        const { label } = operators[0]!;
        const shared = { label, isCopartitioned: placed.length > 1, orders: new PropertyOrders() };
        for (const [name, topic] of topics)
          this.#topics.set(name, { ...topic, ...shared, counts: new Map() });
      }
    }
  }

  sample(name: string, partition: number, records: RecordList<RawRecord>): void {
    const topic = this.#topics.get(name);
    if (topic === undefined) return;
    const count = topic.counts.get(partition) ?? { seen: 0, next: 0 };
    topic.counts.set(partition, count);
    for (; count.next < count.seen + records.length; count.next = nextSample(count.next)) {
      const { key } = records.at(count.next - count.seen)!;
      if (key !== null) this.#check(name, partition, topic, key);
    }
    count.seen += records.length;
  }

  #check(name: string, partition: number, topic: SampledTopic, key: Uint8Array): void {
    const { source, partitions, label } = topic;
    const isPlacedByOthers = !source.isInternal && partitions > 1;
    const remedy = 'send its records through .repartition("...")';
    if (isPlacedByOthers && topic.isCopartitioned && (murmur2(key) & 0x7fffffff) % partitions !== partition) {
      const text = `${label}: ${name} has keys in other partitions than Kafka's default partitioner chooses`;
      this.#warn(`${text}, so they miss equal keys of other topics unless those are placed alike; ${remedy}`);
    }
    if (!/^json( or null)?$/.test(source.key.name)) return;
    try {
      const conflict = topic.orders.conflictOf(parseJson(key));
      if (conflict !== null) this.#warn(`${label}: ${conflict}`);
      if (!isPlacedByOthers || !isChangedBySchema(source.key, key)) return;
      const text = `${label}: the schema of ${name} changes keys, which stay in their original partitions`;
      this.#warn(`${text}, so equal keys may not meet; ${remedy}`);
    } catch {
      // The task reports keys that cannot be decoded.
    }
  }
}
