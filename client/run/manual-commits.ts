// core: which finished records of one partition the application has committed itself, by `commit` or in a
// transaction. The others may still be in its buffers or in an open transaction, so with `autoCommit` off a
// run never commits past them.

/** Beyond this many ranges a neighbor grows instead, which at worst lets a run commit less than it could. */
const rangesMax = 1_000;

export class ManualCommits {
  /**
   * True if the run has to commit for the application: its commit stopped at an unfinished record, or the
   * failure policy has finished a record that no handler will commit.
   */
  isOwed = false;
  /** The offset in a transaction that may or may not have been committed; null if there is none. */
  uncertainOffset: number | null = null;
  /** The offsets in transactions that have not ended. */
  readonly #claimed = new Set<{ readonly offset: number }>();
  /**
   * The records that handlers have processed and no commit covers, as ascending ranges that do not touch. A
   * record between two ranges may be a dead letter, which the run has to commit.
   */
  readonly #uncommitted: { from: number; to: number }[] = [];
  /** An explicit offset that the application has asked to commit, which had to wait for earlier records. */
  #deferred = 0;

  /** No record before this offset is processed and uncommitted; infinity if none is. */
  get firstUncommitted(): number {
    return this.#uncommitted[0]?.from ?? Number.POSITIVE_INFINITY;
  }

  /** True if a transaction may have committed, or may yet commit, an offset that is not known here. */
  get isInDoubt(): boolean {
    return this.uncertainOffset !== null || this.#claimed.size > 0;
  }

  /** Whether a transaction in doubt has this offset, or a later one. */
  isClaimed(offset: number): boolean {
    return (this.uncertainOffset ?? -1) >= offset || [...this.#claimed].some((one) => one.offset >= offset);
  }

  /** A handler has processed the records from `offset` up to `end` without committing them. */
  processed(offset: number, end: number): void {
    if (end <= this.#deferred) return;
    const ranges = this.#uncommitted;
    // The ranges from `first` up to `after` touch the new one. Usually that is just the last.
    let after = ranges.length;
    while (after > 0 && ranges[after - 1]!.from > end) after--;
    let first = after;
    while (first > 0 && ranges[first - 1]!.to >= offset) first--;
    if (first === after && ranges.length < rangesMax) {
      ranges.splice(first, 0, { from: offset, to: end });
      return;
    }
    const grown = ranges[Math.min(first, ranges.length - 1)]!;
    grown.from = Math.min(grown.from, offset);
    grown.to = Math.max(grown.to, end, ranges[after - 1]?.to ?? 0);
    if (after - first > 1) ranges.splice(first + 1, after - first - 1);
  }

  /** The offset is to be committed once the records below it are finished. */
  defer(offset: number): void {
    this.isOwed = true;
    this.#deferred = Math.max(this.#deferred, offset);
  }

  /** After a seek, the records below a deferred offset are new work. */
  sought(): void {
    this.#deferred = 0;
    this.isOwed = false;
  }

  /** The application has moved the committed offset back from `end`. */
  uncover(offset: number, end: number): void {
    this.#deferred = 0;
    this.processed(offset, end);
  }

  /** The application commits the processed records below the offset. */
  cover(offset: number): void {
    const ranges = this.#uncommitted;
    const left = ranges.findIndex(({ to }) => to > offset);
    ranges.splice(0, left === -1 ? ranges.length : left);
    if (ranges[0] !== undefined) ranges[0].from = Math.max(ranges[0].from, offset);
  }

  claim(entry: { readonly offset: number }): void {
    this.#claimed.add(entry);
  }

  endClaim(entry: { readonly offset: number }, outcome: "committed" | "aborted" | "uncertain"): void {
    const { offset } = entry;
    this.#claimed.delete(entry);
    if (outcome === "uncertain") this.uncertainOffset = Math.max(this.uncertainOffset ?? 0, offset);
    if (outcome !== "committed") return;
    this.cover(offset);
    if (offset >= (this.uncertainOffset ?? 0)) this.uncertainOffset = null;
  }
}
