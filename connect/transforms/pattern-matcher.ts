// core: matches a parsed pattern in bounded time.
//
// The matcher backtracks in Java's order, so groups capture the same text. It remembers each choice that it
// has tried at each position and never tries it again, which makes the time linear in the text. Lookarounds
// and atomic groups start separate searches, and backreferences defeat memoization, so patterns with these
// get a budget of steps instead.
import { type CharTest, withCase } from "./character-classes.ts";
import type { Anchor, Node, PatternTree } from "./pattern-syntax.ts";

/** Each step links to the one after it. */
type Step =
  | { readonly op: "accept" }
  | { readonly op: "char"; readonly test: CharTest; readonly next: Step }
  | { readonly op: "anchor"; readonly test: Anchor; readonly next: Step }
  | { readonly op: "open" | "close"; readonly index: number; readonly next: Step }
  | { readonly op: "enter"; readonly next: Step }
  | { readonly op: "leave"; readonly next: Step; readonly ifEmpty: Step }
  | { readonly op: "reference"; readonly index: number; readonly flags: string; readonly next: Step }
  | { readonly op: "search"; readonly node: SearchNode; readonly body: Step; readonly next: Step }
  | Fork;

type SearchNode = Extract<Node, { kind: "lookaround" | "atomic" }>;

interface Fork {
  readonly op: "fork";
  readonly id: number;
  first: Step;
  second: Step;
}

/** The start and end of each group, and the start of the iteration that it is in; -1 if there is none. */
type Captures = readonly number[];

interface Thread {
  readonly step: Step;
  readonly at: number;
  /** How many enclosing iterations have consumed nothing so far. Java leaves a loop after an empty one. */
  readonly empty: number;
  readonly captures: Captures;
}

export interface Match {
  readonly end: number;
  readonly captures: Captures;
}

const sizeMax = 20_000;
/** About a tenth of a second. */
const budget = 2_000_000;
/** More than the parser lets loops nest. */
const emptyMax = 128;
const accept: Step = { op: "accept" };

/** The most characters that a node can consume. */
function widthOf(node: Node): number {
  switch (node.kind) {
    case "char":
      return 1;
    case "sequence":
      return node.nodes.reduce((sum, item) => sum + widthOf(item), 0);
    case "choice":
      return Math.max(...node.nodes.map(widthOf));
    case "repeat":
      return node.max * widthOf(node.body) || 0;
    case "group":
    case "atomic":
      return widthOf(node.body);
    default:
      return node.kind === "reference" ? Infinity : 0;
  }
}

export class PatternMatcher {
  readonly #start: Step;
  readonly #groupCount: number;
  readonly #widths = new Map<Node, number>();
  #size = 0;
  #hasReferences = false;
  #hasSearches = false;
  #stepsLeft = 0;

  /** Throws SyntaxError if counted repetitions make the pattern too large. */
  constructor({ root, groupCount }: PatternTree) {
    this.#groupCount = groupCount;
    this.#start = this.#compile(root, accept);
  }

  #fork(first: Step, second: Step): Fork {
    return { op: "fork", id: this.#size++, first, second };
  }

