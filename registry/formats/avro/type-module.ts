// core: writes a TypeScript module with the types of Avro schemas, for `ottla schemas types`.
//
// Anyone may have written the schemas. Their text reaches the module only through `literal`, `comment` and
// `identifier`. A schema stays JSON text there, because an object would turn the default 0.0 into 0, and the
// registry would take that for a new version.
import type { SchemaText } from "../../../proto/schemas/types.ts";
import { SchemaError } from "../schema-error.ts";
import { nameText } from "./messages.ts";
import { parseAvro } from "./parse.ts";
import { printAvro } from "./print.ts";
import {
  type AvroNamed,
  type AvroType,
  decimalOf,
  isDate,
  isTagged,
  namedTypesOf,
  timeOf,
} from "./schema.ts";

export interface NamedAvroSchema {
  /** A subject or a file's name. `orders-value` becomes `ordersValueSchema` and `OrdersValue`. */
  readonly name: string;
  readonly schema: Pick<SchemaText, "text" | "imports">;
}

const unprintable = /[^\p{L}\p{M}\p{N}\p{P}\p{S} ]/gu;

function literal(text: string): string {
  const quote = text.includes('"') ? "'" : '"';
  const escaped = text
    .replaceAll("\\", "\\\\")
    .replaceAll(quote, `\\${quote}`)
    .replace(unprintable, (character) => `\\u{${character.codePointAt(0)!.toString(16)}}`);
  return quote + escaped + quote;
}

/** Tools act on tags such as `@ts-expect-error`, so those are escaped too. */
function comment(doc: string | null, indent: string): string {
  const text = (doc ?? "").replace(unprintable, " ").replaceAll("*/", "*\\/").replaceAll("@", "&#64;").trim();
  return text === "" ? "" : `${indent}/** ${text} */\n`;
}

/** It begins with a capital, so it is no keyword. */
function identifier(name: string): string {
  const words = name.slice(0, 100).match(/[A-Za-z0-9]+/g) ?? [];
  const joined = words.map((word) => word[0]!.toUpperCase() + word.slice(1)).join("");
  return /^[A-Z]/.test(joined) ? joined : `Avro${joined}`;
}

class ModuleWriter {
  usesDecimal = false;
  private readonly longs: "number" | "bigint";
  private readonly taken = new Set(["Date", "Decimal", "Uint8Array", "TypedAvroSchema"]);
  private readonly counts = new Map<string, number>();
  private readonly names = new Map<AvroNamed, string>();

  constructor(longs: "number" | "bigint") {
    this.longs = longs;
  }

  private claim(wanted: string): string {
    let name = wanted;
    while (this.taken.has(name) || this.taken.has(`${name}Input`)) {
      this.counts.set(wanted, (this.counts.get(wanted) ?? 1) + 1);
      name = `${wanted}${this.counts.get(wanted)}`;
    }
    this.taken.add(name).add(`${name}Input`);
    return name;
  }

  declarations(source: string, root: AvroType): string[] {
    const name = this.claim(identifier(source));
    const types = namedTypesOf(root).filter((type) => type.kind !== "fixed");
    for (const type of types) {
      const isTop = type === root && type.kind === "record";
      this.names.set(type, isTop ? name : this.claim(name + identifier(type.shortName)));
    }
    const parts = types.flatMap((type) => {
      const head = `${comment(type.doc, "")}export`;
      const own = this.names.get(type)!;
      if (type.kind === "enum")
        return `${head} type ${own} = ${type.symbols.map(literal).join(" | ") || "never"};`;
      return [false, true].map((isInput) => {
        const fields = type.fields.map((field) => {
          const key = /^[A-Za-z_]\w*$/.test(field.name) ? field.name : literal(field.name);
          const value = this.type(field.type, isInput);
          const rest = isInput && field.default !== undefined ? `?: ${value} | undefined` : `: ${value}`;
          return `${comment(field.doc, "  ")}  ${key}${rest};\n`;
        });
        return `${head} interface ${own}${isInput ? "Input" : ""} {\n${fields.join("")}}`;
      });
    });
    if (root.kind !== "record") {
      parts.push(`export type ${name} = ${this.type(root, false)};`);
      parts.push(`export type ${name}Input = ${this.type(root, true)};`);
    }
    const variable = `${name[0]!.toLowerCase()}${name.slice(1)}Schema`;
    const constant = `${variable}: TypedAvroSchema<${name}, ${name}Input>`;
    const body = `  avro: ${literal(printAvro(root))},\n  longs: ${literal(this.longs)},\n`;
    return [...parts, `export const ${constant} = {\n${body}};`];
  }

  private type(type: AvroType, isInput: boolean): string {
    if (isDate(type)) return "Date";
    if (decimalOf(type) !== null) {
      this.usesDecimal = true;
      return "Decimal";
    }
    switch (type.kind) {
      case "int":
      case "float":
      case "double":
        return "number";
      case "long":
        return timeOf(type)?.unitNanos === 1n ? "bigint" : this.longs;
      case "bytes":
      case "fixed":
        return "Uint8Array";
      case "enum":
        return this.names.get(type)!;
      case "record":
        return this.names.get(type)! + (isInput ? "Input" : "");
      case "array": {
        const item = this.type(type.items, isInput);
        return `${isInput ? "readonly " : ""}${/^\w+$/.test(item) ? item : `(${item})`}[]`;
      }
      case "map":
        return `{ [key: string]: ${this.type(type.values, isInput)} }`;
      case "union": {
        const hasTags = isTagged(type);
        const branches = type.branches.map((branch) => {
          const text = this.type(branch, isInput);
          return hasTags && branch.kind === "record"
            ? `({ $type: ${literal(branch.name)} } & ${text})`
            : text;
        });
        return [...new Set(branches)].join(" | ") || "never";
      }
      default:
        return type.kind;
    }
  }
}

/** References are spelled out, as Java's serializer sends them. Throws SchemaError. */
export function avroTypeModule(
  schemas: readonly NamedAvroSchema[],
  options: { readonly longs?: "number" | "bigint" | undefined } = {},
): string {
  const writer = new ModuleWriter(options.longs ?? "number");
  const parts = schemas.flatMap(({ name, schema }) => {
    try {
      return writer.declarations(name, parseAvro(schema).root);
    } catch (error) {
      throw error instanceof SchemaError ? new SchemaError(`${nameText(name)}: ${error.message}`) : error;
    }
  });
  const imported = writer.usesDecimal ? "Decimal, TypedAvroSchema" : "TypedAvroSchema";
  const notice = "// Generated by `ottla schemas types`. Do not edit.";
  return `${[`${notice}\nimport type { ${imported} } from "ottla/schemas";`, ...parts].join("\n\n")}\n`;
}
