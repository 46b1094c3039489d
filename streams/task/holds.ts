// core: what holds back the stream times of a task: operators with pending results, and sources whose records
// can still be older. See topology/flow.ts.
//
// A hold is the lowest timestamp that such a result or record can have. It falls as soon as an operator keeps
// a result back, but rises only while the task has no pending work. So the results that one window emits
// together cannot make each other late.
import { allUpstream, type Flow, isCaching, reorderingBefore, sourcesOf } from "../topology/flow.ts";
import type { Operator, ResultHold, SourceSpec } from "../topology/operator.ts";
import type { InputChoice } from "./input-choice.ts";
import type { InputQueue } from "./input-queue.ts";
import { highestMark, type StreamTime, type TimeLimit, taskTime } from "./stream-time.ts";

const none = Number.POSITIVE_INFINITY;

/**
 * Names under which `publish` commits values along with the stream times. Unlike stream times, these can
 * fall, so readers take those with the highest version rather than the highest values.
 */
export const versionName = `${highestMark}:version`;
export const lagName = `${highestMark}:lag`;
export const timelessName = (topic: string): string => `${highestMark}:timeless:${topic}`;
export const holdName = ({ sink }: Operator): string => `${highestMark}:${sink!.name}`;

/** Names of checkpoints. See `InputChoice.heldBackMs` and operators/superseded-values.ts. */
export const nextName = (topic: string): string => `:next:${topic}`;
export const epochName = ":epoch";

export class Hold implements ResultHold {
  /** No pending result has a lower timestamp. */
  value = none;
  /** The stream time whose advance releases the results, if they wait for one. */
  time: StreamTime | null = null;
  readonly sources: readonly SourceSpec[];
  /** The async calls and caches that have records which are read, but have yet to reach the operator. */
  readonly earlier: readonly Hold[];
  readonly #oldest: (() => number)[] = [];

  constructor(sources: readonly SourceSpec[], earlier: readonly Hold[] = []) {
    this.sources = sources;
    this.earlier = earlier;
  }

  add(timestamp: number): void {
    if (timestamp < this.value) this.value = timestamp;
  }

  watch(oldest: () => number): void {
    this.#oldest.push(oldest);
    this.add(oldest());
  }

  refresh(): void {
    let value = none;
    for (const oldest of this.#oldest) value = Math.min(value, oldest());
    this.value = value;
  }
}

type Releasable = Pick<Hold, "value" | "time" | "sources" | "earlier">;
type HoldsDeps = Pick<InputChoice, "oldestOf" | "progressOf">;

/** A step towards letting stream times catch up: `time.reach(timestamp)`. */
export interface Advance {
  readonly time: StreamTime;
  readonly timestamp: number;
}

interface HeldLimit extends TimeLimit {
  readonly hold: Hold;
  /** True if it keeps the history of a versioned table for the records that wait in a lookup. */
  readonly isLookup?: boolean;
}

export class Holds {
  /** How far the timestamps that processors choose are behind those of their records. */
  lagMs: number;
  /** The highest timestamp that waits in downstream tasks. */
  wanted = -1;
  /** True if the task's own pending results come back to it through links, and so hold back its time. */
  readonly waitsForItself: boolean;
  readonly #operators: readonly Operator[];
  readonly #flow: Flow;
  readonly #deps: HoldsDeps;
  /** The holds of those operators and sources that limit a stream time. */
  readonly #holds = new Map<Operator | SourceSpec, Hold>();
  readonly #limits = new Map<string, readonly HeldLimit[]>();
  /** By the operator that writes a link, the holds in front of it. */
  readonly #outgoing = new Map<Operator, readonly Hold[]>();
  readonly #followers: { readonly hold: Releasable; readonly wanted: () => number }[] = [];
  #version: number;
  #isLagPublished = true;
  #published: string | null = null;
  #last: (Advance & { readonly allowed: number }) | null = null;

