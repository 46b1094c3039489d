// Which slot and publication belong to a connector.
//
// Reading a slot discards its changes, so no two connectors may share one. The default names are derived from
// the connector's name. A slot cannot carry a note, so its reader is named in the publication's comment.
import { createHash } from "node:crypto";
import { ConfigError } from "../../errors.ts";
import { readOffset } from "./offsets.ts";
import { applicationName, type Session, type SessionContext, sqlStateOf } from "./session.ts";
import { sqlIdentifier } from "./table-selection.ts";

/** The defaults of Debezium, and of connectors whose offset names no slot. */
const shared = { slot: "debezium", publication: "dbz_publication" };

/** Starts the comment of a publication that a connector has created. */
export const createdComment = "Created by Ottla. ";

export interface Ownership {
  readonly slot: string;
  readonly publication: string;
  /** For the tables without a replica identity, if the connector maintains the publication. */
  readonly insertsPublication: string | null;
  /** The slot that Debezium and release 0.3 use by default, if it exists and has no known reader. */
  readonly unreadSlot: string | null;
  /** Whether the connector adds the captured tables to the publication. */
  readonly isMaintained: boolean;
  /** Whether the publication is named after the slot, so that no other reader needs its tables. */
  readonly isPrivate: boolean;
  /** Why the slot may be another connector's. */
  readonly conflict: ConfigError | null;
  /** The comment that the publication lacks. Null if it has one that must stay. */
  readonly claim: string | null;
}

export async function readOwnership(
  session: Session,
  { options, connector = "", offset = {} }: SessionContext,
): Promise<Ownership> {
  const slots = await session.query<{ name: string; reader: string | null }>(
    `SELECT slot_name AS name, application_name AS reader FROM pg_replication_slots
     LEFT JOIN pg_stat_activity ON pid = active_pid WHERE database = current_database()`,
  );
  const publications = await session.query<{ name: string; comment: string | null }>(
    "SELECT pubname AS name, obj_description(oid, 'pg_publication') AS comment FROM pg_publication",
  );
  const slotNamed = (name: string) => slots.find((each) => each.name === name);
  const publicationNamed = (name: string) => publications.find((each) => each.name === name);
  const claims = publications.flatMap(({ name, comment }) => {
    const [, slot, reader] =
      /^(?:Created by Ottla\. )?Read through the slot (\w+) by (.*)$/s.exec(comment ?? "") ?? [];
    return slot === undefined ? [] : [{ publication: name, slot, reader: reader! }];
  });
  const me = `the connector ${connector} with topic.prefix=${options["topic.prefix"]}`;
  const claimsOn = (slot: string) => claims.filter((each) => each.slot === slot && slotNamed(slot));
  const isMine = (slot: string): boolean => claimsOn(slot).some(({ reader }) => reader === me);
  const stored = readOffset(offset);
  const hasUsedSlot = stored.position !== null || stored.mayTrailSlot;
  const hash = createHash("sha256").update(`${options["database.dbname"]}/${connector}`).digest("hex");
  const own = `ottla_${connector.toLowerCase().replace(/\W/g, "_").slice(0, 36)}_${hash.slice(0, 10)}`;
  const usesShared = !slotNamed(own) && (hasUsedSlot || isMine(shared.slot));
  const slot = options["slot.name"] ?? String(offset.slot ?? (usesShared ? shared.slot : own));

  const otherOn = (publication: string): string | null =>
    claims.find((each) => each.publication === publication && each.slot !== slot && slotNamed(each.slot))
      ?.reader ?? null;
  const ownPublication = (slot.startsWith("ottla_") ? slot : `ottla_${slot}`).slice(0, 63);
  // A slot cannot read changes that are older than its publication.
  const prefersShared =
    (options["publication.autocreate.mode"] ?? "filtered") !== "filtered" ||
    (publicationNamed(shared.publication) && (slotNamed(slot) || otherOn(shared.publication) === null));
  const publication =
    options["publication.name"] ??
    (prefersShared && !publicationNamed(ownPublication) ? shared.publication : ownPublication);

  const markOf = (name: string): string =>
    !publicationNamed(name) || publicationNamed(name)!.comment?.startsWith(createdComment)
      ? createdComment
      : "";

  const conflictOf = (): string | null => {
    const [claim] = claimsOn(slot);
    if (claim !== undefined && !isMine(slot)) {
      const rest = markOf(claim.publication) ? `'${createdComment}'` : "NULL";
      const release = `COMMENT ON PUBLICATION ${sqlIdentifier(claim.publication)} IS ${rest}`;
      const remedy = `choose another slot.name or, if that connector is gone for good, run: ${release}`;
      return `the slot ${slot} belongs to ${claim.reader}; ${remedy}`;
    }
    const reader = slotNamed(slot)?.reader ?? null;
    if (reader !== null && reader !== applicationName({ options, connector })) {
      return `the slot ${slot} is in use by ${reader || "another program"}; choose another slot.name`;
    }
    return null;
  };
  const isUnclaimed = slotNamed(shared.slot)?.reader === null && claimsOn(shared.slot).length === 0;
  const conflict = hasUsedSlot ? null : conflictOf();
  const otherReader = otherOn(publication);
  const comment = publicationNamed(publication)?.comment ?? null;
  const claim = `${markOf(publication)}Read through the slot ${slot} by ${me}`;
  const isFree =
    [null, createdComment].includes(comment) ||
    (claims.some((each) => each.publication === publication) && !otherReader);
  const mode = options["publication.autocreate.mode"];
  const isPrivate = options["publication.name"] === null && publication === ownPublication;
  const isMaintained = mode === "filtered" || (mode === null && (isPrivate || markOf(publication) !== ""));
  // PostgreSQL cuts names at 63 bytes.
  const tag = createHash("sha256").update(publication).digest("hex").slice(0, 6);
  const stem = Buffer.byteLength(publication) <= 55 ? publication : `ottla_${tag}`;
  return {
    slot,
    publication,
    insertsPublication: isMaintained ? `${stem}_inserts` : null,
    unreadSlot: isUnclaimed && options["slot.name"] === null && slot !== shared.slot ? shared.slot : null,
    isMaintained,
    isPrivate,
    conflict: conflict === null ? null : new ConfigError(conflict, "slot.name"),
    claim: isFree && comment !== claim ? claim : null,
  };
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
