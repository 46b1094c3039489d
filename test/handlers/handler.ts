// test: the application's code for a record or batch, in every way of consuming. It follows each record's
// plan and reports to the model.
import type { Env } from "../../base/ports/env.ts";
import type { ConsumerClient } from "../../client/consumer/consumer.ts";
import { asError, hasClientCode, isRetriable } from "../../client/errors.ts";
import type { ProducerClient } from "../../client/producer/producer.ts";
import { type BatchContext, FailedRecordError, type RecordContext } from "../../client/run/run-options.ts";
import type { GroupModel } from "./group-model.ts";
import { type Entry, nameOf } from "./logs.ts";
import { type Call, type Handed, keyOf, type MemberModel, type Tenure } from "./member-model.ts";
import { type Action, isLoop, isRun, isTransactional, type RecordPlan, resultsTopic } from "./scenario.ts";

export class PlannedFailure extends Error {
  readonly id: string;

  constructor(id: string) {
    super(`${id} fails as planned`);
    this.id = id;
  }
}

/** What all processes of one application share. */
export interface Application {
  readonly model: GroupModel;
  readonly records: ReadonlyMap<string, RecordPlan>;
  /** By record id. Infinity once its failure has stopped a process, and somebody has fixed the cause. */
  readonly failures: Map<string, number>;
  /** Things that happen only once, such as "r3 slow". */
  readonly happened: Set<string>;
  /** The error that ended a run has told the developer to use order "partition". */
  isCorrected: boolean;
}

export interface HandlerHost {
  readonly env: Env;
  readonly application: Application;
  readonly member: MemberModel;
  readonly sendsConsumer: boolean;
  readonly consumer: () => ConsumerClient;
  readonly producerFor: (partition: string) => ProducerClient;
  readonly cut: (action: Extract<Action, { kind: "cut" }>) => void;
  readonly leave: (action: Extract<Action, { kind: "close" | "unsubscribe" }>) => Promise<void>;
}

export const sleep = (env: Env, ms: number): Promise<void> =>
  new Promise((resolve) => env.clock.after(ms, resolve));

export const isRewind = (error: unknown): boolean =>
  hasClientCode(error, "COMMIT_FENCED", "COMMIT_UNCERTAIN");

/** Resolves with the ids that a pipeline writes results for. */
export async function handle(
  host: HandlerHost,
  records: readonly Handed[],
  context: RecordContext | BatchContext | null,
): Promise<string[]> {
  const call = host.member.start(records);
  if (call === null) return await new Promise(() => {});
  try {
    return await new Handler(host, call, context).run();
  } finally {
    host.member.end(call);
  }
}

class Handler {
  readonly #host: HandlerHost;
  readonly #member: MemberModel;
  readonly #group: GroupModel;
  readonly #call: Call;
  readonly #context: RecordContext | BatchContext | null;
  /** How many of its records are finished even if it throws. */
  #settled = 0;
  #hasRequestedCommit = false;

  constructor(host: HandlerHost, call: Call, context: RecordContext | BatchContext | null) {
    this.#host = host;
    this.#member = host.member;
    this.#group = host.application.model;
    this.#call = call;
    this.#context = context;
  }

  async run(): Promise<string[]> {
    const { plan, history } = this.#group;
    const { entries } = this.#call;
    const batch = this.#context !== null && "isStale" in this.#context ? this.#context : null;
    history.saw(`way: ${plan.way}`);
    try {
      for (const [index, entry] of entries.entries()) {
        if (plan.checksStale && batch?.isStale()) {
          history.saw("handler: returns on isStale()");
          this.#member.note(`returns early at ${nameOf(entry)}: the batch is stale`);
          return [];
        }
        if (this.#isDatabaseAway(entry)) {
          history.saw(index === 0 ? "handler: pauses before a mark" : "handler: pauses after a mark");
          this.#pause({ kind: "pause", ms: 50, waitsForOthers: false });
          return [];
        }
        await this.#work(entry);
        if (this.#fails(entry, "before")) await this.#failAt(index);
        this.#group.ledger.add(entry);
        if (plan.commitsPartway && index < entries.length - 1 && entry.offset % 3 === 0) {
          history.saw("commit: partway through a batch");
          await this.#host.consumer().commit();
        }
        if (!plan.marks) continue;
        history.saw("handler: context.processed");
        this.#settle(index + 1);
        batch!.processed(entry.offset);
        if (index < entries.length - 1 && entry.offset % 3 === 0) await this.#commit(index + 1);
      }
      await this.#commit(entries.length);
      const failing = entries.find((entry) => this.#fails(entry, "after"));
      if (failing !== undefined) throw new PlannedFailure(failing.id);
      await this.#seek();
    } catch (error) {
      this.#threw(error);
      throw error;
    }
    this.#settle(entries.length);
    this.#member.note(`returns from ${nameOf(entries[0]!)}${this.#isExempt ? ", which may be ignored" : ""}`);
    return this.#unfiltered(entries);
  }

  get #isExempt(): boolean {
    return this.#member.isExempt(this.#call, this.#context?.signal ?? null);
  }

  #planOf({ id }: Entry): RecordPlan {
    return this.#host.application.records.get(id)!;
  }

