// Watches a cluster under load: how often leaders moved (from the leader epochs of a topic), how often a
// broker was considered dead, how long main threads were busy, and the CPU time and memory of the brokers.
// Ottla lists dead brokers in its timeline; for other systems the list of brokers is read repeatedly.

import { setTimeout as sleep } from "node:timers/promises";
import { getFromNode, type HttpAccess, openAccess } from "../../../base/real/http-client.ts";
import { apis } from "../../../proto/kafka/apis.ts";
import { bootstrapAddresses, requestOnce } from "../../operations/canary/wire.ts";
import { until } from "../interruption.ts";
import { cpuSecondsOf, residentMiBOf } from "../measure/machine.ts";
import type { BenchCluster } from "../systems/bench-cluster.ts";
import { type HeldReading, longestHeldMs, readHeld, readProcessMetrics } from "./broker-metrics.ts";
import type { BrokerLoad, BrokerSample, Steadiness } from "./run-types.ts";

const brokersEveryMs = 250;
/** Each reading covers the last minute, so a missed one loses nothing. */
const heldEveryMs = 15_000;

interface Timeline {
  incarnation: string;
  next: number;
  events: readonly { kind: string }[];
}

export class ClusterWatch implements Disposable {
  readonly #cluster: BenchCluster;
  readonly #topic: string;
  /** Ottla's brokers, if their HTTP listeners are known, with their timelines at the start. */
  readonly #nodes: { address: string; timeline: Timeline; held: HeldReading[] }[] = [];
  #epochs = 0;
  #isOver = false;
  #missed: Promise<number> = Promise.resolve(0);
  #timer: NodeJS.Timeout | undefined;

  constructor(cluster: BenchCluster, topic: string) {
    this.#cluster = cluster;
    this.#topic = topic;
  }

  async begin(): Promise<void> {
    this.#epochs = await this.#leaderEpochs();
    const { name, metrics } = this.#cluster;
    for (const address of (name === "ottla" && metrics?.values()) || []) {
      this.#nodes.push({ address, timeline: await this.#readTimeline(address, 0), held: [] });
    }
    if (this.#nodes.length === 0) this.#missed = this.#watchBrokers();
    await this.#readHeld();
    this.#timer = setInterval(() => void this.#readHeld(), heldEveryMs);
  }

  async end(): Promise<Pick<Steadiness, "leadersMoved" | "fenced" | "heldMs">> {
    this[Symbol.dispose]();
    await this.#readHeld();
    const held = this.#nodes.flatMap(({ held: [before, ...during] }) =>
      before ? longestHeldMs(before, during) : [],
    );
    let fenced = await this.#missed;
    for (const { address, timeline } of this.#nodes) {
      let now = await this.#readTimeline(address, timeline.next);
      // A broker that has restarted numbers its events from 0 again.
      if (now.incarnation !== timeline.incarnation) now = await this.#readTimeline(address, 0);
      fenced += now.events.filter(({ kind }) => kind === "fenced").length;
    }
    const leadersMoved = (await this.#leaderEpochs()) - this.#epochs;
    return { leadersMoved, fenced, heldMs: held.length === 0 ? null : Math.max(...held) };
  }

  [Symbol.dispose](): void {
    this.#isOver = true;
    clearInterval(this.#timer);
  }

  /** Sum of the leader epochs of all partitions; it grows by one with every new leader. */
  #leaderEpochs(): Promise<number> {
    return retried(`the leaders of ${this.#topic}`, async () => {
      const partitions = (await this.#metadata([{ name: this.#topic }])).topics[0]?.partitions ?? [];
      if (partitions.length === 0) throw new Error("the topic is not known");
      return partitions.reduce((sum, { leaderEpoch }) => sum + leaderEpoch, 0);
    });
  }

  /** Counts how often a broker disappears from the list. */
  async #watchBrokers(): Promise<number> {
    let before = new Set<number>();
    let missed = 0;
    for (; !this.#isOver; await sleep(brokersEveryMs)) {
      const response = await this.#metadata([]).catch(() => null);
      // A broker that does not respond says nothing about the others.
      if (response === null) continue;
      const now = new Set(response.brokers.map(({ nodeId }) => nodeId));
      missed += before.difference(now).size;
      before = now;
    }
    return missed;
  }

  /** Always from the same broker, because two may learn of a change at different times. */
  #metadata(topics: { name: string }[]) {
    const { connection } = this.#cluster;
    const body = { topics, allowAutoTopicCreation: false };
    return requestOnce(connection, bootstrapAddresses(connection)[0]!, apis.Metadata, 7, body);
  }

