// test: what the members of groups did: which records they processed, and which offsets they committed and
// fetched. It knows only what a member can conclude from responses.
import type { CheckCounts } from "./invariants.ts";

interface Attempt {
  readonly offset: number;
  readonly begunAt: number;
  /** Infinity if the commit was not acknowledged. It may have taken effect, or may do so later. */
  acknowledgedAt: number;
  /**
   * When a commit that began after this one's acknowledgement was itself acknowledged; otherwise Infinity.
   */
  overwrittenAt: number;
}

export class GroupModel {
  readonly #checks: CheckCounts;
  /** Offsets that any member of the group has processed, by group and partition. */
  readonly #processed = new Map<string, Set<number>>();
  /** All offsets below this one are known to be processed, by group and partition. */
  readonly #processedTo = new Map<string, number>();
  /** All commits, by group and partition. */
  readonly #attempts = new Map<string, Attempt[]>();
  #clock = 0;
  acknowledgedCommits = 0;
  fetchedCommits = 0;

  constructor(checks: CheckCounts) {
    this.#checks = checks;
  }

  // ---- Records ----

  process(groupId: string, partition: number, offset: number): void {
    const key = keyOf(groupId, partition);
    const processed = this.#processed.get(key) ?? new Set();
    this.#processed.set(key, processed.add(offset));
  }

  /** Whether members have processed every offset below `end`. */
  isProcessed(groupId: string, partition: number, end: number): boolean {
    return this.#gapBelow(groupId, partition, end) === null;
  }

  #gapBelow(groupId: string, partition: number, end: number): number | null {
    const key = keyOf(groupId, partition);
    const processed = this.#processed.get(key);
    let at = this.#processedTo.get(key) ?? 0;
    while (at < end && processed?.has(at)) at++;
    this.#processedTo.set(key, Math.max(at, this.#processedTo.get(key) ?? 0));
    return at < end ? at : null;
  }

  /** A coordinator has committed this offset. */
  committed(groupId: string, partition: number, offset: number): void {
    const gap = this.#gapBelow(groupId, partition, offset);
    this.#checks.hold(
      "groups: offsets are committed only for processed records",
      gap === null,
      () => `${groupId} has committed ${offset} of partition ${partition}, but ${gap} is not processed`,
    );
  }

  // ---- Commits ----

  begin(groupId: string, partition: number, offset: number): Attempt {
    const never = Number.POSITIVE_INFINITY;
    const attempt = { offset, begunAt: ++this.#clock, acknowledgedAt: never, overwrittenAt: never };
    const key = keyOf(groupId, partition);
    const attempts = this.#attempts.get(key) ?? [];
    attempts.push(attempt);
    this.#attempts.set(key, attempts);
    return attempt;
  }

  acknowledge(groupId: string, partition: number, attempt: Attempt): void {
    this.acknowledgedCommits++;
    attempt.acknowledgedAt = ++this.#clock;
    for (const one of this.#attempts.get(keyOf(groupId, partition))!)
      if (one.acknowledgedAt < attempt.begunAt) one.overwrittenAt = Math.min(one.overwrittenAt, this.#clock);
  }

  /** Call this before a member fetches committed offsets. Returns the value for `begunAt` in `fetched`. */
  beginFetch(): number {
    return ++this.#clock;
  }

  /** `offset`: -1 if nothing is committed. */
  fetched(fetch: { groupId: string; partition: number; begunAt: number }, offset: number): void {
    const { groupId, partition, begunAt } = fetch;
    this.fetchedCommits++;
    const all = this.#attempts.get(keyOf(groupId, partition)) ?? [];
    // The coordinator may have answered at any time since the fetch began.
    const attempts = all.filter(({ overwrittenAt }) => overwrittenAt > begunAt);
    const mustExist = attempts.some(({ acknowledgedAt }) => acknowledgedAt < begunAt);
    const isKnown = attempts.some((one) => one.offset === offset);
    this.#checks.hold("groups: an acknowledged commit is not lost", offset < 0 ? !mustExist : isKnown, () => {
      const possible = attempts.map((one) => `${one.offset}${one.acknowledgedAt < begunAt ? "!" : "?"}`);
      return `${groupId} partition ${partition}: fetched ${offset}, expected one of [${possible}]`;
    });
  }
}

function keyOf(groupId: string, partition: number): string {
  return `${groupId}/${partition}`;
}
