// Turns rows and their changes into Debezium's change events.
import { type RepeatReason, repeatedHeader } from "../../../base/repeated-rows.ts";
import type { SourceRecord } from "../../connector.ts";
import { enumSchema } from "../../data/logical-types.ts";
import { exactNumber, type Field, type Schema, type SchemaType } from "../../data/schema.ts";
import { ConfigError, DataError } from "../../errors.ts";
import { SchemaCache } from "../../transforms/field-entries.ts";
import type { ChangeOptions } from "./change-options.ts";
import type { RowMessage, Tuple } from "./pgoutput.ts";
import type { StaleKey } from "./stale-keys.ts";
import type { Row, TableFormat } from "./table-format.ts";

type Operation = "r" | "c" | "u" | "d" | "t";

const snapshotMarkers = [
  "true",
  "first",
  "first_in_data_collection",
  "last_in_data_collection",
  "last",
  "false",
  "incremental",
] as const;

/** Where and when a change was made. */
export interface Origin {
  readonly snapshot: (typeof snapshotMarkers)[number];
  readonly lsn: bigint | null;
  /** The end of the previous transaction. */
  readonly previousLsn: bigint | null;
  readonly xid: number | null;
  readonly commitMicros: bigint;
  /** When the connector read the change. */
  readonly nowMs: number;
}

const required = (field: string, type: SchemaType): Field => ({ field, schema: { type } });
const optional = (field: string, type: SchemaType): Field => ({ field, schema: { type, optional: true } });

const sourceSchema: Schema = {
  type: "struct",
  name: "io.debezium.connector.postgresql.Source",
  version: 1,
  fields: [
    required("version", "string"),
    required("connector", "string"),
    required("name", "string"),
    required("ts_ms", "int64"),
    { field: "snapshot", schema: { ...enumSchema(snapshotMarkers), optional: true, default: "false" } },
    required("db", "string"),
    optional("sequence", "string"),
    optional("ts_us", "int64"),
    optional("ts_ns", "int64"),
    required("schema", "string"),
    required("table", "string"),
    optional("txId", "int64"),
    optional("lsn", "int64"),
    optional("xmin", "int64"),
  ],
};

const transactionSchema: Schema = {
  type: "struct",
  name: "event.block",
  version: 1,
  optional: true,
  fields: [
    required("id", "string"),
    required("total_order", "int64"),
    required("data_collection_order", "int64"),
  ],
};

/** For an event that no change of the stream has caused. */
export function originAt(lsn: bigint | null, snapshot: Origin["snapshot"] = "true", micros?: bigint): Origin {
  const nowMs = Date.now();
  const commitMicros = micros ?? BigInt(nowMs) * 1_000n;
  return { snapshot, lsn, previousLsn: null, xid: null, commitMicros, nowMs };
}

function envelopeSchema(topic: string, row: Schema): Schema {
  return {
    type: "struct",
    name: `${topic}.Envelope`,
    version: 2,
    fields: [
      { field: "before", schema: row },
      { field: "after", schema: row },
      { field: "source", schema: sourceSchema },
      { field: "transaction", schema: transactionSchema },
      required("op", "string"),
      optional("ts_ms", "int64"),
      optional("ts_us", "int64"),
      optional("ts_ns", "int64"),
    ],
  };
}

/** Throws ConfigError. */
function skippedOperations(options: ChangeOptions): ReadonlySet<string> {
  const skipped = options["skipped.operations"].map((item) => item.toLowerCase());
  const unknown = skipped.find((item) => !["c", "u", "d", "t", "r", "none"].includes(item));
  if (unknown === undefined) return new Set(skipped);
  const message = `skipped.operations has ${JSON.stringify(unknown)}; expected c, u, d, t or none`;
  throw new ConfigError(message, "skipped.operations");
}

interface Change {
  readonly operation: Operation;
  readonly key: Row | null;
  readonly before: Tuple | null;
  readonly after: Tuple | null;
  readonly headers?: Readonly<Record<string, unknown>>;
}

/** On a truncate event, this tells ExtractNewRecordState that it loses nothing by dropping the event. */
const deletesFollow = { "__ottla.deletes.follow": true };
/** On a delete, this tells jdbc-sink that the key's columns may no longer exist. */
const formerKey = { "__ottla.former.key": true };

export class ChangeEvents {
  /** Called for a row with a value that cannot be converted. Returns true if its events may be left out. */
  onUnconvertible: (format: TableFormat, reason: string, isDelete: boolean) => boolean = () => false;
  readonly #options: ChangeOptions;
  readonly #version: string;
  readonly #skipped: ReadonlySet<string>;
  readonly #envelopes = new SchemaCache();

  constructor(options: ChangeOptions, version: string) {
    this.#options = options;
    this.#version = version;
    this.#skipped = skippedOperations(options);
  }

  get emitsTruncates(): boolean {
    return this.#skipped.size > 0 && !this.#skipped.has("t");
  }

