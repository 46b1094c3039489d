// adapter: a cluster of complete brokers in this process, for tests. They run the production code, and
// Kafka clients connect to them through loopback; among each other they use an in-process network instead of
// gRPC. Uses the real clock, random numbers, network and codecs; the data is in memory or in a temporary
// folder.
import { mkdtempSync } from "node:fs";
import { rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { MemoryDisk } from "../../base/memory/disk.ts";
import { realClock } from "../../base/real/clock.ts";
import { realCodecs } from "../../base/real/codecs.ts";
import { realDisk } from "../../base/real/disk.ts";
import { realHashes } from "../../base/real/hashes.ts";
import { realStores } from "../../base/real/kv.ts";
import { realNetwork } from "../../base/real/network.ts";
import { realRandom } from "../../base/real/random.ts";
import { randomUuid } from "../../base/uuid.ts";
import { sleep } from "../../base/with-timeout.ts";
import { findTopic, type PartitionImage } from "../../cluster/metadata/image.ts";
import { BrokerMachine, type ClusterEnvironment, ClusterLog, type Storage } from "./broker-machine.ts";
import {
  ClusterError,
  type ClusterOptions,
  type ClusterPlan,
  configOfBroker,
  type LogLine,
  machineName,
  planCluster,
} from "./cluster-options.ts";
import type { ClusterSecurity } from "./cluster-security.ts";
import { EmbeddedBroker } from "./embedded-broker.ts";
import { LocalNetwork } from "./local-links.ts";

const host = "127.0.0.1";
const pollIntervalMs = 2;

export class EmbeddedCluster {
  readonly clusterId: string;
  /** In the order of their ids, from 1. */
  readonly brokers: readonly EmbeddedBroker[];
  /** Null unless the cluster is secure. */
  readonly security: ClusterSecurity | null;
  readonly #plan: ClusterPlan;
  readonly #machines: readonly BrokerMachine[];
  readonly #environment: ClusterEnvironment;
  readonly #log: ClusterLog;
  readonly #folder: string | null;
  #stopping: Promise<void> | null = null;

  private constructor(plan: ClusterPlan, security: ClusterSecurity | null) {
    this.security = security;
    this.#plan = plan;
    this.#environment = realEnvironment();
    const { random, clock, links } = this.#environment;
    this.#log = new ClusterLog(clock, plan.onLog);
    this.clusterId = randomUuid(random);
    const ids = Array.from({ length: plan.brokers }, (_, index) => index + 1);
    const directoryIds = ids.map(() => Array.from({ length: plan.logDirs }, () => randomUuid(random)));
    const identityOf = (id: number, logDirs: readonly string[]) => {
      const metadataIds = directoryIds.map((ofBroker) => ofBroker[0]!);
      return { id, clusterId: this.clusterId, logDirs, host, directoryIds: metadataIds };
    };
    // Checked before anything is created, so that a wrong setting leaves nothing behind.
    for (const id of ids) configOfBroker(plan, { ...identityOf(id, ["data"]), port: 0 });
    this.#folder = plan.data === "disk" ? mkdtempSync(join(tmpdir(), "ottla-testing-")) : null;
    this.#machines = ids.map((id) => {
      const storage = storageOf(plan, id, this.#folder);
      return new BrokerMachine({
        id,
        config: (port) => configOfBroker(plan, { ...identityOf(id, storage.logDirs), port }),
        clusterId: this.clusterId,
        directoryIds: directoryIds[id - 1]!,
        storage,
        environment: this.#environment,
        log: this.#log,
      });
    });
    const waitUntilReady = (broker: EmbeddedBroker): Promise<void> => this.#waitUntilServing(broker);
    this.brokers = this.#machines.map(
      (machine) => new EmbeddedBroker({ machine, host, links, waitUntilReady }),
    );
  }

  /**
   * Starts the brokers and waits until all are ready. Throws ClusterError INVALID_OPTION, or NOT_READY with
   * the reasons. Leaves nothing behind when it fails.
   */
  static async start(options: ClusterOptions = {}): Promise<EmbeddedCluster> {
    const plan = planCluster(options);
    const security = plan.secure
      ? await (await import("./cluster-security.ts")).createClusterSecurity(host)
      : null;
    const settings = { ...security?.settings, ...plan.settings };
    const cluster = new EmbeddedCluster({ ...plan, settings }, security);
    try {
      await Promise.all(cluster.#machines.map((machine) => machine.start()));
      await cluster.waitForReady();
    } catch (error) {
      await cluster.stop();
      throw error;
    }
    return cluster;
  }

  /** The brokers' addresses, separated by commas. Use it as `bootstrap.servers` for any Kafka client. */
  get bootstrap(): string {
    return this.brokers.map(({ address }) => address).join(",");
  }

  /** The last lines that the brokers logged, oldest first. */
  get log(): readonly LogLine[] {
    return this.#log.lines;
  }

  /** Why brokers have halted, for example because of a bug or a lost disk. */
  get failures(): readonly string[] {
    return this.#machines.flatMap(({ id, life }) =>
      life?.ended?.kind === "halted" ? [`broker ${id} stopped itself: ${life.ended.reason}`] : [],
    );
  }

  /** Returns a broker by its id, from 1. Throws ClusterError INVALID_OPTION. */
  broker(id: number): EmbeddedBroker {
    const broker = this.brokers[id - 1];
    if (broker !== undefined) return broker;
    const text = `there is no broker ${id}; they are numbered 1 to ${this.brokers.length}`;
    throw new ClusterError("INVALID_OPTION", text);
  }

  /** Returns the id of the active controller, as the reachable brokers know it; -1 when there is none. */
  controllerId(): number {
    const reachable = this.#reachable();
    const newest = Math.max(0, ...reachable.map(({ node }) => node?.raft.term() ?? 0));
    const known = reachable.find(({ node }) => node?.raft.term() === newest && node.raft.leaderId() >= 0);
    return reachable.find(({ id }) => id === known?.node?.raft.leaderId())?.id ?? -1;
  }

  /** The machines whose broker runs and is not isolated from the others. */
  #reachable(): BrokerMachine[] {
    return this.#machines.filter(({ id }) => this.brokers[id - 1]!.takesPart);
  }

  /** Returns the leader of a partition, or null when it has none or does not exist. */
  leaderOf(topic: string, partition = 0): EmbeddedBroker | null {
    const leader = this.#findTopic(topic)?.partitions[partition]?.leader ?? -1;
    return this.brokers[leader - 1] ?? null;
  }

  hasTopic(name: string): boolean {
    return this.#findTopic(name) !== undefined;
  }

  /** In the active controller's metadata; during an election, in the newest metadata of any broker. */
  #findTopic(name: string): ReturnType<typeof findTopic> {
    const images = this.#reachable()
      .flatMap(({ node }) => node?.image ?? [])
      .sort((one, other) => other.end - one.end);
    const image = this.#machines[this.controllerId() - 1]?.node?.image ?? images[0];
    return image === undefined ? undefined : findTopic(image, name);
  }

  /**
   * Waits until the cluster is stable: each broker that runs and is not isolated from the others serves
   * clients, the others are fenced, each partition has a leader, and all replicas on serving brokers are in
   * sync, unless their broker is set aside. Throws ClusterError NOT_READY with the reasons, or HALTED when a
   * broker stopped itself.
   */
  async waitForReady(options: { readonly timeoutMs?: number } = {}): Promise<void> {
    if (this.#plan.secure) await this.waitForMetadata("waitForReady", options.timeoutMs);
    await this.#waitUntil("waitForReady", options.timeoutMs, () =>
      whyUnsettled(this.#machines, this.#reachable()),
    );
  }

  /** Waits until all reachable brokers know the topic and the cluster is stable. */
  async waitForTopic(name: string, options: { readonly timeoutMs?: number } = {}): Promise<void> {
    await this.#waitUntil(`waiting for topic ${name}`, options.timeoutMs, () =>
      this.#reachable()
        .filter(({ node }) => node === null || findTopic(node.image, name) === undefined)
        .map(({ id }) => `broker ${id} does not know it`),
    );
    await this.waitForReady(options);
  }

  /** Waits until all reachable brokers have the metadata that any of them has now. */
  async waitForMetadata(what: string, timeoutMs?: number): Promise<void> {
    const end = Math.max(0, ...this.#reachable().map(({ node }) => node?.image.end ?? 0));
    await this.#waitUntil(what, timeoutMs, () =>
      this.#reachable()
        .filter(({ node }) => (node?.image.end ?? 0) < end)
        .map(({ id }) => `broker ${id} lacks the latest users and ACLs`),
    );
  }

  /** Stops all brokers immediately and deletes their data. No timers, sockets or files are left behind. */
  stop(): Promise<void> {
    this.#stopping ??= this.#stop();
    return this.#stopping;
  }

  async #stop(): Promise<void> {
    const end = { kind: "killed", reason: "the cluster was stopped" } as const;
    await Promise.all(this.#machines.map((machine) => machine.end(end)));
    if (this.#folder !== null) await rm(this.#folder, { recursive: true, force: true, maxRetries: 3 });
  }

  async #waitUntilServing(broker: EmbeddedBroker): Promise<void> {
    const { id } = broker;
    await this.#waitUntil(`restart of broker ${id}`, undefined, () => {
      if (broker.state !== "running") return [];
      return this.#machines[id - 1]!.node?.notReady() ?? ["it is starting"];
    });
    if (broker.state === "running") return;
    throw new ClusterError("WRONG_STATE", `restart: broker ${id} was ${broker.state} before it served`);
  }

  async #waitUntil(
    what: string,
    timeoutMs: number | undefined,
    missing: () => readonly string[],
  ): Promise<void> {
    const { clock } = this.#environment;
    const waitMs = timeoutMs ?? this.#plan.timeoutMs;
    const beganMs = clock.monotonicMs();
    for (;;) {
      if (this.#stopping !== null) throw new ClusterError("WRONG_STATE", `${what}: the cluster was stopped`);
      const [failure] = this.failures;
      if (failure !== undefined) throw new ClusterError("HALTED", `${what}: ${failure}`);
      const reasons = missing();
      if (reasons.length === 0) return;
      if (clock.monotonicMs() - beganMs >= waitMs) {
        throw new ClusterError("NOT_READY", `${what}: not after ${waitMs} ms: ${reasons.join("; ")}`);
      }
      await sleep(clock, pollIntervalMs);
    }
  }
}

