// test: which results of a program are defined. Streams promises no order among records that took different
// ways through topics or async calls, nor which updates a table emits. A program whose results would depend
// on that is rejected; for the others, this file says how each output can be compared with the model.
import {
  allows,
  foreverMs,
  functionsOf,
  hasLastingFaults,
  type Node,
  type NodeOf,
  outputOf,
  type Program,
  Structure,
  typeOf,
} from "./program.ts";

/**
 * How much of a stream is defined: its sequence, its sequence for each key, its records in any order, the
 * last value of each key, or the sum of the values of each key.
 */
const orders = ["total", "key", "bag", "last", "sum"] as const;
export type Order = (typeof orders)[number];

interface Shape {
  readonly order: Order;
  /** For each cause of records (a topic or the clock): the last queue that they passed. */
  readonly queues: ReadonlyMap<string, string>;
  /** If a function fails here, it is defined which work is undone. */
  readonly mayFail: boolean;
  /** It may carry values that codecs refuse. */
  readonly isSpoiled: boolean;
  /** It comes from one topic whose timestamps never decrease, so no record is late. */
  readonly isInOrder: boolean;
  /** It may come from a preloaded topic. */
  readonly isEarly: boolean;
  /** Of a table: when its entries are defined. "preloaded": always; "steps": between two inputs. */
  readonly entries: "preloaded" | "steps" | "end";
}

export interface Analysis {
  /** By output topic. */
  readonly orders: ReadonlyMap<string, Order>;
  /** If not, only the dead letters of source topics are defined. */
  readonly hasDefinedLetters: boolean;
}

/** One instance for all rejections, as collecting a stack trace is slow. */
const rejection = new Error("the results of the program are not defined");

function need(condition: boolean): void {
  if (!condition) throw rejection;
}

const atLeast = ({ order }: Shape, level: Order): boolean => orders.indexOf(order) <= orders.indexOf(level);
const weaken = (shape: Shape, order: Order): Shape => (atLeast(shape, order) ? { ...shape, order } : shape);
const overlap = (one: Shape, other: Shape): string[] =>
  [...one.queues.keys()].filter((at) => other.queues.has(at));
const queued = (shape: Shape, queue: string): Shape => ({
  ...shape,
  queues: new Map([...shape.queues.keys()].map((cause) => [cause, queue])),
});

function combine(shapes: readonly Shape[], id: string): Shape {
  return shapes.reduce((one, other) => {
    const both: Shape = {
      ...weaken(one, other.order),
      queues: new Map([...one.queues, ...other.queues]),
      mayFail: one.mayFail && other.mayFail,
      isSpoiled: one.isSpoiled || other.isSpoiled,
      isEarly: one.isEarly || other.isEarly,
      isInOrder: false,
      entries: one.entries === other.entries ? one.entries : "end",
    };
    const races = overlap(one, other).some((cause) => one.queues.get(cause) !== other.queues.get(cause));
    return races ? queued(weaken(both, "bag"), id) : both;
  });
}

/** Null: the results of the program are not defined. */
export function analyze(program: Program): Analysis | null {
  try {
    return new Analyzer(program);
  } catch (error) {
    if (error === rejection) return null;
    throw error;
  }
}

class Analyzer implements Analysis {
  readonly orders = new Map<string, Order>();
  hasDefinedLetters = true;
  readonly #program: Program;
  readonly #structure: Structure;
  readonly #shapes = new Map<Node, Shape>();

  constructor(program: Program) {
    this.#program = program;
    this.#structure = new Structure(program.nodes);
    for (const node of program.nodes) {
      const inputs = node.from.map((_, side) => this.#input(node, side));
      const shape = this.#shapeOf(node, inputs);
      this.#shapes.set(node, { ...shape, isSpoiled: this.#checkFaults(node, inputs, shape) });
    }
  }

  #input(node: Node, side: number): Shape {
    const from = this.#structure.input(node, side);
    let shape = this.#shapes.get(from)!;
    need(shape.order !== "sum" || node.op === "to");
    need(!shape.isSpoiled || shape.mayFail);
    if (typeOf(from) === "table" && typeOf(node) !== "table" && node.op !== "lookupJoin")
      shape = this.#derived(shape, this.#structure.base(from));
    if (node.op === "aggregate" && node.by !== null) shape = this.#rekeyed(shape);
    if (!this.#structure.isRepartitioned(node, side) || node.op === "regroup") return shape;
    if (node.op === "aggregate" && node.by !== null) this.#checkCall(node.by.fault !== undefined, shape);
    return { ...queued(shape, `${node.id} ${side}`), mayFail: atLeast(shape, "bag"), isSpoiled: false };
  }

  /** Once a derived unit has failed, later ones queue behind it, and their input record overtakes them. */
  #derived(shape: Shape, { id }: Node): Shape {
    const hasFaults = this.#program.nodes.some((node) => functionsOf(node).some(({ fault }) => fault));
    return hasFaults ? queued(shape, `${id} derived`) : shape;
  }

