// core: the operators of an application, and their sub-topologies. Operators that are connected or share a
// store belong to one sub-topology, and run in the same task.
import { topologyError } from "../errors.ts";
import type { StoreSpec } from "../state/store-spec.ts";
import type { Operator } from "./operator.ts";
import { routeRepeatedRows } from "./repeated-rows.ts";

type Defaults =
  | "stores"
  | "source"
  | "sink"
  | "needsSamePartitions"
  | "ignoresValues"
  | "needsCopy"
  | "lateTopic"
  | "output"
  | "times"
  | "delays"
  | "table"
  | "origin";
export type OperatorDefinition = Omit<Operator, "number" | "skipsRepeatsOf" | Defaults> &
  Partial<Pick<Operator, Defaults>>;

/** Kafka's rule for topic names, which include the names of operators. */
const namePattern = /^[A-Za-z0-9._-]{1,180}$/;

export class Topology {
  readonly operators: Operator[] = [];
  readonly #names = new Map<string, string>();

  add(definition: OperatorDefinition): Operator {
    const defaults = {
      stores: [],
      source: null,
      sink: null,
      needsSamePartitions: false,
      ignoresValues: false,
      needsCopy: true,
      lateTopic: null,
      output: null,
      times: {},
      delays: null,
      table: null,
      origin: definition.label,
    };
    const number = this.operators.length;
    const operator = { ...defaults, ...definition, number, skipsRepeatsOf: new Set<Operator>() };
    this.operators.push(operator);
    return operator;
  }

  /** Topics and stores are named after operators, so each name must be unique. */
  claimName(name: string, what: string): void {
    if (typeof name !== "string" || !namePattern.test(name)) {
      const text = `${what}: its name is ${JSON.stringify(name)}; topics and stores are named after it`;
      throw topologyError(`${text}, so it must have 1 to 180 letters, digits, dots, dashes or underscores`);
    }
    const other = this.#names.get(name);
    if (other !== undefined) throw topologyError(`${what} "${name}": ${other} already has this name`);
    this.#names.set(name, `${what}`);
  }

  subTopologies(): SubTopology[] {
    routeRepeatedRows(this.operators);
    const groups = new Groups(this.operators.length);
    const owners = new Map<StoreSpec, Operator>();
    for (const operator of this.operators) {
      for (const input of operator.inputs) groups.join(input.number, operator.number);
      for (const store of operator.stores) {
        const owner = owners.get(store);
        if (owner === undefined) owners.set(store, operator);
        else groups.join(owner.number, operator.number);
      }
    }
    const byRoot = Map.groupBy(this.operators, (operator) => groups.rootOf(operator.number));
    return [...byRoot.values()].map((operators, number) => new SubTopology(number, operators));
  }
}

/** Operators that run together in one task for each partition. */
export class SubTopology {
  readonly number: number;
  readonly operators: readonly Operator[];

  constructor(number: number, operators: readonly Operator[]) {
    this.number = number;
    this.operators = operators;
  }

  /** Its sources, which do not include global tables. */
  get sources() {
    return this.operators.flatMap(({ source }) => (source === null ? [] : [source]));
  }

  get stores(): StoreSpec[] {
    return [...new Set(this.operators.flatMap(({ stores }) => stores))];
  }
}

/** Union-find over the numbers of operators. */
class Groups {
  readonly #parents: number[];

  constructor(count: number) {
    this.#parents = Array.from({ length: count }, (_, index) => index);
  }

  /** The lowest number in its group. */
  rootOf(one: number): number {
    let root = one;
    while (this.#parents[root] !== root) root = this.#parents[root]!;
    this.#parents[one] = root;
    return root;
  }

  join(one: number, other: number): void {
    const roots = [this.rootOf(one), this.rootOf(other)].sort((a, b) => a - b);
    this.#parents[roots[1]!] = roots[0]!;
  }
}

/** The operator itself and all that lead to it within its sub-topology. */
export function upstreamOf(operator: Operator, found = new Set<Operator>()): Set<Operator> {
  if (found.has(operator)) return found;
  found.add(operator);
  for (const input of operator.inputs) upstreamOf(input, found);
  return found;
}

/** True if its results depend on stream time, and so on the order in which records arrive. */
export function dependsOnTime({ kind, stores }: Operator): boolean {
  const hasTimedStore = stores.some((store) => store.kind !== "table" || store.isVersioned === true);
  return kind === "suppress" || kind === "process" || hasTimedStore;
}
