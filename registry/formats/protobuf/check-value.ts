// core: checks a protobuf-es message, or the plain object that initializes one, before it is encoded. The
// library would ignore a misspelt field, write a Date as an empty message and coerce other values.
import type { DescField, DescMessage, DescOneof } from "@bufbuild/protobuf";
import { limits } from "../../../base/limits.ts";
import { scalarNames } from "./syntax.ts";
import { hasPresence, ProtobufDataError, rangeProblem } from "./wire.ts";

const isRecord = (value: unknown): value is Record<string, unknown> =>
  Object.prototype.toString.call(value) === "[object Object]";

function described(value: unknown): string {
  if (typeof value === "string") return "a string";
  if (typeof value === "bigint") return `${value}n`;
  if (typeof value !== "object" || value === null)
    return typeof value === "function" ? "a function" : String(value);
  return isRecord(value) ? "an object" : `a value of the class ${value.constructor?.name}`;
}

export function isWrapper({ typeName, fields }: DescMessage): boolean {
  return (
    fields.length === 1 &&
    /^google\.protobuf\.(?:Double|Float|U?Int\d\d|Bool|String|Bytes)Value$/.test(typeName)
  );
}

/** Null if the scalar type, such as `uint32`, holds the value. A 64-bit integer may be a string of digits. */
export function scalarProblem(type: string, value: unknown): string | null {
  const expected = (what: string): string => `expected ${what}, found ${described(value)}`;
  if (type === "string") {
    if (typeof value !== "string") return expected("a string");
    return value.isWellFormed() ? null : "the string has half of a surrogate pair, which UTF-8 cannot hold";
  }
  if (type === "bool") return typeof value === "boolean" ? null : expected("true or false");
  if (type === "bytes") return value instanceof Uint8Array ? null : expected("a Uint8Array");
  if (type === "double" || type === "float") {
    if (typeof value !== "number") return expected("a number");
    const overflows = type === "float" && Number.isFinite(value) && !Number.isFinite(Math.fround(value));
    return overflows ? `${value} is outside the range of float` : null;
  }
  if (type.endsWith("32")) {
    if (!Number.isInteger(value)) return expected("an integer");
    const number = value as number;
    return number >= 0 && number < 2 ** 31 ? null : rangeProblem(type, BigInt(number));
  }
  const isDigits = typeof value === "string" && /^-?\d{1,20}$/.test(value);
  if (typeof value !== "bigint" && !Number.isSafeInteger(value) && !isDigits) return expected("a bigint");
  return rangeProblem(type, BigInt(value as bigint));
}

/** Throws ProtobufDataError. */
export function checkValue(message: DescMessage, value: unknown): void {
  new Checker(message.typeName).message(message, value);
}

const memberMaps = new WeakMap<DescMessage, Map<string, DescField | DescOneof>>();

function membersOf(message: DescMessage): Map<string, DescField | DescOneof> {
  let members = memberMaps.get(message);
  if (members === undefined) {
    members = new Map(message.members.map((member) => [member.localName, member]));
    memberMaps.set(message, members);
  }
  return members;
}

class Checker {
  readonly #path: (string | number)[];
  #depth = 0;
  #items = 0;

  constructor(root: string) {
    this.#path = [root];
  }

