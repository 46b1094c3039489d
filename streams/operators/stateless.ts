// core: operators over streams that keep no state.

import type { AnyTopic } from "../../client/topics/topic.ts";
import { StepError } from "../errors.ts";
import { copyIfBytes } from "../state/entry.ts";
import { RecordView } from "../task/record-view.ts";
import type { AnyCodec, Operator, OutputRecord, Receive, TaskContext } from "../topology/operator.ts";
import type { OperatorDefinition } from "../topology/topology.ts";
import { userFunction } from "./user-function.ts";

/** A function of the program over a record. */
export type OverRecord<Result> = (value: never, key: never, record: RecordView) => Result;
type Call<Result> = (value: unknown, key: unknown, record: RecordView) => Result;

function define(
  kind: string,
  input: Operator,
  start: (label: string, next: Receive, record: RecordView) => Receive,
): OperatorDefinition {
  const label = `${kind} after ${input.origin}`;
  return {
    kind,
    label,
    origin: input.origin,
    inputs: [input],
    start: ({ record }, next) => {
      const receive = start(label, next, record);
      return (key, value, timestamp) => {
        // An operator before may have given the record another time.
        record.timestamp = timestamp;
        receive(key, value, timestamp);
      };
    },
  };
}

export function filterOperator(
  input: Operator,
  accept: OverRecord<boolean>,
  wanted: boolean,
): OperatorDefinition {
  return define(wanted ? "filter" : "filterNot", input, (label, next, record) => {
    const accepts = userFunction(label, accept as Call<boolean>);
    return (key, value, timestamp) => {
      if (Boolean(accepts(value, key, record)) === wanted) next(key, value, timestamp);
    };
  });
}

export function mapOperator(
  input: Operator,
  map: OverRecord<readonly [unknown, unknown]>,
): OperatorDefinition {
  return define("map", input, (label, next, record) => {
    const call = userFunction(label, map as Call<readonly [unknown, unknown]>);
    return (key, value, timestamp) => {
      const result = call(value, key, record);
      if (!Array.isArray(result)) throw new StepError(label, new Error("it should return [key, value]"));
      next(result[0], result[1], timestamp);
    };
  });
}

export function mapValuesOperator(input: Operator, map: OverRecord<unknown>): OperatorDefinition {
  return define("mapValues", input, (label, next, record) => {
    const call = userFunction(label, map as Call<unknown>);
    return (key, value, timestamp) => next(key, call(value, key, record), timestamp);
  });
}

export function selectKeyOperator(input: Operator, select: OverRecord<unknown>): OperatorDefinition {
  return define("selectKey", input, (label, next, record) => {
    const call = userFunction(label, select as Call<unknown>);
    return (key, value, timestamp) => next(call(value, key, record), value, timestamp);
  });
}

export function flatMapOperator(
  input: Operator,
  map: OverRecord<Iterable<readonly [unknown, unknown]>>,
): OperatorDefinition {
  return define("flatMap", input, (label, next, record) => {
    const call = userFunction(label, map as Call<Iterable<readonly [unknown, unknown]>>);
    return (key, value, timestamp) => {
      for (const [newKey, newValue] of call(value, key, record)) next(newKey, newValue, timestamp);
    };
  });
}

export function flatMapValuesOperator(
  input: Operator,
  map: OverRecord<Iterable<unknown>>,
): OperatorDefinition {
  return define("flatMapValues", input, (label, next, record) => {
    const call = userFunction(label, map as Call<Iterable<unknown>>);
    return (key, value, timestamp) => {
      for (const newValue of call(value, key, record)) next(key, newValue, timestamp);
    };
  });
}

export function peekOperator(input: Operator, look: OverRecord<void>): OperatorDefinition {
  return define("peek", input, (label, next, record) => {
    const call = userFunction(label, look as Call<void>);
    return (key, value, timestamp) => {
      call(value, key, record);
      next(key, value, timestamp);
    };
  });
}

export function mergeOperator(inputs: readonly Operator[], kind = "merge"): OperatorDefinition {
  const origin = inputs.map((input) => input.origin).join(" and ");
  return { kind, label: `${kind} of ${origin}`, origin, inputs, start: (_task, next) => next };
}

