// core: compares two JSON Schema objects keyword by keyword. The error types are Confluent's words.
import type { ComparisonOptions } from "../format.ts";
import {
  allowsType,
  annotation,
  anything,
  isMultiple,
  type LimitName,
  type Numeric,
  type PlainNode,
  resolved,
  type SchemaNode,
  shown,
  type TypeName,
  typeNames,
} from "./nodes.ts";
import type { Patterns } from "./patterns.ts";

export interface Problem {
  readonly errorType: string;
  /** Such as `.lines[].tax`, from the two schemas being compared. */
  readonly path: string;
  /** Follows the path in a sentence. */
  readonly text: string;
  readonly remedy: string;
}

export const problemsMax = 20;

export interface Comparer {
  readonly options: ComparisonOptions;
  readonly patterns: Patterns;
  /** Allows all strings. */
  readonly anyName: SchemaNode;
  compare(reader: SchemaNode, writer: SchemaNode): readonly Problem[];
  spend(steps: number): void;
  /** "A in the new schema and B in the old one", whichever of the two is new. */
  sides(reader: string, writer: string): string;
  /** "only in the new schema", or in the old one. */
  only(side: "reader" | "writer"): string;
}

export function problem(errorType: string, text: string, remedy = "Keep it as it was.", path = ""): Problem {
  return { errorType, path, text, remedy };
}

interface Pair {
  readonly comparer: Comparer;
  readonly reader: PlainNode;
  readonly writer: PlainNode;
  readonly problems: Problem[];
}

export function compareKeywords(comparer: Comparer, reader: PlainNode, writer: PlainNode): Problem[] {
  comparer.spend((writer.values?.size ?? 0) / 4);
  const types = typesOf(writer);
  if (types.length === 0) return [];
  if (!types.every((type) => allowsType(reader.type, type))) {
    const errorType =
      reader.type === "integer" && writer.type === "number" ? "TYPE_NARROWED" : "TYPE_CHANGED";
    return [problem(errorType, `has ${comparer.sides(typeText(reader), typeText(writer))}`)];
  }
  const pair: Pair = { comparer, reader, writer, problems: [] };
  compareValues(pair);
  if (types.includes("string")) compareStrings(pair);
  if (types.includes("integer") || types.includes("number")) compareNumbers(pair, !types.includes("number"));
  if (types.includes("array")) compareArrays(pair);
  if (types.includes("object")) compareObjects(pair);
  compareConditions(pair);
  return pair.problems;
}

const typesByInitial = new Map<string | undefined, TypeName>([
  ['"', "string"],
  ["[", "array"],
  ["{", "object"],
  ["t", "boolean"],
  ["f", "boolean"],
  ["n", "null"],
]);

/** The types that its values can have. */
function typesOf({ type, values }: PlainNode): readonly TypeName[] {
  if (values === null) return type === null ? typeNames : [type];
  const types = new Set<TypeName>();
  for (const key of values) {
    types.add(typesByInitial.get(key[0]) ?? (Number.isInteger(Number(key)) ? "integer" : "number"));
  }
  return [...types].filter((found) => allowsType(type, found));
}

const typeText = ({ type }: PlainNode): string => (type === null ? "no type" : `the type ${type}`);

function report({ problems }: Pair, ...details: Parameters<typeof problem>): void {
  if (problems.length < problemsMax) problems.push(problem(...details));
}

/** Compares the schemas of a member. `errorType` replaces that of the problems. */
function descend(pair: Pair, path: string, reader: SchemaNode, writer: SchemaNode, errorType?: string): void {
  const problems = pair.comparer.compare(reader, writer);
  pair.comparer.spend(problems.length / 4);
  for (const found of problems) {
    report(pair, errorType ?? found.errorType, found.text, found.remedy, path + found.path);
  }
}

function compareValues(pair: Pair): void {
  const { comparer, reader, writer } = pair;
  const allowed = reader.values;
  const written = writer.values;
  if (allowed === null) return;
  // Confluent treats a type with an enum as a combination of two schemas.
  const combined = reader.type === null ? null : "COMBINED_TYPE_SUBSCHEMAS_CHANGED";
  if (written === null) {
    report(pair, combined ?? "TYPE_CHANGED", `has a list of allowed values ${comparer.only("reader")}`);
    return;
  }
  const lost = [...written].filter((key) => !allowed.has(key));
  if (lost.length === 0) return;
  const isNarrowed = written.size - lost.length === allowed.size;
  const listed = lost.slice(0, 5).map((key) => key.slice(0, 80));
  const text = `can be ${listed.join(", ")}${lost.length > 5 ? " and more" : ""} ${comparer.only("writer")}`;
  report(pair, combined ?? (isNarrowed ? "ENUM_ARRAY_NARROWED" : "ENUM_ARRAY_CHANGED"), text);
}