  constructor(
    operators: readonly Operator[],
    flow: Flow,
    committed: ReadonlyMap<string, number>,
    deps: HoldsDeps,
  ) {
    this.#operators = operators;
    this.#flow = flow;
    this.#deps = deps;
    this.waitsForItself = flow.waitsFor(sourcesOf(operators), operators);
    this.#version = Math.max(0, committed.get(versionName) ?? 0);
    this.lagMs = Math.max(0, committed.get(lagName) ?? 0);
    for (const name of new Set(operators.flatMap(({ times }) => Object.keys(times)))) this.#addLimits(name);
    const capped = sourcesOf(operators).filter((source) => flow.capped.has(source));
    this.#limits.set(
      taskTime,
      capped.map((source) => ({ hold: this.#ofSource(source), graceMs: 0 })),
    );
    for (const sink of operators.filter((operator) => flow.watched.has(operator))) {
      // Caches and async calls are empty at every commit.
      const delaying = reorderingBefore([sink]).filter(({ times }) => Object.keys(times).length > 0);
      this.#outgoing.set(
        sink,
        delaying.map((operator) => this.#ofOperator(operator)),
      );
    }
  }

  #addLimits(name: string): void {
    const users = this.#operators.filter(({ times }) => Object.hasOwn(times, name));
    const graceMs = Math.min(...users.map(({ times }) => times[name]!));
    const sources = sourcesOf(users);
    const { capped, delayed } = this.#flow;
    const limiting = sources.filter((each) => capped.has(each) || (delayed.has(each) && sources.length > 1));
    // Records cannot overtake async calls that keep their order: see async-order.ts. But they may have
    // overtaken its record earlier, while that was waiting for a table.
    const needsHold = (each: Operator): boolean =>
      each.delays !== "inOrder" ||
      reorderingBefore([each]).length > 0 ||
      sourcesOf([each]).some((source) => delayed.has(source));
    const delaying = Number.isFinite(graceMs) ? reorderingBefore(users).filter(needsHold) : [];
    const waiting = users.filter(
      ({ table, delays, stores }) =>
        table !== null && delays !== null && stores.some((each) => each.name === name && each.isVersioned),
    );
    const historyMs = Math.max(...users.map(({ times }) => times[name]!));
    this.#limits.set(name, [
      ...waiting.map((lookup) => ({ hold: this.#ofOperator(lookup), graceMs: historyMs, isLookup: true })),
      ...limiting.map((source) => ({ hold: this.#ofSource(source), graceMs: 0 })),
      ...delaying.map((operator) => ({ hold: this.#ofOperator(operator), graceMs })),
    ]);
  }

  #ofOperator(operator: Operator): Hold {
    if (!this.#holds.has(operator)) {
      const isTimed = Object.keys(operator.times).length > 0;
      // The sides of a join or cogroup share their time.
      const sides = isTimed
        ? this.#operators.filter(({ label, kind }) => label === operator.label && kind === operator.kind)
        : [operator];
      const upstream = isTimed ? [...allUpstream(sides.flatMap(({ inputs }) => inputs))] : [];
      const delaying = upstream.filter(
        (each) => !sides.includes(each) && (each.delays === "inOrder" || isCaching(each)),
      );
      const earlier = delaying.map((each) => this.#ofOperator(each));
      this.#holds.set(operator, new Hold(sourcesOf(sides), earlier));
    }
    return this.#holds.get(operator)!;
  }

  #ofSource(source: SourceSpec): Hold {
    if (!this.#holds.has(source)) {
      const hold = new Hold([source]);
      hold.watch(() => this.#deps.oldestOf(source));
      // The task has no queues yet.
      hold.add(-1);
      this.#holds.set(source, hold);
    }
    return this.#holds.get(source)!;
  }

  limitsOf(name: string): readonly TimeLimit[] {
    return this.#limits.get(name) ?? [];
  }

  /** See `TaskContext.hold`. */
  register(operator: Operator, oldest: () => number, time: StreamTime | null): Hold {
    const hold = this.#holds.get(operator);
    if (hold === undefined) return new Hold([]);
    hold.watch(oldest);
    hold.time ??= time;
    return hold;
  }

  /** See `TaskContext.holds`. The operators upstream have not started yet, and so still register. */
  follow(name: string, time: StreamTime, wanted: () => number): void {
    const users = this.#operators.filter(({ times }) => Object.hasOwn(times, name));
    const upstream = [...allUpstream(users.flatMap(({ inputs }) => inputs))];
    const delaying = upstream.filter((each) => each.delays !== null || isCaching(each));
    const holds = delaying.map((operator) => this.#ofOperator(operator));
    // The operator may never get a record of its own, so its time counts as started.
    time.highest = Math.max(0, time.highest);
    this.#followers.push({
      hold: { value: -1, time, sources: sourcesOf(users), earlier: holds },
      wanted,
    });
  }

  /** True if a hold can change with any record. Watermarks change only between two time slices. */
  get dependsOnRecords(): boolean {
    const { capped, inOrder } = this.#flow;
    return [...this.#holds.keys()].some((each) => "kind" in each || !capped.has(each) || inOrder.has(each));
  }

  /** The oldest pending result that will leave through this sink. */
  oldestBefore(sink: Operator): number {
    return Math.min(...(this.#outgoing.get(sink) ?? []).map(({ value }) => value));
  }

  /** True if downstream tasks may be waiting for pending results. */
  get isHoldingOthers(): boolean {
    return [...this.#outgoing.values()].flat().some(({ value }) => value < none);
  }

  /** Call it only while no work is pending, and again after each step, until it returns null. */
  nextAdvance(times: readonly (readonly [string, StreamTime])[]): Advance | null {
    if (this.#holds.size === 0 && this.#followers.length === 0) return null;
    for (const hold of this.#holds.values()) hold.refresh();
    const advance = this.#findAdvance(times);
    if (advance === null) return null;
    const { time, timestamp } = advance;
    const allowed = time.allowed(timestamp);
    // The same advance as last time means that it has failed, and that `onError` has given up on it.
    if (this.#last?.time === time && this.#last.timestamp === timestamp && this.#last.allowed === allowed)
      return null;
    this.#last = { time, timestamp, allowed };
    return advance;
  }

  #findAdvance(times: readonly (readonly [string, StreamTime])[]): Advance | null {
    for (const [, time] of times) if (time.allowed(-1) > time.value) return { time, timestamp: -1 };
    for (const [name, time] of times) {
      if (time.highest === time.value) continue;
      const limits = this.#limits.get(name) ?? [];
      for (const { hold, graceMs, isLookup = false } of limits) {
        if (!isLookup && !time.followsClock) continue;
        // A lookup must not pass updates that can still reach its table.
        const others = isLookup ? limits.filter((each) => each.isLookup !== true) : [];
        const reached = Math.min(time.highest, ...others.map((each) => each.hold.value + each.graceMs));
        const advance = this.#release(hold, reached - graceMs);
        if (advance !== null) return advance;
      }
    }
    for (const { hold, wanted } of this.#followers) {
      const advance = this.#release(hold, wanted());
      if (advance !== null) return advance;
    }
    for (const [sink, holds] of this.#outgoing) {
      for (const hold of holds) {
        const advance = this.#release(hold, this.wanted - this.#flow.watched.get(sink)!);
        if (advance !== null) return advance;
      }
    }
    return null;
  }

  /**
   * An operator that gets no more records would never close its last window, and so would hold back the
   * others for ever. Its stream time therefore advances towards `wanted`, as far as its own sources have been
   * read.
   */
  #release({ value, time, sources, earlier }: Releasable, wanted: number): Advance | null {
    if (time === null || value >= wanted || time.highest >= wanted) return null;
    let timestamp = Math.min(wanted, ...earlier.map((hold) => hold.value));
    for (const source of sources) timestamp = Math.min(timestamp, this.#deps.progressOf(source) - this.lagMs);
    return timestamp > time.highest ? { time, timestamp } : null;
  }

  /**
   * A processor has forwarded a record with a timestamp `lagMs` before that of its input. The published lag
   * is the highest in the last commit interval in which a processor forwarded anything.
   */
  retimed(lagMs: number): void {
    this.lagMs = this.#isLagPublished ? lagMs : Math.max(this.lagMs, lagMs);
    this.#isLagPublished = false;
  }

  /** Adds what downstream tasks need to know to the times of a commit. */
  publish(times: Map<string, number>, queues: readonly InputQueue[]): void {
    this.#isLagPublished = true;
    if (this.#outgoing.size === 0) return;
    const published = new Map<string, number>(this.lagMs > 0 ? [[lagName, this.lagMs]] : []);
    for (const sink of this.#outgoing.keys()) {
      const oldest = Math.max(-1, this.oldestBefore(sink));
      if (oldest < (published.get(holdName(sink)) ?? none)) published.set(holdName(sink), oldest);
    }
    for (const { topic, timelessFrom } of queues)
      if (timelessFrom >= 0) published.set(timelessName(topic), timelessFrom);
    const text = JSON.stringify([...published]);
    if (text !== this.#published) this.#version++;
    this.#published = text;
    for (const [name, value] of published) times.set(name, value);
    times.set(versionName, this.#version);
  }
}
