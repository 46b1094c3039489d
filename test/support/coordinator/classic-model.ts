// test: one classic group and its clients, with a slow log that refuses some records, lost replies, processes
// that die, and several processes with one instance id. What must always hold is checked after every step.
// The same seed gives the same run.

import { SeededRandom } from "../../../base/virtual/seeded-random.ts";
import {
  ClassicGroup,
  type DecisionTime,
  type Effect,
  type JoinReply,
  type SyncReply,
} from "../../../cluster/coordinator/classic/classic-group.ts";
import { type JoinRequest, joinGroup } from "../../../cluster/coordinator/classic/join.ts";
import { passTime } from "../../../cluster/coordinator/classic/rebalance.ts";
import {
  acceptHeartbeat,
  type ClassicSender,
  checkCommit,
  type LeavingMember,
  leaveGroup,
  type SyncRequest,
  syncGroup,
  writeCommitted,
  writeFailed,
} from "../../../cluster/coordinator/classic/sync.ts";
import type { ClassicGroupImage } from "../../../cluster/coordinator/state/group-image.ts";
import { BrokerError, ErrorCode, errorName } from "../../../proto/errors.ts";
import { bytesOf, fixtureSettings, textOf } from "./group-fixture.ts";

interface WaitingRequest {
  readonly client: ClassicClient;
  readonly memberId: string;
}

export class ClassicModel {
  readonly random: SeededRandom;
  readonly clients: ClassicClient[] = [];
  group: ClassicGroup;
  nowMs = 0;
  /** Probabilities of lost replies and refused records. */
  faults = { lost: 0.1, refused: 0.15 };
  readonly counts = { joined: 0, synced: 0, commits: 0, refused: 0, failovers: 0, generations: 0 };
  readonly #events: string[] = [];
  readonly #waiting = new Map<number, WaitingRequest>();
  /** Proposed records, oldest first. The group learns later which of them the log refused. */
  #records: { number: number; value: ClassicGroupImage; isRefused: boolean }[] = [];
  #committed: ClassicGroupImage | null = null;
  #lastToken = 0;
  #lastId = 0;
  #generation = 0;

  constructor(seed: number) {
    this.random = new SeededRandom(seed);
    this.group = new ClassicGroup("g", 0, fixtureSettings);
  }

  get time(): DecisionTime {
    return { nowMs: this.nowMs, wallMs: this.nowMs };
  }

  check(holds: boolean, what: string): void {
    if (!holds) throw new Error(`${what}\n${this.#events.slice(-25).join("\n")}`);
  }

  note(text: string): void {
    this.#events.push(`${this.nowMs} ${text}`);
  }

  // ---- Requests. The client gets the reply by `joined`, `synced` or `refused`. ----

