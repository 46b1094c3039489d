// core: calls functions of the program, so that an error names the operator.
import { StepError, topologyError } from "../errors.ts";

/** The same function. What it throws becomes a StepError, and so does a promise that it returns. */
export function userFunction<A, B, C, Result>(
  label: string,
  run: (a: A, b: B, c: C) => Result,
): (a: A, b: B, c: C) => Result {
  if (typeof run !== "function") throw topologyError(`${label}: it needs a function, not ${String(run)}`);
  return (a, b, c) => {
    let result: Result;
    try {
      result = run(a, b, c);
    } catch (error) {
      throw error instanceof StepError ? error : new StepError(label, error);
    }
    if (!(result instanceof Promise)) return result;
    result.catch(() => {});
    throw new StepError(label, new Error("the function is async; use mapAsync or forEachAsync for that"));
  };
}
