// core: one task: a sub-topology of the topology on one partition of its topics. It takes records in the
// order of their times and passes each one through all its operators before the next. What a record does
// takes effect as a whole, or not at all.
import { type FailurePolicy, nextStep } from "../../client/run/failure-policy.ts";
import { StepError, StreamsError } from "../errors.ts";
import type { EntryStore } from "../state/entry-store.ts";
import type { Store } from "../state/store.ts";
import type { StoreSpec } from "../state/store-spec.ts";
import type { TableStore } from "../state/table-store.ts";
import { UndoLog } from "../state/undo-log.ts";
import type {
  AsyncCall,
  DropReason,
  HeldResults,
  NamedOperator,
  Operator,
  OutputRecord,
  OutputTopic,
  Receive,
  Schedule,
  SourceSpec,
  TaskContext,
} from "../topology/operator.ts";
import { type Asked, AsyncCalls, type PendingWork } from "./async-calls.ts";
import { DropCounts } from "./dropped-records.ts";
import { type HeadRecord, InputQueue, type RawRecord } from "./input-queue.ts";
import { RecordView } from "./record-view.ts";
import { StreamTime } from "./stream-time.ts";
import { Timers } from "./timers.ts";

export interface TaskId {
  /** Of the sub-topology of the topology. */
  readonly subTopology: number;
  readonly partition: number;
}

/** A record that is given up, for the dead-letter topic. */
export interface FailedRecord {
  readonly topic: string;
  readonly partition: number;
  readonly raw: RawRecord;
  readonly attempts: number;
  readonly error: Error;
}

export interface TaskFailure {
  readonly step: string;
  readonly reason: DropReason;
  /** -1: no record has caused it. */
  readonly offset: number;
  readonly topic: string;
  readonly partition: number;
  readonly error: Error;
}

/** What a task needs from outside. */
export interface TaskPorts {
  wallMs(): number;
  /** Uniform in [0, 1). */
  random(): number;
  /** Opens a store with what it has, for this task. */
  tableStore(spec: StoreSpec, undo: UndoLog): TableStore;
  entryStore(spec: StoreSpec, undo: UndoLog): EntryStore;
  globalStore(spec: StoreSpec): TableStore;
  writer(to: OutputTopic): (record: OutputRecord) => void;
  /** A record begins: `dropWrites` takes back what was written since. */
  markWrites(): void;
  dropWrites(): void;
  deadLetter(failed: FailedRecord): void;
  /** A record, or a result without one, has no effect because something failed. */
  onFailed(failure: TaskFailure): void;
  /** Nothing more can be read of this partition now. */
  isRead(topic: string, partition: number): boolean;
  /** Work that took a while has ended. */
  wake(): void;
}

export interface TaskSettings {
  readonly id: TaskId;
  readonly operators: readonly Operator[];
  readonly holdsResults: boolean;
  readonly onError: FailurePolicy;
  /** How long an empty partition may hold up the others. */
  readonly idleWaitMs: number;
  /** Timestamps may be so far ahead of the clock. */
  readonly aheadMaxMs: number;
  /** When no record has come for so long, stream time goes on with the clock. Null: it waits for records. */
  readonly closeIdleAfterMs: number | null;
  /** By name: what `times` of an earlier task returned. Those that are left out are that of the task. */
  readonly times: ReadonlyMap<string, number>;
}

/** The stream time of the task itself. */
const ownTime = "";
const idleStepMs = 500;

