// Reads who owns the server's slots and publications, and records a connector's claim.
import { decideOwnership, type Ownership } from "./ownership-rules.ts";
import { type Session, type SessionContext, sqlStateOf } from "./session.ts";
import { sqlIdentifier } from "./table-selection.ts";

export async function readOwnership(session: Session, context: SessionContext): Promise<Ownership> {
  const slots = await session.query<{ name: string; reader: string | null }>(
    `SELECT slot_name AS name, application_name AS reader FROM pg_replication_slots
     LEFT JOIN pg_stat_activity ON pid = active_pid WHERE database = current_database()`,
  );
  const publications = await session.query<{ name: string; comment: string | null }>(
    "SELECT pubname AS name, obj_description(oid, 'pg_publication') AS comment FROM pg_publication",
  );
  const catalog = {
    slots: new Map(slots.map(({ name, reader }) => [name, reader])),
    publications: new Map(publications.map(({ name, comment }) => [name, comment])),
  };
  return decideOwnership(catalog, context);
}

/** Does nothing if the role does not own the publication, or the server is a standby. */
export async function claimPublication(session: Session, { publication, claim }: Ownership): Promise<void> {
  if (claim === null) return;
  await session
    .query(`COMMENT ON PUBLICATION ${sqlIdentifier(publication)} IS ${session.client.escapeLiteral(claim)}`)
    .catch((error: unknown) => {
      if (!["42501", "25006"].includes(sqlStateOf(error))) throw error;
    });
}
