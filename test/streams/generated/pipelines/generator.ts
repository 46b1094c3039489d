// test: generates a pipeline from a seed, and smaller variants of one that fails.
import { SeededRandom } from "../../../../base/virtual/seeded-random.ts";
import type { Window } from "../program.ts";
import { runBatch } from "./batch.ts";
import {
  type Input,
  isSink,
  isTable,
  keys,
  type Node,
  type Operator,
  type Pipeline,
  topicsOf,
  upstreamOf,
} from "./pipeline.ts";

/** Two seeds in five stand for a pipeline, and the others for a program of the record-by-record model. */
export const isPipelineSeed = (seed: number): boolean => seed % 5 >= 3;

export function pipelineOf(seed: number): Pipeline {
  const random = new SeededRandom(seed).fork("pipeline");
  const enriches = new SeededRandom(seed).fork("chains").chance(0.3);
  for (;;) {
    const pipeline = new PipelineGenerator(random, enriches).generate();
    if (runBatch(pipeline) !== null) return pipeline;
  }
}

/** Each occurs as often as it should be chosen. */
const choices =
  `filter selectKey selectKey selectKey repartition merge merge async finals finals finals finals
  cached suppress streamJoin streamJoin lookup lookup joinedFinals`.split(/\s+/) as Node["op"][];
const enrichingChoices = "lookup lookup lookup lookup selectKey selectKey merge streamJoin".split(
  " ",
) as Node["op"][];

class PipelineGenerator {
  readonly #random: SeededRandom;
  readonly #nodes: Node[] = [];
  readonly #closesIdle: boolean;
  readonly #unitMs: number;
  /** Most operators are lookups in chains of derived tables, which may share their topics. */
  readonly #enriches: boolean;

  constructor(random: SeededRandom, enriches: boolean) {
    this.#random = random;
    this.#enriches = enriches;
    this.#closesIdle = random.chance(0.2) && !enriches;
    // Idle windows close in wall-clock time, so they must be short.
    this.#unitMs = random.pick(this.#closesIdle ? [1, 5] : [1, 10_000]);
  }

