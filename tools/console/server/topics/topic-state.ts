// What the pages poll about single topics, and about the topics in view.
import type { ConfigEntry, ConfigSubject, TopicDescription } from "../../../../client/index.ts";
import { laggingReplicas } from "../../../operations/status/partition-health.ts";
import { type TierTotals, tierTotals, wholeBytes } from "../../../operations/status/tier-totals.ts";
import type { Survey } from "../../../operations/survey/survey.ts";
import type { PartitionLog, TopicLogs } from "../../../operations/survey/topic-logs.ts";
import { ClusterState, type WithAdding } from "../cluster/cluster-state.ts";
import type { ConsoleContext } from "../context.ts";
import { ProblemError } from "../problem.ts";
import { Sources } from "../source.ts";
import type { TopicOwner } from "./owner-evidence.ts";
import type { OwnedTopic } from "./owners.ts";
import { Recent, rateOf } from "./recent.ts";
import { SharedClients } from "./shared-clients.ts";

export interface TopicRow {
  readonly name: string;
  readonly topicId: string;
  readonly isInternal: boolean;
  /** Set for an internal topic of Connect, Streams or a schema registry. */
  readonly owner: TopicOwner | null;
  readonly partitions: number;
  readonly replicas: number;
  readonly offline: number;
  readonly underReplicated: number;
}

/** A total is null unless every partition has reported its part. */
export interface TopicFigures {
  readonly name: string;
  readonly topicId: string;
  /** Of one replica, including what is only remote. */
  readonly sizeBytes: number | null;
  /** Only for a tiered topic. */
  readonly tiering?: { readonly isReadOnly: boolean; readonly totals: TierTotals | null };
  /** Between the first and the end offsets. Compaction and transactions leave fewer records than that. */
  readonly offsets: number | null;
  readonly perSecond: number | null;
  readonly cleanup: string | null;
}

export function rowOf({ name, topicId, isInternal, owner, partitions }: WithAdding<OwnedTopic>): TopicRow {
  const led = partitions.filter(({ leader }) => leader >= 0);
  return {
    name,
    topicId,
    isInternal,
    owner,
    partitions: partitions.length,
    // The minimum, because a partition that is being reassigned has extra replicas.
    replicas: partitions.reduce(
      (least, one) => Math.min(least, one.replicas.length),
      partitions[0]?.replicas.length ?? 0,
    ),
    offline: partitions.length - led.length,
    underReplicated: led.filter((one) => laggingReplicas(one).length > 0).length,
  };
}

function sum({ partitions }: TopicLogs, field: "start" | "end" | "sizeBytes"): number | null {
  const isKnown = partitions.every((log) => log[field] !== null);
  return isKnown ? partitions.reduce((total, log) => total + log[field]!, 0) : null;
}

function sizesOf(topic: TopicLogs): Pick<TopicFigures, "sizeBytes" | "tiering"> {
  const tiers = topic.partitions.flatMap(({ tier }) => tier ?? []);
  if (tiers.length === 0) return { sizeBytes: sum(topic, "sizeBytes") };
  const totals = tiers.length === topic.partitions.length ? tierTotals(tiers) : null;
  return {
    sizeBytes: totals && tiers.reduce((total, tier) => total + wholeBytes(tier), 0),
    tiering: { isReadOnly: tiers.some(({ state }) => state === "read-only"), totals },
  };
}

const rateLimits = { stepMs: 1_000, samplesMax: 12, ageMaxMs: 10_000, keysMax: 20_000 };

export class TopicState {
  readonly descriptions: Sources<TopicDescription>;
  /** The key is a JSON ConfigSubject. */
  readonly settings: Sources<ConfigEntry[]>;
  /** The key is a JSON list of topics, or null for all. */
  readonly figures = new Sources(async (key) => {
    const names = JSON.parse(key) ?? (await this.#cluster.topics.read()).data.map(({ name }) => name);
    return (await this.#measure(names)).map(({ figures }) => figures);
  });
  readonly logs = new Sources(async (name) => {
    const [found] = await this.#measure([name]);
    if (found === undefined) throw new ProblemError("missing", `Topic ${name} is gone, or access is denied.`);
    return { ...found.figures, partitions: found.partitions };
  });
  readonly #ends = new Recent(rateLimits);
  readonly #survey: Survey;
  readonly #cluster: ClusterState;

  constructor(context: ConsoleContext) {
    const { admin } = context;
    this.#cluster = context.shared(ClusterState);
    this.#survey = context.shared(SharedClients).survey;
    this.descriptions = new Sources(async (name) => (await admin.describeTopics([name]))[0]!);
    this.settings = new Sources(async (key) => {
      const [found] = await admin.describeConfigs([JSON.parse(key) as ConfigSubject], {
        documentation: true,
      });
      return found!.configs.map((one) => (one.isSensitive ? { ...one, value: null } : one));
    });
  }

  outdate(): void {
    for (const source of [this.descriptions, this.settings, this.figures, this.logs]) source.outdate();
  }

  async #measure(names: string[]): Promise<{ figures: TopicFigures; partitions: readonly PartitionLog[] }[]> {
    const [logs, policies] = await Promise.all([
      this.#survey.logs(names, { withSizes: true }),
      this.#survey.topicSetting(names, "cleanup.policy").catch(() => null),
    ]);
    const atMs = performance.now();
    this.#ends.expire(atMs);
    return [...logs].flatMap(([name, topic]) => {
      if (topic instanceof Error) return [];
      const { topicId, partitions } = topic;
      const start = sum(topic, "start");
      const end = sum(topic, "end");
      const figures = {
        name,
        topicId,
        ...sizesOf(topic),
        offsets: start === null || end === null ? null : end - start,
        perSecond: rateOf(this.#ends.record(`${name} ${topicId}`, { atMs, value: end })),
        cleanup: policies?.get(name) ?? null,
      };
      return [{ figures, partitions }];
    });
  }
}
