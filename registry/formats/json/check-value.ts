// core: checks a value against a stranger's JSON Schema, in bounded time and without generating code. It is
// for single records, as in `ottla produce`. `format` is an annotation, and is not checked.
import { limits } from "../../../base/limits.ts";
import {
  allowsType,
  isMultiple,
  type Numeric,
  type PlainNode,
  resolved,
  type SchemaNode,
  shown,
  typeOfValue,
  valueKey,
} from "./nodes.ts";
import { Patterns } from "./patterns.ts";

export interface Violation {
  /** Such as `.lines[0].tax`. */
  readonly path: string;
  readonly text: string;
}

type Found = Violation | null;

const violation = (text: string): Violation => ({ path: "", text });
const under = (path: string, found: Violation): Violation => ({ path: path + found.path, text: found.text });
const stepsMax = 10 * limits.schemaItemsMax;
const depthMax = 10 * limits.schemaDepthMax;

export function violationText({ path, text }: Violation): string {
  return `${path === "" ? "the value" : path.replace(/^\./, "")} ${text}`;
}

export class ValueChecker {
  readonly #root: SchemaNode;
  readonly #patterns = new Patterns((steps) => this.#spend(steps));
  #steps = 0;
  #depth = 0;

  constructor(root: SchemaNode) {
    this.#root = root;
  }

  /** Takes what `exactValue` returns. Null if it is valid. Throws if that cannot be decided. */
  check(value: unknown): Found {
    this.#steps = 0;
    this.#depth = 0;
    return this.#check(this.#root, value);
  }

  #spend(steps: number): void {
    this.#steps += steps;
    if (this.#steps > stepsMax) throw new Error(`checking the value takes more than ${stepsMax} steps`);
  }

  #check(node: SchemaNode, value: unknown): Found {
    this.#spend(1);
    if (++this.#depth > depthMax)
      throw new Error(`checking the value goes more than ${depthMax} levels deep`);
    const found = this.#checkNode(resolved(node), value);
    this.#depth--;
    return found;
  }

  #checkNode(node: SchemaNode, value: unknown): Found {
    switch (node.kind) {
      case "plain":
        return this.#plain(node, value);
      case "nothing":
        return violation("is not allowed");
      case "opaque":
        throw undecidable(node.keyword);
      case "allOf":
        return this.#first(node.parts, (part) => this.#check(part, value));
      case "anyOf":
      case "oneOf": {
        let count = 0;
        let deepest = violation(`fits no branch of its union`);
        for (const branch of node.branches) {
          const found = this.#check(branch, value);
          if (found === null && node.kind === "anyOf") return null;
          if (found === null) count++;
          else if (found.path.length > deepest.path.length) deepest = found;
        }
        return count === 0 ? deepest : count > 1 ? violation("fits several branches of its oneOf") : null;
      }
      default:
        return null;
    }
  }

  #first<T>(items: Iterable<T>, check: (item: T) => Found): Found {
    for (const item of items) {
      this.#spend(1);
      const found = check(item);
      if (found !== null) return found;
    }
    return null;
  }

  #key(value: unknown): string {
    const key = valueKey(value);
    this.#spend(key.length / 4);
    return key;
  }

  #matches(pattern: string, text: string): boolean {
    const matches = this.#patterns.matches(pattern, text);
    if (matches === null) throw undecidable(`the pattern "${shown(pattern)}"`);
    return matches;
  }

  #plain(node: PlainNode, value: unknown): Found {
    const type = typeOfValue(value);
    if (!allowsType(node.type, type)) return violation(`has the type ${type}; it should be ${node.type}`);
    if (node.values?.has(this.#key(value)) === false) return violation("is not one of the allowed values");
    if (node.not !== null && this.#check(node.not, value) === null) return violation("is excluded by `not`");
    if (node.condition !== null) {
      const { test, yes, no } = node.condition;
      const found = this.#check(this.#check(test, value) === null ? yes : no, value);
      if (found !== null) return found;
    }
    if (typeof value === "string") return this.#string(node, value);
    if (Array.isArray(value)) return this.#array(node, value);
    if (type === "object") return this.#object(node, value as object);
    return type === "integer" || type === "number" ? checkNumber(node, value as Numeric) : null;
  }

  #string(node: PlainNode, value: string): Found {
    this.#spend(value.length / 8);
    const found = checkSize(node, "Length", [...value].length);
    if (found !== null || node.pattern === null || this.#matches(node.pattern, value)) return found;
    return violation(`does not match the pattern "${shown(node.pattern)}"`);
  }

  #array(node: PlainNode, items: readonly unknown[]): Found {
    for (const [at, item] of items.entries()) {
      const found = this.#check(node.prefixItems[at] ?? node.items, item);
      if (found !== null) return under(`[${at}]`, found);
    }
    if (node.hasUniqueItems && new Set(items.map((item) => this.#key(item))).size < items.length) {
      return violation("has equal items");
    }
    const { contains } = node;
    const found = checkSize(node, "Items", items.length);
    if (found !== null || contains === null) return found;
    return checkSize(node, "Contains", items.filter((item) => this.#check(contains, item) === null).length);
  }

  #object(node: PlainNode, value: object): Found {
    const entries = Object.entries(value);
    const present = (name: string): Found =>
      Object.hasOwn(value, name) ? null : under(`.${shown(name)}`, violation("is missing"));
    const member = ([name, item]: [string, unknown]): Found => {
      const schemas = [...node.patternProperties].flatMap(([key, own]) =>
        this.#matches(key, name) ? own : [],
      );
      const declared = node.properties.get(name);
      if (declared !== undefined || schemas.length === 0) schemas.push(declared ?? node.additionalProperties);
      const found =
        this.#check(node.propertyNames, name) === null
          ? this.#first(schemas, (own) => this.#check(own, item))
          : violation("is not an allowed name");
      if (found !== null) return under(`.${shown(name)}`, found);
      const dependent = node.dependentSchemas.get(name);
      const missing = this.#first(node.dependentRequired.get(name) ?? [], present);
      return missing ?? (dependent === undefined ? null : this.#check(dependent, value));
    };
    this.#spend(entries.length);
    const found = checkSize(node, "Properties", entries.length);
    return found ?? this.#first(node.required, present) ?? this.#first(entries, member);
  }
}

function undecidable(what: string): Error {
  return new Error(`the value cannot be checked against ${what}; write it from a program that validates it`);
}

function checkSize(
  node: PlainNode,
  what: "Length" | "Items" | "Properties" | "Contains",
  size: number,
): Found {
  const min = node.limits[`min${what}`] ?? (what === "Contains" ? 1 : 0);
  const max = node.limits[`max${what}`] ?? Infinity;
  if (size < min) return violation(`is below min${what} ${min}`);
  return size > max ? violation(`exceeds max${what} ${max}`) : null;
}

function checkNumber(node: PlainNode, value: Numeric): Found {
  const { minimum, maximum, exclusiveMinimum: above, exclusiveMaximum: below, multipleOf } = node.limits;
  const should = (text: string): Violation => violation(`is ${value}; it should be ${text}`);
  if (minimum !== undefined && value < minimum) return should(`at least ${minimum}`);
  if (maximum !== undefined && value > maximum) return should(`at most ${maximum}`);
  if (above !== undefined && value <= above) return should(`above ${above}`);
  if (below !== undefined && value >= below) return should(`below ${below}`);
  return multipleOf === undefined || isMultiple(value, multipleOf)
    ? null
    : should(`a multiple of ${multipleOf}`);
}
