// test: programs that write in transactions while brokers fail, and concurrent readers of committed records:
// writers, transfers between accounts, and copies from topic to topic.
import type { ClientEnv } from "../../base/ports/env.ts";
import type { VirtualNode } from "../../base/virtual/node.ts";
import { SeededRandom } from "../../base/virtual/seeded-random.ts";
import type { VirtualWorld } from "../../base/virtual/world.ts";
import { sleep } from "../../base/with-timeout.ts";
import { AdminClient } from "../../client/admin/admin.ts";
import {
  accountsTopic,
  balancesIn,
  checkSum,
  type TransferOptions,
  Turns,
  transferMoney,
} from "./account-transfers.ts";
import type { GroupCheck } from "./checks/group-check.ts";
import type { TransactionCheck } from "./checks/transaction-check.ts";
import { CommittedReader } from "./committed-reader.ts";
import { CopyFixture } from "./copy-fixture.ts";
import { type CheckCounts, Violation } from "./invariants.ts";
import type { ReadRecord } from "./ledger.ts";
import type { TransactionPlan } from "./plan.ts";
import { Program } from "./program.ts";
import { writeAcrossExpiry } from "./transaction-expiry.ts";
import { TransactionModel } from "./transaction-model.ts";
import { type WriterOptions, writeTransactions, writtenTopic } from "./transaction-writer.ts";

/** How much longer than its timeout a transaction may be open once there are no faults. */
const endingMs = 15_000;
const pollMs = 100;

export interface TransactionLoadOptions {
  readonly seed: string;
  readonly plan: TransactionPlan;
  readonly world: VirtualWorld;
  /** The environment of a machine that never crashes. */
  readonly env: ClientEnv;
  readonly bootstrap: string;
  readonly checks: CheckCounts;
  /** What is committed in the logs. */
  readonly logs: TransactionCheck;
  readonly groups: GroupCheck;
  readonly onUnexpectedError: (what: string, error: unknown) => void;
  readonly onViolation: (violation: unknown) => void;
}

interface AlongReader {
  readonly topic: string;
  readonly reader: CommittedReader;
  readonly found: ReadRecord[];
}

export class TransactionLoad {
  readonly model: TransactionModel;
  /** Names of the machines on which the programs run. */
  readonly machines: string[] = [];
  readonly #options: TransactionLoadOptions;
  readonly #random: SeededRandom;
  readonly #writers: Program[] = [];
  /** Writers that are never crashed or stalled, because they must outlive their transactional id. */
  readonly #undisturbed = new Set<Program>();
  readonly #fixtures: CopyFixture[] = [];
  readonly #along: AlongReader[];
  readonly #running: Promise<void>[] = [];
  readonly #copying: Promise<void>[][] = [];
  #records = 0;
  #readers = 0;
  #isOver = false;

