// core: decides which items of an HTTP server's listing are new.
//
// The offset holds the newest item's fields, for the templates of the next request, and the fingerprints of
// the most recently listed items. An item is new if its fingerprint is unknown. That works in any order, and
// for items that appear late or disappear. Only a listing that is longer than the offset remembers, or an
// offset without fingerprints, needs the order: then whatever precedes the first known item is old.
import type { SourceOffset } from "../../connector.ts";
import { tryParseTimestamp } from "../../data/calendar.ts";
import { jsonFormText } from "../../data/json-form.ts";

export const rememberedMax = 1_000;
export const fingerprintLength = 12;
const distinctPositionsMin = 4;
const seenField = "ottla.seen";
/** The highest timestamp so far, in nanoseconds. It need not be that of the listing's last item. */
const latestField = "ottla.latest";
/** Ends the fingerprints if they cover only a part of the last listing. */
const partialMark = "+";

export type Direction = "ASC" | "DESC";

export interface Item {
  readonly value: unknown;
  /** What `http.response.record.offset.pointer` selects. */
  readonly fields: SourceOffset;
  readonly fingerprint: string;
}

export interface Progress {
  /** Oldest first. */
  readonly fresh: readonly Item[];
  /** Null if it has not changed. */
  readonly offset: SourceOffset | null;
}

export function fieldText(value: unknown): string {
  return typeof value === "string" ? value : jsonFormText(value);
}

/** Nanoseconds since 1970 of an ISO timestamp, an HTTP date or a number of milliseconds; otherwise null. */
export function instantOf(value: unknown): bigint | null {
  const text = fieldText(value);
  const [, whole, fraction = ""] = /^(\d{1,19})(?:\.(\d+))?$/.exec(text) ?? [];
  if (whole !== undefined) return BigInt(whole + fraction.padEnd(6, "0").slice(0, 6));
  const exact = tryParseTimestamp(text);
  if (exact !== null) return exact;
  const ms = Date.parse(text);
  return Number.isNaN(ms) ? null : BigInt(ms) * 1_000_000n;
}

/** Where an item is in time: its timestamp if it has one, or else its first field if that is an integer. */
function positionOf(fields: SourceOffset): bigint | null {
  if (fields.timestamp !== undefined) return instantOf(fields.timestamp);
  const text = fieldText(Object.values(fields)[0]);
  return /^-?\d+$/.test(text) ? BigInt(text) : null;
}

/** Null if the items do not show it. */
export function directionOf(items: readonly Item[]): Direction | null {
  const positions = items.map(({ fields }) => positionOf(fields));
  if (positions.includes(null)) return null;
  const rises = positions.some((position, at) => at > 0 && position! > positions[at - 1]!);
  const falls = positions.some((position, at) => at > 0 && position! < positions[at - 1]!);
  return rises === falls ? null : rises ? "ASC" : "DESC";
}

/**
 * The direction of a whole listing, or null if this page is inconclusive. One updated item before
 * others with equal timestamps looks newest-first, which would end each poll before the new items.
 */
export function directionFromPage(items: readonly Item[]): Direction | null {
  const direction = directionOf(items);
  const distinct = new Set(items.map(({ fields }) => positionOf(fields))).size;
  return direction === "DESC" && distinct < Math.min(items.length, distinctPositionsMin) ? null : direction;
}

export class SeenItems {
  /** The fields of the newest item so far. */
  readonly newest: SourceOffset;
  /** Least recently listed first. Null for an offset that was written by hand or by another connector. */
  readonly #fingerprints: ReadonlySet<string> | null;
  /** The fingerprints cover all of the last listing. */
  readonly #isComplete: boolean;
  readonly #latest: bigint | null;

  constructor(offset: SourceOffset) {
    const { [seenField]: seen, [latestField]: latest, ...newest } = offset;
    this.#latest = /^-?\d+$/.test(String(latest)) ? BigInt(String(latest)) : null;
    this.newest = newest;
    const pattern = new RegExp(`.{${fingerprintLength}}`, "g");
    this.#fingerprints = typeof seen === "string" ? new Set(seen.match(pattern)) : null;
    this.#isComplete = typeof seen === "string" && !seen.endsWith(partialMark);
  }

  get isEmpty(): boolean {
    return Object.keys(this.newest).length === 0;
  }

  has({ fields, fingerprint }: Item): boolean {
    if (this.#fingerprints !== null) return this.#fingerprints.has(fingerprint);
    return Object.entries(fields).every(([name, value]) => {
      const stored = this.newest[name];
      const instant = name === "timestamp" ? instantOf(value) : null;
      return fieldText(value) === fieldText(stored) || (instant !== null && instant === instantOf(stored));
    });
  }

  /** Negative if the item is older than the newest so far, positive if it is newer, and otherwise zero. */
  compare({ fields }: Item): number {
    const stored = Object.fromEntries(Object.keys(fields).map((name) => [name, this.newest[name]]));
    const position = positionOf(fields);
    const newest = positionOf(stored);
    return position === null || newest === null ? 0 : Math.sign(Number(position - newest));
  }

  /** `items` is the listing as the server returned it. */
  advance(items: readonly Item[], direction: Direction | null): Progress {
    const ordered = direction === "DESC" ? items.toReversed() : items;
    const isRemembered = this.#isComplete && items.length <= rememberedMax;
    const candidates = isRemembered ? ordered : this.#withoutForgotten(ordered);
    const isCandidate = new Set(candidates);
    const fresh = ordered.filter((item) => (isCandidate.has(item) || this.#isLater(item)) && !this.has(item));
    if (fresh.length === 0 && (items.length === 0 || this.#fingerprints !== null))
      return { fresh, offset: null };
    const listed = new Set(ordered.map(({ fingerprint }) => fingerprint));
    const unlisted = [...(this.#fingerprints ?? [])].filter((fingerprint) => !listed.has(fingerprint));
    const seen = [...unlisted, ...listed].slice(-rememberedMax).join("");
    const mark = listed.size > rememberedMax ? partialMark : "";
    const latest = this.#latestWith(ordered);
    const memory = {
      [seenField]: seen + mark,
      ...(latest === null ? {} : { [latestField]: String(latest) }),
    };
    return { fresh, offset: { ...ordered.at(-1)!.fields, ...memory } };
  }

  /** Such an item has been added or updated, wherever it is listed. */
  #isLater({ fields }: Item): boolean {
    const instant = instantOf(fields.timestamp);
    return instant !== null && this.#latest !== null && instant > this.#latest;
  }

  #latestWith(items: readonly Item[]): bigint | null {
    let latest = this.#latest;
    for (const { fields } of items) {
      const instant = instantOf(fields.timestamp);
      if (instant !== null && (latest === null || instant > latest)) latest = instant;
    }
    return latest;
  }

  #withoutForgotten(ordered: readonly Item[]): readonly Item[] {
    const first = ordered.findIndex((item) => this.has(item));
    if (first >= 0) return ordered.slice(first);
    return directionOf(ordered) === "ASC" ? ordered.filter((item) => this.compare(item) >= 0) : ordered;
  }
}
