// test: runs a group program under load, checks the rules that hold whatever the timing, and returns the part
// of the outcome that does not depend on it.
import { setTimeout as sleep } from "node:timers/promises";
import type { Consumer, Kafka, PartitionAssigner, Producer } from "kafkajs";
import { Consumer as NativeConsumer } from "../../../client/index.ts";
import type { Cluster } from "../../../testing/index.ts";
import { until } from "../../support/until.ts";
import type { Outcome } from "./outcome.ts";
import { type GroupProgram, type GroupStep, killsBrokers, oneLine, type Side } from "./program.ts";
import {
  type Delivery,
  isKafkajs,
  type Library,
  original,
  partitionerOf,
  runConfigOf,
  Stage,
} from "./stage.ts";

const sendsPerStep = 6;
const messagesPerSend = 5;

export interface GroupOptions {
  readonly bootstrap: string;
  /** For programs that kill brokers. */
  readonly cluster?: Cluster;
  readonly patienceMs: number;
  /** Called whenever a member joins as the leader of members from both sides. */
  readonly onMixedLeader?: (side: Side) => void;
}

export async function runGroup(
  program: GroupProgram,
  library: Library,
  options: GroupOptions,
): Promise<Outcome> {
  await using stage = new Stage(options.bootstrap);
  const topic = await stage.createTopic("events", program.partitions);
  return await new GroupRun({ program, library, stage, topic, ...options }).run();
}

/** Gives each member a range of partitions, in the order of the names that they send as user data. */
function rangeAssigner({ AssignerProtocol }: Library, member: string): PartitionAssigner {
  const { MemberMetadata, MemberAssignment } = AssignerProtocol;
  return ({ cluster }) => ({
    name: "ByName",
    version: 1,
    protocol: ({ topics }) => ({
      name: "ByName",
      metadata: MemberMetadata.encode({ version: 1, topics, userData: Buffer.from(member) }),
    }),
    async assign({ members, topics: [topic] }) {
      const nameOf = (metadata: Buffer): string => String(MemberMetadata.decode(metadata)!.userData);
      const names = members.map(({ memberMetadata }) => nameOf(memberMetadata)).sort();
      const all = cluster.findTopicPartitionMetadata(topic!).map(({ partitionId }) => partitionId);
      return members.map(({ memberId, memberMetadata }) => {
        const ownerOf = (id: number) => names[Math.floor((id * names.length) / all.length)];
        const assignment = { [topic!]: all.filter((id) => ownerOf(id) === nameOf(memberMetadata)) };
        const memberAssignment = MemberAssignment.encode({
          version: 1,
          assignment,
          userData: Buffer.alloc(0),
        });
        return { memberId, memberAssignment };
      });
    },
  });
}

interface Member {
  readonly consumer: Consumer;
  readonly side: Side;
  /** From its last GROUP_JOIN. */
  partitions: number[];
  memberId?: string;
  isLeaving: boolean;
}

type GroupDeps = GroupOptions & { program: GroupProgram; library: Library; stage: Stage; topic: string };

class GroupRun {
  readonly #deps: GroupDeps;
  readonly #hasKills: boolean;
  readonly #members = new Map<string, Member>();
  readonly #broken = new Set<string>();
  /** By partition: the values that handlers finished, by offset, and the member that was assigned it last. */
  readonly #partitions: { handled: string[]; owner?: Member; isBusy?: boolean }[];
  readonly #failures = new Map<string, number>();
  readonly #acknowledged: string[] = [];
  #producer!: Producer;

  constructor(deps: GroupDeps) {
    this.#deps = deps;
    this.#hasKills = killsBrokers(deps.program);
    this.#partitions = Array.from({ length: deps.program.partitions }, () => ({ handled: [] }));
  }