  #converted(format: TableFormat, isDelete: boolean, convert: () => SourceRecord[]): SourceRecord[] {
    try {
      return convert();
    } catch (error) {
      const maySkip =
        error instanceof DataError && this.#options["event.converting.failure.handling.mode"] !== "fail";
      if (maySkip && this.onUnconvertible(format, error.message, isDelete)) return [];
      throw error;
    }
  }

  /** Returns a record without key and value if the row is left out. */
  read(format: TableFormat, row: Tuple, origin: Origin, repeats?: RepeatReason): SourceRecord {
    const mark = repeats && { headers: { [repeatedHeader]: repeats } };
    const convert = (): SourceRecord[] => [
      this.#record(
        format,
        { operation: "r", key: format.key(row), before: null, after: row, ...mark },
        origin,
      ),
    ];
    return this.#converted(format, false, convert)[0] ?? {};
  }

  truncate(format: TableFormat, origin: Origin, areDeletesSent: boolean): SourceRecord {
    const headers = areDeletesSent && { headers: deletesFollow };
    return this.#record(format, { operation: "t", key: null, before: null, after: null, ...headers }, origin);
  }

  /**
   * The delete of a row that only its topic remembers. Without a key, it serves to try out the transforms.
   */
  remove(format: TableFormat, rawKey: StaleKey | null, origin: Origin): SourceRecord[] {
    if (this.#skipped.has("d")) return [];
    const before = rawKey && format.rowWith(rawKey.fields);
    const headers = rawKey !== null && before === null && { headers: formerKey };
    const change = { operation: "d", key: null, before: null, after: null, ...headers } as const;
    const event = this.#record(format, change, origin);
    const value = { ...(event.value as Row), before };
    const record = { ...event, value, ...(rawKey && { rawKey }) };
    return this.#options["tombstones.on.delete"]
      ? [record, { ...record, value: null, valueSchema: null }]
      : [record];
  }

  change(format: TableFormat, message: RowMessage, origin: Origin): SourceRecord[] {
    const { before, after } = message;
    const isDelete = after === null || (before !== null && format.changesKey(before, after));
    return this.#converted(format, isDelete, () => this.#change(format, message, origin));
  }

  #change(format: TableFormat, message: RowMessage, origin: Origin): SourceRecord[] {
    const { operation, before } = message;
    const emit = (change: Change): SourceRecord[] => this.#records(format, change, origin);
    if (message.after === null) return emit({ operation, key: format.oldKey(before!), before, after: null });
    if (before === null)
      return emit({ operation, key: format.key(message.after), before, after: message.after });
    // The old row has the TOAST values of its replica identity.
    const after = message.after.map((text, index) => (text === undefined ? (before[index] ?? text) : text));
    const key = format.key(after);
    const oldKey = format.changesKey(before, after) ? format.oldKey(before) : null;
    if (oldKey !== null) {
      return [
        ...emit({ operation: "d", key: oldKey, before, after: null, headers: { "__debezium.newkey": key } }),
        ...emit({ operation: "c", key, before: null, after, headers: { "__debezium.oldkey": oldKey } }),
      ];
    }
    if (this.#options["skip.messages.without.change"] && !format.changesValue(before, after)) return [];
    return emit({ operation, key, before, after });
  }

  #records(format: TableFormat, change: Change, origin: Origin): SourceRecord[] {
    if (this.#skipped.has(change.operation)) return [];
    const record = this.#record(format, change, origin);
    const hasTombstone =
      change.operation === "d" && change.key !== null && this.#options["tombstones.on.delete"];
    return hasTombstone ? [record, { ...record, value: null, valueSchema: null }] : [record];
  }

  #record(format: TableFormat, change: Change, origin: Origin): SourceRecord {
    const { operation, key, before, after, headers } = change;
    const { snapshot, lsn, previousLsn, xid, commitMicros, nowMs } = origin;
    const commitMs = Number(commitMicros / 1_000n);
    const source = {
      version: this.#version,
      connector: "postgresql",
      name: this.#options["topic.prefix"],
      ts_ms: commitMs,
      snapshot,
      db: this.#options["database.dbname"],
      sequence: lsn === null ? null : `[${previousLsn === null ? null : `"${previousLsn}"`},"${lsn}"]`,
      ts_us: exactNumber(commitMicros),
      ts_ns: commitMicros * 1_000n,
      schema: format.target.schema,
      table: format.target.name,
      txId: xid,
      lsn: lsn === null ? null : exactNumber(lsn),
      xmin: null,
    };
    return {
      topic: format.topic,
      timestamp: commitMs,
      key,
      keySchema: key === null ? null : format.keySchema,
      value: {
        before: before && format.row(before),
        after: after && format.row(after),
        source,
        transaction: null,
        op: operation,
        ts_ms: nowMs,
        ts_us: nowMs * 1_000,
        ts_ns: BigInt(nowMs) * 1_000_000n,
      },
      valueSchema: this.#envelopes.of(format.rowSchema, () => envelopeSchema(format.topic, format.rowSchema)),
      ...(headers && { headers }),
    };
  }
}
