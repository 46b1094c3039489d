// shell: one node of the Raft group for the metadata. In each turn it collects what has happened, steps the
// core, and carries out the effects. Committed entries go to the state machine.
//
//   streams --messages--> |                                      | --send--> streams
//   clock   --ticks-----> | turn: proposals, events -> core.step | --append, cut--> log --durable--> turn
//   journal --append----> |                                      | --persist--> vote file --> turn
//   log, vote file -----> |                                      | --committed--> state machine
//
// Invariants: effects on the log are carried out before the next step; the core steps only within turns, so
// that the offsets which proposals got between turns are right; several late ticks count as one; the process
// stops when something cannot be written. The rules of Raft are in the core.
import { assert } from "../../../base/assert.ts";
import { limits } from "../../../base/limits.ts";
import type { Clock, Timer } from "../../../base/ports/clock.ts";
import type { Env } from "../../../base/ports/env.ts";
import { BrokerError } from "../../../proto/errors.ts";
import { generationOf } from "../../../proto/peer/generations.ts";
import type { PeerAddress, PeerStream, RaftMessage } from "../../../proto/peer/peer-api.ts";
import { ForeignDirectoryError } from "../../log/directories/directory-identity.ts";
import type { ReplicaLog } from "../../log/replica-log.ts";
import { Pace } from "../../machine/pace.ts";
import type { AppendResult, Journal } from "../../machine/state-machine.ts";
import type { RaftEvent, SnapshotMark, Voter, VoterChange } from "../core/events.ts";
import { hasReplacedVoter } from "../core/founding.ts";
import { isSoughtInVain } from "../core/leader-discovery.ts";
import { mergeAppends } from "../core/messages.ts";
import { RaftCore } from "../core/step.ts";
import { ApplyQueue } from "./apply-queue.ts";
import { EffectRunner } from "./effect-runner.ts";
import { formerVoterText, markFormerVoter } from "./former-voter.ts";
import { handoverNote, LeaderFitness } from "./leader-fitness.ts";
import { Proposals, TransferWaiters, VoterRequests } from "./pending-requests.ts";
import { type RaftNodeOptions, type RaftTiming, raftTiming, ticksOf } from "./raft-settings.ts";
import { contactOf, type QuorumContact, RaftMetrics, type RaftStatus, statusOf } from "./raft-status.ts";
import { batchBaseAt, openStorage, type RaftStorage, trimLog } from "./raft-storage.ts";
import { SnapshotExchange } from "./snapshot-store.ts";
import { RaftTransport } from "./transport.ts";
import { originalAddressOf, TwinCheck } from "./twin-check.ts";
import { VoteWriter } from "./vote-file.ts";

/** What `start` creates. */
interface Running {
  readonly core: RaftCore;
  readonly runner: EffectRunner;
  readonly transport: RaftTransport;
  readonly twinCheck: TwinCheck;
  readonly applyQueue: ApplyQueue;
  readonly voteWriter: VoteWriter;
  readonly snapshots: SnapshotExchange;
}

/** After its disk was full, the node may lead again once this many bytes are free. */
const roomToLead = 64 * 1024;

/** An older cluster than this does not stop for another one, which has more likely got a wrong address. */
const newClusterMs = 24 * 60 * 60 * 1_000;

export class RaftNode {
  readonly journal: Journal;
  private readonly options: RaftNodeOptions;
  private readonly env: Env;
  private readonly clock: Clock;
  private readonly log: ReplicaLog;
  private readonly timing: RaftTiming;
  private readonly pace: Pace;
  private readonly createdMs: number;
  private leaderSlowdown = 0;
  private tickedMs: number | null = null;
  private readonly proposals: Proposals;
  private readonly metrics: RaftMetrics;
  private readonly leaderListeners = new Set<(leaderId: number, term: number) => void>();
  private readonly voterRequests = new VoterRequests((event) => this.post(event));
  private readonly transferWaiters: TransferWaiters;
  private running: Running | null = null;
  private readonly fitness: LeaderFitness;
  /** The voters of the log, and those that other nodes have reported, when streams were last opened. */
  private connectedTo: readonly (readonly Voter[] | undefined)[] = [];
  private messages: RaftMessage[] = [];
  private events: RaftEvent[] = [];
  private isTurnScheduled = false;
  private timer: Timer | null = null;
  private isStopped = false;

