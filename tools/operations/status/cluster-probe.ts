// shell: watches a cluster through connections of its own to every broker, for tools that poll. A client asks
// one broker and waits for its timeout if that one is paused. Here a silent broker delays nothing, and
// metadata comes from the broker that has applied the most, because one that is cut off reports the past.
import type { ClientEnv } from "../../../base/ports/env.ts";
import { compareText } from "../../../base/text.ts";
import { sleep } from "../../../base/with-timeout.ts";
import type { QuorumDescription } from "../../../client/admin/quorum.ts";
import { type TopicDescription, toDescription } from "../../../client/admin/topic-calls.ts";
import { Connection } from "../../../client/connection/connection.ts";
import { asError, ClientError, hasClientCode, isRetriable } from "../../../client/errors.ts";
import {
  addressText,
  type ConnectionConfig,
  type ConnectionOptions,
  parseBootstrap,
} from "../../../client/options/connection-options.ts";
import { apis } from "../../../proto/kafka/apis.ts";
import { levelsOf, quorumAt } from "./broker-requests.ts";
import { connectFailureOf } from "./cluster-problems.ts";
import type { ProbedBroker, ProbedCluster } from "./probed-cluster.ts";
import { probeSettings, type RegisteredBroker, registeredBrokers } from "./reachability.ts";

export type { ProbedBroker, ProbedCluster };

interface BrokerReport {
  readonly clusterId: string;
  readonly brokers: readonly RegisteredBroker[];
  readonly applied: number;
}

interface Peer {
  /** Null before the first attempt has ended. */
  outcome: BrokerReport | Error | null;
  pending: { readonly done: Promise<void>; readonly sinceMs: number } | null;
  /** A broker answers each connection in order, so slow kinds of requests have their own connections. */
  readonly connections: Map<string, Promise<Connection>>;
}

const timeoutMs = 5_000;
const silentMs = 1_500;
/** How long the other brokers are awaited once one has answered. */
const graceMs = 150;
/** How long a broker has before the next one is asked the same. */
const hedgeMs = 400;
const hedgesMax = 3;
const quorumMs = 2_000;

export class ClusterProbe {
  readonly #env: ClientEnv;
  readonly #settings: ConnectionOptions;
  readonly #seeds: readonly string[];
  readonly #peers = new Map<string, Peer>();
  /** Connections that wait for the broker's first response or for the login. */
  readonly #greeting = new Set<Connection>();
  #listing: BrokerReport | null = null;
  /** Addresses that answered in the last round, the newest metadata first. */
  #ranking: readonly string[] = [];
  #polling: Promise<ProbedCluster> | null = null;
  #isClosed = false;

  constructor(env: ClientEnv, config: ConnectionConfig) {
    this.#env = env;
    this.#settings = probeSettings(config, timeoutMs);
    this.#seeds = parseBootstrap(config.bootstrap).map(addressText);
  }

