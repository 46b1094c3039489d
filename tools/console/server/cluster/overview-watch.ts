// Polls the sources of the overview, each on its own, and hands what they have to overview.ts.

import { realClientEnv } from "../../../../base/real/client-env.ts";
import { pause } from "../../../../base/real/pause.ts";
import { HealthWatch } from "../../../operations/status/health-watch.ts";
import { isLost } from "../../../operations/status/partition-health.ts";
import type { ConsoleContext } from "../context.ts";
import type { DevBroker } from "../options.ts";
import { type Problem, problemOf } from "../problem.ts";
import type { Reading } from "../source.ts";
import { TopicOwners } from "../topics/owners.ts";
import { BrokerLoads } from "./broker-loads.ts";
import { ClusterState } from "./cluster-state.ts";
import { isOtherCluster, otherCluster } from "./dev-identity.ts";
import { type Health, healthOf } from "./health.ts";
import {
  allBrokers,
  type BrokerRow,
  partitionCounts,
  type QuorumView,
  quorumView,
  replicaCounts,
} from "./overview.ts";
import { current, peek } from "./peek.ts";
import { type Trouble, troublesOf } from "./troubles.ts";

export interface Overview {
  readonly clusterId: string | null;
  readonly troubles: readonly Trouble[];
  readonly brokers: readonly BrokerRow[];
  readonly quorum: QuorumView | "none" | "unknown";
  /** Null without current metadata. Only `topics` leaves out internal topics. */
  readonly counts: {
    readonly topics: number;
    readonly internalTopics: number;
    readonly partitions: number;
    readonly offline: number;
    readonly underReplicated: number;
    readonly notPreferred: number;
  } | null;
  /** Why a part is missing. */
  readonly problems: Readonly<Record<"topics" | "quorum" | "metrics" | "disks", Problem | null>>;
}

/** How long a page waits for the brokers' own reports. */
const reportsMs = 250;

export class OverviewWatch {
  readonly #context: ConsoleContext;
  readonly #state: ClusterState;
  readonly #health: HealthWatch;

  constructor(context: ConsoleContext) {
    this.#context = context;
    this.#state = context.shared(ClusterState);
    this.#health = new HealthWatch(realClientEnv().clock, this.#state.probe, this.#state.adding);
  }

  async read(): Promise<Reading<Overview>> {
    const state = this.#state;
    const { data: cluster, ageMs, problem } = await state.brokers.read();
    const [topics, peekedQuorum, loads, owned] = await Promise.all([
      peek(state.topics),
      peek(state.quorum),
      this.#context.shared(BrokerLoads).read(),
      this.#context.shared(TopicOwners).names(),
    ]);
    const { clusterId, unreachable } = cluster;
    const described = unreachable === null ? current(topics) : undefined;
    const found = unreachable === null ? current(peekedQuorum) : undefined;
    const quorum = found && quorumView(found);
    const probed = { cluster, topics: described ?? [], quorum: found };
    await Promise.race([this.#health.refresh(probed), pause(reportsMs)]);
    const health = this.#health.health(probed);
    const replicas = described && replicaCounts(health.topics);
    const brokers = allBrokers(cluster, topics.data ?? [], this.#devBrokers()).map((broker): BrokerRow => {
      const last = loads.byId.get(broker.id);
      const load = last && (broker.state !== "down" || current(last)) ? last : undefined;
      const none = replicas === undefined ? null : 0;
      return {
        ...broker,
        ...(replicas?.get(broker.id) ?? { leaders: none, replicas: none, outOfSync: none }),
        isController: broker.id === quorum?.leaderId,
        isSetAside: health.setAsideIds.includes(broker.id),
        load: load?.data ?? null,
        loadAgeMs: load === undefined || (current(load) && !isLost(broker)) ? null : load.ageMs,
        logDirs: health.logDirs.get(broker.id) ?? null,
      };
    });
    const lostIds = brokers.filter(isLost).map(({ id }) => id);
    const marked = health.topics.map((one) => (owned.has(one.name) ? { ...one, isInternal: true } : one));
    const data: Overview = {
      clusterId,
      troubles: troublesOf(health.findings, brokers),
      brokers,
      quorum: quorum === null ? "none" : (quorum ?? "unknown"),
      counts: described ? partitionCounts(marked, lostIds) : null,
      problems: {
        topics: unreachable === null ? topics.problem : null,
        quorum: peekedQuorum.problem,
        metrics: brokers.some((one) => one.state === "up" && one.load === null) ? loads.problem : null,
        disks: health.disksFailure && problemOf(health.disksFailure),
      },
    };
    return { data, ageMs, problem };
  }

  /** Asks only for the brokers and the quorum, so every page can poll it. */
  async health(): Promise<Health> {
    const state = this.#state;
    const [{ data: cluster }, quorum] = await Promise.all([state.brokers.read(), peek(state.quorum)]);
    const { clusterId, unreachable } = cluster;
    if (unreachable === null && isOtherCluster(this.#context, clusterId)) {
      const banner = { title: "This is not the dev cluster.", text: otherCluster };
      return { banner, isStalled: false, lostIds: [] };
    }
    const brokers = allBrokers(cluster, [], this.#devBrokers());
    return healthOf({ unreachable, brokers, lacksController: current(quorum) === null });
  }

  #devBrokers(): DevBroker[] {
    try {
      return this.#context.options.dev?.brokers() ?? [];
    } catch {
      // The cluster's folder has been removed. The brokers that were seen stay listed.
      return [];
    }
  }
}
