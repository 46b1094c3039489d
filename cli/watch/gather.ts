// adapter: collects what `ottla watch` shows: timelines and metrics over HTTP, topics and the quorum by the
// Kafka protocol. Each source is polled independently, so that a hanging one does not delay the others. Its
// last data is kept until it answers again.

import { getFromNode, type HttpAccess, openAccess } from "../../base/real/http-client.ts";
import { Admin } from "../../client/index.ts";
import {
  httpBeside,
  loadOf,
  type MetricsReading,
  readMetrics,
} from "../../client/operations/status/node-metrics.ts";
import type { NodeEvent } from "../../client/operations/timeline/events.ts";
import { TimelineWatch } from "../../client/operations/timeline/timeline-watch.ts";
import type { CommandConnection } from "../commands/connection.ts";
import { accessProblem } from "../commands/http-access.ts";
import { Canary, canaryTopic } from "./canary.ts";
import {
  brokerRows,
  type ControllerNow,
  controllerNow,
  type HttpReading,
  longTransactionNote,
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
  /** Time after which a broker that does not answer counts as silent. */
  readonly patienceMs: number;
}

const timelineMs = 100;
const lookMs = 1_000;

export class Gatherer {
  readonly events: RecentEvents;
  readonly #options: GatherOptions;
  readonly #admin: Admin;
  readonly #timelines: TimelineWatch;
  /** The last metrics of each HTTP listener; `load` is undefined until it was asked. */
  readonly #listeners = new Map<
    string,
    { look: MetricsReading | null; load: HttpReading["load"] | undefined }
  >();
  /** Why HTTP listeners that are reachable do not serve their metrics. */
  readonly #refusals = new Map<string, string>();
  readonly #timer: NodeJS.Timeout;
  readonly #busy = new Map<string, Promise<void>>();
  readonly #ends = new AbortController();
  #canary: Canary | null = null;
  /**
   * A separate client: a broker answers requests in order, and those that need a controller could block
   * the others.
   */
  #quorumAdmin: Admin | null = null;
  #clusterId: string | null = null;
  #upIds: readonly number[] = [];
  #voterIds: readonly number[] = [];
  #controller: ControllerNow = { id: -1, term: null };
  #partitions: readonly PartitionRow[] = [];
  #problem: string | null = null;

