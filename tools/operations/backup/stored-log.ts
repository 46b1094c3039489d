// core: the objects that hold one partition. A checkpoint lists the newest ones itself, and older ones
// through pages, which may list other pages. So its size grows only with the logarithm of their number.

/** An object for the offsets from `base` to before `end`. */
export interface Span {
  readonly id: string;
  /** 0: it holds record batches. Otherwise it is a page, and holds a list of spans of lower levels. */
  readonly level: number;
  readonly base: number;
  readonly end: number;
  /** Of the batches. */
  readonly bytes: number;
}

export interface StoredLog {
  readonly start: number;
  readonly end: number;
  /** In order. The first may begin before `start`. */
  readonly spans: readonly Span[];
  /** The fingerprint of the batch that ends at `end`, in base64; null if there is none. */
  readonly lastBatch: string | null;
  /** No record that the source had at this unix time is missing, unless its tombstone is in here too. */
  readonly currentMs: number;
  /** True if compaction may have removed tombstones or markers that the stored records need. */
  readonly isStale: boolean;
  /** When this copy began, where the source ended then, and the bytes up to there. */
  readonly full: { readonly takenMs: number; readonly end: number; readonly bytes: number };
  /** The bytes after that. */
  readonly addedBytes: number;
}

const spansPerPage = 32;

/** A copy that begins at `start`, of a log that now ends at `end`. */
export function newLog(start: number, end: number, nowMs: number): StoredLog {
  const counts = { full: { takenMs: nowMs, end, bytes: 0 }, addedBytes: 0 };
  return { start, end: start, spans: [], lastBatch: null, currentMs: nowMs, isStale: false, ...counts };
}

/** `start` must not be beyond the log's end. */
export function startingAt(log: StoredLog, start: number): StoredLog {
  return start <= log.start ? log : { ...log, start, spans: log.spans.filter(({ end }) => end > start) };
}

/** `storePage` returns the id of a new page. */
export function withSpan(log: StoredLog, span: Span, storePage: (spans: Span[]) => string): StoredLog {
  const spans = [...log.spans, span];
  for (let level = 0; spans.at(-spansPerPage)?.level === level; level++) {
    const listed = spans.splice(-spansPerPage);
    const bytes = listed.reduce((sum, one) => sum + one.bytes, 0);
    spans.push({ id: storePage(listed), level: level + 1, base: listed[0]!.base, end: span.end, bytes });
  }
  const counts =
    span.base < log.full.end
      ? { full: { ...log.full, bytes: log.full.bytes + span.bytes } }
      : { addedBytes: log.addedBytes + span.bytes };
  return { ...log, ...counts, spans, end: span.end };
}

/** An estimate if `from` lies within a span. */
export function bytesFrom({ spans, start }: StoredLog, from = start): number {
  const share = ({ base, end }: Span): number =>
    Math.max(0, end - Math.max(base, start, from)) / (end - base);
  return Math.round(spans.reduce((sum, span) => sum + span.bytes * share(span), 0));
}
