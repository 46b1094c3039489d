// core: which finished records of one partition the application has committed itself, by `commit` or in a
// transaction. The others may still be in its buffers or in an open transaction, so with `autoCommit` off a
// run never commits past them.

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
  /** All records that handlers have processed and no commit covers lie in this range. */
  #from = Number.POSITIVE_INFINITY;
  #to = 0;
  /** An explicit offset that the application has asked to commit, which had to wait for earlier records. */
  #deferred = 0;

  /** No record before this offset is processed and uncommitted; infinity if none is. */
  get firstUncommitted(): number {
    return this.#from;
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
    this.#from = Math.min(this.#from, offset);
    this.#to = Math.max(this.#to, end);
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
    this.#from = offset >= this.#to ? Number.POSITIVE_INFINITY : Math.max(this.#from, offset);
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
