// test: an exactly-once Streams application on machines that crash, stall and restart. Its results must equal
// those that a sequential program computes from the same records.
import type { ClientEnv } from "../../base/ports/env.ts";
import { SeededRandom } from "../../base/virtual/seeded-random.ts";
import type { VirtualWorld } from "../../base/virtual/world.ts";
import { sleep } from "../../base/with-timeout.ts";
import { AdminClient } from "../../client/admin/admin.ts";
import { ProducerClient } from "../../client/producer/producer.ts";
import { StreamsDefinition } from "../../streams/dsl/definition.ts";
import { StreamsInstance } from "../../streams/runtime/instance.ts";
import { readStreamsOptions } from "../../streams/runtime/run-options.ts";
import { memoryDisks } from "../support/memory-state-disks.ts";
import type { GroupCheck } from "./checks/group-check.ts";
import { CommittedReader } from "./committed-reader.ts";
import type { CheckCounts } from "./invariants.ts";
import type { ReadRecord } from "./ledger.ts";
import type { StreamsPlan } from "./plan.ts";
import { Program } from "./program.ts";
import {
  applicationId,
  defineApplication,
  groups,
  lastAmounts,
  lastGroups,
  lastValues,
  resultsOf,
  sales,
  totals,
  windows,
} from "./sales-application.ts";
import { isCausedByFaults } from "./workload.ts";

const pollMs = 100;

export interface StreamsLoadOptions {
  readonly seed: string;
  readonly plan: StreamsPlan;
  readonly world: VirtualWorld;
  /** The environment of a machine that never crashes. */
  readonly env: ClientEnv;
  readonly bootstrap: string;
  readonly checks: CheckCounts;
  readonly groups: GroupCheck;
  readonly onUnexpectedError: (what: string, error: unknown) => void;
}

export class StreamsLoad {
  /** Names of the machines on which the application runs. */
  readonly machines: string[] = [];
  readonly #options: StreamsLoadOptions;
  readonly #random: SeededRandom;
  readonly #programs: Program[];
  #running: Promise<unknown> = Promise.resolve();
  #writing: Promise<void> = Promise.resolve();
  #isOver = false;
  #isDone = false;

  constructor(options: StreamsLoadOptions) {
    this.#options = options;
    this.#random = new SeededRandom(options.seed).fork("applications");
    this.#programs = Array.from({ length: options.plan.instances }, (_, index) => this.#program(index));
  }

