// test: a source and a target cluster in one virtual world, with a mirror between them.
import { ConsumerClient } from "../../client/consumer/consumer.ts";
import { ProducerClient } from "../../client/producer/producer.ts";
import { buildBatch, emptyBatch } from "../../proto/batch/build.ts";
import type { Acl } from "../../proto/security/acl.ts";
import { whyNotCopied } from "../../services/config/topic-settings.ts";
import { compareTopic } from "../../tools/operations/mirror/compare.ts";
import { connectEnd, type MirrorEnds } from "../../tools/operations/mirror/ends.ts";
import { failOver, planFailover } from "../../tools/operations/mirror/failover.ts";
import { Mirror } from "../../tools/operations/mirror/mirror.ts";
import { describeMirrors } from "../../tools/operations/mirror/mirror-calls.ts";
import { Promotion, type PromotionOptions } from "../../tools/operations/mirror/promote.ts";
import { recoverTopic } from "../../tools/operations/mirror/recover.ts";
import { beginRecovery } from "../../tools/operations/mirror/recovery-guard.ts";
import { everything, type Selection } from "../../tools/operations/mirror/selection.ts";
import { surveyTopics } from "../../tools/operations/mirror/survey.ts";
import { VirtualBrokers } from "../support/virtual-brokers.ts";

type Settings = Record<string, string | number>;

const text = (bytes: Uint8Array | null): string | null => bytes && Buffer.from(bytes).toString();
const small = { "offsets.topic.num.partitions": 3, "transaction.state.log.num.partitions": 1 };

export class TwoClusters {
  readonly source: VirtualBrokers;
  readonly target: VirtualBrokers;
  readonly ends: MirrorEnds;
  readonly messages: string[] = [];

  static async start({
    sources = 1,
    targets = 1,
    settings = {} as Settings,
    ofSource = {} as Settings,
  } = {}) {
    const source = await VirtualBrokers.start(sources, { ...small, ...settings, ...ofSource });
    return new TwoClusters(source, await source.startAnother("t", targets, { ...small, ...settings }));
  }

  constructor(source: VirtualBrokers, target: VirtualBrokers) {
    this.source = source;
    this.target = target;
    this.ends = this.#connect();
  }

  #connect(): MirrorEnds {
    const { env } = this.source;
    const source = connectEnd(env, { bootstrap: this.source.bootstrap });
    return {
      env,
      source,
      target: connectEnd(env, { bootstrap: this.target.bootstrap }),
      whyNotSetting: whyNotCopied,
    };
  }

  run<T>(promise: Promise<T>): Promise<T> {
    return this.source.run(promise);
  }

  /** Returns a function that stops the mirror. */
  async mirror(selection: Partial<Selection> = {}, bytesPerSecond?: number): Promise<() => void> {
    const ends = this.#connect();
    const onMessage = (_: string, message: string) => void this.messages.push(message);
    const options = {
      selection: { ...everything, ...selection },
      bytesPerSecond,
      refreshMs: 1_000,
      onMessage,
    };
    const mirror = await this.run(Mirror.start(ends, options));
    return () => {
      mirror.stop();
      for (const { cluster } of [ends.source, ends.target]) cluster.close();
    };
  }

  /** Runs a mirror until the topic has caught up, and the groups have had their turn. */
  async mirrorOnce(topic = "t"): Promise<void> {
    const stop = await this.mirror();
    await this.caughtUp(topic);
    await this.source.world.runFor(5_000);
    stop();
  }

  async entry(topic = "t") {
    return (await describeMirrors(this.ends.target)).topics.find(({ name }) => name === topic)?.mirror;
  }

  async caughtUp(topic = "t"): Promise<void> {
    const { nowMs } = await this.run(describeMirrors(this.ends.target));
    await this.source.until(
      "the mirror has caught up",
      async () => ((await this.entry(topic))?.caughtUpMs ?? 0) > nowMs,
    );
  }

  /** Returns the reason. */
  async failed(topic = "t"): Promise<string> {
    await this.source.until(
      "the mirror has failed",
      async () => (await this.entry(topic))?.state === "FAILED",
    );
    return (await this.run(this.entry(topic)))!.problem;
  }

  async promote(options: Partial<PromotionOptions> = {}) {
    const defaults = { topics: [], excludeGroups: [], quietMs: 2_000, timeoutMs: 5_000, onMessage: () => {} };
    return await this.run(Promotion.prepare(this.ends, { ...defaults, ...options }).then((one) => one.run()));
  }

  async failOver(isRehearsal = false): Promise<void> {
    await this.run(
      planFailover(this.ends.target, []).then((plan) => failOver(this.ends.target, plan, isRehearsal)),
    );
  }

  async verify(topic = "t") {
    const { topics } = await this.run(surveyTopics(this.ends, (name) => name === topic));
    return await this.run(compareTopic(this.ends, topics[0]!));
  }

  /** Returns the values that were saved, or null if all topics continue in place. */
  async recover(topics: readonly string[] = [], force = false): Promise<(string | null)[] | null> {
    const onMessage = (message: string): void => void this.messages.push(message);
    const { survey, inUse } = await this.run(
      beginRecovery(this.ends, { topics, executes: true, force, onMessage }),
    );
    const saved: (string | null)[] = [];
    let isInPlace = true;
    for (const topic of survey.topics) {
      const recovering = recoverTopic(this.ends, topic, survey, {
        async save(batches) {
          for await (const records of batches) saved.push(...records.map(({ value }) => text(value)));
        },
      });
      if (await this.run(recovering)) isInPlace = false;
    }
    if (inUse.length > 0) throw new Error(`in use: ${inUse}`);
    return isInPlace ? null : saved;
  }
}

