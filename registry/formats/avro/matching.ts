// core: which part of a reader's schema reads which part of a writer's. The compatibility check and the
// decoder share these rules.
import { limits } from "../../../base/limits.ts";
import { SchemaError } from "../schema-error.ts";
import { fieldPath } from "./messages.ts";
import {
  type AvroField,
  type AvroNamed,
  type AvroRecord,
  type AvroType,
  type AvroUnion,
  isNamed,
} from "./schema.ts";

const promotions: Partial<Record<AvroType["kind"], readonly AvroType["kind"][]>> = {
  int: ["long", "float", "double"],
  long: ["float", "double"],
  float: ["double"],
  string: ["bytes"],
  bytes: ["string"],
};

export function kindsMatch(reader: AvroType, writer: AvroType): boolean {
  return reader.kind === writer.kind || (promotions[writer.kind]?.includes(reader.kind) ?? false);
}

const aliasSets = new WeakMap<AvroNamed, ReadonlySet<string>>();

export function namesMatch(reader: AvroNamed, writer: AvroNamed): boolean {
  if (reader.shortName === writer.shortName) return true;
  if (reader.aliases.length === 0) return false;
  if (!aliasSets.has(reader)) aliasSets.set(reader, new Set(reader.aliases));
  const isLocal = reader.namespace === writer.namespace;
  return aliasSets.get(reader)!.has(isLocal ? writer.shortName : `${writer.namespace}.${writer.shortName}`);
}

/** For each field of the reader, the writer's field with its name or else with one of its aliases. */
export function matchFields(reader: AvroRecord, writer: AvroRecord): (AvroField | undefined)[] {
  const free = new Map(writer.fields.map((field) => [field.name, field]));
  const claim = (name: string | undefined): AvroField | undefined => {
    const field = name === undefined ? undefined : free.get(name);
    if (field !== undefined) free.delete(field.name);
    return field;
  };
  return reader.fields
    .map(({ name }) => claim(name))
    .map((field, i) => field ?? claim(reader.fields[i]!.aliases.find((alias) => free.has(alias))));
}

const branchIndexes = new WeakMap<AvroUnion, ReadonlyMap<string, number>>();

export function branchKey(type: AvroType): string {
  return isNamed(type) ? `${type.kind} ${type.name}` : type.kind;
}

/** The index of the branch with the same type, or else of the first that can read it. -1 if there is none. */
export function matchBranch(reader: AvroUnion, writer: AvroType, spend?: (steps: number) => void): number {
  const { branches } = reader;
  if (!branchIndexes.has(reader)) {
    branchIndexes.set(reader, new Map(branches.map((branch, index) => [branchKey(branch), index])));
  }
  const same = branchIndexes.get(reader)!.get(branchKey(writer));
  if (same !== undefined) return same;
  spend?.(branches.length);
  return branches.findIndex(
    (branch) => kindsMatch(branch, writer) && (!isNamed(branch) || namesMatch(branch, writer as AvroNamed)),
  );
}

export interface Pair {
  readonly reader: AvroType;
  /** Never a union. */
  readonly writer: AvroType;
  /** Such as `lines[].tax`. Empty at the top. */
  readonly path: string;
  /** It is, or is inside, a branch of a reader's union. */
  readonly isInUnion: boolean;
}

/**
 * Visits each place where a type of the reader meets one of the writer. The reader's is a union only if no
 * branch matches. Two named types meet once. Throws SchemaError if it takes too long.
 */
export function visitPairs(reader: AvroType, writer: AvroType, visit: (pair: Pair) => void): void {
  let stepsLeft: number = limits.schemaComparisonStepsMax;
  const spend = (steps: number): void => {
    if ((stepsLeft -= steps) >= 0) return;
    throw new SchemaError(`comparing the schemas takes more than ${limits.schemaComparisonStepsMax} steps`);
  };
  const met = new Map<AvroType, Set<AvroType>>();
  // A queue, because a chain of names can be far longer than the stack allows.
  const queue: Pair[] = [];
  const add = (pair: Pair): void => {
    spend(1);
    queue.push(pair);
  };
  add({ reader, writer, path: "", isInUnion: false });
  for (const pair of queue) {
    const { reader, writer, path } = pair;
    if (writer.kind === "union") {
      for (const branch of writer.branches) add({ ...pair, writer: branch });
      continue;
    }
    const branch = reader.kind === "union" ? reader.branches[matchBranch(reader, writer, spend)] : undefined;
    if (branch !== undefined) {
      add({ ...pair, reader: branch, isInUnion: true });
      continue;
    }
    if ((reader.kind === "record" || reader.kind === "enum") && reader.kind === writer.kind) {
      const writers = met.get(reader) ?? new Set();
      if (writers.has(writer)) continue;
      met.set(reader, writers.add(writer));
      spend(sizeOf(reader) + sizeOf(writer));
    }
    visit(pair);
    if (reader.kind === "array" && writer.kind === "array") {
      add({ ...pair, reader: reader.items, writer: writer.items, path: `${path}[]` });
    } else if (reader.kind === "map" && writer.kind === "map") {
      add({ ...pair, reader: reader.values, writer: writer.values, path: `${path}[]` });
    } else if (reader.kind === "record" && writer.kind === "record") {
      matchFields(reader, writer).forEach((written, i) => {
        const { name, type } = reader.fields[i]!;
        if (written) add({ ...pair, reader: type, writer: written.type, path: fieldPath(path, name) });
      });
    }
  }
}

function sizeOf(type: AvroType): number {
  if (type.kind === "enum") return type.symbols.length;
  return type.kind === "record" ? type.fields.reduce((sum, { aliases }) => sum + 1 + aliases.length, 0) : 0;
}
