// core: the schema in a request, and the search for it among a subject's versions.
import { limits } from "../../base/limits.ts";
import type { SchemaReference, SchemaText } from "../../proto/schemas/types.ts";
import { SchemaError } from "../formats/schema-error.ts";
import { accepted } from "./bodies.ts";
import { batchOf, runJob, withImports } from "./job-steps.ts";
import { quoted, Refusal } from "./responses.ts";
import { flag, type RouteContext } from "./route-context.ts";
import { isSameContent, isSameReferences } from "./schema-content.ts";
import type { Bodies, JobResult, KeyKind, Steps } from "./schema-jobs.ts";
import {
  effectiveConfig,
  effectiveMode,
  idKey,
  type SchemaContent,
  type StoredSchema,
  type Version,
  versionAt,
  versionsOf,
} from "./state.ts";
import { contextOf, qualified } from "./subject-names.ts";

function sortedReferences(content: SchemaContent): SchemaContent {
  return {
    ...content,
    references: content.references.toSorted((one, other) => (one.name < other.name ? -1 : 1)),
  };
}

export class Candidate {
  readonly #route: RouteContext;
  readonly #mentions: Bodies["schema"]["mentions"];
  readonly #sent: SchemaContent;
  readonly #normalizes: boolean;
  #examined: JobResult<"examine"> | null = null;

  constructor(route: RouteContext, body: Bodies["schema"]) {
    const { state, call } = route;
    this.#route = route;
    this.#mentions = body.mentions;
    const sent = accepted(body.content);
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
    this.#sent = this.#normalizes ? sortedReferences({ ...sent, references }) : { ...sent, references };
  }

  get type(): string {
    return this.#sent.type;
  }

  /** The schema with everything that it refers to. Throws SchemaError. */
  source(): SchemaText {
    const { state, call } = this.#route;
    return withImports(state, this.#sent, contextOf(call.subject));
  }

  /** Applies the rules that old and imported schemas are exempt from. */
  *checkAsNew(): Steps<void> {
    const { flaw } = yield* this.#examine();
    if (flaw !== null) throw new SchemaError(flaw);
    for (const reference of this.#sent.references) {
      const { name, subject, version } = reference;
      if (versionAt(this.#route.state, this.#subjectOf(reference), version)?.isDeleted === false) continue;
      throw new SchemaError(
        `the reference ${quoted(name)} is to version ${version} of ${quoted(subject)}, which is deleted`,
      );
    }
  }

  /** What would be stored. Metadata and rules that the request does not mention come from `previous`. */
  *content(previous?: SchemaContent): Steps<SchemaContent> {
    const inherited = (name: "metadata" | "ruleSet"): string | null =>
      this.#mentions[name] ? this.#sent[name] : (previous?.[name] ?? null);
    const { text } = yield* this.#examine();
    return { ...this.#sent, text, metadata: inherited("metadata"), ruleSet: inherited("ruleSet") };
  }

  /** The newest version with this schema. An identical text wins over an equivalent one. */
  *findIn(versions: readonly Version[]): Steps<Version | undefined> {
    const sent = this.#sent;
    const fits = (schema: StoredSchema, name: "metadata" | "ruleSet"): boolean =>
      !this.#mentions[name] || schema[name] === sent[name];
    const hasReferences = (schema: StoredSchema): boolean => isSameReferences(schema, sent);
    const possible = versions.filter(
      ({ schema }) => schema.type === sent.type && fits(schema, "metadata") && fits(schema, "ruleSet"),
    );
    const withText = (text: string): Version | undefined =>
      possible.findLast(({ schema }) => schema.text === text && hasReferences(schema));
    // This needs no parser, so it also finds what another registry has printed differently.
    const asSent = withText(sent.text);
    if (asSent !== undefined && !this.#normalizes) return asSent;
    const identical = withText((yield* this.#examine()).text) ?? asSent;
    if (identical !== undefined) return identical;
    // Java's serializers spell out what a schema refers to, and send no references.
    const wanted = sortedReferences(sent);
    const alike = possible.filter(
      ({ schema }) => sent.references.length === 0 || isSameReferences(sortedReferences(schema), wanted),
    );
    const newest = yield* this.#search(alike.reverse(), "lookup");
    if (newest === undefined) return undefined;
    // Another registry may have kept several equivalent versions apart.
    const { ids, sketches } = this.#route.state;
    const similar = new Set(sketches.get(ids.get(idKey(newest.schema.context, newest.schema.id))!.sketch));
    const rivals = alike.filter(({ schema }) => similar.has(schema));
    return rivals.length < 2 ? newest : ((yield* this.#search(rivals, "id")) ?? newest);
  }

  /**
   * The first of `schemas` that equals `content`, although another registry or release printed it
   * differently.
   */
  *findTwin(schemas: readonly StoredSchema[], content: SchemaContent): Steps<StoredSchema | undefined> {
    const alike = schemas.filter((schema) => isSameContent(schema, { ...content, text: schema.text }));
    const holders = alike.map((schema) => ({ schema }));
    return (yield* this.#search(holders, "id"))?.schema;
  }

  /** The first whose key equals that of this schema. One that does not parse is no match. */
  *#search<Holder extends Pick<Version, "schema">>(
    holders: readonly Holder[],
    by: KeyKind,
  ): Steps<Holder | undefined> {
    if (holders.length === 0) return undefined;
    const { state, keyHashes } = this.#route;
    const search = { candidate: this.source(), by, normalizes: this.#normalizes };
    const wanted = yield* runJob("hash", search);
    const open = holders.filter(({ schema }) => (keyHashes[by].get(schema) ?? wanted) === wanted);
    for (let at = 0; at < open.length; ) {
      for (const result of yield* runJob("search", { ...search, olds: batchOf(state, open, at) })) {
        const holder = open[at++]!;
        if ("invalid" in result) continue;
        keyHashes[by].set(holder.schema, result.hash);
        if (result.isEquivalent) return holder;
      }
    }
    return undefined;
  }

  /** Another registry may print a schema differently, and the guid in old records depends on the text. */
  #isVerbatim(): boolean {
    const { state, call } = this.#route;
    const isImport = flag(call, "verbatim") && effectiveMode(state, call.subject) === "IMPORT";
    return isImport && ["AVRO", "JSON", "PROTOBUF"].includes(this.type);
  }

  *#examine(): Steps<JobResult<"examine">> {
    if (this.#isVerbatim()) return { text: this.source().text, flaw: null };
    this.#examined ??= yield* runJob("examine", { candidate: this.source(), normalizes: this.#normalizes });
    return this.#examined;
  }

  #subjectOf(reference: SchemaReference): string {
    return qualified(reference.subject, contextOf(this.#route.call.subject));
  }

  #pinned(reference: SchemaReference): SchemaReference {
    if (reference.version !== -1) return reference;
    const latest = versionsOf(this.#route.state, this.#subjectOf(reference), false).at(-1);
    if (latest !== undefined) return { ...reference, version: latest.version };
    throw new SchemaError(
      `the reference ${quoted(reference.name)} is to ${quoted(reference.subject)}, which has no versions`,
    );
  }
}
