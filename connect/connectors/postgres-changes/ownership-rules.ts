// Which slot and publication belong to a connector. These are pure functions of the server's catalog.
//
// Reading a slot discards its changes, so no two connectors may share one. The default names are derived from
// the connector's name. A slot cannot carry a note, so its reader is named in the publication's comment.
import { createHash } from "node:crypto";
import { ConfigError } from "../../errors.ts";
import { readOffset } from "./offsets.ts";
import { applicationName, type SessionContext } from "./session.ts";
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

export interface Catalog {
  /** The database's slots, each with the application_name of its reader, or null if it is idle. */
  readonly slots: ReadonlyMap<string, string | null>;
  /** The publications, each with its comment. */
  readonly publications: ReadonlyMap<string, string | null>;
}

/** A publication's comment that names the reader of a slot. */
interface Claim {
  readonly publication: string;
  readonly slot: string;
  readonly reader: string;
}

interface Facts extends Catalog {
  readonly options: SessionContext["options"];
  readonly connector: string;
  /** How a claim names this connector. */
  readonly me: string;
  /** The claims whose slots still exist. */
  readonly claims: readonly Claim[];
  /** Whether the stored offset shows that the connector has read from a slot. */
  readonly hasUsedSlot: boolean;
}

const claimPattern = /^(?:Created by Ottla\. )?Read through the slot (\w+) by (.*)$/s;

export function decideOwnership(
  catalog: Catalog,
  { options, connector = "", offset = {} }: SessionContext,
): Ownership {
  const stored = readOffset(offset);
  const facts: Facts = {
    ...catalog,
    options,
    connector,
    me: `the connector ${connector} with topic.prefix=${options["topic.prefix"]}`,
    claims: claimsIn(catalog),
    hasUsedSlot: stored.position !== null || stored.mayTrailSlot,
  };
  const slot = options["slot.name"] ?? String(offset.slot ?? defaultSlot(facts));
  const publication = options["publication.name"] ?? defaultPublication(facts, slot);
  const mode = options["publication.autocreate.mode"];
  const isPrivate = options["publication.name"] === null && publication === publicationFor(slot);
  const isMaintained = mode === "filtered" || (mode === null && (isPrivate || isByOttla(facts, publication)));
  // PostgreSQL cuts names at 63 bytes.
  const stem = Buffer.byteLength(publication) <= 55 ? publication : `ottla_${hashOf(publication, 6)}`;
  const isUnread = facts.slots.get(shared.slot) === null && claimOn(facts, shared.slot) === undefined;
  const conflict = conflictOver(facts, slot);
  return {
    slot,
    publication,
    insertsPublication: isMaintained ? `${stem}_inserts` : null,
    unreadSlot: isUnread && options["slot.name"] === null && slot !== shared.slot ? shared.slot : null,
    isMaintained,
    isPrivate,
    conflict: conflict === null ? null : new ConfigError(conflict, "slot.name"),
    claim: missingClaim(facts, slot, publication),
  };
}

// Each of the next four functions is a table, in which the first row that applies decides.

function defaultSlot(facts: Facts): string {
  const { connector, options } = facts;
  const hash = hashOf(`${options["database.dbname"]}/${connector}`, 10);
  const own = `ottla_${connector.toLowerCase().replace(/\W/g, "_").slice(0, 36)}_${hash}`;
  if (facts.slots.has(own)) return own;
  if (facts.hasUsedSlot || claimOn(facts, shared.slot)?.reader === facts.me) return shared.slot;
  return own;
}

function defaultPublication(facts: Facts, slot: string): string {
  const own = publicationFor(slot);
  if (facts.publications.has(own)) return own;
  if ((facts.options["publication.autocreate.mode"] ?? "filtered") !== "filtered") return shared.publication;
  if (!facts.publications.has(shared.publication)) return own;
  // A slot cannot read changes that are older than its publication.
  if (facts.slots.has(slot)) return shared.publication;
  if (otherReader(facts, slot, shared.publication) !== undefined) return own;
  return shared.publication;
}

function conflictOver(facts: Facts, slot: string): string | null {
  const claim = claimOn(facts, slot);
  const reader = facts.slots.get(slot) ?? null;
  if (facts.hasUsedSlot) return null;
  if (claim !== undefined && claim.reader !== facts.me) {
    const rest = isByOttla(facts, claim.publication) ? `'${createdComment}'` : "NULL";
    const release = `COMMENT ON PUBLICATION ${sqlIdentifier(claim.publication)} IS ${rest}`;
    const remedy = `choose another slot.name or, if that connector is gone for good, run: ${release}`;
    return `the slot ${slot} belongs to ${claim.reader}; ${remedy}`;
  }
  if (reader === null || reader === applicationName(facts)) return null;
  return `the slot ${slot} is in use by ${reader || "another program"}; choose another slot.name`;
}

function missingClaim(facts: Facts, slot: string, publication: string): string | null {
  const comment = facts.publications.get(publication) ?? null;
  const mark = isByOttla(facts, publication) ? createdComment : "";
  const claim = `${mark}Read through the slot ${slot} by ${facts.me}`;
  if (comment === claim) return null;
  if (comment === null || comment === createdComment) return claim;
  // A user's own comment is never replaced.
  if (!claimPattern.test(comment)) return null;
  if (otherReader(facts, slot, publication)) return null;
  return claim;
}

function claimsIn({ slots, publications }: Catalog): Claim[] {
  return [...publications].flatMap(([publication, comment]) => {
    const [, slot, reader] = claimPattern.exec(comment ?? "") ?? [];
    return slot !== undefined && slots.has(slot) ? [{ publication, slot, reader: reader! }] : [];
  });
}

/** If several publications claim the slot, this connector's claim counts. */
function claimOn({ claims, me }: Facts, slot: string): Claim | undefined {
  const all = claims.filter((claim) => claim.slot === slot);
  return all.find(({ reader }) => reader === me) ?? all[0];
}

/** Who reads the publication through another slot. */
const otherReader = ({ claims }: Facts, slot: string, publication: string): string | undefined =>
  claims.find((claim) => claim.publication === publication && claim.slot !== slot)?.reader;

/** Whether a connector has created the publication, or has yet to. */
const isByOttla = ({ publications }: Catalog, name: string): boolean =>
  !publications.has(name) || publications.get(name)?.startsWith(createdComment) === true;

const publicationFor = (slot: string): string =>
  (slot.startsWith("ottla_") ? slot : `ottla_${slot}`).slice(0, 63);

const hashOf = (text: string, length: number): string =>
  createHash("sha256").update(text).digest("hex").slice(0, length);
