// adapter: the current leader of each partition, for a whole topic (`LeaderRoutes`) and for one partition
// (`PartitionWatch`). Leaders move, and a broker may not know yet that it leads a new topic, so the loads
// refresh their metadata after each refusal.
import { setTimeout as sleep } from "node:timers/promises";
import { realClock } from "../../base/real/clock.ts";
import { withTimeout } from "../../base/with-timeout.ts";
import { ErrorCode } from "../../proto/errors.ts";
import { apis } from "../../proto/kafka/apis.ts";
import type { BenchConnection } from "../systems/bench-cluster.ts";
import { bootstrapAddresses } from "./open-socket.ts";
import { BrokerWire, leadersOf } from "./wire.ts";

/** Transient errors, which a retry or a new leader resolves. */
const transient: ReadonlySet<number> = new Set([
  ErrorCode.NOT_LEADER_OR_FOLLOWER,
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ErrorCode.LEADER_NOT_AVAILABLE,
  ErrorCode.NOT_ENOUGH_REPLICAS,
  ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND,
  ErrorCode.REQUEST_TIMED_OUT,
]);

export function isTransient(errorCode: number): boolean {
  return transient.has(errorCode);
}

/** With these errors the leader has the record in its log, and it may stay there. */
export function isMaybeWritten(errorCode: number): boolean {
  return (
    errorCode === ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND || errorCode === ErrorCode.REQUEST_TIMED_OUT
  );
}

export class LeaderRoutes {
  readonly #connection: BenchConnection;
  readonly #addresses: readonly string[];
  readonly #topic: string;
  readonly #retryMs: number;
  #leaders: readonly string[] = [];
  #led: ReadonlyMap<string, readonly number[]> = new Map();
  #asked = 0;

  /** `retryMs` is the polling interval. */
  constructor(connection: BenchConnection, topic: string, retryMs = 5) {
    this.#connection = connection;
    this.#addresses = bootstrapAddresses(connection);
    this.#topic = topic;
    this.#retryMs = retryMs;
  }

  get partitions(): number {
    return this.#leaders.length;
  }

  /** Addresses of the leaders, in an order that does not depend on the partitions they lead. */
  get addresses(): readonly string[] {
    return [...this.#led.keys()].sort();
  }

  leaderOf(partition: number): string {
    return this.#leaders[partition]!;
  }

  ledBy(address: string): readonly number[] {
    return this.#led.get(address) ?? [];
  }

  /** Rejects when no broker answers, or a partition has no leader. */
  async look(): Promise<void> {
    // Ask another broker each time: the previous one may have had stale metadata.
    const address = this.#addresses[this.#asked++ % this.#addresses.length]!;
    const leaders = await leadersOf({ ...this.#connection, bootstrap: address }, this.#topic);
    const partitions = [...leaders.keys()];
    this.#leaders = leaders;
    this.#led = Map.groupBy(partitions, (partition) => leaders[partition]!);
  }

  /**
   * Polls until a broker returns the leaders. Resolves with false if `isOver` becomes true first.
   */
  async lookAgain(isOver: () => boolean): Promise<boolean> {
    while (!isOver()) {
      await sleep(this.#retryMs);
      try {
        await this.look();
        return !isOver();
      } catch {
        // Some partitions may have no leader for a moment.
      }
    }
    return false;
  }
}

/** A version that has leader epochs and that both systems support. */
const metadataVersion = 7;
const roundMs = 50;
/** A TLS handshake and a login can take many rounds. */
const securedOpenMs = 2_000;
const clock = realClock({ keepsAlive: true });

export interface PartitionNow {
  leaderId: number;
  leaderAddress: string;
  leaderEpoch: number;
  inSync: readonly number[];
}

export class PartitionWatch {
  readonly #connection: BenchConnection;
  readonly #topic: string;
  readonly #addresses: readonly string[];
  readonly #wires = new Map<string, BrokerWire>();
  readonly #opening = new Map<string, Promise<BrokerWire>>();
  #isClosed = false;
  #topicError = 0;

  constructor(connection: BenchConnection, topic: string) {
    this.#connection = connection;
    this.#addresses = bootstrapAddresses(connection);
    this.#topic = topic;
  }

  /** Error code of the topic in the last response; 0 if there was none. */
  get topicError(): number {
    return this.#topicError;
  }

  /** Resolves with the first response for which `isWanted` is true; null if none came within a short time. */
  async look(isWanted: (now: PartitionNow) => boolean): Promise<PartitionNow | null> {
    const asked = this.#addresses.map(async (address) => {
      const now = await this.#ask(address);
      if (!isWanted(now)) throw new Error("not the wanted state");
      return now;
    });
    const first = Promise.any(asked).catch(() => null);
    return await withTimeout(clock, roundMs, first, () => null);
  }

  close(): void {
    this.#isClosed = true;
    for (const wire of this.#wires.values()) wire.close();
  }

  /** Later rounds share an attempt that is still in progress. */
  async #open(address: string): Promise<BrokerWire> {
    const pending = this.#opening.get(address);
    if (pending !== undefined) return await pending;
    const { ssl, sasl } = this.#connection;
    const opening = BrokerWire.open(this.#connection, address, ssl || sasl ? securedOpenMs : roundMs);
    this.#opening.set(address, opening);
    const wire = await opening.finally(() => this.#opening.delete(address));
    this.#wires.set(address, wire);
    if (this.#isClosed) wire.close();
    return wire;
  }

  async #ask(address: string): Promise<PartitionNow> {
    let wire = this.#wires.get(address);
    if (wire === undefined || wire.isOver) wire = await this.#open(address);
    const { brokers, topics } = await wire.ask(apis.Metadata, metadataVersion, {
      topics: [{ name: this.#topic }],
      allowAutoTopicCreation: false,
    });
    this.#topicError = topics[0]?.errorCode ?? 0;
    const [partition] = topics[0]?.partitions ?? [];
    const leader = brokers.find(({ nodeId }) => nodeId === partition?.leaderId);
    if (partition === undefined || leader === undefined) throw new Error("nobody leads");
    return {
      leaderId: leader.nodeId,
      leaderAddress: `${leader.host}:${leader.port}`,
      leaderEpoch: partition.leaderEpoch,
      inSync: partition.isrNodes,
    };
  }
}
