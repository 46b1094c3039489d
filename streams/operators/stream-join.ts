// core: joins two streams: records with the same key whose times are near enough. Each record first meets
// those of the other side that are there, and then waits for later ones.
//
// A left or outer join also gives records that meet nobody, once their time is over: nothing can come any
// more that they could meet. Those with a match are marked, and are not given again.

import type { Entry } from "../state/entry.ts";
import type { StoreSpec } from "../state/store-spec.ts";
import type { AnyCodec, Operator, Receive, TaskContext } from "../topology/operator.ts";
import type { OperatorDefinition } from "../topology/topology.ts";
import { EntriesByKey, EntriesByTime } from "./entries-by-key.ts";
import type { JoinKind } from "./table-join.ts";
import { userFunction } from "./user-function.ts";

export interface StreamJoinSpec {
  readonly label: string;
  readonly kind: JoinKind;
  /** The right record may be so much older than the left one, or younger. */
  readonly beforeMs: number;
  readonly afterMs: number;
  readonly graceMs: number;
  readonly left: StoreSpec;
  readonly right: StoreSpec;
  readonly combine: (left: never, right: never, key: never) => unknown;
}

/** A record that waits. */
interface Waiting {
  readonly value: unknown;
  /** It has met another one, or need not. */
  readonly isMatched: boolean;
}

export function waitingCodec(values: AnyCodec): AnyCodec {
  return {
    name: values.name,
    encode: (given) => {
      const { value, isMatched } = given as Waiting;
      return Buffer.concat([Uint8Array.of(isMatched ? 1 : 0), values.encode(value)!]);
    },
    decode: (bytes) => ({ isMatched: bytes![0] === 1, value: values.decode(bytes!.subarray(1)) }),
  };
}

/** The operators of both sides. Their results are one stream. */
export function streamJoinOperators(
  left: Operator,
  right: Operator,
  options: StreamJoinSpec,
): OperatorDefinition[] {
  const sideOf = (input: Operator, isLeft: boolean): OperatorDefinition => {
    const definition: OperatorDefinition = {
      kind: `${options.kind} join`,
      label: options.label,
      inputs: [input],
      stores: [options.left, options.right],
      needsSamePartitions: true,
      start: (task, next) => {
        const join = task.shared(options, () => new StreamJoin(task, options, next));
        return join.sideOf(isLeft, definition);
      },
    };
    return definition;
  };
  return [sideOf(left, true), sideOf(right, false)];
}

class StreamJoin {
  readonly #task: TaskContext;
  readonly #options: StreamJoinSpec;
  readonly #next: Receive;
  readonly #combine: (left: unknown, right: unknown, key: unknown) => unknown;
  readonly #left: EntriesByKey;
  readonly #right: EntriesByKey;
  /** Records without a match, by the time when they may leave alone. */
  readonly #unmatched: { readonly left: EntriesByTime; readonly right: EntriesByTime };
  readonly #time: { value: number; reach(timestamp: number): void };
  #number = 0;

  constructor(task: TaskContext, options: StreamJoinSpec, next: Receive) {
    const { left, right, label, combine } = options;
    this.#task = task;
    this.#options = options;
    this.#next = next;
    this.#combine = userFunction(label, combine as (left: unknown, right: unknown, key: unknown) => unknown);
    const byTime = (spec: StoreSpec): EntriesByTime => new EntriesByTime(task, spec, ({ from }) => from);
    this.#left = new EntriesByKey(task, task.entryStore(left), ({ from }) => from);
    this.#right = new EntriesByKey(task, task.entryStore(right), ({ from }) => from);
    this.#unmatched = { left: byTime(left), right: byTime(right) };
    this.#time = task.time(label);
    for (const [entries, unmatched] of [
      [this.#left, this.#unmatched.left],
      [this.#right, this.#unmatched.right],
    ] as const) {
      for (const entry of entries.all()) {
        this.#number = Math.max(this.#number, entry.to);
        if (!(entry.value as Waiting).isMatched) unmatched.push(entry);
      }
    }
  }

  sideOf(isLeft: boolean, operator: OperatorDefinition): Receive {
    const { kind, beforeMs, afterMs } = this.#options;
    const [own, other] = isLeft ? [this.#left, this.#right] : [this.#right, this.#left];
    const mayBeAlone = kind === "outer" || (kind === "left" && isLeft);
    const [oldest, youngest] = isLeft ? [beforeMs, afterMs] : [afterMs, beforeMs];
    return (key, value, timestamp) => {
      if (value === null || value === undefined) return this.#task.drop(operator, "no value");
      if (key === null || key === undefined) {
        if (!mayBeAlone) return this.#task.drop(operator, "no key");
        this.#give(null, value, null, timestamp, isLeft);
        return;
      }
      this.#time.reach(timestamp);
      if (kind !== "inner" && timestamp === this.#time.value)
        this.#emitUnmatched(isLeft ? afterMs : beforeMs);
      this.#forget();
      let isMatched = false;
      for (const entry of other.of(key)) {
        if (entry.from < timestamp - oldest || entry.from > timestamp + youngest) continue;
        isMatched = true;
        const partner = entry.value as Waiting;
        if (!partner.isMatched) other.store.set(entry, { ...partner, isMatched: true }, entry.timestamp);
        this.#give(key, value, partner.value, Math.max(timestamp, entry.from), isLeft);
      }
      this.#number = (this.#number + 1) % 2 ** 31;
      const entry = own.store.create(key, timestamp, this.#number);
      own.add(entry, { value, isMatched: isMatched || !mayBeAlone }, timestamp);
      if (mayBeAlone && !isMatched) this.#unmatched[isLeft ? "left" : "right"].push(entry);
    };
  }

  #give(key: unknown, own: unknown, partner: unknown, timestamp: number, isLeft: boolean): void {
    const result = isLeft ? this.#combine(own, partner, key) : this.#combine(partner, own, key);
    this.#next(key, result, timestamp);
  }

  /**
   * Records whose time is over: by time, those of the right side first. As in Kafka, a record looks for them
   * only when the oldest one is further back than its own side reaches (`reachMs`).
   */
  #emitUnmatched(reachMs: number): void {
    const { beforeMs, afterMs, graceMs } = this.#options;
    const { left, right } = this.#unmatched;
    const now = this.#time.value;
    if (Math.min(left.firstTime, right.firstTime) + reachMs + graceMs >= now) return;
    const isAlone = (entry: Entry): boolean => !(entry.value as Waiting).isMatched;
    const over = [
      ...right.takeBefore(now - beforeMs - graceMs).map((entry) => ({ entry, isLeft: false })),
      ...left.takeBefore(now - afterMs - graceMs).map((entry) => ({ entry, isLeft: true })),
    ].filter(({ entry }) => isAlone(entry));
    over.sort((one, other) => one.entry.from - other.entry.from);
    for (const { entry, isLeft } of over) {
      const waiting = entry.value as Waiting;
      const store = isLeft ? this.#left.store : this.#right.store;
      store.set(entry, { ...waiting, isMatched: true }, entry.timestamp);
      this.#give(entry.key, waiting.value, null, entry.from, isLeft);
    }
  }

  /** Records that nothing can meet any more. */
  #forget(): void {
    const { beforeMs, afterMs, graceMs } = this.#options;
    const before = this.#time.value - beforeMs - afterMs - graceMs;
    for (const entries of [this.#left, this.#right])
      if (entries.takeBefore(before).length > 0) entries.store.expire(before);
  }
}
