// core: lets synchronous code use codecs whose schemas may be missing. A codec that lacks one notes it here
// and throws. Whoever runs the work checks the gate afterwards, because a user function or `tolerate` may
// have caught the error; it then rolls the work back and repeats it when the schema has arrived.
import { asError, ClientError } from "../../client/core.ts";

/** How often work that waits for a schema checks whether it has arrived. */
export const schemaPollMs = 50;

export class SchemaWait {
  /** Never rejects. */
  readonly ended: Promise<void>;
  #isOver = false;
  #error: Error | null = null;

  constructor(outcome: Promise<void> | Error) {
    const end = (error: Error | null): void => {
      this.#isOver = true;
      this.#error = error;
    };
    if (outcome instanceof Error) end(outcome);
    this.ended = Promise.resolve(outcome).then(
      () => end(this.#error),
      (error: unknown) => end(asError(error)),
    );
  }

  /** Throws if the schema was refused or the client closed. That is not a failure of any record. */
  isOver(): boolean {
    if (this.#error !== null) throw this.#error;
    return this.#isOver;
  }
}

export class SchemaGate {
  #missed: { readonly wait: SchemaWait; readonly error: Error } | null = null;

  /** Notes a missing schema, and returns the error that the codec should throw. */
  miss(outcome: Promise<void> | Error): Error {
    const text = "a schema has not arrived from the registry yet; try again";
    const error =
      outcome instanceof Error ? outcome : new ClientError("REGISTRY_UNAVAILABLE", text, { retriable: true });
    const wait = new SchemaWait(outcome);
    this.#missed ??= { wait, error };
    return error;
  }

  throwIfMissed(): void {
    if (this.#missed !== null) throw this.#missed.error;
  }

  /** Returns the first miss since the last call, or null. */
  take(): SchemaWait | null {
    const wait = this.#missed?.wait ?? null;
    this.#missed = null;
    return wait;
  }
}
