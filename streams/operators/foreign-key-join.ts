// core: joins two tables where the left value contains the key of the right entry. The two are usually in
// different partitions, so each left entry subscribes to its right one, whose task responds at once and again
// after each update. A response carries a hash of the left value that it was meant for. If that value has
// changed since, a newer response is on its way, and this one is discarded, unless lookups wait for the
// join (superseded-values.ts).
import { schemaCodecOf } from "../schemas/schema-codecs.ts";
import type { StoreSpec } from "../state/store-spec.ts";
import { copyBytes, copyValue } from "../task/copy-value.ts";
import type { RecordHeader } from "../task/record-view.ts";
import {
  type AnyCodec,
  type Operator,
  type OutputTopic,
  outOfOrder,
  type Receive,
  type RepartitionSpec,
  type TaskContext,
} from "../topology/operator.ts";
import type { OperatorDefinition } from "../topology/topology.ts";
import {
  type ForeignKeyResponse,
  type ForeignKeySubscription,
  responseCodec,
  subscriptionCodec,
  versionOf,
} from "./foreign-key-codecs.ts";
import { topicNameOf } from "./repartition.ts";
import { hasSameKey, internalEncoderOf } from "./sink.ts";
import { Subscribers } from "./subscribers.ts";
import { SupersededValues } from "./superseded-values.ts";
import { TableUpdates } from "./table-updates.ts";
import type { OpenView } from "./table-view.ts";
import { tableFunction } from "./user-function.ts";

interface JoinedTable {
  readonly operator: Operator;
  readonly view: OpenView;
  readonly stores: readonly StoreSpec[];
  readonly key: AnyCodec;
  readonly value: AnyCodec;
}

export interface ForeignKeyJoin {
  readonly label: string;
  readonly left: JoinedTable;
  readonly right: JoinedTable;
  /** True for a left join. */
  readonly keepsUnmatched: boolean;
  readonly foreignKey: (value: never, key: never) => unknown;
  readonly combine: (left: never, right: never, key: never) => unknown;
  /** From the left table to the right one, and back. */
  readonly subscriptions: RepartitionSpec;
  readonly responses: RepartitionSpec;
  readonly subscribers: StoreSpec;
  readonly results: StoreSpec;
}

function outputOf(spec: RepartitionSpec): OutputTopic {
  return { name: topicNameOf(spec), isInternal: true };
}

/**
 * Returns the hash that ties a response to a left value. With schemas it covers only the foreign key: stored
 * subscriptions outlive the program's schema, and a new one changes the bytes of every value.
 */
function versionerOf(
  task: TaskContext,
  join: ForeignKeyJoin,
): (value: unknown, key: unknown) => bigint | null {
  const { left, right, label } = join;
  if (![left, ...left.stores].some(({ value }) => schemaCodecOf(value) !== null))
    return (value) => versionOf(left.value.encode(value)!);
  const foreignKeyOf = tableFunction(label, join.foreignKey);
  const rightKey = task.codecs.internal(right.key, "key");
  return (value, key) => {
    const foreignKey = foreignKeyOf(copyValue(value), copyValue(key));
    return foreignKey === null ? null : versionOf(rightKey.encode(foreignKey)!);
  };
}

/**
 * The responses to an update of a right entry have this header, with a hash of its key. They carry the
 * versions of stored subscriptions, which no longer match once a new version of the program reads the same
 * left values differently, for example with another schema.
 */
const foreignKeyHeader = "ottla-foreign-key";

function hashBytesOf(foreignKey: Uint8Array): Buffer {
  const bytes = Buffer.alloc(8);
  bytes.writeBigUInt64BE(versionOf(foreignKey));
  return bytes;
}

/** Returns whether the current response is an update of the right entry that a left value refers to. */
function updateCheckOf(task: TaskContext, join: ForeignKeyJoin): (value: unknown, key: unknown) => boolean {
  const foreignKeyOf = tableFunction(join.label, join.foreignKey);
  const rightKey = task.codecs.internal(join.right.key, "key");
  return (value, key) => {
    const hash = task.record.headers.find((header) => header.key === foreignKeyHeader)?.value ?? null;
    const foreignKey = hash === null ? null : foreignKeyOf(copyValue(value), copyValue(key));
    return foreignKey !== null && hashBytesOf(rightKey.encode(foreignKey)!).equals(hash!);
  };
}

