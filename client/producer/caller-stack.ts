// shell: puts the code that awaits a `send` into the stack of its error. The error is created when a response
// arrives or a timer fires, so its own stack has only the client's frames.
//
// Capturing a stack in every `send` would double its cost. Instead it is captured after a failure, from the
// chain of awaiting functions that V8 keeps anyway.

/** The records of a batch share one error, and may come from several callers. */
const capturesPerErrorMax = 100;
const captures = new WeakMap<Error, number>();

/** Rejects the promise of `resolve` and `reject` one microtask later. */
export function rejectWithCaller(
  error: Error,
  resolve: (value: never) => void,
  reject: (error: Error) => void,
): void {
  const capture = (): void => {
    try {
      addCaller(error);
    } catch {
      // An application's own error may be frozen, or no object at all.
    }
    reject(error);
  };
  // V8 follows `resolve` to the function that awaits its promise. Calling it after `reject` has no effect.
  Promise.resolve()
    .then(capture)
    .then(resolve as () => void);
}

function addCaller(error: Error): void {
  const count = captures.get(error) ?? 0;
  if (count >= capturesPerErrorMax) return;
  captures.set(error, count + 1);
  const { stack } = error;
  const here: unknown = new Error().stack;
  if (typeof stack !== "string" || typeof here !== "string") return;
  const frames = here.split("\n").filter((line) => /^\s+at async (?!Promise\.)/.test(line));
  const added = frames.join("\n");
  if (stack.includes(added)) return;
  error.stack = `${stack}\n${count === 0 ? "" : "    another record of the same batch was sent\n"}${added}`;
}