  #readTimeline(address: string, from: number): Promise<Timeline> {
    return retried(`the timeline of ${address}`, async () =>
      JSON.parse(await getText(this.#cluster.httpAccess, address, `/timeline?from=${from}`, 5_000)),
    );
  }

  async #readHeld(): Promise<void> {
    const reading = this.#nodes.map(async ({ address, held }) => {
      const now = readHeld(await getText(this.#cluster.httpAccess, address, "/metrics", 10_000));
      if (now !== null) held.push(now);
    });
    await Promise.allSettled(reading);
  }
}

/** Tries again until it succeeds, because a paused broker responds late. */
async function retried<Value>(what: string, read: () => Promise<Value>): Promise<Value> {
  let value: Value | undefined;
  await until(`${what} can be read`, 60_000, async () => {
    value = await read();
    return true;
  });
  return value!;
}

async function getText(
  access: HttpAccess | undefined,
  address: string,
  path: string,
  timeoutMs: number,
): Promise<string> {
  const response = await getFromNode(access ?? openAccess, address, path, AbortSignal.timeout(timeoutMs));
  if (!response.ok) throw new Error(`it responds with status ${response.status}`);
  return await response.text();
}

const loadEveryMs = 500;

interface Reading {
  atMs: number;
  cpuSeconds: number;
  mebibytes: number;
}

interface Watched {
  id: number;
  /** Resolves with null if it cannot be read this time. */
  read: () => Promise<Omit<Reading, "atMs"> | null>;
  readings: Reading[];
}

/** Samples the CPU time and memory of the brokers, from `begin` until it is disposed of. */
export class BrokerWatch implements Disposable {
  readonly #brokers: Watched[];
  #timer: NodeJS.Timeout | undefined;

  constructor({ pids, metrics = new Map(), httpAccess }: BenchCluster) {
    const local = [...pids()].map(([id, pid]): Watched => {
      const read = async () => ({ cpuSeconds: cpuSecondsOf(pid), mebibytes: residentMiBOf(pid) });
      return { id, read, readings: [] };
    });
    const remote = [...metrics].map(([id, address]): Watched => {
      return { id, read: () => scrapeMetrics(address, httpAccess), readings: [] };
    });
    this.#brokers = local.length > 0 ? local : remote;
  }

  begin(): void {
    this.#readAll();
    this.#timer = setInterval(() => this.#readAll(), loadEveryMs);
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer);
    this.#timer = undefined;
  }

  loads(): BrokerLoad[] {
    return this.#brokers.flatMap(({ id, readings }) => {
      if (readings.length < 2) return [];
      const mebibytesMax = Math.max(...readings.map(({ mebibytes }) => mebibytes));
      return {
        id,
        cpuPercent: percent(readings[0]!, readings.at(-1)!),
        mebibytesMax,
        samples: samplesOf(readings),
      };
    });
  }

  #readAll(): void {
    for (const { read, readings } of this.#brokers) {
      void read().then((reading) => {
        // A response may arrive after the measurement has ended.
        if (reading !== null && this.#timer) readings.push({ atMs: performance.now(), ...reading });
      });
    }
  }
}

/** Null if there is no response, or no metrics of a process in it. */
export function scrapeMetrics(address: string, access?: HttpAccess): Promise<Omit<Reading, "atMs"> | null> {
  return getText(access, address, "/metrics", 400).then(readProcessMetrics, () => null);
}

function samplesOf(readings: readonly Reading[]): BrokerSample[] {
  return readings.slice(1).map((reading, at) => ({
    atSeconds: (reading.atMs - readings[0]!.atMs) / 1_000,
    cpuPercent: percent(readings[at]!, reading),
    mebibytes: reading.mebibytes,
  }));
}

function percent(from: Reading, to: Reading): number {
  const seconds = (to.atMs - from.atMs) / 1_000;
  return seconds > 0 ? ((to.cpuSeconds - from.cpuSeconds) / seconds) * 100 : 0;
}
