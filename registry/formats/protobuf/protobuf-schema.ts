// core: a parsed Protobuf schema with its imports. Text becomes a syntax tree (parse.ts), whose names are
// resolved (link.ts). The registry prints and compares trees; records are read and written with the library's
// descriptors, which are built from the trees on demand.
import type { DescExtension, DescMessage, FileRegistry } from "@bufbuild/protobuf";
import type { FileDescriptorProto } from "@bufbuild/protobuf/wkt";
import { limits } from "../../../base/limits.ts";
import { encodeMessageIndexes, readMessageIndexes } from "../../../proto/schemas/framing.ts";
import type { SchemaText } from "../../../proto/schemas/types.ts";
import type { ParsedSchema } from "../format.ts";
import { SchemaError } from "../schema-error.ts";
import { builtInFile, metaPath } from "./built-in-files.ts";
import { fromDescriptor } from "./from-descriptor.ts";
import { library } from "./library.ts";
import { Names, qualified } from "./link.ts";
import { meaningOf, outlineOf } from "./meaning.ts";
import { normalized } from "./normalize.ts";
import { parseProto } from "./parse.ts";
import { printProto } from "./print.ts";
import { mapEntryOf, nestedMessages, type ProtoFile, type ProtoMessage } from "./syntax.ts";
import { toDescriptor } from "./to-descriptor.ts";
import { checkPayload, ProtobufDataError } from "./wire.ts";

/** The text of a schema has no file name. This is the one that Confluent's registry gives it. */
const ownPath = "default";

/** Each schema is parsed together with all its imports, and other requests wait for the parser meanwhile. */
const importedBytesMax = 4 * limits.schemaBytesMax;

/** Throws SchemaError for the library's errors too. */
function asSchemaError<Result>(prefix: string, run: () => Result): Result {
  try {
    return run();
  } catch (cause) {
    if (prefix === "" && cause instanceof SchemaError) throw cause;
    throw new SchemaError(prefix + (cause as Error).message, { cause });
  }
}

/** Null if the text is not base64. A .proto file that declares anything has a semicolon or a brace. */
function descriptorIn(text: string): FileDescriptorProto | null {
  if (!/^[A-Za-z0-9+/]+={0,2}$/.test(text.trim())) return null;
  const { runtime, wellKnown } = library();
  return asSchemaError("the schema is neither a .proto file nor a descriptor in base64: ", () => {
    const bytes = Buffer.from(text, "base64");
    if (bytes.length === 0) throw new Error("it is too short");
    checkPayload(wellKnown.FileDescriptorProtoSchema, bytes);
    return runtime.fromBinary(wellKnown.FileDescriptorProtoSchema, bytes);
  });
}

let meta: ProtobufSchema | undefined;

/** Confluent's own options can be used without importing their file. */
export function confluentOptions(): FileRegistry {
  meta ??= new ProtobufSchema({ text: builtInFile(metaPath) as string, imports: [] }, false);
  return meta.registry();
}

export class ProtobufSchema implements ParsedSchema {
  readonly file: ProtoFile;
  readonly names: Names = new Names();
  readonly text: string;
  readonly name: string | null;
  /** The imported files by path, each after its own imports. */
  readonly #imported = new Map<string, ProtoFile>();
  #registry: FileRegistry | undefined;
  #descriptor: FileDescriptorProto | undefined;

  /** Throws SchemaError. */
  constructor(schema: Pick<SchemaText, "text" | "imports">, isStrict: boolean) {
    if (schema.imports.length > limits.schemaReferencesMax) {
      throw new SchemaError(`the schema has more than ${limits.schemaReferencesMax} references`);
    }
    if (schema.imports.reduce((sum, { text }) => sum + text.length, 0) > importedBytesMax) {
      throw new SchemaError(`the files that the schema imports have more than ${importedBytesMax} bytes`);
    }
    this.file = asSchemaError("", () => ownFile(schema));
    this.#import(this.file, new Map(schema.imports.map(({ name, text }) => [name, text])), []);
    this.names.add(this.file, isStrict);
    this.text = printProto(this.file);
    const first = this.file.messages[0];
    this.name = first === undefined ? null : this.names.scopeOf(first).fullName;
    // A schema that is accepted must stay readable both as text and as a descriptor.
    if (isStrict) this.formatted("serialized");
  }

  #import(file: ProtoFile, references: Map<string, string>, chain: readonly string[]): void {
    for (const { path } of file.imports) {
      if (this.#imported.has(path)) continue;
      const name = JSON.stringify(path.slice(0, 200));
      if (chain.includes(path)) throw new SchemaError(`the file ${name} imports itself`);
      const source = references.get(path) ?? builtInFile(path);
      if (source === null) {
        throw new SchemaError(
          `the import ${name} is unknown. Register it, and add a reference with this name`,
        );
      }
      const imported = asSchemaError(`in the import ${name}: `, () => {
        const descriptor = typeof source === "string" ? descriptorIn(source) : source.proto;
        return descriptor === null
          ? parsedText(source as string)
          : fromDescriptor(descriptor, () => undefined);
      });
      this.#import(imported, references, [...chain, path]);
      asSchemaError(`in the import ${name}: `, () => this.names.add(imported, false));
      this.#imported.set(path, imported);
    }
  }

  normalizedText(): string {
    return printProto(normalized(this.file, this.names));
  }

