// shell: measures the lag of the groups that this broker coordinates, when its metrics are scraped.
import { InvariantError } from "../../base/assert.ts";
import type { Clock } from "../../base/ports/clock.ts";
import type { Log } from "../../base/ports/log.ts";
import type { Metrics } from "../../base/ports/metrics.ts";
import { sleep, withTimeout } from "../../base/with-timeout.ts";
import type { GroupImage } from "../../cluster/coordinator/state/group-image.ts";
import type { MetadataImage } from "../../cluster/metadata/image.ts";
import type { PeerCaller } from "../../proto/peer/peer-api.ts";
import { type FirstEnds, type LagSeries, LagSurvey, type SurveyedPartition } from "./lag-survey.ts";

/** The least time between two measurements, however many scrapers there are. */
const pauseMs = 2_000;
/** A scrape takes a result of this age without waiting, so tools that poll every second never wait. */
const freshMs = 5_000;
/** Then a scrape takes the previous result. The preStop hook of the 0.4 chart gives up after 2 s. */
const waitMsMax = 1_500;
/** An older result is not shown. */
const staleMs = 150_000;
const timeoutMs = 1_000;
/** How many replicas of a partition are asked, one after the other. */
const attemptsMax = 3;
const turnMs = 5;

const gauges: readonly (readonly [keyof LagSeries, name: string, help: string])[] = [
  ["partitions", "kafka_consumergroup_lag", "Records that a group has not committed yet"],
  ["members", "kafka_consumergroup_members", "Members of a group"],
  ["records", "ottla_groups_lag_records", "Lag of a group in all its partitions"],
  ["seconds", "ottla_groups_lag_seconds", "How long a group's oldest uncommitted record has waited"],
  ["unknown", "ottla_groups_lag_unknown_partitions", "Partitions of a group whose lag is unknown"],
  [
    "omitted",
    "ottla_groups_lag_omitted_partitions",
    "Partitions of a group that have no series in kafka_consumergroup_lag",
  ],
];

export interface GroupLagsDeps {
  readonly nodeId: number;
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics: Metrics;
  readonly groups: { committedGroups(): Iterable<GroupImage> };
  image(): MetadataImage;
  connect(nodeId: number): Pick<PeerCaller, "partitionLags">;
}

export class GroupLags {
  readonly #deps: GroupLagsDeps;
  #series: LagSeries | null = null;
  #firstEnds: FirstEnds = new Map();
  #measuredMs = Number.NEGATIVE_INFINITY;
  #measuring: Promise<void> | null = null;

  constructor(deps: GroupLagsDeps) {
    this.#deps = deps;
    for (const [key, name, help] of gauges) {
      const labels = key === "partitions" ? ["consumergroup", "topic", "partition"] : ["consumergroup"];
      deps.metrics.observed(name, help, labels, () => this.#series?.[key] ?? []);
    }
  }

  /** Resolves when the gauges are recent, or after `waitMsMax`. */
  async refresh(): Promise<void> {
    const ageMs = this.#deps.clock.monotonicMs() - this.#measuredMs;
    if (ageMs < pauseMs) return;
    this.#measuring ??= this.#measure().finally(() => {
      this.#measuring = null;
    });
    if (ageMs > staleMs) this.#series = null;
    if (ageMs > freshMs) await withTimeout(this.#deps.clock, waitMsMax, this.#measuring);
  }

  async #measure(): Promise<void> {
    const { clock, groups, nodeId } = this.#deps;
    const survey = new LagSurvey(this.#deps.image(), nodeId, this.#firstEnds);
    await this.#inTurns([...groups.committedGroups()], (group) => survey.add(group));
    for (let attempt = 0; attempt < attemptsMax; attempt++)
      await Promise.all([...survey.nextQueries()].map(([id, partitions]) => this.#ask(id, partitions)));
    await this.#inTurns(survey.groups, (group) => survey.report(group));
    this.#series = survey.series;
    this.#firstEnds = survey.firstEnds;
    this.#measuredMs = clock.monotonicMs();
  }

  async #ask(nodeId: number, asked: readonly SurveyedPartition[]): Promise<void> {
    const partitions = asked.map(({ topicId, partition, offsets }) => ({
      topicId,
      partition,
      offsets: [...offsets.keys()],
    }));
    try {
      const response = await this.#deps.connect(nodeId).partitionLags({ partitions }, { timeoutMs });
      for (const [index, one] of response.partitions.entries())
        if (one.highWatermark >= 0) asked[index]!.response = one;
    } catch (error) {
      if (error instanceof InvariantError) throw error;
      // The broker is down, or its release lacks this call.
      this.#deps.log.debug({ nodeId, error: String(error) }, "a broker did not report its partitions' ends");
    }
  }

  async #inTurns<Item>(items: readonly Item[], visit: (item: Item) => void): Promise<void> {
    const { clock } = this.#deps;
    let startedMs = clock.monotonicMs();
    for (const item of items) {
      visit(item);
      if (clock.monotonicMs() - startedMs < turnMs) continue;
      await sleep(clock, 0);
      startedMs = clock.monotonicMs();
    }
  }
}
