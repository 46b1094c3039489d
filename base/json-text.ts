// core: navigates JSON text without parsing it, since parsing would round numbers, drop repeated keys
// and reorder numeric ones. Nothing recurses, and the text may be only the start of a value.

export interface Span {
  readonly from: number;
  readonly to: number;
}

/** A value, with its key if it is in an object. */
export interface Entry extends Span {
  readonly key: Span | null;
  readonly index: number;
}

/** A field's name, an index in an array, or null for every field or element. */
export type Step = string | number | null;

const stepPattern = /\.([^.[\]]+)|\[(\d{1,9}|\*|"(?:[^"\\]|\\.)*")\]/gy;

/** Reads `order.items[0].id`, `items[*].id` or `["a.b"]`, with or without `$`. Null if it is no path. */
export function stepsOf(path: string): Step[] | null {
  const rest = /^\$($|[.[])/.test(path) ? path.slice(1) : /^[.[]/.test(path) ? path : `.${path}`;
  const found = [...rest.matchAll(stepPattern)];
  if (found.map(([whole]) => whole).join("") !== rest) return null;
  return found.map(([, name, inside = ""]) =>
    (name ?? inside) === "*" ? null : (name ?? (inside.startsWith('"') ? stringOf(inside) : Number(inside))),
  );
}

export function pathWith(path: string, step: Step): string {
  if (typeof step !== "string") return `${path}[${step ?? "*"}]`;
  if (!/^[\p{L}\p{N}_@-]+$/u.test(step)) return `${path}[${JSON.stringify(step)}]`;
  return path === "" ? step : `${path}.${step}`;
}

/** The content of a string in quotes. */
export function stringOf(quoted: string): string {
  try {
    return quoted.includes("\\") ? JSON.parse(quoted) : quoted.slice(1, -1);
  } catch {
    return quoted.slice(1, -1);
  }
}

/** A byte order mark is allowed, as in the conditions of a search. */
export function isJson(text: string): boolean {
  try {
    JSON.parse(text.replace(/^\uFEFF/, ""));
    return true;
  } catch {
    return false;
  }
}

/** The position after the string whose opening quote is at `from`. */
export function afterString(text: string, from: number): number {
  let at = from + 1;
  while (at < text.length && text[at] !== '"') at += text[at] === "\\" ? 2 : 1;
  return Math.min(at + 1, text.length);
}

/** Counts the characters outside strings that `isCounted` accepts, and stops at `countMax`. */
export function countOutsideStrings(
  text: string,
  isCounted: (character: string) => boolean,
  countMax = Infinity,
): number {
  let count = 0;
  for (let at = 0; at < text.length && count < countMax; at++) {
    const character = text[at]!;
    if (character === '"') at = afterString(text, at) - 1;
    else if (isCounted(character)) count++;
  }
  return count;
}

export class JsonText {
  readonly text: string;
  readonly root: Entry;
  /** Where each object and array starts and ends, in the order of their starts. */
  readonly #starts: number[] = [];
  readonly #ends: number[] = [];

  constructor(text: string) {
    this.text = text;
    const open: number[] = [];
    for (let at = 0; at < text.length; at++) {
      const character = text[at];
      if (character === '"') at = afterString(text, at) - 1;
      else if (character === "{" || character === "[") {
        open.push(this.#starts.push(at) - 1);
        this.#ends.push(text.length);
      } else if ((character === "}" || character === "]") && open.length > 0)
        this.#ends[open.pop()!] = at + 1;
    }
    const from = this.#afterSpace(text.startsWith("\uFEFF") ? 1 : 0);
    this.root = { key: null, index: 0, from, to: this.#afterValue(from) };
  }

  slice({ from, to }: Span): string {
    return this.text.slice(from, to);
  }

  isContainer({ from }: Span): boolean {
    return this.text[from] === "{" || this.text[from] === "[";
  }

  stepOf({ key, index }: Entry): string | number {
    return key === null ? index : stringOf(this.slice(key));
  }

  *entries(container: Span): Generator<Entry> {
    if (!this.isContainer(container)) return;
    const isObject = this.text[container.from] === "{";
    for (let at = container.from, index = 0; index === 0 || this.text[at] === ","; index++) {
      let from = this.#afterSpace(at + 1);
      const key = isObject ? { from, to: this.#afterValue(from) } : null;
      if (key !== null) from = this.#afterSpace(this.#afterSpace(key.to) + 1);
      const to = this.#afterValue(from);
      if (to === from || from >= container.to) return;
      yield { key, index, from, to };
      at = this.#afterSpace(to);
    }
  }

  /** The values at a path. A repeated key has several. */
  at(steps: readonly Step[]): Iterable<Entry> {
    let found: IteratorObject<Entry> = [this.root].values();
    for (const step of steps)
      found = found.flatMap((one) =>
        this.entries(one).filter((entry) => step === null || step === this.stepOf(entry)),
      );
    return found;
  }

  #afterSpace(from: number): number {
    let at = from;
    while (this.text.charCodeAt(at) <= 0x20) at++;
    return at;
  }

  #afterValue(from: number): number {
    if (this.text[from] === '"') return afterString(this.text, from);
    if (this.isContainer({ from, to: from })) {
      let low = 0;
      for (let high = this.#starts.length - 1; low < high; ) {
        const middle = (low + high) >> 1;
        if (this.#starts[middle]! < from) low = middle + 1;
        else high = middle;
      }
      return this.#starts[low] === from ? this.#ends[low]! : this.text.length;
    }
    let at = from;
    while (this.text.charCodeAt(at) > 0x20 && !",]}".includes(this.text[at]!)) at++;
    return at;
  }
}

/** The values at a path as they are written, joined by commas, and cut after `length`. Null without any. */
export function textAt(json: JsonText, path: string, length: number): string | null {
  const steps = stepsOf(path);
  let text: string | null = null;
  for (const { from, to } of steps === null ? [] : json.at(steps)) {
    text = (text === null ? "" : `${text}, `) + json.text.slice(from, Math.min(to, from + length + 1));
    if (text.length > length) return `${text.slice(0, length).replace(/[\ud800-\udbff]$/, "")}…`;
  }
  return text;
}
