// Fills in the TOAST values that an update has left unchanged, which the server does not send.
//
// They are read from the table once the change is visible there. If the row has changed again, the value can
// be newer than the event, but then another event follows, so the last one of each row is exact. Events are
// first made with placeholders, and stay that way if the value cannot be read or written.
import { setTimeout as delay } from "node:timers/promises";
import type { SourceRecord } from "../../connector.ts";
import { DataError, fullMessage } from "../../errors.ts";
import type { Capture } from "./capture.ts";
import { hasSeen } from "./offsets.ts";
import type { Message, RowMessage, Tuple } from "./pgoutput.ts";
import { type FoundRow, type Request, RowLookup, rowBytesMax } from "./row-lookup.ts";
import { isLockTimeout, sqlStateOf } from "./session.ts";
import { grantFor, UnreadableTable } from "./snapshot.ts";
import { flagId, repeatWarning, setFlags } from "./table-flags.ts";
import type { TableFormat } from "./table-format.ts";
import { fullName } from "./table-selection.ts";

/** The limit for the values that are read ahead, and for those in one list of records. */
const batchBytesMax = 8 * 1024 * 1024;
/** How long one batch waits for locks and commits. A commit may be waiting for this very connector. */
const patienceMs = 3_000;
/** Each failure is a line in the server's log, so a flagged table is not tried for every batch. */
const pauseMs = 1_000;
const begin = `BEGIN ISOLATION LEVEL READ COMMITTED READ ONLY; SET LOCAL lock_timeout = 50;
  SET LOCAL work_mem = '32MB'; SET LOCAL jit = off`;

interface Wanted {
  readonly message: RowMessage;
  readonly xid: number;
}

type Waiting = Wanted & { readonly format: TableFormat; readonly event: SourceRecord };
type Found = Pick<Request & RowLookup, "columns" | "hasDeletes"> & { readonly row: FoundRow | null };
type Problem = { readonly reason: string; readonly isLasting: boolean };

/** The old row has the large values of the replica identity. */
const rowOf = ({ before, after }: RowMessage): Tuple =>
  after!.map((text, index) => (text === undefined ? (before?.[index] ?? text) : text));

const hasGaps = (message: Message): message is RowMessage =>
  message.tag === "row" && message.after?.includes(undefined) === true;

const lacksValues = (format: TableFormat, message: RowMessage): boolean =>
  hasGaps(message) && format.unsent(rowOf(message)).length > 0;

export class LargeValues {
  readonly #capture: Capture;
  readonly #isUsed: boolean;
  readonly #waiting: Waiting[] = [];
  readonly #lookups = new WeakMap<TableFormat, RowLookup>();
  readonly #found = new WeakMap<RowMessage, Found>();
  /** By table: when its last read failed, and the stored size of values that Kafka has refused. */
  readonly #failedMs = new Map<string, number>();
  readonly #refusedBytes = new Map<string, number>();
  #bytes = 0;
  #patienceMs = patienceMs;