  generate(): Pipeline {
    const random = this.#random;
    const nodes = this.#nodes;
    this.#source();
    const kinds = this.#enriches ? enrichingChoices : choices;
    for (let count = 1 + random.below(this.#enriches ? 3 : 5); count > 0; count--)
      this.#grow(random.pick(kinds));
    if (this.#enriches && !nodes.some(({ op }) => op === "lookup")) this.#grow("lookup");
    for (const node of [...nodes]) {
      const isLeaf = !nodes.some(({ from }) => from.includes(node.id));
      if (!isLeaf || isSink(node)) continue;
      if (random.chance(0.2)) this.#add({ op: "updates", window: this.#window(false) }, node);
      else this.#add({ op: "to" }, node.op === "finals" || random.chance(0.4) ? node : this.#finals(node));
    }
    const closeIdleAfterMs = this.#closesIdle ? random.pick([300, 1_000]) : null;
    const pipeline = { nodes, inputs: this.#inputs(), unitMs: this.#unitMs, closeIdleAfterMs };
    return this.#enriches ? { ...pipeline, isLive: random.chance(0.7) } : pipeline;
  }

  #inputs(): Input[] {
    const random = this.#random;
    let timestamp = 100 * this.#unitMs;
    // A lookup waits for other tasks only until they have caught up with its timestamp, not passed it.
    const hasTies = this.#nodes.every((node) => !isTable(node) || node.op === "table");
    return Array.from({ length: 8 + random.below(33) }, (_, index) => {
      timestamp += this.#duration(hasTies ? 0 : 1, 1, 1, 1, 2, 3, 5, 14);
      return {
        topic: random.pick(topicsOf(this.#nodes)),
        key: random.pick(keys),
        ids: [index + 1],
        timestamp,
      };
    });
  }

  #duration(...units: number[]): number {
    return this.#random.pick(units) * this.#unitMs;
  }

  #add(operator: Operator, ...from: Node[]): Node {
    this.#nodes.push({ id: `n${this.#nodes.length}`, ...operator, from: from.map(({ id }) => id) });
    return this.#nodes.at(-1)!;
  }

  #source(): Node {
    return this.#add({ op: "stream", topic: `in${this.#nodes.length}` });
  }

  /** Preferring the latest stream makes pipelines deep. */
  #stream(odds: { readonly latest: number; readonly fresh: number }, accept = (_node: Node) => true): Node {
    const streams = this.#nodes.filter((node) => !isTable(node) && !isSink(node) && accept(node));
    if (streams.length === 0 || this.#random.chance(odds.fresh)) return this.#source();
    return this.#random.chance(odds.latest) ? streams.at(-1)! : this.#random.pick(streams);
  }

  #window(isFinal: boolean, kinds: readonly Window["kind"][] = windowKinds): Window {
    const common = { isFinal, graceMs: this.#duration(0, 0, 0, 3), sizeMs: this.#duration(4, 6, 10) };
    const kind = this.#random.pick(kinds);
    return kind === "hopping" ? { kind, ...common, advanceMs: this.#duration(3, 4) } : { kind, ...common };
  }

  #finals(input: Node): Node {
    return this.#add({ op: "finals", window: this.#window(true) }, input);
  }

  #grow(op: Node["op"]): Node {
    const random = this.#random;
    const input = this.#stream({ latest: 0.8, fresh: 0 });
    const other = (): Node => this.#stream({ latest: 0, fresh: 0.4 });
    const kind = random.pick(["inner", "left", "outer"] as const);
    switch (op) {
      case "filter":
      case "selectKey":
        return this.#add({ op, salt: random.below(10_000) }, input);
      case "merge":
        return this.#add({ op }, input, other());
      case "async":
        return this.#add({ op, order: random.pick(["partition", "key", "key"] as const) }, input);
      case "finals":
        return this.#finals(input);
      case "cached":
        return this.#add({ op, via: random.pick(["table", "window"] as const) }, input);
      case "suppress":
        return this.#add({ op, waitMs: this.#duration(3, 10) }, input);
      case "streamJoin": {
        const beforeMs = this.#duration(0, 4, 10);
        const afterMs = this.#duration(0, 4, 10);
        return this.#add({ op, kind, beforeMs, afterMs, graceMs: this.#duration(0, 0, 3) }, input, other());
      }
      case "lookup": {
        const table = this.#table(this.#dependentsOf(input), this.#enriches ? 3 : 2, true);
        // A record waits for the next one of its stream, however far the table has got by then.
        const hasLongHistory = table.op === "table" && table.historyMs > 20 * this.#unitMs;
        return this.#add({ op, graceMs: hasLongHistory ? this.#duration(0, 4) : 0 }, input, table);
      }
      case "joinedFinals":
        return this.#add({ op, kind, window: this.#window(true, ["tumbling", "hopping"]) }, input, other());
      default:
        return this.#add({ op: "repartition" }, input);
    }
  }

  /** The topics of a stream, and those of the streams that look up what comes from them. */
  #dependentsOf({ id }: Node): string[] {
    const topicsBefore = (one: string): string[] => topicsOf(upstreamOf(this.#nodes, one));
    const topics = new Set(topicsBefore(id));
    for (const topic of topics)
      for (const { op, from } of this.#nodes)
        if (op === "lookup" && topicsBefore(from[1]!).includes(topic))
          for (const other of topicsBefore(from[0]!)) topics.add(other);
    return [...topics];
  }

  /** A lookup does not wait for what depends on its own stream, or for delayed results. */
  #table(excluded: readonly string[], depth: number, isLookedUp = false): Node {
    const random = this.#random;
    const kinds = this.#enriches ? [...tableKinds, "foreignKeyJoin" as const] : tableKinds;
    const op = random.pick(kinds.slice(0, depth > 0 ? undefined : 2));
    if (op === "table") {
      const plain = this.#nodes.filter((one) => one.op === "table" && one.historyMs === 0);
      if (this.#enriches && plain.length > 0 && random.chance(0.4)) return random.pick(plain);
      const historyMs = isLookedUp ? this.#duration(0, 20, 1_000_000) : 0;
      return this.#add({ op, topic: `in${this.#nodes.length}`, historyMs });
    }
    if (op === "collect") {
      const isApart = ({ id }: Node): boolean =>
        upstreamOf(this.#nodes, id).every((one) =>
          "topic" in one ? !excluded.includes(one.topic) : !/finals|suppress|streamJoin|lookup/.test(one.op),
        );
      let input = this.#stream({ latest: 0, fresh: 0.3 }, isApart);
      if (random.chance(0.6)) input = this.#add({ op: "selectKey", salt: random.below(10_000) }, input);
      return this.#add({ op }, input);
    }
    const input = this.#table(excluded, op === "foreignKeyJoin" && !this.#enriches ? 0 : depth - 1);
    return op === "foreignKeyJoin"
      ? this.#add({ op }, input, this.#table(excluded, 0))
      : this.#add({ op }, input);
  }
}

const windowKinds = ["tumbling", "hopping", "sliding", "session"] as const;
const tableKinds = ["table", "collect", "table", "move", "regroup", "foreignKeyJoin"] as const;

export function* smallerPipelines(pipeline: Pipeline): Generator<Pipeline> {
  for (const candidate of candidates(pipeline)) {
    const needed = new Set(
      candidate.nodes.filter(isSink).flatMap(({ id }) => upstreamOf(candidate.nodes, id)),
    );
    const nodes = candidate.nodes.filter((node) => needed.has(node));
    const inputs = candidate.inputs.filter(({ topic }) => topicsOf(nodes).includes(topic));
    const smaller = { ...candidate, nodes, inputs };
    if (nodes.length > 0 && runBatch(smaller) !== null) yield smaller;
  }
}

function* candidates(pipeline: Pipeline): Generator<Pipeline> {
  const { nodes, inputs } = pipeline;
  for (const node of nodes) {
    const others = nodes.filter((one) => one !== node);
    if (isSink(node)) yield { ...pipeline, nodes: others };
    for (const input of nodes.filter((one) => node.from.includes(one.id) && isTable(one) === isTable(node))) {
      const rewire = (one: Node): Node => ({
        ...one,
        from: one.from.map((id) => (id === node.id ? input.id : id)),
      });
      if (!isSink(node)) yield { ...pipeline, nodes: others.map(rewire) };
    }
  }
  for (let size = inputs.length >> 1; size >= 1; size >>= 1)
    for (let at = 0; at < inputs.length; at += size)
      yield { ...pipeline, inputs: inputs.toSpliced(at, size) };
}
