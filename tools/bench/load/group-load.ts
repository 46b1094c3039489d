// Loads of many small groups, over few connections to their coordinators: commits in a closed loop,
// commits at a fixed rate, one commit of each group, or members that only send heartbeats.
import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { errorName } from "../../../proto/errors.ts";
import { apis } from "../../../proto/kafka/apis.ts";
import { encodeMessage } from "../../../proto/kafka/codec.ts";
import { recordSchemas } from "../../../proto/kafka/record-schemas.ts";
import type { MessageSchema } from "../../../proto/kafka/schema.ts";
import { BrokerWire } from "../../operations/canary/wire.ts";
import { commitResponseHeadBytes, commitVersions, makeCommitFrame, readCommitResponse } from "./frames.ts";
import { agreeOnVersion, coordinatorsOf } from "./leaders.ts";
import type { CommitLoad, HeartbeatLoad, LoadResult } from "./load-spec.ts";
import { atRate, inFlightMax, Meter } from "./meter.ts";
import { RawConnection } from "./raw-connection.ts";

const eachOnceMs = 600_000;
/**
 * Pause after a refusal: a coordinator may be loading its groups, or not know yet that it is their
 * coordinator.
 */
const refusedMs = 20;

interface Pipe {
  connection: RawConnection;
  groups: readonly number[];
  next: number;
  /** Group and time of sending of each unacknowledged commit, oldest first. */
  inFlight: { group: number; sentMs: number }[];
}

export class CommitRun {
  readonly #spec: CommitLoad;
  readonly #meter: Meter;
  readonly #frames: Uint8Array[] = [];
  readonly #pipes: Pipe[] = [];
  /** Every group commits once, and tries again after a short pause if that is refused. */
  #isOnce = true;
  #sent = 0;
  #done = 0;

  constructor(spec: CommitLoad) {
    this.#spec = spec;
    this.#meter = new Meter(spec.serverPids);
  }

  async run(): Promise<LoadResult> {
    const { perSecond, isEachOnce } = this.#spec;
    await this.#prepare();
    // A new coordinator may not know its groups yet, so every group commits once before the clock starts.
    if (isEachOnce) this.#meter.begin();
    this.#fillPipes();
    await this.#eachDone();
    if (!isEachOnce) {
      this.#isOnce = false;
      for (const pipe of this.#pipes) pipe.next = 0;
      if (perSecond === undefined) this.#fillPipes();
      else void this.#sendAtRate(perSecond);
      await this.#meter.measure(this.#spec);
    } else this.#meter.end();
    for (const { connection } of this.#pipes) connection.close();
    return this.#meter.result();
  }

  #fillPipes(): void {
    for (let n = 0; n < this.#spec.depth; n++) {
      for (const pipe of this.#pipes) this.#send(pipe, performance.now());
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
        if (own.length > 0) this.#pipes.push(await this.#openPipe(address, own));
      }
    }
  }

  async #openPipe(address: string, groups: readonly number[]): Promise<Pipe> {
    const pipe: Omit<Pipe, "connection"> = { groups, next: 0, inFlight: [] };
    const raw = await RawConnection.open({
      connection: this.#spec.connection,
      address,
      headBytes: commitResponseHeadBytes(this.#spec.topic),
      onFrame: (head) => this.#onResponse(pipe as Pipe, head),
      onEnd: (reason) => this.#meter.abort(`connection to ${address}: ${reason}`),
    });
    return Object.assign(pipe, { connection: raw });
  }

  #send(pipe: Pipe, sentMs: number): void {
    const group = pipe.groups[pipe.next];
    if (this.#meter.isOver || group === undefined) return;
    pipe.next = this.#isOnce ? pipe.next + 1 : (pipe.next + 1) % pipe.groups.length;
    this.#sent++;
    this.#sendOf(pipe, group, sentMs);
  }

  #sendOf(pipe: Pipe, group: number, sentMs: number): void {
    if (this.#meter.isOver) return;
    pipe.inFlight.push({ group, sentMs });
    pipe.connection.send(this.#frames[group]!);
  }

  #onResponse(pipe: Pipe, head: Uint8Array): void {
    const { group, errorCode } = readCommitResponse(head);
    const sent = pipe.inFlight.shift();
    if (sent?.group !== group) {
      this.#meter.abort(`got a response for group ${group}, but expected group ${sent?.group}`);
      return;
    }
    if (errorCode !== 0 && this.#isOnce) {
      setTimeout(() => this.#sendOf(pipe, group, sent.sentMs), refusedMs);
      return;
    }
    this.#done++;
    const now = performance.now();
    if (errorCode === 0) this.#meter.completed(now - sent.sentMs, this.#frames[group]!.length);
    else this.#meter.refused(errorCode);
    if (this.#isOnce || this.#spec.perSecond === undefined) this.#send(pipe, now);
  }

  #sendAtRate(perSecond: number): Promise<void> {
    return atRate(perSecond, this.#meter, (n, dueMs) => {
      this.#send(this.#pipes[n % this.#pipes.length]!, dueMs);
      if (this.#sent - this.#done > inFlightMax) this.#meter.abort("the system cannot keep up with the rate");
    });
  }

  async #eachDone(): Promise<void> {
    const deadline = performance.now() + eachOnceMs;
    while (this.#done < this.#frames.length && !this.#meter.isOver) {
      if (performance.now() > deadline)
        this.#meter.abort(`only ${this.#done} commits completed within ${eachOnceMs} ms`);
      await sleep(5);
    }
  }
}

/** Default of the clients of Ottla and Kafka in the classic protocol. */
const classicHeartbeatMs = 3_000;
const classicSessionMs = 45_000;
const rebalanceTimeoutMs = 60_000;
/** Many groups join at once, because the classic protocol makes each wait for further members. */
const joiningMax = 250;
const retryMs = 50;
const joinTriesMax = 400;

interface IdleMember {
  /** Resolves with the interval until the next heartbeat. Rejects if the group has removed the member. */
  heartbeat(): Promise<number>;
  leave(): Promise<void>;
}

/** The coordinator is not ready; try again later. */
class NotReady extends Error {}

export async function runHeartbeatLoad(spec: HeartbeatLoad): Promise<LoadResult> {
  const { connection, topic, groups, groupPrefix, protocol } = spec;
  const meter = new Meter(spec.serverPids);
  const names = Array.from({ length: groups }, (_, group) => `${groupPrefix}-${group}`);
  const coordinators = await coordinatorsOf(connection, names);
  const wires: BrokerWire[] = [];
  const members: IdleMember[] = [];
  const joinOne = async (group: number): Promise<void> => {
    const wire = await BrokerWire.open(connection, coordinators[group]!);
    wires.push(wire);
    const member = await joined(wire, names[group]!, topic, protocol);
    members.push(member);
    keepAlive(member).catch((error: Error) => meter.abort(error.message));
  };
  const keepAlive = async (member: IdleMember): Promise<void> => {
    while (!meter.isOver) {
      const sentMs = performance.now();
      const intervalMs = await member.heartbeat();
      meter.completed(performance.now() - sentMs, 1);
      await sleep(intervalMs);
    }
  };
  const waiting = [...names.keys()];
  const joining = Array.from({ length: Math.min(joiningMax, groups) }, async () => {
    for (let group = waiting.shift(); group !== undefined; group = waiting.shift()) await joinOne(group);
  });
  await Promise.all(joining);
  await meter.measure(spec);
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
      return await (protocol === "consumer" ? joinConsumer : joinClassic)(wire, groupId, topic);
    } catch (error) {
      if (!(error instanceof NotReady) || tries === joinTriesMax) throw error;
      await sleep(retryMs);
    }
  }
}