  #unfiltered(entries: readonly Entry[]): string[] {
    return entries.filter((entry) => !this.#planOf(entry).isFiltered).map(({ id }) => id);
  }

  #isDatabaseAway({ offset }: Entry): boolean {
    const { failures } = this.#host.application;
    const key = `outage at ${offset}`;
    const count = failures.get(key) ?? 0;
    if (offset % 7 !== 0 || count >= this.#group.plan.outages) return false;
    if (this.#call.tenure.state !== "owned" || this.#isExempt || this.#call.isLeaving) return false;
    failures.set(key, count + 1);
    return true;
  }

  #isFirstTime({ id }: Entry, what: string): boolean {
    const { happened } = this.#host.application;
    return !happened.has(`${id} ${what}`) && happened.add(`${id} ${what}`).size > 0;
  }

  /** The record's action, if it is of one of these kinds and has not been carried out. */
  #take<Kind extends Action["kind"]>(entry: Entry, ...kinds: Kind[]): Extract<Action, { kind: Kind }> | null {
    const { action } = this.#planOf(entry);
    if (action === undefined || !kinds.includes(action.kind as Kind)) return null;
    if (this.#group.plan.way === "pipeline" && action.kind !== "cut") return null;
    if (this.#call.tenure.state !== "owned" || this.#isExempt || this.#call.isLeaving) return null;
    return this.#isFirstTime(entry, "action") ? (action as Extract<Action, { kind: Kind }>) : null;
  }

  #settle(count: number): void {
    const entries = this.#call.entries.slice(this.#settled, count);
    if (entries.length === 0) return;
    if (this.#isExempt && this.#call.pass === this.#call.tenure.pass) {
      this.#group.wasDisrupted = true;
      this.#group.history.saw("handler: outlasts its partition");
    }
    this.#member.finish(this.#call, entries, this.#isExempt);
    if (this.#group.plan.commit === "consumer" && !this.#hasRequestedCommit)
      for (const entry of entries) this.#call.tenure.unrequested.add(entry);
    for (const entry of entries.filter((one) => this.#planOf(one).isFiltered)) {
      this.#group.withoutResult.add(entry);
      this.#group.filtered.add(entry);
    }
    this.#settled = count;
  }

  async #work(entry: Entry): Promise<void> {
    const { workMs, slowMs, isLarge } = this.#planOf(entry);
    const isSlow = slowMs !== undefined && this.#isFirstTime(entry, "slow");
    if (isSlow) this.#group.history.saw("handler: takes long");
    if (isLarge) this.#group.history.saw("a large record fails");
    if (isSlow || workMs > 0) await sleep(this.#host.env, isSlow ? slowMs : workMs);
    const pause = this.#take(entry, "pause");
    if (pause !== null) this.#pause(pause);
    // Half of the handlers that leave do so before their commit.
    if (entry.offset % 2 === 0 && this.#group.plan.commit === "none") await this.#leave(entry);
  }

  // ---- Failures ----

  #fails(entry: Entry, when: "before" | "inside" | "after"): boolean {
    const { fails } = this.#planOf(entry);
    const { plan, history } = this.#group;
    const hasTransaction = plan.commit.startsWith("tx");
    if (fails === undefined || (fails.when === "inside" && !hasTransaction ? "before" : fails.when) !== when)
      return false;
    const { failures } = this.#host.application;
    const count = failures.get(entry.id) ?? 0;
    // A loop repeats an aborted transaction until it succeeds.
    const always = when === "inside" && isLoop(plan) ? 2 : Number.POSITIVE_INFINITY;
    if (count >= (fails.times === "always" ? always : fails.times)) return false;
    failures.set(entry.id, count + 1);
    history.saw(`handler: fails ${when} its commit`);
    return true;
  }

  async #failAt(index: number): Promise<never> {
    const { plan, history } = this.#group;
    const entry = this.#call.entries[index]!;
    const failure = new PlannedFailure(entry.id);
    if (!plan.namesFailure) throw failure;
    history.saw("handler: FailedRecordError");
    if (index > 0 && isTransactional(plan)) await this.#commit(index);
    this.#settle(index);
    throw new FailedRecordError(entry.offset, failure);
  }

  #threw(error: unknown): void {
    const call = this.#call;
    const { plan, history } = this.#group;
    const left = call.entries.slice(this.#settled);
    const code = hasClientCode(error, "COMMIT_FENCED") ? "COMMIT_FENCED" : "COMMIT_UNCERTAIN";
    this.#member.note(`throws at ${nameOf(call.entries[0]!)}: ${asError(error).message}`);
    if (this.#isExempt && call.pass === call.tenure.pass) this.#group.wasDisrupted = true;
    if (error instanceof FailedRecordError) this.#member.failed(call, left.slice(0, 1));
    else if (error instanceof PlannedFailure) this.#member.failed(call, left);
    else if (isRewind(error)) {
      history.saw(`handler: ${code}`);
      if (call.isAhead && isTransactional(plan)) history.saw("transaction: ahead of an unfinished record");
      this.#member.disrupt();
    } else {
      const isOfNetwork = this.#member.wasCut && (isRetriable(error) || hasClientCode(error, "TIMED_OUT"));
      if (!isOfNetwork && !this.#isExempt) this.#member.fail("no unexpected error", asError(error).message);
      this.#member.failed(call, left);
    }
  }

  // ---- Commits ----

  /** Commits the first `count` records in the application's style. */
  async #commit(count: number): Promise<void> {
    const call = this.#call;
    const { plan, history } = this.#group;
    const entries = call.entries.slice(0, count);
    const last = entries.at(-1)!;
    const ids = this.#unfiltered(entries);
    for (const entry of entries) {
      const cut = this.#take(entry, "cut");
      if (cut !== null) this.#host.cut(cut);
    }
    if (plan.commit !== "none" && ids.length > 0) {
      const offsets = [{ ...call.tenure.partition, offset: last.offset + 1 }];
      const requestedTo = plan.commit === "context" ? this.#member.finishedTo(call.tenure) : last.offset + 1;
      const wasExempt = this.#isExempt;
      this.#member.note(`commits at ${nameOf(last)} (${plan.commit})`);
      if (plan.commit === "consumer" || plan.commit === "offsets") this.#member.vouch(entries);
      this.#hasRequestedCommit = true;
      call.tenure.unrequested.clear();
      if (plan.commit === "consumer") await this.#host.consumer().commit();
      else if (plan.commit === "offsets") await this.#host.consumer().commit(offsets);
      else if (plan.commit === "context") await this.#context!.commit();
      else await this.#transact(entries, offsets);
      history.saw(`commit: ${plan.commit}`);
      if (!wasExempt && !this.#isExempt) this.#member.committed(call, requestedTo);
      if (!wasExempt && !this.#isExempt && plan.commit !== "context") this.#member.hasCommitted = true;
      if (isTransactional(plan)) this.#settle(count);
    }
    if (count === call.entries.length) for (const entry of entries) await this.#leave(entry);
  }

  async #transact(
    entries: readonly Entry[],
    offsets: readonly { topic: string; partition: number; offset: number }[],
  ): Promise<void> {
    const host = this.#host;
    const consumer = host.consumer();
    // `sendOffsets(consumer)` would cover the whole batch.
    const sendsConsumer = host.sendsConsumer && entries.length === this.#call.entries.length;
    // These have no result that would show that the transaction has committed.
    const filtered = entries.filter((entry) => this.#planOf(entry).isFiltered);
    this.#member.vouch(filtered);
    for (const entry of filtered) this.#group.withoutResult.add(entry);
    await host.producerFor(keyOf(this.#call.tenure.partition)).transaction(async (tx) => {
      const sent = this.#unfiltered(entries).map((id) =>
        tx.send({ topic: resultsTopic, partition: 0, value: this.#group.resultOf(id) }),
      );
      const allSent = Promise.allSettled(sent);
      if (sendsConsumer) tx.sendOffsets(consumer);
      else tx.sendOffsets({ offsets: consumer.withTopicIds(offsets), group: () => consumer.groupMetadata() });
      const failing = entries.find((entry) => this.#fails(entry, "inside"));
      if (failing === undefined) return;
      await allSent;
      throw new PlannedFailure(failing.id);
    });
    if (sendsConsumer && this.#group.plan.policy.delaysMs.length > 0)
      this.#group.history.saw("transaction: with retryTopics");
  }

  // ---- Calls to the consumer ----

  #pause({ ms, waitsForOthers }: Extract<Action, { kind: "pause" }>): void {
    const { env, consumer } = this.#host;
    const member = this.#member;
    const { tenure } = this.#call;
    const key = keyOf(tenure.partition);
    member.note(`pauses ${key}`);
    this.#group.history.saw("handler: pauses");
    consumer().pause([tenure.partition]);
    tenure.isPaused = true;
    const { way, marks, declaresMarks } = this.#group.plan;
    // The run cannot know whether this handler has finished its batch.
    if (way === "eachBatch" && !marks && !declaresMarks) tenure.mayRepeat = true;
    const isBusy = ({ log, state, isPaused }: Tenure): boolean =>
      state === "owned" &&
      !isPaused &&
      log?.level === 0 &&
      this.#group
        .owedIn(log)
        .some((entry) => !this.#group.finished.has(entry) && !this.#group.isComplete(entry));
    const resume = (): void => {
      if (waitsForOthers && [...member.tenures.values()].some(isBusy)) {
        env.clock.after(250, resume);
        return;
      }
      member.note(`resumes ${key}`);
      member.tenures.get(key)!.isPaused = false;
      try {
        consumer().resume([tenure.partition]);
      } catch (error) {
        member.fail("resume does not throw", asError(error).message);
      }
    };
    env.clock.after(ms, resume);
  }

  async #seek(): Promise<void> {
    const { entries, tenure } = this.#call;
    const { log } = entries[0]!;
    for (const entry of log.level === 0 ? entries : []) {
      const seek = this.#take(entry, "seek");
      if (seek === null) continue;
      const owed = this.#group.owedIn(log).filter(({ status }) => status === "committed");
      const target = owed[Math.max(0, owed.indexOf(seek.by > 0 ? entries.at(-1)! : entry) + seek.by)];
      if (target === undefined) continue;
      this.#member.note(`seeks to ${nameOf(target)}`);
      this.#group.history.saw(seek.by > 0 ? "handler: seeks forward" : "handler: seeks back");
      this.#settle(entries.length);
      // A seek back does not skip earlier records that are unfinished.
      const firstOpen = this.#member.finishedTo(tenure);
      const isBack = isRun(this.#group.plan) && target.offset <= entries[0]!.offset;
      const start = isBack
        ? owed.find(({ offset }) => offset >= Math.min(firstOpen, target.offset))!
        : target;
      this.#member.seek(tenure, start);
      await this.#host.consumer().seek(tenure.partition, { offset: target.offset });
    }
  }

  async #leave(entry: Entry): Promise<void> {
    const action = this.#take(entry, "close", "unsubscribe");
    if (action === null) return;
    const member = this.#member;
    const { plan, history } = this.#group;
    member.note(`calls ${action.kind}() at ${nameOf(entry)}`);
    history.saw(`handler: ${action.kind}s`);
    this.#call.isLeaving = true;
    const calledMs = history.nowMs();
    await this.#host.leave(action);
    member.note(`${action.kind}() has returned`);
    const waitedMs = history.nowMs() - Math.max(calledMs, member.lastCallEndMs);
    const limitMs = isRun(plan)
      ? Math.min(3_000, member.calls.size > 1 ? 3_000 : plan.closeTimeoutMs - 50)
      : 15_000;
    if (waitedMs > limitMs && !member.wasCut)
      member.fail("a handler can close its consumer", `${action.kind}() took ${Math.round(waitedMs)} ms`);
  }
}
