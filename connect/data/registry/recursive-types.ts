// core: keeps the Connect schema of a recursive type finite. A field through which a type can contain itself
// becomes JSON text, so no type of a cycle is spelled out inside another.
import { DataError } from "../../errors.ts";
import { jsonFormText } from "../json-form.ts";
import { checkDepth } from "../schema.ts";

type Read<Input> = (input: Input) => unknown;

export class RecursiveTypes<Type, Input> {
  readonly #partsOf: (type: Type) => readonly Type[];
  readonly #readers = new Map<Type, Read<Input> | null>();
  /** The depth of the value that is being read, or 0 outside JSON text. */
  #depth = 0;

  constructor(partsOf: (type: Type) => readonly Type[]) {
    this.#partsOf = partsOf;
  }

  contains(outer: Type, inner: Type | undefined): boolean {
    const found = new Set([outer]);
    for (const type of found) for (const part of this.#partsOf(type)) found.add(part);
    return found.has(inner!);
  }

  /** Reads a value of `type` as JSON text. `depth` is that of its field in the schema. */
  textOf(type: Type, depth: number): Read<Input> {
    if (!this.#readers.has(type)) this.#readers.set(type, null);
    return (input) => {
      const read = this.#readers.get(type);
      if (!read) throw new DataError("a default value cannot be recursive");
      const outer = this.#depth;
      checkDepth(outer + depth);
      this.#depth += depth;
      try {
        return outer === 0 ? jsonFormText(read(input)) : read(input);
      } finally {
        this.#depth = outer;
      }
    };
  }

  /** Call it once the schema is complete. `readerOf` may call `textOf`. */
  resolve(readerOf: (type: Type) => Read<Input>): void {
    for (const type of this.#readers.keys()) this.#readers.set(type, readerOf(type));
  }
}
