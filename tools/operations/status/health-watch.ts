// shell: the findings of `cluster status` for tools that poll. The caller polls brokers, topics and the
// quorum with a ClusterProbe, as often as it likes. This class adds what changes more slowly.
//
// It leaves out the checks whose cost grows with the cluster's producers: whether leaders serve each of their
// partitions, loading coordinators, and hanging transactions.
import type { Clock } from "../../../base/ports/clock.ts";
import type { QuorumDescription } from "../../../client/admin/quorum.ts";
import { asError } from "../../../client/errors.ts";
import { addressText } from "../../../client/options/connection-options.ts";
import { AddingWatch } from "./adding-watch.ts";
import * as requests from "./broker-requests.ts";
import type { ClusterProbe } from "./cluster-probe.ts";
import type { BrokerReachability } from "./cluster-problems.ts";
import {
  about,
  type ClusterReport,
  type Finding,
  type LogDirState,
  problem,
  type QuorumReport,
  type TopicState,
} from "./cluster-report.ts";
import { findingsOf, isSetAside } from "./findings.ts";
import { isLost } from "./partition-health.ts";
import type { ProbedBroker, ProbedCluster, ProbedTopic } from "./probed-cluster.ts";

export interface Probed {
  readonly cluster: ProbedCluster;
  /** Empty if unknown. */
  readonly topics: readonly ProbedTopic[];
  /** Null if no controller answers; undefined if that is unknown. */
  readonly quorum: QuorumDescription | null | undefined;
}

export interface Health {
  /** The problems, and the notes about single brokers. */
  readonly findings: readonly Finding[];
  readonly topics: readonly TopicState[];
  readonly logDirs: ReadonlyMap<number, readonly LogDirState[]>;
  readonly setAsideIds: readonly number[];
  /** Why a broker did not describe its disks and problems; null if all did. */
  readonly disksFailure: Error | null;
}

const freshMs = 2_000;
const expiredMs = 15_000;
/** How long a member of the quorum may lag. */
const settleMs = 3_000;

/** A cached value that is loaded again once it is stale. */
class Polled<T> {
  failure: Error | null = null;
  readonly #clock: Clock;
  #value: T | undefined;
  #loadedAtMs = Number.NEGATIVE_INFINITY;
  #loading: Promise<void> | null = null;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get value(): T | undefined {
    return this.#clock.monotonicMs() - this.#loadedAtMs < expiredMs ? this.#value : undefined;
  }

  refresh(load: () => Promise<T>): Promise<void> {
    if (this.#clock.monotonicMs() - this.#loadedAtMs < freshMs) return Promise.resolve();
    const end = (value: T | undefined, failure: Error | null): void => {
      this.#value = value;
      this.failure = failure;
      this.#loadedAtMs = this.#clock.monotonicMs();
      this.#loading = null;
    };
    this.#loading ??= load().then(
      (value) => end(value, null),
      (error: unknown) => end(undefined, asError(error)),
    );
    return this.#loading;
  }
}

type Disks = requests.BrokerDisks & { readonly settings: ReadonlyMap<string, string> };

export class HealthWatch {
  readonly #clock: Clock;
  readonly #probe: ClusterProbe;
  #disks = new Map<number, Polled<Disks>>();
  readonly #minIsr: Polled<ReadonlyMap<string, number>>;
  readonly #adding: AddingWatch;
  /** Descriptions of the quorum in the current term, oldest first. At most one is older than `settleMs`. */
  #quorums: { readonly quorum: QuorumDescription; readonly atMs: number }[] = [];

  constructor(clock: Clock, probe: ClusterProbe, adding: AddingWatch = new AddingWatch(clock, probe)) {
    this.#clock = clock;
    this.#probe = probe;
    this.#minIsr = new Polled(clock);
    this.#adding = adding;
  }

