// The offset of s3-source, which tracks in bounded space which objects of a bucket have been read.
//
// New objects can appear anywhere in a listing, so the offset is based on modification time. Each poll is a
// sweep through the listing that reads all objects older than a horizon, which then becomes the watermark
// `before`. The horizon lags behind the clock, because S3 dates an object by the start of its upload. Younger
// objects are read at once too, and remembered one by one. If that list is full, they wait until the horizon
// passes them. A multipart upload can take longer than the lag, so the keys of unfinished ones are watched.
// Each sweep also counts the objects behind the watermark. If there are more than before, some came too late.

export interface ListedObject {
  readonly key: string;
  readonly etag: string;
  readonly modifiedMs: number;
  /** A short hash of the key. */
  readonly keyId: string;
  /** A short hash of the key and the ETag. */
  readonly id: string;
}

/**
 * For each watched `keyId`, the `id` of the object that was last listed under it, or "" if there was none.
 */
type Watched = Readonly<Record<string, string>>;

export type ObjectOffset = {
  /** All objects modified before this time are read. */
  readonly before?: number;
  /** How many objects were listed with a time before `before`. */
  readonly count?: number;
  /** The topic.regex.list and file.discovery.starting.timestamp that selected those objects. */
  readonly selected?: { readonly routes: readonly string[]; readonly since: number };
  /** The younger objects that are read: their modification times by `id`. */
  readonly recent?: Readonly<Record<string, number>>;
  readonly uploads?: Watched;
  /** An unfinished sweep. `horizon` and `uploads` replace `before` and `uploads` when it ends. */
  readonly sweep?: {
    readonly horizon: number;
    readonly after?: string;
    readonly uploads: Watched;
    /** How many objects were passed over as older than `before`, and how many are older than `horizon`. */
    readonly counts?: readonly [passed: number, settled: number];
  };
  /** An object that counts as read above, but only up to this line. */
  readonly reading?: { readonly key: string; readonly etag: string; readonly lines: number };
  /** Objects up to this key are read unless they are younger. It comes from an offset of the form below. */
  readonly byName?: { readonly key: string; readonly modifiedMs: number };
  /** An offset by name alone: the last object that was read, and how many of its lines. */
  readonly object?: string;
  readonly lines?: number;
};

/** These keep an offset below 100 kB. */
export const recentMax = 1_000;
export const uploadsMax = 1_000;

/**
 * Converts an offset by name. `last` is the object that it names, or null if that is gone. Objects that sort
 * before it but are younger arrived after the source had passed their names, so they are still unread.
 */
export function fromNameOffset(
  key: string,
  lines: number,
  last: Pick<ListedObject, "etag" | "modifiedMs"> | null,
  nowMs: number,
): ObjectOffset {
  const byName = { key, modifiedMs: last?.modifiedMs ?? nowMs };
  return last === null ? { byName } : { byName, reading: { key, etag: last.etag, lines } };
}

/** `pendingKeyIds` are those of the unfinished multipart uploads that started before the horizon. */
export function startSweep(
  offset: ObjectOffset,
  horizonMs: number,
  pendingKeyIds: readonly string[],
): ObjectOffset {
  const uploads = Object.fromEntries(pendingKeyIds.map((keyId) => [keyId, ""]));
  return { ...offset, sweep: { horizon: Math.max(horizonMs, offset.before ?? 0), uploads, counts: [0, 0] } };
}

/** Takes the next object of the listing. If `isUnread`, the returned offset already counts it as read. */
export function visit(
  offset: ObjectOffset,
  { key, keyId, id, modifiedMs }: ListedObject,
  isCounted = true,
): { readonly offset: ObjectOffset; readonly isUnread: boolean } {
  const { before = 0, recent = {}, uploads = {}, byName } = offset;
  const sweep = offset.sweep!;
  const watched = Object.hasOwn(sweep.uploads, keyId) ? { ...sweep.uploads, [keyId]: id } : sweep.uploads;
  const isUploaded = Object.hasOwn(uploads, keyId) && uploads[keyId] !== id;
  const [old, settled] = sweep.counts ?? [0, 0];
  const counts = [
    old + Number(isCounted && !isUploaded && modifiedMs < before),
    settled + Number(isCounted && modifiedMs < sweep.horizon),
  ] as const;
  const passed = {
    ...offset,
    sweep: { ...sweep, after: key, uploads: watched, ...(sweep.counts && { counts }) },
  };
  const remembered = (): ObjectOffset => ({ ...passed, recent: { ...recent, [id]: modifiedMs } });
  if (Object.hasOwn(recent, id)) {
    // It may have been written again with the same content.
    return { offset: recent[id] === modifiedMs ? passed : remembered(), isUnread: false };
  }
  if (byName !== undefined && key <= byName.key && modifiedMs <= byName.modifiedMs) {
    return { offset: passed, isUnread: false };
  }
  if (modifiedMs < before) return { offset: passed, isUnread: isUploaded };
  if (modifiedMs < sweep.horizon) return { offset: passed, isUnread: true };
  const hasRoom = countOf(recent) < recentMax;
  return { offset: hasRoom ? remembered() : passed, isUnread: hasRoom };
}

/** Counting is slow, and a full list stays the same object for the rest of a sweep. */
const sizes = new WeakMap<object, number>();

function countOf(recent: object): number {
  if (!sizes.has(recent)) sizes.set(recent, Object.keys(recent).length);
  return sizes.get(recent)!;
}

/** At the end of a sweep, how many objects have certainly appeared behind the watermark. */
export function missedCount({ count = Number.POSITIVE_INFINITY, sweep }: ObjectOffset): number {
  return Math.max(0, (sweep!.counts?.[0] ?? 0) - count);
}

export function endSweep({ sweep, recent = {}, byName, selected }: ObjectOffset): ObjectOffset {
  const { horizon, uploads, counts } = sweep!;
  return {
    before: horizon,
    ...(counts && { count: counts[1] }),
    ...(selected && { selected }),
    recent: Object.fromEntries(Object.entries(recent).filter(([, modifiedMs]) => modifiedMs >= horizon)),
    uploads,
    ...(byName !== undefined && byName.modifiedMs >= horizon ? { byName } : {}),
  };
}
