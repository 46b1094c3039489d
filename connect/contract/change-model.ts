// The contract suite's model: it generates changes, and compares what has arrived with them.
import type { SeededRandom } from "../../base/virtual/seeded-random.ts";

/** A row of a table with two columns. */
export interface ContractChange {
  readonly id: number;
  /** Unique to each change, and full of characters that are easy to mangle. Null deletes the row. */
  readonly text: string | null;
}

/** "inserts": each change has a new id. "updates": ids recur. "deletes": rows are also deleted. */
export type ContractChanges = "inserts" | "updates" | "deletes";

/** What the destination holds: every change, only some changes but always the last, or only the last. */
export type Expectation = "log" | "latest" | "table";

export interface Verdict {
  /** These may still arrive. */
  readonly missing: readonly string[];
  readonly changed: readonly string[];
  readonly repeated: readonly string[];
}

const fragments = [
  ...["plain", "ü", "ß", "日本語", "😀", "e\u0301", "\u2028", "\ufeff", "\u00a0", "  "],
  ...["\n", "\r\n", "\t", '"', "'", "\\", ",", ";", "%", "&", "<b>", "=1+1", "$1", "?", "${x}", "{}"],
  ...["null", "007", "1e3", "9007199254740993", "2024-02-30"],
];

export class ChangeModel {
  readonly #random: SeededRandom;
  readonly #kind: ContractChanges;
  /** The texts of each id, oldest first. */
  readonly #history = new Map<number, (string | null)[]>();
  #count = 0;

  constructor(random: SeededRandom, kind: ContractChanges) {
    this.#random = random;
    this.#kind = kind;
  }

  get count(): number {
    return this.#count;
  }

  next(): ContractChange {
    const random = this.#random;
    const ids = this.#history.size;
    // Recent ids, so that a batch has several changes of one row.
    const recurs = this.#kind !== "inserts" && ids > 0 && random.chance(0.5);
    const id = recurs ? ids - random.below(Math.min(ids, 8)) : ids + 1;
    const texts = this.#history.get(id) ?? [];
    this.#history.set(id, texts);
    const deletes = this.#kind === "deletes" && typeof texts.at(-1) === "string" && random.chance(0.3);
    const parts = Array.from({ length: random.below(8) }, () => random.pick(fragments));
    this.#count++;
    const text = deletes ? null : `#${this.#count} ${parts.join("")}`;
    texts.push(text);
    return { id, text };
  }

  compare(arrived: readonly ContractChange[], expectation: Expectation): Verdict {
    const missing: string[] = [];
    const changed: string[] = [];
    const repeated: string[] = [];
    const byId = Map.groupBy(arrived, ({ id }) => id);
    for (const [id, [first]] of byId) {
      if (!this.#history.has(id)) changed.push(`${describe(id, first!.text)} was never written`);
    }
    for (const [id, written] of this.#history) {
      const texts = (byId.get(id) ?? []).map(({ text }) => text);
      const times = (all: readonly (string | null)[], text: string | null): number =>
        all.filter((item) => item === text).length;
      for (const text of new Set(texts)) {
        const expected = times(written, text);
        if (expected === 0) changed.push(`${describe(id, text)} should be one of ${JSON.stringify(written)}`);
        else if (times(texts, text) > expected) repeated.push(describe(id, text));
      }
      if (expectation === "table" && new Set(texts).size > 1) repeated.push(`id ${id} has several rows`);
      const lost = expectation === "log" ? firstMissing(written, texts) : undefined;
      if (lost !== undefined) missing.push(describe(id, lost));
      else if ((texts.at(-1) ?? null) !== written.at(-1)) missing.push(describe(id, written.at(-1)!));
    }
    return { missing, changed, repeated };
  }
}

/** Undefined if `arrived` has all of `written`, in that order. */
function firstMissing(
  written: readonly (string | null)[],
  arrived: readonly (string | null)[],
): string | null | undefined {
  let found = 0;
  for (const text of arrived) if (text === written[found]) found++;
  return written[found];
}

function describe(id: number, text: string | null): string {
  return text === null ? `the deletion of id ${JSON.stringify(id)}` : JSON.stringify({ id, text });
}
