// The replication slot, and whether it still has every change after the stored offset.
import { ConfigError, retriable } from "../../errors.ts";
import type { Capture } from "./capture.ts";
import { walEnd } from "./catalog.ts";
import { followServer } from "./failover.ts";
import type { Position, StoredState } from "./offsets.ts";
import { lsnText, parseLsn } from "./pgoutput.ts";
import { Session, type SessionContext, type Stalls } from "./session.ts";
import { beginSnapshot } from "./snapshot.ts";
import { repeatWarning } from "./table-flags.ts";

interface Slot {
  /** The server no longer sends transactions that committed before this. */
  readonly confirmed: bigint;
  /** Whether the server has removed WAL that the slot needs. */
  readonly isLost: boolean;
  /** The process that is reading the slot. */
  readonly reader: number | null;
  readonly walEnd: bigint;
  /** Whether standbys keep a copy of it. */
  readonly hasFailover: boolean;
}

interface SlotRow {
  readonly confirmed: string | null;
  readonly status: string | null;
  readonly reader: number | null;
  readonly plugin: string | null;
  readonly database: string | null;
  readonly isHere: boolean | null;
  readonly walEnd: string;
  readonly hasFailover: boolean;
}

/** Throws ConfigError if the slot has been created for something else. */
export async function readSlot({ session, options, ownership }: Capture): Promise<Slot | null> {
  const name = ownership.slot;
  const [row] = await session.query<SlotRow>(
    `SELECT confirmed_flush_lsn AS confirmed, wal_status AS status, active_pid AS reader, plugin, database,
       database = current_database() AS "isHere", ${walEnd} AS "walEnd",
       to_jsonb(s) ->> 'failover' IS NOT DISTINCT FROM 'true' AS "hasFailover"
     FROM pg_replication_slots s WHERE slot_name = $1`,
    [name],
  );
  if (row === undefined) return null;
  if (row.plugin !== options["plugin.name"] || !row.isHere) {
    const use =
      row.plugin === null ? "physical replication" : `${row.plugin} in the database ${row.database}`;
    throw new ConfigError(`the slot ${name} is for ${use}; choose another slot.name`, "slot.name");
  }
  const confirmed = parseLsn(row.confirmed ?? "0/0");
  return { ...row, confirmed, isLost: row.status === "lost", walEnd: parseLsn(row.walEnd) };
}

/** Starts the transaction of a snapshot, if there is one, while the slot's own snapshot is still valid. */
export async function createSlot(
  context: SessionContext & Stalls,
  capture: Capture,
  needsSnapshot: boolean,
): Promise<Position> {
  const name = capture.ownership.slot;
  await using creator = await Session.open(context, "replication");
  const reason = `waiting for the server's open transactions to end before creating the slot ${name}`;
  const plain = needsSnapshot ? "EXPORT_SNAPSHOT" : "NOEXPORT_SNAPSHOT";
  const withFailover = `(SNAPSHOT '${needsSnapshot ? "export" : "nothing"}', FAILOVER true)`;
  const snapshot = context.options["slot.failover"] ? withFailover : plain;
  const timer = setTimeout(() => context.stalled(reason), 1_000);
  try {
    const [row] = await creator.query<{ consistent_point: string; snapshot_name: string }>(
      `CREATE_REPLICATION_SLOT "${name}" LOGICAL ${context.options["plugin.name"]} ${snapshot}`,
    );
    if (needsSnapshot) await beginSnapshot(capture.session, row!.snapshot_name);
    return { lsn: parseLsn(row!.consistent_point), partial: null };
  } finally {
    clearTimeout(timer);
    context.stalled(null);
  }
}

/** Records start at multiples of 8, so a slot that is one byte ahead has not been advanced by anyone else. */
export function isAhead(slot: Slot, lsn: bigint): boolean {
  return slot.confirmed > lsn + 1n;
}

/** Describes why the changes after `lsn` are not all available, or returns null if they are. */
function gapAfter(lsn: bigint, slot: Slot | null): string | null {
  if (slot === null) return "no longer exists";
  if (slot.isLost) return "has been invalidated, probably by max_slot_wal_keep_size";
  const stored = `the stored offset ${lsnText(lsn)}`;
  // Offsets can be a few bytes past the last record.
  if (lsn > slot.walEnd + 7n) {
    return `is on a server whose WAL ends at ${lsnText(slot.walEnd)}, before ${stored}`;
  }
  if (lsn === 0n || !isAhead(slot, lsn)) return null;
  return `is at ${lsnText(slot.confirmed)}, past ${stored} (it was recreated or advanced)`;
}

interface Resumption {
  /** Null if the slot has to be created. */
  readonly position: Position | null;
  /** Whether changes were missed, so that a snapshot has to start from scratch. */
  readonly hasGap: boolean;
}

/** Decides where to stream from. Throws if changes are missing and the configuration does not accept that. */
export async function resumeSlot(
  context: SessionContext,
  capture: Capture,
  stored: StoredState,
): Promise<Resumption> {
  const { options, session, warn, ownership, known } = capture;
  if (ownership.conflict !== null) throw ownership.conflict;
  const name = ownership.slot;
  const slot = await readSlot(capture);
  if (slot !== null && slot.reader !== null) {
    throw retriable(
      `the slot ${name} is in use by process ${slot.reader}; each connector needs its own slot.name`,
    );
  }
  const atSlot = slot === null || slot.isLost ? null : { lsn: slot.confirmed, partial: null };
  const position = await followServer(context, capture, stored.position, slot);
  const gap = position === null && !slot?.isLost ? null : gapAfter(position?.lsn ?? 0n, slot);
  const strategy = options["offset.mismatch.strategy"];
  const problem = `the replication slot ${name} ${gap}`;
  if (position !== null && atSlot !== null && (gap === null || atSlot.lsn > position.lsn)) {
    const isExplained = stored.mayTrailSlot && options["snapshot.mode"] !== "when_needed";
    if (gap === null || isExplained || strategy !== "trust_offset") {
      if (gap !== null) warn(`Changes may be missing: ${problem}. Streaming continues from the slot.`);
      return { position: strategy === "trust_slot" ? atSlot : caughtUp(position, atSlot), hasGap: false };
    }
  }
  if (gap === null) return { position: atSlot, hasGap: false };
  const mode = options["snapshot.mode"];
  if (mode !== "when_needed" && mode !== "always") {
    const drop = slot === null ? "" : `drop the slot (SELECT pg_drop_replication_slot('${name}')) and `;
    const message =
      `${problem}, so changes are missing. For a new snapshot, set snapshot.mode=when_needed. To start ` +
      `from scratch, ${drop}reset the connector's offsets. ${repeatWarning}`;
    // The previous task may just have stored a later offset. A restart reads that one.
    throw atSlot === null ? new ConfigError(message, "slot.name") : new Error(message);
  }
  warn(`Taking a new snapshot, because ${problem}.`);
  known.noteAllStale("The replication slot has lost changes, which may have included deletes");
  if (slot?.isLost) await session.query("SELECT pg_drop_replication_slot($1)", [name]);
  return { position: atSlot, hasGap: true };
}

function caughtUp(position: Position, atSlot: Position): Position {
  if (atSlot.lsn <= position.lsn) return position;
  const { partial } = position;
  // "The next transaction" may be one that the slot has passed. Skipping changes of another would lose them.
  const isNamed = partial !== null && ("xid" in partial || partial.commitLsn !== null);
  return { lsn: atSlot.lsn, partial: isNamed ? partial : null };
}