/** Finds the first function that accepts a record. The outputs that follow it give the record on, or not. */
export function branchOperator(input: Operator, accepts: readonly OverRecord<boolean>[]): OperatorDefinition {
  const label = `branch after ${input.origin}`;
  return {
    kind: "branch",
    label,
    origin: input.origin,
    inputs: [input],
    start: (task, next) => {
      const calls = accepts.map((accept) => userFunction(label, accept as Call<boolean>));
      const chosen = task.shared(accepts, () => ({ branch: -1 }));
      const { record } = task;
      return (key, value, timestamp) => {
        record.timestamp = timestamp;
        chosen.branch = calls.findIndex((call) => call(value, key, record));
        next(key, value, timestamp);
      };
    },
  };
}

/** `branch` -1: what no function has accepted. */
export function branchOutputOperator(
  input: Operator,
  accepts: readonly OverRecord<boolean>[],
  branch: number,
): OperatorDefinition {
  const name = branch < 0 ? "rest" : `branch ${branch + 1}`;
  return {
    kind: name,
    label: `${name} after ${input.origin}`,
    origin: input.origin,
    inputs: [input],
    start: (task, next) => {
      const chosen = task.shared(accepts, () => ({ branch: -1 }));
      return (key, value, timestamp) => {
        if (chosen.branch === branch) next(key, value, timestamp);
      };
    },
  };
}

/** Writes records to a topic of the program, or to the one that a function returns for each of them. */
export function sinkOperator(input: Operator, target: AnyTopic | OverRecord<AnyTopic>): OperatorDefinition {
  const isFixed = typeof target !== "function";
  const label = isFixed ? `to ${target.name}` : `to a topic for each record of ${input.origin}`;
  return {
    kind: "to",
    label,
    inputs: [input],
    sink: { name: isFixed ? target.name : null, repartition: null },
    start: (task) => {
      const { record } = task;
      if (isFixed) return writeTo(task, label, target);
      const writers = new Map<string, Receive>();
      const choose = userFunction(label, target as Call<AnyTopic>);
      return (key, value, timestamp) => {
        record.timestamp = timestamp;
        const topic = choose(value, key, record);
        if (typeof topic?.name !== "string")
          throw new StepError(label, new Error("the function should return a topic, made with topic(...)"));
        let write = writers.get(topic.name);
        if (write === undefined) {
          write = writeTo(task, label, topic);
          writers.set(topic.name, write);
        }
        write(key, value, timestamp);
      };
    },
  };
}

function writeTo(task: TaskContext, label: string, topic: AnyTopic): Receive {
  const write = task.writer({ name: topic.name, isInternal: false });
  const encode = encoderOf(label, topic.key, topic.value);
  return (key, value, timestamp) => write(encode(key, value, timestamp, task.record));
}

/** Null keys and values need no codec: they are a record without a key, and a deletion. */
export function encoderOf(label: string, keyCodec: AnyCodec, valueCodec: AnyCodec) {
  return (key: unknown, value: unknown, timestamp: number, { headers }: RecordView): OutputRecord => {
    try {
      return {
        key: key === null || key === undefined ? null : keyCodec.encode(copyIfBytes(key)),
        value: value === null || value === undefined ? null : valueCodec.encode(copyIfBytes(value)),
        timestamp,
        headers,
      };
    } catch (error) {
      throw new StepError(label, error);
    }
  };
}

export interface AsyncOptions {
  readonly concurrency: number;
  readonly order: "partition" | "key";
  readonly timeoutMs: number;
}

/** Calls a function that takes a while. `give` passes its result on. */
export function asyncOperator(
  kind: string,
  input: Operator,
  run: OverRecord<Promise<unknown>>,
  options: AsyncOptions,
  give: (next: Receive, result: unknown, key: unknown, timestamp: number) => void,
): OperatorDefinition {
  const operator: OperatorDefinition = {
    kind,
    label: `${kind} after ${input.origin}`,
    origin: input.origin,
    inputs: [input],
    start: (task, next) => (key, value, timestamp) => {
      // The view is that of another record when the function reads it later.
      const record = Object.assign(new RecordView(), task.record);
      task.later(operator, {
        ...options,
        key,
        start: () => (run as Call<Promise<unknown>>)(value, key, record),
        done: (result) => give(next, result, key, timestamp),
      });
    },
  };
  return operator;
}
