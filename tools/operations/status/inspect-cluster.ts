// shell: the entry point of the status check. It gathers a report, which findings.ts turns into problems and
// notes. All brokers are asked about themselves in parallel (broker-requests.ts). Topics are read from the
// broker with the newest metadata among those that reach the controller, because a broker that is cut off
// still describes the cluster as it last saw it.

import type { ClientEnv } from "../../../base/ports/env.ts";
import { sleep, withTimeout } from "../../../base/with-timeout.ts";
import { AdminClient } from "../../../client/admin/admin.ts";
import type { QuorumDescription } from "../../../client/admin/quorum.ts";
import { Connection } from "../../../client/connection/connection.ts";
import { asError, hasClientCode } from "../../../client/errors.ts";
import { withSchemeOf } from "../../../client/options/address-scheme.ts";
import {
  type ConnectionConfig,
  parseBootstrap,
  readConnection,
} from "../../../client/options/connection-options.ts";
import type { TopicPartition } from "../../../client/topic-partition.ts";
import { BrokerError } from "../../../proto/errors.ts";
import { apis } from "../../../proto/kafka/apis.ts";
import { type MirrorSummary, summaryOf } from "../mirror/summary.ts";
import * as requests from "./broker-requests.ts";
import type { BrokerReachability, ClusterReachability } from "./cluster-problems.ts";
import {
  type BrokerReport,
  type ClusterReport,
  type CommandLine,
  type FailedCheck,
  type Finding,
  isUp,
  problem,
  type QuorumReport,
  type ReportedProblem,
  type TopicState,
} from "./cluster-report.ts";
import { findingsOf } from "./findings.ts";
import { missingVotersText } from "./missing-voters.ts";
import { awaitedMembers } from "./quorum-findings.ts";
import { checkReachability, controllerMs } from "./reachability.ts";
import { type PartitionTier, type TieringSummary, tieringSummary } from "./tier-totals.ts";

const timeouts = { connectTimeoutMs: 3_000, requestTimeoutMs: 10_000 };
/** How long a state that is normal for a moment may last: a lagging voter, a coordinator that loads. */
const settleMs = 3_000;
const pollMs = 100;
/** Kafka's default for transaction.max.timeout.ms. */
const transactionTimeoutMaxMs = 900_000;

export interface ClusterStatus {
  readonly report: ClusterReport;
  readonly findings: readonly Finding[];
  /** Their problems are not findings, because they must not hold up a rolling restart. */
  readonly mirrors: MirrorSummary | null;
  readonly tiering: TieringSummary | null;
}

/**
 * Inspects the cluster, and does so again for a while if the only problems are transient ones. Within
 * `waitMs`, any problem may pass: a broker that has not started yet looks like one that is down.
 */
export async function clusterStatus(
  env: ClientEnv,
  config: ConnectionConfig,
  options: { readonly command: CommandLine; readonly waitMs?: number },
): Promise<ClusterStatus> {
  const startMs = env.clock.monotonicMs();
  for (;;) {
    const { mirrors, tiering, queues, ...report } = await new Inspection(
      env,
      config,
      await checkReachability(env, config),
    ).run();
    const findings = findingsOf(report, options.command);
    const kinds = new Set(findings.map(({ kind }) => kind));
    // A broker that has just started lists no brokers until it has read the metadata.
    const isStarting = report.brokers.length === 0;
    const mayPass = isStarting || (kinds.has("transient") && !kinds.has("problem"));
    const startingMs = isStarting && options.waitMs === undefined ? timeouts.requestTimeoutMs : 0;
    const limitMs = Math.max(mayPass ? settleMs : 0, startingMs, options.waitMs ?? 0);
    const isHealthy = !mayPass && !kinds.has("problem");
    if (isHealthy || env.clock.monotonicMs() - startMs >= limitMs) {
      const voters = isStarting ? await missingVotersText(env, config) : [];
      // A stuck queue must not hold up a rolling restart.
      const notes = queues.map((text): Finding => ({ kind: "note", text }));
      return { report, mirrors, tiering, findings: [...findings, ...voters.map(problem), ...notes] };
    }
    await sleep(env.clock, 3 * pollMs);
  }
}

const queuesMs = 2_000;

interface Visit {
  readonly connection: Connection;
  readonly report: Omit<BrokerReport, "refused">;
  /** The quorum as described through this broker. */
  readonly quorum: QuorumDescription | null;
  readonly applied: number;
}

class Inspection {
  readonly #env: ClientEnv;
  readonly #config: ConnectionConfig;
  readonly #reachability: ClusterReachability;
  readonly #failedChecks: FailedCheck[] = [];
  readonly #reportedProblems = new Map<number, readonly ReportedProblem[]>();
  readonly #tiers = new Map<number, readonly PartitionTier[]>();
  readonly #opened: Promise<Connection>[] = [];

