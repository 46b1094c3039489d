// core: a topology of sources, processors and sinks that a program connects by their names.
import type { AnyTopic, KeyOf, ValueOf } from "../../client/topics/topic.ts";
import { topologyError } from "../errors.ts";
import { gateOperator } from "../operators/process.ts";
import { sinkOperator } from "../operators/sink.ts";
import type { Operator } from "../topology/operator.ts";
import type { Graph } from "./graph.ts";
import { readSourceOptions, type SourceOptions } from "./operator-options.ts";
import { type AnyStores, addProcessor, type ProcessOptions } from "./processors.ts";

/**
 * Sources, processors and sinks with names, for programs that need another shape than streams and tables
 * have.
 *
 * @example
 * app.topology
 *   .addSource("orders", orders)
 *   .addProcessor("check", ["orders"], {
 *     open:
 *       ({ forward }) =>
 *       (order: Order, key) =>
 *         forward(key, order, { to: order.sum > 0 ? "good" : "bad" }),
 *   })
 *   .addSink("good", goodOrders, ["check"])
 *   .addSink("bad", badOrders, ["check"]);
 */
export class PlainTopology {
  readonly #graph: Graph;
  readonly #nodes = new Map<string, { readonly operator: Operator; readonly isProcessor: boolean }>();

  constructor(graph: Graph) {
    this.#graph = graph;
  }

  addSource<T extends AnyTopic>(
    name: string,
    topic: T,
    options: SourceOptions<KeyOf<T>, ValueOf<T>> = {},
  ): this {
    const { time } = readSourceOptions(`source ${name}`, options);
    const { operator } = this.#graph.source(topic, false, time);
    return this.#add(name, operator, false);
  }

  /** `inputs` are the names of sources and of other processors. */
  addProcessor<Stores extends AnyStores = Readonly<Record<never, never>>>(
    name: string,
    inputs: readonly string[],
    options: ProcessOptions<never, never, unknown, unknown, Stores>,
  ): this {
    const operators = this.#inputsOf(name, inputs);
    return this.#add(name, addProcessor(this.#graph.topology, name, operators, options as never), true);
  }

  addSink(name: string, topic: AnyTopic, inputs: readonly string[]): this {
    for (const operator of this.#inputsOf(name, inputs))
      this.#graph.topology.add(sinkOperator(operator, topic));
    return this;
  }

  #add(name: string, operator: Operator, isProcessor: boolean): this {
    if (this.#nodes.has(name))
      throw topologyError(`${name}: there is a source or processor with this name already`);
    this.#nodes.set(name, { operator, isProcessor });
    return this;
  }

  #inputsOf(name: string, inputs: readonly string[]): Operator[] {
    return inputs.map((input) => {
      const node = this.#nodes.get(input);
      if (node === undefined) {
        const known = [...this.#nodes.keys()].join(", ");
        throw topologyError(`${name}: it follows "${input}", which is not there; there are ${known}`);
      }
      return node.isProcessor ? this.#graph.topology.add(gateOperator(node.operator, name)) : node.operator;
    });
  }
}
