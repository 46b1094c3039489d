// core: the schema in a request, and the search for it among a subject's versions.
import { limits } from "../../base/limits.ts";
import type { SchemaReference, SchemaText } from "../../proto/schemas/types.ts";
import type { ParsedSchema } from "../formats/format.ts";
import { SchemaError } from "../formats/schema-error.ts";
import { formatOf, withImports } from "./parsed-schemas.ts";
import { quoted, Refusal } from "./responses.ts";
import { flag } from "./routes.ts";
import type { Scene } from "./scene.ts";
import { isSameJson, readContent } from "./schema-content.ts";
import {
  effectiveConfig,
  effectiveMode,
  type JsonObject,
  type SchemaContent,
  type StoredSchema,
  type Version,
  versionAt,
  versionsOf,
} from "./state.ts";
import { contextOf, qualified } from "./subject-names.ts";

export class Candidate {
  readonly #scene: Scene;
  readonly #body: JsonObject;
  readonly #sent: SchemaContent;
  readonly #normalizes: boolean;

  constructor(scene: Scene, body: JsonObject) {
    const { state, call } = scene;
    this.#scene = scene;
    this.#body = body;
    const sent = readContent(body);
    const size = Buffer.byteLength(sent.text);
    if (size > limits.schemaBytesMax) {
      throw new Refusal(
        "tooLarge",
        `The schema has ${size} bytes, and the limit is ${limits.schemaBytesMax}. ` +
          "Split it into several that refer to each other.",
      );
    }
    if (sent.references.length > limits.schemaReferencesMax) {
      throw new SchemaError(`it refers to more than ${limits.schemaReferencesMax} schemas`);
    }
    this.#normalizes =
      flag(call, "normalize") ||
      (effectiveConfig(state, call.subject).normalize === true &&
        effectiveMode(state, call.subject) !== "IMPORT");
    const references = sent.references.map((each) => this.#pinned(each));
    if (this.#normalizes) references.sort((one, other) => (one.name < other.name ? -1 : 1));
    this.#sent = { ...sent, references };
  }

  get type(): string {
    return this.#sent.type;
  }

  /** Throws SchemaError. */
  parsed(): ParsedSchema {
    const { state, call, progress } = this.#scene;
    if (progress.candidate !== null) return progress.candidate.parsed;
    const format = formatOf(this.type);
    const source: SchemaText = withImports(state, this.#sent, contextOf(call.subject));
    try {
      progress.candidate = { parsed: format.parse(source, { isStrict: true }), flaw: null };
    } catch (error) {
      if (!(error instanceof SchemaError)) throw error;
      progress.candidate = { parsed: format.parse(source, { isStrict: false }), flaw: error };
    }
    return progress.candidate.parsed;
  }

  /** Applies the rules that old and imported schemas are exempt from. */
  checkAsNew(): void {
    this.parsed();
    const { flaw } = this.#scene.progress.candidate!;
    if (flaw !== null) throw flaw;
    for (const reference of this.#sent.references) {
      const { name, subject, version } = reference;
      if (versionAt(this.#scene.state, this.#subjectOf(reference), version)?.isDeleted === false) continue;
      throw new SchemaError(
        `the reference ${quoted(name)} is to version ${version} of ${quoted(subject)}, which is deleted`,
      );
    }
  }

  /** What would be stored. Metadata and rules that the request does not mention come from `previous`. */
  content(previous?: SchemaContent): SchemaContent {
    const inherited = (name: "metadata" | "ruleSet"): JsonObject | null =>
      this.#mentions(name) ? this.#sent[name] : (previous?.[name] ?? null);
    const text = this.#normalizes ? this.parsed().normalizedText() : this.parsed().text;
    return { ...this.#sent, text, metadata: inherited("metadata"), ruleSet: inherited("ruleSet") };
  }

  /** The newest version with this schema. An identical text wins over an equivalent one. */
  findIn(versions: readonly Version[]): Version | undefined {
    const sent = this.#sent;
    const fits = (schema: StoredSchema, name: "metadata" | "ruleSet"): boolean =>
      !this.#mentions(name) || isSameJson(schema[name], sent[name]);
    const hasReferences = (schema: StoredSchema): boolean => isSameJson(schema.references, sent.references);
    const possible = versions.filter(
      ({ schema }) => schema.type === sent.type && fits(schema, "metadata") && fits(schema, "ruleSet"),
    );
    const withText = (text: string): Version | undefined =>
      possible.findLast(({ schema }) => schema.text === text && hasReferences(schema));
    // This needs no parser, so it also finds what another registry has printed differently.
    const asSent = withText(sent.text);
    if (asSent !== undefined && !this.#normalizes) return asSent;
    const identical = withText(this.content().text) ?? asSent;
    if (identical !== undefined || possible.length === 0) return identical;
    const { state, parsed, progress } = this.#scene;
    // Costly to make, and a resumed decision may not need it.
    let test: ((schema: StoredSchema) => boolean) | undefined;
    const isEquivalent = (each: Version): boolean =>
      progress.once("lookup", each, () => {
        test ??= parsed.equivalentTo(state, this.parsed());
        return test(each.schema);
      });
    // Java's serializers spell out what a schema refers to, and send no references.
    return possible.findLast(
      (each) => (sent.references.length === 0 || hasReferences(each.schema)) && isEquivalent(each),
    );
  }

  #mentions(name: string): boolean {
    return (this.#body[name] ?? null) !== null;
  }

  #subjectOf(reference: SchemaReference): string {
    return qualified(reference.subject, contextOf(this.#scene.call.subject));
  }

  #pinned(reference: SchemaReference): SchemaReference {
    if (reference.version !== -1) return reference;
    const latest = versionsOf(this.#scene.state, this.#subjectOf(reference), false).at(-1);
    if (latest !== undefined) return { ...reference, version: latest.version };
    throw new SchemaError(
      `the reference ${quoted(reference.name)} is to ${quoted(reference.subject)}, which has no versions`,
    );
  }
}
