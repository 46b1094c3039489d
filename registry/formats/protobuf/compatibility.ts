// core: whether one Protobuf schema can read what another wrote, by the rules of Confluent's registry.
import { limits } from "../../../base/limits.ts";
import type { ComparisonOptions, Incompatibility } from "../format.ts";
import { SchemaError } from "../schema-error.ts";
import type { Definition, FieldType, Names } from "./link.ts";
import { allFields, mapEntryOf, nestedMessages, type ProtoField, type ProtoFile } from "./syntax.ts";

interface Side {
  readonly file: ProtoFile;
  readonly names: Names;
}

const groups = [
  ["int32", "int64", "uint32", "uint64", "bool"],
  ["sint32", "sint64"],
  ["string", "bytes"],
  ["fixed32", "sfixed32"],
  ["fixed64", "sfixed64"],
  ["float"],
  ["double"],
];

/** The types that are encoded alike. Null for a message. */
function groupOf(type: string | Definition): string[] | null {
  if (typeof type === "string") return groups.find((group) => group.includes(type))!;
  return type.kind === "enum" ? groups[0]! : null;
}

function typeText({ mapKey, type }: FieldType): string {
  const name = typeof type === "string" ? type : type.fullName;
  return mapKey === null ? name : `map<${mapKey}, ${name}>`;
}

export function protobufProblems(reader: Side, writer: Side, options: ComparisonOptions): Incompatibility[] {
  return new Comparison(reader, writer, options.candidate === "reader").run();
}

/** The fields of one message, which both sides must define, that the reader would misread. */
export function typeConflicts(reader: Side, writer: Side, message: string): Incompatibility[] {
  const problems = new Comparison(reader, writer, true).runFor(message);
  return problems.filter(({ errorType }) => /^FIELD_(?:KIND|SCALAR_KIND|NAMED_TYPE)_/.test(errorType));
}

class Comparison {
  readonly #reader: Side;
  readonly #writer: Side;
  readonly #isReaderNew: boolean;
  readonly #problems: Incompatibility[] = [];
  /** The reader's message for each of the writer's. It grows while `run` goes through it. */
  readonly #pairs = new Map<Definition, Definition>();
  #steps = 0;

  constructor(reader: Side, writer: Side, isReaderNew: boolean) {
    this.#reader = reader;
    this.#writer = writer;
    this.#isReaderNew = isReaderNew;
  }

  run(): Incompatibility[] {
    const reader = this.#reader;
    const writer = this.#writer;
    if (reader.file.package !== writer.file.package) {
      const change = this.#change(reader.file.package ?? "none", writer.file.package ?? "none");
      this.#add("PACKAGE_CHANGED", `the package ${change}`, "Keep the package, or use a new subject.");
    }
    this.#nested(reader.names.scopeOf(reader.file), writer.file);
    for (const [written, read] of this.#pairs) {
      this.#fields(read, written);
      this.#oneofs(read, written);
      if (written.file === writer.file) this.#nested(read, written.message!);
    }
    return this.#problems;
  }

  runFor(message: string): Incompatibility[] {
    const find = ({ names }: Side): Definition => names.message(`.${message}`, names.root, "the record");
    this.#pairs.set(find(this.#writer), find(this.#reader));
    for (const [written, read] of this.#pairs) this.#fields(read, written);
    return this.#problems;
  }

  #add(errorType: string, problem: string, remedy: string): void {
    this.#problems.push({ errorType, problem, remedy });
  }