  #program(index: number): Program {
    const { world, env, onUnexpectedError } = this.#options;
    const name = `streams-${index}`;
    const random = this.#random.fork(name);
    const disks = memoryDisks();
    this.machines.push(name);
    return new Program({
      machine: world.addNode(name),
      clock: env.clock,
      random,
      run: async (own, stop) => {
        // The previous process loses what it had not synced.
        disks.crash(random.below(4));
        await this.#runInstance(own, stop, disks);
      },
      onError: (error) => {
        if (!isCausedByFaults(error)) onUnexpectedError(name, error);
      },
      onHang: () => onUnexpectedError(name, new Error("the application has not ended in time")),
    });
  }

  async #runInstance(
    env: ClientEnv,
    stop: AbortSignal,
    disks: ReturnType<typeof memoryDisks>,
  ): Promise<void> {
    const { bootstrap, plan } = this.#options;
    const app = new StreamsDefinition(applicationId);
    defineApplication(app);
    const settings = readStreamsOptions("start", {
      bootstrap,
      guarantee: "exactlyOnce",
      commitIntervalMs: plan.commitIntervalMs,
      copies: plan.copies,
      cacheEntries: plan.cacheEntries,
      sessionTimeoutMs: 2_000,
      requestTimeoutMs: 2_000,
    });
    const instance = new StreamsInstance(env, disks, app, settings);
    const end = (): void => instance.stop();
    stop.addEventListener("abort", end, { once: true });
    if (stop.aborted) end();
    await instance.run(() => {});
  }

  async prepare(): Promise<void> {
    const { env, bootstrap, plan } = this.#options;
    const admin = new AdminClient(env, { bootstrap, clientId: "prepares streams" });
    const configs = { "min.insync.replicas": "2", "retention.ms": "-1" };
    const shape = { partitions: plan.partitions, replicationFactor: 3, configs };
    await admin.createTopics(
      [sales, totals, windows, lastGroups, lastAmounts].map(({ name }) => ({ name, ...shape })),
    );
    await admin.close();
  }

  begin(): void {
    this.#writing = this.#write();
    const until = { isCalm: () => this.#isOver, isOver: () => this.#isDone };
    this.#running = Promise.all(this.#programs.map((program) => program.keepRunning(until)));
  }

  /** A single producer, so that timestamps never decrease. */
  async #write(): Promise<void> {
    const { env, bootstrap, plan } = this.#options;
    const producer = new ProducerClient(env, { bootstrap, requestTimeoutMs: 2_000 });
    const random = this.#random.fork("sales");
    for (let timestamp = 1_000; !this.#isOver; timestamp += random.below(40)) {
      const value = { group: random.pick(groups), amount: random.below(100), at: timestamp };
      const key = `customer-${random.below(plan.keys)}`;
      producer.send({ topic: sales, key, value, timestamp }).catch(() => {});
      await sleep(env.clock, random.between(1, 20));
    }
    await producer.close({ timeoutMs: 30_000 });
  }

  /** Resolves when everything is processed and all instances have ended. */
  async end(): Promise<void> {
    this.#isOver = true;
    await this.#writing;
    const internal = ["by-group", "last-by-group", "last-by-customer"].map(
      (name) => `${applicationId}-${name}-repartition`,
    );
    for (const name of [sales.name, ...internal]) await this.#untilProcessed(name);
    this.#isDone = true;
    await this.#running;
  }

  async #untilProcessed(name: string): Promise<void> {
    const { env, groups: check } = this.#options;
    const ends = new Map((await this.#readAll(name)).map(({ partition, offset }) => [partition, offset + 1]));
    const isProcessed = (): boolean =>
      [...ends].every(([partition, end]) => check.committedOffset(applicationId, name, partition) >= end);
    while (!isProcessed()) await sleep(env.clock, pollMs);
  }

  async #readAll(name: string): Promise<ReadRecord[]> {
    const { env, bootstrap, plan } = this.#options;
    const found: ReadRecord[] = [];
    await new CommittedReader({
      env,
      bootstrap,
      topic: name,
      partitions: plan.partitions,
      random: this.#random.fork(`reader of ${name}`),
      onRecord: (record) => found.push(record),
    }).readToEnd();
    return found.sort((a, b) => a.partition - b.partition || a.offset - b.offset);
  }

  /** Compares the results with those of the sequential program. */
  async verify(): Promise<void> {
    const input = await this.#readAll(sales.name);
    const expected = resultsOf(input);
    this.#compare("totals", expected.totals, lastValues(await this.#readAll(totals.name)));
    // A group that had an entry only between two commits may be missing.
    const found = [...lastValues(await this.#readAll(lastGroups.name))].filter(([, count]) => count !== "0");
    this.#compare("last groups", expected.lastGroups, new Map(found));
    const amounts = lastValues(await this.#readAll(lastAmounts.name));
    this.#compare("last amounts", expected.lastAmounts, amounts);
    const closed = await this.#readAll(windows.name);
    this.#compare("windows", expected.windows, lastValues(closed));
    this.#options.checks.hold(
      "streams: a window has one final result",
      closed.length === expected.windows.size,
      () => `${closed.length} results of ${expected.windows.size} closed windows`,
    );
  }

  #compare(what: string, expected: ReadonlyMap<string, string>, found: ReadonlyMap<string, string>): void {
    const differences = [...new Set([...expected.keys(), ...found.keys()])].flatMap((key) =>
      expected.get(key) === found.get(key)
        ? []
        : [`${key}: ${found.get(key)} instead of ${expected.get(key)}`],
    );
    this.#options.checks.hold(
      "streams: results equal those of one program",
      differences.length === 0,
      () => `${what}: ${differences.slice(0, 10).join("; ")}`,
    );
  }
}