function realEnvironment(): ClusterEnvironment {
  const boundary = realClock();
  return {
    newClock: () => realClock(),
    clock: realClock({ keepsAlive: true }),
    random: realRandom(),
    codecs: realCodecs,
    hashes: realHashes,
    openStore: async (url) => (await import("../../base/real/open-store.ts")).openStore(url),
    network: realNetwork(),
    links: new LocalNetwork(realClock()),
    host,
    betweenEvents: <T>(change: () => T) =>
      new Promise<T>((resolve) => boundary.endOfTurn(() => resolve(change()))),
  };
}

function storageOf(plan: ClusterPlan, id: number, folder: string | null): Storage {
  const root = `${folder ?? ""}/${machineName(id)}`;
  const logDirs = Array.from({ length: plan.logDirs }, (_, index) => `${root}/data-${index + 1}`);
  if (folder !== null) return { disk: realDisk(), stores: realStores(), logDirs };
  const disk = new MemoryDisk();
  return { disk, stores: disk.stores, logDirs };
}

/**
 * Returns why the cluster is not stable yet; empty when it is. It is stable when all reachable brokers serve
 * and see the same, the others are fenced, and each partition with replicas on reachable brokers has one of
 * these as its leader and all of them in sync.
 */
function whyUnsettled(all: readonly BrokerMachine[], reachable: readonly BrokerMachine[]): string[] {
  if (reachable.length === 0) return ["no reachable broker is running"];
  const reachableIds = new Set(reachable.map(({ id }) => id));
  return reachable.flatMap((broker) => [
    ...(broker.node?.notReady() ?? []).map((reason) => `broker ${broker.id}: ${reason}`),
    ...differencesSeenBy(broker, all, reachableIds),
  ]);
}

