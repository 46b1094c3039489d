// test: runs one application on a simulated cluster with faults, and returns what it has committed. The
// brokers and up to three instances run in virtual time, so a seed always gives the same run.
import type { ClientEnv } from "../../../../base/ports/env.ts";
import { watchRejections } from "../../../../base/virtual/ambient.ts";
import { lineText } from "../../../../base/virtual/log.ts";
import type { SeededRandom } from "../../../../base/virtual/seeded-random.ts";
import { createVirtualWorld, type VirtualWorld } from "../../../../base/virtual/world.ts";
import { AdminClient } from "../../../../client/admin/admin.ts";
import type { NewGroupOffset } from "../../../../client/admin/group-offsets.ts";
import { ConsumerClient } from "../../../../client/consumer/consumer.ts";
import { ProducerClient } from "../../../../client/producer/producer.ts";
import { StreamsError } from "../../../../streams/errors.ts";
import type { StreamsEvent } from "../../../../streams/runtime/events.ts";
import type { StreamsOptions } from "../../../../streams/runtime/run-options.ts";
import { Brokers, eagerCompaction } from "./brokers.ts";
import { type FaultKind, Faults, isRefusal, positionsRefused } from "./faults.ts";
import { Feed, type PartitionFeed, type TopicRecord } from "./feed.ts";
import { Machine, type MachineOptions } from "./machine.ts";
import { checkStoreSizes, type Expiry } from "./store-sizes.ts";

export interface ScenarioTopic {
  readonly name: string;
  readonly partitions: number;
  readonly role: "source" | "global" | "sink";
  readonly isCompacted: boolean;
}

/**
 * What happens to the group's offsets while all instances are stopped: they are deleted, as by expiry; they
 * are moved back; or records are added and the offsets are moved past them.
 */
export type OffsetChange = { readonly afterStep: number } & (
  | { readonly kind: "lost" | "back" }
  | { readonly kind: "forward"; readonly skipped: readonly TopicRecord[] }
);

