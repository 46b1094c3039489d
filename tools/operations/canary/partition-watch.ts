// adapter: polls all brokers at once for the leader and the ISR of a topic's first partition.

import { realClock } from "../../../base/real/clock.ts";
import { withTimeout } from "../../../base/with-timeout.ts";
import { sslOf } from "../../../client/options/address-scheme.ts";
import { apis } from "../../../proto/kafka/apis.ts";
import { BrokerWire, bootstrapAddresses, type WireConfig } from "./wire.ts";

/** A version that has leader epochs and that both systems support. */
const metadataVersion = 7;
const pollMs = 50;
/** A TLS handshake and a login can outlast many polls. */
const securedOpenMs = 2_000;
const clock = realClock({ keepsAlive: true });

export interface PartitionState {
  leaderId: number;
  leaderAddress: string;
  leaderEpoch: number;
  inSync: readonly number[];
}

export class PartitionWatch implements Disposable {
  readonly #connection: WireConfig;
  readonly #topic: string;
  readonly #addresses: readonly string[];
  readonly #wires = new Map<string, BrokerWire>();
  readonly #opening = new Map<string, Promise<BrokerWire>>();
  #isClosed = false;
  #topicError = 0;

  constructor(connection: WireConfig, topic: string) {
    this.#connection = connection;
    this.#addresses = bootstrapAddresses(connection);
    this.#topic = topic;
  }

  /** Error code of the topic in the last response; 0 if there was none. */
  get topicError(): number {
    return this.#topicError;
  }

  /** Resolves with the first response for which `isWanted` is true; null if none came within a short time. */
  async poll(isWanted: (now: PartitionState) => boolean): Promise<PartitionState | null> {
    const responses = this.#addresses.map(async (address) => {
      const now = await this.#describe(address);
      if (!isWanted(now)) throw new Error("not the wanted state");
      return now;
    });
    const first = Promise.any(responses).catch(() => null);
    return await withTimeout(clock, pollMs, first, () => null);
  }

  close(): void {
    this.#isClosed = true;
    for (const wire of this.#wires.values()) wire.close();
  }

  [Symbol.dispose](): void {
    this.close();
  }

  /** Later polls share an attempt that is still in progress. */
  async #open(address: string): Promise<BrokerWire> {
    const pending = this.#opening.get(address);
    if (pending !== undefined) return await pending;
    const isSecured = sslOf(this.#connection) || this.#connection.sasl;
    const opening = BrokerWire.open(this.#connection, address, isSecured ? securedOpenMs : pollMs);
    this.#opening.set(address, opening);
    const wire = await opening.finally(() => this.#opening.delete(address));
    this.#wires.set(address, wire);
    if (this.#isClosed) wire.close();
    return wire;
  }

  async #describe(address: string): Promise<PartitionState> {
    let wire = this.#wires.get(address);
    if (wire === undefined || wire.isOver) wire = await this.#open(address);
    const { brokers, topics } = await wire.request(apis.Metadata, metadataVersion, {
      topics: [{ name: this.#topic }],
      allowAutoTopicCreation: false,
    });
    this.#topicError = topics[0]?.errorCode ?? 0;
    const [partition] = topics[0]?.partitions ?? [];
    const leader = brokers.find(({ nodeId }) => nodeId === partition?.leaderId);
    if (partition === undefined || leader === undefined) throw new Error("the partition has no leader");
    return {
      leaderId: leader.nodeId,
      leaderAddress: `${leader.host}:${leader.port}`,
      leaderEpoch: partition.leaderEpoch,
      inSync: partition.isrNodes,
    };
  }
}
