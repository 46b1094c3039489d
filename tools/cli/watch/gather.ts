// Collects what `ottla watch` shows: timelines and metrics over HTTP, and the cluster's state and
// health by the Kafka protocol. Each source is polled independently, so that a hanging one does not delay the
// others. Its last data is kept until it answers again.

import { messageOf } from "../../../base/message-of.ts";
import { realClientEnv } from "../../../base/real/client-env.ts";
import { getFromNode, type HttpAccess, openAccess } from "../../../base/real/http-client.ts";
import { Admin } from "../../../client/index.ts";
import { withSchemeOf } from "../../../client/options/address-scheme.ts";
import { addressText } from "../../../client/options/connection-options.ts";
import { ClusterProbe } from "../../operations/status/cluster-probe.ts";
import { HealthWatch, type Probed } from "../../operations/status/health-watch.ts";
import {
  httpBeside,
  loadOf,
  longTransactionNotes,
  type MetricsReading,
  readMetrics,
} from "../../operations/status/node-metrics.ts";
import { activeVoterIds } from "../../operations/status/quorum-findings.ts";
import type { NodeEvent } from "../../operations/timeline/events.ts";
import { TimelineWatch } from "../../operations/timeline/timeline-watch.ts";
import { canaryTopic } from "../../operations/tool-topics.ts";
import type { CommandConnection } from "../options/connection.ts";
import { accessProblem } from "../options/http-access.ts";
import { Canary } from "./canary.ts";
import {
  brokerRows,
  type ControllerNow,
  controllerNow,
  type HttpReading,
  noController,
  RecentEvents,
} from "./observations.ts";
import type { PartitionRow, WatchState } from "./state.ts";

export interface GatherOptions {
  readonly connection: CommandConnection;
  /**
   * HTTP listeners as HOST:PORT; null to use the convention of `ottla dev`, two ports above the Kafka
   * listener.
   */
  readonly http: readonly string[] | null;
  readonly httpAccess?: HttpAccess;
  readonly topic: string | null;
  readonly writes: boolean;
  /** The timeout of requests over HTTP, and of those that create the canary's topic. */
  readonly requestTimeoutMs: number;
}

const timelineMs = 100;
const pollMs = 1_000;

export class Gatherer {
  readonly events: RecentEvents;
  readonly #options: GatherOptions;
  readonly #probe: ClusterProbe;
  readonly #health: HealthWatch;
  readonly #timelines: TimelineWatch;
  /** The last metrics of each HTTP listener; `load` is undefined until the first poll. */
  readonly #listeners = new Map<
    string,
    { reading: MetricsReading | null; load: HttpReading["load"] | undefined }
  >();
  /** Why HTTP listeners that are reachable do not serve their metrics. */
  readonly #refusals = new Map<string, string>();
  readonly #timer: NodeJS.Timeout;
  readonly #busy = new Map<string, Promise<void>>();
  readonly #ends = new AbortController();
  #canary: { readonly writer: Canary; readonly admin: Admin } | null = null;
  /** Null until the first poll. */
  #probed: Probed | null = null;
  #voterIds: readonly number[] = [];
  #controller: ControllerNow = { id: -1, term: null };
  #partitions: readonly PartitionRow[] = [];
  #problem: string | null = null;