/** Sets the result for a left entry. */
type SetResult = (key: unknown, left: unknown, right: unknown, timestamp: number) => void;

function updatesOf(task: TaskContext, join: ForeignKeyJoin, next: Receive): TableUpdates {
  return task.shared(join, () => new TableUpdates(task, next, null, true));
}

function supersededOf(task: TaskContext, { responses }: ForeignKeyJoin): SupersededValues | null {
  return task.isAwaited ? task.shared(responses, () => new SupersededValues(task)) : null;
}

function resultsOf(task: TaskContext, join: ForeignKeyJoin, next: Receive): SetResult {
  const results = task.tableStore(join.results);
  const updates = updatesOf(task, join, next);
  const combine = tableFunction(join.label, join.combine);
  return (key, left, right, timestamp) => {
    const entry = results.find(key);
    const before = entry.stored;
    if (before !== null || task.isReplaying) results.set(entry, null, timestamp);
    if (left !== null && (right !== null || join.keepsUnmatched)) {
      task.tolerate("new", () => {
        const result = combine(left, right, key);
        if (result !== null) results.set(entry, result, timestamp);
      });
    }
    // Before a crash, responses and updates of the left table may have arrived in another order.
    if (entry.stored !== null || before !== null || task.isReplaying) updates.changed(entry, before);
  };
}

/** Receives the updates of the left table. */
export function subscribeOperator(join: ForeignKeyJoin): OperatorDefinition {
  const { left, right, label, subscriptions } = join;
  return {
    kind: "foreign key join",
    label,
    inputs: [left.operator],
    tableFunctions: [join.foreignKey, join.combine],
    stores: [...left.stores, join.results],
    sink: { name: topicNameOf(subscriptions), repartition: subscriptions },
    start: (task, next) => {
      const setResult = resultsOf(task, join, next);
      const foreignKeyOf = tableFunction(label, join.foreignKey);
      const write = task.writer(outputOf(subscriptions));
      const encode = internalEncoderOf(task, label, right.key, subscriptionCodec);
      const leftKey = task.codecs.internal(left.key, "key");
      const versionFor = versionerOf(task, join);
      const superseded = supersededOf(task, join);
      return (key, value, timestamp, old = null) => {
        if (old === outOfOrder) return;
        const subscriber = { leftKey: leftKey.encode(key)!, leftPartition: task.partition };
        const recordOf = (of: unknown, isEnd: boolean) => {
          const foreignKey = of === null ? null : foreignKeyOf(of, key);
          if (foreignKey === null) return null;
          const version = isEnd ? null : versionFor(of, key);
          return encode(foreignKey, { ...subscriber, version }, timestamp, task.record);
        };
        const end = task.tolerate("earlier", () => recordOf(old, true));
        // Wrapped to distinguish a value without a foreign key from one for which the function threw.
        const found = task.tolerate("new", () => ({ start: recordOf(value, false) }));
        const start = found?.start ?? null;
        if (end !== null && (start === null || !hasSameKey(end, start))) write(end);
        if (start === null) {
          superseded?.delete(subscriber.leftKey);
          return setResult(key, found === null ? null : value, null, timestamp);
        }
        write(start);
        if (end !== null) superseded?.add(subscriber.leftKey, versionFor(old, key), old);
      };
    },
  };
}

/** Receives the responses of the right table. */
export function responseReceiveOperator(input: Operator, join: ForeignKeyJoin): OperatorDefinition {
  const { left } = join;
  return {
    kind: "foreign key join",
    label: join.label,
    inputs: [input],
    stores: [...left.stores, join.results],
    start: (task, next) => {
      const setResult = resultsOf(task, join, next);
      const results = task.tableStore(join.results);
      const read = left.view(task, "emitted");
      const isUpdateFor = updateCheckOf(task, join);
      const versionFor = versionerOf(task, join);
      const superseded = supersededOf(task, join);
      const leftKey = task.codecs.internal(left.key, "key");
      return (key, given, timestamp) => {
        const { version, right } = given as ForeignKeyResponse;
        const entry = read(key, Number.POSITIVE_INFINITY);
        if (entry === null) return;
        const time = Math.max(timestamp, entry.timestamp);
        if (task.tolerate("earlier", () => versionFor(entry.value, key)) === version) {
          superseded?.delete(leftKey.encode(key)!);
          return setResult(key, entry.value, right, time);
        }
        const earlier = superseded?.answer(leftKey.encode(key)!, version) ?? null;
        if (earlier !== null) return setResult(key, earlier, right, timestamp);
        if (task.tolerate("earlier", () => isUpdateFor(entry.value, key)) === true)
          return setResult(key, entry.value, right, time);
        if (!task.isReplaying) return;
        // The response may have been in time before the crash, so the committed result is emitted again.
        const result = results.find(key);
        results.setStored(result, result.stored, result.stored === null ? time : result.timestamp);
        updatesOf(task, join, next).changed(result, result.stored);
      };
    },
  };
}

