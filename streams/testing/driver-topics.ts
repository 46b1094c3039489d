// core: the topics of the test driver. Each has one partition, and tracks what would survive a crash.
import { bytesOf } from "../../proto/batch/byte-span.ts";
import type { RawRecord } from "../task/input-queue.ts";
import type { OutputRecord } from "../topology/operator.ts";

interface Log {
  /** The offset of the next record. */
  end: number;
  /** The records that the application has not committed as processed. */
  records: RawRecord[];
}

export class DriverTopics {
  readonly #logs = new Map<string, Log>();
  /** What the application has written since its last commit. */
  readonly #uncommitted = new Set<RawRecord>();
  /** By topic: what the application has written and the test has not read yet. */
  readonly #unread = new Map<string, RawRecord[]>();

  #logOf(topic: string): Log {
    const log = this.#logs.get(topic) ?? { end: 0, records: [] };
    this.#logs.set(topic, log);
    return log;
  }

  append(topic: string, record: OutputRecord, writer: "test" | "sink" | "repartition"): RawRecord {
    const { key, value, timestamp, headers = [] } = record;
    const log = this.#logOf(topic);
    const raw = { offset: log.end++, timestamp, key: bytesOf(key), value: bytesOf(value), headers };
    log.records.push(raw);
    if (writer !== "test") this.#uncommitted.add(raw);
    if (writer !== "sink") return raw;
    if (!this.#unread.has(topic)) this.#unread.set(topic, []);
    this.#unread.get(topic)!.push(raw);
    return raw;
  }

  /** Where a new task starts, and what it has to process. */
  pending(topic: string): { readonly position: number; readonly records: RawRecord[]; readonly end: number } {
    const { end, records } = this.#logOf(topic);
    return { position: records[0]?.offset ?? end, records: [...records], end };
  }

  /** `positions` has the next offset of each topic that the application reads. */
  commit(positions: ReadonlyMap<string, number>): void {
    this.#uncommitted.clear();
    for (const [topic, log] of this.#logs) {
      const position = positions.get(topic) ?? log.end;
      const next = log.records.findIndex(({ offset }) => offset >= position);
      log.records.splice(0, next < 0 ? log.records.length : next);
    }
  }

  /** Removes what the application has written since its last commit. */
  abort(): void {
    const isKept = (record: RawRecord): boolean => !this.#uncommitted.has(record);
    for (const log of this.#logs.values()) log.records = log.records.filter(isKept);
    for (const [topic, records] of this.#unread) this.#unread.set(topic, records.filter(isKept));
    this.#uncommitted.clear();
  }

  takeUnread(topic: string): RawRecord[] {
    return this.#unread.get(topic)?.splice(0) ?? [];
  }
}
