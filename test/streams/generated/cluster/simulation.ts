// test: runs one application on a simulated cluster with faults, and returns what it has committed. The
// brokers and up to three instances run in virtual time, so a seed always gives the same run.
import type { ClientEnv } from "../../../../base/ports/env.ts";
import { watchRejections } from "../../../../base/virtual/ambient.ts";
import { lineText } from "../../../../base/virtual/log.ts";
import type { SeededRandom } from "../../../../base/virtual/seeded-random.ts";
import { createVirtualWorld, type VirtualWorld } from "../../../../base/virtual/world.ts";
import { AdminClient } from "../../../../client/admin/admin.ts";
import { ConsumerClient } from "../../../../client/consumer/consumer.ts";
import { ProducerClient } from "../../../../client/producer/producer.ts";
import type { StreamsEvent } from "../../../../streams/runtime/events.ts";
import type { StreamsOptions } from "../../../../streams/runtime/run-options.ts";
import { Brokers, eagerCompaction } from "./brokers.ts";
import { type FaultKind, Faults } from "./faults.ts";
import { Machine, type MachineOptions } from "./machine.ts";

export interface TopicRecord {
  readonly topic: string;
  readonly partition: number;
  readonly key: Uint8Array | null;
  readonly value: Uint8Array | null;
  readonly timestamp: number;
}

export interface ScenarioTopic {
  readonly name: string;
  readonly partitions: number;
  readonly role: "source" | "global" | "sink";
  readonly isCompacted: boolean;
}

export interface Scenario
  extends Pick<MachineOptions, "applicationId" | "define" | "callMs" | "folderFaults"> {
  readonly seed: string;
  readonly topics: readonly ScenarioTopic[];
  /** The input. Each step is written once the steps before it are processed. */
  readonly steps: readonly (readonly TopicRecord[])[];
  /** How many steps are written before the first instance starts. */
  readonly backlog: number;
  /** For each operator that emits without further input, how long that may take. */
  readonly finalWaitsMs: readonly number[];
  readonly options: Omit<StreamsOptions, "bootstrap" | "sessionTimeoutMs">;
  readonly brokers: number;
  readonly instances: number;
  readonly faultKinds: readonly FaultKind[];
  /** How many faults are armed, spread over the steps. */
  readonly faults: number;
  readonly compactsChangelogs: boolean;
  /** Whether an error may end an instance, which is then restarted. */
  mayEndWith(error: unknown): boolean;
}

export interface Simulated {
  /** The committed records of sinks and dead-letter topics, in offset order. */
  readonly records: readonly TopicRecord[];
  /** Why the run could not finish, or null. */
  readonly failure: string | null;
  /** How often each fault has happened. */
  readonly happened: ReadonlyMap<string, number>;
  /** The last lines that the instances have logged. */
  readonly log: string;
}

const sessionTimeoutMs = 1_000;
/** Virtual time after which a step counts as stuck, apart from its async calls. */
const stepTimeoutMs = 40_000;
const pollMs = 10;
/** Outlasts a link cut and the crash at its end. */
const calmMs = 350;
const taskStartsMax = 5_000;

export async function simulate(scenario: Scenario): Promise<Simulated> {
  const simulation = new Simulation(scenario);
  const stopWatching = watchRejections((reason) => simulation.fail("unhandled rejection", reason));
  try {
    return simulation.result(await simulation.run(), null);
  } catch (error) {
    return simulation.result([], error instanceof Error ? error.message : String(error));
  } finally {
    stopWatching();
  }
}

class Simulation {
  readonly #scenario: Scenario;
  readonly #world: VirtualWorld;
  readonly #random: SeededRandom;
  readonly #brokers: Brokers;
  readonly #machines: readonly Machine[];
  readonly #faults: Faults;
  /** Of the machine that writes the input and reads the results. */
  readonly #env: ClientEnv;
  readonly #admin: AdminClient;
  readonly #producer: ProducerClient;
  readonly #happened = new Map<string, number>();
  /** The machine that ran each task last. */
  readonly #owners = new Map<string, string>();
  readonly #compacted = new Set<string>();
  #taskStarts = 0;
  #failure: Error | null = null;

