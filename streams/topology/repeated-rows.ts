// core: decides how far the rows that a connector has emitted again flow through a stream.
//
// They are no events, so they go only where they lead to a table, which applies them, or to a topic, whose
// readers see the mark.
import { topologyError } from "../errors.ts";
import type { Operator } from "./operator.ts";

/** True if the operator passes on each record at once, with its headers, and keeps nothing of it. */
const passesOn = ({ kind, stores, table }: Operator): boolean =>
  kind !== "process" &&
  kind !== "table" &&
  stores.every((store) => table !== null && store.kind !== "records");

/** Fills in `skipsRepeatsOf` of the operators, and `exportsRepeats` of the sources. Throws StreamsError. */
export function routeRepeatedRows(operators: readonly Operator[]): void {
  const followers = new Map<Operator, Operator[]>(operators.map((operator) => [operator, []]));
  /** The kinds of the operators that want the rows, from each operator on. */
  const ends = new Map<Operator, ReadonlySet<string>>();
  for (const operator of operators.toReversed()) {
    const { kind, sink, inputs } = operator;
    const next = followers.get(operator)!;
    if (sink?.repartition)
      next.push(...operators.filter(({ source }) => source?.isInternal && source.topics[0] === sink.name));
    const later = passesOn(operator) ? next.flatMap((each) => [...(ends.get(each) ?? [])]) : [];
    ends.set(operator, new Set(kind === "table" || kind === "to" ? [kind] : later));
    for (const input of inputs) followers.get(input)!.push(operator);
  }
  /** The operators that repeated rows leave, from sources with the option "keep" and from the others. */
  const kept = new Set<Operator>();
  const reached = new Set<Operator>();
  for (const operator of operators) {
    const { source, label } = operator;
    const next = followers.get(operator)!;
    const skipsAll = source?.repeatedRows === "skip";
    if (source !== null && !source.isInternal && !source.isTable) {
      (source.repeatedRows === "keep" ? kept : reached).add(operator);
      source.exportsRepeats = source.repeatedRows === undefined && ends.get(operator)!.has("to");
    }
    if (kept.has(operator)) for (const each of next.filter(passesOn)) kept.add(each);
    for (const each of reached.has(operator) ? next : []) {
      if (!skipsAll && ends.get(each)!.size > 0) {
        if (passesOn(each)) reached.add(each);
      } else if (kept.has(operator)) {
        const text = `${label}: one of the merged streams has repeatedRows: "keep"`;
        throw topologyError(`${text}; set that option on the others too, to "keep" or "skip"`);
      } else each.skipsRepeatsOf.add(operator);
    }
  }
}