export class Task implements TaskContext {
  readonly partition: number;
  readonly holdsResults: boolean;
  readonly record = new RecordView();
  readonly queues: InputQueue[] = [];
  readonly stores: Store[] = [];
  readonly dropped = new DropCounts();
  /** Records that it has worked on. */
  count = 0;
  readonly #settings: TaskSettings;
  readonly #ports: TaskPorts;
  readonly #undo = new UndoLog();
  readonly #timers = new Timers();
  readonly #later: AsyncCalls;
  readonly #receivers = new Map<SourceSpec, Receive>();
  /** Sources whose values nothing reads. */
  readonly #ignored = new Set<SourceSpec>();
  readonly #times = new Map<string, StreamTime>();
  readonly #held: HeldResults[] = [];
  readonly #stores = new Map<string, Store>();
  readonly #shared = new Map<object, unknown>();
  readonly #streamTime: StreamTime;
  /** How often the first record has failed, and when it is tried again. */
  #attempts = 0;
  #retryAtMs = 0;
  /** When stream time last went on without records. */
  #timePassedAtMs = Number.NEGATIVE_INFINITY;
  /** The record in work as it was read; null: there is none. */
  #raw: RawRecord | null = null;
  /** It starts when nothing of the record in work has failed. */
  #asked: Asked[] = [];

  /** Its stores must have their entries. */
  constructor(settings: TaskSettings, ports: TaskPorts) {
    this.#settings = settings;
    this.#ports = ports;
    this.partition = settings.id.partition;
    this.holdsResults = settings.holdsResults;
    this.#later = new AsyncCalls({ wallMs: () => ports.wallMs(), onSettled: () => ports.wake() });
    this.#streamTime = this.time(ownTime);
    this.#start();
  }

