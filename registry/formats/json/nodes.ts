// core: a JSON Schema as a graph, in which the drafts no longer differ and each `$ref` points to its target.
import { type Json, JsonNumber, type JsonObject } from "../json-text.ts";

export const typeNames = ["null", "boolean", "integer", "number", "string", "array", "object"] as const;
export type TypeName = (typeof typeNames)[number];

export type Numeric = number | bigint;

export const sizeLimits = [
  "minLength",
  "maxLength",
  "minItems",
  "maxItems",
  "minProperties",
  "maxProperties",
  "minContains",
  "maxContains",
] as const;
export const numberLimits = [
  "minimum",
  "maximum",
  "exclusiveMinimum",
  "exclusiveMaximum",
  "multipleOf",
] as const;
export type LimitName = (typeof sizeLimits)[number] | (typeof numberLimits)[number];

/** The keywords of one schema object, apart from `$ref`, `allOf`, `anyOf` and `oneOf`. */
export interface PlainNode {
  readonly kind: "plain";
  readonly source: JsonObject;
  readonly type: TypeName | null;
  /** The `valueKey`s that `enum` and `const` allow. */
  readonly values: ReadonlySet<string> | null;
  readonly limits: Readonly<Partial<Record<LimitName, Numeric>>>;
  readonly pattern: string | null;
  readonly properties: ReadonlyMap<string, SchemaNode>;
  readonly patternProperties: ReadonlyMap<string, SchemaNode>;
  readonly additionalProperties: SchemaNode;
  readonly propertyNames: SchemaNode;
  readonly required: ReadonlySet<string>;
  readonly dependentRequired: ReadonlyMap<string, ReadonlySet<string>>;
  readonly dependentSchemas: ReadonlyMap<string, SchemaNode>;
  readonly prefixItems: readonly SchemaNode[];
  /** For the items after `prefixItems`. */
  readonly items: SchemaNode;
  readonly contains: SchemaNode | null;
  readonly hasUniqueItems: boolean;
  readonly not: SchemaNode | null;
  readonly condition: { readonly test: SchemaNode; readonly yes: SchemaNode; readonly no: SchemaNode } | null;
}

export interface UnionNode {
  readonly kind: "anyOf" | "oneOf";
  readonly source: JsonObject;
  readonly branches: readonly SchemaNode[];
}

export interface AllNode {
  readonly kind: "allOf";
  readonly source: JsonObject;
  readonly parts: readonly SchemaNode[];
}

export interface RefNode {
  readonly kind: "ref";
  readonly source: JsonObject;
  target: SchemaNode;
}

/** A keyword whose meaning depends on its surroundings, such as `unevaluatedProperties` beside `allOf`. */
export interface OpaqueNode {
  readonly kind: "opaque";
  readonly source: JsonObject;
  readonly keyword: string;
  /** The schema object and all that it refers to, as text. `spend` is called with the amount read. */
  fingerprint(spend: (steps: number) => void): string;
}

export interface ConstantNode {
  readonly kind: "anything" | "nothing";
  readonly source: JsonObject;
}

/** `source` is the schema object that a node came from, for annotations such as `title` and `default`. */
export type SchemaNode = PlainNode | UnionNode | AllNode | RefNode | OpaqueNode | ConstantNode;

export const anything: SchemaNode = { kind: "anything", source: new Map() };
export const nothing: SchemaNode = { kind: "nothing", source: new Map() };

export function resolved(node: SchemaNode): Exclude<SchemaNode, RefNode> {
  let found = node;
  while (found.kind === "ref") found = found.target;
  return found;
}

/** An annotation of the node, or else of what it refers to. */
export function annotation(node: SchemaNode, keyword: string): Json | undefined {
  let found = node;
  while (found.kind === "ref" && !found.source.has(keyword)) found = found.target;
  return found.source.get(keyword);
}

/** The nodes that apply to the same value as `node`, rather than to its members. */
export function inPlace(node: SchemaNode): readonly SchemaNode[] {
  if (node.kind === "ref") return [node.target];
  if (node.kind === "allOf") return node.parts;
  if (node.kind === "anyOf" || node.kind === "oneOf") return node.branches;
  if (node.kind !== "plain") return [];
  const { not, condition, dependentSchemas } = node;
  return [...(not === null ? [] : [not]), ...Object.values(condition ?? {}), ...dependentSchemas.values()];
}

/** Java's longs have 19 digits. Converting a million digits to a bigint would take long. */
const exactDigitsMax = 100;

export function numberOf(number: JsonNumber): Numeric {
  const { value, text } = number;
  return Number.isSafeInteger(value) || !number.isInteger || text.length > exactDigitsMax
    ? value
    : BigInt(text);
}

/** Like `JSON.parse`, but integers beyond 2^53 become bigints. */
export function exactValue(json: Json): unknown {
  if (json instanceof JsonNumber) return numberOf(json);
  if (Array.isArray(json)) return json.map(exactValue);
  if (!(json instanceof Map)) return json;
  return Object.fromEntries([...json].map(([key, item]) => [key, exactValue(item)]));
}

/** Equal for values that JSON Schema considers equal. */
export function valueKey(value: unknown): string {
  if (typeof value === "string") return JSON.stringify(value);
  if (Array.isArray(value)) return `[${value.map(valueKey).join(",")}]`;
  if (typeof value !== "object" || value === null) return String(value);
  const members = Object.entries(value).map(([key, item]) => `${JSON.stringify(key)}:${valueKey(item)}`);
  return `{${members.sort().join(",")}}`;
}

/** The narrowest type. */
export function typeOfValue(value: unknown): TypeName {
  if (value === null) return "null";
  if (typeof value === "bigint" || Number.isInteger(value)) return "integer";
  return Array.isArray(value) ? "array" : (typeof value as TypeName);
}

export function allowsType(allowed: TypeName | null, type: TypeName): boolean {
  return allowed === null || allowed === type || (allowed === "number" && type === "integer");
}

/** In decimal, so that 0.3 is a multiple of 0.1. */
export function isMultiple(value: Numeric, factor: Numeric): boolean {
  if (!Number.isFinite(Number(value)) || !Number.isFinite(Number(factor))) return value === factor;
  const [a, aExponent] = decimalParts(value);
  const [b, bExponent] = decimalParts(factor);
  const shift = 10n ** BigInt(Math.abs(aExponent - bExponent));
  return (aExponent > bExponent ? (a * shift) % b : a % (b * shift)) === 0n;
}

function decimalParts(value: Numeric): [digits: bigint, exponent: number] {
  if (typeof value === "bigint") return [value, 0];
  const [mantissa = "", exponent] = value.toExponential().split("e");
  const [whole, fraction = ""] = mantissa.split(".");
  return [BigInt(whole + fraction), Number(exponent) - fraction.length];
}

/** Keeps a stranger's text short and on one line in a message. */
export function shown(text: string): string {
  return JSON.stringify(text.length > 80 ? `${text.slice(0, 80)}...` : text).slice(1, -1);
}
