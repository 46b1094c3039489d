// core: joins two tables where a value of the left one has the key of an entry in the right one. The two
// entries are usually in different partitions. So each left entry subscribes to its right entry: the task of
// the right one answers at once, and again whenever that entry changes. An answer has the version of the left
// entry that it was meant for. If the left entry has another one by then, another answer is on its way, and
// this one is dropped.
import type { Entry } from "../state/entry.ts";
import type { EntryStore } from "../state/entry-store.ts";
import type { StoreSpec } from "../state/store-spec.ts";
import type { AnyCodec, Operator, OutputTopic, RepartitionSpec, TaskContext } from "../topology/operator.ts";
import type { OperatorDefinition } from "../topology/topology.ts";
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

interface JoinedEntries {
  readonly operator: Operator;
  readonly view: OpenView;
  readonly stores: readonly StoreSpec[];
  readonly key: AnyCodec;
  readonly value: AnyCodec;
}

export interface ForeignKeyJoin {
  readonly label: string;
  readonly left: JoinedEntries;
  readonly right: JoinedEntries;
  /** Left entries without a right one have a result. */
  readonly keepsUnmatched: boolean;
  readonly foreignKey: (value: never, key: never) => unknown;
  readonly combine: (left: never, right: never, key: never) => unknown;
  /** From the left entries to the right ones, and back. */
  readonly subscriptions: RepartitionSpec;
  readonly answers: RepartitionSpec;
  readonly subscribers: StoreSpec;
  readonly results: StoreSpec;
}

type Three = (a: unknown, b: unknown, c: unknown) => unknown;

function outputOf(spec: RepartitionSpec): OutputTopic {
  return { name: topicNameOf(spec), isInternal: true };
}

/** Sets the result of a left entry. */
type SetResult = (key: unknown, left: unknown, right: unknown, timestamp: number) => void;

function resultsOf(task: TaskContext, join: ForeignKeyJoin, emit: EmitChange): SetResult {
  const results = task.tableStore(join.results);
  const combine = userFunction(join.label, join.combine as Three);
  return (key, left, right, timestamp) => {
    const hasResult = left !== null && (right !== null || join.keepsUnmatched);
    const result = hasResult ? (combine(left, right, key) ?? null) : null;
    const entry = results.find(key);
    const before = entry.value;
    if (result === null && before === null) return;
    results.set(entry, result, timestamp);
    emit(entry, before);
  };
}

/** Takes the changes of the left table. */
export function subscribeOperator(join: ForeignKeyJoin): OperatorDefinition {
  const { left, right, label, subscriptions } = join;
  return {
    kind: "foreign key join",
    label,
    inputs: [left.operator],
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
export function answeredOperator(input: Operator, join: ForeignKeyJoin): OperatorDefinition {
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
        const entry = read(key, Number.POSITIVE_INFINITY);
        if (entry === null || versionOf(left.value.encode(entry.value)!) !== version) return;
        setResult(key, entry.value, right, Math.max(timestamp, entry.timestamp));
      };
    },
  };
}

/** Who wants to know about the entries of the right table, by their keys. */
class Subscribers {
  readonly #task: TaskContext;
  readonly #store: EntryStore;
  readonly #byKey = new Map<string, Map<string, Entry>>();

  constructor(task: TaskContext, store: EntryStore) {
    this.#task = task;
    this.#store = store;
    for (const entry of store.takeLoaded()) this.#insert(entry);
  }

  of(foreignKey: Uint8Array): Iterable<Entry> {
    return this.#byKey.get(idOf(foreignKey))?.values() ?? [];
  }

  set(key: SubscriberKey, subscription: ForeignKeySubscription, timestamp: number): void {
    const known = this.#byKey.get(idOf(key.foreignKey))?.get(idOf(key.leftKey));
    const entry = known ?? this.#store.create(key, 0, 0);
    if (subscription.version === null) {
      if (known === undefined) return;
      this.#remove(entry);
      this.#task.onFailure(() => this.#insert(entry));
    } else if (known === undefined) {
      this.#insert(entry);
      this.#task.onFailure(() => this.#remove(entry));
    }
    this.#store.set(entry, subscription.version === null ? null : subscription, timestamp);
  }

  #insert(entry: Entry): void {
    const { foreignKey, leftKey } = entry.key as SubscriberKey;
    const id = idOf(foreignKey);
    const entries = this.#byKey.get(id);
    if (entries === undefined) this.#byKey.set(id, new Map([[idOf(leftKey), entry]]));
    else entries.set(idOf(leftKey), entry);
  }

  #remove(entry: Entry): void {
    const { foreignKey, leftKey } = entry.key as SubscriberKey;
    const entries = this.#byKey.get(idOf(foreignKey));
    entries?.delete(idOf(leftKey));
    if (entries?.size === 0) this.#byKey.delete(idOf(foreignKey));
  }
}

function idOf(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString("latin1");
}

/** Writes answers to the partition of the left entry. */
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
  return task.shared(subscribers, () => new Subscribers(task, task.entryStore(subscribers)));
}

/** Takes subscriptions, beside the right table. */
export function subscribedOperator(input: Operator, join: ForeignKeyJoin): OperatorDefinition {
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
        const entry = read(key, Number.POSITIVE_INFINITY);
        answer(subscription, entry?.value ?? null, Math.max(timestamp, entry?.timestamp ?? -1));
      };
    },
  };
}

/** Takes the changes of the right table. */
export function answerOperator(join: ForeignKeyJoin): OperatorDefinition {
  const { right, answers, label } = join;
  return {
    kind: "answers",
    label,
    inputs: [right.operator],
    stores: [join.subscribers],
    sink: { name: topicNameOf(answers), repartition: answers },
    start: (task) => {
      const subscribers = subscribersOf(task, join);
      const answer = answerWriter(task, join);
      return (key, value, timestamp) => {
        for (const entry of subscribers.of(right.key.encode(key)!))
          answer(entry.value as ForeignKeySubscription, value, timestamp);
      };
    },
  };
}
