// Remembers what each table's topic has received, and decides whether the stream alone keeps it right.
//
// Logical replication sends no DDL, so the offset stores each captured table's OID, partitions and key. Rows
// that the stream cannot deliver are read by a snapshot. Rows that no event can remove stop the task.
import type { SourceOffset } from "../../connector.ts";
import { ConfigError } from "../../errors.ts";
import type { ChangeOptions } from "./change-options.ts";
import { hasSeen } from "./offsets.ts";
import type { KeyShape, TableFormat } from "./table-format.ts";
import {
  type CapturedTable,
  fullName,
  NameList,
  type Survey,
  type Table,
  type TableSelection,
} from "./table-selection.ts";

/** The server's counts of a table's updates and deletes, and of its inserts. They include rollbacks. */
type Counts = readonly [changes: number, inserts: number];

interface Entry {
  readonly oid: number;
  /** The tables that hold its rows. Empty until the next review if the stream has introduced it. */
  members: readonly number[];
  /** Set once a row has been emitted. */
  shape?: KeyShape;
  /** As of the last review. */
  hasKey?: boolean;
  keyColumns?: Table["keyColumns"];
  /** By member, if the publication does not send its changes. */
  unsent?: Readonly<Record<number, Counts>>;
}

interface State {
  /** A table with a higher OID has been created since the last review. */
  lastOid: number;
  /** The highest OID of a table at the first start. */
  firstOid?: number;
  /** The last complete snapshot has everything that committed before this LSN. */
  snapshotLsn: string;
  /** By name. A dropped table stays, so that its successor is noticed. */
  readonly tables: Record<string, Entry>;
  /** Tables of which changes have been discarded. */
  missed: readonly number[];
  /** Members that wait for a snapshot. */
  pending: readonly number[];
  /** By member without a key, the PostgreSQL snapshot that it was read in. All are older than `lsn`. */
  seen?: { readonly lsn: string; readonly by: Readonly<Record<number, string>> } | undefined;
}

const keyText = ({ key }: KeyShape): string => Object.keys(key).join("+") || "none";

export class KnownTables {
  readonly #options: ChangeOptions;
  readonly #state: State;
  readonly #isStored: boolean;
  #text: string | null = null;

  /** Throws ConfigError if the offset is malformed. */
  constructor(options: ChangeOptions, { known_tables: text }: SourceOffset) {
    const empty = { lastOid: 0, snapshotLsn: "0", tables: {}, missed: [], pending: [] };
    this.#options = options;
    this.#isStored = typeof text === "string";
    try {
      this.#state = { ...empty, ...JSON.parse(String(text ?? "{}")) };
    } catch (cause) {
      throw new ConfigError("known_tables in the stored offset is malformed; remove it", null, cause);
    }
  }

  get text(): string {
    this.#text ??= JSON.stringify(this.#state);
    return this.#text;
  }

  get pending(): readonly number[] {
    return this.#state.pending;
  }

  /** The tables that the next snapshot reads. */
  get members(): readonly number[] {
    const { pending, tables } = this.#state;
    return pending.length > 0 ? pending : Object.values(tables).flatMap(({ members }) => members);
  }

  #set(change: Partial<State> = {}): void {
    Object.assign(this.#state, change);
    this.#text = null;
  }

  shapeOf(name: string): KeyShape | undefined {
    return this.#state.tables[name]?.shape;
  }

