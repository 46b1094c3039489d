// test: what "no result is missing" means when records may be processed more than once.
import { analyze } from "../analysis.ts";
import { definedPart } from "../compare.ts";
import { weight } from "../functions.ts";
import type { Output, Results } from "../model.ts";
import { functionsOf, hasLastingFaults, type Node, outputOf, type Program, Structure } from "../program.ts";

/**
 * What still holds for the results of a node when parts of its input are repeated:
 * - "records": every expected record is there, and possibly duplicates.
 * - "last": the last value of each key is the expected one.
 * - "counts": each expected key has a result that is at least the expected count.
 * - "keys": each expected key has a result.
 * - null: nothing, because it depends on totals that duplicates have changed.
 */
type Guarantee = "records" | "last" | "counts" | "keys" | null;

const opsOf = (text: string): ReadonlySet<string> => new Set(text.split(" "));
const transparent = opsOf("to toStream repartition peek");
const keyPreserving = opsOf("filter filterNot mapValues mapValuesAsync branch arm");
const perRecord = opsOf("map selectKey flatMap flatMapValues mapAsync merge globalJoin forEach forEachAsync");
const stateful = opsOf("table toTable aggregate process streamJoin");
const tableDerived = opsOf("tableFilter tableFilterNot tableMapValues tableJoin foreignKeyJoin");

function guaranteeOf(structure: Structure, node: Node): Guarantee {
  if (node.op === "stream" || node.op === "globalTable") return "records";
  if (node.op === "table") return node.historyMs > 0 ? null : "last";
  const inputs = node.from.map((_, side) => guaranteeOf(structure, structure.input(node, side)));
  const are = (guarantee: Guarantee): boolean => inputs.every((one) => one === guarantee);
  if (transparent.has(node.op)) return inputs[0]!;
  if (keyPreserving.has(node.op)) return are("records") || are("last") ? inputs[0]! : null;
  if (perRecord.has(node.op) || node.op === "streamJoin") return are("records") ? "records" : null;
  if (node.op === "toTable") return are("records") || are("last") ? "last" : null;
  if (tableDerived.has(node.op)) return are("last") ? "last" : null;
  if (node.op === "lookupJoin")
    return inputs[0] === "records" && inputs[1] === "last" && node.graceMs === 0 ? "records" : null;
  if (node.op === "process") return are("records") && node.fn.fault === undefined ? "keys" : null;
  if (node.op !== "aggregate" || !are("records")) return null;
  // A repeated late record can join a session that its first delivery missed, which changes the key.
  if (node.window?.kind === "session" || node.fn.fault !== undefined) return null;
  return node.fold === "count" ? "counts" : "keys";
}

function missingOf(expected: readonly Output[], actual: readonly Output[], guarantee: Guarantee): string[] {
  if (guarantee === "records") return without(definedPart(expected, "bag"), definedPart(actual, "bag"));
  if (guarantee === "last") {
    const wanted = definedPart(expected, "last");
    const got = definedPart(actual, "last");
    return [...without(wanted, got), ...without(got, wanted).map((entry) => `the replacement of ${entry}`)];
  }
  return [...new Map(expected.map(({ key, value }) => [key, value]))].flatMap(([key, value]) => {
    const least = guarantee === "counts" ? weight(value) : Number.NEGATIVE_INFINITY;
    const isThere = actual.some((one) => one.key === key && weight(one.value) >= least);
    return value === null || isThere ? [] : [`${key}=${weight(value)}`];
  });
}

/** The difference of two multisets. */
function without(all: readonly string[], removed: readonly string[]): string[] {
  const left = [...all];
  for (const one of removed) if (left.includes(one)) left.splice(left.indexOf(one), 1);
  return left;
}

/**
 * Returns the missing results, and how many outputs could be checked. `hasZombies`: an instance may have
 * written after it lost its task. Without transactions nothing fences it, so it can overwrite newer results
 * and state.
 */
export function findMissing(
  program: Program,
  { expected, actual, hasZombies }: { expected: Results; actual: Results; hasZombies: boolean },
): { readonly problems: string[]; readonly checked: number } {
  const structure = new Structure(program.nodes);
  const { orders, hasDefinedLetters } = analyze(program)!;
  const isStateless = (node: Node): boolean =>
    !stateful.has(node.op) && node.from.every((_, side) => isStateless(structure.input(node, side)));
  const guaranteeAt = (node: Node): Guarantee =>
    hasZombies && !isStateless(node) ? null : guaranteeOf(structure, node);
  const problems: string[] = [];
  const report = (what: string, missing: readonly string[]): void => {
    if (missing.length > 0) problems.push(`${what} lacks ${missing.join(", ")}`);
  };
  const sinks = program.nodes.filter((node) => node.op === "to" && guaranteeAt(node) !== null);
  for (const sink of sinks) {
    const name = outputOf(sink);
    const guarantee = guaranteeAt(sink);
    const wanted = expected.outputs.get(name) ?? [];
    const got = actual.outputs.get(name) ?? [];
    report(`${name} (${guarantee}, ${orders.get(name)})`, missingOf(wanted, got, guarantee));
  }
  const faulty = program.nodes.filter((node) => functionsOf(node).some(({ fault }) => fault !== undefined));
  if (
    hasDefinedLetters &&
    (!hasLastingFaults(program) || faulty.every((node) => guaranteeAt(node) === "records"))
  )
    report("the dead-letter topic", without(expected.deadLetters!, actual.deadLetters!));
  return { problems, checked: sinks.length };
}