  lookupKey(): string {
    let types: FileRegistry | null | undefined;
    return meaningOf(this.file, this.names, (name) => {
      try {
        if (types === undefined) types = this.registry();
      } catch (error) {
        // A stored schema may have no descriptor. Its custom options are then compared as they are written.
        if (!(error instanceof SchemaError)) throw error;
        types = null;
      }
      return types?.getExtension(name) ?? confluentOptions().getExtension(name);
    });
  }

  idKey(): string {
    return outlineOf(this.file) + this.lookupKey();
  }

  formatted(format: string): string | null {
    if (format !== "serialized") return null;
    const { runtime, wellKnown } = library();
    const bytes = asSchemaError("", () =>
      runtime.toBinary(wellKnown.FileDescriptorProtoSchema, this.descriptor()),
    );
    return Buffer.from(bytes).toString("base64");
  }

  /** With all options that are defined. Throws SchemaError. */
  descriptor(): FileDescriptorProto {
    const registry = this.registry();
    this.#descriptor ??= toDescriptor(
      ownPath,
      this.file,
      this.names,
      (name) => registry.getExtension(name) ?? confluentOptions().getExtension(name),
    );
    return this.#descriptor;
  }

  /** The types of all files. Of the custom options they have only Confluent's. Throws SchemaError. */
  registry(): FileRegistry {
    this.#registry ??= asSchemaError("", () => {
      const { runtime, wellKnown } = library();
      const extension = (name: string): DescExtension | undefined =>
        name.startsWith("confluent.") ? confluentOptions().getExtension(name) : undefined;
      const file = [...this.#imported, [ownPath, this.file] as const].map(([path, one]) =>
        toDescriptor(path, one, this.names, extension),
      );
      return runtime.createFileRegistry(runtime.create(wellKnown.FileDescriptorSetSchema, { file }));
    });
    return this.#registry;
  }

  /** The full name of the message that a record's indexes point to. Null if there is none. */
  nameAt(indexes: readonly number[]): string | null {
    let parent: ProtoFile | ProtoMessage = this.file;
    for (const index of indexes) {
      const message: ProtoMessage | undefined = parent.messages[index] ?? nestedMessages(parent)[index];
      if (message === undefined) return null;
      parent = message;
    }
    return parent === this.file ? null : this.names.scopeOf(parent).fullName;
  }

  /** The messages of this file, each before those nested in it. The entries of maps are left out. */
  messageNames(parent: ProtoFile | ProtoMessage = this.file): string[] {
    return nestedMessages(parent)
      .filter((message) => mapEntryOf(message) === null)
      .flatMap((message) => [this.names.scopeOf(message).fullName, ...this.messageNames(message)]);
  }

  /** The type of a record, and the bytes that follow its message indexes. Throws if they point nowhere. */
  split(payload: Uint8Array, start = 0): { name: string; body: Uint8Array } {
    const { indexes, end } = readMessageIndexes(payload, start);
    const name = this.nameAt(indexes);
    if (name !== null) return { name, body: payload.subarray(end) };
    const problem = `its message indexes [${indexes.slice(0, 10)}] point to no message of its schema`;
    throw new ProtobufDataError(`${problem}; some Protobuf serializers wrongly leave them out`);
  }

  /** The bytes between the id and a message of this type. Throws ProtobufDataError. */
  prefixOf(fullName: string): Uint8Array {
    const indexes = this.indexesOf(fullName);
    if (indexes === null) throw this.#noMessage(fullName);
    return encodeMessageIndexes(indexes);
  }

  /** Null if this file does not define the message. */
  indexesOf(fullName: string): number[] | null {
    const found = this.names.find(`.${fullName}`, this.names.root, ["message"]);
    if (found?.file !== this.file) return null;
    const indexes: number[] = [];
    for (let at = found; at.message !== null; at = at.parent!) {
      indexes.unshift(nestedMessages(at.parent!.message ?? this.file).indexOf(at.message));
    }
    return indexes;
  }

  /** Throws ProtobufDataError if there is no such message. */
  message(fullName: string): DescMessage {
    const message = this.registry().getMessage(fullName);
    if (message === undefined) throw this.#noMessage(fullName);
    return message;
  }

  #noMessage(fullName: string): ProtobufDataError {
    const scope = this.names.scopeOf(this.file);
    const known = this.file.messages.slice(0, 10).map(({ name }) => qualified(scope, name));
    return new ProtobufDataError(
      `the schema has no message ${fullName}. It has ${known.join(", ") || "none"}`,
    );
  }
}

function parsedText(text: string): ProtoFile {
  if (text.trim() === "") throw new SchemaError("the schema is empty");
  return parseProto(text);
}

function ownFile({ text, imports }: Pick<SchemaText, "text" | "imports">): ProtoFile {
  if (Buffer.byteLength(text) > limits.schemaBytesMax) {
    throw new SchemaError(`the schema has more than ${limits.schemaBytesMax} bytes`);
  }
  const descriptor = descriptorIn(text);
  if (descriptor === null) return parsedText(text);
  // Custom options can only be read with their definitions, which may be in this very file.
  let types: FileRegistry | undefined;
  const file = fromDescriptor(descriptor, (message, number) => {
    if (types === undefined) {
      const plain = printProto(fromDescriptor(descriptor, () => undefined));
      types = new ProtobufSchema({ text: plain, imports }, false).registry();
    }
    return types.getExtensionFor(message, number) ?? confluentOptions().getExtensionFor(message, number);
  });
  // The text is what gets stored, so it is the text that has to be valid.
  return parseProto(printProto(file));
}
