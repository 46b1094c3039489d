// test: generates programs with their inputs. Operators are added at random, as long as the results stay
// defined.
import fc from "fast-check";
import { analyze } from "./analysis.ts";
import { keys } from "./functions.ts";
import { hasDefinedRun } from "./model.ts";
import {
  allows,
  type Fn,
  type Freedom,
  foreverMs,
  type Input,
  type Node,
  type Operator,
  type Policy,
  type Program,
  type SourceTopic,
  Structure,
  topicsOf,
  typeOf,
  type Window,
} from "./program.ts";
import { smaller } from "./shrink.ts";

const nodesMax = 8;
const inputsMax = 40;
const largeBytes = 1_010_000;

export interface GeneratorOptions {
  readonly freedom: Freedom;
}

export function programs(options: GeneratorOptions): fc.Arbitrary<Program> {
  return new Programs(options);
}

export function programOf(seed: number, options: GeneratorOptions): Program {
  return fc.sample(programs(options), { seed, numRuns: 1 })[0]!;
}

class Programs extends fc.Arbitrary<Program> {
  readonly #options: GeneratorOptions;

  constructor(options: GeneratorOptions) {
    super();
    this.#options = options;
  }

  generate(random: fc.Random): fc.Value<Program> {
    const program = new Generator(random, this.#options).generate();
    return hasDefinedRun(program) ? new fc.Value(program, undefined) : this.generate(random);
  }

  canShrinkWithoutContext(_value: unknown): _value is Program {
    return true;
  }

  shrink(program: Program): fc.Stream<fc.Value<Program>> {
    return new fc.Stream(smaller(program)).map((one) => new fc.Value(one, undefined));
  }
}

/** Each occurs as often as it should be chosen. */
const choices =
  `filter filterNot peek forEach map mapValues selectKey flatMap flatMapValues mapAsync mapValuesAsync
  forEachAsync branch merge merge repartition toTable toTable toStream toStream toStream process process aggregate
  aggregate aggregate aggregate aggregate aggregate regroup regroup tableFilter tableFilterNot tableMapValues
  tableMapValues suppress streamJoin streamJoin streamJoin lookupJoin lookupJoin lookupJoin globalJoin tableJoin tableJoin
  foreignKeyJoin foreignKeyJoin`.split(/\s+/) as Node["op"][];

class Generator {
  readonly #random: fc.Random;
  readonly #options: GeneratorOptions;
  readonly #faultOdds: number;
  readonly #topics: SourceTopic[] = [];
  readonly #nodes: Node[] = [];
  readonly #policy: Policy;
  #count = 0;

  constructor(random: fc.Random, options: GeneratorOptions) {
    this.#random = random;
    this.#options = options;
    const all = ["skip", "deadLetter", "deadLetter", "retry", "stop"] as const;
    this.#policy = this.#pick(all.filter((policy) => policy !== "stop" || allows(options, "timing")));
    this.#faultOdds = this.#pick([0, 0.15, 0.4]);
  }

  #int(min: number, max: number): number {
    return this.#random.nextInt(min, max);
  }

