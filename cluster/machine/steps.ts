// core: a computation that can be spread over several turns of the event loop.

/** Yields after each small piece of work, such as one partition. */
export type Steps<Result> = Generator<void, Result>;

export function* asSteps<Result extends object>(work: Result | Steps<Result>): Steps<Result> {
  return "next" in work ? yield* work as Steps<Result> : work;
}

/** Runs all steps in this turn. */
export function finish<Result>(steps: Steps<Result>): Result {
  for (;;) {
    const { done, value } = steps.next();
    if (done === true) return value;
  }
}
