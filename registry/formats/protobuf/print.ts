// core: prints a .proto file in the layout of Confluent's registry. The text determines a schema's id and
// guid, so every space counts, even those on the empty lines of a nested message.
import { limits } from "../../../base/limits.ts";
import { SchemaError } from "../schema-error.ts";
import {
  enumNumberMax,
  fieldNumberMax,
  type NumberRange,
  type OptionValue,
  type ProtoEnum,
  type ProtoExtend,
  type ProtoField,
  type ProtoFile,
  type ProtoMessage,
  type ProtoOption,
  type ProtoService,
  type Reserved,
} from "./syntax.ts";

const escapes = new Map(
  [..."\x07\b\f\n\r\t\v\\'\""].map((character, index) => [character, `\\${"abfnrtv\\'\""[index]}`]),
);

/** The inside of a string literal. Bytes that are not UTF-8, or all with `isAscii`, are written in octal. */
export function escaped(bytes: Uint8Array, isAscii = false): string {
  const isText = !isAscii && Buffer.from(Buffer.from(bytes).toString()).equals(bytes);
  const special = isText ? /[^ -~\x80-\uffff]|["'\\]/g : /[^ -~]|["'\\]/g;
  return Buffer.from(bytes)
    .toString(isText ? "utf8" : "latin1")
    .replace(
      special,
      (found) => escapes.get(found) ?? `\\${found.charCodeAt(0).toString(8).padStart(3, "0")}`,
    );
}

const literal = (text: string): string => `"${escaped(Buffer.from(text))}"`;

function rangeText({ from, to }: NumberRange, max: number): string {
  return from === to ? String(from) : `${from} to ${to === max ? "max" : to}`;
}

/** Throws SchemaError if the text would be too large to parse again. */
export function printProto(file: ProtoFile): string {
  return new Printer().file(file);
}

/** Prints one item, without the line break before it. */
type Print<Item> = (item: Item) => void;

class Printer {
  #text = "";
  #indent = "";

  file(file: ProtoFile): string {
    if (file.syntax !== null) this.#write(`syntax = "${file.syntax}";\n`);
    if (file.package !== null) this.#write(`package ${file.package};\n`);
    const section = <Item>(items: readonly Item[], print: Print<Item>): void => {
      if (items.length > 0) this.#write("\n");
      for (const item of items) {
        print(item);
        this.#write("\n");
      }
    };
    const imports = [null, "public", "weak"].flatMap((kind) =>
      file.imports.filter(({ modifier }) => modifier === kind),
    );
    section(imports, ({ path, modifier }) =>
      this.#write(`import ${modifier === null ? "" : `${modifier} `}${literal(path)};`),
    );
    section(file.options, this.#optionStatement);
    section([...file.messages, ...file.enums], this.#type);
    section(file.extends, this.#extend);
    section(file.services, this.#service);
    if (Buffer.byteLength(this.#text) > limits.schemaBytesMax) throw tooLarge();
    return this.#text;
  }

  #write(text: string): void {
    this.#text += text;
    if (this.#text.length > limits.schemaBytesMax) throw tooLarge();
  }

  #newLine(): void {
    this.#write(`\n${this.#indent}`);
  }

  /** Each item on its own line, one level deeper. Ends at the start of a new line, unless it is empty. */
  #section<Item>(items: readonly Item[], print: Print<Item>, separator = ""): void {
    if (items.length === 0) return;
    const outer = this.#indent;
    this.#indent += "  ";
    items.forEach((item, index) => {
      this.#newLine();
      print(item);
      if (index < items.length - 1) this.#write(separator);
    });
    this.#indent = outer;
    this.#newLine();
  }

  readonly #type = (type: ProtoMessage | ProtoEnum): void => {
    if ("values" in type) {
      this.#write(`enum ${type.name} {`);
      this.#section(type.reserved, (reserved) => this.#reserved(reserved, enumNumberMax));
      this.#section([...type.options, ...type.values], (item) => {
        if ("value" in item) this.#optionStatement(item);
        else this.#statement(`${item.name} = ${item.number}`, item.options);
      });
      this.#write("}");
    } else {
      this.#write(`message ${type.name}`);
      this.#body(type);
    }
  };

  #body(message: ProtoMessage): void {
    this.#write(" {");
    this.#section(message.reserved, (reserved) => this.#reserved(reserved, fieldNumberMax));
    this.#section(message.options, this.#optionStatement);
    const { fields } = message;
    this.#section(
      fields.filter(({ group }) => group === null),
      this.#field,
    );
    this.#section(message.oneofs, (oneof) => {
      this.#write(`oneof ${oneof.name} {`);
      this.#section(oneof.options, this.#optionStatement);
      this.#section(oneof.fields, this.#field);
      this.#write("}");
    });
    this.#section(
      fields.filter(({ group }) => group !== null),
      this.#field,
    );
    this.#section(message.extensions, ({ ranges, options }) =>
      this.#statement(
        `extensions ${ranges.map((one) => rangeText(one, fieldNumberMax)).join(", ")}`,
        options,
      ),
    );
    this.#section([...message.messages, ...message.enums], this.#type);
    this.#section(message.extends, this.#extend);
    this.#write("}");
  }

  #reserved(reserved: Reserved, max: number): void {
    const items = reserved.map((item) => (typeof item === "string" ? literal(item) : rangeText(item, max)));
    this.#write(`reserved ${items.join(", ")};`);
  }

  readonly #field = (field: ProtoField): void => {
    if (field.label !== null) this.#write(`${field.label} `);
    const rank = ({ name }: ProtoOption): number => ["default", "json_name"].indexOf(name);
    const options = field.options.toSorted((a, b) => rank(a) - rank(b));
    if (field.group === null) {
      const type = field.mapKey === null ? field.type : `map<${field.mapKey}, ${field.type}>`;
      this.#statement(`${type} ${field.name} = ${field.number}`, options);
    } else {
      this.#statement(`group ${field.group.name} = ${field.number}`, options, "");
      this.#body(field.group);
    }
  };

  readonly #extend = ({ extendee, fields }: ProtoExtend): void => {
    this.#write(`extend ${extendee} {`);
    this.#section(fields, this.#field);
    this.#write("}");
  };

  readonly #service = (service: ProtoService): void => {
    this.#write(`service ${service.name} {`);
    this.#section(service.options, this.#optionStatement);
    this.#section(service.methods, ({ name, input, output, options }) => {
      const [from, to] = [input, output].map(({ type, isStream }) => (isStream ? `stream ${type}` : type));
      this.#write(`rpc ${name} (${from}) returns (${to})${options.length > 0 ? " {" : ""}`);
      this.#section(options, this.#optionStatement);
      this.#write(options.length > 0 ? "};" : ";");
    });
    this.#write("}");
  };

  #statement(text: string, options: readonly ProtoOption[], end = ";"): void {
    this.#write(text);
    if (options.length > 0) {
      this.#write(" [");
      if (options.length === 1) this.#option(options[0]!, " = ");
      else this.#section(options, (option) => this.#option(option, " = "), ",");
      this.#write("]");
    }
    this.#write(end);
  }

  readonly #optionStatement = (option: ProtoOption): void => {
    this.#write("option ");
    this.#option(option, " = ");
    this.#write(";");
  };

  #option({ name, value }: ProtoOption, sign: string): void {
    this.#write(name + sign);
    this.#value(value);
  }

  readonly #value = (value: OptionValue): void => {
    if (value.kind === "word") this.#write(value.text);
    else if (value.kind === "string") this.#write(`"${escaped(value.bytes)}"`);
    else if (value.kind === "list") {
      this.#write("[");
      this.#section(value.items, this.#value, ",");
      this.#write("]");
    } else {
      this.#write("{");
      this.#section(value.entries, (entry) => this.#option(entry, ": "), ",");
      this.#write("}");
    }
  };
}

function tooLarge(): SchemaError {
  return new SchemaError(`the schema has more than ${limits.schemaBytesMax} bytes when it is printed`);
}
