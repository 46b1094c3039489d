// core: does the jobs of decisions: the only place where the registry parses, prints or compares schemas. It
// keeps the most recently used ones parsed, and knows nothing of the registry's state.
import { limits } from "../../base/limits.ts";
import type { SchemaText, SchemaType } from "../../proto/schemas/types.ts";
import type { Incompatibility, ParsedSchema, SchemaFormat } from "../formats/format.ts";
import { schemaFormats } from "../formats/formats.ts";
import { SchemaError } from "../formats/schema-error.ts";
import { readBodyText } from "./bodies.ts";
import type { RegistryDeps } from "./exchange.ts";
import { sizeOf, textMax } from "./job-steps.ts";
import { quoted } from "./responses.ts";
import type {
  Comparison,
  Invalid,
  JobInput,
  JobKind,
  JobOutcome,
  JobResult,
  KeyKind,
  OldSchema,
  SchemaJob,
} from "./schema-jobs.ts";

const conflictsMax = 20;
/** A message quotes names, which can be as long as a schema. */
const messageLengthMax = 10_000;
/** Printing spells out names and indents, so it can multiply the size of a schema. */
const printedMax = 2 * textMax;

interface Entry {
  readonly source: SchemaText;
  readonly parsed: ParsedSchema;
}

interface CandidateEntry extends Entry {
  readonly flaw: string | null;
  /** By kind, and by whether the schema is normalized. */
  readonly keys: Map<string, string>;
}

function formatOf(type: string): SchemaFormat {
  const format = Object.hasOwn(schemaFormats, type) ? schemaFormats[type as SchemaType] : undefined;
  if (format !== undefined) return format;
  throw new SchemaError(`the type ${quoted(type)} is not one of ${Object.keys(schemaFormats).join(", ")}`);
}

function isSameSource(one: SchemaText, other: SchemaText): boolean {
  return (
    one.type === other.type &&
    one.text === other.text &&
    one.imports.length === other.imports.length &&
    one.imports.every(
      ({ name, text }, at) => name === other.imports[at]!.name && text === other.imports[at]!.text,
    )
  );
}

function shortened(message: string): string {
  return message.length > messageLengthMax ? `${message.slice(0, messageLengthMax)}…` : message;
}

function orInvalid<Result>(run: () => Result): Result | Invalid {
  try {
    return run();
  } catch (error) {
    if (error instanceof SchemaError) return { invalid: shortened(error.message) };
    throw error;
  }
}

function bounded<Text extends string | null>(text: Text): Text {
  if (text === null || text.length <= printedMax) return text;
  throw new SchemaError(`printed in full, it has more than ${printedMax} characters`);
}

function keyOf(parsed: ParsedSchema, by: KeyKind): string {
  return by === "lookup" ? parsed.lookupKey() : (parsed.idKey?.() ?? parsed.text);
}

/** Normalizing a Protobuf file can move a message or an enum's default, so that form has its own keys. */
function candidateKey({ source, parsed, keys }: CandidateEntry, by: KeyKind, normalizes: boolean): string {
  const name = `${by} ${normalizes}`;
  if (!keys.has(name)) {
    const text = normalizes ? parsed.normalizedText() : parsed.text;
    const form =
      text === parsed.text ? parsed : formatOf(source.type).parse({ ...source, text }, { isStrict: false });
    keys.set(name, keyOf(form, by));
  }
  return keys.get(name)!;
}

export class SchemaParser {
  readonly #md5: RegistryDeps["md5"];
  readonly #cachedTextMax: number;
  /** Stored schemas by their text. The least recently used comes first. */
  readonly #cache = new Map<string, Entry>();
  #size = 0;
  /** The schema of the latest request. */
  #candidate: CandidateEntry | null = null;

  /** `cachedTextMax`: the characters of all stored schemas that are kept parsed. */
  constructor(md5: RegistryDeps["md5"], cachedTextMax: number = textMax) {
    this.#md5 = md5;
    this.#cachedTextMax = Math.min(cachedTextMax, textMax);
  }

  /** How many stored schemas are kept parsed. */
  get count(): number {
    return this.#cache.size;
  }