  async run(): Promise<Outcome> {
    const { program, stage, topic } = this.#deps;
    const assignments: unknown[] = [];
    try {
      for (const step of program.steps) {
        if (step.do === "switchProducer") await this.#perform(step);
        else await Promise.all([this.#perform(step), this.#load()]);
        if (this.#hasKills || this.#members.size === 0) continue;
        await this.#until(`the group is stable after ${oneLine(step)}`, () => this.#isStable());
        // Round robin goes by the members' ids, which begin with their names.
        assignments.push(Object.fromEntries([...this.#members].map(([name, one]) => [name, one.partitions])));
      }
      await this.#until("every message is committed", async () => {
        const ends = await stage.admin.listOffsets({ topic, at: "latest" });
        const committed = await stage.admin.listGroupOffsets(stage.groupId);
        return ends.every(({ partition, offset }) => {
          return offset === (committed.find((one) => one.partition === partition)?.offset ?? 0);
        });
      });
      await this.#compareWithLog();
    } catch (error) {
      this.#broken.add(String(error));
    } finally {
      for (const member of this.#members.values()) member.isLeaving = true;
    }
    // A send that is repeated after a kill may be stored twice.
    const values = this.#partitions.map(({ handled }, id) => [`partition ${id}`, [...new Set(handled)]]);
    return [{ "broken rules": [...this.#broken], assignments, ...Object.fromEntries(values) }];
  }

  #until(what: string, probe: () => Promise<boolean>): Promise<boolean> {
    return until(what, probe, { timeoutMs: this.#deps.patienceMs, intervalMs: 50, retriesErrors: true });
  }

  async #isStable(): Promise<boolean> {
    const { stage, program } = this.#deps;
    const [group] = await stage.admin.describeGroups([stage.groupId]);
    const members = [...this.#members.values()];
    const isCurrent = ({ memberId, partitions }: Member): boolean => {
      const described = group!.members.find((one) => one.memberId === memberId);
      return described?.assignment?.length === partitions.length;
    };
    const assigned = new Set(members.flatMap(({ partitions }) => partitions));
    return (
      group!.state === "Stable" &&
      group!.members.length === members.length &&
      members.every(isCurrent) &&
      assigned.size === program.partitions
    );
  }

  async #load(): Promise<void> {
    for (let sends = 0; sends < sendsPerStep; sends++) {
      const numbers = Array.from(
        { length: messagesPerSend },
        (_, index) => this.#acknowledged.length + index,
      );
      const messages = numbers.map((n) => ({
        key: `${"ü".repeat((n % 23) % 5)}key-${n % 23}`,
        value: String(n),
      }));
      // When kafkajs retries a send, it drops the messages whose new leader has answered for others.
      const mayDrop = this.#hasKills && isKafkajs(this.#deps.library);
      for (const some of mayDrop ? messages.map((message) => [message]) : [messages]) {
        const send = async () =>
          Boolean(await this.#producer.send({ topic: this.#deps.topic, messages: some }));
        await (this.#hasKills ? this.#until("a send succeeds", send) : send());
      }
      this.#acknowledged.push(...numbers.map(String));
      await sleep(25); // Spreads the load over the step.
    }
  }

  async #perform(step: GroupStep): Promise<void> {
    const { program, stage, topic, cluster } = this.#deps;
    switch (step.do) {
      case "switchProducer": {
        const library = this.#libraryOf(step.side);
        const createPartitioner = partitionerOf(library, program.partitioner);
        this.#producer = stage.own(this.#kafka(library, "producer").producer({ createPartitioner }));
        return this.#producer.connect();
      }
      case "join":
        return this.#join(step);
      case "pause":
      case "resume":
        // A consumer that is restarting after a crash refuses the call.
        await this.#until(`${step.do} succeeds`, async () => {
          this.#members.get(step.member)!.consumer[step.do as "pause" | "resume"]([{ topic }]);
          return true;
        });
        return;
      case "stop":
      case "disconnect": {
        const member = this.#members.get(step.member)!;

        member.isLeaving = true;
        await member.consumer[step.do]();
        this.#members.delete(step.member);
        return;
      }
      case "killLeader":
        return cluster!.leaderOf(topic, step.partition).kill();
      case "killCoordinator": {
        const [group] = await stage.admin.listGroups();
        return cluster!.broker(group!.coordinatorId).kill();
      }
      case "restartBroker":
        await this.#until("the survivors have handled everything", async () => {
          const handled = new Set(this.#partitions.flatMap((partition) => partition.handled));
          return this.#acknowledged.every((value) => handled.has(value));
        });
        for (const broker of cluster!.brokers) if (broker.state !== "running") await broker.restart();
        return cluster!.waitForReady({ timeoutMs: this.#deps.patienceMs });
    }
  }

  #kafka(library: Library, clientId: string): Kafka {
    // kafkajs nests its retries, and so takes minutes to give up on a dead broker with the usual ones.
    const retry = { retries: 3, initialRetryTime: 20, maxRetryTime: 200 };
    return this.#deps.stage.kafka(library, {
      clientId,
      ...(this.#hasKills && { retry, connectionTimeout: 2_000 }),
    });
  }

  #libraryOf(side: Side): Library {
    return side === "old" ? original : this.#deps.library;
  }

  async #join({ member: name, side, run }: GroupStep & { do: "join" }): Promise<void> {
    const { program, stage, topic, onMixedLeader } = this.#deps;
    const library = this.#libraryOf(side);
    const consumer = this.#kafka(library, name).consumer({
      groupId: stage.groupId,
      // After a kill, the group waits this long for members that could not leave.
      sessionTimeout: this.#hasKills ? 3_000 : 120_000,
      rebalanceTimeout: this.#hasKills ? 3_000 : 120_000,
      heartbeatInterval: 100,
      maxWaitTimeInMs: 80,
      retry: { retries: program.failures === undefined ? 8 : 2 },
      ...(program.assigner === "custom" && { partitionAssigners: [rangeAssigner(library, name)] }),
    });
    const member: Member = { consumer: stage.own(consumer), side, partitions: [], isLeaving: false };
    this.#members.set(name, member);
    const config = runConfigOf(run, (delivery) => this.#handle(member, delivery));
    consumer.on(consumer.events.GROUP_JOIN, ({ payload }) => {
      member.memberId = payload.memberId;
      member.partitions = (payload.memberAssignment[topic] ?? []).toSorted();
      for (const id of member.partitions) this.#partitions[id]!.owner = member;
      const isMixed = [...this.#members.values()].some((other) => other.side !== side && !other.isLeaving);
      if (payload.isLeader && isMixed) onMixedLeader?.(side);
    });
    consumer.on(consumer.events.CRASH, ({ payload: { error, restart } }) => {
      if (member.isLeaving) return;
      if (!isKafkajs(library) && (!restart || (program.failures === undefined && !this.#hasKills)))
        this.#broken.add(`a consumer crashed: ${error}`);
      // kafkajs gives up on some errors of a failover. In production, a supervisor would restart it.
      if (!restart) setTimeout(() => member.isLeaving || void consumer.run(config), 50);
    });
    // kafkajs ignores `stop` while it restarts after a crash.
    for (const event of [consumer.events.CRASH, consumer.events.GROUP_JOIN])
      consumer.on(event, () => isKafkajs(library) && member.isLeaving && setImmediate(consumer.disconnect));
    await consumer.connect();
    await consumer.subscribe({ topic, fromBeginning: true });
    await consumer.run(config);
  }

  async #handle(member: Member, { partition: id, message }: Delivery): Promise<void> {
    const { failures } = this.#deps.program;
    const partition = this.#partitions[id]!;
    const offset = Number(message.offset);
    const value = String(message.value);
    const rule = (holds: boolean, text: string): unknown => holds || this.#broken.add(text);
    rule(offset <= partition.handled.length, "a message was skipped");
    // A member that lost its coordinator may not know yet that the group has moved on.
    if (!this.#hasKills) {
      rule(partition.owner === member && !partition.isBusy, "a partition had two owners");
      rule(offset >= partition.handled.length || failures !== undefined, "a message was handled twice");
    }
    partition.isBusy = true;
    await sleep(1); // Leaves room for another handler to overlap.
    partition.isBusy = false;
    const failed = this.#failures.get(value) ?? 0;
    if (failures !== undefined && (Number(value) + 1) % failures.every === 0 && failed < failures.times) {
      this.#failures.set(value, failed + 1);
      throw new Error("it failed");
    }
    partition.handled[offset] = value;
  }

  async #compareWithLog(): Promise<void> {
    await using reader = new NativeConsumer({ bootstrap: this.#deps.bootstrap });
    await reader.assign([{ topic: this.#deps.topic }]);
    const stored = new Set<string>();
    const partitionOfKey = new Map<string, number>();
    for await (const record of reader.readToEnd()) {
      const [key, value] = [record.key, record.value].map((bytes) => String(Buffer.from(bytes!)));
      stored.add(value!);
      if (this.#partitions[record.partition]!.handled[Number(record.offset)] !== value)
        this.#broken.add("a stored message was not handled");
      if ((partitionOfKey.get(key!) ?? record.partition) !== record.partition)
        this.#broken.add("a key moved");
      partitionOfKey.set(key!, record.partition);
    }
    if (!this.#acknowledged.every((value) => stored.has(value))) this.#broken.add("a send was lost");
  }
}
