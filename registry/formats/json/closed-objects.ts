// core: closes the objects of a program's JSON Schema, because no property can be added to an open one, and
// removes from values the keys that a closed object does not declare.
import { limits } from "../../../base/limits.ts";
import { printJson } from "../json-text.ts";
import {
  allowsType,
  inPlace,
  type PlainNode,
  resolved,
  type SchemaNode,
  typeOfValue,
  type UnionNode,
  valueKey,
} from "./nodes.ts";
import type { JsonSchemaDocument } from "./read-schema.ts";

function reachable(from: readonly SchemaNode[]): Set<SchemaNode> {
  const nodes = new Set(from);
  for (const node of nodes) {
    for (const next of inPlace(node)) nodes.add(next);
    if (node.kind !== "plain") continue;
    const { properties, patternProperties, additionalProperties, prefixItems, items } = node;
    const members = [...properties.values(), ...patternProperties.values(), ...prefixItems];
    for (const next of [...members, additionalProperties, items]) nodes.add(next);
  }
  return nodes;
}

/**
 * Changes `json`, and returns its text. An object stays open if it says so, or if it describes only a part of
 * a value, as in `allOf`: closed, it would refuse the properties of the other parts.
 */
export function closeObjects({ json, root }: JsonSchemaDocument): string {
  const nodes = [...reachable([root])];
  const isCombined = (node: SchemaNode): boolean =>
    node.kind === "allOf" || (node.kind === "plain" && inPlace(node).length > 0);
  const partial = reachable(nodes.filter(isCombined));
  const openers = ["additionalProperties", "patternProperties", "unevaluatedProperties"];
  for (const node of nodes) {
    if (node.kind !== "plain" || node.type !== "object" || partial.has(node)) continue;
    const { source } = node;
    if (!source.has("properties") || openers.some((keyword) => source.has(keyword))) continue;
    if ([...node.required].every((name) => node.properties.has(name)))
      source.set("additionalProperties", false);
  }
  return printJson(json);
}

export type ValuePath = readonly (string | number)[];

export type Trimmed =
  | { readonly fits: true; readonly value: unknown; readonly dropped: readonly ValuePath[] }
  | { readonly fits: false; readonly path: ValuePath; readonly problem: string };

const noPaths: readonly ValuePath[] = [];
const kept = (value: unknown): Trimmed => ({ fits: true, value, dropped: noPaths });
const misfit = (problem: string, path: ValuePath = []): Trimmed => ({ fits: false, path, problem });

/**
 * Returns a copy without the undeclared keys, or the value itself if it has none. Types, enums and `required`
 * are checked on the way, to find the branch of a union; other keywords are not.
 */
export function withoutUndeclared(root: SchemaNode, value: unknown): Trimmed {
  return new Trimmer().trim(root, value, 0);
}

class Trimmer {
  /** By value. Without it, each level of a recursive union would multiply the work. */
  #unions: Map<unknown, Map<UnionNode, Trimmed>> | undefined;

  trim(given: SchemaNode, value: unknown, depth: number): Trimmed {
    const node = resolved(given);
    if (node.kind === "plain") return this.#plain(node, value, depth);
    if (node.kind === "anyOf" || node.kind === "oneOf") return this.#union(node, value, depth);
    return node.kind === "nothing" ? misfit("is not allowed") : kept(value);
  }

  /** The branch that keeps the most. */
  #union(node: UnionNode, value: unknown, depth: number): Trimmed {
    const known = this.#unions?.get(value)?.get(node);
    if (known !== undefined) return known;
    let best = misfit("fits no branch of its union");
    for (const branch of node.branches) {
      const found = this.trim(branch, value, depth);
      const isBetter = found.fits
        ? !best.fits || found.dropped.length < best.dropped.length
        : !best.fits && found.path.length > best.path.length;
      if (isBetter) best = found;
      if (best.fits && best.dropped.length === 0) break;
    }
    if (typeof value !== "object" || value === null) return best;
    this.#unions ??= new Map();
    this.#unions.set(value, (this.#unions.get(value) ?? new Map()).set(node, best));
    return best;
  }

  #plain(node: PlainNode, value: unknown, depth: number): Trimmed {
    const type = typeOfValue(value);
    if (!allowsType(node.type, type)) return misfit(`has the type ${type} instead of ${node.type}`);
    if (node.values?.has(valueKey(value)) === false) return misfit("is not one of the allowed values");
    if (type !== "array" && type !== "object") return kept(value);
    if (depth >= limits.schemaDepthMax)
      return misfit(`is nested more than ${limits.schemaDepthMax} levels deep`);
    for (const name of type === "object" ? node.required : []) {
      if (!Object.hasOwn(value as object, name)) return misfit("is missing", [name]);
    }
    const entries: [string | number, unknown][] = Array.isArray(value)
      ? [...value.entries()]
      : Object.entries(value as object);
    const dropped: ValuePath[] = [];
    const members: typeof entries = [];
    for (const [key, item] of entries) {
      const own = memberOf(node, key);
      if (own?.kind === "nothing" && typeof key === "string") {
        dropped.push([key]);
        continue;
      }
      const found = own === undefined ? kept(item) : this.trim(own, item, depth + 1);
      if (!found.fits) return misfit(found.problem, [key, ...found.path]);
      for (const path of found.dropped) dropped.push([key, ...path]);
      members.push([key, found.value]);
    }
    if (dropped.length === 0) return kept(value);
    const copy = type === "array" ? members.map(([, item]) => item) : Object.fromEntries(members);
    return { fits: true, value: copy, dropped };
  }
}

/** Undefined if patterns decide. */
function memberOf(node: PlainNode, key: string | number): SchemaNode | undefined {
  if (typeof key === "number") return node.prefixItems[key] ?? node.items;
  return (
    node.properties.get(key) ?? (node.patternProperties.size > 0 ? undefined : node.additionalProperties)
  );
}
