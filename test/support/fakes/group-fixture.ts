// test: consumers of one group on a fake cluster, which read in the background.

import { ConsumerClient } from "../../../client/consumer/consumer.ts";
import type { ConsumerOptions } from "../../../client/consumer/consumer-options.ts";
import type { ClientEvent } from "../../../client/events.ts";
import type { RawTopic } from "../../../client/topics/topic.ts";
import { buildBatch } from "../../../proto/batch/build.ts";
import { runUntil } from "../until.ts";
import { FakeCluster, type FakeOptions } from "./fake-cluster.ts";

export type Protocol = "classic" | "consumer";

/** Clients use the classic protocol if the brokers do not offer the other one. */
export const versionsFor = (protocol: Protocol) =>
  protocol === "classic" ? { ConsumerGroupHeartbeat: -1 } : {};

/** A consumer that reads until it is closed, with the records that it got. */
export interface Reading {
  readonly consumer: ConsumerClient;
  /** Each as "topic partition offset". */
  readonly seen: string[];
  readonly log: string[];
  readonly events: ClientEvent[];
  /** Resolves when the reading ends, with the error that ended it, if any. */
  readonly ended: Promise<Error | null>;
}

export interface ReadingOptions extends Partial<ConsumerOptions<RawTopic>> {
  /** Called with each record. */
  readonly work?: (text: string) => Promise<void>;
  readonly topics?: never;
  readonly subscribe?: readonly string[] | RegExp | { readonly re2: string };
}

export class GroupFixture {
  readonly cluster: FakeCluster;
  readonly protocol: Protocol;
  readonly all: Reading[] = [];

  constructor(protocol: Protocol, options: FakeOptions & { partitions?: number } = {}) {
    this.protocol = protocol;
    this.cluster = new FakeCluster({
      ...options,
      versions: { ...versionsFor(protocol), ...options.versions },
    });
    this.cluster.addTopic("t", options.partitions ?? 4);
  }

  get groups() {
    return this.cluster.groups;
  }

  get world() {
    return this.cluster.world;
  }

  make(options: Partial<ConsumerOptions<RawTopic>> = {}): ConsumerClient {
    return new ConsumerClient(this.cluster.client, {
      bootstrap: this.cluster.bootstrap,
      groupId: "g",
      offsetReset: "earliest",
      heartbeatIntervalMs: 200,
      sessionTimeoutMs: 3_000,
      rebalanceTimeoutMs: 4_000,
      autoCommitIntervalMs: 500,
      ...options,
    });
  }

  read(options: ReadingOptions = {}): Reading {
    const { work, subscribe = ["t"], topics: _topics, ...own } = options;
    const log: string[] = [];
    const seen: string[] = [];
    const events: ClientEvent[] = [];
    const names = (partitions: readonly { topic: string; partition: number }[]): string =>
      partitions
        .map(({ topic, partition }) => `${topic}${partition}`)
        .sort()
        .join();
    const consumer = this.make({
      onAssigned: (partitions) => void log.push(`+${names(partitions)}`),
      onRevoked: (partitions) => void log.push(`-${names(partitions)}`),
      onLost: (partitions) => void log.push(`!${names(partitions)}`),
      onEvent: (event) => events.push(event),
      ...own,
    });
    const loop = async (): Promise<Error | null> => {
      try {
        await consumer.subscribe(subscribe);
        for await (const record of consumer) {
          const text = `${record.topic} ${record.partition} ${record.offset}`;
          seen.push(text);
          await work?.(text);
        }
        return null;
      } catch (error) {
        return error as Error;
      }
    };
    const reading = { consumer, seen, log, events, ended: loop() };
    this.all.push(reading);
    return reading;
  }

  write(topic = "t", partition = 0, count = 1, timestamp = 1): void {
    const { codecs } = this.cluster.client;
    for (let n = 0; n < count; n++) {
      const records = [{ key: null, value: Buffer.from("v"), timestamp }];
      this.cluster.log(topic, partition).append(buildBatch({ records, codecs }));
    }
  }

  /** Runs the virtual time until `condition` holds. */
  until(condition: () => boolean, withinMs = 30_000): Promise<void> {
    return runUntil(this.world, condition, withinMs);
  }

  /** Whether each partition of the topic is read by exactly one of these consumers. */
  isDivided(readings: readonly Reading[], topic = "t"): boolean {
    const owned = readings.flatMap(({ consumer }) => consumer.assignment());
    const own = owned.filter((item) => item.topic === topic).map((item) => item.partition);
    const count = this.cluster.topics.get(topic)!.logs.length;
    return own.length === count && new Set(own).size === count;
  }

  async close(): Promise<void> {
    for (const { consumer } of this.all) await this.world.run(consumer.close());
  }
}
