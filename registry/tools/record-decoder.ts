// shell: turns registered keys and values into JSON text, for tools that show topics of unknown types.
//
// Any bytes can begin like a registered record, as a 64-bit number does. So a failure is a result and never
// an error, and a topic whose ids keep being unknown stops causing requests.
import type { PlainDecoder } from "../../base/formats/decoders.ts";
import { limits } from "../../base/limits.ts";
import { hasClientCode } from "../../client/errors.ts";
import type { RecordHeaders } from "../../client/schemas/bound-codec.ts";
import type { SchemaCache } from "../../client/schemas/schema-cache.ts";
import { readFrame, schemaKeyOf } from "../../proto/schemas/framing.ts";
import type { RegisteredSchema, SchemaKey, SchemaType } from "../../proto/schemas/types.ts";
import type { DynamicSchema } from "../formats/dynamic-format.ts";
import { dynamicFormats } from "../formats/dynamic-formats.ts";

export type Decoded =
  /** `message` is the full name of a Protobuf message. */
  | { readonly id: number; readonly type: SchemaType; readonly json: string; readonly message?: string }
  | { readonly decoder: PlainDecoder; readonly text: string }
  /** With `isSkipped`, the record may well have a schema. */
  | { readonly problem: string; readonly isSkipped?: true };

type Part = "key" | "value";
/** A string says why the schema cannot be used. */
type Opened = { schema: RegisteredSchema; dynamic: DynamicSchema } | string;

const unknownIdsMax = 100;

export class RecordDecoder {
  readonly #source: SchemaCache;
  readonly #opened = new Map<SchemaKey, Opened>();
  readonly #unknownIds = { key: 0, value: 0 };

  constructor(source: SchemaCache) {
    this.#source = source;
  }

  /** Null if the bytes name no schema. Waits while the registry is away, and rejects as the source does. */
  async decode(bytes: Uint8Array | null, part: Part, headers: RecordHeaders): Promise<Decoded | null> {
    const key = schemaKeyOf(bytes, part, headers);
    if (!key) return null;
    if (!this.#opened.has(key)) {
      if (this.#unknownIds[part] >= unknownIdsMax)
        return {
          problem: `schema ${key} was not looked up, because ${unknownIdsMax} other ids were unknown`,
          isSkipped: true,
        };
      const opened = await this.#open(key, part);
      if (this.#opened.size >= limits.schemasCachedMax) this.#opened.clear();
      this.#opened.set(key, opened);
    }
    const opened = this.#opened.get(key)!;
    if (typeof opened === "string") return { problem: opened };
    const { schema, dynamic } = opened;
    try {
      return {
        id: schema.id,
        type: schema.type,
        json: dynamic.toJson(readFrame(bytes!, part, headers).payload),
      };
    } catch (error) {
      return { problem: `it does not fit schema ${key}: ${(error as Error).message}` };
    }
  }

  async #open(key: SchemaKey, part: Part): Promise<Opened> {
    try {
      while (this.#source.known(key) === undefined) await this.#source.load(key);
    } catch (error) {
      if (!hasClientCode(error, "REGISTRY_UNAVAILABLE")) throw error;
      // This rejects if there is no registry. Otherwise only this schema cannot be had.
      await this.#source.client.urls();
      return `schema ${key} cannot be used: ${error.message}`;
    }
    const schema = this.#source.known(key);
    if (!schema) {
      this.#unknownIds[part]++;
      return `the registry has no schema ${key}`;
    }
    try {
      return { schema, dynamic: dynamicFormats[schema.type]!.open(schema) };
    } catch (error) {
      return `schema ${key} cannot be used: ${(error as Error).message}`;
    }
  }
}