  constructor(scenario: Scenario) {
    const world = createVirtualWorld({ seed: scenario.seed, logLevel: "warn", logLinesMax: 200 });
    const count = (fault: string): void => this.#count(fault);
    this.#scenario = scenario;
    this.#world = world;
    this.#random = world.random.fork("steps");
    this.#brokers = new Brokers(world, scenario.brokers, (error) => this.fail("a broker failed", error));
    const { bootstrap } = this.#brokers;
    this.#machines = Array.from({ length: scenario.instances }, (_, index) => {
      const name = `instance-${index}`;
      return new Machine({
        ...scenario,
        world,
        name,
        options: { ...scenario.options, bootstrap, sessionTimeoutMs },
        count,
        onEvent: (event) => this.#onEvent(name, event),
        onEnded: (error) =>
          scenario.mayEndWith(error) ? count("stop and correction") : this.fail("an instance ended", error),
      });
    });
    const { faultKinds: kinds } = scenario;
    const brokers = this.#brokers;
    this.#faults = new Faults({ world, brokers, machines: this.#machines, kinds, sessionTimeoutMs, count });
    this.#env = world.addNode("test").start();
    this.#admin = new AdminClient(this.#env, { bootstrap });
    this.#producer = new ProducerClient(this.#env, { bootstrap });
  }

  async run(): Promise<TopicRecord[]> {
    const { steps, backlog, faults } = this.#scenario;
    await this.#until("the brokers are not ready", () => this.#brokers.areReady);
    await this.#createTopics();
    for (const step of steps.slice(0, backlog)) await this.#write(step);
    for (const [index, machine] of this.#machines.entries())
      machine.startAfter(index === 0 ? 0 : this.#random.between(0, this.#random.pick([5, 1_500])));
    // The backlog counts as a step, and an empty step at the end shows what a restart alone emits.
    const remaining = [...(backlog > 0 ? [[]] : []), ...steps.slice(backlog), []];
    const faultSteps = Array.from({ length: faults }, () => this.#random.below(remaining.length));
    for (const [index, step] of remaining.entries()) {
      for (const at of faultSteps) if (at === index) this.#faults.arm();
      await this.#write(step);
      await this.#untilProcessed();
      await this.#compactChangelogs();
    }
    this.#faults.disarm();
    await this.#runUndisturbed();
    for (const machine of this.#machines) machine.retire();
    await this.#until("an instance does not close", () => this.#machines.every(({ running }) => !running));
    await this.#until("a transaction stays open", () => !this.#brokers.hasOpenTransaction);
    this.#countCompacted();
    return await this.#settle("the results cannot be read", this.#readResults());
  }

  fail(what: string, error: unknown): void {
    const text = error instanceof Error ? `${error.name}: ${error.message}` : String(error);
    this.#failure ??= new Error(`${what}: ${text}`);
  }

  result(records: readonly TopicRecord[], failure: string | null): Simulated {
    const lines = this.#world.logs.lines.filter(({ node }) => node.startsWith("instance-"));
    return { records, failure, happened: this.#happened, log: lines.slice(-40).map(lineText).join("\n") };
  }

  #count(what: string, times = 1): void {
    if (times > 0) this.#happened.set(what, (this.#happened.get(what) ?? 0) + times);
  }

  #onEvent(machine: string, event: StreamsEvent): void {
    if (event.kind === "restarted") this.#count("uncommitted work repeated by a live instance");
    if (event.kind === "restoring" && event.left === 0) this.#count("store restored from its changelog");
    if (event.kind !== "taskStarted") return;
    if ((this.#owners.get(event.task) ?? machine) !== machine) this.#count("task moved");
    this.#taskStarts++;
    this.#owners.set(event.task, machine);
    this.#world.logs.add({ node: machine, level: "warn", message: `task ${event.task} started`, fields: {} });
  }

  async #createTopics(): Promise<void> {
    const topics = this.#scenario.topics.map(({ name, partitions, isCompacted }) => ({
      name,
      partitions,
      configs: isCompacted ? { "cleanup.policy": "compact", ...eagerCompaction } : {},
    }));
    await this.#settle("topics cannot be created", this.#admin.createTopics(topics));
  }

  async #compactChangelogs(): Promise<void> {
    if (!this.#scenario.compactsChangelogs) return;
    const names = this.#brokers.topics.filter((name) => isChangelog(name) && !this.#compacted.has(name));
    if (names.length === 0) return;
    for (const name of names) this.#compacted.add(name);
    const changes = names.map((name) => ({
      subject: { type: "topic", name } as const,
      set: eagerCompaction,
    }));
    await this.#settle("changelogs cannot be configured", this.#admin.alterConfigs(changes));
  }

  #countCompacted(): void {
    for (const name of this.#compacted)
      this.#count("changelog record removed by compaction", this.#brokers.removedFrom(name));
    for (const { name, isCompacted } of this.#scenario.topics)
      if (isCompacted) this.#count("table record removed by compaction", this.#brokers.removedFrom(name));
  }

  async #write(step: readonly TopicRecord[]): Promise<void> {
    const sent = Promise.all(step.map((record) => this.#producer.send(record)));
    await this.#settle("the input cannot be written", sent);
  }

  /**
   * Waits until the input has passed through all repartition topics. A timer may write to them for ever, so
   * it waits for the backlog once per topic, and not for the absence of any backlog.
   */
  async #untilProcessed(): Promise<void> {
    const { applicationId, topics } = this.#scenario;
    const sources = topics.flatMap(({ name, role }) => (role === "source" ? [name] : []));
    const internal = (): string[] => this.#brokers.topics.filter((name) => name.endsWith("-repartition"));
    for (let round = 0; round <= internal().length; round++) {
      let left = [...sources, ...internal()].flatMap((topic) => this.#brokers.backlogs(applicationId, topic));
      if (left.length === 0) return;
      await this.#until(
        () => `records are never processed: ${left.map((one) => one.describe()).join(", ")}`,
        () => {
          left = left.filter((one) => !one.isProcessed());
          return left.length === 0;
        },
      );
    }
  }

  /**
   * Lets timers and watermarks finish. They start afresh with their task, so each restart begins the wait
   * again.
   */
  async #runUndisturbed(): Promise<void> {
    for (let before = -1; before !== this.#taskStarts || !this.#isStable(); ) {
      await this.#until("the instances do not take over all tasks", () => this.#isStable());
      before = this.#taskStarts;
      for (const waitMs of [calmMs, ...this.#scenario.finalWaitsMs]) {
        await this.#wait(waitMs);
        await this.#untilProcessed();
      }
      if (this.#taskStarts > taskStartsMax) throw new Error("tasks keep restarting without any fault");
    }
  }

  /** True if all instances are up, and each task that has ever started runs on exactly one of them. */
  #isStable(): boolean {
    const { nowMs } = this.#world.scheduler;
    const isUp = ({ running, isClosing, pausedUntilMs }: Machine): boolean =>
      running !== null && !isClosing && pausedUntilMs < nowMs;
    if (!this.#machines.every(isUp)) return false;
    const tasks = this.#machines.flatMap(({ running }) => running!.tasks());
    const active = new Set(tasks.flatMap(({ name, isRestoring }) => (isRestoring ? [] : [name])));
    return active.size > 0 && active.size === tasks.length && active.size === this.#owners.size;
  }

  async #readResults(): Promise<TopicRecord[]> {
    const sinks = this.#scenario.topics.flatMap(({ name, role }) => (role === "sink" ? [name] : []));
    const names = new Set([...sinks, ...this.#brokers.topics.filter((name) => name.endsWith("-dlq"))]);
    if (names.size === 0) return [];
    const { bootstrap } = this.#brokers;
    await using consumer = new ConsumerClient(this.#env, { bootstrap, isolation: "readCommitted" });
    await consumer.assign([...names].map((topic) => ({ topic, from: "earliest" as const })));
    const records: TopicRecord[] = [];
    for await (const { topic, partition, key, value, timestamp } of consumer.readToEnd())
      records.push({ topic, partition, key, value, timestamp });
    return records;
  }

  async #wait(durationMs: number): Promise<void> {
    await this.#world.runFor(durationMs);
    if (this.#failure !== null) throw this.#failure;
  }

  async #until(problem: string | (() => string), condition: () => boolean): Promise<void> {
    const { scheduler } = this.#world;
    const { callMs, steps } = this.#scenario;
    const timeoutMs = stepTimeoutMs + 30 * callMs * Math.max(1, ...steps.map(({ length }) => length));
    const untilMs = scheduler.nowMs + timeoutMs;
    while (!condition()) {
      if (scheduler.nowMs > untilMs) throw new Error(typeof problem === "string" ? problem : problem());
      await this.#wait(pollMs);
    }
  }

  async #settle<T>(problem: string, promise: Promise<T>): Promise<T> {
    try {
      return await this.#world.run(promise, { withinMs: stepTimeoutMs });
    } catch (error) {
      throw new Error(`${problem}: ${error instanceof Error ? error.message : error}`);
    }
  }
}

function isChangelog(topic: string): boolean {
  return topic.endsWith("-changelog");
}
