// core: a failed call to an ObjectStore.

/** The message names the action and the object, and the remedy if the error is permanent. */
export class StoreError extends Error {
  override readonly name = "StoreError";
  /** True if the same call may succeed later without anyone's help. */
  readonly isTransient: boolean;

  constructor(message: string, options: { readonly isTransient: boolean; readonly cause?: unknown }) {
    super(message, { cause: options.cause });
    this.isTransient = options.isTransient;
  }
}