  constructor(options: RaftNodeOptions) {
    this.options = options;
    this.env = options.env;
    this.clock = options.env.clock;
    this.createdMs = this.clock.monotonicMs();
    this.log = options.log;
    this.timing = options.timing ?? raftTiming();
    this.pace = new Pace(this.timing.tickMs);
    this.fitness = new LeaderFitness(ticksOf(this.timing));
    this.transferWaiters = new TransferWaiters(this.clock);
    this.proposals = new Proposals(options.env.codecs);
    this.metrics = new RaftMetrics(options.env.metrics);
    this.journal = { append: (records, { epoch, timestamp }) => this.append(records, epoch, timestamp) };
  }

  /**
   * Reads the vote, snapshot and log, loads the snapshot into the state machine, and joins the Raft group.
   * Rejects if the files are damaged or inconsistent.
   */
  async start(): Promise<void> {
    const { env, options, log } = this;
    const { nodeId, directoryId, folder, events } = options;
    const storage = await openStorage({ env, folder, nodeId, directoryId, log });
    const mark = storage.formerVoter;
    const isRefused = mark === "refused" || (mark === "emptied" && options.lacksClusterId === true);
    if (this.isStopped || isRefused) {
      await storage.snapshots.close();
      if (isRefused) throw new ForeignDirectoryError(formerVoterText(folder, mark));
      return;
    }
    const { snapshot } = storage;
    const running = this.assemble(storage);
    this.running = running;
    log.setDurableListener(() => this.post({ kind: "durable" }));
    this.guarded("loading the metadata snapshot", () => {
      if (snapshot === null) return;
      events.onSnapshot({ end: snapshot.end, epoch: snapshot.epoch, bytes: snapshot.state });
    });
    log.requestSync();
    this.connect();
    if (!running.core.state.isVoter) {
      env.log.info(
        { directoryId },
        "this node is not a voter, so it follows the metadata log as an observer",
      );
    }
    // Without a delay, because a single voter becomes the leader with its first tick.
    this.ticked();
  }

  private assemble(storage: RaftStorage): Running {
    const { env, options, log, clock } = this;
    const { nodeId, clusterId, peers, events } = options;
    const core = this.makeCore(storage);
    const twinCheck = new TwinCheck({
      processId: options.processId ?? options.directoryId,
      peers,
      clock,
      log: env.log,
      addresses: () => this.addressesOf(nodeId),
      hello: () => core.hello(nodeId),
      originalAddress: originalAddressOf(nodeId, options.voters, core.state.voterSet.voters),
      onNoOriginal: () => this.connect(),
    });
    const transport = new RaftTransport({
      nodeId,
      clusterId,
      peers,
      clock: this.pace.over(clock),
      log: env.log,
      codecs: env.codecs,
      random: env.random,
      electionTimeoutMs: this.timing.electionTimeoutMs,
      addressesOf: (id) => this.addressesOf(id),
      isNeeded: (id) => core.state.leaderId < 0 || core.state.voterSet.get(id) !== null,
      hello: (toId) => core.hello(toId),
      slowdown: () => this.pace.slowdown,
      onMessage: (message) => this.received(message),
      intercept: (message, stream) => twinCheck.respond(message, stream) || this.meetsFormerCluster(message),
      onBroken: (id) => this.broken(id),
      onRefused: (id) => this.refused(id),
      onTimelineEvent: (event) => options.onTimelineEvent?.(event),
    });
    const voteWriter = new VoteWriter({
      file: storage.voteFile,
      clock,
      onWritten: (number) => this.post({ kind: "persisted", number }),
      onFailed: (error) => this.failLater("writing the vote file", error),
    });
    const applyQueue = new ApplyQueue({
      log,
      codecs: env.codecs,
      events,
      end: storage.snapshot?.end ?? 0,
      listener: {
        onApplied: (end) => this.proposals.committed(end),
        onLeader: (leaderId, term) => this.leaderChanged(leaderId, term),
        onNotLeading: () => this.lostLeadership(),
      },
    });
    const snapshots = new SnapshotExchange({
      store: storage.snapshots,
      codecs: env.codecs,
      log: env.log,
      clock,
      post: (event) => this.post(event),
      send: (message) => {
        if (!this.isStopped) transport.send(message);
      },
      onFailed: (error) => this.failLater("storing a metadata snapshot", error),
    });
    const runner = new EffectRunner({
      nodeId,
      env,
      log,
      core,
      transport,
      applyQueue,
      voteWriter,
      snapshots,
      onTimelineEvent: (event) => options.onTimelineEvent?.(event),
      onTransferFailed: () => this.transferWaiters.settle(false),
      onSuperseded: () => void this.retire("refused"),
      onVoterChangeEnded: (number, refusal) => this.voterRequests.ended(number, refusal),
    });
    return { core, runner, transport, twinCheck, applyQueue, voteWriter, snapshots };
  }

