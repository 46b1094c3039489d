// test: a broker and instances of an application in virtual time, for tests in which minutes or days pass.
import type { VirtualNode } from "../../../base/virtual/node.ts";
import { string, type Topic, topic } from "../../../client/index.ts";
import { ProducerClient } from "../../../client/producer/producer.ts";
import { Streams, type StreamsEvent, type StreamsOptions } from "../../../streams/index.ts";
import { readStreamsOptions } from "../../../streams/runtime/run-options.ts";
import { RunningStreams } from "../../../streams/runtime/running-streams.ts";
import type { StateDisks } from "../../../streams/state/state-disk.ts";
import { memoryDisks } from "../../support/memory-state-disks.ts";
import { VirtualBrokers } from "../../support/virtual-brokers.ts";

export const applicationId = "app";
export const input = topic("input", { key: string(), value: string() });
export const output = topic("output", { key: string(), value: string() });

export interface InputRecord {
  readonly key: string;
  readonly value?: string | null;
  readonly timestamp?: number;
  readonly partition?: number;
}

export interface Instance {
  readonly running: RunningStreams;
  readonly node: VirtualNode;
  readonly events: StreamsEvent[];
  /** What it has logged as warnings and errors, with the reasons. */
  readonly logged: string[];
  eventsOf<Kind extends StreamsEvent["kind"]>(kind: Kind): (StreamsEvent & { readonly kind: Kind })[];
}

/** `spend` makes the synchronous function that calls it take that long. */
export type Define = (app: Streams, spend: (durationMs: number) => void) => unknown;

export class VirtualFixture {
  readonly brokers: VirtualBrokers;
  /** Each instance has the folder of its name. */
  readonly disks = memoryDisks();
  readonly #producer: ProducerClient;

  private constructor(brokers: VirtualBrokers) {
    this.brokers = brokers;
    this.#producer = new ProducerClient(brokers.env, { bootstrap: brokers.bootstrap });
  }

  static async open(
    partitions = 1,
    settings: Record<string, number> = {},
    brokerCount = 1,
  ): Promise<VirtualFixture> {
    const brokers = await VirtualBrokers.start(brokerCount, settings);
    const configs = { "retention.ms": "-1" };
    await brokers.run(
      brokers.admin.createTopics([input, output].map(({ name }) => ({ name, partitions, configs }))),
    );
    return new VirtualFixture(brokers);
  }

  async send(records: readonly InputRecord[], to: Topic<string, string> = input): Promise<void> {
    const sent = records.map((record) => this.#producer.send({ topic: to.name, value: "v", ...record }));
    await this.brokers.run(Promise.all(sent));
  }

  async start(
    name: string,
    define: Define,
    { disks = this.disks, ...options }: Partial<StreamsOptions> & { readonly disks?: StateDisks } = {},
  ): Promise<Instance> {
    const { world, bootstrap } = this.brokers;
    const node = world.nodes.get(name) ?? world.addNode(name);
    const app = new Streams(applicationId);
    define(app, (durationMs) => node.spend(durationMs));
    const events: StreamsEvent[] = [];
    const logged: string[] = [];
    const env = node.isUp ? node.env : node.start();
    const warn = ({ reason }: Readonly<Record<string, unknown>>, message: string): void =>
      void logged.push(reason === undefined ? message : `${message}: ${reason}`);
    const onEvent = (event: StreamsEvent): void => void events.push(event);
    const settings = readStreamsOptions("start", { bootstrap, stateFolder: name, onEvent, ...options });
    const log = { ...env.log, warn, error: warn };
    const running = new RunningStreams({ ...env, log }, disks, app, settings);
    await this.brokers.run(running.started());
    const eventsOf = (kind: string): never => events.filter((event) => event.kind === kind) as never;
    return { running, node, events, logged, eventsOf };
  }

  /** The sum of the committed offsets of `input`. */
  async committed(): Promise<number> {
    const offsets = await this.brokers.run(this.brokers.admin.listGroupOffsets(applicationId));
    return offsets.reduce((sum, { topic, offset }) => sum + (topic === input.name ? offset : 0), 0);
  }

  /** Throws if the condition does not hold within that much virtual time. */
  async until(holds: () => boolean | Promise<boolean>, withinMs = 60_000): Promise<void> {
    const { world } = this.brokers;
    for (const endMs = world.scheduler.nowMs + withinMs; !(await holds()); await world.runFor(250))
      if (world.scheduler.nowMs > endMs) throw new Error(`not within ${withinMs} ms: ${holds}`);
  }

  untilCommitted(offset: number, withinMs?: number): Promise<void> {
    return this.until(async () => (await this.committed()) >= offset, withinMs);
  }
}

/** Records with distinct keys. */
export function keys(count: number, more: Omit<InputRecord, "key"> = {}): InputRecord[] {
  return Array.from({ length: count }, (_, at) => ({ key: `k${at}`, ...more }));
}
