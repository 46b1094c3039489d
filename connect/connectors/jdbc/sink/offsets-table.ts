// The table ottla_offsets, in which exactly.once stores how far each partition has been written.
import { ConfigError } from "../../../errors.ts";
import type { SinkRecord } from "../../../record.ts";
import type { Database, TableName } from "../database.ts";
import { describeTable } from "./describe-table.ts";
import { partitionQueue as keyOf } from "./held-rows.ts";
import { checkTransactional, define, exactCollation } from "./table-setup.ts";

const name: TableName = { catalog: null, schema: null, table: "ottla_offsets" };
const ofPartition = "connector = $1 AND topic = $2 AND part = $3";

export class OffsetsTable {
  readonly #connector: string;
  /** The next offset that this task expects of each partition. */
  readonly #expected = new Map<string, number>();

  constructor(connector: string) {
    this.#connector = connector;
  }

  async prepare(database: Database): Promise<void> {
    const isMysql = database.dialect === "mysql";
    const text = isMysql ? `VARCHAR(249) COLLATE ${await exactCollation(database)}` : "TEXT";
    const sql = `CREATE TABLE ottla_offsets (
      connector ${text} NOT NULL, topic ${text} NOT NULL, part INT NOT NULL, next_offset BIGINT NOT NULL,
      PRIMARY KEY (connector, topic, part))${isMysql ? " ENGINE = InnoDB" : ""}`;
    // Checks for the table first, because even CREATE TABLE IF NOT EXISTS needs the privilege to create
    // tables.
    checkTransactional((await describeTable(database, name)) ?? (await define(database, name, sql)));
  }

  async startOf(database: Database, topic: string, partition: number): Promise<number | null> {
    const offset = await this.#read(database, topic, partition, "");
    this.#expected.set(keyOf({ topic, partition }), offset ?? 0);
    return offset;
  }

  async #read(database: Database, topic: string, partition: number, lock: string): Promise<number | null> {
    const [row] = await database.query(
      `SELECT connector, topic, next_offset FROM ottla_offsets WHERE ${ofPartition}${lock}`,
      [this.#connector, topic, partition],
    );
    if (row === undefined) return null;
    if (row.connector === this.#connector && row.topic === topic) return Number(row.next_offset);
    throw new Error(
      `ottla_offsets cannot tell the connector ${this.#connector} and topic ${topic} from ${row.connector} ` +
        `and ${row.topic}; run ALTER TABLE ottla_offsets ` +
        "CONVERT TO CHARACTER SET utf8mb4 COLLATE utf8mb4_bin",
    );
  }

  /**
   * Moves the offsets past `records` in the current transaction, and returns a test for the records that are
   * not stored yet. The others were written by a commit whose response was lost, or by another task that
   * owned the partition. The row locks serialize such tasks.
   */
  async claim(database: Database, records: readonly SinkRecord[]): Promise<(record: SinkRecord) => boolean> {
    const { dialect } = database;
    const partitions = Map.groupBy(records, ({ origin }) => keyOf(origin));
    const stored = new Map<string, number>();
    const orLock = dialect === "mysql" ? "ON DUPLICATE KEY UPDATE part = part" : "ON CONFLICT DO NOTHING";
    // A fixed order prevents deadlocks.
    for (const key of [...partitions.keys()].sort()) {
      const own = partitions.get(key)!;
      const { topic, partition, offset } = own[0]!.origin;
      this.#checkContinues(own[0]!);
      const values = [this.#connector, topic, partition];
      await database.execute(
        `INSERT INTO ottla_offsets (connector, topic, part, next_offset) VALUES ($1, $2, $3, $4) ${orLock}`,
        [...values, offset],
      );
      const next = (await this.#read(database, topic, partition, dialect === "sqlite" ? "" : " FOR UPDATE"))!;
      stored.set(key, next);
      await database.execute(`UPDATE ottla_offsets SET next_offset = $4 WHERE ${ofPartition}`, [
        ...values,
        Math.max(next, own.at(-1)!.origin.offset + 1),
      ]);
    }
    return ({ origin }) => origin.offset >= stored.get(keyOf(origin))!;
  }

  /** Skipping records whose offsets went backwards would drop the new contents of a recreated topic. */
  #checkContinues({ origin }: SinkRecord): void {
    const expected = this.#expected.get(keyOf(origin)) ?? 0;
    if (origin.offset >= expected) return;
    throw new ConfigError(
      `partition ${origin.partition} of ${origin.topic} went back from offset ${expected} ` +
        `to ${origin.offset}; if the topic was recreated, delete its rows from ottla_offsets and restart`,
      "exactly.once",
    );
  }

  /** Call this once the transaction of `claim` is known to have committed. */
  noteWritten(records: readonly SinkRecord[]): void {
    for (const { origin } of records) this.#expected.set(keyOf(origin), origin.offset + 1);
  }
}