  private makeCore({ hardState, snapshot, formerVoter }: RaftStorage): RaftCore {
    const { env, options, log } = this;
    const { clusterId, nodeId, directoryId } = options;
    return new RaftCore({
      nodeId,
      directoryId,
      clusterId,
      log,
      hardState,
      codecs: env.codecs,
      versionMax: options.versionMax ?? 0,
      mayVote: options.mayVote !== false,
      mayHaveLostLog: options.mayHaveLostLog === true,
      rejoins: formerVoter === "rejoins",
      ticks: ticksOf(this.timing),
      random: (below) => Math.floor(env.random.float() * below),
      configuredVoters: options.voters.map((voter) => ({ ...voter, directoryId: voter.directoryId ?? null })),
      snapshot: { end: snapshot?.end ?? 0, epoch: snapshot?.epoch ?? -1 },
      snapshotVoters: snapshot?.voters ?? null,
    });
  }

  // ---- For the owner ----

  /** -1 when no leader is known. */
  leaderId(): number {
    return this.running?.core.state.leaderId ?? -1;
  }

  /** True if the connection to this voter is broken. */
  isDisconnected(nodeId: number): boolean {
    return this.running?.transport.isDisconnected(nodeId) ?? false;
  }

  /** True if this voter began to refuse connections, and has been silent since. */
  isGone(nodeId: number): boolean {
    return this.running?.transport.isGone(nodeId) ?? false;
  }

  /** Where this node connects to a voter. Null for other nodes. */
  addressOf(nodeId: number): PeerAddress | null {
    return this.running?.transport.addressOf(nodeId) ?? null;
  }

  /** Null unless a second process has this node's id. */
  get twinProblem(): string | null {
    return this.running?.twinCheck.problem ?? null;
  }

  /**
   * True if this node leads, but most voters or observers cannot connect to it. Brokers that are silent may
   * then have the same problem, and the node is about to hand over.
   */
  mayBeUnreachable(): boolean {
    return this.isLeader() && !this.isReachable() && !this.fitness.hasNoSuccessor;
  }

  term(): number {
    return this.running?.core.state.term ?? 0;
  }

  /** True if this node leads and its state machine has been notified. */
  isLeader(): boolean {
    return this.running !== null && this.running.applyQueue.leadingTerm !== null;
  }

  /** `leaderId` -1: no leader is known. Returns a function that removes the listener. */
  onLeaderChange(listener: (leaderId: number, term: number) => void): () => void {
    this.leaderListeners.add(listener);
    return () => this.leaderListeners.delete(listener);
  }

  status(): RaftStatus | null {
    if (this.running === null) return null;
    const { core, applyQueue, transport } = this.running;
    // The voters record keeps the address that a voter had when it was added.
    return statusOf(core.state, applyQueue.end, (id) =>
      transport.isWorking(id) ? transport.addressOf(id) : (this.addressesOf(id)[0] ?? null),
    );
  }