  #fail(problem: string): never {
    const steps = this.#path
      .slice(0, 12)
      .map((step) => (typeof step === "number" ? `[${step}]` : `.${step}`));
    throw new ProtobufDataError(`${steps.join("").slice(1)}: ${problem}`);
  }

  #descend(levels: number): void {
    this.#depth += levels;
    if (this.#depth > limits.schemaDepthMax) {
      this.#fail(`the value is nested more than ${limits.schemaDepthMax} levels deep`);
    }
  }

  #count(items: number): void {
    this.#items += items;
    if (this.#items > limits.schemaItemsMax)
      this.#fail(`the value has more than ${limits.schemaItemsMax} items`);
  }

  message(type: DescMessage, value: unknown): void {
    if (!isRecord(value)) {
      const hint = value instanceof Date ? "; convert it with timestampFromDate()" : "";
      this.#fail(`expected a ${type.typeName}, found ${described(value)}${hint}`);
    }
    const isCreated = value.$typeName !== undefined;
    if (isCreated && value.$typeName !== type.typeName) {
      this.#fail(`expected a ${type.typeName}, found a ${String(value.$typeName)}`);
    }
    this.#descend(1);
    this.#count(type.fields.length >> 4);
    const members = membersOf(type);
    for (const key of Object.keys(value)) {
      if (members.has(key) || key === "$typeName" || value[key] === undefined) continue;
      if (key === "$unknown" && isCreated) continue;
      const meant = type.fields.find((field) => field.name === key || field.localName === key);
      const place =
        meant?.oneof === undefined ? "" : `${meant.oneof.localName}: { case: "${meant.localName}", value }`;
      const hint = meant === undefined ? "" : `; write ${place || meant.localName}`;
      this.#fail(`there is no property ${JSON.stringify(key.slice(0, 100))}${hint}`);
    }
    for (const [key, member] of members) {
      const own = isCreated && !Object.hasOwn(value, key) ? undefined : value[key];
      this.#path.push(key);
      // create() fills in what a plain object lacks, but leaves a message as it is.
      const isAbsent = isCreated
        ? own === undefined && member.kind === "field" && hasPresence(member)
        : own == null;
      if (!isAbsent) this.#member(member, own);
      this.#path.pop();
    }
    this.#depth--;
  }

  #member(member: DescField | DescOneof, value: unknown): void {
    if (member.kind === "oneof") {
      const field = isRecord(value)
        ? member.fields.find(({ localName }) => localName === value.case)
        : undefined;
      if (field !== undefined) this.#single(field, (value as { value: unknown }).value);
      else if (!isRecord(value) || Object.values(value).some((part) => part !== undefined)) {
        this.#fail(
          `expected { case, value } with one of ${member.fields.map((one) => one.localName).join(", ")}`,
        );
      }
    } else if (member.fieldKind === "list") {
      if (!Array.isArray(value)) this.#fail(`expected an array, found ${described(value)}`);
      this.#count(value.length);
      for (let index = 0; index < value.length; index++) {
        this.#path.push(index);
        this.#single(member, value[index]);
        this.#path.pop();
      }
    } else if (member.fieldKind === "map") {
      if (!isRecord(value)) this.#fail(`expected an object, found ${described(value)}`);
      for (const [key, item] of Object.entries(value)) {
        this.#count(1);
        this.#path.push(key.slice(0, 100));
        this.#key(scalarNames.get(member.mapKey)!, key);
        this.#single(member, item);
        this.#path.pop();
      }
    } else this.#single(member, value);
  }

  #key(type: string, key: string): void {
    if (type === "string") this.#scalar(type, key);
    else if (!(type === "bool" ? /^(?:true|false)$/ : /^(?:0|-?[1-9]\d{0,19})$/).test(key)) {
      this.#fail(`the key is not a valid ${type}`);
    } else if (type !== "bool") this.#scalar(type, type.endsWith("32") ? Number(key) : key);
  }

  #single(field: DescField, value: unknown): void {
    const { message } = field;
    if (field.enum !== undefined) {
      this.#scalar("int32", value);
      if (!field.enum.open && field.enum.value[value as number] === undefined) {
        this.#fail(`${value} is not a value of ${field.enum.typeName}`);
      }
    } else if (message === undefined) this.#scalar(scalarNames.get(field.scalar!)!, value);
    else if (field.fieldKind === "message" && field.oneof === undefined && isWrapper(message)) {
      this.#scalar(scalarNames.get(message.fields[0]!.scalar!)!, value);
    } else if (
      message.typeName === "google.protobuf.Struct" &&
      field.parent.typeName !== "google.protobuf.Value"
    ) {
      if (!isRecord(value)) this.#fail(`expected an object, found ${described(value)}`);
      this.#json(value);
    } else this.message(message, value);
  }

  #scalar(type: string, value: unknown): void {
    const problem = scalarProblem(type, value);
    if (problem !== null) this.#fail(problem);
  }

  /** protobuf-es holds a Struct as JSON. Each level of it is two messages. */
  #json(value: unknown): void {
    if (value === null || typeof value === "number" || typeof value === "boolean") return;
    if (typeof value === "string") {
      this.#scalar("string", value);
      return;
    }
    if (!isRecord(value) && !Array.isArray(value)) this.#fail(`expected JSON, found ${described(value)}`);
    this.#descend(2);
    for (const [key, item] of Array.isArray(value) ? value.entries() : Object.entries(value)) {
      this.#count(1);
      this.#path.push(key);
      if (typeof key === "string") this.#scalar("string", key);
      this.#json(item);
      this.#path.pop();
    }
    this.#depth -= 2;
  }
}
