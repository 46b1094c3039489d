// adapter: watches a cluster under load: how often leaders moved (from the leader epochs of a topic), how
// often a broker was considered dead, how long main threads were busy, and the CPU time and memory of the
// brokers. Ottla lists dead brokers in its timeline; for other systems the list of brokers is read
// repeatedly.

import { setTimeout as sleep } from "node:timers/promises";
import { getFromNode, type HttpAccess, openAccess } from "../../base/real/http-client.ts";
import { apis } from "../../proto/kafka/apis.ts";
import { until } from "../interruption.ts";
import { bootstrapAddresses } from "../load/open-socket.ts";
import { ask } from "../load/wire.ts";
import { cpuSecondsOf, residentMiBOf } from "../measure/machine.ts";
import type { BenchCluster } from "../systems/bench-cluster.ts";
import { type HeldReading, longestHeldMs, readHeld, readProcessMetrics } from "./broker-metrics.ts";
import type { BrokerLoad, BrokerSample } from "./run-types.ts";

const metadataVersion = 7;
const brokersEveryMs = 250;
const timelineAnswerMs = 5_000;
const giveUpMs = 60_000;

interface TimelineAnswer {
  incarnation: string;
  next: number;
  events: readonly { kind: string }[];
}

interface ClusterChanges {
  leadersMoved: number;
  fenced: number;
  /** Longest time for which the main thread of a broker was busy; null if the brokers have no such metric. */
  heldMs: number | null;
}

export class ClusterWatch {
  readonly #access: HttpAccess;
  readonly #cluster: BenchCluster;
  readonly #topic: string;
  /** By HTTP address. */
  readonly #timelines = new Map<string, TimelineAnswer>();
  readonly #held: HeldWatch;
  #epochs = 0;
  #isOver = false;
  #missed: Promise<number> = Promise.resolve(0);

  constructor(cluster: BenchCluster, topic: string) {
    this.#access = cluster.httpAccess ?? openAccess;
    this.#cluster = cluster;
    this.#topic = topic;
    const { system, metrics } = cluster;
    this.#held = new HeldWatch(system === "ottla" ? [...(metrics?.values() ?? [])] : [], this.#access);
  }

