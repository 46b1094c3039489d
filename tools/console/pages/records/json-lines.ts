// The lines of the JSON view, given what has been folded and what the search matched. Their number is
// bounded, however large or deep the value is.
import { type Entry, type JsonText, pathWith, type Span } from "../../../../base/json-text.ts";

export interface Line {
  readonly kind: "value" | "open" | "folded" | "close" | "gap";
  /** For "close" and "gap", the object or array. */
  readonly entry: Entry;
  readonly depth: number;
  readonly path: string;
  readonly hasComma: boolean;
  /** How many entries a fold or a gap hides. */
  readonly hidden: number;
  /** The index of a gap's first entry. */
  readonly first: number;
}

/** Objects and arrays are identified by where they start. */
export interface Folds {
  /** True or false after "Expand all" or "Collapse all". */
  readonly areOpen: boolean | null;
  readonly toggled: ReadonlyMap<number, boolean>;
  /** The gaps that have been opened: an object or array, and the first index. */
  readonly gaps: readonly (readonly [number, number])[];
}

export const usualFolds: Folds = { areOpen: null, toggled: new Map(), gaps: [] };
const entriesAtOnce = 100;
const usuallyOpen = { length: 4_000, depth: 8 };

/** Of a large value with matches, little else is shown at first. */
const isNarrowed = ({ text }: JsonText, marks: readonly Span[]): boolean =>
  marks.length > 0 && text.length > usuallyOpen.length;

export function linesOf(
  json: JsonText,
  marks: readonly Span[],
  folds: Folds,
  linesMax: number,
): { lines: Line[]; isCut: boolean } {
  const lines: Line[] = [];
  const pending: Line[] = [lineOf(json.root, 0, "")];
  while (pending.length > 0 && lines.length < linesMax) {
    const line = pending.pop()!;
    const { entry, depth } = line;
    if (line.kind !== "value" || json.entries(entry).next().done) {
      lines.push(line);
      continue;
    }
    const inside = marks.filter(({ from, to }) => from < entry.to && to > entry.from);
    const isUsual =
      inside.length > 0 ||
      (!isNarrowed(json, marks) && entry.from < usuallyOpen.length && depth < usuallyOpen.depth);
    if (folds.toggled.get(entry.from) ?? (depth === 0 || (folds.areOpen ?? isUsual))) {
      lines.push({ ...line, kind: "open", hasComma: false });
      pending.push({ ...line, kind: "close" });
      for (const child of childrenOf(json, line, inside, folds).reverse()) pending.push(child);
    } else lines.push({ ...line, kind: "folded", hidden: json.entries(entry).reduce((sum) => sum + 1, 0) });
  }
  return { lines, isCut: pending.length > 0 };
}

function lineOf(entry: Entry, depth: number, path: string): Line {
  return { kind: "value", entry, depth, path, hasComma: false, hidden: 0, first: 0 };
}

/** The first entries, those that were asked for, and those in which a match begins. */
function childrenOf(json: JsonText, parent: Line, marks: readonly Span[], { gaps }: Folds): Line[] {
  const firsts = gaps.filter(([from]) => from === parent.entry.from).map(([, first]) => first);
  const leading = isNarrowed(json, marks) && json.text[parent.entry.from] === "[" ? 1 : entriesAtOnce;
  const children: { -readonly [Name in keyof Line]: Line[Name] }[] = [];
  let mark = 0;
  for (const entry of json.entries(parent.entry)) {
    const { index, key, from, to } = entry;
    while (mark < marks.length && marks[mark]!.from < (key?.from ?? from)) mark++;
    const isShown =
      index < leading ||
      (marks[mark]?.from ?? to) < to ||
      firsts.some((first) => index >= first && index < first + entriesAtOnce);
    const last = children.at(-1);
    if (last?.kind === "value") last.hasComma = true;
    if (isShown) children.push(lineOf(entry, parent.depth + 1, pathWith(parent.path, json.stepOf(entry))));
    else if (last?.kind === "gap") last.hidden++;
    else
      children.push({ ...lineOf(parent.entry, parent.depth + 1, ""), kind: "gap", hidden: 1, first: index });
  }
  return children;
}
