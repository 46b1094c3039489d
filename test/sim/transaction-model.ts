// test: what programs wrote in transactions, the outcome of each transaction, and what readers of committed
// records saw of it. It knows only what a program can conclude from responses.
import type { CheckCounts } from "./invariants.ts";
import type { ReadRecord } from "./ledger.ts";

/**
 * open: the program has not asked for the commit. ending: it has, and does not know the outcome. aborted: it
 * knows that nothing is visible.
 */
type Outcome = "open" | "ending" | "committed" | "aborted";

interface WrittenRecord {
  readonly id: string;
  readonly topic: string;
  readonly key: string;
  readonly transaction: WrittenTransaction;
}

/** One of the producers that have used a transactional id. */
export interface KnownProducer {
  readonly transactionalId: string;
  /** The number of acknowledged commits. */
  commits: number;
  /** After its first commit, another producer with the same id has begun a transaction and committed it. */
  isFenced: boolean;
}

/** The producer that began a transaction, and what was known at that time. */
interface Origin {
  readonly producer: KnownProducer;
  readonly wasFenced: boolean;
  /** The producers that held the id before. The commit shows that they are fenced. */
  readonly predecessors: readonly KnownProducer[];
}

export class WrittenTransaction {
  /** Null: not known. */
  origin: Origin | null = null;
  readonly records: WrittenRecord[] = [];
  outcome: Outcome = "open";
  /** Where a reader saw one of its records; null if none has. */
  seenAt: string | null = null;
}

export class TransactionModel {
  readonly #checks: CheckCounts;
  readonly #records = new Map<string, WrittenRecord>();
  /** By transactional id. */
  readonly #producers = new Map<string, KnownProducer[]>();
  readonly transactions: WrittenTransaction[] = [];
  /** Id of the record that was read first, by topic, partition and offset. */
  readonly #read = new Map<string, string>();
  /** Where each record was read, by topic and id. */
  readonly #places = new Map<string, string>();
  committed = 0;
  aborted = 0;

  constructor(checks: CheckCounts) {
    this.#checks = checks;
  }

  // ---- What programs do ----

  addProducer(transactionalId: string): KnownProducer {
    const producer = { transactionalId, commits: 0, isFenced: false };
    const others = (this.#producers.get(transactionalId) ?? []).filter(({ isFenced }) => !isFenced);
    this.#producers.set(transactionalId, [...others, producer]);
    return producer;
  }

  begin(producer?: KnownProducer): WrittenTransaction {
    const transaction = new WrittenTransaction();
    if (producer !== undefined) {
      const all = this.#producers.get(producer.transactionalId)!;
      const predecessors = all.filter((other) => other !== producer && other.commits > 0);
      transaction.origin = { producer, wasFenced: producer.isFenced, predecessors };
    }
    this.transactions.push(transaction);
    return transaction;
  }

  /** `id`: the start of the record's value, up to the first space. */
  write(transaction: WrittenTransaction, record: { id: string; topic: string; key: string }): void {
    const written = { ...record, transaction };
    transaction.records.push(written);
    this.#records.set(record.id, written);
  }

  /** The program has asked for the commit. */
  ending(transaction: WrittenTransaction): void {
    transaction.outcome = "ending";
  }

  end(transaction: WrittenTransaction, outcome: "committed" | "aborted"): void {
    transaction.outcome = outcome;
    if (outcome === "committed") this.committed++;
    else this.aborted++;
    if (outcome === "committed" && transaction.origin !== null) {
      transaction.origin.producer.commits++;
      for (const predecessor of transaction.origin.predecessors) predecessor.isFenced = true;
    }
    this.#checkVisible(transaction);
  }

  #checkVisible({ outcome, seenAt, records, origin }: WrittenTransaction): void {
    if (origin?.wasFenced === true) {
      this.#checks.hold(
        "transactions: a fenced producer never commits again",
        seenAt === null && outcome !== "committed",
        () => `a fenced producer of "${origin.producer.transactionalId}" has committed ${idsOf(records)}`,
      );
    }
    this.#checks.hold(
      "transactions: no aborted record is visible",
      seenAt === null || outcome === "ending" || outcome === "committed",
      () => `${seenAt}, of a transaction that is ${outcome}: ${idsOf(records)}`,
    );
  }

  // ---- What readers of committed records see ----

  /** Checks a record when it is read, of a topic that programs write to or of a copy. */
  see(found: ReadRecord): void {
    const { topic, partition, offset, key } = found;
    const id = idOf(found);
    const where = `${topic}-${partition} at ${offset}`;
    const record = this.#records.get(id);
    this.#checks.hold(
      "client: only sent records are read",
      record !== undefined && record.key === key,
      () => `${where}: key ${key}, value ${found.value.slice(0, 40)}`,
    );
    const { transaction } = record!;
    transaction.seenAt ??= `${id} is visible: ${where}`;
    this.#checkVisible(transaction);
    const before = this.#read.get(where);
    this.#checks.hold(
      "client: all consumers read the same record at an offset",
      before === undefined || before === id,
      () => `${where}: read record ${id}, and ${before} earlier`,
    );
    this.#read.set(where, id);
    const place = this.#places.get(`${topic}/${id}`);
    const isCopy = record!.topic !== topic;
    this.#checks.hold(
      isCopy ? "transactions: a copied topic is equal to its source" : "client: no record is duplicated",
      place === undefined || place === where,
      () => `${id} is in ${place}, and in ${where}`,
    );
    this.#places.set(`${topic}/${id}`, where);
  }

  /**
   * Checks all that one reader has read of the topics that programs write to, once all transactions are over.
   */
  verifyWhole(reader: string, found: readonly ReadRecord[]): void {
    const ids = new Set(found.map(idOf));
    for (const { records, outcome } of this.transactions) {
      const visible = records.filter(({ id }) => ids.has(id));
      this.#checks.hold(
        "transactions: a reader of committed records sees all of a transaction or nothing",
        visible.length === 0 || visible.length === records.length,
        () => `${reader} saw ${idsOf(visible)} of ${idsOf(records)}, which is ${outcome}`,
      );
      this.#checks.hold(
        "transactions: an acknowledged commit is not lost",
        outcome !== "committed" || visible.length === records.length,
        () => `${reader} did not see the committed transaction ${idsOf(records)}`,
      );
    }
  }

  /** Compares the records of each key with those of the source. Both are sorted by partition and offset. */
  verifyCopy(source: readonly ReadRecord[], copy: readonly ReadRecord[]): void {
    const copied = idsByKey(copy);
    for (const [key, ids] of idsByKey(source)) {
      const others = copied.get(key) ?? [];
      const at = ids.findIndex((id, index) => others[index] !== id);
      this.#checks.hold(
        "transactions: a copied topic is equal to its source",
        at < 0 && others.length === ids.length,
        () =>
          `${copy[0]?.topic}, ${key}: record ${at} is ${others[at]}, and ${ids[at]} in ${source[0]?.topic}`,
      );
    }
  }
}

function idOf({ value }: ReadRecord): string {
  return value.slice(0, value.indexOf(" "));
}

function idsOf(records: readonly WrittenRecord[]): string {
  return `[${records.map(({ id, topic }) => `${id} in ${topic}`).join(", ")}]`;
}

function idsByKey(records: readonly ReadRecord[]): Map<string, string[]> {
  const byKey = new Map<string, string[]>();
  for (const record of records) {
    const ids = byKey.get(record.key);
    if (ids === undefined) byKey.set(record.key, [idOf(record)]);
    else ids.push(idOf(record));
  }
  return byKey;
}
