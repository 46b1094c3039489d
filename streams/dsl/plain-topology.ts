// core: the Processor API: sources, processors and sinks that are connected by name.
import type { AnyTopic, KeyOf, ValueOf } from "../../client/core.ts";
import { topologyError } from "../errors.ts";
import { gateOperator } from "../operators/process.ts";
import { sinkOperator } from "../operators/sink.ts";
import type { Operator } from "../topology/operator.ts";
import { requireTopic } from "./argument-checks.ts";
import type { Graph } from "./graph.ts";
import { type AnyStores, addProcessor, type ProcessOptions } from "./processors.ts";
import { readSourceOptions, type SourceOptions } from "./source-options.ts";

/**
 * Connects sources, processors and sinks by name, for topologies that streams and tables cannot express.
 *
 * @example
 * app.topology
 *   .addSource("orders", orderTopic)
 *   .addProcessor("check", ["orders"], {
 *     open: ({ forward }) => (order: Order, key) =>
 *       forward(key, order, { to: order.price > 0 ? "ok" : "bad" }),
 *   })
 *   .addSink("ok", topic("valid-orders", orderTopic), ["check"])
 *   .addSink("bad", topic("invalid-orders", orderTopic), ["check"]);
 */
export class PlainTopology {
  readonly #graph: Graph;
  readonly #nodes = new Map<string, { readonly operator: Operator; readonly isProcessor: boolean }>();

  constructor(graph: Graph) {
    this.#graph = graph;
  }

  /**
   * Reads a topic. Processors and sinks refer to the source by `name`.
   * @example
   * app.topology.addSource("orders", orderTopic, { time: (order) => order.at });
   */
  addSource<T extends AnyTopic>(
    name: string,
    topic: T,
    options: SourceOptions<KeyOf<T>, ValueOf<T>> = {},
  ): this {
    const settings = readSourceOptions(`source ${name}`, options);
    const { operator } = this.#graph.source(topic, false, settings);
    return this.#add(name, operator, false);
  }

  /**
   * Adds a processor, as `Stream.process` does. `inputs` names sources and processors that were added before.
   * @example
   * app.topology.addProcessor("log", ["orders"], { open: () => (order: Order) => console.log(order) });
   */
  addProcessor<Stores extends AnyStores = Readonly<Record<never, never>>, Then = never>(
    name: string,
    inputs: readonly string[],
    options: ProcessOptions<never, never, unknown, unknown, Stores, Then>,
  ): this {
    const operators = this.#inputsOf(name, inputs);
    return this.#add(name, addProcessor(this.#graph.topology, name, operators, options as never), true);
  }

  /**
   * Writes the records of the named sources and processors to a topic, which must exist.
   * @example
   * app.topology.addSink("archive", lateOrders, ["orders"]);
   */
  addSink(name: string, topic: AnyTopic, inputs: readonly string[]): this {
    requireTopic(name, topic);
    for (const operator of this.#inputsOf(name, inputs))
      this.#graph.topology.add(sinkOperator(operator, topic));
    return this;
  }

  #add(name: string, operator: Operator, isProcessor: boolean): this {
    if (this.#nodes.has(name))
      throw topologyError(`${name}: another source or processor already has this name`);
    this.#nodes.set(name, { operator, isProcessor });
    return this;
  }

  #inputsOf(name: string, inputs: readonly string[]): Operator[] {
    if (!Array.isArray(inputs))
      throw topologyError(`${name}: its inputs should be an array with names of sources and processors`);
    return inputs.map((input) => {
      const node = this.#nodes.get(input);
      if (node === undefined) {
        const known = [...this.#nodes.keys()].join(", ");
        throw topologyError(
          `${name}: its input "${input}" has not been added; known inputs: ${known || "none"}`,
        );
      }
      return node.isProcessor ? this.#graph.topology.add(gateOperator(node.operator, name)) : node.operator;
    });
  }
}