function subscribersOf(task: TaskContext, { subscribers }: ForeignKeyJoin): Subscribers {
  return task.shared(subscribers, () => new Subscribers(task, task.entryStore(subscribers)));
}

type WriteResponse = (
  to: ForeignKeySubscription,
  right: unknown,
  timestamp: number,
  headers?: readonly RecordHeader[],
) => void;

/** Writes to the partition of the left entry. A right value that cannot be sent counts as absent. */
function responseWriter(task: TaskContext, join: ForeignKeyJoin, age: "new" | "earlier"): WriteResponse {
  const write = task.writer(outputOf(join.responses));
  const encode = internalEncoderOf(task, join.label, join.left.key, responseCodec(join.right.value));
  return ({ leftKey, leftPartition, version }, right, timestamp, headers = []) => {
    const send = (value: unknown): true => {
      const response: ForeignKeyResponse = { version: version!, right: value };
      const encoded = encode(null, response, timestamp, task.record).value;
      write({ key: leftKey, value: encoded, timestamp, headers, partition: leftPartition });
      return true;
    };
    if (task.tolerate(age, () => send(right)) === null) send(null);
  };
}

/** Receives the subscriptions, in the task of the right table. */
export function subscribedOperator(input: Operator, join: ForeignKeyJoin): OperatorDefinition {
  const { right, responses, label } = join;
  return {
    kind: "subscriptions",
    label,
    inputs: [input],
    stores: [...right.stores, join.subscribers],
    sink: { name: topicNameOf(responses), repartition: responses },
    start: (task) => {
      const subscribers = subscribersOf(task, join);
      const respond = responseWriter(task, join, "earlier");
      const read = right.view(task, "emitted");
      const rightKey = task.codecs.internal(right.key, "key");
      return (key, given, timestamp) => {
        const subscription = given as ForeignKeySubscription;
        const foreignKey = rightKey.encode(key)!;
        subscribers.set({ foreignKey, leftKey: subscription.leftKey }, subscription, timestamp);
        if (subscription.version === null) return;
        const entry = read(key, Number.POSITIVE_INFINITY);
        respond(subscription, entry?.value ?? null, Math.max(timestamp, entry?.timestamp ?? -1));
      };
    },
  };
}

/** Receives the updates of the right table. */
export function responseSendOperator(join: ForeignKeyJoin): OperatorDefinition {
  const { right, responses, label } = join;
  const operator: OperatorDefinition = {
    kind: "answers",
    label,
    inputs: [right.operator],
    stores: [join.subscribers],
    sink: { name: topicNameOf(responses), repartition: responses },
    start: (task) => {
      const subscribers = subscribersOf(task, join);
      const respond = responseWriter(task, join, "new");
      const rightKey = task.codecs.internal(right.key, "key");
      return (key, value, timestamp, old) => {
        if (old === outOfOrder) return;
        const foreignKey = copyBytes(rightKey.encode(key)!);
        const right = copyValue(value);
        const headers = [{ key: foreignKeyHeader, value: hashBytesOf(foreignKey) }];
        const encode = () => ({ key: foreignKey, value: null });
        const send = (page: readonly ForeignKeySubscription[]): void => {
          const run = (): void => {
            for (const subscription of page) respond(subscription, right, timestamp, headers);
          };
          task.emit({ name: responses.name, timestamp, isTableUpdate: true, run, encode });
        };
        subscribers.notify({ operator, foreignKey, timestamp, send });
      };
    },
  };
  return operator;
}