export async function create(cluster: VirtualBrokers, configs: Settings = {}, name = "t"): Promise<void> {
  await cluster.run(cluster.admin.createTopics([{ name, partitions: 1, configs }]));
}

/** Sends "value", "key=value" or the tombstone "key=" to partition 0, each in its own batch. */
export async function write(cluster: VirtualBrokers, records: readonly string[], topic = "t"): Promise<void> {
  const producer = new ProducerClient(cluster.env, { bootstrap: cluster.bootstrap });
  for (const record of records) {
    const [value, key = null] = record.split("=").reverse();
    await cluster.run(producer.send({ topic, partition: 0, key, value: value || null }));
  }
  await cluster.run(producer.close());
}

/** Leaves the transaction open. */
export async function writeInTransaction(cluster: VirtualBrokers, value: string) {
  const producer = new ProducerClient(cluster.env, { bootstrap: cluster.bootstrap, transactionalId: value });
  const transaction = producer.beginTransaction();
  await cluster.run(transaction.send({ topic: "t", partition: 0, value }));
  return transaction;
}

export function replicasOf(cluster: VirtualBrokers, topic = "t") {
  return cluster.nodes
    .flatMap(({ running }) => [...(running?.brokerServer?.replicas.partitions() ?? [])])
    .filter(({ id }) => id.topicName === topic);
}

/** Puts a record at an offset of its choice, as years of compaction would. */
export async function writeAt(cluster: VirtualBrokers, baseOffset: number, value: string): Promise<void> {
  const leader = replicasOf(cluster).find(({ isLeader }) => isLeader)!.leaderRole!;
  const { codecs, clock } = cluster.env;
  const { leaderEpoch } = leader;
  while (baseOffset - leader.log.end > 2 ** 30)
    leader.appendAtOffsets(emptyBatch(codecs, leader.log.end + 2 ** 30 - 1, leaderEpoch));
  const records = [{ key: null, value: Buffer.from(value), timestamp: Math.floor(clock.wallMs()) }];
  leader.appendAtOffsets(buildBatch({ codecs, baseOffset, leaderEpoch, records }));
  await cluster.until("it is committed", () => leader.highWatermark > baseOffset);
}

/** The committed records, as "offset:value". */
export function read(cluster: VirtualBrokers, topic = "t"): Promise<string[]> {
  const all = async (): Promise<string[]> => {
    await using consumer = new ConsumerClient(cluster.env, {
      bootstrap: cluster.bootstrap,
      isolation: "readCommitted",
    });
    const records = await Array.fromAsync(consumer.range({ topic }));
    return records.map(({ offset, value }) => `${offset}:${text(value)}`);
  };
  return cluster.run(all());
}

export async function commit(cluster: VirtualBrokers, offset: number, group = "g"): Promise<void> {
  await cluster.run(cluster.admin.alterGroupOffsets(group, [{ topic: "t", partition: 0, offset }]));
}

export async function committed(cluster: VirtualBrokers, group = "g"): Promise<number | undefined> {
  return (await cluster.run(cluster.admin.listGroupOffsets(group)))[0]?.offset;
}

export async function restart(cluster: VirtualBrokers): Promise<void> {
  for (const node of cluster.nodes) node.crash({ kind: "power" });
  for (const node of cluster.nodes) node.start();
  await cluster.until("all are ready", () =>
    cluster.nodes.every(({ running }) => running?.notReady().length === 0),
  );
}

export const authorizer = {
  "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
  "super.users": "User:ANONYMOUS",
};
export const acl = (name: string, more: Partial<Acl> = {}): Acl => ({
  principal: `User:${name}`,
  host: "*",
  operation: "WRITE",
  permission: "ALLOW",
  resourceType: "TOPIC",
  resourceName: "t",
  patternType: "LITERAL",
  ...more,
});
