// core: parses the text of a proto2 or proto3 file. Names are resolved and checked later, in link.ts.
import { limits } from "../../../base/limits.ts";
import {
  type Declarations,
  emptyFile,
  emptyMessage,
  enumNumberMax,
  fieldNumberMax,
  integerOf,
  type Label,
  type NumberRange,
  type OptionValue,
  type ProtoEnum,
  type ProtoField,
  type ProtoFile,
  type ProtoMessage,
  type ProtoMethod,
  type ProtoOneof,
  type ProtoOption,
  type ProtoService,
  plainField,
  type Reserved,
} from "./syntax.ts";
import { Tokens, unescaped } from "./tokens.ts";

export const editionsRefusal = 'Protobuf editions are not supported. Use syntax = "proto3" or "proto2"';

/** A descriptor repeats the options of an `extensions` statement for each of its ranges. */
const rangesWithOptionsMax = 10;

/** Throws SchemaError. */
export function parseProto(text: string): ProtoFile {
  return new Parser(text).file();
}

class Parser {
  readonly #tokens: Tokens;
  #depth = 0;

  constructor(text: string) {
    this.#tokens = new Tokens(text);
  }

  file(): ProtoFile {
    const tokens = this.#tokens;
    const file = emptyFile();
    if (tokens.text === "edition") throw tokens.error(editionsRefusal);
    if (tokens.accept("syntax")) {
      tokens.expect("=");
      const syntax = tokens.kind === "string" ? tokens.text.slice(1, -1) : "";
      if (syntax !== "proto2" && syntax !== "proto3") throw tokens.unexpected('"proto2" or "proto3"');
      file.syntax = syntax;
      tokens.next();
      tokens.expect(";");
    }
    while (tokens.kind !== "end") {
      if (tokens.accept(";") || this.#declaration(file)) continue;
      if (tokens.accept("service")) file.services.push(this.#service());
      else if (tokens.accept("import")) {
        const modifier = (["public", "weak"] as const).find((word) => tokens.accept(word)) ?? null;
        file.imports.push({ path: Buffer.from(this.#string()).toString(), modifier });
        tokens.expect(";");
      } else if (file.package === null && tokens.accept("package")) {
        if (tokens.kind !== "name") throw tokens.unexpected("the name of the package");
        file.package = this.#dottedName();
        tokens.expect(";");
      } else throw tokens.unexpected("message, enum, import, option, extend or service");
    }
    return file;
  }

  #declaration(parent: Declarations): boolean {
    const tokens = this.#tokens;
    if (tokens.accept("message")) parent.messages.push(this.#message(this.#name("message")));
    else if (tokens.accept("enum")) parent.enums.push(this.#enum());
    else if (tokens.accept("extend")) {
      const extend = { extendee: this.#dottedName(), fields: [] as ProtoField[] };
      this.#block(() => extend.fields.push(this.#field()));
      parent.extends.push(extend);
    } else return this.#optionStatement(parent.options);
    return true;
  }

  #nested<Result>(read: () => Result): Result {
    if (++this.#depth > limits.schemaDepthMax) {
      throw this.#tokens.error(`the schema is nested more than ${limits.schemaDepthMax} levels deep`);
    }
    const result = read();
    this.#depth--;
    return result;
  }

  #block(statement: () => unknown): void {
    const tokens = this.#tokens;
    tokens.expect("{");
    this.#nested(() => {
      while (!tokens.accept("}")) {
        if (tokens.kind === "end") throw tokens.unexpected('"}"');
        if (!tokens.accept(";")) statement();
      }
    });
  }

  #message(name: string): ProtoMessage {
    const tokens = this.#tokens;
    const message = emptyMessage(name);
    this.#block(() => {
      if (this.#declaration(message)) return;
      if (tokens.accept("oneof")) message.oneofs.push(this.#oneof());
      else if (tokens.accept("reserved")) message.reserved.push(this.#reserved(fieldNumberMax));
      else if (tokens.accept("extensions")) {
        const ranges = this.#separated(() => this.#range(fieldNumberMax));
        const options = this.#bracketedOptions();
        if (options.length > 0 && ranges.length > rangesWithOptionsMax) {
          throw tokens.error(`more than ${rangesWithOptionsMax} ranges share options. Split the statement`);
        }
        message.extensions.push({ ranges, options });
        tokens.expect(";");
      } else message.fields.push(this.#field());
    });
    return message;
  }

  #oneof(): ProtoOneof {
    const oneof: ProtoOneof = { name: this.#name("oneof"), options: [], fields: [] };
    this.#block(() => this.#optionStatement(oneof.options) || oneof.fields.push(this.#field()));
    return oneof;
  }

  #field(): ProtoField {
    const tokens = this.#tokens;
    const labels: Label[] = ["optional", "required", "repeated"];
    const label = labels.find((word) => tokens.accept(word)) ?? null;
    let type = this.#dottedName();
    let mapKey: string | null = null;
    if (type === "map" && tokens.accept("<")) {
      mapKey = this.#dottedName();
      tokens.expect(",");
      type = this.#dottedName();
      tokens.expect(">");
    }
    const name = this.#name("field");
    tokens.expect("=");
    const field = { ...plainField(type, name, this.#integer()), label, mapKey };
    const options = this.#bracketedOptions();
    if (type === "group" && mapKey === null && tokens.text === "{") {
      return { ...field, options, type: name, name: name.toLowerCase(), group: this.#message(name) };
    }
    tokens.expect(";");
    return { ...field, options };
  }

  #enum(): ProtoEnum {
    const tokens = this.#tokens;
    const result: ProtoEnum = { name: this.#name("enum"), options: [], reserved: [], values: [] };
    this.#block(() => {
      if (this.#optionStatement(result.options)) return;
      const name = this.#name("enum value");
      if (name === "reserved" && tokens.text !== "=") {
        result.reserved.push(this.#reserved(enumNumberMax));
        return;
      }
      tokens.expect("=");
      result.values.push({ name, number: this.#integer(), options: this.#bracketedOptions() });
      tokens.expect(";");
    });
    return result;
  }

  #service(): ProtoService {
    const tokens = this.#tokens;
    const service: ProtoService = { name: this.#name("service"), options: [], methods: [] };
    const side = (): ProtoMethod["input"] => {
      tokens.expect("(");
      const result = { isStream: tokens.accept("stream"), type: this.#dottedName() };
      tokens.expect(")");
      return result;
    };
    this.#block(() => {
      if (this.#optionStatement(service.options)) return;
      tokens.expect("rpc");
      const name = this.#name("method");
      const input = side();
      tokens.expect("returns");
      const method: ProtoMethod = { name, input, output: side(), options: [] };
      if (tokens.text !== "{") tokens.expect(";");
      else this.#block(() => this.#optionStatement(method.options) || tokens.expect("option"));
      service.methods.push(method);
    });
    return service;
  }

  #reserved(max: number): Reserved {
    const items = this.#separated(() =>
      this.#tokens.kind === "string" ? Buffer.from(this.#string()).toString() : this.#range(max),
    );
    this.#tokens.expect(";");
    return items;
  }

  #range(max: number): NumberRange {
    const from = this.#integer();
    if (!this.#tokens.accept("to")) return { from, to: from };
    const to = this.#tokens.accept("max") ? max : this.#integer();
    if (to < from) throw this.#tokens.error(`the range ${from} to ${to} ends before it begins`);
    return { from, to };
  }

  #separated<Item>(item: () => Item): Item[] {
    const items = [item()];
    while (this.#tokens.accept(",")) items.push(item());
    return items;
  }

  #optionStatement(options: ProtoOption[]): boolean {
    if (!this.#tokens.accept("option")) return false;
    options.push(this.#option());
    this.#tokens.expect(";");
    return true;
  }

  #bracketedOptions(): ProtoOption[] {
    if (!this.#tokens.accept("[")) return [];
    const options = this.#separated(() => this.#option());
    this.#tokens.expect("]");
    return options;
  }

  #option(): ProtoOption {
    const tokens = this.#tokens;
    const parts: string[] = [];
    do {
      if (parts.length === limits.schemaDepthMax) throw tokens.error("the option's name has too many parts");
      if (tokens.accept("(")) {
        parts.push(`(${this.#dottedName()})`);
        tokens.expect(")");
      } else parts.push(this.#name("option"));
    } while (tokens.accept("."));
    tokens.expect("=");
    return { name: parts.join("."), value: this.#value() };
  }

  #value(): OptionValue {
    const tokens = this.#tokens;
    if (tokens.kind === "string") return { kind: "string", bytes: this.#string() };
    if (tokens.accept("{")) return this.#nested(() => this.#entries("}"));
    if (tokens.accept("<")) return this.#nested(() => this.#entries(">"));
    if (tokens.accept("[")) {
      const items = tokens.text === "]" ? [] : this.#nested(() => this.#separated(() => this.#value()));
      tokens.expect("]");
      return { kind: "list", items };
    }
    const sign = tokens.accept("-") ? "-" : "";
    if (sign === "") tokens.accept("+");
    const text = tokens.kind === "name" ? this.#dottedName() : tokens.take("number", "a value");
    return { kind: "word", text: sign + text };
  }

  #entries(close: string): OptionValue {
    const tokens = this.#tokens;
    const entries: ProtoOption[] = [];
    while (!tokens.accept(close)) {
      let name: string;
      if (tokens.accept("[")) {
        name = `[${this.#dottedName()}${tokens.accept("/") ? `/${this.#dottedName()}` : ""}]`;
        tokens.expect("]");
      } else name = this.#name("field");
      tokens.accept(":");
      entries.push({ name, value: this.#value() });
      if (!tokens.accept(",")) tokens.accept(";");
    }
    return { kind: "message", entries };
  }

  /** Adjacent literals are one string. */
  #string(): Uint8Array {
    const parts: Uint8Array[] = [];
    do parts.push(unescaped(this.#tokens.take("string", "a string").slice(1, -1)));
    while (this.#tokens.kind === "string");
    return Buffer.concat(parts);
  }

  #integer(): number {
    const tokens = this.#tokens;
    const value = integerOf((tokens.accept("-") ? "-" : "") + tokens.text);
    if (value === null || BigInt.asIntN(32, value) !== value) throw tokens.unexpected("a 32-bit integer");
    tokens.next();
    return Number(value);
  }

  #name(of: string): string {
    return this.#tokens.take("name", `the name of the ${of}`);
  }

  #dottedName(): string {
    const tokens = this.#tokens;
    let name = (tokens.accept(".") ? "." : "") + tokens.take("name", "a type name");
    while (tokens.accept(".")) name += `.${tokens.take("name", "a name")}`;
    return name;
  }
}
