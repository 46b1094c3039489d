// Where the conditions of a search match in a text that is shown, and which parts of a long text to
// show so that those matches are among them.
import { compareDecimal, parseDecimal } from "../../../../base/compare-decimal.ts";
import type { Condition } from "../../../../base/formats/conditions.ts";
import { JsonText, type Span, type Step, stepsOf, stringOf } from "../../../../base/json-text.ts";

export const marksMax = 100;

/** The conditions that say what a key, a value or the header of this name contains. */
export function soughtIn(
  conditions: readonly Condition[] = [],
  part: "key" | "value" | { header: string },
): Condition[] {
  return conditions.filter(({ field, name = "", isNot }) => {
    if (isNot) return false;
    if (typeof part !== "string") return field === "header" && name === part.header;
    return field === part || (field === "json" && part === "value");
  });
}

/** In order, and without overlaps. `json` is the same text, if it is JSON and already indexed. */
export function marksIn(text: string, sought: readonly Condition[], json?: JsonText): Span[] {
  const found = sought.flatMap((condition) => {
    if (condition.field !== "json") return matchesIn(text, condition);
    const steps = stepsOf(condition.name ?? "");
    return steps === null ? [] : matchesAt(json ?? new JsonText(text), steps, condition);
  });
  const marks: Span[] = [];
  for (const { from, to } of found.sort((a, b) => a.from - b.from)) {
    const last = marks.at(-1);
    if (last && from < last.to) marks[marks.length - 1] = { from: last.from, to: Math.max(to, last.to) };
    else if (to > from) marks.push({ from, to });
  }
  return marks.slice(0, marksMax);
}

function matchesIn(text: string, condition: Condition): Span[] {
  const { operator, ignoresCase } = condition;
  const operand = operandOf(condition);
  if (operator === "matches") return regexMatches(text, operand, ignoresCase);
  if (operand === "" || (operator !== "contains" && operator !== "equals")) return [];
  const literal = operand.replace(/[$()*+.?[\\\]^{|}]/g, "\\$&");
  return spansOf(
    text,
    new RegExp(operator === "equals" ? `^${literal}$` : literal, ignoresCase ? "giu" : "gu"),
  );
}

function spansOf(text: string, pattern: RegExp): Span[] {
  const found = text.matchAll(pattern).take(marksMax);
  return Array.from(found, ({ 0: match, index }) => ({ from: index, to: index + match.length }));
}

/** Empty for bytes that are no text. */
function operandOf({ text = "", isHex }: Condition): string {
  try {
    return isHex ? decodeURIComponent(text.replace(/\s/g, "").replace(/../g, "%$&")) : text;
  } catch {
    return "";
  }
}

const regexStepsMax = 10_000_000;

/**
 * Unlike RE2, the browser's engine backtracks. So it gets only as much text as it can finish in the worst
 * case, and no pattern that repeats a group or has many choices.
 */
function regexMatches(text: string, pattern: string, ignoresCase = false): Span[] {
  const source = pattern.replace(/^(\(\?i\))?(\.\*(?!\?))?|(?<!\\)\.\*$/g, "");
  const shape = source.replace(/\\[pP]\{\w+\}|\\.|\[(?:\\.|[^\\\]])*\]/gs, "x");
  const repeats = shape.match(/[*+]|,\d*\}/g)?.length ?? 0;
  const choices = shape.match(/[?|]/g)?.length ?? 0;
  if (/\)[*+{]/.test(shape) || choices > 8) return [];
  const width = (shape.match(/(?<=\{)\d+/g) ?? []).reduce((sum, times) => sum + Number(times), shape.length);
  const length = Math.floor((regexStepsMax / 2 ** choices / width) ** (1 / (repeats + 1)));
  try {
    const flags = ignoresCase || pattern.startsWith("(?i)") ? "giu" : "gu";
    const found = spansOf(text.slice(0, length), new RegExp(source, flags));
    return text.length > length ? found.filter(({ to }) => to < length) : found;
  } catch {
    return [];
  }
}

function matchesAt(json: JsonText, steps: Step[], condition: Condition): Span[] {
  const { operator, text = "" } = condition;
  const number = parseDecimal(text);
  const found: Span[] = [];
  let regexRuns = 20;
  for (const entry of json.at(steps)) {
    const written = json.slice(entry);
    const isString = written.startsWith('"');
    const content = isString ? stringOf(written) : written;
    if (operator === "exists") found.push(entry.key ?? entry);
    else if (operator === "less" || operator === "greater") {
      const order = number ? compareDecimal(content, number) : +(content > text) - +(content < text);
      if ((number || isString) && order * (operator === "less" ? -1 : 1) > 0) found.push(entry);
    } else if (operator === "equals" && number && !isString) {
      if (compareDecimal(content, number) === 0) found.push(entry);
    } else {
      const inside = matchesIn(content, condition);
      const start = entry.from + Number(isString);
      // An escape shifts the positions.
      if (isString && written.includes("\\")) found.push(...inside.slice(0, 1).map(() => entry));
      else found.push(...inside.map(({ from, to }) => ({ from: start + from, to: start + to })));
      if (operator === "matches" && --regexRuns === 0) break;
    }
    if (found.length >= marksMax) break;
  }
  return found;
}

/** The nearest position at or after `at` that does not split a character. */
export const boundary = (text: string, at: number): number =>
  at + Number((text.charCodeAt(at) & 0xfc00) === 0xdc00);

const around = 60;

/** The first `length` characters of a span, and the surroundings of the matches after those. */
export function excerptsOf(text: string, whole: Span, marks: readonly Span[], length: number): Span[] {
  const end = (at: number): number => Math.min(whole.to, boundary(text, at));
  const excerpts = [{ from: whole.from, to: end(whole.from + length) }];
  for (const mark of marks) {
    if (mark.from < whole.from || mark.from >= whole.to) continue;
    const from = boundary(text, mark.from - around);
    const to = end(Math.min(mark.to, mark.from + 200) + around);
    const last = excerpts.at(-1)!;
    if (from <= last.to) last.to = Math.max(last.to, to);
    else excerpts.push({ from, to });
  }
  return excerpts;
}
