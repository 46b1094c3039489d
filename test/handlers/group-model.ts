// test: which records one group owes, and which of them are finished. It checks committed offsets and
// transactional results against that. member-model.ts checks what each member may start.
import type { History } from "./history.ts";
import { Ledger } from "./ledger.ts";
import { type Entry, type Logs, nameOf, type PartitionLog } from "./logs.ts";
import { type GroupPlan, isTransactional, resultsTopic } from "./scenario.ts";

export class GroupModel {
  readonly plan: GroupPlan;
  readonly logs: Logs;
  readonly history: History;
  readonly ledger: Ledger;
  /** A committed offset may pass these. */
  readonly finished = new Set<Entry>();
  /** Finished without a result: filtered, sought past, or disposed of by the policy. */
  readonly withoutResult = new Set<Entry>();
  /** Records that a handler has finished by filtering them out. */
  readonly filtered = new Set<Entry>();
  /** Ids of records that the policy has written to a retry topic or a dead-letter topic. */
  readonly retried = new Set<string>();
  readonly deadLetters = new Set<string>();
  /** Ids whose results may repeat, because the application has sought back. */
  readonly soughtAgain = new Set<string>();
  /** A member was killed, cut off or has lost partitions, or a handler has outlasted its limits. */
  wasDisrupted = false;
  #atStop: ReadonlySet<Entry> | null = null;
  readonly #topics: readonly string[];
  /** Written before a group that starts at "latest". */
  readonly #tooOld = new Set<Entry>();

  constructor(plan: GroupPlan, topics: readonly string[], logs: Logs, history: History) {
    this.plan = plan;
    this.#topics = topics;
    this.logs = logs;
    this.history = history;
    this.ledger = new Ledger(history);
  }

  /** Call before its first member starts. */
  begin(): void {
    if (this.plan.offsetReset === "earliest") return;
    for (const entry of this.#topics.flatMap((topic) => this.logs.entriesOf(topic))) this.#tooOld.add(entry);
  }

  reads(log: PartitionLog): boolean {
    const original = log.topic.replace(/-retry-\d+$/, "");
    return this.#topics.includes(original) && log.level <= this.plan.policy.delaysMs.length;
  }

  /** Whether the group must handle the record, provided that its topic is not deleted. */
  owes(entry: Entry): boolean {
    if (!this.reads(entry.log) || entry.status === "aborted" || this.#tooOld.has(entry)) return false;
    return entry.log.level === 0 || entry.group === null || entry.group === this.plan.id;
  }

  owedIn(log: PartitionLog): Entry[] {
    return log.isDeleted ? [] : log.entries.filter((entry) => this.owes(entry));
  }

  resultOf(id: string): string {
    return `${this.plan.id} ${id}`;
  }

  #wasMoved(id: string): boolean {
    const isOwnRetry = (entry: Entry): boolean => entry.id === id && entry.group === this.plan.id;
    return this.retried.has(id) || this.logs.all.some((log) => log.level > 0 && log.entries.some(isOwnRetry));
  }

  #results(id: string): Entry[] {
    return this.logs.entriesOf(resultsTopic).filter((entry) => entry.id === this.resultOf(id));
  }

  checkOffset(log: PartitionLog, offset: number): void {
    this.history.note(this.plan.id, `committed offset of ${log.name} is ${offset}`);
    if (log.isDeleted || !this.reads(log)) return;
    if (offset > log.end) this.history.fail("an offset lies in its log", `${log.name} ends at ${log.end}`);
    this.ledger.check(this.owedIn(log), offset);
    for (const entry of this.owedIn(log)) {
      if (entry.offset >= offset || this.finished.has(entry)) continue;
      // The offset of a transaction can become visible before its handler learns of the commit.
      if (this.#results(entry.id).some(({ status }) => status !== "aborted")) continue;
      this.history.fail("no committed offset passes an unfinished record", nameOf(entry));
    }
  }

  isComplete(entry: Entry): boolean {
    if (!isTransactional(this.plan) || this.withoutResult.has(entry)) return this.finished.has(entry);
    return this.#results(entry.id).some(({ status }) => status === "committed");
  }

  /** A member that has lost its partitions can still write a retry while all of them stop for good. */
  stop(): void {
    if (this.wasDisrupted) this.#atStop = new Set(this.logs.all.flatMap(({ entries }) => entries));
  }

  /** What the group has yet to do. */
  missing(): string[] {
    const owed = this.logs.all.flatMap((log) => this.owedIn(log));
    const isLate = (entry: Entry): boolean => entry.log.level > 0 && this.#atStop?.has(entry) === false;
    const missing = owed.filter((entry) => !this.isComplete(entry) && !isLate(entry)).map(nameOf);
    const letters = this.#topics.flatMap((topic) => this.logs.entriesOf(`${topic}-dlq`));
    for (const id of this.deadLetters) {
      // A pipeline's dead letter is aborted with its transaction, and the record may then succeed.
      const found = [...letters.filter((entry) => entry.id === id), ...this.#results(id)];
      const hasSucceeded = (entry: Entry): boolean => isTransactional(this.plan) && this.filtered.has(entry);
      const isOwed = owed.some((entry) => entry.id === id && !hasSucceeded(entry));
      if (isOwed && !found.some(({ status }) => status === "committed"))
        missing.push(`the dead letter of ${id}`);
    }
    return missing;
  }

  checkResults(): void {
    const seen = new Set<string>();
    for (const { id: result, status } of this.logs.entriesOf(resultsTopic)) {
      const [group, id = ""] = result.split(" ");
      if (group !== this.plan.id) continue;
      if (status === "aborted") this.history.saw("transaction: aborted");
      if (status !== "committed") continue;
      this.history.saw("transaction: committed");
      // A move to a retry topic is not part of any transaction. The client warns of that combination.
      const mayRepeat = this.soughtAgain.has(id) || this.#wasMoved(id);
      if (seen.has(id) && !mayRepeat) this.history.fail("a transactional result is not repeated", result);
      seen.add(id);
    }
  }
}
