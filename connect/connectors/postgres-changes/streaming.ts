// Streams the slot's transactions as change events, each with the offset that follows it.
import type { SourceContext, SourceOffset, SourceRecord } from "../../connector.ts";
import { ConfigError, retriable } from "../../errors.ts";
import type { Backfill } from "./backfill.ts";
import type { Capture } from "./capture.ts";
import type { Origin } from "./change-events.ts";
import { type ChangeOptions, heartbeatMs } from "./change-options.ts";
import { DeferredKeys } from "./deferred-keys.ts";
import { type Position, readOffset, StreamProgress, streamOffset } from "./offsets.ts";
import type { Message, Relation, RowMessage } from "./pgoutput.ts";
import { reviewPublication } from "./publication.ts";
import { ReplicationStream } from "./replication-stream.ts";
import { Session } from "./session.ts";
import { isAhead, readSlot } from "./slot.ts";
import { beginLateSnapshot, mayHaveKeys, readSnapshot } from "./snapshot.ts";
import type { TableFormat } from "./table-format.ts";
import { fullName, type Survey } from "./table-selection.ts";

/** With more possibly wrong deletes in a transaction, the table is read again instead of looked up. */
const doubtsMax = 1_000;

class ChangeReader {
  readonly #capture: Capture;
  readonly #progress: StreamProgress;
  readonly #backfill: Backfill;
  readonly #relations = new Map<number, Relation>();
  /** Null for a table that is not captured. */
  readonly #formats = new Map<number, TableFormat | null>();
  /** Of the current transaction, by table. */
  readonly #deferred = new Map<number, DeferredKeys>();

  constructor(capture: Capture, progress: StreamProgress, backfill: Backfill) {
    this.#capture = capture;
    this.#progress = progress;
    this.#backfill = backfill;
  }

  get #offset(): SourceOffset {
    return { ...this.#progress.offset, ...this.#backfill.fields, known_tables: this.#capture.known.text };
  }

