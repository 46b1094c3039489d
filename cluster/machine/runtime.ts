// shell: runs a state machine on a journal, for the controller and for each shard of a coordinator: loading,
// fencing, ticks, snapshots, and what happens when leadership ends.
//
//   request --decide--> records --append--> journal --commit--> committed state --> published, replied
//                          |
//                          '--replay--> speculative state, on which the next request is decided
//
// Invariants: a request is decided on the speculative state, with everything proposed before it. Its reply is
// sent once its records, or those it was decided on, are committed and published. When leadership ends, the
// speculative state is dropped and all waiting requests are refused. A decision and its append happen in one
// turn, so no lock is needed; proposal-queue.ts handles decisions that take longer.
import { assert, InvariantError } from "../../base/assert.ts";
import type { Clock, Timer } from "../../base/ports/clock.ts";
import type { Log } from "../../base/ports/log.ts";
import { BrokerError, type ErrorName } from "../../proto/errors.ts";
import type {
  AppendResult,
  Decision,
  Journal,
  JournalEntry,
  JournalEvents,
  MachineSnapshot,
  Moment,
  SnapshotCodec,
  StateMachine,
} from "./state-machine.ts";

export interface RuntimeOptions<State, Rec, Change, Written = Rec> {
  readonly machine: StateMachine<State, Rec, Change, Written>;
  readonly clock: Clock;
  readonly log: Log;
  /** Ends the process, because a committed record cannot be replayed or an invariant is broken. */
  readonly halt: (reason: string) => never;
  /** The error for requests when this node does not lead, or has lost the leadership before their commit. */
  readonly refusal: ErrorName;
  /**
   * The maximum number of requests that may wait for their commit. More are refused with
   * THROTTLING_QUOTA_EXCEEDED.
   */
  readonly pendingMax: number;
  /**
   * Runs every `everyMs` while this node leads. The next tick is scheduled only after the last one, so that a
   * process that was suspended for an hour counts one tick, not thousands.
   */
  readonly tick?: { readonly everyMs: number; run(): void };
  /** Called after each `everyBytes` of committed records, on leaders and followers. */
  readonly snapshots?: { readonly everyBytes: number; store(snapshot: MachineSnapshot): void };
  /** Called once all older records are committed and published. Proposals are accepted from then on. */
  onLeading?(epoch: number): void;
  onNotLeading?(): void;
}

interface Leadership<State> {
  readonly epoch: number;
  state: State;
  end: number;
}

export interface EncodedRecord<Rec> {
  readonly value: Uint8Array;
  /** Decoded from `value`, so that the leader replays exactly what the others will read. */
  readonly record: Rec;
}

interface Waiting {
  readonly end: number;
  resolve(): void;
  reject(error: Error): void;
}

export class MachineRuntime<State, Rec, Change, Written = Rec> implements JournalEvents {
  readonly #options: RuntimeOptions<State, Rec, Change, Written>;
  readonly #machine: StateMachine<State, Rec, Change, Written>;
  readonly #committed: CommittedView<State, Rec, Change>;
  readonly #listeners = new Set<(state: State, change: Change) => void>();
  #journal: Journal | null = null;
  #leading: Leadership<State> | null = null;
  /** In order of `end`. */
  #waiting: Waiting[] = [];
  #timer: Timer | null = null;
  #closed = false;

  constructor(options: RuntimeOptions<State, Rec, Change, Written>) {
    this.#options = options;
    this.#machine = options.machine;
    this.#committed = new CommittedView(options.machine);
  }

  /** Must be called once, before the first event of the journal. */
  attach(journal: Journal): void {
    this.#journal = journal;
  }

  get isLeading(): boolean {
    return this.#leading !== null;
  }

  /** The epoch in which this node leads; null when it does not. */
  get epoch(): number | null {
    return this.#leading?.epoch ?? null;
  }

  /** The state with exactly the committed records. */
  get committed(): State {
    return this.#committed.state;
  }

  get committedEnd(): number {
    return this.#committed.end;
  }

  /** The state with all proposed records; null if this node does not lead. */
  get speculative(): State | null {
    return this.#leading?.state ?? null;
  }