  /** Asks every broker. Rejects only if the cluster refuses the login. */
  brokers(): Promise<ProbedCluster> {
    this.#polling ??= this.#poll().finally(() => {
      this.#polling = null;
    });
    return this.#polling;
  }

  /** All topics that the login may describe, including internal ones, sorted by name. */
  async topics(): Promise<TopicDescription[]> {
    const body = { topics: null, allowAutoTopicCreation: false };
    const { topics } = await this.onAnyBroker("topics", (connection) =>
      connection.request(apis.Metadata, body),
    );
    return topics
      .filter(({ name, partitions }) => name !== null && partitions.length > 0)
      .map(toDescription)
      .sort((one, other) => compareText(one.name, other.name));
  }

  /** Null if brokers answer, but no controller does. */
  async quorum(): Promise<QuorumDescription | null> {
    const ranking = await this.#responsive();
    try {
      const quorum = await this.#hedged(ranking, "quorum", (connection) => quorumAt(connection, quorumMs));
      return quorum.leaderId < 0 ? null : quorum;
    } catch (error) {
      if (isRetriable(error)) return null;
      throw error;
    }
  }

  /** Asks the broker with the newest metadata, and others too if it is slow. `work` must change nothing. */
  async onAnyBroker<T>(purpose: string, work: (connection: Connection) => Promise<T>): Promise<T> {
    return await this.#hedged(await this.#responsive(), purpose, work);
  }

  /** One attempt, at a broker that `brokers` has listed. */
  async onBroker<T>(id: number, purpose: string, work: (connection: Connection) => Promise<T>): Promise<T> {
    const broker = this.#listing?.brokers.find(({ brokerId }) => brokerId === id);
    if (broker === undefined) throw new ClientError("CLUSTER_UNREACHABLE", `broker ${id} is not listed`);
    return await work(await this.#connection(addressText(broker), purpose));
  }

  close(): void {
    this.#isClosed = true;
    for (const connection of this.#greeting) connection.close();
    for (const address of this.#peers.keys()) this.#forget(address);
  }

  async #responsive(): Promise<readonly string[]> {
    const { unreachable } = await this.brokers();
    if (unreachable !== null) throw new ClientError("CLUSTER_UNREACHABLE", unreachable);
    return this.#ranking;
  }

  async #poll(): Promise<ProbedCluster> {
    const listed = (): string[] => this.#listing?.brokers.map(addressText) ?? [];
    const needsSeeds = !listed().some((address) => this.#ranking.includes(address));
    const polled = new Set([...listed(), ...(needsSeeds ? this.#seeds : [])]);
    await this.#round([...polled]);
    // A second round reaches brokers that are new, and the bootstrap servers if all known brokers failed.
    const more = this.#rank(polled) ? listed() : this.#seeds;
    await this.#round(more.filter((address) => !polled.has(address)));
    for (const address of more) polled.add(address);
    const isReached = this.#rank(polled);
    for (const address of this.#peers.keys())
      if (!this.#seeds.includes(address) && !listed().includes(address)) this.#forget(address);
    return {
      clusterId: this.#listing?.clusterId ?? null,
      brokers: (this.#listing?.brokers ?? []).map((one) => this.#probed(one)).sort((a, b) => a.id - b.id),
      unreachable: isReached ? null : this.#whyUnreachable([...polled]),
    };
  }

  async #round(addresses: readonly string[]): Promise<void> {
    if (addresses.length === 0) return;
    const { clock } = this.#env;
    const peers = addresses.map((address) => {
      const peer = this.#peer(address);
      peer.pending ??= { done: this.#pollBroker(address, peer), sinceMs: clock.monotonicMs() };
      return { peer, ...peer.pending };
    });
    const awaited = peers.filter(({ sinceMs }) => clock.monotonicMs() - sinceMs < silentMs);
    const isNew = peers.some(({ peer }) => peer.outcome === null);
    await new Promise<void>((resolve) => {
      const timers = [clock.after(isNew ? timeoutMs : silentMs, finish)];
      function finish(): void {
        for (const timer of timers) timer.cancel();
        timers.length = 0;
        resolve();
      }
      void Promise.all(awaited.map(({ done }) => done)).then(finish);
      for (const { peer, done } of awaited)
        void done.then(() => {
          if (timers.length === 1 && reportOf(peer)?.brokers.length)
            timers.push(clock.after(isNew ? silentMs : graceMs, finish));
        });
    });
  }

  async #pollBroker(address: string, peer: Peer): Promise<void> {
    try {
      const connection = await this.#connection(address, "probe");
      const [{ applied }, listing] = await Promise.all([levelsOf(connection), registeredBrokers(connection)]);
      peer.outcome = { ...listing, applied };
    } catch (error) {
      peer.outcome = asError(error);
    }
    peer.pending = null;
  }

  /** Ranks the brokers by how recent their metadata is. Returns false if none has listed the cluster. */
  #rank(addresses: ReadonlySet<string>): boolean {
    const reports = [...addresses].flatMap((address) => {
      const peer = this.#peers.get(address);
      const report = peer?.pending === null ? reportOf(peer) : null;
      // A broker that has just started lists nobody.
      return report === null || report.brokers.length === 0 ? [] : [{ address, report }];
    });
    // Only a bootstrap server can introduce another cluster.
    const leading =
      reports.find(({ report }) => report.clusterId === this.#listing?.clusterId) ??
      reports.find(({ address }) => this.#seeds.includes(address));
    const ours = reports
      .filter(({ report }) => report.clusterId === leading?.report.clusterId)
      .sort((one, other) => other.report.applied - one.report.applied);
    this.#ranking = ours.map(({ address }) => address);
    this.#listing = ours[0]?.report ?? this.#listing;
    return ours.length > 0;
  }

  #probed({ brokerId: id, host, port, rack, isFenced }: RegisteredBroker): ProbedBroker {
    const broker = { id, host, port, rack };
    const peer = this.#peers.get(addressText(broker));
    const outcome = peer?.outcome ?? null;
    const waitedMs = peer?.pending ? this.#env.clock.monotonicMs() - peer.pending.sinceMs : 0;
    if (outcome instanceof Error && !hasClientCode(outcome, "REQUEST_TIMED_OUT"))
      return { ...broker, state: "down", reason: connectFailureOf(broker, outcome, timeoutMs).reason };
    if (outcome === null || outcome instanceof Error || waitedMs >= silentMs)
      return { ...broker, state: "silent", reason: "it does not answer" };
    if (outcome.brokers.length > 0 && outcome.clusterId !== this.#listing?.clusterId)
      return { ...broker, state: "down", reason: "another cluster answers at its address" };
    // The controller has just fenced it, and its response to this poll is overdue.
    if (isFenced && peer?.pending) return { ...broker, state: "silent", reason: "it does not answer" };
    return { ...broker, state: isFenced || outcome.brokers.length === 0 ? "fenced" : "up", reason: null };
  }

  #whyUnreachable(addresses: readonly string[]): string {
    const outcomes = addresses.map((address) => this.#peers.get(address)?.outcome);
    const refusal = outcomes.find((outcome) => hasClientCode(outcome, "AUTHENTICATION_FAILED"));
    if (refusal !== undefined) throw refusal;
    const [address = ""] = addresses;
    const [outcome] = outcomes;
    const isWaiting = this.#peers.get(address)?.pending !== null;
    const reason =
      outcome instanceof Error
        ? connectFailureOf(parseBootstrap(address)[0]!, outcome, timeoutMs).reason
        : isWaiting
          ? "it does not answer"
          : "it does not list this cluster's brokers";
    return `No broker can be reached. ${address}: ${reason}.`;
  }

  async #hedged<T>(
    addresses: readonly string[],
    purpose: string,
    work: (connection: Connection) => Promise<T>,
  ): Promise<T> {
    const attempts: Promise<T>[] = [];
    for (const address of addresses.slice(0, hedgesMax)) {
      attempts.push(this.#connection(address, purpose).then(work));
      const first = Promise.any(attempts).then(
        (value) => ({ value }),
        () => null,
      );
      const found = await Promise.race([first, sleep(this.#env.clock, hedgeMs)]);
      if (found) return found.value;
    }
    return await Promise.any(attempts).catch((error: AggregateError) => Promise.reject(error.errors[0]));
  }

  #peer(address: string): Peer {
    const peer = this.#peers.get(address) ?? { outcome: null, pending: null, connections: new Map() };
    this.#peers.set(address, peer);
    return peer;
  }

  async #connection(address: string, purpose: string): Promise<Connection> {
    if (this.#isClosed) throw new ClientError("CLUSTER_UNREACHABLE", "the probe is closed");
    const { connections } = this.#peer(address);
    const known = connections.get(purpose);
    if (known !== undefined) return await known;
    const opening = this.#open(address);
    connections.set(purpose, opening);
    try {
      const connection = await opening;
      if (connection.isOpen) connection.onClose = () => void connections.delete(purpose);
      else connections.delete(purpose);
      return connection;
    } catch (error) {
      connections.delete(purpose);
      throw error;
    }
  }

  async #open(address: string): Promise<Connection> {
    const connected: Connection[] = [];
    try {
      return await Connection.open(this.#env, parseBootstrap(address)[0]!, this.#settings, (connection) => {
        if (this.#isClosed) connection.close();
        connected.push(connection);
        this.#greeting.add(connection);
      });
    } finally {
      for (const connection of connected) this.#greeting.delete(connection);
    }
  }

  #forget(address: string): void {
    for (const opening of this.#peer(address).connections.values())
      opening.then((connection) => connection.close()).catch(() => {});
    this.#peers.delete(address);
  }
}

function reportOf({ outcome }: Peer): BrokerReport | null {
  return outcome instanceof Error ? null : outcome;
}