function reportLimit(pair: Pair, name: LimitName, change: string): void {
  const own = pair.reader.limits[name];
  const other = pair.writer.limits[name];
  const word = name.replace(/[A-Z]/g, "_$&").toUpperCase();
  const sides = pair.comparer.sides(
    `${name} ${own}`,
    other === undefined ? `no ${name}` : `${name} ${other}`,
  );
  report(pair, `${word}_${other === undefined ? "ADDED" : change}`, `has ${sides}`);
}

function compareSizes(pair: Pair, what: "Length" | "Items" | "Properties" | "Contains"): void {
  const own = pair.reader.limits;
  const other = pair.writer.limits;
  const min = `min${what}` as const;
  const max = `max${what}` as const;
  const least = what === "Contains" ? 1 : 0;
  if ((own[min] ?? least) > (other[min] ?? least)) reportLimit(pair, min, "INCREASED");
  if ((own[max] ?? Infinity) < (other[max] ?? Infinity)) reportLimit(pair, max, "DECREASED");
}

function compareStrings(pair: Pair): void {
  const { comparer, reader, writer } = pair;
  compareSizes(pair, "Length");
  comparer.spend((reader.pattern?.length ?? 0) / 1_000);
  if (reader.pattern === null || reader.pattern === writer.pattern) return;
  const text = ({ pattern }: PlainNode): string =>
    pattern === null ? "no pattern" : `the pattern "${shown(pattern)}"`;
  const errorType = writer.pattern === null ? "PATTERN_ADDED" : "PATTERN_CHANGED";
  report(pair, errorType, `has ${comparer.sides(text(reader), text(writer))}`);
}

function compareNumbers(pair: Pair, isInteger: boolean): void {
  const own = pair.reader.limits;
  const other = pair.writer.limits;
  const side = (closed: LimitName, open: LimitName, sign: 1 | -1, change: string): void => {
    const isWithin = (limit: Numeric | undefined, bound: Numeric, mayTouch: boolean): boolean =>
      limit !== undefined && (limit < bound ? sign > 0 : limit > bound ? sign < 0 : mayTouch);
    for (const name of [closed, open]) {
      const bound = own[name];
      if (bound === undefined || isWithin(other[open], bound, true)) continue;
      if (!isWithin(other[closed], bound, name === closed)) reportLimit(pair, name, change);
    }
  };
  side("maximum", "exclusiveMaximum", 1, "DECREASED");
  side("minimum", "exclusiveMinimum", -1, "INCREASED");
  const factor = own.multipleOf;
  const step = other.multipleOf;
  if (factor === undefined) return;
  pair.comparer.spend(10);
  if ((isInteger && isMultiple(1, factor)) || (step !== undefined && isMultiple(step, factor))) return;
  reportLimit(pair, "multipleOf", step !== undefined && isMultiple(factor, step) ? "EXPANDED" : "CHANGED");
}

/** What a schema allows besides the members that it lists. */
function modelOf(rest: SchemaNode): "open" | "closed" | "partial" {
  const { kind } = resolved(rest);
  return kind === "anything" ? "open" : kind === "nothing" ? "closed" : "partial";
}

function compareArrays(pair: Pair): void {
  const { comparer, reader, writer } = pair;
  compareSizes(pair, "Items");
  if (reader.hasUniqueItems && !writer.hasUniqueItems) {
    report(pair, "UNIQUE_ITEMS_ADDED", `needs unique items ${comparer.only("reader")}`);
  }
  const count = Math.max(reader.prefixItems.length, writer.prefixItems.length);
  const writtenMax = writer.limits.maxItems ?? Infinity;
  for (let at = 0; at < count && at < writtenMax; at++) {
    const own = reader.prefixItems[at];
    const other = writer.prefixItems[at];
    let errorType: string | undefined;
    if (own === undefined) {
      const isClosed = modelOf(reader.items) === "closed";
      errorType = `ITEM_REMOVED_${isClosed ? "FROM_CLOSED" : "NOT_COVERED_BY_PARTIALLY_OPEN"}_CONTENT_MODEL`;
    } else if (other === undefined) {
      const isOpen = modelOf(writer.items) === "open";
      errorType = `ITEM_ADDED_${isOpen ? "TO" : "NOT_COVERED_BY_PARTIALLY"}_OPEN_CONTENT_MODEL`;
    }
    descend(pair, `[${at}]`, own ?? reader.items, other ?? writer.items, errorType);
  }
  if (count < writtenMax) {
    const change = modelOf(reader.items) === "closed" ? "REMOVED" : "NARROWED";
    descend(pair, "[]", reader.items, writer.items, count === 0 ? undefined : `ADDITIONAL_ITEMS_${change}`);
  }
  if (reader.contains === null) return;
  if (writer.contains === null) {
    report(pair, "TYPE_NARROWED", `has the keyword contains ${comparer.only("reader")}`);
    return;
  }
  compareSizes(pair, "Contains");
  descend(pair, "(contains)", reader.contains, writer.contains);
  if (reader.limits.maxContains !== undefined)
    requireSame(pair, "contains", reader.contains, writer.contains);
}

