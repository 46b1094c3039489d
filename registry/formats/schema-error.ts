// core: the error for a schema that is invalid or exceeds a limit.

export class SchemaError extends Error {
  override readonly name = "SchemaError";
}
