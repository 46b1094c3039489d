// core: joins two tables where a value of the left one has the key of a row in the right one. The two rows
// are usually in different partitions. So each left row subscribes to its right row: the task of the right
// one answers at once, and again whenever that row changes. An answer has the version of the left row that it
// was meant for. If the left row has another one by then, another answer is on its way, and this one is
// dropped.
import type { Row } from "../state/row.ts";
import type { RowStore } from "../state/row-store.ts";
import type { StoreSpec } from "../state/store-spec.ts";
import type { AnyCodec, OutputTopic, RepartitionSpec, Step, TaskContext } from "../topology/step.ts";
import type { StepDefinition } from "../topology/topology.ts";
import {
  type Answer,
  answerCodec,
  type ForeignKeySubscription,
  type SubscriberKey,
  subscriptionCodec,
  versionOf,
} from "./foreign-key-codecs.ts";
import { topicNameOf } from "./repartition.ts";
import { encoderOf } from "./stateless.ts";
import { type EmitChange, tableResults } from "./table-results.ts";
import type { OpenView } from "./table-view.ts";
import { userFunction } from "./user-function.ts";

interface JoinedRows {
  readonly step: Step;
  readonly view: OpenView;
  readonly stores: readonly StoreSpec[];
  readonly key: AnyCodec;
  readonly value: AnyCodec;
}

export interface ForeignKeyJoin {
  readonly label: string;
  readonly left: JoinedRows;
  readonly right: JoinedRows;
  /** Left rows without a right one have a result. */
  readonly keepsLonely: boolean;
  readonly foreignKey: (value: never, key: never) => unknown;
  readonly combine: (left: never, right: never, key: never) => unknown;
  /** From the left rows to the right ones, and back. */
  readonly subscriptions: RepartitionSpec;
  readonly answers: RepartitionSpec;
  readonly subscribers: StoreSpec;
  readonly results: StoreSpec;
}

type Three = (a: unknown, b: unknown, c: unknown) => unknown;

function outputOf(spec: RepartitionSpec): OutputTopic {
  return { name: topicNameOf(spec), isInternal: true };
}

/** Sets the result of a left row. */
type SetResult = (key: unknown, left: unknown, right: unknown, timestamp: number) => void;

function resultsOf(task: TaskContext, join: ForeignKeyJoin, emit: EmitChange): SetResult {
  const results = task.tableStore(join.results);
  const combine = userFunction(join.label, join.combine as Three);
  return (key, left, right, timestamp) => {
    const hasResult = left !== null && (right !== null || join.keepsLonely);
    const result = hasResult ? (combine(left, right, key) ?? null) : null;
    const row = results.find(key);
    const before = row.value;
    if (result === null && before === null) return;
    results.set(row, result, timestamp);
    emit(row, before);
  };
}

/** Takes the changes of the left table. */
export function subscribeStep(join: ForeignKeyJoin): StepDefinition {
  const { left, right, label, subscriptions } = join;
  return {
    kind: "foreign key join",
    label,
    inputs: [left.step],
    stores: [...left.stores, join.results],
    sink: { name: topicNameOf(subscriptions), repartition: subscriptions },
    start: (task, next) => {
      const setResult = resultsOf(
        task,
        join,
        task.shared(join, () => tableResults(task, next)),
      );
      const choose = userFunction(label, join.foreignKey as unknown as Three);
      const write = task.writer(outputOf(subscriptions));
      const encode = encoderOf(label, right.key, subscriptionCodec);
      const foreignKeyOf = (value: unknown, key: unknown): unknown =>
        value === null || value === undefined ? null : (choose(value, key, null) ?? null);
      const isSame = (one: unknown, other: unknown): boolean =>
        one === other || Buffer.compare(right.key.encode(one)!, right.key.encode(other)!) === 0;
      return (key, value, timestamp, old) => {
        const before = foreignKeyOf(old, key);
        const now = foreignKeyOf(value, key);
        const subscriber = { leftKey: left.key.encode(key)!, leftPartition: task.partition };
        const send = (foreignKey: unknown, version: bigint | null): void => {
          const subscription: ForeignKeySubscription = { ...subscriber, version };
          write(encode(foreignKey, subscription, timestamp, task.record));
        };
        if (before !== null && (now === null || !isSame(before, now))) send(before, null);
        if (now !== null) send(now, versionOf(left.value.encode(value)!));
        else setResult(key, value, null, timestamp);
      };
    },
  };
}

