// core: turns JSON text into registered keys and values, for tools that write topics of unknown types.
import type { PartName } from "../../base/formats/decoders.ts";
import { idBytes, readMessageIndexes } from "../../proto/schemas/framing.ts";
import type { SchemaKey, SchemaText } from "../../proto/schemas/types.ts";
import { dynamicFormats } from "../formats/dynamic-formats.ts";
import type { DynamicSchema } from "../formats/format.ts";
import { hidesContent } from "./hidden-content.ts";

/** The methods throw an error that names the field. */
export class RecordEncoder {
  readonly dynamic: DynamicSchema;
  readonly #schema: SchemaText;

  /** Throws SchemaError. */
  constructor(schema: SchemaText) {
    this.#schema = schema;
    this.dynamic = dynamicFormats[schema.type]!.open(schema);
  }

  /** With the schema's id or guid as a prefix. */
  encode(key: SchemaKey, json: string, message?: string): Uint8Array {
    return Buffer.concat([idBytes(key), this.dynamic.fromJson(json, message)]);
  }

  /** For a record that names its schema in a header. */
  encodeApart(key: SchemaKey, json: string, message?: string): { header: Uint8Array; bytes: Uint8Array } {
    const payload = this.dynamic.fromJson(json, message);
    const bytes = this.#bodyOf(payload);
    const indexes = payload.subarray(0, payload.length - bytes.length);
    return { header: Buffer.concat([idBytes(key), indexes]), bytes };
  }

  /**
   * Replaces the content of `bytes`, whose frame has `payload`, and keeps how they name their schema and
   * message. Throws if that could change more than what was edited in their JSON.
   */
  edit(bytes: Uint8Array, payload: Uint8Array, json: string, part: PartName): Uint8Array {
    const message = this.dynamic.messageOf?.(payload);
    const body = this.#bodyOf(payload);
    const shown = this.dynamic.toJson(payload);
    const remedy = `Edit it as hex, or choose the ${part}'s schema or version to write just the JSON`;
    if (hidesContent(this.#schema, payload, shown)) {
      const reason = "its JSON does not show all that is stored, such as a field that occurs twice";
      throw new Error(`${reason}, so an edit could change more than you meant. ${remedy}`);
    }
    if (part === "key" && !this.reproduces(payload)) {
      const reason = "its producer encodes the same JSON as other bytes";
      throw new Error(`${reason}, and a key with other bytes counts as another key. ${remedy}`);
    }
    const frame = bytes.subarray(0, bytes.length - body.length);
    return Buffer.concat([frame, this.#bodyOf(this.dynamic.fromJson(json, message))]);
  }

  /** True if encoding the JSON of `payload` gives the same bytes. */
  reproduces(payload: Uint8Array): boolean {
    const json = this.dynamic.toJson(payload);
    const message = this.dynamic.messageOf?.(payload);
    const body = this.#bodyOf(payload);
    // It may not be valid before the edit.
    if (this.#schema.type === "JSON") return Buffer.from(json).equals(body);
    return Buffer.compare(this.#bodyOf(this.dynamic.fromJson(json, message)), body) === 0;
  }

  #bodyOf(payload: Uint8Array): Uint8Array {
    return this.#schema.type === "PROTOBUF" ? payload.subarray(readMessageIndexes(payload).end) : payload;
  }
}