  /** Which voters this node can reach. Null before it has started. */
  contact(): QuorumContact | null {
    return this.running && contactOf(this.running.core.state, this.running.transport);
  }

  /** For PeerApi.raft: a peer has opened a stream. */
  acceptStream(stream: PeerStream<RaftMessage, RaftMessage>): void {
    if (this.running !== null && !this.isStopped) {
      this.running.transport.accept(stream);
      return;
    }
    stream.start({ onMessage: () => {}, onClose: () => {} });
    stream.close();
  }

  /**
   * Transfers leadership to the most caught-up voter. Resolves with true once this node does not lead, with
   * false if no voter has taken over within `timeoutMs`.
   */
  transferLeadership(timeoutMs: number): Promise<boolean> {
    if (this.running === null || this.running.core.state.role !== "leader") return Promise.resolve(true);
    const over = this.transferWaiters.wait(timeoutMs);
    this.post({ kind: "transfer" });
    return over;
  }

  /** Starts an election, if this voter still follows the leader of `term`. */
  depose(term: number): void {
    if (this.running !== null) this.post({ kind: "depose", term });
  }

  /**
   * Resolves once the change is committed. Rejects with a BrokerError when it is refused, or leadership is
   * lost.
   */
  async changeVoters(change: VoterChange): Promise<void> {
    if (this.isLeader() && !this.isStopped) return this.voterRequests.request(change);
    throw new BrokerError("NOT_CONTROLLER", `node ${this.options.nodeId} does not lead the metadata log`);
  }

  /**
   * Stores a snapshot: the state with everything below `end`, where a batch of the journal must end. It
   * replaces the log below `end`, except for `trailing` records. Resolves once it is on disk. It is ignored
   * if it is not newer than the latest one, or the disk has no room.
   */
  async takeSnapshot(end: number, epoch: number, bytes: Uint8Array, trailing?: number): Promise<void> {
    const { running } = this;
    if (running === null || this.isStopped || end <= running.core.state.snapshot.end) return;
    const { core, applyQueue, snapshots } = running;
    this.guarded("checking a snapshot", () => this.checkSnapshot({ end, epoch }, core, applyQueue.end));
    const voters = core.recordedVotersAt(end)?.voters ?? null;
    // Skipping the snapshot only leaves the log longer, and other writers need the space more.
    if (this.log.hasRoom?.(bytes.length + roomToLead) === false) return;
    const isSaved = await snapshots.save({ end, epoch, voters, state: bytes });
    if (!isSaved || this.isStopped || this.running !== running) return;
    this.post({ kind: "snapshotSaved", end, epoch, trailing: trailing ?? this.options.trailingOffsets });
  }

  /** Refuses the waiting proposals. The log stays open. */
  async stop(): Promise<void> {
    if (this.isStopped) return;
    this.isStopped = true;
    this.timer?.cancel();
    this.proposals.lose("this node is shutting down");
    this.voterRequests.lose();
    this.transferWaiters.settle(true);
    const { running } = this;
    if (running === null) return;
    running.transport.close();
    running.twinCheck.close();
    await running.voteWriter.idle();
    await running.snapshots.close();
  }

  // ---- Proposals ----

  private append(records: readonly Uint8Array[], epoch: number, timestamp: number): AppendResult {
    const core = this.running?.core;
    if (core === undefined || this.isStopped || !core.accepts(epoch)) {
      const text = `node ${this.options.nodeId} cannot append in epoch ${epoch}: it does not lead in it`;
      throw new BrokerError("NOT_CONTROLLER", text);
    }
    const result = this.proposals.add(records, { term: epoch, timestamp, logEnd: this.log.end });
    this.scheduleTurn();
    return result;
  }

  // ---- Turns ----

  private received(message: RaftMessage): void {
    if (this.isStopped || this.messages.length >= limits.raftInboxMessagesMax) return;
    if (message.kind === "append" && message.fromId === this.leaderId())
      this.leaderSlowdown = message.slowdown;
    // The core's ticks are already stretched by this node's own slowdown.
    const slowdown = Math.round(message.slowdown / this.pace.slowdown);
    this.messages.push(slowdown === message.slowdown ? message : { ...message, slowdown });
    this.scheduleTurn();
  }

