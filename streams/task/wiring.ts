// core: starts the operators of a task, and connects each to those that follow it.
import { isRepeatedRow } from "../../base/repeated-rows.ts";
import type { Operator, Receive, SourceSpec, TaskContext } from "../topology/operator.ts";
import { copyValue } from "./copy-value.ts";

export interface WiredSource {
  readonly receive: Receive;
  /** True if nothing reads its values, so that they need not be decoded. */
  readonly skipsValues: boolean;
}

interface Follower {
  readonly operator: Operator;
  readonly receive: Receive;
}

/** Operators start in reverse order, because each needs what comes after it. */
export function wireOperators(
  task: TaskContext,
  operators: readonly Operator[],
  onStart: (operator: Operator) => void,
): Map<SourceSpec, WiredSource> {
  const followers = new Map<Operator, Follower[]>(operators.map((operator) => [operator, []]));
  const sources = new Map<SourceSpec, WiredSource>();
  for (const operator of operators.toSorted((one, other) => other.number - one.number)) {
    const next = followers.get(operator)!;
    onStart(operator);
    const receive = operator.start(task, fanOut(next));
    const withoutRepeats: Receive = (key, value, timestamp) =>
      isRepeatedRow(task.record) ? task.drop(operator, "repeated") : receive(key, value, timestamp);
    for (const input of operator.inputs) {
      const skipsRepeats = operator.skipsRepeatsOf.has(input);
      followers.get(input)?.unshift({ operator, receive: skipsRepeats ? withoutRepeats : receive });
    }
    const { source } = operator;
    if (source === null) continue;
    // Values of external topics are always decoded, to check that they are valid.
    const skipsValues = source.isInternal && next.every((each) => each.operator.ignoresValues);
    sources.set(source, { receive, skipsValues: skipsValues && next.length > 0 && !source.carriesUpdates });
  }
  return sources;
}

/** Each downstream operator that might mutate the record gets a copy, except the last one. */
function fanOut(followers: readonly Follower[]): Receive {
  const receivers = followers.map(({ operator, receive }, index): Receive => {
    if (index === followers.length - 1 || !operator.needsCopy) return receive;
    return (key, value, timestamp, old, times) =>
      receive(copyValue(key), copyValue(value), timestamp, copyValue(old), times);
  });
  if (receivers.length === 1) return receivers[0]!;
  return (key, value, timestamp, old, times) => {
    for (const receive of receivers) receive(key, value, timestamp, old, times);
  };
}