async function joinClassic(wire: BrokerWire, groupId: string, topic: string): Promise<IdleMember> {
  const subscription = { topics: [topic] };
  const join = await wire.request(apis.JoinGroup, 3, {
    groupId,
    sessionTimeoutMs: classicSessionMs,
    rebalanceTimeoutMs,
    memberId: "",
    protocolType: "consumer",
    protocols: [
      { name: "range", metadata: withVersion(recordSchemas.ConsumerProtocolSubscription, subscription) },
    ],
  });
  if (join.errorCode !== 0) throw new NotReady(`JoinGroup: ${errorName(join.errorCode)}`);
  const { memberId, generationId } = join;
  const partitions = { assignedPartitions: [{ topic, partitions: [0] }] };
  const assignment = withVersion(recordSchemas.ConsumerProtocolAssignment, partitions);
  const one = { groupId, generationId, memberId };
  const sync = await wire.request(apis.SyncGroup, 2, { ...one, assignments: [{ memberId, assignment }] });
  if (sync.errorCode !== 0) throw new NotReady(`SyncGroup: ${errorName(sync.errorCode)}`);
  return {
    async heartbeat() {
      const { errorCode } = await wire.request(apis.Heartbeat, 2, one);
      if (errorCode !== 0) throw new Error(`Heartbeat of ${groupId}: ${errorName(errorCode)}`);
      return classicHeartbeatMs;
    },
    async leave() {
      await wire.request(apis.LeaveGroup, 2, { groupId, memberId });
    },
  };
}

async function joinConsumer(wire: BrokerWire, groupId: string, topic: string): Promise<IdleMember> {
  const memberId = randomUUID();
  let memberEpoch = 0;
  const first = { rebalanceTimeoutMs, subscribedTopicNames: [topic], topicPartitions: [] };
  const sendHeartbeat = async (more: Partial<HeartbeatFields>) => {
    const body = { groupId, memberId, memberEpoch, rebalanceTimeoutMs: -1, ...more };
    const response = await wire.request(apis.ConsumerGroupHeartbeat, 1, body);
    const { errorCode } = response;
    if (errorCode !== 0) throw new NotReady(`ConsumerGroupHeartbeat of ${groupId}: ${errorName(errorCode)}`);
    memberEpoch = response.memberEpoch;
    return response;
  };
  let response = await sendHeartbeat(first);
  return {
    async heartbeat() {
      // The new assignment is confirmed once. Later heartbeats contain only the member's id.
      const topicPartitions = response.assignment?.topicPartitions;
      response = await sendHeartbeat(topicPartitions ? { topicPartitions } : {});
      return response.heartbeatIntervalMs;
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