function differencesSeenBy(
  { id, node }: BrokerMachine,
  all: readonly BrokerMachine[],
  reachable: ReadonlySet<number>,
): string[] {
  if (node === null) return [`broker ${id} is starting`];
  const reasons: string[] = [];
  for (const other of all) {
    const isFenced = node.image.brokers.get(other.id)?.fenced ?? true;
    if (reachable.has(other.id) && isFenced)
      reasons.push(`broker ${id} does not see broker ${other.id} as available yet`);
    if (!reachable.has(other.id) && !isFenced)
      reasons.push(`broker ${id} has not noticed that ${other.id} is down`);
  }
  const asideId = all.find(({ isSetAside }) => isSetAside)?.id;
  for (const topic of node.image.topics.values()) {
    for (const partition of topic.partitions) {
      const reason = whyPartitionUnsettled(partition, reachable, asideId);
      if (reason !== null) reasons.push(`${topic.name}-${partition.partition} ${reason}`);
    }
  }
  return [...new Set(reasons)];
}

function whyPartitionUnsettled(
  partition: PartitionImage,
  reachable: ReadonlySet<number>,
  asideId: number | undefined,
): string | null {
  const replicas = partition.replicas.filter((id) => reachable.has(id));
  if (replicas.length === 0) return null;
  if (!reachable.has(partition.leader)) return "has no leader";
  const late = replicas.filter((id) => id !== asideId && !partition.isr.includes(id));
  return late.length === 0 ? null : `has replicas that are not in sync: ${late.join(", ")}`;
}