  constructor(options: TransactionLoadOptions) {
    const { plan, seed, checks } = options;
    this.#options = options;
    this.#random = new SeededRandom(seed).fork("programs with transactions");
    this.model = new TransactionModel(checks);
    for (const [index, producers] of plan.writers.entries())
      this.#addWriters(`writer-${index}`, producers, (env, stop, own) => this.#write(env, stop, own));
    if (plan.accounts > 0) this.#addTransfers();
    if (plan.expirationMs !== null) this.#addIdleWriters(plan.expirationMs);
    for (let copy = 1; copy <= plan.copies; copy++) {
      const from = copy === 1 ? writtenTopic : copyTopic(copy - 1);
      const addMachine = (name: string): VirtualNode => this.#addMachine(name);
      const events = this.#eventsOf(`a copy of ${from}`);
      this.#fixtures.push(new CopyFixture({ ...options, ...events, from, to: copyTopic(copy), addMachine }));
    }
    this.#along = this.#topics.map((topic) => {
      const found: ReadRecord[] = [];
      return { topic, found, reader: this.#readerOf(topic, found) };
    });
  }

  get #topics(): string[] {
    const { accounts } = this.#options.plan;
    return [writtenTopic, ...(accounts > 0 ? [accountsTopic] : []), ...this.#fixtures.map(({ to }) => to)];
  }

  get crashes(): number {
    const programs = [...this.#writers, ...this.#fixtures.flatMap(({ programs }) => programs)];
    return programs.reduce((sum, { crashes }) => sum + crashes, 0);
  }

  // ---- Programs ----

  #addMachine(name: string): VirtualNode {
    this.machines.push(name);
    return this.#options.world.addNode(name);
  }

  #addWriters(
    transactionalId: string,
    producers: number,
    run: (env: ClientEnv, stop: AbortSignal, own: WriterOptions & { name: string }) => Promise<void>,
  ): void {
    const { plan, bootstrap } = this.#options;
    for (let index = 0; index < producers; index++) {
      const name = `${transactionalId}-${index}`;
      const random = this.#random.fork(name);
      const newId = (): string => `${name}:${this.#records++}`;
      const { model } = this;
      const own = { name, bootstrap, transactionalId, random, model, newId, timeoutMs: plan.timeoutMs };
      const machine = this.#addMachine(name);
      const events = this.#eventsOf(name);
      this.#writers.push(
        new Program({ ...events, machine, random, run: (env, stop) => run(env, stop, own) }),
      );
    }
  }

  #write(env: ClientEnv, stop: AbortSignal, own: WriterOptions): Promise<void> {
    // A new id is never reused, so the coordinator itself must end what a crash has left open.
    const isNew = own.random.chance(0.4);
    const transactionalId = isNew ? `${own.transactionalId} for ${own.newId()}` : own.transactionalId;
    return writeTransactions(env, stop, { ...own, transactionalId });
  }

  #addIdleWriters(expirationMs: number): void {
    const first = this.#writers.length;
    this.#addWriters("idle", 2, (env, stop, own) => writeAcrossExpiry(env, stop, { ...own, expirationMs }));
    for (const writer of this.#writers.slice(first)) this.#undisturbed.add(writer);
  }

  #addTransfers(): void {
    const { plan, checks } = this.#options;
    const shared = { turns: new Turns(), checks, accounts: plan.accounts, partitions: plan.partitions };
    const acknowledged: string[] = [];
    this.#addWriters("transfers", 2, (env, stop, own) => {
      const options: TransferOptions = { ...own, ...shared, acknowledged };
      return transferMoney(env, stop, options);
    });
  }

  #eventsOf(name: string) {
    const { env, onUnexpectedError, onViolation } = this.#options;
    return {
      clock: env.clock,
      onError: (error: unknown) => {
        if (error instanceof Violation) onViolation(error);
        else onUnexpectedError(name, error);
      },
      onHang: () => onUnexpectedError(name, new Error("the program has not ended in time")),
    };
  }

  #readerOf(topic: string, found: ReadRecord[]): CommittedReader {
    const { env, bootstrap, plan } = this.#options;
    return new CommittedReader({
      env,
      bootstrap,
      topic,
      partitions: plan.partitions,
      random: this.#random.fork(`reader ${this.#readers++}`),
      onRecord: (record) => {
        this.model.see(record);
        found.push(record);
      },
    });
  }

  // ---- The run ----

  async prepare(): Promise<void> {
    const { env, bootstrap, plan } = this.#options;
    const admin = new AdminClient(env, { bootstrap, clientId: "prepares transactions" });
    const configs = { "min.insync.replicas": "2", "segment.bytes": "16384", "retention.ms": "-1" };
    const shape = { partitions: plan.partitions, replicationFactor: 3, configs };
    await admin.createTopics(this.#topics.map((name) => ({ name, ...shape })));
    await admin.close();
  }

  begin(): void {
    const isOver = (): boolean => this.#isOver;
    for (const writer of this.#writers)
      this.#running.push(writer.keepRunning({ isCalm: () => this.#undisturbed.has(writer), isOver }));
    for (const fixture of this.#fixtures) {
      const until = { isCalm: isOver, isOver: () => fixture.isDone };
      this.#copying.push(fixture.programs.map((program) => program.keepRunning(until)));
    }
    for (const { topic, reader } of this.#along) {
      const { onError } = this.#eventsOf(`a reader of ${topic}`);
      this.#running.push(reader.readAlong().catch(onError));
    }
  }

  /** Resolves when all programs have ended, and everything is copied. */
  async end(): Promise<void> {
    this.#isOver = true;
    await Promise.all(this.#along.map(({ reader }) => reader.stop()));
    await Promise.all(this.#running);
    await this.#untilEnded([writtenTopic, accountsTopic]);
    for (const [index, fixture] of this.#fixtures.entries()) {
      await this.#untilCopied(fixture);
      fixture.isDone = true;
      await Promise.all(this.#copying[index]!);
      await this.#untilEnded([fixture.to]);
    }
  }

  /** The coordinators must end what programs have left open. */
  async #untilEnded(topics: readonly string[]): Promise<void> {
    const { env, logs, plan, checks } = this.#options;
    const untilMs = env.clock.monotonicMs() + plan.timeoutMs + endingMs;
    const open = (): string[] => logs.openIn(topics);
    while (open().length > 0 && env.clock.monotonicMs() < untilMs) await sleep(env.clock, pollMs);
    checks.hold(
      "transactions: the last stable offset advances after the timeout",
      open().length === 0,
      () => `without faults, ${endingMs} ms after the timeout, there are open transactions: ${open()}`,
    );
  }

  async #untilCopied({ from, groupId }: CopyFixture): Promise<void> {
    const { env, groups } = this.#options;
    const ends = new Map((await this.#readAll(from)).map(({ partition, offset }) => [partition, offset + 1]));
    const isCopied = (): boolean =>
      [...ends].every(([partition, end]) => groups.committedOffset(groupId, from, partition) >= end);
    while (!isCopied()) await sleep(env.clock, pollMs);
  }

  /** What a new reader reads, sorted by partition and offset. */
  async #readAll(topic: string): Promise<ReadRecord[]> {
    const found: ReadRecord[] = [];
    await this.#readerOf(topic, found).readToEnd();
    return found.sort((a, b) => a.partition - b.partition || a.offset - b.offset);
  }

  /** Checks what is visible after the end. */
  async verify(): Promise<void> {
    const { checks, plan } = this.#options;
    const byTopic = new Map<string, ReadRecord[]>();
    for (const topic of this.#topics) byTopic.set(topic, await this.#readAll(topic));
    for (const { reader } of this.#along) await reader.readToEnd();
    const along = new Map(this.#along.map(({ topic, found }) => [topic, found]));
    for (const [who, found] of [
      ["a new reader", byTopic],
      ["the reader along", along],
    ] as const) {
      const accounts = found.get(accountsTopic) ?? [];
      this.model.verifyWhole(who, [...found.get(writtenTopic)!, ...accounts]);
      if (plan.accounts > 0) checkSum(balancesIn(accounts), { checks, accounts: plan.accounts, who });
      for (const { from, to } of this.#fixtures) this.model.verifyCopy(byTopic.get(from)!, found.get(to)!);
    }
  }

  describe(): string {
    const { logs } = this.#options;
    return [...logs.openIn(this.#topics)].join("\n");
  }
}

function copyTopic(copy: number): string {
  return `copied-${copy}`;
}
