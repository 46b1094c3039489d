// test: what clients sent, the outcome of each record, and what consumers read. It knows only what a client
// can conclude from responses.
import type { CheckCounts } from "./invariants.ts";

export interface SentRecord {
  readonly id: string;
  readonly topic: string;
  readonly key: string;
  /** Number among its producer's records. */
  readonly number: number;
  readonly producer: string;
  /** Sent with acks=all by an idempotent producer, so that all guarantees hold for it. */
  readonly isSafe: boolean;
  state: "sent" | "acknowledged" | "failed";
  partition: number;
  offset: number;
}

export interface ReadRecord {
  readonly topic: string;
  readonly partition: number;
  readonly offset: number;
  readonly key: string;
  readonly value: string;
}

export class Ledger {
  readonly records = new Map<string, SentRecord>();
  acknowledged = 0;
  failed = 0;
  read = 0;
  readonly #checks: CheckCounts;
  /** Id of the record that was read first, by topic, partition and offset. */
  readonly #seen = new Map<string, string>();

  constructor(checks: CheckCounts) {
    this.#checks = checks;
  }

  send(record: Omit<SentRecord, "state" | "partition" | "offset" | "id">): SentRecord {
    const id = `${record.producer}:${record.number}`;
    const sent: SentRecord = { ...record, id, state: "sent", partition: -1, offset: -1 };
    this.records.set(id, sent);
    return sent;
  }

  acknowledge(record: SentRecord, delivery: { partition: number; offset: number }): void {
    this.#checks.hold(
      "client: a record is reported once",
      record.state === "sent",
      () => `record ${record.id} was ${record.state} before`,
    );
    record.state = "acknowledged";
    record.partition = delivery.partition;
    record.offset = delivery.offset;
    if (record.isSafe) this.acknowledged++;
  }

  fail(record: SentRecord): void {
    this.#checks.hold(
      "client: a record is reported once",
      record.state === "sent",
      () => `record ${record.id} was ${record.state} before`,
    );
    record.state = "failed";
    this.failed++;
  }

  /** Checks a record that was read: a producer sent it, and no consumer read another one at its offset. */
  see(found: ReadRecord): SentRecord {
    this.read++;
    const { topic, partition, offset, value } = found;
    const where = `${topic}-${partition} at ${offset}`;
    const id = value.slice(0, value.indexOf(" "));
    const record = this.records.get(id);
    this.#checks.hold(
      "client: only sent records are read",
      record !== undefined && record.key === found.key && record.topic === topic,
      () => `${where}: key ${found.key}, value ${value.slice(0, 40)}`,
    );
    const key = `${topic}/${partition}/${offset}`;
    const before = this.#seen.get(key);
    this.#checks.hold(
      "client: all consumers read the same record at an offset",
      before === undefined || before === id,
      () => `${where}: read record ${id}, and ${before} earlier`,
    );
    this.#seen.set(key, id);
    return record!;
  }

  /**
   * Checks all records of a topic after the faults, sorted by partition and offset. Those below the log
   * start offset `start` may be deleted.
   */
  verify(topic: string, found: readonly ReadRecord[], start: (partition: number) => number = () => 0): void {
    const foundById = new Map<string, ReadRecord>();
    const last = new Map<string, SentRecord>();
    for (const one of found) {
      const record = this.see(one);
      if (!record.isSafe) continue;
      this.#checkOnce(record, one, foundById.get(record.id));
      foundById.set(record.id, one);
      const stream = `${record.producer}/${record.key}`;
      const before = last.get(stream);
      this.#checks.hold(
        "client: records of a key are in the order in which they were sent",
        before === undefined || before.number < record.number,
        () => `${one.topic}-${one.partition} at ${one.offset}: ${record.id} comes after ${before?.id}`,
      );
      last.set(stream, record);
    }
    for (const record of this.records.values()) {
      if (!record.isSafe || record.topic !== topic) continue;
      if (record.partition < 0 || record.offset >= start(record.partition))
        this.#checkKept(record, foundById.get(record.id));
    }
    this.#checkReadRecords(topic, found, start);
  }

  #checkOnce(record: SentRecord, now: ReadRecord, before: ReadRecord | undefined): void {
    this.#checks.hold(
      "client: no record is duplicated",
      before === undefined,
      () => `${record.id} is at ${before?.partition}/${before?.offset} and at ${now.partition}/${now.offset}`,
    );
  }

  #checkKept(record: SentRecord, found: ReadRecord | undefined): void {
    if (record.state !== "acknowledged") return;
    this.#checks.hold(
      "client: acknowledged records are not lost",
      found !== undefined,
      () => `${record.id} is neither at ${record.topic}-${record.partition} ${record.offset} nor elsewhere`,
    );
    this.#checks.hold(
      "client: a record is at the offset of its acknowledgement",
      record.offset < 0 || (found?.offset === record.offset && found.partition === record.partition),
      () => `${record.id} is at ${JSON.stringify(found)}, not at ${record.partition}/${record.offset}`,
    );
  }

  /** Records that consumers read earlier must still be there. */
  #checkReadRecords(topic: string, found: readonly ReadRecord[], start: (partition: number) => number): void {
    const remaining = new Set(found.map(({ partition, offset }) => `${topic}/${partition}/${offset}`));
    for (const [key, id] of this.#seen) {
      if (!key.startsWith(`${topic}/`)) continue;
      const [, partition, offset] = key.split("/").map(Number);
      if (offset! < start(partition!)) continue;
      this.#checks.hold(
        "client: records that were read do not disappear",
        remaining.has(key),
        () => `${key} was record ${id} when a consumer read it`,
      );
    }
  }
}
