// adapter: loads of many small groups, over few connections to their coordinators: commits in a closed loop,
// commits at a fixed rate, one commit of each group, or members that only send heartbeats.
import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { errorName } from "../../proto/errors.ts";
import { apis } from "../../proto/kafka/apis.ts";
import { encodeMessage } from "../../proto/kafka/codec.ts";
import { recordSchemas } from "../../proto/kafka/record-schemas.ts";
import type { MessageSchema } from "../../proto/kafka/schema.ts";
import { commitAnswerHeadBytes, commitVersions, makeCommitFrame, readCommitAnswer } from "./frames.ts";
import type { CommitLoad, HeartbeatLoad, LoadResult } from "./load-spec.ts";
import { atRate, Meter } from "./meter.ts";
import { RawConnection } from "./raw-connection.ts";
import { agreeOnVersion, BrokerWire, coordinatorsOf } from "./wire.ts";

/**
 * Commits that may be in flight in an open loop. With more of them the system is too slow for the rate, and
 * the row fails.
 */
const openLoopMax = 50_000;
const eachOnceMs = 600_000;
/**
 * Pause after a refusal: a coordinator may be loading its groups, or not know yet that it is their
 * coordinator.
 */
const refusedMs = 20;

interface Lane {
  connection: RawConnection;
  groups: readonly number[];
  next: number;
  /** Group and time of sending of each unanswered commit, oldest first. */
  underWay: { group: number; sentMs: number }[];
}

class CommitRun {
  readonly #spec: CommitLoad;
  readonly #meter: Meter;
  readonly #frames: Uint8Array[] = [];
  readonly #lanes: Lane[] = [];
  /** Every group commits once, and tries again after a short pause if that is refused. */
  #isOnce = true;
  #isStopped = false;
  #sent = 0;
  #done = 0;

  constructor(spec: CommitLoad) {
    this.#spec = spec;
    this.#meter = new Meter(spec.serverPids);
  }

