// Samples the cluster's traffic: from the brokers' metrics, or from the growth of the end offsets if
// a broker has none.
import { endOffsetsOf } from "../../../operations/status/broker-requests.ts";
import type { ConsoleContext } from "../context.ts";
import { type Reading, Source } from "../source.ts";
import { BrokerLoads, rateSpanMaxMs, sampleMs } from "./broker-loads.ts";
import { ClusterState } from "./cluster-state.ts";
import { current } from "./peek.ts";
import {
  type EndOffsets,
  type Rates,
  recordsPerSecond,
  type TrafficPoint,
  total,
  unknownRates,
  withPoint,
} from "./traffic-history.ts";

export interface Traffic {
  /** Offsets give only the records written. "none": no metrics, and too many partitions for offsets. */
  readonly origin: "metrics" | "offsets" | "none";
  /** Oldest first; never empty. */
  readonly points: readonly TrafficPoint[];
}

const partitionsMax = 20_000;
/** A page that has asked since then is still open, and no sample may keep it waiting for a slow listener. */
const idleMs = 4_000;

export class TrafficWatch {
  readonly #source = new Source(() => this.#sample(), sampleMs);
  readonly #state: ClusterState;
  readonly #loads: BrokerLoads;
  #origin: Traffic["origin"] = "metrics";
  #points: readonly TrafficPoint[] = [];
  #offsets: EndOffsets | null = null;
  #watchedMs = Number.NEGATIVE_INFINITY;

  constructor(context: ConsoleContext) {
    this.#state = context.shared(ClusterState);
    this.#loads = context.shared(BrokerLoads);
  }

  /** For a page. */
  read(): Promise<Reading<Traffic>> {
    this.#watchedMs = performance.now();
    return this.#source.read();
  }

  /** Takes a sample, unless a page has just caused one. */
  record(): Promise<unknown> {
    return this.#source.readFresh();
  }

  async #sample(): Promise<Traffic> {
    const rates = await this.#rates();
    this.#points = withPoint(this.#points, { atMs: Date.now(), ...rates });
    return { origin: this.#origin, points: this.#points };
  }

  async #rates(): Promise<Rates> {
    const [{ data }, { byId, isPending }] = await Promise.all([
      this.#state.brokers.readFresh(),
      this.#loads.read({ isIdle: performance.now() - this.#watchedMs > idleMs }),
    ]);
    const upIds = data.brokers.filter(({ state }) => state === "up").map(({ id }) => id);
    if (upIds.length === 0 || isPending) return unknownRates;
    if (!upIds.every((id) => byId.has(id))) {
      this.#origin = "offsets";
      // A leader that is moving or silent leaves a gap in the chart.
      return { ...unknownRates, inRecords: await this.#growth(upIds).catch(() => null) };
    }
    this.#origin = "metrics";
    const loads = upIds.map((id) => current(byId.get(id)!));
    return {
      inBytes: total(loads.map((load) => load?.inBytesPerSecond)),
      outBytes: total(loads.map((load) => load?.outBytesPerSecond)),
      inRecords: total(loads.map((load) => load?.inRecordsPerSecond)),
    };
  }

  async #growth(upIds: readonly number[]): Promise<number | null> {
    const { data: topics } = await this.#state.topics.read();
    const partitions = topics.flatMap(({ name: topic, partitions }) =>
      partitions.map(({ partition, leader }) => ({ topic, partition, leader })),
    );
    if (partitions.length > partitionsMax) {
      this.#origin = "none";
      return null;
    }
    const requests = [...Map.groupBy(partitions, ({ leader }) => leader)]
      .filter(([id]) => upIds.includes(id))
      .map(([id, led]) => this.#state.probe.onBroker(id, "offsets", (one) => endOffsetsOf(one, led)));
    const ids = new Map(topics.map(({ name, topicId }) => [name, topicId]));
    const rows = (await Promise.all(requests)).flat();
    const ends = new Map(
      rows.map((row) => [`${ids.get(row.topic)} ${row.topic} ${row.partition}`, row.offset]),
    );
    const before = this.#offsets;
    const now = { atMs: performance.now(), ends };
    this.#offsets = now;
    return before && now.atMs - before.atMs <= rateSpanMaxMs ? recordsPerSecond(before, now) : null;
  }
}
