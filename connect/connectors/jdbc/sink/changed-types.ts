// Makes a column follow its field when the schema gives that another type.
//
// A column of another type than its field's may be deliberate, so only a change counts: the table
// ottla_columns remembers each field's first type. Old and new records can arrive in any order, so a column
// only ever gets a type that holds both, which for unrelated types is text.
import type { SinkContext } from "../../../connector.ts";
import type { Data } from "../../../data/schema.ts";
import { fullMessage } from "../../../errors.ts";
import type { SinkRecord } from "../../../record.ts";
import type { Database } from "../database.ts";
import type { Dialect } from "../jdbc-url.ts";
import { type ColumnType, columnTypeOf, familyOf } from "./column-type.ts";
import { describeTable } from "./describe-table.ts";
import { isCaptured, isFormerKey, type RowChange } from "./row-change.ts";
import { columnText, type RowEncoder } from "./row-encoder.ts";
import type { SinkSettings } from "./sink-options.ts";
import { sqlType } from "./table-definition.ts";
import { TableProblem } from "./table-problem.ts";
import { define, exactCollation } from "./table-setup.ts";
import { changeType, textType } from "./widen-column.ts";

const memory = { catalog: null, schema: null, table: "ottla_columns" };
/** The types whose values the databases turn into the same text as the sink does. */
const plainKeys = /^(\w*INT|UUID|DATE)$/;

/** PostgreSQL has the most types, so its names also stand for the types of fields. */
const typeOf = (data: Data): string => sqlType("postgresql", [data]);

function parsed(declared: string, dialect: Dialect = "postgresql"): Parameters<typeof familyOf>[0] {
  const items = columnTypeOf(dialect, declared.toLowerCase().replace("[]", ""));
  return { declared, type: declared.endsWith("[]") ? { kind: "array", items, delimiter: "," } : items };
}

/** Whether `next` holds more than `type`, and all of its values. */
function isWider(next: ColumnType, type: ColumnType): boolean {
  if (next.kind === "array") return type.kind === "array" && isWider(next.items, type.items);
  if (next.kind === "timestamp")
    return type.kind === "date" || (type.kind === "timestamp" && next.isZoned && !type.isZoned);
  if (type.kind === "float") return next.kind === "float" && next.bits > type.bits;
  if (type.kind !== "integer") return false;
  if (next.kind === "float") return next.bits === 64 && type.max < 2 ** 53;
  return next.kind === "decimal" || (next.kind === "integer" && next.max > type.max);
}

/**
 * Whether text is only the spelling of a decimal, as with decimal.handling.mode=string at the source. A
 * column that the sink may not alter is the user's choice, so it may add zeros.
 */
function keepsText({ value }: Data, type: ColumnType, dialect: Dialect, mayAddZeros: boolean): boolean {
  if (type.kind !== "decimal") return false;
  if (value === null || (value === "NAN" && dialect === "postgresql" && !type.isMoney)) return true;
  const [, whole, fraction = ""] = /^(?:-(?=.*[1-9]))?(0|[1-9]\d*)(?:\.(\d+))?$/.exec(String(value)) ?? [];
  const scale = type.size?.scale ?? fraction.length;
  return whole !== undefined && (fraction.length === scale || (mayAddZeros && fraction.length < scale));
}

export class ChangedTypes {
  readonly #context: SinkContext;
  readonly #settings: SinkSettings;
  /** By topic and table, and then by column. */
  readonly #firstTypes = new Map<string, Map<string, string>>();
  /** A widening is optional while the values fit, and each attempt would wait for a lock on the table. */
  readonly #tried = new Set<string>();
  /** Set while a decimal column takes text, so that every record is checked. */
  #checksValues = false;
  /** By topic, and then by the families of the key's types. */
  readonly #latest = new Map<string, Map<string, Pick<SinkRecord, "timestamp" | "origin">>>();

  constructor(context: SinkContext, settings: SinkSettings) {
    this.#context = context;
    this.#settings = settings;
  }