  async begin(): Promise<void> {
    this.#epochs = await this.#leaderEpochs();
    const { system, metrics = new Map<number, string>() } = this.#cluster;
    if (system === "ottla" && metrics.size > 0) {
      for (const address of metrics.values()) {
        this.#timelines.set(
          address,
          await retried(`the timeline of ${address}`, () => readTimeline(this.#access, address, 0)),
        );
      }
    } else this.#missed = this.#watchBrokers();
    await this.#held.begin();
  }

  async end(): Promise<ClusterChanges> {
    this.stop();
    const heldMs = await this.#held.end();
    let fenced = await this.#missed;
    for (const [address, { incarnation, next }] of this.#timelines) {
      const now = await retried(`the timeline of ${address}`, async () => {
        const further = await readTimeline(this.#access, address, next);
        return further.incarnation === incarnation ? further : await readTimeline(this.#access, address, 0);
      });
      fenced += now.events.filter(({ kind }) => kind === "fenced").length;
    }
    return { leadersMoved: (await this.#leaderEpochs()) - this.#epochs, fenced, heldMs };
  }

  /** Has no effect after `end`. */
  stop(): void {
    this.#isOver = true;
    this.#held.stop();
  }

  /** Sum of the leader epochs of all partitions; it grows by one with every new leader. */
  #leaderEpochs(): Promise<number> {
    return retried(`the leaders of ${this.#topic}`, async () => {
      const topics = [{ name: this.#topic }];
      const { topics: found } = await this.#ask({ topics, allowAutoTopicCreation: false });
      const partitions = found[0]?.partitions ?? [];
      if (partitions.length === 0) throw new Error("the topic is not known");
      return partitions.reduce((sum, { leaderEpoch }) => sum + leaderEpoch, 0);
    });
  }

  /** Counts how often a broker disappears from the list. */
  async #watchBrokers(): Promise<number> {
    let before = new Set<number>();
    let missed = 0;
    while (!this.#isOver) {
      try {
        const { brokers } = await this.#ask({ topics: [], allowAutoTopicCreation: false });
        const now = new Set(brokers.map(({ nodeId }) => nodeId));
        missed += before.difference(now).size;
        before = now;
      } catch {
        // A broker that does not answer says nothing about the others.
      }
      await sleep(brokersEveryMs);
    }
    return missed;
  }

  #ask(body: { topics: { name: string }[]; allowAutoTopicCreation: boolean }) {
    // Always asks the same broker, because two may learn of a change at different times.
    return ask(
      this.#cluster.connection,
      bootstrapAddresses(this.#cluster.connection)[0]!,
      apis.Metadata,
      metadataVersion,
      body,
    );
  }
}

/** Tries again until it succeeds, because a stopped broker answers late. */
async function retried<Answer>(what: string, read: () => Promise<Answer>): Promise<Answer> {
  let answer: Answer | undefined;
  await until(`${what} can be read`, giveUpMs, async () => {
    answer = await read();
    return true;
  });
  return answer!;
}

async function readTimeline(access: HttpAccess, address: string, from: number): Promise<TimelineAnswer> {
  const answer = await getFromNode(
    access,
    address,
    `/timeline?from=${from}`,
    AbortSignal.timeout(timelineAnswerMs),
  );
  if (!answer.ok) throw new Error(`it answers ${answer.status}`);
  return (await answer.json()) as TimelineAnswer;
}

/** Each reading covers the last minute. */
const heldEveryMs = 15_000;
const heldAnswerMs = 10_000;

class HeldWatch {
  readonly #access: HttpAccess;
  readonly #addresses: readonly string[];
  /** By HTTP address. */
  readonly #readings = new Map<string, HeldReading[]>();
  #timer: NodeJS.Timeout | null = null;

  /** Addresses of the brokers' HTTP listeners. */
  constructor(addresses: readonly string[], access: HttpAccess) {
    this.#access = access;
    this.#addresses = addresses;
  }

  async begin(): Promise<void> {
    await this.#readAll();
    this.#timer = setInterval(() => void this.#readAll(), heldEveryMs);
  }

  /** Longest time of any broker since `begin`; null if no broker has the metric. */
  async end(): Promise<number | null> {
    this.stop();
    await this.#readAll();
    const all = [...this.#readings.values()].map(([before, ...during]) => longestHeldMs(before!, during));
    return all.length === 0 ? null : Math.max(...all);
  }

  /** Has no effect after `end`. */
  stop(): void {
    if (this.#timer !== null) clearInterval(this.#timer);
    this.#timer = null;
  }

  async #readAll(): Promise<void> {
    await Promise.all(this.#addresses.map((address) => this.#read(address)));
  }

  async #read(address: string): Promise<void> {
    try {
      const answer = await getFromNode(this.#access, address, "/metrics", AbortSignal.timeout(heldAnswerMs));
      const reading = readHeld(await answer.text());
      if (reading === null) return;
      const readings = this.#readings.get(address) ?? [];
      this.#readings.set(address, readings);
      readings.push(reading);
    } catch {
      // The next reading covers the same minute.
    }
  }
}

const loadEveryMs = 500;
const loadAnswerMs = 400;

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

export class BrokerWatch {
  readonly #brokers: Watched[];
  #timer: NodeJS.Timeout | null = null;

  constructor({
    pids,
    metrics = new Map(),
    httpAccess,
  }: Pick<BenchCluster, "pids" | "metrics" | "httpAccess">) {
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

  end(): BrokerLoad[] {
    if (this.#timer !== null) clearInterval(this.#timer);
    this.#timer = null;
    return this.#brokers.flatMap(({ id, readings }) => {
      const samples = samplesOf(readings);
      const first = readings[0];
      const last = readings.at(-1);
      if (first === undefined || last === undefined || samples.length === 0) return [];
      const mebibytesMax = Math.max(...readings.map(({ mebibytes }) => mebibytes));
      return [{ id, cpuPercent: percent(first, last), mebibytesMax, samples }];
    });
  }

  #readAll(): void {
    for (const { read, readings } of this.#brokers) {
      void read().then((reading) => {
        // A response may arrive after the next interval has started.
        if (reading !== null && this.#timer !== null) readings.push({ atMs: performance.now(), ...reading });
      });
    }
  }
}

/** Null if there is no response, or no metrics of a process in it. */
export async function scrapeMetrics(
  address: string,
  access = openAccess,
): Promise<Omit<Reading, "atMs"> | null> {
  try {
    const answer = await getFromNode(access, address, "/metrics", AbortSignal.timeout(loadAnswerMs));
    return answer.ok ? readProcessMetrics(await answer.text()) : null;
  } catch {
    return null;
  }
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
