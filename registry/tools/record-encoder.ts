// core: turns JSON text into registered keys and values, for tools that write topics of unknown types.
import { idBytes, readMessageIndexes } from "../../proto/schemas/framing.ts";
import type { SchemaKey, SchemaText } from "../../proto/schemas/types.ts";
import type { DynamicSchema } from "../formats/dynamic-format.ts";
import { dynamicFormats } from "../formats/dynamic-formats.ts";
import { parseJson, printJson } from "../formats/json-text.ts";

/** The methods throw an error that names the field. */
export class RecordEncoder {
  readonly dynamic: DynamicSchema;
  readonly #type: SchemaText["type"];

  /** Throws SchemaError. */
  constructor(schema: SchemaText) {
    this.#type = schema.type;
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
  edit(bytes: Uint8Array, payload: Uint8Array, json: string): Uint8Array {
    const message = this.dynamic.messageOf?.(payload);
    const body = this.#bodyOf(payload);
    if (!this.#survives(payload, message)) {
      const reason = "its JSON does not show all that is stored, such as a field that occurs twice";
      throw new Error(`${reason}, so an edit could change more than you meant. Edit it as hex instead`);
    }
    const frame = bytes.subarray(0, bytes.length - body.length);
    return Buffer.concat([frame, this.#bodyOf(this.dynamic.fromJson(json, message))]);
  }

  #survives(payload: Uint8Array, message: string | undefined): boolean {
    const json = this.dynamic.toJson(payload);
    // It may not be valid before the edit. Apart from white space and escapes, only a repeated key gets lost.
    if (this.#type === "JSON") return keysIn(json) === keysIn(Buffer.from(payload).toString());
    let again: Uint8Array;
    try {
      again = this.dynamic.fromJson(json, message);
    } catch {
      return false;
    }
    // Writers differ in the order of fields and of a map's entries.
    const sorted = (one: Uint8Array): Uint8Array => new Uint8Array(this.#bodyOf(one)).sort();
    return (
      Buffer.compare(sorted(payload), sorted(again)) === 0 &&
      withSortedKeys(json) === withSortedKeys(this.dynamic.toJson(again))
    );
  }

  #bodyOf(payload: Uint8Array): Uint8Array {
    return this.#type === "PROTOBUF" ? payload.subarray(readMessageIndexes(payload).end) : payload;
  }
}

const withSortedKeys = (json: string): string => printJson(parseJson(json), { sortsKeys: true });

function keysIn(json: string): number {
  let count = 0;
  for (let at = 0, isInString = false; at < json.length; at++) {
    if (json[at] === "\\") at++;
    else if (json[at] === '"') isInString = !isInString;
    else if (json[at] === ":" && !isInString) count++;
  }
  return count;
}