  /** Returns true if the table has changed. Throws TableProblem if a person has to change it. */
  async follow(database: Database, encoder: RowEncoder, changes: readonly RowChange[]): Promise<boolean> {
    let last: SinkRecord | undefined;
    let keyForm = "";
    for (const change of changes) {
      const { record, fields, keys } = change;
      const { keySchema, valueSchema, origin } = record;
      if ((valueSchema ?? keySchema) === null || !(this.#settings.evolves || isCaptured(record))) continue;
      const isSame = last?.valueSchema === valueSchema && last.keySchema === keySchema;
      if (!isSame || this.#checksValues || last!.origin.topic !== origin.topic) {
        keyForm = keys.map((key) => familyOf(parsed(typeOf(fields.get(key)!)))).join();
        last = isFormerKey(change) ? undefined : record;
        if (last !== undefined && (await this.#followFields(database, encoder, change))) return true;
      }
      if (keyForm !== "" && isCaptured(record)) this.#checkOrder(record, keyForm);
    }
    return false;
  }

  async #followFields(database: Database, encoder: RowEncoder, change: RowChange): Promise<boolean> {
    const { dialect } = database;
    const { table } = encoder;
    const { record } = change;
    const { evolves } = this.#settings;
    const { flags, warn } = this.#context;
    const cells = [...change.fields].flatMap(([field, data]) => {
      const column = encoder.columnOf(field);
      return data.schema === null || !column || column.isGenerated ? [] : [{ field, column, data }];
    });
    const types = new Map(cells.map(({ column, data }) => [column.name, typeOf(data)]));
    const firstTypes = await this.#firstTypesOf(database, change, types);
    this.#checksValues = false;
    for (const { field, column, data } of cells) {
      const first = firstTypes.get(column.name)!;
      const type = types.get(column.name)!;
      // Without ottla_columns, only the flag remembers the change across a restart.
      const isFlagged = flags.ids.has(`changed-type:${record.origin.topic}:${column.name}`);
      if (first === type && !isFlagged) continue;
      const own = parsed(sqlType(dialect, [data]), dialect);
      const family = familyOf(parsed(type));
      const isArray = column.type.kind === "array" && type.endsWith("[]");
      const suits = [family, familyOf(own), isArray ? "text[]" : "text"].includes(familyOf(column));
      if (suits || (family === familyOf(parsed(first)) && !isFlagged)) {
        // A float would take a double's 0.1 for its nearest value.
        const isFloat = column.type.kind === "float" && column.type.bits === 32;
        const wider = isFloat && family === "number" && type !== "REAL" ? "DOUBLE PRECISION" : own.declared;
        const attempt = [change.table, column.name, wider].join("\0");
        if (!evolves || this.#tried.has(attempt) || !isWider(parsed(wider, dialect).type, column.type))
          continue;
        this.#tried.add(attempt);
        if ((await changeType(database, table, column, wider, true, warn)) === null) return true;
        continue;
      }
      const wasDecimal = first.startsWith("NUMERIC") && type === "TEXT" && !isFlagged;
      if (wasDecimal && keepsText(data, column.type, dialect, !evolves)) {
        this.#checksValues = true;
        continue;
      }
      if (change.keys.includes(field) && !plainKeys.test(first) && first !== type) {
        const problem = "has become text, so rows may remain under another spelling of their former key";
        this.#flagKeys(record, `${problem}. Empty the sink's table, and backfill it from its source.`);
        await flags.stored();
      }
      const text = isArray ? "text[]" : await textType(database, table, column);
      const obstacle = await changeType(database, table, column, text, evolves, warn);
      if (obstacle === null) return true;
      const message = `${columnText(column, table)} could change the values of its field's new type, ${type}`;
      const details = { record, column: column.name, repair: obstacle.repair };
      throw new TableProblem("changed-type", message + obstacle.reason, details);
    }
    return false;
  }

  /** A converted key moves its row to another partition, so nothing orders its old and new records. */
  #checkOrder(record: SinkRecord, keyForm: string): void {
    const { timestamp, origin } = record;
    const latest = this.#latest.get(origin.topic) ?? new Map();
    for (const [form, other] of latest) {
      if (form === keyForm || other.origin.partition === origin.partition) continue;
      if (other.timestamp <= timestamp!) continue;
      const problem = "has changed its type, and records have overtaken earlier ones of another partition";
      this.#flagKeys(record, `${problem}. Once the sink has caught up, backfill the table from its source.`);
    }
    if (timestamp! > (latest.get(keyForm)?.timestamp ?? 0)) latest.set(keyForm, { timestamp, origin });
    this.#latest.set(origin.topic, latest);
  }

  #flagKeys({ origin: { topic } }: SinkRecord, problem: string): void {
    this.#context.flags.raise({ id: `former-keys:${topic}`, problem: `The key of ${topic} ${problem}` });
  }

  /** Takes the present `types` for the columns that are new. */
  async #firstTypesOf(
    database: Database,
    { record, table }: RowChange,
    types: ReadonlyMap<string, string>,
  ): Promise<ReadonlyMap<string, string>> {
    const place = [record.origin.topic, table];
    const known = this.#firstTypes.get(place.join("\0")) ?? new Map<string, string>();
    if (types.keys().every((column) => known.has(column))) return known;
    const found = new Map([...types, ...known]);
    try {
      const isMysql = database.dialect === "mysql";
      const text = isMysql ? `VARCHAR(255) COLLATE ${await exactCollation(database)}` : "TEXT";
      const sql = `CREATE TABLE ottla_columns (topic ${text}, target ${text}, name ${text}, first_type TEXT,
        PRIMARY KEY (topic, target, name))`;
      const mayCreate = this.#settings.creates || this.#settings.evolves;
      if ((await describeTable(database, memory)) ?? (mayCreate && (await define(database, memory, sql)))) {
        const tuples = [...found].map((_, at) => `($1, $2, $${2 * at + 3}, $${2 * at + 4})`).join();
        const insert = isMysql ? "INSERT IGNORE" : "INSERT";
        await database.execute(
          `${insert} INTO ottla_columns VALUES ${tuples}${isMysql ? "" : " ON CONFLICT DO NOTHING"}`,
          [...place, ...[...found].flat()],
        );
        const query = "SELECT name, first_type FROM ottla_columns WHERE topic = $1 AND target = $2";
        for (const row of await database.query(query, place)) found.set(`${row.name}`, `${row.first_type}`);
      }
    } catch (error) {
      if (database.isTransient(error)) throw error;
      const risk = "Without ottla_columns, the sink can miss a type that changes while it is stopped";
      this.#context.warn(`${risk}: ${fullMessage(error)}`);
    }
    this.#firstTypes.set(place.join("\0"), found);
    return found;
  }
}
