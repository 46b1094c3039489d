// core: joins two streams: records with the same key whose times are near enough. Each record first meets
// those of the other side that are there, and then waits for later ones.
//
// A left or outer join also gives records that meet nobody, once their time is over: nothing can come any
// more that they could meet. Those with a match are marked, and are not given again.

import type { Row } from "../state/row.ts";
import type { StoreSpec } from "../state/store-spec.ts";
import type { AnyCodec, Receive, Step, TaskContext } from "../topology/step.ts";
import type { StepDefinition } from "../topology/topology.ts";
import { RowsByKey, RowsByTime } from "./rows-by-key.ts";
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

/** The steps of both sides. Their results are one stream. */
export function streamJoinSteps(left: Step, right: Step, options: StreamJoinSpec): StepDefinition[] {
  const sideOf = (input: Step, isLeft: boolean): StepDefinition => {
    const definition: StepDefinition = {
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
  readonly #left: RowsByKey;
  readonly #right: RowsByKey;
  /** Records without a match, by the time when they may leave alone. */
  readonly #lonely: { readonly left: RowsByTime; readonly right: RowsByTime };
  readonly #time: { value: number; reach(timestamp: number): void };
  #number = 0;

  constructor(task: TaskContext, options: StreamJoinSpec, next: Receive) {
    const { left, right, label, combine } = options;
    this.#task = task;
    this.#options = options;
    this.#next = next;
    this.#combine = userFunction(label, combine as (left: unknown, right: unknown, key: unknown) => unknown);
    const byTime = (spec: StoreSpec): RowsByTime => new RowsByTime(task, spec, ({ from }) => from);
    this.#left = new RowsByKey(task, task.rowStore(left), ({ from }) => from);
    this.#right = new RowsByKey(task, task.rowStore(right), ({ from }) => from);
    this.#lonely = { left: byTime(left), right: byTime(right) };
    this.#time = task.time(label);
    for (const [rows, lonely] of [
      [this.#left, this.#lonely.left],
      [this.#right, this.#lonely.right],
    ] as const) {
      for (const row of rows.all()) {
        this.#number = Math.max(this.#number, row.to);
        if (!(row.value as Waiting).isMatched) lonely.push(row);
      }
    }
  }

  sideOf(isLeft: boolean, step: StepDefinition): Receive {
    const { kind, beforeMs, afterMs } = this.#options;
    const [own, other] = isLeft ? [this.#left, this.#right] : [this.#right, this.#left];
    const mayBeAlone = kind === "outer" || (kind === "left" && isLeft);
    const [oldest, youngest] = isLeft ? [beforeMs, afterMs] : [afterMs, beforeMs];
    return (key, value, timestamp) => {
      if (value === null || value === undefined) return this.#task.drop(step, "no value");
      if (key === null || key === undefined) {
        if (!mayBeAlone) return this.#task.drop(step, "no key");
        this.#give(null, value, null, timestamp, isLeft);
        return;
      }
      this.#time.reach(timestamp);
      if (kind !== "inner" && timestamp === this.#time.value) this.#giveLonely(isLeft ? afterMs : beforeMs);
      this.#forget();
      let isMatched = false;
      for (const row of other.of(key)) {
        if (row.from < timestamp - oldest || row.from > timestamp + youngest) continue;
        isMatched = true;
        const partner = row.value as Waiting;
        if (!partner.isMatched) other.store.set(row, { ...partner, isMatched: true }, row.timestamp);
        this.#give(key, value, partner.value, Math.max(timestamp, row.from), isLeft);
      }
      this.#number = (this.#number + 1) % 2 ** 31;
      const row = own.store.create(key, timestamp, this.#number);
      own.add(row, { value, isMatched: isMatched || !mayBeAlone }, timestamp);
      if (mayBeAlone && !isMatched) this.#lonely[isLeft ? "left" : "right"].push(row);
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
  #giveLonely(reachMs: number): void {
    const { beforeMs, afterMs, graceMs } = this.#options;
    const { left, right } = this.#lonely;
    const now = this.#time.value;
    if (Math.min(left.firstTime, right.firstTime) + reachMs + graceMs >= now) return;
    const isAlone = (row: Row): boolean => !(row.value as Waiting).isMatched;
    const over = [
      ...right.takeBefore(now - beforeMs - graceMs).map((row) => ({ row, isLeft: false })),
      ...left.takeBefore(now - afterMs - graceMs).map((row) => ({ row, isLeft: true })),
    ].filter(({ row }) => isAlone(row));
    over.sort((one, other) => one.row.from - other.row.from);
    for (const { row, isLeft } of over) {
      const waiting = row.value as Waiting;
      const store = isLeft ? this.#left.store : this.#right.store;
      store.set(row, { ...waiting, isMatched: true }, row.timestamp);
      this.#give(row.key, waiting.value, null, row.from, isLeft);
    }
  }

  /** Records that nothing can meet any more. */
  #forget(): void {
    const { beforeMs, afterMs, graceMs } = this.#options;
    const before = this.#time.value - beforeMs - afterMs - graceMs;
    for (const rows of [this.#left, this.#right])
      if (rows.takeBefore(before).length > 0) rows.store.expire(before);
  }
}
