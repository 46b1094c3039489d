// core: decides how far the rows that a connector has emitted again flow through a stream.
//
// They are no events, so they go only where they lead to a table, which applies them, or to a topic, whose
// readers see the mark.
import type { Operator } from "./operator.ts";

/** True if the operator passes on each record at once, with its headers, and keeps nothing of it. */
const passesOn = ({ kind, stores, table }: Operator): boolean =>
  kind !== "process" && stores.every((store) => table !== null && store.kind !== "records");

/** Fills in `skipsRepeatsOf` of the operators, and `exportsRepeats` of the sources. */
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
  const reached = new Set<Operator>();
  for (const operator of operators) {
    const { source, kind } = operator;
    const isStream = source !== null && !source.isInternal && !source.isTable;
    if (isStream ? source.repeatedRows === "keep" : !reached.has(operator) || kind === "table") continue;
    const skipsAll = source?.repeatedRows === "skip";
    if (isStream) source.exportsRepeats = !skipsAll && ends.get(operator)!.has("to");
    for (const next of followers.get(operator)!) {
      if (skipsAll || ends.get(next)!.size === 0) next.skipsRepeatsOf.add(operator);
      else reached.add(next);
    }
  }
}
