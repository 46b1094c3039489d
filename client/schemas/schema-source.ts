// port: where a bound codec or a converter gets its schemas: a cache in front of a registry.
//
// A registry that does not answer is never a bad record. A source retries until it has an answer, so its
// promises reject only with ClientError CLOSED, with SCHEMA_REFUSED for a writer, or with a
// REGISTRY_UNAVAILABLE that is not `retriable` if waiting cannot help, as in a cluster without a registry.
// Callers must not let any of them reach `onInvalid`, a dead letter or `errors.tolerance`, and no offset may
// pass the record.
import type { RegisteredSchema, SchemaKey, SchemaText } from "../../proto/schemas/types.ts";

/** The schema to write with. */
export type WriterRequest =
  /** Its imports are registered or looked up too, each under its name as the subject. */
  | {
      readonly kind: "register" | "lookUp";
      readonly subject: string;
      readonly schema: SchemaText;
      readonly normalize: boolean;
    }
  | { readonly kind: "latest"; readonly subject: string }
  | { readonly kind: "id"; readonly subject: string; readonly id: number };

export interface SchemaSource {
  /**
   * The schema that a record names. Null if the registry has said that there is none, which makes the record
   * a bad one. Undefined if `load` has to be called first.
   */
  known(key: SchemaKey): RegisteredSchema | null | undefined;
  /** Undefined if `known` has the result already. Concurrent calls for one key share a request. */
  load(key: SchemaKey): Promise<void> | undefined;
  /** The version of a schema in a subject, or null if it is not registered there. A promise unless cached. */
  versionIn(subject: string, schema: RegisteredSchema): number | null | Promise<number | null>;
  /** A promise unless it is cached. A schema with rules is refused. */
  writer(request: WriterRequest): RegisteredSchema | Promise<RegisteredSchema>;
  /**
   * ClientError SCHEMA_REFUSED if the registry has since lost a schema that `writer` returned. Callers ask
   * before each record.
   */
  refusalOf?(writer: RegisteredSchema): Error | undefined;
  /**
   * Why the pending requests are being retried: ClientError REGISTRY_UNAVAILABLE. Null if none has failed.
   */
  readonly problem: Error | null;
}
