// core: how a decision hands schemas to the parser: with their references resolved, and a few at a time.
import { limits } from "../../base/limits.ts";
import type { SchemaText, SchemaType } from "../../proto/schemas/types.ts";
import { SchemaError } from "../formats/schema-error.ts";
import { quoted } from "./responses.ts";
import type { JobInput, JobKind, JobResult, OldSchema, SchemaJob, Steps } from "./schema-jobs.ts";
import { type RegistryState, type SchemaContent, type Version, versionAt } from "./state.ts";
import { qualified } from "./subject-names.ts";

/** Characters of a schema with all that it refers to. */
export const textMax: number = 16 * limits.schemaBytesMax;
/** A job gets further versions until it has this many characters, or this many schemas with their imports. */
const batchSize = { text: 256 * 1024, schemas: 500 };

export function sizeOf({ text, imports }: SchemaText): number {
  return imports.reduce((sum, each) => sum + each.text.length, text.length);
}

/** The schema with everything that it refers to. Throws SchemaError. */
export function withImports(state: RegistryState, content: SchemaContent, context: string): SchemaText {
  const imports: { name: string; text: string }[] = [];
  const seen = new Set<string>();
  const visit = (from: SchemaContent, within: string): void => {
    for (const { name, subject, version } of from.references) {
      if (seen.has(name)) continue;
      seen.add(name);
      if (seen.size > limits.schemaReferencesMax) {
        throw new SchemaError(`it refers to more than ${limits.schemaReferencesMax} schemas`);
      }
      const target = versionAt(state, qualified(subject, within), version)?.schema;
      const what = `the reference ${quoted(name)} is to version ${version} of ${quoted(subject)}`;
      if (target === undefined) throw new SchemaError(`${what}, which does not exist`);
      if (target.type !== content.type) throw new SchemaError(`${what}, which is ${target.type}`);
      visit(target, target.context);
      imports.push({ name, text: target.text });
    }
  };
  visit(content, context);
  const schema = { type: content.type as SchemaType, text: content.text, imports };
  if (sizeOf(schema) > textMax) throw new SchemaError(`with its references it exceeds ${textMax} bytes`);
  return schema;
}

/** Throws SchemaError. */
export function* runJob<Kind extends JobKind>(kind: Kind, input: JobInput<Kind>): Steps<JobResult<Kind>> {
  const outcome = yield { kind, ...input } as SchemaJob;
  if ("invalid" in outcome) throw new SchemaError(outcome.invalid);
  return outcome.result as JobResult<Kind>;
}

/** The schemas of some versions from position `from` on, for one job. */
export function batchOf(
  state: RegistryState,
  versions: readonly Pick<Version, "schema">[],
  from: number,
): OldSchema[] {
  const batch: OldSchema[] = [];
  let text = 0;
  let schemas = 0;
  for (let at = from; at < versions.length && text < batchSize.text && schemas < batchSize.schemas; at++) {
    const { schema } = versions[at]!;
    try {
      const source = withImports(state, schema, schema.context);
      batch.push(source);
      text += source.imports.reduce((sum, { name }) => sum + name.length, sizeOf(source));
      schemas += 1 + source.imports.length;
    } catch (error) {
      if (!(error instanceof SchemaError)) throw error;
      batch.push({ invalid: error.message });
      schemas += limits.schemaReferencesMax;
    }
  }
  return batch;
}
