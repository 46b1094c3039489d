// The schema that somebody is writing. The tab keeps it through a reload or a visit to another page.
import { useState } from "react";
import type { Draft, SchemaVersion } from "../../server/schemas/registering.ts";
import { readable } from "./schema-text.tsx";

export interface ReferenceFields {
  readonly name: string;
  readonly subject: string;
  /** Empty for the latest. */
  readonly version: string;
}

export interface DraftFields {
  readonly subject: string;
  readonly type: Draft["type"];
  readonly text: string;
  readonly references: readonly ReferenceFields[];
  /** The version that it started from. Null for a new subject. */
  readonly base: number | null;
}

export function fieldsFrom(latest: SchemaVersion | null): DraftFields {
  if (latest === null) return { subject: "", type: "AVRO", text: "", references: [], base: null };
  const references = latest.references.map((one) => ({ ...one, version: String(one.version) }));
  const { subject, type, version } = latest;
  return { subject, type, text: readable(latest), references, base: version };
}

export function draftOf({ subject, type, text, references }: DraftFields): Draft {
  const numbered = references.map((one) => ({ ...one, version: one.version === "" ? -1 : +one.version }));
  return { subject, type, text, references: numbered };
}

/** Storage can be forbidden or full. The draft then lasts only while the page is open. */
function stored<T>(use: (storage: Storage) => T): T | null {
  try {
    return use(sessionStorage);
  } catch {
    return null;
  }
}

/** Null while nothing has been typed. Setting null discards the draft. */
export function useDraft(name: string): [DraftFields | null, (fields: DraftFields | null) => void] {
  const key = `ottla-schema-draft ${location.pathname} ${name}`;
  const [fields, setFields] = useState<DraftFields | null>(() =>
    stored((storage) => JSON.parse(storage.getItem(key) ?? "null")),
  );
  const change = (next: DraftFields | null): void => {
    setFields(next);
    stored((storage) => {
      storage.removeItem(key);
      if (next !== null) storage.setItem(key, JSON.stringify(next));
    });
  };
  return [fields, change];
}
