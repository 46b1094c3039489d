// core: reads Java's JAAS configuration as data: `Module required key="value" ...;`, alone (sasl.jaas.config)
// or in the named sections of a file. The text holds passwords, so errors give a position and quote nothing.
//
// Source: JaasConfig of Apache Kafka, which reads it with Java's StreamTokenizer
import { FormatError } from "./format-error.ts";

export interface JaasEntry {
  /** The class name of the login module. */
  readonly module: string;
  readonly options: ReadonlyMap<string, string>;
}

interface Token {
  readonly kind: "word" | "quoted" | "mark" | "end";
  readonly text: string;
  readonly offset: number;
}

const flags = ["required", "requisite", "sufficient", "optional"];
const escapes: Readonly<Record<string, string>> = {
  a: "\x07",
  b: "\b",
  f: "\f",
  n: "\n",
  r: "\r",
  t: "\t",
  v: "\v",
};

/** Parses the value of sasl.jaas.config, which has one or more login modules. Throws FormatError. */
export function parseJaas(text: string): JaasEntry[] {
  const reader = new JaasReader(text);
  const entries = [reader.entry()];
  while (!reader.isAtEnd) entries.push(reader.entry());
  return entries;
}

/** Parses a file of sections such as `KafkaServer { ... };`. Throws FormatError. */
export function parseJaasFile(text: string): Map<string, JaasEntry[]> {
  const reader = new JaasReader(text);
  const sections = new Map<string, JaasEntry[]>();
  while (!reader.isAtEnd) {
    const name = reader.value("a section name such as KafkaServer");
    if (sections.has(name)) throw reader.error("a section appears twice");
    reader.need("{", '"{" after the section name');
    const entries: JaasEntry[] = [];
    while (!reader.skip("}")) entries.push(reader.entry());
    reader.need(";", '";" after the "}" of the section');
    sections.set(name, entries);
  }
  return sections;
}

/**
 * Writes one login module so that `parseJaas` and Java read the same options back. A brace after a dollar
 * sign becomes an octal escape, so that a worker or broker does not take it for a variable.
 */
export function formatJaas({ module, options }: JaasEntry): string {
  const quote = (text: string): string =>
    `"${text.replaceAll(/["\\]/g, "\\$&").replaceAll("\n", "\\n").replaceAll("\r", "\\r")}"`.replaceAll(
      /(?<=\$)\{/g,
      "\\173",
    );
  const pairs = [...options].map(
    ([key, value]) => ` ${/^[A-Za-z_][\w.-]*$/.test(key) ? key : quote(key)}=${quote(value)}`,
  );
  return `${module} required${pairs.join("")};`;
}

class JaasReader {
  readonly #text: string;
  #offset = 0;
  #next: Token;

  constructor(text: string) {
    this.#text = text;
    this.#next = this.#read();
  }

  get isAtEnd(): boolean {
    return this.#next.kind === "end";
  }

  entry(): JaasEntry {
    const module = this.value("the class name of a login module");
    if (!flags.includes(this.#next.text.toLowerCase()))
      throw this.error('expected "required" after the login module');
    this.#take();
    const options = new Map<string, string>();
    while (!this.skip(";")) {
      if (this.isAtEnd) throw this.error('expected ";" at the end of the login module');
      const key = this.value('an option or ";" (put values in double quotes)');
      this.need("=", '"=" after the name of an option (put values in double quotes)');
      options.set(key, this.value("the value of an option, in double quotes"));
    }
    return { module, options };
  }

  value(expected: string): string {
    const { kind } = this.#next;
    if (kind !== "word" && kind !== "quoted") throw this.error(`expected ${expected}`);
    return this.#take().text;
  }

  skip(mark: string): boolean {
    const isThere = this.#next.kind === "mark" && this.#next.text === mark;
    if (isThere) this.#take();
    return isThere;
  }

  need(mark: string, expected: string): void {
    if (!this.skip(mark)) throw this.error(`expected ${expected}`);
  }

  error(problem: string, offset: number = this.#next.offset): FormatError {
    const lines = this.#text.slice(0, offset).split("\n");
    const line = this.#text.trimEnd().includes("\n") ? `line ${lines.length}, ` : "";
    return new FormatError(`invalid JAAS text at ${line}column ${lines.at(-1)!.length + 1}: ${problem}`);
  }

  #take(): Token {
    const token = this.#next;
    this.#next = this.#read();
    return token;
  }

  #match(pattern: RegExp): string | null {
    pattern.lastIndex = this.#offset;
    const found = pattern.exec(this.#text)?.[0] ?? null;
    this.#offset += found?.length ?? 0;
    return found;
  }

  #read(): Token {
    while (this.#match(/\s+|\/\/.*|\/\*[\s\S]*?\*\//y) !== null);
    const offset = this.#offset;
    const first = this.#text[offset];
    if (first === undefined) return { kind: "end", text: "", offset };
    if (first === '"' || first === "'") return { kind: "quoted", text: this.#quoted(first), offset };
    const word = this.#match(/[\w$.\u00a1-\uffff-]+/y);
    if (word !== null) return { kind: "word", text: word, offset };
    if (this.#text.startsWith("/*", offset)) throw this.error("the comment is never closed", offset);
    this.#offset += 1;
    return { kind: "mark", text: first, offset };
  }

  #quoted(quote: string): string {
    const start = this.#offset++;
    let value = "";
    for (;;) {
      const char = this.#text[this.#offset++];
      if (char === undefined || char === "\n" || char === "\r")
        throw this.error("the quote is never closed", start);
      if (char === quote) return value;
      value += char === "\\" ? this.#escaped() : char;
    }
  }

  #escaped(): string {
    const octal = this.#match(/[0-3][0-7]{0,2}|[4-7][0-7]?/y);
    if (octal !== null) return String.fromCharCode(Number.parseInt(octal, 8));
    const char = this.#text[this.#offset++] ?? "";
    return escapes[char] ?? char;
  }
}
