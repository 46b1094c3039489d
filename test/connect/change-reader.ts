// test: runs postgres-changes against a real server, without brokers.
import { expect } from "vitest";
import type { SourceOffset, SourceRecord } from "../../connect/connector.ts";
import { postgresChanges } from "../../connect/connectors/postgres-changes/postgres-changes.ts";
import { type Flag, type Flags, unstoredFlags } from "../../connect/flags.ts";
import { configTexts, requireOptions } from "../../connect/options.ts";
import { type DatabaseServer, password, type TestDatabase } from "./servers/database-server.ts";

export type Options = Readonly<Record<string, unknown>>;
export type Row = Record<string, unknown>;

export interface Envelope {
  readonly op: string;
  readonly before: Row | null;
  readonly after: Row | null;
  readonly source: Row;
}

export const envelopeOf = (record: SourceRecord | undefined): Envelope => record!.value as Envelope;

/** For example "c t 1": the operation, the table and the key. A tombstone's operation is "-". */
export function summary({ topic, key, value }: SourceRecord): string {
  const operation = value === null ? "-" : (value as Envelope).op;
  return [operation, topic!.split(".").at(-1), ...Object.values(key ?? {})].join(" ");
}

/** Stores each offset as soon as it is yielded. The connector only advances during `take` and `until`. */
export class ChangeReader implements AsyncDisposable {
  readonly warnings = new Set<string>();
  offset: SourceOffset;
  stalled: string | null = null;
  readonly #fixture: ChangeFixture;
  readonly #usesSlot: boolean;
  readonly #stopping = new AbortController();
  readonly #batches: AsyncIterator<unknown>;
  #pending: SourceRecord[] = [];
  #taken: SourceRecord[] = [];
  #onStored: (offset: SourceOffset) => unknown = () => {};

  constructor(fixture: ChangeFixture, options: Options, offset: SourceOffset, entry: "read" | "sample") {
    this.#fixture = fixture;
    this.#usesSlot = entry === "read";
    this.offset = offset;
    this.#batches = postgresChanges.definition[entry]!({
      options: requireOptions(postgresChanges.options, configTexts(options)),
      offset,
      partition: {},
      connector: String(options.name ?? "shop"),
      signal: this.#stopping.signal,
      log: () => {},
      warn: (message) => void this.warnings.add(message),
      stalled: (reason) => {
        this.stalled = reason;
      },
      flags: fixture.flags,
      checkPath: () => {},
      reject: (reason) => expect.unreachable(reason),
      onStored: (listener) => {
        this.#onStored = listener;
      },
    })[Symbol.asyncIterator]();
  }

  /** Reads until the condition holds or the source ends, and returns the records since the last call. */
  async until(condition: (records: readonly SourceRecord[]) => unknown): Promise<SourceRecord[]> {
    while (!(await condition(this.#taken))) {
      const record = this.#pending.shift();
      if (record === undefined) {
        const { done, value } = await this.#batches.next();
        if (done) break;
        this.#pending = [...(value as SourceRecord[])];
        continue;
      }
      if (record.value !== undefined) this.#taken.push(record);
      if (record.offset === undefined) continue;
      this.offset = record.offset;
      this.#onStored(record.offset);
    }
    return this.#taken.splice(0);
  }

  take(count: number): Promise<SourceRecord[]> {
    return this.until((records) => records.length >= count);
  }

  /** Everything that has been committed so far. */
  async drain(): Promise<SourceRecord[]> {
    const before = await this.until(() => this.offset.lsn !== undefined);
    const [row] = await this.#fixture.db.sql("SELECT (pg_current_wal_flush_lsn() - '0/0')::text AS lsn");
    const end = Number(row!.lsn);
    const offsetAtStart = this.offset;
    const isPast = (): boolean => this.offset !== offsetAtStart && Number(this.offset.lsn) >= end;
    return [...before, ...(await this.until(isPast))];
  }

  /** Reads until the flag is raised, and returns its problem. */
  async flagged(id: string): Promise<string> {
    const { flags, raised } = this.#fixture;
    this.#taken = await this.until(() => flags.ids.has(id));
    return raised.get(id)!.problem;
  }

  async summaries(): Promise<string[]> {
    return (await this.drain()).map(summary);
  }

  hasWarned(pattern: RegExp): boolean {
    return [...this.warnings].some((warning) => pattern.test(warning));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stopping.abort();
    await this.#batches.return?.();
    if (this.#usesSlot)
      await expect
        .poll(async () => (await this.#fixture.slot(this.offset.slot))?.active !== true)
        .toBeTruthy();
  }
}

/** A database of its own, and a connector for it that logs in with only SELECT and REPLICATION. */
export class ChangeFixture implements AsyncDisposable {
  readonly db: TestDatabase;
  readonly options: Options;
  /** Every flag that has been raised, by id. `flags.ids` has those that still are. */
  readonly raised = new Map<string, Flag>();
  readonly flags: Flags = unstoredFlags((_problem, flag) => void this.raised.set(flag.id, flag));

  private constructor(db: TestDatabase, port: number) {
    this.db = db;
    this.options = {
      "database.hostname": "127.0.0.1",
      "database.port": port,
      "database.user": "reader",
      "database.password": password,
      "database.dbname": db.name,
      "topic.prefix": "shop",
      "slot.name": db.name,
      "heartbeat.interval.ms": 50,
    };
  }

  /** `publication` is what follows CREATE PUBLICATION and its name. */
  static async create(
    server: DatabaseServer,
    setup: string,
    publication: string | null = "FOR ALL TABLES",
  ): Promise<ChangeFixture> {
    const db = await server.createDatabase();
    await db.sql(setup);
    if (publication !== null) await db.sql(`CREATE PUBLICATION dbz_publication ${publication}`);
    return new ChangeFixture(db, server.port);
  }

  start(options: Options = {}, offset: SourceOffset = {}): ChangeReader {
    return new ChangeReader(this, { ...this.options, ...options }, offset, "read");
  }

  async preview(options: Options = {}): Promise<SourceRecord[]> {
    await using reader = new ChangeReader(this, { ...this.options, ...options }, {}, "sample");
    return await reader.until(() => false);
  }

  /** Runs the connector until it has caught up. */
  async run(options: Options = {}, offset: SourceOffset = {}) {
    await using reader = this.start(options, offset);
    const records = await reader.drain();
    const warnings = [...reader.warnings].join("\n");
    return { records, summaries: records.map(summary), offset: reader.offset, warnings };
  }

  async slot(name: unknown = this.db.name): Promise<{ active: boolean; confirmed: number } | undefined> {
    const [row] = await this.db.sql(
      `SELECT active, (confirmed_flush_lsn - '0/0')::float8 AS confirmed FROM pg_replication_slots
       WHERE slot_name = $1`,
      [name],
    );
    return row as never;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await expect.poll(async () => (await this.slot())?.active !== true).toBeTruthy();
    await this.db.sql(
      "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE database = $1",
      [this.db.name],
    );
    await this.db[Symbol.asyncDispose]();
  }
}