  #compile(node: Node, next: Step): Step {
    if (++this.#size > sizeMax) throw new SyntaxError("it is too large, or repeats a part too often");
    switch (node.kind) {
      case "char":
        return { op: "char", test: node.test, next };
      case "anchor":
        return { op: "anchor", test: node.test, next };
      case "sequence":
        return node.nodes.reduceRight((after, item) => this.#compile(item, after), next);
      case "choice":
        return node.nodes
          .map((item) => this.#compile(item, next))
          .reduceRight((rest, one) => this.#fork(one, rest));
      case "group": {
        const { index } = node;
        return { op: "open", index, next: this.#compile(node.body, { op: "close", index, next }) };
      }
      case "repeat":
        return this.#compileRepeat(node, next);
      case "reference":
        this.#hasReferences = true;
        return { op: "reference", index: node.index, flags: node.flags, next };
      default:
        this.#hasSearches = true;
        this.#widths.set(node, widthOf(node.body));
        return { op: "search", node, body: this.#compile(node.body, accept), next };
    }
  }

  #compileRepeat({ min, max, isLazy, body }: Extract<Node, { kind: "repeat" }>, exit: Step): Step {
    const iteration = (next: Step): Step => ({
      op: "enter",
      next: this.#compile(body, { op: "leave", next, ifEmpty: exit }),
    });
    let step = exit;
    if (max === Infinity) {
      const loop = this.#fork(exit, exit);
      loop[isLazy ? "second" : "first"] = iteration(loop);
      step = loop;
    } else {
      for (let count = min; count < max; count++) {
        step = isLazy ? this.#fork(exit, iteration(step)) : this.#fork(iteration(step), exit);
      }
    }
    for (let count = 0; count < min; count++) step = iteration(step);
    return step;
  }

  /** The first match that starts at 0. Throws RangeError if the budget is used up. */
  match(text: readonly number[], isWhole: boolean): Match | null {
    this.#stepsLeft = this.#hasReferences || this.#hasSearches ? budget : Infinity;
    const captures = new Array<number>(3 * (this.#groupCount + 1)).fill(-1);
    return this.#search(text, { step: this.#start, at: 0, empty: 0, captures }, isWhole ? text.length : null);
  }

  #search(text: readonly number[], first: Thread, end: number | null): Match | null {
    const tried = new Set<number>();
    const pending = [first];
    for (let thread = pending.pop(); thread !== undefined; thread = pending.pop()) {
      if (--this.#stepsLeft < 0) throw new RangeError("it backtracks too much");
      const { step, at, empty, captures } = thread;
      if (step.op === "accept") {
        if (end === null || at === end) return { end: at, captures };
      } else if (step.op === "fork") {
        const state = (at * 2 * sizeMax + step.id) * emptyMax + empty;
        if (tried.has(state)) continue;
        if (!this.#hasReferences) tried.add(state);
        pending.push({ step: step.second, at, empty, captures }, { step: step.first, at, empty, captures });
      } else {
        const next = this.#advance(text, step, thread);
        if (next !== null) pending.push(next);
      }
    }
    return null;
  }

  #advance(
    text: readonly number[],
    current: Exclude<Step, { op: "accept" | "fork" }>,
    { at, empty, captures }: Thread,
  ): Thread | null {
    const step = current.next;
    switch (current.op) {
      case "char":
        return at < text.length && current.test(text[at]!) ? { step, at: at + 1, empty: 0, captures } : null;
      case "anchor":
        return current.test(text, at) ? { step, at, empty, captures } : null;
      case "open":
        return { step, at, empty, captures: captures.with(3 * current.index + 2, at) };
      case "close": {
        const slot = 3 * current.index;
        return { step, at, empty, captures: captures.toSpliced(slot, 2, captures[slot + 2]!, at) };
      }
      case "enter":
        return { step, at, empty: empty + 1, captures };
      case "leave":
        return empty > 0
          ? { step: current.ifEmpty, at, empty: empty - 1, captures }
          : { step, at, empty, captures };
      default: {
        const found =
          current.op === "search"
            ? this.#searchInside(text, current.node, { step: current.body, at, empty: 0, captures })
            : this.#repeatGroup(text, current.index, current.flags, { end: at, captures });
        return found && { step, at: found.end, empty: found.end > at ? 0 : empty, captures: found.captures };
      }
    }
  }

  #searchInside(text: readonly number[], node: SearchNode, thread: Thread): Match | null {
    if (node.kind === "atomic") return this.#search(text, thread, null);
    const { at, captures } = thread;
    let found = node.isBehind ? null : this.#search(text, thread, null);
    const earliest = node.isBehind ? Math.max(0, at - this.#widths.get(node)!) : Infinity;
    for (let from = at; found === null && from >= earliest; from--) {
      found = this.#search(text, { ...thread, at: from }, at);
    }
    return (found === null) === node.isNegative ? { end: at, captures: found?.captures ?? captures } : null;
  }

  #repeatGroup(
    text: readonly number[],
    index: number,
    flags: string,
    { end, captures }: Match,
  ): Match | null {
    const from = captures[3 * index] ?? -1;
    const length = captures[3 * index + 1]! - from;
    if (from < 0 || end + length > text.length) return null;
    for (let offset = 0; offset < length; offset++) {
      this.#stepsLeft--;
      if (!withCase((code) => code === text[from + offset], flags)(text[end + offset]!)) return null;
    }
    return { end: end + length, captures };
  }
}
