// core: searches in the objects of a partition, and what retention keeps of them. A search yields the key of
// each trailer that it needs, and its caller sends that in.
import type { RetentionLimits } from "../log/replica-log.ts";
import type { TierPointer } from "../metadata/tiers.ts";
import { parseKey, type Span, type Trailer } from "./objects.ts";

/** Above every real level, so such a span is never merged. */
const unknownLevel = 99;

/** An object is missing or damaged, so that the offsets below `end` cannot all be read. */
export class LostObjectError extends Error {
  override readonly name = "LostObjectError";
  readonly end: number;

  constructor(message: string, end: number) {
    super(message);
    this.end = end;
  }
}

/** The caller throws LostObjectError into it if a trailer cannot be read. */
export type Search<Result> = Generator<string, Result, Trailer>;

/** The whole history, which must not be empty. */
export function rootOf(pointer: TierPointer): Span {
  const { key, previousKey, start: base, end, endPosition, maxTimestamp, youngestMs } = pointer;
  const level = Number.POSITIVE_INFINITY;
  return { key, previousKey, base, end, endPosition, maxTimestamp, youngestMs, level };
}

/** The spans that make up a larger one. If its last object is lost, the one before it lists the others. */
function* partsOf(span: Span): Search<Span[]> {
  try {
    return partsIn(yield span.key, span.base, span.end);
  } catch (error) {
    if (!(error instanceof LostObjectError)) throw error;
    const lost = { ...span, base: parseKey(span.key)!.base, level: 0 };
    if (lost.base <= span.base) return [lost];
    try {
      return [...partsIn(yield span.previousKey, span.base, lost.base), lost];
    } catch (second) {
      if (!(second instanceof LostObjectError)) throw second;
      const effect = "older records may be intact, but are found only through one of these two objects";
      throw new LostObjectError(`${second.message}, and ${error.message}; ${effect}`, span.end);
    }
  }
}

/** The spans for the next trailer. Lost objects do not stop uploads, and can be read once they are back. */
export function* historyOf(pointer: TierPointer): Search<Span[]> {
  if (pointer.key === "") return [];
  try {
    return yield* partsOf(rootOf(pointer));
  } catch (error) {
    if (!(error instanceof LostObjectError)) throw error;
    return [{ ...rootOf(pointer), level: unknownLevel }];
  }
}

/** After a recovery, the history may include only the first records of an object. */
function partsIn({ earlier, own }: Trailer, base: number, end: number): Span[] {
  return [...earlier, { ...own, end }].filter((part) => part.end > base);
}

/** The first object after `from` that is wanted. `isWanted` must hold for each span that contains one. */
export function* firstObject(
  span: Span,
  from: number,
  isWanted: (span: Span) => boolean = () => true,
): Search<Span | null> {
  if (span.end <= from || !isWanted(span)) return null;
  if (span.level === 0) return span;
  for (const part of yield* partsOf(span)) {
    const found = yield* firstObject(part, from, isWanted);
    if (found !== null) return found;
  }
  return null;
}

/** The spans with offsets from `from` on. Only the first can begin earlier, and it is a single object. */
export function* spansFrom(span: Span, from: number): Search<Span[]> {
  if (span.level === 0 || (span.base >= from && Number.isFinite(span.level))) return [span];
  const [first, ...later] = (yield* partsOf(span)).filter(({ end }) => end > from);
  return [...(yield* spansFrom(first!, from)), ...later];
}

// ---- Retention ----

export interface RetentionFacts extends RetentionLimits {
  readonly nowMs: number;
  /** The position of the log end: what is uploaded, plus what is not. No byte counts twice. */
  readonly endPosition: number;
}

export function isExpired({ youngestMs }: Pick<Span, "youngestMs">, facts: RetentionFacts): boolean {
  return facts.retentionMs >= 0 && youngestMs < facts.nowMs - facts.retentionMs;
}

/** True if the records after the span alone have the size that is to be kept. */
export function isSurplus({ endPosition }: Pick<Span, "endPosition">, facts: RetentionFacts): boolean {
  return facts.retentionBytes >= 0 && facts.endPosition - endPosition >= facts.retentionBytes;
}

/** The first object that both limits keep; null if they keep none. */
export function* oldestKept(pointer: TierPointer, facts: RetentionFacts): Search<Span | null> {
  const root = rootOf(pointer);
  const byTime = yield* firstObject(root, pointer.start, (span) => !isExpired(span, facts));
  if (byTime === null) return null;
  return yield* firstObject(root, Math.max(pointer.start, byTime.base), (span) => !isSurplus(span, facts));
}