  /** Asks for what `health` needs besides its argument. Never rejects. */
  async refresh({ cluster, topics, quorum }: Probed): Promise<void> {
    const probe = this.#probe;
    if (quorum) this.#addQuorum(quorum);
    const ids = cluster.brokers.filter((broker) => !isLost(broker)).map(({ id }) => id);
    this.#disks = new Map(ids.map((id) => [id, this.#disks.get(id) ?? new Polled(this.#clock)]));
    const refreshes = [...this.#disks].map(([id, disks]) => disks.refresh(() => this.#disksOf(id)));
    const lagging = topics
      .filter(({ partitions }) => partitions.some(({ replicas, isr }) => isr.length < replicas.length))
      .map(({ name }) => name);
    if (lagging.length > 0)
      refreshes.push(
        this.#minIsr.refresh(() => probe.onAnyBroker("settings", (one) => requests.minIsrOf(one, lagging))),
        this.#adding.refresh(topics),
      );
    await Promise.all(refreshes);
  }

  health(probed: Probed): Health {
    const { unreachable } = probed.cluster;
    const report = this.#report(probed);
    const findings =
      unreachable === null
        ? findingsOf(report, (args) => `ottla ${args}`)
        : [about("silence")(problem(`the cluster does not answer. ${unreachable.replace(/\.$/, "")}`))];
    const described = report.reports.filter(({ logDirs }) => logDirs.length > 0);
    return {
      findings: findings.filter((one) => one.kind !== "note" || one.about === "broker"),
      topics: report.topics,
      logDirs: new Map(described.map(({ id, logDirs }) => [id, logDirs])),
      setAsideIds: report.brokers.map(({ id }) => id).filter((id) => isSetAside(report, id)),
      disksFailure: [...this.#disks.values()].find(({ failure }) => failure !== null)?.failure ?? null,
    };
  }

  #disksOf(id: number): Promise<Disks> {
    return this.#probe.onBroker(id, "disks", async (connection) => ({
      ...(await requests.disksOf(connection)),
      // They only refine when a disk counts as full, and need a permission of their own.
      settings: await requests.settingsOf(connection, id).catch(() => new Map<string, string>()),
    }));
  }

  #addQuorum(quorum: QuorumDescription): void {
    const last = this.#quorums.at(-1)?.quorum;
    if (quorum === last) return;
    const atMs = this.#clock.monotonicMs();
    // A new leader reports times from a different clock, so the comparison starts again.
    const all = [...(quorum.leaderEpoch === last?.leaderEpoch ? this.#quorums : []), { quorum, atMs }];
    const settled = all.findLastIndex((one) => atMs - one.atMs >= settleMs);
    this.#quorums = all.slice(Math.max(0, settled));
  }

  #quorumReport(): QuorumReport | null {
    const [first] = this.#quorums;
    const latest = this.#quorums.at(-1);
    if (first === undefined || latest === undefined || latest.atMs - first.atMs < settleMs) return null;
    return { first: first.quorum, latest: latest.quorum };
  }

  #report({ cluster, topics, quorum }: Probed): ClusterReport {
    const disksOf = (id: number): Disks | undefined => this.#disks.get(id)?.value;
    const responsive = cluster.brokers.filter((broker) => !isLost(broker));
    const unchecked = { loading: [], levels: null, isCutOff: false, refused: [] };
    return {
      clusterId: cluster.clusterId ?? "",
      brokers: cluster.brokers.map(reachabilityOf),
      controller: quorum === null ? "none" : (quorum?.leaderId ?? "unknown"),
      strangers: [],
      reports: responsive
        .filter(({ state }) => state === "up")
        .map(({ id }) => {
          const { logDirs = [], settings = new Map() } = disksOf(id) ?? {};
          return { id, logDirs, settings, ...unchecked };
        }),
      reportedProblems: new Map(responsive.map(({ id }) => [id, disksOf(id)?.problems ?? []])),
      quorum: quorum ? this.#quorumReport() : null,
      topics: topics.map((topic) => this.#topicState(topic)),
      hanging: [],
      failedChecks: [],
    };
  }

  #topicState({ name: topic, isInternal, partitions }: ProbedTopic): TopicState {
    return {
      name: topic,
      isInternal,
      minIsr: this.#minIsr.value?.get(topic) ?? 1,
      partitions: partitions.map(({ partition, leader, replicas, isr }) => {
        const adding = this.#adding.adding(topic, { partition, replicas, isr });
        return { topic, partition, leader, replicas, isr, adding };
      }),
    };
  }
}

function reachabilityOf({ id, host, port, rack, state, reason }: ProbedBroker): BrokerReachability {
  const endpoint = { host, port };
  const noAnswer = state === "silent" ? "it may be paused, overloaded or cut off from here" : reason;
  const isFenced = state === "fenced";
  return { id, endpoint, address: addressText(endpoint), rack, isFenced, noAnswer, fault: null };
}