  /** Operators that follow others start first: each is given what comes next. */
  #start(): void {
    const { operators } = this.#settings;
    const followers = new Map<Operator, Receive[]>(operators.map((operator) => [operator, []]));
    const receivers = new Map<Operator, Receive>();
    for (const operator of [...operators].sort((one, other) => other.number - one.number)) {
      const receive = operator.start(this, inTurn(followers.get(operator)!));
      receivers.set(operator, receive);
      for (const input of operator.inputs) followers.get(input)?.unshift(receive);
      if (operator.source === null) continue;
      this.#receivers.set(operator.source, receive);
      const next = operators.filter(({ inputs }) => inputs.includes(operator));
      const isIgnored = next.length > 0 && next.every(({ ignoresValues }) => ignoresValues);
      if (isIgnored && typeof operator.source.time !== "function") this.#ignored.add(operator.source);
    }
    this.#held.reverse();
    this.#undo.clear();
  }

  get operators(): readonly Operator[] {
    return this.#settings.operators;
  }

  get name(): string {
    const { subTopology, partition } = this.#settings.id;
    return `${subTopology}_${partition}`;
  }

  // ---- What operators use ----

  wallMs(): number {
    return this.#ports.wallMs();
  }

  tableStore(spec: StoreSpec): TableStore {
    return this.#open(spec, () => this.#ports.tableStore(spec, this.#undo));
  }

  entryStore(spec: StoreSpec): EntryStore {
    return this.#open(spec, () => this.#ports.entryStore(spec, this.#undo));
  }

  #open<T extends Store>(spec: StoreSpec, open: () => T): T {
    const known = this.#stores.get(spec.name);
    if (known !== undefined) return known as T;
    const store = open();
    this.#stores.set(spec.name, store);
    this.stores.push(store);
    return store;
  }

  globalStore(spec: StoreSpec): TableStore {
    return this.#ports.globalStore(spec);
  }

  shared<T>(owner: object, make: () => T): T {
    if (!this.#shared.has(owner)) this.#shared.set(owner, make());
    return this.#shared.get(owner) as T;
  }

  time(name: string, onAdvance?: () => void): StreamTime {
    const known = this.#times.get(name);
    if (known !== undefined) return known;
    const { times } = this.#settings;
    const time = new StreamTime(times.get(name) ?? times.get(ownTime) ?? -1, this.#undo, onAdvance);
    this.#times.set(name, time);
    return time;
  }

  onFailure(revert: () => void): void {
    this.#undo.add(revert);
  }

  onFlush(held: HeldResults): void {
    this.#held.push(held);
  }

  every(schedule: Schedule, run: (nowMs: number) => void): () => void {
    return this.#timers.add(schedule, this.#ports.wallMs(), run);
  }

  drop(operator: NamedOperator, reason: DropReason): void {
    this.dropped.add(operator.label, reason, this.record);
  }

  writer(to: OutputTopic): (record: OutputRecord) => void {
    return this.#ports.writer(to);
  }

  later(operator: NamedOperator, work: AsyncCall): void {
    this.#asked.push({ operator, work, origin: { ...this.record, raw: this.#raw } });
  }

  // ---- What the runtime does ----

  /** The task reads this partition from `position` on. `time`: as committed with it. */
  addQueue(source: SourceSpec, topic: string, partition: number, position: number, time = -1): InputQueue {
    const queue = new InputQueue({
      source,
      topic,
      partition,
      position,
      skipsValues: this.#ignored.has(source),
      wallMs: () => this.#ports.wallMs(),
      aheadMaxMs: this.#settings.aheadMaxMs,
    });
    queue.time = time;
    queue.emptySinceMs = this.#ports.wallMs();
    this.queues.push(queue);
    return queue;
  }

  /** The times of all operators, to be committed with the offsets. */
  get times(): ReadonlyMap<string, number> {
    return new Map([...this.#times].map(([name, { value }]) => [name, value]));
  }

  get changedEntries(): number {
    return this.stores.reduce((sum, store) => sum + store.changedCount, 0);
  }

  /** Work that has to end before a commit. */
  get hasLaterWork(): boolean {
    return !this.#later.isEmpty;
  }

  /** When there is something to do without further records; infinity: never. */
  get nextDueMs(): number {
    const retryAtMs = this.#retryAtMs > 0 ? this.#retryAtMs : Number.POSITIVE_INFINITY;
    const waits = [this.#timers.nextWallMs, this.#later.nextDueMs, retryAtMs, this.#idleUntilMs()];
    return Math.min(...waits, this.#passesTimeAtMs());
  }

  /** Works on so many records at most. Returns how many it was. Throws StreamsError when it must stop. */
  process(recordsMax: number): number {
    let count = 0;
    const nowMs = this.#ports.wallMs();
    this.finishLater();
    while (count < recordsMax && nowMs >= this.#retryAtMs && !this.#later.isFull) {
      const queue = this.queues.length === 1 ? this.queues[0]! : this.#nextQueue(nowMs);
      const head = queue?.head ?? null;
      if (queue === null || head === null) break;
      if (!this.#processHead(queue, head)) break;
      queue.shift(nowMs);
      this.#attempts = 0;
      count++;
    }
    this.count += count;
    return count;
  }

  /** That with the oldest first record; null: none, or an empty partition may still get an older one. */
  #nextQueue(nowMs: number): InputQueue | null {
    const { idleWaitMs } = this.#settings;
    let next: InputQueue | null = null;
    for (const queue of this.queues) {
      const { head } = queue;
      if (head === null) {
        const isOver = nowMs - (queue.emptySinceMs ?? nowMs) >= idleWaitMs;
        if (!isOver || !this.#ports.isRead(queue.topic, queue.partition)) return null;
      } else if (next === null || head.timestamp < next.head!.timestamp) next = queue;
    }
    return next;
  }

  /** When the wait for an empty partition is over. */
  #idleUntilMs(): number {
    const { idleWaitMs } = this.#settings;
    if (idleWaitMs === 0 || this.queues.every(({ size }) => size === 0)) return Number.POSITIVE_INFINITY;
    const nowMs = this.#ports.wallMs();
    const ends = this.queues.map(
      ({ emptySinceMs }) => (emptySinceMs ?? Number.NEGATIVE_INFINITY) + idleWaitMs,
    );
    return Math.min(...ends.filter((endMs) => endMs > nowMs));
  }

  /** False: it is tried again later. */
  #processHead(queue: InputQueue, head: HeadRecord): boolean {
    const { record } = this;
    record.topic = queue.topic;
    record.partition = queue.partition;
    record.offset = head.raw.offset;
    record.timestamp = head.timestamp;
    record.headers = head.raw.headers;
    record.partitionTime = queue.time;
    this.#raw = head.raw;
    if (head.problem !== null) return this.#failed(queue, head.raw, head.problem, head.error);
    this.#ports.markWrites();
    try {
      this.#receivers.get(queue.source)!(head.key, head.value, head.timestamp);
    } catch (error) {
      this.#revert();
      return this.#failed(queue, head.raw, "failed", error);
    }
    this.#succeeded();
    if (head.timestamp > this.#streamTime.value) {
      this.#streamTime.value = head.timestamp;
      if (this.#timers.has("stream")) this.#runTimers("stream", head.timestamp);
    }
    return true;
  }

  #succeeded(): void {
    this.#undo.clear();
    if (this.#asked.length === 0) return;
    const asked = this.#asked;
    this.#asked = [];
    for (const one of asked) this.#later.add(one);
  }

  #revert(): void {
    this.#undo.revert();
    this.#asked = [];
    this.#ports.dropWrites();
  }

  #failed(queue: InputQueue, raw: RawRecord, reason: DropReason, thrown: unknown): boolean {
    const { topic, partition } = queue;
    this.#attempts++;
    const canRetry = reason === "failed";
    const operator = nextStep(this.#settings.onError, {
      attempt: this.#attempts,
      level: 0,
      canRetry,
      draw: this.#ports.random(),
    });
    if (operator.kind === "retry") {
      this.#retryAtMs = this.#ports.wallMs() + operator.delayMs;
      return false;
    }
    this.#retryAtMs = 0;
    const error = thrown instanceof Error ? thrown : new Error(String(thrown));
    const place = `${topic}-${partition} at offset ${raw.offset}`;
    if (operator.kind === "stop") throw stopError(place, error);
    const name = error instanceof StepError ? error.step : `read ${topic}`;
    if (operator.kind === "deadLetter")
      this.#ports.deadLetter({ topic, partition, raw, attempts: this.#attempts, error });
    this.#noteFailure(name, reason, error);
    return true;
  }

  #noteFailure(operator: string, reason: DropReason, error: Error): void {
    const { topic, partition, offset } = this.record;
    this.dropped.add(operator, reason, this.record, error);
    this.#ports.onFailed({ step: operator, reason, topic, partition, offset, error });
  }

  #runTimers(clock: Schedule["clock"], nowMs: number): void {
    this.#clearRecord(nowMs);
    this.#ports.markWrites();
    try {
      this.#timers.reach(clock, nowMs);
      this.#succeeded();
    } catch (error) {
      this.#revert();
      this.#giveUp(error, clock === "stream" ? "a timer of stream time" : "a timer of the clock");
    }
  }

  /** What follows is caused by no record. */
  #clearRecord(timestamp: number): void {
    this.record.clear(timestamp);
    this.#raw = null;
  }

  /** Nothing can be tried again: it is counted, unless the program wants to stop. */
  #giveUp(error: unknown, what: string): void {
    const stages = this.#settings.onError.stages;
    const asked = error instanceof Error ? error : new Error(String(error));
    if (stages.length === 0 || stages.some(({ kind }) => kind === "stop")) throw stopError(what, asked);
    this.#noteFailure(error instanceof StepError ? error.step : what, "failed", asked);
  }

  /** The clock has gone on. */
  tick(): void {
    const nowMs = this.#ports.wallMs();
    if (this.#timers.has("wall")) this.#runTimers("wall", nowMs);
    if (nowMs >= this.#passesTimeAtMs()) this.#passTime(nowMs);
  }

  /** When the records have stopped for long enough; infinity: never. */
  #passesTimeAtMs(): number {
    const { closeIdleAfterMs } = this.#settings;
    if (closeIdleAfterMs === null || this.#streamTime.value < 0) return Number.POSITIVE_INFINITY;
    if (
      !this.queues.every(({ size, topic, partition }) => size === 0 && this.#ports.isRead(topic, partition))
    )
      return Number.POSITIVE_INFINITY;
    const sinceMs = Math.max(...this.queues.map(({ emptySinceMs }) => emptySinceMs ?? 0));
    // After that, in operators.
    return Math.max(sinceMs + closeIdleAfterMs, this.#timePassedAtMs + idleStepMs);
  }

  /** The times of the operators go on with the clock, so that windows close. */
  #passTime(nowMs: number): void {
    const sinceMs = Math.max(
      this.#timePassedAtMs,
      ...this.queues.map(({ emptySinceMs }) => emptySinceMs ?? 0),
    );
    this.#timePassedAtMs = nowMs;
    const reached = this.#streamTime.value + nowMs - sinceMs;
    this.#clearRecord(reached);
    this.#ports.markWrites();
    try {
      for (const time of this.#times.values()) if (time.value >= 0) time.reach(reached);
      this.#succeeded();
    } catch (error) {
      this.#revert();
      this.#giveUp(error, "the closing of windows");
    }
  }

  /** Gives on the results of work that has ended. */
  finishLater(): void {
    for (;;) {
      const pending = this.#later.next();
      if (pending === null) return;
      if (!this.#finish(pending)) return;
    }
  }

  #finish(pending: PendingWork): boolean {
    const { work, origin, state, result } = pending;
    const { raw, ...view } = origin;
    Object.assign(this.record, view);
    this.#raw = raw;
    this.#ports.markWrites();
    try {
      if (state === "failed") throw new StepError(pending.operator.label, result);
      work.done(result);
      this.#succeeded();
      this.#later.finish(pending);
      return true;
    } catch (error) {
      this.#revert();
      return this.#laterFailed(pending, error);
    }
  }

  #laterFailed(pending: PendingWork, error: unknown): boolean {
    const failure = { attempt: pending.attempts, level: 0, canRetry: true, draw: this.#ports.random() };
    const operator = nextStep(this.#settings.onError, failure);
    if (operator.kind === "retry") {
      this.#later.retry(pending, this.#ports.wallMs() + operator.delayMs);
      return false;
    }
    const { topic, partition, offset, raw } = pending.origin;
    const cause = error instanceof Error ? error : new Error(String(error));
    if (operator.kind === "stop") throw stopError(`${topic}-${partition} at offset ${offset}`, cause);
    if (operator.kind === "deadLetter" && raw !== null)
      this.#ports.deadLetter({ topic, partition, raw, attempts: pending.attempts, error: cause });
    this.#noteFailure(pending.operator.label, "failed", cause);
    this.#later.finish(pending);
    return true;
  }

  /** Before a commit: results that were held back go on, through all following operators. */
  flush(): void {
    for (const held of this.#held) {
      const count = held.begin();
      for (let index = 0; index < count; index++) {
        this.#clearRecord(this.#streamTime.value);
        this.#ports.markWrites();
        try {
          held.emit(index);
          this.#succeeded();
        } catch (error) {
          this.#revert();
          this.#giveUp(error, "a result of a table");
        }
      }
    }
  }
}

/** Gives a record to each of them. */
function inTurn(receivers: readonly Receive[]): Receive {
  const [first, second] = receivers;
  if (first === undefined) return () => {};
  if (second === undefined) return first;
  return (key, value, timestamp, old) => {
    for (const receive of receivers) receive(key, value, timestamp, old);
  };
}

function stopError(place: string, error: Error): StreamsError {
  const advice = "correct the function, or give `onError` another policy, such as skip() or deadLetter()";
  return new StreamsError("STEP_FAILED", `${place}: ${error.message}; ${advice}`, error);
}
