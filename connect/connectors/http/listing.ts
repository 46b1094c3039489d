// Decides which items of an HTTP server's listing are new.
//
// The offset holds the newest item's fields, for the templates of the next request, and the fingerprints of
// the most recently listed items. An item is new if its fingerprint is unknown. That works in any order, and
// for items that appear late or disappear. Only a listing that is longer than the offset remembers, or an
// offset without fingerprints, needs the order: then whatever precedes the first known item is old, unless
// its timestamp is above the floor. All items above the floor are remembered, wherever they are listed.
import type { SourceOffset } from "../../connector.ts";
import type { Flags } from "../../flags.ts";
import { fieldText, type Timestamps, timeStepsMs, unitOption } from "./timestamps.ts";

export const rememberedMax = 1_000;
export const fingerprintLength = 12;
/** Keeps the offset well below the size of a record. */
const recentMax = 40_000;
const futureFlag = "future-timestamps:listing";
const directionOption = "http.response.list.order.direction";
const seenField = "ottla.seen";
/** No forgotten item has a later timestamp. */
const floorField = "ottla.latest";
/** The fingerprints of the other items above the floor. */
const recentField = "ottla.recent";
/** How many items of a listing in unknown order are not among the most recently listed. */
const forgottenField = "ottla.forgotten";
/** The fingerprint and content of each item that could still change within its timestamp. */
const openField = "ottla.open";
/** How long a change may take to appear in the listing. */
const lagMs = 2_000;
/** Ends the fingerprints if they cover only a part of the last listing. */
const partialMark = "+";

export type Direction = "ASC" | "DESC";

export interface Item {
  readonly value: unknown;
  /** What `http.response.record.offset.pointer` selects. */
  readonly fields: SourceOffset;
  readonly fingerprint: string;
  /** A digest of the value, as long as a fingerprint. */
  readonly content: () => string;
  readonly position: bigint | null;
  /** The record's timestamp. */
  readonly ms: number | null;
  /** False if the next request cannot be built from its fields. */
  readonly canResume: boolean;
}

export interface Progress {
  /** Oldest first. */
  readonly fresh: readonly Item[];
  /** Null if it has not changed. */
  readonly offset: SourceOffset | null;
}

/** Where an item is in time: its timestamp if it has one, or else its first field if that is an integer. */
export function positionOf(fields: SourceOffset, timestamps: Timestamps): bigint | null {
  if (fields.timestamp !== undefined) return timestamps.position(fields.timestamp);
  const text = fieldText(Object.values(fields)[0]);
  return /^-?\d+$/.test(text) ? BigInt(text) : null;
}

/** Null if the items are not sorted, or have fewer than `distinctMin` positions. */
export function directionOf(items: readonly Item[], distinctMin = 2): Direction | null {
  const positions = items.map(({ position }) => position);
  if (positions.includes(null) || new Set(positions).size < distinctMin) return null;
  const rises = positions.some((position, at) => at > 0 && position! > positions[at - 1]!);
  const falls = positions.some((position, at) => at > 0 && position! < positions[at - 1]!);
  return rises === falls ? null : rises ? "ASC" : "DESC";
}

const fingerprintsIn = (text: unknown): Set<string> =>
  new Set(String(text ?? "").match(new RegExp(`.{${fingerprintLength}}`, "g")));

/** The state of one poll: which items have been seen, and the newest of them. */
export class SeenItems {
  /** The fields of the newest item so far. */
  newest: SourceOffset;
  /** The server's time when the poll began. An item can still appear with any timestamp after it. */
  startMs = Number.POSITIVE_INFINITY;
  readonly #timestamps: Timestamps;
  readonly #flags: Flags;
  /** Least recently listed first. Null for an offset that was written by hand or by another connector. */
  #fingerprints: ReadonlySet<string> | null;
  /** The fingerprints cover all of the last listing. */
  #isComplete: boolean;
  #floor: bigint | null;
  readonly #recent: ReadonlySet<string>;
  readonly #forgotten: unknown;
  readonly #open: string;
  /** The items above the floor in the earlier pieces of this poll. Null before the first piece. */
  #above: readonly Item[] | null = null;

  constructor(offset: SourceOffset, timestamps: Timestamps, flags: Flags) {
    const { [seenField]: seen, [floorField]: floor } = offset;
    this.newest = Object.fromEntries(Object.entries(offset).filter(([name]) => !name.startsWith("ottla.")));
    this.#timestamps = timestamps;
    this.#flags = flags;
    this.#fingerprints = typeof seen === "string" ? fingerprintsIn(seen) : null;
    this.#isComplete = typeof seen === "string" && !seen.endsWith(partialMark);
    this.#floor = /^-?\d+$/.test(String(floor)) ? BigInt(String(floor)) : null;
    this.#recent = fingerprintsIn(offset[recentField]);
    this.#forgotten = offset[forgottenField];
    this.#open = String(offset[openField] ?? "");
  }

  get isEmpty(): boolean {
    return this.#fingerprints === null && Object.keys(this.newest).length === 0;
  }

  /** Whether the item has changed again within its timestamp. */
  hasChanged({ fingerprint, content }: Item): boolean {
    return this.#open.includes(fingerprint) && !this.#open.includes(fingerprint + content());
  }

