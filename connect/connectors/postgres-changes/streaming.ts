// adapter: streams the slot's transactions as change events, each with the offset that follows it.
import type { SourceContext, SourceOffset, SourceRecord } from "../../connector.ts";
import { retriable } from "../../errors.ts";
import { Backfill } from "./backfill.ts";
import type { Capture } from "./capture.ts";
import type { Origin } from "./change-events.ts";
import { type ChangeOptions, heartbeatMs } from "./change-options.ts";
import { type Position, readOffset, StreamProgress } from "./offsets.ts";
import type { Message, Relation } from "./pgoutput.ts";
import { reviewPublication } from "./publication.ts";
import { ReplicationStream } from "./replication-stream.ts";
import { Session } from "./session.ts";
import { isAhead, readSlot } from "./slot.ts";
import type { TableFormat } from "./table-format.ts";
import { fullName } from "./table-selection.ts";

class ChangeReader {
  readonly #capture: Capture;
  readonly #progress: StreamProgress;
  readonly #backfill: Backfill;
  readonly #relations = new Map<number, Relation>();
  /** Null for a table that is not captured. */
  readonly #formats = new Map<number, TableFormat | null>();

  constructor(capture: Capture, progress: StreamProgress, backfill: Backfill) {
    this.#capture = capture;
    this.#progress = progress;
    this.#backfill = backfill;
  }

  get #offset(): SourceOffset {
    return { ...this.#progress.offset, ...this.#backfill.fields };
  }

  #addBackfill(records: SourceRecord[], nextXid: number | null): void {
    const events = this.#backfill.take(this.#progress.lsn, nextXid);
    if (events === null) return;
    for (const event of events) records.push(event);
    records.push({ offset: this.#offset });
  }

  /** Appends to `records`, so that the caller keeps those before a failure. */
  async read(messages: readonly Message[], records: SourceRecord[]): Promise<void> {
    const progress = this.#progress;
    for (const message of messages) {
      if (message.tag === "begin") {
        this.#addBackfill(records, message.xid);
        progress.begin(message);
      } else if (message.tag === "relation") {
        this.#relations.set(message.relation.oid, message.relation);
        this.#formats.delete(message.relation.oid);
      } else if (message.tag === "commit") {
        progress.commit(message.endLsn);
        records.push({ offset: this.#offset });
      } else if (message.tag === "keepalive") {
        // This is what releases WAL while the captured tables are idle.
        if (progress.keepalive(message.lsn)) records.push({ offset: this.#offset });
      } else if (progress.change(message.lsn, message.tag === "truncate")) {
        let events: SourceRecord[];
        if (message.tag === "truncate") events = await this.#truncates(message.oids, message.lsn);
        else {
          const known = this.#formats.get(message.oid);
          const format = known === undefined ? await this.#formatOf(message.oid) : known;
          events = format ? this.#capture.events.change(format, message, this.#origin(message.lsn)) : [];
        }
        const last = events.pop();
        if (last !== undefined) records.push(...events, { ...last, offset: this.#offset });
      }
    }
    if (!progress.isInTransaction) this.#addBackfill(records, null);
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
    const { events, warn } = this.#capture;
    const byTable = new Map<string, TableFormat>();
    for (const oid of oids) {
      const format = await this.#formatOf(oid);
      if (format !== null) byTable.set(fullName(format.target), format);
    }
    return [...byTable].flatMap(([name, format]) => {
      if (events.skipsTruncates) warn(`${name} was truncated. Set skipped.operations=none to capture that.`);
      else if (this.#capture.coversTarget(format, oids)) return events.truncate(format, this.#origin(lsn));
      else warn(`A partition of ${name} was truncated, which no event can express.`);
      return [];
    });
  }
}

/** Runs until the connection ends. */
export async function* streamChanges(
  context: SourceContext<ChangeOptions>,
  capture: Capture,
  position: Position,
): AsyncGenerator<readonly SourceRecord[]> {
  await using session = await Session.open(context, "replication");
  using stream = new ReplicationStream(session, context);
  await stream.start(position.lsn);
  // The server would silently start at the slot's position. Only now can nobody else move the slot.
  const slot = await readSlot(capture);
  if (slot === null || isAhead(slot, position.lsn))
    throw retriable("the slot has moved since it was checked");
  context.onStored((offset) => stream.confirm(readOffset(offset).position?.lsn ?? 0n));
  const progress = new StreamProgress(position, slot.walEnd);
  const backfill = new Backfill(capture, context);
  const reader = new ChangeReader(capture, progress, backfill);
  let reviewedMs = performance.now();
  for (;;) {
    if (!progress.isResuming && (await backfill.readAhead())) stream.ping();
    const messages = await stream.next();
    const records: SourceRecord[] = [];
    const failure = await reader.read(messages, records).catch((error: unknown) => ({ error }));
    if (records.length > 0) yield records;
    if (failure) throw failure.error;
    if (performance.now() - reviewedMs >= heartbeatMs(context.options)) {
      await reviewPublication(capture);
      reviewedMs = performance.now();
    }
  }
}