  constructor(options: GatherOptions) {
    this.#options = options;
    this.events = new RecentEvents(options.topic);
    const env = realClientEnv();
    this.#probe = new ClusterProbe(env, options.connection);
    this.#health = new HealthWatch(env.clock, this.#probe);
    this.#timelines = new TimelineWatch({
      nodes: [],
      everyMs: timelineMs,
      fetchFromNode: (http, path, signal) =>
        getFromNode(options.httpAccess ?? openAccess, http, path, signal),
      onEvent: (event) => this.#onEvent(event),
    });
    for (const http of options.http ?? []) this.#watch(http);
    this.#timer = setInterval(() => void this.poll(), pollMs);
  }

  /** Polls all sources once. */
  async poll(): Promise<void> {
    await Promise.all([this.readHttp(), this.#pollCluster()]);
  }

  /** Polls only HTTP: metrics and timelines. */
  async readHttp(): Promise<void> {
    const metrics = [...this.#listeners.keys()].map((http) =>
      this.#singleFlight(http, () => this.#pollMetrics(http)),
    );
    await Promise.all([...metrics, this.#timelines.poll()]);
  }

  state(): WatchState {
    const atMs = Date.now();
    const { id: controller, term } = this.#controller;
    const readings = [...this.#listeners].flatMap(([http, { load }]) =>
      // A broker that has not been polled yet has no state.
      load === undefined ? [] : [{ id: this.#timelines.nodeIdOf(http), load }],
    );
    const probed = this.#probed;
    const findings = probed === null ? [] : this.#health.health(probed).findings;
    const textsOf = (areNotes: boolean): string[] =>
      findings.flatMap(({ kind, text }) => ((kind === "note") === areNotes ? [text] : []));
    return {
      atMs,
      clusterId: probed?.cluster.clusterId ?? null,
      controller,
      term,
      brokers: brokerRows({
        brokers: probed?.cluster.brokers ?? [],
        otherIds: new Set([...this.#voterIds, ...this.#partitions.flatMap(({ replicas }) => replicas)]),
        activeVoterIds: probed?.quorum ? activeVoterIds(probed.quorum) : [],
        controller,
        readings,
      }),
      partitions: this.#partitions,
      events: this.events.list,
      eventsDropped: this.#timelines.dropped,
      canary: this.#canary?.writer.state(atMs) ?? null,
      problems: textsOf(false),
      notes: [...[...this.#refusals.values()].slice(0, 1), ...this.#notes(readings), ...textsOf(true)],
    };
  }

  async close(): Promise<void> {
    clearInterval(this.#timer);
    this.#ends.abort();
    this.#timelines.stop();
    this.#probe.close();
    // Closing the admin client ends pending requests of the canary.
    await Promise.all([this.#canary?.writer.stop(), this.#canary?.admin.close()]);
  }

  /** `bootstrap` has all brokers, because the bootstrap server can die. */
  #startCanary(bootstrap: string): void {
    const { requestTimeoutMs, writes } = this.#options;
    if (!writes || this.#canary !== null || this.#ends.signal.aborted) return;
    const given = this.#options.connection;
    const connection = { ...given, bootstrap: withSchemeOf(given, bootstrap) };
    // A request that hangs must not block the next ones or keep the process alive.
    const timeouts = { connectTimeoutMs: requestTimeoutMs, requestTimeoutMs };
    const admin = new Admin({
      ...connection,
      ...timeouts,
      apiTimeoutMs: 3 * requestTimeoutMs,
      logLevel: "error",
    });
    this.#canary = { admin, writer: new Canary(admin, connection) };
  }

  #onEvent(event: NodeEvent): void {
    this.events.add(event);
    const before = this.#controller;
    this.#controller = controllerNow(before, event);
    if (before.id >= 0 && this.#controller.id < 0)
      void this.#singleFlight("quorum", () => this.#pollQuorum());
  }

  #watch(http: string): void {
    if (this.#listeners.has(http)) return;
    this.#listeners.set(http, { reading: null, load: undefined });
    this.#timelines.add(http);
  }

  /** Runs `work` unless the same work is still running; then returns that promise. */
  #singleFlight(name: string, work: () => Promise<void>): Promise<void> {
    const before = this.#busy.get(name);
    if (before !== undefined) return before;
    const done = work().finally(() => void this.#busy.delete(name));
    this.#busy.set(name, done);
    return done;
  }

  async #pollMetrics(http: string): Promise<void> {
    const before = this.#listeners.get(http)!.reading;
    try {
      const { requestTimeoutMs, httpAccess = openAccess } = this.#options;
      const signal = AbortSignal.any([AbortSignal.timeout(requestTimeoutMs), this.#ends.signal]);
      const response = await getFromNode(httpAccess, http, "/metrics", signal);
      const reading = readMetrics(await response.text(), performance.now());
      this.#listeners.set(http, { reading, load: loadOf(before, reading) });
      this.#refusals.delete(http);
    } catch (error) {
      const refusal = accessProblem(error);
      if (refusal === null) this.#refusals.delete(http);
      else this.#refusals.set(http, refusal);
      this.#listeners.set(http, { reading: null, load: null });
    }
  }

  async #pollCluster(): Promise<void> {
    await this.#singleFlight("brokers", () => this.#pollBrokers());
    if (this.#probed?.cluster.unreachable !== null) return;
    await Promise.all([
      this.#singleFlight("topics", () => this.#pollTopics()),
      this.#singleFlight("quorum", () => this.#pollQuorum()),
    ]);
    await this.#health.refresh(this.#probed);
  }

  async #pollBrokers(): Promise<void> {
    try {
      const cluster = await this.#probe.brokers();
      this.#probed = { topics: [], quorum: undefined, ...this.#probed, cluster };
      if (cluster.unreachable !== null) {
        this.#controller = noController(this.#controller);
        this.#problem = null;
        return;
      }
      if (this.#options.http === null) for (const broker of cluster.brokers) this.#watch(httpBeside(broker));
      this.#startCanary(cluster.brokers.map(addressText).join(","));
    } catch (error) {
      this.#problem = messageOf(error);
    }
  }

  async #pollTopics(): Promise<void> {
    const { topic } = this.#options;
    try {
      const topics = await this.#probe.topics();
      this.#probed &&= { ...this.#probed, topics };
      this.#partitions = topics
        .filter(({ name }) => (topic === null ? name !== canaryTopic : name === topic))
        .flatMap(({ name, partitions }) =>
          partitions.map(({ partition, leader, replicas, isr }) => {
            return { topic: name, partition, leader, replicas, isr };
          }),
        );
      this.#problem = null;
    } catch (error) {
      this.#problem = messageOf(error);
    }
  }

  async #pollQuorum(): Promise<void> {
    const { term } = this.#controller;
    // It rejects if the login may not describe the quorum.
    const quorum = await this.#probe.quorum().catch(() => undefined);
    this.#probed &&= { ...this.#probed, quorum };
    if (quorum) {
      this.#voterIds = quorum.voters.map(({ id }) => id);
      if (quorum.leaderEpoch >= (this.#controller.term ?? -1))
        this.#controller = { id: quorum.leaderId, term: quorum.leaderEpoch };
    }
    // There is no controller, unless a timeline has named one meanwhile.
    else if (this.#controller.term === term) this.#controller = noController(this.#controller);
  }

  #notes(readings: readonly HttpReading[]): string[] {
    const notes: string[] = [];
    if (this.#problem !== null)
      notes.push(`the cluster at ${this.#options.connection.bootstrap}: ${this.#problem}`);
    const addresses = [...this.#listeners.keys()].join(", ");
    if (readings.length > 0 && readings.every(({ id, load }) => id === null && load === null)) {
      const guess = this.#options.http === null ? " (two above the port for Kafka clients)" : "";
      const effect = "events and load are unavailable; specify the listeners with --http HOST:PORT,...";
      notes.push(`no HTTP listener answers at ${addresses}${guess}: ${effect}`);
    }
    return [...notes, ...longTransactionNotes(readings.map(({ load }) => load))];
  }
}