  #change(read: string, written: string): string {
    return this.#isReaderNew ? `changed from ${written} to ${read}` : `changed from ${read} to ${written}`;
  }

  #nested(read: Definition, written: Parameters<typeof nestedMessages>[0]): void {
    for (const message of nestedMessages(written)) {
      if (mapEntryOf(message) !== null) continue;
      const definition = this.#writer.names.scopeOf(message);
      const match = read.children.get(message.name);
      const name = `the message ${definition.fullName}`;
      if (match?.kind === "message") this.#pairs.set(definition, match);
      else if (this.#isReaderNew) this.#add("MESSAGE_REMOVED", `${name} was removed`, "Keep it.");
      else {
        const remedy = "Define it in an imported file, or use BACKWARD compatibility.";
        this.#add("MESSAGE_REMOVED", `${name} is new`, remedy);
      }
    }
  }

  #fields(read: Definition, written: Definition): void {
    const unmatched = new Map(allFields(written.message!).map((field) => [field.number, field]));
    const required = (errorType: string, field: ProtoField, isNew: boolean): void => {
      if (field.label !== "required") return;
      const problem = `the required field ${read.fullName}.${field.name} ${isNew ? "is new" : "was removed"}`;
      this.#add(errorType, problem, isNew ? "Make it optional." : "Keep it.");
    };
    for (const field of allFields(read.message!)) {
      if (++this.#steps > limits.schemaComparisonStepsMax) {
        throw new SchemaError(
          `comparing the schemas takes more than ${limits.schemaComparisonStepsMax} steps`,
        );
      }
      const other = unmatched.get(field.number);
      unmatched.delete(field.number);
      if (other === undefined) required("REQUIRED_FIELD_ADDED", field, this.#isReaderNew);
      else this.#field(field, read, other, written);
    }
    for (const field of unmatched.values()) required("REQUIRED_FIELD_REMOVED", field, !this.#isReaderNew);
  }

  #field(field: ProtoField, scope: Definition, other: ProtoField, otherScope: Definition): void {
    const read = this.#reader.names.typeOf(field, scope);
    const written = this.#writer.names.typeOf(other, otherScope);
    const name = `${scope.fullName}.${(this.#isReaderNew ? field : other).name} (number ${field.number})`;
    const refuse = (errorType: string, change = this.#change(typeText(read), typeText(written))): void =>
      this.#add(errorType, `${name} ${change}`, "Keep it as it was, and add a field with a new number.");
    const group = groupOf(read.type);
    const otherGroup = groupOf(written.type);
    if ((read.mapKey === null) !== (written.mapKey === null) || (group === null) !== (otherGroup === null)) {
      refuse("FIELD_KIND_CHANGED");
    } else if (group !== otherGroup || groupOf(read.mapKey ?? "bool") !== groupOf(written.mapKey ?? "bool")) {
      refuse("FIELD_SCALAR_KIND_CHANGED");
    } else if (group === null) {
      const type = read.type as Definition;
      const otherType = written.type as Definition;
      const form = ({ group }: ProtoField): string => (group === null ? "a message" : "a group");
      if (type.fullName !== otherType.fullName) refuse("FIELD_NAMED_TYPE_CHANGED");
      else if (form(field) !== form(other))
        refuse("FIELD_KIND_CHANGED", this.#change(form(field), form(other)));
      // An imported message may have changed with the version of its reference.
      else if (!this.#pairs.has(otherType)) this.#pairs.set(otherType, type);
    } else if (read.mapKey === null && !group.includes("string") && field.label !== other.label) {
      if (field.label === null || other.label === null) return;
      refuse("FIELD_NUMERIC_LABEL_CHANGED", this.#change(field.label, other.label));
    }
  }

  #oneofs(read: Definition, written: Definition): void {
    const before = new Map(written.message!.oneofs.map((oneof) => [oneof.name, oneof]));
    // Fields with different origins can be set together, and a oneof would keep only one of them.
    const origins = new Map<number, object>(written.message!.fields.map((field) => [field.number, field]));
    for (const oneof of before.values()) for (const { number } of oneof.fields) origins.set(number, oneof);
    const [joined, left] = this.#isReaderNew ? ["moved into", "was removed from"] : ["left", "is new in"];
    const advice = this.#isReaderNew ? "Keep it." : "Add it outside the oneof.";
    for (const oneof of read.message!.oneofs) {
      const name = `the oneof ${read.fullName}.${oneof.name}`;
      const same = before.get(oneof.name);
      const moved = oneof.fields.filter(({ number }) => origins.has(number) && origins.get(number) !== same);
      const problem = `${moved.map((field) => field.name).join(", ")} ${joined} ${name}`;
      const remedy = "Leave existing fields where they were, and add fields with new numbers.";
      if (same === undefined) {
        const isSeveral = new Set(moved.map(({ number }) => origins.get(number))).size > 1;
        if (isSeveral) this.#add("MULTIPLE_FIELDS_MOVED_TO_ONEOF", problem, remedy);
        continue;
      }
      if (moved.length > 0) this.#add("FIELD_MOVED_TO_EXISTING_ONEOF", problem, remedy);
      const kept = new Set(oneof.fields.map(({ number }) => number));
      for (const field of same.fields.filter(({ number }) => !kept.has(number))) {
        this.#add("ONEOF_FIELD_REMOVED", `${field.name} ${left} ${name}`, advice);
      }
    }
    // A oneof's name is not encoded, so a renamed one is recognized by its members.
    const numbers = new Set(allFields(read.message!).map(({ number }) => number));
    const names = new Set(read.message!.oneofs.map(({ name }) => name));
    const homes = new Map(
      read.message!.oneofs.flatMap(({ name, fields }) => fields.map(({ number }) => [number, name] as const)),
    );
    for (const { name, fields } of before.values().filter(({ name }) => !names.has(name))) {
      const renamed = fields.map(({ number }) => homes.get(number)).find((home) => home !== undefined);
      if (renamed === undefined) continue;
      const subject = `the oneof ${read.fullName}.${this.#isReaderNew ? renamed : name}`;
      for (const field of fields.filter(({ number }) => !numbers.has(number)))
        this.#add("ONEOF_FIELD_REMOVED", `${field.name} ${left} ${subject}`, advice);
    }
  }
}