  /** Whether the item is among the most recently listed. */
  has(item: Item): boolean {
    if (this.#fingerprints !== null)
      return this.#fingerprints.has(item.fingerprint) && !this.hasChanged(item);
    return Object.entries(item.fields).every(
      ([name, value]) =>
        fieldText(value) === fieldText(this.newest[name]) ||
        (name === "timestamp" && this.distance(item) === 0n),
    );
  }

  /** How far the item's position is after that of the newest so far. */
  distance({ fields, position }: Item): bigint | null {
    const stored = Object.fromEntries(Object.keys(fields).map((name) => [name, this.newest[name] ?? null]));
    const newest = positionOf(stored, this.#timestamps);
    return position === null || newest === null ? null : position - newest;
  }

  isOld(item: Item): boolean {
    return this.has(item) || (this.distance(item) ?? 0n) < 0n;
  }

  isPast({ ms }: Item): boolean {
    return ms === null || ms <= this.startMs || this.#flags.ids.has(futureFlag);
  }

  /** `items` is the listing in the server's order. `filtersByTime`: the request contains the timestamp. */
  advance(items: readonly Item[], direction: Direction | null, filtersByTime: boolean): Progress {
    if (items.length === 0) return { fresh: [], offset: null };
    if ([...(this.#above ?? []), ...items].filter((item) => !this.isPast(item)).length > recentMax) {
      const problem = `Over ${recentMax} items are dated ahead, so new ones may be missed.`;
      this.#flags.raise({ id: futureFlag, problem, set: [unitOption, "none"] });
    }
    const ordered = direction === "DESC" ? items.toReversed() : items;
    const fresh = this.#freshIn(ordered, direction);
    const last = ordered.at(-1)!.fields;
    const past = ordered.findLast((item) => item.canResume && this.isPast(item))?.fields ?? this.newest;
    const newest = filtersByTime || past === last ? past : { ...last, timestamp: past.timestamp ?? null };
    const forgotten =
      direction === null && items.length > rememberedMax ? items.length - rememberedMax : null;
    const isSame = (this.#forgotten ?? null) === forgotten && !(filtersByTime && this.#isAhead(ordered));
    if (fresh.length === 0 && this.#fingerprints !== null && isSame) return { fresh, offset: null };
    const listed = new Set(ordered.map(({ fingerprint }) => fingerprint));
    const unlisted = [...(this.#fingerprints ?? [])].filter((fingerprint) => !listed.has(fingerprint));
    this.#fingerprints = new Set([...unlisted, ...listed].slice(-rememberedMax));
    this.#isComplete = listed.size <= rememberedMax;
    this.newest = newest;
    const above = this.#moveFloor(ordered);
    const recent = above.filter((item) => !this.#fingerprints!.has(item.fingerprint));
    const open = above.filter((item) => this.#isOpen(item)).slice(-rememberedMax);
    const memory = {
      [seenField]: [...this.#fingerprints].join("") + (this.#isComplete ? "" : partialMark),
      ...(this.#floor === null ? {} : { [floorField]: String(this.#floor) }),
      ...(recent.length === 0 ? {} : { [recentField]: recent.map((item) => item.fingerprint).join("") }),
      ...(open.length === 0 ? {} : { [openField]: open.map((it) => it.fingerprint + it.content()).join("") }),
      ...(forgotten === null ? {} : { [forgottenField]: forgotten }),
    };
    return { fresh, offset: { ...newest, ...memory } };
  }

  /** Older items are not compared, because fields such as an age differ in every response. */
  #isOpen({ ms }: Item): boolean {
    return ms !== null && Math.abs(this.startMs - ms) < timeStepsMs.findLast((it) => ms % it === 0)! + lagMs;
  }

  /** Whether an item that was dated in the future, and so did not advance the offset, is past by now. */
  #isAhead(ordered: readonly Item[]): boolean {
    const past = ordered.findLast((item) => item.canResume && this.isPast(item));
    return past !== undefined && (this.distance(past) ?? 1n) > 0n;
  }

  #freshIn(ordered: readonly Item[], direction: Direction | null): Item[] {
    const first = ordered.findIndex((item) => this.has(item));
    const isRemembered = this.#above !== null || (this.#isComplete && ordered.length <= rememberedMax);
    const isSorted = directionOf(ordered) === "ASC";
    const isForgotten = (item: Item, at: number): boolean =>
      !isRemembered && (first >= 0 ? at < first : isSorted && this.isOld(item));
    const isAbove = ({ fields, position }: Item): boolean =>
      fields.timestamp !== undefined && position !== null && position > (this.#floor ?? position);
    const unknown = (item: Item): boolean =>
      this.hasChanged(item) || !(this.has(item) || this.#recent.has(item.fingerprint));
    const skipped = new Set(ordered.filter((item, at) => isForgotten(item, at) && !isAbove(item)));
    const skippedMax = this.#isComplete && this.#fingerprints!.size < rememberedMax ? 0 : this.#forgotten;
    if (direction === null && typeof skippedMax === "number" && skipped.size > skippedMax) {
      const problem =
        "New items do not appear at the end of the long listing, so some are missed. If it is not " +
        "newest-first, request it sorted by time.";
      this.#flags.raise({ id: "unknown-order:listing", problem, set: [directionOption, "DESC"] });
    }
    return ordered.filter((item) => unknown(item) && !skipped.has(item));
  }

  /** Returns the items above the new floor: the latest 1,000, and all that are dated after the poll began. */
  #moveFloor(items: readonly Item[]): readonly Item[] {
    const dated = [...(this.#above ?? []), ...items].filter(
      ({ fields, position }) => fields.timestamp !== undefined && position !== null,
    );
    const past = dated.filter((item) => this.isPast(item)).map(({ position }) => position!);
    past.sort((a, b) => Number(b - a));
    if (past.length > 0) {
      const floor = past[rememberedMax] ?? past.at(-1)! - 1n;
      const kept = this.#floor !== null && this.#floor > floor ? this.#floor : floor;
      this.#floor = kept > past[0]! ? past[0]! : kept;
    }
    this.#above = dated.filter(({ position }) => this.#floor === null || position! > this.#floor);
    return this.#above;
  }
}
