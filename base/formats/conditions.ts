// core: the conditions of a record search, and their text form, which `ottla consume --where` takes:
//
//   key = gregor and not .items[*].state = REFUNDED or header.trace-id exists
//
// The console prints this form and the command line parses it.

export const conditionFields = ["value", "key", "header", "json"] as const;
export const conditionOperators = ["contains", "equals", "less", "greater", "exists", "matches"] as const;

export interface Condition {
  readonly field: (typeof conditionFields)[number];
  /** The header's name, or the path in the value. */
  readonly name?: string | undefined;
  readonly operator: (typeof conditionOperators)[number];
  readonly text?: string | undefined;
  /** `text` gives bytes in hex. They are compared with the stored bytes, whatever the decoder. */
  readonly isHex?: boolean | undefined;
  /** Negates the condition, which is then also true for a part that is null or missing. */
  readonly isNot?: boolean | undefined;
  /** Has no effect on bytes that are given in hex. */
  readonly ignoresCase?: boolean | undefined;
  /** Starts a new alternative: "and" binds tighter than "or". The first condition always starts one. */
  readonly isOr?: boolean | undefined;
}

/**
 * A record matches if it meets all conditions of one alternative. An empty list of conditions counts as one
 * alternative.
 */
export function alternativesOf(conditions: readonly Condition[]): Condition[][] {
  const alternatives: Condition[][] = [[]];
  for (const [at, condition] of conditions.entries()) {
    if (condition.isOr && at > 0) alternatives.push([]);
    alternatives.at(-1)!.push(condition);
  }
  return alternatives;
}

export const isExactKey = ({ field, operator, isNot, ignoresCase, isHex }: Condition): boolean =>
  field === "key" && operator === "equals" && !isNot && (isHex === true || !ignoresCase);

/** Whether every alternative names its key, so that the keys' hash partitions hold all matches. */
export const namesKeys = (conditions: readonly Condition[]): boolean =>
  alternativesOf(conditions).every((alternative) => alternative.some(isExactKey));

const signs = {
  contains: "contains",
  equals: "=",
  less: "<",
  greater: ">",
  exists: "exists",
  matches: "matches",
} as const;

export function printConditions(conditions: readonly Condition[]): string {
  const printed = conditions.map((condition, at) => {
    const { operator, text = "", isHex, isNot, ignoresCase, isOr } = condition;
    const words = at === 0 ? [] : [isOr ? "or" : "and"];
    if (isNot) words.push("not");
    words.push(printSubject(condition), signs[operator]);
    if (operator === "exists") return words.join(" ");
    if (isHex) words.push(`hex:${printText(text.replace(/\s/g, ""))}`);
    else words.push(printText(text), ...(ignoresCase ? ["nocase"] : []));
    return words.join(" ");
  });
  return printed.join(" ");
}

function printSubject({ field, name = "" }: Condition): string {
  if (field === "header") return `header.${printText(name)}`;
  if (field !== "json") return field;
  const path = /^(\$$|\$?[.[])/.test(name) ? name : `.${name}`;
  return /^[\p{L}\p{N}_$.*[\]-]+$/u.test(path) ? path : `path:${printText(name)}`;
}

function printText(text: string): string {
  if (/^[\p{L}\p{N}_.*/@+-]+$/u.test(text) && !/^(and|or|nocase)$/i.test(text)) return text;
  // A command line cannot hold a zero byte.
  return /\p{Cc}/u.test(text) ? `json:${JSON.stringify(text)}` : `"${text.replaceAll('"', '""')}"`;
}

/** Throws ConditionSyntaxError. It checks the grammar, not paths, hex digits or regular expressions. */
export function parseConditions(source: string): { condition: Condition; at: number }[] {
  const reader = new Reader(source);
  const parsed: { condition: Condition; at: number }[] = [];
  for (let joint: string | null = "and"; joint !== null; joint = reader.take(/(and|or)(?=\s|$)/iy)) {
    const at = reader.next();
    parsed.push({ condition: { ...reader.condition(), isOr: joint.toLowerCase() === "or" }, at });
  }
  if (reader.next() < source.length) reader.fail('"and" or "or"; text with spaces needs quotes');
  return parsed;
}

export class ConditionSyntaxError extends Error {
  override readonly name = "ConditionSyntaxError";
  /** The index in the text. */
  readonly at: number;

  constructor(message: string, at: number) {
    super(message);
    this.at = at;
  }
}

class Reader {
  readonly #source: string;
  #at = 0;

  constructor(source: string) {
    this.#source = source;
  }

  /** Skips white space, and returns the index after it. */
  next(): number {
    this.#match(/\s*/y);
    return this.#at;
  }

  take(pattern: RegExp): string | null {
    this.next();
    return this.#match(pattern);
  }

  fail(expected: string, at = this.#at): never {
    throw new ConditionSyntaxError(`expected ${expected}`, at);
  }

  condition(): Condition {
    const hasNot = this.take(/not\s/iy) !== null;
    const subject = this.#subject();
    const hasInnerNot = this.take(/not\s|!(?==)/iy) !== null;
    const isNot = hasNot !== hasInnerNot;
    const sign =
      this.take(/==?(?![=~])|[<>](?![=>])|(contains|matches|exists)\b/iy)?.toLowerCase() ??
      this.fail("=, !=, <, >, contains, matches or exists");
    const operator = conditionOperators.find((name) => signs[name] === sign) ?? "equals";
    if (operator === "exists") return { ...subject, operator, isNot };
    const isHex = this.take(/hex:/y) !== null;
    const text = this.#text(/\S+/y, "the text to compare with");
    const ignoresCase = !isHex && this.take(/nocase(?=\s|$)/iy) !== null;
    return { ...subject, operator, text, isHex, isNot, ignoresCase };
  }

  #subject(): Pick<Condition, "field" | "name"> {
    if (this.take(/header\./y))
      return { field: "header", name: this.#text(/[^\s=!<>]+/y, "a header's name") };
    if (this.take(/path:/y)) return { field: "json", name: this.#text(/[^\s=!<>]+/y, "a path") };
    const path = this.take(/(value(?=[.[])|[$.[])("([^"\\]|\\.)*"|[^\s=!<>"])*/y);
    if (path !== null) return { field: "json", name: path.replace(/^value/, "") };
    const field = this.take(/(key|value)(?![^\s=!<>])/y) as "key" | "value" | null;
    return { field: field ?? this.fail("key, value, header.NAME or a path in the value such as .order.id") };
  }

  /** In quotes, a doubled quote stands for itself, and so does a backslash, as regular expressions need. */
  #text(bare: RegExp, expected: string): string {
    const start = this.#at;
    if (this.#match(/json:(?=")/y)) {
      try {
        return JSON.parse(this.#match(/"([^"\\]|\\.)*"/y) ?? "");
      } catch {
        this.fail("a JSON string", start);
      }
    }
    const quote = this.#source[start];
    if (quote !== '"' && quote !== "'") return this.#match(bare) ?? this.fail(expected);
    const quoted =
      this.#match(/"([^"]|"")*"(?!")|'([^']|'')*'(?!')/y) ?? this.fail("this quote to be closed");
    return quoted.slice(1, -1).replaceAll(quote + quote, quote);
  }

  #match(pattern: RegExp): string | null {
    pattern.lastIndex = this.#at;
    const found = pattern.exec(this.#source)?.[0] ?? null;
    this.#at += found?.length ?? 0;
    return found;
  }
}
