// port: schemas as a Confluent-compatible registry and its clients exchange them.

export type SchemaType = "AVRO" | "JSON" | "PROTOBUF";

/** `name` is the full Avro name, the Protobuf import path or the JSON Schema `$ref`. */
export interface SchemaReference {
  readonly name: string;
  readonly subject: string;
  readonly version: number;
}

/** The text of a schema, with everything that is needed to parse it. */
export interface SchemaText {
  readonly type: SchemaType;
  readonly text: string;
  /** Those that it refers to, directly or not: each once, and after the ones that it needs itself. */
  readonly imports: readonly { readonly name: string; readonly text: string }[];
}

export interface RegisteredSchema extends SchemaText {
  readonly id: number;
  /** Its version in the subject that it was requested for. Null if the registry did not say. */
  readonly version: number | null;
  /** Rules may demand encryption or a migration, which Ottla does not carry out. */
  readonly hasRules: boolean;
}

/** How a record names its schema: by its id, or by its guid in the form of a UUID. */
export type SchemaKey = number | string;