  #rekeyed(shape: Shape): Shape {
    need(atLeast(shape, "bag"));
    return shape.order === "key" ? weaken(shape, "bag") : shape;
  }

  /** The updates of a table that is cached until the next commit. */
  #cached(input: Shape): Shape {
    const isExact = atLeast(input, "key") && !allows(this.#program, "commits");
    const isCurrent = atLeast(input, "bag") || !allows(this.#program, "commits");
    const entries = isCurrent ? "steps" : "end";
    return { ...(isExact ? input : weaken(input, "last")), mayFail: true, isInOrder: false, entries };
  }

  #checkCall(isFaulty: boolean, { mayFail, order }: Shape): void {
    if (isFaulty && hasLastingFaults(this.#program)) need(mayFail && order !== "last");
  }

  /** Returns whether the node's results may be refused by a codec. */
  #checkFaults(node: Node, inputs: readonly Shape[], shape: Shape): boolean {
    const faults = hasLastingFaults(this.#program)
      ? functionsOf(node).flatMap(({ fault }) => fault ?? [])
      : [];
    const isOverTables = typeOf(node) === "table" && node.op !== "aggregate";
    if (faults.length > 0 && isOverTables) {
      need(inputs.every(({ mayFail }) => mayFail) && shape.mayFail);
      if (shape.order === "last") this.hasDefinedLetters = false;
    } else if (faults.length > 0) {
      this.#checkCall(true, inputs[0]!);
      for (const input of node.op === "aggregate" ? inputs : [shape]) this.#checkCall(true, input);
    }
    if (typeOf(node) === "table") return false;
    return faults.includes("refused") || inputs.some(({ isSpoiled }) => isSpoiled);
  }

  #source(topics: readonly string[], id: string): Shape {
    const program = this.#program;
    const shapeOf = (topic: string): Shape => {
      const { isPreloaded } = program.topics.find(({ name }) => name === topic)!;
      const times = program.inputs.flatMap((one) =>
        "topic" in one && one.topic === topic ? one.timestamp : [],
      );
      return {
        order: allows(program, "partitions") ? "key" : "total",
        queues: new Map([[allows(program, "timing") ? "any" : topic, topic]]),
        mayFail: true,
        isSpoiled: false,
        isInOrder: times.every((time, at) => at === 0 || times[at - 1]! <= time),
        isEarly: isPreloaded,
        entries: isPreloaded ? "preloaded" : "steps",
      };
    };
    return combine(topics.map(shapeOf), id);
  }

  #shapeOf(node: Node, inputs: readonly Shape[]): Shape {
    const input = inputs[0]!;
    const { id } = node;
    if (functionsOf(node).some(({ readsTime }) => readsTime)) need(this.#hasDefinedTimestamps(node, input));
    switch (node.op) {
      case "stream":
        return this.#source(node.topics, id);
      case "globalTable":
        return this.#source([node.topic], id);
      case "table": {
        const source = this.#source([node.topic], id);
        if (node.historyMs === 0)
          return this.#structure.isStored(node)
            ? { ...this.#cached(source), entries: source.entries }
            : source;
        need(source.order === "total" || node.historyMs === foreverMs);
        return { ...source, isInOrder: false };
      }
      case "to":
        this.orders.set(outputOf(node), input.order);
        return input;
      case "mapValues":
      case "peek":
      case "forEach":
      case "arm":
      case "repartition":
      case "tableFilter":
      case "tableFilterNot":
      case "tableMapValues":
      case "toStream":
        return input;
      case "filter":
      case "filterNot":
      case "flatMapValues":
      case "branch":
        need(atLeast(input, "bag"));
        return input;
      case "map":
      case "selectKey":
      case "flatMap":
        return this.#rekeyed(input);
      case "mapAsync":
      case "mapValuesAsync":
      case "forEachAsync": {
        const called = node.order === "key" ? { ...weaken(input, "key"), isInOrder: false } : input;
        return queued(node.op === "mapAsync" ? this.#rekeyed(called) : called, id);
      }
      case "merge":
        need(inputs.every((one) => atLeast(one, "bag")));
        return combine(inputs, id);
      case "toTable":
        need(input.order !== "bag");
        return this.#cached(input);
      case "process":
        return this.#process(node, input);
      case "aggregate":
        return this.#aggregate(node, inputs);
      case "regroup": {
        // A large update is sent as two records, and a reduce starts with its first value, padding included.
        const hasLarge = this.#program.inputs.some((one) => "padBytes" in one);
        need(node.fold !== "reduce" || input.order === "total" || (node.hidesZero && !node.fn.fault));
        need(!hasLarge || (node.fold !== "reduce" && node.hidesZero));
        need(node.hidesZero || input.order !== "last");
        const shape = queued(input.order === "total" && !hasLarge ? input : weaken(input, "last"), id);
        return { ...this.#cached(shape), entries: allows(this.#program, "commits") ? "end" : "steps" };
      }
      case "suppress":
        need(!this.#structure.hasDelayedInput(node));
        need(node.waitMs === 0 || this.#hasDefinedTime(node, input));
        return { ...this.#timed(node, this.#suppressed(node, input)), entries: "end" };
      default:
        return this.#join(node, input, inputs[1]!);
    }
  }

  /** The timestamp of a regrouped or joined entry depends on the updates that it has received. */
  #hasDefinedTimestamps(node: Node, input: Shape): boolean {
    if (atLeast(input, "bag")) return true;
    const { op } = this.#structure.base(node);
    return typeOf(node) === "table" && (op === "table" || op === "aggregate");
  }

  /** Whether the stream time of the node's task is defined at each record. */
  #hasDefinedTaskTime(node: Node): boolean {
    const structure = this.#structure;
    const task = structure.taskOf(node);
    if (task.some(({ op }) => op === "foreignKeyJoin" || /Async/.test(op))) return false;
    const subscribes = (one: Node): boolean =>
      one.op === "foreignKeyJoin" && task.includes(structure.input(one, 1));
    if (structure.nodes.some(subscribes) || task.some((one) => structure.hasDelayedInput(one))) return false;
    const internal = task.flatMap((one) =>
      one.from.filter((_, side) => structure.isRepartitioned(one, side)),
    );
    return internal.length === 0 || (internal.length === 1 && task.every(({ from }) => from.length > 0));
  }

  /**
   * Whether the stream time of the node is defined at each record. Behind delayed results, it waits for them,
   * which the model does not imitate.
   */
  #hasDefinedTime(node: Node, input: Shape): boolean {
    if (input.order !== "total" || this.#structure.hasDelayedInput(node)) return false;
    if (this.#followsCommits(node, input) && allows(this.#program, "commits")) return false;
    if (this.#program.closeIdleAfterMs === null) return true;
    return !input.queues.has("clock") && this.#hasDefinedTaskTime(node);
  }

  /** Behind a repartition topic with several inputs or async calls, stream time follows commits. */
  #followsCommits(node: Node, input: Shape): boolean {
    const hasCalls = this.#program.nodes.some(({ op }) => /Async/.test(op));
    return (input.queues.size > 1 || hasCalls) && this.#structure.isBehindRepartition(node);
  }

  /** Updates of a key that arrive before stream time can follow replace each other. */
  #suppressed(node: Node, input: Shape): Shape {
    const followsClock = this.#program.closeIdleAfterMs !== null && this.#structure.isBehindRepartition(node);
    return followsClock || this.#followsCommits(node, input) ? weaken(input, "last") : input;
  }

  /** For an operator that emits when stream time advances. */
  #timed(node: Node, shape: Shape): Shape {
    const derived = { ...this.#derived(shape, node), isInOrder: false };
    if (this.#program.closeIdleAfterMs === null) return derived;
    return { ...derived, queues: new Map([...derived.queues, ["clock", node.id]]) };
  }

  #process(node: NodeOf<"process">, input: Shape): Shape {
    const { timer, isOrdered, id } = node;
    // A store is local to a partition, so records with the same key must be in the same one.
    need(!allows(this.#program, "partitions") || !this.#structure.isKeyChanged(this.#structure.input(node)));
    need(atLeast(input, "key") || (input.order === "bag" && !isOrdered));
    const shape = { ...(atLeast(input, "key") ? input : weaken(input, "last")), isInOrder: false };
    if (timer === null) return shape;
    if (allows(this.#program, "timing")) {
      need(!timer.drains || (timer.clock === "wall" && !isOrdered));
      need(node.fn.fault === undefined || !hasLastingFaults(this.#program));
      return { ...weaken(shape, timer.drains ? "sum" : "last"), mayFail: false };
    }
    need(input.order === "total" && !input.queues.has("clock"));
    if (timer.clock === "wall") return { ...shape, queues: new Map([...shape.queues, ["clock", id]]) };
    need(!this.#followsCommits(node, input) || !allows(this.#program, "commits"));
    need(this.#hasDefinedTaskTime(node) && this.#derived(input, node) === input);
    const topics = this.#program.topics.map(({ name }) => name);
    return { ...shape, queues: new Map([...topics, "clock"].map((cause) => [cause, id])) };
  }

  #aggregate(node: NodeOf<"aggregate">, inputs: readonly Shape[]): Shape {
    const { window, isOrdered } = node;
    const input = combine(inputs, node.id);
    need(atLeast(input, isOrdered ? "key" : "bag"));
    if (window === null) return this.#cached(input);
    const hasTime = this.#hasDefinedTime(node, input);
    const isNeverLate = window.graceMs === foreverMs || (input.isInOrder && !this.#program.closeIdleAfterMs);
    need(hasTime || (isNeverLate && !window.isFinal));
    // When a sliding window stores a record or calls the aggregator again is not specified.
    need(window.kind !== "sliding" || (!input.isSpoiled && node.fn.fault !== "refused"));
    if (window.isFinal) return { ...this.#timed(node, input), mayFail: true };
    return this.#cached(window.kind === "sliding" ? weaken(input, "key") : input);
  }

  #mayThrowOnRead(table: Node): boolean {
    if (!/^table[FMJ]/.test(table.op)) return false;
    const inputs = table.from.map((_, side) => this.#structure.input(table, side));
    return functionsOf(table).some(({ fault }) => fault) || inputs.some((one) => this.#mayThrowOnRead(one));
  }

  #join(node: Node, left: Shape, right: Shape): Shape {
    const structure = this.#structure;
    const both = combine([left, right], node.id);
    if (node.op === "streamJoin") {
      need(atLeast(both, "bag"));
      // Behind a unit that waits for a retry, each match is a unit of its own.
      const hasUnits = (one: Node): boolean =>
        typeOf(one) === "table" ||
        /process|Async/.test(one.op) ||
        (one.op === "streamJoin" && one.kind !== "inner");
      const mayQueue = this.#derived(both, node) !== both && structure.taskOf(node).some(hasUnits);
      // Unmatched records are then emitted at a commit, and not by the record that closes their window.
      const isDeferred = node.kind !== "inner" && this.#followsCommits(node, both);
      if (this.#hasDefinedTime(node, both) && !isDeferred) {
        const shape = node.kind === "inner" && !mayQueue ? both : this.#timed(node, both);
        return { ...shape, mayFail: both.mayFail && !mayQueue };
      }
      need(node.graceMs === foreverMs);
      return { ...weaken(both, "bag"), mayFail: false };
    }
    if (node.op === "lookupJoin" || node.op === "globalJoin") {
      const isApart = overlap(left, right).length === 0 && right.entries === "steps";
      const isInStep = both.order === "total" && right.entries === "steps";
      const isLoaded = right.entries === "preloaded" && (node.op === "globalJoin" || !left.isEarly);
      need(atLeast(left, "bag") && (isApart || isInStep || isLoaded));
      // A record waits for delayed updates of the table, and a history is kept for delayed records.
      const table = structure.input(node, 1);
      need(!structure.isDelayed(table) && !(structure.isVersioned(table) && structure.hasDelayedInput(node)));
      this.#checkCall(this.#mayThrowOnRead(table), left);
      if (node.op === "globalJoin" || node.graceMs === 0) return left;
      need(isApart && this.#hasDefinedTime(node, left));
      // Records with the same timestamp leave the buffer in any order.
      return weaken(this.#timed(node, left), "key");
    }

    if (node.op === "tableJoin" && overlap(left, right).length === 0 && both.order !== "last") return both;
    // Behind a versioned table, a failure undoes the input record.
    const isVersioned = (one: Node): boolean => structure.isVersioned(one);
    const sides = [structure.input(node, 0), structure.input(node, 1)];
    const mayFail = both.mayFail && ![...sides, ...structure.taskOf(node)].some(isVersioned);
    const shape = { ...queued(weaken(both, "last"), node.id), mayFail };
    return node.op === "tableJoin" || !allows(this.#program, "commits")
      ? shape
      : { ...shape, entries: "end" };
  }
}
