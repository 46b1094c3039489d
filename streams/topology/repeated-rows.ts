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

/** Whether a table's updates, which have no mark, become a stream that something aggregates or joins. */
function countsUpdates(source: Operator, followers: ReadonlyMap<Operator, readonly Operator[]>): boolean {
  const reached = { rows: new Set<Operator>(), table: new Set<Operator>(), updates: new Set<Operator>() };
  const visit = (operator: Operator, given: keyof typeof reached): boolean => {
    const { kind } = operator;
    if (reached[given].has(operator)) return false;
    reached[given].add(operator);
    const isEnd = given === "table" ? kind === "groupBy" : kind !== "table" && !passesOn(operator);
    if (isEnd) return given === "updates";
    const emitted = kind === "table" ? "table" : kind === "toStream" ? "updates" : given;
    return followers.get(operator)!.some((next) => visit(next, emitted));
  };
  return visit(source, "rows");
}

/** Fills in `skipsRepeatsOf` of the operators, and `mayCountRepeats` of the sources. Throws StreamsError. */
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
    if (source !== null && !source.isInternal) {
      if (!source.isTable) (source.repeatedRows === "keep" ? kept : reached).add(operator);
      const mayCount = ends.get(operator)!.has("to") || countsUpdates(operator, followers);
      source.mayCountRepeats = source.repeatedRows === undefined && mayCount;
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