  constructor(env: ClientEnv, config: ConnectionConfig, reachability: ClusterReachability) {
    this.#env = env;
    this.#config = { ...timeouts, ...config };
    this.#reachability = reachability;
  }

  async run(): Promise<ClusterReport & Pick<ClusterStatus, "mirrors" | "tiering"> & { queues: string[] }> {
    try {
      const responsive = this.#reachability.brokers.filter(({ noAnswer }) => noAnswer === null);
      const found = await Promise.all(
        responsive.map((broker) => (broker.isFenced ? this.#visitFenced(broker) : this.#visit(broker))),
      );
      const visits = found.filter((visit) => visit !== null);
      const termOf = ({ quorum }: Visit): number => quorum?.leaderEpoch ?? -1;
      const [best] = visits
        .filter(({ connection }) => connection.isOpen)
        .sort((one, other) => termOf(other) - termOf(one) || other.applied - one.applied);
      const quorum = best?.quorum ? await this.#settledQuorum(best.connection, best.quorum) : null;
      const topics = this.#reachability.brokers.length === 0 ? [] : await this.#topics(best);
      const led = await Promise.all(visits.map((visit) => this.#ledBy(visit, topics)));
      // Without a controller, a mirror cannot report, and would look dead.
      const mirrors = best?.quorum ? await this.#check("mirrors", requests.mirrorsAt(best.connection)) : null;
      // If no broker reaches the controller, it was lost after it had answered.
      const isLost = visits.length > 0 && visits.every(({ report }) => report.isCutOff);
      return {
        ...this.#reachability,
        controller: isLost ? "none" : (quorum?.latest.leaderId ?? this.#reachability.controller),
        reports: visits.map(({ report }, at) => {
          return { ...report, isCutOff: report.isCutOff && !isLost, refused: led[at]!.refused };
        }),
        reportedProblems: this.#reportedProblems,
        quorum,
        topics,
        hanging: await this.#hanging(led.flatMap(({ idle }) => idle)),
        mirrors: mirrors && summaryOf(mirrors),
        tiering: tieringSummary(this.#tiers, topics),
        failedChecks: this.#failedChecks,
        queues: await this.#queueProblems(visits),
      };
    } finally {
      for (const opening of this.#opened) opening.then((connection) => connection.close()).catch(() => {});
    }
  }

  /** Comes last, because a coordinator may wait for a leader that is down, which is reported anyway. */
  async #queueProblems(visits: readonly Visit[]): Promise<string[]> {
    const texts: string[] = [];
    const asked = visits.map(async ({ connection }) =>
      texts.push(...(await requests.queueProblemsAt(connection))),
    );
    await withTimeout(this.#env.clock, queuesMs, Promise.allSettled(asked));
    return texts.toSorted();
  }

  /** Connects to the first of the servers that answers. */
  async #open(servers: ConnectionConfig["bootstrap"]): Promise<Connection> {
    const settings = readConnection("ottla", this.#config);
    const opening = parseBootstrap(servers).map((address) => Connection.open(this.#env, address, settings));
    this.#opened.push(...opening);
    return await Promise.any(opening).catch((error: AggregateError) => Promise.reject(error.errors[0]));
  }

  /**
   * Records a failure and returns null. Of the failures that a lost connection causes, only the first is
   * recorded.
   */
  async #check<T>(what: string, work: Promise<T>): Promise<T | null> {
    try {
      return await work;
    } catch (error) {
      const isFollowUp = hasClientCode(error, "CONNECTION_LOST") && !error.mayHaveBeenWritten;
      if (isFollowUp && this.#failedChecks.some(({ isUnsupported }) => !isUnsupported)) return null;
      this.#failedChecks.push({ what, reason: asError(error).message, isUnsupported: isUnsupported(error) });
      return null;
    }
  }

  async #visit({ id, address }: BrokerReachability): Promise<Visit | null> {
    const connection = await this.#check(`broker ${id}`, this.#open(address));
    if (connection === null) return null;
    const check = <T>(what: string, work: Promise<T>) => this.#check(`the ${what} of broker ${id}`, work);
    const own = (await check("settings", requests.settingsOf(connection, id))) ?? new Map<string, string>();
    const disks = await check("log directories", requests.disksOf(connection, true));
    const { logDirs = [], problems = [], tiers = [] } = disks ?? {};
    this.#tiers.set(id, tiers);
    this.#reportedProblems.set(id, problems);
    const loading = (await check("coordinators", requests.loadingCoordinators(connection))) ?? [];
    const { levels = null, applied = -1 } = (await check("features", requests.levelsOf(connection))) ?? {};
    const hasQuorum = typeof this.#reachability.controller === "number" && connection.isOpen;
    const quorum = hasQuorum ? await requests.quorumAt(connection, controllerMs).catch(() => null) : null;
    const isCutOff = hasQuorum && quorum === null;
    return { connection, quorum, applied, report: { id, settings: own, logDirs, loading, levels, isCutOff } };
  }

  /**
   * A fenced broker may know why it is fenced. Failures are ignored, because the broker is reported anyway.
   */
  async #visitFenced({ id, address }: BrokerReachability): Promise<null> {
    const disks = await this.#open(address)
      .then(requests.disksOf)
      .catch(() => null);
    this.#reportedProblems.set(id, disks?.problems ?? []);
    return null;
  }

  /** Describes the quorum until every member has shown that it works, or for `settleMs`. */
  async #settledQuorum(connection: Connection, first: QuorumDescription): Promise<QuorumReport> {
    const { clock } = this.#env;
    const deadlineMs = clock.monotonicMs() + settleMs;
    let report: QuorumReport = { first, latest: first };
    while (
      awaitedMembers(report, this.#reachability.brokers).length > 0 &&
      clock.monotonicMs() < deadlineMs
    ) {
      await sleep(clock, pollMs);
      const latest = await this.#check("the controller quorum", requests.quorumAt(connection, controllerMs));
      if (latest === null) break;
      // A new leader reports times from a different clock, so the comparison starts again.
      report = { first: latest.leaderEpoch === report.first.leaderEpoch ? report.first : latest, latest };
    }
    return report;
  }

  async #topics(best: Visit | undefined): Promise<TopicState[]> {
    const connection =
      best?.connection ?? (await this.#check("the topics", this.#open(this.#config.bootstrap)));
    if (connection === null) return [];
    // Only the controller knows of reassignments. They are listed before and after the partitions, so that a
    // replica of one that begins or ends in between is not taken for a lagging one.
    const hasController = this.#reachability.controller !== "none" && best?.report.isCutOff !== true;
    const listMoves = async () =>
      hasController
        ? await this.#check("reassignments", requests.reassignmentsAt(connection, controllerMs))
        : null;
    const before = await listMoves();
    const body = { topics: null, allowAutoTopicCreation: false };
    const topics = (await this.#check("the topics", connection.request(apis.Metadata, body)))?.topics ?? [];
    const after = before === null ? null : await listMoves();
    const names = topics.map(({ name }) => name!);
    const minIsr = await this.#check("min.insync.replicas", requests.minIsrOf(connection, names));
    return topics
      .map(({ name, isInternal, partitions }) => ({
        name: name!,
        isInternal,
        minIsr: minIsr?.get(name!) ?? 1,
        partitions: partitions
          .map(({ partitionIndex: partition, leaderId: leader, replicaNodes: replicas, isrNodes: isr }) => {
            const key = `${name} ${partition}`;
            const adding = after?.get(key) ?? before?.get(key) ?? null;
            return { topic: name!, partition, leader, replicas, isr, adding };
          })
          .sort((one, other) => one.partition - other.partition),
      }))
      .sort((one, other) => (one.name < other.name ? -1 : 1));
  }

  async #ledBy(
    { connection, report }: Visit,
    topics: readonly TopicState[],
  ): Promise<requests.LedPartitions> {
    const led = topics.flatMap(({ partitions }) => partitions.filter(({ leader }) => leader === report.id));
    const timeoutMs = Number(report.settings.get("transaction.max.timeout.ms") ?? transactionTimeoutMaxMs);
    // A broker that is cut off is reported anyway.
    const request = requests.ledPartitionsOf(
      connection,
      report.isCutOff ? [] : led,
      this.#env.clock.wallMs() - timeoutMs,
    );
    return (await this.#check(`the partitions of broker ${report.id}`, request)) ?? { refused: [], idle: [] };
  }

  /**
   * Asks the coordinators about transactions that have been idle for longer than the maximum transaction
   * timeout.
   */
  async #hanging(partitions: readonly TopicPartition[]): Promise<TopicPartition[]> {
    if (partitions.length === 0) return [];
    const addresses = this.#reachability.brokers.filter(isUp).map(({ address }) => address);
    const bootstrap = withSchemeOf(this.#config, addresses.join(","));
    await using admin = new AdminClient(this.#env, { ...this.#config, bootstrap, apiTimeoutMs: settleMs });
    const finding = admin.findHangingTransactions({ partitions, idleForMs: 0 });
    return (await this.#check("open transactions", finding)) ?? [];
  }
}

function isUnsupported(error: unknown): boolean {
  if (!(error instanceof BrokerError)) return hasClientCode(error, "UNSUPPORTED_BY_BROKER");
  return error.errorName === "UNSUPPORTED_VERSION" || error.errorName.endsWith("_AUTHORIZATION_FAILED");
}