  #chance(odds: number): boolean {
    return this.#int(0, 999) < odds * 1000;
  }

  #pick<const T>(list: readonly T[]): T {
    return list[this.#int(0, list.length - 1)]!;
  }

  generate(): Program {
    const { freedom } = this.#options;
    const closeIdleAfterMs =
      !allows({ freedom }, "timing") && this.#chance(0.15) ? this.#pick([1, 20, 600]) : null;
    for (let count = this.#int(1, 4); count > 0; count--) this.#addSource();
    const base = {
      freedom,
      policy: this.#policy,
      closeIdleAfterMs,
      topics: this.#topics,
      inputs: this.#inputs(),
    };
    let nodes = this.#nodes;
    const tryAdding = (...added: Node[]): boolean => {
      const isDefined = analyze({ ...base, nodes: [...nodes, ...added] }) !== null;
      if (isDefined) nodes = [...nodes, ...added];
      return isDefined;
    };
    for (let left = this.#int(1, nodesMax), tries = 0; left > 0 && tries < 100; tries++) {
      const added = this.#operator(this.#pick(choices), new Structure(nodes));
      if (added.length > 0 && tryAdding(...added)) left--;
    }
    for (const node of nodes) {
      const isLeaf = !nodes.some(({ from }) => from.includes(node.id));
      if (!isLeaf && !this.#chance(0.2)) continue;
      if (typeOf(node) === "stream") tryAdding(this.#node({ op: "to" }, node));
      if (typeOf(node) !== "table") continue;
      const changes = this.#node({ op: "toStream" }, node);
      tryAdding(changes, this.#node({ op: "to" }, changes));
    }
    return { ...base, nodes };
  }

  #node(operator: Operator, ...from: Node[]): Node {
    return { id: `n${this.#count++}`, ...operator, from: from.map(({ id }) => id) };
  }

  #addSource(): void {
    const op = this.#nodes.length === 0 ? this.#pick(["stream", "stream", "table"]) : this.#pick(sourceKinds);
    const isTimed = allows(this.#options, "timing");
    const addTopic = (): string => {
      const name = `in${this.#topics.length}`;
      const isPreloaded = isTimed && (op === "globalTable" || (op === "table" && this.#chance(0.4)));
      this.#topics.push({
        name,
        hasSchema: this.#chance(0.15),
        hasOwnCodecs: this.#chance(0.15),
        isPreloaded,
      });
      return name;
    };
    const topic = addTopic();
    if (op === "globalTable") this.#nodes.push(this.#node({ op, topic }));
    if (op === "stream")
      this.#nodes.push(this.#node({ op, topics: this.#chance(0.15) ? [topic, addTopic()] : [topic] }));
    if (op !== "table") return;
    const history = allows(this.#options, "partitions") ? foreverMs : this.#pick([5, 15, foreverMs]);
    this.#nodes.push(
      this.#node({ op, topic, isNamed: this.#chance(0.5), historyMs: this.#chance(0.3) ? history : 0 }),
    );
  }

  #inputs(): Input[] {
    const lateOdds = this.#pick([0, 0.1, 0.3]);
    const oddOdds = this.#pick([0, 0.05, 0.15]);
    const events = { none: ["restart"], commits: ["restart", "commit", "commit"] } as const;
    const kinds = events[this.#options.freedom as "none"] ?? ["restart", "commit", "commit", "crash"];
    const hasLarge = this.#chance(0.005);
    const global: Input[] = [];
    const preloaded: Input[] = [];
    const inputs: Input[] = [];
    let nowMs = this.#pick([1, 30]);
    for (let count = this.#int(5, inputsMax); count > 0; count--) {
      if (this.#chance(0.12)) inputs.push({ kind: this.#pick(kinds) });
      if (this.#chance(0.08)) inputs.push({ kind: "advance", ms: this.#pick([1, 7, 25, 600]) });
      nowMs += this.#pick([0, 0, 1, 1, 2, 3, 5, 14]);
      const { name: topic, isPreloaded, hasSchema } = this.#pick(this.#topics);
      const source = this.#nodes.find((node) => topicsOf(node).includes(topic))!;
      const mayBeBad = this.#policy !== "stop" && source.op !== "globalTable";
      const n = this.#int(0, mayBeBad || !hasSchema ? 12 : 8);
      const isNull = this.#chance(source.op === "stream" ? oddOdds : 0.2);
      const lateMs = this.#chance(lateOdds) ? this.#int(1, 25) : 0;
      (isPreloaded ? (source.op === "globalTable" ? global : preloaded) : inputs).push({
        kind: "record",
        topic,
        key: this.#chance(oddOdds) ? null : this.#pick(keys),
        value: isNull ? null : mayBeBad && this.#chance(oddOdds / 2) ? "undecodable" : n,
        timestamp: isPreloaded ? 0 : Math.max(1, nowMs - lateMs),
        ...(hasLarge && this.#chance(0.1) && { padBytes: largeBytes }),
      });
    }
    return [...global, ...preloaded, ...inputs, { kind: "advance", ms: 600 }];
  }

  /** `makesValues`: it returns values, which a codec could refuse. */
  #fn(makesValues = false, mayMutate = true): Fn {
    const mayRefuse = makesValues && (this.#policy === "skip" || this.#policy === "deadLetter");
    const fault = mayRefuse && this.#chance(0.3) ? "refused" : "throws";
    return {
      salt: this.#int(0, 9999),
      ...(mayMutate && this.#chance(0.25) && { mutates: true }),
      ...(this.#chance(this.#faultOdds) && { fault }),
    };
  }

  #timedFn(makesValues = false): Fn {
    const fn = this.#fn(makesValues);
    return fn.salt % 2 === 0 ? { ...fn, readsTime: true } : fn;
  }

  #graceMs(): number {
    return this.#pick([0, 0, 3, 10, foreverMs]);
  }

  #window(): Window {
    const graceMs = this.#graceMs();
    const common = {
      graceMs,
      isFinal: graceMs < foreverMs && this.#chance(0.4),
      sizeMs: this.#pick([2, 5, 10]),
    };
    const kind = this.#pick(["tumbling", "hopping", "sliding", "session"]);
    return kind === "hopping"
      ? { kind, ...common, advanceMs: this.#int(2, common.sizeMs) }
      : { kind, ...common };
  }

  /** Returns no nodes if the program has no suitable inputs. */
  #operator(op: Node["op"], structure: Structure): Node[] {
    const isPlain = (node: Node): boolean =>
      node.op !== "suppress" && (!isView(node) || isPlain(structure.input(node)));
    const hasHistory = (table: Node): boolean => {
      const base = structure.base(table);
      return base.op === "table" && base.historyMs > 0;
    };
    const tables = structure.nodes.filter((node) => typeOf(node) === "table");
    const candidates = {
      stream: structure.nodes.filter((node) => typeOf(node) === "stream"),
      table: tables,
      unversioned: tables.filter((node) => !hasHistory(node)),
      joinable: tables.filter((node) => structure.windowOf(node) === null && isPlain(node)),
      global: structure.nodes.filter((node) => node.op === "globalTable"),
    };
    const add = (operator: Operator, ...kinds: (keyof typeof candidates)[]): Node[] => {
      const lists = kinds.map((kind) => candidates[kind]);
      if (lists.some((list) => list.length === 0)) return [];
      // Preferring the latest node makes programs deep.
      return [
        this.#node(operator, ...lists.map((list) => (this.#chance(0.35) ? list.at(-1)! : this.#pick(list)))),
      ];
    };
    const streams = (most: number) => Array<"stream">(this.#int(2, most)).fill("stream");
    const anyKind = this.#pick(["inner", "left", "outer"]);
    const leftKind = this.#pick(["inner", "left"]);
    const fold = this.#pick(["count", "sum", "reduce", "aggregate", "aggregate"]);
    const isOrdered = this.#chance(0.4);
    switch (op) {
      case "filter":
      case "filterNot":
      case "mapValues":
        return add({ op, fn: this.#timedFn(op === "mapValues") }, "stream");
      case "peek":
      case "forEach":
      case "selectKey":
        return add({ op, fn: this.#fn() } as Operator, "stream");
      case "map":
      case "flatMap":
      case "flatMapValues":
        return add({ op, fn: this.#fn(true) }, "stream");
      case "mapAsync":
      case "mapValuesAsync":
      case "forEachAsync": {
        const order = this.#pick(["partition", "key"]);
        const concurrency = this.#pick([1, 2, 16]);
        return add({ op, fn: this.#fn(true), order, concurrency }, "stream");
      }
      case "branch":
        return add({ op, fn: this.#fn(false, false), second: this.#fn(false, false) }, "stream").flatMap(
          (branch) => [branch, ...[0, 1, 2].map((index) => this.#node({ op: "arm", index }, branch))],
        );
      case "merge":
        return add({ op }, ...streams(3));
      case "repartition":
      case "toTable":
        return add({ op }, "stream");
      case "toStream":
        return add({ op }, "table");
      case "process": {
        const timer = {
          clock: this.#pick(["stream", "wall"]),
          everyMs: this.#pick([5, 20]),
          drains: this.#chance(0.5),
        };
        return add({ op, fn: this.#fn(true), isOrdered, timer: this.#chance(0.7) ? timer : null }, "stream");
      }
      case "aggregate": {
        const by = this.#chance(0.35) ? this.#fn() : null;
        const window = this.#chance(0.6) ? this.#window() : null;
        const fn = fold === "count" ? { salt: 0 } : this.#fn(true);
        const inputs = fold === "aggregate" && this.#chance(0.4) ? streams(3) : (["stream"] as const);
        return add(
          { op, by, fold, fn, isOrdered: isOrdered && fold !== "count" && fold !== "sum", window },
          ...inputs,
        );
      }
      case "regroup":
        return add({ op, by: this.#fn(), fold, fn: this.#fn(), hidesZero: this.#chance(0.6) }, "table");
      case "tableFilter":
      case "tableFilterNot":
      case "tableMapValues":
        return add({ op, fn: this.#timedFn() }, "table");
      case "suppress":
        return add(
          { op, waitMs: this.#pick([0, 3, 10]), maxKeys: this.#pick([null, null, 2]) },
          "unversioned",
        );
      case "streamJoin": {
        const window = {
          beforeMs: this.#pick([0, 4, 10]),
          afterMs: this.#pick([0, 4, 10]),
          graceMs: this.#graceMs(),
        };
        return add({ op, kind: anyKind, fn: this.#fn(true), ...window }, "stream", "stream");
      }
      case "lookupJoin":
        return add({ op, kind: leftKind, fn: this.#fn(true), graceMs: 0 }, "stream", "joinable").map(
          (node) =>
            hasHistory(structure.input(node, 1)) ? { ...node, graceMs: this.#pick([0, 2, 4]) } : node,
        );
      case "globalJoin":
        return add({ op, kind: leftKind, by: this.#fn(), fn: this.#fn(true) }, "stream", "global");
      case "tableJoin":
        return add({ op, kind: anyKind, fn: this.#fn() }, "joinable", "joinable");
      case "foreignKeyJoin":
        return add({ op, kind: leftKind, by: this.#fn(), fn: this.#fn() }, "joinable", "joinable");
      default:
        throw new Error(`${op} is not added on its own`);
    }
  }
}

const sourceKinds = ["stream", "stream", "stream", "table", "table", "table", "globalTable"] as const;

const isView = ({ op }: Node): boolean =>
  op === "tableFilter" || op === "tableFilterNot" || op === "tableMapValues";