  /** Without stored tables, the present ones count as known. `emitted` are those that may have records. */
  adopt(survey: Survey, emitted: readonly { readonly format: TableFormat }[]): void {
    if (this.#isStored) return;
    const shapes = new Map(emitted.map(({ format }) => [format.target.oid, format.shape]));
    for (const [target, members] of Map.groupBy(survey.captured, (each) => each.target)) {
      const shape = members[0]!.publishedAs && shapes.get(target.oid);
      const entry = { oid: target.oid, ...this.#membership(members), ...(shape && { shape }) };
      this.#state.tables[fullName(target)] = entry;
    }
    this.#set({ lastOid: survey.lastOid, firstOid: [...survey.tables.keys()].at(-1) ?? 0 });
  }

  /** Call it when a snapshot of all tables begins, with an LSN, and when any snapshot ends. */
  noteSnapshot(lsn: bigint | null): void {
    this.#set({ pending: [], ...(lsn === null ? {} : { snapshotLsn: String(lsn) }) });
  }

  /** Throws ConfigError, unless the table has no records or accept.stale.rows has it or this `event`. */
  requireAccepted(name: string, event: string | number, problem: string, remedy: string): void {
    if (this.shapeOf(name) === undefined) return;
    this.#stopUnlessAccepted(
      name,
      event,
      `${problem}, so consumers keep rows that ${name} no longer has; ${remedy}`,
    );
  }

  #stopUnlessAccepted(name: string, event: string | number, text: string): void {
    const option = "accept.stale.rows";
    const entry = `${name}@${event}`;
    if ([name, entry].some((each) => this.#options[option].includes(each))) return;
    throw new ConfigError(
      `${text}, then add ${entry} to ${option} (or ${name}, to accept this every time)`,
      option,
    );
  }

  /** Takes a snapshot of a table or its partitions after the next review, whatever snapshot.mode is. */
  repair(oid: number): void {
    const members = Object.values(this.#state.tables).find((entry) => entry.oid === oid)?.members ?? [];
    this.#set({ pending: [...new Set([...this.#state.pending, oid, ...members])] });
  }

  /** Notes tables of which changes have not been emitted, so that the next review can ask for a snapshot. */
  noteMissed(oids: readonly number[]): void {
    this.#set({ missed: [...new Set([...this.#state.missed, ...oids])] });
  }

  /** Call it before publishing tables, which would hide from a review that a member was removed. */
  noteUnpublished({ captured }: Survey): void {
    for (const { table, target, publishedAs } of captured) {
      const entry = this.#state.tables[fullName(target)];
      if (publishedAs !== null || !entry?.members.includes(table.oid)) continue;
      entry.unsent = { [table.oid]: [-1, -1], ...entry.unsent };
      this.#set();
    }
  }

  /**
   * Records the snapshot in which tables without a key were read. A row that is both read and streamed would
   * otherwise appear twice downstream.
   */
  noteSeen(oids: readonly number[], snapshot: string, lsn: bigint): void {
    const by = { ...this.#state.seen?.by, ...Object.fromEntries(oids.map((oid) => [oid, snapshot])) };
    if (oids.length > 0) this.#set({ seen: { lsn: String(lsn), by } });
  }

  /** Whether the member's snapshot already includes the changes of this transaction. */
  hasRead(oid: number, xid: number): boolean {
    const snapshot = this.#state.seen?.by[oid];
    return snapshot !== undefined && hasSeen(snapshot, xid);
  }

  #entryOf(name: string, oid: number): Entry {
    const { tables } = this.#state;
    const old = tables[name];
    if (old?.oid === oid) return old;
    const problem = `${name} has been replaced by another table`;
    this.requireAccepted(name, oid, problem, "delete its rows downstream");
    const isRenamed = Object.values(tables).some((entry) => entry.oid === oid);
    if (old?.shape || isRenamed) this.noteMissed([oid]);
    // The topic's schemas are still those of the old table.
    tables[name] = { oid, members: [], ...(old?.shape && { shape: old.shape }) };
    this.#set();
    return tables[name];
  }

  /**
   * Call it before emitting a row. Returns false for a change to a former table or with a former key, which a
   * snapshot has superseded. Throws ConfigError if earlier records would become stale.
   */
  admit({ target, shape, rowSchema }: TableFormat, commitLsn: bigint | null): boolean {
    const name = fullName(target);
    const known = this.#state.tables[name];
    if (known?.shape === shape) return true;
    const before = known?.shape && keyText(known.shape);
    const hasOtherKey = before !== undefined && before !== "none" && before !== keyText(shape);
    const isSuperseded = commitLsn !== null && commitLsn < BigInt(this.#state.snapshotLsn);
    if (known !== undefined && (known.oid !== target.oid || hasOtherKey) && isSuperseded) return false;
    const entry = this.#entryOf(name, target.oid);
    if (hasOtherKey) {
      const problem = `the key of ${name} has changed from ${before} to ${keyText(shape)}`;
      const canKeep = Object.keys(known!.shape!.key).every((column) =>
        rowSchema.fields?.some(({ field }) => field === column),
      );
      const alternative = canKeep ? "keep the old key with message.key.columns, or " : "";
      const remedy = `${alternative}delete its rows downstream`;
      this.requireAccepted(name, keyText(shape), problem, remedy);
      this.noteMissed(entry.members);
    }
    if (before === "none" && keyText(shape) !== "none" && commitLsn !== null) this.noteMissed(entry.members);
    if (JSON.stringify(entry.shape) !== JSON.stringify(shape)) this.#set();
    entry.shape = shape;
    return true;
  }

  #membership(
    members: readonly CapturedTable[],
  ): Pick<Entry, "members" | "hasKey" | "keyColumns" | "unsent"> {
    const unsent = members.flatMap(({ table, publishedAs }): [number, Counts][] =>
      publishedAs === null ? [[table.oid, [table.changes, table.inserts]]] : [],
    );
    const { hasUniqueRows: hasKey, keyColumns } = members[0]!.target;
    const oids = members.map(({ table }) => table.oid);
    return { members: oids, hasKey, keyColumns, unsent: Object.fromEntries(unsent) };
  }

  /** Whether a key column is another than before, or of another kind. Throws unless that is accepted. */
  #isRekeyed({ shape, keyColumns: before = {} }: Entry, target: Table): boolean {
    const now = target.keyColumns;
    const columns = Object.keys(shape?.key ?? {}).filter(
      (it) => before[it] && now[it] && before[it] !== now[it],
    );
    if (columns.length === 0) return false;
    const name = fullName(target);
    const problem = `the key column ${columns[0]} of ${name} has been replaced or converted`;
    const remedy = "delete its rows downstream unless the values are the same";
    this.requireAccepted(name, columns.map((column) => now[column]).join("+"), problem, remedy);
    return true;
  }

  /** Whether the member has had changes that the publication did not send. Throws unless that is accepted. */
  #hasUnsent(entry: Entry, { table, target, publishedAs }: CapturedTable): boolean {
    const hasLeft = publishedAs === null && entry.members.includes(table.oid);
    const counts = entry.unsent?.[table.oid] ?? (hasLeft ? [-1, -1] : undefined);
    if (counts === undefined) return false;
    const [changes, inserts] = counts;
    if (table.changes <= changes && table.inserts <= inserts) return false;
    // It gets a snapshot even if it is only published again.
    this.noteMissed([table.oid]);
    const problem = `${fullName(table)} may have changes that were not captured`;
    const remedy = "publish or exclude it, and delete its rows downstream";
    this.requireAccepted(fullName(target), [table.oid, ...counts].join("_"), problem, remedy);
    return true;
  }

  /** Call it when the stream has reached the survey's LSN. Throws ConfigError if rows have become stale. */
  review(
    survey: Survey,
    selection: TableSelection,
    isMaintained: boolean,
    warn: (text: string) => void,
  ): void {
    const state = this.#state;
    const options = this.#options;
    const listed = new NameList("", options["snapshot.include.collection.list"]);
    const readsRows = !["no_data", "never"].includes(options["snapshot.mode"]);
    const known = new Set(Object.values(state.tables).flatMap(({ members }) => members));
    const knownParents = new Set([...known].map((oid) => survey.tables.get(oid)?.parent));
    const groups = Map.groupBy(survey.captured, ({ target }) => fullName(target));
    for (const [name, members] of groups) {
      const entry = this.#entryOf(name, members[0]!.target.oid);
      const next = this.#membership(members);
      // Before a first key, rows have been emitted without a key, or with one that was not unique yet.
      const hasNewKey =
        this.#isRekeyed(entry, members[0]!.target) || (next.hasKey && entry.hasKey === false && entry.shape);
      for (const oid of entry.members.filter((each) => !next.members.includes(each))) this.#left(name, oid);
      const wantsRows = readsRows && listed.allows(name);
      const incomplete = members.filter((member) => {
        const { table, target, publishedAs } = member;
        if (this.#hasUnsent(entry, member) || publishedAs === null) return publishedAs !== null && wantsRows;
        const isMissed = state.missed.includes(table.oid) || entry.unsent?.[table.oid] !== undefined;
        if (entry.members.includes(table.oid)) return (isMissed || hasNewKey) && wantsRows;
        if (isMissed || table.oid <= state.lastOid) return wantsRows;
        const isBornPublished =
          (table.isBornPartition &&
            knownParents.has(table.parent) &&
            !survey.publication?.listed.has(table.oid)) ||
          (!survey.publication?.tables.get(publishedAs.oid)?.isListed &&
            (table === target || table.isBornPartition));
        // Every row of a new table should appear as a change, but the connector published the table too late
        // for these.
        if (!isBornPublished && isMaintained && table.deletes > 0 && table.oid > (state.firstOid ?? 0)) {
          const text =
            `rows of the new table ${fullName(table)} seem to have been deleted before it was ` +
            "published, so their events are missing (a publication created with " +
            "publication.autocreate.mode=all_tables has no such gap); send them again if they are needed";
          // A snapshot repairs a copy of the table, but cannot recover the events of a queue table, whose
          // rows are deleted soon after they are inserted.
          if (table.deletes * 2 > table.inserts) this.#stopUnlessAccepted(name, table.oid, text);
          else warn(`${text}.`);
        }
        return !isBornPublished && (wantsRows || isMaintained);
      });
      // A key's index can be missing for a while.
      Object.assign(entry, next, { keyColumns: { ...entry.keyColumns, ...next.keyColumns } });
      this.#set({ pending: [...state.pending, ...incomplete.map(({ table }) => table.oid)] });
    }
    for (const [name, entry] of Object.entries(state.tables)) {
      if (groups.has(name)) continue;
      const table = survey.tables.get(entry.oid);
      const isEmptied = table?.isPartitioned && fullName(table) === name && selection.isSelected(table);
      if (isEmptied) for (const oid of entry.members) this.#left(name, oid);
      // If the table is captured again later, a snapshot cannot show which rows were deleted in between.
      for (const oid of entry.members) {
        const inserts = survey.tables.get(oid)?.inserts;
        if (inserts !== undefined) entry.unsent = { ...entry.unsent, [oid]: [0, inserts] };
      }
      entry.members = [];
      if (entry.shape === undefined) delete state.tables[name];
    }
    if (state.seen && survey.lsn > BigInt(state.seen.lsn)) state.seen = undefined;
    const lastOid = Math.max(state.lastOid, survey.lastOid);
    this.#set({ lastOid, missed: state.missed.filter((oid) => oid > lastOid) });
  }

  #left(name: string, oid: number): void {
    const problem = `a partition of ${name} has been detached, dropped or excluded`;
    this.requireAccepted(name, oid, problem, "delete its rows downstream if they should go");
  }
}
