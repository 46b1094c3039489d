// test: an in-memory group coordinator for the fake cluster, with both group protocols and committed offsets.
// To clients it behaves like the real one. `coordinator` is the broker that has all groups.
import type { Clock, Timer } from "../../../base/ports/clock.ts";
import { ErrorCode } from "../../../proto/errors.ts";
import type * as messages from "../../../proto/kafka/generated/messages.ts";
import type { FakeAnswers, FakeCluster, FakeRequest } from "./fake-cluster.ts";
import { FakeConsumerGroup } from "./fake-consumer-group.ts";

interface ClassicMember {
  readonly id: string;
  readonly instanceId: string | null;
  protocols: messages.JoinGroupRequest["protocols"];
  sessionTimeoutMs: number;
  rebalanceTimeoutMs: number;
  expiry: Timer | null;
  joining: PromiseWithResolvers<object> | null;
  syncing: PromiseWithResolvers<object> | null;
}

/** How long the first rebalance of a group waits for more members. */
const initialDelayMs = 50;

class FakeClassicGroup {
  readonly members = new Map<string, ClassicMember>();
  /** The number of members that were removed without leaving. */
  removals = 0;
  generation = 0;
  phase: "empty" | "preparing" | "completing" | "stable" = "empty";
  leader = "";
  protocol = "";
  assignments = new Map<string, Uint8Array>();
  readonly #clock: Clock;
  #deadline: Timer | null = null;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  async join(body: messages.JoinGroupRequest, version: number, newId: () => string): Promise<object> {
    let id = body.memberId;
    const twin = [...this.members.values()].find(
      (item) => item.instanceId !== null && item.instanceId === body.groupInstanceId,
    );
    if (id === "" && body.groupInstanceId === null && version >= 4) {
      id = newId();
      this.#pending.add(id);
      return { errorCode: ErrorCode.MEMBER_ID_REQUIRED, memberId: id };
    }
    if (id !== "" && twin !== undefined && twin.id !== id) return { errorCode: ErrorCode.FENCED_INSTANCE_ID };
    if (id !== "" && !this.members.has(id) && !this.#pending.delete(id)) {
      return { errorCode: ErrorCode.UNKNOWN_MEMBER_ID };
    }
    if (id === "") id = newId();
    if (twin !== undefined && twin.id !== id) this.#drop(twin);
    const { groupInstanceId: instanceId, protocols, sessionTimeoutMs } = body;
    const rebalanceTimeoutMs = version === 0 ? sessionTimeoutMs : body.rebalanceTimeoutMs;
    const known = this.members.get(id);
    const member: ClassicMember = known ?? {
      id,
      instanceId,
      protocols,
      sessionTimeoutMs,
      rebalanceTimeoutMs,
      expiry: null,
      joining: null,
      syncing: null,
    };
    member.protocols = protocols;
    this.members.set(id, member);
    member.expiry?.cancel();
    const joining = Promise.withResolvers<object>();
    member.joining = joining;
    this.#prepare(known === undefined && this.phase === "empty" ? initialDelayMs : 0);
    return await joining.promise;
  }

  async sync(body: messages.SyncGroupRequest): Promise<object> {
    const refusal = this.refusal(body.memberId, body.generationId, body.groupInstanceId);
    if (refusal !== null) return { errorCode: refusal };
    const member = this.members.get(body.memberId)!;
    this.renewSession(member);
    if (this.phase === "preparing") return { errorCode: ErrorCode.REBALANCE_IN_PROGRESS };
    if (this.phase === "completing" && member.id === this.leader) {
      this.assignments = new Map(body.assignments.map((item) => [item.memberId, item.assignment]));
      this.phase = "stable";
      for (const each of this.members.values()) {
        each.syncing?.resolve(this.#answerOf(each));
        each.syncing = null;
      }
    }
    if (this.phase === "stable") return this.#answerOf(member);
    const syncing = Promise.withResolvers<object>();
    member.syncing = syncing;
    return await syncing.promise;
  }

  heartbeat(body: messages.HeartbeatRequest): number {
    const refusal = this.refusal(body.memberId, body.generationId, body.groupInstanceId);
    if (refusal !== null) return refusal;
    this.renewSession(this.members.get(body.memberId)!);
    return this.phase === "preparing" ? ErrorCode.REBALANCE_IN_PROGRESS : ErrorCode.NONE;
  }

  leave(memberId: string, instanceId: string | null): void {
    const member = [...this.members.values()].find(
      (item) => item.id === memberId || (instanceId !== null && item.instanceId === instanceId),
    );
    if (member !== undefined) this.expire(member);
  }

  /** Removes a member as if its session had timed out. */
  expire(member: ClassicMember): void {
    this.#drop(member);
    if (this.members.size === 0) this.phase = "empty";
    else this.#prepare(0);
  }

  refusal(memberId: string, generation: number, instanceId: string | null): number | null {
    const twin = [...this.members.values()].find(
      (item) => instanceId !== null && item.instanceId === instanceId,
    );
    if (twin !== undefined && twin.id !== memberId) return ErrorCode.FENCED_INSTANCE_ID;
    if (!this.members.has(memberId)) return ErrorCode.UNKNOWN_MEMBER_ID;
    return generation === this.generation ? null : ErrorCode.ILLEGAL_GENERATION;
  }

  renewSession(member: ClassicMember): void {
    member.expiry?.cancel();
    member.expiry = this.#clock.after(member.sessionTimeoutMs, () => {
      this.removals++;
      this.expire(member);
    });
  }

  readonly #pending = new Set<string>();

  #drop(member: ClassicMember): void {
    member.expiry?.cancel();
    this.members.delete(member.id);
    for (const waiting of [member.joining, member.syncing]) {
      waiting?.resolve({ errorCode: ErrorCode.UNKNOWN_MEMBER_ID });
    }
  }

  #prepare(delayMs: number): void {
    if (this.phase !== "preparing") {
      this.phase = "preparing";
      for (const member of this.members.values()) {
        member.syncing?.resolve({ errorCode: ErrorCode.REBALANCE_IN_PROGRESS });
        member.syncing = null;
      }
      const longest = Math.max(...[...this.members.values()].map((member) => member.rebalanceTimeoutMs));
      this.#deadline?.cancel();
      this.#deadline = this.#clock.after(delayMs > 0 ? delayMs : longest, () => this.#complete());
      if (delayMs > 0) return;
    }
    if (this.generation > 0 && [...this.members.values()].every((member) => member.joining !== null))
      this.#complete();
  }

  #complete(): void {
    if (this.phase !== "preparing") return;
    this.#deadline?.cancel();
    for (const member of this.members.values()) {
      if (member.joining !== null) continue;
      this.removals++;
      this.#drop(member);
    }
    if (this.members.size === 0) {
      this.phase = "empty";
      return;
    }
    this.generation++;
    this.phase = "completing";
    const all = [...this.members.values()];
    const names = all.map((member) => member.protocols.map((item) => item.name));
    const chosen = names[0]!.find((name) => names.every((list) => list.includes(name)));
    if (!this.members.has(this.leader)) this.leader = all[0]!.id;
    this.protocol = chosen ?? "";
    const described = all.map((member) => ({
      memberId: member.id,
      groupInstanceId: member.instanceId,
      metadata: member.protocols.find((item) => item.name === chosen)?.metadata ?? new Uint8Array(),
    }));
    for (const member of all) {
      const errorCode = chosen === undefined ? ErrorCode.INCONSISTENT_GROUP_PROTOCOL : ErrorCode.NONE;
      this.renewSession(member);
      member.joining!.resolve({
        errorCode,
        generationId: this.generation,
        protocolType: "consumer",
        protocolName: this.protocol,
        leader: this.leader,
        memberId: member.id,
        members: member.id === this.leader ? described : [],
      });
      member.joining = null;
    }
  }

  #answerOf(member: ClassicMember): object {
    const assignment = this.assignments.get(member.id) ?? new Uint8Array();
    return { errorCode: 0, protocolType: "consumer", protocolName: this.protocol, assignment };
  }
}