  private broken(id: number): void {
    if (!this.pace.isStarved || id !== this.leaderId()) this.post({ kind: "unreachable", id });
  }

  private refused(id: number): void {
    if (this.pace.isStarved) this.post({ kind: "unreachable", id });
    this.post({ kind: "refused", id });
  }

  private post(event: RaftEvent): void {
    if (this.isStopped) return;
    this.events.push(event);
    this.scheduleTurn();
  }

  private scheduleTurn(): void {
    if (this.isTurnScheduled) return;
    this.isTurnScheduled = true;
    this.clock.endOfTurn(() => {
      this.isTurnScheduled = false;
      if (!this.isStopped) this.guarded("running Raft for the metadata log", () => this.turn());
    });
  }

  private turn(): void {
    const { core, applyQueue, runner } = this.running!;
    this.writeProposals();
    const { events, messages } = this;
    this.events = [];
    this.messages = [];
    for (const message of mergeAppends(messages)) {
      runner.step({ kind: "message", message });
      if (this.isStopped) return;
    }
    for (const event of events) {
      runner.step(event);
      if (event.kind === "snapshotSaved") trimLog(this.log, event.end, event.trailing);
    }
    const [voters, hinted] = this.connectedTo;
    if (core.state.voterSet.voters !== voters || core.state.hint?.voters !== hinted) this.connect();
    if (applyQueue.run()) this.scheduleTurn();
    this.metrics.update(core.state, applyQueue.end);
  }

  private writeProposals(): void {
    const proposed = this.proposals.take();
    if (proposed === null) return;
    const { term, batches, end } = proposed;
    this.running!.runner.step({ kind: "propose", term, batches });
    const isTaken = this.log.end === end;
    // If the disk was full, this node has stepped down, and the proposals are lost.
    assert(
      isTaken || !this.running!.core.accepts(term),
      `proposals of term ${term} should end at ${end}, not at ${this.log.end}`,
    );
  }

  private ticked(): void {
    if (this.isStopped) return;
    const nowMs = this.clock.monotonicMs();
    const due = Math.floor((nowMs - (this.tickedMs ?? nowMs)) / this.timing.tickMs);
    this.tickedMs = nowMs;
    // Patience is only for a leader that may be alive.
    const counts =
      this.pace.tick(nowMs, this.leaderSlowdown) || this.leaderId() < 0 || this.isGone(this.leaderId());
    this.running!.transport.check();
    this.checkRoom();
    if (counts) {
      this.checkFitness();
      this.post({ kind: "tick" });
    }
    const ticks = counts ? due - 1 : due;
    if (ticks > 0) this.post({ kind: "ticksSkipped", ticks });
    // The next tick is scheduled only now, so that a long suspension of the process counts as one tick.
    this.timer = this.clock.after(this.timing.tickMs, () => this.ticked());
  }

  private checkRoom(): void {
    if (this.running!.core.state.lacksRoom && this.log.hasRoom?.(roomToLead) !== false)
      this.post({ kind: "room" });
  }

  private checkFitness(): void {
    const { role, commitEnd, term } = this.running!.core.state;
    const { durableEnd } = this.log;
    const view = role === "leader" ? { isReachable: this.isReachable(), durableEnd, commitEnd } : null;
    const reason = this.fitness.tick(view);
    if (reason === null) return;
    const { level, text } = handoverNote(reason, this.clock.monotonicMs() - this.createdMs);
    this.env.log[level]({ term }, text);
    this.post({ kind: "transfer" });
  }

  /** For a leader. Followers reply to each heartbeat, on their own streams if those work. */
  private isReachable(): boolean {
    const { core, transport } = this.running!;
    const { voterSet, nodeId } = core.state;
    const recentMs = (2 * this.timing.heartbeatTicks + 1) * this.timing.tickMs;
    const connected = voterSet.ids.filter((id) => id === nodeId || transport.hasConnected(id, recentMs));
    return connected.length >= voterSet.majority && !isSoughtInVain(core.state);
  }