  constructor(options: GatherOptions) {
    this.#options = options;
    this.events = new RecentEvents(options.topic);
    this.#admin = this.#adminOf(options.connection.bootstrap);
    this.#timelines = new TimelineWatch({
      nodes: [],
      everyMs: timelineMs,
      askNode: (http, path, signal) => getFromNode(options.httpAccess ?? openAccess, http, path, signal),
      onEvent: (event) => this.#heard(event),
    });
    for (const http of options.http ?? []) this.#watch(http);
    this.#timer = setInterval(() => void this.look(), lookMs);
  }

  /** Polls all sources once. */
  async look(): Promise<void> {
    await Promise.all([
      this.readHttp(),
      this.#alone("topics", () => this.#askTopics()),
      this.#alone("quorum", () => this.#askQuorum()),
    ]);
  }

  /** Polls only HTTP: metrics and timelines. */
  async readHttp(): Promise<void> {
    const metrics = [...this.#listeners.keys()].map((http) => this.#alone(http, () => this.#askHttp(http)));
    await Promise.all([...metrics, this.#timelines.poll()]);
  }

  state(): WatchState {
    const atMs = Date.now();
    const { id: controller, term } = this.#controller;
    const looks = [...this.#listeners].flatMap(([http, { load }]) =>
      // A broker that was not asked yet has no state.
      load === undefined ? [] : [{ id: this.#timelines.nodeIdOf(http), load }],
    );
    return {
      atMs,
      clusterId: this.#clusterId,
      controller,
      term,
      brokers: brokerRows({ upIds: this.#upIds, voterIds: this.#voterIds, controller, looks }),
      partitions: this.#partitions,
      events: this.events.list,
      eventsDropped: this.#timelines.dropped,
      canary: this.#canary?.state(atMs) ?? null,
      notes: [...[...this.#refusals.values()].slice(0, 1), ...this.#notes(looks)],
    };
  }

  async close(): Promise<void> {
    clearInterval(this.#timer);
    this.#ends.abort();
    this.#timelines.stop();
    // Closing the admin client ends pending requests of the canary.
    await Promise.all([this.#canary?.stop(), this.#admin.close(), this.#quorumAdmin?.close()]);
  }

  #adminOf(bootstrap: string): Admin {
    const { patienceMs: requestTimeoutMs } = this.#options;
    // A request without an answer must not block the next ones or keep the process alive.
    const timeouts = { connectTimeoutMs: requestTimeoutMs, requestTimeoutMs };
    return new Admin({
      ...this.#options.connection,
      bootstrap,
      ...timeouts,
      apiTimeoutMs: 3 * requestTimeoutMs,
    });
  }

  #heard(event: NodeEvent): void {
    this.events.add(event);
    const before = this.#controller;
    this.#controller = controllerNow(before, event);
    if (before.id >= 0 && this.#controller.id < 0) void this.#alone("quorum", () => this.#askQuorum());
  }

  #watch(http: string): void {
    if (this.#listeners.has(http)) return;
    this.#listeners.set(http, { look: null, load: undefined });
    this.#timelines.add(http);
  }

  /** Runs `work` unless the same work is still running; then returns that promise. */
  #alone(name: string, work: () => Promise<void>): Promise<void> {
    const before = this.#busy.get(name);
    if (before !== undefined) return before;
    const done = work().finally(() => void this.#busy.delete(name));
    this.#busy.set(name, done);
    return done;
  }

  async #askHttp(http: string): Promise<void> {
    const before = this.#listeners.get(http)!.look;
    try {
      const { patienceMs, httpAccess = openAccess } = this.#options;
      const signal = AbortSignal.any([AbortSignal.timeout(patienceMs), this.#ends.signal]);
      const answer = await getFromNode(httpAccess, http, "/metrics", signal);
      const look = readMetrics(await answer.text(), performance.now());
      this.#listeners.set(http, { look, load: loadOf(before, look) });
      this.#refusals.delete(http);
    } catch (error) {
      const refusal = accessProblem(error);
      if (refusal === null) this.#refusals.delete(http);
      else this.#refusals.set(http, refusal);
      this.#listeners.set(http, { look: null, load: null });
    }
  }

  async #askTopics(): Promise<void> {
    try {
      const { clusterId, brokers } = await this.#admin.describeCluster();
      this.#clusterId = clusterId;
      this.#upIds = brokers.map(({ id }) => id);
      if (this.#options.http === null) for (const broker of brokers) this.#watch(httpBeside(broker));
      // All brokers, because the bootstrap server can die.
      const addresses = brokers.map(({ host, port }) => `${host}:${port}`).join(",");
      this.#quorumAdmin ??= this.#adminOf(addresses);
      this.#partitions = await this.#partitionsNow();
      if (this.#options.writes)
        this.#canary ??= new Canary(this.#admin, { ...this.#options.connection, bootstrap: addresses });
      this.#problem = null;
    } catch (error) {
      this.#problem = error instanceof Error ? error.message : String(error);
    }
  }

  async #partitionsNow(): Promise<PartitionRow[]> {
    const { topic } = this.#options;
    const names = (await this.#admin.listTopics({ internal: true })).map(({ name }) => name);
    const wanted = names.filter((name) => (topic === null ? name !== canaryTopic : name === topic));
    if (wanted.length === 0) return [];
    const topics = await this.#admin.describeTopics(wanted.sort());
    return topics.flatMap(({ name, partitions }) =>
      partitions.map(({ partition, leader, replicas, isr }) => ({
        topic: name,
        partition,
        leader,
        replicas: [...replicas],
        isr: [...isr],
      })),
    );
  }

  async #askQuorum(): Promise<void> {
    if (this.#quorumAdmin === null) await this.#alone("topics", () => this.#askTopics());
    // No broker has answered yet.
    if (this.#quorumAdmin === null) return;
    const { term } = this.#controller;
    try {
      const { leaderId, leaderEpoch, voters } = await this.#quorumAdmin.describeQuorum();
      this.#voterIds = voters.map(({ id }) => id);
      if (leaderEpoch >= (this.#controller.term ?? -1))
        this.#controller = { id: leaderId, term: leaderEpoch };
    } catch {
      // There is no controller, unless a timeline has named one meanwhile.
      if (this.#controller.term === term) this.#controller = noController(this.#controller);
    }
  }

  #notes(looks: readonly HttpReading[]): string[] {
    const notes: string[] = [];
    if (this.#problem !== null)
      notes.push(`the cluster at ${this.#options.connection.bootstrap}: ${this.#problem}`);
    const addresses = [...this.#listeners.keys()].join(", ");
    if (looks.length > 0 && looks.every(({ id, load }) => id === null && load === null)) {
      const guess = this.#options.http === null ? " (two above the port for Kafka clients)" : "";
      const effect = "events and load are unavailable; specify the listeners with --http HOST:PORT,...";
      notes.push(`no HTTP listener answers at ${addresses}${guess}: ${effect}`);
    }
    return [...notes, ...longTransactionNote(looks)];
  }
}
