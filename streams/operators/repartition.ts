// core: internal topics between operators: they bring records with the same new key to one task.
import type { AnyCodec, Operator, OutputTopic, RepartitionSpec } from "../topology/operator.ts";
import type { OperatorDefinition } from "../topology/topology.ts";
import { type Change, changeCodec } from "./change-codec.ts";
import { encoderOf } from "./stateless.ts";
import { userFunction } from "./user-function.ts";

export interface RepartitionOptions {
  readonly topic: RepartitionSpec;
  readonly key: AnyCodec;
  readonly value: AnyCodec;
  /** Records without a key go on: a left or outer join follows. */
  readonly keepsNoKey?: boolean;
}

export function topicNameOf({ name }: RepartitionSpec): string {
  return `${name}-repartition`;
}

function outputOf(topic: RepartitionSpec): OutputTopic {
  return { name: topicNameOf(topic), isInternal: true };
}

/** Writes a stream to the topic. */
export function repartitionSink(input: Operator, options: RepartitionOptions): OperatorDefinition {
  const { topic, key: keyCodec, value: valueCodec, keepsNoKey = false } = options;
  const label = `repartition ${topic.name}`;
  const definition: OperatorDefinition = {
    kind: "repartition",
    label,
    inputs: [input],
    sink: { name: topicNameOf(topic), repartition: topic },
    start: (task) => {
      const write = task.writer(outputOf(topic));
      const encode = encoderOf(label, keyCodec, valueCodec);
      return (key, value, timestamp) => {
        if ((key === null || key === undefined) && !keepsNoKey) return task.drop(definition, "no key");
        write(encode(key, value, timestamp, task.record));
      };
    },
  };
  return definition;
}

/** Reads it again, in the tasks of the next part. */
export function repartitionSource(options: RepartitionOptions): OperatorDefinition {
  const { topic, key, value } = options;
  const name = topicNameOf(topic);
  return {
    kind: "source",
    label: name,
    inputs: [],
    source: {
      topics: [name],
      isInternal: true,
      key: orNull(key),
      value: orNull(value),
      isTable: false,
      time: "record",
    },
    start: (_task, next) => next,
  };
}

function orNull(codec: AnyCodec): AnyCodec {
  return { ...codec, decode: (bytes) => (bytes === null ? null : codec.decode(bytes)) };
}

type GroupKey = (value: never, key: never) => unknown;

/** Sends each change of a table to its group. If the entry changes groups, it first leaves the old one. */
export function tableGroupSink(
  input: Operator,
  select: GroupKey,
  options: RepartitionOptions,
): OperatorDefinition {
  const { topic, key: keyCodec, value: valueCodec } = options;
  const label = `group ${topic.name}`;
  return {
    kind: "groupBy",
    label,
    inputs: [input],
    sink: { name: topicNameOf(topic), repartition: topic },
    start: (task) => {
      const write = task.writer(outputOf(topic));
      const encode = encoderOf(label, keyCodec, changeCodec(valueCodec));
      const groupOf = userFunction(label, select as unknown as (a: unknown, b: unknown, c: null) => unknown);
      const send = (key: unknown, change: Change, timestamp: number): void =>
        write(encode(key, change, timestamp, task.record));
      const isSame = (one: unknown, other: unknown): boolean =>
        one === other || Buffer.compare(keyCodec.encode(one)!, keyCodec.encode(other)!) === 0;
      return (key, value, timestamp, old = null) => {
        const oldGroup = old === null ? null : (groupOf(old, key, null) ?? null);
        const newGroup = value === null ? null : (groupOf(value, key, null) ?? null);
        if (oldGroup !== null && newGroup !== null && isSame(oldGroup, newGroup)) {
          send(newGroup, { value, old }, timestamp);
          return;
        }
        if (oldGroup !== null) send(oldGroup, { value: null, old }, timestamp);
        if (newGroup !== null) send(newGroup, { value, old: null }, timestamp);
      };
    },
  };
}

/** Reads the changes again. */
export function tableGroupSource(options: RepartitionOptions): OperatorDefinition {
  return {
    ...repartitionSource({ ...options, value: changeCodec(options.value) }),
    start: (_task, next) => (key, change, timestamp) => {
      const { value, old } = change as Change;
      next(key, value, timestamp, old);
    },
  };
}