  /**
   * The settings overrule the metadata. That is where an operator corrects an address, and at the old one the
   * original of a restored cluster may still run.
   */
  private addressesOf(nodeId: number): PeerAddress[] {
    const known = this.knownVoters().filter(({ id }) => id === nodeId);
    const addresses = known.map(({ host, port }) => ({ nodeId, host, port }));
    if (this.options.voters.some(({ id }) => id === nodeId)) return addresses.slice(0, 1);
    const other = this.options.otherAddressOf?.(nodeId) ?? null;
    return other === null ? addresses : [...addresses, other];
  }

  private knownVoters(): Pick<Voter, "id" | "host" | "port">[] {
    const { voterSet, hint } = this.running!.core.state;
    return [...this.options.voters, ...(hint?.voters ?? []), ...voterSet.voters];
  }

  /** Opens streams to all voters: the configured ones, those in the log, and those that others report. */
  private connect(): void {
    const { core, transport, twinCheck } = this.running!;
    this.connectedTo = [core.state.voterSet.voters, core.state.hint?.voters];
    const voters = twinCheck.mayBeCopy ? this.options.voters : this.knownVoters();
    transport.connect(voters.map(({ id }) => id));
  }

  // ---- Results of the core ----

  private leaderChanged(leaderId: number, term: number): void {
    this.leaderSlowdown = 0;
    if (leaderId >= 0) {
      this.connect();
      this.running!.twinCheck.stop();
    }
    for (const listener of [...this.leaderListeners]) listener(leaderId, term);
  }

  private lostLeadership(): void {
    this.proposals.lose("leadership was lost before the records were committed");
    this.transferWaiters.settle(true);
  }

  /** Without a configured cluster id, a node that has lost its disk makes one up. */
  private meetsFormerCluster(hello: RaftMessage): boolean {
    const { lacksClusterId, clusterId } = this.options;
    if (!lacksClusterId || hello.clusterId === clusterId || this.isStopped) return false;
    const { state } = this.running!.core;
    const isNew = state.foundedMs === 0 || this.clock.wallMs() - state.foundedMs < newClusterMs;
    if (isNew && hasReplacedVoter(state, hello)) void this.retire("emptied");
    return this.isStopped;
  }

  private async retire(mark: "refused" | "emptied"): Promise<void> {
    const { env, folder } = this.options;
    this.isStopped = true;
    // Without the mark, the next process stops as soon as it hears from the other cluster.
    await markFormerVoter(env.disk, folder, generationOf(this.log.end), mark).catch(() => {});
    this.clock.endOfTurn(() => env.host.halt(formerVoterText(folder, mark)));
  }

  // ---- Errors ----

  private guarded<T>(what: string, run: () => T): T {
    try {
      return run();
    } catch (error) {
      return this.fail(what, error);
    }
  }

  /** For errors in promises that are not awaited: they must not become unhandled rejections. */
  private failLater(what: string, error: unknown): void {
    // The error comes from a store that was closed for the stop.
    if (this.isStopped) return;
    this.isStopped = true;
    this.clock.endOfTurn(() => this.fail(what, error));
  }

  /** The log, the vote or the state cannot be trusted, so this node must send nothing more. */
  private fail(what: string, error: unknown): never {
    this.isStopped = true;
    this.timer?.cancel();
    return this.env.host.halt(`${what} failed, so this process must stop: ${String(error)}`);
  }

  // ---- Snapshots ----

  private checkSnapshot({ end, epoch }: SnapshotMark, core: RaftCore, appliedEnd: number): void {
    const found = core.state.epochBefore(end);
    if (end <= appliedEnd && found === epoch && batchBaseAt(this.log, end) === end) return;
    throw new Error(
      `a snapshot should end where an entry given to the state machine ended: (${end}, epoch ${epoch}); ` +
        `given up to ${appliedEnd}, epoch there ${found}`,
    );
  }
}