export class FakeGroups {
  readonly classic = new Map<string, FakeClassicGroup>();
  readonly consumer = new Map<string, FakeConsumerGroup>();
  /** By group, then by "topic partition". */
  readonly offsets = new Map<
    string,
    Map<string, { offset: number; metadata: string; leaderEpoch: number }>
  >();
  coordinator = 1;
  /** Offsets in open transactions, by producer id. */
  readonly #pending = new Map<number, messages.TxnOffsetCommitRequest[]>();
  /** Called for each committed offset. */
  onCommit: (item: { groupId: string; topic: string; partition: number; offset: number }) => void = () => {};
  #cluster: FakeCluster | null = null;
  #ids = 0;

  attach(cluster: FakeCluster): void {
    this.#cluster = cluster;
  }

  /** The handlers for FakeOptions.more. */
  answers(hasConsumerProtocol: boolean): FakeAnswers {
    const asked = <T>(answer: (request: FakeRequest) => T) => {
      return (request: FakeRequest) =>
        request.broker === this.coordinator ? answer(request) : this.#refuseAsOther(request);
    };
    const plain: FakeAnswers = {
      FindCoordinator: ({ body, version }) => this.#find(body, version),
      JoinGroup: asked(({ body, version }) =>
        this.group(body.groupId).join(body, version, () => `member-${++this.#ids}`),
      ),
      SyncGroup: asked(({ body }) => this.group(body.groupId).sync(body)),
      Heartbeat: asked(({ body }) => ({ errorCode: this.group(body.groupId).heartbeat(body) })),
      LeaveGroup: asked(({ body, version }) => this.#leave(body, version)),
      OffsetCommit: asked(({ body }) => this.#commit(body)),
      OffsetFetch: asked(({ body, version }) => this.#fetch(body, version)),
    };
    if (!hasConsumerProtocol) return plain;
    return {
      ...plain,
      ConsumerGroupHeartbeat: asked(({ body }) => this.consumerGroup(body.groupId).heartbeat(body)),
    };
  }

  group(id: string): FakeClassicGroup {
    let group = this.classic.get(id);
    if (group === undefined) {
      group = new FakeClassicGroup(this.#cluster!.client.clock);
      this.classic.set(id, group);
    }
    return group;
  }

  consumerGroup(id: string): FakeConsumerGroup {
    let group = this.consumer.get(id);
    if (group === undefined) {
      group = new FakeConsumerGroup(this.#cluster!);
      this.consumer.set(id, group);
    }
    return group;
  }

  committed(group: string, topic: string, partition: number): number {
    return this.offsets.get(group)?.get(`${topic} ${partition}`)?.offset ?? -1;
  }

  #refuseAsOther({ api, body, version }: FakeRequest): object {
    const errorCode = ErrorCode.NOT_COORDINATOR;
    if (api === "OffsetCommit") return this.#commitAnswer(body, errorCode);
    if (api === "OffsetFetch" && version >= 8) {
      return { groups: [{ groupId: body.groups[0].groupId, topics: [], errorCode }] };
    }
    return { errorCode };
  }

  #find(body: messages.FindCoordinatorRequest, version: number): object {
    const found = { nodeId: this.coordinator, host: `b${this.coordinator}`, port: 9092, errorCode: 0 };
    if (version < 4) return found;
    return { coordinators: body.coordinatorKeys.map((key) => ({ key, ...found })) };
  }

  #leave(body: messages.LeaveGroupRequest, version: number): object {
    const members = version < 3 ? [{ memberId: body.memberId, groupInstanceId: null }] : body.members;
    for (const { memberId, groupInstanceId } of members)
      this.group(body.groupId).leave(memberId, groupInstanceId);
    return { errorCode: 0, members: members.map((item) => ({ ...item, errorCode: 0 })) };
  }

  #commit(body: messages.OffsetCommitRequest): object {
    const { memberId, generationIdOrMemberEpoch: epoch, groupInstanceId } = body;
    const errorCode = this.#refusal(body.groupId, { memberId, epoch, groupInstanceId });
    if (errorCode === ErrorCode.NONE) this.#store(body);
    return this.#commitAnswer(body, errorCode);
  }

  #refusal(
    groupId: string,
    { memberId, epoch, groupInstanceId }: { memberId: string; epoch: number; groupInstanceId: string | null },
  ): number {
    const consumer = this.consumer.get(groupId);
    const classic = this.group(groupId);
    if (consumer !== undefined) return consumer.refusal(memberId, epoch);
    if (memberId === "" && classic.members.size === 0) return ErrorCode.NONE;
    const errorCode = classic.refusal(memberId, epoch, groupInstanceId) ?? ErrorCode.NONE;
    if (errorCode !== ErrorCode.NONE || classic.phase !== "completing") return errorCode;
    return ErrorCode.REBALANCE_IN_PROGRESS;
  }