  join(client: ClassicClient, request: Omit<JoinRequest, "token" | "newMemberId">): void {
    const newMemberId = `${client.name}.${++this.#lastId}`;
    this.#send(client, request.memberId, (token) =>
      joinGroup(this.group, { ...request, token, newMemberId }, this.time),
    );
  }

  sync(client: ClassicClient, request: Omit<SyncRequest, "token">): void {
    this.#send(client, request.memberId, (token) => syncGroup(this.group, { ...request, token }, this.time));
  }

  heartbeat(sender: ClassicSender): number {
    return this.#call(() => acceptHeartbeat(this.group, sender, this.time));
  }

  commit(sender: ClassicSender): number {
    const code = this.#call(() => {
      checkCommit(this.group, sender, false, this.time);
      return ErrorCode.NONE;
    });
    if (code !== ErrorCode.NONE) return code;
    this.counts.commits++;
    this.check(sender.generation === this.group.generation, "a commit of an old generation was accepted");
    this.check(this.group.members.has(sender.memberId), "a commit of an unknown member was accepted");
    return code;
  }

  leave(member: LeavingMember): void {
    const code = this.#call(() => leaveGroup(this.group, [member], this.time)[0]!);
    const isMember = this.group.members.has(member.memberId);
    this.check(code !== ErrorCode.NONE || !isMember, "a member that left is still a member");
  }

  #send(client: ClassicClient, memberId: string, step: (token: number) => void): void {
    const token = ++this.#lastToken;
    this.#waiting.set(token, { client, memberId });
    client.token = token;
    const code = this.#call(
      () => {
        step(token);
        return ErrorCode.NONE;
      },
      () => void this.#waiting.delete(token),
    );
    if (code !== ErrorCode.NONE) client.refused(code);
  }

  #call(run: () => number, onRefused = (): void => {}): number {
    let code: number;
    try {
      code = run();
    } catch (error) {
      if (!(error instanceof BrokerError)) throw error;
      code = error.code;
      onRefused();
    }
    if (code !== ErrorCode.NONE) this.counts.refused++;
    this.#afterStep();
    return code;
  }

  // ---- Time and the log ----

  pass(ms: number): void {
    this.nowMs += ms;
    if (this.group.dueMs > this.nowMs) return;
    passTime(this.group, this.time);
    this.#afterStep();
  }

  /** Commits or refuses the oldest record. Returns false if there is none. */
  settleRecord(): boolean {
    const record = this.#records.shift();
    if (record === undefined) return false;
    const { number, value, isRefused } = record;
    if (isRefused) {
      const failure = { number, errorCode: ErrorCode.COORDINATOR_NOT_AVAILABLE };
      writeFailed(this.group, failure, this.time);
    } else {
      this.#committed = value;
      writeCommitted(this.group, number, this.time);
    }
    this.#afterStep();
    return true;
  }

  /** The next coordinator has all committed records, and some of the others. */
  failOver(): void {
    this.counts.failovers++;
    const surviving = this.random.below(this.#records.length + 1);
    for (const { value, isRefused } of this.#records.slice(0, surviving))
      if (!isRefused) this.#committed = value;
    this.#records = [];
    const waiting = [...this.#waiting.values()];
    this.#waiting.clear();
    this.#reload();
    for (const { client } of waiting) client.refused(ErrorCode.NOT_COORDINATOR);
  }

  #reload(): void {
    this.group =
      this.#committed === null
        ? new ClassicGroup("g", this.nowMs, fixtureSettings)
        : ClassicGroup.load("g", this.#committed, this.nowMs, fixtureSettings);
    this.#generation = this.group.generation;
  }

  // ---- After every step ----

  #afterStep(): void {
    for (let effects = this.group.takeEffects(); effects.length > 0; effects = this.group.takeEffects())
      for (const effect of effects) this.#carryOut(effect);
    this.#checkGroup();
    const { group } = this;
    const needsNothing = group.isEmpty && group.members.size === 0 && !group.isWriting;
    if (!needsNothing || group.rewriteMs !== Number.POSITIVE_INFINITY) return;
    // The handler forgets such a group, and loads it from the log when it is needed.
    this.check((this.#committed?.generation ?? 0) === group.generation, "the log lacks the last generation");
    this.check((this.#committed?.members.length ?? 0) === 0, "an empty group has members in the log");
    this.#reload();
  }

  #carryOut(effect: Effect): void {
    if (effect.kind === "write") {
      this.#records.push({ ...effect, isRefused: this.random.chance(this.faults.refused) });
      return;
    }
    const { token, reply } = effect;
    const waiting = this.#waiting.get(token);
    this.check(waiting !== undefined, `request ${token} was answered twice`);
    this.#waiting.delete(token);
    const { client } = waiting!;
    const memberId = effect.kind === "joined" ? effect.reply.memberId : waiting!.memberId;
    const isOk = reply.errorCode === ErrorCode.NONE;
    this.check(!isOk || this.group.members.has(memberId), `${memberId} was answered and is no member`);
    this.counts[effect.kind] += isOk ? 1 : 0;
    const isLost = client.token !== token || this.random.chance(this.faults.lost);
    if (isLost) {
      if (client.token === token) client.loseReply();
      return;
    }
    client.token = null;
    if (effect.kind === "joined") client.joined(effect.reply);
    else client.synced(effect.reply);
  }

  #checkGroup(): void {
    const { group } = this;
    this.check(group.generation >= this.#generation, "the generation went back");
    this.counts.generations += group.generation - this.#generation;
    this.#generation = group.generation;
    const tokens = new Set([...group.afterWrite.values()].map(({ token }) => token));
    for (const { joining, syncing } of group.members.values()) {
      if (joining !== null) tokens.add(joining.token);
      if (syncing !== null) tokens.add(syncing);
    }
    for (const token of this.#waiting.keys()) this.check(tokens.has(token), `request ${token} was forgotten`);
    this.check(tokens.size === this.#waiting.size, "the group has a request that no client sent");
    this.check(group.leader === null || group.members.has(group.leader), "the leader is no member");
    if (group.state !== "Stable") return;
    for (const { memberId, assignment } of group.members.values()) {
      const text = textOf(assignment);
      // A static member that came back has the assignment of its old member id.
      const isItsOwn = text.split(":")[1]?.split(".")[0] === memberId.split(".")[0];
      const isCurrent = text.startsWith(`${group.generation}:`);
      this.check(isCurrent && isItsOwn, `${memberId} has "${text}" in generation ${group.generation}`);
    }
  }
}

/** "<generation>:<member id>". */
const assignmentFor = (generation: number, memberId: string): Uint8Array =>
  bytesOf(`${generation}:${memberId}`);

/** A client that follows the classic protocol, and reacts to each error code as it should. */
export class ClassicClient {
  /** The same for all processes with one instance id. */
  readonly name: string;
  readonly #model: ClassicModel;
  readonly #isStatic: boolean;
  readonly #apiVersion: number;
  state: "out" | "joining" | "joined" | "syncing" | "stable" | "ended" = "out";
  memberId = "";
  generation = -1;
  /** The request that waits for a reply. */
  token: number | null = null;
  #sentMs = 0;
  #joinReply: JoinReply | null = null;

  constructor(model: ClassicModel, options: { name: string; isStatic: boolean; apiVersion: number }) {
    this.#model = model;
    this.name = options.name;
    this.#isStatic = options.isStatic;
    this.#apiVersion = options.apiVersion;
  }

  get #instanceId(): string | null {
    return this.#isStatic ? this.name : null;
  }

  get #sender(): ClassicSender {
    return { generation: this.generation, memberId: this.memberId, groupInstanceId: this.#instanceId };
  }

  /** Sends its next request. */
  sendNext(): void {
    const model = this.#model;
    // Clients give up waiting after a while, and send the request again.
    if (this.token !== null && model.nowMs - this.#sentMs > 40_000) this.loseReply();
    if (this.state === "out") this.#join();
    else if (this.state === "joined") this.#sync();
    else if (this.state === "stable") {
      const code = model.random.chance(0.5) ? model.heartbeat(this.#sender) : model.commit(this.#sender);
      if (code !== ErrorCode.NONE) this.refused(code);
    }
  }

  #join(): void {
    this.state = "joining";
    this.#sentMs = this.#model.nowMs;
    this.#model.note(`${this.name} joins as "${this.memberId}"`);
    this.#model.join(this, {
      apiVersion: this.#apiVersion,
      memberId: this.memberId,
      groupInstanceId: this.#instanceId,
      clientId: this.name,
      clientHost: "/h",
      protocolType: "consumer",
      protocols: [{ name: "range", metadata: bytesOf("") }],
      sessionTimeoutMs: 10_000,
      rebalanceTimeoutMs: 20_000,
    });
  }

  #sync(): void {
    const { leader, skipAssignment, members } = this.#joinReply!;
    const assigns = leader === this.memberId && !skipAssignment;
    const assignments = (assigns ? members : []).map(({ memberId }) => ({
      memberId,
      assignment: assignmentFor(this.generation, memberId),
    }));
    this.state = "syncing";
    this.#sentMs = this.#model.nowMs;
    this.#model.note(`${this.memberId} syncs in ${this.generation}`);
    const protocol = { protocolType: "consumer", protocolName: "range" };
    this.#model.sync(this, { ...this.#sender, ...protocol, assignments });
  }

  leave(): void {
    this.#model.note(`${this.memberId} leaves`);
    this.#model.leave({ memberId: this.memberId, groupInstanceId: this.#instanceId });
    this.end();
  }

  end(): void {
    this.#model.note(`${this.memberId} of ${this.name} ends`);
    this.state = "ended";
    this.token = null;
  }

  /** It will send the same request again. */
  loseReply(): void {
    this.token = null;
    if (this.state === "joining") this.state = "out";
    if (this.state === "syncing") this.state = "joined";
  }

  joined(reply: JoinReply): void {
    if (reply.errorCode === ErrorCode.MEMBER_ID_REQUIRED) {
      this.memberId = reply.memberId;
      this.state = "out";
      return;
    }
    if (reply.errorCode !== ErrorCode.NONE) {
      this.refused(reply.errorCode);
      return;
    }
    this.memberId = reply.memberId;
    this.generation = reply.generationId;
    this.#joinReply = reply;
    this.state = "joined";
    this.#model.note(`${this.memberId} is in ${this.generation}, led by ${reply.leader}`);
  }

  synced(reply: SyncReply): void {
    if (reply.errorCode !== ErrorCode.NONE) {
      this.refused(reply.errorCode);
      return;
    }
    this.state = "stable";
    const text = textOf(reply.assignment);
    this.#model.note(`${this.memberId} has ${text}`);
    const isItsOwn = text.startsWith(`${this.generation}:${this.name}.`);
    this.#model.check(isItsOwn, `${this.memberId} was given "${text}"`);
  }

  refused(code: number): void {
    if (this.state === "ended") return;
    this.#model.note(`${this.memberId} of ${this.name} gets ${errorName(code)}`);
    this.token = null;
    if (code === ErrorCode.FENCED_INSTANCE_ID) {
      this.end();
      return;
    }
    if (code === ErrorCode.UNKNOWN_MEMBER_ID) this.memberId = "";
    this.state = "out";
  }
}
