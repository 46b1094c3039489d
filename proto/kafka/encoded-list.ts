// core: a list of a response that is encoded piece by piece. It stands in the response in place of the array.
import { assert } from "../../base/assert.ts";
import { EncodedItems, structWrite, type Write } from "./compile.ts";
import { isFlexible, type MessageSchema } from "./schema.ts";
import { Writer } from "./writer.ts";

export class EncodedList extends EncodedItems {
  bytes = 0;
  readonly #write: Write;

  /** `name`: a list of structs among the fields of the response itself. */
  constructor(response: MessageSchema, version: number, name: string) {
    super();
    const type = response.fields.find((field) => field.name === name)?.type;
    assert(typeof type === "object", `${response.name} has no list of structs named ${name}`);
    const context = { version, flexible: isFlexible(response, version), strict: false };
    this.#write = structWrite(type, context, `${response.name}.${name}`);
  }

  add(items: readonly unknown[]): void {
    const writer = new Writer(16_384);
    for (const item of items) this.#write(writer, item);
    this.count += items.length;
    this.bytes += writer.size;
    for (const chunk of writer.finish()) this.chunks.push(chunk);
  }
}