/** Takes the answers of the right table. */
export function answeredStep(input: Step, join: ForeignKeyJoin): StepDefinition {
  const { left } = join;
  return {
    kind: "foreign key join",
    label: join.label,
    inputs: [input],
    stores: [...left.stores, join.results],
    start: (task, next) => {
      const setResult = resultsOf(
        task,
        join,
        task.shared(join, () => tableResults(task, next)),
      );
      const read = left.view(task, "current");
      return (key, given, timestamp) => {
        const { version, right } = given as Answer;
        const row = read(key, Number.POSITIVE_INFINITY);
        if (row === null || versionOf(left.value.encode(row.value)!) !== version) return;
        setResult(key, row.value, right, Math.max(timestamp, row.timestamp));
      };
    },
  };
}

/** Who wants to know about the rows of the right table, by their keys. */
class Subscribers {
  readonly #task: TaskContext;
  readonly #store: RowStore;
  readonly #byKey = new Map<string, Map<string, Row>>();

  constructor(task: TaskContext, store: RowStore) {
    this.#task = task;
    this.#store = store;
    for (const row of store.takeLoaded()) this.#insert(row);
  }

  of(foreignKey: Uint8Array): Iterable<Row> {
    return this.#byKey.get(idOf(foreignKey))?.values() ?? [];
  }

  set(key: SubscriberKey, subscription: ForeignKeySubscription, timestamp: number): void {
    const known = this.#byKey.get(idOf(key.foreignKey))?.get(idOf(key.leftKey));
    const row = known ?? this.#store.create(key, 0, 0);
    if (subscription.version === null) {
      if (known === undefined) return;
      this.#remove(row);
      this.#task.onFailure(() => this.#insert(row));
    } else if (known === undefined) {
      this.#insert(row);
      this.#task.onFailure(() => this.#remove(row));
    }
    this.#store.set(row, subscription.version === null ? null : subscription, timestamp);
  }

  #insert(row: Row): void {
    const { foreignKey, leftKey } = row.key as SubscriberKey;
    const id = idOf(foreignKey);
    const rows = this.#byKey.get(id);
    if (rows === undefined) this.#byKey.set(id, new Map([[idOf(leftKey), row]]));
    else rows.set(idOf(leftKey), row);
  }

  #remove(row: Row): void {
    const { foreignKey, leftKey } = row.key as SubscriberKey;
    const rows = this.#byKey.get(idOf(foreignKey));
    rows?.delete(idOf(leftKey));
    if (rows?.size === 0) this.#byKey.delete(idOf(foreignKey));
  }
}

function idOf(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString("latin1");
}

/** Writes answers to the partition of the left row. */
function answerWriter(task: TaskContext, join: ForeignKeyJoin) {
  const write = task.writer(outputOf(join.answers));
  const codec = answerCodec(join.right.value);
  return (
    { leftKey, leftPartition, version }: ForeignKeySubscription,
    right: unknown,
    timestamp: number,
  ): void => {
    const value = codec.encode({ version: version!, right } satisfies Answer);
    write({ key: leftKey, value, timestamp, partition: leftPartition });
  };
}

function subscribersOf(task: TaskContext, { subscribers }: ForeignKeyJoin): Subscribers {
  return task.shared(subscribers, () => new Subscribers(task, task.rowStore(subscribers)));
}

/** Takes subscriptions, beside the right table. */
export function subscribedStep(input: Step, join: ForeignKeyJoin): StepDefinition {
  const { right, answers, label } = join;
  return {
    kind: "subscriptions",
    label,
    inputs: [input],
    stores: [...right.stores, join.subscribers],
    sink: { name: topicNameOf(answers), repartition: answers },
    start: (task) => {
      const subscribers = subscribersOf(task, join);
      const answer = answerWriter(task, join);
      const read = right.view(task, "told");
      return (key, given, timestamp) => {
        const subscription = given as ForeignKeySubscription;
        const foreignKey = right.key.encode(key)!;
        subscribers.set({ foreignKey, leftKey: subscription.leftKey }, subscription, timestamp);
        if (subscription.version === null) return;
        const row = read(key, Number.POSITIVE_INFINITY);
        answer(subscription, row?.value ?? null, Math.max(timestamp, row?.timestamp ?? -1));
      };
    },
  };
}

/** Takes the changes of the right table. */
export function answerStep(join: ForeignKeyJoin): StepDefinition {
  const { right, answers, label } = join;
  return {
    kind: "answers",
    label,
    inputs: [right.step],
    stores: [join.subscribers],
    sink: { name: topicNameOf(answers), repartition: answers },
    start: (task) => {
      const subscribers = subscribersOf(task, join);
      const answer = answerWriter(task, join);
      return (key, value, timestamp) => {
        for (const row of subscribers.of(right.key.encode(key)!))
          answer(row.value as ForeignKeySubscription, value, timestamp);
      };
    },
  };
}
