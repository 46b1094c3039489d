// core: decides whether one JSON Schema accepts all that another accepts. This file handles references and
// unions; keyword-rules.ts compares the keywords. Where it cannot tell, it reports a problem.
//
// Like Confluent's registry, it lets four things pass that can make a record invalid: a property with a
// default becomes required, `format` changes, a value matches several branches of a `oneOf`, and, with the
// lenient policy, optional properties come and go.
import { limits } from "../../../base/limits.ts";
import type { ComparisonOptions, Incompatibility } from "../format.ts";
import { SchemaError } from "../schema-error.ts";
import { type Comparer, compareKeywords, type Problem, problem, problemsMax } from "./keyword-rules.ts";
import {
  type AllNode,
  anything,
  nothing,
  type PlainNode,
  resolved,
  type SchemaNode,
  shown,
  type UnionNode,
} from "./nodes.ts";
import { Patterns } from "./patterns.ts";

/** References make a comparison deeper than the text is. This stays well within the stack. */
const depthMax = 5 * limits.schemaDepthMax;

/** `anything`, in the form that `compareKeywords` takes. */
const unconstrained: PlainNode = {
  kind: "plain",
  source: new Map(),
  type: null,
  values: null,
  limits: {},
  pattern: null,
  properties: new Map(),
  patternProperties: new Map(),
  additionalProperties: anything,
  propertyNames: anything,
  required: new Set(),
  dependentRequired: new Map(),
  dependentSchemas: new Map(),
  prefixItems: [],
  items: anything,
  contains: null,
  hasUniqueItems: false,
  not: null,
  condition: null,
};
const anyName: PlainNode = { ...unconstrained, type: "string" };
const fits: readonly Problem[] = [];

/** Throws SchemaError if the comparison takes too long. */
export function jsonProblems(
  reader: SchemaNode,
  writer: SchemaNode,
  options: ComparisonOptions,
): Incompatibility[] {
  return new Comparison(options).compare(reader, writer).map(({ errorType, path, text, remedy }) => ({
    errorType,
    problem: `${path === "" ? "the value" : path.replace(/^\./, "")} ${text}`,
    remedy,
  }));
}

class Comparison implements Comparer {
  readonly options: ComparisonOptions;
  readonly patterns = new Patterns((steps) => this.spend(steps));
  readonly anyName = anyName;
  /** By reader and writer. A pair that is being compared is assumed to fit, which ends recursion. */
  readonly #results = new Map<SchemaNode, Map<SchemaNode, readonly Problem[]>>();
  /** The pairs that fit so far. Those found under an assumption that then fails are forgotten. */
  readonly #fitting: [Map<SchemaNode, unknown>, SchemaNode][] = [];
  #steps = 0;
  #depth = 0;

  constructor(options: ComparisonOptions) {
    this.options = options;
  }

  spend(steps: number): void {
    this.#steps += steps;
    if (this.#steps <= limits.schemaComparisonStepsMax) return;
    throw new SchemaError(`comparing the schemas takes more than ${limits.schemaComparisonStepsMax} steps`);
  }

  sides(reader: string, writer: string): string {
    const [now, before] = this.options.candidate === "reader" ? [reader, writer] : [writer, reader];
    return `${now} in the new schema and ${before} in the old one`;
  }

  only(side: "reader" | "writer"): string {
    return `only in the ${this.options.candidate === side ? "new" : "old"} schema`;
  }

  compare(readerNode: SchemaNode, writerNode: SchemaNode): readonly Problem[] {
    this.spend(1);
    const reader = resolved(readerNode);
    const writer = resolved(writerNode);
    if (reader.kind === "anything" || writer.kind === "nothing") return fits;
    const results = this.#results.get(reader) ?? new Map<SchemaNode, readonly Problem[]>();
    const known = results.get(writer);
    if (known !== undefined) return known;
    if (++this.#depth > depthMax) {
      throw new SchemaError(`comparing the schemas goes more than ${depthMax} levels deep`);
    }
    this.spend(4);
    this.#results.set(reader, results.set(writer, fits));
    const mark = this.#fitting.push([results, writer]) - 1;
    const problems = this.#problems(reader, writer).slice(0, problemsMax);
    this.#depth--;
    if (problems.length === 0) return fits;
    for (const [map, key] of this.#fitting.splice(mark)) map.delete(key);
    results.set(writer, problems);
    return problems;
  }

  #fits(reader: SchemaNode, writer: SchemaNode): boolean {
    return this.compare(reader, writer).length === 0;
  }

  #problems(reader: SchemaNode, writer: SchemaNode): readonly Problem[] {
    if (reader.kind === "allOf") return reader.parts.flatMap((part) => this.compare(part, writer));
    if (writer.kind === "allOf") return this.#anyPart(reader, writer);
    if (isUnion(reader))
      return isUnion(writer) ? this.#unions(reader, writer) : this.#anyBranch(reader, writer);
    if (isUnion(writer)) return writer.branches.flatMap((branch) => this.compare(reader, branch));
    if (reader.kind === "plain") {
      return compareKeywords(this, reader, writer.kind === "plain" ? writer : unconstrained);
    }
    if (reader.kind !== "opaque") return [problem("TYPE_CHANGED", `is allowed ${this.only("writer")}`)];
    const spend = (steps: number): void => this.spend(steps);
    if (writer.kind === "opaque" && reader.fingerprint(spend) === writer.fingerprint(spend)) return fits;
    const text = `has changed, and a schema with ${reader.keyword} can only be compared as text`;
    return [problem("COMBINED_TYPE_SUBSCHEMAS_CHANGED", text)];
  }