  constructor(capture: Capture) {
    this.#capture = capture;
    this.#isUsed = capture.options["unavailable.value.handling.mode"] === "reselect";
    if (!this.#isUsed) setFlags(capture.flags, "missing-values", new Map());
  }

  /** Whether the records so far have to be yielded before more are filled. */
  get isFull(): boolean {
    return this.#bytes >= batchBytesMax;
  }

  /** Call it when all earlier records have been yielded. A transaction of Kafka has no limit in bytes. */
  async nextBatch(): Promise<void> {
    this.#patienceMs = patienceMs;
    if (!this.isFull) return;
    this.#bytes = 0;
    await this.#capture.written?.drain();
  }

  get isWaiting(): boolean {
    return this.#waiting.length > 0;
  }

  /** Call it with the last event of each change. If that has placeholders, it waits for `fill`. */
  note(format: TableFormat, message: RowMessage, xid: number, event: SourceRecord | undefined): void {
    if (this.#isUsed && lacksValues(format, message) && (event?.value as { after?: unknown } | null)?.after)
      this.#waiting.push({ format, message, xid, event: event! });
  }

  /** Replaces the events that wait. The rows of the messages from `next` on are read in the same query. */
  async fill(events: SourceRecord[], messages: readonly Message[], next: number): Promise<void> {
    for (const change of this.#waiting.splice(0)) {
      const isUnread = !this.#found.has(change.message) && change.format.identity.length > 0;
      if (isUnread) await this.#readAhead(change, messages.slice(next));
      events[events.indexOf(change.event)] = this.#filled(change);
    }
  }

  #filled({ format, message, event }: Waiting): SourceRecord {
    const name = fullName(format.target);
    if (format.identity.length === 0) return this.#lost(name, event, "the table has no key to find them by");
    const found = this.#found.get(message);
    this.#found.delete(message);
    if (found === undefined) return event;
    if (found.row === null) {
      const { "skipped.operations": skipped, "accept.stale.rows": accepted } = this.#capture.options;
      const keepsRows = skipped.some((it) => /d/i.test(it)) || accepted.includes(name);
      // Otherwise a delete follows, or the flag for stale rows.
      if (!keepsRows && found.hasDeletes) return event;
      return this.#lost(name, event, "their rows were gone when they were read, and no delete may follow");
    }
    const { values, bytes, storedBytes } = found.row;
    this.#bytes += bytes;
    const tooLarge = (reason: string): SourceRecord => {
      this.#flag(name, `their rows are too large: ${reason}. Raise the limit, or set column.exclude.list`);
      return event;
    };
    if (values === null) return tooLarge(`one has at least ${Math.max(bytes, storedBytes)} bytes`);
    const { columns } = found;
    const row = rowOf(message).map((text, at) => (text === undefined ? values[columns.indexOf(at)] : text));
    const fallback = (reason: string): SourceRecord => {
      // Unless the rest of the row is to blame, values like these are not read again while the flag lasts.
      if (bytes > message.after!.join("").length) this.#refusedBytes.set(name, storedBytes);
      return tooLarge(reason);
    };
    try {
      return { ...event, value: { ...(event.value as object), after: format.row(row) }, fallback };
    } catch (error) {
      if (!(error instanceof DataError)) throw error;
      this.#flag(name, `it ${error.message}`);
      return event;
    }
  }

  async #readAhead(first: Waiting, later: readonly Message[]): Promise<void> {
    const { format } = first;
    const name = fullName(format.target);
    const isFlagged = this.#capture.flags.ids.has(flagId("missing-values", name));
    if (isFlagged && performance.now() < (this.#failedMs.get(name) ?? -pauseMs) + pauseMs) return;
    if (!isFlagged) for (const each of [this.#failedMs, this.#refusedBytes]) each.delete(name);
    const { oid } = first.message;
    const wanted: Wanted[] = [first];
    let { xid } = first;
    for (const message of later) {
      if (message.tag === "relation" && message.relation.oid === oid) break;
      if (message.tag === "begin") xid = message.xid;
      else if (message.tag === "row" && message.oid === oid && lacksValues(format, message))
        wanted.push({ message, xid });
    }
    const rows = wanted.map(({ message }) => rowOf(message));
    const request: Request = {
      key: format.identity,
      columns: [...new Set(rows.flatMap((row) => format.unsent(row)))],
      rows,
      bytesMax: Math.ceil((batchBytesMax * wanted.length) / (1 + later.filter(hasGaps).length)),
      storedBytesMax: this.#refusedBytes.get(name) ?? rowBytesMax,
    };
    const startMs = performance.now();
    let problem = await this.#read(format, wanted, request);
    for (let waitMs = 1; problem !== null; waitMs = Math.min(2 * waitMs, 250)) {
      // The first attempt may have used an outdated definition of the table, so there is always a second.
      const isPatient = !this.#failedMs.has(name) && !problem.isLasting;
      if (waitMs > 1 && !(isPatient && performance.now() - startMs < this.#patienceMs)) break;
      await delay(waitMs);
      problem = await this.#read(format, wanted, request);
    }
    if (problem === null) return void this.#failedMs.delete(name);
    this.#patienceMs -= performance.now() - startMs;
    this.#failedMs.set(name, performance.now());
    this.#flag(name, problem.reason);
  }

  /** Resolves with null if it has read at least the first row. */
  async #read(format: TableFormat, wanted: readonly Wanted[], request: Request): Promise<Problem | null> {
    const capture = this.#capture;
    const lookup =
      this.#lookups.get(format) ?? (await RowLookup.open(capture, format.relation, format.target));
    this.#lookups.set(format, lookup);
    await capture.session.query(begin);
    const result = await lookup.read(request).catch((error: unknown) => this.#problemOf(format, error));
    await capture.session.query("ROLLBACK");
    if (result === null || "reason" in result) {
      this.#lookups.delete(format);
      return result ?? { reason: "the table was being altered", isLasting: false };
    }
    for (const [at, row] of result.rows.entries()) {
      const { message, xid } = wanted[at]!;
      // A commit is streamed before it becomes visible.
      if (result.snapshot !== null && !hasSeen(result.snapshot, xid)) break;
      this.#found.set(message, { row, columns: request.columns, hasDeletes: lookup.hasDeletes });
    }
    const reason = "their commits were not visible in time, as when a synchronous standby is down";
    return this.#found.has(wanted[0]!.message) ? null : { reason, isLasting: false };
  }

  /** Throws if the connection has failed. The server's messages can quote a masked key. */
  #problemOf(format: TableFormat, error: unknown): Problem {
    const state = sqlStateOf((error as Error).cause ?? error);
    if (error instanceof UnreadableTable) return { reason: error.message, isLasting: true };
    if (!/^(?!08|57P)\d[\dA-Z]{4}$|^(XX|P0)/.test(state)) throw error;
    if (state === "42501") {
      const grant = grantFor(this.#capture, format.target, error);
      return { reason: `of this error: ${fullMessage(error)}. First run: ${grant}`, isLasting: true };
    }
    const reason = isLockTimeout(error)
      ? "the table was locked"
      : `reading them failed with SQLSTATE ${state}`;
    return { reason, isLasting: false };
  }

  #flag(name: string, reason: string): void {
    const { flags, server, options } = this.#capture;
    const problem =
      `Some events of ${name} have a placeholder instead of an unchanged TOAST value, because ${reason}. ` +
      "Once the cause is gone, the repair emits the rows again. If all consumers understand placeholders, " +
      `set unavailable.value.handling.mode=placeholder instead. ${repeatWarning}`;
    // A standby cannot backfill.
    const onStandby = options["snapshot.mode"] === "always" ? ["restart"] : ["set", "snapshot.mode=always"];
    const [verb, ...words] = server.isStandby ? onStandby : ["snapshot", name];
    flags.raise({ id: flagId("missing-values", name), problem, repair: flags.command(verb!, ...words) });
  }

  #lost(name: string, event: SourceRecord, reason: string): SourceRecord {
    const problem =
      `Some events of ${name} have a placeholder instead of an unchanged TOAST value, because ${reason}. ` +
      "Only an earlier event of the row can have the value. REPLICA IDENTITY FULL prevents this.";
    this.#capture.flags.raise({ id: flagId("lost-values", name), problem });
    return event;
  }
}