  #addBackfill(records: SourceRecord[], nextXid: number | null): void {
    const events = this.#backfill.take(this.#progress.lsn, nextXid);
    if (events === null) return;
    for (const event of events) records.push(event);
    records.push({ offset: this.#offset });
  }

  /**
   * Appends to `records`, so that the caller keeps those before a failure. Stops between two transactions
   * once everything before `untilLsn` has been read, and returns the messages that are left.
   */
  async read(
    messages: readonly Message[],
    records: SourceRecord[],
    untilLsn: bigint | null,
  ): Promise<readonly Message[]> {
    const progress = this.#progress;
    for (const [at, message] of messages.entries()) {
      if (untilLsn !== null && progress.hasPassed(untilLsn, message)) return messages.slice(at);
      if (message.tag === "begin") {
        this.#addBackfill(records, message.xid);
        progress.begin(message);
      } else if (message.tag === "relation") {
        this.#relations.set(message.relation.oid, message.relation);
        this.#formats.delete(message.relation.oid);
      } else if (message.tag === "commit") {
        await this.#checkDeferred();
        progress.commit(message.endLsn);
        records.push({ offset: this.#offset });
      } else if (message.tag === "keepalive") {
        // This is what releases WAL while the captured tables are idle.
        if (progress.keepalive(message.lsn)) records.push({ offset: this.#offset });
      } else {
        const isNew = progress.change(message.lsn, message.tag === "truncate");
        let events: SourceRecord[] = [];
        if (message.tag === "row") {
          const known = this.#formats.get(message.oid);
          const format = known === undefined ? await this.#formatOf(message.oid) : known;
          if (format !== null) events = this.#change(format, message, isNew);
        } else if (isNew) events = await this.#truncates(message.oids, message.lsn);
        const last = events.pop();
        if (last !== undefined) records.push(...events, { ...last, offset: this.#offset });
      }
    }
    if (!progress.isInTransaction) this.#addBackfill(records, null);
    return [];
  }

  async #checkDeferred(): Promise<void> {
    for (const [oid, { isCertain, doubtful }] of this.#deferred) {
      const isRight =
        isCertain &&
        doubtful.length <= doubtsMax &&
        (doubtful.length === 0 || !(await mayHaveKeys(this.#capture, this.#relations.get(oid)!, doubtful)));
      if (!isRight) this.#capture.known.repair(oid);
    }
    this.#deferred.clear();
  }

  #change(given: TableFormat, message: RowMessage, isNew: boolean): SourceRecord[] {
    const { events, known } = this.#capture;
    const { oid, lsn } = message;
    if (known.hasRead(oid, this.#progress.transaction.xid)) return [];
    const format = given.fitting(message.before, message.after);
    if (format !== given) this.#formats.set(oid, format);
    if (format.isDeferrable && format.hasOldKeys && !this.#deferred.has(oid)) {
      this.#deferred.set(oid, new DeferredKeys((row) => format.keyText(row)));
    }
    const holder = this.#deferred.get(oid)?.change(message);
    if (!isNew || !known.admit(format, this.#progress.transaction.commitLsn)) return [];
    const records = events.change(format, message, this.#origin(lsn));
    if (message.operation === "d" && format.keySchema !== null && records[0]?.key === null) {
      const name = fullName(format.target);
      const problem = `a delete from ${name} has no key, because the replica identity does not cover it`;
      const remedy = "set REPLICA IDENTITY FULL and delete the row downstream";
      known.requireAccepted(name, this.#progress.transaction.xid, problem, remedy);
    }
    if (!holder) return records;
    const again: RowMessage = { ...message, operation: "c", before: null, after: holder };
    return [...records, ...events.change(format, again, this.#origin(lsn))];
  }

  async #formatOf(oid: number): Promise<TableFormat | null> {
    if (!this.#formats.has(oid))
      this.#formats.set(oid, await this.#capture.formatOf(this.#relations.get(oid)!));
    return this.#formats.get(oid) ?? null;
  }

  #origin(lsn: bigint): Origin {
    const { xid, commitMicros } = this.#progress.transaction;
    return { snapshot: "false", lsn, previousLsn: this.#progress.lsn, xid, commitMicros, nowMs: Date.now() };
  }

  async #truncates(oids: readonly number[], lsn: bigint): Promise<SourceRecord[]> {
    const { events, known, options } = this.#capture;
    const byTable = new Map<string, TableFormat>();
    for (const oid of oids) {
      if (known.hasRead(oid, this.#progress.transaction.xid)) continue;
      const format = await this.#formatOf(oid);
      if (format !== null) byTable.set(fullName(format.target), format);
    }
    return [...byTable].flatMap(([name, format]) => {
      if (events.skipsTruncates) return [];
      if (options["skipped.operations"].length === 0) {
        if (known.shapeOf(name) === undefined) return [];
        const remedy =
          "set skipped.operations=none to emit truncates, or skipped.operations=t to ignore them";
        throw new ConfigError(`${name} was truncated; ${remedy}`, "skipped.operations");
      }
      if (this.#capture.coversTarget(format, oids)) return events.truncate(format, this.#origin(lsn));
      const problem = `a partition of ${name} was truncated, which no event can express`;
      known.requireAccepted(name, this.#progress.transaction.xid, problem, "delete its rows downstream");
      return [];
    });
  }
}

/** Compares the catalog with what has been emitted, and reads the rows that the stream does not have. */
async function* reviewTables(
  context: SourceContext<ChangeOptions>,
  capture: Capture,
  survey: Survey,
  position: Position,
): AsyncGenerator<readonly SourceRecord[]> {
  try {
    capture.known.review(survey, capture.selection, capture.ownership.isMaintained, capture.warn);
  } catch (error) {
    // What the review has found is stored, even if its cause is gone at the next start.
    yield [{ offset: streamOffset(position) }];
    throw error;
  }
  if (capture.known.pending.length === 0) return;
  await beginLateSnapshot(capture, context);
  yield* readSnapshot(capture, position, null, context.log);
}

/** Runs until the connection ends. */
export async function* streamChanges(
  context: SourceContext<ChangeOptions>,
  capture: Capture,
  backfill: Backfill,
  position: Position,
  first: Survey,
): AsyncGenerator<readonly SourceRecord[]> {
  const { slot: name, publication } = capture.ownership;
  await using session = await Session.open(context, "replication");
  using stream = new ReplicationStream(session, context);
  await stream.start(name, publication, position.lsn);
  // The server would silently start at the slot's position. Only now can nobody else move the slot.
  const slot = await readSlot(capture);
  if (slot === null || isAhead(slot, position.lsn))
    throw retriable("the slot has moved since it was checked");
  context.onStored((offset) => stream.confirm(readOffset(offset).position?.lsn ?? 0n));
  const progress = new StreamProgress(position, slot.walEnd);
  const reader = new ChangeReader(capture, progress, backfill);
  // A survey waits for the stream to catch up, so that the changes before a DDL statement come first.
  const surveys = [first];
  let reviewedMs = performance.now();
  for (let messages: readonly Message[] = []; ; ) {
    if (!progress.isResuming && (await backfill.readAhead())) stream.ping();
    if (messages.length === 0) messages = await stream.next();
    const records: SourceRecord[] = [];
    try {
      messages = await reader.read(messages, records, surveys[0]?.lsn ?? null);
    } finally {
      if (records.length > 0) yield records;
    }
    if (messages.length > 0) {
      yield* reviewTables(context, capture, surveys.shift()!, { lsn: progress.lsn, partial: null });
    } else if (performance.now() - reviewedMs >= heartbeatMs(context.options)) {
      const { survey, hasChanged } = await reviewPublication(capture);
      if (hasChanged || surveys.length === 0) surveys.push(survey);
      reviewedMs = performance.now();
    }
  }
}
