// test: consumer groups that read a topic while brokers fail. Their members join, leave, crash, stall and
// come back, each on a machine of its own. A producer writes to the topic.
import type { ClientEnv } from "../../base/ports/env.ts";
import { RevokedError } from "../../base/virtual/life.ts";
import type { VirtualNode } from "../../base/virtual/node.ts";
import { SeededRandom } from "../../base/virtual/seeded-random.ts";
import type { VirtualWorld } from "../../base/virtual/world.ts";
import { sleep } from "../../base/with-timeout.ts";
import { AdminClient } from "../../client/admin/admin.ts";
import { ConsumerClient } from "../../client/consumer/consumer.ts";
import { ProducerClient } from "../../client/producer/producer.ts";
import type { TopicPartition } from "../../client/topic-partition.ts";
import type { GroupCheck } from "./checks/group-check.ts";
import { GroupModel } from "./group-model.ts";
import { type CheckCounts, Violation } from "./invariants.ts";
import type { Ledger } from "./ledger.ts";
import type { GroupLoadPlan, GroupPlan } from "./plan.ts";
import { isCausedByFaults, readRecordOf } from "./workload.ts";

export const groupTopic = "grouped";
const outstandingMax = 100;
/** A member that takes longer than this to close counts as hanging. */
const closeWithinMs = 40_000;
/** Until a new member has its presence connection, a request that times out looks like a crash. */
const heartbeatsUntilSettled = 4;

export interface GroupLoadOptions {
  readonly seed: string;
  readonly groupLoad: GroupLoadPlan;
  readonly world: VirtualWorld;
  readonly env: ClientEnv;
  readonly bootstrap: string;
  readonly ledger: Ledger;
  readonly checks: CheckCounts;
  /** The committed state of the groups. */
  readonly groups: GroupCheck;
  readonly onUnexpectedError: (what: string, error: unknown) => void;
  readonly onViolation: (violation: unknown) => void;
}

interface Member {
  readonly name: string;
  readonly group: GroupPlan;
  readonly machine: VirtualNode;
  readonly random: SeededRandom;
  consumer: ConsumerClient | null;
  /** Rises with every new consumer, so that callbacks of an older one are ignored. */
  life: number;
  /** The highest generation of its current consumer. */
  generation: number;
  /** The heartbeats that were accepted for its current id, and when there were enough to count as settled. */
  session: { readonly memberId: string; heartbeats: number; settledMs: number } | null;
}

export class GroupLoad {
  readonly model: GroupModel;
  readonly #options: GroupLoadOptions;
  readonly #random: SeededRandom;
  readonly #members: Member[] = [];
  readonly #running: Promise<void>[] = [];
  /** The offset after the last acknowledged record, by partition. */
  readonly #ends = new Map<number, number>();
  rebalances = 0;
  crashes = 0;
  #isOver = false;
  #hasProducerEnded = false;

