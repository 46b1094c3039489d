// core: stateless operators on streams.
import { StepError } from "../errors.ts";
import { copyValue } from "../task/copy-value.ts";
import type { RecordView } from "../task/record-view.ts";
import type { Operator, Receive } from "../topology/operator.ts";
import type { OperatorDefinition } from "../topology/topology.ts";
import { userFunction } from "./user-function.ts";

/** A user function of a record. */
export type OverRecord<Result> = (value: never, key: never, record: RecordView) => Result;
export type Call<Result> = (value: unknown, key: unknown, record: RecordView) => Result;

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
        // An upstream operator may have changed the timestamp.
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

/** Checks what a user function has returned. */
export function pairOf(label: string, result: unknown): readonly unknown[] {
  if (Array.isArray(result)) return result;
  throw new StepError(label, new Error("the function should return [key, value]"));
}

/** Runs a generator to its end here, so that its errors name this operator. */
function itemsOf(label: string, result: Iterable<unknown>): readonly unknown[] {
  if (Array.isArray(result)) return result;
  try {
    if (typeof result?.[Symbol.iterator] === "function") return Array.from(result, copyValue);
    throw new Error("the function should return an array or another iterable");
  } catch (error) {
    throw new StepError(label, error);
  }
}

export function mapOperator(
  input: Operator,
  map: OverRecord<readonly [unknown, unknown]>,
): OperatorDefinition {
  return define("map", input, (label, next, record) => {
    const call = userFunction(label, map as Call<readonly [unknown, unknown]>);
    return (key, value, timestamp) => {
      const result = pairOf(label, call(value, key, record));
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
      for (const pair of itemsOf(label, call(value, key, record))) {
        const [newKey, newValue] = pairOf(label, pair);
        next(copyValue(newKey), copyValue(newValue), timestamp);
      }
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
      for (const newValue of itemsOf(label, call(value, key, record)))
        next(copyValue(key), copyValue(newValue), timestamp);
    };
  });
}

export function peekOperator(input: Operator, action: OverRecord<void>, kind = "peek"): OperatorDefinition {
  return define(kind, input, (label, next, record) => {
    const call = userFunction(label, action as Call<void>);
    return (key, value, timestamp) => {
      call(value, key, record);
      next(key, value, timestamp);
    };
  });
}

export function mergeOperator(inputs: readonly Operator[]): OperatorDefinition {
  const origin = inputs.map((input) => input.origin).join(" and ");
  return { kind: "merge", label: `merge of ${origin}`, origin, inputs, start: (_task, next) => next };
}

/** Finds the first predicate that accepts a record. Only that branch's output forwards it. */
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

/** Branch -1 takes the records that no predicate has accepted. */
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
    needsCopy: false,
    start: (task, next) => {
      const chosen = task.shared(accepts, () => ({ branch: -1 }));
      return (key, value, timestamp) => {
        if (chosen.branch === branch) next(key, value, timestamp);
      };
    },
  };
}
