// adapter: polls the sources of the overview, each on its own, and hands what they have to overview.ts.

import type { TopicDescription } from "../../../client/index.ts";
import * as ask from "../../../client/operations/status/broker-questions.ts";
import type { BrokerDisks } from "../../../client/operations/status/findings.ts";
import type { ConsoleContext } from "../context.ts";
import type { DevBroker } from "../dev-controls.ts";
import type { Problem } from "../problem.ts";
import { type Reading, Source } from "../source.ts";
import { BrokerLoads } from "./broker-loads.ts";
import { ClusterState } from "./cluster-state.ts";
import { isOtherCluster, otherCluster } from "./dev-identity.ts";
import { current, glance, sourcesFor } from "./glance.ts";
import { type Health, healthOf } from "./health.ts";
import {
  allBrokers,
  type BrokerRow,
  isLost,
  partitionHealth,
  type QuorumView,
  quorumView,
  replicaCounts,
} from "./overview.ts";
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

const disksMs = 5_000;
const controllerMs = 2_000;

export class OverviewWatch {
  readonly #context: ConsoleContext;
  readonly #state: ClusterState;
  readonly #disks = new Map<number, Source<BrokerDisks>>();
  /** Topics with a replica that is out of sync. Only they need the next two sources. */
  #lagging: readonly string[] = [];
  readonly #minIsr = new Source(() =>
    this.#state.probe.askAny("settings", (one) => ask.minIsrOf(one, this.#lagging)),
  );
  readonly #adding = new Source(() =>
    this.#state.probe.askAny("reassignments", (one) => ask.reassignmentsAt(one, controllerMs)),
  );

  constructor(context: ConsoleContext) {
    this.#context = context;
    this.#state = context.shared(ClusterState);
  }

  async read(): Promise<Reading<Overview>> {
    const state = this.#state;
    const { data: cluster, ageMs, problem } = await state.brokers.read();
    const answering = cluster.brokers.filter((broker) => !isLost(broker)).map(({ id }) => id);
    const [{ topics, minIsr, adding }, quorumGlance, loads, diskGlances] = await Promise.all([
      this.#partitions(),
      glance(state.quorum),
      this.#context.shared(BrokerLoads).read(),
      Promise.all(sourcesFor(this.#disks, answering, (id) => this.#disksOf(id)).map(glance)),
    ]);
    const { clusterId, unreachable } = cluster;
    const described = unreachable === null ? current(topics) : undefined;
    const found = unreachable === null ? current(quorumGlance) : undefined;
    const quorum = found && quorumView(found);
    const disks = diskGlances.flatMap((one) => current(one, 3 * disksMs) ?? []);
    const replicas = described && replicaCounts(described);
    const brokers = allBrokers(cluster, topics.data ?? [], this.#devBrokers()).map((broker): BrokerRow => {
      const last = loads.byId.get(broker.id);
      const load = last && (broker.state !== "down" || current(last)) ? last : undefined;
      const none = replicas === undefined ? null : 0;
      return {
        ...broker,
        ...(replicas?.get(broker.id) ?? { leaders: none, replicas: none, outOfSync: none }),
        isController: broker.id === quorum?.leaderId,
        load: load?.data ?? null,
        loadAgeMs: load === undefined || (current(load) && !isLost(broker)) ? null : load.ageMs,
        logDirs: disks.find(({ id }) => id === broker.id)?.logDirs ?? null,
      };
    });
    const lostIds = brokers.filter(isLost).map(({ id }) => id);
    const health = described ? partitionHealth({ topics: described, lostIds, minIsr, adding }) : null;
    const data: Overview = {
      clusterId,
      troubles: troublesOf({ unreachable, brokers, quorum, health, disks }),
      brokers,
      quorum: quorum === null ? "none" : (quorum ?? "unknown"),
      counts: health && {
        ...sizesOf(described!),
        offline: health.offline.length,
        underReplicated: health.underReplicated.length,
        notPreferred: health.notPreferred,
      },
      problems: {
        topics: unreachable === null ? topics.problem : null,
        quorum: quorumGlance.problem,
        metrics: brokers.some((one) => one.state === "up" && one.load === null) ? loads.problem : null,
        disks: diskGlances.find((one) => one.problem !== null)?.problem ?? null,
      },
    };
    return { data, ageMs, problem };
  }

  /** Asks only for the brokers and the quorum, so every page can poll it. */
  async health(): Promise<Health> {
    const state = this.#state;
    const [{ data: cluster }, quorum] = await Promise.all([state.brokers.read(), glance(state.quorum)]);
    const { clusterId, unreachable } = cluster;
    if (unreachable === null && isOtherCluster(this.#context, clusterId)) {
      const banner = { title: "This is not the dev cluster.", text: otherCluster };
      return { banner, isStalled: false, lostIds: [] };
    }
    const brokers = allBrokers(cluster, [], this.#devBrokers());
    return healthOf({ unreachable, brokers, lacksController: current(quorum) === null });
  }

  async #partitions() {
    const topics = await glance(this.#state.topics);
    this.#lagging = (topics.data ?? [])
      .filter(({ partitions }) => partitions.some(({ replicas, isr }) => isr.length < replicas.length))
      .map(({ name }) => name);
    if (this.#lagging.length === 0) return { topics, minIsr: undefined, adding: undefined };
    const [minIsr, adding] = await Promise.all([glance(this.#minIsr), glance(this.#adding)]);
    return { topics, minIsr: minIsr.data, adding: current(adding) };
  }

  #disksOf(id: number): Source<BrokerDisks> {
    const load = (): Promise<BrokerDisks> =>
      this.#state.probe.askBroker(id, "disks", async (connection) => ({
        id,
        logDirs: await ask.logDirsOf(connection),
        // They only refine when a disk counts as full, and need a permission of their own.
        settings: await ask.settingsOf(connection, id).catch(() => new Map<string, string>()),
      }));
    return new Source(load, disksMs);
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

function sizesOf(all: readonly TopicDescription[]) {
  const internalTopics = all.filter(({ isInternal }) => isInternal).length;
  const partitions = all.reduce((sum, topic) => sum + topic.partitions.length, 0);
  return { topics: all.length - internalTopics, internalTopics, partitions };
}