  constructor(options: GroupLoadOptions) {
    this.#options = options;
    this.#random = new SeededRandom(options.seed).fork("grouping members");
    this.model = new GroupModel(options.checks);
    const groupIds = options.groupLoad.groups.map(({ groupId }) => groupId);
    options.groups.useModel(this.model, groupIds);
    for (const group of options.groupLoad.groups) {
      for (let index = 0; index < group.members; index++) {
        const name = `${group.groupId}-m${index}`;
        const machine = options.world.addNode(name);
        this.#members.push({
          name,
          group,
          machine,
          random: this.#random.fork(name),
          consumer: null,
          life: 0,
          generation: -1,
          session: null,
        });
      }
    }
  }

  async prepare(): Promise<void> {
    const { env, bootstrap, groupLoad } = this.#options;
    const admin = new AdminClient(env, { bootstrap, clientId: "prepares grouping" });
    const configs = { "min.insync.replicas": "2", "segment.bytes": "16384", "retention.ms": "-1" };
    const { partitions } = groupLoad;
    await admin.createTopics([{ name: groupTopic, partitions, replicationFactor: 3, configs }]);
    await admin.close();
  }

  begin(): void {
    this.#running.push(this.#produce());
    for (const member of this.#members) this.#running.push(this.#runMember(member));
  }

  /** Resolves when every group has read everything, and every member has left. */
  async end(): Promise<void> {
    this.#isOver = true;
    await Promise.all(this.#running);
  }

  describe(): string {
    return this.#members
      .map(({ name, consumer, machine }) => {
        const at = consumer?.assignment().map(({ partition }) => partition) ?? [];
        const { generationOrMemberEpoch: epoch = -1 } = consumer?.groupMetadata() ?? {};
        const lags = JSON.stringify(consumer?.lag() ?? []);
        return `${name}: ${machine.isUp ? "up" : "down"}, epoch ${epoch}, has [${at}] ${lags}`;
      })
      .join("\n");
  }

  // ---- The producer ----

  async #produce(): Promise<void> {
    const { env, bootstrap, ledger } = this.#options;
    const random = this.#random.fork("producer");
    const options = { bootstrap, clientId: "writes for groups", acks: "all", lingerMs: 5 } as const;
    const producer = new ProducerClient(env, options);
    let outstanding = 0;
    for (let number = 0; !this.#isOver; number++) {
      await sleep(env.clock, random.between(5, 30));
      if (outstanding >= outstandingMax) continue;
      const key = `key-${random.below(8)}`;
      const record = ledger.send({ topic: groupTopic, key, number, producer: "grouper", isSafe: true });
      outstanding++;
      const value = `${record.id} ${"x".repeat(random.below(200))}`;
      await producer.enqueue({ topic: groupTopic, key, value }, (error, delivery) => {
        outstanding--;
        if (error !== null) return ledger.fail(record);
        ledger.acknowledge(record, delivery!);
        const { partition, offset } = delivery!;
        this.#ends.set(partition, Math.max(offset + 1, this.#ends.get(partition) ?? 0));
      });
    }
    await producer.flush();
    await producer.close();
    this.#hasProducerEnded = true;
  }

  // ---- Members ----

  /** Runs one member, with one consumer after another, until the group has processed everything. */
  async #runMember(member: Member): Promise<void> {
    const { env } = this.#options;
    const { random, machine } = member;
    await sleep(env.clock, random.between(0, 500));
    while (!this.#isDone(member.group)) {
      if (!machine.isUp) machine.start();
      const life = this.#begin(member);
      await this.#until(() => this.#isDone(member.group), this.#isOver ? 1_000 : random.between(200, 4_000));
      this.#checkNotRemoved(member);
      if (this.#isOver) {
        await this.#until(() => this.#isDone(member.group) || member.life !== life, 200);
        if (!this.#isDone(member.group) && member.life === life && member.consumer !== null) continue;
      } else if (random.chance(0.4)) {
        machine.pause(random.between(50, random.pick([500, 3_000, 6_000])));
        if (this.#random.chance(0.5)) this.#options.world.fabric.reset(machine.name, "*");
        continue;
      } else if (random.chance(0.5)) {
        this.crashes++;
        member.life++;
        member.consumer = null;
        machine.crash({ kind: "process" });
        await sleep(env.clock, random.between(10, random.pick([200, 3_000])));
        continue;
      }
      await this.#close(member);
      await sleep(env.clock, random.between(10, 1_000));
    }
    await this.#close(member);
  }

  #isDone({ groupId }: GroupPlan): boolean {
    if (!this.#hasProducerEnded) return false;
    for (const [partition, end] of this.#ends)
      if (!this.model.isProcessed(groupId, partition, end)) return false;
    return true;
  }

  async #until(isSo: () => boolean, forMs: number): Promise<void> {
    const { env } = this.#options;
    const untilMs = env.clock.monotonicMs() + forMs;
    while (!isSo() && env.clock.monotonicMs() < untilMs) await sleep(env.clock, 100);
  }

  #begin(member: Member): number {
    if (member.consumer !== null) return member.life;
    const life = ++member.life;
    const { group, machine, name, random } = member;
    const { bootstrap } = this.#options;
    const consumer: ConsumerClient = new ConsumerClient(machine.env, {
      bootstrap,
      clientId: name,
      groupId: group.groupId,
      offsetReset: "earliest",
      groupProtocol: group.protocol,
      ...(group.protocol === "classic" ? { assignors: [group.assignor] } : {}),
      ...(group.isStatic ? { groupInstanceId: name } : {}),
      sessionTimeoutMs: group.sessionTimeoutMs,
      heartbeatIntervalMs: 300,
      rebalanceTimeoutMs: 3_000,
      requestTimeoutMs: 2_000,
      apiTimeoutMs: 5_000,
      maxWaitMs: 200,
      autoCommit: group.commits === "auto",
      autoCommitIntervalMs: random.pick([100, 500]),
      onAssigned: (partitions) => this.#assigned(member, consumer, partitions),
      onLost: () => {
        if (member.life !== life) return;
        this.#checkNotRemoved(member);
        member.session = null;
      },
      onActivity: (activity) => {
        if (activity.kind === "heartbeat" && member.life === life) this.#confirmed(member, activity.memberId);
      },
    });
    member.consumer = consumer;
    member.generation = -1;
    member.session = null;
    this.#read(member, consumer, life).catch((error: unknown) => {
      if (error instanceof RevokedError || member.life !== life) return;
      if (error instanceof Violation) this.#options.onViolation(error);
      else if (!isCausedByFaults(error)) this.#options.onUnexpectedError(`member ${name}`, error);
      member.life++;
      member.consumer = null;
      void consumer.close();
    });
    return life;
  }

  #confirmed(member: Member, memberId: string): void {
    if (member.session?.memberId !== memberId)
      member.session = { memberId, heartbeats: 0, settledMs: Number.POSITIVE_INFINITY };
    if (++member.session.heartbeats === heartbeatsUntilSettled)
      member.session.settledMs = this.#options.world.scheduler.nowMs;
  }

  #checkNotRemoved({ name, consumer, session }: Member): void {
    if (consumer === null || session === null) return;
    const { world, checks, onViolation } = this.#options;
    const removal = world.logs.lines.find(
      ({ timeMs, fields }) =>
        timeMs > session.settledMs && fields.reason === "disconnected" && fields.member === session.memberId,
    );
    try {
      const describe = (): string => `${removal?.node} removed ${name} at ${removal?.timeMs} ms`;
      checks.hold("groups: no live member is taken for crashed", removal === undefined, describe);
    } catch (error) {
      onViolation(error);
    }
  }

  async #assigned(
    member: Member,
    consumer: ConsumerClient,
    partitions: readonly TopicPartition[],
  ): Promise<void> {
    this.rebalances++;
    const { group } = member;
    noteGeneration(member, consumer);
    if (group.commits !== "explicit" || partitions.length === 0) return;
    const begunAt = this.model.beginFetch();
    try {
      const found = await consumer.committed(partitions);
      for (const [index, { partition }] of partitions.entries())
        this.model.fetched({ groupId: group.groupId, partition, begunAt }, found[index]?.offset ?? -1);
    } catch (error) {
      if (error instanceof Violation) this.#options.onViolation(error);
      else if (!isCausedByFaults(error) && !(error instanceof RevokedError))
        this.#options.onUnexpectedError("a fetch of committed offsets", error);
    }
  }

  async #read(member: Member, consumer: ConsumerClient, life: number): Promise<void> {
    const { group, machine, random } = member;
    const { clock } = machine.env;
    await consumer.subscribe([groupTopic]);
    for await (const record of consumer) {
      if (member.life !== life) return;
      this.#options.ledger.see(readRecordOf(record));
      if (random.chance(0.1)) await sleep(clock, random.between(0, 30));
      this.model.process(group.groupId, record.partition, record.offset);
      if (group.commits === "explicit" && random.chance(0.2)) await this.#commit(member, consumer, record);
    }
  }

  async #commit(
    member: Member,
    consumer: ConsumerClient,
    record: { partition: number; offset: number },
  ): Promise<void> {
    const { groupId } = member.group;
    const { partition } = record;
    const offset = record.offset + 1;
    noteGeneration(member, consumer);
    const generation = this.#options.groups.generationOf(groupId, consumer.groupMetadata().memberId);
    const attempt = this.model.begin(groupId, partition, offset);
    try {
      await consumer.commit([{ topic: groupTopic, partition, offset }]);
    } catch (error) {
      if (isCausedByFaults(error) || isFenced(error)) return;
      throw error;
    }
    this.model.acknowledge(groupId, partition, attempt);
    // It may have joined again before the commit was sent, and may have left that generation since.
    noteGeneration(member, consumer);
    if (member.consumer !== consumer) return;
    this.#options.groups.accepted(groupId, { own: member.generation, known: generation });
  }

  async #close(member: Member): Promise<void> {
    const { consumer, machine, name } = member;
    if (consumer === null || !machine.isUp) return;
    member.session = null;
    let isClosed = false;
    void consumer.close().then(() => {
      isClosed = true;
    });
    await this.#until(() => isClosed, closeWithinMs);
    member.life++;
    member.consumer = null;
    try {
      this.#options.checks.hold(
        "groups: a member closes within a bounded time",
        isClosed,
        () => `${name} has not closed within ${closeWithinMs} ms`,
      );
    } catch (error) {
      this.#options.onViolation(error);
    }
  }
}

function noteGeneration(member: Member, consumer: ConsumerClient): void {
  if (member.consumer !== consumer) return;
  member.generation = Math.max(member.generation, consumer.groupMetadata().generationOrMemberEpoch);
}

function isFenced(error: unknown): boolean {
  return (error as { code?: string }).code === "COMMIT_FENCED";
}