  /** `isTimeUp` is checked between two old schemas. */
  run(job: SchemaJob, isTimeUp: () => boolean): JobOutcome {
    return orInvalid(() => ({ result: this.#resultOf(job, isTimeUp) }));
  }

  #resultOf(job: SchemaJob, isTimeUp: () => boolean): JobResult<JobKind> {
    if (job.kind === "read") return readBodyText(job.as, job.body);
    if (job.kind === "format") return bounded(this.#stored(job.schema).formatted(job.format));
    const candidate = this.#candidateOf(job.candidate);
    const { parsed, flaw } = candidate;
    if (job.kind === "examine")
      return { text: bounded(job.normalizes ? parsed.normalizedText() : parsed.text), flaw };
    if (job.kind === "compare") {
      const compare = (old: ParsedSchema): Comparison => compared(parsed, old, job);
      const isConflict = (one: Comparison | Invalid): boolean =>
        "invalid" in one || one.backward.length + one.forward.length > 0;
      return this.#eachUntil(job.olds, compare, (result) => isConflict(result) || isTimeUp());
    }
    const wanted = candidateKey(candidate, job.by, job.normalizes);
    if (job.kind === "hash") return this.#hash(wanted);
    const match = (old: ParsedSchema) =>
      orInvalid(() => {
        const key = keyOf(old, job.by);
        return { hash: this.#hash(key), isEquivalent: key === wanted };
      });
    return this.#eachUntil(job.olds, match, (one) => (!("invalid" in one) && one.isEquivalent) || isTimeUp());
  }

  #eachUntil<Result>(
    olds: readonly OldSchema[],
    work: (old: ParsedSchema) => Result,
    isLast: (result: Result | Invalid) => boolean,
  ): (Result | Invalid)[] {
    const results: (Result | Invalid)[] = [];
    for (const old of olds) {
      const parsed = "invalid" in old ? old : orInvalid(() => this.#stored(old));
      results.push("invalid" in parsed ? parsed : work(parsed));
      if (isLast(results.at(-1)!)) break;
    }
    return results;
  }

  #candidateOf(source: SchemaText): CandidateEntry {
    if (this.#candidate !== null && isSameSource(this.#candidate.source, source)) return this.#candidate;
    // Frees its memory for the next one.
    this.#candidate = null;
    const format = formatOf(source.type);
    const strict = orInvalid(() => format.parse(source, { isStrict: true }));
    this.#candidate =
      "invalid" in strict
        ? { source, parsed: format.parse(source, { isStrict: false }), flaw: strict.invalid, keys: new Map() }
        : { source, parsed: strict, flaw: null, keys: new Map() };
    return this.#candidate;
  }

  #stored(source: SchemaText): ParsedSchema {
    const cached = this.#cache.get(source.text);
    this.#forget(source.text);
    const size = sizeOf(source);
    const isFull = (): boolean =>
      this.#cache.size >= limits.schemasCachedMax || this.#size + size > this.#cachedTextMax;
    while (this.#cache.size > 0 && isFull()) this.#forget(this.#cache.keys().next().value!);
    const entry =
      cached !== undefined && isSameSource(cached.source, source)
        ? cached
        : { source, parsed: formatOf(source.type).parse(source, { isStrict: false }) };
    if (isFull()) return entry.parsed;
    this.#cache.set(entry.source.text, entry);
    this.#size += size;
    return entry.parsed;
  }

  #forget(text: string): void {
    const entry = this.#cache.get(text);
    if (entry !== undefined) this.#size -= sizeOf(entry.source);
    this.#cache.delete(text);
  }

  #hash(text: string): string {
    return Buffer.from(this.#md5(Buffer.from(text))).toString("base64");
  }
}

function compared(after: ParsedSchema, before: ParsedSchema, job: JobInput<"compare">): Comparison {
  const { candidate, level, isLenient } = job;
  const format = formatOf(candidate.type);
  const first = (found: Incompatibility[]): Incompatibility[] =>
    found.slice(0, conflictsMax).map(({ errorType, problem, remedy }) => ({
      errorType,
      problem: shortened(problem),
      remedy: shortened(remedy),
    }));
  return {
    backward: level.startsWith("FORWARD")
      ? []
      : first(format.problems(after, before, { candidate: "reader", isLenient })),
    forward: level.startsWith("BACKWARD")
      ? []
      : first(format.problems(before, after, { candidate: "writer", isLenient })),
  };
}