  /** The writer's values satisfy all of its parts, so one that fits is enough. */
  #anyPart(reader: SchemaNode, writer: AllNode): readonly Problem[] {
    let closest: readonly Problem[] = [];
    let closestRank = -1;
    for (const part of this.#partsToCompare(reader, writer)) {
      const problems = this.compare(reader, part);
      if (problems.length === 0) return fits;
      const rank = this.#likeness(reader, part);
      if (rank > closestRank) [closest, closestRank] = [problems, rank];
    }
    if (isUnion(reader) && reader.branches.some((branch) => this.#fits(branch, writer))) return fits;
    return closest;
  }

  /** The lenient policy would take a property that another part declares for a new one. */
  #partsToCompare(reader: SchemaNode, writer: AllNode): readonly SchemaNode[] {
    if (!this.options.isLenient || reader.kind !== "plain") return writer.parts;
    const counts = writer.parts.map((part) => this.#sharedProperties(reader, resolved(part)));
    const most = counts.reduce((a, b) => Math.max(a, b));
    return writer.parts.filter((part, at) => counts[at] === most || resolved(part).kind !== "plain");
  }

  #sharedProperties(reader: SchemaNode, writer: SchemaNode): number {
    if (reader.kind !== "plain" || writer.kind !== "plain") return 0;
    this.spend(reader.properties.size / 4);
    return [...reader.properties.keys()].filter((name) => writer.properties.has(name)).length;
  }

  /** Picks the counterpart whose problems are worth reporting. 0 if the two are not alike. */
  #likeness(readerNode: SchemaNode, writerNode: SchemaNode): number {
    const reader = resolved(readerNode);
    const writer = resolved(writerNode);
    if (reader.kind !== "plain" || writer.kind !== "plain") return reader.kind === writer.kind ? 1 : 0;
    const isNumber = ({ type }: PlainNode): boolean => type === "integer" || type === "number";
    if (reader.type !== writer.type && !(isNumber(reader) && isNumber(writer))) return 0;
    return 1 + this.#sharedProperties(reader, writer) + 1 / (2 + this.compare(reader, writer).length);
  }

  #anyBranch(reader: UnionNode, writer: SchemaNode): readonly Problem[] {
    if (reader.branches.some((branch) => this.#fits(branch, writer))) return fits;
    return this.#withoutBranch(reader, writer, "COMBINED_TYPE_SUBSCHEMAS_CHANGED");
  }

  #withoutBranch(reader: UnionNode, writer: SchemaNode, errorType: string): readonly Problem[] {
    let closest = nothing;
    let closestRank = 0;
    for (const branch of reader.branches) {
      const rank = this.#likeness(branch, writer);
      if (rank > closestRank) [closest, closestRank] = [branch, rank];
    }
    const problems = closestRank === 0 ? fits : this.compare(closest, writer);
    if (problems.length > 0) return problems.map((found) => ({ ...found, errorType }));
    const text = `has a branch of its own for ${branchName(writer)} ${this.only("writer")}`;
    return [problem(errorType, text)];
  }

  /** Each branch of the writer needs its own branch of the reader: a bipartite matching. */
  #unions(reader: UnionNode, writer: UnionNode): readonly Problem[] {
    const count = reader.branches.length;
    const owners = new Map<number, number>();
    const place = (own: number, tried: Set<number>): boolean => {
      if (tried.size > depthMax) throw new SchemaError("too many branches of a union overlap to compare it");
      // Most branches keep their position, so the search begins there.
      for (let step = 0; step < count; step++) {
        const at = (own + step) % count;
        this.spend(1);
        if (tried.has(at) || !this.#fits(reader.branches[at]!, writer.branches[own]!)) continue;
        const owner = owners.get(at);
        if (owner !== undefined && !place(owner, tried.add(at))) continue;
        owners.set(at, own);
        return true;
      }
      return false;
    };
    const lost = writer.branches.find((_, own) => !place(own, new Set()));
    if (lost === undefined) return fits;
    const nested = reader.branches.filter((branch) => resolved(branch).kind !== "plain");
    if (nested.some((branch) => this.#fits(branch, writer))) return fits;
    const isNarrowed = count < writer.branches.length;
    return this.#withoutBranch(
      reader,
      lost,
      isNarrowed ? "SUM_TYPE_NARROWED" : "COMBINED_TYPE_SUBSCHEMAS_CHANGED",
    );
  }
}

function isUnion(node: SchemaNode): node is UnionNode {
  return node.kind === "anyOf" || node.kind === "oneOf";
}

function branchName(branch: SchemaNode): string {
  const node = resolved(branch);
  const title = node.source.get("title");
  if (typeof title === "string") return shown(title);
  return node.kind === "plain" && node.type !== null ? `the type ${node.type}` : "some values";
}