function compareObjects(pair: Pair): void {
  const { comparer, reader, writer } = pair;
  comparer.spend(reader.properties.size + writer.properties.size + reader.required.size);
  compareSizes(pair, "Properties");
  const explained = new Set<string>();
  for (const name of new Set([...reader.properties.keys(), ...writer.properties.keys()])) {
    const before = pair.problems.length;
    compareProperty(pair, name);
    if (pair.problems.length > before && !writer.properties.has(name)) explained.add(name);
  }
  for (const name of reader.required) {
    if (writer.required.has(name) || explained.has(name) || hasDefault(reader, name)) continue;
    const isNew = reader.properties.has(name) && !writer.properties.has(name);
    const errorType = isNew ? "REQUIRED_PROPERTY_ADDED_TO_UNOPEN_CONTENT_MODEL" : "REQUIRED_ATTRIBUTE_ADDED";
    const remedy =
      comparer.options.candidate === "reader"
        ? "Make it optional, or give it a default."
        : "Keep it required.";
    report(pair, errorType, `is required ${comparer.only("reader")}`, remedy, `.${shown(name)}`);
  }
  compareUndeclared(pair);
  const names = resolved(writer.propertyNames).kind === "anything" ? comparer.anyName : writer.propertyNames;
  descend(pair, "(propertyNames)", reader.propertyNames, names);
  compareDependencies(pair);
}

function hasDefault(object: PlainNode, name: string): boolean {
  return annotation(object.properties.get(name) ?? anything, "default") !== undefined;
}

/** The patterns that match a name, and those that cannot be evaluated. */
function patternsFor(
  { comparer }: Pair,
  object: PlainNode,
  name: string,
): { sure: string[]; maybe: string[] } {
  const found = { sure: [] as string[], maybe: [] as string[] };
  for (const pattern of object.patternProperties.keys()) {
    const matches = comparer.patterns.matches(pattern, name);
    if (matches !== false) found[matches ? "sure" : "maybe"].push(pattern);
  }
  return found;
}

function compareProperty(pair: Pair, name: string): void {
  const { comparer, reader, writer } = pair;
  const path = `.${shown(name)}`;
  const own = reader.properties.get(name);
  const other = writer.properties.get(name);
  const ownPatterns = patternsFor(pair, reader, name);
  const otherPatterns = patternsFor(pair, writer, name);
  const rest = otherPatterns.maybe.length > 0 ? anything : writer.additionalProperties;
  const written = other ?? writer.patternProperties.get(otherPatterns.sure[0]!) ?? rest;
  const notCovered = "NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL";
  for (const pattern of [...ownPatterns.sure, ...ownPatterns.maybe]) {
    // `compareUndeclared` covers a pattern that both have.
    if (writer.patternProperties.has(pattern)) continue;
    const errorType = own === undefined ? `PROPERTY_REMOVED_${notCovered}` : undefined;
    descend(pair, path, reader.patternProperties.get(pattern)!, written, errorType);
  }
  if (own === undefined) {
    if (ownPatterns.sure.length > 0) return;
    if (modelOf(reader.additionalProperties) === "closed") reportOnlyInWriter(pair, name, written);
    else descend(pair, path, reader.additionalProperties, written, `PROPERTY_REMOVED_${notCovered}`);
  } else if (other !== undefined) descend(pair, path, own, other);
  else if (modelOf(written) !== "open") descend(pair, path, own, written, `PROPERTY_ADDED_${notCovered}`);
  else if (comparer.compare(own, written).length > 0) reportOnlyInReader(pair, name);
}

const lenientPolicy = "set the subject's compatibilityPolicy to LENIENT";

function reportOnlyInWriter(pair: Pair, name: string, written: SchemaNode): void {
  const { candidate, isLenient } = pair.comparer.options;
  const isRequired = pair.writer.required.has(name);
  if (modelOf(written) === "closed" || (isLenient && !isRequired)) return;
  const [text, instead] =
    candidate === "reader"
      ? ["is removed, and the new schema allows no other properties", "Keep it"]
      : ["is new, and the old schema allows no other properties", "Leave it out"];
  const first = candidate === "reader" ? "make it optional in one version, " : "make it optional ";
  const remedy = `${instead}, or ${isRequired ? `${first}and ` : ""}${lenientPolicy}.`;
  report(pair, "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL", text, remedy, `.${shown(name)}`);
}