  #store({ groupId, topics }: messages.OffsetCommitRequest | messages.TxnOffsetCommitRequest): void {
    const stored = this.offsets.get(groupId) ?? new Map();
    this.offsets.set(groupId, stored);
    for (const { name, partitions } of topics) {
      for (const item of partitions) {
        const {
          committedOffset: offset,
          committedMetadata: metadata,
          committedLeaderEpoch: leaderEpoch,
        } = item;
        this.onCommit({ groupId, topic: name, partition: item.partitionIndex, offset });
        stored.set(`${name} ${item.partitionIndex}`, { offset, metadata: metadata ?? "", leaderEpoch });
      }
    }
  }

  /** Returns an error code. The offsets count when the transaction is committed. */
  commitInTransaction(body: messages.TxnOffsetCommitRequest): number {
    const { groupId, producerId, memberId, generationId: epoch, groupInstanceId } = body;
    const errorCode = this.#refusal(groupId, { memberId, epoch, groupInstanceId });
    if (errorCode === ErrorCode.NONE)
      this.#pending.set(producerId, [...(this.#pending.get(producerId) ?? []), body]);
    return errorCode;
  }

  endTransaction(producerId: number, isCommit: boolean): void {
    const pending = this.#pending.get(producerId) ?? [];
    this.#pending.delete(producerId);
    if (isCommit) for (const body of pending) this.#store(body);
  }

  #isPending(groupId: string, topic: string, partition: number): boolean {
    return [...this.#pending.values()].flat().some((body) => {
      const partitions = body.topics.find(({ name }) => name === topic)?.partitions ?? [];
      return body.groupId === groupId && partitions.some((item) => item.partitionIndex === partition);
    });
  }

  #commitAnswer(body: messages.OffsetCommitRequest, errorCode: number): object {
    const topics = body.topics.map(({ name, partitions }) => ({
      name,
      partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, errorCode })),
    }));
    return { topics };
  }

  #committedPartitions(group: string): { name: string; partitionIndexes: number[] }[] {
    return [...(this.offsets.get(group)?.keys() ?? [])].map((key) => {
      const [name, partition] = key.split(" ");
      return { name: name!, partitionIndexes: [Number(partition)] };
    });
  }

  #fetch(body: messages.OffsetFetchRequest, version: number): object {
    const asked = version >= 8 ? body.groups[0]! : body;
    const topics = (asked.topics ?? this.#committedPartitions(asked.groupId)).map(
      ({ name, partitionIndexes }) => ({
        name,
        partitions: partitionIndexes.map((partitionIndex) => {
          const known = this.offsets.get(asked.groupId)?.get(`${name} ${partitionIndex}`);
          const { offset = -1, metadata = "", leaderEpoch = -1 } = known ?? {};
          const isUnstable = body.requireStable && this.#isPending(asked.groupId, name, partitionIndex);
          const errorCode = isUnstable ? ErrorCode.UNSTABLE_OFFSET_COMMIT : ErrorCode.NONE;
          const row = { committedOffset: offset, committedLeaderEpoch: leaderEpoch, metadata, errorCode };
          return version >= 5 ? { partitionIndex, ...row } : { ...row, partitionIndex };
        }),
      }),
    );
    return version >= 8
      ? { groups: [{ groupId: asked.groupId, topics, errorCode: 0 }] }
      : { topics, errorCode: 0 };
  }
}
