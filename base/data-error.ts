// core: the error for a value that cannot be converted.

/** A bad record: its data is at fault, not the connector or the destination. */
export class DataError extends Error {
  override readonly name = "DataError";
}