function reportOnlyInReader(pair: Pair, name: string): void {
  const { candidate, isLenient } = pair.comparer.options;
  const isRequired = pair.reader.required.has(name);
  if (isLenient && !isRequired) return;
  const [text, instead] =
    candidate === "reader"
      ? [
          "is new, but the old schema allows other properties, so records may have it with any value",
          "Leave it out",
        ]
      : [
          "is removed, but the new schema allows other properties, so records may have it with any value",
          "Keep it",
        ];
  const first = candidate === "reader" ? "make it optional " : "make it optional in one version, ";
  const remedy = `${instead}, or ${isRequired ? `${first}and ` : ""}${lenientPolicy}.`;
  const required = hasDefault(pair.reader, name) ? "REQUIRED_PROPERTY_WITH_DEFAULT" : "REQUIRED_PROPERTY";
  const errorType = `${isRequired ? required : "OPTIONAL_PROPERTY"}_ADDED_TO_OPEN_CONTENT_MODEL`;
  report(pair, errorType, text, remedy, `.${shown(name)}`);
}

/** The properties that neither schema lists. Two different patterns may match the same name. */
function compareUndeclared(pair: Pair): void {
  const { comparer, reader, writer } = pair;
  const narrowed = "ADDITIONAL_PROPERTIES_NARROWED";
  for (const [pattern, own] of reader.patternProperties) {
    const path = `./${shown(pattern)}/`;
    const same = writer.patternProperties.get(pattern);
    if (same !== undefined) descend(pair, path, own, same);
    else {
      const others = [writer.additionalProperties, ...writer.patternProperties.values()];
      for (const other of others) descend(pair, path, own, other, narrowed);
    }
  }
  const isClosed = modelOf(reader.additionalProperties) === "closed";
  for (const [pattern, other] of writer.patternProperties) {
    comparer.spend(1);
    if (reader.patternProperties.has(pattern)) continue;
    descend(pair, `./${shown(pattern)}/`, reader.additionalProperties, other, narrowed);
  }
  if (isClosed && modelOf(writer.additionalProperties) !== "closed") {
    report(pair, "ADDITIONAL_PROPERTIES_REMOVED", `allows undeclared properties ${comparer.only("writer")}`);
  } else {
    const errorType = modelOf(writer.additionalProperties) === "open" ? narrowed : undefined;
    descend(pair, ".*", reader.additionalProperties, writer.additionalProperties, errorType);
  }
}

function compareDependencies(pair: Pair): void {
  const { comparer, reader, writer } = pair;
  for (const [name, needed] of reader.dependentRequired) {
    comparer.spend(1 + needed.size);
    const given = writer.dependentRequired.get(name);
    const missing = [...needed].find((other) => !given?.has(other) && !writer.required.has(other));
    if (missing === undefined) continue;
    const errorType = given === undefined ? "DEPENDENCY_ARRAY_ADDED" : "DEPENDENCY_ARRAY_EXTENDED";
    report(
      pair,
      errorType,
      `needs ${shown(missing)} together with ${shown(name)} ${comparer.only("reader")}`,
    );
  }
  for (const [name, own] of reader.dependentSchemas) {
    const other = writer.dependentSchemas.get(name);
    const errorType = other === undefined ? "DEPENDENCY_SCHEMA_ADDED" : undefined;
    descend(pair, `(with ${shown(name)})`, own, other ?? anything, errorType);
  }
}

function requireSame(pair: Pair, keyword: string, own: SchemaNode, other: SchemaNode): void {
  const { comparer } = pair;
  if (comparer.compare(own, other).length + comparer.compare(other, own).length === 0) return;
  report(pair, "COMBINED_TYPE_SUBSCHEMAS_CHANGED", `has another schema in the keyword ${keyword}`);
}

function compareConditions(pair: Pair): void {
  const { comparer, reader, writer } = pair;
  if (reader.not !== null && (writer.not === null || comparer.compare(writer.not, reader.not).length > 0)) {
    report(pair, "NOT_TYPE_EXTENDED", `excludes some values with the keyword not ${comparer.only("reader")}`);
  }
  const own = reader.condition;
  const other = writer.condition;
  if (own === null) return;
  if (other === null) {
    report(pair, "COMBINED_TYPE_SUBSCHEMAS_CHANGED", `has the keyword if ${comparer.only("reader")}`);
    return;
  }
  requireSame(pair, "if", own.test, other.test);
  descend(pair, "(then)", own.yes, other.yes);
  descend(pair, "(else)", own.no, other.no);
}
