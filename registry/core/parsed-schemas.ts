// core: resolves references and parses schemas. Stored schemas are parsed when a decision first needs them,
// and the most recently used ones are kept.
import { limits } from "../../base/limits.ts";
import type { SchemaText, SchemaType } from "../../proto/schemas/types.ts";
import type { ParsedSchema, SchemaFormat } from "../formats/format.ts";
import { schemaFormats } from "../formats/formats.ts";
import { SchemaError } from "../formats/schema-error.ts";
import type { RegistryDeps } from "./exchange.ts";
import { quoted } from "./responses.ts";
import { type RegistryState, type SchemaContent, type StoredSchema, versionAt } from "./state.ts";
import { qualified } from "./subject-names.ts";

/** Characters of a schema with all that it refers to, and also of everything in the cache. */
const textMax = 16 * limits.schemaBytesMax;

export function formatOf(type: string): SchemaFormat {
  const format = Object.hasOwn(schemaFormats, type) ? schemaFormats[type as SchemaType] : undefined;
  if (format !== undefined) return format;
  throw new SchemaError(`the type ${quoted(type)} is not one of ${Object.keys(schemaFormats).join(", ")}`);
}

function sizeOf({ text, imports }: SchemaText): number {
  return imports.reduce((sum, each) => sum + each.text.length, text.length);
}

/** The schema with everything that it refers to. Throws SchemaError. */
export function withImports(state: RegistryState, content: SchemaContent, context: string): SchemaText {
  const imports: { name: string; text: string }[] = [];
  const seen = new Set<string>();
  const visit = (from: SchemaContent, within: string): void => {
    for (const { name, subject, version } of from.references) {
      if (seen.has(name)) continue;
      seen.add(name);
      if (seen.size > limits.schemaReferencesMax) {
        throw new SchemaError(`it refers to more than ${limits.schemaReferencesMax} schemas`);
      }
      const target = versionAt(state, qualified(subject, within), version)?.schema;
      const what = `the reference ${quoted(name)} is to version ${version} of ${quoted(subject)}`;
      if (target === undefined) throw new SchemaError(`${what}, which does not exist`);
      if (target.type !== content.type) throw new SchemaError(`${what}, which is ${target.type}`);
      visit(target, target.context);
      imports.push({ name, text: target.text });
    }
  };
  visit(content, context);
  const schema = { type: content.type as SchemaType, text: content.text, imports };
  if (sizeOf(schema) > textMax) throw new SchemaError(`with its references it exceeds ${textMax} bytes`);
  return schema;
}

export class ParsedSchemas {
  readonly #md5: RegistryDeps["md5"];
  /** The least recently used comes first. */
  readonly #cache = new Map<StoredSchema, { source: SchemaText; parsed: ParsedSchema }>();
  #size = 0;
  /** Hashes of lookup keys, so that searching a long subject does not parse all its versions each time. */
  readonly #lookupHashes = new WeakMap<StoredSchema, string>();

  constructor(md5: RegistryDeps["md5"]) {
    this.#md5 = md5;
  }

  get count(): number {
    return this.#cache.size;
  }

  /** Throws SchemaError. */
  of(state: RegistryState, schema: StoredSchema): ParsedSchema {
    const source = withImports(state, schema, schema.context);
    const cached = this.#cache.get(schema);
    // Another registry may have replaced a version that this one refers to.
    const isValid =
      cached?.source.imports.length === source.imports.length &&
      cached.source.imports.every(({ text }, at) => text === source.imports[at]!.text);
    const parsed = isValid ? cached.parsed : formatOf(schema.type).parse(source, { isStrict: false });
    this.#forget(schema);
    this.#cache.set(schema, { source, parsed });
    this.#size += sizeOf(source);
    while (this.#cache.size > limits.schemasCachedMax || this.#size > textMax) {
      this.#forget(this.#cache.keys().next().value!);
    }
    return parsed;
  }

  /** A test for stored schemas that a lookup treats as `wanted`. One that does not parse is no match. */
  equivalentTo(state: RegistryState, wanted: ParsedSchema): (schema: StoredSchema) => boolean {
    const key = wanted.lookupKey();
    const hash = this.#hash(key);
    return (schema) => {
      const known = this.#lookupHashes.get(schema);
      if (known !== undefined && known !== hash) return false;
      try {
        const other = this.of(state, schema).lookupKey();
        this.#lookupHashes.set(schema, this.#hash(other));
        return other === key;
      } catch (error) {
        if (error instanceof SchemaError) return false;
        throw error;
      }
    };
  }

  #hash(text: string): string {
    return Buffer.from(this.#md5(Buffer.from(text))).toString("base64");
  }

  #forget(schema: StoredSchema): void {
    const entry = this.#cache.get(schema);
    if (entry !== undefined) this.#size -= sizeOf(entry.source);
    this.#cache.delete(schema);
  }
}