  async run(): Promise<LoadResult> {
    const { warmupMs, measureMs, perSecond, isEachOnce } = this.#spec;
    await this.#prepare();
    // A new coordinator may not know its groups yet, so every group commits once before the clock starts.
    if (isEachOnce) this.#meter.begin();
    this.#fillLanes();
    await this.#eachDone();
    if (!isEachOnce) {
      this.#isOnce = false;
      for (const lane of this.#lanes) lane.next = 0;
      if (perSecond === null) this.#fillLanes();
      else void this.#sendAtRate(perSecond);
      await sleep(warmupMs);
      this.#meter.begin();
      await sleep(measureMs);
    }
    this.#meter.end();
    this.#isStopped = true;
    for (const { connection } of this.#lanes) connection.close();
    return this.#meter.result();
  }

  #fillLanes(): void {
    for (let n = 0; n < this.#spec.depth; n++) {
      for (const lane of this.#lanes) this.#send(lane, performance.now());
    }
  }

  async #prepare(): Promise<void> {
    const { connection, topic, groups, groupPrefix, partitionsPerCommit, connections } = this.#spec;
    const version = await agreeOnVersion(connection, apis.OffsetCommit, commitVersions);
    const names = Array.from({ length: groups }, (_, group) => `${groupPrefix}-${group}`);
    for (const [group, groupId] of names.entries()) {
      const shape = { groupId, group, topic, partitions: partitionsPerCommit, version };
      this.#frames.push(makeCommitFrame(shape));
    }
    const coordinators = await coordinatorsOf(connection, names);
    const addresses = [...new Set(coordinators)].sort();
    const each = Math.max(1, Math.floor(connections / addresses.length));
    for (const address of addresses) {
      const here = [...names.keys()].filter((group) => coordinators[group] === address);
      for (let n = 0; n < each; n++) {
        const own = here.filter((_, at) => at % each === n);
        if (own.length > 0) this.#lanes.push(await this.#openLane(address, own));
      }
    }
  }

  async #openLane(address: string, groups: readonly number[]): Promise<Lane> {
    const lane: Omit<Lane, "connection"> = { groups, next: 0, underWay: [] };
    const raw = await RawConnection.open({
      connection: this.#spec.connection,
      address,
      headBytes: commitAnswerHeadBytes(this.#spec.topic),
      onFrame: (head) => this.#answer(lane as Lane, head),
      onEnd: (reason) => this.#fail(`connection to ${address}: ${reason}`),
    });
    return Object.assign(lane, { connection: raw });
  }

  #send(lane: Lane, sentMs: number): void {
    const group = lane.groups[lane.next];
    if (this.#isStopped || group === undefined) return;
    lane.next = this.#isOnce ? lane.next + 1 : (lane.next + 1) % lane.groups.length;
    this.#sent++;
    this.#sendOf(lane, group, sentMs);
  }

  #sendOf(lane: Lane, group: number, sentMs: number): void {
    if (this.#isStopped) return;
    lane.underWay.push({ group, sentMs });
    lane.connection.send(this.#frames[group]!);
  }

  #answer(lane: Lane, head: Uint8Array): void {
    const { group, errorCode } = readCommitAnswer(head);
    const asked = lane.underWay.shift();
    if (asked?.group !== group) {
      this.#fail(`got a response for group ${group}, but expected group ${asked?.group}`);
      return;
    }
    if (errorCode !== 0 && this.#isOnce) {
      setTimeout(() => this.#sendOf(lane, group, asked.sentMs), refusedMs);
      return;
    }
    this.#done++;
    const now = performance.now();
    if (errorCode === 0) this.#meter.answered(now - asked.sentMs, this.#frames[group]!.length);
    else this.#meter.refused(errorCode);
    if (this.#isOnce || this.#spec.perSecond === null) this.#send(lane, now);
  }

  #sendAtRate(perSecond: number): Promise<void> {
    return atRate({
      perSecond,
      isStopped: () => this.#isStopped,
      run: (n, dueMs) => this.#send(this.#lanes[n % this.#lanes.length]!, dueMs),
      check: () => {
        if (this.#sent - this.#done > openLoopMax) this.#fail("the system cannot keep up with the rate");
      },
    });
  }

  async #eachDone(): Promise<void> {
    const deadline = performance.now() + eachOnceMs;
    while (this.#done < this.#frames.length && !this.#isStopped) {
      if (performance.now() > deadline)
        this.#fail(`only ${this.#done} commits completed within ${eachOnceMs} ms`);
      await sleep(5);
    }
  }

  #fail(reason: string): void {
    if (this.#isStopped) return;
    this.#isStopped = true;
    this.#meter.failed(reason);
  }
}

export function runCommitLoad(spec: CommitLoad): Promise<LoadResult> {
  return new CommitRun(spec).run();
}

/** Default of the clients of Ottla and Kafka in the classic protocol. */
const classicHeartbeatMs = 3_000;
const classicSessionMs = 45_000;
const rebalanceTimeoutMs = 60_000;
/**
 * Limits the joins at the same time, because the classic protocol waits for further members of each group.
 */
const joiningMax = 250;
const retryMs = 50;
const joinTriesMax = 400;

interface IdleMember {
  /**
   * Resolves with the time until the next heartbeat, in ms. Rejects when the group has removed the member.
   */
  heartbeat(): Promise<number>;
  leave(): Promise<void>;
}

/** The coordinator is not ready; ask again later. */
class NotYet extends Error {}

export async function runHeartbeatLoad(spec: HeartbeatLoad): Promise<LoadResult> {
  const { connection, topic, groups, groupPrefix, protocol, warmupMs, measureMs } = spec;
  const meter = new Meter(spec.serverPids);
  const names = Array.from({ length: groups }, (_, group) => `${groupPrefix}-${group}`);
  const coordinators = await coordinatorsOf(connection, names);
  const wires: BrokerWire[] = [];
  const members: IdleMember[] = [];
  let isStopped = false;
  const joinOne = async (group: number): Promise<void> => {
    const wire = await BrokerWire.open(connection, coordinators[group]!);
    wires.push(wire);
    const member = await joined(wire, names[group]!, topic, protocol);
    members.push(member);
    const sendHeartbeats = async (): Promise<void> => {
      for (let waitMs = await member.heartbeat(); !isStopped; waitMs = await timed(member))
        await sleep(waitMs);
    };
    sendHeartbeats().catch((error: Error) => isStopped || meter.failed(error.message));
  };
  const timed = async (member: IdleMember): Promise<number> => {
    const sentMs = performance.now();
    const waitMs = await member.heartbeat();
    meter.answered(performance.now() - sentMs, 1);
    return waitMs;
  };
  const waiting = [...names.keys()];
  const joining = Array.from({ length: Math.min(joiningMax, groups) }, async () => {
    for (let group = waiting.shift(); group !== undefined; group = waiting.shift()) await joinOne(group);
  });
  await Promise.all(joining);
  await sleep(warmupMs);
  meter.begin();
  await sleep(measureMs);
  meter.end();
  isStopped = true;
  await Promise.all(members.map((member) => member.leave().catch(() => undefined)));
  for (const wire of wires) wire.close();
  return meter.result();
}

async function joined(
  wire: BrokerWire,
  groupId: string,
  topic: string,
  protocol: HeartbeatLoad["protocol"],
): Promise<IdleMember> {
  for (let tries = 1; ; tries++) {
    try {
      return await (protocol === "consumer" ? joinModern : joinClassic)(wire, groupId, topic);
    } catch (error) {
      if (!(error instanceof NotYet) || tries === joinTriesMax) throw error;
      await sleep(retryMs);
    }
  }
}

async function joinClassic(wire: BrokerWire, groupId: string, topic: string): Promise<IdleMember> {
  const subscription = { topics: [topic] };
  const join = await wire.ask(apis.JoinGroup, 3, {
    groupId,
    sessionTimeoutMs: classicSessionMs,
    rebalanceTimeoutMs,
    memberId: "",
    protocolType: "consumer",
    protocols: [
      { name: "range", metadata: withVersion(recordSchemas.ConsumerProtocolSubscription, subscription) },
    ],
  });
  if (join.errorCode !== 0) throw new NotYet(`JoinGroup: ${errorName(join.errorCode)}`);
  const { memberId, generationId } = join;
  const partitions = { assignedPartitions: [{ topic, partitions: [0] }] };
  const assignment = withVersion(recordSchemas.ConsumerProtocolAssignment, partitions);
  const one = { groupId, generationId, memberId };
  const sync = await wire.ask(apis.SyncGroup, 2, { ...one, assignments: [{ memberId, assignment }] });
  if (sync.errorCode !== 0) throw new NotYet(`SyncGroup: ${errorName(sync.errorCode)}`);
  return {
    async heartbeat() {
      const { errorCode } = await wire.ask(apis.Heartbeat, 2, one);
      if (errorCode !== 0) throw new Error(`Heartbeat of ${groupId}: ${errorName(errorCode)}`);
      return classicHeartbeatMs;
    },
    async leave() {
      await wire.ask(apis.LeaveGroup, 2, { groupId, memberId });
    },
  };
}

async function joinModern(wire: BrokerWire, groupId: string, topic: string): Promise<IdleMember> {
  const memberId = randomUUID();
  let memberEpoch = 0;
  const first = { rebalanceTimeoutMs, subscribedTopicNames: [topic], topicPartitions: [] };
  const sendHeartbeat = async (more: Partial<HeartbeatFields>) => {
    const body = { groupId, memberId, memberEpoch, rebalanceTimeoutMs: -1, ...more };
    const answer = await wire.ask(apis.ConsumerGroupHeartbeat, 1, body);
    const { errorCode } = answer;
    if (errorCode !== 0) throw new NotYet(`ConsumerGroupHeartbeat of ${groupId}: ${errorName(errorCode)}`);
    memberEpoch = answer.memberEpoch;
    return answer;
  };
  let answer = await sendHeartbeat(first);
  return {
    async heartbeat() {
      // The new assignment is confirmed once. Later heartbeats contain only the member's id.
      const topicPartitions = answer.assignment?.topicPartitions;
      answer = await sendHeartbeat(topicPartitions ? { topicPartitions } : {});
      return answer.heartbeatIntervalMs;
    },
    async leave() {
      memberEpoch = -1;
      await sendHeartbeat({});
    },
  };
}

interface HeartbeatFields {
  rebalanceTimeoutMs: number;
  subscribedTopicNames: string[];
  topicPartitions: { topicId: string; partitions: number[] }[];
}

/** The members' own messages start with a version, which is 0 here. */
function withVersion<T>(schema: MessageSchema<T>, value: Parameters<typeof encodeMessage<T>>[2]): Uint8Array {
  return Buffer.concat([Buffer.alloc(2), encodeMessage(schema, 0, value)]);
}
