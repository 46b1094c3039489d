// core: operators that call an async function for each record.
import { textOf } from "../state/entry.ts";
import { copyValue } from "../task/copy-value.ts";
import { RecordView } from "../task/record-view.ts";
import type { Operator } from "../topology/operator.ts";
import type { OperatorDefinition } from "../topology/topology.ts";
import { type Call, type OverRecord, pairOf } from "./stateless.ts";

export type AsyncKind = "mapAsync" | "mapValuesAsync" | "forEachAsync";

export interface AsyncOptions {
  readonly concurrency: number;
  readonly order: "partition" | "key";
  readonly timeoutMs: number;
}

export function asyncOperator(
  kind: AsyncKind,
  input: Operator,
  run: OverRecord<Promise<unknown>>,
  { concurrency, order, timeoutMs }: AsyncOptions,
): OperatorDefinition {
  const label = `${kind} after ${input.origin}`;
  const operator: OperatorDefinition = {
    kind,
    label,
    origin: input.origin,
    inputs: [input],
    delays: order === "key" ? "reorders" : "inOrder",
    start: (task, next) => {
      const hold = task.hold(() => task.oldestCall(operator));
      return (givenKey, givenValue, timestamp) => {
        // All three are used after other records have passed.
        const record = new RecordView().copyFrom(task.record);
        record.timestamp = timestamp;
        const key = copyValue(givenKey);
        const value = copyValue(givenValue);
        hold.add(timestamp);
        task.call({
          operator,
          concurrency,
          timeoutMs,
          timestamp,
          orderKey: order === "key" ? orderKeyOf(key) : null,
          start: () => (run as Call<Promise<unknown>>)(copyValue(value), copyValue(key), record),
          resume: (result) => {
            if (kind === "mapValuesAsync") next(copyValue(key), copyValue(result), timestamp);
            if (kind !== "mapAsync") return;
            const pair = pairOf(label, copyValue(result));
            next(pair[0], pair[1], timestamp);
          },
        });
      };
    },
  };
  return operator;
}

/** Equal keys must share a lane. If different keys do, that only costs concurrency. */
function orderKeyOf(key: unknown): unknown {
  if (typeof key !== "object" || key === null) return key;
  if (key instanceof Uint8Array) return textOf(key);
  return JSON.stringify(key, (_name, value: unknown) => (typeof value === "bigint" ? String(value) : value));
}