  /**
   * Calls `listener` after every change of the committed state, in order. Returns a function that removes it.
   */
  subscribe(listener: (state: State, change: Change) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** The committed state. The journal can drop the records before its `end`. */
  snapshot(): MachineSnapshot {
    return this.#committed.snapshot();
  }

  /**
   * Decides a request on the speculative state, and appends its records. `decide` must change nothing.
   * Resolves once the records are committed; without records, once everything that the decision depends on
   * is. Rejects with the error of `decide`, with the refusal when this node does not lead (the records may be
   * committed anyway), or with THROTTLING_QUOTA_EXCEEDED.
   */
  propose<Reply>(decide: (state: State, now: Moment) => Decision<Written, Reply>): Promise<Reply> {
    return this.proposeEncoded((state, now) => {
      const decision = decide(state, now);
      return { ...decision, records: decision.records.map((record) => this.encode(record)) };
    });
  }

  encode(record: Written): EncodedRecord<Rec> {
    const value = this.#machine.encode(record);
    return { value, record: this.#machine.decode(value) };
  }

  /** Null if a proposal that began in `epoch` can continue. `queued`: how many others are ahead of it. */
  refusal(epoch: number | null, queued = 0): BrokerError | null {
    if (this.#leading?.epoch !== epoch || this.#closed) return this.#refuse("it does not lead");
    return this.#waiting.length + queued >= this.#options.pendingMax ? this.#overloaded() : null;
  }

  /** Rejects with the error of a decision, or ends the process if an invariant is broken. */
  failDecision(error: unknown): Promise<never> {
    return error instanceof InvariantError ? this.#halt("deciding a request", error) : Promise.reject(error);
  }

  /** Like `propose`, with the results of `encode`. */
  proposeEncoded<Reply>(
    decide: (state: State, now: Moment) => Decision<EncodedRecord<Rec>, Reply>,
  ): Promise<Reply> {
    const refusal = this.refusal(this.epoch);
    if (refusal !== null) return Promise.reject(refusal);
    const leading = this.#leading!;
    const { clock } = this.#options;
    let decision: Decision<EncodedRecord<Rec>, Reply>;
    let appended: AppendResult | null;
    try {
      decision = decide(leading.state, { wallMs: clock.wallMs(), monotonicMs: clock.monotonicMs() });
      appended = this.#append(leading, decision.records);
    } catch (error) {
      return this.failDecision(error);
    }
    appended?.committed.catch((error) => {
      if (this.#leading === leading) this.#endLeadership(String(error));
    });
    decision.appended?.();
    const { reply } = decision;
    const { end } = leading;
    if (end <= this.#committed.end) return Promise.resolve(reply);
    return new Promise((resolve, reject) => {
      this.#waiting.push({ end, resolve: () => resolve(reply), reject });
    });
  }

  /** Called when the node shuts down. Stops the ticks, and refuses all waiting requests. */
  close(): void {
    this.#closed = true;
    this.#endLeadership("it is shutting down");
  }

  // ---- Events of the journal ----

  onCommitted(entries: readonly JournalEntry[]): void {
    if (this.#closed) return;
    const change = this.#guarded("replaying committed records", () => this.#committed.apply(entries));
    if (change === null) return;
    this.#settleLeadership();
    this.#publish(change);
    this.#replyToCommitted();
    this.#offerSnapshot();
  }

  onSnapshot(snapshot: { end: number; epoch: number; bytes: Uint8Array }): void {
    if (this.#closed) return;
    this.#endLeadership("its state was replaced by a snapshot");
    const change = this.#guarded("loading a snapshot", () => this.#committed.load(snapshot));
    this.#publish(change);
  }

  onLeading(epoch: number): void {
    if (this.#closed) return;
    this.#endLeadership(`it leads again, in epoch ${epoch}`);
    this.#leading = { epoch, state: this.#committed.state, end: this.#committed.end };
    this.#scheduleTick();
    this.#options.onLeading?.(epoch);
  }

  onNotLeading(): void {
    this.#endLeadership("it lost leadership");
  }

  // ---- Internals ----

  #append(leading: Leadership<State>, records: readonly EncodedRecord<Rec>[]): AppendResult | null {
    if (records.length === 0) return null;
    assert(this.#journal !== null, `${this.#machine.name}: no journal was attached`);
    const values = records.map(({ value }) => value);
    const timestamp = this.#options.clock.wallMs();
    const appended = this.#journal.append(values, { epoch: leading.epoch, timestamp });
    const entries = records.map(({ record }, index) => ({
      envelope: { offset: appended.baseOffset + index, epoch: leading.epoch, timestamp },
      record,
    }));
    // The records are already in the log. If this node cannot replay them, no node can.
    leading.state = this.#guarded("replaying a proposal", () => {
      return this.#machine.replay(leading.state, entries).state;
    });
    leading.end = appended.baseOffset + values.length;
    return appended;
  }

  /** With no uncommitted record the two states are equal, and one copy is enough. */
  #settleLeadership(): void {
    const leading = this.#leading;
    if (leading === null || this.#committed.end < leading.end) return;
    leading.state = this.#committed.state;
    leading.end = this.#committed.end;
  }

  #publish(change: Change): void {
    const { state } = this.#committed;
    for (const listener of [...this.#listeners]) listener(state, change);
  }

  #replyToCommitted(): void {
    const { end } = this.#committed;
    let count = 0;
    while (count < this.#waiting.length && this.#waiting[count]!.end <= end) count++;
    if (count === 0) return;
    for (const waiting of this.#waiting.splice(0, count)) waiting.resolve();
  }

  #offerSnapshot(): void {
    const { snapshots } = this.#options;
    if (snapshots === undefined || this.#committed.bytesSinceSnapshot < snapshots.everyBytes) return;
    snapshots.store(this.#committed.snapshot());
  }

  #endLeadership(why: string): void {
    this.#timer?.cancel();
    this.#timer = null;
    const waiting = this.#waiting;
    this.#waiting = [];
    const wasLeading = this.#leading !== null;
    this.#leading = null;
    for (const one of waiting) one.reject(this.#refuse(why));
    if (wasLeading) this.#options.onNotLeading?.();
  }

  #refuse(why: string): BrokerError {
    return new BrokerError(this.#options.refusal, `${this.#machine.name}: this node cannot answer: ${why}`);
  }

  #overloaded(): BrokerError {
    const { pendingMax } = this.#options;
    const text = `${this.#machine.name}: ${pendingMax} changes are already waiting to commit; retry later`;
    return new BrokerError("THROTTLING_QUOTA_EXCEEDED", text);
  }

  #scheduleTick(): void {
    const { tick, clock } = this.#options;
    const leading = this.#leading;
    if (tick === undefined || leading === null) return;
    this.#timer = clock.after(tick.everyMs, () => {
      if (this.#leading !== leading) return;
      tick.run();
      if (this.#leading === leading) this.#scheduleTick();
    });
  }

  #guarded<T>(what: string, run: () => T): T {
    try {
      return run();
    } catch (error) {
      return this.#halt(what, error);
    }
  }

  #halt(what: string, error: unknown): never {
    const text = `${this.#machine.name}: ${what} failed, so this process must stop: ${String(error)}`;
    this.#closed = true;
    this.#options.log.error({ machine: this.#machine.name, error: String(error) }, text);
    this.#options.halt(text);
  }
}

/** The state with all committed records, on leaders and followers. */
class CommittedView<State, Rec, Change> {
  readonly #machine: Omit<StateMachine<State, Rec, Change>, "encode">;
  #state: State;
  #end = 0;
  #epoch = 0;
  #bytesSinceSnapshot = 0;

  constructor(machine: Omit<StateMachine<State, Rec, Change>, "encode">) {
    this.#machine = machine;
    this.#state = machine.initial;
  }

  get state(): State {
    return this.#state;
  }

  /** One past the offset of the last record. */
  get end(): number {
    return this.#end;
  }

  /** Bytes of records since the last snapshot that was taken or loaded. */
  get bytesSinceSnapshot(): number {
    return this.#bytesSinceSnapshot;
  }

  /** Throws if a record cannot be decoded or replayed. This process can then no longer follow the log. */
  apply(entries: readonly JournalEntry[]): Change | null {
    const last = entries.at(-1);
    if (last === undefined) return null;
    let expected = this.#end;
    const decoded = entries.map(({ envelope, value }) => {
      const { offset } = envelope;
      assert(offset >= expected, `${this.#machine.name}: record ${offset} came after ${expected - 1}`);
      expected = offset + 1;
      this.#bytesSinceSnapshot += value.length;
      return { envelope, record: this.#machine.decode(value) };
    });
    const { state, change } = this.#machine.replay(this.#state, decoded);
    this.#state = state;
    this.#end = last.envelope.offset + 1;
    this.#epoch = last.envelope.epoch;
    return change;
  }

  load(snapshot: MachineSnapshot): Change {
    const before = this.#state;
    const { name } = this.#machine;
    const codec = this.#snapshots();
    assert(snapshot.end >= this.#end, `${name}: a snapshot at ${snapshot.end} came after ${this.#end}`);
    this.#state = codec.decode(snapshot.bytes);
    this.#end = snapshot.end;
    this.#epoch = snapshot.epoch;
    this.#bytesSinceSnapshot = 0;
    return codec.between(before, this.#state);
  }

  snapshot(): MachineSnapshot {
    this.#bytesSinceSnapshot = 0;
    return { end: this.#end, epoch: this.#epoch, bytes: this.#snapshots().encode(this.#state) };
  }

  #snapshots(): SnapshotCodec<State, Change> {
    const { name, snapshots } = this.#machine;
    assert(snapshots !== null, `${name}: it has no snapshots`);
    return snapshots;
  }
}