export interface Scenario
  extends Pick<MachineOptions, "applicationId" | "define" | "callMs" | "workMs" | "folderFaults"> {
  readonly seed: string;
  readonly topics: readonly ScenarioTopic[];
  /** The input. Each step is written once the steps before it are processed. */
  readonly steps: readonly (readonly TopicRecord[])[];
  /** If given, each step takes this long instead. */
  readonly stepMs?: number;
  /** Further input, which is written meanwhile. */
  readonly feeds?: readonly PartitionFeed[];
  readonly offsetChange?: OffsetChange;
  /** Such a program refuses a first start from offsets that are past some entries of the table. */
  readonly aggregatesTable?: boolean;
  readonly expiry?: Expiry;
  /** The run continues until this is true, or nothing has been written for a long time. */
  isComplete?(records: readonly TopicRecord[]): boolean;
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
  /** What was wrong in a run that could finish. */
  readonly problems: readonly string[];
  /** See `Machine.dropped`. */
  readonly dropped: readonly string[];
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
/** How long results and the removal of expired entries may be outstanding while nothing is written. */
const settleTimeoutMs = 30_000;

const justifiedStop = new Error("nothing shows which input the state reflects");

/** Null if the application has rightly refused to continue. */
export async function simulate(scenario: Scenario): Promise<Simulated | null> {
  const simulation = new Simulation(scenario);
  const stopWatching = watchRejections((reason) => simulation.fail("unhandled rejection", reason));
  try {
    return simulation.result(await simulation.run(), null);
  } catch (error) {
    if (error === justifiedStop) return null;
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
  readonly #problems: string[] = [];
  /** By machine, the line that its previous process has ended with. */
  readonly #lastErrors = new Map<string, unknown>();
  #taskStarts = 0;
  /** "refused": an instance has noticed that the offsets were moved back, and has stopped. */
  #rewind: "none" | "done" | "refused" = "none";
  /** The offsets were lost, and the topic of positions has refused writes. */
  #isStateUnknown = false;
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
        onEnded: (error, hasStarted) => this.#onEnded(name, error, hasStarted),
      });
    });
    const { faultKinds: kinds } = scenario;
    const brokers = this.#brokers;
    const written = (): string[] => [...this.#topicsWith("sink"), ...brokers.topics.filter(isInternal)];
    const machines = this.#machines;
    this.#faults = new Faults({ world, brokers, machines, kinds, sessionTimeoutMs, written, count });
    this.#env = world.addNode("test").start();
    this.#admin = new AdminClient(this.#env, { bootstrap });
    this.#producer = new ProducerClient(this.#env, { bootstrap });
  }

  async run(): Promise<TopicRecord[]> {
    const { steps, stepMs, backlog, faults, feeds = [], offsetChange, isComplete, expiry } = this.#scenario;
    await this.#until("the brokers are not ready", () => this.#brokers.areReady);
    await this.#createTopics();
    for (const step of steps.slice(0, backlog)) await this.#write(step);
    const feed = new Feed(this.#env, this.#brokers.bootstrap, this.#producer, feeds);
    await this.#settle("the input cannot be written", feed.begun);
    this.#startAll();
    // The backlog counts as a step, and an empty step at the end shows what a restart alone emits.
    const remaining = [...(backlog > 0 ? [[]] : []), ...steps.slice(backlog), []];
    const faultSteps = Array.from({ length: faults }, () => this.#random.below(remaining.length));
    for (const [index, step] of remaining.entries()) {
      for (const at of faultSteps) if (at === index) this.#faults.arm();
      await this.#write(step);
      await (stepMs === undefined ? this.#untilProcessed() : this.#wait(stepMs));
      await this.#compactChangelogs();
      if (offsetChange?.afterStep === index) await this.#changeOffsets(offsetChange);
    }
    await this.#settle("the input cannot be written", feed.ended);
    this.#faults.disarm();
    await this.#runUndisturbed();
    if (isComplete !== undefined) await this.#untilComplete(isComplete);
    if (expiry !== undefined) await this.#untilExpired(expiry);
    await this.#stopAll("close");
    this.#countCompacted();
    return await this.#settle("the results cannot be read", this.#readResults());
  }

  fail(what: string, error: unknown): void {
    const text = error instanceof Error ? `${error.name}: ${error.message}` : String(error);
    this.#failure ??= new Error(`${what}: ${text}`);
  }

  result(records: readonly TopicRecord[], failure: string | null): Simulated {
    const lines = this.#world.logs.lines.filter(({ node }) => node.startsWith("instance-"));
    const log = lines.slice(-40).map(lineText).join("\n");
    const dropped = this.#machines.flatMap((machine) => [...machine.dropped]);
    return { records, failure, problems: this.#problems, dropped, happened: this.#happened, log };
  }

  #count(what: string, times = 1): void {
    if (times > 0) this.#happened.set(what, (this.#happened.get(what) ?? 0) + times);
  }

  #topicsWith(wanted: ScenarioTopic["role"]): string[] {
    return this.#scenario.topics.flatMap(({ name, role }) => (role === wanted ? [name] : []));
  }

  #startAll(): void {
    for (const [index, machine] of this.#machines.entries())
      machine.startAfter(index === 0 ? 0 : this.#random.between(0, this.#random.pick([5, 1_500])));
  }

  async #stopAll(how: "close" | "crash"): Promise<void> {
    for (const machine of this.#machines) machine.retire(how);
    await this.#until("an instance does not close", () => this.#machines.every(({ running }) => !running));
    await this.#until("a transaction stays open", () => !this.#brokers.hasOpenTransaction);
  }

  #onEnded(machine: string, error: unknown, hasStarted: boolean): void {
    const last = this.#world.logs.lines.findLast(({ node, level }) => node === machine && level === "error");
    // A start that fails rejects instead.
    if (hasStarted && (last === undefined || last === this.#lastErrors.get(machine)))
      this.fail("an instance ended without logging an error", error);
    this.#lastErrors.set(machine, last);
    if (this.#scenario.mayEndWith(error)) this.#count("stop and correction");
    else if (isRefusal(error)) this.#count("instance ended by a refused write");
    else if (this.#rewind !== "none" && isUnusableState(error)) this.#rewind = "refused";
    else if (this.#isStateUnknown && isUnusableState(error)) this.#failure ??= justifiedStop;
    else this.fail("an instance ended", error);
  }

  async #changeOffsets(change: OffsetChange): Promise<void> {
    const { applicationId, aggregatesTable } = this.#scenario;
    // Without internal topics, nothing but the offsets says how far the application has got.
    if ((change.kind !== "forward" || aggregatesTable) && !this.#brokers.topics.some(isInternal)) return;
    const how = this.#random.pick(["close", "close", "crash"] as const);
    await this.#stopAll(how);
    if (how === "crash") this.#count("crash");
    // The sessions and transactions of instances that have crashed must time out.
    await this.#wait(4 * sessionTimeoutMs);
    // The application has warned that it cannot notice a move.
    if (this.#happened.has(positionsRefused) && change.kind !== "lost")
      return await this.#changeOffsets({ ...change, kind: "lost" });
    const committed = await this.#settle("no offsets", this.#admin.listGroupOffsets(applicationId));
    const sources = committed.filter(({ topic }) => this.#topicsWith("source").includes(topic));
    const offsets =
      change.kind === "forward"
        ? await this.#write(change.skipped).then((all) =>
            all.map((one) => ({ ...one, offset: one.offset + 1 })),
          )
        : sources.map(({ topic, partition, offset }) => ({
            topic,
            partition,
            offset: this.#random.below(offset || 1),
          }));
    if (offsets.length > 0) {
      const changed =
        change.kind === "lost"
          ? this.#admin.deleteGroups([applicationId])
          : this.#admin.alterGroupOffsets(applicationId, offsets);
      await this.#settle("the offsets cannot be changed", changed);
      this.#count(`offsets ${change.kind === "lost" ? "lost" : `moved ${change.kind}`}`);
      this.#world.logs.add({
        node: "instance-*",
        level: "warn",
        message: `OFFSETS: ${change.kind}`,
        fields: {},
      });
    }
    this.#isStateUnknown ||= change.kind === "lost" && this.#happened.has(positionsRefused);
    this.#rewind = change.kind === "back" ? "done" : "none";
    this.#startAll();
    if (change.kind !== "back") return;
    await this.#until(
      "the instances neither run nor stop",
      () => this.#rewind === "refused" || this.#isStable(),
    );
    await this.#wait(calmMs);
    if (this.#rewind === "done") return;
    // Without offsets, the application continues from its state.
    this.#count("start refused after a rewind");
    await this.#changeOffsets({ ...change, kind: "lost" });
  }

  /** Waits for the results that watermarks and idleness release. */
  async #untilComplete(isComplete: (records: readonly TopicRecord[]) => boolean): Promise<void> {
    const { scheduler } = this.#world;
    const sinks = this.#topicsWith("sink");
    let length = -1;
    for (let untilMs = Number.POSITIVE_INFINITY; scheduler.nowMs < untilMs; await this.#wait(calmMs)) {
      if (length === this.#brokers.lengthOf(sinks)) continue;
      length = this.#brokers.lengthOf(sinks);
      untilMs = scheduler.nowMs + settleTimeoutMs;
      if (isComplete(await this.#settle("the results cannot be read", this.#readResults()))) return;
    }
  }

  async #untilExpired(expiry: Expiry): Promise<void> {
    let sizes = await checkStoreSizes(this.#machines, expiry);
    for (let round = 1; sizes.problems.length > 0 && round <= settleTimeoutMs / 1_000; round++) {
      await this.#write(expiry.moreInput(round));
      await this.#wait(1_000);
      sizes = await checkStoreSizes(this.#machines, expiry);
    }
    this.#problems.push(...sizes.problems);
    this.#count("checked: standby replica has no expired entries", sizes.standbys);
  }

  #onEvent(machine: string, event: StreamsEvent): void {
    if (event.kind === "restarted") this.#count("uncommitted work repeated by a live instance");
    const { faults, workMs, callMs } = this.#scenario;
    // A rebalance does not wait for an async call that outlasts the session timeout.
    if (event.kind === "restarted" && faults === 0 && workMs !== undefined && callMs < sessionTimeoutMs)
      this.fail("slow functions made an instance restart", event.error);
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

  async #write(step: readonly TopicRecord[]): Promise<NewGroupOffset[]> {
    const sent = Promise.all(step.map((record) => this.#producer.send(record)));
    return await this.#settle("the input cannot be written", sent);
  }

  /**
   * Waits until the input has passed through all repartition topics. A timer may write to them for ever, so
   * it waits for the backlog once per topic, and not for the absence of any backlog.
   */
  async #untilProcessed(): Promise<void> {
    const { applicationId } = this.#scenario;
    const sources = this.#topicsWith("source");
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
    if (!this.#machines.every(isUp) || this.#faults.refusals > 0) return false;
    const tasks = this.#machines.flatMap(({ running }) => running!.tasks());
    const active = new Set(tasks.flatMap(({ name, isRestoring }) => (isRestoring ? [] : [name])));
    return active.size > 0 && active.size === tasks.length && active.size === this.#owners.size;
  }

  async #readResults(): Promise<TopicRecord[]> {
    const sinks = this.#topicsWith("sink");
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
    const { callMs, workMs = 0, steps, feeds = [] } = this.#scenario;
    const sizes = [
      1,
      ...steps.map(({ length }) => length),
      feeds.flat().flatMap(({ records }) => records).length / 10,
    ];
    const timeoutMs = stepTimeoutMs + 30 * (callMs + workMs) * Math.max(...sizes);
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

function isUnusableState(error: unknown): boolean {
  return error instanceof StreamsError && error.code === "STATE_UNUSABLE";
}

function isInternal(topic: string): boolean {
  return isChangelog(topic) || topic.endsWith("-repartition");
}

function isChangelog(topic: string): boolean {
  return topic.endsWith("-changelog");
}
