// Prepares the slot for the promotion of a standby, and finds out whether a promotion has lost changes.
//
// A standby that was behind reuses the LSNs that it never received. Streaming from the stored offset would
// then skip new changes, and consumers would keep changes that the database no longer has.
import { ConfigError } from "../../errors.ts";
import type { Capture } from "./capture.ts";
import type { Position } from "./offsets.ts";
import { parseLsn } from "./pgoutput.ts";
import { Session, type SessionContext } from "./session.ts";

type Slot = { readonly confirmed: bigint; readonly hasFailover: boolean };

async function enableFailover(capture: Capture, replication: Session, slot: Slot | null): Promise<void> {
  const { server, session, ownership, warn } = capture;
  if (server.major < 17 || server.isStandby) {
    const found = server.isStandby ? "a standby" : `version ${server.major}`;
    throw new ConfigError(
      `slot.failover needs a primary of version 17 or later, not ${found}`,
      "slot.failover",
    );
  }
  if (slot?.hasFailover === false)
    await replication.query(`ALTER_REPLICATION_SLOT "${ownership.slot}" (FAILOVER true)`);
  const [unset] = await session.query("SELECT WHERE current_setting('synchronized_standby_slots') = ''");
  if (unset !== undefined)
    warn("Set synchronized_standby_slots on the server, or the connector can get ahead of the standbys.");
}

/** Sets `capture.timeline`, and returns where to continue on this server. */
export async function followServer(
  context: SessionContext,
  capture: Capture,
  position: Position | null,
  slot: Slot | null,
): Promise<Position | null> {
  await using replication = await Session.open(context, "replication");
  if (context.options["slot.failover"]) await enableFailover(capture, replication, slot);
  const [system] = await replication.tuples("IDENTIFY_SYSTEM");
  const timeline = Number(system![1]);
  const stored = Number(context.offset?.timeline ?? timeline);
  capture.timeline = timeline;
  if (position === null || slot === null || stored >= timeline) return position;
  const [history] = await replication.tuples(`TIMELINE_HISTORY ${timeline}`);
  const fork = new RegExp(`^${stored}\\t(\\S+)`, "m").exec(history![1]!)?.[1];
  if (fork === undefined) return position;
  const lsn = parseLsn(fork);
  const { partial } = position;
  const commitLsn = partial !== null && "commitLsn" in partial ? partial.commitLsn : null;
  // A slot past the fork was read on the new timeline. Offsets can be a few bytes past the last record.
  if (slot.confirmed > lsn || (position.lsn <= lsn + 7n && (commitLsn ?? 0n) < lsn)) return position;
  capture.known.noteAllStale("The promoted standby lacks changes that have already been emitted");
  return { lsn: position.lsn < lsn ? position.lsn : lsn, partial: null };
}
